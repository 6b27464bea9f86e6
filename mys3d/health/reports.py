"""What all members report at one moment.

Invariant: a node counts only for what it has just shown. To answer is not enough: it serves requests if it also follows
the leader and applies the log in time.
"""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import combinations
from typing import Final

import trio

from mys3d import limits
from mys3d.config.cluster_settings import ClusterSettings
from mys3d.duties.membership.rebuilds import reached
from mys3d.duties.monitoring.registry_comparison import differing_nodes
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.service import own_status
from mys3d.engine.scheme import CopyScheme
from mys3d.errors import Unavailable
from mys3d.health.coding_state import ShardHealth, coding_state, keeps_promise, shard_health
from mys3d.health.redundancy import redundancy_of, writable_count
from mys3d.health.states import CodingState, Tolerance
from mys3d.health.tolerance import Nodes, Redundancy, Resources, losses_survived, tolerance
from mys3d.health.troubles import Trouble
from mys3d.messages import Message
from mys3d.model.members import Layout, Member, MemberState, SingleCopies
from mys3d.model.names import LogIndex, NodeId, Partition
from mys3d.model.problems import Problem
from mys3d.model.shards import CodedTotals, CodingPlan, FailureDomains, Goal
from mys3d.placement.copies import copies_per_node, has_shards, mirrors_per_node, replicas_of
from mys3d.ports import NodeStatus, Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import queries, single_machine
from mys3d.runtime.spin_ups import spin_ups

# How far the clock of each node is ahead of that of the asking one, in milliseconds: at least, and at most.
Offsets = dict[NodeId, tuple[int, int]]
_EMPTY_LOG_INDEX: Final = 1  # every log starts after this entry


