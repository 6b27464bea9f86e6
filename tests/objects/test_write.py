"""Nothing is visible between `prepare` and `commit`."""

import hashlib

import pytest
from msgspec.structs import replace

from mys3d.engine.budget import BufferBudget
from mys3d.errors import S3Error
from mys3d.model.objects import Checksum
from mys3d.objects.write import commit, prepare
from mys3d.registry import queries
from tests.grid import Pieces, new_object


async def test_a_prepared_object_appears_with_its_commit(make_grid):
    grid = await make_grid(1)
    ports, new, checksum = grid[0].ports, new_object(grid), Checksum("CRC32", b"abcd")
    prepared = await prepare(ports, BufferBudget(), new, Pieces(b"a ", b"cat"))
    assert queries.live(ports.registry.view(), grid.bucket, new.key) is None
    await commit(ports, replace(prepared, checksums=(checksum,)))
    version = queries.live(ports.registry.view(), grid.bucket, new.key)
    assert (version.length, version.etag, version.checksums) == (5, hashlib.md5(b"a cat").hexdigest(), (checksum,))


async def test_a_failed_check_keeps_it_invisible(make_grid):
    grid = await make_grid(1)
    ports, new = grid[0].ports, new_object(grid)

    async def refuse():
        raise S3Error("AccessDenied")

    with pytest.raises(S3Error):
        await commit(ports, await prepare(ports, BufferBudget(), new, Pieces(b"cat"), length=3), refuse)
    assert queries.live(ports.registry.view(), grid.bucket, new.key) is None
