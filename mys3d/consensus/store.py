"""The registry's rows in RocksDB.        Floor: driver. Called by: consensus, node.

Law: a write is all or nothing, and what survives a crash is a prefix of the writes: there is no write-ahead log, the
Raft log is replayed from the applied row. A scan that reads a damaged block raises; damage never looks like the end of
the rows. After the first damage a store trusts none of its rows. A write never waits: it succeeds, or raises
Unavailable. A record in the MANIFEST of a kind that RocksDB never writes there is damage: rocksdict 0.3.29 loops for
ever when a flipped bit makes a record look like one of a recycled log (kinds 5 to 8). It finds all other damage by
checksums, except for a MANIFEST that has lost its end, which only the journal can tell from a power failure.
Source: RocksDB wiki, "Write Ahead Log File Format": blocks of 32 KiB; record = checksum, length, kind, data.
The sizes of its levels: docs/decisions/0109-large-stores.md.
"""

import shutil
import struct
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from importlib import import_module
from itertools import islice
from pathlib import Path
from typing import Final

import structlog
from rocksdict import (
    AccessType,
    BlockBasedIndexType,
    BlockBasedOptions,
    Cache,
    Checkpoint,
    Env,
    Options,
    Rdict,
    WriteBatch,
    WriteOptions,
)

from mys3d import limits
from mys3d.consensus.disk import BASE
from mys3d.consensus.store_faults import Faults, StoreDamaged, fault_of
from mys3d.consensus.store_readers import LiveReader, SnapshotReader
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import exists, is_file, list_matching
from mys3d.messages import Message
from mys3d.model.names import LogIndex, Term
from mys3d.registry import keys
from mys3d.registry.queries import applied
from mys3d.runtime.caches import registry_cache_bytes

_BLOCK: Final = 32 * limits.KIB
_HEAD: Final = struct.Struct("<IHB")  # masked CRC-32C, length, kind
_MASK_DELTA: Final = 0xA282EAD8  # added to the rotated CRC: RocksDB, util/crc32c.h
_KINDS: Final = (1, 2, 3, 4)  # full, first, middle, last
log = structlog.get_logger("mys3d.consensus")
_END: Final = b"\xff" * 8  # after every row
_FAILURES: Final = "rocksdb.background-errors"  # counts failed flushes and compactions
_ROWS_AT_ONCE: Final = 1_000
_LISTED: Final = (keys.LIVE, keys.VERSIONS, keys.UPLOADS, keys.TRASH, keys.SAVED)
# Rows have checksums where blocks have none: in the write buffer and in the cache. Each new file is read back.
_PROTECTION: Final = {
    "memtable_protection_bytes_per_key": "8",
    "block_protection_bytes_per_key": "8",
    "paranoid_file_checks": "true",
}


def refuse_strange_records(path: Path, has_journal: bool = False) -> None:
    """Raise StoreDamaged when the MANIFEST of the store at `path`, if there is one, has records of an unknown kind.

    Also when whole records follow one that looks like a torn tail. RocksDB would stop reading there, and delete the
    files of rows that the later ones name. With a journal, that is left to `_guard_unnamed_files`, unless they lie in a
    later block: RocksDB may read on there, and the rows would then be those of no point in time.
    """
    try:
        data = _manifest(path)
    except OSError as error:
        raise fault_of(error, path) from error
    place = 0
    while place + _HEAD.size <= len(data):
        left = _BLOCK - place % _BLOCK
        if left < _HEAD.size:
            place += left
            continue
        checksum, length, kind = _HEAD.unpack_from(data, place)
        is_blank = (checksum, length, kind) == (0, 0, 0)
        if kind not in _KINDS and not is_blank:
            found = f"its MANIFEST has a record of kind {kind} at {place}"
            raise StoreDamaged(f"the registry in {path} is damaged: {found}")
        if is_blank or place + _HEAD.size + length > len(data):
            start = place + (left if has_journal else 1)
            if any(_is_record(data, later) for later in range(start, len(data.rstrip(b"\0")))):
                raise StoreDamaged(f"the registry in {path} is damaged: its MANIFEST goes on after its end at {place}")
            return  # the tail of a write that a power failure has cut short
        place += _HEAD.size + length


