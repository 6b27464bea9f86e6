"""Which failures a cluster survives.        Floor: admin (pure). Called by: reports, problems, status, members.

Law: this is the only model of failures. A loss is survived when every object stays readable, and every node that serves
requests now and remains can still read and write. Two weaker promises have figures of their own: that reads continue,
and that nothing acknowledged is lost. What is not known to work does not count.
"""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import combinations

import msgspec

from mys3d.admin.troubles import Trouble
from mys3d.duties.voting import voters_wanted
from mys3d.model.names import NodeId
from mys3d.placement import copies_per_node, mirrors_per_node, replicas_count, write_quorum

Nodes = frozenset[NodeId]


class Tolerance(msgspec.Struct, frozen=True):
    """How many failures at once are survived. Each figure stands alone: so many nodes, or else so many disks."""

    nodes: int = 0  # reads and writes continue, as with the next two
    zones: int = 0
    disks: int = 0
    nodes_for_reads: int = 0  # reads continue, and writes may pause
    nodes_without_loss: int = 0  # nothing acknowledged is lost, and requests may stop, as with the next two
    disks_without_loss: int = 0
    failures_without_loss: int = 0  # as `survive` counts them: disks, or one of several machines and disks


@dataclass(frozen=True, slots=True)
class Redundancy:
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
        )


def obstacles(resources: Resources, lost: Nodes) -> tuple[Trouble, ...]:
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
    }
    return tuple(trouble for trouble, applies in found.items() if applies)


def losses_survived(resources: Resources, domain_of: Mapping[NodeId, str]) -> int:
    """The largest N for which the loss of any N failure domains (nodes, or zones) is survived."""
    costs = dict.fromkeys(domain_of, 1)
    return min(_spare_for_reads(resources, domain_of, costs, costs), _spare_for_writes(resources, domain_of, costs))


def tolerance(resources: Resources, zone_of: Mapping[NodeId, str], inside: Mapping[NodeId, Redundancy]) -> Tolerance:
    """All figures. `zone_of` and `inside` have every node that provides something."""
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
) -> Tolerance:
    """What machines with so many disks each would survive once all is well, each machine being a zone.

    `writes_alone`: the setting `single_machine_writes`. `needs_all`: `write_quorum=all`. `names`: the disks of each
    machine, as in `Redundancy`; empty: none is shared.
    """
    replicas = replicas_count(len(disks_counts))
    copies, mirrors = copies_per_node(replicas, survive), mirrors_per_node(replicas, survive)
    inside = {
        NodeId(str(number)): Redundancy(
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
    )
    return tolerance(resources, {node: node for node in inside}, inside)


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
