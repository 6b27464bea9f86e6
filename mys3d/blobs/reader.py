"""Read and verify blobs and shards.        Floor: blobs (driver). Called by: blobs.store.

Law: no byte is returned before its record header and every 64 KiB stretch it lies in were verified. Only the stretches
of the requested range are read. The exceptions are `fill_cached` and `fill_unverified`, whose callers check the digest
of the whole blob.
"""

import errno
import os
import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from operator import itemgetter
from typing import Final, NamedTuple, Protocol

from blake3 import blake3

from mys3d import limits
from mys3d.blobs import record
from mys3d.blobs.index import Place
from mys3d.blobs.record import Key, RecordHeader, digest_in
from mys3d.blobs.volume import Volume, between
from mys3d.errors import Damaged
from mys3d.messages import Message
from mys3d.ports import Bytes
from mys3d.runtime.buffers import Buffers

_NOWAIT: Final = getattr(os, "RWF_NOWAIT", 0)  # 0: this system has no such flag, and every read takes a thread
_STRETCH: Final = limits.sub_digest_bytes
# The largest piece with its header. A piece need not begin at the start of a stretch.
_ROOM_BYTES: Final = limits.read_piece_bytes_max + 2 * _STRETCH + record.HEADER_BYTES_MAX

_SKIPPED: Final = memoryview(bytearray(4096))  # receives the headers between adjacent records, and is never read

Part = tuple[Key, Place, memoryview]  # a record, and the room for its first bytes
Span = tuple[int, int, int]  # a volume, and the bytes [start, stop) of its file


class Run(NamedTuple):
    """The data of records that follow each other in a volume, which one system call reads."""

    key: Key  # of the first
    volume: int
    start: int
    rooms: list[memoryview]


def runs_of(parts: Iterable[Part]) -> list[Run]:
    """For the parts of one directory. The shards of a blob were written together, so they are mostly one run."""
    runs: list[Run] = []
    stop = 0
    for key, place, room in sorted(parts, key=itemgetter(1)):
        assert len(room) <= place.length
        start = place.offset + record.header_bytes(place.length)
        if runs and runs[-1].volume == place.volume and 0 <= start - stop <= len(_SKIPPED):
            runs[-1].rooms.extend((_SKIPPED[: start - stop], room))
        else:
            runs.append(Run(key, place.volume, start, [room]))
        stop = start + len(room)
    return runs


class Volumes(Protocol):
    """What reads need of a `VolumeStorage`."""

    def pin(self, number: int, /) -> Volume | None: ...

    def pin_open(self, number: int, /) -> Volume | None: ...

    def unpin(self, found: Volume, /) -> None: ...

    def report_fault(self, cause: Message, /) -> object: ...


