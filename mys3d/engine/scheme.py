"""Where a blob belongs: one interface, with copies and shards behind it. `sources` is its counterpart for reading.

Invariant: a scheme is a pure value that is made from one view of the registry, so all nodes get the same answers.
Source: docs/decisions/0107-one-interface-for-copies-and-shards.md.
"""

from collections import Counter
from collections.abc import Collection, Sequence, Set
from typing import Final, NamedTuple, Protocol

from mys3d import limits
from mys3d.config.cluster_settings import WriteQuorum
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.members import Layout, Member
from mys3d.model.names import Epoch, LogIndex, NodeId, Partition
from mys3d.model.shards import CodingPlan, Form, Slots
from mys3d.placement.copies import write_quorum
from mys3d.ports import GatewayPorts, ObjectPorts, Ports
from mys3d.registry import queries
from mys3d.registry.codec import FORMAT
from mys3d.registry.transaction import Reader

_NO_HOMES: Final = Layout(FORMAT, Epoch(0), Epoch(0), LogIndex(0), ((),) * limits.partitions_count)


class Scheme(Protocol):
    """Which copies and shards the blobs of one form should have. Any others are surplus."""

    @property
    def is_coded(self) -> bool:
        """Which form this is, for showing it to a person."""

    def homes(self, partition: Partition) -> tuple[NodeId, ...]:
        """The nodes that should hold a whole copy, now or after the running move."""

    def settled_homes(self, partition: Partition) -> tuple[NodeId, ...]:
        """Those of `homes` that must have every blob now, because they neither gain nor lose the partition."""

    def slots(self, partition: Partition) -> Slots:
        """The slots that should hold a shard, now or after the running move."""

    def settled_slots(self, partition: Partition) -> Slots:
        """Those of `slots` that must have their shard now."""

    def suppliers(self, partition: Partition, found: Collection[int]) -> Counter[NodeId]:
        """How many shards each node can add to those with the numbers `found`. A copy counts as eight."""


class CopyScheme(NamedTuple):
    """A whole copy on each home of the layout. Uploads also ask it how many copies are enough."""

    layout: Layout
    wanted_quorum: WriteQuorum

    @property
    def is_coded(self) -> bool:
        return False

    @property
    def replication_factor(self) -> int:
        """The number of homes of each blob. While the layout changes, it is that of the old layout."""
        return len(self.layout.base[0])

    @property
    def write_quorum(self) -> int:
        return write_quorum(self.replication_factor, self.wanted_quorum)

    def homes(self, partition: Partition) -> tuple[NodeId, ...]:
        return self.layout.readable(partition)

    def settled_homes(self, partition: Partition) -> tuple[NodeId, ...]:
        return tuple(node for node in self.final_homes(partition) if node in self.layout.base[partition])

    def slots(self, partition: Partition) -> Slots:
        return ()

    def settled_slots(self, partition: Partition) -> Slots:
        return ()

    def suppliers(self, partition: Partition, found: Collection[int]) -> Counter[NodeId]:
        return Counter(dict.fromkeys(self.layout.base[partition], limits.data_shards_count))

    def final_homes(self, partition: Partition) -> tuple[NodeId, ...]:
        """Those of `homes` that get new blobs, and remain after the change."""
        return self.layout.homes(partition)

    def initial_homes(self, partition: Partition) -> tuple[NodeId, ...]:
        """Those of `homes` that had the partition before the change. They keep every blob until it ends."""
        return self.layout.base[partition]

    def initial_home_sets(self) -> frozenset[frozenset[NodeId]]:
        """The different `initial_homes` that partitions have."""
        return frozenset(map(frozenset, set(self.layout.base)))

    def final_loads(self) -> Counter[NodeId]:
        """Of how many partitions each node is one of the `final_homes`."""
        loads = Counter[NodeId]()
        for homes, count in Counter(self.layout.target or self.layout.base).items():  # few differ
            loads.update(dict.fromkeys(homes, count))
        return loads

    def stays_home(self, node: NodeId) -> bool:
        """True when a node holds copies both before and after the change."""
        return node in self.final_loads() and any(node in homes for homes in self.layout.base)

    def filled_homes(self, partition: Partition) -> set[NodeId]:
        """Those of `homes` that count as a copy. A new home does once it has verified its blobs."""
        return set(self.layout.reported).intersection(self.final_homes(partition)).union(self.layout.base[partition])

    def is_moving(self, partition: Partition) -> bool:
        return set(self.final_homes(partition)) != set(self.layout.base[partition])

    def is_moving_to(self, node: NodeId, partition: Partition) -> bool:
        return node in self.final_homes(partition) and node not in self.layout.base[partition]

    def is_durable(self, blob: BlobRef, holders: Set[NodeId]) -> bool:
        """True when a commit may reference a blob that these nodes hold."""
        homes = self.final_homes(partition_of(blob.digest))
        return sum(home in holders for home in homes) >= write_quorum(len(homes), self.wanted_quorum)

    def is_complete(self, blob: BlobRef, holders: Set[NodeId]) -> bool:
        """True when no other node needs to keep a blob that these nodes hold."""
        return all(home in holders for home in self.homes(partition_of(blob.digest)))


