"""Notices that a disk takes long to answer, by the age of the calls that wait for it."""

from collections.abc import Callable
from typing import Final, TypeVar, TypeVarTuple, Unpack

from mys3d import limits

T = TypeVar("T")
Args = TypeVarTuple("Args")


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
