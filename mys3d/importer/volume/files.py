"""The only access to the files of a volume.

Invariant: everything is opened read-only and one name at a time, so that no symbolic link is followed. Only regular
files are read. Something is absent only if the file system says so; every other failure raises Unreadable. All
functions block, and run in a thread.
"""

import enum
import errno
import os
import stat
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import groupby
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.importer.source import Unreadable
from mys3d.messages import Message

Names = tuple[bytes, ...]  # a path below a directory

SYSTEM: Final = b".minio.sys"

_FLAGS: Final = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC
_ABSENT: Final = (errno.ENOENT, errno.ENAMETOOLONG)


class Kind(enum.Enum):
    FILE = enum.auto()
    DIRECTORY = enum.auto()
    OTHER = enum.auto()  # a symbolic link or a special file


def shown(names: Sequence[bytes]) -> str:
    return b"/".join(names).decode(errors="backslashreplace")


class Directory:
    """An open directory of the volume. Use it in a `with` statement."""

    def __init__(self, descriptor: int, names: Names) -> None:
        self._descriptor = descriptor
        self.names = names  # from the top of the volume

    @classmethod
    def top(cls, path: Path) -> "Directory":
        """The operator gave this path, so links in it are followed. Raises OSError."""
        return cls(os.open(path, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC), ())

    def __enter__(self) -> "Directory":
        return self

    def __exit__(self, *_: object) -> None:
        os.close(self._descriptor)

    def fileno(self) -> int:
        return self._descriptor

    def child(self, name: bytes) -> "Directory | None":
        """None: it is absent, or is a regular file."""
        if name in (b"", b".", b"..") or b"/" in name or b"\0" in name:
            return None
        try:
            return Directory(os.open(name, _FLAGS | os.O_DIRECTORY, dir_fd=self._descriptor), (*self.names, name))
        except OSError as error:
            if error.errno in _ABSENT:
                return None
            if error.errno not in (errno.ENOTDIR, errno.ELOOP):
                raise self._failure(error, name) from error
        self.status(name)  # it refuses links and special files
        return None

    @contextmanager
    def below(self, names: Sequence[bytes]) -> Iterator["Directory | None"]:
        """The directory at a path, or None as for `child`."""
        current: Directory | None = self
        for name in names:
            assert current is not None
            parent = current
            try:
                current = parent.child(name)
            finally:
                if parent is not self:
                    parent.__exit__()
            if current is None:
                break
        try:
            yield current
        finally:
            if current is not None and current is not self:
                current.__exit__()

    def status(self, name: bytes) -> os.stat_result | None:
        """Of a regular file or a directory. None: it is absent."""
        if name in (b"", b"..") or b"/" in name or b"\0" in name:
            return None
        try:
            status = os.stat(name, dir_fd=self._descriptor, follow_symlinks=False)
        except OSError as error:
            if error.errno in _ABSENT:
                return None
            raise self._failure(error, name) from error
        if stat.S_ISLNK(status.st_mode):
            raise Unreadable(Message("import_volume.link", path=shown((*self.names, name))))
        if not stat.S_ISREG(status.st_mode) and not stat.S_ISDIR(status.st_mode):
            raise Unreadable(Message("import_volume.special-file", path=shown((*self.names, name))))
        return status

    def entries(self) -> Iterator[tuple[bytes, Kind]]:
        """In any order."""
        try:
            with os.scandir(self._descriptor) as entries:
                for entry in entries:
                    yield os.fsencode(entry.name), _kind(entry)
        except OSError as error:
            raise self._failure(error) from error

    def read(self, name: bytes, bytes_max: int) -> bytes | None:
        """A whole file. None: it is absent, or is a directory."""
        with self.file(name) as file:
            if file is None:
                return None
            if file.size > bytes_max:
                raise Unreadable(
                    Message("import_volume.file-too-large", path=str(file), size=file.size, most=bytes_max)
                )
            return file.read(0, file.size)

    @contextmanager
    def file(self, name: bytes) -> Iterator["File | None"]:
        """None: it is absent, or is a directory. The type is checked first, because opening a device has effects."""
        status = self.status(name)
        if status is None or stat.S_ISDIR(status.st_mode):
            yield None
            return
        try:
            descriptor = os.open(name, _FLAGS, dir_fd=self._descriptor)
        except OSError as error:
            raise self._failure(error, name) from error
        try:
            yield File(descriptor, (*self.names, name), status.st_size)
        finally:
            os.close(descriptor)

    def _failure(self, error: OSError, *name: bytes) -> Unreadable:
        return failure(error, shown((*self.names, *name)) or Message("import_volume.the-volume"))


class File:
    def __init__(self, descriptor: int, names: Names, size: int) -> None:
        self._descriptor = descriptor
        self._names = names
        self.size = size

    def __str__(self) -> str:
        return shown(self._names)

    def read(self, offset: int, length: int) -> bytes:
        """Exactly these bytes."""
        data = b""
        try:
            while len(data) < length and (more := os.pread(self._descriptor, length - len(data), offset + len(data))):
                data += more
        except OSError as error:
            raise failure(error, str(self)) from error
        if len(data) < length:
            raise Unreadable(
                Message("import_volume.file-truncated", path=str(self), size=self.size, least=offset + length)
            )
        return data


def _kind(entry: os.DirEntry[str]) -> Kind:
    if entry.is_dir(follow_symlinks=False):
        return Kind.DIRECTORY
    return Kind.FILE if entry.is_file(follow_symlinks=False) else Kind.OTHER


def failure(error: OSError, subject: str | Message) -> Unreadable:
    """`subject`: a path, or the volume as a whole."""
    why = str(error.strerror)
    if error.errno == errno.EACCES:
        return Unreadable(Message("import_volume.read-denied", subject=subject, why=why, user=os.geteuid()))
    return Unreadable(Message("import_volume.read-failed", subject=subject, why=why))


def in_order(names: Callable[[], Iterable[bytes]]) -> Iterator[bytes]:
    """Each name once, sorted with bounded memory: each pass over them keeps the smallest that are left."""
    last = b""
    while True:
        smallest: list[bytes] = []
        cutoff: bytes | None = None  # None: no name was dropped
        for name in names():
            if name > last and (cutoff is None or name < cutoff):
                smallest.append(name)
                if len(smallest) == 2 * limits.minio_names_max:
                    smallest.sort()
                    del smallest[limits.minio_names_max :]
                    cutoff = smallest[-1]
        smallest.sort()
        yield from (name for name, _ in groupby(smallest))
        if cutoff is None:
            return
        last = cutoff
