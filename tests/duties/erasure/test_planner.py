"""The leader follows the disks with its plans, and otherwise rests."""

from dataclasses import replace

import pytest
import trio

from mys3d import limits
from mys3d.config.cluster_settings import DiskTiering, ErasureCoding
from mys3d.duties.duty import run_duties
from mys3d.duties.erasure.planner import ShardPlanning, avoided_places, places_of_node
from mys3d.model.members import Intent, MemberState
from mys3d.model.shards import CodingPlan, Goal, places_of
from mys3d.placement.shards import gains_of
from mys3d.ports import DirectoryUsage, DiskUsage
from mys3d.registry import members, queries
from mys3d.registry.coding_plans import bits_of
from mys3d.registry.commands import ChangeSettings, ReportShards, UpdateMember
from tests.coding import add_disks, content, directory_id, place, put_coded, rotating
from tests.grid import Grid, add_node, join, node_id

pytestmark = pytest.mark.usefixtures("no_threads")
slow = pytest.mark.slow
LOOK = limits.planning_seconds + 1
DEAD = 60 + 2 * LOOK


@pytest.fixture
def coding(make_grid, nursery):
    async def make(*disks: int, survive: int = 2, is_filled: bool = True) -> Grid:
        grid = await make_grid(len(disks))
        add_disks(grid, *disks)
        await nursery.start(run_duties, [ShardPlanning(grid[0].ports).duty])
        await propose(grid, ChangeSettings(survive=survive, erasure_coding=ErasureCoding.ON, dead_after_ms=60_000))
        if is_filled:
            await put_coded(grid, "a", content(1)[1])
        return grid

    return make


async def propose(grid: Grid, command) -> None:
    await grid[0].ports.registry.propose(command)
    await trio.sleep(0.1)


def plan_of(grid: Grid) -> CodingPlan | None:
    return queries.coding_plan(grid[0].ports.registry.view())


def directories(grid: Grid) -> set[str]:
    return {place.directory for place in places_of(plan_of(grid).target)}


async def finish_move(grid: Grid) -> None:
    plan = plan_of(grid)
    for node, partitions in plan.awaited.items():
        await propose(grid, ReportShards(plan.number, node, bits_of(partitions)))


async def is_quiet(grid: Grid, seconds: float) -> bool:
    before = queries.applied(grid[0].ports.registry.view())
    await trio.sleep(seconds)
    return queries.applied(grid[0].ports.registry.view()) == before


async def test_the_first_plan_comes_at_once_and_goes_when_coding_is_switched_off(coding, autojump_clock):
    grid = await coding(4, is_filled=False)
    assert (plan_of(grid).goal, len(plan_of(grid).target[0])) == (Goal.SHARDS, 16)
    assert await is_quiet(grid, 100)
    await propose(grid, ChangeSettings(erasure_coding=ErasureCoding.OFF))
    assert plan_of(grid) is None


async def test_without_coding_the_duty_sleeps(make_grid, nursery, monkeypatch, autojump_clock):
    grid = await make_grid(1)
    monkeypatch.setattr(grid[0].blobs, "usage", None)
    await nursery.start(run_duties, [ShardPlanning(grid[0].ports).duty])
    assert await is_quiet(grid, 100)


async def test_old_software_is_named_as_the_obstacle(coding, monkeypatch, autojump_clock):
    monkeypatch.setattr(members, "ERASURE_CODING", 99)
    grid = await coding(4, is_filled=False)
    assert plan_of(grid) is None
    assert "upgrade n1" in grid[0].ports.coding.planning_obstacle


async def test_there_is_no_plan_while_a_member_reports_directories_without_ids(coding, monkeypatch, autojump_clock):
    grid = await coding(1, 1, 1, 1, survive=0, is_filled=False)
    usage = grid[3].blobs.usage()
    nameless = replace(usage, directories=tuple(replace(each, id="") for each in usage.directories))
    monkeypatch.setattr(grid[3].blobs, "usage", lambda: nameless)
    await propose(grid, ChangeSettings(survive=1))
    assert plan_of(grid) is None
    assert "upgrade n4" in grid[0].ports.coding.planning_obstacle


