"""Schedules of snapshots: set one, and take the snapshot that is due.        Floor: registry (pure).

Called by: admin, duties. Law: a schedule keeps snapshots by their count, never by their age. It deletes one only in the
command for a newer one that is due or that lowers the count, and only one that it took itself and that is neither
locked nor held. Source: docs/decisions/0073-snapshot-schedules-keep-by-count.md, and 0123-locked-snapshots.md.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import count
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.config.local_time import ZONE_NAME
from mys3d.errors import Reason, Rejected
from mys3d.model.names import BucketId, Instant
from mys3d.model.rotation import Dates, outdated, surplus
from mys3d.model.snapshot_schedules import HOUR_MS, Locks, Period, Retention, ScheduleSettings, SnapshotSchedule
from mys3d.model.snapshots import Snapshot, fault_of_lock
from mys3d.registry import buckets, faults, keys, mass_changes, snapshot_locks, snapshots
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.snapshots import SCHEDULE, CreateSnapshot
from mys3d.registry.transaction import Reader, Transaction

_WHOLE_PERCENT: Final = 100
_Rule = Callable[[Sequence[Dates], int, int, Dates], list[int]]  # `outdated` or `surplus`


class PendingSchedule(msgspec.Struct, frozen=True, array_like=True):
    """The row of a locking schedule that was weakened or removed, until that takes effect."""

    format: int
    settings: ScheduleSettings
    asked_at: Instant
    due_at: int


_pending: Final = decoder(PendingSchedule).decode


def pending_of(reader: Reader, bucket: BucketId) -> PendingSchedule | None:
    row = reader.get(keys.pending_schedule(bucket))
    return None if row is None else _pending(row)


def all_pending(reader: Reader) -> Iterator[tuple[BucketId, PendingSchedule]]:
    for key, row in reader.scan(*keys.stretch(keys.pending_schedule())):
        yield BucketId(int.from_bytes(key[2:], "big")), _pending(row)


class SetSnapshotSchedule(msgspec.Struct, frozen=True, array_like=True, tag="snapschedule"):
    """Change how many snapshots a bucket keeps. Those of a period that is turned off stay, as if taken by hand.

    Refused: NO_SUCH_BUCKET, INVALID_COMMAND, TOO_MANY; HAS_SNAPSHOTS (it would weaken the schedule, and may not).
    """

    bucket: BucketId
    hourly: int | None = None  # None: it stays as it is
    daily: int | None = None
    weekly: int | None = None
    may_lower: bool = False  # the caller may delete snapshots
    time_zone: str | None = None

    def fault(self) -> str:
        if self.time_zone is not None and not ZONE_NAME.fullmatch(self.time_zone):
            return "the name of a time zone has up to 64 letters, digits and _ + - /"
        return faults.number(self.bucket) or self.changed(Retention()).fault()

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        return SetProtectedSchedule(self).apply(tx, at)

    def changed(self, retention: Retention) -> Retention:
        counts = {period.value: getattr(self, period) for period in Period}
        return replace(retention, **{name: count for name, count in counts.items() if count is not None})


class SetProtectedSchedule(msgspec.Struct, frozen=True, array_like=True, tag="snapprotect"):
    """As SetSnapshotSchedule, with locks and the alarm. What weakens a locking schedule waits for its longest lock."""

    counts: SetSnapshotSchedule
    locks: tuple[int | None, int | None, int | None] = (None, None, None)  # seconds, by period; None: it stays
    alarm_percent: int | None = None  # None: it stays, or begins with the first lock
    cancels_pending: bool = False

    def fault(self) -> str:
        if not 0 <= (self.alarm_percent or 0) <= _WHOLE_PERCENT:
            return "the share of an alarm is 0 to 100 percent"
        return self.counts.fault() or next(filter(None, (fault_of_lock(each or 0) for each in self.locks)), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = self.counts.bucket
        name = buckets.bucket_name(tx, bucket)
        if name is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        before = (SCHEDULE.of(tx, bucket) or SnapshotSchedule()).settings
        wanted = self.changed(before)
        strongest = before.strengthened_by(wanted)
        after = strongest if before.locks.longest else wanted
        if fault := self.fault_of(wanted) or after.fault():
            return Rejected(Reason.INVALID_COMMAND, fault)
        if not self.counts.may_lower and (after != wanted or replace(strongest, time_zone=after.time_zone) != after):
            return Rejected(Reason.HAS_SNAPSHOTS, name)
        if before.locks.longest:
            self._postpone(tx, at, after, wanted)
        outcome = _set(tx, at, bucket, after)
        grows = any(after.slots.of(period) > before.slots.of(period) for period in Period)
        if not (grows or (after.alarm_percent and not before.alarm_percent)):
            return outcome
        if (excess := -snapshots.room(tx, bucket, after)) > 0:
            most = limits.snapshots_max
            return Rejected(Reason.TOO_MANY, f"{name} would exceed {most} snapshots: delete {excess} of them first")
        has_locks = any(each.locked_until > at.trusted for each in snapshots.of_bucket(tx, bucket))
        return (snapshot_locks.refusal_of_slots(tx, bucket, at.trusted) if has_locks else None) or outcome

    def changed(self, settings: ScheduleSettings) -> ScheduleSettings:
        """A period that is off has no lock, and a schedule that is off has no settings."""
        retention, given = self.counts.changed(settings.retention), dict(zip(Period, self.locks, strict=True))
        seconds = {period: settings.locks.of(period) if each is None else each for period, each in given.items()}
        locks = Locks(*(seconds[period] if retention.of(period) else 0 for period in Period))
        usual = limits.mass_change_percent if locks.longest and not settings.locks.longest else 0
        alarm = (settings.alarm_percent or usual) if self.alarm_percent is None else self.alarm_percent
        zone = self.counts.time_zone or settings.time_zone
        if self.counts.time_zone == "UTC" and settings.locks.longest and not settings.time_zone:
            zone = ""  # it is in UTC already, so nothing has to wait
        return ScheduleSettings(retention, locks, alarm, zone) if retention.total else ScheduleSettings()

    def fault_of(self, wanted: ScheduleSettings) -> str:
        """Why the result of `changed` cannot be set; empty: it can."""
        for period, seconds in zip(Period, self.locks, strict=True):
            if seconds and not wanted.retention.of(period):
                return f"the schedule takes no {period} snapshots that it could lock"
        if self.alarm_percent and not wanted.retention.total:
            return "the alarm for mass changes needs a schedule"
        return wanted.fault()

    def _postpone(self, tx: Transaction, at: Moment, after: ScheduleSettings, wanted: ScheduleSettings) -> None:
        """Record what does not apply now. Whatever goes beyond the pending change begins the wait again."""
        bucket = self.counts.bucket
        pending = None if self.cancels_pending else pending_of(tx, bucket)
        zone = wanted.time_zone
        if pending is not None and not self.changed(pending.settings).fault():
            wanted = self.changed(pending.settings)
            if self.counts.time_zone and wanted.retention.total:
                wanted = replace(wanted, time_zone=zone)
        if wanted == after:
            tx.delete(keys.pending_schedule(bucket))
            return
        if pending is None or wanted.strengthened_by(pending.settings) != wanted or _moves(pending, after, wanted):
            pending = PendingSchedule(FORMAT, wanted, at.now, at.now + 1000 * after.locks.longest)
        tx.put(keys.pending_schedule(bucket), encode(replace(pending, settings=wanted)))


class ApplyPendingSchedule(msgspec.Struct, frozen=True, array_like=True, tag="snappending"):
    """Let the pending change of a schedule take effect, if its time has come."""

    bucket: BucketId

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        pending = pending_of(tx, self.bucket)
        if pending is None or at.time_for(pending.asked_at) < pending.due_at:
            return Applied(at.index)
        tx.delete(keys.pending_schedule(self.bucket))
        return _set(tx, at, self.bucket, pending.settings)


class TakeScheduledSnapshot(msgspec.Struct, frozen=True, array_like=True, tag="snapdue"):
    """Take one snapshot if it is still due, or record why that is refused."""

    bucket: BucketId
    period: Period
    time: Instant  # the leader's date
    previous: int | None  # `SnapshotSchedule.taken` as the leader saw it, so that a late command has no effect
    offset_ms: int = 0  # of the schedule's time zone at `time`, as the leader has looked it up

    def fault(self) -> str:
        if abs(self.offset_ms) >= limits.day_ms:
            return f"an offset of {self.offset_ms} ms from UTC"
        return faults.number(self.bucket) or faults.number(self.time)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        schedule, period, time = SCHEDULE.of(tx, self.bucket), self.period, min(self.time, at.now)
        if schedule is None or schedule.taken.get(period) != self.previous:
            return Applied(at.index)
        if period not in schedule.due(time, self.offset_ms):
            return Applied(at.index)
        taken = schedule.taken | {period: period.start(time, self.offset_ms)}
        has_gone_back = at.reading is not None and (self.previous or 0) > taken[period]
        if (at.is_unconfirmed or has_gone_back) and self._was_just_taken(tx, at, taken[period]):
            return SCHEDULE.put(self.bucket, replace(schedule, taken=taken)).apply(tx, at)
        name = period.snapshot_name(time, self.offset_ms)
        holder = snapshots.find(tx, self.bucket, name)
        if (schedule.time_zone and period is Period.HOURLY) or (holder is not None and holder.counted_at):
            name = _unused_name(tx, self.bucket, name)
        if at.reading is not None and len(snapshots.of_bucket(tx, self.bucket)) >= limits.snapshots_max:
            _delete_oldest(tx, at, self.bucket, period, schedule.retention.of(period))  # their locks may have ended
            _make_room(tx, at, self.bucket, schedule.settings)
        outcome = CreateSnapshot(self.bucket, name, period.value).apply(tx, at)
        if isinstance(outcome, Rejected) and outcome.reason is not Reason.NAME_TAKEN:  # taken: it has its snapshot
            schedule = replace(schedule, trouble=outcome.detail, failing_since=schedule.failing_since or time)
        else:
            if schedule.protects and isinstance(outcome, Applied):
                _protect(tx, at, self.bucket, schedule.settings, schedule.locks)
            _delete_oldest(tx, at, self.bucket, period, schedule.retention.of(period))
            _make_room(tx, at, self.bucket, schedule.settings)
            schedule = replace(schedule, taken=taken, trouble="", failing_since=0)
        return SCHEDULE.put(self.bucket, schedule).apply(tx, at)

    def _was_just_taken(self, tx: Transaction, at: Moment, start: int) -> bool:
        """True if this period got a snapshot less than a period of running time ago.

        Otherwise each boot with the same wrong date would add a snapshot that stays until that date, and each
        correction of the clock would add one that replaces another.
        """
        return any(
            at.counted - (each.counted_at or each.created_at) < self.period.hours * HOUR_MS
            for each in snapshots.of_bucket(tx, self.bucket)
            if each.schedule == self.period and self.period.start(each.created_at, self.offset_ms) == start
        )


def _unused_name(tx: Transaction, bucket: BucketId, name: str) -> str:
    """A local hour comes again when daylight saving ends, or the schedule gets another zone. Any period does
    after a boot with the clock ahead."""
    names = (f"{name}-{number}" if number > 1 else name for number in count(1))
    return next(each for each in names if snapshots.find(tx, bucket, each) is None)


def _moves(pending: PendingSchedule, present: ScheduleSettings, wanted: ScheduleSettings) -> bool:
    """True when a schedule is to get a time zone that is neither its own nor the pending one."""
    return wanted.time_zone not in (pending.settings.time_zone, present.time_zone)


def _set(tx: Transaction, at: Moment, bucket: BucketId, after: ScheduleSettings) -> Outcome:
    before = SCHEDULE.of(tx, bucket) or SnapshotSchedule()
    for period in (each for each in Period if not after.retention.of(each) and before.retention.of(each)):
        snapshots.unschedule(tx, bucket, period)
    taken = {period: start for period, start in before.taken.items() if after.retention.of(period)}
    schedule = SnapshotSchedule(after.retention, taken, "", 0, after.time_zone, after.locks, after.alarm_percent)
    if before.protects or schedule.protects:
        _protect(tx, at, bucket, after, before.locks)
    for period in (each for each in Period if 0 < after.retention.of(each) < before.retention.of(each)):
        _delete_oldest(tx, at, bucket, period, after.retention.of(period))
    return (SCHEDULE.put(bucket, schedule) if after.retention.total else SCHEDULE.drop(bucket)).apply(tx, at)


def _protect(tx: Transaction, at: Moment, bucket: BucketId, settings: ScheduleSettings, before: Locks) -> None:
    """Lock each scheduled snapshot from the time at which it was taken, and watch the newest ones."""
    own = snapshots.of_bucket(tx, bucket)
    for period in (each for each in Period if settings.locks.of(each)):
        for snapshot in (each for each in own if each.schedule == period):
            age_ms = _age_ms(at, snapshot, is_lock_longer=settings.locks.of(period) > before.of(period))
            if age_ms >= 0 or not snapshot.locked_until:  # one that is dated in the future is locked once, from now
                snapshot_locks.extend(tx, at, bucket, snapshot, 1000 * settings.locks.of(period) - max(0, age_ms))
    mass_changes.watch(tx, at, bucket, settings, own)


def _age_ms(at: Moment, snapshot: Snapshot, *, is_lock_longer: bool) -> int:
    """By the counted time. For a longer lock, one that was taken while the time was unconfirmed goes by its date.

    A confirmation may have moved the counted time over a gap that lay before it, which makes it look older. A date that
    only an unconfirmed clock has reached says nothing yet. One that no time has reached was wrong, and gives the age 0.
    """
    if is_lock_longer and snapshot.counted_at and not at.counted < snapshot.created_at <= at.now:
        return max(0, at.time_for(snapshot.created_at) - snapshot.created_at)
    return at.counted - (snapshot.counted_at or snapshot.created_at)


def _delete_oldest(tx: Transaction, at: Moment, bucket: BucketId, period: Period, kept_count: int) -> None:
    if expired := _deletable(tx, at, bucket, period, kept_count, outdated):
        snapshots.delete(tx, bucket, expired)


def _make_room(tx: Transaction, at: Moment, bucket: BucketId, settings: ScheduleSettings) -> None:
    """At the snapshot limit, delete one that exceeds the retention count, so that a restore can still be undone.

    The period that has most of them gives up its oldest, so that one period cannot crowd out another.
    """
    if at.reading is None or snapshots.room(tx, bucket, settings) > 0:
        return
    counts = Counter(each.schedule for each in snapshots.of_bucket(tx, bucket))
    crowded = (period for period in Period if counts[period] > settings.slots.of(period) > 0)
    choices = [_deletable(tx, at, bucket, period, settings.retention.of(period), surplus) for period in crowded]
    if any(choices):
        snapshots.delete(tx, bucket, max(choices, key=len)[:1])


def _deletable(
    reader: Reader, at: Moment, bucket: BucketId, period: Period, kept_count: int, choose: _Rule
) -> list[Snapshot]:
    """The snapshots of a period that this rule chooses, and that are neither locked, held nor in use."""
    present = snapshots.of_bucket(reader, bucket)
    own = [snapshot for snapshot in present if snapshot.schedule == period]
    needed = (*snapshots.in_use(reader, bucket), *(each.id for each in mass_changes.held(reader, bucket, present)))
    dates, now = [Dates(each.created_at, each.counted_at) for each in own], Dates(at.now, at.counted)
    chosen = (own[position] for position in choose(dates, kept_count, period.hours * HOUR_MS, now))
    return [each for each in chosen if each.id not in needed and each.locked_until <= at.trusted]


def check_protection(reader: Reader) -> Iterator[str]:
    """Alarms, their counts and pending changes belong to a bucket whose schedule has the same settings."""
    for bucket, _ in mass_changes.alarms(reader):
        if not buckets.has_bucket(reader, bucket):
            yield f"bucket {bucket}: is gone, and has an alarm"
    for bucket, _ in all_pending(reader):
        if not (SCHEDULE.of(reader, bucket) or SnapshotSchedule()).locks.longest:
            yield f"bucket {bucket}: has a pending change, and no locking schedule"
    for bucket, _ in buckets.names(reader):
        row = mass_changes.baselines_of(reader, bucket) if buckets.has_alarm(reader, bucket) else None
        if row is not None and row.alarm_percent != (SCHEDULE.of(reader, bucket) or SnapshotSchedule()).alarm_percent:
            yield f"bucket {bucket}: its alarm differs from that of its schedule"
