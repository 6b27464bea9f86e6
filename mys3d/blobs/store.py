"""The blobs of this node on its disks.        Floor: blobs (driver of ports.Blobs). Called by: node.

Law: `put` returns after the bytes are durable and indexed; `read` returns verified bytes or none. A damaged copy is no
longer held, and a later put rewrites it. If a directory fails, the others continue: its blobs are no longer held, and
the listeners are notified of the loss.
"""

import contextlib
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from types import TracebackType
from typing import Self

import structlog
import trio

from mys3d import limits
from mys3d.blobs import compaction
from mys3d.blobs.depot import Depot, World
from mys3d.blobs.directory import Directory, NewBlob
from mys3d.blobs.freshness import Touches
from mys3d.blobs.identity import Absent, Roster
from mys3d.blobs.index import IndexLost, IndexStuck, NoRoom
from mys3d.blobs.outside import Location
from mys3d.blobs.rendezvous import drop_doubles, ordered
from mys3d.blobs.space import Space, measure
from mys3d.blobs.verify import cursor_of, damaged_of, parse_cursor
from mys3d.blobs.volume import SCARCE, DiskCalls
from mys3d.errors import Damaged, Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.copies import Copy, CopyState
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, Partition
from mys3d.ports import Buffer, Bytes, DirectoryUsage, DiskUsage, Verification

log = structlog.get_logger("mys3d.blobs")


@dataclass(frozen=True, slots=True)
class Folder:
    """One configured data directory."""

    path: Path
    capacity_bytes: int | None = None  # its weight among the directories; None: the size of its file system


@dataclass(frozen=True, slots=True)
class _Closed:
    """A directory that was in service, in this run or an earlier one, and is to be reopened."""

    folder: Path
    id: bytes
    weight: int | None  # None: the size of its file system


