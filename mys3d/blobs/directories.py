"""The directories of a node: which are in service, on which disks, and who hears of a change.

Invariant: a directory that was used before never stops a start, and is never created again: it is out of service, and
the others continue. Listeners hear of a loss before `usage` shows it.
"""

import contextlib
import os
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final, Protocol

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.blobs import drives
from mys3d.blobs.identity import InUse, directory_of, is_there
from mys3d.blobs.index import IndexLost, IndexStuck, NoRoom
from mys3d.blobs.lineup import Lineup
from mys3d.blobs.record import Key, digest_in, is_shard, record_bytes
from mys3d.blobs.rendezvous import disks_count, tiered_weights, weights_of
from mys3d.blobs.roster import Absent, Roster
from mys3d.blobs.serving.directory import BlobDirectory, World
from mys3d.blobs.serving.freshness import Touches
from mys3d.blobs.space import Space
from mys3d.blobs.storage import VolumeStorage
from mys3d.blobs.volume import SCARCE, DiskCalls
from mys3d.config import BlobsFolder
from mys3d.disks import devices
from mys3d.disks.local import LocalDisks
from mys3d.disks.pools import size_and_free_bytes
from mys3d.disks.spindles import Spindles
from mys3d.disks.states import AWAITED, RETRIED, Event, State
from mys3d.disks.status import Outages
from mys3d.errors import Unavailable, own_message_of
from mys3d.filesystem.durable import Files
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import GcEpoch, Partition
from mys3d.model.shards import DirectoryId
from mys3d.placement import tiers
from mys3d.ports import DirectoryUsage, DiskUsage
from mys3d.ports.disks import Suspicion

log = structlog.get_logger("mys3d.blobs")


class Owner(Protocol):
    """The node, which knows more about a directory than its id. All methods wait for the disk."""

    def objection(self, folder: Path) -> Message | None:
        """Why the directory must not be opened. None: it may be. Raises OSError."""
        ...

    def has_unknown_writes(self, folder: Path) -> bool:
        """True if the metadata on the disk of this directory may have writes that the running node lacks."""
        ...

    def take(self, folder: Path) -> None:
        """The directory has been opened."""
        ...


class Hardware(msgspec.Struct, frozen=True):
    """What a store asks of its machine. Tests replace it."""

    calls: DiskCalls
    space: Callable[[Path], Space]
    local: LocalDisks
    other_node_at: Callable[[Path], str]  # the id of another node whose metadata is in or around a directory
    volumes_open_max: int
    capacity_bytes: int | None  # how much all directories together may hold; None: as much as fits on their disks
    metadata_class: str = ""  # of the disk from which the node has started


Opened = tuple[VolumeStorage, str, str]  # with the name and the class of its disk


