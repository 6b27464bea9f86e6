"""Many nodes in one event loop, connected by links that tests break.

Invariant: behaves like `network.PeerNetwork` and passes its contract suite. Frames of one link arrive in order or not
at all. A link is one-way: if source -> target is cut, requests and frames from `source` do not reach `target`, and
answers from `source` to `target` are lost after the work was done. A link of limited bandwidth carries one blob after
the other, and that time does not count for deadlines.
"""

import math
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field
from typing import Final, Generic, NamedTuple, TypeVar

import trio

from mys3d import limits
from mys3d.errors import Damaged, Rejected, Unavailable
from mys3d.model.audit import Answer, Question
from mys3d.model.body import BlobRef
from mys3d.model.copies import Copy
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, LogIndex, NodeId
from mys3d.model.scrub import ScrubAction, ScrubReport
from mys3d.peers.messages import Segment
from mys3d.peers.relay import Relay
from mys3d.ports import Buffer, Bytes, NodeStatus, PeerService, SnapshotOffer, WireListener
from mys3d.ports.chains import Receipt, Route
from mys3d.ports.shards import ShardHolder
from tests.peers.memory_shards import CalledShards

T = TypeVar("T")
_BACKLOG_SECONDS_MAX: Final = 1.0  # a link that is busy for longer begins to forward no blob


@dataclass(slots=True)
class _Link:
    is_cut: bool = False
    delay_seconds: float = 0.0
    bytes_per_second: float = math.inf
    carried_bytes: int = 0  # of blobs
    free_at: float = 0.0  # when the blob that it carries has arrived
    pushed: Digest | None = None  # that blob; None: it was fetched
    turn: trio.StrictFIFOLock = field(default_factory=trio.StrictFIFOLock)
    frames_to_drop: int = 0
    generation: int = 0  # frames of an earlier generation were lost with their connection
    arrives_at: float = 0.0  # when the last frame sent arrives
    frames: deque[bytes] = field(default_factory=deque)  # under way, in order
    segments: deque[tuple[Segment, Buffer, "_Answer[None]"]] = field(default_factory=deque)  # the same

    def lose(self) -> None:
        self.generation += 1
        self.frames.clear()
        while self.segments:
            answer = self.segments.pop()[2]
            answer.error = Unavailable("the connection broke")
            answer.done.set()


@dataclass(frozen=True, slots=True)
class Attached:
    """The handlers of a node that is up."""

    service: PeerService
    listener: WireListener


class _Push(NamedTuple):
    digest: Digest
    data: Sequence[Buffer]
    touch: GcEpoch


@dataclass(slots=True)
class _Answer(Generic[T]):
    done: trio.Event = field(default_factory=trio.Event)
    values: list[T] = field(default_factory=list)  # one when the call went well
    error: Exception | None = None


