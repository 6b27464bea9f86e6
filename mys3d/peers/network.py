"""The connections from this node to all others.        Floor: driver. Called by: node.

Law: implements ports.Peers and ports.Wire. Each node dials every other member, and sends its requests over lanes of its
own. It connects to members, and to seeds that were not removed. A removed node that still holds copies is sent requests
for them, but its own requests are refused.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, suppress
from functools import partial
from random import Random
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.errors import Reason, Unavailable
from mys3d.messages import Message
from mys3d.model.access import Authority
from mys3d.model.audit import Answer, Question
from mys3d.model.body import BlobRef
from mys3d.model.copies import Copy
from mys3d.model.digest import Digest
from mys3d.model.members import Member
from mys3d.model.names import GcEpoch, LogIndex, NodeId
from mys3d.model.scrub import ScrubAction, ScrubReport
from mys3d.peers import messages
from mys3d.peers.bulk import Bulk
from mys3d.peers.frames import Kind
from mys3d.peers.identity import Identity
from mys3d.peers.link import PeerLink, Whereabouts
from mys3d.peers.marks import Marks
from mys3d.peers.messages import Have, Hello, Piece, Refused, Segment
from mys3d.peers.relay import Relay
from mys3d.peers.server import Handlers, Server
from mys3d.peers.shard_calls import RemoteShards
from mys3d.peers.trust import Trust
from mys3d.ports import Buffer, Bytes, Clock, Entropy, NodeStatus, PeerService, SnapshotOffer, WireListener
from mys3d.ports.chains import Receipt, Route
from mys3d.runtime.spin_ups import spin_ups
from mys3d.runtime.ticks import next_tick, tick_after

log = structlog.get_logger("mys3d.peers")


class PeerNetwork:
    """`run` listens and keeps the lanes up. `service` and `listener` are called on the loop."""

    def __init__(
        self,
        me: Identity,
        service: PeerService,
        listener: WireListener,
        clock: Clock,
        entropy: Entropy,
        listen: tuple[str, int],
        bulk: Bulk,
        marks: Marks | None = None,
    ) -> None:
        self._me: Final = me
        self._listener: Final = listener
        self._listen: Final = listen
        self._dice: Final = Random(entropy.token(16))
        self._trust: Final = Trust(me, marks)
        self._bulk: Final = bulk
        self._relay: Final = Relay(me.node, self, self._dice.getrandbits(62))
        handlers = Handlers(service, listener, self._relay, self._trust.marks)
        self._server: Final = Server(
            me, self._trust, handlers, clock, self._refusal, self._was_alone, self._original_of, self._on_seen, bulk
        )
        self._seeds: Final = {node: address for node, address in me.seeds.items() if node != me.node}
        self._addresses: dict[NodeId, str] = dict(self._seeds)
        self._removed: frozenset[NodeId] = frozenset()
        self._links: Final[dict[NodeId, PeerLink]] = {}
        self.is_quiet: Callable[[], bool] = lambda: False  # True: pings are sent less often
        self._hints: tuple[str, ...] = ()
        self._knows_all = False  # the registry has caught up
        self._nursery: trio.Nursery | None = None  # None: not running
        self._linked: Final = trio.lowlevel.ParkingLot()  # `_sweep` waits here while no other node is known

    async def run(self, *, task_status: trio.TaskStatus[int] = trio.TASK_STATUS_IGNORED) -> None:
        """Listen, then dial. Reports the bound port as started. Raises OSError if the port cannot be bound."""
        host, port = self._listen
        listeners = await trio.open_tcp_listeners(port, host=host)
        async with trio.open_nursery() as nursery:
            self._nursery = nursery
            try:
                await nursery.start(trio.serve_listeners, self._server.serve, listeners)
                nursery.start_soon(self._sweep)
                self._follow()
                task_status.started(listeners[0].socket.getsockname()[1])
                await trio.sleep_forever()
            finally:
                self._nursery = None

    def set_members(self, members: Sequence[Member], removed: frozenset[NodeId] = frozenset()) -> None:
        """Use the members and addresses that the registry has now. Requests from `removed` nodes are refused.

        While the registry is replayed it does not have all members yet, so seeds stay until `forget_seeds`.
        """
        self._removed = removed
        for node in removed:
            self._server.drop(node)
        found = {member.id: member.addresses.peers for member in members if member.id != self._me.node}
        for node in found:
            self._seeds.pop(node, None)
        self._addresses = {**self._seeds, **found}
        rows = {member.id: member.certificate for member in members}
        written = self._me.certificates
        self._trust.set_members({node: rows.get(node) or written.get(node, b"") for node in (*self._seeds, *rows)})
        self._follow()

    def look_at(self, addresses: Sequence[str]) -> None:
        """Try these addresses for every member too. Call it before `run`."""
        self._hints = tuple(addresses)

    def address_of(self, node: NodeId) -> str | None:
        """The address at which this node reaches another one, or listens itself. None: the node is unknown."""
        if node == self._me.node:
            return self._me.address or None
        link = self._links.get(node)
        return None if link is None else link.places.first

    def disowned_by(self) -> frozenset[NodeId]:
        """The nodes that know all members and say that this node is not one."""
        return frozenset(node for node, link in self._links.items() if link.is_disowned)

    def set_keys(self, cluster_key: bytes, authority: Authority) -> None:
        """Use these keys for new members from now on."""
        self._trust.cluster_key, self._trust.authority = cluster_key, authority

    def forget_seeds(self) -> None:
        """Drop seeds that are not members, now that the registry has caught up: they were removed earlier."""
        for node in self._seeds:
            self._addresses.pop(node, None)
        self._seeds.clear()
        self._knows_all = True
        self._follow()

    async def announce(self) -> None:
        """Send this node's mark to the connected members that lack it."""
        mark = self._trust.marks.lineage.mark

        async def send(link: PeerLink) -> None:
            with suppress(Unavailable):  # the next call tries again
                await link.control.call(Kind.MARK, limits.status_deadline_seconds, len, messages.encode(mark))
                link.announced = mark

        async with trio.open_nursery() as nursery:
            for link in self._links.values():
                if mark.step and link.process is not None and link.announced != mark:
                    nursery.start_soon(send, link)

    # --- ports.Wire

    def send(self, node: NodeId, frame: bytes) -> bool:
        assert len(frame) <= limits.control_frame_bytes_max, f"a control frame of {len(frame)} bytes"
        link = self._links.get(node)
        return link is not None and link.control.send(frame)

    def connected(self, node: NodeId) -> bool:
        link = self._links.get(node)
        return link is not None and link.control.is_up

    async def open_snapshot(self, node: NodeId, since: LogIndex) -> SnapshotOffer:
        lane = self._link(node).bulk
        request = messages.encode(since)
        return await lane.call(Kind.SNAPSHOT, limits.snapshot_open_seconds, messages.parse_offer, request)

    async def snapshot_piece(self, node: NodeId, snapshot: int, file: int, start: int, stop: int) -> bytes:
        request = messages.encode(Piece(snapshot, file, start, stop))
        lane = self._link(node).bulk
        return await lane.call(Kind.PIECE, limits.snapshot_piece_seconds, partial(messages.parse_piece, node), request)

    # --- ports.Peers

    def reachable(self, node: NodeId) -> bool:
        """True if both lanes are up, for calls and for blobs."""
        link = self._links.get(node)
        return link is not None and link.control.is_up and link.bulk.is_up

    def round_trip_seconds(self, node: NodeId) -> float | None:
        """A running estimate from pings on the control lane. None: not measured yet."""
        link = self._links.get(node)
        return None if link is None else link.control.round_trip_seconds

    async def push(self, node: NodeId, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None:
        lane = self._link(node).lane_for(sum(map(len, data)))
        await lane.call(Kind.PUSH, limits.push_deadline_seconds, len, messages.push_head(digest, touch), *data)

    def shards_of(self, node: NodeId) -> RemoteShards:
        return RemoteShards(node, self._link)

    def incoming(self) -> frozenset[Digest]:
        return self._server.incoming().union(self._relay.incoming())

    def supports_chains(self, node: NodeId) -> bool:
        return self.reachable(node) and self._links[node].has_chains

    def new_transfer(self) -> int:
        return self._relay.new_transfer()

    def expect(
        self, transfer: int, digest: Digest, listener: Callable[[Receipt], None]
    ) -> AbstractContextManager[None]:
        return self._relay.expect(transfer, digest, listener)

    def send_ahead(self, route: Route, data: Sequence[Buffer]) -> int:
        return self._relay.send_ahead(route, data)

    async def push_chain(self, route: Route, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None:
        lane = self._link(route.nodes[0]).lane_for(sum(map(len, data)))
        await lane.push_segments(self._relay.split(route, digest, data, touch))

    async def fetch(self, node: NodeId, digest: Digest, start: int, stop: int) -> Bytes | None:
        request = messages.FETCH.pack(digest, start, stop)
        lane = self._link(node).lane_for(stop - start)
        return await lane.call(Kind.FETCH, limits.fetch_deadline_seconds, messages.parse_fetched, request)

    async def have(self, node: NodeId, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[bool, ...]:
        request = messages.encode(Have(tuple(blobs), touch))
        lane = self._link(node).control
        held = await lane.call(Kind.HAVE, limits.have_deadline_seconds, messages.parse_held, request)
        if len(held) != len(blobs):
            raise Unavailable(f"expected an answer for {len(blobs)} blobs from node {node}, found {len(held)}")
        return held

    async def status(self, node: NodeId) -> NodeStatus:
        lane = self._link(node).control
        return await lane.call(Kind.STATUS, limits.status_deadline_seconds, messages.parse_status)

    async def scrub(self, node: NodeId, action: ScrubAction) -> ScrubReport:
        lane = self._link(node).control
        request = messages.encode(action)
        return await lane.call(Kind.SCRUB, limits.scrub_call_seconds, messages.parse_scrub_report, request)

    async def audit(self, node: NodeId, question: Question) -> Answer:
        lane = self._link(node).control
        asked = messages.encode(question)
        seconds = limits.audit_check_seconds if question.is_check else limits.audit_call_seconds
        return await lane.call(Kind.AUDIT, seconds, messages.parse_audit_answer, asked)

    async def examine(self, node: NodeId, blobs: Sequence[BlobRef]) -> tuple[Copy, ...]:
        lane = self._link(node).control
        asked = messages.encode(tuple(blobs))
        found = await lane.call(Kind.EXAMINE, limits.xray_call_seconds, messages.parse_copies, asked)
        if len(found) != len(blobs):
            raise Unavailable(f"expected an answer for {len(blobs)} blobs from node {node}, found {len(found)}")
        return found

    async def ask(self, node: NodeId, question: bytes) -> bytes:
        return await self._link(node).control.call(Kind.ASK, limits.ask_seconds, bytes, question)

    # --- relay.Outlet

    def forward(self, node: NodeId, segment: Segment, pieces: Sequence[Buffer]) -> bool:
        return self.supports_chains(node) and self._links[node].lane_for(segment.length).forward(segment, pieces)

    def confirm(self, node: NodeId, receipt: Receipt) -> None:
        link = self._links.get(node)
        if link is not None and link.has_chains:
            link.control.send(messages.encode(receipt), Kind.RECEIPT)

    # --- inside

    def _link(self, node: NodeId) -> PeerLink:
        link = self._links.get(node)
        if link is None:
            raise Unavailable(Message("peers.unknown-member", node=node))
        return link

    def _refusal(self, node: NodeId) -> Refused | None:
        """None: it is a member. The refusal of a removed node is final once no one needs its copies any more."""
        if node in self._addresses and node not in self._removed:
            return None
        message = f"node {node} is not a member"
        if self._knows_all and node not in self._addresses:
            marks = self._trust.marks
            provenance = marks.provenance_for_unknown() if self._was_alone() else marks.provenance_for(node)
            return Refused(message, str(Reason.NO_SUCH_MEMBER), provenance)
        return Refused(message)

    def _was_alone(self) -> bool:
        """True if no other node has ever been a member here: each removal replaces the authority."""
        is_first_authority = self._trust.authority.certificate == self._me.authority.certificate
        return self._knows_all and not self._addresses and is_first_authority

    async def _original_of(self, hello: Hello) -> str | None:
        """The address at which another run of the same member answers. None: this node knows of no other.

        Raises ValueError while the other run is silent: its connection breaks soon if the member has restarted.
        """
        link, process = self._links.get(hello.node), None if hello.provenance is None else hello.provenance.process

        def is_other_connected() -> bool:
            return link is not None and link.control.is_up and link.process != process

        try:
            if is_other_connected():
                await self.status(hello.node)
        except Unavailable as error:
            if is_other_connected():
                raise ValueError(f"an earlier run of node {hello.node} is still connected") from error
        if link is None or not is_other_connected():
            return None
        log.warning("a copy of a member was refused", node=hello.node, copy=hello.address, member=link.places.first)
        return link.places.first

    def _on_seen(self, node: NodeId, address: str) -> None:
        """Dial a node that has dialled us, at the address that it stated: its row may have an old one."""
        link = self._links.get(node)
        if link is not None:
            link.suggest(address or link.places.first)

    def _follow(self) -> None:
        """Keep exactly one link to each known node."""
        if self._nursery is None:
            return
        for node, link in list(self._links.items()):
            if node not in self._addresses:
                del self._links[node]
                link.stop()
                self._server.drop(node)
        for node, address in self._addresses.items():
            known = self._links.get(node)
            if known is None:
                places = Whereabouts(address, self._hints)
                link = self._links[node] = PeerLink(
                    self._me, node, places, self._trust, self._listener, self._dice, self._bulk
                )
                self._nursery.start_soon(link.run)
                self._linked.unpark_all()
            elif known.places.follow(address):
                known.suggest(address)

    async def _sweep(self) -> None:
        """Check the deadlines of calls and send pings, for all lanes."""
        ping_at = quiet_ping_at = 0.0
        while True:
            if not self._links and not self._relay.is_receiving():  # without a link, no connection is accepted
                await self._linked.park()
            await next_tick(limits.peer_sweep_seconds)
            now = trio.current_time()
            is_urgent, rotation = bool(self._links) and spin_ups().is_own(), None
            is_ping_due = is_urgent or now >= ping_at
            if is_ping_due and self._links:
                ping_at = tick_after(now, limits.peer_ping_seconds)
                if is_urgent or now >= quiet_ping_at or not self.is_quiet():
                    quiet_ping_at, rotation = tick_after(now, limits.quiet_ping_seconds), spin_ups().own()
            for link in self._links.values():
                link.sweep(now, is_ping_due, rotation)
            self._server.sweep(now)
            self._relay.sweep(now)
