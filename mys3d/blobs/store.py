"""The blobs of this node on its disks.

Invariant: `put` returns after the bytes are durable and indexed on the wanted number of disks; `read` returns verified
bytes or none. A damaged copy is no longer held, and a later put rewrites it. If a directory fails, the others continue:
its copies are no longer held, and the listeners are notified of the loss.
"""

import math
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from types import TracebackType
from typing import Self

import trio

from mys3d import limits
from mys3d.blobs import compaction, scrubbing
from mys3d.blobs.depot import Depot
from mys3d.blobs.depots import Depots, Hardware, Owner
from mys3d.blobs.directory import NewBlob
from mys3d.blobs.disks import StoreDisks
from mys3d.blobs.drives import disk_of_directory
from mys3d.blobs.index import IndexLost
from mys3d.blobs.late import take_back_late_disks
from mys3d.blobs.lookups import load_everywhere, load_rows
from mys3d.blobs.order import StoreOrder
from mys3d.blobs.outside import Location
from mys3d.blobs.record import Key, shard_key
from mys3d.blobs.shards import StoreShards
from mys3d.blobs.space import Space, measure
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
from mys3d.runtime.ticks import next_tick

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
        disk_of: Callable[[Path], str] | None = None,
        local_disks: LocalDisks | None = None,  # None: nothing is declared
        metadata_class: str = "",
        other_node_at: Callable[[Path], str] = lambda _: "",
        monotonic: Callable[[], float] = time.monotonic,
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
        calls, local = calls or DiskCalls(), local_disks or LocalDisks()
        hardware = Hardware(
            calls if direct_writes else replace(calls, direct_block_bytes=lambda _: 0),
            space,
            disk_of or (lambda path: disk_of_directory(path, local, is_new_node=self._depots.is_new_node())),
            other_node_at,
            monotonic,
            volumes_open_max,
            capacity_bytes,
            local.class_of,
            metadata_class,
        )
        self._folders, self._roster, self._data = tuple(folders), roster, data
        self._keeps_left_out = keeps_left_out
        self._depots = Depots(cluster_id, hardware, copies_count, mirrors_count, owner, spindles or Spindles())
        self._touches = self._depots.touches
        self._writer = Writer(self._depots)
        self.disks = StoreDisks(self._depots, self._writer)
        self.shards = StoreShards(self._depots, self.disks)
        self.order = StoreOrder(self._depots, self.disks, self._likely)
        self.tiers = Tiers(self._depots)
        self.is_quiet: Callable[[], bool] = lambda: False  # True: the disks are looked after less often
        self._compacting = trio.Lock()  # one volume at a time: directories may share a disk, and so its reserve
        self._background = trio.CancelScope()  # around the compaction that no one has asked for

    @property
    def depots(self) -> list[Depot]:
        """The open directories, in service or not."""
        return self._depots.each

    async def __aenter__(self) -> Self:
        """Open and recover. A directory that was used before and is missing now is out of service.

        Raises Unavailable if a directory is in use by another process, or is new and foreign or unusable.
        """
        try:
            await self._depots.open(self._folders, self._roster, self._data, keeps_left_out=self._keeps_left_out)
        except BaseException:
            await self._depots.close()
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._depots.close()

    async def run(self, *, task_status: trio.TaskStatus[Self] = trio.TASK_STATUS_IGNORED) -> None:
        """Stay open until cancelled."""
        async with self:
            task_status.started(self)
            await self.maintain()

    async def maintain(self, hours: compaction.Hours | None = None) -> None:
        """Free the space of forgotten blobs, by holes at once and by compaction in time, and watch the disks."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._sweep)
            nursery.start_soon(self._compact, hours)
            nursery.start_soon(self._depots.watch, self.is_quiet)
            nursery.start_soon(take_back_late_disks, self._depots)
            nursery.start_soon(self.tiers.run)

    async def _rest(self) -> None:
        await next_tick(limits.quiet_disk_seconds if self.is_quiet() else limits.reclaim_seconds)

    async def _sweep(self) -> None:
        while True:
            await self._rest()
            for depot in self.depots:
                await depot.punch_dead()
            await self._depots.reopen_some()

    async def _compact(self, hours: compaction.Hours | None) -> None:
        looked_at = trio.current_time()
        while True:
            await self._rest()
            staying = [depot for depot in self.depots if depot.offline is None and not depot.is_leaving]
            pressures = {depot: depot.directory.space().pressure for depot in staying}
            pause_seconds = (1 - max(pressures.values(), default=0)) * limits.compaction_pause_seconds
            if trio.current_time() - looked_at >= pause_seconds:
                looked_at = trio.current_time()
                await self._compact_each(sorted(pressures, key=pressures.__getitem__, reverse=True), hours)

    async def _compact_each(self, depots: Sequence[Depot], hours: compaction.Hours | None) -> None:
        """Each directory gets a limited turn, so that one with much to do does not keep a full one waiting."""
        requests_count = self.disks.requests_count

        def may_hurry() -> bool:
            nonlocal requests_count
            before, requests_count = requests_count, self.disks.requests_count
            return hours is not None and hours.is_in_window() and before == requests_count

        async with self._compacting:
            with trio.CancelScope() as self._background:
                for depot in depots:
                    if hours is not None and await hours.must_wait():
                        return
                    await depot.compact(seconds=limits.compaction_pause_seconds, may_hurry=may_hurry)

    async def reclaim(self, *, purges: bool) -> list[Message]:
        self._background.cancel()  # it is slow on purpose; what it has copied stays copied
        async with self._compacting:
            goal = compaction.PURGE if purges else compaction.RECLAIM
            blockers = [await depot.compact(goal) for depot in self.depots]
        blockers += [Message("reclaim.disk-offline", path=folder) for folder in self._depots.absent]
        if purges:
            unreadable = [depot.directory.folder for depot in self.depots if depot.directory.unreadable_count]
            blockers += [Message("reclaim.unreadable-volumes", path=folder) for folder in unreadable]
        return [blocker for blocker in blockers if blocker]

    async def put(self, digest: Digest, data: Sequence[Buffer], touch: GcEpoch, disks_min: int = 1) -> None:
        length = sum(map(len, data))
        assert 0 < length <= limits.blob_bytes_max, f"a blob has 1 byte to 4 MiB, found {length}"
        self._note_request(touch)
        await trio.lowlevel.checkpoint()  # this lets writes share a batch: without it a PUT takes 12 % longer
        await self.load_rows([digest])
        with self._writer.requesting([digest]):
            done = await self._verified(digest, touch, disks_min)
            await self._write([Job(NewBlob(digest, tuple(data), length, touch), done, disks_min)])

    async def put_many(self, blobs: Sequence[tuple[Digest, bytes]], touch: GcEpoch) -> None:
        self._note_request(touch)
        digests = [digest for digest, _ in blobs]
        await self.load_rows(digests)
        with self._writer.requesting(digests):
            known = {digest for depot in self.depots for digest in depot.held_among(digests)}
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
        self._note_request(touch)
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

    def _note_request(self, touch: GcEpoch) -> None:
        self.disks.requests_count += 1
        self._depots.newest_touch = max(self._depots.newest_touch, touch)

    async def _verified(self, digest: Digest, touch: GcEpoch, disks_min: int) -> list[Depot]:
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
        self.disks.requests_count += 1
        damaged: Damaged | None = None
        refusal: Unavailable | None = None
        depots = self._depots.each
        for depot, seconds in [(depots[0], math.inf)] if len(depots) == 1 else self._attempts(digest):
            try:
                await load_rows(depot, [digest], seconds)
                data = await depot.read(digest, start, stop, seconds)
            except Damaged as error:
                damaged = error
                continue
            except IndexLost as error:
                depot.directory.report_index(error)
                continue
            except Unavailable as error:  # it was closed meanwhile, is slow, or its files cannot be opened now
                refusal = error
                continue
            if data is not None:
                return data
        if refusal is not None and self.holds(digest):
            raise refusal
        if damaged is not None:
            raise damaged
        return None

    def _attempts(self, digest: Digest) -> Iterator[tuple[Depot, float]]:
        """Where to read, and for how long. The holders come once more: one was slow, or has got the blob since."""
        patience = self._writer.patience_seconds()
        for depot in self._likely(digest):
            yield depot, patience
        serving = [depot for depot in self.depots if depot.offline is None]
        holders = [depot for depot in serving if depot.lookups_may_wait([digest]) or depot.find(digest) is not None]
        for depot in sorted(holders, key=Depot.stalled_seconds):
            yield depot, math.inf

    def forget(self, digest: Digest, touch_max: GcEpoch) -> bool:
        if digest in self._writer.busy or self._writer.is_writing(digest) or self.touched(digest) > touch_max:
            return False
        if not self._touches.remembers(GcEpoch(touch_max + 1)):  # the caller's registry lags behind others
            return False
        self._writer.note_change([digest])
        forgotten = [depot.forget(digest) for depot in self.depots]
        return any(forgotten)

    async def verify(self, after: str, bytes_max: int) -> Verification:
        await trio.lowlevel.checkpoint()
        return await scrubbing.verify(self.depots, after, bytes_max)

    async def examine(self, digest: Digest) -> Copy:
        """Examines every copy. One good copy is enough: the others are made again from it."""
        good, bad = list[str](), [Copy(CopyState.MISSING)]
        for depot in self._likely(digest):
            folder = str(depot.directory.folder)
            try:
                await load_rows(depot, [digest])
                if await depot.examine(digest):
                    good.append(folder)
            except Damaged:
                bad.append(Copy(CopyState.DAMAGED, folder))
            except IndexLost as error:
                depot.directory.report_index(error)
            except Unavailable:
                bad.append(Copy(CopyState.UNREADABLE, folder))
        return Copy(CopyState.GOOD, good[0], further_directories=tuple(good[1:])) if good else bad[-1]

    def damaged_count(self) -> int:
        return self._depots.damaged_count

    def subscribe_losses(self, listener: Callable[[], None]) -> None:
        self._depots.on_losses.append(listener)

    def subscribe_writes(self, listener: Callable[[Digest | None], None]) -> None:
        self._depots.on_writes.append(listener)

    async def missing(self, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        await trio.lowlevel.checkpoint()
        if not blobs:
            return []
        held = set()
        for depot in self.depots:
            held |= await depot.held_of(blobs[0].digest, blobs[-1].digest)
        return [blob for blob in blobs if blob.digest not in held]

    def locate(self, digest: Digest) -> Location | None:
        """Where another process can read a held blob."""
        self.disks.requests_count += 1
        for depot in self._likely(digest):
            if (place := depot.find(digest)) is not None:
                return bytes(depot.directory.folder), place
        return None

    def locate_shard(self, digest: Digest, number: int) -> Location | None:
        """Where another process can read a held shard, under the key `record.shard_key(digest, number)`."""
        self.disks.requests_count += 1
        key = shard_key(digest, number)
        for depot in sorted(self.depots, key=Depot.is_stalled):
            if (place := depot.find(key)) is not None:
                return bytes(depot.directory.folder), place
        return None

    def begin_waking(self, folders: Collection[bytes]) -> None:
        """Another process waits for these directories. If one spins up, waking it makes that known to this node."""
        serving = (depot.directory.folder for depot in self.depots if folders and depot.offline is None)
        self._depots.world.spindles.begin_waking(folder for folder in serving if bytes(folder) in folders)

    def holds(self, digest: Digest) -> bool:
        return any(depot.find(digest) is not None for depot in self.depots)

    async def look_up(self, digest: Digest) -> bool:
        """It asks the directories in the order of a read, so it waits for no other disks than that would."""
        for depot in self._likely(digest):
            await load_everywhere([depot], [digest])
            if depot.find(digest) is not None:
                return True
        return False

    def lookups_may_wait(self, keys: Sequence[Key]) -> bool:
        return any(depot.lookups_may_wait(keys) for depot in self.depots)

    async def load_rows(self, keys: Sequence[Key]) -> None:
        """Return when looking up these records needs no sleeping disk."""
        await load_everywhere(self.depots, keys)

    def stored(self, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST) -> list[BlobRef]:
        found = {blob.digest: blob for depot in self.depots for blob in depot.stored(partition, first, last)}
        return [found[digest] for digest in sorted(found)]

    def touched(self, digest: Digest) -> GcEpoch:
        """The newest GC epoch in which a write needed a held blob. 0: unknown."""
        places = [place for depot in self.depots if (place := depot.find(digest)) is not None]
        return max([self._touches.epoch_of(digest), *(GcEpoch(place.touch) for place in places)])

    def usage(self) -> DiskUsage:
        return self._depots.usage()

    def _likely(self, digest: Digest) -> list[Depot]:
        """The directories in which to look for a blob: as a put chooses them, then stalled and offline ones."""
        if len(self.depots) == 1:
            return self.depots
        order = sorted(self._depots.lineup().order(digest), key=Depot.is_stalled)
        return order + [depot for depot in self.depots if depot not in order]
