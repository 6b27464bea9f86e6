"""What this node served lately, in memory: throughput, latency, errors.

Invariant: requests pay nothing for it. Every two seconds a task reads the metrics that are counted anyway, in less than
0.2 ms. Steps of 2 s are kept for 15 minutes and steps of a minute for 7 days, in arrays: 0.5 MB when they are full.
`chart_file` keeps them across restarts.
"""

import math
from array import array
from bisect import bisect_right
from collections.abc import Callable, Mapping, Sequence
from itertools import pairwise
from operator import itemgetter, mul
from typing import Final, NamedTuple

import msgspec
import trio

from mys3d import limits
from mys3d.duties.monitoring.disk_forecast import Filling
from mys3d.ports import Ports
from mys3d.runtime.meters import METERS, SECONDS, Counter, Gauge, Histogram, Labels

_MINUTE: Final = 60
_RECENT_SECONDS: Final = limits.history_step_seconds * limits.history_steps_max  # further back there are minutes


class Step(NamedTuple):
    """What happened in one step. What it counts is per second."""

    requests: float = 0.0
    refused: float = 0.0  # answered with 4xx
    failed: float = 0.0  # answered with 5xx
    received: float = 0.0  # bytes of bodies
    sent: float = 0.0
    median: float = 0.0  # seconds from the head of a request to the head of its response; 0: there was none
    late: float = 0.0  # the 99th percentile of the same
    in_flight: float = 0.0  # requests that were begun and not answered at its end
    used: float = 0.0  # bytes on the disks that hold blobs
    free: float = 0.0


class Steps(NamedTuple):
    """Some steps in a row: for each field of `Step` its values."""

    seconds: int  # the length of each
    times: Sequence[int]  # when each ended, in seconds since 1970
    columns: Mapping[str, Sequence[float]]


class SavedRing(msgspec.Struct, frozen=True):
    """The arrays of a ring, the oldest step first."""

    times: bytes
    columns: dict[str, bytes]


class Ring:
    """The last `count` steps."""

    def __init__(self, seconds: int, count: int) -> None:
        self.seconds: Final = seconds  # of a step
        self._count: Final = count
        self._times = array("I")
        self._columns: Final = {name: array("f") for name in Step._fields}
        self._next = 0  # the place of the oldest step, once all are taken

    def add(self, ends_at: int, step: Step) -> None:
        """Add the newest step. If the clock was set back, what was known before is forgotten."""
        if self._times and ends_at <= self._times[self._next - 1]:
            if ends_at > self._times[self._next - 1] - self.seconds:
                return
            self._next = 0
            del self._times[:]
            for column in self._columns.values():
                del column[:]
        if len(self._times) < self._count:
            self._times.append(0)
            for column in self._columns.values():
                column.append(0)
        self._times[self._next] = ends_at
        for column, value in zip(self._columns.values(), step, strict=True):
            column[self._next] = value
        self._next = (self._next + 1) % self._count

    def since(self, time: float) -> Steps:
        """The steps that ended after `time`, the oldest first."""
        first = self._next if len(self._times) == self._count else 0
        times = self._times[first:] + self._times[:first]
        place = bisect_right(times, time)
        columns = {name: (column[first:] + column[:first])[place:] for name, column in self._columns.items()}
        return Steps(self.seconds, times[place:], columns)

    def saved(self) -> SavedRing:
        first = self._next if len(self._times) == self._count else 0
        columns = {name: (column[first:] + column[:first]).tobytes() for name, column in self._columns.items()}
        return SavedRing((self._times[first:] + self._times[:first]).tobytes(), columns)

    def restore(self, saved: SavedRing) -> None:
        """Replace all steps. A column that another release did not save is zero."""
        self._times = array("I", saved.times)[-self._count :]
        for name in self._columns:
            self._columns[name] = array("f", saved.columns.get(name, bytes(len(saved.times))))[-self._count :]
        self._next = len(self._times) % self._count


class _Counted(msgspec.Struct, frozen=True):
    """The metrics at one moment."""

    at: float  # on the clock that never runs backwards
    requests: float
    refused: float
    failed: float
    received: float
    sent: float
    durations: Sequence[float]  # how many requests took so long, by the bounds of their histogram


