"""What this node does with its shards for its peers.

A shard from a peer is stored only if its bytes match the digests that were computed when it was encoded.
"""

from collections.abc import Sequence
from typing import Final

from mys3d.duties.duty import is_witness
from mys3d.engine.scheme import scheme_for
from mys3d.engine.shard_holders import check_pieces
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import GcEpoch
from mys3d.model.shards import Fingerprinted, FoundShard, Shard, ShardAt
from mys3d.ports import Bytes, Ports
from mys3d.ports.shards import Placed
from mys3d.registry import references


class ShardService:
    """Implements ports.shards.ShardHolder."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports

    async def put(self, shards: Sequence[Placed], touch: GcEpoch) -> None:
        if is_witness(self._ports):
            raise Unavailable(Message("peers.witness"))
        await check_pieces([shard for _, shard in shards], self._ports.node)
        await self._ports.shards.put(shards, touch)

    async def have(self, shards: Sequence[ShardAt], touch: GcEpoch) -> tuple[bool, ...]:
        """Those that are absent are queued for repair, if they belong here."""
        answers = await self._ports.shards.have(shards, touch)
        view = self._ports.registry.view()
        for digest in dict.fromkeys(at.digest for at, is_held in zip(shards, answers, strict=True) if not is_held):
            row = references.reference(view, digest)
            if row is not None and scheme_for(view, row.form).slots(partition_of(digest)):
                self._ports.repairs.want(BlobRef(digest, row.length))
        return answers

    async def read(self, digest: Digest, number: int, start: int, stop: int) -> Bytes | None:
        return await self._ports.shards.read(digest, number, start, stop)

    async def read_whole(self, digest: Digest, number: int) -> Shard | None:
        return await self._ports.shards.read_whole(digest, number)

    async def find(self, digests: Sequence[Digest], *, examines: bool = False) -> tuple[FoundShard, ...]:
        return await self._ports.shards.find(digests, examines=examines)

    async def fingerprints(self, digest: Digest) -> tuple[Fingerprinted, ...]:
        return await self._ports.shards.fingerprints(digest)

    async def quarantine(self, wrong: Fingerprinted) -> None:
        await self._ports.shards.quarantine(wrong)
