"""The order in which the homes of a blob forward it.

Invariant: a plan names every target once. It crosses between zones as seldom as it can, and within that limit sends as
few copies from this node as it can. Equal plans take turns, so that all homes share the work of forwarding. Decision
81.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import pairwise, permutations

from mys3d import limits
from mys3d.model.names import NodeId

Chain = tuple[NodeId, ...]  # the first node gets the blob from its origin, each other one from the node before it


def plan_chains(
    origin: NodeId,
    targets: Sequence[NodeId],
    zones: Mapping[NodeId, str],
    can_forward: Callable[[NodeId, NodeId], bool],
    turn: int,
) -> tuple[Chain, ...]:
    """Arrange `targets` in chains. `turn` selects one of the equally good plans."""

    def cost(chains: tuple[Chain, ...]) -> tuple[int, int]:
        hops = (hop for chain in chains for hop in pairwise((origin, *chain)))
        return sum(zones.get(sender) != zones.get(receiver) for sender, receiver in hops), len(chains)

    plans = [_split(order, can_forward) for order in permutations(sorted(targets))]
    costs = list(map(cost, plans))
    lowest = min(costs)
    best = [plan for plan, its_cost in zip(plans, costs, strict=True) if its_cost == lowest]
    return best[turn % len(best)]


def _split(order: Sequence[NodeId], can_forward: Callable[[NodeId, NodeId], bool]) -> tuple[Chain, ...]:
    chains: list[Chain] = []
    for node in order:
        if chains and can_forward(chains[-1][-1], node):
            chains[-1] += (node,)
        else:
            chains.append((node,))
    return tuple(chains)


@dataclass(slots=True)
class Throughput:
    """The blobs that this node sends to one zone. Each counts until its first copy there is durable.

    The speed is a slowly decaying maximum of delivery rates, as in BBR (Cardwell et al. 2016).
    """

    in_flight_bytes: int = 0
    delivered_bytes: int = 0
    _bytes_per_second: float | None = None  # None: nothing was measured yet

    def measure(self, delivered_bytes: int, seconds: float) -> None:
        """Note how much was delivered while one blob was in flight."""
        sample = delivered_bytes / max(seconds, limits.chain_segment_seconds)
        self._bytes_per_second = max(sample, (self._bytes_per_second or 0.0) * limits.chain_speed_decay)

    def patience_seconds(self, in_flight_bytes: int) -> float:
        """After this time a blob is overdue, if it shares the link with so many bytes."""
        return max(limits.chain_patience_factor * in_flight_bytes / self.speed(), limits.chain_patience_seconds_min)

    def segment_bytes(self) -> int:
        """A power of two that takes about `limits.chain_segment_seconds`."""
        wanted = max(self.speed() * limits.chain_segment_seconds, limits.chain_segment_bytes_min)
        return min(1 << round(math.log2(wanted)), limits.chain_segment_bytes_max)

    def speed(self) -> float:
        """In bytes a second."""
        return self._bytes_per_second or limits.chain_bytes_per_second


@dataclass(slots=True)
class ChainHistory:
    """What one node has learnt from the blobs that it sent."""

    head_starts_count: int = 0  # of blobs that are being sent while they are received
    _turns: dict[frozenset[NodeId], int] = field(default_factory=dict)
    _throughputs: dict[str, Throughput] = field(default_factory=dict)  # by zone
    _avoided: dict[tuple[NodeId, NodeId], float] = field(default_factory=dict)  # hops, and until when

    def next_turn(self, targets: Sequence[NodeId]) -> int:
        """Count the blobs for these targets."""
        if len(self._turns) >= limits.partitions_count:
            self._turns.clear()
        turn = self._turns.get(key := frozenset(targets), 0)
        self._turns[key] = turn + 1
        return turn

    def throughput(self, zone: str) -> Throughput:
        return self._throughputs.setdefault(zone, Throughput())

    def avoid(self, sender: NodeId, receiver: NodeId, now: float) -> None:
        self._avoided = {hop: until for hop, until in self._avoided.items() if until > now}
        self._avoided[sender, receiver] = now + limits.chain_avoid_seconds

    def is_avoided(self, sender: NodeId, receiver: NodeId, now: float) -> bool:
        return now < self._avoided.get((sender, receiver), -math.inf)
