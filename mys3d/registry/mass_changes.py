"""The alarm for mass changes: count what a bucket has lost since its last scheduled snapshots.

Invariant: the entry that deletes or overwrites the object with which a share is reached also raises the alarm, so no
rotation comes in between. Hours and days count by themselves, so a change that takes hours is still seen against the
daily snapshot. Source: docs/decisions/0124-the-alarm-for-mass-changes.md.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d.model.body import AppendedBody
from mys3d.model.names import BucketId, Instant
from mys3d.model.objects import Version
from mys3d.model.snapshot_schedules import Period, ScheduleSettings
from mys3d.model.snapshots import Snapshot, SnapshotId
from mys3d.model.usage import Held
from mys3d.registry import buckets, counters, keys
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Reader, Transaction


class Baseline(msgspec.Struct, array_like=True):
    """The last snapshot of a period, and how much of it the bucket has lost since."""

    period: Period
    snapshot: SnapshotId
    objects_count: int
    bytes_count: int
    lost_count: int = 0
    lost_bytes: int = 0

    @property
    def lost_percent(self) -> int:
        """Of its objects or of its bytes, whichever is more."""
        shares = (self.lost_count, self.objects_count), (self.lost_bytes, self.bytes_count)
        return min(100, max(100 * lost // whole if whole else 0 for lost, whole in shares))


class Baselines(msgspec.Struct, frozen=True, array_like=True):
    """The row of a bucket whose schedule has an alarm."""

    format: int
    alarm_percent: int
    periods: list[Baseline]


class Alarm(msgspec.Struct, frozen=True, array_like=True):
    """The row of a bucket whose alarm is raised. It stays until an operator releases it."""

    format: int
    id: int  # the log index at which it last came to hold a snapshot
    raised_at: Instant
    percent: int  # the share that was reached
    snapshots: dict[Period, SnapshotId]  # the first baseline of each period that lost this share


_baselines: Final = decoder(Baselines).decode
_alarm: Final = decoder(Alarm).decode


def baselines_of(reader: Reader, bucket: BucketId) -> Baselines | None:
    row = reader.get(keys.baselines(bucket))
    return None if row is None else _baselines(row)


def alarm_of(reader: Reader, bucket: BucketId) -> Alarm | None:
    row = reader.get(keys.alarm(bucket))
    return None if row is None else _alarm(row)


def alarms(reader: Reader) -> Iterator[tuple[BucketId, Alarm]]:
    for key, row in reader.scan(*keys.stretch(keys.alarm())):
        yield BucketId(int.from_bytes(key[2:], "big")), _alarm(row)


def held(reader: Reader, bucket: BucketId, snapshots: Sequence[Snapshot]) -> list[Snapshot]:
    """Those of a bucket's snapshots that its alarm holds. For a baseline that was deleted it is the one before."""
    alarm = alarm_of(reader, bucket)
    wanted = () if alarm is None else alarm.snapshots.values()
    ids = [max((each.id for each in snapshots if each.id <= baseline), default=0) for baseline in wanted]
    return [each for each in snapshots if each.id in ids]


def count_loss(tx: Transaction, at: Moment, bucket: BucketId, lost: Version) -> None:
    """A current version was deleted, overwritten or renamed."""
    row = baselines_of(tx, bucket) if buckets.has_alarm(tx, bucket) else None
    if row is None:
        return
    # An append gives an old object a new id. Otherwise one appended byte would hide its deletion.
    affected = [each for each in row.periods if lost.id < each.snapshot or isinstance(lost.body, AppendedBody)]
    for baseline in affected:
        baseline.lost_count += 1
        baseline.lost_bytes += lost.length
    if affected:
        _store(tx, at, bucket, row)


def watch(
    tx: Transaction, at: Moment, bucket: BucketId, settings: ScheduleSettings, snapshots: Sequence[Snapshot]
) -> None:
    """Count against the newest snapshot of each watched period. The counts of one that stays the newest are kept."""
    alarm_percent, record = settings.alarm_percent, buckets.bucket_by_id(tx, bucket)
    assert record is not None, "the bucket of a schedule exists"
    if record.has_alarm != bool(alarm_percent):
        buckets.put_bucket(tx, replace(record, has_alarm=bool(alarm_percent)))
    if not alarm_percent:
        if record.has_alarm:
            tx.delete(keys.baselines(bucket))
        return
    row, counted = baselines_of(tx, bucket), counters.counters(tx, bucket)
    watched, running = settings.watched, () if row is None else row.periods
    periods = {each.period: each for each in running if settings.retention.of(each.period)}
    present = Held() if counted is None else counted.held
    for period in Period:
        newest = next((each for each in reversed(snapshots) if each.schedule == period), None)
        if newest is None or (period in periods and periods[period].snapshot >= newest.id):
            continue
        if period not in watched:  # a series can be added at once, so the count of a week runs to its end
            periods.pop(period, None)
        else:
            # While a bucket is still being counted, the figures are too low, and the alarm comes too early.
            count = max(1, present.objects_count) if newest.objects_count is None else newest.objects_count
            size = present.bytes_count if newest.bytes_count is None else newest.bytes_count
            periods[period] = Baseline(period, newest.id, count, size)
    _store(tx, at, bucket, Baselines(FORMAT, alarm_percent, list(periods.values())))


def release(tx: Transaction, bucket: BucketId) -> None:
    """End the alarm. The counts begin again, or the next delete would raise it."""
    tx.delete(keys.alarm(bucket))
    if (row := baselines_of(tx, bucket)) is not None:
        periods = [replace(each, lost_count=0, lost_bytes=0) for each in row.periods]
        tx.put(keys.baselines(bucket), encode(replace(row, periods=periods)))


def _store(tx: Transaction, at: Moment, bucket: BucketId, row: Baselines) -> None:
    """Write the counts, and raise the alarm for each period that has reached the share."""
    tx.put(keys.baselines(bucket), encode(row))
    reached = {each.period: each.snapshot for each in row.periods if each.lost_percent >= row.alarm_percent}
    if not reached:
        return
    alarm = alarm_of(tx, bucket) or Alarm(FORMAT, 0, at.now, row.alarm_percent, {})
    if any(period not in alarm.snapshots for period in reached):
        tx.put(keys.alarm(bucket), encode(replace(alarm, id=at.index, snapshots=reached | alarm.snapshots)))
