"""The registry's store through all its generations.        Floor: driver. Called by: consensus, node.

One store is current at a time; a snapshot is received beside it and replaces it atomically. Law: the rows of a
generation stay readable until its last scan has ended; a generation becomes current only when it is complete, on disk,
and was read once from start to end.
"""

import os
import shutil
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

import structlog

from mys3d import limits
from mys3d.consensus import kept_files
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.generation_files import CHECKPOINT_PREFIX, FILE_NAME, INCOMING_PREFIX, GenerationFiles
from mys3d.consensus.scratch import ScratchFile
from mys3d.consensus.segments import JournalDamaged
from mys3d.consensus.snapshot import SnapshotUnusable
from mys3d.consensus.store import RocksStore
from mys3d.consensus.store_faults import StoreDamaged
from mys3d.consensus.store_readers import LiveReader, SnapshotReader
from mys3d.errors import Unavailable, own_message_of
from mys3d.filesystem.durable import list_matching, require_mounted, sync_file, sync_folder
from mys3d.messages import Message
from mys3d.ports import SnapshotFile
from mys3d.registry.transaction import Reader

log = structlog.get_logger("mys3d.consensus")


def free_bytes(path: Path) -> int:
    found = os.statvfs(path)
    return found.f_bavail * found.f_frsize