class BlobDirectories:
    """The open directories, and what is known of the others. Directories come and go only under `changing`."""

    def __init__(
        self,
        cluster_id: bytes,
        hardware: Hardware,
        copies_count: int,
        mirrors_count: int,
        owner: Owner | None,
        spindles: Spindles,
    ) -> None:
        self.owner: Final = owner
        self.each: list[BlobDirectory] = []  # open, in service or not
        self.absent: Final = Outages()
        self.folders: Final[dict[Path, BlobsFolder]] = {}  # of both kinds
        self.returned: Final[set[Path]] = set()  # late ones that were taken back without an operator
        self.roster = Roster(None)
        self.hardware: Final = hardware
        self.copies_count, self.mirrors_count = copies_count, mirrors_count
        self.uses_tiers = False
        self._classes: Final = {hardware.metadata_class}  # seen since the start: a mirror stays where it was moved
        self.touches: Final = Touches()
        self.shard_touches: Final = Touches()  # by key and directory id
        self.newest_touch = GcEpoch(0)
        self.requests_count = 0
        self.changing: Final = trio.Lock()
        self.suspicions_count = 0  # of those that may mean a lost copy
        self.damaged_count = 0
        self._entered_at = hardware.local.host.monotonic()
        self.on_losses: Final[list[Callable[[], None]]] = []
        self.on_damages: Final[list[Callable[[BlobRef], None]]] = []
        self.on_shard_losses: Final[list[Callable[[Digest | None], None]]] = []
        self.on_writes: Final[list[Callable[[Digest | None], None]]] = []
        self.on_changes: Final[list[Callable[[], None]]] = []
        self.on_suspicions: Final[list[Suspicion]] = []
        self.world: Final = World(
            *(cluster_id, hardware.calls, self._space, hardware.local.host.monotonic, spindles),
            *(self._on_offline, self._notify, self._on_damage, self._on_write),
        )
        self._lineup = Lineup((), 0, 1, ())
        self.left_open: Final[list[BlobDirectory]] = []  # closed once their disks answer, so they can be unmounted
        self._revived: Final[set[bytes]] = set()  # ids of directories whose index was rebuilt since the start
        self._expected: Final[dict[Path, bytes]] = {}  # the ids of absent ones whose opening was postponed
        self._last_usages: Final[dict[Path, DirectoryUsage]] = {}  # of absent ones that were open

    async def open(
        self, configured: Sequence[BlobsFolder], files: Files | None, data: Path | None, *, keeps_left_out: bool
    ) -> None:
        """Raises Unavailable if a directory is in use by another process, or is new and foreign or unusable."""
        self._token = trio.lowlevel.current_trio_token()
        await trio.to_thread.run_sync(self._read_roster, configured, files, keeps_left_out)
        # Before they are opened, which takes long: a disk that is mounted meanwhile is late, and has not failed.
        found = await trio.to_thread.run_sync(lambda: {path: directory_of(path) for path in self.folders})
        used = self.roster.directories()
        for folder in self.folders.values():
            try:
                self.each.append(self._directory(await trio.to_thread.run_sync(self._open_first, folder.path, data)))
            except (Absent, IndexLost, NoRoom) as error:
                log.error("blobs.absent", folder=str(folder.path), why=str(error))
                event = Event.OPEN_POSTPONED if _is_lack_of_files(error.__cause__) else Event.OPEN_FAILED
                self.absent.report(folder.path, event, own_message_of(error))
        await trio.to_thread.run_sync(_warn_of_system_disk, self.each, self.roster)
        _warn_of_additions(self.each, used)
        present = {directory.folder: directory.id for directory in self.each}
        try:
            await trio.to_thread.run_sync(self.roster.remember, present, list(self.absent))
        except OSError as error:
            raise Unavailable(Message("blobs.roster-unwritable", cause=own_message_of(error))) from error
        left = await trio.to_thread.run_sync(self.roster.folders, configured)
        for path in [path for path in self.absent if all(folder.path != path for folder in left)]:
            self._end_absence(path)
            del self.folders[path]  # it was added at this path, and is configured at another now
        known = self.roster.directories()
        for path, cause in self.absent.causes().items():
            if path in known and found[path] != known[path]:
                self.absent.report(path, Event.DISK_MISSING, cause)
        self.rearrange()

    def _read_roster(self, configured: Sequence[BlobsFolder], files: Files | None, keeps_left_out: bool) -> None:
        self.roster = Roster(files)
        try:
            kept = self.roster.keep_left_out(configured) if keeps_left_out else []
        except OSError as error:
            raise Unavailable(Message("blobs.roster-unwritable", cause=own_message_of(error))) from error
        for path in kept:
            remedy = str(Message("blobs.remove-unlisted", path=path))
            log.warning("a directory with blobs is no longer named, and stays in use", folder=str(path), remedy=remedy)
        self.folders.update({folder.path: folder for folder in self.roster.folders(configured)})
        for folder in configured:
            if self.roster.removed_at(folder.path) is not None:
                log.info("blobs.ignored", folder=str(folder.path), why="this disk was removed or replaced")

    def _open_first(self, path: Path, data: Path | None) -> Opened:
        """Raises Absent if a directory was used before and cannot be used now, Unavailable for a new one."""
        expected = self.roster.id_at(path)
        try:
            expected = self.roster.expected(path, list(self.folders), data)
            if expected is None:
                self.roster.forget(path)
            return self.open_directory(path, expected)
        except (OSError, IndexStuck) as error:
            if expected is None:
                raise Unavailable(Message("blobs.unusable", path=path, cause=own_message_of(error))) from error
            if _is_lack_of_files(error):
                self._expected[path] = expected
            raise Absent(Message("blobs.absent-unusable", cause=own_message_of(error))) from error
        except Unavailable as error:
            if expected is None or isinstance(error, InUse):
                raise
            raise Absent(own_message_of(error)) from error

    def open_directory(self, path: Path, expected: bytes | None) -> Opened:
        """Waits for the disk. Raises Unavailable, OSError."""
        if self.owner is not None and (objection := self.owner.objection(path)):
            raise Unavailable(objection)
        world, disk = self.world, self.disk_of(path)
        files_max = max(limits.volumes_open_min, self.hardware.volumes_open_max // max(1, len(self.folders)))
        needs_marker = devices.spans_namespaces(disk) and self.roster.is_empty() and not is_there(path)
        storage = VolumeStorage(path, world.cluster_id, world.calls, world.space, expected, files_max)
        if needs_marker:
            try:
                drives.mark(path)
            except OSError:
                storage.close()
                raise
        if self.owner is not None:
            self.owner.take(path)
        world.spindles.of(path).classify()
        return storage, disk, self.hardware.local.class_of(path)

    def _directory(self, opened: Opened) -> BlobDirectory:
        storage, disk, disk_class = opened
        return BlobDirectory(storage, self.folders[storage.folder].capacity_bytes, self.world, disk, disk_class)

    def disk_of(self, path: Path) -> str:
        """Name the disk of a directory, or of one that would be created there. Raises OSError."""
        return drives.disk_of_directory(path, self.hardware.local, is_new_node=self.roster.is_empty())

    async def close(self) -> None:
        for directory in self.each:
            await directory.close()

    def enter(self, folder: BlobsFolder, opened: Opened) -> None:
        """Take a directory into service while the others serve."""
        self.folders[folder.path] = folder
        self._end_absence(folder.path)
        directory = self._directory(opened)
        names = devices.merged(each.own_disk for each in (*self.each, directory))
        is_harmless = not directory.index.blobs_count and all(names[d.own_disk] == d.disk for d in self.each)
        self.each, self._entered_at = [*self.each, directory], self.hardware.local.host.monotonic()
        if directory.index.blobs_count:
            self.touches.touch_all(self.newest_touch)  # its rows may lack touches
        if directory.index.has_shards:
            self.shard_touches.touch_all(self.newest_touch)
        if directory.index.volumes:
            self._on_write(None)
        self.rearrange(0 if is_harmless else limits.disk_copies_max)  # it may bring the only copy of a blob
        self._notify()

    async def take_out(self, directory: BlobDirectory, event: Event, cause: Message) -> None:
        """Close a directory. It is absent from then on, in the state to which `event` leads."""
        folder = directory.folder
        directory.monitor.status.report(Event.CLOSED, cause)
        self.returned.discard(folder)
        self._last_usages[folder] = _usage_of(directory)
        self.absent.report(folder, event, cause)
        self.each = [each for each in self.each if each is not directory]
        self.lineup()
        await self.close_one(directory)

    async def close_one(self, directory: BlobDirectory) -> None:
        if not await directory.close():
            self.left_open.append(directory)

    def drop(self, path: Path) -> None:
        """Forget an absent directory."""
        self._end_absence(path)
        del self.folders[path]
        self.rearrange()

    def _end_absence(self, path: Path) -> None:
        self.absent.forget(path)
        self._expected.pop(path, None)
        self._last_usages.pop(path, None)

    def refuse(self, folder: Path, event: Event, error: Exception) -> None:
        """Log and report that an absent directory cannot be opened again."""
        log.error("blobs.absent", folder=str(folder), why=str(error))
        self.absent.report(folder, event, own_message_of(error))

    def lineup(self) -> Lineup:
        """The directories in service now. One may fail in any thread: the listeners hear of it here at the latest."""
        for directory in self._lineup.serving:
            if directory.offline is not None:
                self.rearrange()
                self._notify()
                break
        return self._lineup

    def rearrange(self, lost_count: int = 0) -> None:
        """Call this after the directories, or the number of copies, have changed."""
        before = self._lineup.serving
        self._line_up()
        gone = [directory for directory in before if directory not in self._lineup.serving]
        self.suspect(None, lost_count + sum(not each.is_leaving or each.index.blobs_count > 0 for each in gone))
        if self._lineup.serving != before:
            self._on_shard_loss(None)
        for listener in self.on_changes:
            listener()

    def _line_up(self) -> None:
        names = devices.merged(directory.own_disk for directory in self.each)
        self._classes.update(directory.disk_class for directory in self.each)
        for directory in self.each:
            directory.disk, directory.is_leaving = names[directory.own_disk], self.roster.is_leaving(directory.id)
        serving = tuple(directory for directory in self.each if directory.offline is None)
        sharing = Counter((each.disk, each.device) for each in serving if each.capacity_bytes is None)
        sizes = [
            (each.disk, each.capacity_bytes or each.size_bytes // max(1, sharing[each.disk, each.device]))
            for each in serving
        ]
        sizes = [(disk, 0 if each.is_leaving else size) for each, (disk, size) in zip(serving, sizes, strict=True)]
        copies_count = max(1, min(self.copies_count, disks_count(serving)))
        candidates = zip((directory.id for directory in serving), weights_of(sizes, copies_count), strict=True)
        self._lineup = Lineup(serving, disks_count(serving), copies_count, tuple(candidates))
        if self.uses_tiers and (ssds := tiers.headrooms_of([each for each in serving if not each.is_leaving])):
            ids = [directory.id for directory in serving]
            small, large = (zip(ids, each, strict=True) for each in tiered_weights(sizes, ssds, copies_count))
            tier = frozenset(directory for directory in serving if directory.disk in ssds)
            self._lineup = replace(self._lineup, candidates=tuple(small), ssds=tier, large_candidates=tuple(large))

    def note_request(self, touch: GcEpoch) -> None:
        self.requests_count += 1
        self.newest_touch = max(self.newest_touch, touch)

    def suspect(self, partition: Partition | None, lost_count: int) -> None:
        self.suspicions_count += bool(lost_count)
        for listener in self.on_suspicions:
            listener(partition, lost_count)

    def usage(self) -> DiskUsage:
        self.lineup()
        found = {directory: _usage_of(directory) for directory in self.each}
        lineup = self.lineup()  # asking for its space may take a directory offline
        takers = lineup.takers(lineup.copies_count)
        for directory in found:
            if directory not in takers:
                found[directory] = replace(found[directory], is_writable=False, room_bytes=0)
        serving = [found[directory] for directory in lineup.serving]
        systems = {each.device: each for each in serving}.values()
        return DiskUsage(
            *size_and_free_bytes(systems),
            sum(each.blobs_count for each in serving),
            disks_count([each for each in serving if each.is_writable]) >= lineup.copies_count,
            (*found.values(), *(self._usage_of_absent(*each) for each in self.absent.causes().items())),
            lineup.copies_count,
            self.uses_tiers,
            self._entered_at,
        )

    def _usage_of_absent(self, path: Path, cause: Message) -> DirectoryUsage:
        last = self._last_usages.get(path) or DirectoryUsage(str(path), 0, 0, 0, 0, False)
        known = self.roster.id_at(path)  # which directory belongs there; it may be open at another path
        name = last.id if known is None else DirectoryId(known.hex())
        name = DirectoryId("") if any(directory.name == name for directory in self.each) else name
        is_leaving = path in self.absent.in_state(State.RELEASED)
        return replace(last, id=name, offline="" if is_leaving else str(cause), is_leaving=is_leaving)

    async def reopen_some(self) -> None:
        """Reopen the directories that this may repair."""
        async with self.changing:
            with trio.CancelScope(shield=True):
                for directory in self.each:
                    if self.may_revive(directory):
                        if directory.monitor.status.state is State.INDEX_LOST:
                            self._revived.add(directory.id)
                        self._expected[directory.folder] = directory.id
                        await self.take_out(directory, Event.OPEN_POSTPONED, Message("blobs.reopening"))
                for path in self.absent.in_state(*RETRIED):
                    await self.open_again(path, self._expected[path])

    def may_revive(self, directory: BlobDirectory) -> bool:
        """A broken index is rebuilt once; a second fault has other causes."""
        state = directory.monitor.status.state
        return state is State.INDEX_STUCK or (state is State.INDEX_LOST and directory.id not in self._revived)

    async def open_again(self, path: Path, expected: bytes) -> None:
        """While too many files are open, a later call tries again; any other error is final."""
        try:
            opened = await trio.to_thread.run_sync(self.open_directory, path, expected)
        except (Unavailable, OSError) as error:
            if _is_lack_of_files(error):
                self._expected[path] = expected
                self.absent.report(path, Event.OPEN_POSTPONED, own_message_of(error))
            else:
                self.refuse(path, Event.OPEN_FAILED, error)
            return
        self.returned.update({path}.intersection(self.absent.in_state(*AWAITED)))
        log.warning("blobs.revived", folder=str(path), blobs=opened[0].index.blobs_count)
        self.enter(self.folders[path], opened)

    def _space(self, path: Path) -> Space:
        """The free space at `path`, and what is left of the configured capacity. Called by any thread."""
        found = self.hardware.space(path)
        may_get_mirror = self.uses_tiers and devices.SSD in self._classes and devices.HDD in self._classes
        if (self.mirrors_count > 1 or may_get_mirror) and not found.is_shared:
            found = msgspec.structs.replace(found, is_shared=True)
        if self.hardware.capacity_bytes is None:
            return found
        held_bytes = sum(directory.index.held_bytes for directory in self.each if directory.offline is None)
        return msgspec.structs.replace(found, spare_bytes=self.hardware.capacity_bytes - held_bytes)

    def _on_damage(self, directory: BlobDirectory, key: Key) -> None:
        """Take a directory with many damaged records offline if the others can take its place. Otherwise it stays in
        service, for the sake of its good copies. So does one with shards: only the plan knows how many it can spare."""
        if is_shard(key):
            self._on_shard_loss(digest_in(key))
        else:
            self.damaged_count += 1
            self.suspect(partition_of(digest_in(key)), 1)
            if (place := directory.lookups.row_of(key)) is not None:  # else its index is lost, which is reported too
                for listener in self.on_damages:
                    listener(BlobRef(digest_in(key), place.length))
        if not directory.reads.damages_too_often() or directory.offline is not None or directory.index.has_shards:
            return
        others = [other for other in self.lineup().serving if other is not directory]
        room_bytes = sum(other.room_bytes() for other in others)
        if disks_count(others) >= self.lineup().copies_count and room_bytes > directory.index.held_bytes:
            directory.monitor.report_fault(Message("blobs.much-damage", count=limits.damages_per_minute_max))

    def _on_shard_loss(self, digest: Digest | None) -> None:
        for listener in self.on_shard_losses:
            listener(digest)

    def _on_write(self, digest: Digest | None) -> None:
        for listener in self.on_writes:
            listener(digest)

    def _on_offline(self) -> None:
        """Called by any thread."""
        with contextlib.suppress(trio.RunFinishedError):
            self._token.run_sync_soon(self.lineup)

    def _notify(self) -> None:
        for listener in self.on_losses:
            listener()


def _usage_of(directory: BlobDirectory) -> DirectoryUsage:
    storage = directory.storage
    space = Space(0, 0) if storage.offline is not None else storage.space()
    return DirectoryUsage(
        path=str(storage.folder),
        device=space.device,
        size_bytes=space.size_bytes,
        free_bytes=space.free_bytes,
        blobs_count=0 if storage.offline is not None else storage.index.blobs_count,
        is_writable=storage.offline is None and space.has_room(record_bytes(limits.blob_bytes_max)),
        offline=str(storage.monitor.status.cause or ""),
        damages_count=directory.reads.damages_count,
        unreadable_volumes_count=storage.unreadable_count,
        spare_bytes=space.spare_bytes,
        room_bytes=0 if storage.offline is not None else max(0, space.room_bytes),
        reclaimable_bytes=0 if storage.offline is not None else storage.reclaimable_bytes,
        disk=directory.disk,
        is_leaving=directory.is_leaving and storage.offline is None,
        errors_count=storage.monitor.status.errors_count,
        held_bytes=0 if storage.offline is not None else storage.index.held_bytes,
        id=directory.name,
        shards_count=0 if storage.offline is not None else storage.index.shards.held_count,
        shard_bytes=0 if storage.offline is not None else storage.index.shards.held_bytes,
        mount_point=directory.mount_point,
        disk_class=directory.disk_class,
    )


def _is_lack_of_files(error: BaseException | None) -> bool:
    """True if too many files are open, which is temporary."""
    return isinstance(error, IndexStuck) or (isinstance(error, OSError) and error.errno in SCARCE)


def _warn_of_additions(directories: Sequence[BlobDirectory], used: Mapping[Path, bytes]) -> None:
    """Log the risk of each disk that the start command has added, since no plan has named it.

    `used`: the directories before this start, with their ids.
    """
    present = {each.folder: each.id for each in directories} if used else {}
    for folder, directory_id in present.items():
        if folder not in used and directory_id not in used.values():
            risk = str(Message("blobs.added-without-plan"))
            log.warning("blobs.added_without_plan", folder=str(folder), risk=risk)


def _warn_of_system_disk(directories: Sequence[BlobDirectory], roster: Roster) -> None:
    """Log a new directory on the system disk beside others on disks of their own: it is probably mistyped."""
    new = [directory for directory in directories if roster.path_of(directory.id) is None]
    if not new or len({directory.own_disk for directory in directories}) == 1:
        return
    for folder in (str(directory.folder) for directory in new):
        if devices.mount_of(Path(os.path.realpath(folder))) != Path("/"):
            continue
        remedy = str(Message("blobs.remove-mistyped", path=folder))
        log.warning("a new directory for blobs is on the system disk", folder=folder, remedy=remedy)