@dataclass(frozen=True)
class Reports:
    """The answers of the members, beside what the registry of `node` says of them."""

    node: NodeId  # that asked
    members: tuple[Member, ...]
    voters: tuple[NodeId, ...]
    layout: Layout
    settings: ClusterSettings
    answers: Mapping[NodeId, NodeStatus]
    is_confirmed: bool  # a majority confirmed a leader to `node`
    late: Nodes = frozenset()  # they follow the leader, and did not apply in time what it had committed
    waiting: Nodes = frozenset()  # they still wait for the push of a blob that was committed before the question
    offsets: Offsets = field(default_factory=dict)
    single_copies: tuple[SingleCopies, ...] = ()
    plan: CodingPlan | None = None  # None: no blob is coded, and none can be
    coded: CodedTotals = CodedTotals()  # noqa: RUF009 # a tuple

    @cached_property
    def names(self) -> dict[NodeId, str]:
        return {member.id: member.name for member in self.members}

    def named(self, nodes: Iterable[NodeId]) -> str:
        return ", ".join(sorted(self.names.get(node, node) for node in nodes))

    def with_warnings(self, warnings: Iterable[Problem]) -> "Reports":
        """Return these reports as if the node that asked had other warnings."""
        answer = replace(self.answers[self.node], warnings=tuple(warnings))
        return replace(self, answers={**self.answers, self.node: answer})

    @property
    def has_zones(self) -> bool:
        """False when there is one zone, or one for each node: zones then say nothing that nodes do not."""
        zones = [member.zone for member in self.members if member.state is MemberState.ACTIVE]
        return 1 < len(set(zones)) < len(zones)

    @cached_property
    def shared_machines(self) -> dict[str, Nodes]:
        """The machines that run several members, by their names."""
        active = [member for member in self.members if member.machine and member.state is MemberState.ACTIVE]
        names = sorted({member.machine for member in active})
        nodes = {name: frozenset(member.id for member in active if member.machine == name) for name in names}
        return {name: each for name, each in nodes.items() if len(each) > 1}

    @cached_property
    def leader(self) -> NodeId | None:
        return leader_of(self.answers)

    @cached_property
    def expected(self) -> Nodes:
        """A member that was admitted and is still joining holds nothing, so it is not missed."""
        return frozenset(member.id for member in self.members if member.state is not MemberState.JOINING)

    @cached_property
    def witnesses(self) -> Nodes:
        return frozenset(member.id for member in self.members if member.is_witness)

    @cached_property
    def pair(self) -> Nodes:
        """The two machines, if each may acknowledge writes alone while the other is down. Else empty."""
        homes = self.scheme.final_homes(Partition(0))
        return frozenset(() if single_machine.obstacle(self.members, homes, self.settings) else homes)

    @cached_property
    def partners(self) -> Nodes:
        """Those of `pair` that a write at `node` needs. A machine writes alone only if it does not reach the other."""
        reached = (self.answers[node].reaches or () for node in self.pair.intersection(self.answers))
        return self.pair & self.connected.union(*reached)

    @cached_property
    def connected(self) -> Nodes:
        """`node` reaches them, even if they were too slow to answer."""
        return frozenset(self.answers).union(self.answers[self.node].reaches or ())

    @cached_property
    def up(self) -> Nodes:
        """They answered, or `node` is not connected to them and another member is."""
        return frozenset(self.answers).union((reached(self.answers) & self.names.keys()) - self.connected)

    @property
    def down(self) -> Nodes:
        return self.expected - self.up

    @cached_property
    def serving(self) -> Nodes:
        following = (node for node, answer in self.answers.items() if follows(answer, self.leader))
        return frozenset(node for node in following if not self.answers[node].raft.is_stalled) - self.late

    @cached_property
    def without_registry(self) -> Nodes:
        """They have not fetched the registry yet, so they know no members and list none as reached."""
        return frozenset(node for node, answer in self.answers.items() if not answer.raft.voters)

    @cached_property
    def reset(self) -> Nodes:
        """They lost their journals. One that lost its registry too cannot know that it was a voter, and without a
        leader it cannot fetch one."""
        waiting = frozenset(node for node, answer in self.answers.items() if answer.raft.awaits_promotion)
        if self.is_confirmed or self.leader is not None:
            return waiting
        emptied = (node for node in self.without_registry if self.answers[node].raft.last_index <= _EMPTY_LOG_INDEX)
        reset = waiting.union(set(self.voters).intersection(emptied))
        is_led_by_other = len(self.voters) == 2 and len(reset.intersection(self.voters)) == 1  # its vote still counts
        return waiting if is_led_by_other else reset

    @cached_property
    def cuts(self) -> frozenset[Nodes]:
        """Pairs of running members of which at least one says that it does not reach the other."""
        informed = {node: answer for node, answer in self.answers.items() if node not in self.without_registry}
        reaches = {node: set(answer.reaches) for node, answer in informed.items() if answer.reaches is not None}
        pairs = combinations(self.up & self.expected, 2)
        return frozenset(
            frozenset((one, other))
            for one, other in pairs
            if other not in reaches.get(one, (other,)) or one not in reaches.get(other, (one,))
        )

    def skew_ms(self, one: NodeId, other: NodeId) -> int:
        """By how much two clocks differ at least. 0 also when that is not known."""
        if one not in self.offsets or other not in self.offsets:
            return 0
        (one_least, one_most), (other_least, other_most) = self.offsets[one], self.offsets[other]
        return max(0, one_least - other_most, other_least - one_most)

    @cached_property
    def skewed(self) -> frozenset[Nodes]:
        pairs = combinations(self.answers, 2)
        return frozenset(frozenset(pair) for pair in pairs if self.skew_ms(*pair) > limits.clock_skew_reported_ms)

    @cached_property
    def differing(self) -> tuple[NodeId, ...]:
        return differing_nodes({node: answer.raft.compared for node, answer in self.answers.items()})

    @cached_property
    def lacking(self) -> dict[NodeId, int]:
        """How many blobs each node knows that it lacks, without those that a running layout change gives to it."""
        counts = {node: answer.blobs_missing - answer.blobs_coming for node, answer in self.answers.items()}
        return {node: count for node, count in counts.items() if count}

    @property
    def unchecked(self) -> Nodes:
        """They do not know yet whether they lack something."""
        checking = (node for node, answer in self.answers.items() if answer.reconciling and not answer.is_moving)
        return frozenset(checking) - self.witnesses

    @property
    def full(self) -> Nodes:
        return frozenset(node for node, inside in self.redundancy.items() if not inside.writes) - self.witnesses

    @cached_property
    def scheme(self) -> CopyScheme:
        return CopyScheme(self.layout, self.settings.write_quorum)

    @property
    def copies_count(self) -> int:
        return self.scheme.replication_factor

    @cached_property
    def machines_count(self) -> int:
        """Up to three. While the layout changes, the lower of the two counts decides what each node keeps."""
        return replicas_of(self.layout)

    @property
    def disk_copies_count(self) -> int:
        """On how many of its disks a home should keep each blob."""
        return copies_per_node(self.machines_count, self.settings.survive)

    @property
    def mirrors_count(self) -> int:
        """On how many of its disks a home should keep its metadata, if it has so many."""
        return mirrors_per_node(self.machines_count, self.settings.survive, has_shards(self.settings, self.plan))

    @cached_property
    def hosts(self) -> dict[NodeId, str]:
        return {member.id: member.machine or member.addresses.peers.rpartition(":")[0] for member in self.members}

    @cached_property
    def redundancy(self) -> dict[NodeId, Redundancy]:
        return {
            node: redundancy_of(
                answer,
                self.hosts.get(node, node),
                self._copies_alone_count if self.partners == {node} else self.disk_copies_count,
                self.settings.survive,
            )
            for node, answer in self.answers.items()
        }

    @property
    def _copies_alone_count(self) -> int:
        """On how many of its disks a machine keeps a blob that it acknowledges alone, if it has so many."""
        return max(self.disk_copies_count, limits.single_machine_disks)

    @cached_property
    def shards(self) -> ShardHealth:
        """Empty unless blobs are coded, or about to be."""
        if self.plan is None or not (self.coded.blobs_count or self.plan.goal is Goal.SHARDS):
            return ShardHealth()
        return shard_health(self.plan, self.answers, self.up, has_shards=bool(self.coded.blobs_count))

    @cached_property
    def coding(self) -> CodingState | None:
        """None: erasure coding is off, and nothing is left of it."""
        return coding_state(
            self.settings, self.plan, self.coded, self.answers, self.shards, self.members, self.planning_obstacle
        )

    @cached_property
    def shard_holders(self) -> tuple[Member, ...]:
        return tuple(member for member in self.members if member.id in self.shards.nodes)

    @property
    def keeps_promise(self) -> bool:
        """False when coded blobs would not survive what `survive` promises, even with all their shards."""
        if self.plan is None or not self.coded.blobs_count:
            return True
        return keeps_promise(self.plan.base, self.shard_holders, self.answers, self.settings.survive)

    @property
    def planning_obstacle(self) -> str:
        answer = None if self.leader is None else self.answers.get(self.leader)
        return "" if answer is None else answer.coding.planning_obstacle

    def needs_hardware(self, node: NodeId) -> bool:
        """True when shards of this node are out of reach, and the other disks cannot take them."""
        return node in self.shards.stranded and bool(self.planning_obstacle)

    @cached_property
    def resources(self) -> Resources:
        """During a layout change the old homes count: they keep and fetch every blob until it ends."""
        storage = {member.id for member in self.members if member.is_storage()}
        complete = (self.serving - self.unchecked - self.waiting).difference(self.lacking, self.differing)
        answering = self.pair.intersection(self.answers)
        return Resources(
            voters_count=len(self.voters),
            voting=self.voters_up & self.serving,
            write_quorum=self.scheme.write_quorum,
            writable=frozenset(storage & self.answers.keys() - self.full),
            homes=self.scheme.initial_home_sets(),
            complete=complete.intersection(*([each.node] for each in self.single_copies)),
            cuts=self.cuts,
            skewed=self.skewed,
            partners=self.partners,
            cramped=frozenset(
                node for node in answering if not writable_count(self.answers[node], self._copies_alone_count)
            ),
            spreads=self.shards.spreads,
            holders=(self.serving & self.shards.nodes).difference(self.shards.unchecked, self.differing),
        )

    @property
    def voters_up(self) -> Nodes:
        """A voter that lost its journal is listed, but its vote does not count until it is promoted again."""
        return self.up.intersection(self.voters) - self.reset

    @cached_property
    def standstill(self) -> Message | None:
        """What prevents writes at `node`. None: nothing does."""
        slow = set(self.voters).difference(self.answers) if self.is_confirmed else ()  # some of them have just voted
        if len(self.voters_up.union(slow)) < self.resources.majority:
            return Trouble.NO_MAJORITY
        if any(node == self.leader and answer.raft.is_stalled for node, answer in self.answers.items()):
            return Trouble.STALLED
        if not self.is_confirmed or self.answers[self.node].raft.is_stalled:
            is_led = len(self.resources.voting - {self.node}) >= self.resources.majority
            is_cut_off = self.leader is not None and frozenset((self.node, self.leader)) in self.cuts
            return Trouble.LEFT_BEHIND if is_led or is_cut_off or self.is_confirmed else Trouble.NO_LEADER
        if any(node == self.leader and answer.raft.refuses_clocks for node, answer in self.answers.items()):
            return Trouble.NO_TIME
        if self.leader is not None and self.skew_ms(self.node, self.leader) > limits.clock_skew_max_ms:
            return Trouble.WRONG_CLOCK
        return Trouble.FEW_TAKERS if len(self.resources.writable) < self.resources.writers_needed else None

    @cached_property
    def copies_left(self) -> dict[Partition, int]:
        """Of each partition that has a home which is down, how many filled homes are up."""
        if all(len(homes & self.up) >= self.copies_count for homes in self.resources.homes):
            return {}
        partitions = map(Partition, range(len(self.layout.base)))
        counts = {partition: len(self.up & self.scheme.filled_homes(partition)) for partition in partitions}
        return {partition: count for partition, count in counts.items() if count < self.copies_count}


