"""One coded blob in a cluster of fakes, and the faults of its shards."""

from dataclasses import dataclass
from typing import Any

from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import partition_of, piece_digests
from mys3d.model.shards import Shard, ShardAt, Slots
from tests.blobs.memory_shards import MemoryShards
from tests.coding import LENGTH, add_disks, content, put_coded, rotating, set_plan
from tests.grid import Grid, read_small


@dataclass
class Coded:
    grid: Grid
    blob: BlobRef
    data: bytes
    slots: Slots

    def holder(self, number: int) -> int:
        return self.grid.ids.index(self.slots[number].place.node)

    def store(self, number: int) -> MemoryShards:
        return self.grid[self.holder(number)].blobs.shards

    def at(self, number: int) -> ShardAt:
        return self.slots[number].of(self.blob.digest)

    def lose(self, *numbers: int) -> None:
        for number in numbers:
            self.store(number).lose(self.at(number))

    def falsify(self, number: int) -> None:
        """Other bytes, with digests of pieces that match them."""
        shards = self.store(number).directories[self.at(number).directory].shards
        data = bytes(shards[self.blob.digest, number].data)[::-1]
        shards[self.blob.digest, number] = Shard(self.blob.digest, number, data, piece_digests([data], len(data)))

    def record_reads(self) -> list[tuple[int, int]]:
        """From now on, the number and the count of bytes of each read of a shard on any node."""
        reads: list[tuple[int, int]] = []
        for node in self.grid.nodes:

            async def read(digest: Any, number: int, start: int, stop: int, read: Any = node.blobs.shards.read) -> Any:
                data = await read(digest, number, start, stop)
                reads.extend([] if data is None else [(number, len(data))])
                return data

            node.blobs.shards.read = read
        return reads

    async def read(self, start: int = 0, stop: int | None = None, reader: int = 0) -> bytes:
        stop = self.blob.length if stop is None else stop
        return await read_small(self.grid[reader].ports, InlineBlobs((self.blob,)), start, stop)


async def coded_on(
    make_grid: Any, disks: tuple[int, ...], shards_count: int = 12, survive: int = 1, length: int = LENGTH
) -> Coded:
    """`disks`: how many each machine has."""
    grid, (blob, data) = await make_grid(len(disks)), content(1, length)
    plan = await set_plan(grid, rotating(add_disks(grid, *disks), shards_count), survive)
    await put_coded(grid, "coded", data)
    return Coded(grid, blob, data, plan.base[partition_of(blob.digest)])
