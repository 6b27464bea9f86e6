"""The directory that an export writes to.        Floor: backup. Called by: job, cli.

Law: no symbolic link in it is followed and no existing file is replaced, so nothing is written outside of it or over a
user's file. A file gets its name only when it is complete and synced, and is listed in `objects.jsonl` after that.
"""

import errno
import fcntl
import hashlib
import os
import stat
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import BinaryIO, Final, cast

import msgspec

from mys3d import limits
from mys3d.backup.export.names import NAME_BYTES_MAX, PATH_BYTES_MAX, Rules
from mys3d.backup.export.records import Record
from mys3d.filesystem.durable import is_file, list_matching, nearest_existing, sync_ancestors, sync_file
from mys3d.node.mirrors.locks import NO_LOCKS

STATE: Final = "_mys3d-export"  # no bucket's name begins with an underscore
OBJECTS: Final = "objects.jsonl"
FAILURES: Final = "failures.jsonl"
_LOCK: Final = "lock"
_PARTIAL: Final = ".partial"
_DIRECTORY: Final = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
_FILE: Final = os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC  # opening a FIFO must not block
# This path cannot be used, but another one may be: something is in the way, or the name is refused.
_BAD_PATH: Final = (
    errno.EEXIST, errno.ENOTDIR, errno.ELOOP, errno.EINVAL, errno.EILSEQ, errno.ENAMETOOLONG, errno.ENOENT,
    errno.EACCES, errno.EPERM, errno.EXDEV, errno.EMLINK,
)  # fmt: skip
_NO_HARD_LINKS: Final = (errno.EPERM, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS)
_SOME_TIME_SECONDS: Final = 1_000_000_000
_record: Final = msgspec.json.Decoder(Record).decode


class Busy(Exception):
    """Another export is writing to this destination."""


class NoPath(Exception):
    """None of the paths for an object can be used."""


@dataclass(frozen=True, slots=True)
class Partial:
    """A complete file that does not have its name yet."""

    name: str
    size: int
    sha256: str


def exported_earlier(root: Path) -> Iterator[Record]:
    """The records of earlier runs whose files are still there. Writes nothing. Raises OSError."""
    if not is_file(root / STATE / OBJECTS):
        return
    with (root / STATE / OBJECTS).open("rb") as file:
        while line := file.readline(limits.export_record_bytes_max):
            try:
                record = _record(line)
            except (msgspec.DecodeError, UnicodeDecodeError):
                continue  # torn by an interruption: the object is exported again, and its file is recognised
            if record.path is None or _is_there(root, record.path, record.size):
                yield record


def _is_there(root: Path, path: str, size: int) -> bool:
    try:
        status = os.lstat(bytes(root) + b"/" + path.rstrip("/").encode())
    except (OSError, ValueError):
        return False
    return (
        stat.S_ISDIR(status.st_mode) if path.endswith("/") else stat.S_ISREG(status.st_mode) and status.st_size == size
    )


def space_at(root: Path) -> tuple[int, int]:
    """The free bytes, including partial files that the next run removes, and the size of a block. Raises OSError."""
    status = os.statvfs(nearest_existing(root))
    leftovers = sum(path.lstat().st_size for path in list_matching(root / STATE, f"*{_PARTIAL}"))
    return status.f_bavail * status.f_frsize + leftovers, max(status.f_frsize, 1)


def assumed_rules(root: Path, *, is_portable: bool) -> Rules:
    """What is known of a destination without writing to it. Raises OSError."""
    existing = nearest_existing(root)
    name_max, path_max = os.pathconf(existing, "PC_NAME_MAX"), os.pathconf(existing, "PC_PATH_MAX")
    return Rules(
        ignores_case=is_portable,
        is_restricted=is_portable,
        name_bytes_max=name_max if 0 < name_max < NAME_BYTES_MAX else NAME_BYTES_MAX,
        path_bytes_max=(path_max if path_max > 0 else PATH_BYTES_MAX) - len(bytes(root)) - 2,  # a slash and a NUL
    )


