"""How the cluster grows.

Invariant: one step at a time, each decided from applied state alone, so that a new leader continues where the last one
stopped. `voting` decides who votes, `layouts` who is a home. A leaving member's row is removed when it has neither a
vote nor a partition nor shards, and no layout changes: until then it may have the only copy of what was written during
a change.
"""

import contextlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty
from mys3d.duties.membership.absences import Absences
from mys3d.duties.membership.layouts import LayoutStep, Situation, gains, layout_step, nodes_of
from mys3d.duties.membership.voting import (
    Electorate,
    HandOver,
    SetVoter,
    by_failure_domain,
    is_spare_witness,
    must_hand_over,
    voting_step,
)
from mys3d.duties.repair.copies import MissingCopies
from mys3d.engine.scheme import storing_nodes
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.model.members import Intent, Layout, Member, MemberState, removed_of
from mys3d.model.names import Epoch, NodeId, Partition
from mys3d.model.shards import CodingPlan
from mys3d.ports import Ports
from mys3d.ports.asking import is_within_reach
from mys3d.registry import queries
from mys3d.registry.commands import (
    BeginLayout,
    ChangeSettings,
    JoinMember,
    ReleaseLayout,
    RemoveMember,
    ReportHomes,
    SealLayout,
    UpdateMember,
)
from mys3d.registry.members import REPLACED_CHANGES

log = structlog.get_logger("mys3d.engine")


def _no_incarnation(node: NodeId) -> bytes | None:
    return None


def _never_silent(node: NodeId) -> bool:
    return False


@dataclass(frozen=True, slots=True)
class Cluster:
    """What a leader decides from."""

    members: tuple[Member, ...]
    voters: tuple[NodeId, ...]
    layout: Layout
    caught_up: Callable[[NodeId], bool]
    may_seal: bool
    leader: NodeId | None = None
    incarnation: Callable[[NodeId], bytes | None] = _no_incarnation
    is_up: Callable[[NodeId], bool] = bool
    is_silent: Callable[[NodeId], bool] = _never_silent  # for so long that it counts as dead, unless announced
    plan: CodingPlan | None = None
    long_removed: frozenset[NodeId] = frozenset()  # for longer than a proposal lasts

    def electorate(self) -> Electorate:
        return Electorate(
            by_failure_domain(self.members),
            self.voters,
            self.leader,
            self.caught_up,
            self.incarnation,
            self.is_up,
            self._is_dead,
            frozenset(nodes_of(self.layout.base)).union(self.plan.nodes if self.plan else ()),
        )

    def situation(self) -> Situation:
        return Situation(self.members, self.layout, self.may_seal, self.is_up, self._is_away)

    def _is_dead(self, node: NodeId) -> bool:
        return self.is_silent(node) and not self._is_paused(node)

    def _is_away(self, node: NodeId) -> bool:
        return self.is_silent(node) or (self._is_paused(node) and not self.is_up(node))

    def _is_paused(self, node: NodeId) -> bool:
        return any(member.id == node and member.intent is Intent.PAUSE for member in self.members)


# Commands after which there may be something to do.
_CHANGES: Final = (
    BeginLayout,
    ChangeSettings,
    JoinMember,
    ReleaseLayout,
    RemoveMember,
    ReportHomes,
    SealLayout,
    UpdateMember,
)

Step = SetVoter | HandOver | UpdateMember | LayoutStep | RemoveMember


def next_step(cluster: Cluster) -> Step | None:
    """The next thing a leader should do. None: the cluster is as it should be, or has to wait for a member."""
    voting = voting_step(cluster.electorate())
    if voting is not None:
        return voting
    if must_hand_over(cluster.electorate()):
        return HandOver()
    layout, plan = cluster.layout, cluster.plan
    for member in cluster.members:
        is_voter = member.id in cluster.voters
        if member.state is MemberState.JOINING and (is_voter or cluster.caught_up(member.id)):
            return UpdateMember(member.id, state=MemberState.ACTIVE)
        if member.state is MemberState.LEAVING and not is_voter and not _is_needed(layout, plan, member.id):
            return RemoveMember(member.id)
        is_stopped = member.intent is Intent.LEAVE and cluster.is_silent(member.id)
        if is_stopped and member.state is MemberState.ACTIVE and holds_nothing(cluster.voters, layout, plan, member):
            return UpdateMember(member.id, state=MemberState.LEAVING)  # before it could say so itself
    if layout.target and (raised := _level_of_removed(cluster)) is not None:
        return raised
    return layout_step(cluster.situation())


