"""Questions to many nodes at once."""

import trio

from mys3d.errors import Unavailable
from mys3d.ports.asking import ask_all, is_within_reach, statuses
from tests.grid import make_grid  # noqa: F401 # a fixture


async def test_answers_and_errors_are_kept_when_another_node_is_late(autojump_clock):
    async def ask(seconds):
        await trio.sleep(seconds)
        if seconds == 2:
            raise Unavailable("its disk is full")
        return -seconds

    assert await ask_all([9, 1, 2, 3], ask, seconds=4) == ({1: -1, 3: -3}, {2: "its disk is full"})


async def test_only_other_members_within_reach_report_their_status(make_grid):  # noqa: F811 # the fixture
    grid = await make_grid(3)
    grid.network.cut(grid.ids[0], grid.ids[1])
    assert [is_within_reach(grid[0].ports, node) for node in grid.ids] == [True, False, True]
    assert list(await statuses(grid[0].ports)) == [grid.ids[2]]
