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

    transfer: int  # from `new_transfer`
    nodes: tuple[NodeId, ...]  # in order; the first one is the head
    segment_bytes: int
    start: int = 0  # the bytes before this one were sent ahead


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

    def new_transfer(self) -> int: ...

    def expect(
        self, transfer: int, digest: Digest, listener: Callable[[Receipt], None]
    ) -> AbstractContextManager[None]:
        """Meanwhile `listener` is called on the loop with the receipts of this transfer. It must not raise, block or
        await. Receipts may be lost."""
        ...

    def send_ahead(self, route: Route, data: Sequence[bytes | bytearray | memoryview]) -> int:
        """Queue the first bytes of a blob from `route.start` on, as far as the link has room now. Returns the new
        start. They may be lost on their way."""
        ...

    async def push_chain(
        self, route: Route, digest: Digest, data: Sequence[bytes | bytearray | memoryview], touch: GcEpoch
    ) -> None:
        """As `Peers.push` to the head of the route, which forwards the blob while it arrives. Each further node of the
        route answers with a receipt. Raises Damaged if the head lacks what was sent ahead."""
        ...
