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

    def forward(self, node: NodeId, segment: Segment, pieces: Sequence[Buffer]) -> bool:
        """Queue a segment. False: not connected, or too much is queued to begin or to continue a blob."""
        ...

    def confirm(self, node: NodeId, receipt: Receipt) -> None:
        """Queue a receipt, if `node` is connected."""
        ...


@dataclass(slots=True)
class _Arrival:
    """A blob of which some segments have arrived."""

    is_forwarded: bool
    is_reported: bool  # the origin needs no receipt about the next node, or has got one
    digest: bytes = b""  # empty: not known yet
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
        self._arrivals: Final[dict[_Key, _Arrival]] = {}  # the most idle one first

    # --- as the origin

    def new_transfer(self) -> int:
        self._last_transfer += 1
        return self._last_transfer

    @contextmanager
    def expect(self, transfer: int, digest: Digest, listener: Callable[[Receipt], None]) -> Iterator[None]:
        """See `ports.chains.ChainPeers`, also for the next method."""
        self._expected[transfer] = digest, listener
        try:
            yield
        finally:
            del self._expected[transfer]

    def send_ahead(self, route: Route, data: Sequence[Buffer]) -> int:
        for offset, pieces in _cut(data, route.start, route.segment_bytes):
            segment = Segment(self._me, route.transfer, route.nodes[0], route.nodes[1:], offset)
            if not self._outlet.forward(route.nodes[0], segment, pieces):
                return offset
        return sum(map(len, data))

    def split(
        self, route: Route, digest: Digest, data: Sequence[Buffer], touch: GcEpoch
    ) -> list[tuple[Segment, list[Buffer]]]:
        """The remaining segments of a blob for the head of its route: an empty one if all was sent ahead."""
        length = sum(map(len, data))
        return [
            (Segment(self._me, route.transfer, route.nodes[0], route.nodes[1:], offset, digest, touch, length), pieces)
            for offset, pieces in _cut(data, route.start, route.segment_bytes) or [(length, [])]
        ]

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
            self._arrivals[key] = _Arrival(is_forwarded=bool(segment.followers), is_reported=not segment.followers)
        is_last = bool(segment.digest) and segment.offset + len(data) == segment.length
        arrival = self._arrivals.pop(key, None)
        if arrival is None or arrival.received_bytes != segment.offset:
            return () if is_last else None
        if data:
            arrival.pieces.append(data)
        arrival.received_bytes += len(data)
        arrival.digest, arrival.heard_at = segment.digest, trio.current_time()
        self._forward(arrival, segment, data)
        if is_last:
            return arrival.pieces
        self._arrivals[key] = arrival
        while sum(each.received_bytes for each in self._arrivals.values()) > limits.chain_arriving_bytes_max:
            del self._arrivals[next(iter(self._arrivals))]
        return None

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
        return (Digest(each.digest) for each in self._arrivals.values() if each.digest and each.heard_at > since)

    def is_receiving(self) -> bool:
        return bool(self._arrivals)

    def sweep(self, now: float) -> None:
        """Drop the blobs whose sender has stopped."""
        for key, arrival in list(self._arrivals.items()):
            if now - arrival.heard_at > limits.chain_arriving_seconds:
                del self._arrivals[key]

    def _forward(self, arrival: _Arrival, segment: Segment, data: Buffer) -> None:
        if arrival.is_forwarded:
            onward = replace(segment, followers=segment.followers[1:])
            arrival.is_forwarded = self._outlet.forward(segment.followers[0], onward, [data] if data else [])
        if not arrival.is_forwarded and not arrival.is_reported and segment.digest:  # before that, no one listens
            arrival.is_reported = True
            self._report(segment, segment.followers[0], Result.SKIPPED, f"node {self._me} cannot forward the blob")

    def _report(self, segment: Segment, node: NodeId, result: Result, message: str = "") -> None:
        receipt = Receipt(segment.transfer, segment.digest, segment.head, node, result, message)
        self._outlet.confirm(segment.origin, receipt)


def _cut(data: Sequence[Buffer], start: int, size: int) -> list[tuple[int, list[Buffer]]]:
    """The bytes from `start` on in segments of `size`, each with its offset. Nothing is copied."""
    segments: dict[int, list[Buffer]] = {}
    offset = 0
    for piece in data:
        rest = memoryview(piece)[max(start - offset, 0) :]
        offset += len(piece) - len(rest)
        while rest:
            filled = (offset - start) % size
            segments.setdefault(offset - filled, []).append(taken := rest[: size - filled])
            offset, rest = offset + len(taken), rest[len(taken) :]
    return list(segments.items())
