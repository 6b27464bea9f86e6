"""The connections between simulated nodes: delays, breaks, one-way partitions.        Floor: tests. Called by: node.

Law: as in the product each node dials every other: its frames and requests go over its own connection, answers come
back over the same. Frames of one connection arrive in order or not at all; the control lane and the bulk lane delay
each other never, so what was sent on one may overtake what was sent on the other. A call is served by a task of the
node that was called: when that node crashes it ends half-way. A way that is blocked holds everything back; after
some seconds of silence the connections that need it break.

Bandwidth: a node has one line, which the blobs to and from all its peers share. Those of one way travel in order, and a
call does not time out while its bytes wait or travel. A control frame takes its own time, and waits for no blob.
"""

import math
import zlib
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field
from functools import partial
from hashlib import blake2b
from random import Random
from typing import TypeVar

import trio

from mys3d import limits
from mys3d.errors import Damaged, Rejected, Unavailable
from mys3d.model.audit import Answer, Question
from mys3d.model.body import BlobRef
from mys3d.model.copies import Copy
from mys3d.model.digest import Digest, digest_of
from mys3d.model.names import GcEpoch, LogIndex, NodeId
from mys3d.model.scrub import ScrubAction, ScrubReport
from mys3d.peers.messages import Segment
from mys3d.peers.relay import Relay
from mys3d.ports import Buffer, NodeStatus, PeerService, SnapshotOffer, WireListener
from mys3d.ports.chains import Receipt, Route
from mys3d.runtime.spin_ups import PatientTimeout
from tests.peers.memory_shards import CalledShards
from tests.simulation.threads import HERE, Host

T = TypeVar("T")

DELAY_SECONDS = 0.001  # mean of one way
REDIAL_SECONDS = 0.05  # mean time until a broken connection is made again
BREAK_CHANCE = 0.0005  # that a connection breaks under one frame or call
BLOB_SCALE = 256  # a simulated blob of 16 KiB stands for one of 4 MiB, and takes as long on a line
BACKLOG_SECONDS_MAX = 1.0  # a connection with more segments than its line carries in this time begins no further blob
CALLS = (Unavailable, Damaged, Rejected)


class Trace:
    """A digest of everything that happened and when: equal traces are equal runs."""

    def __init__(self) -> None:
        self._digest = blake2b(digest_size=16)
        self.events_count = 0

    def note(self, *facts: object) -> None:
        self.events_count += 1
        self._digest.update(repr((round(trio.current_time(), 9), *facts)).encode())

    def hexdigest(self) -> str:
        return self._digest.hexdigest()


@dataclass(eq=False, slots=True)
class Endpoint:
    """A node that is up."""

    service: PeerService
    listener: WireListener
    nursery: trio.Nursery
    host: Host | None
    relay: Relay | None = None


@dataclass(slots=True)
class Way:
    """The wires from one node to another. It has its own dice, so that what is sent at the same moment over several
    ways has the same fate in whatever order it was sent: the stock engine sends votes in the order of a set."""

    dice: Random
    delay_seconds: float = DELAY_SECONDS
    bulk_delay_seconds: float = DELAY_SECONDS
    drop_chance: float = 0.0  # of a control frame, without a word
    break_chance: float = BREAK_CHANCE
    opened: trio.Event | None = None  # None: open; else set when it opens again
    bulk_turn: trio.StrictFIFOLock = field(default_factory=trio.StrictFIFOLock)

    def delay(self, *, is_bulk: bool) -> float:
        return self.dice.expovariate(1 / (self.bulk_delay_seconds if is_bulk else self.delay_seconds))


@dataclass(slots=True)
class Line:
    """What connects one node to all others. It is as fast in both directions."""

    bytes_per_second: float = math.inf
    sends_until: float = 0.0
    receives_until: float = 0.0


@dataclass(slots=True)
class Connection:
    """What `source` dialled: its control lane and its bulk lane."""

    is_up: bool = False
    generation: int = 0  # frames of an earlier generation were lost with their connection
    free_at: float = 0.0  # when the last frame sent will have arrived
    frames: deque[bytes] = field(default_factory=deque)  # under way, in order
    calls: dict[trio.CancelScope, None] = field(default_factory=dict)  # in the order in which they began
    segments: deque[tuple[Segment, Buffer]] = field(default_factory=deque)  # being forwarded, in order
    carried: trio.lowlevel.ParkingLot = field(default_factory=trio.lowlevel.ParkingLot)  # until one is gone


