"""Measures how long a disk has not responded.

The age of the oldest call (`CallTimer`) only steers requests to other disks. Invariant: a directory is given up only
for a `Stall`, which is counted in checks: after a suspension of this process, every call is old.
Source: docs/develop/disk-states.md.
"""

from collections.abc import Callable
from typing import Final, TypeVar, TypeVarTuple, Unpack

from mys3d import limits

T = TypeVar("T")
Args = TypeVarTuple("Args")


class Stall:
    """The time for which a watcher has seen a disk make no progress. Each watcher compares it with its own deadline."""

    def __init__(self) -> None:
        self.seconds = 0.0

    def observe(self, interval_seconds: float, *, is_excused: bool = False) -> None:
        """Count a check that found no progress. It `is_excused` while a disk spins up, or no other one does better."""
        self.seconds += 0.0 if is_excused else interval_seconds

    def end(self) -> None:
        self.seconds = 0.0


class CallTimer:
    """The calls to one disk that are running in threads. Any thread may use it."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic: Final = monotonic
        self._began: Final[dict[object, float]] = {}

    def run(self, function: Callable[[Unpack[Args]], T], *args: *Args) -> T:
        call = object()
        self._began[call] = self._monotonic()
        try:
            return function(*args)
        finally:
            del self._began[call]

    def is_busy(self) -> bool:
        return bool(self._began)

    def began_at(self) -> float:
        """When the oldest call began. Without one, the present time."""
        began = list(self._began.values())
        return min(began) if began else self._monotonic()

    def stalled_seconds(self) -> float:
        """For how long the oldest call has been waiting."""
        began = list(self._began.values())
        return self._monotonic() - min(began) if began else 0.0

    def is_stalled(self) -> bool:
        return bool(self._began) and self.stalled_seconds() >= limits.disk_stalled_seconds
