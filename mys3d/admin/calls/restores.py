"""Calls that restore the snapshot of a bucket.        Floor: admin (pure)."""

from typing import Annotated, Any

from msgspec import Meta

from mys3d.admin.calls.snapshots import SnapshotName
from mys3d.admin.calls.table import Bucket, Prefix, Request, Right, call

_Id = Annotated[int, Meta(ge=0, le=2**62, description="The id of the restore. 0: the newest.")]
_Skip = Annotated[bool, Meta(description="Leave out objects that are blocked by anything but a quota.")]


@call("snapshot-restore", Right.CHANGE, reads=lambda request: request.dry_run)
class RestoreSnapshot(Request[Any], frozen=True):
    """Plan the restore of a snapshot, a part with each call, or begin it."""

    bucket: Bucket
    name: SnapshotName
    prefix: Prefix = ""
    is_key: Annotated[bool, Meta(description="The prefix is a whole key.")] = False
    keep_new: Annotated[bool, Meta(description="Do not delete objects that the snapshot does not have.")] = False
    acls: Annotated[bool, Meta(description="Restore ACLs too, also grants that were revoked since.")] = False
    skip_blocked: _Skip = False
    dry_run: Annotated[bool, Meta(description="Only return the plan.")] = True
    after: Annotated[str, Meta(description="Continue a plan: `after` of the previous response.")] = ""
    snapshot_id: Annotated[
        int, Meta(ge=0, le=2**62, description="The ID of the snapshot, from the plan. 0 accepts any.")
    ] = 0
    undo_snapshot: Annotated[
        str, Meta(description="The name of the undo snapshot, from the plan. With it, the call can be repeated safely.")
    ] = ""
    planned_count: Annotated[
        int, Meta(ge=0, le=2**62, description="The number of planned changes, for showing progress.")
    ] = 0


@call("snapshot-restore-status", Right.READ)
class ShowRestore(Request[Any], frozen=True):
    """Show the progress of a bucket's restore, or the result of its last one."""

    bucket: Bucket
    id: _Id = 0


@call("snapshot-restore-resume", Right.CHANGE)
class ResumeRestore(Request[Any], frozen=True):
    """Continue a restore that is paused or blocked."""

    bucket: Bucket
    skip_blocked: _Skip = False


@call("snapshot-restore-cancel", Right.CHANGE)
class CancelRestore(Request[Any], frozen=True):
    """Cancel the restore of a bucket. What it has written stays."""

    bucket: Bucket
    id: _Id = 0
