"""Schedules of snapshots: their periods, and the names that they give.        Floor: model (pure).

Called by: registry, duties, admin, cli. Law: hours, days and weeks are those of the schedule's time zone, and weeks
begin on Monday. Each has one name, which only a schedule can give. The zone's offset from UTC is an argument, because
rules of the registry cannot look it up.
"""

import enum
import re
from datetime import UTC, datetime, timedelta
from typing import Final

import msgspec

from mys3d import limits
from mys3d.messages.units import exact_span
from mys3d.model.snapshots import fault_of_lock

HOUR_MS: Final = limits.day_ms // 24
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_LAST_HOUR: Final = (datetime(9999, 1, 1, tzinfo=UTC) - _EPOCH) // timedelta(hours=1)
_FIRST_MONDAY: Final = -3 * 24  # the hour at which the week of 1970-01-01 began
_RESERVED: Final = re.compile(r"(hourly-\d{4}-\d\d|(daily|weekly)-\d{4})-\d\d-\d\d")


class Period(enum.StrEnum):
    HOURLY = "hourly"
    DAILY = "daily"
    WEEKLY = "weekly"

    @property
    def hours(self) -> int:
        return {Period.HOURLY: 1, Period.DAILY: 24, Period.WEEKLY: 7 * 24}[self]

    def start(self, time: int, offset_ms: int = 0) -> int:
        """The hour since 1970 at which the period of this time began. Days and weeks count local hours. Hours count
        real ones, so that one which the clocks repeat is two periods."""
        hour = min((time + (offset_ms % HOUR_MS if self is Period.HOURLY else offset_ms)) // HOUR_MS, _LAST_HOUR)
        return hour - (hour - _FIRST_MONDAY) % self.hours

    def snapshot_name(self, time: int, offset_ms: int = 0) -> str:
        start = _EPOCH + timedelta(hours=self.start(time + offset_ms))
        return f"{self}-{start:%Y-%m-%d-%H}" if self is Period.HOURLY else f"{self}-{start:%Y-%m-%d}"


class Retention(msgspec.Struct, frozen=True):
    """How many snapshots of each period a schedule keeps. 0: it takes none."""

    hourly: int = 0
    daily: int = 0
    weekly: int = 0

    def __str__(self) -> str:
        return ", ".join(f"{self.of(period)} {period}" for period in Period if self.of(period)) or "none"

    @property
    def total(self) -> int:
        return self.hourly + self.daily + self.weekly

    def of(self, period: Period) -> int:
        count: int = getattr(self, period)
        return count

    def fault(self) -> str:
        if min(self.hourly, self.daily, self.weekly) >= 0 and self.total <= limits.scheduled_snapshots_max:
            return ""
        return f"a schedule keeps 0 to {limits.scheduled_snapshots_max} snapshots in all, found {self}"


class Locks(msgspec.Struct, frozen=True):
    """For how many seconds a schedule locks the snapshots of each period. 0: it does not lock them."""

    hourly: int = 0
    daily: int = 0
    weekly: int = 0

    @property
    def longest(self) -> int:
        return max(self.hourly, self.daily, self.weekly)

    def of(self, period: Period) -> int:
        seconds: int = getattr(self, period)
        return seconds

    def too_short(self) -> list[Period]:
        """The periods whose lock ends before their next snapshot is taken."""
        return [period for period in Period if 0 < self.of(period) < 3600 * period.hours]


class ScheduleSettings(msgspec.Struct, frozen=True):
    """What an operator sets of a schedule."""

    retention: Retention = Retention()
    locks: Locks = Locks()
    alarm_percent: int = 0  # the share of the bucket whose loss raises the alarm; 0: it has no alarm
    time_zone: str = ""  # empty: UTC

    def __str__(self) -> str:
        tiers = [
            f"{count} {period}" + (f" locked for {exact_span(seconds)}" if (seconds := self.locks.of(period)) else "")
            for period in Period
            if (count := self.retention.of(period))
        ]
        alarm = [f"with an alarm at {self.alarm_percent} %"] if self.alarm_percent else []
        return ", ".join(tiers + alarm) or "none"

    @property
    def slots(self) -> Retention:
        """How many snapshots of each period may exist at a time: a lock can keep more than the count."""
        locked = (-(-1000 * self.locks.of(period) // (period.hours * HOUR_MS)) for period in Period)
        counts = map(self.retention.of, Period)
        return Retention(*(max(count, each + 1) if each else count for count, each in zip(counts, locked, strict=True)))

    @property
    def watched(self) -> list[Period]:
        """The periods that the alarm monitors. Weekly counts only by itself, as a week of prunes rewrites most data."""
        periods = [period for period in Period if self.retention.of(period)]
        return [period for period in periods if period is not Period.WEEKLY] or periods

    def fault(self) -> str:
        fault = self.retention.fault() or next(filter(None, map(fault_of_lock, map(self.locks.of, Period))), "")
        if fault or self.slots.total <= limits.scheduled_snapshots_max:
            return fault
        return f"with these locks the schedule would keep {self.slots}, and {limits.scheduled_snapshots_max} fit"

    def strengthened_by(self, other: "ScheduleSettings") -> "ScheduleSettings":
        """The stronger of both in each setting. The zone stays, since another one would begin new periods."""
        return ScheduleSettings(
            Retention(*(max(self.retention.of(period), other.retention.of(period)) for period in Period)),
            Locks(*(max(self.locks.of(period), other.locks.of(period)) for period in Period)),
            min(filter(None, (self.alarm_percent, other.alarm_percent)), default=0),
            self.time_zone,
        )


class SnapshotSchedule(msgspec.Struct, frozen=True, array_like=True):
    """The schedule of a bucket, and its state."""

    retention: Retention = Retention()
    taken: dict[Period, int] = {}  # the start of the period in which each took its last snapshot
    trouble: str = ""  # why the last snapshot was refused; empty: it was taken
    failing_since: int = 0
    time_zone: str = ""  # empty: UTC
    locks: Locks = Locks()
    alarm_percent: int = 0

    @property
    def settings(self) -> ScheduleSettings:
        return ScheduleSettings(self.retention, self.locks, self.alarm_percent, self.time_zone)

    @property
    def protects(self) -> bool:
        return bool(self.locks.longest or self.alarm_percent)

    def due(self, time: int, offset_ms: int = 0) -> list[Period]:
        """The periods that lack their snapshot at this time.

        The period just before the last one is not due, because the clock of a new leader may be seconds behind. An
        earlier one is: the clocks had jumped ahead and were corrected, and the schedule must not wait for that date.
        """
        return [
            period
            for period in Period
            if self.retention.of(period)
            and self.taken.get(period) not in (start := period.start(time, offset_ms), start + period.hours)
        ]


def fault_of_manual_name(name: str) -> str:
    """Why only a schedule can give this name; empty: anyone can."""
    return f"names such as {name} are reserved for schedules" if _RESERVED.fullmatch(name) else ""
