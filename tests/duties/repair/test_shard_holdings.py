"""A holding names the slots that lack their shard, and the shards that are here."""

import trio

from mys3d.duties.repair.shard_backlog import ShardBacklog
from mys3d.duties.repair.shard_holdings import Holdings
from mys3d.model.digest import partition_of
from mys3d.registry import queries
from mys3d.runtime.countdown import Countdown
from tests.coding import absent_shards, directory_id
from tests.duties.coded_grid import coded_grid, plan_of, shards_of


async def test_lost_misplaced_and_unreachable_shards_are_absent_from_their_slots(make_grid):
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=4)
    blobs.sort(key=lambda blob: blob.digest)
    ports = grid[0].ports
    backlog = ShardBacklog(ports, Countdown(trio.current_time))
    backlog.follow(plan_of(grid), queries.coded_totals(ports.registry.view()))
    assert partition_of(blobs[1].digest) == partition_of(blobs[2].digest)
    name = next(name for name in shards_of(grid, 0, 0) if name[0] == blobs[1].digest)
    shards_of(grid, 0, 1)[name] = shards_of(grid, 0, 0).pop(name)
    for disk in range(4):
        for name in [name for name in shards_of(grid, 0, disk) if name[0] == blobs[3].digest]:
            del shards_of(grid, 0, disk)[name]
    grid[0].blobs.shards.fail(directory_id(0, 3))
    found = await Holdings(ports, backlog).of(blobs)
    absent = [slot.of(blob.digest) for blob, each in zip(blobs, found, strict=True) for slot in each.absent]
    assert absent == absent_shards(grid, *blobs)
    assert [(len(each.absent), len(each.numbers)) for each in found] == [(3, 9), (4, 9), (3, 9), (12, 0)]
    assert await Holdings(ports, backlog).of([]) == []
