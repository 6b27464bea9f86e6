"""Makes files durable, with the calls that each system has, and looks for files without hiding errors.

Invariant: when a call returns, the drive itself has the bytes, and not only its cache. A file that is written aside is
there whole, as it was before, or not at all. Only a process whose files go when it ends may call `sync_nothing`.
Source: fsync(2) and fcntl(2) of macOS: fsync hands data to the drive, F_FULLFSYNC waits until it is on the medium.
"""

import errno
import fcntl
import os
import stat
from collections.abc import Callable
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final, Protocol

_FULL_SYNC: Final[int | None] = getattr(fcntl, "F_FULLFSYNC", None)  # None: fsync does it, as on Linux
_NO_FULL_SYNC: Final = (errno.ENOTSUP, errno.EINVAL, errno.ENOTTY)  # what network file systems answer
_CANNOT_SYNC: Final = (errno.EACCES, errno.EPERM, errno.EROFS, errno.EINVAL, errno.ENOTSUP)
_NOTHING_THERE: Final = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)

_is_temporary = False


def sync_nothing() -> None:
    """From now on wait for no disk: the files of this process are for tests, and are removed when it ends."""
    global _is_temporary
    _is_temporary = True


def sync_file(fd: int) -> None:
    """Make a file durable with its metadata; for a directory, its entries. Raises OSError."""
    if _is_temporary:
        return
    if _FULL_SYNC is not None:
        try:
            fcntl.fcntl(fd, _FULL_SYNC)
        except OSError as error:
            if error.errno not in _NO_FULL_SYNC:
                raise
        else:
            return
    os.fsync(fd)


def sync_data(fd: int) -> None:
    """Make the bytes of a file durable, and its length. Raises OSError."""
    if _is_temporary:
        return
    if hasattr(os, "fdatasync"):
        os.fdatasync(fd)
    else:
        sync_file(fd)


def sync_folder(folder: Path) -> None:
    """Make durable what was created, renamed or removed in `folder`. Raises OSError."""
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        sync_file(fd)
    finally:
        os.close(fd)


def sync_ancestors(folder: Path) -> None:
    """Make the path to `folder` durable within its file system, whichever process created it. Raises OSError."""
    try:
        # By "..", because the working directory has no absolute path once its disk was detached.
        while (above := (folder / "..").stat()).st_dev == (own := folder.stat()).st_dev and above.st_ino != own.st_ino:
            folder /= ".."
            sync_folder(folder)
    except OSError as error:
        if error.errno not in _CANNOT_SYNC:  # a folder of another account, or a file system without such syncs
            raise


def reserve(fd: int, offset: int, size: int) -> None:
    """Reserve space for `size` bytes at `offset`, beyond the end of a file. Raises OSError.

    Where a system cannot, the file only becomes longer: a full disk then shows when the bytes are written.
    """
    if hasattr(os, "posix_fallocate"):
        os.posix_fallocate(fd, offset, size)
    elif os.fstat(fd).st_size < offset + size:
        os.ftruncate(fd, offset + size)


def require_mounted(folder: Path, name: str) -> None:
    """Call this before creating something in `folder`, which always contains `name`.

    Raises OSError without it: `folder` may be an empty mount point, and the write would go to the system disk.
    """
    if not exists(folder / name):
        raise FileNotFoundError(errno.ENOENT, f"it has no file '{name}' any more: is its disk mounted?", str(folder))


def exists(path: Path) -> bool:
    """Raises OSError if that cannot be found out. From Python 3.14 on, `Path.exists` says no after any error."""
    return _mode_of(path) is not None


def nearest_existing(path: Path) -> Path:
    """`path`, or else the directory in which it would be created. Raises OSError."""
    return next(place for place in (path, *path.parents) if exists(place))


def is_directory(path: Path) -> bool:
    """Raises OSError, as `exists`."""
    return stat.S_ISDIR(_mode_of(path) or 0)


def is_file(path: Path) -> bool:
    """Raises OSError, as `exists`."""
    return stat.S_ISREG(_mode_of(path) or 0)


def _mode_of(path: Path) -> int | None:
    try:
        return path.stat().st_mode
    except ValueError:  # no file can have this name
        return None
    except OSError as error:
        if error.errno not in _NOTHING_THERE:
            raise
        return None


def list_matching(folder: Path, pattern: str) -> list[Path]:
    """The entries of `folder` whose names match, in order. Empty if there is no such folder. Raises OSError.

    `Path.glob` takes a folder that it cannot list for an empty one: from Python 3.12 on, after any error.
    """
    try:
        return sorted(path for path in folder.iterdir() if fnmatchcase(path.name, pattern))
    except (FileNotFoundError, NotADirectoryError):
        return []


def write_aside(path: Path, data: bytes, prepare: Callable[[Path, int], object] | None = None) -> None:
    """Write beside `path`, sync, rename, sync the directory. The file is 0600.

    `prepare` gets the path and the descriptor of the new file while that is empty.
    Raises OSError: the file is what it was before, or after a failed sync of the directory perhaps the new one.
    """
    unborn = path.with_name(path.name + ".new")
    unborn.unlink(missing_ok=True)  # left by a crash, or put there by another account to read the new file
    fd = os.open(unborn, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
    try:
        try:
            if prepare is not None:
                prepare(unborn, fd)
            _write_and_sync(fd, data)
        finally:
            os.close(fd)
        os.rename(unborn, path)
    except OSError:
        unborn.unlink(missing_ok=True)
        raise
    sync_folder(path.parent)


def write_if_mounted(path: Path, data: bytes, proof: Path) -> None:
    """As `write_aside`, but only onto the disk that has the file `proof`. Raises OSError, as `require_mounted`."""

    def check(*_: object) -> None:
        require_mounted(proof.parent, proof.name)

    check()
    write_aside(path, data, check)  # once the new file exists, it cannot be renamed on any other disk


def _write_and_sync(fd: int, data: bytes) -> None:
    """Write all of `data`, however short the kernel's writes are."""
    while data:
        data = data[os.write(fd, data) :]
    sync_file(fd)


class Files(Protocol):
    """The small files of a node, by their paths within its data directory. Reads and changes wait for the disk."""

    def read(self, name: str) -> bytes:
        """Raises FileNotFoundError, or another OSError."""
        ...

    def write(self, name: str, data: bytes) -> None:
        """As `write_aside`."""
        ...

    def remove(self, name: str) -> None:
        """If it is there. Raises OSError."""
        ...

    def locate(self, name: str) -> Path:
        """Where the operator finds the file that `read` tries first."""
        ...


@dataclass(frozen=True, slots=True)
class Folder:
    """Files in one directory."""

    path: Path

    def read(self, name: str) -> bytes:
        return (self.path / name).read_bytes()

    def write(self, name: str, data: bytes) -> None:
        write_aside(self.path / name, data)

    def remove(self, name: str) -> None:
        (self.path / name).unlink(missing_ok=True)

    def locate(self, name: str) -> Path:
        return self.path / name


class Unsaved:
    """The files of a directory, with changes that stay in memory."""

    def __init__(self, path: Path) -> None:
        self._folder: Final = Folder(path)
        self._changed: Final[dict[str, bytes | None]] = {}

    def read(self, name: str) -> bytes:
        data = self._changed[name] if name in self._changed else self._folder.read(name)
        if data is None:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), name)
        return data

    def write(self, name: str, data: bytes) -> None:
        self._changed[name] = data

    def remove(self, name: str) -> None:
        self._changed[name] = None

    def locate(self, name: str) -> Path:
        return self._folder.locate(name)
