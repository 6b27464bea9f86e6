"""Decompresses the archive of a batch upload while it arrives: gzip, zstd or S2, recognised by its first bytes.

Invariant: memory is reserved before a decompressor is used, output is made in bounded steps off the event loop, and its
total is bounded by the input. The end of the output means that the stream was complete and its checksums were right.
Source: RFC 1952; RFC 8878; Snappy's framing_format.txt.
"""

import re
import sys
import zlib
from collections.abc import Awaitable, Callable
from typing import Final, Protocol

import trio

from mys3d import limits
from mys3d.engine.intake import Source
from mys3d.errors import S3Error
from mys3d.objects import s2
from mys3d.runtime.threads import in_turn

if sys.version_info >= (3, 14):
    from compression import zstd
else:
    from backports import zstd

_GZIP: Final = b"\x1f\x8b\x08"
_ZSTD: Final = re.compile(rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18")  # a frame, or a skippable one
_S2: Final = b"\xff\x06\x00\x00"
_UNSUPPORTED: Final = re.compile(rb"\x04\x22\x4d\x18|\xfd7zXZ\x00|BZh[1-9]1AY&SY")  # LZ4, xz, bzip2
_MAGIC_BYTES: Final = 10
_GZIP_BITS: Final = 16 + zlib.MAX_WBITS


class _Format(Protocol):
    """Its methods raise ValueError, zlib.error or ZstdError for damaged input."""

    @property
    def bytes_held(self) -> int:
        """The memory that it needs between two steps."""
        ...

    @property
    def is_complete(self) -> bool:
        """True when the input may end here."""
        ...

    def step(self, data: bytes) -> bytes:
        """The next output. Empty: it needs more input, and only then `data` may have some."""
        ...


class _Gzip:
    bytes_held = 4 * limits.archive_step_bytes

    def __init__(self) -> None:
        self._member = zlib.decompressobj(_GZIP_BITS)
        self._count = 1

    @property
    def is_complete(self) -> bool:
        return self._member.eof

    def step(self, data: bytes) -> bytes:
        while True:
            if self._member.eof:
                data = self._member.unused_data + data
                if not data:
                    return b""
                self._member, self._count = zlib.decompressobj(_GZIP_BITS), _next_stream(self._count)
            plain = self._member.decompress(self._member.unconsumed_tail + data, limits.archive_step_bytes)
            if plain or not self._member.eof:
                return plain
            data = b""


class _Zstd:
    bytes_held = limits.archive_window_bytes_max + 4 * limits.archive_step_bytes

    def __init__(self) -> None:
        self._frame = self._new_frame()
        self._count = 1

    @staticmethod
    def _new_frame() -> zstd.ZstdDecompressor:
        bits = limits.archive_window_bytes_max.bit_length() - 1
        return zstd.ZstdDecompressor(options={zstd.DecompressionParameter.window_log_max: bits})

    @property
    def is_complete(self) -> bool:
        return self._frame.eof

    def step(self, data: bytes) -> bytes:
        while True:
            if self._frame.eof:
                data = self._frame.unused_data + data
                if not data:
                    return b""
                self._frame, self._count = self._new_frame(), _next_stream(self._count)
            plain = self._frame.decompress(data, limits.archive_step_bytes)
            if plain or not self._frame.eof:
                return plain
            data = b""


def _next_stream(count: int) -> int:
    if count >= limits.archive_streams_max:
        raise ValueError(f"it has more than {limits.archive_streams_max} members or frames")
    return count + 1


class _S2Stream:
    bytes_held = 2 * limits.minio_chunk_bytes_max + 4 * limits.archive_step_bytes  # a chunk, and its plain bytes

    def __init__(self) -> None:
        self._stream: Final = s2.Stream(0)

    @property
    def is_complete(self) -> bool:
        return not self._stream.pending_bytes

    def step(self, data: bytes) -> bytes:
        self._stream.feed(data)
        plain = bytearray()
        while len(plain) < limits.archive_step_bytes and (chunk := self._stream.take()):
            plain += chunk
        if not plain and self._stream.pending_bytes > limits.minio_chunk_bytes_max + limits.archive_step_bytes:
            raise ValueError(f"a chunk has more than {limits.minio_chunk_bytes_max} bytes")
        return bytes(plain)


async def decompressed(source: Source, reserve: Callable[[int], Awaitable[None]]) -> Source:
    """The plain bytes of `source`. `reserve` takes memory until the request ends. Raises S3Error, Unavailable."""
    first = b""
    while len(first) < _MAGIC_BYTES and (piece := await source.read()):
        first += piece
    if _UNSUPPORTED.match(first):
        why = "An archive that is compressed with LZ4, xz or bzip2 is not supported. Use gzip, zstd or S2."
        raise S3Error("NotImplemented", why, Header="x-amz-meta-snowball-auto-extract")
    kind: _Format | None = None
    if first.startswith(_GZIP):
        kind = _Gzip()
    elif _ZSTD.match(first):
        kind = _Zstd()
    elif first.startswith(_S2):
        kind = _S2Stream()
    if kind is not None:
        await reserve(kind.bytes_held)
    return _Plain(source, first, kind)


class _Plain:
    """`kind`: None: the source is not compressed."""

    def __init__(self, source: Source, first: bytes, kind: _Format | None) -> None:
        self._source: Final = source
        self._kind: Final = kind
        self._first = first
        self._received = self._made = 0  # bytes

    async def read(self) -> bytes:
        """Raises S3Error, Unavailable."""
        if self._kind is None:
            return await self._receive()
        data = b""
        while not (plain := await _step(self._kind, data)):
            data = await self._receive()
            if not data:
                if not self._kind.is_complete:
                    raise S3Error("BadRequest", "The compressed archive is incomplete.")
                return b""
        self._made += len(plain)
        in_proportion = limits.archive_expansion_free_bytes + limits.archive_expansion_max * self._received
        most = min(limits.archive_bytes_max, in_proportion)
        if self._made > most:
            why = f"The first {self._received} bytes of an archive may expand to at most {most} bytes."
            raise S3Error("EntityTooLarge", why, ProposedSize=str(self._made), MaxSizeAllowed=str(most))
        return plain

    async def _receive(self) -> bytes:
        data, self._first = self._first or await self._source.read(), b""
        self._received += len(data)
        return data


async def _step(kind: _Format, data: bytes) -> bytes:
    run = in_turn if isinstance(kind, _S2Stream) else trio.to_thread.run_sync  # only S2 holds the GIL
    try:
        return await run(lambda: kind.step(data))
    except (ValueError, zlib.error, zstd.ZstdError) as error:
        raise S3Error("BadRequest", f"The archive cannot be decompressed: {error}") from error
