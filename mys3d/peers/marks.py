"""What members remember of each other's lineages, so that a copy of a member is recognised.

In its greeting each side repeats the last mark that the other one has announced. A node whose lineage does not
contain that mark is an old or diverged copy.
Invariant: such a node completes no handshake. It stops, unless it knows the other side to be a copy as well: then they
belong to two copies of a whole cluster, and neither may stop the other.
"""

from collections.abc import Collection, Mapping
from typing import Final

import msgspec
import trio
from msgspec.structs import replace

from mys3d.model.lineage import Lineage, Mark
from mys3d.model.names import NodeId
from mys3d.peers.messages import Provenance

RUNS_ELSEWHERE: Final = "runs-elsewhere"  # the reason of a refusal whose message is the address of the original


class Refutation(msgspec.Struct, frozen=True):
    """A peer's proof that this node is a copy."""

    peer: NodeId
    original: str = ""  # the address at which it runs; empty: the peer has only seen a newer state
    has_joined_later: bool = False  # this node does not know the peer, or any other


class Marks:
    """This node's durable lineage, and the last marks of the others."""

    def __init__(
        self, lineage: Lineage, seen: Mapping[NodeId, Mark], process: bytes = b"", alone_epoch: int = 0
    ) -> None:
        self._alone_epoch: Final = alone_epoch
        self._process: Final = process
        self.lineage = lineage
        self.seen = dict(seen)
        self.news = trio.Event()  # a member has connected, or has announced another run
        self._refutation: Refutation | None = None
        self._is_refuted: Final = trio.Event()

    def provenance_for(self, peer: NodeId) -> Provenance:
        return Provenance(self._process, self.lineage.abridged(), self.seen.get(peer))

    def provenance_for_unknown(self) -> Provenance:
        """Of a node that has always been alone. A loss that was accepted for a disk says nothing of other nodes."""
        return Provenance(self._process, replace(self.lineage.abridged(), epoch=self._alone_epoch), None)

    def is_copy(self, peer: NodeId, theirs: Provenance | None) -> bool:
        """True if this node has seen a state of `peer` that the sender of a greeting does not continue."""
        seen = self.seen.get(peer)
        return seen is not None and (theirs is None or theirs.lineage.is_refuted_by(seen))

    def check(self, peer: NodeId, theirs: Provenance | None) -> None:
        """Raises ValueError if the handshake must end here. Any other copy ends it itself, when it reads ours."""
        if theirs is None:
            if self.is_copy(peer, theirs):
                raise ValueError(f"node {peer} ran a newer release before, so this is an old copy of it")
        elif theirs.seen is not None and self.lineage.is_refuted_by(theirs.seen):
            if self.is_copy(peer, theirs):
                raise ValueError("the two nodes belong to diverged copies of this cluster")
            self.refute(Refutation(peer))
        if self._refutation is not None:
            raise ValueError("it has turned out to be a copy of a member, and stops")

    def check_unknown(self, peer: NodeId, theirs: Provenance | None) -> None:
        """A node that takes itself for the only member has no other way to learn that its cluster has grown since."""
        lineage = replace(self.lineage, epoch=self._alone_epoch)
        if theirs is not None and theirs.seen is not None and lineage.is_refuted_by(theirs.seen):
            self.refute(Refutation(peer, has_joined_later=True))

    def remember(self, peer: NodeId, mark: Mark) -> None:
        before = self.seen.get(peer)
        if before is None or before.run != mark.run:
            self.seen[peer] = mark
            self.news.set()
        else:
            self.seen[peer] = max(before, mark)

    def keep_only(self, members: Collection[NodeId]) -> None:
        self.seen = {node: mark for node, mark in self.seen.items() if node in members}

    def refute(self, refutation: Refutation) -> None:
        self._refutation = self._refutation or refutation
        self._is_refuted.set()

    async def refuted(self) -> Refutation:
        """Wait until a peer has proven that this node is a copy."""
        await self._is_refuted.wait()
        assert self._refutation is not None
        return self._refutation
