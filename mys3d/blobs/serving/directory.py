"""One open blob directory: takes writes and deletions, and holds the parts that look up and read its records.

Invariant: once it is offline, it holds nothing and accepts nothing, but still reads what can be verified. After a fault
of its index, the store opens it again as a new object.
"""

import contextlib
import math
from collections.abc import Callable, Collection, Sequence
from functools import partial
from pathlib import Path

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.blobs import reclaiming, record
from mys3d.blobs.index import IndexLost, NoRoom
from mys3d.blobs.record import Key
from mys3d.blobs.serving.committer import Committer
from mys3d.blobs.serving.lookups import Lookups
from mys3d.blobs.serving.reads import Reads
from mys3d.blobs.serving.threads import DirectoryThreads
from mys3d.blobs.space import Space
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.blobs.verify import Bad
from mys3d.blobs.volume import DiskCalls
from mys3d.disks import devices
from mys3d.disks.spindles import Spindles
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.model.digest import Digest
from mys3d.model.shards import DirectoryId, ShardAt

log = structlog.get_logger("mys3d.blobs")


class World(msgspec.Struct, frozen=True):
    """What every directory of a store shares."""

    cluster_id: bytes
    calls: DiskCalls
    space: Callable[[Path], Space]
    monotonic: Callable[[], float]
    spindles: Spindles
    on_offline: Callable[[], None]  # called by any thread
    on_loss: Callable[[], None]  # called on the loop when held blobs were lost, and no reader knows it
    on_damage: Callable[["BlobDirectory", Key], None]  # called on the loop, after a quarantine
    on_write: Callable[[Digest], None] = lambda _: None  # called on the loop, after a record has become durable


