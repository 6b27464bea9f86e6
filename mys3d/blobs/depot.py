"""One data directory in service: its committer, its reader, and which copies were verified.

Invariant: when its directory goes offline, a depot holds nothing and accepts nothing from then on, but it still reads
what can be verified. A broken index takes only its own directory offline; the store then opens it again as a new depot.
No caller waits for ever for a directory that is offline and hangs.
"""

import contextlib
import math
from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import TypeVar, TypeVarTuple, Unpack

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.blobs import compaction, record
from mys3d.blobs.committer import Committer
from mys3d.blobs.compaction import Goal
from mys3d.blobs.directory import Directory, NewBlob
from mys3d.blobs.freshness import Verified
from mys3d.blobs.index import IndexLost, NoRoom, Place
from mys3d.blobs.reader import Reader
from mys3d.blobs.record import Key, RecordHeader, is_shard
from mys3d.blobs.space import Space
from mys3d.blobs.verify import END, Bad, Step, verify_step
from mys3d.blobs.volume import DiskCalls
from mys3d.disks import devices
from mys3d.disks.spindles import Spindles
from mys3d.disks.stalls import CallTimer
from mys3d.disks.states import Event
from mys3d.errors import Damaged, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import Partition
from mys3d.model.shards import DirectoryId, Shard, ShardAt, fingerprint_of
from mys3d.ports import Bytes

Args = TypeVarTuple("Args")
A = TypeVar("A")
T = TypeVar("T")

log = structlog.get_logger("mys3d.blobs")


class World(msgspec.Struct, frozen=True):
    """What every depot of a store shares."""

    cluster_id: bytes
    calls: DiskCalls
    space: Callable[[Path], Space]
    monotonic: Callable[[], float]
    spindles: Spindles
    on_offline: Callable[[], None]  # called by any thread
    on_loss: Callable[[], None]  # called on the loop when held blobs were lost, and no reader knows it
    on_damage: Callable[["Depot", Key], None]  # called on the loop, after a quarantine
    on_write: Callable[[Digest], None] = lambda _: None  # called on the loop, after a record has become durable