class GenerationStore:
    """An open store that can be replaced. Implements applier.Store and snapshot.SnapshotStore.

    Written by one task; `snapshot` may be read in any thread. Methods that say so wait for the disk: call them in a
    thread, one at a time.
    """

    def __init__(
        self,
        path: Path,
        free_bytes: Callable[[Path], int] = free_bytes,
        *,
        journal: FileDisk | None = None,
        may_create: bool = True,
    ) -> None:
        """Open or create the current store at `path`. Raises StoreDamaged, Unavailable (the machine refuses).

        A node passes its journal, not loaded yet, so that no file is lost that the journal cannot make again.
        """
        self._files: Final = GenerationFiles(path)
        self._free_bytes: Final = free_bytes
        self.generation = self._files.open(may_create=may_create)
        self._store = RocksStore(
            self._files.directory(self.generation),
            journal_index=None if journal is None else journal.peek_first_index(),
            before_deleting=None if journal is None else partial(self._keep_unless_readable, journal),
        )
        self._store.set_standby(False)
        self.live = self._store.live  # what `reader` returns
        sync_folder(path)  # RocksDB syncs the files in a directory that it creates, but not the directory's own name
        self._disk = threading.Lock()  # held by everything that must not run while a store is closed
        self._scans: dict[RocksStore, int] = {}
        self._retired: list[tuple[RocksStore, Path]] = []
        self._closed: list[Path] = []  # to be removed
        self._received: dict[str, RocksStore] = {}  # open, complete, and not adopted yet
        self._unpurged: set[Path] = set()
        self._checkpoints_count = 0
        self.on_written: Callable[[Sequence[tuple[bytes, bytes | None]]], None] | None = None  # must not raise
        self._incoming_count = 0

    def _keep_unless_readable(self, journal: FileDisk) -> None:
        """Without a journal, a MANIFEST that was cut short cannot be told from a power failure. Raises OSError."""
        try:
            if list_matching(journal.directory, "*.log"):
                journal.examine()
                return
            why = f"{journal.directory} is missing or empty"
        except (JournalDamaged, OSError) as error:
            why = str(error)
        kept = kept_files.keep(self._files.path, self._files.entries())
        log.error("files of the registry that its MANIFEST does not name may hold changes", kept=str(kept), why=why)

    # --- applier.Store

    @property
    def damage(self) -> StoreDamaged | None:
        """Why the current store is not trusted any more. None: it is trusted."""
        return self._store.damage

    def reader(self) -> LiveReader:
        """The rows as they are at each call. Valid until the next await."""
        return self.live

    @contextmanager
    def snapshot(self) -> Iterator[SnapshotReader]:
        """The rows as they are now, for any thread, even if the store is replaced meanwhile. Close it soon."""
        store = self._store
        self._scans[store] = self._scans.get(store, 0) + 1
        try:
            with store.snapshot() as reader:
                yield reader
        finally:
            self._scans[store] -= 1
            if not self._scans[store]:
                del self._scans[store]

    def write(self, writes: Sequence[tuple[bytes, bytes | None]]) -> None:
        self._store.write(writes)
        if self.on_written is not None:
            self.on_written(writes)

    @property
    def listed_deletes_count(self) -> int:
        """How many rows of the kinds that lists read were removed since the last flush."""
        return self._store.listed_deletes_count

    def flush(self) -> None:
        """Return once everything written is on disk. For a thread. Raises Unavailable."""
        with self._disk:
            self._store.flush()

    def set_standby(self, is_standby: bool) -> None:
        self._store.set_standby(is_standby)

    def check_files(self) -> None:
        """Raise OSError when the store was deleted or unmounted while it is open. For a thread."""
        self._files.check(self.generation)

    def close(self) -> None:
        """For a thread."""
        self.clean()
        for store in (*self._received.values(), *(store for store, _ in self._retired), self._store):
            store.close()
        self._received.clear()

    # --- snapshot.SnapshotStore

    def distrust(self, why: Message, rows: Reader | None = None) -> bool:
        """There is no other copy of the rows here."""
        return False

    def export(self) -> "Checkpoint":
        """Freeze a copy out of hard links, flushed. Raises Unavailable. For a thread."""
        _, path = self._copied(lambda store, path: store.checkpoint(path))
        return Checkpoint(path)

    def scratch(self) -> ScratchFile:
        """Open an empty temporary file. Raises Unavailable. For a thread."""
        self._require_mounted()
        return ScratchFile(self._files.path, self._free_bytes)

    def prove(self) -> None:
        """Read all current rows from the disk again, past every cache. For a thread, at any time.

        Raises StoreDamaged, Unavailable.
        """
        store, path = self._copied(lambda store, path: store.freeze(path))
        try:
            store.read_back(path)
        finally:
            shutil.rmtree(path, ignore_errors=True)

    def purge(self) -> None:
        """Rewrite the files that may hold removed bodies, and note the files that are still kept. For a thread.

        Raises Unavailable.
        """
        with self._disk:
            wanted = min(sum(self._store.live_files().values()), limits.purge_room_bytes_max)
            free = self._free_bytes(self._files.path)
            if free < wanted:
                raise Unavailable(
                    Message("metadata_disks.no-room-to-rewrite", path=self._files.path, free=free, wanted=wanted)
                )
            self._store.purge()
            self._unpurged = self._other_files()

    def unpurged(self) -> tuple[str, ...]:
        """Name the files and copies from before the last `purge` that are still there. For a thread."""
        self.clean()
        with self._disk:
            self._unpurged &= self._other_files()
            return tuple(sorted(path.name for path in self._unpurged))

    def _other_files(self) -> set[Path]:
        """Other generations, copies, and files of rows that are not part of the current store."""
        tables = {path for path in self._store.path.iterdir() if path.suffix == ".sst"}
        return set(self._files.others(self.generation)) | (tables - self._store.live_files().keys())

    def _copied(self, copy: Callable[[RocksStore, Path], None]) -> tuple[RocksStore, Path]:
        """Copy the current store to a path that no copy has had since the start; return both."""
        with self._disk:
            self._require_mounted()
            self._checkpoints_count += 1
            path = self._files.path / f"{CHECKPOINT_PREFIX}{self._checkpoints_count}"
            try:
                copy(self._store, path)
            except Unavailable:
                shutil.rmtree(path, ignore_errors=True)
                raise
            return self._store, path

    def _require_mounted(self) -> None:
        try:
            require_mounted(self._files.path, FILE_NAME)
        except OSError as error:
            raise Unavailable(Message("metadata_disks.unmounted", cause=own_message_of(error))) from error

    def receive(self, files: tuple[SnapshotFile, ...]) -> "Incoming":
        """Begin to receive a snapshot of these files. For a thread. Raises Unavailable: there is no space for it."""
        wanted = sum(file.length for file in files) + limits.snapshot_reserve_bytes
        free = self._free_bytes(self._files.path)
        if free < wanted:
            raise Unavailable(
                Message("metadata_disks.no-room-to-fetch", path=self._files.path, free=free, wanted=wanted)
            )
        self._require_mounted()
        self._incoming_count += 1
        path = self._files.path / f"{INCOMING_PREFIX}{self._incoming_count}"
        path.mkdir(mode=0o700)
        return Incoming(path, self._files, files, self._received)

    def switch(self, generation: str) -> None:
        """Make `generation` current from the next start on; `adopt` makes it so now. For a thread."""
        self._files.switch(generation)

    def adopt(self, generation: str) -> None:
        """Serve the rows of a generation that was received and switched to. Never waits."""
        self._retired.append((self._store, self._files.directory(self.generation)))
        self._store.set_standby(True)
        self._store = self._received.pop(generation)
        self._store.set_standby(False)
        self.live = self._store.live
        self.generation = generation

    def clean(self) -> None:
        """Close and remove replaced generations that are no longer read. For a thread."""
        with self._disk:
            for item in [item for item in self._retired if item[0] not in self._scans]:
                self._retired.remove(item)
                item[0].close()
                self._closed.append(item[1])
            self._closed = [path for path in self._closed if not self._is_removed(path)]

    def _is_removed(self, path: Path) -> bool:
        """Remove `path`. A failure is no reason to end the node: it is tried again, at the latest at the next start."""
        try:
            self._files.remove(path)
        except OSError as error:
            log.warning("a replaced registry is not removed yet", path=str(path), why=str(error))
            return False
        return True


