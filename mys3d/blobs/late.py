"""Takes back the directories whose disks are mounted only after the start.

Invariant: an empty mount point is only read. A directory is opened once its id is the one that the roster expects at
that path, and the node has no objection to it. One that was there and could not be used, or that failed while the node
was running, waits for an operator: its disk may be dying.
"""

from pathlib import Path

import trio

from mys3d import limits
from mys3d.blobs import identity
from mys3d.blobs.depots import Depots
from mys3d.disks.states import AWAITED, Event
from mys3d.errors import Unavailable
from mys3d.messages import Message


async def take_back_late_disks(depots: Depots) -> None:
    """Returns when no directory is awaited any more."""
    async with trio.open_nursery() as nursery:
        for path in sorted(depots.absent.in_state(*AWAITED)):
            nursery.start_soon(_await_disk, depots, path)


async def _await_disk(depots: Depots, path: Path) -> None:
    """Each path has its own task, because looking at an automount of a dead disk blocks for a long time."""
    seen = None
    while path in depots.absent.in_state(*AWAITED):
        await trio.sleep(limits.disk_probe_seconds)
        found = await trio.to_thread.run_sync(identity.directory_of, path, abandon_on_cancel=True)
        if found is not None and found != seen:
            async with depots.changing:
                with trio.CancelScope(shield=True):
                    await _take_back(depots, path, found)
        seen = found


async def _take_back(depots: Depots, path: Path, found: bytes) -> None:
    expected = depots.roster.id_at(path)
    if path not in depots.absent.in_state(*AWAITED) or expected is None:
        return  # an operator has replaced or removed it meanwhile
    try:
        if found != expected:
            raise Unavailable(Message("blobs.wrong-disk", path=path, found=found.hex(), expected=expected.hex()))
        if twin := next((depot for depot in depots.each if depot.id == found), None):
            raise Unavailable(Message("blobs.absent-duplicate", other=twin.folder))
        await trio.to_thread.run_sync(_check_owner, depots, path)
    except (Unavailable, OSError) as error:
        depots.refuse(path, Event.REFUSED, error)
        return
    await depots.open_again(path, expected)


def _check_owner(depots: Depots, path: Path) -> None:
    """Opening checks the stamp. Waits for the disk. Raises Unavailable, OSError."""
    if other := depots.hardware.other_node_at(path):
        raise Unavailable(Message("disks.other-node", path=path, node=other))
    if depots.owner is not None and depots.owner.has_unknown_writes(path):
        raise Unavailable(Message("blobs.of-other-copy", path=path))
