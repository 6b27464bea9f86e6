"""What a leader does next, decided from applied state alone."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
import trio
from trio.testing import MockClock

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.membership import changes
from mys3d.duties.membership.changes import Cluster, Membership, holds_nothing, next_step
from mys3d.duties.membership.layouts import begin, nodes_of
from mys3d.duties.membership.voting import SetVoter, voters_wanted
from mys3d.engine.budget import BufferBudget
from mys3d.errors import OutcomeUnknown, Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of, partition_of
from mys3d.model.members import Addresses, Intent, Layout, Member, MemberState
from mys3d.model.names import Epoch, LogIndex, NodeId, Partition
from mys3d.model.shards import CodingPlan, Goal, ShardPlace
from mys3d.registry import queries
from mys3d.registry.commands import BeginLayout, ChangeSettings, ReleaseLayout, RemoveMember, SealLayout, UpdateMember
from mys3d.registry.levels import LEVEL, level_of
from tests.coding import directory_id, rotating
from tests.grid import add_node, join, put_object

ONE, TWO, THREE = (NodeId(digit * 32) for digit in "123")


def member(node: NodeId, state: MemberState = MemberState.ACTIVE) -> Member:
    return Member(1, node, node[:2], b"i" * 16, Addresses("s:1", "a:1", "p:1"), "", 10**12, state, LogIndex(1))


def layout_over(*nodes: NodeId) -> Layout:
    return Layout(1, Epoch(1), Epoch(0), LogIndex(0), base=(nodes,) * 1024)


def cluster(*members: Member, voters: tuple[NodeId, ...], layout: Layout, caught_up: bool = True) -> Cluster:
    answer: Callable[[NodeId], bool] = lambda _: caught_up  # noqa: E731 # a constant answer
    return Cluster(members, voters, layout, answer, may_seal=True)


SETTLED = cluster(member(ONE), voters=(ONE,), layout=layout_over(ONE))
JOINED = replace(SETTLED, members=(member(ONE), member(TWO, MemberState.JOINING)))


def test_a_settled_cluster_has_nothing_to_do() -> None:
    assert next_step(SETTLED) is None


def test_a_joiner_that_lags_is_waited_for() -> None:
    assert next_step(replace(JOINED, caught_up=lambda _: False)) is None


def test_a_caught_up_joiner_becomes_a_voter_first_and_then_active() -> None:
    assert next_step(JOINED) == SetVoter(TWO)
    assert next_step(replace(JOINED, voters=(ONE, TWO))) == UpdateMember(TWO, state=MemberState.ACTIVE)


def test_a_fourth_member_stays_a_learner_and_becomes_active() -> None:
    four = NodeId("4" * 32)
    voters = (ONE, TWO, THREE)
    active = tuple(member(node) for node in voters)
    grown = cluster(*active, member(four, MemberState.JOINING), voters=voters, layout=layout_over(*voters))
    assert next_step(grown) == UpdateMember(four, state=MemberState.ACTIVE)


def test_an_active_member_without_homes_begins_a_layout_of_the_next_epoch() -> None:
    grown = cluster(member(ONE), member(TWO), voters=(ONE, TWO), layout=layout_over(ONE))
    duty = next_step(grown)
    assert isinstance(duty, BeginLayout)
    assert (duty.epoch, set(duty.nodes)) == (2, {ONE, TWO})
    assert all(sorted(homes) == [0, 1] for homes in duty.target)


def test_a_packed_layout_fits_a_command() -> None:
    nodes = [NodeId(f"{number:032x}") for number in range(20)]
    command = begin(layout_over(nodes[0]), tuple(member(node) for node in nodes))
    assert command is not None
    assert len(msgspec.msgpack.encode(command)) < 16 * 1024


def test_a_layout_is_sealed_once_it_may_be_and_released_once_every_home_reported() -> None:
    moving = msgspec.structs.replace(layout_over(ONE), epoch=Epoch(2), target=((ONE, TWO),) * 1024)
    grown = cluster(member(ONE), member(TWO), voters=(ONE, TWO), layout=moving)
    assert next_step(replace(grown, may_seal=False)) is None
    assert next_step(grown) == SealLayout(Epoch(2))
    sealed = msgspec.structs.replace(moving, sealed=Epoch(1), seal_index=LogIndex(9), reported=(TWO,))
    assert next_step(replace(grown, layout=sealed)) is None
    reported = msgspec.structs.replace(sealed, reported=(TWO, ONE))
    assert next_step(replace(grown, layout=reported)) == ReleaseLayout(Epoch(2))


def test_a_member_that_leaves_is_not_counted_for_voters() -> None:
    homes = layout_over(ONE, TWO)
    leaving = cluster(member(ONE), member(TWO, MemberState.LEAVING), voters=(ONE,), layout=homes)
    assert isinstance(next_step(leaving), BeginLayout)


def test_a_leaving_member_is_removed_once_it_is_not_a_home() -> None:
    leaving = cluster(member(ONE), member(TWO, MemberState.LEAVING), voters=(ONE,), layout=layout_over(ONE))
    assert next_step(leaving) == RemoveMember(TWO)


@pytest.mark.parametrize("homes", [(ONE, TWO, THREE), (ONE, TWO)], ids=["with it", "without it"])
def test_a_removed_member_of_the_first_release_does_not_hold_up_a_change(homes: tuple[NodeId, ...]) -> None:
    def with_levels(*levels: int) -> Cluster:
        rows = (member(ONE), member(TWO), member(THREE, MemberState.LEAVING))
        members = (msgspec.structs.replace(row, level=level) for row, level in zip(rows, levels, strict=True))
        moving = Layout(1, Epoch(2), Epoch(1), LogIndex(9), ((ONE, THREE),) * 1024, (homes,) * 1024)
        return replace(cluster(*members, voters=(ONE, TWO), layout=moving), long_removed=frozenset({THREE}))

    step = next_step(with_levels(4, 4, 1))
    assert step == UpdateMember(THREE, state=MemberState.LEAVING, level=2)
    assert level_of(step) <= 1
    assert isinstance(next_step(with_levels(4, 4, 2)), BeginLayout) == (THREE in homes)
    assert not isinstance(next_step(with_levels(4, 1, 1)), UpdateMember)
    assert not isinstance(next_step(replace(with_levels(4, 4, 1), long_removed=frozenset())), UpdateMember)


def test_a_member_is_needed_until_the_last_of_its_shards_has_moved() -> None:
    old, new = (rotating([ShardPlace(node, directory_id(0), "a", 1)], 8) for node in (TWO, ONE))
    leaving = member(TWO, MemberState.LEAVING)
    moving = CodingPlan(2, 1, Goal.SHARDS, (old[0], *new[1:]), new, {ONE: frozenset({Partition(0)})})
    waiting = replace(SETTLED, members=(member(ONE), leaving), plan=moving)
    assert next_step(waiting) is None
    assert not holds_nothing(waiting.voters, waiting.layout, moving, leaving)
    assert next_step(replace(waiting, plan=CodingPlan(2, 1, Goal.SHARDS, new, new, {}))) == RemoveMember(TWO)


def test_the_nodes_of_a_layout_are_those_of_all_partitions() -> None:
    assert nodes_of(((ONE,), (TWO, THREE))) == {ONE, TWO, THREE}


async def start_all(grid: Any, nursery: trio.Nursery) -> None:
    for node in grid.nodes:
        await nursery.start(run_duties, node.missing.duties)
        await nursery.start(run_duties, Membership(node.ports, node.missing).duties)


def homes_count(grid: Any) -> int:
    layout = queries.layout(grid[0].ports.registry.view())
    assert layout is not None
    return 0 if layout.target else len(layout.base[0])


@pytest.mark.parametrize("count", [2, 3, 4])
async def test_nodes_that_joined_become_voters_and_homes_and_existing_blobs_get_their_copies(
    make_grid: Callable[..., Awaitable[Any]], pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock,
    count: int,
) -> None:  # fmt: skip
    grid = await make_grid(count, grown=False)
    blobs = []
    for number in range(20):
        body = f"object {number}".encode()
        await put_object(grid[0].ports, BufferBudget(), pieces(body), frozenset(), finisher(grid, f"key-{number}"))
        blobs.append(BlobRef(digest_of(body), len(body)))
    assert all(grid.holders(blob) == {0} for blob in blobs)
    await start_all(grid, nursery)
    await trio.sleep(60.0)
    view = grid[0].ports.registry.view()
    assert len(queries.voters(view)) == voters_wanted(count)
    assert {member.state for member in queries.members(view)} == {MemberState.ACTIVE}
    assert homes_count(grid) == min(3, count)
    layout = queries.layout(view)
    assert layout is not None
    for blob in blobs:
        homes = {grid.ids.index(node) for node in layout.homes(partition_of(blob.digest))}
        assert homes <= grid.holders(blob)


async def test_a_home_that_cannot_get_a_blob_keeps_the_old_layout_in_force(
    make_grid: Callable[..., Awaitable[Any]], pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2, grown=False)
    await put_object(grid[0].ports, BufferBudget(), pieces(b"bytes"), frozenset(), finisher(grid))
    grid[1].blobs.refusal = "the disk is full"
    await start_all(grid, nursery)
    await trio.sleep(60.0)
    assert homes_count(grid) == 0  # the transition is still running
    grid[1].blobs.refusal = None
    await trio.sleep(120.0)
    assert homes_count(grid) == 2


@pytest.mark.parametrize("is_undone", [False, True])
async def test_a_node_that_leaves_gives_notice_while_it_is_still_a_member(
    make_grid: Any, nursery: Any, autojump_clock: MockClock, is_undone: bool
) -> None:
    grid = await make_grid(4)
    memberships = [Membership(node.ports, node.missing, notice_seconds=15.0) for node in grid.nodes]
    for node, membership in zip(grid.nodes, memberships, strict=True):
        await nursery.start(run_duties, (*node.missing.duties, *membership.duties))
    registry = grid[0].ports.registry
    await registry.propose(UpdateMember(grid.ids[3], intent=Intent.LEAVE))
    for _ in range(1200):
        await trio.sleep(0.5)
        if memberships[3].is_departing():
            break
    await trio.sleep(14.0)
    assert queries.member(registry.view(), grid.ids[3]).state is MemberState.ACTIVE
    if is_undone:
        await registry.propose(UpdateMember(grid.ids[3], intent=Intent.STAY))
    await trio.sleep(5.0)
    assert (queries.member(registry.view(), grid.ids[3]) is not None) == is_undone
    assert [each.is_departing() for each in memberships] == [False, False, False, not is_undone]


@pytest.mark.parametrize("scenario", ["unflushed", "three voters", "not leader", "unreachable", "leave cancelled"])
async def test_one_of_two_voters_keeps_its_journal_until_the_other_can_lead_without_it_after_a_crash(
    make_grid: Any, nursery: Any, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch, scenario: str
) -> None:
    grid = await make_grid(2, grown=False)
    await start_all(grid, nursery)
    await trio.sleep(60.0)
    registry, leaver, asked = grid[0].ports.registry, grid.ids[1], []
    status_of = grid[1].ports.peers.status

    async def patched_status(node: NodeId) -> Any:
        asked.append(node)
        found = await status_of(node)
        if scenario == "unreachable":
            raise Unavailable("it has crashed")
        if scenario == "leave cancelled":
            await registry.propose(UpdateMember(leaver, intent=Intent.STAY))
        fields = {
            "unflushed": {"has_unflushed_voters": True},
            "three voters": {"voters": (*grid.ids, THREE)},
            "not leader": {"is_leader": False},
        }
        return replace(found, raft=replace(found.raft, **fields.get(scenario, {})))

    with monkeypatch.context() as patch:
        patch.setattr(grid[1].ports.peers, "status", patched_status)
        await registry.propose(UpdateMember(leaver, intent=Intent.LEAVE))
        await trio.sleep(120.0)
        assert leaver not in grid.cluster.incarnations
        assert set(asked) == {grid.ids[0]}
    await registry.propose(UpdateMember(leaver, intent=Intent.LEAVE))
    await trio.sleep(120.0)
    assert queries.voters(registry.view()) == (grid.ids[0],)


async def test_a_duty_that_fails_is_tried_again(
    make_grid: Callable[..., Awaitable[Any]], nursery: Any, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    grid = await make_grid(2, grown=False)
    propose, failures = grid[0].ports.registry.propose, [Unavailable("no majority"), OutcomeUnknown(b"o" * 16)]

    async def moody(command: Any) -> Any:
        if failures:
            raise failures.pop()
        return await propose(command)

    monkeypatch.setattr(grid[0].ports.registry, "propose", moody)
    await start_all(grid, nursery)
    await trio.sleep(60.0)
    assert (failures, homes_count(grid)) == ([], 2)


async def test_a_seal_waits_for_members_that_lag_but_not_for_ever(
    make_grid: Callable[..., Awaitable[Any]], nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    await grid[0].ports.registry.propose(UpdateMember(grid.ids[2], state=MemberState.LEAVING))
    grid.cluster.pause(grid.ids[2])
    await start_all(grid, nursery)
    await trio.sleep(1.0)
    assert homes_count(grid) == 0
    await trio.sleep(30.0)
    assert homes_count(grid) == 2


def pretend_first_release(monkeypatch: Any, node: NodeId) -> None:
    """The level in a row cannot fall, so only the leader's decisions and the rule for removals see this one."""

    def members(view: Any) -> tuple[Member, ...]:
        return tuple(msgspec.structs.replace(row, level=1) if row.id == node else row for row in queries.members(view))

    monkeypatch.setattr(changes, "queries", SimpleNamespace(**{**vars(queries), "members": members}))
    monkeypatch.setattr("mys3d.registry.members.FINAL_REMOVALS", LEVEL + 1)


