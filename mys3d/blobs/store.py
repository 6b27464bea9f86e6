"""The blobs of this node on its disks.

Invariant: `put` returns after the bytes are durable and indexed on the wanted number of disks; `read` returns verified
bytes or none. A damaged copy is no longer held, and a later put rewrites it. If a directory fails, the others continue:
its copies are no longer held, and the listeners are notified of the loss.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from types import TracebackType
from typing import Self

import trio

from mys3d import limits
from mys3d.blobs import compaction, scrubbing
from mys3d.blobs.directories import BlobDirectories, Hardware, Owner
from mys3d.blobs.disks import StoreDisks
from mys3d.blobs.index import IndexLost
from mys3d.blobs.locations import Locations, likely, read_first
from mys3d.blobs.maintenance import Maintenance
from mys3d.blobs.order import StoreOrder
from mys3d.blobs.record import Key
from mys3d.blobs.serving.directory import BlobDirectory, load_everywhere
from mys3d.blobs.shards import StoreShards
from mys3d.blobs.space import Space, measure
from mys3d.blobs.storage import NewBlob
from mys3d.blobs.tiers import Tiers
from mys3d.blobs.volume import DiskCalls
from mys3d.blobs.writer import Job, Writer
from mys3d.config import BlobsFolder
from mys3d.disks.local import LocalDisks
from mys3d.disks.spindles import Spindles
from mys3d.errors import Damaged, Unavailable
from mys3d.filesystem.durable import Files
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.copies import Copy, CopyState
from mys3d.model.digest import HIGHEST, LOWEST, Digest
from mys3d.model.names import GcEpoch, Partition
from mys3d.ports import Buffer, Bytes, DiskUsage, Verification

Folder = BlobsFolder  # its capacity is its weight among the directories


class BlobStore:
    """The data directories of this node. Use it as `async with BlobStore(folders, cluster_id) as blobs`.

    All callers must have finished before it is closed.
    """

    def __init__(
        self,
        folders: Sequence[Folder],
        cluster_id: bytes,
        *,
        roster: Files | None = None,
        owner: Owner | None = None,
        data: Path | None = None,
        keeps_left_out: bool = False,  # a directory with blobs stays in use although `folders` no longer names it
        copies_count: int = 1,
        mirrors_count: int = 1,
        calls: DiskCalls | None = None,
        space: Callable[[Path], Space] = measure,
        local_disks: LocalDisks | None = None,  # None: nothing is declared
        metadata_class: str = "",
        other_node_at: Callable[[Path], str] = lambda _: "",
        volumes_open_max: int = limits.volumes_open_max,
        capacity_bytes: int | None = None,
        direct_writes: bool = True,  # False: all blobs are written through the page cache
        spindles: Spindles | None = None,  # None: no disk sleeps
    ) -> None:
        """`folders`: as configured. `roster`: where earlier starts are remembered. `data`: a directory that has
        vanished from inside it is created again.

        `copies_count`, `mirrors_count`: as for `Disks.want`. `capacity_bytes`: how much all directories together may
        hold, with all copies. None: as much as fits on their disks.
        """
        calls = calls or DiskCalls()
        calls = calls if direct_writes else replace(calls, direct_block_bytes=lambda _: 0)
        local = local_disks or LocalDisks()
        hardware = Hardware(calls, space, local, other_node_at, volumes_open_max, capacity_bytes, metadata_class)
        self._folders, self._roster, self._data = tuple(folders), roster, data
        self._keeps_left_out = keeps_left_out
        self._directories = BlobDirectories(
            cluster_id, hardware, copies_count, mirrors_count, owner, spindles or Spindles()
        )
        self._touches = self._directories.touches
        self._writer = Writer(self._directories)
        self.disks = StoreDisks(self._directories, self._writer)
        self.shards = StoreShards(self._directories)
        self.order = StoreOrder(self._directories)
        self.tiers = Tiers(self._directories)
        self.is_quiet: Callable[[], bool] = lambda: False  # True: the disks are looked after less often
        # The node replaces `is_quiet` later.
        self._maintenance = Maintenance(self._directories, self.tiers, lambda: self.is_quiet())
        self.locations = Locations(self._directories)

    @property
    def directories(self) -> list[BlobDirectory]:
        """The open directories, in service or not."""
        return self._directories.each

    async def __aenter__(self) -> Self:
        """Open and recover. A directory that was used before and is missing now is out of service.

        Raises Unavailable if a directory is in use by another process, or is new and foreign or unusable.
        """
        try:
            await self._directories.open(self._folders, self._roster, self._data, keeps_left_out=self._keeps_left_out)
        except BaseException:
            await self._directories.close()
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._directories.close()

    async def run(self, *, task_status: trio.TaskStatus[Self] = trio.TASK_STATUS_IGNORED) -> None:
        """Stay open until cancelled."""
        async with self:
            task_status.started(self)
            await self.maintain()

    async def maintain(self, hours: compaction.Hours | None = None) -> None:
        await self._maintenance.run(hours)

    async def reclaim(self, *, purges: bool) -> list[Message]:
        return await self._maintenance.reclaim(purges=purges)

    async def put(self, digest: Digest, data: Sequence[Buffer], touch: GcEpoch, disks_min: int = 1) -> None:
        length = sum(map(len, data))
        assert 0 < length <= limits.blob_bytes_max, f"a blob has 1 byte to 4 MiB, found {length}"
        self._directories.note_request(touch)
        await trio.lowlevel.checkpoint()  # this lets writes share a batch: without it a PUT takes 12 % longer
        await self.load_rows([digest])
        with self._writer.requesting([digest]):
            done = await self._verified(digest, touch, disks_min)
            await self._write([Job(NewBlob(digest, tuple(data), length, touch), done, disks_min)])

    async def put_many(self, blobs: Sequence[tuple[Digest, bytes]], touch: GcEpoch) -> None:
        self._directories.note_request(touch)
        digests = [digest for digest, _ in blobs]
        await self.load_rows(digests)
        with self._writer.requesting(digests):
            known = {digest for directory in self.directories for digest in directory.lookups.find_all(digests)}
            jobs = []
            for digest, data in blobs:
                done = await self._verified(digest, touch, 1) if digest in known else []
                jobs.append(Job(NewBlob(digest, (data,), len(data), touch), done))
            await self._write(jobs)

    async def _write(self, jobs: Sequence[Job]) -> None:
        if lacking := self._writer.unfinished(jobs):
            self._writer.check_room(lacking)
            await self._writer.write(jobs)

    async def have(self, digest: Digest, touch: GcEpoch, disks_min: int = 1) -> bool:
        self._directories.note_request(touch)
        await trio.lowlevel.checkpoint()
        await self.load_rows([digest])
        writer = self._writer
        try:
            with writer.requesting([digest]):
                done = await self._verified(digest, touch, disks_min)
                if len(done) >= writer.wanted(disks_min):
                    return True
                if not done and not self.holds(digest):
                    return False
                blob = await writer.read(digest, done)
                if blob is None:
                    raise Unavailable(Message("blobs.no-readable-copy"))
                await self._write(
                    [Job(NewBlob(digest, blob.data, blob.length, max(touch, blob.touch)), done, disks_min)]
                )
        except Unavailable:  # the caller puts the blob, and hears why
            return False
        return True

    async def _verified(self, digest: Digest, touch: GcEpoch, disks_min: int) -> list[BlobDirectory]:
        """Return the copies that a write can count on, and remember that it needs them."""
        places = self._writer.places(digest)
        if not places:
            return []
        found = await self._writer.verified(digest, list(places), disks_min)
        # The row with the newest touch may be lost with its disk, so only the oldest one counts.
        if touch > min(place.touch for place in places.values()) or self._writer.is_writing(digest):
            self._touches.touch(digest, touch)
        return found

    async def read(self, digest: Digest, start: int, stop: int) -> Bytes | None:
        self._directories.requests_count += 1

        async def read(directory: BlobDirectory, key: Key, seconds: float) -> Bytes | None:
            await directory.lookups.load([key], seconds)
            return await directory.reads.read(key, start, stop, seconds)

        directories = self._directories.each
        attempts = [(directories[0], math.inf)] if len(directories) == 1 else self._attempts(digest)
        return await read_first(self._directories, digest, attempts, read)

    def _attempts(self, digest: Digest) -> Iterator[tuple[BlobDirectory, float]]:
        """Where to read, and for how long. The holders come once more: one was slow, or has got the blob since."""
        patience = self._writer.patience_seconds()
        for directory in likely(self._directories, digest):
            yield directory, patience
        serving = [directory for directory in self.directories if directory.offline is None]
        holders = [each for each in serving if each.lookups.may_wait([digest]) or each.lookups.find(digest) is not None]
        for directory in sorted(holders, key=lambda directory: directory.threads.calls.stalled_seconds()):
            yield directory, math.inf

    def forget(self, digest: Digest, touch_max: GcEpoch) -> bool:
        if digest in self._writer.busy or self._writer.is_writing(digest) or self.touched(digest) > touch_max:
            return False
        if not self._touches.remembers(GcEpoch(touch_max + 1)):  # the caller's registry lags behind others
            return False
        self._writer.note_change([digest])
        forgotten = [directory.forget(digest) for directory in self.directories]
        return any(forgotten)

    async def verify(self, after: str, bytes_max: int) -> Verification:
        await trio.lowlevel.checkpoint()
        return await scrubbing.verify(self.directories, after, bytes_max)

    async def examine(self, digest: Digest) -> Copy:
        """Examines every copy. One good copy is enough: the others are made again from it."""
        good, bad = list[str](), [Copy(CopyState.MISSING)]
        for directory in likely(self._directories, digest):
            folder = str(directory.folder)
            try:
                await directory.lookups.load([digest])
                if await directory.reads.examine(digest):
                    good.append(folder)
            except Damaged:
                bad.append(Copy(CopyState.DAMAGED, folder))
            except IndexLost:
                continue
            except Unavailable:
                bad.append(Copy(CopyState.UNREADABLE, folder))
        return Copy(CopyState.GOOD, good[0], further_directories=tuple(good[1:])) if good else bad[-1]

    def damaged_count(self) -> int:
        return self._directories.damaged_count

    def subscribe_losses(self, listener: Callable[[], None]) -> None:
        self._directories.on_losses.append(listener)

    def subscribe_writes(self, listener: Callable[[Digest | None], None]) -> None:
        self._directories.on_writes.append(listener)

    async def missing(self, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        await trio.lowlevel.checkpoint()
        if not blobs:
            return []
        held = set()
        for directory in self.directories:
            held |= await directory.lookups.held_of(blobs[0].digest, blobs[-1].digest)
        return [blob for blob in blobs if blob.digest not in held]

    def holds(self, digest: Digest) -> bool:
        return any(directory.lookups.find(digest) is not None for directory in self.directories)

    async def look_up(self, digest: Digest) -> bool:
        """It asks the directories in the order of a read, so it waits for no other disks than that would."""
        for directory in likely(self._directories, digest):
            await load_everywhere([directory], [digest])
            if directory.lookups.find(digest) is not None:
                return True
        return False

    def lookups_may_wait(self, keys: Sequence[Key]) -> bool:
        return any(directory.lookups.may_wait(keys) for directory in self.directories)

    async def load_rows(self, keys: Sequence[Key]) -> None:
        """Return when looking up these records needs no sleeping disk."""
        await load_everywhere(self.directories, keys)

    def stored(self, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST) -> list[BlobRef]:
        found = {blob.digest: blob for each in self.directories for blob in each.lookups.stored(partition, first, last)}
        return [found[digest] for digest in sorted(found)]

    def touched(self, digest: Digest) -> GcEpoch:
        """The newest GC epoch in which a write needed a held blob. 0: unknown."""
        places = [place for directory in self.directories if (place := directory.lookups.find(digest)) is not None]
        return max([self._touches.epoch_of(digest), *(GcEpoch(place.touch) for place in places)])

    def usage(self) -> DiskUsage:
        return self._directories.usage()
