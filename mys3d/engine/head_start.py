"""The first bytes of a blob, sent while the rest is still being received.        Floor: engine. Called by: intake.

Law: a head start is an optimisation that the push may ignore. It never waits, and no node stores anything before the
push has named the blob. The digest decides the homes, so this works only where every storage node is a home of every
blob. Decision 81.
"""

from collections.abc import Sequence
from typing import Final

from mys3d import limits
from mys3d.engine.chain import plan, zones_of
from mys3d.engine.scheme import present_layout
from mys3d.model.names import NodeId, Partition
from mys3d.ports import Buffer, ObjectPorts, Ports
from mys3d.ports.chains import Route
from mys3d.registry import queries


class HeadStart:
    """Of the blobs of one body, one after the other."""

    def __init__(self, ports: ObjectPorts) -> None:
        self._ports: Final = ports
        self._route: Route | None = None  # None: nothing of the current blob was offered, or it has no head start

    def offer(self, stored: Sequence[Buffer]) -> None:
        """`stored`: all bytes of the current blob so far, which do not change any more. Raises Unavailable."""
        ports = self._ports
        if not isinstance(ports, Ports):  # a gateway has no connections of its own
            return
        if sum(map(len, stored)) < limits.chain_bytes_min:  # the blob may stay small, and take another lane
            return
        route = self._route or _begin(ports)
        if route is None:
            return
        self._route = route._replace(start=ports.peers.send_ahead(route, stored))
        zones = zones_of(ports)
        for zone in {zones.get(node, "") for node in route.nodes}:
            ports.chains.throughput(zone).delivered_bytes += self._route.start - route.start

    def end(self) -> Route | None:
        """The current blob is complete, or is given up. Returns the route on which some of it was sent."""
        route, self._route = self._route, None
        if route is None:
            return None
        assert isinstance(self._ports, Ports), "only a node begins a head start"
        self._ports.chains.head_starts_count -= 1
        return route if route.start else None


def _begin(ports: Ports) -> Route | None:
    if ports.chains.head_starts_count >= limits.chain_head_starts_max:
        return None
    homes = present_layout(ports).homes(Partition(0))
    targets = [home for home in homes if home != ports.node and ports.peers.reachable(home)]
    if not targets or sum(member.is_storage() for member in queries.members(ports.registry.view())) > len(homes):
        return None
    zones = zones_of(ports)
    nodes, *others = plan(ports, targets, zones)
    first = ports.chains.throughput(zones.get(nodes[0], ""))

    def lags(follower: NodeId) -> bool:
        """Its link would take only some of the bytes, and then carry the whole blob again."""
        speed = ports.chains.throughput(zones.get(follower, "")).speed()
        return bool(ports.pace.misses(follower)) or speed * limits.chain_patience_factor < first.speed()

    if others or not ports.peers.supports_chains(nodes[0]) or any(map(lags, nodes[1:])):
        return None
    ports.chains.head_starts_count += 1
    return Route(ports.peers.new_transfer(), nodes, first.segment_bytes())