def test_directories_share_their_file_system_and_a_configured_capacity():
    def directory(number: int, device: int, **more) -> DirectoryUsage:
        usage = DirectoryUsage("", device, 1000, 700, 0, True, room_bytes=600, disk="sda", id=directory_id(0, number))
        return replace(usage, **more)

    def sizes(*own: DirectoryUsage, beside: tuple[DirectoryUsage, ...] = ()) -> list[int]:
        places = places_of_node(node_id(0), DiskUsage(0, 0, 0, True, own), [DiskUsage(0, 0, 0, True, beside)])
        return [place.size_bytes for place in places]

    assert sizes(directory(0, 1, held_bytes=200), directory(1, 1), directory(2, 2)) == [400, 400, 600]
    assert sizes(directory(0, 1), directory(1, 2, is_leaving=True), beside=(directory(2, 1),)) == [300]
    assert sizes(directory(0, 1, spare_bytes=100), directory(1, 2, spare_bytes=100)) == [50, 50]


@slow
async def test_a_failed_disk_is_planned_out_after_a_while_and_used_again_when_it_returns(coding, autojump_clock):
    grid = await coding(6)
    shards, disk = grid[0].blobs.shards, directory_id(0, 2)
    shards.fail(disk)
    assert await is_quiet(grid, 50)
    await trio.sleep(DEAD)
    assert (disk in directories(grid), plan_of(grid).goal) == (False, Goal.SHARDS)
    await finish_move(grid)
    assert await is_quiet(grid, DEAD)
    shards.directories[disk].offline = ""
    await trio.sleep(LOOK)
    assert disk in directories(grid)


@slow
async def test_a_replacement_and_a_removal_need_no_waiting(coding, autojump_clock):
    grid = await coding(6)
    shards = grid[0].blobs.shards
    shards.fail(directory_id(0, 2))
    shards.add(directory_id(0, 6))
    await trio.sleep(LOOK)
    assert list(gains_of(plan_of(grid).base, plan_of(grid).target)) == [directory_id(0, 6)]
    shards.directories[directory_id(0, 0)].is_leaving = True
    await trio.sleep(LOOK)
    assert directories(grid) == {directory_id(0, disk) for disk in (1, 3, 4, 5, 6)}


@slow
async def test_new_names_and_fluctuating_sizes_change_nothing_and_a_clear_resize_does(
    coding, monkeypatch, autojump_clock
):
    grid = await coding(7)
    usage, shards = grid[0].blobs.usage, grid[0].blobs.shards

    def rebooted() -> DiskUsage:
        own = usage().directories
        return replace(usage(), directories=tuple(replace(own[n], disk=own[n - 1].disk) for n in range(len(own))))

    monkeypatch.setattr(grid[0].blobs, "usage", rebooted)
    shards.fail(directory_id(0, 3))
    assert await is_quiet(grid, 30)
    shards.directories[directory_id(0, 3)].offline = ""
    for factor, seconds in (0.93, 1000), (0.5, 500), (1.07, 1000):
        shards.directories[directory_id(0, 0)].size_bytes = int(limits.TIB * factor)
        assert await is_quiet(grid, seconds)
    shards.directories[directory_id(0, 0)].size_bytes = 2 * limits.TIB
    await trio.sleep(limits.resize_steady_seconds + 2 * LOOK)
    assert list(gains_of(plan_of(grid).base, plan_of(grid).target)) == [directory_id(0, 0)]


@slow
async def test_a_node_that_is_down_keeps_its_places_until_it_is_excluded(coding, autojump_clock):
    grid = await coding(1, 1, 1, 1, 1)
    grid.network.detach(node_id(4))
    assert await is_quiet(grid, 10 * DEAD)
    await propose(grid, UpdateMember(node_id(4), is_excluded=True))
    assert directory_id(4) not in directories(grid)


@slow
async def test_a_directory_that_another_node_brings_keeps_its_shards(coding, autojump_clock):
    grid = await coding(1, 1, 1, survive=1)
    grid.network.detach(node_id(2))
    add_node(grid, 3)
    grid[3].blobs.shards.add(directory_id(2))
    await join(grid, 3, is_active=False)
    await propose(grid, UpdateMember(node_id(2), state=MemberState.LEAVING))
    await propose(grid, UpdateMember(node_id(3), state=MemberState.ACTIVE))
    assert (plan_of(grid).nodes, plan_of(grid).awaited) == ({node_id(0), node_id(1), node_id(3)}, {})


@slow
async def test_a_move_to_a_newcomer_that_died_is_taken_back(coding, autojump_clock):
    grid = await coding(1, 1, 1, survive=1)
    first = plan_of(grid).target
    add_node(grid, 3)
    grid[3].blobs.shards.add(directory_id(3))
    await join(grid, 3)
    await trio.sleep(LOOK)
    assert node_id(3) in plan_of(grid).awaited
    grid.network.detach(node_id(3))
    await trio.sleep(DEAD)
    assert (plan_of(grid).target, plan_of(grid).awaited) == (first, {})


