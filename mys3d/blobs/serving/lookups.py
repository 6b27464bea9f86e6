"""Looks up the records of one blob directory in its index, without pausing the node while the disk spins up.

Lookups run on the event loop. If a disk may be asleep and RocksDB cannot answer from its own memory, a thread looks the
rows up first, which only fills the block cache. Invariant: a directory that is offline holds nothing, and a broken
index takes only its own directory offline.
Source: docs/decisions/0119-sleeping-disks.md.
"""

import contextlib
import math
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final, TypeVar

from mys3d import limits
from mys3d.blobs import index_ranges
from mys3d.blobs.index import IndexLost, Place
from mys3d.blobs.record import Key
from mys3d.blobs.serving.threads import DirectoryThreads
from mys3d.blobs.storage import VolumeStorage
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import Partition

T = TypeVar("T")


class Lookups:
    def __init__(self, storage: VolumeStorage, threads: DirectoryThreads) -> None:
        self._storage: Final = storage
        self._threads: Final = threads
        self._loads_count, self._loaded_at = 0, -math.inf  # of rows in a thread, since the last long pause

    def find(self, key: Key) -> Place | None:
        """Return where a held blob lies; None when it is not held, and when the directory is offline."""
        if self._storage.offline is not None:
            return None
        try:
            place = self._storage.index.record_of(key)
            return place if place is not None and self._storage.index.is_held(key, place) else None
        except IndexLost:
            return None

    def row_of(self, key: Key) -> Place | None:
        """Return where a record lies, even if it is quarantined or the directory is offline."""
        try:
            return None if self._threads.is_closed else self._storage.index.record_of(key)
        except IndexLost:
            return None

    def may_wait(self, keys: Sequence[Key]) -> bool:
        """True if the disk may be asleep, and is needed to look up one of these rows."""
        return (
            self._threads.spindle.may_be_asleep()
            and not self._threads.is_closed
            and any(map(self._storage.index.needs_disk, keys))
        )

    async def load(self, keys: Sequence[Key], seconds: float = math.inf) -> None:
        """Bring these rows into memory. Raises Unavailable after `seconds`, or if the disk hangs and is offline."""
        if self.may_wait(keys):
            await self.look_up_in_thread(keys, seconds)

    async def look_up_in_thread(self, keys: Sequence[Key], seconds: float) -> None:
        now = self._threads.monotonic()
        is_steady = now - self._loaded_at < limits.lookup_pause_seconds  # rare reads must let the disk sleep
        self._loads_count, self._loaded_at = self._loads_count + 1 if is_steady else 1, now
        if self._loads_count % limits.lookups_per_waking == 0:  # after a sync, lookups need no thread for a while
            self._threads.spindle.begin_waking()
        look_up = partial(self._threads.calls.run, self._storage.index.records_of, keys)
        with contextlib.suppress(IndexLost):  # the directory is offline now, so the lookup that follows finds nothing
            await self._threads.run(look_up, is_read=True, seconds=seconds, limiter=self._threads.lookup_limiter)

    async def shards_of(self, digests: Sequence[Digest]) -> list[tuple[Key, Place]]:
        """As `index_ranges.shards_of`, in a thread, even if the directory is offline. Raises Unavailable."""
        if not self._storage.index.has_shards:
            return []
        read = partial(index_ranges.shards_of, self._storage.index, digests)
        return await self._scan_or_nothing(read, self._threads.patience_seconds())

    def find_all(self, keys: Sequence[Key]) -> dict[Key, Place]:
        """As `find`, with one call of RocksDB."""
        if self._storage.offline is not None:
            return {}
        try:
            places = self._storage.index.records_of(keys)
        except IndexLost:
            return {}
        return {key: place for key, place in places.items() if place and self._storage.index.is_held(key, place)}

    def stored(self, partition: Partition, first: Digest, last: Digest) -> list[BlobRef]:
        if self._storage.offline is not None:
            return []
        try:
            return index_ranges.stored(self._storage.index, partition, first, last)
        except IndexLost:
            return []

    async def held_of(self, first: Digest, last: Digest) -> set[Digest]:
        """The blobs held from `first` to `last`; read in a thread."""
        if self._storage.offline is not None:
            return set()
        return set(await self._scan_or_nothing(partial(index_ranges.between, self._storage.index, first, last)))

    async def rows_of(self, edges: Sequence[tuple[Digest, Digest]]) -> list[tuple[BlobRef, bool]]:
        """The blobs with a record in these ranges, and whether each is held; read in a thread. Raises Unavailable."""
        rows = (row for first, last in edges for row in index_ranges.records_between(self._storage.index, first, last))
        return await self.scan(lambda: list(rows))

    async def _scan_or_nothing(self, read: Callable[[], list[T]], seconds: float = math.inf) -> list[T]:
        """As `scan`, but a directory that is offline and cannot be read holds nothing."""
        try:
            return await self.scan(read, seconds)
        except Unavailable:
            if self._storage.offline is None:
                raise
            return []

    async def scan(self, read: Callable[[], T], seconds: float = math.inf) -> T:
        """Read in a thread. A cursor of rocksdict holds the GIL while it waits, so a resting disk is woken first."""

        def wake_and_read() -> T:
            if self._threads.spindle.is_resting(limits.lookup_pause_seconds):
                self._threads.spindle.begin_waking()
                self._threads.spindle.wait_until_woken()
            return read()

        return await self._threads.run(wake_and_read, is_read=True, seconds=seconds)
