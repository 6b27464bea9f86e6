"""Fills a new mirror while the node serves.

The rows are copied twice: the second copy brings only the files that are new, so few batches wait meanwhile. Then the
store receives every batch and takes part in every flush. The journal's segments are copied and verified; what was
appended since then follows under the journal's lock, under which the mirror is also recorded.
Invariant: until then no list names the place, so a crash or an error may leave anything in it. Its rows are flushed
before its journal is copied, so its journal begins below its rows. Only files with our own names are removed.
"""

import os
import re
import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final, TypeVar

from mys3d import limits
from mys3d.consensus import generations, segments
from mys3d.consensus.disk import FileDisk, write_all
from mys3d.consensus.generation_files import INCOMING_PREFIX, GenerationFiles
from mys3d.consensus.generations import Checkpoint
from mys3d.consensus.mirrors.alignment import INCARNATION_NAME
from mys3d.consensus.mirrors.journal import MirroredJournal
from mys3d.consensus.mirrors.mirror_list import PLANNED, Mirror, MirrorList, Place, cause_of, is_fault_of_disk
from mys3d.consensus.mirrors.store import MirroredStore
from mys3d.consensus.segments import JournalDamaged, SegmentHeader
from mys3d.consensus.store_faults import StoreDamaged
from mys3d.disks.backing import backing_of
from mys3d.disks.devices import file_system_number, missing_mount, mount_of
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import exists, is_directory, nearest_existing, sync_file, sync_folder, write_aside
from mys3d.messages import Message
from mys3d.model.digest import digest_of

T = TypeVar("T")

_EMPTIED: Final = ".emptied"  # tells the directory of a removed registry from an empty mount point
JOURNAL_FILES: Final = re.compile(rf"[0-9a-f]{{16}}\.log|term-[ab]|{segments.INSTALL_NAME}|{INCARNATION_NAME}(\.new)?")


def empty_place(place: Place) -> None:
    """Remove the journal and the registry of a mirror that is not listed and not open. Raises OSError."""
    if exists(place.journal):
        for path in sorted(place.journal.iterdir()):
            if JOURNAL_FILES.fullmatch(path.name):
                path.unlink()
        sync_folder(place.journal)
    entries = GenerationFiles(place.registry).entries()
    for path in entries:
        if is_directory(path):
            shutil.rmtree(path)
        else:
            path.unlink()
    if entries and _is_apart(place):
        (place.registry / _EMPTIED).touch()


