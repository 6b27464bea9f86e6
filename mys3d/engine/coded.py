"""A blob read from its shards.

A range comes from the data shards that it touches, which their holders verify. If one of them is missing, damaged or
slow, the blob is decoded from any eight shards and compared with its digest. Bytes that were requested before are
used for that, so a blob crosses the network once. A whole blob whose data shards are all here is joined from them in
a thread, and compared with its digest. A blob that is known to have a wrong shard is always decoded.
"""

import math
from collections.abc import Collection, Iterator
from contextlib import AbstractAsyncContextManager, nullcontext, suppress
from dataclasses import dataclass, field
from itertools import combinations
from typing import Final

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.engine.coding import decode
from mys3d.engine.shard_sources import ShardSources, Source, read_local_shard
from mys3d.engine.speeds import Capacity, slow_bytes_per_second
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.ports import Bytes, GatewayPorts, ObjectPorts
from mys3d.ports.suspects import Suspect
from mys3d.runtime.meters import Counter

DEGRADED: Final = Counter(
    "mys3d_degraded_reads_total", "Blobs that a request decoded because a data shard was missing, damaged or slow."
)
HEDGED: Final = Counter(
    "mys3d_hedged_reads_total", "Reads of a shard that took too long, so that other shards were requested instead."
)
_EIGHT: Final = limits.data_shards_count
log = structlog.get_logger("mys3d.engine")


async def read_coded(ports: ObjectPorts, blob: BlobRef, *, is_background: bool) -> bytes:
    """Return the verified blob from any eight shards, on any members. It does not look for copies.

    `is_background`: no client waits, so slow holders are waited for, and the caller bounds the memory. Raises
    Unavailable, which is a NoGoodCopy if all members have answered and have fewer than eight shards.
    """
    return await CodedBlob(ports, blob, is_background=is_background).whole()


@dataclass(slots=True)
class _Part:
    """Bytes of a data shard that were requested for a range."""

    start: int
    stop: int
    data: Bytes | None = None  # None: they have not arrived
    ended: trio.Event = field(default_factory=trio.Event)


class _Gathering(msgspec.Struct, frozen=True):
    """Concurrent reads of whole shards, which end when `count` have arrived."""

    shards: dict[int, Bytes]  # by number
    count: int
    claimed: set[int]  # the numbers that have arrived or are being read
    spares: trio.Nursery  # for reads beyond `count`; its scope contains the other reads too

    def keep(self, source: Source, data: Bytes | None) -> bool:
        """False: nothing has arrived, and the shard may be read from another source."""
        if data is None:
            self.claimed.remove(source.number)
            return False
        if len(self.shards) < self.count:
            self.shards[source.number] = data
        if len(self.shards) == self.count:
            self.spares.cancel_scope.cancel()
        return True


