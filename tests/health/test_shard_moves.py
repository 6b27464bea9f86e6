"""The whole of a move stays the same while its partitions are reported."""

from mys3d.health.shard_moves import Move, move_of
from mys3d.model.shards import CodedTotals
from mys3d.registry.coding_plans import bits_of
from mys3d.registry.commands import ReportShards
from tests.coding import place, rotating, set_plan
from tests.duties.coded_grid import coded_grid, plan_of


async def test_reported_partitions_count_as_done_even_if_their_node_does_not_answer(make_grid):
    grid, _ = await coded_grid(make_grid, 4, blobs_count=1, shards_count=16)
    plan = await set_plan(grid, rotating([place(0, disk) for disk in (0, 1, 2, 4)], 16), 1)
    node, coded = grid.ids[0], CodedTotals(1024, 8000)
    assert move_of(plan, coded, {}) == Move({node: 4000}, 4000, 4000)
    await grid[0].ports.registry.propose(ReportShards(plan.number, node, bits_of(range(768))))
    assert move_of(plan_of(grid), coded, {}) == Move({node: 1000}, 1000, 4000)
    await grid[0].ports.registry.propose(ReportShards(plan.number, node, bits_of(range(1024))))
    assert move_of(plan_of(grid), coded, {}) == Move({})


def test_some_shards_are_missing_until_the_move_has_ended():
    assert [Move({"n1": left}, 1000).still_missing(80) for left in (2000, 500, 0)] == [80, 40, 1]
    assert (Move({}).still_missing(80), Move({"n1": 0}, 1000).still_missing(0)) == (80, 0)