def _level_of_removed(cluster: Cluster) -> UpdateMember | None:
    """Raise the level of a removed member of 0.1, if all other members are upgraded.

    It is never upgraded, and its row stays until the change ends, which may need commands that 0.1 does not know.
    The higher level keeps further nodes of 0.1 from joining. A command that was proposed before the removal can make
    the member active again. So the leader waits until such proposals have timed out, and repeats the removal in case
    one is in the log and not applied yet.
    """
    old = [member.id for member in cluster.members if member.level < REPLACED_CHANGES]
    if not old or not cluster.long_removed.issuperset(old):
        return None
    return UpdateMember(old[0], state=MemberState.LEAVING, level=REPLACED_CHANGES)


def _activates_first_release(cluster: Cluster, step: Step | None) -> bool:
    old = (member.id for member in cluster.members if member.level < REPLACED_CHANGES)
    return isinstance(step, UpdateMember) and step.state is MemberState.ACTIVE and step.node in old


def holds_nothing(voters: tuple[NodeId, ...], layout: Layout, plan: CodingPlan | None, member: Member) -> bool:
    """True when a member that was to hold nothing has neither a vote nor a copy or shard that others need."""
    return not member.is_staying() and member.id not in voters and not _is_needed(layout, plan, member.id)


def _is_needed(layout: Layout, plan: CodingPlan | None, node: NodeId) -> bool:
    return bool(layout.target) or node in storing_nodes(layout, plan)


def _is_settled(layout: Layout, cluster: Cluster | None) -> bool:
    """True when this node has nothing to do for joining or leaving members. Other members are the leader's task."""
    members = cluster.members if cluster is not None else ()
    return not layout.target and all(member.state is MemberState.ACTIVE for member in members)


