"""One append-only file of blobs, with holes where blobs were removed.        Floor: blobs (driver). Called by:
directory.

Law: bytes below `end` are durable and never rewritten, only punched out once no row names them. Bytes from `end` on
were never acknowledged. A volume is created under a temporary name, synced, renamed, and its directory synced. A hole
keeps the size of the file and reads as zeros. Python has no call for it, so this calls fallocate(2) of libc with
FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import os
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Final

from mys3d import limits
from mys3d.blobs import record
from mys3d.blobs.file_systems import Holes, direct_block_bytes_at, holes_at
from mys3d.blobs.record import VolumeHeader
from mys3d.filesystem.durable import exists, list_matching, reserve, sync_data, sync_folder

if TYPE_CHECKING:  # every command loads this module to find its node, and the ports import Trio
    from mys3d.ports import Buffer

UNSUPPORTED: Final = (errno.EOPNOTSUPP, errno.ENOSYS, errno.ENODEV)  # this system or file system has no holes
_KEEP_SIZE: Final = 1  # linux/falloc.h
_PUNCH_HOLE: Final = 2
_libc = ctypes.CDLL(None, use_errno=True)
# musl has only the plain name, always with 64-bit offsets; in a 32-bit glibc only the other name has them.
_fallocate = getattr(_libc, "fallocate64", None) or getattr(_libc, "fallocate", None)  # None: not Linux
SUFFIX: Final = ".volume"
UNFINISHED: Final = ".new"
FULL: Final = (errno.ENOSPC, errno.EDQUOT)  # the disk is full, which may change
SCARCE: Final = (errno.EMFILE, errno.ENFILE)  # too many open files: temporary, and not a fault of the disk
_FOLIO_BYTES_MAX: Final = 2 * limits.MIB  # the largest group of pages in the page cache
_BUFFERS_MAX: Final = 1000  # Linux IOV_MAX is 1,024 buffers a call


if _fallocate is not None:
    _fallocate.argtypes = (ctypes.c_int, ctypes.c_int, ctypes.c_int64, ctypes.c_int64)
    _fallocate.restype = ctypes.c_int


def punch_hole(fd: int, offset: int, size: int) -> None:
    """Punch [offset, offset + size) out of an open file. Raises OSError: UNSUPPORTED if there are no holes here."""
    if _fallocate is None:
        raise OSError(errno.ENOSYS, os.strerror(errno.ENOSYS))
    while _fallocate(fd, _PUNCH_HOLE | _KEEP_SIZE, offset, size) != 0:
        number = ctypes.get_errno()
        if number != errno.EINTR:
            raise OSError(number, os.strerror(number))


@dataclass(frozen=True, slots=True)
class DiskCalls:
    """The calls that fail on a bad disk. Tests replace them to cause faults."""

    write: Callable[[int, Sequence[Buffer], int], int] = os.pwritev
    sync: Callable[[int], None] = sync_data
    allocate: Callable[[int, int, int], None] = reserve
    punch: Callable[[int, int, int], None] = punch_hole
    unlink: Callable[[Path], None] = os.unlink
    holes: Callable[[Path], Holes] = holes_at
    direct_block_bytes: Callable[[Path], int] = direct_block_bytes_at


@dataclass(slots=True)
class Volume:
    """A volume. One thread at a time appends; any thread that has it pinned may read from `fd`."""

    path: Path
    fd: int  # -1: closed for now; see shelf.py
    header: VolumeHeader
    end: int
    calls: DiskCalls = field(default_factory=DiskCalls)
    pins_count: int = 0  # readers and writers; guarded by the lock of its shelf
    access: int = os.O_RDWR

    @property
    def size(self) -> int:
        """Bytes of the file, including the preallocated ones."""
        return os.fstat(self.fd).st_size

    def set_aside_bytes(self) -> int:
        """Bytes preallocated for later records; 0 if the volume was closed meanwhile."""
        try:
            return self.size - self.end
        except OSError as error:
            if error.errno != errno.EBADF:
                raise
            return 0

    def preallocate(self, wanted_bytes: int, size_max: int) -> None:
        """Make sure that `wanted_bytes` after `end` are allocated. The next sync covers it. Raises OSError.

        The file doubles, in limited steps, so that it has few extents and an almost empty volume takes almost nothing.
        """
        size, needed = self.size, self.end + wanted_bytes
        if needed <= size:
            return
        step = min(max(size, limits.preallocation_bytes_min), limits.preallocation_bytes_max)
        try:
            self.calls.allocate(self.fd, size, max(needed, min(size + step, size_max)) - size)
        except OSError as error:
            if error.errno not in FULL:
                raise
            self.calls.allocate(self.fd, size, needed - size)

    def sync_to(self, end: int) -> None:
        """Sync what was written up to `end`, which then becomes the end. Raises OSError."""
        self.calls.sync(self.fd)
        self.end = end

    def drop_tail(self) -> None:
        """Cut the file at `end`, in the page cache too, where pages may look clean after a failed sync."""
        os.ftruncate(self.fd, self.end)

    def cut(self) -> None:
        """Cut the file at `end`, and sync. Raises OSError."""
        self.drop_tail()
        self.calls.sync(self.fd)

    def punch(self, offset: int, length: int) -> int:
        """Punch out the data of the record at `offset`; its header stays. Return the hole's size. Raises OSError."""
        start, stop = record.punched_range(offset, length)
        stop = min(stop, self.size)  # a damaged file may end within the record
        if start >= stop:
            return 0
        self.calls.punch(self.fd, start, stop - start)
        return stop - start

    def drop_cached(self, start: int, stop: int | None = None) -> None:
        """Have the next read of [start, stop) come from the disk, where the system can. None: up to the end.

        The kernel keeps a page, or a group of pages, that reaches out of the range, so the range is widened.
        """
        if hasattr(os, "posix_fadvise"):
            first = start - start % _FOLIO_BYTES_MAX
            size = 0 if stop is None else stop + -stop % _FOLIO_BYTES_MAX - first
            os.posix_fadvise(self.fd, first, size, os.POSIX_FADV_DONTNEED)

    def open_again(self) -> int:
        """Open the file and return its descriptor, for `take_file`. Raises OSError."""
        return os.open(self.path, self.access | os.O_CLOEXEC)

    def take_file(self, fd: int) -> None:
        """Use `fd` from now on, or close it if another thread has opened the file meanwhile."""
        if self.fd < 0:
            self.fd = fd
        else:
            os.close(fd)

    def close(self) -> None:
        fd, self.fd = self.fd, -1
        if fd >= 0:
            os.close(fd)


