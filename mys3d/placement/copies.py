"""Which nodes are the homes of each partition.

Invariant: homes of a partition are distinct nodes, on distinct machines and in distinct zones while there are enough; a
node's share follows its capacity; of the homes there are, as many stay as these two allow. The answer depends on the
arguments only. Method: water-filled targets under these limits, keep, fill the deficits, then move from the fullest to
the emptiest.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Final, TypeVar

from mys3d import limits
from mys3d.config.cluster_settings import ClusterSettings, ErasureCoding, WriteQuorum
from mys3d.model.members import Layout, Member
from mys3d.model.names import NodeId
from mys3d.model.shards import CodingPlan

K = TypeVar("K")
Table = tuple[tuple[NodeId, ...], ...]

_rounds_max: Final = 64  # of moves over all partitions; a few are enough
_scatter: Final = 389  # coprime to 1,024: walks all partitions without a run of neighbours


def replicas_count(storage_nodes: int) -> int:
    """How many copies a cluster of this many storage nodes keeps."""
    return min(limits.replicas_max, storage_nodes)


def write_quorum(replicas: int, wanted: WriteQuorum = WriteQuorum.MAJORITY) -> int:
    """How many durable copies acknowledge a write."""
    return replicas if wanted is WriteQuorum.ALL else replicas // 2 + 1


def default_survive(disks_count: int) -> int:
    """How many failures a new single machine is set up for: one on two or three disks, two on more."""
    return min(disks_count // 2, limits.replicas_max - 1)


def copies_per_node(replicas: int, survive: int) -> int:
    """On how many of its disks each of a blob's homes keeps it, so that `survive` failures lose nothing.

    One of the failures may be a whole machine, if there is another one.
    """
    return max(1, survive + 2 - replicas)


def mirrors_per_node(replicas: int, survive: int, with_shards: bool = False) -> int:
    """On how many of its disks a node keeps its identity, keys, journal and registry.

    Each of two machines is needed for writes, so it must outlast a disk even if it keeps only one copy of each blob.
    So must a node with shards (`has_shards`): else the loss of one disk would take those of all its disks away.
    """
    copies = copies_per_node(replicas, survive)
    return max(copies, 2) if with_shards or (survive and replicas < limits.replicas_max) else copies


def wanted_per_node(
    replicas: int, settings: ClusterSettings, plan: CodingPlan | None, *, is_witness: bool
) -> tuple[int, int]:
    """The copies of each blob and the mirrors that a node keeps. A witness needs only one disk."""
    if is_witness:
        return 1, 1
    survive = settings.survive
    return copies_per_node(replicas, survive), mirrors_per_node(replicas, survive, has_shards(settings, plan))


def has_shards(settings: ClusterSettings, plan: CodingPlan | None) -> bool:
    """True while nodes hold shards, or may be given some at any moment."""
    return plan is not None or (settings.erasure_coding is ErasureCoding.ON and settings.survive > 0)


def replicas_of(layout: Layout) -> int:
    """How many homes a blob can count on: during a layout change, the smaller number."""
    return min(len(table[0]) for table in (layout.base, layout.target) if table)


def usable_bytes(sizes: Sequence[int], copies: int) -> int:
    """How much fits on disks of these sizes with `copies` copies on different disks.

    It is the largest U with sum(min(size, U)) >= copies * U: no disk can hold more than one copy of everything.
    """
    descending = sorted(sizes, reverse=True)
    return min(sum(descending[count:]) // (copies - count) for count in range(copies))


def next_layout(
    members: Sequence[Member], previous: Sequence[Sequence[NodeId]], absent: frozenset[NodeId] = frozenset()
) -> Table:
    """The homes of each partition for these storage members, close to `previous` (empty: there is none).

    A node that is `absent` keeps its partitions and gets no others, unless no other node can take them.
    """
    assert members, "a layout needs a storage member"
    return _Plan(members, previous, absent).table()


def keeps_copies_apart(members: Sequence[Member], table: Table) -> bool:
    """True when no partition has more homes on one machine or in one zone than it must. `members`: those of `table`."""
    domains = _Domains(members)
    return not any(map(domains.crowded, dict.fromkeys(table)))


class _Domains:
    """The machines and zones of storage members, and how many homes of one partition each may have."""

    def __init__(self, members: Sequence[Member]) -> None:
        self.zone: Final = {member.id: member.zone for member in members}
        self.machine: Final = {member.id: member.machine_key() for member in members}
        self.tree: Final[dict[str, dict[str, list[NodeId]]]] = {}  # nodes, by zone and machine
        for node, zone in self.zone.items():
            self.tree.setdefault(zone, {}).setdefault(self.machine[node], []).append(node)
        self.replicas: Final = replicas_count(len(members))
        self.per_machine_max: Final = _least_limit(list(Counter(self.machine.values()).values()), self.replicas)
        self.per_zone_max: Final = _least_limit([self._room(zone) for zone in self.tree], self.replicas)

    def fits(self, homes: Sequence[NodeId], node: NodeId) -> bool:
        """True when `node` can become a further home beside these."""
        return (
            node not in homes
            and sum(self.zone[home] == self.zone[node] for home in homes) < self.per_zone_max
            and sum(self.machine[home] == self.machine[node] for home in homes) < self.per_machine_max
        )

    def crowded(self, homes: Sequence[NodeId]) -> list[NodeId]:
        """The homes whose machine or zone has too many."""
        return [node for node in homes if not self.fits([home for home in homes if home != node], node)]

    def targets(self, capacity: Mapping[NodeId, int]) -> dict[NodeId, float]:
        """How many partitions each node should hold: by capacity, but no more than its machine and zone allow."""
        partitions = limits.partitions_count
        sizes = {
            zone: {machine: sum(capacity[node] for node in nodes) for machine, nodes in machines.items()}
            for zone, machines in self.tree.items()
        }
        of_zones = _poured(
            partitions * self.replicas,
            {zone: sum(sizes[zone].values()) for zone in self.tree},
            {zone: partitions * min(self.per_zone_max, self._room(zone)) for zone in self.tree},
        )
        target: dict[NodeId, float] = {}
        for zone, machines in self.tree.items():
            tops = {machine: partitions * min(self.per_machine_max, len(nodes)) for machine, nodes in machines.items()}
            for machine, share in _poured(of_zones[zone], sizes[zone], tops).items():
                nodes = machines[machine]
                target |= _poured(share, {node: capacity[node] for node in nodes}, dict.fromkeys(nodes, partitions))
        return target

    def _room(self, zone: str) -> int:
        """How many homes of one partition the machines of a zone can have."""
        return sum(min(len(nodes), self.per_machine_max) for nodes in self.tree[zone].values())


class _Plan:
    """Builds one layout. Every order is that of node ids or partitions, never that of a set."""

    def __init__(
        self, members: Sequence[Member], previous: Sequence[Sequence[NodeId]], absent: frozenset[NodeId]
    ) -> None:
        self.absent: Final = absent
        ordered = sorted(members, key=lambda member: member.id)
        self.nodes: Final = [member.id for member in ordered]
        self.domains: Final = _Domains(ordered)
        self.replicas: Final = self.domains.replicas
        self.target: Final = self.domains.targets({member.id: max(1, member.capacity_bytes) for member in ordered})
        self.count: Final = dict.fromkeys(self.nodes, 0)
        self.homes: Final = [
            [node for node in (previous[partition] if previous else ()) if node in self.count]
            for partition in range(limits.partitions_count)
        ]
        for homes in self.homes:
            for node in homes:
                self.count[node] += 1

    def table(self) -> Table:
        for homes in self.homes:
            self._trim(homes)
        for partition in range(limits.partitions_count):
            self._fill(self.homes[partition * _scatter % limits.partitions_count])
        for _ in range(_rounds_max):
            if not self._move_all():
                break
        return tuple(tuple(homes) for homes in self.homes)

    def _surplus(self, node: NodeId) -> float:
        return self.count[node] - self.target[node]

    def _trim(self, homes: list[NodeId]) -> None:
        """Take homes away until the limits and the number of copies hold: the fullest first."""
        while True:
            crowded = self.domains.crowded(homes)
            if not crowded and len(homes) <= self.replicas:
                return
            gone = max(crowded or homes, key=self._surplus)
            homes.remove(gone)
            self.count[gone] -= 1

    def _fill(self, homes: list[NodeId]) -> None:
        while len(homes) < self.replicas:
            fitting = [node for node in self.nodes if self.domains.fits(homes, node)]
            # A set of kept homes always leaves a node that fits: the limits nest, and are high enough for all copies.
            present = [node for node in fitting if node not in self.absent] or fitting
            new = max(present, key=lambda node: -self._surplus(node) / max(1.0, self.target[node]))
            homes.append(new)
            self.count[new] += 1

    def _move_all(self) -> bool:
        """Let each partition give one home of a full node to an emptier one. False: no move would help."""
        has_moved = False
        for step in range(limits.partitions_count):
            if not any(self.count[node] - self.target[node] >= 0.5 for node in self.nodes):
                return has_moved
            homes = self.homes[step * _scatter % limits.partitions_count]
            has_moved = self._move(homes) or has_moved
        return has_moved

    def _move(self, homes: list[NodeId]) -> bool:
        for old in sorted(homes, key=lambda node: -self._surplus(node)):
            surplus = self._surplus(old)
            if surplus < 0.5:
                return False
            rest = [home for home in homes if home != old]
            # One copy must not only change places: the taker stays emptier than the giver was.
            takers = [
                node
                for node in self.nodes
                if node != old
                and node not in self.absent
                and self._surplus(node) < surplus - 1
                and self.domains.fits(rest, node)
            ]
            if takers:
                new = min(takers, key=self._surplus)
                homes[homes.index(old)] = new
                self.count[old] -= 1
                self.count[new] += 1
                return True
        return False


def _least_limit(sizes: Sequence[int], replicas: int) -> int:
    """The least number of homes of one partition in one failure domain with which all copies can be placed."""
    for limit in range(1, replicas):
        if sum(min(size, limit) for size in sizes) >= replicas:
            return limit
    return replicas


def _poured(amount: float, weights: Mapping[K, int], tops: Mapping[K, int]) -> dict[K, float]:
    """Share `amount` by weight; what one cannot take goes to the others."""
    level: dict[K, float] = {}
    open_ = dict(weights)
    while open_:
        total = sum(open_.values())
        full = [name for name, weight in open_.items() if amount * weight / total > tops[name]]
        if not full:
            return level | {name: amount * weight / total for name, weight in open_.items()}
        for name in full:
            level[name] = tops[name]
            amount -= tops[name]
            del open_[name]
    return level
