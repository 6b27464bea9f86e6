"""Blobs in a dict, for tests and simulation.

Invariant: does everything that `ports.Blobs` requires except durability, and passes the same contract suite as
`BlobStore`. Tests cause faults: `damage` corrupts a copy, `refusal` makes every put fail, `take_offline` breaks the
directory.
"""

from collections.abc import Callable, Sequence

import trio

from mys3d import limits
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message, verbatim
from mys3d.model.body import BlobRef
from mys3d.model.copies import Copy, CopyState
from mys3d.model.digest import HIGHEST, LOWEST, Digest, digest_of, partition_of
from mys3d.model.names import GcEpoch, Partition
from mys3d.ports import Buffer, DiskUsage, Verification
from tests.blobs.memory_shards import MemoryShards


class MemoryBlobs:
    """The blobs of one simulated node, on a disk of `size_bytes`."""

    def __init__(self, size_bytes: int = limits.TIB) -> None:
        self.size_bytes = size_bytes
        self.refusal: str | None = None  # None: puts are accepted
        self.is_offline = False
        self.entered_at = 0.0
        self.touches: dict[Digest, GcEpoch] = {}
        self.disks_min: dict[Digest, int] = {}  # the most that was asked for; there is one disk all the same
        self._newest = GcEpoch(0)  # newest touch of any blob
        self._blobs: dict[Digest, bytes] = {}
        self._used_bytes = 0
        self._damaged_count = 0
        self._listeners: list[Callable[[], None]] = []
        self._on_writes: list[Callable[[Digest | None], None]] = []
        self.shards = MemoryShards(self._note_write)

    async def put(self, digest: Digest, data: Sequence[Buffer], touch: GcEpoch, disks_min: int = 1) -> None:
        await trio.lowlevel.checkpoint()
        if self.refusal is not None or self.is_offline:
            raise Unavailable(self.refusal or "the directory is offline")
        whole = b"".join(data)
        assert 0 < len(whole) <= limits.blob_bytes_max, f"a blob has 1 byte to 4 MiB, found {len(whole)}"
        if self._used_bytes + len(whole) > self.size_bytes:
            raise Unavailable("the disk is full")
        self.touch(digest, touch)
        self.disks_min[digest] = max(disks_min, self.disks_min.get(digest, 1))
        if not self.holds(digest):
            self._blobs[digest] = whole
            self._used_bytes += len(whole)
            self._note_write(digest)

    async def put_many(self, blobs: Sequence[tuple[Digest, bytes]], touch: GcEpoch) -> None:
        for digest, data in blobs:
            await self.put(digest, [data], touch)

    async def read(self, digest: Digest, start: int, stop: int) -> bytes | None:
        await trio.lowlevel.checkpoint()
        whole = self._blobs.get(digest)
        if whole is None:
            return None
        if digest_of(whole) != digest:
            self._quarantine(digest)
            raise Damaged(digest, found="other bytes than were put")
        assert 0 <= start <= stop, f"expected a range of bytes, found [{start}, {stop})"
        return whole[start:stop]

    async def have(self, digest: Digest, touch: GcEpoch, disks_min: int = 1) -> bool:
        await trio.lowlevel.checkpoint()
        if not self.holds(digest):
            return False
        if digest_of(self._blobs[digest]) != digest:
            self._quarantine(digest)
            return False
        self.touch(digest, touch)
        self.disks_min[digest] = max(disks_min, self.disks_min.get(digest, 1))
        return True

    def forget(self, digest: Digest, touch_max: GcEpoch) -> bool:
        if not self.holds(digest) or self.touches.get(digest, 0) > touch_max or self._newest > touch_max + 2:
            return False
        self.lose(digest)
        self.touches.pop(digest, None)
        self.disks_min.pop(digest, None)
        return True

    async def reclaim(self, *, purges: bool) -> list[Message]:
        await trio.lowlevel.checkpoint()
        return [verbatim("the directory is offline")] if self.is_offline else []

    async def verify(self, after: str, bytes_max: int) -> Verification:
        await trio.lowlevel.checkpoint()
        damaged: list[BlobRef] = []
        count, size = 0, 0
        for digest in [] if self.is_offline else sorted(self._blobs):
            if digest.hex() <= after:
                continue
            if size >= bytes_max:
                return Verification(after, count, size, tuple(damaged))
            whole = self._blobs[digest]
            count, size, after = count + 1, size + len(whole), digest.hex()
            if digest_of(whole) != digest:
                self._quarantine(digest)
                damaged.append(BlobRef(digest, len(whole)))
        shards, shards_size, rotten = self.shards.verify_all()
        return Verification(None, count + len(shards), size + shards_size, tuple(damaged), rotten, shards)

    async def examine(self, digest: Digest) -> Copy:
        if not self.holds(digest):
            return Copy(CopyState.MISSING)
        try:
            await self.read(digest, 0, limits.blob_bytes_max)
        except Damaged:
            return Copy(CopyState.DAMAGED)
        return Copy(CopyState.GOOD)

    def _quarantine(self, digest: Digest) -> None:
        self._damaged_count += 1
        self.lose(digest)

    def damaged_count(self) -> int:
        return self._damaged_count

    def subscribe_losses(self, listener: Callable[[], None]) -> None:
        self._listeners.append(listener)

    def subscribe_writes(self, listener: Callable[[Digest | None], None]) -> None:
        self._on_writes.append(listener)

    def _note_write(self, digest: Digest) -> None:
        for listener in self._on_writes:
            listener(digest)

    async def missing(self, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        await trio.lowlevel.checkpoint()
        return [blob for blob in blobs if not self.holds(blob.digest)]

    def holds(self, digest: Digest) -> bool:
        return digest in self._blobs and not self.is_offline

    async def look_up(self, digest: Digest) -> bool:
        await trio.lowlevel.checkpoint()
        return self.holds(digest)

    def touch(self, digest: Digest, epoch: GcEpoch) -> None:
        self.touches[digest] = max(epoch, self.touches.get(digest, epoch))
        self._newest = max(self._newest, epoch)

    def touched(self, digest: Digest) -> GcEpoch:
        return self.touches.get(digest, GcEpoch(0))

    def stored(self, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST) -> list[BlobRef]:
        within = [first] if first == last else [name for name in self._blobs if first <= name <= last]
        names = sorted(name for name in within if partition_of(name) == partition and self.holds(name))
        return [BlobRef(name, len(self._blobs[name])) for name in names]

    def usage(self) -> DiskUsage:
        count = 0 if self.is_offline else len(self._blobs)
        is_writable = self.refusal is None and not self.is_offline
        directories = tuple(each.usage() for each in self.shards.directories.values())
        free_bytes = self.size_bytes - self._used_bytes
        return DiskUsage(self.size_bytes, free_bytes, count, is_writable, directories, entered_at=self.entered_at)

    def take_offline(self) -> None:
        """Fail like a directory after a disk error: its blobs can be read, but do not count as held."""
        self.is_offline = True
        for listener in self._listeners:
            listener()

    def damage(self, digest: Digest) -> None:
        """Flip one bit of a held blob."""
        whole = bytearray(self._blobs[digest])
        whole[len(whole) // 2] ^= 1
        self._blobs[digest] = bytes(whole)

    def lose(self, digest: Digest) -> None:
        """Lose a held blob, as a broken disk would."""
        self._used_bytes -= len(self._blobs.pop(digest))