class BlobStore:
    """The data directories of this node. Use it as `async with BlobStore(folders, cluster_id) as blobs`.

    All callers must have finished before it is closed.
    """

    def __init__(
        self,
        folders: Sequence[Folder],
        cluster_id: bytes,
        *,
        roster: Path | None = None,
        calls: DiskCalls | None = None,
        space: Callable[[Path], Space] = measure,
        monotonic: Callable[[], float] = time.monotonic,
        volumes_open_max: int = limits.volumes_open_max,
        capacity_bytes: int | None = None,
    ) -> None:
        """`capacity_bytes`: how much all directories together may hold. None: as much as fits on their disks."""
        self.depots: list[Depot] = []
        self._folders = tuple(folders)
        self._roster_path = roster  # None: earlier starts are not remembered
        self._measure = space
        self._capacity_bytes = capacity_bytes
        self._absent: dict[Path, DirectoryUsage] = {}  # directories that are not open, and why
        self._volumes_open_max = max(limits.volumes_open_min, volumes_open_max // max(1, len(folders)))
        self._revived: set[bytes] = set()  # ids of directories whose index was rebuilt while this store was open
        self._closed: list[_Closed] = []  # directories that are reopened as soon as enough file descriptors are free
        self._world = World(
            cluster_id,
            calls or DiskCalls(),
            self._space,
            monotonic,
            trio.CapacityLimiter(limits.blob_reads_waiting_max),
            self._on_loss,
            self._on_damage,
        )
        self._touches = Touches()
        self._compacting = trio.Lock()  # one volume at a time: directories may share a disk, and so its reserve
        self._background = trio.CancelScope()  # around the compaction that no one has asked for
        self._newest_touch = GcEpoch(0)
        self._listeners: list[Callable[[], None]] = []

    async def __aenter__(self) -> Self:
        """Open and recover. A directory that was used before and is missing now stays out of service.

        Raises Unavailable if a directory is foreign, in use by another process, or new and unusable.
        """
        self._token = trio.lowlevel.current_trio_token()
        try:
            await self._open()
        except BaseException:
            await self._close()
            raise
        return self

    async def _open(self) -> None:
        roster = None if self._roster_path is None else Roster(self._roster_path)
        for folder in self._folders:
            try:
                opened = await trio.to_thread.run_sync(self._open_directory, folder, roster)
            except (Absent, IndexLost, NoRoom) as error:
                log.error("blobs.absent", folder=str(folder.path), why=str(error))
                self._miss(folder.path, str(error))
                continue
            self.depots.append(Depot(opened, folder.capacity_bytes, self._world))
        if roster is not None:
            present = {depot.directory.folder: depot.id for depot in self.depots}
            try:
                await trio.to_thread.run_sync(roster.remember, present, list(self._absent))
            except OSError as error:
                raise Unavailable(f"{self._roster_path} cannot be written: {error}") from error

    def _open_directory(self, folder: Folder, roster: Roster | None) -> Directory:
        """Raises Absent if a directory was used before and cannot be used now, Unavailable for a new one."""
        expected = None if roster is None else roster.expected(folder.path)
        try:
            if roster is not None and expected is None:
                roster.forget(folder.path)
            return self._opened(folder.path, expected)
        except (OSError, IndexStuck) as error:
            why = f"{folder.path} cannot be used: {error}"
            if expected is None:
                raise Unavailable(why) from error
            if _is_lack_of_files(error):
                self._closed.append(_Closed(folder.path, expected, folder.capacity_bytes))
            raise Absent(why) from error

    def _opened(self, path: Path, expected: bytes | None) -> Directory:
        world = self._world
        return Directory(path, world.cluster_id, world.calls, world.space, expected, self._volumes_open_max)

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._close()

    async def _close(self) -> None:
        for depot in self.depots:
            await depot.close()

    async def run(self, *, task_status: trio.TaskStatus[Self] = trio.TASK_STATUS_IGNORED) -> None:
        """Stay open until cancelled."""
        async with self:
            task_status.started(self)
            await self.maintain()

    async def maintain(self) -> None:
        """Free the space of forgotten blobs, until cancelled: by holes at once, by compaction in time."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._sweep)
            nursery.start_soon(self._compact)
            nursery.start_soon(self._thin_out)

    async def _sweep(self) -> None:
        while True:
            await trio.sleep(limits.reclaim_seconds)
            for depot in self.depots:
                await depot.punch_dead()
                if self._may_revive(depot):
                    with trio.CancelScope(shield=True):
                        await self._revive(depot)
            for closed in tuple(self._closed):
                with trio.CancelScope(shield=True):
                    await self._open_again(closed)

    def _may_revive(self, depot: Depot) -> bool:
        """True if reopening can repair a directory. A broken index is rebuilt once; a second fault has other causes."""
        if depot.directory.is_index_lost and depot.id not in self._revived:
            self._revived.add(depot.id)
            return True
        return depot.directory.is_index_stuck

    async def _compact(self) -> None:
        looked_at = trio.current_time()
        while True:
            await trio.sleep(limits.reclaim_seconds)
            pressures = {depot: depot.directory.space().pressure for depot in self.depots if depot.offline is None}
            pause_seconds = (1 - max(pressures.values(), default=0)) * limits.compaction_pause_seconds
            if trio.current_time() - looked_at >= pause_seconds:
                looked_at = trio.current_time()
                await self._compact_each(sorted(pressures, key=pressures.__getitem__, reverse=True))

    async def _compact_each(self, depots: Sequence[Depot]) -> None:
        """Each directory gets a limited turn, so that one with much to do does not keep a full one waiting."""
        async with self._compacting:
            with trio.CancelScope() as self._background:
                for depot in depots:
                    await depot.compact(seconds=limits.compaction_pause_seconds)

    async def reclaim(self, *, purges: bool) -> list[str]:
        self._background.cancel()  # it is slow on purpose; what it has copied stays copied
        async with self._compacting:
            goal = compaction.PURGE if purges else compaction.RECLAIM
            obstacles = [await depot.compact(goal) for depot in self.depots]
        obstacles += [f"{folder} is out of service" for folder in self._absent]
        if purges:
            unreadable = [depot.directory.folder for depot in self.depots if depot.directory.unreadable_count]
            obstacles += [f"{folder} has unreadable volumes, which are kept for a rescue" for folder in unreadable]
        return [obstacle for obstacle in obstacles if obstacle]

    async def _thin_out(self) -> None:
        """Remove duplicates once, slowly: a disk that returned at this start may hold blobs that others fetched."""
        for number in range(limits.partitions_count):
            await trio.sleep(limits.reclaim_seconds)
            if len(self.depots) > 1:
                await drop_doubles(self.depots, self._touches, Partition(number))

    async def _revive(self, depot: Depot) -> None:
        """Reopen a directory while the others serve. Its index is rebuilt if it is broken."""
        folder = depot.directory.folder
        self._miss(folder, "it is being reopened, and its index rebuilt if it is broken")
        self.depots = [each for each in self.depots if each is not depot]
        await depot.close()
        closed = _Closed(folder, depot.id, depot.weight)
        self._closed.append(closed)
        await self._open_again(closed)

    async def _open_again(self, closed: "_Closed") -> None:
        """Reopen a directory. While too many files are open, a later call tries again; any other error is final."""
        try:
            opened = await trio.to_thread.run_sync(self._opened, closed.folder, closed.id)
        except (Unavailable, OSError) as error:
            self._miss(closed.folder, str(error))
            if not _is_lack_of_files(error):
                self._closed.remove(closed)
            return
        self._closed.remove(closed)
        del self._absent[closed.folder]
        self._touches.touch_all(self._newest_touch)  # rebuilt rows have no touches
        self.depots = [*self.depots, Depot(opened, closed.weight, self._world)]
        log.warning("blobs.revived", folder=str(closed.folder), blobs=opened.index.blobs_count)
        self._notify()

    def _miss(self, folder: Path, why: str) -> None:
        self._absent[folder] = DirectoryUsage(str(folder), 0, 0, 0, 0, False, why)

    async def put(self, digest: Digest, data: Sequence[Buffer], touch: GcEpoch, disks_min: int = 1) -> None:
        self._newest_touch = max(self._newest_touch, touch)
        length = sum(map(len, data))
        assert 0 < length <= limits.blob_bytes_max, f"a blob has 1 byte to 4 MiB, found {length}"
        if await self.have(digest, touch):  # this await lets writes share a batch: without it a PUT takes 12 % longer
            return
        await self._write(NewBlob(digest, tuple(data), length, touch))

    async def put_many(self, blobs: Sequence[tuple[Digest, bytes]], touch: GcEpoch) -> None:
        self._newest_touch = max(self._newest_touch, touch)
        known = {digest for depot in self.depots for digest in depot.held_among([digest for digest, _ in blobs])}
        shares: dict[Depot | None, list[NewBlob]] = {}
        for digest, data in blobs:
            if digest not in known or not await self.have(digest, touch):
                first = next(iter(self._in_order(digest)), None)
                shares.setdefault(first, []).append(NewBlob(digest, (data,), len(data), touch))
        for share in shares.values():
            await self._write(*share)

    async def _write(self, *blobs: NewBlob) -> None:
        """Write to the first directory that accepts them, in the first blob's order. Raises Unavailable: none does."""
        failures: list[str] = []
        for depot in self._in_order(blobs[0].digest):
            if depot.offline is not None:
                failures.append(depot.offline)
                continue
            for blob in blobs:
                if depot.is_writing(blob.digest):  # the row being written has the touch of another put
                    self._touches.touch(blob.digest, GcEpoch(blob.touch))
            try:
                await depot.write(*blobs)
                return
            except Unavailable as error:
                failures.append(str(error))
        raise Unavailable("; ".join(failures) or "this node has no data directory")

    async def read(self, digest: Digest, start: int, stop: int) -> Bytes | None:
        damaged: Damaged | None = None
        refusal: Unavailable | None = None
        for depot in self._likely(digest):
            try:
                data = await depot.read(digest, start, stop)
            except Damaged as error:
                damaged = error
                continue
            except IndexLost as error:
                depot.directory.lose_index(error)
                continue
            except Unavailable as error:  # it was closed meanwhile, or its files cannot be opened now
                refusal = error
                continue
            if data is not None:
                return data
        if damaged is not None:
            raise damaged
        if refusal is not None and self.holds(digest):
            raise refusal
        return None

    async def have(self, digest: Digest, touch: GcEpoch, disks_min: int = 1) -> bool:
        await trio.lowlevel.checkpoint()
        self._newest_touch = max(self._newest_touch, touch)
        for depot in self.depots:
            if await depot.is_sound(digest):
                return self._touch(digest, touch)
        return False

    def forget(self, digest: Digest, touch_max: GcEpoch) -> bool:
        if any(depot.is_writing(digest) for depot in self.depots) or self.touched(digest) > touch_max:
            return False
        if not self._touches.remembers(GcEpoch(touch_max + 1)):  # the caller's registry lags behind others
            return False
        forgotten = [depot.forget(digest) for depot in self.depots]
        return any(forgotten)

    async def verify(self, after: str, bytes_max: int) -> Verification:
        await trio.lowlevel.checkpoint()
        directory_id, volume, offset = parse_cursor(after)
        depots = sorted((depot for depot in self.depots if depot.id.hex() >= directory_id), key=lambda depot: depot.id)
        for position, depot in enumerate(depots):
            if depot.offline is not None:
                continue
            start = (volume, offset) if depot.id.hex() == directory_id else (0, 0)
            step = await depot.verify(*start, bytes_max)
            if step.next_offset is not None:
                cursor: str | None = cursor_of(depot.id, step.next_volume, step.next_offset)
            else:
                cursor = cursor_of(depots[position + 1].id, 0, 0) if position + 1 < len(depots) else None
            return Verification(cursor, step.blobs_count, step.bytes_count, damaged_of(step.bad))
        return Verification(None, 0, 0, ())

    async def examine(self, digest: Digest) -> Copy:
        found = Copy(CopyState.MISSING)
        for depot in self._likely(digest):
            folder = str(depot.directory.folder)
            try:
                if await depot.examine(digest):
                    return Copy(CopyState.GOOD, folder)
            except Damaged:
                found = Copy(CopyState.DAMAGED, folder)
            except IndexLost as error:
                depot.directory.lose_index(error)
            except Unavailable:
                found = Copy(CopyState.UNREADABLE, folder)
        return found

    def subscribe_losses(self, listener: Callable[[], None]) -> None:
        self._listeners.append(listener)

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
        for depot in self.depots:
            if (place := depot.find(digest)) is not None:
                return bytes(depot.directory.folder), place
        return None

    def holds(self, digest: Digest) -> bool:
        return any(depot.find(digest) is not None for depot in self.depots)

    def stored(self, partition: Partition) -> list[BlobRef]:
        found = {blob.digest: blob for depot in self.depots for blob in depot.stored(partition)}
        return [found[digest] for digest in sorted(found)]

    def touched(self, digest: Digest) -> GcEpoch:
        """The newest GC epoch in which a write needed a held blob. 0: unknown."""
        places = [place for depot in self.depots if (place := depot.find(digest)) is not None]
        return max([self._touches.epoch_of(digest), *(GcEpoch(place.touch) for place in places)])

    def usage(self) -> DiskUsage:
        return total((*(depot.usage() for depot in self.depots), *self._absent.values()))

    def _space(self, path: Path) -> Space:
        """The free space at `path`, and what is left of the configured capacity. Called by any thread."""
        found = self._measure(path)
        if self._capacity_bytes is None:
            return found
        held_bytes = sum(depot.directory.index.held_bytes for depot in self.depots)
        return replace(found, spare_bytes=self._capacity_bytes - held_bytes)

    def _in_order(self, digest: Digest) -> list[Depot]:
        if len(self.depots) <= 1:
            return self.depots
        candidates = [(depot.id, depot.weight) for depot in self.depots]
        return [self.depots[position] for position in ordered(digest, candidates)]

    def _likely(self, digest: Digest) -> list[Depot]:
        """The directories that may have a blob to read: those that hold it first, those offline last."""
        if len(self.depots) == 1:
            return self.depots
        return sorted(self.depots, key=lambda depot: (depot.offline is not None, depot.find(digest) is None))

    def _touch(self, digest: Digest, epoch: GcEpoch) -> bool:
        """Remember that a write needs a held blob. False: it is not held."""
        places = [place for depot in self.depots if (place := depot.find(digest)) is not None]
        if places and epoch > max(place.touch for place in places):
            self._touches.touch(digest, epoch)
        return bool(places)

    def _on_damage(self, depot: Depot) -> None:
        """Take a directory with many damaged records offline if the others have space for its blobs. Otherwise it stays
        in service, for the sake of its good copies."""
        if not depot.damages_too_often() or depot.offline is not None:
            return
        room_bytes = sum(other.room_bytes() for other in self.depots if other is not depot)
        if room_bytes > depot.directory.index.held_bytes:
            depot.directory.take_offline(f"{limits.damages_per_minute_max} damaged records within one minute")

    def _on_loss(self) -> None:
        """Notify the listeners on the loop: a directory may fail in any thread."""
        with contextlib.suppress(trio.RunFinishedError):
            self._token.run_sync_soon(self._notify)

    def _notify(self) -> None:
        for listener in self._listeners:
            listener()


def _is_lack_of_files(error: Exception) -> bool:
    """True if too many files are open, which is temporary."""
    return isinstance(error, IndexStuck) or (isinstance(error, OSError) and error.errno in SCARCE)


def total(directories: tuple[DirectoryUsage, ...]) -> DiskUsage:
    """Add up the directories in service, counting each file system once."""
    serving = [each for each in directories if not each.offline]
    systems = {each.device: each for each in serving}.values()
    return DiskUsage(
        sum(each.size_bytes for each in systems),
        sum(each.free_bytes for each in systems),
        sum(each.blobs_count for each in serving),
        any(each.is_writable for each in serving),
        directories,
    )
