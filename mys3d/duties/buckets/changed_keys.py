"""Which keys have changed between the snapshots of each bucket: an index in the memory of one node.

An interval begins at a snapshot, whose id it has, and ends at the next one or now. Intervals that began after this node
started to follow the log are complete. Earlier ones are complete once a scan has passed over their whole bucket. When
memory runs out, the largest intervals are dropped.
Invariant: `between` returns every key that differs, possibly among others, or it returns None.
Source: docs/decisions/0125-diffs-use-an-index-in-memory.md.
"""

from bisect import bisect
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from mys3d import limits
from mys3d.model.names import BucketId, ObjectKey
from mys3d.ports import AppliedEntry, Registry
from mys3d.registry import snapshots
from mys3d.registry.snapshot_diffs import Sides, Step

_SLOT_BYTES: Final = 48  # of a key in a dictionary, beside its text
_INTERVAL_BYTES: Final = 400


@dataclass(slots=True)
class _Interval:
    keys: dict[ObjectKey, None] = field(default_factory=dict)  # the garbage collector would walk through a set
    bytes_count: int = 0
    is_dropped: bool = False


@dataclass(slots=True)
class _Bucket:
    intervals: dict[int, _Interval] = field(default_factory=dict)  # one that is missing has no keys
    unscanned: str | None = ""  # the first key that scans have not passed; None: they have passed all


class ChangedKeys:
    """The index. Without a registry it never knows anything."""

    def __init__(self, registry: Registry | None = None) -> None:
        self.bytes_count = 0
        self._registry: Final = registry
        self._buckets: Final[dict[BucketId, _Bucket]] = {}
        self._since = 0  # it has seen all entries after this one
        if registry is not None:
            self._begin()
            registry.subscribe(self._on_applied)
            registry.on_replaced(self._begin)

    def between(self, sides: Sides) -> list[list[ObjectKey]] | None:
        """Copies of the keys of each interval between two sides. None: some are not known."""
        bucket = self._buckets.get(sides.bucket) or _Bucket()
        start, stop = sorted((sides.first, sides.second or float("inf")))
        if self._registry is None or (start <= self._since and bucket.unscanned is not None):
            return None
        intervals = [interval for snapshot, interval in bucket.intervals.items() if start <= snapshot < stop]
        return None if any(each.is_dropped for each in intervals) else [list(each.keys) for each in intervals]

    def learner(self, sides: Sides, cursor: str) -> Callable[[Step], None] | None:
        """Call this before a scan from `cursor` on, and what it returns with the result. None: the scan adds nothing.

        The result must say between which snapshots keys have changed.
        """
        registry, since = self._registry, self._since
        if registry is None or sides.prefix or not self._continues_scan(sides.bucket, cursor):
            return None

        def learn(step: Step) -> None:
            if since != self._since or not self._continues_scan(sides.bucket, cursor):
                return
            ids = [each.id for each in snapshots.of_bucket(registry.view(), sides.bucket)]
            bucket = self._buckets.setdefault(sides.bucket, _Bucket())
            self._add((sides.bucket, snapshot, key) for snapshot, key in step.since_snapshot)
            bucket.unscanned = None if step.cursor is None else max(step.cursor, bucket.unscanned or "")
            self._keep(sides.bucket, ids)  # some may have been deleted during the scan
            self._shrink()

        return learn

    def _continues_scan(self, bucket_id: BucketId, cursor: str) -> bool:
        unscanned = self._buckets.get(bucket_id, _Bucket()).unscanned
        return unscanned is not None and cursor <= unscanned

    def _begin(self) -> None:
        assert self._registry is not None, "only an index with a registry follows it"
        self._buckets.clear()
        self.bytes_count, self._since = 0, self._registry.status().applied_index

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        for entry in entries:
            if entry.effects.since_snapshot:
                self._add(entry.effects.since_snapshot)
            elif entry.effects.swept:
                self._keep(*entry.effects.swept[0])
        self._shrink()

    def _add(self, changed: Iterable[tuple[BucketId, int, ObjectKey]]) -> None:
        last = 0  # no two buckets have a snapshot with the same id
        for bucket_id, snapshot, key in changed:
            if snapshot != last:
                last, interval = snapshot, self._interval(bucket_id, snapshot)
            if key not in interval.keys and not interval.is_dropped:
                interval.keys[key], size = None, key.__sizeof__() + _SLOT_BYTES
                interval.bytes_count += size
                self.bytes_count += size

    def _interval(self, bucket_id: BucketId, snapshot: int) -> _Interval:
        bucket = self._buckets.get(bucket_id) or self._buckets.setdefault(bucket_id, _Bucket())
        if snapshot not in bucket.intervals:
            bucket.intervals[snapshot] = _Interval(bytes_count=_INTERVAL_BYTES)
            self.bytes_count += _INTERVAL_BYTES
        return bucket.intervals[snapshot]

    def _keep(self, bucket_id: BucketId, ids: Sequence[int]) -> None:
        """Join the interval of each snapshot that is not in `ids` to the one before it, if there is one."""
        bucket = self._buckets.get(bucket_id)
        if bucket is None:
            return
        for snapshot in sorted(bucket.intervals.keys() - set(ids)):
            gone = bucket.intervals.pop(snapshot)
            self.bytes_count -= gone.bytes_count
            if place := bisect(ids, snapshot):
                self._add((bucket_id, ids[place - 1], key) for key in gone.keys)
                if gone.is_dropped:
                    self._drop(self._interval(bucket_id, ids[place - 1]))
        if not ids:
            del self._buckets[bucket_id]

    def _shrink(self) -> None:
        """A scan costs least, for each change, where there are most. Dropping a quarter makes this rare."""
        if self.bytes_count <= limits.changed_keys_bytes_max:
            return
        intervals = [each for bucket in self._buckets.values() for each in bucket.intervals.values()]
        intervals.sort(key=lambda each: each.bytes_count)
        while self.bytes_count > limits.changed_keys_bytes_max * 3 // 4:
            self._drop(intervals.pop())

    def _drop(self, interval: _Interval) -> None:
        self.bytes_count -= interval.bytes_count
        interval.keys, interval.bytes_count, interval.is_dropped = {}, 0, True