def path_of(folder: Path, number: int) -> Path:
    return folder / f"{number:08d}{SUFFIX}"


def create(folder: Path, header: VolumeHeader, size: int, calls: DiskCalls) -> Volume:
    """Create an empty volume of `size` bytes and return it once it is durable. Raises OSError."""
    path = path_of(folder, header.number)
    if exists(path):  # the rename would replace it, and a failure would delete it
        raise FileExistsError(errno.EEXIST, os.strerror(errno.EEXIST), str(path))
    unfinished = path.with_suffix(UNFINISHED)
    unfinished.unlink(missing_ok=True)
    fd = os.open(unfinished, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
    try:
        calls.allocate(fd, 0, size)
        write_all(calls, fd, [record.encode_volume_header(header)], 0)
        calls.sync(fd)
        os.rename(unfinished, path)
        sync_folder(folder)
    except OSError:
        os.close(fd)
        with contextlib.suppress(OSError):  # the next call removes what remains under the temporary name
            unfinished.unlink(missing_ok=True)
            path.unlink(missing_ok=True)  # it may have been renamed, but not durably
        raise
    return Volume(path, fd, header, record.RECORDS_START, calls)


def open_volume(path: Path, calls: DiskCalls, access: int = os.O_RDWR) -> Volume:
    """Open a volume. Its `end` is not known yet (0). Raises Malformed if its header is unreadable."""
    fd = os.open(path, access | os.O_CLOEXEC)
    try:
        header = record.parse_volume_header(os.pread(fd, record.RECORDS_START, 0))
        if path_of(path.parent, header.number) != path:
            raise record.Malformed(f"{path} says that it is volume {header.number}")
    except (OSError, record.Malformed):
        os.close(fd)
        raise
    return Volume(path, fd, header, 0, calls, access=access)


def list_volumes(folder: Path) -> list[Path]:
    """The volumes of a directory, oldest first, readable or not. Raises OSError."""
    return list_matching(folder, f"[0-9]*{SUFFIX}")


def next_number(folder: Path) -> int:
    """The next free number, counting unreadable volumes too."""
    return max((int(path.stem) for path in list_volumes(folder)), default=0) + 1


def write_all(calls: DiskCalls, fd: int, buffers: Sequence[Buffer], offset: int) -> None:
    """Write all buffers at `offset`, and continue after short writes."""
    for first in range(0, len(buffers), _BUFFERS_MAX):
        group = buffers[first : first + _BUFFERS_MAX]
        expected = sum(map(len, group))
        written = calls.write(fd, group, offset)
        if written < expected:
            _write_rest(calls, fd, b"".join(group), written, offset)
        offset += expected


def _write_rest(calls: DiskCalls, fd: int, data: bytes, written: int, offset: int) -> None:
    while written < len(data):
        count = calls.write(fd, [memoryview(data)[written:]], offset + written)
        if count == 0:
            raise OSError(f"wrote 0 of {len(data) - written} bytes")
        written += count


def between(pieces: Sequence[Buffer], start: int, stop: int) -> list[memoryview]:
    """Bytes [start, stop) of the concatenated pieces."""
    views, position = [], 0
    for piece in pieces:
        if view := memoryview(piece)[max(0, start - position) : max(0, stop - position)]:
            views.append(view)
        position += len(piece)
    return views
