"""The codec of compressed objects.        Floor: objects. Called by: read, write, copy.

Law: a body is a sequence of independent frames of 64 KiB of original bytes, followed by a table of their offsets. A
frame that does not shrink is stored as it is, and a body without a compressed frame has no table: it is a plain body.
Whatever the stored bytes say, no frame is decompressed to more than 64 KiB.
Source: RFC 8878 (Zstandard); docs/formats/compression.md.
"""

import struct
import sys
from collections.abc import AsyncIterator, Callable, Sequence
from functools import partial
from typing import Final

import trio

from mys3d import limits
from mys3d.engine.hashing import BodyHashes, off_loop
from mys3d.errors import Damaged
from mys3d.model.body import Body
from mys3d.model.buckets import Bucket
from mys3d.model.digest import Digest
from mys3d.model.objects import Version
from mys3d.model.uploads import Part
from mys3d.objects.codec import PLAIN, Codec, ReadStored
from mys3d.ports import Buffer, Bytes

if sys.version_info >= (3, 14):
    from compression import zstd
else:
    from backports import zstd

FRAME_BYTES: Final = 64 * limits.KIB  # of original bytes; part of the format
_OFFSET: Final = struct.Struct(">Q")  # one entry of the table
_MAGIC: Final = b"\x28\xb5\x2f\xfd"  # RFC 8878, 3.1.1: a standard frame, and not a skippable or legacy one
_WINDOW: Final[dict[int, int]] = {zstd.DecompressionParameter.window_log_max: FRAME_BYTES.bit_length() - 1}
_LEVEL: Final = 1  # level 3 takes twice as long, and gains little on frames of this size
_COST_FACTOR: Final = 3  # hashing and compressing takes about three times as long as hashing

_sampler: Final = zstd.ZstdCompressor(_LEVEL)  # used on the event loop only


class Compressed(Codec):
    """Compresses what shrinks."""

    is_plain = False

    def encoder(self, wanted: frozenset[str]) -> BodyHashes:
        return _Compressing(wanted)

    def decode(self, read: ReadStored, body: Body, row: Version | Part, start: int, stop: int) -> AsyncIterator[Bytes]:
        return _Decompressing(partial(read, body), row.size, row.length, start, stop)

    def of(self, row: Version | Part) -> Codec:
        return PLAIN if row.original_length is None else self

    def original_length(self, encoder: BodyHashes) -> int | None:
        assert isinstance(encoder, _Compressing), "the encoder is one of this codec"
        return encoder.original_length


COMPRESSED: Final = Compressed()


def codec_for_writing(key: Codec, bucket: Bucket) -> Codec:
    """The codec of a new body. Encrypted ones are not compressed: their size would reveal something of their text."""
    return COMPRESSED if bucket.compresses and key is PLAIN else key


def codec_for_reading(key: Codec, version: Version) -> Codec:
    """The codec that reads a version, whatever the setting of its bucket is now."""
    return key.of(version) if version.original_length is None else COMPRESSED


