"""The shards of another node in the same event loop."""

from collections.abc import Awaitable, Callable, Sequence
from typing import Final, Protocol, TypeVar

from mys3d import limits
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch
from mys3d.model.shards import Fingerprinted, FoundShard, Shard, ShardAt
from mys3d.ports.shards import Placed, ShardHolder

T = TypeVar("T")


class Call(Protocol):
    async def __call__(self, seconds: float, request: Callable[[ShardHolder], Awaitable[T]], sent_bytes: int) -> T:
        """Run `request` on the other node. `sent_bytes` take bandwidth, and so does an answer of bytes."""
        ...


class CalledShards:
    """Implements ports.shards.ShardHolder. The two nodes never share memory."""

    def __init__(self, call: Call) -> None:
        self._call: Final = call

    async def put(self, shards: Sequence[Placed], touch: GcEpoch) -> None:
        sent = [(directory, Shard(s.digest, s.number, bytes(s.data), s.pieces)) for directory, s in shards]
        size = sum(len(shard.data) for _, shard in sent)
        await self._call(limits.push_deadline_seconds, lambda holder: holder.put(sent, touch), size)

    async def have(self, shards: Sequence[ShardAt], touch: GcEpoch) -> tuple[bool, ...]:
        return await self._call(limits.have_deadline_seconds, lambda holder: holder.have(shards, touch), 0)

    async def read(self, digest: Digest, number: int, start: int, stop: int) -> bytes | None:
        seconds = limits.fetch_deadline_seconds
        data = await self._call(seconds, lambda holder: holder.read(digest, number, start, stop), 0)
        return None if data is None else bytes(data)

    async def read_whole(self, digest: Digest, number: int) -> Shard | None:
        pieces: list[bytes] = []

        async def read(holder: ShardHolder) -> bytes | None:
            shard = await holder.read_whole(digest, number)
            pieces.extend(() if shard is None else shard.pieces)
            return None if shard is None else bytes(shard.data)

        data = await self._call(limits.fetch_deadline_seconds, read, 0)
        return None if data is None else Shard(digest, number, data, tuple(pieces))

    async def find(self, digests: Sequence[Digest], *, examines: bool = False) -> tuple[FoundShard, ...]:
        seconds = limits.xray_call_seconds if examines else limits.have_deadline_seconds
        return await self._call(seconds, lambda holder: holder.find(digests, examines=examines), 0)

    async def fingerprints(self, digest: Digest) -> tuple[Fingerprinted, ...]:
        return await self._call(limits.have_deadline_seconds, lambda holder: holder.fingerprints(digest), 0)

    async def quarantine(self, wrong: Fingerprinted) -> None:
        await self._call(limits.have_deadline_seconds, lambda holder: holder.quarantine(wrong), 0)