class CodedBlob:
    """Implements `sources.BlobReader` for shards. It keeps what it has read until `forget`."""

    needs_final_check: Final = True  # a shard can be wrong and still match the digests of its pieces

    def __init__(self, ports: ObjectPorts, blob: BlobRef, *, is_background: bool = False) -> None:
        self.blob: Final = blob
        self._decoded: bytes | None = None
        self._ports: Final = ports
        self._is_background: Final = is_background
        self._sources: Final = ShardSources(ports, blob, is_background=is_background)
        self._size: Final = self._sources.shard_bytes
        self._parts: Final[dict[int, list[_Part]]] = {}  # by number
        self._decoding: Final = trio.Lock()
        self._failure: Unavailable | None = None  # of the decoding
        self._can_join: bool | None = None  # None: it was not asked yet

    def is_local(self, start: int, stop: int) -> bool:
        """True when these bytes are expected in data shards of this node."""
        sources = map(self._sources.direct, self._numbers(start, stop))
        return all(source is not None and self._sources.is_local(source) for source in sources)

    def is_one_local_read(self, start: int, stop: int) -> bool:
        """True when these bytes are the whole blob, and can be read from this node's data shards in one step."""
        if stop - start < self.blob.length:
            return False
        if self._can_join is None:
            self._can_join = self.is_local(start, stop)
        return self._can_join

    def needs_whole_blob(self, start: int, stop: int) -> bool:
        """True when a data shard with some of these bytes is known to be missing or slow, or may be wrong."""
        if self._is_decoding() or self.blob in self._ports.downloads.suspects.blobs:
            return True
        return None in map(self._sources.direct, self._numbers(start, stop))

    def shard_stop(self, position: int) -> int:
        """Where the data shard with this byte ends."""
        return min((position // self._size + 1) * self._size, self.blob.length)

    def stripe_stop(self, start: int, stop: int, size: int) -> int:
        is_whole = self.is_one_local_read(start, stop) or self.needs_whole_blob(start, stop)
        return stop if is_whole else min(start + size, stop, self.shard_stop(start))

    def is_one_request(self, start: int, stop: int) -> bool:
        return self.stripe_stop(start, stop, limits.read_piece_bytes) == stop

    def cached_stop(self, position: int) -> int | None:
        """Reading the rest of a missing shard later would decode the blob again."""
        return None if self._decoded is None else self.shard_stop(position)

    def capacity(self) -> Capacity:
        """On a fast link the next blob is requested during this one, because decoding waits for the last shard."""
        if self._can_join:
            return Capacity(self.blob.length, self.blob.length, limits.blob_bytes_max, math.inf)
        capacity = self._sources.capacity()
        if capacity.bytes_per_second < 2 * slow_bytes_per_second():
            return capacity
        return capacity._replace(overlap_bytes=max(capacity.overlap_bytes, limits.blob_bytes_max))

    def forget(self) -> None:
        self._decoded = None
        self._parts.clear()

    def report_mismatch(self) -> None:
        """Its ranges did not add up to its digest. It is a suspect until each holder of a data shard was checked."""
        self._suspect(range(_EIGHT))

    def report_no_local_copy(self) -> None:
        """A coded blob needs no copy."""

    async def read_local(self, start: int, stop: int) -> Bytes | None:
        return await read_local_shard(self._ports, self.blob, start, stop)

    async def read(self, start: int, stop: int, *, is_stripe: bool = False) -> Bytes:
        """Return verified bytes [start, stop). Raises Unavailable."""
        if self.is_one_local_read(start, stop) and (joined := await self._join()) is not None:
            return joined
        is_degraded = self.needs_whole_blob(start, stop)
        if not is_degraded and stop - start < self.blob.length:
            pieces = await self._read_direct(start, stop)
            if pieces is not None:
                return pieces[0] if len(pieces) == 1 else b"".join(pieces)
            is_degraded = True
        data = memoryview(await self.whole(is_degraded=is_degraded))[start:stop]
        return data if 2 * len(data) >= self.blob.length else bytes(data)  # a view keeps the whole blob in memory

    async def whole(self, *, is_degraded: bool = False) -> bytes:
        """Return the blob, compared with its digest. Raises Unavailable."""
        async with self._decoding:
            if self._failure is not None:
                raise type(self._failure)(*self._failure.args)
            if self._decoded is None:
                try:
                    async with self._room():
                        self._decoded = await self._decode()
                except Unavailable as error:
                    self._failure = type(error)(*error.args)  # without the frames that hold the shards
                    raise
                finally:
                    self._parts.clear()
                DEGRADED.add(int(is_degraded and not self._is_background))
            return self._decoded

    async def _join(self) -> Bytes | None:
        """None: a shard is missing, damaged or slow. Reading them one by one shows which."""
        ports, digest = self._ports, self.blob.digest
        room = ports.downloads.buffers.take(self.blob.length)
        with trio.move_on_after(self._sources.disk_patience_seconds()):
            if isinstance(ports, GatewayPorts):
                is_joined = await ports.delegate.join(digest, room)
            else:
                is_joined = await ports.shards.join(digest, room, self._sources.slots)
            if is_joined:
                return room.toreadonly()
        self._can_join = False
        return None

    def _room(self) -> AbstractAsyncContextManager[object]:
        return nullcontext() if self._is_background else self._ports.downloads.decodings

    def _is_decoding(self) -> bool:
        return self._decoded is not None or self._decoding.locked()

    def _numbers(self, start: int, stop: int) -> range:
        return range(start // self._size, (stop - 1) // self._size + 1)

    def _unpadded_bytes(self, number: int) -> int:
        return self.blob.length - number * self._size if number == _EIGHT - 1 else self._size

    async def _read_direct(self, start: int, stop: int) -> list[Bytes] | None:
        """None: the blob has to be decoded."""
        pieces = []
        for number in self._numbers(start, stop):
            offset = number * self._size
            part = _Part(max(start - offset, 0), min(stop - offset, self._size))
            self._parts.setdefault(number, []).append(part)
            try:
                await self._fill(number, part)
            finally:
                part.ended.set()
            if part.data is None:
                return None
            pieces.append(part.data)
        return pieces

    async def _fill(self, number: int, part: _Part) -> None:
        sources = self._sources
        while part.data is None and not self._is_decoding() and (source := sources.direct(number)) is not None:
            # For a local shard, which may take less time than this question, a plan with parity is reason enough.
            is_local, is_quick = sources.is_local(source), sources.is_quick(source)
            spares = sources.left if is_local else sources.quick_numbers()
            patience = math.inf
            if len(spares) > _EIGHT and (is_quick or is_local):
                patience = sources.patience_seconds(source, part.stop - part.start, is_one_of_eight=False)
            part.data = await self._read_from(source, part.start, part.stop, patience)
            if is_local and not is_quick and patience < math.inf:
                return  # several disks have stalled, and a decoding uses those that respond first

    async def _read_from(self, source: Source, start: int, stop: int, patience_seconds: float) -> Bytes | None:
        try:
            return await self._sources.read(source, start, stop, patience_seconds)
        except trio.TooSlowError:
            HEDGED.add(1)
            return None

    async def _decode(self) -> bytes:
        shards: dict[int, Bytes] = {}
        await self._gather(shards, _EIGHT)
        if len(shards) < _EIGHT:
            raise self._sources.shortage(len(shards))
        with suppress(Damaged):
            return await decode(self.blob, shards)
        return await self._decode_around_wrong(shards)

    async def _decode_around_wrong(self, shards: dict[int, Bytes]) -> bytes:
        """A shard is wrong although it matches the digests of its pieces. Read further ones, and leave out some."""
        for count in range(_EIGHT + 1, _EIGHT + limits.wrong_shards_max + 1):
            earlier = sorted(shards)
            await self._gather(shards, count)
            for new in sorted(shards.keys() - earlier):
                for some in combinations(earlier, _EIGHT - 1):
                    try:
                        data = await decode(self.blob, {number: shards[number] for number in (*some, new)})
                    except Damaged:
                        await trio.lowlevel.checkpoint()
                        continue
                    self._suspect(sorted(shards.keys() - {*some, new}))
                    return data
        self._suspect(sorted(shards)).is_undecodable = True
        log.error("shards.undecodable", blob=self.blob.digest.hex(), numbers=sorted(shards))
        raise Unavailable(Message("engine.undecodable", digest=self.blob.digest.hex(), numbers=str(sorted(shards))))

    def _suspect(self, numbers: Collection[int]) -> Suspect:
        """One of these shards is wrong. The node finds out which, while the read goes on (duties/repair)."""
        return self._ports.downloads.suspects.add(self.blob, self._sources.holders(numbers))

    async def _gather(self, shards: dict[int, Bytes], count: int) -> None:
        """Add whole shards until there are `count`, or no member has another one."""
        while len(shards) < count:
            if len(self._sources.left.keys() | shards.keys()) < count:
                if await self._sources.search(frozenset(shards), count):
                    continue
                if not self._sources.left.keys() - shards.keys():
                    return
            async with trio.open_nursery() as spares:
                gathering = _Gathering(shards, count, set(shards), spares)
                async with trio.open_nursery() as nursery:
                    for _ in range(count - len(shards)):
                        nursery.start_soon(self._gather_one, gathering)
                spares.cancel_scope.cancel()

    async def _gather_one(self, gathering: _Gathering) -> None:
        while (source := min(self._unclaimed(gathering.claimed), key=self._cost, default=None)) is not None:
            gathering.claimed.add(source.number)
            quick = self._sources.quick_numbers()
            has_spare = source.number in quick and len(quick | gathering.shards.keys()) > gathering.count
            if not has_spare and not self._is_background and self._sources.is_local(source):
                gathering.spares.start_soon(self._ask_stalled_disks, gathering)
            if gathering.keep(source, await self._read_shard(source, has_spare=has_spare)):
                return

    async def _ask_stalled_disks(self, gathering: _Gathering) -> None:
        """A shard without a quick spare is awaited without a deadline. Its disk may hang, though, while one that
        stalled earlier has recovered. So those are asked too, and the first shards to arrive are used."""

        async def ask(source: Source) -> None:
            data = None  # the first attempt ends early if it was a range of this shard that stalled
            while data is None and source in self._sources.left.get(source.number, ()):
                data = await self._read_shard(source, has_spare=False)
            gathering.keep(source, data)

        await trio.sleep(limits.disk_patience_seconds_min)
        for source in filter(self._sources.is_local, list(self._unclaimed(gathering.claimed))):
            gathering.claimed.add(source.number)
            gathering.spares.start_soon(ask, source)

    def _unclaimed(self, claimed: set[int]) -> Iterator[Source]:
        return (each for number, sources in self._sources.left.items() if number not in claimed for each in sources)

    def _cost(self, source: Source) -> tuple[bool, bool, bool, int, int]:
        """Among equals, shards that were requested already come first, and then data shards: they need no computing."""
        parts = self._parts.get(source.number, ())
        requested = sum(part.stop - part.start for part in parts if part.data is not None or not part.ended.is_set())
        if requested >= self._unpadded_bytes(source.number):
            return False, False, False, -requested, source.number
        return *self._sources.rank(source), -requested, source.number

    async def _read_shard(self, source: Source, *, has_spare: bool) -> Bytes | None:
        """One whole shard, of which only what is lacking is read. None: `source` has failed or stalled."""
        parts = sorted(self._parts.get(source.number, ()), key=lambda part: part.start)
        for part in parts:
            await part.ended.wait()
        if any(part.data is None for part in parts):  # the choice of this source relied on them
            self._parts[source.number] = [part for part in parts if part.data is not None]
            return None
        pieces: list[Bytes] = []
        position = 0
        known_from = self._unpadded_bytes(source.number) if parts else self._size
        for part in (*parts, _Part(known_from, self._size, bytes(self._size - known_from))):
            if position < part.start:
                size = part.start - position
                patience = self._sources.patience_seconds(source, size, is_one_of_eight=True) if has_spare else math.inf
                if (gap := await self._read_from(source, position, part.start, patience)) is None:
                    return None
                pieces.append(gap)
                position = part.start
            if position < part.stop and part.data is not None:
                pieces.append(memoryview(part.data)[position - part.start :])
                position = part.stop
        return pieces[0] if len(pieces) == 1 else b"".join(pieces)
