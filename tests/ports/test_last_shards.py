"""A dead node is not removed while some blobs have fewer than eight shards without it."""

import pytest
from msgspec import structs

from mys3d.admin import calls
from mys3d.admin.topology.members import depart, remove_member
from mys3d.auth.admission import refuse_loss_of_shards
from mys3d.errors import Rejected
from mys3d.ports.last_shards import needed_share
from mys3d.registry import codec, keys, queries
from mys3d.registry.coding_plans import bits_of
from tests.coding import add_disks, content, put_coded, rotating, set_plan
from tests.grid import finisher, make_grid, make_keychain, paper, papers_of, pieces
from tests.reports import coded

__all__ = ["finisher", "make_grid", "make_keychain", "paper", "papers_of", "pieces"]


def share(state, node):
    answers = [(each.disk, each.coding) for each in state.answers.values()]
    return needed_share(state.plan, answers, lambda place: place.node == node)


def test_only_shards_that_can_be_read_now_count():
    assert share(coded(3, 1, 12, 1, down=[3]), "n3") == 0
    assert share(coded(3, 1, 12, 1, down=[3], out=["n2d1"]), "n3") == 1
    assert share(coded(3, 1, 12, 1, down=[2, 3]), "n4") == 0
    lacking = {"n2": {"lacking": {"n2d1": bits_of(range(256))}}}
    assert share(coded(3, 1, 12, 1, down=[3], coding=lacking), "n3") == 0.25


async def test_its_removal_and_its_replacement_are_refused_unless_the_operator_insists(make_grid, autojump_clock):
    grid = await make_grid(4)
    places = add_disks(grid, 1, 1, 1, 1)
    await set_plan(grid, rotating(places, 12), 1)
    await put_coded(grid, "a", content(1)[1])
    ports, dead = grid[0].ports, queries.member(grid[0].ports.registry.view(), grid.ids[3])
    grid.network.partition(dead.id)
    await refuse_loss_of_shards(ports, dead)
    ports.coding.lacking = {places[0].directory: bits_of([5])}
    with pytest.raises(Rejected, match="without n4, up to 1 % of the erasure-coded data"):
        await refuse_loss_of_shards(ports, dead)
    with pytest.raises(Rejected, match="mys3d remove n4 --force --force"):
        await remove_member(ports, calls.Remove("n4"))
    await remove_member(ports, calls.Remove("n4", 2))


async def one_of_three_dead(make_grid):
    grid = await make_grid(3)
    places = add_disks(grid, 1, 1, 1)
    await set_plan(grid, rotating(places, 12), 1)
    await put_coded(grid, "a", content(1)[1])
    grid.network.partition(grid.ids[2])
    return grid, places


async def plan_replacement(node):
    return await depart(node.ports, node.missing, node.scrub, None, None, calls.Depart(calls.Act.REPLACE, "n3", True))


async def test_no_refusal_suggests_force_without_naming_the_loss(make_grid, autojump_clock):
    grid, places = await one_of_three_dead(make_grid)
    grid[0].ports.coding.lacking = {places[0].directory: bits_of([5])}
    with pytest.raises(Rejected, match="fewer than eight shards"):
        await remove_member(grid[0].ports, calls.Remove("n3"))
    with pytest.raises(Rejected, match="fewer than eight shards"):
        await plan_replacement(grid[0])


@pytest.mark.slow
async def test_a_former_member_that_is_not_needed_is_given_up_without_force(make_grid):
    grid, _ = await one_of_three_dead(make_grid)
    with pytest.raises(Rejected, match="2 members would remain"):
        await plan_replacement(grid[0])
    row = structs.replace(queries.member(grid[0].ports.registry.view(), grid.ids[2]), is_former=True)
    for node in grid.nodes:
        node.ports.registry.rows.commit([(keys.member(row.id), codec.encode(row))])
    assert (await plan_replacement(grid[0])).name == "n3"
