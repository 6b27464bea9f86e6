"""The order in which a reader asks for copies."""

from collections.abc import Awaitable, Callable
from typing import Any

from mys3d import limits
from mys3d.engine.scheme import present_layout
from mys3d.model.names import Partition
from tests.grid import holders

MakeGrid = Callable[[int], Awaitable[Any]]


async def test_holders_are_the_other_homes_first_and_then_all_others(make_grid: MakeGrid) -> None:
    grid = await make_grid(5)
    for partition in map(Partition, range(0, limits.partitions_count, 37)):
        homes = present_layout(grid[0].ports).homes(partition)
        order = holders(grid[0].ports, partition)
        assert sorted([*order, grid.ids[0]]) == sorted(grid.ids)
        mine = [node for node in homes if node != grid.ids[0]]
        assert list(order[: len(mine)]) == mine


async def test_a_node_known_to_be_unreachable_is_tried_last(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    first = holders(grid[0].ports, Partition(5))[0]
    grid.network.cut(grid.ids[0], first)
    assert holders(grid[0].ports, Partition(5))[-1] == first
