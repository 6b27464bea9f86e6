"""Append records, large ones past the page cache.        Floor: blobs (driver). Called by: blobs.storage.

Law: a direct write covers only whole blocks that lie within the new records, so it never touches a block that holds
older bytes. The partial blocks at both ends, small records, and whatever a direct write did not take go through the
page cache. Nothing is durable before the volume is synced. A directory that refuses direct writes gets buffered ones.
Source: open(2), O_DIRECT. Decision 84.
"""

import contextlib
import errno
import mmap
import os
from collections.abc import Iterator, Sequence
from itertools import groupby
from pathlib import Path
from typing import Final

import structlog

from mys3d import limits
from mys3d.blobs.volume import DiskCalls, Volume, between, write_all
from mys3d.ports import Buffer

log = structlog.get_logger("mys3d.blobs")

_O_DIRECT: Final = getattr(os, "O_DIRECT", 0)  # macOS has none, and no file system of it gets direct writes


class Appender:
    """Appends records to the volumes of one directory. Used by one thread at a time."""

    def __init__(self, folder: Path, calls: DiskCalls) -> None:
        self._calls: Final = calls
        self._block_bytes = calls.direct_block_bytes(folder)  # 0: all writes are buffered
        self._aligned: memoryview | None = None  # None: no direct write has needed it yet

    def append(self, target: Volume, records: Sequence[Sequence[Buffer]]) -> None:
        """Write and sync records, each given in pieces. If this raises OSError, nothing was appended."""
        offset = target.end
        for is_direct, adjacent in groupby(records, self._is_direct):
            pieces = [piece for each in adjacent for piece in each]
            size = sum(map(len, pieces))
            if is_direct:
                self._write_large(target, pieces, offset, size)
            else:
                write_all(self._calls, target.fd, pieces, offset)
            offset += size
        target.sync_to(offset)

    def _is_direct(self, record: Sequence[Buffer]) -> bool:
        return self._block_bytes > 0 and sum(map(len, record)) >= limits.direct_bytes_min

    def _write_large(self, target: Volume, pieces: Sequence[Buffer], offset: int, size: int) -> None:
        """The direct write comes first: the kernel would flush dirty pages that share a large folio with its range."""
        start = -offset % self._block_bytes
        stop = size - (offset + size) % self._block_bytes
        stop = start + self._write_blocks(target, between(pieces, start, stop), offset + start)
        write_all(self._calls, target.fd, between(pieces, 0, start), offset)
        write_all(self._calls, target.fd, between(pieces, stop, size), offset + stop)

    def _write_blocks(self, target: Volume, pieces: Sequence[memoryview], offset: int) -> int:
        """Write whole blocks directly. Return how many bytes were written, which may be fewer. Raises OSError."""
        fd = self._open(target)
        if fd is None:
            return 0
        written = 0
        try:
            for blocks in self._copies(pieces):
                count = self._calls.write(fd, [blocks], offset + written)
                written += count
                if count < len(blocks):
                    break
        except OSError as error:
            if error.errno != errno.EINVAL:
                raise
            self._turn_off(target, error)
        finally:
            os.close(fd)
        return written

    def _open(self, target: Volume) -> int | None:
        """Open the volume once more, since O_DIRECT on its own descriptor would apply to its readers too.

        None: it cannot be opened now, or its path leads to another file. The directory detects a missing disk itself.
        """
        try:
            fd = os.open(target.path, os.O_WRONLY | _O_DIRECT | os.O_CLOEXEC)
        except OSError as error:
            if error.errno == errno.EINVAL:
                self._turn_off(target, error)
            return None
        with contextlib.ExitStack() as undo:
            undo.callback(os.close, fd)
            if not os.path.samestat(os.fstat(fd), os.fstat(target.fd)):
                return None
            undo.pop_all()
        return fd

    def _turn_off(self, target: Volume, error: OSError) -> None:
        self._block_bytes = 0
        log.info("blobs.direct_writes_refused", folder=str(target.path.parent), why=str(error))

    def _copies(self, pieces: Sequence[memoryview]) -> Iterator[memoryview]:
        """The same bytes in aligned memory, one buffer at a time. Each is valid until the next is requested."""
        aligned = self._aligned = self._aligned or _aligned_buffer()
        filled = 0
        for piece in pieces:
            rest = piece
            while rest:
                count = min(len(rest), len(aligned) - filled)
                aligned[filled : filled + count] = rest[:count]
                rest, filled = rest[count:], filled + count
                if filled == len(aligned):
                    yield aligned
                    filled = 0
        if filled:
            yield aligned[:filled]


def _aligned_buffer() -> memoryview:
    """In a huge page, the buffer is one segment of a disk request instead of hundreds."""
    memory = mmap.mmap(-1, limits.direct_buffer_bytes, flags=mmap.MAP_PRIVATE)
    if hasattr(mmap, "MADV_HUGEPAGE"):
        with contextlib.suppress(OSError):  # this kernel has no transparent huge pages
            memory.madvise(mmap.MADV_HUGEPAGE)
    return memoryview(memory)