class MemoryNetwork:
    """All nodes and links. Frames and calls are carried by tasks of `nursery`."""

    def __init__(self, nursery: trio.Nursery) -> None:
        self._nursery: Final = nursery
        self._nodes: Final[dict[NodeId, Attached]] = {}
        self._links: Final[dict[tuple[NodeId, NodeId], _Link]] = {}
        self._relays: Final[dict[NodeId, Relay]] = {}
        self.without_chains: Final[set[NodeId]] = set()  # the nodes that behave like release 0.2

    def attach(self, node: NodeId, service: PeerService, listener: WireListener) -> "MemoryPeers":
        """Bring a node up and notify the others. Returns its ports.Peers and ports.Wire."""
        assert node not in self._nodes, f"node {node} is already up"
        self._change(lambda: self._nodes.__setitem__(node, Attached(service, listener)))
        return MemoryPeers(self, node)

    def relay(self, node: NodeId) -> Relay:
        if node not in self._relays:
            self._relays[node] = Relay(node, MemoryPeers(self, node), 0)
        return self._relays[node]

    def detach(self, node: NodeId) -> None:
        """Take a node down like a crash: frames and calls under way from and to it are lost."""
        self._change(lambda: self._nodes.pop(node))

    def cut(self, source: NodeId, target: NodeId) -> None:
        """Cut the link from `source` to `target`, not the other direction."""
        self._change(lambda: setattr(self._link(source, target), "is_cut", True))

    def heal(self, source: NodeId, target: NodeId) -> None:
        self._change(lambda: setattr(self._link(source, target), "is_cut", False))

    def partition(self, node: NodeId) -> None:
        """Cut every link from and to `node`."""
        for other in [other for other in self._nodes if other != node]:
            self.cut(node, other)
            self.cut(other, node)

    def heal_all(self) -> None:
        for source, target in list(self._links):
            self.heal(source, target)

    def delay(self, source: NodeId, target: NodeId, seconds: float) -> None:
        """Delay everything from `source` to `target` by `seconds` from now on."""
        self._link(source, target).delay_seconds = seconds

    def throttle(self, source: NodeId, target: NodeId, bytes_per_second: float) -> None:
        """Limit the bandwidth for blobs from `source` to `target` from now on."""
        self._link(source, target).bytes_per_second = bytes_per_second

    def carried_bytes(self, source: NodeId, target: NodeId) -> int:
        """Bytes of blobs that were sent from `source` to `target` so far."""
        return self._link(source, target).carried_bytes

    async def carry(self, source: NodeId, target: NodeId, size: int, pushed: _Push | None = None) -> None:
        """Wait until the link has carried a blob. Once it has begun, it is carried even if this is cancelled."""
        link = self._link(source, target)
        if link.bytes_per_second == math.inf or not self.is_open(source, target):
            link.carried_bytes += size
            return
        async with link.turn:
            await trio.sleep_until(link.free_at)
            link.free_at = max(link.free_at, trio.current_time()) + size / link.bytes_per_second
            link.carried_bytes += size
            link.pushed = None if pushed is None else pushed.digest
            try:
                await trio.sleep_until(link.free_at)
            except trio.Cancelled:
                if pushed is not None:
                    self._nursery.start_soon(self._land, source, target, link.free_at, pushed)
                raise

    async def push_segments(self, source: NodeId, target: NodeId, segments: Sequence[tuple[Segment, Buffer]]) -> None:
        """As `carry` and `call` for the segments of one blob."""
        link = self._link(source, target)
        async with link.turn:
            await trio.sleep_until(link.free_at)
            if not self.is_open(source, target):
                raise Unavailable(f"node {target} is not reachable from {source}")
            answers = [self._queue_segment(source, target, *segment) for segment in segments]
        with trio.move_on_at(link.free_at + limits.push_deadline_seconds):
            await answers[-1].done.wait()
            await self._travel(target, source)
            if answers[-1].error is not None:
                raise answers[-1].error
            return
        raise Unavailable(f"node {target} did not answer in time")

    def forward(self, source: NodeId, target: NodeId, segment: Segment, data: Buffer) -> bool:
        is_busy = self._link(source, target).free_at > trio.current_time() + _BACKLOG_SECONDS_MAX
        if not self.is_open(source, target) or target in self.without_chains or (is_busy and segment.may_be_declined()):
            return False
        self._queue_segment(source, target, segment, data)
        return True

    def confirm(self, source: NodeId, target: NodeId, receipt: Receipt) -> None:
        async def deliver() -> None:
            with suppress(Unavailable):  # receipts may be lost
                await self._travel(source, target)
                self.relay(target).on_receipt(source, receipt)

        self._nursery.start_soon(deliver)

    def _queue_segment(self, source: NodeId, target: NodeId, segment: Segment, data: Buffer) -> _Answer[None]:
        link, answer = self._link(source, target), _Answer[None]()
        link.free_at = max(link.free_at, trio.current_time()) + len(data) / link.bytes_per_second
        link.carried_bytes += len(data)
        link.segments.append((segment, data, answer))
        self._nursery.start_soon(self._land_segment, link, link.generation, target, link.free_at + link.delay_seconds)
        return answer

    async def _land_segment(self, link: _Link, generation: int, target: NodeId, at: float) -> None:
        await trio.sleep_until(at)
        if link.generation == generation:
            segment, data, answer = link.segments.popleft()
            relay = self.relay(target)
            blob = relay.receive(segment, data)
            if blob is not None:
                await self._serve(self._nodes[target], lambda other: relay.store(other.service, segment, blob), answer)

    def incoming(self, node: NodeId) -> frozenset[Digest]:
        now = trio.current_time()
        busy = (link for (_, target), link in self._links.items() if target == node and link.free_at > now)
        return frozenset(link.pushed for link in busy if link.pushed is not None)

    async def _land(self, source: NodeId, target: NodeId, at: float, pushed: _Push) -> None:
        await trio.sleep_until(at)
        if self.is_open(source, target):
            await self._serve(self._nodes[target], lambda other: other.service.on_push(*pushed), _Answer())

    def drop(self, source: NodeId, target: NodeId, frames_count: int) -> None:
        """Lose the next frames silently, like a connection that breaks after they were sent."""
        self._link(source, target).frames_to_drop = frames_count

    def is_open(self, source: NodeId, target: NodeId) -> bool:
        both_up = source in self._nodes and target in self._nodes
        return both_up and source != target and not self._link(source, target).is_cut

    def send(self, source: NodeId, target: NodeId, frame: bytes) -> bool:
        assert len(frame) <= limits.control_frame_bytes_max, f"a control frame of {len(frame)} bytes"
        link = self._link(source, target)
        if not self.is_open(source, target) or len(link.frames) >= limits.peer_queue_frames_max:
            return False
        if link.frames_to_drop:
            link.frames_to_drop -= 1
            return True
        link.arrives_at = max(link.arrives_at, trio.current_time() + link.delay_seconds)
        link.frames.append(frame)
        self._nursery.start_soon(self._deliver, source, target, link.generation, link.arrives_at)
        return True

    async def call(
        self, source: NodeId, target: NodeId, seconds: float, request: Callable[[Attached], Awaitable[T]]
    ) -> T:
        """Run `request` on the other node. Raises what it raises there, or Unavailable after `seconds`."""
        answer: _Answer[T] = _Answer()
        with trio.move_on_after(seconds):
            await self._travel(source, target)
            self._nursery.start_soon(self._serve, self._nodes[target], request, answer)
            await answer.done.wait()
            await self._travel(target, source)
            if answer.error is not None:
                raise answer.error
            return answer.values[0]
        raise Unavailable(f"node {target} did not answer within {seconds} s")

    async def _serve(self, node: Attached, request: Callable[[Attached], Awaitable[T]], answer: _Answer[T]) -> None:
        try:
            answer.values.append(await request(node))
        except (Unavailable, Damaged, Rejected) as error:
            answer.error = error
        answer.done.set()

    async def _travel(self, source: NodeId, target: NodeId) -> None:
        generation = self._link(source, target).generation
        if self.is_open(source, target):
            await trio.sleep(self._link(source, target).delay_seconds)
        if not self.is_open(source, target) or self._link(source, target).generation != generation:
            raise Unavailable(f"node {target} is not reachable from {source}")

    async def _deliver(self, source: NodeId, target: NodeId, generation: int, at: float) -> None:
        await trio.sleep_until(at)
        link = self._link(source, target)
        if link.generation == generation:
            self._nodes[target].listener.on_frame(source, link.frames.popleft())

    def _change(self, act: Callable[[], object]) -> None:
        """Change nodes or links, and notify the sending end of every link that went up or down."""
        before, listeners = self._open_links(), {node: known.listener for node, known in self._nodes.items()}
        act()
        after = self._open_links()
        for source, target in sorted(before - after):
            self._link(source, target).lose()
            if source in self._nodes:
                listeners[source].on_disconnected(target)
        for source, target in sorted(after - before):
            self._nodes[source].listener.on_connected(target)

    def _open_links(self) -> set[tuple[NodeId, NodeId]]:
        return {(one, other) for one in self._nodes for other in self._nodes if self.is_open(one, other)}

    def _link(self, source: NodeId, target: NodeId) -> _Link:
        return self._links.setdefault((source, target), _Link())


