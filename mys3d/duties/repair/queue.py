"""The order in which missing blobs are fetched.

A blob waits until it is due, and then until no blob of a more endangered partition is due. Whoever adds blobs bounds
their number.
"""

import heapq
from collections.abc import Callable, Collection
from typing import Final, NamedTuple

import trio

from mys3d import limits
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import Partition
from mys3d.runtime.backoff import backoff_delay


class Task(NamedTuple):
    """A fetch to try at `at` (trio time); `order` keeps the heap from comparing blobs."""

    at: float
    order: int
    attempt: int
    blob: BlobRef


class RepairQueue:
    """One task calls `next`."""

    def __init__(self, rank: Callable[[Partition], int]) -> None:
        """Of the blobs that are due, those of the partition with the lowest `rank` come first."""
        self._rank: Final = rank
        self._due: Final[list[Task]] = []  # a heap by time
        self._ready: Final[list[tuple[int, int, Task]]] = []  # due already: a heap by rank and order
        self._order = 0
        self._changed = trio.Event()

    def add(self, blob: BlobRef, attempt: int = 0, delay: float = 0.0) -> None:
        self._order += 1
        heapq.heappush(self._due, Task(trio.current_time() + delay, self._order, attempt, blob))
        self.announce()

    def retry_now(self, only: Collection[Digest] | None = None) -> None:
        """End the waits after failed fetches, of all blobs or of some."""
        now = trio.current_time()
        for position, task in enumerate(self._due):
            if task.attempt if only is None else task.blob.digest in only:
                self._due[position] = task._replace(at=now, attempt=0)
        heapq.heapify(self._due)
        self.announce()

    def announce(self) -> None:
        """Wake the tasks that wait in `changed`."""
        self._changed.set()
        self._changed = trio.Event()

    async def changed(self) -> None:
        await self._changed.wait()

    async def next(self) -> Task:
        """Wait for the next fetch that is due. Raises what `rank` raises, and keeps the task then."""
        while True:
            while self._due and self._due[0].at <= trio.current_time():
                rank = self._rank(partition_of(self._due[0].blob.digest))
                task = heapq.heappop(self._due)
                heapq.heappush(self._ready, (rank, task.order, task))
            if self._ready:
                return heapq.heappop(self._ready)[2]
            with trio.CancelScope() as scope:
                if self._due:
                    scope.deadline = self._due[0].at
                await self.changed()


def backoff_seconds(attempt: int) -> float:
    """The wait after a failure. `attempt`: how many have failed before it."""
    return backoff_delay(attempt, 1.0, limits.repair_backoff_max_seconds)


def rescan_seconds(attempt: int, took_seconds: float, partitions_count: int, waiting_count: int) -> float:
    """The wait before some partitions are scanned again for blobs that failed. All `waiting_count` partitions with such
    blobs together rest longer than they work."""
    all_seconds = took_seconds * waiting_count / partitions_count
    return max(backoff_seconds(attempt), min(attempt * all_seconds, limits.rescan_seconds_max))