def tolerance_of(reports: Reports) -> Tolerance:
    """What is survived now. While uploads fail for lack of room or machines, only the weaker promises remain."""
    if reports.standstill not in (None, Trouble.FEW_TAKERS):
        return Tolerance()
    zones = dict.fromkeys(reports.answers, "") | {member.id: member.zone for member in reports.members}
    return tolerance(reports.resources, zones, reports.redundancy, FailureDomains(reports.shard_holders).domain_of)


def machines_survived(reports: Reports) -> int:
    """How many whole machines may be lost now, each with all nodes that run on it."""
    if reports.standstill not in (None, Trouble.FEW_TAKERS):
        return 0
    machine_of = {node: str(node) for node in (*reports.answers, *reports.names)}
    machine_of |= {node: f"machine {name}" for name, nodes in reports.shared_machines.items() for node in nodes}
    return losses_survived(reports.resources, machine_of)


def leader_of(answers: Mapping[NodeId, NodeStatus]) -> NodeId | None:
    """The leader of the highest term in which any of these nodes knows one."""
    known = [(answer.raft.term, answer.raft.leader) for answer in answers.values() if answer.raft.leader is not None]
    return max(known)[1] if known else None


def follows(answer: NodeStatus, leader: NodeId | None) -> bool:
    """True for the leader too."""
    if leader is None or answer.raft.leader != leader:
        return False
    return answer.node == leader or answer.reaches is None or leader in answer.reaches


