"""Requests, errors and bytes of each bucket at this node, in memory.

Invariant: at most `bucket_counters_max` pairs of a bucket and an operation have counters. Room is made by forgetting
the bucket that has had no request for longest, and always as a whole, so its sums only grow until they start again at
zero. Buckets are known by their ids, so a later bucket of the same name inherits nothing.
"""

import time
from collections import OrderedDict
from collections.abc import Callable
from typing import Final

import msgspec

from mys3d import limits
from mys3d.model.names import BucketId

CANCELED: Final = 499  # in the place of the status of a request that its client gave up, as in nginx and MinIO


class Counts(msgspec.Struct, array_like=True):
    """Requests that have ended. Nodes send these to each other, so new fields come at the end, with a default."""

    requests_count: int = 0
    refused_count: int = 0  # with a status of 4xx
    failed_count: int = 0  # with 5xx
    canceled_count: int = 0
    received_bytes: int = 0
    sent_bytes: int = 0

    def add(self, other: "Counts") -> None:
        for name in self.__struct_fields__:
            setattr(self, name, getattr(self, name) + getattr(other, name))


class Counted(msgspec.Struct, array_like=True):
    """What one node has counted for one bucket."""

    seconds: float  # it has missed no request for so long
    operations: dict[str, Counts]


class _Entry(msgspec.Struct):
    since: float
    operations: dict[str, Counts]


class BucketCounters:
    """The counters of one process. A gateway passes its own to its node with `take` and `add`."""

    def __init__(self, monotonic: Callable[[], float] = time.monotonic) -> None:
        self._monotonic: Final = monotonic
        self._buckets: OrderedDict[BucketId, _Entry] = OrderedDict()  # the most recently used one last
        self._pairs_count = 0
        self._complete_since = monotonic()  # a bucket without an entry has had no request since then

    def count(self, bucket: BucketId, operation: str, status: int, received_bytes: int, sent_bytes: int) -> None:
        """Count a request that has ended."""
        counts = self._counts(bucket, operation)
        counts.requests_count += 1
        counts.received_bytes += received_bytes
        counts.sent_bytes += sent_bytes
        if status < 400:
            return
        if status == CANCELED:
            counts.canceled_count += 1
        elif status < 500:
            counts.refused_count += 1
        else:
            counts.failed_count += 1

    def of(self, bucket: BucketId) -> Counted:
        """The counters themselves, so use them before the next `await`."""
        entry = self._buckets.get(bucket) or _Entry(self._complete_since, {})
        return Counted(self._monotonic() - entry.since, entry.operations)

    def of_all(self) -> dict[BucketId, Counted]:
        """As `of`, for each bucket that has counters. Some of these may have been deleted."""
        return {bucket: self.of(bucket) for bucket in self._buckets}

    def take(self) -> dict[BucketId, dict[str, Counts]]:
        """Remove all counters, for `add` in another process."""
        taken, self._buckets, self._pairs_count = self._buckets, OrderedDict(), 0
        return {bucket: entry.operations for bucket, entry in taken.items()}

    def add(self, taken: dict[BucketId, dict[str, Counts]]) -> None:
        for bucket, operations in taken.items():
            for operation, counts in operations.items():
                self._counts(bucket, operation).add(counts)

    def _counts(self, bucket: BucketId, operation: str) -> Counts:
        try:
            self._buckets.move_to_end(bucket)
            return self._buckets[bucket].operations[operation]
        except KeyError:
            return self._begin(bucket, operation)

    def _begin(self, bucket: BucketId, operation: str) -> Counts:
        entry = self._buckets.setdefault(bucket, _Entry(self._complete_since, {}))
        counts = entry.operations[operation] = Counts()
        self._pairs_count += 1
        while self._pairs_count > limits.bucket_counters_max:
            _, forgotten = self._buckets.popitem(last=False)
            self._pairs_count -= len(forgotten.operations)
            self._complete_since = self._monotonic()
        return counts
