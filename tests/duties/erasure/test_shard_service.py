"""A node stores only shards that arrive as they were encoded."""

import pytest
from msgspec.structs import replace

from mys3d.erasure.shards import encode
from mys3d.errors import Damaged, Unavailable
from tests.coding import add_disks, content, directory_id
from tests.grid import add_node, join

BLOB, DATA = content(1)
(SHARD,) = encode(BLOB, DATA, [9])


async def test_a_shard_that_changed_on_its_way_is_not_stored(make_grid):
    grid = await make_grid(1)
    add_disks(grid, 1)
    with pytest.raises(Damaged):
        await grid[0].service.shards.put([(directory_id(0), replace(SHARD, data=bytes(len(SHARD.data))))], 1)
    assert await grid[0].service.shards.find([BLOB.digest]) == ()


async def test_a_witness_stores_no_shards(make_grid):
    grid = await make_grid(2)
    add_node(grid, 2)
    await join(grid, 2, is_witness=True)
    add_disks(grid, 1, 1, 1)
    with pytest.raises(Unavailable, match="witness"):
        await grid[2].service.shards.put([(directory_id(2), SHARD)], 1)