class Filling:
    """The steps, in order. All but `follow` block, and raise OSError, Unavailable or JournalDamaged."""

    def __init__(self, mirrors: MirrorList, store: MirroredStore, journal: MirroredJournal, mirror: Mirror) -> None:
        self._mirrors: Final = mirrors
        self._store: Final = store
        self._journal: Final = journal
        self._mirror: Final = mirror
        self._source: Final = store.chosen()
        self._files: Final = GenerationFiles(mirror.place.registry)
        self._incoming: Final = mirror.place.registry / f"{INCOMING_PREFIX}1"
        self._tables: dict[str, int] = {}  # the files of the registry that were copied, and their lengths
        self._ends: dict[str, tuple[int, bytes]] = {}  # what tells the files of rows among them from others
        self._segments: Final[dict[str, int]] = {}  # the same of the journal
        self._is_on_target = False  # the call that runs, or has failed, uses the new disk and no other

    def is_fault_of_target(self, error: Exception) -> bool:
        """True if a step has failed because of the new disk, and not because of its source or the process."""
        if loss := self._mirror.loss:
            return loss not in PLANNED and not loss.is_a("metadata_disks.lost-by-purge")
        return self._is_on_target and not self._source.loss and is_fault_of_disk(error)

    def prepare(self) -> None:
        place = self._mirror.place
        self._on_target(partial(empty_place, place))
        is_apart = _is_apart(place)
        if is_apart:
            self._on_target(partial(_refuse_empty_mount_point, place.registry))
        for folder in (place.journal, place.registry, self._incoming):
            self._on_target(partial(_make_folder, folder, parents=is_apart and folder == place.registry))

    def copy_rows(self) -> None:
        """Make the incoming directory a copy of the rows as they are now."""
        checkpoint = self._on_source(partial(self._store.export_one, self._source))
        try:
            self._copy_checkpoint(checkpoint)
        finally:
            if not self._source.loss:
                self._on_source(checkpoint.close)

    def follow(self) -> None:
        """On the loop, between two writes. Batches that the second copy has already are harmless: later ones follow."""
        self._mirrors.follow(self._mirror)

    def open_rows(self) -> None:
        mirror = self._mirror
        self._on_target(self._open)
        self._on_target(partial(self._store.flush_one, mirror))
        seconds = limits.mirror_open_seconds + sum(self._tables.values()) / limits.mirror_proved_bytes_per_second
        try:
            self._on_target(mirror.store.prove, seconds)
        except StoreDamaged:
            self._is_on_target = len(self._mirrors.current) > 1  # the only source is not proved, and may be the cause
            if len(self._mirrors.current) > 1:
                self._store.prove()  # the damage may have been copied: then the next attempt has another source
            raise

    def copy_journal(self) -> None:
        with self._mirrors.journal_lock:
            self._refuse_without_journal()
            found = [(each.path, each.header, each.length) for each in self._source.disk.segments]
        for path, header, length in found:
            data = self._on_source(partial(_verified, path, header, length))
            if data is not None:
                self._on_target(partial(_write, self._mirror.place.journal / path.name, data, 0, is_last=True))
                self._segments[path.name] = length

    def finish(self) -> None:
        """Writes of the journal wait meanwhile, so the new disk has no more time than any mirror."""
        with self._mirrors.journal_lock:
            self._refuse_without_journal()
            self._on_target(self._finish_journal, limits.mirror_hang_seconds)
            self._mirrors.admit(self._mirror)

    def _copy_checkpoint(self, checkpoint: Checkpoint) -> None:
        """RocksDB never changes a file of rows, so one that was copied before stays.

        A copy of a damaged store is a new store, whose files may have the same names and lengths, but other ends.
        """
        lengths = {file.name: file.length for file in checkpoint.files}
        ends = self._on_source(partial(_ends_of, checkpoint))
        kept = {name for name in self._tables if name in ends and ends[name] == self._ends[name]}
        for name in self._tables:
            if name not in kept:
                self._on_target((self._incoming / name).unlink)
        self._on_target(partial(self._check_room, sum(lengths[name] for name in lengths if name not in kept)))
        for number, file in enumerate(checkpoint.files):
            for start in range(0, 0 if file.name in kept else max(file.length, 1), limits.mirror_piece_bytes):
                stop = min(start + limits.mirror_piece_bytes, file.length)
                data = self._on_source(partial(checkpoint.read, number, start, stop))
                self._on_target(partial(_write, self._incoming / file.name, data, start, is_last=stop == file.length))
        self._tables, self._ends = lengths, ends

    def _check_room(self, rows_bytes: int) -> None:
        place, journal_bytes = self._mirror.place, sum(each.length for each in list(self._source.disk.segments))
        is_together = file_system_number(place.journal) == file_system_number(place.registry)
        for folder, own, other in (
            (place.registry, rows_bytes, journal_bytes),
            (place.journal, journal_bytes, rows_bytes),
        ):
            wanted, free = own + other * is_together + limits.snapshot_reserve_bytes, generations.free_bytes(folder)
            if free < wanted:
                raise Unavailable(Message("metadata_disks.no-room-for-mirror", path=folder, free=free, wanted=wanted))

    def _open(self) -> None:
        sync_folder(self._incoming)
        name = self._files.next_name()
        self._files.promote(self._incoming, name)
        self._files.switch(name)
        self._mirror.open_store()
        self._mirror.store.set_standby(True)

    def _refuse_without_journal(self) -> None:
        if self._source.loss or not self._journal.is_loaded or self._journal.has_failed:
            raise Unavailable(Message("metadata_disks.journal-unused", path=self._source.place.journal))

    def _finish_journal(self) -> None:
        source, folder = self._source.disk, self._mirror.place.journal
        for name in self._segments:
            if all(each.path.name != name for each in source.segments):
                (folder / name).unlink()
        for each in source.segments:
            start = self._segments.get(each.path.name, 0)
            if start < each.length:
                data = self._from_source(partial(_read, each.path, start, each.length))
                _write(folder / each.path.name, data, start, is_last=True)
        incarnation = source.directory / INCARNATION_NAME
        if self._from_source(partial(exists, incarnation)):
            write_aside(folder / INCARNATION_NAME, self._from_source(incarnation.read_bytes))
        self._mirror.use_disk(FileDisk(folder, source.cluster_id))
        self._mirror.disk.continue_copy(source, self._from_source(source.stored_term))
        sync_folder(folder)

    def _on_target(self, job: Callable[[], T], seconds: float | None = None) -> T:
        self._is_on_target = True
        result = self._mirrors.on(self._mirror, job, seconds or limits.mirror_open_seconds)
        self._is_on_target = False
        return result

    def _from_source(self, read: Callable[[], T]) -> T:
        """Read the source within a job of the new disk, which is not at fault if that fails or hangs."""
        self._is_on_target = False
        result = read()
        self._is_on_target = True
        return result

    def _on_source(self, job: Callable[[], T]) -> T:
        try:
            return self._mirrors.on(self._source, job)
        except (OSError, JournalDamaged) as error:
            if is_fault_of_disk(error):
                self._mirrors.lose(self._source, cause_of(error))
            raise


