"""Which failures a cluster survives.

Invariant: this is the only model of failures. A loss is survived when every object stays readable, and every node that
serves requests now and remains can still read and write. Two weaker promises have figures of their own: that reads
continue, and that nothing acknowledged is lost. What is not known to work does not count. With erasure coding, each
figure is the lower one of that for copies and metadata, and that for shards.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import accumulate, combinations

import msgspec

from mys3d import limits
from mys3d.duties.membership.voting import voters_wanted
from mys3d.health.states import Tolerance
from mys3d.health.troubles import Trouble
from mys3d.messages import Message
from mys3d.model.names import NodeId
from mys3d.model.shards import ShardTable
from mys3d.placement.copies import copies_per_node, mirrors_per_node, replicas_count, write_quorum

Nodes = frozenset[NodeId]
Spread = frozenset[tuple[tuple[NodeId, str], int]]  # how many shards of one partition lie on each disk of each node


class Redundancy(msgspec.Struct, frozen=True):
    """How many of its own disks must fail, at least, before a node stops providing each thing."""

    disks: frozenset[str]  # names that are equal only where nodes share a disk
    blobs: int = 1
    metadata: int = 1
    writes: int = 1


@dataclass(frozen=True, slots=True)
class Resources:
    """What requests need, and which nodes provide it now."""

    voters_count: int
    voting: Nodes  # voters that follow the leader and have its log
    write_quorum: int
    writable: Nodes  # they take new blobs
    homes: frozenset[Nodes]  # the different sets of homes that partitions have
    complete: Nodes  # known to hold every blob of their partitions
    cuts: frozenset[Nodes] = frozenset()  # pairs of running nodes that do not reach each other
    skewed: frozenset[Nodes] = frozenset()  # pairs whose clocks differ so much that one refuses writes of the other
    partners: Nodes = frozenset()  # the running ones of two machines, if one may write while the other is down
    cramped: Nodes = frozenset()  # they have room on too few disks to write alone
    spreads: frozenset[Spread] = frozenset()  # the different ones that partitions have; empty: nothing is coded
    holders: Nodes = frozenset()  # the nodes whose shards count

    @property
    def majority(self) -> int:
        return self.voters_count // 2 + 1

    @property
    def writers_needed(self) -> int:
        """A machine that runs is needed for a write even if it is full."""
        return len(self.partners) or self.write_quorum

    def without(self, lost: Nodes) -> "Resources":
        refusing = self.cramped if len(self.partners - lost) == 1 else frozenset()
        return replace(
            self,
            voting=self.voting - lost,
            writable=self.writable - lost - refusing,
            complete=self.complete - lost,
            cuts=frozenset(filter(lost.isdisjoint, self.cuts)),
            skewed=frozenset(filter(lost.isdisjoint, self.skewed)),
            partners=self.partners - lost,
            holders=self.holders - lost,
        )


def blockers(resources: Resources, lost: Nodes) -> tuple[Message, ...]:
    """Why the loss of these nodes may not be survived. Empty: it is.

    A cut link always counts: either of its ends may be elected, and the other one then serves nothing. So do
    clocks that differ.
    """
    rest = resources.without(lost)
    found = {
        Trouble.VOTE_NEEDED: len(rest.voting) < rest.majority,
        Trouble.SPACE_NEEDED: len(rest.writable) < rest.writers_needed,
        Trouble.LINK_NEEDED: bool(rest.cuts),
        Trouble.CLOCK_NEEDED: bool(rest.skewed),
        Trouble.ONLY_COPY: any(map(rest.complete.isdisjoint, rest.homes)),
        Trouble.SHARDS_NEEDED: _lacks_shards(rest.spreads, rest.holders),
    }
    return tuple(trouble for trouble, applies in found.items() if applies)


def losses_survived(resources: Resources, domain_of: Mapping[NodeId, str]) -> int:
    """The largest N for which the loss of any N failure domains (nodes, or zones) is survived."""
    costs = dict.fromkeys(domain_of, 1)
    return min(
        _spare_for_reads(resources, domain_of, costs, costs),
        _spare_for_writes(resources, domain_of, costs),
        *_spare_shards(resources, domain_of),
    )


def tolerance(
    resources: Resources,
    zone_of: Mapping[NodeId, str],
    inside: Mapping[NodeId, Redundancy],
    machine_of: Mapping[NodeId, str] | None = None,
) -> Tolerance:
    """All figures. `zone_of` and `inside` have every node that provides something.

    `machine_of`: of every node that should hold shards, what `survive` counts as one failure. None: the node.
    """
    found = _of_copies(resources, zone_of, inside)
    if not resources.spreads:
        return found
    itself = {node: str(node) for node in inside}
    (nodes,) = _spare_shards(resources, itself)
    disks, failures = _spare_disks(resources, inside, itself if machine_of is None else machine_of)
    return Tolerance(
        nodes=found.nodes,
        zones=found.zones,
        disks=min(found.disks, disks),
        nodes_for_reads=min(found.nodes_for_reads, nodes),
        nodes_without_loss=min(found.nodes_without_loss, nodes),
        disks_without_loss=min(found.disks_without_loss, disks),
        failures_without_loss=min(found.failures_without_loss, failures),
    )


def _of_copies(resources: Resources, zone_of: Mapping[NodeId, str], inside: Mapping[NodeId, Redundancy]) -> Tolerance:
    """Only `nodes` and `zones` take shards into account."""
    itself, once = {node: str(node) for node in zone_of}, dict.fromkeys(zone_of, 1)
    shared = _sharing_disks(inside)
    votes = {node: each.metadata for node, each in inside.items()}
    blobs = {node: min(each.blobs, each.metadata) for node, each in inside.items()}
    writes = {node: min(each.writes, each.metadata) for node, each in inside.items()}
    # A machine that has lost disks, even its only one, may keep running, and then its partner cannot write alone.
    jams = [writes[node] - 1 for node in resources.partners & resources.writable]
    return Tolerance(
        nodes=losses_survived(resources, itself),
        zones=losses_survived(resources, zone_of),
        disks=min(
            _spare_for_reads(resources, shared, votes, blobs), _spare_for_writes(resources, shared, writes), *jams
        ),
        nodes_for_reads=_spare_for_reads(resources, itself, once, once),
        nodes_without_loss=_spare_copies(resources, itself, once),
        disks_without_loss=_spare_copies(resources, shared, blobs),
        failures_without_loss=min(_failures(homes, resources.complete, shared, blobs) for homes in resources.homes),
    )


def planned_tolerance(
    disks_counts: Sequence[int],
    survive: int,
    *,
    has_witness: bool = False,
    writes_alone: bool = False,
    needs_all: bool = False,
    names: Sequence[frozenset[str]] = (),
    table: ShardTable = (),
    nodes: Sequence[NodeId] = (),
    machine_of: Mapping[NodeId, str] | None = None,
) -> Tolerance:
    """What machines with so many disks each would survive once all is well, each machine being a zone.

    `writes_alone`: the setting `single_machine_writes`. `needs_all`: `write_quorum=all`. `names`: the disks of each
    machine, as in `Redundancy`; empty: none is shared. `table`: the places of shards, with `nodes` as the ids of the
    machines in it; empty: nothing is coded. `machine_of`: as in `tolerance`, from `FailureDomains.domain_of`.
    """
    replicas = replicas_count(len(disks_counts))
    copies, mirrors = copies_per_node(replicas, survive), mirrors_per_node(replicas, survive, bool(table))
    inside = {
        nodes[number] if nodes else NodeId(str(number)): Redundancy(
            names[number] if names else frozenset({str(number)}), min(copies, count), min(mirrors, count), count
        )
        for number, count in enumerate(disks_counts)
    }
    storage = frozenset(inside)
    if has_witness:
        inside[NodeId("witness")] = Redundancy(frozenset({"witness"}))
    voting = frozenset(list(inside)[: voters_wanted(len(inside))])
    resources = Resources(
        voters_count=len(voting),
        voting=voting,
        write_quorum=replicas if needs_all else write_quorum(replicas),
        writable=storage,
        homes=frozenset({frozenset(sorted(storage)[:replicas])}),
        complete=storage,
        partners=storage if replicas == 2 and has_witness and writes_alone and not needs_all else frozenset(),
        spreads=frozenset(spread_of((slot.place.node, slot.place.disk) for slot in slots) for slots in table),
        holders=storage,
    )
    if table and machine_of is None:
        machine_of = {node: node for node in storage}
    return tolerance(resources, {node: node for node in inside}, inside, machine_of)


def spread_of(shards: Iterable[tuple[NodeId, str]]) -> Spread:
    """From the node and the disk of each shard. The numbers of the shards differ."""
    return frozenset(Counter(shards).items())


def disks_to_destroy(mirrors: Iterable[Iterable[str]]) -> int:
    """The fewest disks whose loss leaves none of these mirrors. A mirror needs all of its disks."""
    needs = [frozenset(each) for each in mirrors]
    disks = sorted(frozenset[str]().union(*needs))
    fatal = (lost for count in range(len(needs) + 1) for lost in combinations(disks, count))
    return next(len(lost) for lost in fatal if not any(each.isdisjoint(lost) for each in needs))


Costs = Mapping[NodeId, int]  # how many failures take each node away


def _spare_for_reads(resources: Resources, domain_of: Mapping[NodeId, str], votes: Costs, blobs: Costs) -> int:
    if resources.cuts or resources.skewed:
        return 0
    return min(
        _spare(resources.voting, resources.majority, domain_of, votes), _spare_copies(resources, domain_of, blobs)
    )


def _spare_for_writes(resources: Resources, domain_of: Mapping[NodeId, str], costs: Costs) -> int:
    may_shrink = bool(resources.partners) and resources.partners <= resources.writable - resources.cramped
    return _spare(resources.writable, 1 if may_shrink else resources.writers_needed, domain_of, costs)


def _spare_copies(resources: Resources, domain_of: Mapping[NodeId, str], costs: Costs) -> int:
    """A complete node also has all metadata that was acknowledged."""
    return min(_spare(homes & resources.complete, 1, domain_of, costs) for homes in resources.homes)


def _spare(nodes: Nodes, needed: int, domain_of: Mapping[NodeId, str], costs: Costs) -> int:
    """The most failures after which `needed` of these nodes remain, wherever they strike."""
    fatal_count = len(nodes) - needed + 1
    if fatal_count <= 0:
        return 0
    cheapest = {0: 0}  # by the number of nodes that are taken away
    for domain in _domains(nodes, domain_of, costs):
        for count, cost in list(cheapest.items()):
            more = min(fatal_count, count + len(domain))
            cheapest[more] = min(cost + min(domain), cheapest.get(more, cost + min(domain)))
    return max(0, cheapest[fatal_count] - 1)


def _domains(nodes: Nodes, domain_of: Mapping[NodeId, str], costs: Costs) -> list[list[int]]:
    """The costs of these nodes, by failure domain. A whole domain is taken to fail with its weakest node."""
    domains = defaultdict(list)
    for node in nodes:
        domains[domain_of[node]].append(costs[node])
    return list(domains.values())


def _failures(homes: Nodes, complete: Nodes, domain_of: Mapping[NodeId, str], costs: Costs) -> int:
    """The machine with the most copies counts as one failure, unless it is the only home."""
    weights = [min(domain) for domain in _domains(homes & complete, domain_of, costs)]
    return max(0, sum(weights) - (1 if len(homes) == 1 else max(weights, default=0)))


def _sharing_disks(inside: Mapping[NodeId, Redundancy]) -> dict[NodeId, str]:
    """Nodes that have a disk in common, directly or through others, form one failure domain."""
    domain_of = {node: str(node) for node in inside}
    for one, other in combinations(inside, 2):
        if not inside[one].disks.isdisjoint(inside[other].disks):
            kept, merged = domain_of[one], domain_of[other]
            domain_of = {node: kept if domain == merged else domain for node, domain in domain_of.items()}
    return domain_of


# A status is computed often and the places of shards rarely change, so the passes over all partitions are cached.


@lru_cache(maxsize=limits.tolerances_kept_max)
def _lacks_shards(spreads: frozenset[Spread], holders: Nodes) -> bool:
    counts = (sum(count for (node, _), count in spread if node in holders) for spread in spreads)
    return any(count < limits.data_shards_count for count in counts)


def _spare_shards(resources: Resources, domain_of: Mapping[NodeId, str]) -> tuple[int, ...]:
    """The most domains without which eight shards of each partition remain. Empty: nothing is coded."""
    if not resources.spreads:
        return ()
    return (_spare_domains(resources.spreads, frozenset((node, domain_of[node]) for node in resources.holders)),)


@lru_cache(maxsize=limits.tolerances_kept_max)
def _spare_domains(spreads: frozenset[Spread], domains: frozenset[tuple[NodeId, str]]) -> int:
    domain_of, shapes = dict(domains), set()
    for spread in spreads:
        counts: dict[str, int] = defaultdict(int)
        for (node, _), count in spread:
            if node in domain_of:
                counts[domain_of[node]] += count
        shapes.add(tuple(sorted((count,) for count in counts.values())))
    return max(0, min(map(_spare_among, shapes)))


# Of the nodes that share disks: how many shards of a partition are lost at most after 1, 2, ... failures. The last
# figure is all of them.
Losses = tuple[int, ...]


def _spare_disks(
    resources: Resources, inside: Mapping[NodeId, Redundancy], machine_of: Mapping[NodeId, str]
) -> tuple[int, int]:
    """The most disks, and the most failures as `survive` counts them, after which eight shards remain."""
    shared = _sharing_disks(inside)
    holders = frozenset(
        (node, shared[node], machine_of.get(node, node), inside[node].metadata) for node in resources.holders
    )
    return _spare_of_holders(resources.spreads, holders, len(set(machine_of.values())) == 1)


@lru_cache(maxsize=limits.tolerances_kept_max)
def _spare_of_holders(
    spreads: frozenset[Spread], holders: frozenset[tuple[NodeId, str, str, int]], is_single: bool
) -> tuple[int, int]:
    """`holders`: each node, its domain of shared disks, its machine, and the failures that destroy its metadata."""
    shared_of = {node: shared for node, shared, _, _ in holders}
    machines: dict[str, set[str]] = defaultdict(set)
    costs: dict[str, int] = {}
    for _, shared, machine, metadata in holders:
        machines[machine].add(shared)
        costs[shared] = min(metadata, costs.get(shared, metadata))
    machines_of = {shared: [name for name, each in machines.items() if shared in each] for shared in costs}
    whole, reduced = set[tuple[Losses, ...]](), set[tuple[tuple[Losses, ...], tuple[Losses, ...]]]()
    for spread in spreads:
        losses = _losses(spread, shared_of, costs)
        shape = tuple(sorted(losses.values()))
        whole.add(shape)
        lost: dict[str, list[Losses]] = defaultdict(list)
        for shared, each in losses.items():
            for machine in machines_of[shared]:
                lost[machine].append(each)
        reduced.update((shape, tuple(each)) for each in lost.values())
    disks = min(map(_spare_among, whole))
    if is_single or disks < 0:
        return max(0, disks), max(0, disks)
    return disks, 1 + min(_spare_among(tuple((Counter(shape) - Counter(each)).elements())) for shape, each in reduced)


def _losses(spread: Spread, shared_of: Mapping[NodeId, str], costs: Mapping[str, int]) -> dict[str, Losses]:
    """The failures that destroy the metadata of a node take all its shards, wherever they lie."""
    disks: dict[str, dict[str, int]] = defaultdict(dict)
    for (node, disk), count in spread:
        if node in shared_of:
            counts = disks[shared_of[node]]
            counts[disk] = counts.get(disk, 0) + count
    found = {}
    for shared, counts in disks.items():
        sums = tuple(accumulate(sorted(counts.values(), reverse=True)))
        found[shared] = sums if len(sums) <= costs[shared] else (*sums[: costs[shared] - 1], sums[-1])
    return found


def _spare_among(domains: Sequence[Losses]) -> int:
    """The most failures after which eight shards remain, wherever they strike. -1: there are too few already."""
    spare_count = sum(losses[-1] for losses in domains) - limits.data_shards_count
    worst = [0]  # the most shards that 0, 1, ... failures take
    for losses in domains:
        before, worst = worst, worst + worst[-1:] * len(losses)
        for failures, lost in enumerate(before):
            for more, also_lost in enumerate(losses, failures + 1):
                worst[more] = max(worst[more], lost + also_lost)
    return sum(lost <= spare_count for lost in worst) - 1