class Depot:
    """One open directory of the store."""

    def __init__(
        self, directory: Directory, capacity_bytes: int | None, world: World, disk: str, disk_class: str = ""
    ) -> None:
        self.directory = directory
        self.id = directory.identity.directory_id
        self.name = DirectoryId(self.id.hex())  # as plans name it
        self.own_disk = disk
        self.disk = disk  # also that of other directories with which it has a drive in common
        self.disk_class = disk_class  # as `LocalDisks.class_of`
        self.is_hard_disk = disk_class == devices.HDD
        self.capacity_bytes = capacity_bytes  # its weight; None: the size of its file system
        space = directory.space()
        self.size_bytes, self.device, self.mount_point = space.size_bytes, space.device, space.mount_point
        self.is_leaving = False
        self.long_read = trio.Lock()  # two at once would make a hard disk seek between them
        self.is_probed = False  # True while a probe runs
        self.damages_count = 0  # records found damaged since the start
        self._world = world
        self._reader = Reader(directory)
        self._verified = Verified()
        self._verified_shards = Verified()  # apart, so that they do not displace the copies
        self._calls = CallTimer(world.monotonic)  # only short calls: the spindle also times scans, which may take long
        self._spindle = world.spindles.of(directory.folder)
        self._committer = Committer(self._commit, self._note_batch)
        self._threads = trio.CapacityLimiter(limits.blob_reads_waiting_max)  # a hanging disk keeps only its own
        self._lookups = trio.CapacityLimiter(limits.blob_reads_waiting_max)  # a cached row must not queue behind reads
        self._waits: dict[trio.CancelScope, None] = {}  # of the tasks that wait for a thread
        self._damaged_at: deque[float] = deque(maxlen=limits.damages_per_minute_max)
        self._is_closed = False
        self._loads_count, self._loaded_at = 0, -math.inf  # of rows in a thread, since the last long pause
        self._freeing = trio.Lock()  # holes are punched, and volumes removed, in turn
        self._users_count = 0  # calls under way that a close has to wait for
        self._unused = trio.lowlevel.ParkingLot()
        directory.status.subscribe(lambda _: world.on_offline())
        self._committer.start()

    def is_busy(self) -> bool:
        threads_count = self._threads.borrowed_tokens + self._lookups.borrowed_tokens
        return bool(self._users_count or threads_count or self._calls.is_busy())

    async def close(self) -> bool:
        """Wait for the calls under way, then close. Later reads find nothing. False: it hangs, and files stay open."""
        self._is_closed = True
        with trio.CancelScope(shield=True):
            began = self._world.monotonic()
            while self.is_busy():
                is_hung = self.offline is not None and self.is_stalled()
                if is_hung or self._world.monotonic() - began >= limits.disk_hung_seconds:
                    self.directory.status.report(Event.CLOSED, Message("blobs.stalled"))
                    self._abandon_calls()
                    why = str(self.directory.status.cause)
                    log.error("blobs.left_open", folder=str(self.directory.folder), why=why)
                    return False
                with trio.move_on_after(limits.disk_idle_look_seconds):
                    await self._unused.park()
            await self._committer.stop()
            await trio.to_thread.run_sync(self.directory.close)
        return True

    def stalled_seconds(self) -> float:
        """For how long the oldest read, write or probe has been waiting for the disk."""
        return self._calls.stalled_seconds()

    def is_stalled(self) -> bool:
        return self._calls.is_stalled()

    def is_hung(self) -> bool:
        """It goes offline for this only if another disk answers."""
        return not self.patience_seconds()

    def patience_seconds(self) -> float:
        """How much longer a call may wait before the disk counts as hung. One that may be asleep gets more time."""
        seconds = limits.spin_up_seconds_max if self._spindle.is_resting() else limits.disk_hung_seconds
        return max(0.0, seconds - self.stalled_seconds())

    def abandon_stalled_calls(self) -> None:
        """If the disk hangs, let all who wait for it go on with Unavailable."""
        if self.is_stalled():
            self._abandon_calls()

    def _abandon_calls(self) -> None:
        for scope in self._waits:
            scope.cancel()

    async def probe(self, reads: bool) -> None:
        self.is_probed = True
        try:
            with contextlib.suppress(Unavailable):  # it was closed, or hangs
                await self._in_thread(self._calls.run, self.directory.probe, reads, is_read=True, is_probe=True)
        finally:
            self.is_probed = False

    @property
    def offline(self) -> Message | None:
        """Why it is out of service. None: it is in service."""
        return self.directory.offline

    def find(self, key: Key) -> Place | None:
        """Where a held blob lies; None when it is not held, and when the directory is offline."""
        if self.directory.offline is not None:
            return None
        try:
            place = self.directory.index.record_of(key)
            return place if place is not None and self.directory.index.is_held(key, place) else None
        except IndexLost as error:
            self.directory.report_index(error)
            return None

    def row_of(self, key: Key) -> Place | None:
        """Where a record lies, even if it is quarantined or the directory is offline."""
        try:
            return None if self._is_closed else self.directory.index.record_of(key)
        except IndexLost as error:
            self.directory.report_index(error)
            return None

    def lookups_may_wait(self, keys: Sequence[Key]) -> bool:
        """True if the disk may be asleep, and is needed to look up one of these rows."""
        return self._spindle.may_be_asleep() and not self._is_closed and any(map(self.directory.index.needs_disk, keys))

    async def look_up_in_thread(self, keys: Sequence[Key], seconds: float) -> None:
        now = self._world.monotonic()
        is_steady = now - self._loaded_at < limits.lookup_pause_seconds  # rare reads must let the disk sleep
        self._loads_count, self._loaded_at = self._loads_count + 1 if is_steady else 1, now
        if self._loads_count % limits.lookups_per_waking == 0:  # after a sync, lookups need no thread for a while
            self._spindle.begin_waking()
        look_up = partial(self._calls.run, self.directory.index.records_of, keys)
        with contextlib.suppress(IndexLost):  # the lookup that follows meets the error too
            await self._in_thread(look_up, is_read=True, seconds=seconds, limiter=self._lookups)

    def shard_at(self, key: Key) -> ShardAt:
        return ShardAt(record.digest_in(key), record.number_in(key), self.name)

    async def shards_of(self, digests: Sequence[Digest]) -> list[tuple[Key, Place]]:
        """As `Index.shards_of`, in a thread, even if the directory is offline. Raises Unavailable."""
        index = self.directory.index
        try:
            if index.has_shards:
                return await self._scan(partial(index.shards_of, digests), self.patience_seconds())
        except IndexLost as error:
            self.directory.report_index(error)
        except Unavailable:
            if self.directory.offline is None:
                raise
        return []

    def held_among(self, digests: Sequence[Digest]) -> list[Digest]:
        if self.directory.offline is not None:
            return []
        try:
            places = self.directory.index.records_of(digests)
        except IndexLost as error:
            self.directory.report_index(error)
            return []
        return [Digest(key) for key, place in places.items() if place and self.directory.index.is_held(key, place)]

    def stored(self, partition: Partition, first: Digest, last: Digest) -> list[BlobRef]:
        if self.directory.offline is not None:
            return []
        try:
            return self.directory.index.stored(partition, first, last)
        except IndexLost as error:
            self.directory.report_index(error)
            return []

    async def held_of(self, first: Digest, last: Digest) -> set[Digest]:
        """The blobs held from `first` to `last`; read in a thread."""
        if self.directory.offline is not None:
            return set()
        try:
            return await self._scan(lambda: set(self.directory.index.between(first, last)))
        except IndexLost as error:
            self.directory.report_index(error)
        except Unavailable:
            if self.directory.offline is None:
                raise
        return set()

    async def rows_of(self, edges: Sequence[tuple[Digest, Digest]]) -> list[tuple[BlobRef, bool]]:
        """The blobs with a record in these ranges, and whether each is held; read in a thread. Raises Unavailable."""
        rows = (row for first, last in edges for row in self.directory.index.records_between(first, last))
        try:
            return await self._scan(lambda: list(rows))
        except IndexLost as error:
            self.directory.report_index(error)
            raise

    async def _scan(self, read: Callable[[], T], seconds: float = math.inf) -> T:
        """A cursor of rocksdict holds the GIL while it waits, so after a long pause the disk is woken first."""

        def wake_and_read() -> T:
            if self._spindle.is_resting(limits.lookup_pause_seconds):
                self._world.spindles.wake([self.directory.folder])
            return read()

        return await self._in_thread(wake_and_read, is_read=True, seconds=seconds)

    def has_room(self, wanted_bytes: int, copies_count: int = 1) -> bool:
        """The configured capacity is that of the node, so it has to take all `copies_count` copies."""
        if self.directory.offline is not None:
            return False
        if self.directory.last_room_bytes >= wanted_bytes * copies_count + limits.disk_room_trusted_bytes:
            return True
        space = self.directory.space()
        is_allowed = space.spare_bytes is None or space.spare_bytes >= wanted_bytes * copies_count
        return is_allowed and space.has_room(wanted_bytes)

    def room_bytes(self) -> int:
        return 0 if self.directory.offline is not None else max(0, self.directory.space().room_bytes)

    def is_writing(self, key: Key) -> bool:
        return self._committer.is_writing(key)

    def writing(self) -> Collection[Key]:
        return self._committer.writing()

    async def write(self, *blobs: NewBlob) -> None:
        """Make blobs durable here. Raises Unavailable."""
        with self._in_use():
            await self._committer.write(*blobs)

    def begin(self, blobs: Sequence[NewBlob], on_end: Callable[[BaseException | None], None]) -> Callable[[], None]:
        """As `write`, with a callback for its end. Returns a function that stops the waiting. Raises Unavailable."""
        if self._is_closed:
            raise Unavailable(Message("blobs.closed", path=self.directory.folder))
        return partial(self._committer.leave, self._committer.begin(blobs, on_end))

    def _commit(self, blobs: Sequence[NewBlob]) -> None:
        self._calls.run(lambda: self._spindle.sync(self.directory.commit, blobs))

    def _note_batch(self, keys: Sequence[Key], is_durable: bool) -> None:
        """A batch that has failed in its second volume has left records in the first."""
        now = self._world.monotonic()
        for key in keys:
            if is_durable:
                self._verified_like(key).add(key, now)
            if is_durable or (not self._is_closed and self.find(key) is not None):
                self._world.on_write(record.digest_in(key))

    def _verified_like(self, key: Key) -> Verified:
        return self._verified_shards if is_shard(key) else self._verified

    async def read(self, key: Key, start: int, stop: int, seconds: float = math.inf) -> Bytes | None:
        """Return verified bytes, even if the directory is offline.

        Raises Damaged (and quarantines), Unavailable (also if the disk takes longer than `seconds`).
        """
        place = None if self._is_closed else self.directory.index.find(key)
        while place is not None:
            try:
                return await self._read_at(key, place, start, stop, seconds)
            except Damaged as error:
                place = self._place_after(Bad(key, place, error))
        return None

    async def read_shard(self, key: Key, seconds: float) -> Shard | None:
        """As `read`, for a whole shard with the digests of its pieces."""
        if (found := await self._read_with_header(key, limits.blob_bytes_max, seconds)) is None:
            return None
        _, header, data = found
        self._verified_shards.add(key, self._world.monotonic())
        return Shard(header.digest, record.number_in(key), data, header.sub_digests)

    async def fingerprint(self, key: Key, seconds: float) -> tuple[Place, Digest] | None:
        """Where a shard lies, and its fingerprint. None: it is not held, or its header is damaged."""
        with contextlib.suppress(Damaged):  # it is quarantined and reported
            if (found := await self._read_with_header(key, 0, seconds)) is not None:
                return found[0], fingerprint_of(found[1].sub_digests)
        return None

    async def quarantine_wrong(self, key: Key, fingerprint: Digest, seconds: float) -> None:
        """As `ShardHolder.quarantine`. It is made durable, since no read of the record would repeat it."""
        found = await self.fingerprint(key, seconds)
        if found is None or found[1] != fingerprint:
            return
        with self._in_use():
            self.quarantine(Bad(key, found[0], Damaged(record.digest_in(key), found="a shard of other bytes")))
            if self.directory.index.find(key) is not None:
                raise Unavailable(self.offline or Message("blobs.not-quarantined", path=self.directory.folder))
        async with self._freeing:
            await self._in_thread(self.directory.keep_quarantined, found[0], seconds=seconds)

    async def _read_with_header(self, key: Key, stop: int, seconds: float) -> tuple[Place, RecordHeader, Bytes] | None:
        place = None if self._is_closed else self.directory.index.find(key)
        while place is not None:
            read = partial(self._reader.read_with_header, key, place, 0, min(stop, place.length))
            try:
                return place, *await self._in_thread(self._calls.run, read, is_read=True, seconds=seconds)
            except Damaged as error:
                place = self._place_after(Bad(key, place, error))
        return None

    @property
    def prefetches(self) -> bool:
        return self._reader.prefetches

    def with_reader(self, read: Callable[[Reader, A], T], part: A, /) -> T:
        """As `joining.Disk`. A slow call counts as a stall of this disk, and `close` waits for it."""

        def read_if_open() -> T:
            if self._is_closed:
                raise Unavailable(Message("blobs.closed", path=self.directory.folder))
            return read(self._reader, part)

        return self._calls.run(lambda: self._spindle.call(read_if_open))

    async def read_in_thread(self, read: Callable[[], T], /) -> T:
        return await self._in_thread(read, is_read=True)

    def _place_after(self, bad: Bad) -> Place | None:
        """Where a record has moved while it was read. None: it was forgotten. Raises Damaged if it is still there."""
        if self._is_closed:
            return None
        self._verified_like(bad.key).discard(bad.key)
        if self.directory.index.record_of(bad.key) == bad.place:
            self.quarantine(bad)
            raise bad.error
        return self.directory.index.find(bad.key)

    async def examine(self, key: Key, seconds: float = math.inf) -> bool:
        """Read a blob again from the disk. False: it is not held. Raises Damaged (and quarantines), Unavailable."""
        place = self.find(key)
        if place is None:
            return False
        await self._in_thread(self._reader.forget_cached, place, is_read=True, seconds=seconds)
        return await self.read(key, 0, place.length, seconds) is not None

    async def is_sound(self, key: Key, seconds: float = math.inf) -> bool:
        """True if the blob is held and was verified within 24 hours. Verifies it now if it was not."""
        if self.find(key) is None:
            return False
        if not self._verified_like(key).holds(key, self._world.monotonic()):
            try:
                await self.read(key, 0, limits.blob_bytes_max, seconds)
            except (Damaged, Unavailable):
                return False
        return self.find(key) is not None and self.directory.is_present()

    def forget(self, key: Key) -> bool:
        """Delete a blob. Returns whether it was held."""
        is_held = self.find(key) is not None
        self._verified_like(key).discard(key)
        if self.directory.offline is not None:
            return False
        try:
            self.directory.forget(key)
        except NoRoom:  # it stays held until a later attempt
            return False
        except IndexLost as error:
            self.directory.report_index(error)
            return False
        return is_held

    async def compact(
        self, goal: Goal | None = None, seconds: float = math.inf, may_hurry: Callable[[], bool] = lambda: False
    ) -> Message | None:
        """Empty and remove the volumes that are worth it. Return why some are left; None: none is.

        `goal`: None: as the free space demands. No further volume is begun after `seconds`. One call at a time on
        each file system: they would share one reserve. It does not rest after a step if it `may_hurry`.
        """
        directory, until, blocker = self.directory, trio.current_time() + seconds, None
        try:
            if directory.offline is None:
                last = max(directory.volume_numbers(), default=0)  # so that it ends although more is deleted meanwhile
                while await self._compact_some(goal, last, until, may_hurry):
                    pass
                blocker = await self._in_thread(compaction.blocker, directory, self._present(goal), last)
        except IndexLost as error:
            directory.report_index(error)
        except Unavailable as error:  # no space, or offline: a later call tries again
            log.info("blobs.not_compacted", folder=str(directory.folder), why=str(error))
            blocker = message_of(error)
        finally:
            directory.copied_bytes = 0
        return directory.offline or blocker

    def _present(self, goal: Goal | None) -> Goal:
        return goal or compaction.background_goal(self.directory.space())

    async def _compact_some(self, goal: Goal | None, last: int, until: float, may_hurry: Callable[[], bool]) -> bool:
        """Remove what is empty, then empty some volumes; only one if that uses the reserve. False: none was chosen."""
        directory = self.directory
        await self._remove_empty()  # first, since all other steps need some room
        await self.punch_dead()  # what a hole frees is not worth any copying
        is_written = last >= max(directory.volume_numbers(), default=0)
        if is_written and await self._in_thread(compaction.seal_early, directory, self._present(goal)):
            return True
        for count in range(limits.compaction_volumes_max):
            number = await self._in_thread(compaction.choose, directory, self._present(goal), last)
            if number is None or directory.offline is not None or trio.current_time() > until:
                return count > 0 and directory.offline is None
            held_bytes = directory.index.use_of(number).held_bytes
            if count and directory.copied_bytes + held_bytes > directory.space().disk_room_bytes:
                break
            await self._copy(number, goal, may_hurry)
        return True

    async def _remove_empty(self) -> None:
        async with self._freeing:
            count = await self._in_thread(compaction.remove_empty, self.directory)
        if count:
            log.info("blobs.compacted", folder=str(self.directory.folder), volumes=count)

    async def _copy(self, number: int, goal: Goal | None, may_hurry: Callable[[], bool]) -> None:
        """Copy the live records of a volume, until one is found damaged. Raises Unavailable."""
        directory, bad = self.directory, list[Bad]()
        offset: int | None = 0
        while offset is not None and not bad:
            step = await self._in_thread(
                compaction.copy_step, directory, self._reader, number, offset, limits.compaction_step_bytes
            )
            offset, bad = step.next_offset, step.bad
            rest_factor = 0.0 if may_hurry() else self._present(goal).rest_factor
            await trio.sleep(rest_factor * step.bytes_count / limits.compaction_bytes_per_second)
        self._lose(bad or await self._in_thread(compaction.left_behind, directory, self._reader, number))
        use = directory.index.use_of(number)
        if use.held_bytes and not use.quarantined_count:  # it would be chosen again and again
            raise Unavailable(directory.offline or Message("blobs.not-emptied", number=number, path=directory.folder))

    def _lose(self, bad: Sequence[Bad]) -> None:
        """Quarantine damaged records and report the loss, so that repair starts: no read found them."""
        found = [each for each in bad if self.quarantine(each)]
        if not all(is_shard(each.key) for each in found):  # `on_damage` has reported the shards
            self._world.on_loss()

    async def _in_thread(
        self,
        function: Callable[[Unpack[Args]], T],
        *args: *Args,
        is_read: bool = False,
        is_probe: bool = False,
        seconds: float = math.inf,
        limiter: trio.CapacityLimiter | None = None,
    ) -> T:
        """Raises Unavailable if it is abandoned or the disk fails.

        A cancelled caller leaves a read behind, and waits for all else.
        """
        await trio.lowlevel.checkpoint_if_cancelled()
        with self._in_use(), trio.move_on_after(seconds) as scope:
            if self.offline is not None and self.is_stalled():
                raise Unavailable(self.offline)
            scope.shield, self._waits[scope] = not is_read, None
            timed = self._spindle.probe if is_probe else self._spindle.call
            work = partial(timed, function, *args) if is_read else partial(function, *args)
            try:
                return await trio.to_thread.run_sync(work, limiter=limiter or self._threads, abandon_on_cancel=True)
            except OSError as error:
                raise self.directory.failed(error) from error
            finally:
                del self._waits[scope]
        raise Unavailable(Message("blobs.not-responding", path=self.directory.folder))

    @contextlib.contextmanager
    def _in_use(self) -> Iterator[None]:
        """Keep the directory open during the block. Raises Unavailable if it is already closed."""
        if self._is_closed:
            raise Unavailable(Message("blobs.closed", path=self.directory.folder))
        self._users_count += 1
        try:
            yield
        finally:
            self._users_count -= 1
            if not self._users_count:
                self._unused.unpark_all()

    async def punch_dead(self) -> None:
        """Free the space of large forgotten blobs, where the file system can."""
        try:
            async with self._freeing:
                if self.directory.offline is None and self.directory.has_space_to_free():
                    await self._in_thread(self.directory.punch_dead)
        except IndexLost as error:
            self.directory.report_index(error)
        except Unavailable as error:  # no space or no file descriptor: a later call, or compaction
            log.warning("blobs.not_reclaimed", folder=str(self.directory.folder), why=str(error))

    async def verify(self, volume: int, offset: int, bytes_max: int, until: tuple[int, int] = END) -> Step:
        """Read and verify blobs from a position on, and quarantine damaged ones."""
        try:
            step = await self._in_thread(verify_step, self.directory, self._reader, volume, offset, bytes_max, until)
            step.bad = [bad for bad in step.bad if self.quarantine(bad)]
        except IndexLost as error:
            self.directory.report_index(error)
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
        self._verified_like(bad.key).discard(bad.key)
        if self.directory.offline is not None:  # it takes no writes, and none of its blobs count as held
            return False
        try:
            if not self.directory.index.quarantine(bad.key, bad.place):
                return False
        except NoRoom as error:
            log.warning("blobs.full", folder=str(self.directory.folder), why=str(error))
        self.damages_count += 1
        self._damaged_at.append(self._world.monotonic())
        where = {"folder": str(self.directory.folder), "volume": bad.place.volume, "offset": bad.place.offset}
        shard = {"shard": record.number_in(bad.key)} if is_shard(bad.key) else {}
        log.error("blobs.quarantined", blob=bad.digest.hex(), **shard, **where, why=str(bad.error))
        self._world.on_damage(self, bad.key)
        return True

    def damages_too_often(self) -> bool:
        """True if `damages_per_minute_max` damaged records were found within one minute."""
        found = self._damaged_at
        return len(found) == limits.damages_per_minute_max and found[-1] - found[0] < 60.0

    async def _read_at(self, key: Key, place: Place, start: int, stop: int, seconds: float) -> Bytes:
        stop = min(stop, place.length)
        start = min(start, stop)
        data = None
        if stop - start <= limits.hash_batch_bytes:  # verifying more would block the loop for too long
            try:
                data = self._reader.read_cached(key, place, start, stop)
            except Damaged:  # maybe only in the page cache: read it again from the disk
                data = None
        if data is None:
            read = partial(self._reader.read_waiting, key, place, start, stop)
            data = await self._in_thread(self._calls.run, read, is_read=True, seconds=seconds)
        if stop - start == place.length:
            self._verified_like(key).add(key, self._world.monotonic())
        return data