def _ends_of(checkpoint: Checkpoint) -> dict[str, tuple[int, bytes]]:
    """By name, the length of each file of rows and the digest of both its ends. The last block names its store."""
    found: dict[str, tuple[int, bytes]] = {}
    for number, file in enumerate(checkpoint.files):
        if file.name.endswith(".sst"):
            size = min(file.length, limits.mirror_compared_bytes)
            ends = checkpoint.read(number, 0, size) + checkpoint.read(number, file.length - size, file.length)
            found[file.name] = file.length, digest_of(ends)
    return found


def _is_apart(place: Place) -> bool:
    """True if the operator has configured the path of the registry."""
    return place.registry.parent != place.journal.parent


def _refuse_empty_mount_point(registry: Path) -> None:
    """A registry on a disk of its own has no list beside it that would show whether the disk is there."""
    around = nearest_existing(Path(os.path.realpath(registry)))
    if missing_mount(around) is not None or (mount_of(around) != around and not os.listdir(around)):
        raise Unavailable(Message("metadata_disks.mount-registry", point=around, path=registry))
    if backing_of(around).misses_later_mounts and not os.access(around, os.W_OK) and not os.listdir(around):
        raise Unavailable(Message("hosts.registry-bind-mount", point=around, path=registry))


def _make_folder(folder: Path, *, parents: bool) -> None:
    """The directory of a mirror is never made here: if it is gone, its disk was unmounted or replaced."""
    folder.mkdir(mode=0o700, parents=parents, exist_ok=True)
    sync_folder(folder.parent)


def _verified(path: Path, header: SegmentHeader, length: int) -> bytes | None:
    """The first `length` bytes of a segment; None: it was removed meanwhile. Raises JournalDamaged."""
    try:
        data = _read(path, 0, length)
    except FileNotFoundError:
        return None
    segments.parse_header(path, data, header.cluster_id)
    segments.split_batches(path, data, segments.seed_of(header), is_last=False)
    return data


def _read(path: Path, start: int, stop: int) -> bytes:
    file = os.open(path, os.O_RDONLY)
    try:
        data = os.pread(file, stop - start, start)
    finally:
        os.close(file)
    if len(data) != stop - start:
        raise JournalDamaged(path, start + len(data), f"expected {stop} bytes")
    return data


def _write(path: Path, data: bytes, start: int, *, is_last: bool) -> None:
    file = os.open(path, os.O_WRONLY | os.O_CREAT, 0o600)
    try:
        write_all(file, data, start)
        if is_last:
            sync_file(file)
    finally:
        os.close(file)
