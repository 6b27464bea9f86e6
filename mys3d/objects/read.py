"""Reads ranges of an object, whatever its codec.        Floor: objects. Called by: operations, duties, backup.

Law: a range reads only the stored bytes that it needs. A stream that cannot continue raises, and is never truncated.
"""

from collections.abc import AsyncIterator, Iterator
from functools import partial
from typing import Final

import msgspec

from mys3d import limits
from mys3d.engine.get import HasRegistry, cut_parts, read_body, read_local
from mys3d.engine.hashing import BodyHashes
from mys3d.model.body import InlineBlobs, PartsBody
from mys3d.model.objects import Version
from mys3d.objects.codec import PLAIN, Codec, ReadStored, part_table
from mys3d.objects.compressed import codec_for_reading
from mys3d.ports import Bytes, ObjectPorts


class OpenObject(msgspec.Struct, frozen=True, gc=False):
    """A version and its codec. Reads raise as `engine.get.read_body` does, and Damaged if bytes do not decode."""

    ports: ObjectPorts
    version: Version
    codec: Codec

    def read(self, start: int, stop: int) -> AsyncIterator[Bytes]:
        """Yield bytes [start, stop) in pieces."""
        return decode(self.ports, partial(read_body, self.ports), self.version, self.codec, start, stop)

    async def read_small(self, start: int, stop: int) -> bytes:
        """Return bytes [start, stop) in one piece; for at most 256 KiB."""
        assert stop - start <= limits.read_piece_bytes, f"{stop - start} bytes are not small"
        body = self.version.body
        if self.codec.is_plain and isinstance(body, InlineBlobs) and len(body.blobs) == 1 and start < stop:
            local = await read_local(self.ports, body.blobs[0], start, stop)
            if local is not None:
                return bytes(local)
        return b"".join([bytes(piece) async for piece in self.read(start, stop)])

    async def hash(self, name: str) -> bytes:
        """Return one hash of the whole object."""
        hashes = BodyHashes(frozenset([name]))
        async for piece in self.read(0, self.version.length):
            await hashes.update([piece], len(piece))
        return hashes.wanted()[name]


def open_object(ports: ObjectPorts, version: Version, key: Codec = PLAIN) -> OpenObject:
    """`key`: the codec with the object's key, if it has one."""
    return OpenObject(ports, version, codec_for_reading(key, version))


def decode(
    ports: HasRegistry, read: ReadStored, version: Version, codec: Codec, start: int, stop: int
) -> AsyncIterator[Bytes]:
    """As `OpenObject.read`, with the stored bytes from `read`: an export has no node."""
    body = version.body
    assert body is not None, "a delete marker is never read"
    if codec.is_plain or not isinstance(body, PartsBody):
        return codec.decode(read, body, version, start, stop)
    parts = cut_parts(ports, body, start, stop, partial(part_table, version))
    return _Chain(codec.of(part).decode(read, part.body, part, begin, end) for part, begin, end in parts)


class _Chain:
    """One stream after the other. Not a generator, so that it may be dropped half read."""

    def __init__(self, streams: Iterator[AsyncIterator[Bytes]]) -> None:
        self._streams: Final = streams
        self._current: AsyncIterator[Bytes] | None = None

    def __aiter__(self) -> "_Chain":
        return self

    async def __anext__(self) -> Bytes:
        while self._current is None or (piece := await anext(self._current, None)) is None:
            self._current = next(self._streams, None)
            if self._current is None:
                raise StopAsyncIteration
        return piece
