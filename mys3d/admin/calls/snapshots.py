"""Calls about the snapshots of buckets.        Floor: admin (pure)."""

from typing import Annotated, Any, Final

from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Bucket, Request, Right, call

SnapshotName = Annotated[str, Meta(min_length=1, description="The name of the snapshot.")]
_Kept = Annotated[int, Meta(ge=0, le=limits.scheduled_snapshots_max)]
_KEPT: Final = Meta(description="How many to keep. 0: take no more, and keep those that exist. Default: as before.")


@call("snapshot-create", Right.CHANGE)
class CreateSnapshot(Request[Any], frozen=True):
    """Take a snapshot of the current objects of a bucket."""

    bucket: Bucket
    name: SnapshotName


@call("snapshot-list", Right.READ)
class ListSnapshots(Request[Any], frozen=True):
    """List the snapshots and the schedule of a bucket, or those of all buckets, a part with each call."""

    bucket: Annotated[str, Meta(description="Only those of this bucket.")] = ""
    after: Annotated[str, Meta(description="Continue: `after` of the previous response.")] = ""


@call("snapshot-delete", Right.CHANGE)
class DeleteSnapshot(Request[Any], frozen=True):
    """Delete a snapshot permanently, with the objects that only it holds."""

    bucket: Bucket
    name: SnapshotName
    id: Annotated[int, Meta(ge=0, le=2**62, description="Only if it has this id in snapshot-list. 0: any.")] = 0


@call("snapshot-schedule", Right.CHANGE)
class ScheduleSnapshots(Request[Any], frozen=True):
    """Set how many hourly, daily and weekly snapshots a bucket keeps. A lower count deletes the oldest at once."""

    bucket: Bucket
    hourly: Annotated[_Kept | None, _KEPT] = None
    daily: Annotated[_Kept | None, _KEPT] = None
    weekly: Annotated[_Kept | None, _KEPT] = None
