"""One data directory: its volumes, its index, and the order in which both are written.

Invariant: data and header are durable before the index has a row for a blob. At open, records that the index may lack
are read again from the volumes. One thread writes at a time; after a failed sync nothing more is written. To forget a
blob, its row is deleted first; its data is punched out only after the index is flushed. Removing a volume without live
records needs no free space. The directory has the format with shards before the first byte of one is written.
"""

import contextlib
import errno
import os
import secrets
import threading
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import msgspec
import structlog

from mys3d import limits
from mys3d.blobs import opening, record, volume
from mys3d.blobs.direct import Appender
from mys3d.blobs.file_systems import Holes
from mys3d.blobs.footprint import Footprint
from mys3d.blobs.identity import FILE, FORMAT, Identity, allow_shards, claim
from mys3d.blobs.index import IndexLost, IndexStuck, NoRoom, Place, Position
from mys3d.blobs.record import Key, RecordHeader, VolumeHeader
from mys3d.blobs.scan import all_keys
from mys3d.blobs.shelf import Shelf
from mys3d.blobs.space import Space, volume_bytes
from mys3d.blobs.volume import UNSUPPORTED, DiskCalls, Volume
from mys3d.disks.states import Event
from mys3d.disks.status import Status
from mys3d.errors import Unavailable, message_of
from mys3d.filesystem.durable import exists, sync_folder
from mys3d.messages import Message
from mys3d.model.digest import Digest, piece_digests
from mys3d.ports import Buffer

log = structlog.get_logger("mys3d.blobs")


class NewBlob(msgspec.Struct, frozen=True):
    """A blob, or one shard of it, to write. `data` must never change: it is written even if its put was cancelled."""

    digest: Digest
    data: Sequence[Buffer]
    length: int
    touch: int
    flags: int = record.BLOB  # of its record
    pieces: tuple[bytes, ...] | None = None  # the digests of its 64 KiB pieces; None: they are computed

    @property
    def key(self) -> Key:
        return self.digest if self.flags == record.BLOB else record.shard_key(self.digest, self.flags - record.SHARD)


