"""The calls about shards between two nodes: both ends, and their payloads.        Floor: driver.

Called by: network, server. Shards travel with the digests of their pieces whenever they are to be stored.
"""

import struct
from collections.abc import Awaitable, Callable, Sequence
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.model.digest import DIGEST_BYTES, Digest
from mys3d.model.names import GcEpoch, NodeId
from mys3d.model.shards import DirectoryId, Fingerprinted, FoundShard, Shard, ShardAt, shard_bytes
from mys3d.peers import messages
from mys3d.peers.frames import Kind
from mys3d.peers.link import PeerLink
from mys3d.ports import Buffer, Bytes
from mys3d.ports.shards import Placed, ShardHolder

Answer = tuple[Kind, bytes, Buffer]  # the payload in two pieces

_HEAD: Final = struct.Struct(">I")  # bytes of the msgpack that follows; then come those of the shards
_SHARD_BYTES_MAX: Final = shard_bytes(limits.blob_bytes_max)
_SHARD_BYTES_MIN: Final = shard_bytes(limits.coded_bytes_min)


class _Head(msgspec.Struct, frozen=True, array_like=True):
    at: ShardAt
    length: int
    pieces: tuple[bytes, ...]


class _Heads(msgspec.Struct, frozen=True, array_like=True):
    shards: tuple[_Head, ...]
    touch: GcEpoch


class _Fetch(msgspec.Struct, frozen=True, array_like=True):
    digest: Digest
    number: int
    start: int
    stop: int
    has_pieces: bool  # the whole shard is wanted, with the digests of its pieces


class _Have(msgspec.Struct, frozen=True, array_like=True):
    shards: tuple[ShardAt, ...]
    touch: GcEpoch


class _Find(msgspec.Struct, frozen=True, array_like=True):
    digests: tuple[Digest, ...]
    examines: bool


class RemoteShards:
    """The shards of another node. Implements ports.shards.ShardHolder."""

    def __init__(self, node: NodeId, link: Callable[[NodeId], PeerLink]) -> None:
        self._node: Final = node
        self._link: Final = link

    async def put(self, shards: Sequence[Placed], touch: GcEpoch) -> None:
        for start in range(0, len(shards), limits.data_shards_count):  # so many fit into one frame
            pieces = _with_heads(shards[start : start + limits.data_shards_count], touch)
            lane = self._link(self._node).lane_for(sum(map(len, pieces)))
            await lane.call(Kind.PUSH_SHARDS, limits.push_deadline_seconds, len, *pieces)

    async def have(self, shards: Sequence[ShardAt], touch: GcEpoch) -> tuple[bool, ...]:
        request, lane = messages.encode(_Have(tuple(shards), touch)), self._link(self._node).control
        held = await lane.call(Kind.HAVE_SHARDS, limits.have_deadline_seconds, messages.parse_held, request)
        if len(held) != len(shards):
            raise Unavailable(f"expected an answer for {len(shards)} shards from {self._node}, found {len(held)}")
        return held

    async def read(self, digest: Digest, number: int, start: int, stop: int) -> Bytes | None:
        request = messages.encode(_Fetch(digest, number, start, stop, False))
        lane = self._link(self._node).lane_for(stop - start)
        return await lane.call(Kind.FETCH_SHARD, limits.fetch_deadline_seconds, messages.parse_fetched, request)

    async def read_whole(self, digest: Digest, number: int) -> Shard | None:
        request = messages.encode(_Fetch(digest, number, 0, _SHARD_BYTES_MAX, True))
        lane = self._link(self._node).lane_for(_SHARD_BYTES_MAX)
        found, _ = await lane.call(Kind.FETCH_SHARD, limits.fetch_deadline_seconds, _parse_shards, request)
        if any((shard.digest, shard.number) != (digest, number) for _, shard in found):
            raise Unavailable(f"node {self._node} sent another shard than {number} of blob {digest.hex()}")
        return found[0][1] if found else None

    async def find(self, digests: Sequence[Digest], *, examines: bool = False) -> tuple[FoundShard, ...]:
        request = messages.encode(_Find(tuple(digests), examines))
        seconds = limits.xray_call_seconds if examines else limits.have_deadline_seconds
        return await self._link(self._node).bulk.call(Kind.FIND_SHARDS, seconds, _parse_found, request)

    async def fingerprints(self, digest: Digest) -> tuple[Fingerprinted, ...]:
        lane = self._link(self._node).control
        found = await lane.call(Kind.FINGERPRINTS, limits.have_deadline_seconds, _parse_fingerprints, digest)
        if any(each.at.digest != digest for each in found):
            raise Unavailable(f"node {self._node} sent the fingerprints of another blob than {digest.hex()}")
        return found

    async def quarantine(self, wrong: Fingerprinted) -> None:
        lane = self._link(self._node).control
        await lane.call(Kind.QUARANTINE, limits.have_deadline_seconds, len, messages.encode(wrong))


