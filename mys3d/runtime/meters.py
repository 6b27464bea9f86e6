"""Metrics: for Prometheus, and for a node's own decisions.

A metric is declared in one line, in the module that counts, and `GET /metrics` serves it from then on:

    REPAIRED = Counter("mys3d_repaired_blobs_total", "Blobs fetched because a copy was missing.", "outcome")
    REPAIRED.add(1, "fetched")

Invariant: counting never locks and never fails; a meter is written by one thread only. A label is one of a few known
words, never a text from a request: no bucket, no key, no user.
Source: Prometheus, "Metric and label naming".
"""

from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

SERIES_MAX: Final = 1000  # of one metric: a label with more values is a mistake, and must not fill the memory
_OTHER: Final = "other"  # the label under which further values are counted
SECONDS: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 60.0)

_PACE_STEP: Final = 0.1  # of the present estimate, per sample: 50 samples forget an outlier
_PACE_FLOOR_SECONDS: Final = 0.0001  # below this an estimate could no longer grow by steps of itself

Labels = tuple[str, ...]


class Meter:
    """A metric by its name, with a series for each combination of labels that occurred."""

    __slots__ = ("labels", "name", "text")

    def __init__(self, name: str, text: str, labels: Labels) -> None:
        assert name not in METERS, f"the metric {name} is declared twice"
        METERS[name] = self
        self.name: Final = name
        self.text: Final = text  # one sentence, shown as its help
        self.labels: Final = labels

    def _checked(self, labels: Labels, series_count: int) -> Labels:
        """The labels of a new series."""
        assert len(labels) == len(self.labels), f"{self.name} has the labels {self.labels}, found {labels}"
        return labels if series_count < SERIES_MAX else (_OTHER,) * len(labels)


METERS: Final[dict[str, Meter]] = {}  # all that were declared, by name


class Counter(Meter):
    """A value that only grows. Its name ends with `_total`."""

    __slots__ = ("series",)

    def __init__(self, name: str, text: str, *labels: str) -> None:
        super().__init__(name, text, labels)
        assert name.endswith("_total"), f"the name of a counter ends with _total, found {name}"
        self.series: Final[dict[Labels, float]] = {} if labels else {(): 0}

    def add(self, count: float, *labels: str) -> None:
        series = self.series
        try:
            series[labels] += count
        except KeyError:
            labels = self._checked(labels, len(series))
            series[labels] = series.get(labels, 0) + count

    def reach(self, total: float, *labels: str) -> None:
        """Set the value from a count kept elsewhere since the start of the node."""
        self.add(total - self.series.get(labels, 0), *labels)


class Gauge(Meter):
    """A value that can grow and shrink."""

    __slots__ = ("series",)

    def __init__(self, name: str, text: str, *labels: str) -> None:
        super().__init__(name, text, labels)
        self.series: Final[dict[Labels, float]] = {}

    def set(self, value: float, *labels: str) -> None:
        if labels not in self.series:
            labels = self._checked(labels, len(self.series))
        self.series[labels] = value

    def clear(self) -> None:
        """Remove every series; only those set again remain."""
        self.series.clear()


class Histogram(Meter):
    """A distribution of durations or sizes."""

    __slots__ = ("bounds", "series")

    def __init__(self, name: str, text: str, *labels: str, bounds: Sequence[float] = SECONDS) -> None:
        super().__init__(name, text, labels)
        self.bounds: Final = tuple(bounds)  # upper ones, included
        self.series: Final[dict[Labels, list[float]]] = {}  # how many up to each bound and above all, then their sum

    def observe(self, value: float, *labels: str) -> None:
        row = self.series.get(labels)
        if row is None:
            row = self.series.setdefault(self._checked(labels, len(self.series)), [0] * (len(self.bounds) + 2))
        row[bisect_left(self.bounds, value)] += 1
        row[-1] += value


Counts = list[tuple[str, Labels, list[int | float]]]  # series of counters and histograms


def take_counts() -> Counts:
    """Remove all that was counted, for `add_counts` in the process that serves the metrics."""
    found: Counts = []
    for name, meter in METERS.items():
        if isinstance(meter, Counter | Histogram):
            found += [(name, labels, row if isinstance(row, list) else [row]) for labels, row in meter.series.items()]
            meter.series.clear()
    return found


def add_counts(counts: Counts) -> None:
    for name, labels, row in counts:
        meter = METERS[name]
        if isinstance(meter, Counter):
            meter.add(row[0], *labels)
        elif isinstance(meter, Histogram):
            known = meter.series.get(labels, [0] * len(row))
            meter.series[labels] = [old + new for old, new in zip(known, row, strict=True)]


@dataclass(slots=True)
class Garbage:
    """What garbage collection found and did on this node since its start."""

    blobs_count: int = 0  # held and named by nothing, as the last round left it
    bytes_count: int = 0
    deleted_blobs_count: int = 0
    deleted_bytes_count: int = 0
    walked_at: int = 0  # wall clock in milliseconds at the end of the last round; 0: none has ended yet
    surplus_count: int = 0  # named blobs with a copy or shard here that is not needed, and only waits for later epochs


