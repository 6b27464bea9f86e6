"""How the size of buckets went, in memory.

Invariant: it is bounded: the largest buckets, and for each of them one point an hour and the newest. That is 2 MB when
all are full. `chart_file` keeps it across restarts.
"""

from array import array
from bisect import bisect_left
from collections.abc import Mapping
from typing import Final

import msgspec

from mys3d import limits
from mys3d.model.names import BucketName, Instant
from mys3d.model.usage import Point, Trend


class SavedTrends(msgspec.Struct, frozen=True):
    """The arrays of `Trends`."""

    times: bytes
    sizes: dict[BucketName, bytes]


class Trends:
    """What the last counts found."""

    def __init__(self) -> None:
        self._times: Final = array("Q")
        self._sizes: dict[BucketName, array[int]] = {}  # of the last counts: one that became large later has fewer

    def add(self, at: Instant, largest: Mapping[BucketName, int]) -> None:
        """Remember a count. Buckets that are not among the largest any more are forgotten.

        If the clock was set back, so is everything before.
        """
        if self._times and at <= self._times[-1]:
            del self._times[:]
            self._sizes = {}
        is_early = len(self._times) > 1 and self._times[-1] - self._times[-2] < 1000 * limits.trend_step_seconds
        if is_early:
            self._times.pop()
        self._times.append(at)
        del self._times[: -limits.trend_points_max]
        kept = {}
        for name, size in largest.items():
            kept[name] = sizes = self._sizes.get(name, array("Q"))
            if is_early and sizes:
                sizes.pop()
            sizes.append(size)
            del sizes[: -limits.trend_points_max]
        self._sizes = kept

    def saved(self) -> SavedTrends:
        return SavedTrends(self._times.tobytes(), {name: sizes.tobytes() for name, sizes in self._sizes.items()})

    def restore(self, saved: SavedTrends) -> None:
        self._times[:] = array("Q", saved.times)
        self._sizes = {name: array("Q", sizes) for name, sizes in saved.sizes.items()}

    def of(self, name: BucketName, created_at: Instant) -> Trend:
        """What is known of a bucket. What one held that had its name before is left out."""
        sizes = self._sizes.get(name, array("Q"))
        times = self._times[len(self._times) - len(sizes) :]
        first = bisect_left(times, created_at)
        points = tuple(Point(Instant(at), size) for at, size in zip(times[first:], sizes[first:], strict=True))
        if len(points) < 2:
            return Trend(name, points)
        start = bisect_left(times, times[-1] - 1000 * limits.trend_growth_seconds, first)
        start = min(start, len(times) - 2)  # a large store is counted more rarely
        return Trend(name, points, sizes[-1] - sizes[start], Instant(times[start]))
