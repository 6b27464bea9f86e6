"""Pushes that the receiving node forwards to further ones.        Floor: ports. Called by: engine; kept by: peers.

Law: a receipt that says STORED or REFUSED comes from the node that it names, over that node's own connection.
"""

import enum
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple, Protocol

import msgspec

from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, NodeId


class Route(NamedTuple):
    """The way of one blob."""

    transfer: int  # from `expect`
    nodes: tuple[NodeId, ...]  # in order; the first one is the head
    segment_bytes: int


class Result(enum.IntEnum):
    """Numbers on the wire: never change one."""

    STORED = 1  # verified, durable and touched
    REFUSED = 2  # the blob arrived, and the node cannot store it
    SKIPPED = 3  # the blob will not reach the node, or has not reached it intact


class Receipt(msgspec.Struct, frozen=True, array_like=True):
    """What became of the copy for `node`."""

    transfer: int
    digest: Digest
    head: NodeId  # tells the routes of one transfer apart
    node: NodeId
    result: Result
    message: str = ""


class ChainPeers(Protocol):
    def supports_chains(self, node: NodeId) -> bool:
        """True while `node` is connected, and its release forwards blobs and accepts forwarded ones."""
        ...

    def expect(self, digest: Digest, listener: Callable[[Receipt], None]) -> AbstractContextManager[int]:
        """Begin a transfer and return its number. Until it ends, `listener` is called on the loop with its receipts.
        It must not raise, block or await. Receipts may be lost."""
        ...

    async def push_chain(
        self, route: Route, digest: Digest, data: Sequence[bytes | bytearray | memoryview], touch: GcEpoch
    ) -> None:
        """As `Peers.push` to the head of the route, which forwards the blob while it arrives. Each further node of the
        route answers with a receipt."""
        ...