def _guard_unnamed_files(path: Path, journal_index: int | None, before_deleting: Callable[[], None]) -> None:
    """Raise StoreDamaged when opening the store would delete files of rows that the journal has dropped.

    RocksDB deletes every file that its MANIFEST does not name. After a power failure that is right. But the journal
    drops only flushed entries, so a store that ends before the journal begins has lost records that were on disk.
    """
    if not (tables := set(list_matching(path, "*.sst"))):
        return
    with closing(RocksStore(path, is_read_only=True, journal_index=journal_index)) as store:
        index, unnamed = store.applied_at_open[0], tables - store.live_files().keys()
    if not unnamed:
        return
    if journal_index is not None and max(index, BASE[1]) < journal_index:
        found = f"its MANIFEST ends with entry {index}, but its journal begins after entry {journal_index}"
        raise StoreDamaged(f"the registry in {path} is damaged: {found}")
    before_deleting()


def _is_record(data: bytes, place: int) -> bool:
    """True if a whole record with the right checksum begins here."""
    if place + _HEAD.size > len(data):
        return False
    checksum, length, kind = _HEAD.unpack_from(data, place)
    if kind not in _KINDS:
        return False
    crc32c = import_module("awscrt.checksums").crc32c  # the import takes 50 ms, and only a torn file needs it
    crc = crc32c(data[place + _HEAD.size - 1 : place + _HEAD.size + length])  # of its kind and data
    return bool(checksum == ((crc >> 15 | crc << 17) + _MASK_DELTA) & 0xFFFFFFFF)


def _manifest(path: Path) -> bytes:
    """The bytes of the current MANIFEST; empty when there is no store yet. Raises StoreDamaged, OSError."""
    current = path / "CURRENT"
    if not exists(current):
        # RocksDB would begin a new store, and delete the files of this one.
        if list_matching(path, "*.sst"):
            raise StoreDamaged(f"the registry in {path} is damaged: it has files of rows, but no {current.name}")
        return b""
    manifest = path / current.read_bytes().decode("latin-1").rstrip("\n")
    if manifest.parent != path or not manifest.name.startswith("MANIFEST-") or not is_file(manifest):
        raise StoreDamaged(f"the registry in {path} is damaged: {current.name} names no MANIFEST")
    return manifest.read_bytes()


def spare_threads() -> None:
    """All stores of a process share one thread that flushes and one that compacts, and a hung disk would keep both."""
    shared = Env()
    shared.set_high_priority_background_threads(limits.mirror_store_threads)
    shared.set_low_priority_background_threads(limits.mirror_store_threads)