class Directory:
    """An open directory. `offline` says why it takes no more writes; its blobs can still be read."""

    def __init__(
        self,
        folder: Path,
        cluster_id: bytes,
        calls: DiskCalls,
        space: Callable[[Path], Space],
        expected: bytes | None = None,
        volumes_open_max: int = limits.volumes_open_max,
    ) -> None:
        """Open or create, and recover. Reads all volumes written since the last index flush.

        `expected` is the directory's id if it was used here before. Raises Unavailable, OSError.
        """
        if expected is None:
            _create(folder)
        self.folder = folder
        self.status = Status()
        self.status.subscribe(self._log_failure)
        self.last_room_bytes = 0  # for new blobs, when the last batch was written
        self._calls = calls
        self._space = space
        self._volumes = Shelf(volumes_open_max)
        self.pin_open = self._volumes.pin_open
        self.unpin = self._volumes.unpin
        self._dead: deque[Place] = deque()  # forgotten, and not punched out yet
        self._holes = calls.holes(folder)
        self._can_punch = self._holes is not Holes.USELESS
        self._footprint = Footprint()
        self._appender = Appender(folder, calls)
        self.copied_bytes = 0  # by the running compaction, whose old volumes are still there
        self._writing = threading.Lock()  # the committer and a compaction write in turn
        self._allows_shards = False  # True: its format is known to be that with shards, durably
        self.identity: Identity = claim(folder, cluster_id, expected)
        with contextlib.ExitStack() as undo:
            undo.callback(self._close_files)
            self._identity_path = folder / FILE
            self._device = os.stat(self._identity_path).st_dev
            # Volumes with an unreadable header. They are kept for manual recovery; their blobs count as missing.
            self.unreadable_count = opening.open_volumes(folder, self.identity, calls, self._volumes)
            self.index = opening.open_index(folder, self.identity, self._volumes)
            undo.callback(self.index.close)
            found = opening.recover(self.index, self._volumes)
            if self.index.has_shards and self.identity.format == FORMAT:  # its identity was restored by hand
                self._allow_shards()
            self.recovered_count = found.records_count  # records that had no row in the index
            self.gaps_count = found.gaps_count  # ranges found at open that are not part of a record: see scan.py
            numbers = self._volumes.numbers()
            # The volume being written, pinned. None: the first record creates one.
            self._active = self._volumes.pin(numbers[-1]) if numbers else None
            if self._active is not None:
                self._active.cut()
            for number in numbers:
                self._footprint.add(number, self._taken_at_open(self._volumes[number]))
            self._volume_bytes_max = volume_bytes(space(folder).size_bytes)
            undo.pop_all()

    def _allow_shards(self) -> None:
        """Raises OSError."""
        allow_shards(self.folder, self.identity)
        self._allows_shards = True

    def _taken_at_open(self, found: Volume) -> int:
        """Holes of earlier runs are not recorded: where they are free, the file system says how large they are."""
        taken = found.end
        if self._holes is Holes.FREE:
            taken = min(taken, os.stat(found.path).st_blocks * 512)
        return max(taken - record.RECORDS_START, self.index.use_of(found.header.number).held_bytes)

    def pin(self, number: int) -> Volume | None:
        """Return a volume to read from. Its file stays open until `unpin`. None: there is no such volume.

        May wait for the disk. Raises Unavailable if its file cannot be opened now.
        """
        try:
            found = self._volumes.pin(number)
            if found is None:
                self._check_present()  # the intact blobs of an unmounted disk must not be quarantined
            return found
        except OSError as error:
            if error.errno not in volume.SCARCE:
                self.report_fault(Message("blobs.opening-failed", number=number, error=str(error)))
            raise Unavailable(
                Message("blobs.volume-unopened", number=number, path=self.folder, error=str(error))
            ) from error

    def sealed_numbers(self) -> list[int]:
        """The full volumes: they take no more writes, and a restart does not scan them."""
        last = self.index.position.volume
        return [number for number in self.volume_numbers() if number < last]

    def dead_bytes(self, number: int) -> int:
        """The disk space that a volume takes beyond its live records."""
        return max(0, self._footprint.of(number) - self.index.use_of(number).held_bytes)

    def has_dead_records(self, number: int) -> bool:
        """True if a volume holds any remains of deleted blobs: a hole leaves the first and last bytes of one."""
        return self._volumes[number].end - record.RECORDS_START > self.index.use_of(number).held_bytes

    @property
    def reclaimable_bytes(self) -> int:
        """The dead bytes of all volumes."""
        return max(0, self._footprint.total_bytes - self.index.held_bytes)

    def remove_volumes(self, numbers: Sequence[int]) -> None:
        """Remove sealed volumes that no row names. Reads under way can finish. Raises Unavailable.

        Without room for a flush the files go first. If a crash follows, the index on the disk names a volume that is
        gone, and is rebuilt: every live record was synced in another volume before.
        """
        assert set(numbers) <= set(self.sealed_numbers()), f"one of the volumes {numbers} is still written"
        self._require_service()
        self._check_unused(numbers)
        is_flushed = self._flush_if_room()
        try:
            for number in numbers:
                self._unlink(self._volumes[number])
                self._volumes.retire(number)
                self._footprint.drop(number)
            sync_folder(self.folder)
        except OSError as error:  # a power cut may bring a file back: no row names it then
            if error.errno not in (*volume.SCARCE, *volume.FULL):
                self.report_fault(Message("blobs.removing-failed", error=str(error)))
            raise Unavailable(Message("blobs.volume-stays", path=self.folder, cause=message_of(error))) from error
        finally:
            self._volumes.close_retired()
        with contextlib.suppress(NoRoom):  # the row of a volume that is gone does no harm
            self.index.drop_volumes(numbers)  # not sooner: a file without its row makes the next open rebuild the index
        if not is_flushed:
            self._flush_if_room()

    def _require_service(self) -> None:
        """Files are removed and opened by their paths, which may lead to another directory by now."""
        if not self.is_present():
            raise Unavailable(self.offline)

    def _check_unused(self, numbers: Sequence[int]) -> None:
        """A large index is asked only for the records of a few volumes, unless some of their headers are unreadable."""
        if self.index.blobs_count + self.index.shards.held_count > limits.index_scan_rows_max * len(numbers):
            with contextlib.suppress(record.Malformed, OSError):
                for number in numbers:
                    with self._volumes.pinned(number) as found:
                        self.index.check_unused([number], all_keys(found))
                return
        self.index.check_unused(numbers)

    def _flush_if_room(self) -> bool:
        """Flush the index. False: the disk has no room for it."""
        if not self._has_room_to_flush():
            return False
        try:
            self.index.flush()
        except NoRoom:
            return False
        return True

    def keep_quarantined(self, place: Place) -> None:
        """Make the quarantine of a record that matches its own digests outlast a crash, and the loss of the index.

        Its data is punched out, which counts as free when its row goes. Not at the same time as `remove_volumes`.
        Raises Unavailable. LIMIT: without room for the flush, or without holes, only the other step is taken.
        """
        self._flush_if_room()
        if (target := self.pin(place.volume)) is None:
            return
        try:
            with self._alone():  # a sync beside that of a batch could take its error away
                if place.offset < target.end:
                    self._punch_durably(target, place)
        finally:
            self.unpin(target)

    def _punch_durably(self, target: Volume, place: Place) -> None:
        try:
            target.punch(place.offset, place.length)
        except OSError as error:
            if error.errno not in (*UNSUPPORTED, *volume.FULL):
                raise
            log.info("blobs.cannot_punch", folder=str(self.folder), why=str(error))
        else:
            self._calls.sync(target.fd)

    def _has_room_to_flush(self) -> bool:
        """After a failed flush RocksDB takes no writes until there is room, so no further blob could be forgotten."""
        return self._measure().free_bytes >= limits.index_buffer_bytes

    def _unlink(self, dead: Volume) -> None:
        """Raises OSError. A copy-on-write file system may lack the room to delete a file, and still shorten it."""
        try:
            self._calls.unlink(dead.path)
        except FileNotFoundError:
            return
        except OSError as error:
            if error.errno not in volume.FULL:
                raise
            with self._volumes.pinned(dead.header.number):
                dead.end = record.RECORDS_START
                dead.drop_tail()
            self._footprint.drop(dead.header.number)
            self._calls.unlink(dead.path)

    def volume_numbers(self) -> list[int]:
        return self._volumes.numbers()

    def commit(self, blobs: Sequence[NewBlob]) -> None:
        """Write and sync every blob, then index it. If this raises Unavailable, none of them counts as held.

        Called by one thread. A batch that does not fit into the volume continues in the next one.
        """
        self._check_room(blobs, are_new=True)
        with self._alone():
            rest = list(blobs)
            while rest:
                rows = self._append(rest)
                self._bury(self.index.add(rows, self._position()))
                rest = rest[len(rows) :]

    def move(self, moves: Sequence[tuple[NewBlob, Place]]) -> None:
        """Append and sync copies of blobs, then change their rows to the copies. Each blob comes with its old place.

        The row of a blob that was forgotten or rewritten meanwhile stays unchanged. Raises Unavailable.
        """
        self._check_room([blob for blob, _ in moves], are_new=False)
        with self._alone():
            # A scan takes the last record of a key, so a wrong shard must not be copied behind its replacement.
            present = self.index.records_of([blob.key for blob, _ in moves])
            rest = [(blob, old) for blob, old in moves if present[blob.key] == old]
            while rest:
                rows = self._append([blob for blob, _ in rest])
                swaps = [(key, old, new) for (key, new), (_, old) in zip(rows, rest, strict=False)]
                self.index.swap(swaps, self._position())
                self.copied_bytes += sum(record.record_bytes(place.length) for _, place in rows)
                rest = rest[len(rows) :]

    def seal(self, is_worth_it: Callable[[int], bool]) -> bool:
        """Begin the next volume early if `is_worth_it(number)` is true for the current one.

        Once the index has the new position, the old volume counts as sealed. Raises Unavailable.
        """
        if self.offline is not None:
            raise Unavailable(self.offline)
        with self._alone():
            if self._active is None:
                return False
            if self._active.header.number == self.index.position.volume:  # else a full index cut the last seal short
                if not is_worth_it(self._active.header.number):
                    return False
                self._begin_volume()
            self.index.add([], self._position())
            return True

    @contextlib.contextmanager
    def _alone(self) -> Iterator[None]:
        """Hold the write lock. After a disk error, cut off the failed batch and raise Unavailable."""
        with self._writing:
            if self.offline is not None:  # the write that had the lock may have failed
                raise Unavailable(self.offline)
            try:
                yield
            except OSError as error:
                failure = self.failed(error)
                if self._active is not None:
                    with contextlib.suppress(OSError):  # the next open scans the tail that remains
                        self._active.drop_tail()
                raise failure from error
            except IndexLost as error:
                self.report_index(error)
                raise

    def _check_room(self, blobs: Sequence[NewBlob], *, are_new: bool) -> None:
        if self.offline is not None:
            raise Unavailable(self.offline)
        total = sum(record.record_bytes(blob.length) for blob in blobs)
        space = self.space()
        self.last_room_bytes = space.room_bytes - total
        if (space.disk_room_bytes if are_new else space.compaction_room_bytes) < total:
            raise Unavailable(Message("blobs.full", path=self.folder))
        if are_new and space.room_bytes < total:
            raise Unavailable(Message("blobs.at-capacity", path=self.folder))

    def forget(self, key: Key) -> None:
        """Delete the row of a blob; `punch_dead` or compaction frees its space. A crash before that undoes this."""
        place = self.index.forget(key)
        self._bury([] if place is None else [place])

    def _bury(self, dead: Sequence[Place]) -> None:
        """Queue records that no row names any more for `punch_dead`."""
        for place in dead if self._can_punch else ():
            if place.length >= limits.punch_bytes_min and len(self._dead) < limits.punches_waiting_max:
                self._dead.append(place)

    def has_space_to_free(self) -> bool:
        """False if `punch_dead` would do nothing."""
        return bool(self._dead) or self._volumes.has_retired()

    def punch_dead(self) -> int:
        """Punch out the data of forgotten blobs and return their number. Waits for the disk: runs in a thread.

        Not at the same time as itself or `remove_volumes`. Raises Unavailable: the rest waits for a later call.
        """
        self._volumes.close_retired()
        count = len(self._dead)  # those whose rows were deleted before the flush
        if count == 0 or not self.is_present():
            return 0
        if not self._has_room_to_flush():
            self._release_preallocated()
        if not self._has_room_to_flush():
            return 0
        self.index.flush()
        try:
            for _ in range(count):
                self._punch(self._dead[0])
                self._dead.popleft()
        except OSError as error:
            if error.errno in volume.FULL:  # a hole splits an extent, which may need a block
                raise Unavailable(Message("blobs.too-full-to-free", path=self.folder, error=str(error))) from error
            self.report_fault(Message("blobs.punching-failed", error=str(error)))
        return count

    def _release_preallocated(self) -> None:
        with self._alone():
            if self._active is not None:
                self._active.drop_tail()

    def _punch(self, place: Place) -> None:
        target = self.pin(place.volume)
        if target is None:
            return
        try:
            if self._can_punch and place.offset < target.end:
                freed_bytes = target.punch(place.offset, place.length)
                if self._holes is Holes.FREE:
                    self._footprint.add(place.volume, -freed_bytes)
        except OSError as error:
            if error.errno not in UNSUPPORTED:
                raise
            self._can_punch = False
            log.info("blobs.cannot_punch", folder=str(self.folder), why=str(error))
        finally:
            self.unpin(target)

    def space(self) -> Space:
        """The free space, including what is preallocated in the current volume."""
        found, current = self._measure(), self._active
        if not found.size_bytes:
            return found
        try:
            set_aside_bytes = 0 if current is None else current.set_aside_bytes()
        except OSError as error:  # XFS that was shut down still reports its free space, but not the size of a file
            self.report_fault(Message("blobs.size-unreadable", error=str(error)))
            return Space(0, 0)
        return replace(found, free_bytes=found.free_bytes + set_aside_bytes, copied_bytes=self.copied_bytes)

    def _measure(self) -> Space:
        try:
            return self._space(self.folder)
        except OSError as error:
            self.report_fault(Message("blobs.space-unreadable", error=str(error)))
            return Space(0, 0)

    def probe(self, reads: bool = False) -> None:
        """Go offline if the directory is gone, or its file system was shut down or made read-only.

        Opening a file that is open already needs no access to the disk, so an idle one sleeps on, unless it `reads`.
        """
        try:
            self._check_present()
            os.close(os.open(self._identity_path, os.O_RDWR | os.O_CLOEXEC))
            if reads:
                if hasattr(os, "posix_fadvise"):
                    os.posix_fadvise(self.identity.lock_fd, 0, 0, os.POSIX_FADV_DONTNEED)
                os.pread(self.identity.lock_fd, 1, 0)
        except OSError as error:
            if error.errno not in (*volume.SCARCE, *volume.FULL, errno.EACCES, errno.EPERM):  # these prove nothing
                self.report_fault(message_of(error))

    def is_present(self) -> bool:
        """False, and offline, if the directory was deleted or unmounted: its open files would still work."""
        try:
            self._check_present()
        except OSError as error:
            self.report_fault(message_of(error))
        return self.offline is None

    def _check_present(self, *others: Path) -> None:
        found = os.stat(self._identity_path)
        if (found.st_dev, found.st_ino) != (self._device, os.fstat(self.identity.lock_fd).st_ino):
            raise OSError(errno.ESTALE, f"another directory is at {self.folder} now")
        for path in others:
            os.stat(path)

    @property
    def offline(self) -> Message | None:
        """Why it takes no more writes, with its path. None: it is in service."""
        cause = self.status.cause
        return None if cause is None else Message("blobs.offline", path=self.folder, cause=cause)

    def report_fault(self, cause: Message) -> None:
        self.status.report(Event.FAULT, cause)

    def report_index(self, error: IndexLost) -> None:
        """Report an index that cannot be used until this directory is reopened."""
        event = Event.INDEX_STUCK if isinstance(error, IndexStuck) else Event.INDEX_LOST
        self.status.report(event, Message("blobs.reopens-soon", cause=message_of(error)))

    def _log_failure(self, event: Event) -> None:
        if event is not Event.CLOSED:
            log.error("blobs.offline", folder=str(self.folder), why=str(self.status.cause))

    def close(self) -> None:
        """Close everything. Preallocated space is released, so that the next open has no tail to search."""
        if self._active is not None and self.offline is None:
            with contextlib.suppress(OSError):  # the next open cuts the tail anyway
                self._active.drop_tail()
        self.index.close()
        self._close_files()

    def _append(self, blobs: Sequence[NewBlob]) -> list[tuple[Key, Place]]:
        """Append and sync the first of `blobs`, as many as fit into the current volume. Return their places."""
        target = self._with_room(record.record_bytes(blobs[0].length))
        room = self._volume_bytes_max - target.end
        offset = target.end
        records: list[list[Buffer]] = []
        rows: list[tuple[Key, Place]] = []
        for blob in blobs:
            size = record.record_bytes(blob.length)
            if offset + size - target.end > room:
                break
            if blob.flags != record.BLOB and not self._allows_shards:
                self._allow_shards()
            records.append(_encode(blob, offset, target))
            rows.append((blob.key, Place(target.header.number, offset, blob.length, 0, blob.touch)))
            offset += size
        written_bytes = offset - target.end
        target.preallocate(written_bytes, self._volume_bytes_max)
        self._appender.append(target, records)
        self._footprint.add(target.header.number, written_bytes)
        self._check_present(target.path)
        return rows

    def _position(self) -> Position:
        assert self._active is not None, "there is a position only after an append"
        return Position(self._active.header.number, self._active.end)

    def _with_room(self, size: int) -> Volume:
        if self._active is not None and self._active.end + size <= self._volume_bytes_max:
            return self._active
        return self._begin_volume()

    def _begin_volume(self) -> Volume:
        self._check_present()  # the directory may be a mount point, and empty by now
        if self._active is not None:
            self._active.cut()  # a sealed volume ends where its records end
            if self._has_room_to_flush():
                self.index.flush()  # so that a restart scans at most one volume
        number = volume.next_number(self.folder)
        header = VolumeHeader(number, self.identity.cluster_id, self.identity.directory_id, secrets.token_bytes(32))
        made = volume.create(self.folder, header, record.RECORDS_START, self._calls)
        made.pins_count = 1  # until the next volume begins
        self._volumes.add(made)
        sealed, self._active = self._active, made
        if sealed is not None:
            self.unpin(sealed)
        return made

    def failed(self, error: OSError) -> Unavailable:
        """Go offline if the disk is at fault, and return the error to raise.

        A full disk and too many open files are temporary. After any other error the disk is not trusted, and no sync is
        tried again.
        """
        if error.errno not in (*volume.FULL, *volume.SCARCE):
            self.status.report(Event.IO_ERROR, message_of(error))
        what = "blobs.too-many-files" if error.errno in volume.SCARCE else "blobs.no-space"
        return Unavailable(self.offline or Message(what, path=self.folder, error=str(error)))

    def _close_files(self) -> None:
        self._volumes.close()
        self.identity.release()


def _create(folder: Path) -> None:
    """Create a directory and those around it, durably. Raises OSError."""
    new = [place for place in (folder, *folder.parents) if not exists(place)]
    folder.mkdir(parents=True, exist_ok=True, mode=0o700)
    for place in new:
        sync_folder(place.parent)
    if not new and folder.stat().st_dev == folder.parent.stat().st_dev:  # an existing directory may lack an fsync
        with contextlib.suppress(PermissionError):  # the parent belongs to another account
            sync_folder(folder.parent)


def _encode(blob: NewBlob, offset: int, target: Volume) -> list[Buffer]:
    """Return the buffers of one record: small ones joined, because a buffer costs more than copying 64 KiB."""
    pieces = piece_digests(blob.data, blob.length) if blob.pieces is None else blob.pieces
    header = record.encode_header(
        RecordHeader(blob.digest, blob.length, blob.flags, offset, target.end, pieces), target.header.record_key
    )
    padding = bytes(record.record_bytes(blob.length) - len(header) - blob.length)
    buffers: list[Buffer] = [header, *blob.data, padding]
    return [b"".join(buffers)] if blob.length <= limits.sub_digest_bytes else buffers
