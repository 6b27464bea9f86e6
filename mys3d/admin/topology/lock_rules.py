"""What access keys and sessions may not do while snapshots are locked.

Invariant: every call passes this one check, and a setting counts by its effect, whichever call changes it.
Source: docs/decisions/0123-locked-snapshots.md.
"""

from typing import Final

from mys3d.admin import calls
from mys3d.admin.buckets.snapshots import check_none_protected
from mys3d.ports import Ports
from mys3d.registry import queries

# They decide how many copies, shards and mirrors there are, and on which disks.
PLACING_SETTINGS: Final = ("survive", "erasure_coding", "disk_tiering")


async def refuse_if_locked(ports: Ports, request: calls.Request[object]) -> None:
    """For a caller without the cluster key. Raises Rejected SNAPSHOT_PROTECTED, Unavailable, OutcomeUnknown."""
    call = calls.call_of(request)
    if call.endangers_locks(request) or await _changes_placement(ports, request):
        await check_none_protected(ports, call.name)


async def _changes_placement(ports: Ports, request: calls.Request[object]) -> bool:
    if not isinstance(request, calls.Settings):
        return False
    given = {name: value for name in PLACING_SETTINGS if (value := getattr(request, name)) is not None}
    if given:
        await ports.registry.barrier()
    return any(getattr(queries.settings(ports.registry.view()), name) != value for name, value in given.items())