class Membership:
    """The growth duties of one node: those of a leader while it leads, and the report of its own homes."""

    def __init__(self, ports: Ports, missing: MissingCopies, notice_seconds: float = 0.0) -> None:
        """`notice_seconds`: how long a node that leaves stays a member after `is_departing` has become true."""
        self._ports: Final = ports
        self._notice_seconds: Final = notice_seconds
        self._leaves_at: float | None = None  # on the clock of trio; None: it stays, or is still needed
        self._missing: Final = missing
        self._silent_since: Final[dict[NodeId, float]] = {}  # on the clock of trio
        self._removed_since: dict[NodeId, float] = {}  # likewise
        self._begun_at: tuple[int, float] = (0, 0.0)  # epoch, and the trio time at which it was first seen here
        self._is_settled = False  # at the last look no member came or went
        self._is_only_member = False  # at the last look
        self._idle_state: object = None  # the last `_state` that needed no step
        self._reporting: tuple[Epoch, trio.CancelScope] | None = None  # None: this node checks no homes at present
        self._is_fetching = False  # it waits for blobs before it reports
        self.was_asked_to_leave = False  # according to the last row that this node had
        tick = limits.membership_tick_seconds
        growth = Duty(
            ports,
            "membership",
            self._grow,
            self._rest_seconds,
            changes=_CHANGES,
            pace_seconds=tick,
            slows_down=True,
            is_aligned=True,
        )
        self._homes: Final = Duty(ports, "homes", self._report, NEVER)
        self._absences: Final = Absences(ports)
        self.duties: Final = (growth, self._homes, self._absences.duty)

    def is_departing(self) -> bool:
        """True when this node is about to give up its membership, so that clients should go to the others."""
        return self._leaves_at is not None

    def _rest_seconds(self) -> float:
        """A tick while members join or leave. A single node has no peers to watch, and a join wakes it."""
        if not self._is_settled or self.is_departing():
            return limits.membership_tick_seconds
        return limits.idle_duty_seconds if self._is_only_member else limits.membership_rest_seconds

    async def _grow(self) -> None:
        """Take the next step that the applied state requires. Both duties share one timer, because a wake-up costs more
        than a step."""
        layout = queries.layout(self._ports.registry.view())
        if layout is not None:
            self._see_to_report(layout)
            await self._see_to_leaving(layout)
            await self._see_to_renouncing()
        late = await self._late_joiners()
        is_leader = self._ports.registry.status().is_leader
        if not is_leader:
            self._silent_since.clear()
            self._removed_since.clear()
        cluster = self._look(late) if is_leader else None
        step = self._next_step(cluster) if cluster is not None else None
        self._is_settled = step is None and layout is not None and _is_settled(layout, cluster)
        self._is_only_member = cluster is not None and len(cluster.members) == len(cluster.voters) == 1
        if cluster is not None and _activates_first_release(cluster, step):
            await self._ports.registry.barrier()  # a former leader must not undo a removal: see _level_of_removed
            cluster = self._look(late)
            step = next_step(cluster) if cluster is not None else None
        if step is not None:
            await self._do(step)

    def _next_step(self, cluster: Cluster) -> Step | None:
        """As `next_step`, which reads all partitions several times, but not again while its answer cannot change."""
        state = self._state(cluster)
        if state is not None and state == self._idle_state:
            return None
        step = next_step(cluster)
        self._idle_state = state if step is None else None
        return step

    def _state(self, cluster: Cluster) -> object:
        """All that the next step depends on. None: it also depends on the time, because a member is away or moves."""
        if not _is_settled(cluster.layout, cluster) or not all(cluster.is_up(each.id) for each in cluster.members):
            return None
        followers = [(cluster.caught_up(each.id), cluster.incarnation(each.id)) for each in cluster.members]
        return self._ports.registry.status().applied_index, followers

    async def _see_to_leaving(self, layout: Layout) -> None:
        """Propose this node's own removal from the cluster, once it was asked to leave and holds nothing that is
        needed. The other nodes then refuse its connections, so load balancers get a notice first."""
        view = self._ports.registry.view()
        own, voters = queries.member(view, self._ports.node), queries.voters(view)
        plan = queries.coding_plan(view)
        if own is None:
            return
        self.was_asked_to_leave = own.intent is Intent.LEAVE
        may_leave = self.was_asked_to_leave and holds_nothing(voters, layout, plan, own)
        if not may_leave:
            self._leaves_at = None
        elif self._leaves_at is None:
            self._leaves_at = trio.current_time() + (0.0 if own.is_witness else self._notice_seconds)
        if own.state is MemberState.ACTIVE and self._leaves_at is not None and trio.current_time() >= self._leaves_at:
            with contextlib.suppress(Rejected, Unavailable, OutcomeUnknown):  # decided again at the next step
                await self._ports.registry.propose(UpdateMember(own.id, state=MemberState.LEAVING))
                log.warning("this node holds nothing that is needed: it leaves the cluster, and then ends by itself")

    async def _see_to_renouncing(self) -> None:
        """Give up this node's vote as one of two voters, once the other one has on disk that they are only two.

        Otherwise it would not know that after a crash, and would wait for ever for the vote that this node gave up.
        """
        if (partner := self._partner_to_yield_to()) is None:
            return
        with contextlib.suppress(Unavailable):  # it is asked again at the next step
            theirs = (await self._ports.peers.status(partner)).raft
            is_pair = set(theirs.voters) == {partner, self._ports.node} and not theirs.has_unflushed_voters
            if is_pair and theirs.is_leader and self._partner_to_yield_to() == partner:
                self._ports.registry.renounce()

    def _partner_to_yield_to(self) -> NodeId | None:
        """The other one of two voters, if it leads and this node is to have no vote."""
        view = self._ports.registry.view()
        own, voters = queries.member(view, self._ports.node), queries.voters(view)
        if own is None or len(voters) != 2 or own.id not in voters:
            return None
        if own.is_staying() and not (own.is_witness and is_spare_witness(own, queries.members(view))):
            return None
        layout, leader = queries.layout(view), self._ports.registry.status().leader
        if layout is None or _is_needed(layout, queries.coding_plan(view), own.id) or leader == own.id:
            return None
        return leader

    async def _late_joiners(self) -> frozenset[NodeId]:
        """Those that have the log and are still applying it, while a witness votes. Such a machine would take the vote
        of the witness before it serves, and no node could be lost until it does."""
        registry = self._ports.registry
        if not registry.status().is_leader:
            return frozenset()
        members, voters = queries.members(registry.view()), queries.voters(registry.view())
        if not any(each.is_witness and each.id in voters for each in members):
            return frozenset()
        joiners = [each.id for each in members if each.state is MemberState.JOINING and each.id not in voters]
        late = set(joiners)
        for node in filter(registry.caught_up, joiners):
            wanted_index = registry.status().commit_index - limits.joiner_lag_entries_max
            with contextlib.suppress(Unavailable):  # it is asked again at the next step
                if (await self._ports.peers.status(node)).raft.applied_index >= wanted_index:
                    late.remove(node)
        return frozenset(late)

    def _look(self, late: frozenset[NodeId]) -> Cluster | None:
        view = self._ports.registry.view()
        layout = queries.layout(view)
        if layout is None:
            return None
        members = queries.members(view)
        self._listen(members)
        self._absences.wake_if_needed(members)
        dead_after = queries.settings(view).dead_after_ms / 1000
        return Cluster(
            members,
            queries.voters(view),
            layout,
            lambda node: node not in late and self._ports.registry.caught_up(node),
            self._may_seal(layout, members),
            leader=self._ports.node,
            incarnation=self._ports.registry.incarnation_of,
            is_up=lambda node: is_within_reach(self._ports, node),
            is_silent=lambda node: self._silence(node) >= dead_after,
            plan=queries.coding_plan(view),
            long_removed=self._long_removed(removed_of(members, queries.voters(view))),
        )

    def _long_removed(self, removed: frozenset[NodeId]) -> frozenset[NodeId]:
        now = trio.current_time()
        self._removed_since = {node: self._removed_since.get(node, now) for node in removed}
        wait_seconds = 2 * limits.propose_deadline_seconds + limits.spin_up_postponed_seconds_max
        return frozenset(node for node, since in self._removed_since.items() if now - since >= wait_seconds)

    def _listen(self, members: tuple[Member, ...]) -> None:
        """Note since when each member has not been reachable from here."""
        for member in members:
            if is_within_reach(self._ports, member.id):
                self._silent_since.pop(member.id, None)
            else:
                self._silent_since.setdefault(member.id, trio.current_time())

    def _silence(self, node: NodeId) -> float:
        """Seconds."""
        since = self._silent_since.get(node)
        return 0.0 if since is None else trio.current_time() - since

    def _may_seal(self, layout: Layout, members: tuple[Member, ...]) -> bool:
        """Seal once the members have applied the beginning of the change, or their time is over: a late one pushes
        again."""
        if self._begun_at[0] != layout.epoch:
            self._begun_at = (layout.epoch, trio.current_time())
        everybody = all(m.id == self._ports.node or self._ports.registry.caught_up(m.id) for m in members)
        return everybody or trio.current_time() - self._begun_at[1] >= limits.seal_wait_seconds

    async def _do(self, step: Step) -> None:
        if isinstance(step, HandOver):
            await self._ports.registry.hand_over()
        elif isinstance(step, SetVoter):
            await self._ports.registry.set_voter(step.node, step.votes)
        else:
            await self._ports.registry.propose(step)

    def _see_to_report(self, layout: Layout) -> None:
        """Check the partitions that this change gives to this node. Stop when the change is replaced."""
        is_stuck = self._is_fetching and self._needs_the_change(layout)
        if self._reporting is not None and (self._reporting[0] != layout.epoch or is_stuck):
            self._reporting[1].cancel()
        if self._must_report(layout):
            self._homes.wake()

    async def _report(self) -> None:
        """Tell the cluster when this node holds everything that a sealed layout gives it."""
        layout = queries.layout(self._ports.registry.view())
        if layout is None or not self._must_report(layout):
            return
        with trio.CancelScope() as scope:
            self._reporting = (layout.epoch, scope)
            try:
                await self._check_homes(layout)
            finally:
                self._reporting, self._is_fetching = None, False

    async def _check_homes(self, layout: Layout) -> None:
        own = [Partition(p) for p, homes in enumerate(layout.target) if self._ports.node in homes]
        checked_at, _ = queries.applied(self._ports.registry.view())
        if not self._needs_the_change(layout):
            self._is_fetching = True
            checked_at = await self._missing.hold_all(own)
            self._is_fetching = False
        report = ReportHomes(layout.epoch, self._ports.node, checked_at)
        with contextlib.suppress(Rejected):  # decided again at the next step
            while True:
                with contextlib.suppress(Unavailable, OutcomeUnknown):
                    await self._ports.registry.propose(report)
                    return
                await trio.sleep(limits.membership_rest_seconds)  # the result stays true: only report it again

    def _needs_the_change(self, layout: Layout) -> bool:
        """True for a full home that only gives partitions away, while no member leaves. It gets room for what it lacks
        only after the change, so it is not waited for. Surplus copies elsewhere stay until it has confirmed its own.

        A drained member counts even if it is no home: it may have been one in a change that this one has replaced.
        """
        if not layout.target or self._ports.blobs.usage().is_writable:
            return False
        members = queries.members(self._ports.registry.view())
        if not all(member.is_staying() or member.state is MemberState.LEAVING for member in members):
            return False
        return not gains(layout).get(self._ports.node) and nodes_of(layout.base) <= nodes_of(layout.target)

    def _must_report(self, layout: Layout) -> bool:
        if not layout.target or layout.seal_index == 0 or self._ports.node in layout.reported:
            return False
        return any(self._ports.node in homes for homes in layout.target)
