"""Timers that share their wake-ups.

Waking an idle process costs more than most checks that it wakes for, since its caches are cold. Pollers therefore wake
at multiples of their period, which coincide.
"""

import math
import time
from typing import Final

import trio

_ROUNDING: Final = 1e-6  # at a tick, the division may give slightly less than its number
_MINUTE: Final = 60.0
_ORIGIN: Final = 1440 * _MINUTE  # like Trio's own clock it starts far from 0, which much code uses for "long ago"


class AlignedClock(trio.abc.Clock):
    """A monotonic clock for Trio whose minutes begin with those of the wall clock, until that is set.

    So ticks coincide with the steps of the charts, which follow the wall clock, and with the ticks of other nodes.
    """

    def __init__(self) -> None:
        self._offset: Final = _ORIGIN + (time.time() - time.perf_counter()) % _MINUTE

    def start_clock(self) -> None:
        pass

    def current_time(self) -> float:
        return self._offset + time.perf_counter()

    def deadline_to_sleep_time(self, deadline: float) -> float:
        return deadline - self.current_time()


def tick_after(now: float, seconds: float) -> float:
    """The first multiple of `seconds` after `now`."""
    return (math.floor(now / seconds + _ROUNDING) + 1) * seconds


def until_tick(seconds: float) -> float:
    """The time until the next multiple of `seconds` on the clock of Trio."""
    now = trio.current_time()
    return tick_after(now, seconds) - now


async def next_tick(seconds: float) -> None:
    """Sleep until the next multiple of `seconds` on the clock of Trio."""
    await trio.sleep_until(tick_after(trio.current_time(), seconds))
