"""Which failures a cluster survives.        Floor: admin (pure). Called by: reports, problems, status, members.

Law: this is the only model of failures. A loss is survived when every object stays readable, and every node that serves
requests now and remains can still read and write. What is not known to work does not count.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from mys3d.admin.troubles import Trouble
from mys3d.model.names import NodeId

Nodes = frozenset[NodeId]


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

    @property
    def majority(self) -> int:
        return self.voters_count // 2 + 1

    def without(self, lost: Nodes) -> "Resources":
        return replace(
            self,
            voting=self.voting - lost,
            writable=self.writable - lost,
            complete=self.complete - lost,
            cuts=frozenset(filter(lost.isdisjoint, self.cuts)),
            skewed=frozenset(filter(lost.isdisjoint, self.skewed)),
        )


def obstacles(resources: Resources, lost: Nodes) -> tuple[Trouble, ...]:
    """Why the loss of these nodes may not be survived. Empty: it is.

    A cut link always counts: either of its ends may be elected, and the other one then serves nothing. So do
    clocks that differ.
    """
    rest = resources.without(lost)
    found = {
        Trouble.VOTE_NEEDED: len(rest.voting) < rest.majority,
        Trouble.SPACE_NEEDED: len(rest.writable) < rest.write_quorum,
        Trouble.LINK_NEEDED: bool(rest.cuts),
        Trouble.CLOCK_NEEDED: bool(rest.skewed),
        Trouble.ONLY_COPY: any(map(rest.complete.isdisjoint, rest.homes)),
    }
    return tuple(trouble for trouble, applies in found.items() if applies)


def losses_survived(resources: Resources, domain_of: Mapping[NodeId, str]) -> int:
    """The largest N for which the loss of any N failure domains (nodes, or zones) is survived."""
    if resources.cuts or resources.skewed:
        return 0

    def spare(nodes: Iterable[NodeId], needed: int) -> int:
        """How many of the largest domains may go while `needed` of these nodes remain."""
        sizes = sorted(Counter(domain_of[node] for node in nodes).values())
        return sum(sum(sizes[:kept]) >= needed for kept in range(1, len(sizes)))

    return min(
        spare(resources.voting, resources.majority),
        spare(resources.writable, resources.write_quorum),
        *(spare(homes & resources.complete, 1) for homes in resources.homes),
    )