class History:
    """The steps of this node. `run` takes them."""

    def __init__(self, ports: Ports, filling: Filling | None = None) -> None:
        self.filling: Final = filling  # the weeks of its disks; None: they are not kept
        self._ports: Final = ports
        self.steps: Final = Ring(limits.history_step_seconds, limits.history_steps_max)
        self.minutes: Final = Ring(_MINUTE, limits.history_minutes_max)
        self._last = self._first = _counted(ports.clock.monotonic())  # at the start of this step, and of this minute
        self._minute = self._now() // _MINUTE
        self._used = self._free = 0.0

    @property
    def requests_count(self) -> float:
        """How many requests this process had answered at the last step."""
        return self._last.requests

    async def run(self) -> None:
        """Take a step whenever the clock reaches a multiple of its length, until cancelled."""
        self._measure()
        while True:
            await trio.sleep(self._now() + self.steps.seconds - self._ports.clock.now() / 1000)
            self.take()

    def take(self) -> None:
        """End a step, and a minute where one is over."""
        now, counted = self._now(), _counted(self._ports.clock.monotonic())
        if now // _MINUTE != self._minute:
            self._minute = now // _MINUTE
            self._measure()
            self.minutes.add(self._minute * _MINUTE, self._between(self._first, counted))
            self._first = counted
        self.steps.add(now, self._between(self._last, counted))
        self._last = counted

    async def over(self, seconds: int, points: int, after: float = 0) -> Steps:
        """The last `seconds`, in at most about so many steps: those that ended after `after`.

        Neighbours are put together when there are more. One that has not ended yet is left out.
        """
        now, ring = self._now(), self.steps if seconds <= _RECENT_SECONDS else self.minutes
        count = step_seconds(seconds, points) // ring.seconds
        return await put_together(ring.since(max(now - seconds, after)), count, now)

    def _now(self) -> int:
        """The end of a step that is nearest."""
        return round(self._ports.clock.now() / 1000 / self.steps.seconds) * self.steps.seconds

    def _measure(self) -> None:
        disk = self._ports.blobs.usage()
        self._used, self._free = float(disk.size_bytes - disk.free_bytes), float(disk.free_bytes)

    def _between(self, before: _Counted, after: _Counted) -> Step:
        seconds = max(after.at - before.at, 0.001)
        durations = [new - old for new, old in zip(after.durations, before.durations, strict=True)]
        return Step(
            (after.requests - before.requests) / seconds,
            (after.refused - before.refused) / seconds,
            (after.failed - before.failed) / seconds,
            (after.received - before.received) / seconds,
            (after.sent - before.sent) / seconds,
            percentile(SECONDS, durations, 0.5),
            percentile(SECONDS, durations, 0.99),
            _in_flight(),
            self._used,
            self._free,
        )


def step_seconds(seconds: int, points: int) -> int:
    """The length of each step when so many seconds are shown in at most about so many."""
    shortest = limits.history_step_seconds if seconds <= _RECENT_SECONDS else _MINUTE
    return shortest * math.ceil(seconds / shortest / points)


async def put_together(steps: Steps, count: int, now: int) -> Steps:
    """One step for each `count`: the mean of what they counted, and the worst of their 99th percentiles.

    The median is the mean of theirs, where each counts as much as it had requests.
    """
    if count == 1:
        return steps
    length, times = steps.seconds * count, steps.times
    ends, places = [], [0]
    while places[-1] < len(times) and (end := math.ceil(times[places[-1]] / length) * length) <= now:
        ends.append(end)
        places.append(bisect_right(times, end, places[-1]))
    spans = [slice(start, stop) for start, stop in pairwise(places)]
    columns = {}
    for name, column in steps.columns.items():
        await trio.lowlevel.checkpoint()  # a week of one takes half a millisecond
        columns[name] = [_JOINED.get(name, mean)(column[span]) for span in spans]
    requests, medians = steps.columns["requests"], steps.columns["median"]
    columns["median"] = [weighted(medians[span], requests[span]) for span in spans]
    return Steps(length, ends, columns)


_JOINED: Final[Mapping[str, Callable[[Sequence[float]], float]]] = {
    "late": max,
    "used": itemgetter(-1),
    "free": itemgetter(-1),
}


def mean(values: Sequence[float]) -> float:
    return sum(values) / len(values)


def weighted(medians: Sequence[float], requests: Sequence[float]) -> float:
    """The mean of medians, each as often as it had requests; 0 if there was none."""
    total = sum(count for median, count in zip(medians, requests, strict=True) if median)
    return sum(map(mul, medians, requests)) / total if total else 0.0


def percentile(bounds: Sequence[float], counts: Sequence[float], share: float) -> float:
    """The value that this share of all does not exceed, as if they were spread evenly between two bounds.

    The last of `counts` are above all bounds, and taken for the highest one. 0: there are none at all.
    """
    wanted, before = sum(counts) * share, 0.0
    for place, count in enumerate(counts):
        if count > 0 and before + count >= wanted:
            if place == len(bounds):
                return bounds[-1]
            lower = bounds[place - 1] if place else 0.0
            return lower + (bounds[place] - lower) * (wanted - before) / count
        before += count
    return 0.0


def _counted(at: float) -> _Counted:
    requests = refused = failed = 0.0
    for (_, status), count in _series("mys3d_s3_requests_total").items():
        requests += count
        if status[0] == "4":
            refused += count
        elif status[0] == "5":
            failed += count
    received, sent = _series("mys3d_s3_received_bytes_total"), _series("mys3d_s3_sent_bytes_total")
    return _Counted(at, requests, refused, failed, sum(received.values()), sum(sent.values()), _durations())


def _series(name: str) -> Mapping[Labels, float]:
    meter = METERS.get(name)  # None: this process serves no requests
    return meter.series if isinstance(meter, Counter | Gauge) else {}


def _in_flight() -> float:
    return _series("mys3d_s3_requests_in_flight").get((), 0.0)


def _durations() -> Sequence[float]:
    meter = METERS.get("mys3d_s3_request_duration_seconds")
    rows = meter.series.values() if isinstance(meter, Histogram) else ()
    return [sum(column) for column in zip([0] * (len(SECONDS) + 1), *rows, strict=False)]
