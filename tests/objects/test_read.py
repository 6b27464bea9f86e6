"""Ranges and hashes of an object."""

import hashlib
import zlib

import pytest

from mys3d import limits
from mys3d.objects.read import open_object
from tests.grid import new_object, write


@pytest.mark.parametrize("size", [0, 10, limits.hash_batch_bytes + limits.read_piece_bytes + 3])
async def test_every_byte_is_hashed_once_and_in_order(make_grid, size):
    grid, data = await make_grid(1), (bytes(range(251)) * (size // 251 + 1))[:size]
    source = open_object(grid[0].ports, await write(grid, new_object(grid), data))
    assert await source.hash("sha256") == hashlib.sha256(data).digest()
    assert await source.hash("crc32") == zlib.crc32(data).to_bytes(4, "big")


async def test_a_small_range_comes_from_another_node_when_the_local_copy_is_missing(make_grid):
    grid, data = await make_grid(4), bytes(range(250)) * 100
    version = await write(grid, new_object(grid), data)
    assert len(grid.holders(version.body.blobs[0])) == 3
    for node in grid.nodes:
        assert await open_object(node.ports, version).read_small(5, 15) == data[5:15]
