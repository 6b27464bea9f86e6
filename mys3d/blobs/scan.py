"""Find the records of a volume.        Floor: blobs (driver). Called by: opening, verify, compaction, directory.

Law: damage to one record never loses its neighbours. An unreadable stretch is skipped, and only bytes after the last
whole record may be cut. Data is verified where it is not known to have been synced.
"""

import errno
import os
from collections.abc import Callable, Iterator
from typing import Final

import msgspec

from mys3d import limits
from mys3d.blobs import record
from mys3d.blobs.record import Key, Malformed, RecordHeader
from mys3d.blobs.volume import Volume
from mys3d.filesystem.durable import sync_data

_WINDOW: Final = limits.MIB  # bytes searched at a time for the next record
_HEADERS_BYTES: Final = 64 * limits.KIB  # read at a time while records are small
_SECTOR: Final = 4 * limits.KIB  # the unit in which the kernel reports unreadable bytes
_ZEROS: Final = bytes(_WINDOW)

OnBad = Callable[[OSError], None]  # called for a sector that cannot be read


class Scan(msgspec.Struct, frozen=True):
    """The result of a scan. `end`: the end of the last whole record, and never below what is known to be synced."""

    end: int
    gaps_count: int  # synced stretches without a valid record: torn by an earlier crash, or damaged since


def scan(volume: Volume, start: int, synced_end: int, is_sealed: bool, take: Callable[[RecordHeader], None]) -> Scan:
    """Pass every whole record from `start` on to `take`, in order, except those whose data was punched out.

    `synced_end`: the volume is known to be durable up to there. A sealed volume is durable as a whole.
    Reads the disk, not the page cache: after a failed sync, pages may look clean although they were never written.
    """
    sync_data(volume.fd)
    volume.drop_cached(start)
    size = volume.size
    known = size if is_sealed else _known(volume, start, size, synced_end)
    end, gaps_count, synced = start, 0, synced_end
    for header in headers(volume, start, size):
        synced = max(synced, header.synced_end)
        if header.offset >= known and not has_its_data(volume, header):
            continue
        gaps_count += end < min(header.offset, known)
        end = _stop(header)
        if not _is_punched(volume, header):
            take(header)
    return Scan(max(synced, end), gaps_count + (end < synced))


def _known(volume: Volume, start: int, size: int, synced_end: int) -> int:
    """The highest `synced_end` that the records of a volume state."""
    return max([synced_end, *(header.synced_end for header in headers(volume, start, size))])


def headers(volume: Volume, start: int, size: int, on_bad: OnBad | None = None) -> Iterator[RecordHeader]:
    """Yield every valid record header in [start, size), from record to record.

    Raises OSError, also for a bad sector unless there is `on_bad`.
    """
    window = _Window(volume.fd)
    offset: int | None = start
    while offset is not None and offset < size:
        try:
            header = _header_at(window, offset, volume.header.record_key)
        except OSError as error:
            if on_bad is None or error.errno != errno.EIO:  # the next read may succeed, and would pass this record
                raise
            header = _header_within_sector(volume, offset)
        if header is None:
            offset = _next_magic(volume.fd, offset + record.ALIGNMENT, size, on_bad)
            continue
        yield header
        offset = _stop(header)


def headers_around_bad_sectors(volume: Volume, on_bad: OnBad) -> Iterator[RecordHeader]:
    """As `headers` for a whole volume, but it goes on after a bad sector. Raises OSError if there are too many.

    Only for reading: a node that opens the volume would cut off a last record that may be readable later.
    """
    bad_count = 0

    def skip(error: OSError) -> None:
        nonlocal bad_count
        bad_count += 1
        if bad_count > limits.bad_sectors_per_volume_max:
            raise error
        on_bad(error)

    return headers(volume, record.RECORDS_START, volume.size, skip)


