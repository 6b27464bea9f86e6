"""Lock a snapshot, and release those that an alarm holds.

Invariant: no command moves the end of a lock to an earlier time. Locks take neither the slots of the bucket's schedule
nor the last one, which a restore needs. Source: docs/decisions/0123-locked-snapshots.md.
"""

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.cluster_time import Reading
from mys3d.model.names import BucketId, Instant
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
        snapshot = snapshots.find(tx, self.bucket, self.name)
        if snapshot is None or snapshot.id != self.snapshot:
            return Rejected(Reason.NO_SUCH_SNAPSHOT, self.name)
        if not self.seconds or not extend(tx, at, self.bucket, replace(snapshot, schedule=""), 1000 * self.seconds):
            return Applied(at.index)
        takes_slot = bool(snapshot.schedule) or snapshot.locked_until <= at.trusted
        return (refusal_of_slots(tx, self.bucket, at.trusted) if takes_slot else None) or Applied(at.index)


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


def extend(tx: Transaction, at: Moment, bucket: BucketId, snapshot: Snapshot, duration_ms: int) -> bool:
    """Lock a snapshot for `duration_ms` from now. False: its lock already lasts at least that long.

    While the time is unconfirmed, the end of a lock is not known as a date. It then lasts for its duration in running
    time, and `carry_over` keeps the rest of it when the time moves.
    """
    is_pending = at.is_unconfirmed and duration_ms > 0
    until = max(snapshot.locked_until, (at.trusted if at.is_unconfirmed else at.counted) + duration_ms)
    pending_ms = max(snapshot.pending_lock_ms, duration_ms if is_pending else 0)
    if (until, pending_ms) == (snapshot.locked_until, snapshot.pending_lock_ms):
        return False
    locked = replace(snapshot, locked_until=until, pending_lock_ms=pending_ms)
    tx.put(keys.snapshot(bucket, snapshot.name), encode(locked))
    if is_pending:
        entries.put_clock(tx, replace(entries.clock(tx), has_pending_locks=True))
    return True


def carry_over(tx: Transaction, before: Instant, after: Reading) -> bool:
    """Keep the remaining duration of each pending lock when the trusted time jumps. True: some are still pending.

    LIMIT: it reads the rows of all snapshots, once for each jump of the clock that follows such a lock.
    """
    rows = ((key, snapshots.decode_snapshot(row)) for key, row in tx.scan(*keys.stretch(keys.SNAPSHOTS)))
    has_pending = False
    for key, snapshot in [(key, snapshot) for key, snapshot in rows if snapshot.pending_lock_ms]:
        left_ms = max(0, min(snapshot.pending_lock_ms, snapshot.locked_until - before))
        until = max(snapshot.locked_until, after.trusted + left_ms if left_ms else 0)
        pending_ms = left_ms if after.offset_ms else 0
        tx.put(key, encode(replace(snapshot, locked_until=until, pending_lock_ms=pending_ms)))
        has_pending |= pending_ms > 0
    return has_pending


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
    now, rows = entries.clock(reader).reading.trusted, reader.scan(*keys.stretch(keys.SNAPSHOTS))
    return any(mass_changes.alarms(reader)) or any(snapshots.decode_snapshot(row).locked_until > now for _, row in rows)
