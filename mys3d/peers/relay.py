"""This node's part in chain replication: it forwards segments, and confirms its copies.        Floor: driver.

Called by: network, server, memory.
Law: a segment is forwarded when it arrives, and forwarding never waits: if the next connection is down or behind, the
origin is told and sends that copy itself. So no node delays another one, and chains cannot deadlock. A blob is stored
only when all its segments have arrived in order, and the service verifies it as it does any push. Decision 81.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final, Protocol

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Damaged, Unavailable
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, NodeId
from mys3d.peers.messages import Segment
from mys3d.ports import Buffer, PeerService
from mys3d.ports.chains import Receipt, Result, Route

_Key = tuple[NodeId, int, NodeId]  # origin, transfer, head


class Outlet(Protocol):
    """The connections of a node. Neither method waits."""

    def forward(self, node: NodeId, segment: Segment, data: Buffer) -> bool:
        """Queue a segment. False: not connected, or too much is queued to begin or to continue a blob."""
        ...

    def confirm(self, node: NodeId, receipt: Receipt) -> None:
        """Queue a receipt, if `node` is connected."""
        ...


@dataclass(slots=True)
class _Arrival:
    """A blob of which some segments have arrived."""

    digest: Digest
    length: int
    is_forwarded: bool
    heard_at: float = 0.0
    received_bytes: int = 0
    pieces: list[Buffer] = field(default_factory=list)


class Relay:
    """`first_transfer` must differ between the runs of a node, so that an old receipt matches nothing."""

    def __init__(self, me: NodeId, outlet: Outlet, first_transfer: int) -> None:
        self._me: Final = me
        self._outlet: Final = outlet
        self._last_transfer = first_transfer
        self._expected: Final[dict[int, tuple[Digest, Callable[[Receipt], None]]]] = {}
        self._arrivals: Final[dict[_Key, _Arrival]] = {}

    # --- as the origin

    @contextmanager
    def expect(self, digest: Digest, listener: Callable[[Receipt], None]) -> Iterator[int]:
        """See `ports.chains.ChainPeers`."""
        transfer = self._last_transfer = self._last_transfer + 1
        self._expected[transfer] = digest, listener
        try:
            yield transfer
        finally:
            del self._expected[transfer]

    def split(
        self, route: Route, digest: Digest, data: Sequence[Buffer], touch: GcEpoch
    ) -> list[tuple[Segment, list[Buffer]]]:
        """Cut a blob into the segments for the head of its route, without copying it."""
        length, size = sum(map(len, data)), route.segment_bytes
        parts: list[list[Buffer]] = [[] for _ in range(0, length, size)]
        offset = 0
        for piece in data:
            rest = memoryview(piece)
            while rest:
                taken = rest[: size - offset % size]
                parts[offset // size].append(taken)
                offset, rest = offset + len(taken), rest[len(taken) :]
        first = Segment(self._me, route.transfer, route.nodes[0], route.nodes[1:], digest, touch, length, 0)
        return [(replace(first, offset=number * size), part) for number, part in enumerate(parts)]

    def on_receipt(self, sender: NodeId, receipt: Receipt) -> None:
        """A node may report that another one was skipped, and nothing else about it."""
        digest, listener = self._expected.get(receipt.transfer, (None, None))
        is_entitled = sender == receipt.node or receipt.result is Result.SKIPPED
        if listener is not None and digest == receipt.digest and is_entitled:
            listener(receipt)

    # --- as a node of the route

    def receive(self, segment: Segment, data: Buffer) -> Sequence[Buffer] | None:
        """Forward and keep one segment. After the last one, pass the result to `store`. None: more will follow."""
        key = (segment.origin, segment.transfer, segment.head)
        if segment.offset == 0:
            self._make_room(segment.length)
            self._arrivals[key] = _Arrival(segment.digest, segment.length, bool(segment.followers))
        arrival, is_last = self._arrivals.get(key), segment.offset + len(data) == segment.length
        if arrival is None or arrival.received_bytes != segment.offset:
            self._arrivals.pop(key, None)
            return () if is_last else None
        arrival.pieces.append(data)
        arrival.received_bytes += len(data)
        arrival.heard_at = trio.current_time()
        if arrival.is_forwarded:
            node, onward = segment.followers[0], replace(segment, followers=segment.followers[1:])
            arrival.is_forwarded = self._outlet.forward(node, onward, data)
            if not arrival.is_forwarded:
                self._report(segment, node, Result.SKIPPED, f"node {self._me} cannot forward the blob")
        return self._arrivals.pop(key).pieces if is_last else None

    async def store(self, service: PeerService, segment: Segment, blob: Sequence[Buffer]) -> None:
        """Store a blob. A follower sends the result as a receipt; the head raises Unavailable or Damaged."""
        try:
            if not blob:
                raise Damaged(segment.digest, self._me, "some segments of the blob were lost")
            await service.on_push(segment.digest, blob, segment.touch)
        except (Unavailable, Damaged) as error:
            if segment.head == self._me:
                raise
            result = Result.SKIPPED if isinstance(error, Damaged) else Result.REFUSED
            self._report(segment, self._me, result, str(error))
        else:
            if segment.head != self._me:
                self._report(segment, self._me, Result.STORED)

    def incoming(self) -> Iterator[Digest]:
        """The blobs whose segments are arriving."""
        since = trio.current_time() - limits.peer_silence_seconds
        return (arrival.digest for arrival in self._arrivals.values() if arrival.heard_at > since)

    def sweep(self, now: float) -> None:
        """Drop the blobs whose sender has stopped."""
        for key, arrival in list(self._arrivals.items()):
            if now - arrival.heard_at > limits.chain_arriving_seconds:
                del self._arrivals[key]

    def _make_room(self, length: int) -> None:
        while sum(arrival.length for arrival in self._arrivals.values()) + length > limits.chain_arriving_bytes_max:
            del self._arrivals[min(self._arrivals, key=lambda key: self._arrivals[key].heard_at)]

    def _report(self, segment: Segment, node: NodeId, result: Result, message: str = "") -> None:
        receipt = Receipt(segment.transfer, segment.digest, segment.head, node, result, message)
        self._outlet.confirm(segment.origin, receipt)
