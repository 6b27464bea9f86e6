"""Where blobs belong among the directories in service."""

from mys3d import limits
from mys3d.limits import GIB
from mys3d.model.names import Partition
from tests.blobs.test_directories import EPOCH, Build, Open, disks, fill, open_several

__all__ = ["disks", "open_several"]  # fixtures


async def test_blobs_are_shared_by_weight_and_read_back_wherever_they_are(open_several: Open, blob: Build) -> None:
    async with open_several("ab", [GIB, 3 * GIB]) as blobs:
        names = await fill(blobs, blob, 400)
        counts = {each.path[-1]: each.blobs_count for each in blobs.usage().directories}
        assert 60 < counts["a"] < 140
        assert counts["a"] + counts["b"] == blobs.usage().blobs_count == 400
        for seed, name in enumerate(names):
            assert await blobs.read(name, 0, 100) == blob(seed, 100)[1]
            assert await blobs.have(name, EPOCH)
        every = [blob.digest for number in range(limits.partitions_count) for blob in blobs.stored(Partition(number))]
        assert every == sorted(names)
