"""Where each blob and shard is stored: key -> volume, offset, length.

Law: a row is written only after its record is durable, and can be rebuilt from the volumes. There is no write-ahead
log: after a crash the rows after the last complete position are read from the volumes again.
"""

import contextlib
import struct
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import islice, starmap
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from rocksdict import BlockBasedOptions, Cache, Options, Rdict, ReadOptions, WriteBatch, WriteOptions

from mys3d import limits
from mys3d.blobs.key_filter import KeyFilter
from mys3d.blobs.record import RECORDS_START, Key, is_shard, record_bytes
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import exists
from mys3d.filesystem.own_files import ROCKSDB_FILES, remove_own
from mys3d.filesystem.rocksdb_errors import Cause, cause_of
from mys3d.filesystem.rocksdb_rows import rows_while
from mys3d.messages import Message
from mys3d.model.digest import DIGEST_BYTES
from mys3d.runtime.caches import index_cache_bytes

FORMAT: Final = 2
QUARANTINED: Final = 1  # flag of a row: the record is damaged, so the blob is not held; a later put rewrites it
BLOB: Final = b"b"  # rows of blobs: this, then the digest, so that a partition is one stretch of keys
SHARD: Final = b"c"  # rows of shards: this, the digest and the number
AFTER_RECORDS: Final = b"d"  # the first key after both kinds
_SHARDS: Final = b"t"  # the totals of shards; absent if there never was one
STATE: Final = b"s"  # the one row about the index itself
_VOLUME: Final = b"v"  # one row for each volume that was indexed, until its file is removed
_END: Final = b"w"  # where a sealed volume ends; 0.13 wrote none
_SCANNED: Final = b"x"  # the size of a volume that was sealed already when its records were indexed
_NEXT: Final = b"y"  # the lowest number of a volume that may be written; absent if none was ever missing or too short
PLACE: Final = struct.Struct("<IQIBQ")  # volume, offset, length, flags, touch
FLAGS_AT: Final = struct.calcsize("<IQI")
POSITION: Final = struct.Struct("<I16sIQQ")  # format, directory, volume, offset, blobs count
_TOTALS: Final = struct.Struct("<QQQ")  # as `ShardTotals`
_USE: Final = struct.Struct("<QQ")  # bytes of held records, quarantined records


class IndexLost(Unavailable):
    """The index cannot be used; the next open rebuilds it from the volumes."""


class IndexStuck(IndexLost):
    """RocksDB found too many open files, and takes no rows until it is reopened. No rebuild is needed."""


class NoRoom(Unavailable):
    """The disk is full. Nothing was written; reads work. RocksDB continues by itself once there is space."""


class Place(NamedTuple):
    """Where a record is. A tuple, because every read creates one."""

    volume: int
    offset: int
    length: int
    flags: int
    touch: int


class Use(NamedTuple):
    """What the rows use of one volume. All other bytes of it are dead."""

    held_bytes: int
    quarantined_count: int


_UNUSED: Final = Use(0, 0)


class ShardTotals(NamedTuple):
    """The rows of shards in one index."""

    held_count: int = 0
    held_bytes: int = 0  # of their records; part of `Index.held_bytes`
    quarantined_count: int = 0


class Position(msgspec.Struct, frozen=True):
    """Every record below `offset` of `volume`, and every record of earlier volumes, has its row."""

    volume: int
    offset: int