class RocksStore:
    """An open store. Written by one task; `snapshot` may be read in any thread."""

    def __init__(
        self,
        path: Path,
        *,
        is_read_only: bool = False,
        journal_index: int | None = None,
        before_deleting: Callable[[], None] | None = None,
    ) -> None:
        """Open or create the store at `path`. Raises StoreDamaged, or Unavailable when the machine refuses.

        `journal_index`: the journal that continues these rows begins after this entry.
        `before_deleting`: called if the open is about to delete files of rows that the MANIFEST does not name.
        """
        self.path: Final = path
        self.listed_deletes_count = 0  # removed since the last flush, of the kinds that lists read
        self._faults: Final = Faults(path)
        self._unlogged: Final = WriteOptions()
        self._unlogged.disable_wal = True  # type: ignore[method-assign, assignment]  # its stub takes it for a method
        self._unlogged.no_slowdown = True
        self._cache: Final = Cache(limits.registry_cache_bytes)  # it grows once the store serves requests
        try:
            self._rows: Final = _opened(path, self._cache, journal_index, before_deleting, is_read_only=is_read_only)
        except Exception as error:
            raise self._faults.explain(error) from error
        self.live: Final = LiveReader(self._rows, self._faults)
        self.applied_at_open: Final[tuple[LogIndex, Term]] = self._applied()

    @property
    def damage(self) -> StoreDamaged | None:
        """Why this store is not trusted any more. None: it is trusted."""
        return self._faults.damage

    def reader(self) -> LiveReader:
        """The rows as they are at each call. A scan sees the rows as they were when it began."""
        return self.live

    @contextmanager
    def snapshot(self) -> Iterator[SnapshotReader]:
        """The rows as they are now, for any thread. RocksDB keeps replaced rows while it is open: close it soon."""
        self._faults.refuse_when_damaged()
        yield SnapshotReader(self._rows.iter(), self._faults)

    def write(self, writes: Iterable[tuple[bytes, bytes | None]]) -> None:
        """Write all rows in one batch; None removes a row. Raises Unavailable: nothing was written, try again."""
        self._faults.refuse_when_damaged()
        batch, deletes_count = WriteBatch(raw_mode=True), 0
        kept, changed, members = self.live.kept, {}, keys.MEMBERS[0]
        for key, value in writes:
            if key in kept:
                changed[key] = value
            if key[0] == members:
                self.live.members = None
            if value is None:
                batch.delete(key)
                deletes_count += key[:1] in _LISTED
            else:
                batch.put(key, value)
        try:
            self._rows.write(batch, self._unlogged)
        except Exception as error:
            raise self._faults.explain(error, is_write=True) from error
        kept.update(changed)
        self.listed_deletes_count += deletes_count

    def set_standby(self, is_standby: bool) -> None:
        """A store that is only written, or read through once, needs hardly any cache."""
        self._cache.set_capacity(limits.standby_cache_bytes if is_standby else registry_cache_bytes())

    def flush(self) -> None:
        """Return once everything written is on disk. Waits for the disk: call it in a thread. Raises Unavailable."""
        count, self.listed_deletes_count = self.listed_deletes_count, 0
        try:
            self._rows.flush()
        except Exception as error:
            self.listed_deletes_count += count  # the loop counts meanwhile: one addition may be lost, which is harmless
            raise self._faults.explain(error, is_write=True) from error

    def purge(self) -> None:
        """Rewrite the files that may hold carried bodies whose rows are gone. For a thread. Raises Unavailable.

        A replaced file stays on the disk until the scans that began before have ended.
        """
        self.flush()
        try:
            failures_count = self._rows.property_int_value(_FAILURES)
            self._rows.compact_range(*keys.stretch(keys.CARRIED))
            has_failed = self._rows.property_int_value(_FAILURES) != failures_count  # rocksdict raises nothing
        except Exception as error:
            raise self._faults.explain(error, is_write=True) from error
        if has_failed:
            raise Unavailable(Message("metadata_disks.not-rewritten", path=self.path))

    def live_files(self) -> dict[Path, int]:
        """The files with rows that the store consists of now, and their sizes. Raises Unavailable."""
        try:
            return {self.path / file["name"].lstrip("/"): file["size"] for file in self._rows.live_files()}
        except Exception as error:
            raise self._faults.explain(error) from error

    def checkpoint(self, path: Path) -> None:
        """Make a copy of the store at `path` (which must not exist), flushed. For a thread.

        It consists of hard links and is opened once, because RocksDB reads its list of files and their metadata only at
        an open. If these are damaged, the rows may still be readable: then they are copied.
        """
        self.freeze(path)
        try:
            RocksStore(path, is_read_only=True).close()
        except StoreDamaged as error:
            log.error("files of the registry are damaged: its rows are copied one by one", why=str(error))
            shutil.rmtree(path)
            self._copy_rows(path)

    def freeze(self, path: Path) -> None:
        """Make a copy at `path` from hard links to the files as they are, flushed. For a thread."""
        try:
            Checkpoint(self._rows).create_checkpoint(str(path))
        except Exception as error:
            raise self._faults.explain(error, is_write=True) from error

    def read_back(self, path: Path) -> None:
        """Read every row of a frozen copy of this store from the disk, past all caches. For a thread.

        Raises StoreDamaged: this store is not trusted any more.
        """
        try:
            copy = RocksStore(path, is_read_only=True)
            try:
                copy.set_standby(True)
                copy.read_through()
            finally:
                copy.close()
        except StoreDamaged as error:
            raise self._faults.explain(error) from error

    def read_through(self) -> None:
        """Read every row, which verifies each block that is not cached. For a thread. Raises StoreDamaged."""
        for number, _ in enumerate(self.live.scan(b"", _END)):
            if number % _ROWS_AT_ONCE == 0:
                time.sleep(0)  # let the event loop run

    def _copy_rows(self, path: Path) -> None:
        copy = RocksStore(path)
        try:
            with self.snapshot() as reader:
                rows = reader.scan(b"", _END)
                while batch := list(islice(rows, _ROWS_AT_ONCE)):
                    copy.write(batch)
                    copy.flush()
        finally:
            copy.close()

    def close(self) -> None:
        """Flush and close. Errors of RocksDB are only logged, since unflushed rows are in the journal."""
        try:
            self._rows.close()
        except Exception as error:  # noqa: BLE001 (nothing is lost: the rows are replayed from the journal)
            log.warning("rows were not flushed at the end", fault=str(self._faults.explain(error)))

    def _applied(self) -> tuple[LogIndex, Term]:
        try:
            return applied(self.live)
        except Unavailable:
            self.close()
            raise