@dataclass(slots=True)
class Work:
    """The progress of a duty of this node."""

    looked_at: int = 0  # wall clock in milliseconds at the end of the last successful step; 0: none yet
    share: float | None = None  # done of the current round, 0 to 1; None: no round is running
    trouble: str = ""  # why the last step failed; empty: it did not
    failing_since: int = 0  # wall clock in milliseconds at the first of the steps that failed in a row
    awaits_window: bool = False  # it rests until the maintenance window opens


@dataclass(slots=True)
class SpaceNeed:
    """Whether work that frees space cannot wait for the maintenance window, as last found out."""

    is_needed: bool = False
    valid_until: float = float("-inf")  # on the clock of trio

    def forget(self) -> None:
        """Have it found out again, because a disk may be leaving now."""
        self.valid_until = float("-inf")


@dataclass(slots=True)
class Traffic:
    """What a node has sent and received since its start. Keys are operations of S3, as AWS names them."""

    requests: dict[str, dict[str, int]] = field(default_factory=dict)  # by status
    received: dict[str, int] = field(default_factory=dict)  # bytes of bodies
    sent: dict[str, int] = field(default_factory=dict)
    peers_received: int = 0  # bytes from other nodes
    peers_sent: int = 0


def traffic() -> Traffic:
    """The traffic so far, read from the metrics."""
    found = Traffic()
    for (operation, status), count in _counted("mys3d_s3_requests_total").items():
        found.requests.setdefault(operation, {})[status] = int(count)
    for name, sizes in (("mys3d_s3_received_bytes_total", found.received), ("mys3d_s3_sent_bytes_total", found.sent)):
        sizes.update({operation: int(size) for (operation,), size in _counted(name).items()})
    found.peers_received = int(_counted("mys3d_peers_received_bytes_total").get((), 0))
    found.peers_sent = int(_counted("mys3d_peers_sent_bytes_total").get((), 0))
    return found


def _counted(name: str) -> dict[Labels, float]:
    meter = METERS.get(name)  # None: this process does nothing of the kind
    return meter.series if isinstance(meter, Counter) else {}


@dataclass(slots=True)
class Pace:
    """How long each peer takes for one push: a running 95th percentile, and misses in a row. And how fast its last
    large fetch was.

    Source: Ma, Muthukrishnan & Sandler 2013, frugal streaming: one number per peer is enough for a quantile.
    """

    requested_bytes: int = 0  # of blobs, to and from other nodes for requests: repair yields to these
    on_doubt: Callable[[], None] = lambda: None  # called when a peer is added to `doubted`
    _speeds: dict[str, tuple[float, float]] = field(default_factory=dict)  # bytes a second, and until when that counts
    _percentiles: dict[str, float] = field(default_factory=dict)
    _misses: dict[str, int] = field(default_factory=dict)
    _doubted: dict[str, bool] = field(default_factory=dict)  # peers that refused a push, and whether they are full

    def answered(self, peer: str, seconds: float) -> None:
        """Count one push that was answered in time."""
        self._misses[peer] = 0
        known = self._percentiles.get(peer)
        if known is None:
            self._percentiles[peer] = max(seconds, _PACE_FLOOR_SECONDS)
        elif seconds > known:
            self._percentiles[peer] = known * (1 + 0.95 * _PACE_STEP)
        else:
            self._percentiles[peer] = max(known * (1 - 0.05 * _PACE_STEP), _PACE_FLOOR_SECONDS)

    def missed(self, peer: str) -> int:
        """Count one push that took too long. Returns the misses in a row."""
        self._misses[peer] = misses = self._misses.get(peer, 0) + 1
        return misses

    def percentile_seconds(self, peer: str) -> float | None:
        """The 95th percentile of its pushes. None: it never answered one."""
        return self._percentiles.get(peer)

    def misses(self, peer: str) -> int:
        return self._misses.get(peer, 0)

    def fetched(self, peer: str, size: int, seconds: float, valid_until: float) -> None:
        self._speeds[peer] = size / max(seconds, _PACE_FLOOR_SECONDS), valid_until

    def bytes_per_second(self, peer: str, now: float) -> float | None:
        """What it sent for all fetches together during the last large one. None: that is not known."""
        speed, valid_until = self._speeds.get(peer, (None, now))
        return speed if now < valid_until else None

    def refused(self, peer: str) -> None:
        """Note a push that was refused: the peer may be full."""
        if peer not in self._doubted:
            self._doubted[peer] = False
            self.on_doubt()

    def doubted(self) -> tuple[str, ...]:
        """The peers that refused a push and were not found writable since."""
        return tuple(self._doubted)

    def reported(self, peer: str, is_writable: bool) -> None:
        """Note whether a peer can take blobs."""
        if is_writable:
            self._doubted.pop(peer, None)
        else:
            self._doubted[peer] = True

    def is_full(self, peer: str) -> bool:
        """True when a peer last reported that it takes no blobs."""
        return self._doubted.get(peer, False)
