"""Reads and verifies the records of one blob directory, and quarantines damaged ones. Implements `joining.Disk`.

Invariant: only verified bytes are returned, also from a directory that is offline. A record counts as damaged only if
its row still names the place that was read.
"""

import contextlib
import math
from collections import deque
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import Final, TypeVar

import structlog
import trio

from mys3d import limits
from mys3d.blobs import record
from mys3d.blobs.index import IndexLost, NoRoom, Place
from mys3d.blobs.reader import Reader
from mys3d.blobs.record import Key, RecordHeader, is_shard
from mys3d.blobs.serving.freshness import Verified
from mys3d.blobs.serving.lookups import Lookups
from mys3d.blobs.serving.threads import DirectoryThreads
from mys3d.blobs.storage import VolumeStorage
from mys3d.blobs.verify import END, Bad, Step, verify_step
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.model.digest import Digest
from mys3d.model.shards import Shard, fingerprint_of
from mys3d.ports import Bytes

A = TypeVar("A")
T = TypeVar("T")
Record = tuple[Place, Key]

log = structlog.get_logger("mys3d.blobs")


class Reads:
    def __init__(
        self, storage: VolumeStorage, threads: DirectoryThreads, lookups: Lookups, on_damage: Callable[[Key], None]
    ) -> None:
        """`on_damage` is called on the loop, after a quarantine."""
        self.reader: Final = Reader(storage)
        self.damages_count = 0  # records found damaged since the start
        self._storage: Final = storage
        self._threads: Final = threads
        self._lookups: Final = lookups
        self._on_damage: Final = on_damage
        self._verified: Final = Verified()
        self._verified_shards: Final = Verified()  # apart, so that they do not displace the copies
        self._damaged_at: Final[deque[float]] = deque(maxlen=limits.damages_per_minute_max)

    async def read(self, key: Key, start: int, stop: int, seconds: float = math.inf) -> Bytes | None:
        """Return verified bytes, even if the directory is offline.

        Raises Damaged (and quarantines), Unavailable (also if the disk takes longer than `seconds`).
        """
        place = None if self._threads.is_closed else self._storage.index.find(key)
        while place is not None:
            try:
                return await self._read_at(key, place, start, stop, seconds)
            except Damaged as error:
                place = self._place_after(Bad(key, place, error))
        return None

    async def _read_at(self, key: Key, place: Place, start: int, stop: int, seconds: float) -> Bytes:
        stop = min(stop, place.length)
        start = min(start, stop)
        data = None
        if stop - start <= limits.hash_batch_bytes:  # verifying more would block the loop for too long
            try:
                data = self.reader.read_cached(key, place, start, stop)
            except Damaged:  # maybe only in the page cache: read it again from the disk
                data = None
        if data is None:
            read = partial(self.reader.read_waiting, key, place, start, stop)
            data = await self._threads.run(self._threads.calls.run, read, is_read=True, seconds=seconds)
        if stop - start == place.length:
            self.verified_like(key).add(key, self._threads.monotonic())
        return data

    async def read_all(self, records: Sequence[Record], seconds: float, *, keeps_bytes: bool) -> dict[Key, Bytes]:
        """Read and verify whole records in one thread, in the order of the disk. Without `keeps_bytes` they are empty.

        It ends at the first failure, or after `seconds`, and quarantines nothing: `read` finds out what is wrong with
        those that it omits. What was read counts as verified even if the caller is cancelled.
        """
        found: dict[Key, Bytes] = {}
        unread = deque(sorted(records))

        def read_each() -> None:
            with contextlib.suppress(Damaged, Unavailable):
                while not is_abandoned and unread:
                    each = unread.popleft()
                    data = self.with_reader(_read_whole, each)
                    found[each[1]] = data if keeps_bytes else b""

        is_abandoned = False
        try:
            with contextlib.suppress(Unavailable):
                await self._threads.run(read_each, is_read=True, seconds=seconds)
        finally:
            is_abandoned, done = True, dict(found)
            self.note_verified(done)
        return done

    def note_verified(self, keys: Collection[Key]) -> None:
        now = self._threads.monotonic()
        for key in keys:
            self.verified_like(key).add(key, now)

    def unverified(self, records: Sequence[Record]) -> list[Record]:
        """Those that were not verified within 24 hours."""
        now = self._threads.monotonic()
        return [(place, key) for place, key in records if not self.verified_like(key).holds(key, now)]

    async def read_shard(self, key: Key, seconds: float) -> Shard | None:
        """As `read`, for a whole shard with the digests of its pieces."""
        if (found := await self._read_with_header(key, limits.blob_bytes_max, seconds)) is None:
            return None
        _, header, data = found
        self._verified_shards.add(key, self._threads.monotonic())
        return Shard(header.digest, record.number_in(key), data, header.sub_digests)

    async def fingerprint(self, key: Key, seconds: float) -> tuple[Place, Digest] | None:
        """Return where a shard lies, and its fingerprint. None: it is not held, or its header is damaged."""
        with contextlib.suppress(Damaged):  # it is quarantined and reported
            if (found := await self._read_with_header(key, 0, seconds)) is not None:
                return found[0], fingerprint_of(found[1].sub_digests)
        return None

    async def _read_with_header(self, key: Key, stop: int, seconds: float) -> tuple[Place, RecordHeader, Bytes] | None:
        place = None if self._threads.is_closed else self._storage.index.find(key)
        while place is not None:
            read = partial(self.reader.read_with_header, key, place, 0, min(stop, place.length))
            try:
                return place, *await self._threads.run(self._threads.calls.run, read, is_read=True, seconds=seconds)
            except Damaged as error:
                place = self._place_after(Bad(key, place, error))
        return None

    def with_reader(self, read: Callable[[Reader, A], T], part: A, /) -> T:
        """As `joining.Disk`. A slow call counts as a stall of this disk, and `close` waits for it."""

        def read_if_open() -> T:
            if self._threads.is_closed:
                raise Unavailable(Message("blobs.closed", path=self._storage.folder))
            return read(self.reader, part)

        return self._threads.calls.run(lambda: self._threads.spindle.call(read_if_open))

    async def read_in_thread(self, read: Callable[[], T], /) -> T:
        return await self._threads.run(read, is_read=True)

    def _place_after(self, bad: Bad) -> Place | None:
        """Return where a record has moved during a read. None: it is forgotten. Raises Damaged if it has not moved."""
        if self._threads.is_closed:
            return None
        self.verified_like(bad.key).discard(bad.key)
        if self._storage.index.record_of(bad.key) == bad.place:
            self.quarantine(bad)
            raise bad.error
        return self._storage.index.find(bad.key)

    async def examine(self, key: Key, seconds: float = math.inf) -> bool:
        """Read a blob again from the disk. False: it is not held. Raises Damaged (and quarantines), Unavailable."""
        place = self._lookups.find(key)
        if place is None:
            return False
        await self._threads.run(self.reader.forget_cached, place, is_read=True, seconds=seconds)
        return await self.read(key, 0, place.length, seconds) is not None

    async def is_sound(self, key: Key, seconds: float = math.inf) -> bool:
        """True if the blob is held and was verified within 24 hours. Verifies it now if it was not."""
        if self._lookups.find(key) is None:
            return False
        if not self.verified_like(key).holds(key, self._threads.monotonic()):
            try:
                await self.read(key, 0, limits.blob_bytes_max, seconds)
            except (Damaged, Unavailable):
                return False
        return self._lookups.find(key) is not None and self._storage.monitor.is_present()

    async def verify(self, volume: int, offset: int, bytes_max: int, until: tuple[int, int] = END) -> Step:
        """Read and verify blobs from a position on, and quarantine damaged ones."""
        try:
            step = await self._threads.run(verify_step, self._storage, self.reader, volume, offset, bytes_max, until)
            step.bad = [bad for bad in step.bad if self.quarantine(bad)]
        except IndexLost:
            return Step()
        except Unavailable:  # closed, failed, or its files cannot be opened now
            await trio.sleep(limits.reclaim_seconds)
            return Step(next_volume=volume, next_offset=offset)
        return step

    def quarantine(self, bad: Bad) -> bool:
        """Stop holding a damaged record. False: the blob was rewritten, moved or forgotten meanwhile, or the directory
        is offline.

        On a full disk the mark is only in memory, and the next read finds the damage again. Raises IndexLost.
        """
        self.verified_like(bad.key).discard(bad.key)
        if self._storage.offline is not None:  # it takes no writes, and none of its blobs count as held
            return False
        try:
            if not self._storage.index.quarantine(bad.key, bad.place):
                return False
        except NoRoom as error:
            log.warning("blobs.full", folder=str(self._storage.folder), why=str(error))
        self.damages_count += 1
        self._damaged_at.append(self._threads.monotonic())
        where = {"folder": str(self._storage.folder), "volume": bad.place.volume, "offset": bad.place.offset}
        shard = {"shard": record.number_in(bad.key)} if is_shard(bad.key) else {}
        log.error("blobs.quarantined", blob=bad.digest.hex(), **shard, **where, why=str(bad.error))
        self._on_damage(bad.key)
        return True

    def damages_too_often(self) -> bool:
        """True if `damages_per_minute_max` damaged records were found within one minute."""
        found = self._damaged_at
        return len(found) == limits.damages_per_minute_max and found[-1] - found[0] < 60.0

    def verified_like(self, key: Key) -> Verified:
        return self._verified_shards if is_shard(key) else self._verified


def _read_whole(reader: Reader, wanted: Record) -> Bytes:
    place, key = wanted
    return reader.read_waiting(key, place, 0, place.length)