class Reader:
    """Reads of one directory. `nowait` becomes False if its file system does not support RWF_NOWAIT."""

    def __init__(self, storage: Volumes) -> None:
        self._storage = storage
        self.nowait = _NOWAIT != 0
        # By the volume and offset at which a round of `verify_step` has paused: up to where it has dropped that
        # volume's cache, and the bytes of the live records that it has read there. The oldest entry comes first.
        self.paused_rounds: Final[dict[tuple[int, int], tuple[int, int]]] = {}
        self._buffers: Final = Buffers(limits.read_buffers_kept_max, _STRETCH + 1, _ROOM_BYTES)
        self._taking: Final = threading.Lock()  # of a buffer: the loop and the threads share them
        self._headers: Final[dict[tuple[bytes, int], RecordHeader]] = {}  # by record key and offset, oldest first

    def read_cached(self, key: Key, place: Place, start: int, stop: int) -> Bytes | None:
        """Return verified bytes [start, stop), or None if they are not all in memory. On the loop. Raises Damaged.

        If a blob is read piece by piece, its header is verified with the first piece and then kept.
        """
        volume = self._storage.pin_open(place.volume) if self.nowait else None
        if volume is None:
            return None
        try:
            name = (volume.header.record_key, place.offset)
            found = self._read(volume, key, place, start, stop, self._headers.get(name), _NOWAIT)
            if found is None:
                return None
            if stop < place.length:
                self._remember(name, found[0])
            else:
                self._headers.pop(name, None)
            return found[1]
        finally:
            self._storage.unpin(volume)

    def read_waiting(self, key: Key, place: Place, start: int, stop: int) -> Bytes:
        """Return verified bytes [start, stop). Waits for the disk, so it runs in a thread. Raises Damaged.

        Damaged bytes are read twice before this raises, since a bit may have flipped in memory and this may be the last
        copy. Raises Unavailable if the file cannot be opened now.
        """
        return self.read_with_header(key, place, start, stop)[1]

    def read_with_header(self, key: Key, place: Place, start: int, stop: int) -> tuple[RecordHeader, Bytes]:
        """As `read_waiting`."""
        volume = self._storage.pin(place.volume)
        if volume is None:
            raise Damaged(digest_in(key), found=f"volume {place.volume} is missing")
        try:
            return self._read_once(volume, key, place, start, stop)
        except Damaged:
            _forget_cached(volume, place)
            return self._read_once(volume, key, place, start, stop)
        finally:
            self._storage.unpin(volume)

    @property
    def prefetches(self) -> bool:
        """False: `prefetch` may do nothing. A file system that supports RWF_NOWAIT reads through the page cache."""
        return self.nowait

    def fill_cached(self, run: Run) -> bool:
        """As `fill_unverified`, without waiting for the disk. False: the bytes are not all in memory."""
        volume = self._storage.pin_open(run.volume)
        if volume is None:
            return False
        try:
            return self._fill(volume, run.key, run.rooms, run.start, _NOWAIT)
        finally:
            self._storage.unpin(volume)

    def prefetch(self, run: Run) -> None:
        """Have the kernel begin to read exactly these bytes. Its own read-ahead would also read the parity shards
        behind them. Runs in a thread, and raises as `fill_unverified`.

        LIMIT: Linux requests no more than the larger of a disk's read-ahead and its largest request. The rest waits
        for the read."""
        if hasattr(os, "posix_fadvise"):
            with self._pinned(run) as volume, suppress(OSError):  # only a hint: the read meets the error too
                offset = run.start
                for size in map(len, run.rooms):
                    if size > len(_SKIPPED):  # less lies in the pages of the records around it
                        os.posix_fadvise(volume.fd, offset, size, os.POSIX_FADV_WILLNEED)
                    offset += size

    def read_ahead(self, spans: Sequence[Span]) -> None:
        """Bring these bytes into the page cache in the given order, and wait for the last. Runs in a thread.

        All are requested before any is waited for, so the disk streams. Raises Unavailable."""
        for index, (number, start, stop) in enumerate(spans if hasattr(os, "posix_fadvise") else ()):
            if (volume := self._storage.pin(number)) is None:
                continue
            try:
                with suppress(OSError):  # only a hint: the read meets the error too
                    for offset in range(start, stop, limits.advice_bytes):
                        size = min(limits.advice_bytes, stop - offset)
                        os.posix_fadvise(volume.fd, offset, size, os.POSIX_FADV_WILLNEED)
                    if index == len(spans) - 1:
                        os.pread(volume.fd, 1, stop - 1)
            finally:
                self._storage.unpin(volume)

    def fill_unverified(self, run: Run) -> None:
        """Read the data of records in a thread, for a caller to verify. Raises Damaged, Unavailable."""
        with self._pinned(run) as volume:
            self._fill(volume, run.key, run.rooms, run.start, 0)

    @contextmanager
    def _pinned(self, run: Run) -> Iterator[Volume]:
        volume = self._storage.pin(run.volume)
        if volume is None:
            raise Damaged(digest_in(run.key), found=f"volume {run.volume} is missing")
        try:
            yield volume
        finally:
            self._storage.unpin(volume)

    def forget_cached(self, place: Place) -> None:
        """Have the next read of a record come from the disk. Raises Unavailable if the file cannot be opened now."""
        volume = self._storage.pin(place.volume)
        if volume is None:
            return
        try:
            _forget_cached(volume, place)
        finally:
            self._storage.unpin(volume)

    def _read_once(self, volume: Volume, key: Key, place: Place, start: int, stop: int) -> tuple[RecordHeader, Bytes]:
        found = self._read(volume, key, place, start, stop, None, 0)
        assert found is not None, "a waiting read ends with data or an error"
        return found

    def _remember(self, name: tuple[bytes, int], header: RecordHeader) -> None:
        """Keep the header for the next piece."""
        if len(self._headers) >= limits.headers_kept_max and name not in self._headers:
            del self._headers[next(iter(self._headers))]
        self._headers[name] = header

    def _read(
        self,
        volume: Volume,
        key: Key,
        place: Place,
        start: int,
        stop: int,
        known: RecordHeader | None,
        flags: int,
    ) -> tuple[RecordHeader, Bytes] | None:
        """Return the header and verified bytes: a copy if they are few, else a view. None: as `_fill` says.

        `known`: the header that an earlier read found at this place. Only reads on the loop have flags.
        Raises Damaged.
        """
        assert 0 <= start <= stop <= place.length
        header = known if known is not None and known.key == key else None
        head, first = record.header_bytes(place.length), start - start % _STRETCH
        if header is None and first:
            room = memoryview(bytearray(head))
            if not self._fill(volume, key, [room], place.offset, flags):
                return None
            header = _parsed(room, volume, key, place)
        before = head if header is None else 0  # header and data are adjacent, and read by one call
        size = before + min(stop + -stop % _STRETCH, place.length) - first
        with self._taking:
            room = self._buffers.take(size)
        if not self._fill(volume, key, [room], place.offset + head + first - before, flags):
            return None
        if header is None:
            header, room = _parsed(room, volume, key, place), room[head:]
        _verify(room, first, header)
        data = room[start - first : stop - first]
        return header, data.toreadonly() if stop - start > _STRETCH else bytes(data)

    def _fill(self, volume: Volume, key: Key, rooms: list[memoryview], offset: int, flags: int) -> bool:
        """Fill all `rooms`. False: not all of it is in memory, or this file system does not support RWF_NOWAIT."""
        filled, size = 0, sum(map(len, rooms))
        try:
            while filled < size:
                count = os.preadv(volume.fd, between(rooms, filled, size) if filled else rooms, offset + filled, flags)
                filled += count
                if filled < size and flags:
                    return False
                if count == 0:
                    raise Damaged(digest_in(key), found=f"volume {volume.header.number} ends at {offset + filled}")
        except OSError as error:
            return self._refused(key, error, flags)
        return True

    def _refused(self, key: Key, error: OSError, flags: int) -> bool:
        if flags and error.errno == errno.EAGAIN:
            return False
        if flags and error.errno in (errno.EOPNOTSUPP, errno.EINVAL, errno.ENOSYS):
            self.nowait = False
            return False
        self._storage.report_fault(Message("blobs.reading-failed", what=record.described(key), error=str(error)))
        raise Damaged(digest_in(key), found=str(error)) from error


def _parsed(data: memoryview, volume: Volume, key: Key, place: Place) -> RecordHeader:
    """The header of the record that `place` names. Raises Damaged."""
    try:
        found = record.parse_header(data, place.offset, volume.header.record_key)
    except record.Malformed as error:
        raise Damaged(digest_in(key), found=str(error)) from error
    if found.key != key or found.length != place.length:
        raise Damaged(digest_in(key), found=f"the record of {found.digest.hex()}, {found.length} bytes")
    return found


def _verify(data: memoryview, first: int, header: RecordHeader) -> None:
    """Check whole stretches of a blob, which begin at its byte `first`. Raises Damaged."""
    digests, stretch = header.sub_digests or (header.digest,), first // _STRETCH
    for at in range(0, len(data), _STRETCH):
        if blake3(data[at : at + _STRETCH]).digest() != digests[stretch + at // _STRETCH]:
            raise Damaged(header.digest, found=f"wrong bytes in [{at}, {at + _STRETCH}) of stretch {stretch}")


def _forget_cached(volume: Volume, place: Place) -> None:
    """Drop a record from the page cache, where the system supports it, so that the next read comes from the disk."""
    volume.drop_cached(place.offset, place.offset + record.record_bytes(place.length))
