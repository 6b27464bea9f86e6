"""Calls about the snapshots of buckets."""

from typing import Annotated, Final

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Bucket, Request, Right, call
from mys3d.model.snapshot_schedules import Locks, Retention, ScheduleSettings

SnapshotName = Annotated[str, Meta(min_length=1, description="The name of the snapshot.")]
_Kept = Annotated[int, Meta(ge=0, le=limits.scheduled_snapshots_max)]
_KEPT: Final = Meta(description="How many to keep. 0: take no more, and keep those that exist. Default: as before.")
_Lock = Annotated[int, Meta(ge=0, le=limits.snapshot_lock_days_max * limits.day_ms // 1000)]
_LOCK: Final = Meta(description="For how many seconds each is locked. 0: not at all. Default: as before.")


class SnapshotInfo(msgspec.Struct, frozen=True):
    """One snapshot."""

    bucket: str
    name: str
    id: int
    created_at: int
    objects_count: int | None  # None: the bucket was still being counted
    bytes_count: int | None  # None: not known, because the bucket had older versions
    schedule: str  # the period whose schedule took it; empty: it stays until it is deleted
    read_as: str  # the name of the read-only bucket for S3 clients
    locked_until: int = 0  # 0: it is not locked now
    is_held: bool = False  # by the alarm for mass changes


class PendingChange(msgspec.Struct, frozen=True):
    """What a locking schedule becomes once the length of its lock has passed."""

    settings: ScheduleSettings
    due_at: int


class MassChange(msgspec.Struct, frozen=True):
    """An alarm that is raised."""

    id: int
    raised_at: int
    percent: int  # at least this share of the bucket was deleted or overwritten


class BucketSnapshots(msgspec.Struct, frozen=True):
    """The snapshots of one bucket."""

    bucket: str
    snapshots: list[SnapshotInfo]  # oldest first
    snapshot_count: int  # versions that only snapshots still hold
    snapshot_bytes: int
    schedule: Retention  # all 0: it has none
    time_zone: str = ""  # of the schedule; empty: UTC
    locks: Locks = Locks()
    alarm_percent: int = 0  # 0: the schedule has no alarm
    changed_percent: int = 0  # the largest share that the alarm has counted since a scheduled snapshot
    alarm: MassChange | None = None  # None: it is not raised
    pending: PendingChange | None = None

    @property
    def settings(self) -> ScheduleSettings:
        return ScheduleSettings(self.schedule, self.locks, self.alarm_percent, self.time_zone)


class SnapshotPage(msgspec.Struct, frozen=True):
    buckets: list[BucketSnapshots]  # the one that was named, or those with snapshots or a schedule
    after: str = ""  # empty: these were the last


@call("snapshot-create", Right.CHANGE)
class CreateSnapshot(Request[SnapshotInfo], frozen=True):
    """Take a snapshot of the current objects of a bucket."""

    bucket: Bucket
    name: SnapshotName
    lock_seconds: Annotated[_Lock, Meta(description="Lock it for this long, as snapshot-lock does.")] = 0


@call("snapshot-lock", Right.CHANGE)
class LockSnapshot(Request[SnapshotInfo], frozen=True):
    """Lock a snapshot, or extend its lock. Until that ends, no one can delete it or free its space."""

    bucket: Bucket
    name: SnapshotName
    seconds: Annotated[_Lock, Meta(description="For how long from now. A lock that ends later stays.")]
    id: Annotated[int, Meta(ge=0, le=2**62, description="Only if it has this id in snapshot-list. 0: any.")] = 0


@call("snapshot-release", Right.CHANGE, is_local=True)
class ReleaseSnapshots(Request[BucketSnapshots], frozen=True):
    """End the alarm for mass changes of a bucket, and release the snapshots that it holds.

    It needs the cluster key, on the machine of the node that is called.
    """

    bucket: Bucket
    alarm: Annotated[int, Meta(ge=0, le=2**62, description="Only if it has this id in snapshot-list. 0: any.")] = 0


@call("snapshot-list", Right.READ)
class ListSnapshots(Request[SnapshotPage], frozen=True):
    """List the snapshots and the schedule of a bucket, or those of all buckets, a part with each call."""

    bucket: Annotated[str, Meta(description="Only those of this bucket.")] = ""
    after: Annotated[str, Meta(description="Continue: `after` of the previous response.")] = ""


@call("snapshot-delete", Right.CHANGE)
class DeleteSnapshot(Request[SnapshotInfo], frozen=True):
    """Delete a snapshot permanently, with the objects that only it holds."""

    bucket: Bucket
    name: SnapshotName
    id: Annotated[int, Meta(ge=0, le=2**62, description="Only if it has this id in snapshot-list. 0: any.")] = 0


@call("snapshot-schedule", Right.CHANGE)
class ScheduleSnapshots(Request[BucketSnapshots], frozen=True):
    """Set how many hourly, daily and weekly snapshots a bucket keeps. A lower count deletes the oldest at once.

    What weakens a locking schedule takes effect after the length of its longest lock.
    """

    bucket: Bucket
    hourly: Annotated[_Kept | None, _KEPT] = None
    daily: Annotated[_Kept | None, _KEPT] = None
    weekly: Annotated[_Kept | None, _KEPT] = None
    time_zone: Annotated[
        str | None,
        Meta(description="The zone of its days and names, such as Europe/Berlin. Default: as before, or UTC."),
    ] = None
    hourly_lock_seconds: Annotated[_Lock | None, _LOCK] = None
    daily_lock_seconds: Annotated[_Lock | None, _LOCK] = None
    weekly_lock_seconds: Annotated[_Lock | None, _LOCK] = None
    alarm_percent: Annotated[
        Annotated[int, Meta(ge=0, le=100)] | None,
        Meta(description="The share whose loss raises the alarm. 0: none. Default: as before; on with locks."),
    ] = None
    cancel_pending: Annotated[bool, Meta(description="Cancel the change that waits for the lock.")] = False