class Checkpoint:
    """A frozen copy of a store, as files. Every method waits for the disk."""

    def __init__(self, path: Path) -> None:
        self._path: Final = path
        names = sorted(entry.name for entry in path.iterdir())
        self.files: Final = tuple(SnapshotFile(name, (path / name).stat().st_size) for name in names)

    def read(self, file: int, start: int, stop: int) -> bytes:
        """Bytes [start, stop) of one file, fewer at its end."""
        opened = os.open(self._path / self.files[file].name, os.O_RDONLY)
        try:
            return os.pread(opened, stop - start, start)
        finally:
            os.close(opened)

    def close(self) -> None:
        """Remove it."""
        GenerationFiles(self._path.parent).remove(self._path)


class Received:
    """A generation that is complete, on disk and checked, and not current yet."""

    def __init__(self, generation: str, files: GenerationFiles, received: dict[str, RocksStore]) -> None:
        self.generation: Final = generation
        self._files: Final = files
        self._received: Final = received

    @property
    def reader(self) -> LiveReader:
        return self._received[self.generation].reader()

    def abandon(self) -> None:
        """Remove it. For a thread."""
        self._received.pop(self.generation).close()
        self._files.remove(self._files.directory(self.generation))


class Incoming:
    """A snapshot that is being received into its own directory. Every method waits for the disk."""

    def __init__(
        self, path: Path, files: GenerationFiles, expected: tuple[SnapshotFile, ...], received: dict[str, RocksStore]
    ) -> None:
        self._path: Final = path
        self._files: Final = files
        self._expected: Final = expected
        self._received: Final = received

    def write(self, file: int, start: int, data: bytes) -> None:
        """Write bytes at their place in a file; this may be repeated."""
        opened = os.open(self._path / self._expected[file].name, os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            while data:
                written = os.pwrite(opened, data, start)
                data, start = data[written:], start + written
        finally:
            os.close(opened)

    def finish(self) -> Received:
        """Make it durable, name it, and read every row once. Raises SnapshotUnusable: the copy is removed."""
        for file in self._expected:
            self._sync(file)
        sync_folder(self._path)
        name = self._files.next_name()
        path = self._files.promote(self._path, name)
        try:
            self._received[name] = _read_through(path)
        except Unavailable as error:
            self._files.remove(path)
            raise SnapshotUnusable(f"the snapshot received as {path} cannot be read: {error}") from error
        return Received(name, self._files, self._received)

    def abandon(self) -> None:
        """Remove everything received so far."""
        shutil.rmtree(self._path, ignore_errors=True)  # `finish` may have removed it

    def _sync(self, file: SnapshotFile) -> None:
        opened = os.open(self._path / file.name, os.O_RDWR | os.O_CREAT, 0o600)
        try:
            length = os.fstat(opened).st_size
            if length != file.length:
                raise SnapshotUnusable(f"{self._path / file.name}: expected {file.length} bytes, found {length}")
            sync_file(opened)
        finally:
            os.close(opened)


def _read_through(path: Path) -> RocksStore:
    """Open a store and read every row: each block's checksum is verified, and damage raises."""
    store = RocksStore(path)
    try:
        store.set_standby(True)  # until it is adopted: the current store still has its cache
        store.read_through()
        store.flush()
    except BaseException:
        store.close()
        raise
    return store