class Index:
    """The open index of one data directory. Rows are written under a lock, by any thread."""

    def __init__(self, path: Path, directory_id: bytes) -> None:
        """Open or create the index at `path`. Raises IndexLost if it is unreadable or belongs to other volumes."""
        self.on_lost: Callable[[IndexLost], None] = _ignore  # called by any thread, before the error is raised
        self._path = path
        self._directory_id = directory_id
        self._lock = threading.Lock()
        self._rows = _open(path)
        self._get = self._rows.get
        self._unlogged = WriteOptions()
        self._unlogged.disable_wal = True  # type: ignore[method-assign, assignment]  # the stub declares a method
        self.sizes = SealedSizes(path, self._rows, self._unlogged)
        self._uncached = ReadOptions()  # for scans, which would push the blocks of lookups out of the cache
        self._uncached.fill_cache(False)  # type: ignore[call-arg]  # the stub lacks the argument
        self._filter: KeyFilter | None = None  # of the rows of whole copies
        self._unmarked: dict[Key, Place] = {}  # damaged records for whose mark the disk had no room
        self.position = Position(0, 0)
        self.blobs_count = 0  # whole copies that are held
        self.shards = ShardTotals()
        with contextlib.ExitStack() as undo:
            undo.callback(self._rows.close)
            self._load_state()
            rows = self.scan(_VOLUME, _END)
            self._uses = {int.from_bytes(key[1:], "big"): Use._make(_USE.unpack(row)) for key, row in rows}
            self.held_bytes = sum(use.held_bytes for use in self._uses.values())
            undo.pop_all()

    @property
    def volumes(self) -> set[int]:
        """The volumes that rows of blobs name."""
        with self._lock:
            return {number for number, use in self._uses.items() if use != _UNUSED}

    def covers(self, volume: int) -> bool:
        """False for a volume that was missing or unreadable when the position passed it."""
        return volume >= self.position.volume or volume in self._uses

    @property
    def has_shards(self) -> bool:
        """True if a shard has a row, held or quarantined."""
        return any(self.shards)

    def use_of(self, volume: int) -> Use:
        return self._uses.get(volume, _UNUSED)

    def find(self, key: Key) -> Place | None:
        """Return the place of a held blob. None: it is not held, or quarantined."""
        place = self._row(key)
        return None if place is None or place.flags & QUARANTINED else place

    def is_held(self, key: Key, place: Place) -> bool:
        """False for a record that was found damaged, even if that could not be marked."""
        return not place.flags & QUARANTINED and self._unmarked.get(key) != place

    def record_of(self, key: Key) -> Place | None:
        """Return the place of a blob's record, held or quarantined."""
        return self._row(key)

    def records_of(self, keys: Sequence[Key]) -> dict[Key, Place | None]:
        """As `record_of`, with one call of RocksDB for all. rocksdict releases the GIL in no other kind of read."""
        asked = keys if self._filter is None else [key for key in keys if not self._is_denied(key)]
        with translated(self._path, self.on_lost):
            rows: list[bytes | None] = self._get([_row_key(each) for each in asked]) if asked else []  # type: ignore[assignment] # one for each key
        places = [None if row is None else Place._make(PLACE.unpack(row)) for row in rows]
        found = dict(zip(asked, places, strict=True))
        return found if asked is keys else {key: found.get(key) for key in keys}

    def needs_disk(self, key: Key) -> bool:
        """True if a lookup would read a file. Finding that out reads none."""
        row_key = _row_key(key)
        # rocksdict 0.3.29 leaks 32 bytes whenever it is asked to fetch the value of a key that cannot exist.
        if self._is_denied(key) or not self._rows.key_may_exist(row_key):
            return False
        return self._rows.key_may_exist(row_key, True) == (True, None)

    @property
    def has_filter(self) -> bool:
        """True if looking up a copy that is not here reads nothing from the disk."""
        return (found := self._filter) is not None and found.is_complete

    def fill_filter(self, start: bytes | None) -> bytes | None:
        """Add some rows to the filter, and return where to continue. None: begin a new filter, or it is finished."""
        with self._lock:  # a write either adds its rows to the new filter, or is seen by the scan
            found = self._filter = KeyFilter() if start is None else self._filter
        if found is None:
            return None
        keys = [key for key, _ in islice(self.scan(start or BLOB, SHARD), limits.index_filter_step_rows)]
        for key in keys:
            found.add(key[1:])
        found.is_complete = len(keys) < limits.index_filter_step_rows
        return None if found.is_complete else keys[-1] + b"\x00"

    def drop_filter(self) -> None:
        self._filter = None

    def add(self, blobs: Sequence[tuple[Key, Place]], position: Position) -> list[Place]:
        """Write the rows of durable records. Return the places of older records of the same keys."""
        with self._lock:
            before = self.records_of([key for key, _ in blobs])
            change = _Change(before.__getitem__, self._uses, self.blobs_count, self.shards)
            for key, place in blobs:
                old = before[key]  # a write with a later epoch may count on this blob
                change.put(key, place if old is None or old.touch <= place.touch else place._replace(touch=old.touch))
            self._write(change, position)
            return [place for place in before.values() if place is not None]

    def swap(self, moves: Sequence[tuple[Key, Place, Place]], position: Position) -> None:
        """Change each row from its first place to its second. A row that no longer names the first stays unchanged."""
        with self._lock:
            change = self._change()
            for key, old, new in moves:
                if change.row(key) == old:
                    change.put(key, new)
            self._write(change, position)

    def check_unused(self, volumes: Sequence[int], keys: Iterable[Key] | None = None) -> None:
        """Make sure that no blob is in these volumes before they are removed. Raises IndexLost if a row names one.

        `keys` are those of all their records. Without them, the whole index is scanned.
        """
        assert self.volumes.isdisjoint(volumes), f"one of the volumes {volumes} is in use"
        if keys is None:
            numbers = {volume.to_bytes(4, "little") for volume in volumes}
            is_used = any(row[:4] in numbers for _, row in self.scan(BLOB, AFTER_RECORDS))
        else:
            is_used = any(place is not None and place.volume in volumes for place in map(self._row, keys))
        if is_used:
            error = Exception(f"rows name one of the volumes {volumes}, which count as empty")
            raise _fault(self._path, error, self.on_lost)

    def drop_volumes(self, volumes: Sequence[int]) -> None:
        """Delete the rows of volumes that no blob is in."""
        with self._lock:
            batch = WriteBatch(raw_mode=True)
            for volume in volumes:
                for kind in (_VOLUME, _END, _SCANNED):
                    batch.delete(kind + volume.to_bytes(4, "big"))
            with translated(self._path, self.on_lost):
                self._rows.write(batch, self._unlogged)
            for volume in volumes:
                self._uses.pop(volume, None)

    def quarantine(self, key: Key, place: Place) -> bool:
        """Mark the damaged record at `place`. False: the blob was rewritten meanwhile, or is already marked.

        Raises NoRoom. The record fails `is_held` then, but `find` still has it, so that the next read tries again.
        """
        with self._lock:
            if self.find(key) != place:
                return False
            change = self._change()
            change.put(key, place._replace(flags=place.flags | QUARANTINED))
            try:
                self._write(change, self.position)
            except NoRoom:
                self._unmarked[key] = place  # LIMIT: only the latest ones; the next read finds the others again
                if len(self._unmarked) > limits.scrub_open_max:
                    del self._unmarked[next(iter(self._unmarked))]
                raise
            return True

    def forget(self, *keys: Key) -> dict[Key, Place]:
        """Delete rows, held or quarantined, and return their places. A crash before `flush` undoes this."""
        with self._lock:
            places = {key: place for key in keys if (place := self._row(key)) is not None}
            change = _Change(places.get, self._uses, self.blobs_count, self.shards)
            for key in places:
                change.put(key, None)
            if places:
                self._write(change, self.position)
            return places

    def flush(self) -> None:
        """Write the rows in memory to disk, so that a crash loses none of them."""
        with translated(self._path, self.on_lost):
            self._rows.flush()

    def close(self) -> None:
        """Flush and close. Rows that cannot be flushed are read again from the volumes."""
        self.on_lost = _ignore
        try:
            with contextlib.suppress(IndexLost, NoRoom):
                self.flush()
        finally:
            with contextlib.suppress(IndexLost, NoRoom), translated(self._path, self.on_lost):
                self._rows.close()

    def _is_denied(self, key: Key) -> bool:
        return (found := self._filter) is not None and not is_shard(key) and found.denies(key)

    def _row(self, key: Key) -> Place | None:
        if self._filter is not None and self._is_denied(key):
            return None
        try:
            row = self._get(_row_key(key))
        except Exception as error:  # see _is_of_rocksdb
            if not _is_of_rocksdb(error):
                raise
            raise _fault(self._path, error, self.on_lost) from error
        return None if row is None else Place._make(PLACE.unpack(row))

    def _change(self) -> "_Change":
        return _Change(self._row, self._uses, self.blobs_count, self.shards)

    def _write(self, change: "_Change", position: Position) -> None:
        if position.volume not in self._uses:
            change.uses.setdefault(position.volume, _UNUSED)
        batch = change.batch()
        state = POSITION.pack(FORMAT, self._directory_id, position.volume, position.offset, change.blobs_count)
        batch.put(STATE, state)
        if 0 < self.position.volume < position.volume:
            batch.put(_END + self.position.volume.to_bytes(4, "big"), self.position.offset.to_bytes(8, "little"))
        if change.shards is not self.shards:
            batch.put(_SHARDS, _TOTALS.pack(*change.shards))
        with self._filtering(change), translated(self._path, self.on_lost):
            self._rows.write(batch, self._unlogged)
        self.position, self.blobs_count, self.shards = position, change.blobs_count, change.shards
        self.held_bytes += sum(use.held_bytes - self.use_of(number).held_bytes for number, use in change.uses.items())
        self._uses.update(change.uses)

    @contextlib.contextmanager
    def _filtering(self, change: "_Change") -> Iterator[None]:
        """A row enters the filter before it is written, and leaves it after it was deleted."""
        found = self._filter
        if found is None:
            yield
            return
        for key in change.created:
            found.add(key)
        was_complete = found.is_complete  # otherwise the scan may never see the rows that go now
        yield
        for key in change.deleted if was_complete else ():
            found.remove(key)
        if found.count > limits.index_filter_blobs_max * 5 // 4:
            self._filter = None

    def _load_state(self) -> None:
        with translated(self._path, self.on_lost):
            state, totals = self._get(STATE), self._get(_SHARDS)
        if state is None:
            return
        if len(state) != POSITION.size:
            raise IndexLost(f"{self._path}: the state row has {len(state)} bytes")
        number, directory, volume, offset, count = POSITION.unpack(state)
        if number != FORMAT or directory != self._directory_id:
            raise IndexLost(f"{self._path}: format {number}, directory {directory.hex()}")
        self.position, self.blobs_count = Position(volume, offset), count
        if totals is not None:
            if len(totals) != _TOTALS.size:
                raise IndexLost(f"{self._path}: the totals of shards have {len(totals)} bytes")
            self.shards = ShardTotals._make(_TOTALS.unpack(totals))

    def scan_marked(self, *edges: bytes) -> Iterator[tuple[bytes, bytes]]:
        """As `scan`, with the marks for which the disk had no room."""

        def marked(key: bytes, row: bytes) -> tuple[bytes, bytes]:
            place = self._unmarked.get(key[1:])
            if place is None or PLACE.pack(*place) != row:
                return key, row
            return key, PLACE.pack(*place._replace(flags=place.flags | QUARANTINED))

        return starmap(marked, self.scan(*edges)) if self._unmarked else self.scan(*edges)

    def scan(self, *edges: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Yield the rows of [start, stop) for each pair of edges. Opening a cursor costs more than a seek.

        RocksDB ends early at a block that it cannot read: only `status` tells, and only until the next seek.
        """
        with translated(self._path, self.on_lost):
            cursor = self._rows.iter(self._uncached)
            for start, stop in zip(edges[::2], edges[1::2], strict=True):
                cursor.seek(start)
                yield from rows_while(cursor, cursor.next, stop.__gt__)
                cursor.status()


class SealedSizes:
    """What an index knows of the sizes of sealed volumes, and which must be sealed. Used only during an open."""

    def __init__(self, path: Path, rows: Rdict, unlogged: WriteOptions) -> None:
        self._path = path
        self._rows = rows
        self._unlogged = unlogged

    def has_shrunk(self, volume: int, size: int, use: Use) -> bool:
        """True if a file of this size has lost records."""
        end = self._read(_END, volume)
        return size < (RECORDS_START + use.held_bytes if end is None else end)

    def has_grown(self, volume: int, size: int) -> bool:
        """True if the file was shorter when its records were indexed."""
        scanned = self._read(_SCANNED, volume)
        return scanned is not None and size > scanned

    def writable_min(self) -> int:
        """Volumes with lower numbers may be overwritten when an interrupted copy of the disk is repeated."""
        return self._read(_NEXT, 0) or 0

    def note_writable_min(self, number: int) -> None:
        self._write(_NEXT, 0, number)

    def note_end_if_unknown(self, volume: int, size: int) -> None:
        if self._read(_END, volume) is None:
            self._write(_END, volume, size)

    def note_scanned(self, volume: int, size: int) -> None:
        self._write(_SCANNED, volume, size)

    def _write(self, kind: bytes, volume: int, value: int) -> None:
        batch = WriteBatch(raw_mode=True)
        batch.put(kind + volume.to_bytes(4, "big"), value.to_bytes(8, "little"))
        with translated(self._path):
            self._rows.write(batch, self._unlogged)

    def _read(self, kind: bytes, volume: int) -> int | None:
        with translated(self._path):
            row = self._rows.get(kind + volume.to_bytes(4, "big"))
        return None if row is None else int.from_bytes(row, "little")


class _Change:
    """One batch: rows of blobs, and the updated usage of their volumes."""

    def __init__(
        self, stored: Callable[[Key], Place | None], uses: Mapping[int, Use], blobs_count: int, shards: ShardTotals
    ) -> None:
        self.uses: dict[int, Use] = {}  # of the volumes that this change touches
        self.blobs_count = blobs_count
        self.shards = shards
        self.created: list[Key] = []  # of whole copies
        self.deleted: list[Key] = []
        self._stored = stored
        self._stored_uses = uses
        self._rows: dict[Key, Place | None] = {}  # None: deleted

    def row(self, key: Key) -> Place | None:
        return self._rows[key] if key in self._rows else self._stored(key)

    def put(self, key: Key, place: Place | None) -> None:
        before = self.row(key)
        if before is not None:
            self._count(key, before, -1)
        if place is not None:
            self._count(key, place, 1)
        if (before is None) != (place is None) and not is_shard(key):
            (self.created if before is None else self.deleted).append(key)
        self._rows[key] = place

    def batch(self) -> WriteBatch:
        batch = WriteBatch(raw_mode=True)
        for key, place in self._rows.items():
            if place is None:
                batch.delete(_row_key(key))
            else:
                batch.put(_row_key(key), PLACE.pack(*place))
        for number, use in self.uses.items():
            batch.put(_VOLUME + number.to_bytes(4, "big"), _USE.pack(*use))
        return batch

    def _count(self, key: Key, place: Place, sign: int) -> None:
        held_bytes, quarantined_count = self.uses.get(place.volume) or self._stored_uses.get(place.volume, _UNUSED)
        held, quarantined = (0, sign) if place.flags & QUARANTINED else (sign, 0)
        size = held * record_bytes(place.length)
        held_bytes += size
        quarantined_count += quarantined
        if is_shard(key):
            was = self.shards
            self.shards = ShardTotals(was.held_count + held, was.held_bytes + size, was.quarantined_count + quarantined)
        else:
            self.blobs_count += held
        assert held_bytes >= 0, f"volume {place.volume} holds {held_bytes} bytes"
        assert quarantined_count >= 0, f"volume {place.volume} has {quarantined_count} quarantined records"
        self.uses[place.volume] = Use(held_bytes, quarantined_count)


def remove(path: Path) -> None:
    """Delete an index, so that it is rebuilt from the volumes."""
    remove_own(path, ROCKSDB_FILES)
    _marker(path).unlink(missing_ok=True)


def _open(path: Path) -> Rdict:
    options = Options(raw_mode=True)
    options.create_if_missing(True)
    options.set_write_buffer_size(limits.index_buffer_bytes)
    options.set_max_background_jobs(2)
    options.set_keep_log_file_num(2)
    options.set_max_log_file_size(limits.rocksdb_log_bytes_max)
    options.set_stats_dump_period_sec(0)  # each dump would wake the disk
    options.set_stats_persist_period_sec(0)
    options.set_max_open_files(256)
    table = BlockBasedOptions()
    table.set_block_cache(shared_cache())
    table.set_bloom_filter(10, False)
    options.set_block_based_table_factory(table)
    if exists(_marker(path)):
        raise IndexLost(Message("blobs.index-marked", path=path))
    with translated(path):
        return Rdict(str(path), options, {"default": options})  # or it is reopened without our cache and filters


@cache
def shared_cache() -> Cache:
    """The block cache of all indexes of this process."""
    return Cache(index_cache_bytes())


def _ignore(_: IndexLost) -> None:
    """While an index is opened or closed, the caller handles its errors."""


@contextlib.contextmanager
def translated(path: Path, on_lost: Callable[[IndexLost], None] = _ignore, *, is_noted: bool = True) -> Iterator[None]:
    """Turn errors of RocksDB into IndexLost, which is also marked on disk, IndexStuck or NoRoom."""
    try:
        yield
    except Exception as error:  # see _is_of_rocksdb
        if not _is_of_rocksdb(error):
            raise
        raise _fault(path, error, on_lost, is_noted=is_noted) from error


def _is_of_rocksdb(error: Exception) -> bool:
    """rocksdict raises plain `Exception` (measured with 0.3.29: corruption, missing files, a full disk, EIO). Any other
    class is a bug of ours, which a new index would not fix."""
    return type(error) is Exception


def _fault(path: Path, error: Exception, on_lost: Callable[[IndexLost], None], *, is_noted: bool = True) -> Unavailable:
    """Return the error for a failed call of RocksDB, and mark a broken index, so that the next open rebuilds it."""
    cause = cause_of(error)
    if cause in (Cause.DISK_FULL, Cause.QUOTA_EXCEEDED):
        return NoRoom(Message("blobs.index-full", path=path, error=str(error)))
    if cause is Cause.TOO_MANY_FILES:
        lost: IndexLost = IndexStuck(Message("blobs.index-stuck", path=path, error=str(error)))
    else:
        lost = IndexLost(Message("blobs.index-unreadable", path=path, error=str(error)))
        with contextlib.suppress(OSError):  # without the mark the next open finds the same fault
            if is_noted and exists(path):  # otherwise its disk may be unmounted, and a missing index is rebuilt anyway
                _marker(path).touch()
    on_lost(lost)
    return lost


def _marker(path: Path) -> Path:
    return path.with_name("index.lost")


def _row_key(key: Key) -> bytes:
    return (BLOB if len(key) == DIGEST_BYTES else SHARD) + key