@slow
async def test_the_shards_of_a_removed_member_wait_for_its_successor(coding, autojump_clock):
    grid = await coding(1, 1, 1, 1)
    add_node(grid, 4)
    grid[4].blobs.shards.add(directory_id(4))
    await join(grid, 4, is_active=False)
    await propose(grid, UpdateMember(node_id(3), state=MemberState.LEAVING))
    assert await is_quiet(grid, DEAD)
    await propose(grid, UpdateMember(node_id(4), state=MemberState.ACTIVE))
    assert list(gains_of(plan_of(grid).base, plan_of(grid).target)) == [directory_id(4)]


@slow
async def test_draining_down_to_hardware_that_is_unfit_converts_back(coding, autojump_clock):
    grid = await coding(1, 1, 1, 1)
    await propose(grid, UpdateMember(node_id(3), intent=Intent.DRAIN))
    assert (plan_of(grid).goal, len(directories(grid))) == (Goal.NONE, 3)
    await propose(grid, UpdateMember(node_id(2), intent=Intent.DRAIN))
    assert plan_of(grid).goal is Goal.COPIES
    assert "too few" in grid[0].ports.coding.planning_obstacle


@slow
async def test_a_disk_that_has_just_failed_gets_no_further_shards(coding, autojump_clock):
    grid = await coding(4)
    shards, first = grid[0].blobs.shards, plan_of(grid).target
    shards.fail(directory_id(0, 0))
    shards.fail(directory_id(0, 1))
    del shards.directories[directory_id(0, 0)]
    await trio.sleep(LOOK)
    assert (plan_of(grid).target, plan_of(grid).awaited) == (first, {})
    assert "too few" in grid[0].ports.coding.planning_obstacle
    shards.directories[directory_id(0, 1)].offline = ""
    await trio.sleep(LOOK)
    assert len(plan_of(grid).target[0]) == 24


@slow
async def test_nothing_more_is_coded_while_the_disks_that_work_save_no_space(coding, autojump_clock):
    grid = await coding(4)
    grid[0].blobs.shards.fail(directory_id(0, 0))
    await trio.sleep(DEAD)
    assert (plan_of(grid).goal, len(plan_of(grid).target[0])) == (Goal.NONE, 24)
    grid[0].blobs.shards.directories[directory_id(0, 0)].offline = ""
    await trio.sleep(LOOK)
    assert (plan_of(grid).goal, len(plan_of(grid).target[0])) == (Goal.SHARDS, 16)


@slow
async def test_shards_change_their_tier_when_asked_and_then_rest(coding, monkeypatch, autojump_clock):
    grid, ssds = await coding(6), {directory_id(0, 4), directory_id(0, 5)}
    usage = grid[0].blobs.usage()
    classed = [replace(each, disk_class="ssd" if each.id in ssds else "hdd") for each in usage.directories]
    monkeypatch.setattr(grid[0].blobs, "usage", lambda: replace(usage, directories=tuple(classed)))
    assert await is_quiet(grid, LOOK)
    for state in (DiskTiering.ON, DiskTiering.OFF):
        await propose(grid, ChangeSettings(disk_tiering=state))
        assert ssds.isdisjoint(directories(grid)) == (state is DiskTiering.ON)
        assert await is_quiet(grid, 3 * LOOK)
        await finish_move(grid)
        assert await is_quiet(grid, 3 * LOOK)


def test_no_move_between_the_tiers_begins_while_a_place_is_not_reported():
    places = [place(0, disk) for disk in range(3)]
    hard, other, ssd = (
        DirectoryUsage("/d", 1, 9, 9, 0, True, disk=each.disk, id=each.directory, disk_class=kind)
        for each, kind in zip(places, ("hdd", "hdd", "ssd"), strict=True)
    )

    def avoided(planned, *reported):
        plan = CodingPlan(1, 1, Goal.SHARDS, rotating(places, 12), rotating(planned, 12), {})
        return avoided_places([DiskUsage(9, 9, 0, True, reported)], plan, places)

    assert avoided(places, hard, other, ssd) == avoided(places[:2], ssd) == avoided(places[:2]) == {ssd.id}
    assert avoided(places, other, ssd) == set()
