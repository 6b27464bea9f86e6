"""What lifecycle rules have done.        Floor: admin. Called by: the table of calls.

Law: the figures come from the registry, so every node gives the same ones.
"""

import msgspec

from mys3d.admin import calls
from mys3d.admin.handlers import handles
from mys3d.errors import Reason, Rejected
from mys3d.model.names import BucketName
from mys3d.ports import Ports
from mys3d.registry import buckets, imports
from mys3d.registry.lifecycle import LIFECYCLE, Done, progress


class LifecycleAnswer(msgspec.Struct, frozen=True):
    """Times are milliseconds since 1970."""

    enabled_rules_count: int
    running_since: int | None  # None: no round is running
    finished_at: int | None  # None: no round has finished yet
    counts: dict[str, int]  # since the bucket was created
    paused_by_import: bool  # until an import ends without differences, or is finished


@handles(calls.LifecycleStatus)
async def status(ports: Ports, request: calls.LifecycleStatus) -> LifecycleAnswer:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable."""
    await ports.registry.barrier()
    view = ports.registry.view()
    bucket = buckets.find(view, BucketName(request.bucket))
    if bucket is None:
        raise Rejected(Reason.NO_SUCH_BUCKET, request.bucket)
    document, found = LIFECYCLE.of(view, bucket.id), progress(view, bucket.id)
    return LifecycleAnswer(
        0 if document is None else sum(rule.is_enabled for rule in document.rules),
        None if document is None or found.cursor is None or found.cursor.is_finished else found.cursor.began_at,
        found.finished_at,
        {done.value: found.counts.get(done, 0) for done in Done},
        imports.is_paused(view, bucket.id),
    )
