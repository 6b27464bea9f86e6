"""Shards in a dict, for tests.

It does everything that the port requires except durability. Tests add directories, and cause faults with `damage`,
`lose` and `fail`.
"""

from collections.abc import Callable, Iterator, Sequence, Set
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Final

import trio

from mys3d import limits
from mys3d.errors import Damaged, Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.copies import CopyState
from mys3d.model.digest import HIGHEST, LOWEST, Digest, digest_of, partition_of, piece_digests
from mys3d.model.names import GcEpoch, Partition
from mys3d.model.shards import DirectoryId, Fingerprinted, FoundShard, Shard, ShardAt, fingerprint_of, shard_bytes
from mys3d.ports import DirectoryUsage
from mys3d.ports.shards import Placed, ReadTogether, ShardNumbers, StoredShard


@dataclass(slots=True)
class MemoryDirectory:
    """One disk with one directory."""

    id: DirectoryId
    size_bytes: int
    is_leaving: bool = False
    offline: str = ""  # why it has failed; nothing can be read from it then
    shards: dict[tuple[Digest, int], Shard] = field(default_factory=dict)

    @property
    def path(self) -> str:
        return f"/mnt/{self.id}"

    def usage(self) -> DirectoryUsage:
        if self.offline:
            return DirectoryUsage(self.path, 0, 0, 0, 0, False, self.offline, disk=self.id, id=self.id)
        used = sum(len(shard.data) for shard in self.shards.values())
        room = max(0, self.size_bytes - used)
        is_writable = room >= limits.blob_bytes_max and not self.is_leaving
        return DirectoryUsage(
            *(self.path, int(self.id, 16) % 2**31, self.size_bytes, room, 0, is_writable),
            room_bytes=room,
            disk=self.id,
            is_leaving=self.is_leaving,
            held_bytes=used,
            id=self.id,
            shards_count=len(self.shards),
            shard_bytes=used,
        )


