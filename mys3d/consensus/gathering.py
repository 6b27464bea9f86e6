"""Lets requests that have already arrived join a round.        Floor: driver. Called by: read_index, ticker.

Law: it waits for no timer and no socket, only for turns of the loop, and not for long. A round of the barrier, or a
cycle with its sync, costs the cluster more than a small request does, so each request that shares one counts.
"""

from collections.abc import Callable
from typing import Final

import trio

from mys3d import limits
from mys3d.ports import Clock

_QUIET_TURNS: Final = 2  # trio runs the tasks of a turn in any order: after one, they may not have run yet


class Gathering:
    """`count` says how many wait for the next round."""

    def __init__(self, count: Callable[[], int], clock: Clock) -> None:
        self._count: Final = count
        self._clock: Final = clock
        self._last_count = 0

    async def wait(self) -> None:
        """Let other tasks run for as long as more join. A client that is alone, as it was last time, does not wait."""
        count = self._count()
        if not count:
            return
        if count > 1 or self._last_count > 1:
            until, quiet = self._clock.monotonic() + limits.gather_seconds_max, 0
            while quiet < _QUIET_TURNS and count < limits.gather_count_max and self._clock.monotonic() < until:
                await trio.lowlevel.cancel_shielded_checkpoint()
                before, count = count, self._count()
                quiet = 0 if count > before else quiet + 1
        self._last_count = count
