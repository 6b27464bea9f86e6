"""Appends records to the volumes of one blob directory, and keeps its index. All of it blocks.

Invariant: data and header are durable before the index has a row for a blob. At open, records that the index may lack
are read again from the volumes. One thread writes at a time; after a failed sync nothing more is written. The
directory has the format with shards before the first byte of one is written.
"""

import contextlib
import os
import secrets
import threading
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import msgspec
import structlog
from msgspec.structs import replace

from mys3d import limits
from mys3d.blobs import opening, record, volume
from mys3d.blobs.direct import Appender
from mys3d.blobs.file_systems import Holes
from mys3d.blobs.footprint import Footprint
from mys3d.blobs.identity import FORMAT, Identity, allow_shards, claim
from mys3d.blobs.index import Place, Position
from mys3d.blobs.monitor import Monitor
from mys3d.blobs.record import Key, RecordHeader, VolumeHeader
from mys3d.blobs.shelf import Shelf
from mys3d.blobs.space import Space, volume_bytes
from mys3d.blobs.volume import DiskCalls, Volume
from mys3d.errors import Unavailable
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


class VolumeStorage:
    """The open files of a directory. `offline` says why it takes no more writes; its blobs can still be read."""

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
        self.last_room_bytes = 0  # for new blobs, when the last batch was written
        self.calls = calls
        self._space = space
        self.shelf = Shelf(volumes_open_max)
        self.pin_open = self.shelf.pin_open
        self.unpin = self.shelf.unpin
        self.dead: deque[Place] = deque()  # forgotten, and not punched out yet
        self.holes = calls.holes(folder)
        self.can_punch = self.holes is not Holes.USELESS
        self.footprint = Footprint()
        self._appender = Appender(folder, calls)
        self.copied_bytes = 0  # by the running compaction, whose old volumes are still there
        self._writing = threading.Lock()  # the committer and a compaction write in turn
        self._allows_shards = False  # True: its format is known to be that with shards, durably
        self.identity: Identity = claim(folder, cluster_id, expected)
        with contextlib.ExitStack() as undo:
            undo.callback(self._close_files)
            self.monitor = Monitor(folder, self.identity)
            # Volumes with an unreadable header. They are kept for manual recovery; their blobs count as missing.
            self.unreadable_count = opening.open_volumes(folder, self.identity, calls, self.shelf)
            self.index = opening.open_index(folder, self.identity, self.shelf)
            undo.callback(self.index.close)
            found = opening.recover(self.index, self.shelf)
            writable_min = self.index.sizes.writable_min()
            if self.index.position.volume < writable_min and self.has_room_to_flush():
                opening.leave_volumes(folder, self.identity, calls, self.shelf, writable_min)
                opening.recover(self.index, self.shelf)
            if self.index.has_shards and self.identity.format == FORMAT:  # its identity was restored by hand
                self._allow_shards()
            self.recovered_count = found.records_count  # records that had no row in the index
            self.gaps_count = found.gaps_count  # ranges found at open that are not part of a record: see scan.py
            numbers = self.shelf.numbers()
            # The volume being written, pinned. None: the first record creates one.
            self._active = self.shelf.pin(numbers[-1]) if numbers else None
            if self._active is not None:
                self._active.cut()
            for number in numbers:
                self.footprint.add(number, self._taken_at_open(self.shelf[number]))
            self._volume_bytes_max = volume_bytes(space(folder).size_bytes)
            self.index.on_lost = self.monitor.report_index
            undo.pop_all()

    def _allow_shards(self) -> None:
        """Raises OSError."""
        allow_shards(self.folder, self.identity)
        self._allows_shards = True

    def _taken_at_open(self, found: Volume) -> int:
        """Holes of earlier runs are not recorded: where they are free, the file system says how large they are."""
        taken = found.end
        if self.holes is Holes.FREE:
            taken = min(taken, os.stat(found.path).st_blocks * 512)
        return max(taken - record.RECORDS_START, self.index.use_of(found.header.number).held_bytes)

    @property
    def offline(self) -> Message | None:
        return None if self.monitor.status.cause is None else self.monitor.offline

    def report_fault(self, cause: Message) -> None:
        self.monitor.report_fault(cause)

    def pin(self, number: int) -> Volume | None:
        """Return a volume to read from. Its file stays open until `unpin`. None: there is no such volume.

        May wait for the disk. Raises Unavailable if its file cannot be opened now.
        """
        try:
            found = self.shelf.pin(number)
            if found is None:
                self.monitor.check_present()  # the intact blobs of an unmounted disk must not be quarantined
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
        return max(0, self.footprint.of(number) - self.index.use_of(number).held_bytes)

    def has_dead_records(self, number: int) -> bool:
        """True if a volume holds any remains of deleted blobs: a hole leaves the first and last bytes of one."""
        return self.shelf[number].end - record.RECORDS_START > self.index.use_of(number).held_bytes

    @property
    def reclaimable_bytes(self) -> int:
        """The dead bytes of all volumes."""
        return max(0, self.footprint.total_bytes - self.index.held_bytes)

    def has_room_to_flush(self) -> bool:
        """True if a flush fits. After a failed one, RocksDB takes no writes, and no blob could be forgotten."""
        return self._measure().free_bytes >= limits.index_buffer_bytes

    def volume_numbers(self) -> list[int]:
        return self.shelf.numbers()

    def commit(self, blobs: Sequence[NewBlob]) -> None:
        """Write and sync every blob, then index it. If this raises Unavailable, none of them counts as held.

        Called by one thread. A batch that does not fit into the volume continues in the next one.
        """
        self._check_room(blobs, are_new=True)
        with self.writing():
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
        with self.writing():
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
        with self.writing():
            if self._active is None:
                return False
            if self._active.header.number == self.index.position.volume:  # else a full index cut the last seal short
                if not is_worth_it(self._active.header.number):
                    return False
                self._begin_volume()
            self.index.add([], self._position())
            return True

    @contextlib.contextmanager
    def writing(self) -> Iterator[None]:
        """Hold the write lock. After a disk error, cut off the failed batch and raise Unavailable."""
        with self._writing:
            if self.offline is not None:  # the write that had the lock may have failed
                raise Unavailable(self.offline)
            try:
                yield
            except OSError as error:
                failure = self.monitor.report_error(error)
                if self._active is not None:
                    with contextlib.suppress(OSError):  # the next open scans the tail that remains
                        self._active.drop_tail()
                raise failure from error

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

    def forget(self, *keys: Key) -> None:
        """Delete rows; `punch_dead` or compaction frees their space. A crash before that undoes this."""
        self._bury(list(self.index.forget(*keys).values()))

    def _bury(self, dead: Sequence[Place]) -> None:
        """Queue records that no row names any more for `punch_dead`."""
        for place in dead if self.can_punch else ():
            if place.length >= limits.punch_bytes_min and len(self.dead) < limits.punches_waiting_max:
                self.dead.append(place)

    def release_preallocated(self) -> None:
        with self.writing():
            if self._active is not None:
                self._active.drop_tail()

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
            records.append(_encode(blob, offset, size, target))
            rows.append((blob.key, Place(target.header.number, offset, blob.length, 0, blob.touch)))
            offset += size
        written_bytes = offset - target.end
        target.preallocate(written_bytes, self._volume_bytes_max)
        self._appender.append(target, records)
        self.footprint.add(target.header.number, written_bytes)
        self.monitor.check_present(target.path)
        return rows

    def _position(self) -> Position:
        assert self._active is not None, "there is a position only after an append"
        return Position(self._active.header.number, self._active.end)

    def _with_room(self, size: int) -> Volume:
        if self._active is not None and self._active.end + size <= self._volume_bytes_max:
            return self._active
        return self._begin_volume()

    def _begin_volume(self) -> Volume:
        self.monitor.check_present()  # the directory may be a mount point, and empty by now
        if self._active is not None:
            self._active.cut()  # a sealed volume ends where its records end
            if self.has_room_to_flush():
                self.index.flush()  # so that a restart scans at most one volume
        number = volume.next_number(self.folder)
        header = VolumeHeader(number, self.identity.cluster_id, self.identity.directory_id, secrets.token_bytes(32))
        made = volume.create(self.folder, header, record.RECORDS_START, self.calls)
        made.pins_count = 1  # until the next volume begins
        self.shelf.add(made)
        sealed, self._active = self._active, made
        if sealed is not None:
            self.unpin(sealed)
        return made

    def _close_files(self) -> None:
        self.shelf.close()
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


def _encode(blob: NewBlob, offset: int, size: int, target: Volume) -> list[Buffer]:
    """Return the buffers of one record: small ones joined, because a buffer costs more than copying 64 KiB."""
    pieces = piece_digests(blob.data, blob.length) if blob.pieces is None else blob.pieces
    header = record.encode_header(
        RecordHeader(blob.digest, blob.length, blob.flags, offset, target.end, pieces), target.header.record_key
    )
    padding = bytes(size - len(header) - blob.length)
    buffers: list[Buffer] = [header, *blob.data, padding]
    return [b"".join(buffers)] if blob.length <= limits.sub_digest_bytes else buffers