def _with_heads(shards: Sequence[Placed], touch: GcEpoch) -> list[Buffer]:
    heads = (_Head(ShardAt(each.digest, each.number, place), len(each.data), each.pieces) for place, each in shards)
    encoded = messages.encode(_Heads(tuple(heads), touch))
    return [_HEAD.pack(len(encoded)) + encoded, *(shard.data for _, shard in shards)]


def _parse_shards(payload: Buffer) -> tuple[list[Placed], GcEpoch]:
    """Raises ValueError."""
    whole = memoryview(payload)
    if len(whole) < _HEAD.size:
        raise ValueError(f"a frame of {len(whole)} bytes holds no shards")
    offset: int = _HEAD.size + _HEAD.unpack_from(whole)[0]
    heads = messages.decode(whole[_HEAD.size : offset], _Heads)
    shards = []
    for head in heads.shards:
        _check(head.at.digest, head.at.number)
        if not _SHARD_BYTES_MIN <= head.length <= _SHARD_BYTES_MAX:
            raise ValueError(f"a shard of {head.length} bytes")
        data, offset = whole[offset : offset + head.length], offset + head.length
        shards.append((head.at.directory, Shard(head.at.digest, head.at.number, data, head.pieces)))
    if offset != len(whole):
        raise ValueError(f"expected shards of {offset} bytes, found {len(whole)}")
    return shards, heads.touch


def _parse_found(payload: Buffer) -> tuple[FoundShard, ...]:
    return messages.decode(payload, tuple[FoundShard, ...])


def _parse_fingerprints(payload: Buffer) -> tuple[Fingerprinted, ...]:
    found = messages.decode(payload, tuple[Fingerprinted, ...])
    for each in found:
        _check(each.at.digest, each.at.number)
    return found


def _check(digest: Digest, number: int = 0) -> None:
    if len(digest) != DIGEST_BYTES or not 0 <= number < limits.shard_numbers_count:
        raise ValueError(f"shard {number} of a digest of {len(digest)} bytes")


async def _serve_push(holder: ShardHolder, payload: Buffer) -> Answer:
    await holder.put(*_parse_shards(payload))
    return Kind.REPLY, b"", b""


async def _serve_fetch(holder: ShardHolder, payload: Buffer) -> Answer:
    asked = messages.decode(payload, _Fetch)
    _check(asked.digest, asked.number)
    if not 0 <= asked.start <= asked.stop:
        raise ValueError(f"expected a range of bytes, found [{asked.start}, {asked.stop})")
    if not asked.has_pieces:
        return Kind.FETCHED, *messages.fetched(await holder.read(asked.digest, asked.number, asked.start, asked.stop))
    shard = await holder.read_whole(asked.digest, asked.number)
    head, *data = _with_heads([] if shard is None else [(DirectoryId(""), shard)], GcEpoch(0))
    return Kind.FETCHED, bytes(head), data[0] if data else b""


async def _serve_have(holder: ShardHolder, payload: Buffer) -> Answer:
    asked = messages.decode(payload, _Have)
    for at in asked.shards:
        _check(at.digest, at.number)
    return Kind.REPLY, messages.encode(await holder.have(asked.shards, asked.touch)), b""


async def _serve_find(holder: ShardHolder, payload: Buffer) -> Answer:
    asked = messages.decode(payload, _Find)
    if len(asked.digests) > limits.form_blobs_max:
        raise ValueError(f"a search for the shards of {len(asked.digests)} blobs")
    for digest in asked.digests:
        _check(digest)
    return Kind.REPLY, messages.encode(await holder.find(asked.digests, examines=asked.examines)), b""


async def _serve_fingerprints(holder: ShardHolder, payload: Buffer) -> Answer:
    digest = Digest(bytes(payload))
    _check(digest)
    return Kind.REPLY, messages.encode(await holder.fingerprints(digest)), b""


async def _serve_quarantine(holder: ShardHolder, payload: Buffer) -> Answer:
    wrong = messages.decode(payload, Fingerprinted)
    _check(wrong.at.digest, wrong.at.number)
    await holder.quarantine(wrong)
    return Kind.REPLY, b"", b""


# Each raises ValueError for a malformed payload, and what the holder raises.
SERVERS: Final[dict[int, Callable[[ShardHolder, Buffer], Awaitable[Answer]]]] = {
    Kind.PUSH_SHARDS: _serve_push,
    Kind.FETCH_SHARD: _serve_fetch,
    Kind.HAVE_SHARDS: _serve_have,
    Kind.FIND_SHARDS: _serve_find,
    Kind.FINGERPRINTS: _serve_fingerprints,
    Kind.QUARANTINE: _serve_quarantine,
}
ANSWER_BYTES_MAX: Final = _SHARD_BYTES_MAX