class MemoryPeers:
    """The network as one node sees it: ports.Peers and ports.Wire."""

    def __init__(self, network: MemoryNetwork, node: NodeId) -> None:
        self._network: Final = network
        self._node: Final = node

    def reachable(self, node: NodeId) -> bool:
        return self._network.is_open(self._node, node)

    def connected(self, node: NodeId) -> bool:
        return self._network.is_open(self._node, node)

    def send(self, node: NodeId, frame: bytes) -> bool:
        return self._network.send(self._node, node, frame)

    async def push(self, node: NodeId, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None:
        sent = [b"".join(data)]  # the other node never shares memory with us
        await self._network.carry(self._node, node, len(sent[0]), _Push(digest, sent, touch))
        await self._call(node, limits.push_deadline_seconds, lambda service: service.on_push(digest, sent, touch))

    def shards_of(self, node: NodeId) -> ShardHolder:
        async def call(seconds: float, request: Callable[[ShardHolder], Awaitable[T]], sent_bytes: int) -> T:
            if sent_bytes:
                await self._network.carry(self._node, node, sent_bytes)
            answer = await self._call(node, seconds, lambda service: request(service.shards))
            if isinstance(answer, bytes | memoryview):
                await self._network.carry(node, self._node, len(answer))
            return answer

        return CalledShards(call)

    def incoming(self) -> frozenset[Digest]:
        return self._network.incoming(self._node).union(self._network.relay(self._node).incoming())

    def supports_chains(self, node: NodeId) -> bool:
        return self.reachable(node) and node not in self._network.without_chains

    def new_transfer(self) -> int:
        return self._network.relay(self._node).new_transfer()

    def expect(
        self, transfer: int, digest: Digest, listener: Callable[[Receipt], None]
    ) -> AbstractContextManager[None]:
        return self._network.relay(self._node).expect(transfer, digest, listener)

    def send_ahead(self, route: Route, data: Sequence[Buffer]) -> int:
        return self._network.relay(self._node).send_ahead(route, data)

    async def push_chain(self, route: Route, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None:
        parts = self._network.relay(self._node).split(route, digest, data, touch)
        segments = [(segment, b"".join(pieces)) for segment, pieces in parts]
        await self._network.push_segments(self._node, route.nodes[0], segments)

    def forward(self, node: NodeId, segment: Segment, pieces: Sequence[Buffer]) -> bool:
        return self._network.forward(self._node, node, segment, b"".join(pieces))

    def confirm(self, node: NodeId, receipt: Receipt) -> None:
        self._network.confirm(self._node, node, receipt)

    async def fetch(self, node: NodeId, digest: Digest, start: int, stop: int) -> Bytes | None:
        deadline = limits.fetch_deadline_seconds
        found = await self._call(node, deadline, lambda service: service.on_fetch(digest, start, stop))
        if found is None:
            return None
        await self._network.carry(node, self._node, len(found))
        return bytes(found)

    async def have(self, node: NodeId, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[bool, ...]:
        return await self._call(node, limits.have_deadline_seconds, lambda service: service.on_have(blobs, touch))

    async def status(self, node: NodeId) -> NodeStatus:
        return await self._call(node, limits.status_deadline_seconds, lambda service: service.on_status())

    async def scrub(self, node: NodeId, action: ScrubAction) -> ScrubReport:
        return await self._call(node, limits.scrub_call_seconds, lambda service: service.on_scrub(action))

    async def audit(self, node: NodeId, question: Question) -> Answer:
        return await self._call(node, limits.audit_call_seconds, lambda service: service.on_audit(question))

    async def examine(self, node: NodeId, blobs: Sequence[BlobRef]) -> tuple[Copy, ...]:
        return await self._call(node, limits.xray_call_seconds, lambda service: service.on_examine(blobs))

    async def ask(self, node: NodeId, question: bytes) -> bytes:
        return await self._call(node, limits.ask_seconds, lambda service: service.on_ask(question))

    async def open_snapshot(self, node: NodeId, since: LogIndex) -> SnapshotOffer:
        seconds = limits.snapshot_open_seconds
        return await self._network.call(self._node, node, seconds, lambda other: other.listener.on_open_snapshot(since))

    async def snapshot_piece(self, node: NodeId, snapshot: int, file: int, start: int, stop: int) -> bytes:
        def ask(other: Attached) -> Awaitable[bytes]:
            return other.listener.on_snapshot_piece(snapshot, file, start, stop)

        return await self._network.call(self._node, node, limits.snapshot_piece_seconds, ask)

    async def _call(self, node: NodeId, seconds: float, request: Callable[[PeerService], Awaitable[T]]) -> T:
        return await self._network.call(self._node, node, seconds, lambda other: request(other.service))
