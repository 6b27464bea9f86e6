"""The faults that tests cause in the fake."""

import pytest

from mys3d.erasure.shards import encode
from mys3d.errors import Damaged
from mys3d.model.shards import ShardAt
from tests.blobs.memory_shards import MemoryShards
from tests.coding import content, directory_id


async def test_damage_and_failures_are_reported():
    shards, losses, (blob, data), here = MemoryShards(), [], content(1), directory_id(0)
    shards.add(here)
    shards.subscribe_losses(losses.append)
    await shards.put([(here, shard) for shard in encode(blob, data, [0, 1])], 1)
    shards.damage(ShardAt(blob.digest, 0, here))
    with pytest.raises(Damaged):
        await shards.read(blob.digest, 0, 0, 1)
    assert [each.at.number for each in shards.records_of(blob.digest)] == [1]
    shards.fail(here)
    assert (losses, shards.records_of(blob.digest)) == ([blob.digest, None], [])
