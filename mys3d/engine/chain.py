"""One blob on its way to several other nodes, leaving this node once.        Floor: engine. Called by: replicate.

Law: `send_to` returns only on the confirmation of that node itself. A copy never fails because of another node: when
the node before it fails, declines to forward or is overdue, this node sends the blob again, to the rest of the chain.
Nodes that were late or full, and hops that failed, do not forward. Decision 81.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import pairwise
from typing import Final

import trio

from mys3d import limits
from mys3d.errors import Damaged, Unavailable
from mys3d.messages.adapter import recognize
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, NodeId
from mys3d.placement.chains import Chain, Throughput, plan_chains
from mys3d.ports import Buffer, Ports
from mys3d.ports.chains import Receipt, Result, Route
from mys3d.registry import queries
from mys3d.runtime.meters import Counter

FALLBACKS: Final = Counter(
    "mys3d_chain_fallbacks_total", "Copies that were sent again because another node did not forward them in time."
)


def zones_of(ports: Ports) -> dict[NodeId, str]:
    """Raises Unavailable."""
    return {member.id: member.zone for member in queries.members(ports.registry.view())}


def plan(ports: Ports, targets: Sequence[NodeId], zones: Mapping[NodeId, str]) -> tuple[Chain, ...]:
    """The chains for the next blob to these nodes."""
    return plan_chains(ports.node, targets, zones, partial(_can_forward, ports), ports.chains.next_turn(targets))


def _can_forward(ports: Ports, sender: NodeId, receiver: NodeId) -> bool:
    if ports.pace.misses(sender) or ports.pace.is_full(sender):
        return False
    is_supported = ports.peers.supports_chains(sender) and ports.peers.supports_chains(receiver)
    return is_supported and not ports.chains.is_avoided(sender, receiver, trio.current_time())


def _is_usable(ports: Ports, route: Route, targets: Sequence[NodeId]) -> bool:
    """True when a route that was begun earlier still leads to these nodes, and none of its hops has failed."""
    if set(route.nodes) != set(targets) or not all(map(ports.peers.supports_chains, targets)):
        return False
    return not any(ports.chains.is_avoided(*hop, trio.current_time()) for hop in pairwise(route.nodes))


@dataclass(slots=True)
class _Progress:
    """One chain. Its head is the last of its nodes to which this node has sent the blob itself."""

    nodes: Chain
    head: NodeId
    began_at: float  # when the push to the head began
    skipped: set[NodeId] = field(default_factory=set)  # that the blob will not reach from this head


@dataclass(slots=True)
class _Zone:
    """The share of one blob in the throughput towards a zone."""

    throughput: Throughput
    delivered_before_bytes: int
    in_flight_bytes_max: int = 0
    is_in_flight: bool = True


class Transfer:
    """Inside `running`, call `send_to` for each target at the same time."""

    def __init__(
        self,
        ports: Ports,
        targets: Sequence[NodeId],
        digest: Digest,
        data: Sequence[Buffer],
        touch: GcEpoch,
        begun: Route | None,
    ) -> None:
        """`begun`: the route on which the first bytes were sent ahead. Raises Unavailable."""
        self._ports: Final = ports
        self._blob: Final = (digest, data, touch)
        self._length: Final = sum(map(len, data))
        self._began_at: Final = trio.current_time()
        self._zone_of: Final = zones_of(ports)
        self._zones: Final[dict[str, _Zone]] = {}
        self._chains: Final[dict[NodeId, _Progress]] = {}  # of the targets for which `send_to` was not called yet
        self._waiting: Final[dict[NodeId, tuple[_Progress, trio.CancelScope]]] = {}  # followers without a receipt
        self._refusals: Final[dict[NodeId, str]] = {}
        self._changed: Final = trio.lowlevel.ParkingLot()
        self._begun: Final = begun if begun is not None and _is_usable(ports, begun, targets) else None
        self._number: Final = ports.peers.new_transfer() if self._begun is None else self._begun.transfer
        for nodes in plan(ports, targets, self._zone_of) if self._begun is None else [self._begun.nodes]:
            chain = _Progress(nodes, nodes[0], self._began_at)
            self._chains.update(dict.fromkeys(nodes, chain))
            self._waiting.update({node: (chain, trio.CancelScope()) for node in nodes[1:]})
        self._scopes: Final = {node: scope for node, (_, scope) in self._waiting.items()}

    def __contains__(self, node: NodeId) -> bool:
        return node in self._chains

    @contextmanager
    def running(self) -> Iterator[None]:
        for name in {self._zone_of.get(node, "") for node in self._chains}:
            throughput = self._ports.chains.throughput(name)
            throughput.in_flight_bytes += self._length
            self._zones[name] = _Zone(throughput, throughput.delivered_bytes)
        try:
            with self._ports.peers.expect(self._number, self._blob[0], self._on_receipt):
                yield
        finally:
            for zone in self._zones.values():
                if zone.is_in_flight:
                    zone.throughput.in_flight_bytes -= self._length

    async def send_to(self, node: NodeId) -> None:
        """Return once the blob is durable on `node`. Raises Unavailable, Damaged."""
        chain = self._chains.pop(node)
        if node not in self._scopes:
            await self._send(chain, node)
        else:
            with self._scopes[node]:  # its receipt cancels this, and with it a push that has not begun
                await self._wait_until_overdue(chain, node)
                await self._send(chain, node)
        if node in self._refusals:
            raise Unavailable(recognize(self._refusals[node], ("blobs", "engine", "peers")))
        self._note_delivery(self._zone(node))

    async def _send(self, chain: _Progress, node: NodeId) -> None:
        """Push to `node`, with the followers behind it that still need the blob."""
        followers = self._followers(chain, node)
        try:
            if self._begun is not None and node == self._begun.nodes[0]:
                with suppress(Damaged):  # the head has lost what was sent ahead
                    await self._ports.peers.push_chain(self._begun, *self._blob)
                    return
            if followers:
                route = Route(self._number, (node, *followers), self._zone(node).throughput.segment_bytes())
                with suppress(Damaged):  # a head with too many incomplete blobs drops some, but never a plain push
                    await self._ports.peers.push_chain(route, *self._blob)
                    return
                self._skip(chain, node, followers)
            await self._ports.peers.push(node, *self._blob)
        except (Unavailable, Damaged):
            self._skip(chain, node, followers)
            raise

    def _skip(self, chain: _Progress, head: NodeId, followers: Sequence[NodeId]) -> None:
        if chain.head == head:
            chain.skipped.update(followers)
            self._changed.unpark_all()

    async def _wait_until_overdue(self, chain: _Progress, node: NodeId) -> None:
        """Return when `node` has to become the head of its chain. Only the first follower without a receipt may."""
        position = chain.nodes.index(node)
        while True:
            await trio.lowlevel.checkpoint_if_cancelled()  # its receipt may have come after this task was woken
            now, deadline = trio.current_time(), math.inf
            if self._followers(chain, chain.head)[0] == node:
                way = chain.nodes[chain.nodes.index(chain.head) : position + 1]
                deadline = chain.began_at + self._patience_seconds(node)
                if now >= deadline or node in chain.skipped or not all(map(self._ports.peers.reachable, way)):
                    break
            with trio.move_on_at(min(deadline, now + limits.chain_poll_seconds)):
                await self._changed.park()
        FALLBACKS.add(1)
        self._ports.chains.avoid(chain.nodes[position - 1], node, now)
        chain.head, chain.began_at = node, now
        chain.skipped.clear()

    def _followers(self, chain: _Progress, node: NodeId) -> list[NodeId]:
        return [other for other in chain.nodes[chain.nodes.index(node) + 1 :] if other in self._waiting]

    def _patience_seconds(self, node: NodeId) -> float:
        zone = self._zone(node)
        zone.in_flight_bytes_max = max(zone.in_flight_bytes_max, zone.throughput.in_flight_bytes, self._length)
        return zone.throughput.patience_seconds(zone.in_flight_bytes_max)

    def _on_receipt(self, receipt: Receipt) -> None:
        if receipt.node not in self._waiting:
            return
        chain, scope = self._waiting[receipt.node]
        if receipt.result is not Result.SKIPPED:
            if receipt.result is Result.REFUSED:
                self._refusals[receipt.node] = receipt.message
            del self._waiting[receipt.node]
            scope.cancel()
        elif receipt.head == chain.head:
            chain.skipped.add(receipt.node)
        self._changed.unpark_all()

    def _zone(self, node: NodeId) -> _Zone:
        return self._zones[self._zone_of.get(node, "")]

    def _note_delivery(self, zone: _Zone) -> None:
        if not zone.is_in_flight:
            return
        zone.is_in_flight, throughput = False, zone.throughput
        throughput.in_flight_bytes -= self._length
        throughput.delivered_bytes += self._length - (0 if self._begun is None else self._begun.start)
        delivered_bytes = throughput.delivered_bytes - zone.delivered_before_bytes
        if delivered_bytes >= limits.chain_bytes_min:  # a short rest after a head start measures only latency
            throughput.measure(delivered_bytes, trio.current_time() - self._began_at)
