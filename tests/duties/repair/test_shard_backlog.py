"""The status of the repair of shards is never too optimistic."""

import trio

from mys3d.duties.repair.shard_backlog import Gap, ShardBacklog, Tally, add_gap
from mys3d.model.digest import partition_of
from mys3d.model.shards import CodedTotals
from mys3d.registry import queries
from mys3d.runtime.countdown import Countdown
from tests.coding import directory_id, place, rotating, set_plan
from tests.duties.coded_grid import coded_grid, plan_of


async def test_a_scan_that_breaks_off_or_is_overtaken_by_a_loss_proves_nothing(make_grid):
    grid, (blob,) = await coded_grid(make_grid, 4, blobs_count=1)
    backlog = ShardBacklog(grid[0].ports, Countdown(trio.current_time))
    status, partition = grid[0].ports.coding, partition_of(blob.digest)
    backlog.is_level = True
    backlog.follow(plan_of(grid), queries.coded_totals(grid[0].ports.registry.view()))
    backlog.begin_scan(set(backlog.stale))
    backlog.end_scan(None)
    assert status.is_checking
    backlog.begin_scan(set(backlog.stale))
    backlog.doubt([partition])
    backlog.end_scan({})
    assert status.is_checking and backlog.stale == {partition}

    slots = tuple(slot for slot in backlog.slots(partition).base if slot.directory == directory_id(0))
    add_gap(found := {}, Gap(blob, slots))
    backlog.begin_scan([partition])
    backlog.end_scan(found)
    backlog.note_stored(blob, slots)
    backlog.publish()
    assert (status.is_checking, list(status.lacking), status.shards_missing) == (False, [directory_id(0)], 3)


async def test_the_shards_of_a_new_plan_are_awaited_before_they_are_counted(make_grid):
    grid, (blob,) = await coded_grid(make_grid, 4, blobs_count=1)
    backlog, totals = ShardBacklog(grid[0].ports, Countdown(trio.current_time)), CodedTotals(1024, 1 << 30)
    backlog.follow(plan_of(grid), totals)
    backlog.begin_scan(partitions := set(backlog.stale))
    lost = {
        each: [slot for slot in backlog.slots(each).base if slot.directory == directory_id(0)] for each in partitions
    }
    backlog.end_scan({each: {slot: Tally(1, blob.length) for slot in slots} for each, slots in lost.items()})
    grid[0].blobs.shards.add(directory_id(0, 4))
    await set_plan(grid, rotating([place(0, number) for number in (4, 1, 2, 3)], 12), 1)
    backlog.follow(plan_of(grid), totals)
    assert grid[0].ports.coding.bytes_coming == 3 * totals.bytes_count // 8