def all_keys(volume: Volume) -> Iterator[Key]:
    """Yield the key of every record. Raises Malformed at a stretch without a readable header, and OSError."""
    expected = record.RECORDS_START
    for header in headers(volume, expected, volume.end):
        if header.offset != expected or header.key is None:
            break
        yield header.key
        expected = _stop(header)
    if expected < volume.end:
        raise Malformed(f"no known record begins at {expected}")


def is_intact(volume: Volume, offset: int) -> bool:
    """True if the record at `offset` has its header and its data. Raises OSError, but not for a bad sector."""
    try:
        header = _header_at(_Window(volume.fd), offset, volume.header.record_key)
        return header is not None and has_its_data(volume, header)
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        return False


class _Window:
    """A part of a file in memory: the headers of small records are close together."""

    def __init__(self, fd: int) -> None:
        self._fd = fd
        self._data = b""
        self._offset = 0

    def at(self, offset: int) -> memoryview:
        """Bytes from `offset` on, as many as a header may have, or fewer at the end of the file. Raises OSError."""
        start = offset - self._offset
        if not 0 <= start <= len(self._data) - record.HEADER_BYTES_MAX:
            self._data, self._offset, start = self._read(offset), offset, 0
        return memoryview(self._data)[start : start + record.HEADER_BYTES_MAX]

    def _read(self, offset: int) -> bytes:
        try:
            return os.pread(self._fd, _HEADERS_BYTES, offset)
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            return os.pread(self._fd, record.HEADER_BYTES_MAX, offset)  # the bad sector may be after the header


def _header_at(window: _Window, offset: int, key: bytes) -> RecordHeader | None:
    try:
        return record.parse_header(window.at(offset), offset, key)
    except Malformed:
        return None


def _header_within_sector(volume: Volume, offset: int) -> RecordHeader | None:
    """A small record may end before the bad sector that the read of the largest header has met."""
    try:
        data = os.pread(volume.fd, _SECTOR - offset % _SECTOR, offset)
        return record.parse_header(data, offset, volume.header.record_key)
    except (Malformed, OSError):  # the search for the next header reports the sector
        return None


def has_its_data(volume: Volume, header: RecordHeader) -> bool:
    """Raises OSError."""
    data = os.pread(volume.fd, header.length, header.offset + record.header_bytes(header.length))
    return header.key is None or header.matches(data)


def _is_punched(volume: Volume, header: RecordHeader) -> bool:
    """True if the data was punched out. Zeros alone do not prove it: a client may have stored zeros."""
    start, stop = record.punched_range(header.offset, header.length)
    if header.length < limits.punch_bytes_min or start >= stop:
        return False
    try:
        first = os.pread(volume.fd, min(stop - start, 4096), start)
        return not any(first) and not has_its_data(volume, header)
    except OSError as error:
        if error.errno != errno.EIO:
            raise
        return False  # found damaged when it is read


def _stop(header: RecordHeader) -> int:
    return header.offset + record.record_bytes(header.length)


def _next_magic(fd: int, offset: int, size: int, on_bad: OnBad | None) -> int | None:
    """Return the next aligned offset that starts like a record. None: there is none up to the end of the file.

    A window of zeros, such as preallocated space, costs one comparison. With `on_bad` it reads sector by sector.
    """
    window = bytearray(_WINDOW)
    while offset < size:
        wanted = _WINDOW if on_bad is None else _SECTOR - offset % _SECTOR
        try:
            count = os.preadv(fd, [memoryview(window)[:wanted]], offset)
        except OSError as error:
            if on_bad is None or error.errno != errno.EIO:
                raise
            on_bad(error)
            offset += wanted
            continue
        if count == 0:
            return None
        if count < _WINDOW or window != _ZEROS:
            at = window.find(record.MAGIC, 0, count)
            while at >= 0:
                if (offset + at) % record.ALIGNMENT == 0:
                    return offset + at
                at = window.find(record.MAGIC, at + 1, count)
        offset += count - count % record.ALIGNMENT or count
    return None
