"""A coded blob that cannot be rebuilt is noticed, also if no node has a place to rebuild it in."""

import trio

from mys3d import limits
from tests.coding import content, delete, directory_id, start_shard_repair
from tests.duties.coded_grid import coded_grid, directory_of


async def test_blobs_whose_missing_shards_all_belong_on_failed_disks_are_listed(make_grid, nursery, autojump_clock):
    grid, blobs = await coded_grid(make_grid, 4)
    await grid.hold(content(2)[1], [0])
    await start_shard_repair(grid, nursery)

    async def unfound(seconds=1.0):
        await trio.sleep(seconds)
        return {each.digest for each in (await grid[0].service.on_status()).unfound}

    grid[0].blobs.shards.fail(directory_id(0, 0))
    assert await unfound() == set()
    grid[0].blobs.shards.fail(directory_id(0, 1))
    assert await unfound() == {blobs[0].digest, blobs[1].digest}
    await delete(grid, "0")
    assert await unfound() == {blobs[1].digest}
    directory_of(grid, 0, 1).offline = ""
    assert await unfound(limits.stranded_look_seconds) == set()
