"""Which runs of a series are outdated when the newest few are kept: backups, or the snapshots of a period.

Invariant: nothing goes for the sake of a run that is dated before it, and jumps of the clock do not make a series
rotate faster than its schedule. A run that such a jump caused does not count towards the kept number. After a jump, a
run also stays for as many periods as the schedule keeps, however many newer ones there are.
"""

from collections.abc import Sequence
from heapq import heappop, heappush
from itertools import accumulate
from typing import Final, NamedTuple

from mys3d import limits

_PERIODS_PER_DELAY: Final = 10  # a run may begin up to a tenth of its period late, and the next one still counts


class Dates(NamedTuple):
    """When a run was made."""

    date: int
    counted: int = 0  # by the cluster's counted time; 0: the clock was believed

    @property
    def time(self) -> int:
        return self.counted or self.date


class Successors:
    """The runs after the one that is being judged. Only the latest `kept_count` of their dates matter."""

    def __init__(self, kept_count: int) -> None:
        self._kept_count: Final = kept_count
        self._dates: Final[list[int]] = []  # a heap

    def add(self, date: int) -> None:
        heappush(self._dates, date)
        if len(self._dates) > self._kept_count:
            heappop(self._dates)

    def can_replace(self, date: int) -> bool:
        """True if at least `kept_count` of them are not dated before a run of this date."""
        return 0 < len(self._dates) == self._kept_count and self._dates[0] >= date


def on_schedule(runs: Sequence[Dates], period_ms: int) -> list[bool]:
    """Which of these runs, oldest first, a jump of the clock has not brought forward."""
    # A date that was ahead is believed once the counted time has reached it, unless the clock has gone back since.
    bounds = list(accumulate((min(run.date, runs[-1].time) for run in reversed(runs)), min))[::-1]
    seen = [Dates(run.date) if run.counted <= run.date <= most else run for run, most in zip(runs, bounds, strict=True)]
    counts: list[bool] = []
    last = 0  # the position of the last run that was on schedule
    for position, run in enumerate(seen):
        elapsed_ms = abs(run.time - seen[last].time)
        if run.counted:  # its counted time may lack a gap before the last one that was confirmed only later
            elapsed_ms = min(elapsed_ms, abs(run.time - runs[last].time))
        is_near_jump = bool(run.counted) or bool(seen[position - 1].counted)
        is_on_schedule = not position or not is_near_jump or _is_period(elapsed_ms, period_ms)
        last = position if is_on_schedule else last
        counts.append(is_on_schedule)
    return counts


def outdated(runs: Sequence[Dates], kept_count: int, period_ms: int, now: Dates) -> list[int]:
    """The positions of those runs, oldest first, that have enough successors and have stayed for long enough."""
    replaced = _replaced(runs, on_schedule(runs, period_ms), kept_count, now)
    have_aged = old_enough(runs, kept_count, period_ms, now)
    return [position for position in replaced if have_aged[position]]


def surplus(runs: Sequence[Dates], kept_count: int, period_ms: int, now: Dates) -> list[int]:
    """The positions of the runs, oldest first, that may be deleted when no slot is free.

    These are the runs that a jump of the clock caused, and those that have enough successors, whatever their age.
    """
    counts = on_schedule(runs, period_ms)
    early = (position for position, run in enumerate(runs[:-1]) if not counts[position] and run.date <= now.date)
    return sorted({*early, *_replaced(runs, counts, kept_count, now)})


def old_enough(runs: Sequence[Dates], kept_count: int, period_ms: int, now: Dates) -> list[bool]:
    """Which runs, oldest first, have the minimum age: `kept_count` periods if the clock has jumped since, else none.

    A run's date may be right, and a confirmation may have moved the counted time over a gap that lay before it. So its
    age is measured from its date as soon as the counted time has reached that, and in running time until then.
    """
    last_jump = max((position for position, run in enumerate(runs) if run.counted), default=-1)
    ages_ms = (now.time - (max(run.date, run.time) if run.date <= now.time else run.time) for run in runs)
    return [
        position > last_jump or _is_period(age_ms - (kept_count - 1) * period_ms, period_ms)
        for position, age_ms in enumerate(ages_ms)
    ]


def _replaced(runs: Sequence[Dates], counts: Sequence[bool], kept_count: int, now: Dates) -> list[int]:
    """The positions of the runs that have `kept_count` successors which are not dated before them.

    A run that does not count can be replaced by any other, or boots with the same wrong date would pile them up.
    """
    positions: list[int] = []
    every, counting = Successors(kept_count), Successors(kept_count)
    for position, run in reversed(list(enumerate(runs))):
        if (counting if counts[position] else every).can_replace(run.date):
            positions.append(position)
        if run.date <= now.date:
            every.add(run.date)
            if counts[position]:
                counting.add(run.date)
    return positions[::-1]


def _is_period(elapsed_ms: int, period_ms: int) -> bool:
    return elapsed_ms >= period_ms - min(period_ms // _PERIODS_PER_DELAY, limits.clock_gap_ms_max)