@dataclass(slots=True)
class _Reply:
    done: trio.Event = field(default_factory=trio.Event)
    value: object = None
    error: Exception = field(default_factory=lambda: Unavailable("the node crashed during the call"))
    is_answered: bool = False


class Network:
    """All wires. `nursery` is the world's: it outlives every node."""

    def __init__(self, dice: Random, nursery: trio.Nursery, trace: Trace) -> None:
        self.trace = trace
        self.blocked_at = -math.inf  # when a way was last blocked
        self.two_broken_at: dict[NodeId, float] = {}  # when a call last found two connections of its node down
        self.on_segment: Callable[[Segment], None] | None = None  # called soon after a segment has left its origin
        self._lines: dict[NodeId, Line] = {}
        self._salt = dice.random()
        self._nursery = nursery
        self._up: dict[NodeId, Endpoint] = {}
        self._ways: dict[tuple[NodeId, NodeId], Way] = {}
        self._connections: dict[tuple[NodeId, NodeId], Connection] = {}

    # --- nodes

    def start(self, node: NodeId, endpoint: Endpoint) -> None:
        self._up[node] = endpoint
        for other in [other for other in self._up if other != node]:
            for source, target in ((node, other), (other, node)):
                self._nursery.start_soon(self._dial, source, target, self._way(source, target).delay(is_bulk=False))

    def stop(self, node: NodeId) -> None:
        if self._up.pop(node, None) is None:
            return
        for source, target in [pair for pair in self._connections if node in pair]:
            self._hang_up(source, target)

    # --- what the storm does

    def way(self, source: NodeId, target: NodeId) -> Way:
        return self._way(source, target)

    def line(self, node: NodeId) -> Line:
        return self._lines.setdefault(node, Line())

    def is_open(self, source: NodeId, target: NodeId) -> bool:
        return self._way(source, target).opened is None

    def block(self, source: NodeId, target: NodeId) -> None:
        """Nothing passes from `source` to `target` from now on."""
        way = self._way(source, target)
        if way.opened is None:
            way.opened = trio.Event()
            self.blocked_at = trio.current_time()
            self._nursery.start_soon(self._fall_silent, source, target, way.opened)

    def open(self, source: NodeId, target: NodeId) -> None:
        way = self._way(source, target)
        if way.opened is not None:
            way.opened.set()
            way.opened = None
            for pair in ((source, target), (target, source)):
                self._nursery.start_soon(self._dial, *pair, way.delay(is_bulk=False))

    def shake(self, source: NodeId, target: NodeId, times: int) -> None:
        """Break a connection, several times in a row."""
        self._break(source, target)
        if times > 1:
            self._nursery.start_soon(self._shake_again, source, target, times - 1)

    async def _shake_again(self, source: NodeId, target: NodeId, times: int) -> None:
        await trio.sleep(self._way(source, target).dice.uniform(0.0, 2 * REDIAL_SECONDS))
        self.shake(source, target, times)

    # --- what nodes do

    def is_linked(self, source: NodeId, target: NodeId) -> bool:
        connection = self._connections.get((source, target))
        return connection is not None and connection.is_up

    def send(self, source: NodeId, target: NodeId, frame: bytes) -> bool:
        assert len(frame) <= limits.control_frame_bytes_max, f"a control frame of {len(frame)} bytes"
        connection, way = self._connection(source, target), self._way(source, target)
        if not connection.is_up:
            return False
        luck = way.dice.random()
        if luck < way.break_chance:
            self._break(source, target)
            return False
        if luck > 1.0 - way.drop_chance:
            return way.dice.random() < 0.5  # lost on the way, or refused: the queue was full
        connection.free_at = max(connection.free_at, trio.current_time() + way.delay(is_bulk=False))
        connection.free_at += len(frame) / self._bytes_per_second(source, target)
        connection.frames.append(frame)
        self._nursery.start_soon(self._deliver, source, target, connection.generation, connection.free_at)
        return True

    def forward(self, source: NodeId, target: NodeId, segment: Segment, data: Buffer) -> bool:
        connection = self._connection(source, target)
        backlog = sum(len(queued) for _, queued in connection.segments) * BLOB_SCALE
        is_busy = backlog / self._bytes_per_second(source, target) > BACKLOG_SECONDS_MAX
        if not connection.is_up or (is_busy and segment.may_be_declined()):
            return False
        self.announce(source, segment)
        connection.segments.append((segment, data))
        if len(connection.segments) == 1:
            self._nursery.start_soon(self._carry_segments, source, target, connection.segments)
        return True

    def announce(self, source: NodeId, segment: Segment) -> None:
        async def later() -> None:
            await trio.sleep(self._way(source, segment.head).dice.uniform(0.0, 0.02))
            if self.on_segment is not None:
                self.on_segment(segment)

        if self.on_segment is not None and source == segment.origin:
            self._nursery.start_soon(later)

    async def deliver_ahead(self, source: NodeId, route: Route) -> None:
        """Wait until what `source` has sent ahead has arrived, or is lost."""
        connection = self._connection(source, route.nodes[0])
        while any((each.origin, each.transfer) == (source, route.transfer) for each, _ in connection.segments):
            await connection.carried.park()

    async def _carry_segments(self, source: NodeId, target: NodeId, segments: deque[tuple[Segment, Buffer]]) -> None:
        """Segments that are lost with their connection are lost silently, as in the product."""

        async def receive(other: Endpoint) -> None:
            blob = other.relay.receive(*segments[0])
            if blob is not None:
                other.nursery.start_soon(other.relay.store, other.service, segments[0][0], blob)

        while segments and segments is self._connection(source, target).segments:
            with suppress(Unavailable):
                await self.call(source, target, math.inf, True, receive, len(segments[0][1]))
            segments.popleft()
            self._connection(source, target).carried.unpark_all()

    def confirm(self, source: NodeId, target: NodeId, receipt: Receipt) -> None:
        async def receive(other: Endpoint) -> None:
            other.relay.on_receipt(source, receipt)

        async def send() -> None:
            with suppress(Unavailable):
                await self.call(source, target, math.inf, False, receive)

        self._nursery.start_soon(send)

    async def call(
        self,
        source: NodeId,
        target: NodeId,
        seconds: float,
        is_bulk: bool,
        request: Callable[[Endpoint], Awaitable[T]],
        sent_bytes: int = 0,
        scale: int = BLOB_SCALE,
        *,
        is_for_blobs: bool = False,
    ) -> T:
        """Run `request` on the other node. Raises what it raises, or Unavailable.

        `sent_bytes` and an answer of bytes take bandwidth, each byte `scale` times. Spin-ups postpone the deadline of
        a call that `is_for_blobs`.
        """
        connection, reply = self._connection(source, target), _Reply()
        await trio.lowlevel.checkpoint()
        if not connection.is_up:
            if any(not self.is_linked(source, other) for other in self._up if other not in (source, target)):
                self.two_broken_at[source] = trio.current_time()
            raise Unavailable(f"node {target} is not reachable")
        with (PatientTimeout if is_for_blobs else trio.move_on_after)(seconds) as scope:
            connection.calls[scope] = None
            try:
                await self._transmit(source, target, sent_bytes * scale, scope)
                await self._travel(source, target, is_bulk)
                if (endpoint := self._up.get(target)) is None:  # it stopped in the same turn in which the call arrived
                    raise Unavailable(f"the connection to {target} broke")
                endpoint.nursery.start_soon(self._serve, endpoint, request, reply, connection)
                await reply.done.wait()
                if is_bulk and isinstance(reply.value, bytes | bytearray | memoryview):
                    await self._transmit(target, source, len(reply.value) * scale, scope)
                await self._travel(target, source, is_bulk)
            finally:
                connection.calls.pop(scope, None)
        if scope.cancelled_caught:
            raise Unavailable(f"the connection to {target} broke, or it did not answer within {seconds} s")
        if not reply.is_answered:
            raise reply.error
        return reply.value  # type: ignore[return-value] # what `request` returned

    async def _serve(
        self,
        endpoint: Endpoint,
        request: Callable[[Endpoint], Awaitable[object]],
        reply: _Reply,
        connection: Connection,
    ) -> None:
        HERE.set(endpoint.host)
        try:
            with trio.CancelScope() as scope:
                connection.calls[scope] = None
                try:
                    reply.value = await request(endpoint)
                    reply.is_answered = True
                except CALLS as error:
                    reply.error = error
                finally:
                    connection.calls.pop(scope, None)
        finally:
            reply.done.set()

    async def _transmit(self, source: NodeId, target: NodeId, size: int, call: trio.CancelScope) -> None:
        """Wait until `size` bytes have passed both lines. That time is added to the deadline of the call."""
        if size == 0 or self._bytes_per_second(source, target) == math.inf:
            return
        left_seconds, call.deadline = call.deadline - trio.current_time(), math.inf
        async with self._way(source, target).bulk_turn:
            now, sender, receiver = trio.current_time(), self.line(source), self.line(target)
            sender.sends_until = max(now, sender.sends_until) + size / sender.bytes_per_second
            receiver.receives_until = max(now, receiver.receives_until) + size / receiver.bytes_per_second
            await trio.sleep_until(max(sender.sends_until, receiver.receives_until))
        call.deadline = trio.current_time() + left_seconds

    def _bytes_per_second(self, source: NodeId, target: NodeId) -> float:
        return min(self.line(source).bytes_per_second, self.line(target).bytes_per_second)

    async def _travel(self, source: NodeId, target: NodeId, is_bulk: bool) -> None:
        way = self._way(source, target)
        await trio.sleep(way.delay(is_bulk=is_bulk))
        while way.opened is not None:
            await way.opened.wait()
        self.trace.note("call", source, target)
        if way.dice.random() < way.break_chance:
            self._break(source, target)
            await trio.lowlevel.checkpoint()

    async def _deliver(self, source: NodeId, target: NodeId, generation: int, at: float) -> None:
        await trio.sleep_until(at)
        connection, way = self._connection(source, target), self._way(source, target)
        while way.opened is not None and connection.generation == generation:
            await way.opened.wait()
        if connection.generation == generation:
            frame = connection.frames.popleft()
            self.trace.note("frame", source, target, zlib.crc32(frame))
            self._up[target].listener.on_frame(source, frame)

    # --- connections come and go

    async def _dial(self, source: NodeId, target: NodeId, seconds: float) -> None:
        await trio.sleep(seconds)
        connection = self._connection(source, target)
        if connection.is_up or source not in self._up or target not in self._up:
            return
        if self._way(source, target).opened is not None or self._way(target, source).opened is not None:
            return  # dialled again when the way opens
        connection.is_up = True
        self._up[source].listener.on_connected(target)

    def _break(self, source: NodeId, target: NodeId) -> None:
        """What was under way is gone; the connection is made again soon, sometimes at once."""
        if self._hang_up(source, target):
            dice = self._way(source, target).dice
            seconds = 0.0 if dice.random() < 0.3 else dice.expovariate(1 / REDIAL_SECONDS)
            self._nursery.start_soon(self._dial, source, target, seconds)

    def _hang_up(self, source: NodeId, target: NodeId) -> bool:
        connection = self._connection(source, target)
        if not connection.is_up:
            return False
        connection.is_up = False
        connection.generation += 1
        connection.frames.clear()
        connection.segments = deque()
        for scope in list(connection.calls):
            scope.cancel()
        if source in self._up:
            self._up[source].listener.on_disconnected(target)
        return True

    async def _fall_silent(self, source: NodeId, target: NodeId, opened: trio.Event) -> None:
        """Pings of the one and answers to the other stay away: both hang up."""
        with trio.move_on_after(limits.peer_silence_seconds):
            await opened.wait()
            return
        for pair in ((source, target), (target, source)):
            self._hang_up(*pair)

    def _connection(self, source: NodeId, target: NodeId) -> Connection:
        return self._connections.setdefault((source, target), Connection())

    def _way(self, source: NodeId, target: NodeId) -> Way:
        way = self._ways.get((source, target))
        if way is None:
            way = self._ways[source, target] = Way(Random(f"{self._salt} {source} {target}"))
        return way