@pytest.mark.parametrize("case", ["removed", "active again", "still a voter"])
async def test_the_level_of_a_removed_member_is_raised_once_no_proposal_can_undo_the_removal(
    make_grid: Callable[..., Awaitable[Any]], nursery: Any, autojump_clock: MockClock, monkeypatch: Any, case: str
) -> None:
    grid = await make_grid(4)
    registry, old = grid[0].ports.registry, grid.ids[3]
    await registry.set_voter(old, case == "still a voter")
    await registry.propose(UpdateMember(old, state=MemberState.LEAVING))
    propose, raised = registry.propose, set[NodeId]()

    async def note(command: Any) -> Any:
        if isinstance(command, UpdateMember) and command.level is not None:
            raised.add(command.node)
        return await propose(command)

    monkeypatch.setattr(registry, "propose", note)
    monkeypatch.setattr(changes, "voting_step", lambda _: None)
    pretend_first_release(monkeypatch, old)
    await nursery.start(run_duties, Membership(grid[0].ports, grid[0].missing).duties)  # the others never report
    await trio.sleep(limits.propose_deadline_seconds + limits.spin_up_postponed_seconds_max)
    assert not raised
    if case == "active again":
        await propose(UpdateMember(old, state=MemberState.ACTIVE))
    await trio.sleep(2 * limits.propose_deadline_seconds)
    assert raised == ({old} if case == "removed" else set())