class BlobDirectory:
    """One open directory of the store."""

    def __init__(
        self, storage: VolumeStorage, capacity_bytes: int | None, world: World, disk: str, disk_class: str = ""
    ) -> None:
        self.storage, self.folder, self.index = storage, storage.folder, storage.index
        self.monitor, self._status = storage.monitor, storage.monitor.status
        self.id = storage.identity.directory_id
        self.name = DirectoryId(self.id.hex())  # as plans name it
        self.own_disk = disk
        self.disk = disk  # also that of other directories with which it has a drive in common
        self.disk_class = disk_class  # as `LocalDisks.class_of`
        self.is_hard_disk = disk_class == devices.HDD
        self.capacity_bytes = capacity_bytes  # its weight; None: the size of its file system
        space = storage.space()
        self.size_bytes, self.device, self.mount_point = space.size_bytes, space.device, space.mount_point
        self.is_leaving = False
        self.long_read = trio.Lock()  # two at once would make a hard disk seek between them
        self.is_probed = False  # True while a probe runs
        self.world = world
        self.threads = DirectoryThreads(storage, world.spindles.of(storage.folder), world.monotonic)
        self.lookups = Lookups(storage, self.threads)
        self.reads = Reads(storage, self.threads, self.lookups, partial(world.on_damage, self))
        self.freeing = trio.Lock()  # holes are punched, and volumes removed, in turn
        self._committer = Committer(self._commit, self._note_batch)
        storage.monitor.status.subscribe(lambda _: world.on_offline())
        self._committer.start()

    async def close(self) -> bool:
        """Wait for the calls under way, then close. Later reads find nothing. False: it hangs, and files stay open."""
        with trio.CancelScope(shield=True):
            if not await self.threads.drain():
                log.error("blobs.left_open", folder=str(self.folder), why=str(self.monitor.status.cause))
                return False
            await self._committer.stop()
            await trio.to_thread.run_sync(self.storage.close)
        return True

    def is_stalled(self) -> bool:
        return self.threads.calls.is_stalled()

    async def probe(self, reads: bool) -> None:
        self.is_probed = True
        try:
            with contextlib.suppress(Unavailable):  # it was closed, or hangs
                await self.threads.run(self.threads.calls.run, self.monitor.probe, reads, is_read=True, is_probe=True)
        finally:
            self.is_probed = False

    @property
    def offline(self) -> Message | None:
        """Why it is out of service. None: it is in service."""
        return None if self._status.cause is None else self.monitor.offline

    def shard_at(self, key: Key) -> ShardAt:
        return ShardAt(record.digest_in(key), record.number_in(key), self.name)

    def has_room(self, wanted_bytes: int, copies_count: int = 1) -> bool:
        """The configured capacity is that of the node, so it has to take all `copies_count` copies."""
        if self.offline is not None:
            return False
        if self.storage.last_room_bytes >= wanted_bytes * copies_count + limits.disk_room_trusted_bytes:
            return True
        space = self.storage.space()
        is_allowed = space.spare_bytes is None or space.spare_bytes >= wanted_bytes * copies_count
        return is_allowed and space.has_room(wanted_bytes)

    def room_bytes(self) -> int:
        return 0 if self.offline is not None else max(0, self.storage.space().room_bytes)

    def is_writing(self, key: Key) -> bool:
        return self._committer.is_writing(key)

    def writing(self) -> Collection[Key]:
        return self._committer.writing()

    async def write(self, *blobs: NewBlob) -> None:
        """Make blobs durable here. Raises Unavailable."""
        with self.threads.in_use():
            await self._committer.write(*blobs)

    def begin(self, blobs: Sequence[NewBlob], on_end: Callable[[BaseException | None], None]) -> Callable[[], None]:
        """As `write`, with a callback for its end. Returns a function that stops the waiting. Raises Unavailable."""
        if self.threads.is_closed:
            raise Unavailable(Message("blobs.closed", path=self.folder))
        return partial(self._committer.leave, self._committer.begin(blobs, on_end))

    def _commit(self, blobs: Sequence[NewBlob]) -> None:
        self.threads.calls.run(lambda: self.threads.spindle.sync(self.storage.commit, blobs))

    def _note_batch(self, keys: Sequence[Key], is_durable: bool) -> None:
        """A batch that has failed in its second volume has left records in the first."""
        if is_durable:
            self.reads.note_verified(keys)
        else:
            keys = [key for key in keys if not self.threads.is_closed and self.lookups.find(key) is not None]
        for digest in dict.fromkeys(map(record.digest_in, keys)):
            self.world.on_write(digest)

    async def quarantine_wrong(self, key: Key, fingerprint: Digest, seconds: float) -> None:
        """As `ShardHolder.quarantine`. It is made durable, since no read of the record would repeat it."""
        found = await self.reads.fingerprint(key, seconds)
        if found is None or found[1] != fingerprint:
            return
        with self.threads.in_use():
            self.reads.quarantine(Bad(key, found[0], Damaged(record.digest_in(key), found="a shard of other bytes")))
            if self.index.find(key) is not None:
                raise Unavailable(self.offline or Message("blobs.not-quarantined", path=self.folder))
        async with self.freeing:
            await self.threads.run(reclaiming.keep_quarantined, self.storage, found[0], seconds=seconds)

    def forget(self, *keys: Key) -> list[Key]:
        """Delete records, and return those that were held."""
        held = [key for key in keys if self.lookups.find(key) is not None]
        for key in keys:
            self.reads.verified_like(key).discard(key)
        if self.offline is not None:
            return []
        try:
            self.storage.forget(*keys)
        except (NoRoom, IndexLost):  # they stay held until a later attempt
            return []
        return held


async def load_everywhere(directories: Sequence[BlobDirectory], keys: Sequence[Key]) -> None:
    """Return when each directory has these rows in memory, or is offline."""

    async def load(lookups: Lookups) -> None:
        with contextlib.suppress(Unavailable):
            await lookups.look_up_in_thread(keys, math.inf)

    if waiting := [directory.lookups for directory in directories if directory.lookups.may_wait(keys)]:
        async with trio.open_nursery() as nursery:
            for lookups in waiting:
                nursery.start_soon(load, lookups)