async def collect_reports(ports: Ports, missing: MissingCopies, scrub: Scrub) -> Reports:
    """Ask every member at once. Raises Unavailable before this node knows its cluster."""
    view = ports.registry.view()
    layout = queries.layout(view)
    if layout is None or queries.cluster(view) is None:
        raise Unavailable(Trouble.UNKNOWN_CLUSTER)
    offsets: Offsets = {ports.node: (0, 0)}
    answers, index = await _ask_all(ports, [member.id for member in queries.members(view)], offsets)
    answers[ports.node] = own_status(ports, missing, scrub)
    leader = leader_of(answers)
    committed = max(answer.raft.commit_index for answer in answers.values()) if index is None else index
    following = [node for node, each in answers.items() if follows(each, leader)]

    async def ask_again(node: NodeId) -> NodeStatus:
        return own_status(ports, missing, scrub) if node == ports.node else await ports.peers.status(node)

    await _wait_for(ask_again, answers, following, committed)
    is_confirmed = index is not None and leader is not None
    if spin_ups().is_at(ports.node):  # its barrier waits for the disk
        voters = queries.voters(ports.registry.view())
        is_confirmed = is_confirmed or (leader in following and 2 * len(set(following) & set(voters)) > len(voters))
    following = [node for node in following if not spin_ups().is_at(node)]  # the others cannot apply entries now
    view = ports.registry.view()  # the answers may know of changes that came meanwhile
    members = queries.members(view)
    known = {ports.node, *(member.id for member in members)}
    return Reports(
        node=ports.node,
        members=members,
        voters=queries.voters(view),
        layout=queries.layout(view) or layout,
        settings=queries.settings(view),
        answers={node: answer for node, answer in answers.items() if node in known},
        is_confirmed=is_confirmed,
        late=frozenset(node for node in following if answers[node].raft.applied_index < committed),
        offsets=offsets,
        single_copies=queries.single_copies(view),
        plan=queries.coding_plan(view),
        coded=queries.coded_totals(view),
        waiting=frozenset(node for node, answer in answers.items() if _awaits_push(answer, committed)),
    )