class MemoryShards:
    """The shards of one simulated node."""

    def __init__(self, on_write: Callable[[Digest], None] = lambda _: None) -> None:
        self.directories: Final[dict[DirectoryId, MemoryDirectory]] = {}
        self.touches: Final[dict[ShardAt, GcEpoch]] = {}
        self._newest = GcEpoch(0)
        self._watched: Final[dict[object, set[ShardAt]]] = {}
        self._on_write: Final = on_write
        self._listeners: Final[list[Callable[[Digest | None], None]]] = []

    def add(self, directory: DirectoryId, size_bytes: int = limits.TIB) -> None:
        self.directories[directory] = MemoryDirectory(directory, size_bytes)
        self._notify(None)

    def fail(self, directory: DirectoryId) -> None:
        self.directories[directory].offline = "its disk has failed"
        self._notify(None)

    def damage(self, at: ShardAt) -> None:
        """Flip one bit of a held shard."""
        shards = self.directories[at.directory].shards
        shard = shards[at.digest, at.number]
        data = bytearray(shard.data)
        data[len(data) // 2] ^= 1
        shards[at.digest, at.number] = Shard(at.digest, at.number, bytes(data), shard.pieces)

    def lose(self, at: ShardAt) -> None:
        """Remove a held shard, and tell no one."""
        del self.directories[at.directory].shards[at.digest, at.number]
        self.touches.pop(at, None)

    async def put(self, shards: Sequence[Placed], touch: GcEpoch) -> None:
        await trio.lowlevel.checkpoint()
        for directory_id, shard in shards:
            at, directory = ShardAt(shard.digest, shard.number, directory_id), self.directories.get(directory_id)
            if directory is None or directory.offline:
                raise Unavailable(f"directory {directory_id} is not in service")
            if self._verified(at) is None:
                if directory.usage().room_bytes < len(shard.data):
                    raise Unavailable(f"{directory.path} has too little free space")
                directory.shards[at.digest, at.number] = Shard(at.digest, at.number, bytes(shard.data), shard.pieces)
                self._on_write(at.digest)
            self._touch(at, touch)

    async def have(self, shards: Sequence[ShardAt], touch: GcEpoch) -> tuple[bool, ...]:
        await trio.lowlevel.checkpoint()
        held = [at for at in shards if self._verified(at) is not None]
        for at in held:
            self._touch(at, touch)
        return tuple(map(set(held).__contains__, shards))

    async def read(self, digest: Digest, number: int, start: int, stop: int) -> bytes | None:
        shard = await self.read_whole(digest, number)
        return None if shard is None else bytes(shard.data[start:stop])

    async def join(self, digest: Digest, room: memoryview, slots: object = ()) -> bool:
        size = shard_bytes(len(room))

        async def fill(number: int) -> None:
            part, data = room[number * size : (number + 1) * size], None
            with suppress(Damaged, Unavailable):
                data = await self.read(digest, number, 0, len(part))
            if data is None or len(data) != len(part):
                nursery.cancel_scope.cancel()
            else:
                part[:] = data

        async with trio.open_nursery() as nursery:
            for number in range(limits.data_shards_count):
                nursery.start_soon(fill, number)
        return not nursery.cancel_scope.cancel_called and digest_of(room) == digest

    async def read_all(self, wanted: Sequence[tuple[Digest, int]]) -> dict[tuple[Digest, int], bytes]:
        found = {}
        for name in wanted:
            with suppress(Damaged, Unavailable):
                if (data := await self.read(*name, 0, limits.blob_bytes_max)) is not None:
                    found[name] = data
        return found

    async def read_whole(self, digest: Digest, number: int) -> Shard | None:
        await trio.lowlevel.checkpoint()
        held = [at for each in self.directories if self.holds(at := ShardAt(digest, number, each))]
        shard = next(filter(None, map(self._verified, held)), None)
        if held and shard is None:
            raise Damaged(digest, found=f"other bytes than were put in shard {number}")
        return shard

    async def find(self, digests: Sequence[Digest], *, examines: bool = False) -> tuple[FoundShard, ...]:
        await trio.lowlevel.checkpoint()
        found = []
        for at in [each.at for digest in digests for each in self.records_of(digest)]:
            state = CopyState.DAMAGED if examines and self._verified(at) is None else CopyState.GOOD
            found.append(FoundShard(at, state, self.directories[at.directory].path))
        return tuple(found)

    async def fingerprints(self, digest: Digest) -> tuple[Fingerprinted, ...]:
        await trio.lowlevel.checkpoint()
        return tuple(self._fingerprinted(each.at) for each in self.records_of(digest))

    async def read_together(self, joined: Sequence[BlobRef], fingerprinted: Sequence[Digest] = ()) -> ReadTogether:
        found = ReadTogether({}, {digest: list(await self.fingerprints(digest)) for digest in fingerprinted})
        for blob in joined:
            if await self.join(blob.digest, room := memoryview(bytearray(blob.length))):
                found.blobs[blob] = room
        return found

    async def quarantine(self, wrong: Fingerprinted) -> None:
        await trio.lowlevel.checkpoint()
        if self.holds(wrong.at) and self._fingerprinted(wrong.at) == wrong:
            self.lose(wrong.at)
            self._notify(wrong.at.digest)

    def _fingerprinted(self, at: ShardAt) -> Fingerprinted:
        return Fingerprinted(at, fingerprint_of(self.directories[at.directory].shards[at.digest, at.number].pieces))

    def holds(self, at: ShardAt) -> bool:
        directory = self.directories.get(at.directory)
        return directory is not None and not directory.offline and (at.digest, at.number) in directory.shards

    def records_of(self, *digests: Digest) -> list[StoredShard]:
        return self._records(set(digests).__contains__)

    def stored(
        self, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST, only: DirectoryId | None = None
    ) -> list[StoredShard]:
        found = self._records(lambda digest: first <= digest <= last and partition_of(digest) == partition)
        return [each for each in found if only in (None, each.at.directory)]

    def numbers(
        self,
        partition: Partition,
        first: Digest = LOWEST,
        last: Digest = HIGHEST,
        only: DirectoryId | None = None,
        *,
        is_held: bool = False,
    ) -> dict[DirectoryId, ShardNumbers]:
        found: dict[DirectoryId, ShardNumbers] = {}
        for each in self._records(lambda digest: first <= digest <= last and partition_of(digest) == partition):
            if only in (None, each.at.directory):
                blobs = found.setdefault(each.at.directory, {})
                blobs[each.at.digest] = blobs.get(each.at.digest, 0) | 1 << each.at.number
        return found

    def touched(self, at: ShardAt) -> GcEpoch:
        return self.touches.get(at, GcEpoch(0))

    def forget(self, shards: Sequence[ShardAt], touch_max: GcEpoch) -> list[ShardAt]:
        return [at for at in shards if self._forget(at, touch_max)]

    def _forget(self, at: ShardAt, touch_max: GcEpoch) -> bool:
        if not self.holds(at) or self.touches.get(at, 0) > touch_max or self._newest > touch_max + 2:
            return False
        self.lose(at)
        return True

    @contextmanager
    def watching(self, shards: Sequence[ShardAt]) -> Iterator[Set[ShardAt]]:
        key = object()
        self._watched[key] = set(shards)
        try:
            yield self._watched[key]
        finally:
            del self._watched[key]

    def subscribe_losses(self, listener: Callable[[Digest | None], None]) -> None:
        self._listeners.append(listener)

    def verify_all(self) -> tuple[tuple[ShardAt, ...], int, tuple[ShardAt, ...]]:
        """The last step of a scrub: the shards that were read, their bytes, and the damaged ones."""
        held = self._records(lambda _: True)
        damaged = tuple(each.at for each in held if self._verified(each.at) is None)
        return tuple(each.at for each in held), sum(each.length for each in held), damaged

    def _records(self, is_wanted: Callable[[Digest], bool]) -> list[StoredShard]:
        found = [
            StoredShard(ShardAt(digest, number, directory.id), len(shard.data), True)
            for directory in self.directories.values()
            for (digest, number), shard in directory.shards.items()
            if not directory.offline and is_wanted(digest)
        ]
        return sorted(found, key=lambda each: (each.at.digest, each.at.number, each.at.directory))

    def _verified(self, at: ShardAt) -> Shard | None:
        if not self.holds(at):
            return None
        shard = self.directories[at.directory].shards[at.digest, at.number]
        if piece_digests([shard.data], len(shard.data)) == shard.pieces:
            return shard
        self.lose(at)
        self._notify(at.digest)
        return None

    def _touch(self, at: ShardAt, epoch: GcEpoch) -> None:
        for unused in self._watched.values():
            unused.discard(at)
        self.touches[at] = max(epoch, self.touches.get(at, epoch))
        self._newest = max(self._newest, epoch)

    def _notify(self, digest: Digest | None) -> None:
        for listener in self._listeners:
            listener(digest)