class Destination:
    """An open and locked destination. Every method raises OSError."""

    def __init__(self, root: Path, *, is_portable: bool = False) -> None:
        """Create it if necessary, and find out what it accepts. Raises Busy."""
        root.mkdir(mode=0o700, parents=True, exist_ok=True)
        sync_ancestors(root)
        self._changed: Final = {""}  # directories with entries that are not synced yet
        self._partials_count = 0
        with ExitStack() as stack:
            self._root: Final = os.open(root, _DIRECTORY & ~os.O_NOFOLLOW)
            stack.callback(os.close, self._root)
            self._state: Final = stack.enter_context(self._directory([STATE]))
            _lock(stack.enter_context(self._open(_LOCK, os.O_RDWR | os.O_CREAT, "r+b")), root)
            self._remove_partials()
            stack.callback(self._remove_partials)
            self._threads: Final = stack.enter_context(ThreadPoolExecutor(limits.export_sync_threads))
            self.rules: Final = self._probe_names(assumed_rules(root, is_portable=is_portable))
            self.is_private, self.keeps_times = self._probe_attributes()
            self._stack: Final = stack.pop_all()

    def close(self) -> None:
        self._stack.close()

    @contextmanager
    def create(self, modified_ms: int | None = None) -> Iterator[tuple[str, BinaryIO]]:
        """Yield the name of a new partial file, and the file. It is removed if the block raises."""
        self._partials_count += 1
        name = f"{self._partials_count}{_PARTIAL}"
        file = self._open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, "wb")
        try:
            with file:
                yield name, file
            if modified_ms is not None and self.keeps_times:
                os.utime(name, ns=(modified_ms * 1_000_000,) * 2, dir_fd=self._state)
        except BaseException:
            self._remove(name)
            raise

    def sync_partials(self, partials: Iterable[Partial]) -> None:
        list(self._threads.map(self._sync_file, [partial.name for partial in partials]))

    def publish(self, partial: Partial | None, candidates: Sequence[str]) -> str:
        """Give a synced file the first of these paths that is free, or has the same contents; return that path.

        Without a file, make a directory. Raises NoPath.
        """
        reason = ""
        try:
            for path in candidates:
                *parents, name = path.split("/")
                try:
                    with self._directory(parents) as directory:
                        if partial is not None:
                            self._move(partial, directory, name.encode())
                except OSError as error:
                    if error.errno not in _BAD_PATH:
                        raise
                    reason = reason or f"{path}: {error.strerror}"
                    continue
                # A run that was killed may have made the directories above it, and not synced them.
                self._changed.update("/".join(parents[:depth]) for depth in range(len(parents) + 1))
                return path
            raise NoPath(f"the destination has no usable path for it ({reason})")
        finally:
            if partial is not None:
                self._remove(partial.name)

    def append(self, lines: Iterable[bytes]) -> None:
        """Make the published names durable, then add their records to the list of objects."""
        list(self._threads.map(self._sync_directory, self._changed))
        self._changed.clear()
        with self._open(OBJECTS, os.O_WRONLY | os.O_CREAT | os.O_APPEND, "ab") as file:
            file.writelines(line + b"\n" for line in lines)

    def replace_list(self, name: str, lines: Iterable[bytes]) -> None:
        """Write OBJECTS or FAILURES anew, atomically."""
        with self.create() as (partial, file):
            file.writelines(line + b"\n" for line in lines)
        self._sync_file(partial)
        os.rename(partial, name, src_dir_fd=self._state, dst_dir_fd=self._state)
        self._sync_directory(STATE)

    @contextmanager
    def _directory(self, components: Sequence[str]) -> Iterator[int]:
        """Open a directory one component at a time, and create those that are missing."""
        fd = os.dup(self._root)
        try:
            for depth, component in enumerate(components):
                assert component not in ("", ".", ".."), f"a path has the component {component!r}"
                try:
                    child = os.open(component.encode(), _DIRECTORY, dir_fd=fd)
                except FileNotFoundError:
                    os.mkdir(component.encode(), 0o700, dir_fd=fd)
                    self._changed.add("/".join(components[:depth]))
                    child = os.open(component.encode(), _DIRECTORY, dir_fd=fd)
                fd, parent = child, fd
                os.close(parent)
            yield fd
        finally:
            os.close(fd)

    def _move(self, partial: Partial, directory: int, name: bytes) -> None:
        """Raises FileExistsError, unless the existing file has the same contents, as after an interruption."""
        try:
            self._link(partial.name, directory, name)
        except FileExistsError:
            if not _has_contents(directory, name, partial):
                raise

    def _link(self, partial: str, directory: int, name: bytes) -> None:
        """A hard link never replaces a file. LIMIT: without hard links, one that appears at this very moment is."""
        try:
            os.link(partial, name, src_dir_fd=self._state, dst_dir_fd=directory)
        except OSError as error:
            if error.errno not in _NO_HARD_LINKS:
                raise
            if _exists(directory, name):
                raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST)) from error
            os.rename(partial, name, src_dir_fd=self._state, dst_dir_fd=directory)

    def _open(self, name: str, flags: int, mode: str) -> BinaryIO:
        fd = os.open(name.encode(), flags | _FILE, 0o600, dir_fd=self._state)
        return cast(BinaryIO, os.fdopen(fd, mode))

    def _remove(self, name: str) -> None:
        with suppress(FileNotFoundError):
            os.unlink(name.encode(), dir_fd=self._state)

    def _remove_partials(self) -> None:
        for name in os.listdir(self._state):
            if name.endswith(_PARTIAL):
                os.unlink(name, dir_fd=self._state)

    def _sync_file(self, name: str) -> None:
        with self._open(name, os.O_WRONLY, "ab") as file:
            sync_file(file.fileno())

    def _sync_directory(self, path: str) -> None:
        fd = os.open(path.encode() or b".", _DIRECTORY, dir_fd=self._root)
        try:
            sync_file(fd)
        except OSError as error:
            if error.errno not in (errno.EINVAL, errno.ENOTSUP):  # some network file systems cannot sync directories
                raise
        finally:
            os.close(fd)

    def _probe_names(self, assumed: Rules) -> Rules:
        """Some file systems refuse a character, and others store another one in its place."""
        odd, accented = f'"*:<>?\\|{_PARTIAL}', f"Probe-\u00e9{_PARTIAL}"
        for name in (odd, accented):
            try:
                self._open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, "wb").close()
            except OSError as error:
                if error.errno not in _BAD_PATH:
                    raise
        variants = (accented.replace("P", "p"), accented.replace("\u00e9", "e\u0301"))
        ignores_case = assumed.ignores_case or any(_exists(self._state, name.encode()) for name in variants)
        is_restricted = assumed.is_restricted or odd not in os.listdir(self._state)
        self._remove_partials()
        return replace(assumed, ignores_case=ignores_case, is_restricted=is_restricted)

    def _probe_attributes(self) -> tuple[bool, bool]:
        """Whether files keep their private mode, and whether their modification time can be set."""
        with self.create() as (name, _):
            pass
        with suppress(PermissionError):  # shows in the time below
            os.utime(name, (_SOME_TIME_SECONDS, _SOME_TIME_SECONDS), dir_fd=self._state)
        status = os.stat(name, dir_fd=self._state)
        self._remove(name)
        return not status.st_mode & 0o077, int(status.st_mtime) == _SOME_TIME_SECONDS


def _lock(file: BinaryIO, root: Path) -> None:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError as error:
        raise Busy(f"another export is writing to {root}") from error
    except OSError as error:
        if error.errno not in NO_LOCKS:
            raise


def _exists(directory: int, name: bytes) -> bool:
    try:
        os.stat(name, dir_fd=directory, follow_symlinks=False)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.EINVAL, errno.EILSEQ):
            raise
        return False
    return True


def _has_contents(directory: int, name: bytes, partial: Partial) -> bool:
    status = os.stat(name, dir_fd=directory, follow_symlinks=False)
    if not stat.S_ISREG(status.st_mode) or status.st_size != partial.size:
        return False
    with open(os.open(name, os.O_RDONLY | _FILE, dir_fd=directory), "rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest() == partial.sha256