def _opened(
    path: Path,
    cache: Cache,
    journal_index: int | None,
    before_deleting: Callable[[], None] | None,
    *,
    is_read_only: bool,
) -> Rdict:
    refuse_strange_records(path, journal_index is not None)
    options = _options(cache)
    if is_read_only:
        access = AccessType.read_only(error_if_log_file_exist=False)
        return Rdict(str(path), options, {"default": _reopening(path, cache) or options}, access)
    if before_deleting is not None:
        _guard_unnamed_files(path, journal_index, before_deleting)
    path.mkdir(mode=0o700, exist_ok=True)  # a missing parent means that its disk was unmounted
    if _has_other_trigger(path):  # RocksDB cannot change the trigger in loaded options, so save new ones first
        with closing(Rdict(str(path), options, {"default": options})) as rows:
            rows.set_options(_PROTECTION)
    rows = Rdict(str(path), options, {"default": _reopening(path, cache) or options})
    rows.set_options(_PROTECTION)
    return rows


def _has_other_trigger(path: Path) -> bool:
    """True if the saved options are those of a release that compacts after another number of tombstones."""
    wanted = b"deletion_trigger=%d;" % limits.tombstones_trigger
    try:
        return any(wanted not in file.read_bytes() for file in list_matching(path, "OPTIONS-*[0-9]"))
    except OSError:
        return False  # the store opens without them, and saves new ones


def _reopening(path: Path, cache: Cache) -> Options | None:
    """The options that a store was last used with. None: it is new, or they cannot be read.

    Only they turn on `_PROTECTION` from the first row on. Loaded options have no Bloom filter and not our cache.
    """
    try:
        options = Options.load_latest(str(path))[1]["default"]
    except Exception:  # noqa: BLE001 # rocksdict has no narrower class
        return None
    return _sized(options, cache)


def _options(cache: Cache) -> Options:
    """Small buffers, a bounded block cache that holds the index blocks as well, two threads."""
    options = Options(raw_mode=True)
    options.create_if_missing(True)
    options.set_max_background_jobs(2)
    options.set_max_open_files(256)
    options.set_keep_log_file_num(2)
    options.set_max_log_file_size(limits.rocksdb_log_bytes_max)
    options.set_stats_dump_period_sec(0)  # each dump would wake the disk
    options.set_stats_persist_period_sec(0)
    options.set_level_compaction_dynamic_level_bytes(True)
    options.set_max_write_buffer_number(3)  # two may be waiting for the disk before a write is refused
    # A page after 100,000 adjacent deletes takes 50 ms until they are compacted: a file with many deletes triggers a
    # compaction, and compaction.py flushes them into a file.
    options.add_compact_on_deletion_collector_factory(limits.tombstones_window, limits.tombstones_trigger, 0.0)
    return _sized(options, cache)


def _sized(options: Options, cache: Cache) -> Options:
    """Each flush has keys from all over the store, so it is merged with the whole first level, which must be small."""
    options.set_write_buffer_size(limits.registry_buffer_bytes)
    options.set_max_bytes_for_level_base(limits.registry_level_bytes)
    options.set_target_file_size_base(limits.registry_level_bytes)
    options.set_target_file_size_multiplier(3)  # so that a store of 10 GB can keep all its files open
    options.set_block_based_table_factory(_table_options(cache))
    return options


def _table_options(cache: Cache) -> BlockBasedOptions:
    table = BlockBasedOptions()
    table.set_block_cache(cache)
    table.set_cache_index_and_filter_blocks(True)
    table.set_pin_l0_filter_and_index_blocks_in_cache(True)
    # Index and filter of a file of 64 MiB are half a megabyte each, more than fits into a shard of the cache. As one
    # piece they would be read, unpacked and checked by every lookup (3 ms); in pieces, only the needed ones are.
    table.set_index_type(BlockBasedIndexType.two_level_index_search())
    table.set_partition_filters(True)
    table.set_metadata_block_size(limits.registry_index_piece_bytes)
    table.set_pin_top_level_index_and_filter(True)
    table.set_bloom_filter(10, False)  # every command looks up an operation id, which almost never exists
    return table