async def _receive_segment(segment: Segment, data: Buffer, head: Endpoint) -> None:
    blob = head.relay.receive(segment, data)
    if blob is not None:
        await head.relay.store(head.service, segment, blob)


class Link:
    """The network as one node sees it: ports.Peers and ports.Wire."""

    def __init__(self, network: Network, node: NodeId) -> None:
        self._network = network
        self._node = node
        self.relay = Relay(node, self, int(trio.current_time() * 1e9))

    def reachable(self, node: NodeId) -> bool:
        return self._network.is_linked(self._node, node)

    def connected(self, node: NodeId) -> bool:
        return self._network.is_linked(self._node, node)

    def round_trip_seconds(self, node: NodeId) -> float | None:
        return None

    def send(self, node: NodeId, frame: bytes) -> bool:
        return self._network.send(self._node, node, frame)

    async def push(self, node: NodeId, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None:
        sent = [b"".join(data)]  # the other node never shares memory with us
        await self._call(
            node,
            limits.push_deadline_seconds,
            True,
            lambda other: other.service.on_push(digest, sent, touch),
            len(sent[0]),
        )

    def shards_of(self, node: NodeId) -> CalledShards:
        return CalledShards(
            lambda seconds, request, sent_bytes: self._call(
                node, seconds, True, lambda other: request(other.service.shards), sent_bytes
            )
        )

    def incoming(self) -> frozenset[Digest]:
        return frozenset(self.relay.incoming())

    def supports_chains(self, node: NodeId) -> bool:
        return self.reachable(node)

    def new_transfer(self) -> int:
        return self.relay.new_transfer()

    def expect(
        self, transfer: int, digest: Digest, listener: Callable[[Receipt], None]
    ) -> AbstractContextManager[None]:
        return self.relay.expect(transfer, digest, listener)

    def send_ahead(self, route: Route, data: Sequence[Buffer]) -> int:
        return self.relay.send_ahead(route, data)

    async def push_chain(self, route: Route, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None:
        """Unlike in the product, a push that is cancelled may end after any segment."""
        await self._network.deliver_ahead(self._node, route)
        for segment, pieces in self.relay.split(route, digest, data, touch):
            sent = b"".join(pieces)
            self._network.announce(self._node, segment)
            request = partial(_receive_segment, segment, sent)
            await self._call(route.nodes[0], limits.push_deadline_seconds, True, request, len(sent))

    def forward(self, node: NodeId, segment: Segment, pieces: Sequence[Buffer]) -> bool:
        return self._network.forward(self._node, node, segment, b"".join(pieces))

    def confirm(self, node: NodeId, receipt: Receipt) -> None:
        self._network.confirm(self._node, node, receipt)

    async def fetch(self, node: NodeId, digest: Digest, start: int, stop: int) -> bytes | None:
        seconds = limits.fetch_deadline_seconds
        data = await self._call(node, seconds, True, lambda other: other.service.on_fetch(digest, start, stop))
        whole = data is not None and start == 0 and len(data) < stop
        assert not whole or digest_of(data) == digest, f"{node} served other bytes than {digest.hex()}"
        return data

    async def have(self, node: NodeId, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[bool, ...]:
        seconds = limits.have_deadline_seconds
        return await self._call(
            node, seconds, False, lambda other: other.service.on_have(blobs, touch), is_for_blobs=True
        )

    async def status(self, node: NodeId) -> NodeStatus:
        return await self._call(node, limits.status_deadline_seconds, False, lambda other: other.service.on_status())

    async def scrub(self, node: NodeId, action: ScrubAction) -> ScrubReport:
        seconds = limits.status_deadline_seconds
        return await self._call(node, seconds, False, lambda other: other.service.on_scrub(action))

    async def audit(self, node: NodeId, question: Question) -> Answer:
        seconds = limits.audit_call_seconds
        return await self._call(node, seconds, False, lambda other: other.service.on_audit(question))

    async def examine(self, node: NodeId, blobs: Sequence[BlobRef]) -> tuple[Copy, ...]:
        seconds = limits.xray_call_seconds
        return await self._call(node, seconds, False, lambda other: other.service.on_examine(blobs), is_for_blobs=True)

    async def ask(self, node: NodeId, question: bytes) -> bytes:
        return await self._call(node, limits.ask_seconds, False, lambda other: other.service.on_ask(question))

    async def open_snapshot(self, node: NodeId, since: LogIndex) -> SnapshotOffer:
        seconds = limits.snapshot_open_seconds
        return await self._call(node, seconds, True, lambda other: other.listener.on_open_snapshot(since))

    async def snapshot_piece(self, node: NodeId, snapshot: int, file: int, start: int, stop: int) -> bytes:
        def ask(other: Endpoint) -> Awaitable[bytes]:
            return other.listener.on_snapshot_piece(snapshot, file, start, stop)

        return await self._network.call(self._node, node, limits.snapshot_piece_seconds, True, ask, scale=1)

    async def _call(
        self,
        node: NodeId,
        seconds: float,
        is_bulk: bool,
        request: Callable[[Endpoint], Awaitable[T]],
        sent_bytes: int = 0,
        *,
        is_for_blobs: bool = False,
    ) -> T:
        is_for_blobs = is_for_blobs or is_bulk
        return await self._network.call(
            self._node, node, seconds, is_bulk, request, sent_bytes, is_for_blobs=is_for_blobs
        )
