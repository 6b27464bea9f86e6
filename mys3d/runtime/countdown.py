"""How far some work is, and how long the rest will take at the rate of the last minutes.

Invariant: a remaining time comes only from progress that was measured lately. Work that stands still has none, however
fast it was before.
"""

import math
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Generic, TypeVar

from mys3d import limits

T = TypeVar("T")


class Samples(Generic[T]):
    """The values of the last `seconds`, and the one before them."""

    def __init__(self, seconds: float) -> None:
        self.each: Final[deque[tuple[float, T]]] = deque()  # with their times, the oldest first
        self._seconds: Final = seconds

    def add(self, now: float, value: T) -> None:
        each = self.each
        if len(each) > 2 and each[-1][0] - each[-2][0] < self._seconds / limits.rate_samples_max:
            each.pop()
        each.append((now, value))
        while len(each) > 2 and now - each[1][0] > self._seconds:
            each.popleft()


@dataclass(frozen=True, slots=True)
class Remaining:
    """A countdown at one moment. It travels between releases as a map."""

    left_bytes: int = 0
    total_bytes: int = 0  # the most that was left since there was nothing
    seconds: int | None = None  # None: it is not known
    idle_seconds: int = 0  # since the last sign of progress
    is_counting: bool = False  # `left_bytes` may be far off

    @property
    def percent(self) -> int:
        return percent_done(self.left_bytes, self.total_bytes)


def percent_done(left_bytes: int, total_bytes: int) -> int:
    """Of work that has not ended, so it is never 100."""
    return max(0, min(99, 100 * (total_bytes - left_bytes) // max(1, total_bytes)))


class Countdown:
    """Of one kind of work. A round of it lasts until a complete count finds nothing left."""

    def __init__(self, monotonic: Callable[[], float], on_total: Callable[[], None] = lambda: None) -> None:
        """`on_total` is called when `total_bytes` has changed."""
        self.total_bytes = 0
        self._monotonic: Final = monotonic
        self._on_total: Final = on_total
        self._left_bytes, self._is_counting = 0, True
        self._has_ended = False  # a round has, since the start
        self._done: Final = Samples[int](limits.progress_rate_seconds)  # bytes, at the moments when they grew
        self._stepped_at = -math.inf

    def note(self, left_bytes: int, *, is_counting: bool = False) -> None:
        """Record the remaining bytes. A decrease that comes from a recount is not treated as progress."""
        if not (is_counting or self._is_counting) and left_bytes < self._left_bytes:
            self._add(self._left_bytes - left_bytes)
        elif left_bytes and (self._is_counting or not self._left_bytes):
            self.note_step()
        self._left_bytes, self._is_counting = left_bytes, is_counting
        if not is_counting:
            self._set_total(max(self.total_bytes, left_bytes) if left_bytes else 0)
            if not left_bytes:
                self._has_ended = True
                self._done.each.clear()

    def note_step(self) -> None:
        """The work has advanced in a way that does not show in its bytes."""
        self._stepped_at = self._monotonic()

    def resume(self, total_bytes: int) -> None:
        """Continue the round that was running before a restart, unless it is known to have ended."""
        if not self._has_ended:
            self._set_total(max(self.total_bytes, total_bytes))

    def remaining(self) -> Remaining:
        if not self._left_bytes:
            return Remaining(is_counting=self._is_counting)
        now, done, seconds = self._monotonic(), self._done.each, None
        is_measured = len(done) > 1 and done[-1][0] - done[0][0] >= limits.progress_rate_seconds_min
        if is_measured and not self._is_counting and now - done[-1][0] < limits.progress_stalled_seconds:
            seconds = math.ceil(self._left_bytes * (now - done[0][0]) / (done[-1][1] - done[0][1]))
        return Remaining(self._left_bytes, self.total_bytes, seconds, int(now - self._stepped_at), self._is_counting)

    def _add(self, size: int) -> None:
        """A measurement begins at the first progress after a standstill, whose time says nothing about the rate."""
        now, done = self._monotonic(), self._done.each
        if done and now - done[-1][0] >= limits.progress_stalled_seconds:
            done.clear()
        self._done.add(now, (done[-1][1] if done else 0) + size)
        self._stepped_at = now

    def _set_total(self, total_bytes: int) -> None:
        if total_bytes != self.total_bytes:
            self.total_bytes = total_bytes
            self._on_total()