async def _ask_all(
    ports: Ports, members: list[NodeId], offsets: Offsets
) -> tuple[dict[NodeId, NodeStatus], LogIndex | None]:
    """The answers of the other nodes that gave one in time, and the index of a barrier. None: it failed.

    Once half of the nodes have answered the others have a second: one that hangs does not delay the answer. Their
    clocks are noted in `offsets`.
    """
    answers: dict[NodeId, NodeStatus] = {}
    others = [node for node in members if node != ports.node and ports.peers.reachable(node)]
    confirmed: list[LogIndex] = []

    async def ask(node: NodeId, scope: trio.CancelScope) -> None:
        with suppress(Unavailable):  # shown as not reachable: it is absent from the answers
            asked_at = ports.clock.now()
            answer = answers[node] = await ports.peers.status(node)
            if answer.now:
                offsets[node] = (answer.now - ports.clock.now(), answer.now - asked_at)
            if 2 * (len(answers) + 1) > len(others):
                scope.deadline = min(scope.deadline, trio.current_time() + limits.status_grace_seconds)

    async def confirm() -> None:
        with suppress(Unavailable):
            confirmed.append(await ports.registry.barrier())

    with trio.move_on_after(limits.status_deadline_seconds):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(confirm)
            async with trio.open_nursery() as asking:
                for node in others:
                    asking.start_soon(ask, node, asking.cancel_scope)
    return answers, confirmed[0] if confirmed else None


async def _wait_for(
    ask: Callable[[NodeId], Awaitable[NodeStatus]],
    answers: dict[NodeId, NodeStatus],
    nodes: list[NodeId],
    index: LogIndex,
) -> None:
    """Ask these nodes again, for a limited time, until they have applied `index` and know which of its blobs they lack.
    A lag in entries says nothing by itself: under load every follower has one."""

    async def follow(node: NodeId) -> None:
        while answers[node].raft.applied_index < index or _awaits_push(answers[node], index):
            if spin_ups().is_at(node):
                return
            await trio.sleep(limits.status_again_seconds)
            answers[node] = await ask(node)

    await ask_all(nodes, follow, limits.status_lag_seconds)  # of a node that fails, the last answer counts


def _awaits_push(answer: NodeStatus, index: LogIndex) -> bool:
    return answer.awaited_index is not None and answer.awaited_index <= index
