"""An X-ray names each shard of a coded blob, and says how many can still be lost."""

from typing import Any

from mys3d.admin import calls
from mys3d.admin.calls import BlobCopies
from mys3d.admin.integrity.xray import xray
from mys3d.cli.cluster.xray import lines_of, shard_lines
from mys3d.model.copies import CopyState
from mys3d.model.digest import partition_of
from mys3d.model.shards import Shard
from tests import coding


async def coded(make_grid: Any, **options: bool) -> tuple[Any, Any, Any]:
    grid = await make_grid(3)
    plan = await coding.set_plan(grid, coding.rotating(coding.add_disks(grid, 1, 1, 1), 12), 1)
    (blob,) = await coding.put_coded(grid, "k", coding.content(1)[1], **options)
    return grid, blob, plan.base[partition_of(blob.digest)]


async def look(grid: Any) -> BlobCopies:
    (told,) = (await xray(grid[0].ports, grid[0].missing, calls.Xray("photos", "k"))).blobs
    return told


async def test_an_intact_blob_has_all_its_shards_and_lacks_no_copy(make_grid: Any) -> None:
    grid, _, slots = await coded(make_grid)
    told = await look(grid)
    assert (told.is_coded, told.copies, told.spare_shards_count) == (True, (), 4)
    assert [(each.number, each.directory_id, each.state) for each in told.shards] == [
        (number, place.directory, CopyState.GOOD) for number, place in slots
    ]
    printed = [told]
    assert next(lines_of(printed)) == f"n1  4 good shards  /mnt/{coding.directory_id(0)}"
    head, first, *_ = shard_lines(printed)
    assert head.endswith("at byte 0: 12 different shards can be read, and 4 can still be lost")
    assert first == f"  data   shard 0   {told.shards[0].node}  good  /mnt/{slots[0].place.directory}"


async def test_damaged_missing_absent_and_stray_shards_are_told_apart(make_grid: Any) -> None:
    grid, blob, slots = await coded(make_grid)
    damaged, gone, moved, _ = (slot.of(blob.digest) for slot in slots if slot.place.node == grid.ids[1])
    shard: Shard = await grid[1].blobs.shards.read_whole(blob.digest, moved.number)
    await grid[0].blobs.shards.put([(coding.directory_id(0), shard)], 1)
    grid[1].blobs.shards.damage(damaged)
    grid[1].blobs.shards.lose(gone)
    grid.network.cut(grid.ids[0], grid.ids[2])
    told = await look(grid)
    states = {(each.node, each.number): (each.state, each.is_wanted) for each in told.shards}
    assert states["n2", damaged.number] == (CopyState.DAMAGED, True)
    assert states["n2", gone.number] == (CopyState.MISSING, True)
    assert states["n1", moved.number] == (CopyState.GOOD, False)
    assert [state for (node, _), (state, _) in states.items() if node == "n3"] == [CopyState.AWAY] * 4
    assert told.spare_shards_count == -2
    assert next(shard_lines([told])).endswith("6 different shards can be read, and 8 are needed")


async def test_copies_that_wait_to_be_dropped_are_not_needed(make_grid: Any) -> None:
    grid, _, _ = await coded(make_grid, keeps_copies=True)
    assert [(each.state, each.is_home) for each in (await look(grid)).copies] == [(CopyState.GOOD, False)] * 3


async def test_a_directory_without_any_of_its_shards_is_named_by_its_path(make_grid: Any) -> None:
    grid, blob, slots = await coded(make_grid)
    for slot in (each for each in slots if each.place.node == grid.ids[1]):
        grid[1].blobs.shards.lose(slot.of(blob.digest))
    assert {each.directory for each in (await look(grid)).shards if each.node == "n2"} == {
        f"/mnt/{coding.directory_id(1)}"
    }