class ShardScheme(NamedTuple):
    """A shard in each slot of the coding plan."""

    plan: CodingPlan

    @property
    def is_coded(self) -> bool:
        return True

    def homes(self, partition: Partition) -> tuple[NodeId, ...]:
        return ()

    def settled_homes(self, partition: Partition) -> tuple[NodeId, ...]:
        return ()

    def slots(self, partition: Partition) -> Slots:
        return self.plan.wanted(partition)

    def settled_slots(self, partition: Partition) -> Slots:
        return self.plan.base[partition]

    def suppliers(self, partition: Partition, found: Collection[int]) -> Counter[NodeId]:
        return Counter(slot.place.node for slot in self.plan.base[partition] if slot.number not in found)


def scheme_of(view: Reader, digest: Digest) -> Scheme:
    """The scheme of one blob."""
    return scheme_for(view, queries.form_of(view, digest))


def scheme_for(view: Reader, form: Form | None) -> Scheme:
    """The scheme of all blobs of a form. An unreferenced blob has the form None, and belongs where an upload copies it.

    Until the cluster has a layout, a blob belongs nowhere.
    """
    shards = shard_scheme(view) if form is Form.SHARDS else None
    return shards or copy_scheme(view) or CopyScheme(_NO_HOMES, WriteQuorum.MAJORITY)


def storing_nodes(layout: Layout | None, plan: CodingPlan | None) -> frozenset[NodeId]:
    """The nodes that should hold copies or shards, now or after the running moves."""
    homes = () if layout is None else (*layout.base, *layout.target)
    return frozenset(() if plan is None else plan.nodes).union(*homes)


def shard_scheme(view: Reader) -> ShardScheme | None:
    """None: the cluster has no coding plan, so no blob is coded."""
    plan = queries.coding_plan(view)
    return None if plan is None else ShardScheme(plan)


def copy_scheme(view: Reader) -> CopyScheme | None:
    """None: the cluster has no layout yet."""
    layout = queries.layout(view)
    return None if layout is None else CopyScheme(layout, queries.settings(view).write_quorum)


def present_copy_scheme(ports: ObjectPorts) -> CopyScheme:
    """Raises Unavailable before the cluster has a layout."""
    return CopyScheme(present_layout(ports), queries.settings(ports.registry.view()).write_quorum)


def present_layout(ports: ObjectPorts) -> Layout:
    """The layout as applied here. Raises Unavailable before the cluster has one."""
    layout = queries.layout(ports.registry.view())
    if layout is None:
        raise Unavailable(Message("engine.not-initialised"))
    return layout


def is_lacking(ports: Ports, blob: BlobRef) -> bool:
    """True when this node should hold a copy of a referenced blob, and does not. Raises Unavailable."""
    if ports.blobs.holds(blob.digest) or ports.node not in present_copy_scheme(ports).homes(partition_of(blob.digest)):
        return False
    return queries.form_of(ports.registry.view(), blob.digest) is Form.COPIES


def with_local_shards(ports: Ports, blobs: Sequence[BlobRef]) -> list[BlobRef]:
    """The coded blobs whose shards all belong on this node. Raises Unavailable."""
    view = ports.registry.view()
    if (plan := queries.coding_plan(view)) is None or plan.nodes != {ports.node}:
        return []
    large = (blob for blob in blobs if blob.length >= limits.coded_bytes_min)
    return [blob for blob in large if queries.form_of(view, blob.digest) is Form.SHARDS]


def want_copy(ports: ObjectPorts, blob: BlobRef) -> None:
    """Queue the repair of this node's copy, unless the blob is coded. For a gateway its node decides that."""
    needs_no_row = blob.length < limits.coded_bytes_min or isinstance(ports, GatewayPorts)
    if needs_no_row or queries.form_of(ports.registry.view(), blob.digest) is not Form.SHARDS:
        ports.repairs.want(blob)


def others(members: tuple[Member, ...], homes: tuple[NodeId, ...], partition: Partition) -> tuple[NodeId, ...]:
    """The members that are not homes of `partition`, in its order: sorted, then rotated by its number."""
    rest = sorted(member.id for member in members if member.id not in homes and member.is_storage())
    turn = partition % len(rest) if rest else 0
    return tuple(rest[turn:] + rest[:turn])