class _Compressing(BodyHashes):
    """Hashes a body, and compresses it before its blobs are named.

    The beginning of a frame is kept until its end arrives. If its blob has to end first, the frame is stored as it is.
    So a blob never holds more bytes than it took from the body, apart from the table, and it fits into their buffer.
    """

    def __init__(self, wanted: frozenset[str]) -> None:
        super().__init__(wanted)
        self._kept = b""  # the beginning of a frame
        self._done = 0  # original bytes that were returned in some form
        self._stored = 0  # bytes that were returned for them
        self._blob_start = 0  # `_stored` when the current blob began
        self._table = bytearray()  # filled in when a frame is compressed, and at the end; at most 640 KiB
        self._has_ended = False

    @property
    def original_length(self) -> int | None:
        """None: no frame was compressed."""
        return None if self._stored == self._done else self._done

    @property
    def room(self) -> int:
        """A blob ends with a frame."""
        return limits.blob_bytes_max - self._done % FRAME_BYTES

    @property
    def has_rest(self) -> bool:
        return bool(self._table)

    async def update(self, pieces: Sequence[Buffer], size: int) -> Sequence[Buffer]:
        waiting = [self._kept, *pieces] if self._kept else pieces
        if _may_shrink(waiting, len(self._kept) + size):
            return await off_loop(partial(self._compress, pieces, waiting), size * _COST_FACTOR)
        kept = self.flush() if self._kept else ()
        self._done += size
        self._stored += size
        return [*kept, *await super().update(pieces, size)]

    def flush(self) -> Sequence[Buffer]:
        kept, self._kept = self._kept, b""
        return self._hashed([self._as_it_is(kept)])

    def finish(self) -> Sequence[Buffer]:
        kept, self._kept = self._kept, b""
        last = self._hashed([self._frame(zstd.ZstdCompressor(_LEVEL), kept)]) if kept else []
        if self.original_length is None:
            return last
        if not self._has_ended:
            self._has_ended = True
            self._extend_table()
            if self._stored - self._blob_start + len(self._table) > limits.blob_bytes_max:
                return last  # the table becomes a blob of its own
        table, self._table = self._table, bytearray()
        return [*last, *self._hashed([table])]

    def encode_small(self, data: bytes) -> bytes:
        assert len(data) <= FRAME_BYTES, f"{len(data)} bytes are not one frame"
        self.hash_plain(data)
        return bytes(self._frame(_sampler, data) if _may_shrink([data], len(data)) else data)

    def blob_digest(self) -> Digest:
        self._blob_start = self._stored
        return super().blob_digest()

    def _compress(self, new: Sequence[Buffer], waiting: Sequence[Buffer]) -> list[Buffer]:
        """`waiting`: the bytes that were kept, and the `new` ones."""
        for piece in new:
            self.hash_plain(piece)
        data = memoryview(waiting[0] if len(waiting) == 1 else b"".join(waiting))
        start = min(-self._done % FRAME_BYTES, len(data))  # the rest of a frame whose beginning is stored as it is
        stop = len(data) - (len(data) - start) % FRAME_BYTES
        compressor = zstd.ZstdCompressor(_LEVEL)
        frames = [self._as_it_is(data[:start])]
        frames += [self._frame(compressor, data[at : at + FRAME_BYTES]) for at in range(start, stop, FRAME_BYTES)]
        self._kept = bytes(data[stop:])
        return self._hashed([b"".join(frames)])

    def _frame(self, compressor: zstd.ZstdCompressor, data: Buffer) -> Buffer:
        """What is stored of one whole frame."""
        frame = compressor.compress(data, compressor.FLUSH_FRAME)
        if len(frame) > len(data) * limits.compressed_share_max:
            return self._as_it_is(data)
        self._extend_table(1)
        self._done += len(data)
        self._stored += len(frame)
        return frame

    def _as_it_is(self, data: Buffer) -> Buffer:
        self._done += len(data)
        self._stored += len(data)
        return data

    def _extend_table(self, more: int = 0) -> None:
        """Add the frames that begin before byte `_done + more`. Those that are missing follow the last compressed one,
        so each lies before its original position by all that was saved."""
        saved, first = self._done - self._stored, (len(self._table) // _OFFSET.size + 1) * FRAME_BYTES
        for position in range(first, self._done + more, FRAME_BYTES):
            self._table += _OFFSET.pack(position - saved)

    def _hashed(self, pieces: list[Buffer]) -> list[Buffer]:
        for piece in pieces:
            self.hash_stored(piece)
        return [piece for piece in pieces if piece]


def _may_shrink(pieces: Sequence[Buffer], size: int) -> bool:
    """Compress a few evenly spread samples of `size` bytes: that is much cheaper than trying all of them."""
    step = size // min(size // limits.compression_sample_step_bytes + 1, limits.compression_samples_max) or 1
    at, samples = max(step - limits.compression_sample_bytes, 0) // 2, []
    for piece in pieces:
        while at < len(piece):
            samples.append(piece[at : at + limits.compression_sample_bytes])
            at += step
        at -= len(piece)
    sample = b"".join(samples)
    return len(_sampler.compress(sample, _sampler.FLUSH_FRAME)) <= len(sample) * limits.compressed_sample_share_max


class _Decompressing:
    """A range of the original bytes of a body that is not in parts. Not a generator, so that it may be dropped half
    read. It holds the part of the table that the range needs, one stored piece, and at most 256 KiB of output."""

    def __init__(
        self, read: Callable[[int, int], AsyncIterator[Bytes]], size: int, length: int, start: int, stop: int
    ) -> None:
        self._read: Final = read
        self._length: Final = length
        self._table_start: Final = size - _OFFSET.size * (_frames_count(length) - 1)
        self._number = start // FRAME_BYTES  # of the next frame
        self._stop_number: Final = _frames_count(stop)
        self._skipped = start % FRAME_BYTES  # bytes before the first one that is wanted
        self._left = max(0, stop - start)
        self._offsets = memoryview(b"")  # where each remaining frame begins, and where the last one ends
        self._stored: _Cursor | None = None  # None: the table was not read yet
        entries = max(self._number - 1, 0), min(self._stop_number, _frames_count(length) - 1)
        begin, end = (self._table_start + _OFFSET.size * entry for entry in entries)
        is_readable = self._left > 0 and self._table_start > 0
        self._table_size: Final = end - begin
        self._table: Final = _Cursor(read(begin, end)) if is_readable and begin < end else None
        is_whole = is_readable and (self._number, self._stop_number) == (0, _frames_count(length))
        # This includes the table again: only a blob that is read whole is compared with its digest.
        self._frames: Final = read(0, size) if is_whole else None  # None: the table says where they lie

    def __aiter__(self) -> "_Decompressing":
        return self

    async def __anext__(self) -> Bytes:
        if not self._left:
            raise StopAsyncIteration
        if self._stored is None:
            self._stored = await self._open()
        else:
            await trio.lowlevel.checkpoint()  # one stored piece may hold gigabytes
        count = min(self._stop_number - self._number, limits.read_piece_bytes // FRAME_BYTES)
        frames = [await self._next_frame(self._stored) for _ in range(count)]
        if self._frames is not None and self._number == self._stop_number:
            await self._stored.take(self._table_size)
        data = memoryview(frames[0] if count == 1 else b"".join(frames))[self._skipped :][: self._left]
        self._skipped, self._left = 0, self._left - len(data)
        return data

    async def _open(self) -> "_Cursor":
        """Read the offsets of the range. The table omits two: the first frame begins at 0, the last ends at it."""
        last = _frames_count(self._length) - 1
        if self._table_start <= 0:
            raise _damaged(self._number, "the body is shorter than its table")
        table = b"" if self._table is None else await self._table.take(self._table_size)
        head = _OFFSET.pack(0) if self._number == 0 else b""
        tail = _OFFSET.pack(self._table_start) if self._stop_number > last else b""
        self._offsets = memoryview(b"".join((head, table, tail)))
        (begin,), (end,) = _OFFSET.unpack_from(self._offsets), _OFFSET.unpack_from(self._offsets, -_OFFSET.size)
        if not begin < end <= self._table_start:
            raise _damaged(self._number, f"the table points to bytes {begin} to {end} of {self._table_start}")
        return _Cursor(self._frames or self._read(begin, end))

    async def _next_frame(self, stored: "_Cursor") -> Bytes:
        size = _OFFSET.unpack_from(self._offsets, _OFFSET.size)[0] - _OFFSET.unpack_from(self._offsets)[0]
        length = min(FRAME_BYTES, self._length - self._number * FRAME_BYTES)
        if not 0 < size <= length:
            raise _damaged(self._number, f"expected 1 to {length} stored bytes, the table says {size}")
        frame = await stored.take(size)
        try:
            data = frame if size == length else _decompress(frame, length)
        except zstd.ZstdError as error:
            raise _damaged(self._number, str(error)) from error
        self._offsets, self._number = self._offsets[_OFFSET.size :], self._number + 1
        return data


def _decompress(frame: Bytes, length: int) -> bytes:
    """Raises ZstdError unless this is exactly one frame of `length` bytes. Its own claims allocate nothing."""
    if frame[: len(_MAGIC)] != _MAGIC or zstd.get_frame_info(frame).decompressed_size != length:
        raise zstd.ZstdError(f"expected a zstd frame that declares {length} bytes")
    decompressor = zstd.ZstdDecompressor(options=_WINDOW)
    data = decompressor.decompress(frame, length + 1)
    if len(data) != length or not decompressor.eof or decompressor.unused_data:
        raise zstd.ZstdError(f"expected exactly one zstd frame of {length} bytes")
    return data


class _Cursor:
    """Takes exact numbers of bytes from a stream of pieces."""

    def __init__(self, pieces: AsyncIterator[Bytes]) -> None:
        self._pieces: Final = pieces
        self._rest = memoryview(b"")

    async def take(self, size: int) -> Bytes:
        """Raises Damaged if the stream ends before: that must not look like the end of the object."""
        taken: list[memoryview] = []
        while len(self._rest) < size:
            if self._rest:
                taken.append(self._rest)
                size -= len(self._rest)
            piece = await anext(self._pieces, None)
            if piece is None:
                raise Damaged(b"", found=f"a compressed body that ends {size} bytes too early")
            self._rest = memoryview(piece)
        last, self._rest = self._rest[:size], self._rest[size:]
        return b"".join((*taken, last)) if taken else last


def _frames_count(length: int) -> int:
    return -(-length // FRAME_BYTES)


def _damaged(number: int, why: str) -> Damaged:
    return Damaged(b"", found=f"frame {number} of a compressed body: {why}")
