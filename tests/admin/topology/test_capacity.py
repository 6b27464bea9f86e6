"""A node's announced capacity follows its disks, and from four machines on its partitions do too."""

from dataclasses import replace

import trio
from msgspec import structs

from mys3d.admin.topology.capacity import Configured, announce_capacity, capacity_of, layout_for
from mys3d.health.reports import collect_reports
from mys3d.registry import queries
from tests.coding import LENGTH, add_disks, content, put_coded, rotating, set_plan
from tests.reports import directory, disk, machine, reports

SIZE = directory().size_bytes


def test_file_systems_count_once_and_only_while_they_stay():
    first, second, failed = machine(3, out=[3])["disk"].directories
    usage = disk(first, replace(first, path="/d1/more"), replace(second, is_leaving=True), failed)
    assert capacity_of(usage, Configured()) == SIZE
    assert capacity_of(disk(first, second), Configured(weights={"/d2/blobs": 5})) == SIZE + 5
    assert capacity_of(usage, Configured(capacity_bytes=9)) == 9


def test_partitions_stay_unless_all_is_calm_and_the_objects_fit():
    assert layout_for(reports(4), 2, (0, 0)) is not None
    assert layout_for(reports(4), 1, (0, 0)) is None
    assert layout_for(reports(3), 2, (0, 0)) is None
    assert layout_for(reports(4, down=[4]), 2, (0, 0)) is None
    assert layout_for(reports(4), 2, (1, 100)) is None


async def test_a_larger_node_gets_more_partitions(make_grid, autojump_clock):
    node = (await make_grid(4))[1]
    state = await collect_reports(node.ports, node.missing, node.scrub)
    assert await announce_capacity(node.ports, state, 2 * 10**12) == ()
    view = node.ports.registry.view()
    assert queries.member(view, node.ports.node).capacity_bytes == 2 * 10**12
    assert sum(node.ports.node in homes for homes in queries.layout(view).target) > 1000


async def test_coded_blobs_need_the_room_of_their_shards_and_not_of_copies(make_grid, autojump_clock):
    grid = await make_grid(4)
    await set_plan(grid, rotating(add_disks(grid, 1, 1, 1, 1), 12), 1)
    await put_coded(grid, "large", content(1)[1])
    node = grid[1]
    state = await collect_reports(node.ports, node.missing, node.scrub)
    small = tuple(structs.replace(each, capacity_bytes=LENGTH // 2) for each in state.members)
    assert layout_for(replace(state, members=small), LENGTH // 8, (0, 0)) is None
    await announce_capacity(node.ports, replace(state, members=small), LENGTH * 3 // 4)
    assert queries.layout(node.ports.registry.view()).target


async def test_without_a_majority_the_operator_learns_when_the_others_will_know(make_grid, autojump_clock):
    grid = await make_grid(3)
    state = await collect_reports(grid[2].ports, grid[2].missing, grid[2].scrub)
    grid.cluster.isolate(grid.ids[2])
    with trio.fail_after(60):
        (note,) = await announce_capacity(grid[2].ports, state, 5)
    assert "at this node's next start" in str(note)
