"""Takes the snapshots that the schedules of buckets ask for.

Invariant: the registry decides again whether a snapshot is due, so a new leader takes no second one. Rows are read once
an hour and after a change, and not at all while no bucket has a schedule. With a time zone whose hours begin at other
minutes than those of UTC, they are read every 15 minutes.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from mys3d import limits
from mys3d.config.local_time import offset_ms
from mys3d.duties.clock import schedule_time
from mys3d.duties.duty import NEVER, Duty, on_commands
from mys3d.model.cluster_time import time_for
from mys3d.model.names import BucketId, Instant
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.model.snapshot_schedules import HOUR_MS, SnapshotSchedule
from mys3d.ports import Ports
from mys3d.registry import buckets, entries
from mys3d.registry.commands import (
    ApplyPendingSchedule,
    SetProtectedSchedule,
    SetSnapshotSchedule,
    TakeScheduledSnapshot,
    UndoBucket,
)
from mys3d.registry.snapshot_schedules import pending_of
from mys3d.registry.snapshots import SCHEDULE
from mys3d.registry.transaction import Reader

SCHEDULE_FAILS: Final = Template(
    "snapshot-schedule-fails",
    Kind.SNAPSHOT_FAILS,
    Severity.WARNING,
    "job_problems.snapshot-schedule-fails",
    "job_problems.snapshot-schedule-fails-risk",
    "job_problems.snapshot-schedule-fails-remedy",
)
_QUARTER_MS: Final = HOUR_MS // 4  # the offsets of all zones are multiples of it
# The commands after which a bucket may have another schedule.
_CHANGES: Final = (ApplyPendingSchedule, SetProtectedSchedule, SetSnapshotSchedule, UndoBucket)


class SnapshotSchedules:
    """Knows until when all snapshots have been taken."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._is_changed = True
        self._has_schedules = False  # at the last look
        self._finished: range = range(0)  # the times for which all snapshots have been taken
        self.duty: Final = Duty(ports, "snapshot-schedules", self.take_due, self._rest_seconds, leader_only=True)
        on_commands(ports.registry, _CHANGES, self._note_change)
        ports.registry.on_replaced(self._note_change)

    async def take_due(self) -> None:
        """Raises Rejected, Unavailable, OutcomeUnknown."""
        registry, now, step_ms = self._ports.registry, self._now(), HOUR_MS
        if now in self._finished and not self._is_changed:
            return
        self._is_changed, self._has_schedules, self._finished = False, True, range(0)
        after: BucketId | None = BucketId(0)
        has_schedules = has_failed = False
        while after is not None:
            schedules, after = await registry.scan(partial(some_schedules, after=after))
            for bucket, schedule in schedules.items():
                has_schedules = True
                step_ms = _QUARTER_MS if offset_ms(now, schedule.time_zone) % HOUR_MS else step_ms
                has_failed |= not await self._take(bucket, schedule)
        began = now - now % step_ms
        self._has_schedules, self._finished = has_schedules, range(began, began if has_failed else began + step_ms)

    async def _take(self, bucket: BucketId, schedule: SnapshotSchedule) -> bool:
        """False: a snapshot is still due."""
        registry, now = self._ports.registry, self._now()
        pending, corrections = pending_of(registry.view(), bucket), entries.clock(registry.view()).corrections
        if pending is not None and pending.due_at <= time_for(pending.asked_at, registry.time().trusted, corrections):
            await registry.propose(ApplyPendingSchedule(bucket))
            return False
        offset = offset_ms(now, schedule.time_zone)
        for period in schedule.due(now, offset):
            await registry.propose(TakeScheduledSnapshot(bucket, period, now, schedule.taken.get(period), offset))
        return not (SCHEDULE.of(registry.view(), bucket) or SnapshotSchedule()).due(now, offset)

    def _rest_seconds(self) -> float:
        if not (self._is_changed or self._has_schedules):
            return NEVER
        return min(limits.snapshot_schedule_tick_seconds, (_QUARTER_MS - self._now() % _QUARTER_MS) / 1000)

    def _now(self) -> Instant:
        return schedule_time(self._ports)

    def _note_change(self) -> None:
        self._is_changed = True
        self.duty.wake()


def some_schedules(reader: Reader, after: BucketId) -> tuple[dict[BucketId, SnapshotSchedule], BucketId | None]:
    """Some schedules, and after which bucket the others are; None: there are no others."""
    ids, last = SCHEDULE.buckets(reader, after, limits.buckets_listed_max)
    return {bucket: schedule for bucket in ids if (schedule := SCHEDULE.of(reader, bucket)) is not None}, last


def schedule_warnings(reader: Reader, bucket: BucketId, _: Instant) -> Iterator[Problem]:
    schedule, name = SCHEDULE.of(reader, bucket), buckets.bucket_name(reader, bucket)
    if schedule is not None and schedule.trouble and name is not None:
        yield SCHEDULE_FAILS.problem(name, schedule.failing_since, reason=schedule.trouble)