@pytest.mark.parametrize("is_removed", [False, True])
async def test_a_leader_that_lags_does_not_activate_a_removed_member_of_the_first_release(
    make_grid: Callable[..., Awaitable[Any]], nursery: Any, autojump_clock: MockClock, monkeypatch: Any,
    is_removed: bool,
) -> None:  # fmt: skip
    grid = await make_grid(4)
    registry, old = grid[0].ports.registry, grid.ids[3]
    await registry.propose(UpdateMember(old, state=MemberState.JOINING))
    barrier = registry.barrier

    async def learn_of_the_removal() -> LogIndex:
        await registry.propose(UpdateMember(old, state=MemberState.LEAVING))
        return await barrier()

    if is_removed:
        monkeypatch.setattr(registry, "barrier", learn_of_the_removal)
    pretend_first_release(monkeypatch, old)
    await nursery.start(run_duties, Membership(grid[0].ports, grid[0].missing).duties)
    await trio.sleep(1.0)
    row = queries.member(registry.view(), old)
    assert row is not None
    assert row.state is (MemberState.LEAVING if is_removed else MemberState.ACTIVE)


async def test_a_voter_that_stays_silent_is_replaced_after_the_configured_time(
    make_grid: Callable[..., Awaitable[Any]], nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(4, grown=False)
    await start_all(grid, nursery)
    await trio.sleep(60.0)
    registry, lost = grid[0].ports.registry, grid.ids[2]
    await registry.propose(ChangeSettings(dead_after_ms=5_000))
    grid.network.partition(lost)
    grid.cluster.isolate(lost)
    await trio.sleep(4.0)
    assert lost in queries.voters(registry.view())
    await trio.sleep(4.0)
    assert set(queries.voters(registry.view())) == {grid.ids[0], grid.ids[1], grid.ids[3]}
    grid.network.heal_all()
    grid.cluster.heal(lost)
    await trio.sleep(10.0)
    assert lost not in queries.voters(registry.view())
    assert len(queries.voters(registry.view())) == 3


async def test_a_voter_in_another_incarnation_becomes_a_learner_and_a_voter_again(
    make_grid: Callable[..., Awaitable[Any]], nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3, grown=False)
    await start_all(grid, nursery)
    await trio.sleep(60.0)
    registry, node = grid[0].ports.registry, grid.ids[1]
    grid.cluster.incarnations[node] = b"n" * 16
    before = len(grid.cluster.log)
    await trio.sleep(10.0)
    votes = [entry.votes for entry in grid.cluster.log[before:] if entry.node == node]
    assert votes == [False, True]
    assert queries.incarnations(registry.view())[node] == b"n" * 16


async def test_a_settled_cluster_is_checked_once_a_second_and_at_once_when_a_member_leaves(
    make_grid: Callable[..., Awaitable[Any]], nursery: trio.Nursery, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    grid = await make_grid(4, grown=False)
    await start_all(grid, nursery)
    await trio.sleep(60.0)
    registry, times = grid[0].ports.registry, set[float]()
    incarnation_of = registry.incarnation_of  # read by each step of a leader, for each voter
    monkeypatch.setattr(registry, "incarnation_of", lambda node: times.add(trio.current_time()) or incarnation_of(node))
    await trio.sleep(10.2)
    assert 9 <= len(times) <= 11
    began = trio.current_time()
    await registry.propose(UpdateMember(grid.ids[3], state=MemberState.LEAVING))
    await trio.sleep(2.5 * limits.membership_tick_seconds)
    after = sorted(time - began for time in times if time >= began)
    assert [round(time / limits.membership_tick_seconds) for time in after] == [0, 1, 2]
    await trio.sleep(60.0)
    assert grid.ids[3] not in {member.id for member in queries.members(registry.view())}


async def test_the_next_step_is_not_computed_again_until_the_cluster_changes(
    make_grid: Callable[..., Awaitable[Any]], nursery: trio.Nursery, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    grid = await make_grid(3, grown=False)
    await start_all(grid, nursery)
    await trio.sleep(60.0)
    asked = list[Cluster]()
    monkeypatch.setattr(changes, "next_step", asked.append)
    await trio.sleep(60.0)
    assert asked == []
    await grid[0].ports.registry.propose(ChangeSettings(dead_after_ms=60_000))
    await trio.sleep(60.0)
    assert len(asked) == 1
    grid.network.partition(grid.ids[2])
    await trio.sleep(3.1 * limits.membership_rest_seconds)
    assert len(asked) >= 4  # how long it has been silent counts from now on


async def test_a_single_node_sleeps_until_another_joins(
    make_grid: Callable[..., Awaitable[Any]], nursery: trio.Nursery, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    grid = await make_grid(1)
    await start_all(grid, nursery)
    await trio.sleep(1.5 * limits.idle_duty_seconds)
    registry, times = grid[0].ports.registry, set[float]()
    incarnation_of = registry.incarnation_of
    monkeypatch.setattr(registry, "incarnation_of", lambda node: times.add(trio.current_time()) or incarnation_of(node))
    await trio.sleep(limits.idle_duty_seconds / 4)
    assert not times
    add_node(grid, 1)
    await join(grid, 1, is_active=False)
    await trio.sleep(2.5 * limits.membership_tick_seconds)
    assert times
