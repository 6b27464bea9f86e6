"""Who leaves, for a while or for good: the plan, what is refused, and who may be stopped."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from mys3d.admin import calls
from mys3d.admin.calls import Act, Departure, StopVerdict
from mys3d.admin.topology.members import (
    depart,
    expel_member,
    may_stop,
    remove_member,
)
from mys3d.duties.duty import run_duties
from mys3d.duties.membership.changes import Membership
from mys3d.duties.membership.layouts import nodes_of
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Reason, Rejected
from mys3d.health.troubles import Trouble
from mys3d.model.access import Authority
from mys3d.model.members import Intent
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings, UpdateMember
from tests.grid import put_object
from tests.messages.sentences import sentences

MakeGrid = Callable[..., Awaitable[Any]]


@pytest.fixture
def make_settled(make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: trio.Nursery) -> MakeGrid:
    async def make(count: int) -> Any:
        grid = await make_grid(count, grown=False)
        for node in grid.nodes:
            await nursery.start(run_duties, node.missing.duties)
            await nursery.start(run_duties, Membership(node.ports, node.missing).duties)
        await trio.sleep(60.0)
        await grid[0].ports.registry.propose(ChangeSettings(dead_after_ms=5_000))
        for number in range(10):
            body = f"{number}".encode() * 1000
            await put_object(grid[0].ports, BufferBudget(), pieces(body), frozenset(), finisher(grid, f"{number}"))
        return grid

    return make


async def ask(grid: Any, act: Act, number: int, *, dry_run: bool = False, door: int = 0) -> Departure:
    asked = calls.Depart(act, grid.ids[number], dry_run)
    return await depart(grid[door].ports, grid[door].missing, grid[door].scrub, None, None, asked)  # type: ignore[arg-type] # only replace needs keys


def homes(grid: Any) -> set[int]:
    layout = queries.layout(grid[0].ports.registry.view())
    assert layout is not None and not layout.target
    return {grid.ids.index(node) for node in nodes_of(layout.base)}


def voters(grid: Any) -> set[int]:
    return {grid.ids.index(node) for node in queries.voters(grid[0].ports.registry.view())}


async def test_a_plan_tells_what_moves_and_changes_nothing(make_settled: MakeGrid, autojump_clock: MockClock) -> None:
    grid = await make_settled(4)
    plan = await ask(grid, Act.DRAIN, 3, dry_run=True)
    assert (plan.name, plan.copies_now, plan.copies_after, plan.may_fail, plan.is_begun) == ("n4", 3, 3, 1, False)
    assert 0 < plan.moved_bytes <= 10_000
    await trio.sleep(30.0)
    assert homes(grid) == {0, 1, 2, 3}


async def test_the_plan_to_undo_a_drain_counts_the_returning_node(
    make_settled: MakeGrid, autojump_clock: MockClock
) -> None:
    grid = await make_settled(3)
    await ask(grid, Act.DRAIN, 2)
    assert (await ask(grid, Act.STAY, 2, dry_run=True)).copies_after == 3


async def test_the_plan_to_shrink_names_what_it_lowers(make_settled: MakeGrid, autojump_clock: MockClock) -> None:
    plan = await ask(await make_settled(2), Act.DRAIN, 1, dry_run=True)
    assert "machines that may fail without loss of data: 0 instead of 1" in sentences(plan.lowers)


async def test_a_drained_member_has_neither_homes_nor_a_vote_and_can_be_taken_back(
    make_settled: MakeGrid, autojump_clock: MockClock
) -> None:
    grid = await make_settled(4)
    assert (await ask(grid, Act.DRAIN, 1)).is_begun
    await trio.sleep(60.0)
    assert (homes(grid), voters(grid)) == ({0, 2, 3}, {0, 2, 3})
    assert queries.member(grid[0].ports.registry.view(), grid.ids[1]) is not None
    await ask(grid, Act.STAY, 1)
    await trio.sleep(60.0)
    assert homes(grid) == {0, 1, 2, 3}


@pytest.mark.parametrize("is_stopped", [False, True])
async def test_a_leaving_node_is_removed_in_the_end_even_if_stopped_early(
    make_settled: MakeGrid, autojump_clock: MockClock, is_stopped: bool
) -> None:
    grid = await make_settled(4)
    await ask(grid, Act.LEAVE, 3)
    if is_stopped:
        grid.network.partition(grid.ids[3])
        grid.cluster.isolate(grid.ids[3])
    await trio.sleep(90.0)
    assert homes(grid) == {0, 1, 2}
    assert queries.member(grid[0].ports.registry.view(), grid.ids[3]) is None


@pytest.mark.parametrize("number", [0, 1])
async def test_two_nodes_shrink_to_one(make_settled: MakeGrid, autojump_clock: MockClock, number: int) -> None:
    grid = await make_settled(2)
    await ask(grid, Act.LEAVE, number)
    await trio.sleep(90.0)
    assert (homes(grid), voters(grid)) == ({1 - number}, {1 - number})
    assert len(queries.members(grid[0].ports.registry.view())) == 1


async def test_a_member_in_maintenance_keeps_its_vote_and_its_homes_and_does_not_lead(
    make_settled: MakeGrid, autojump_clock: MockClock
) -> None:
    grid = await make_settled(4)
    assert (await ask(grid, Act.PAUSE, 0)).moved_bytes == 0
    await trio.sleep(2.0)
    assert grid.cluster.leader() != grid.ids[0]
    grid.network.partition(grid.ids[0])
    grid.cluster.isolate(grid.ids[0])
    await trio.sleep(60.0)
    assert grid.ids[0] in queries.voters(grid[1].ports.registry.view())
    assert grid.ids[0] in nodes_of(queries.layout(grid[1].ports.registry.view()).base)


async def test_what_would_cost_copies_is_refused_with_what_to_do(
    make_settled: MakeGrid, autojump_clock: MockClock
) -> None:
    grid = await make_settled(3)
    with pytest.raises(Rejected, match="n3 answers: empty it first with `mys3d drain n3`"):
        await ask(grid, Act.REPLACE, 2)
    grid.network.partition(grid.ids[2])
    for act, number, told in [
        (Act.DRAIN, 2, "n3 does not answer: start it; if it is lost for good, run `mys3d token --replace n3`"),
        (Act.DRAIN, 1, "n3 does not answer, and may be needed"),
        (Act.REPLACE, 2, "2 members would remain"),
    ]:
        with pytest.raises(Rejected, match=told):
            await ask(grid, act, number, dry_run=True)


@pytest.mark.slow
async def test_of_three_nodes_none_may_fail_while_one_is_drained_and_if_one_does_the_drain_can_be_taken_back(
    make_settled: MakeGrid, autojump_clock: MockClock
) -> None:
    grid = await make_settled(3)
    assert (await ask(grid, Act.DRAIN, 2)).may_fail == 0
    grid.network.partition(grid.ids[1])
    grid.cluster.isolate(grid.ids[1])
    await trio.sleep(60.0)
    view = grid[0].ports.registry.view()
    assert (queries.layout(view).target != (), voters(grid)) == (True, {0, 1, 2})
    await ask(grid, Act.STAY, 2)
    await trio.sleep(60.0)
    assert homes(grid) == {0, 1, 2}


async def test_the_last_node_is_not_drained(make_settled: MakeGrid, autojump_clock: MockClock) -> None:
    grid = await make_settled(1)
    with pytest.raises(Rejected, match="only n1 can hold the objects"):
        await ask(grid, Act.LEAVE, 0)


Make = Callable[..., Awaitable[Any]]


async def settled(grid: Any, nursery: trio.Nursery) -> None:
    for node in grid.nodes:
        await nursery.start(run_duties, node.missing.duties)
        await nursery.start(run_duties, Membership(node.ports, node.missing).duties)
    await trio.sleep(60.0)


async def refused(grid: Any, node: str, force: int = 0) -> Rejected:
    with pytest.raises(Rejected) as found:
        await remove_member(grid[0].ports, calls.Remove(node, force))
    return found.value


async def test_an_unknown_node_and_the_answering_one_are_not_removed(make_grid: Make) -> None:
    grid = await make_grid(4)
    assert (await refused(grid, "nobody", 2)).reason is Reason.NO_SUCH_MEMBER
    assert (await refused(grid, grid.ids[0], 2)).reason is Reason.STILL_NEEDED


async def test_a_node_that_answers_stays_unless_the_operator_insists_twice(make_grid: Make) -> None:
    grid = await make_grid(4)
    for force in (0, 1):
        found = await refused(grid, grid.ids[3], force)
        assert "answers" in found.detail
    await remove_member(grid[0].ports, calls.Remove(grid.ids[3], 2))


async def test_a_node_behind_a_broken_link_is_neither_removed_nor_replaced(make_grid: Make) -> None:
    grid = await make_grid(4)
    grid.network.cut(grid.ids[0], grid.ids[3])
    assert "n4 is running" in (await refused(grid, grid.ids[3])).detail
    with pytest.raises(Rejected, match="n4 is running"):
        await ask(grid, Act.REPLACE, 3, dry_run=True)
    await remove_member(grid[0].ports, calls.Remove(grid.ids[3], 2))


async def test_one_of_the_last_three_stays_unless_the_operator_insists_twice(make_grid: Make) -> None:
    grid = await make_grid(3)
    grid.network.partition(grid.ids[2])
    assert "2 members would remain" in (await refused(grid, grid.ids[2])).detail
    await remove_member(grid[0].ports, calls.Remove(grid.ids[2], 2))


async def test_the_refusal_to_remove_one_of_two_machines_speaks_of_two(make_grid: Make) -> None:
    grid = await make_grid(2)
    grid.network.partition(grid.ids[1])
    assert "would remain, and 2 hold the copies" in (await refused(grid, grid.ids[1])).detail


async def test_who_is_removed_knows_no_key_of_the_cluster_any_more(
    make_grid: Make, make_keychain: Any, papers_of: Any
) -> None:
    grid = await make_grid(3)
    keys = [make_keychain(node.ports, number) for number, node in enumerate(grid.nodes)]
    asked, former = calls.Remove(grid.ids[2], 2), keys[2].cluster_key
    told = await expel_member(grid[0].ports, keys[0], lambda: Authority(b"new", b"key"), asked)
    assert str(told.keys).startswith("not rotated yet: the certificate of n1, n2 is not known yet")
    for number, node in enumerate(grid.nodes):
        await node.ports.registry.propose(UpdateMember(node.ports.node, certificate=papers_of(number).certificate))
    told = await expel_member(grid[0].ports, keys[0], lambda: Authority(b"new", b"key"), asked)
    assert str(told.keys) == "rotated"
    assert keys[0].cluster_key == keys[1].cluster_key != former == keys[2].cluster_key


async def test_a_lost_node_loses_its_vote_its_partitions_and_its_row(
    make_grid: Make, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(4, grown=False)
    await settled(grid, nursery)
    lost = grid.ids[2]
    grid.network.partition(lost)
    grid.cluster.isolate(lost)
    await remove_member(grid[0].ports, calls.Remove(queries.member(grid[0].ports.registry.view(), lost).name))
    await trio.sleep(60.0)
    view = grid[0].ports.registry.view()
    layout = queries.layout(view)
    assert queries.member(view, lost) is None
    assert set(queries.voters(view)) == {grid.ids[0], grid.ids[1], grid.ids[3]}
    assert layout is not None
    assert {node for homes in layout.base for node in homes} == set(queries.voters(view))


async def test_a_leaving_node_answers_that_the_keys_are_not_rotated_yet(
    make_grid: Make, make_keychain: Any, papers_of: Any
) -> None:
    grid = await make_grid(4)
    keys = make_keychain(grid[0].ports)
    await remove_member(grid[1].ports, calls.Remove(grid.ids[0], 2))
    told = await expel_member(grid[0].ports, keys, lambda: Authority(b"new", b"key"), calls.Remove(grid.ids[3], 2))
    assert "this node is leaving" in str(told.keys)


MakeGrid = Callable[..., Awaitable[Any]]


async def asked(grid: Any, node: str | None = None) -> StopVerdict:
    first = grid[0]
    return await may_stop(first.ports, first.missing, first.scrub, calls.MayStop(node))


async def voting(make_grid: MakeGrid, count: int) -> Any:
    grid = await make_grid(count)
    for node in grid.ids[1:]:
        await grid[0].ports.registry.set_voter(node, votes=True)
    for node in grid.nodes:
        node.missing.reconciling = False
    return grid


@pytest.mark.parametrize(("count", "stops"), [(2, True), (3, False)])
async def test_the_plan_of_a_maintenance_says_when_requests_will_fail(make_grid, count, stops):
    first = (await voting(make_grid, count))[0]
    plan = await depart(
        first.ports, first.missing, first.scrub, None, None, calls.Depart(Act.PAUSE, "n2", dry_run=True)
    )
    assert plan.stops_requests is stops


async def test_a_node_may_not_stop_while_the_others_check_their_copies(make_grid: MakeGrid) -> None:
    grid = await voting(make_grid, 3)
    for node in grid.nodes[1:]:
        node.missing.request_rescan()
    assert (await asked(grid)).reasons == (Trouble.OTHERS_LACK,)


async def test_one_of_three_may_stop_and_then_no_other(make_grid: MakeGrid) -> None:
    grid = await voting(make_grid, 3)
    found = await asked(grid)
    assert (found.name, found.is_safe, found.reasons) == ("n1", True, ())
    grid.network.partition(grid.ids[2])
    found = await asked(grid, "n2")
    assert not found.is_safe
    assert [str(reason).partition(":")[0] for reason in found.reasons] == [
        "the other voters that answer are no majority",
        "too few other nodes could take copies",
    ]
    assert (await asked(grid, "n3")).is_safe  # it is away already, and all goes on


async def test_the_only_node_and_one_that_fills_others_may_not_stop(make_grid: MakeGrid) -> None:
    alone = await make_grid(1)
    assert Trouble.ONLY_COPY in (await asked(alone)).reasons


async def test_an_unknown_node_has_no_verdict(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    with pytest.raises(Rejected) as refused:
        await asked(grid, "n7")
    assert refused.value.reason is Reason.NO_SUCH_MEMBER


async def test_a_node_that_lacks_copies_may_need_the_one_that_is_to_stop(make_grid: MakeGrid) -> None:
    grid = await voting(make_grid, 3)
    await grid[0].ports.registry.propose(UpdateMember(grid.ids[2], intent=Intent.PAUSE))
    grid[1].missing._known.add(b"d" * 32)
    assert (await asked(grid, "n3")).reasons == (Trouble.OTHERS_LACK,)
    assert (await asked(grid, "n2")).is_safe
