"""Which runs of a series are outdated when the newest few are kept: backups, or the snapshots of a period.

Invariant: nothing goes for the sake of a run that is dated before it, and jumps of the clock do not make a series
rotate faster than its schedule. A run that such a jump caused does not count, and replaces none at once.
"""

from collections.abc import Sequence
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


def outdated(runs: Sequence[Dates], kept_count: int, period_ms: int, now: int) -> list[int]:
    """The positions of those runs, oldest first, that may go. `now`: the date of the present run.

    The newest stay whether or not they count, since their dates may be right. So does one that has not had its period.
    """
    counts = on_schedule(runs, period_ms)
    past = [position for position, run in enumerate(runs) if run.date <= now]
    kept = {*past[-kept_count:], *[position for position in past if counts[position]][-kept_count:]}
    old = (position for position in past if position not in kept)
    return [each for each in old if counts[each] or _is_period(abs(runs[-1].time - runs[each].time), period_ms)]


def extras(runs: Sequence[Dates], period_ms: int, now: int) -> list[int]:
    """The positions of the earlier runs that do not count, which go first when there is no room."""
    counts = on_schedule(runs, period_ms)
    return [position for position, run in enumerate(runs[:-1]) if not counts[position] and run.date <= now]


def _is_period(elapsed_ms: int, period_ms: int) -> bool:
    return elapsed_ms >= period_ms - min(period_ms // _PERIODS_PER_DELAY, limits.clock_gap_ms_max)
