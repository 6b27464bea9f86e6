"""Lock a snapshot, and release those that an alarm holds.

Invariant: no command moves the end of a lock to an earlier time. Locks take neither the slots of the bucket's schedule
nor the last one, which a restore needs. Source: docs/decisions/0123-locked-snapshots.md.
"""

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.names import BucketId
from mys3d.model.snapshot_schedules import SnapshotSchedule
from mys3d.model.snapshots import Snapshot, SnapshotId, fault_of_lock, fault_of_name
from mys3d.registry import buckets, entries, faults, keys, mass_changes, snapshots
from mys3d.registry.codec import encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.snapshots import SCHEDULE, CreateSnapshot
from mys3d.registry.transaction import Reader, Transaction


class LockSnapshot(msgspec.Struct, frozen=True, array_like=True, tag="locksnap"):
    """Lock a snapshot for some time from now. A lock that ends later stays as it is.

    A scheduled snapshot leaves its schedule, whose slots are counted for its own locks only.
    Refused: NO_SUCH_SNAPSHOT, TOO_MANY.
    """

    bucket: BucketId
    name: str
    snapshot: SnapshotId
    seconds: int

    def fault(self) -> str:
        fault = faults.number(self.bucket) or fault_of_name(self.name) or faults.number(self.snapshot)
        return fault or fault_of_lock(self.seconds)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        snapshot, until = snapshots.find(tx, self.bucket, self.name), at.now + 1000 * self.seconds
        if snapshot is None or snapshot.id != self.snapshot:
            return Rejected(Reason.NO_SUCH_SNAPSHOT, self.name)
        if until <= max(snapshot.locked_until, at.now):
            return Applied(at.index)
        extend(tx, self.bucket, replace(snapshot, schedule=""), until)
        takes_slot = bool(snapshot.schedule) or snapshot.locked_until <= at.now
        return (refusal_of_slots(tx, self.bucket, at.now) if takes_slot else None) or Applied(at.index)


class CreateLockedSnapshot(msgspec.Struct, frozen=True, array_like=True, tag="snaplocked"):
    """Take a snapshot and lock it in one entry. Refused: as CreateSnapshot and LockSnapshot."""

    bucket: BucketId
    name: str
    seconds: int

    def fault(self) -> str:
        return CreateSnapshot(self.bucket, self.name).fault() or fault_of_lock(self.seconds)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        taken = CreateSnapshot(self.bucket, self.name).apply(tx, at)
        if isinstance(taken, Rejected):
            return taken
        return LockSnapshot(self.bucket, self.name, SnapshotId(at.index), self.seconds).apply(tx, at)


class ReleaseSnapshots(msgspec.Struct, frozen=True, array_like=True, tag="releasesnap"):
    """End a bucket's alarm and its hold. Locks stay. Refused: SOURCE_CHANGED (it is not the alarm that was seen)."""

    bucket: BucketId
    alarm: int

    def fault(self) -> str:
        return faults.number(self.bucket) or faults.number(self.alarm)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        alarm = mass_changes.alarm_of(tx, self.bucket)
        if alarm is None or alarm.id != self.alarm:
            return Rejected(Reason.SOURCE_CHANGED, "the alarm has ended or holds other snapshots now: look at it again")
        mass_changes.release(tx, self.bucket)
        return Applied(at.index)


def extend(tx: Transaction, bucket: BucketId, snapshot: Snapshot, until: int) -> None:
    if until > snapshot.locked_until:
        tx.put(keys.snapshot(bucket, snapshot.name), encode(replace(snapshot, locked_until=until)))


def refusal_of_slots(reader: Reader, bucket: BucketId, now: int) -> Rejected | None:
    """TOO_MANY if no deletion could make room for the undo snapshot of a restore."""
    if snapshots.room(reader, bucket, (SCHEDULE.of(reader, bucket) or SnapshotSchedule()).settings, now) > 0:
        return None
    name, most = buckets.bucket_name(reader, bucket), limits.snapshots_max
    return Rejected(Reason.TOO_MANY, f"locks and the schedule would leave {name} none of its {most} snapshots")


def has_protected(reader: Reader) -> bool:
    """True when some bucket has an alarm, a locking schedule or a locked snapshot. It may read the rows of them all."""
    schedules = (SCHEDULE.of(reader, bucket) for bucket, _ in buckets.names(reader))
    if any(each is not None and each.locks.longest for each in schedules):  # a key taken now would break its next locks
        return True
    now, rows = entries.now(reader), reader.scan(*keys.stretch(keys.SNAPSHOTS))
    return any(mass_changes.alarms(reader)) or any(snapshots.decode_snapshot(row).locked_until > now for _, row in rows)
