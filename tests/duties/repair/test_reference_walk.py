"""A walk meets each blob of its form once."""

import pytest

from mys3d import limits
from mys3d.duties.repair.reference_walk import some_of, walk
from mys3d.model.digest import partition_of
from mys3d.model.shards import Form
from tests.coding import add_disks, content, put_coded, put_copies, rotating, set_plan

EVERY = range(limits.partitions_count)


@pytest.mark.parametrize("limit", [1, 7, 100])
async def test_a_walk_meets_every_blob_of_its_form_once_in_order(make_grid, monkeypatch, limit):
    monkeypatch.setattr(limits, "repair_scan_rows", limit)
    grid = await make_grid(1)
    await set_plan(grid, rotating(add_disks(grid, 4), 11), 1)
    expected = {
        Form.COPIES: await put_copies(grid, "small", *(b"object %d" % number for number in range(15))),
        Form.SHARDS: await put_coded(grid, "large", content(1)[1], content(2)[1]),
    }
    met = []

    async def visit(blobs):
        assert len(blobs) <= limit
        met.extend(blobs)

    for form, blobs in expected.items():
        met.clear()
        await walk(grid[0].ports, EVERY, form, visit)
        assert met == sorted(blobs, key=lambda blob: blob.digest)


def test_a_step_takes_fewer_partitions_the_more_blobs_there_are():
    assert [len(some_of(EVERY, count)) for count in (0, 100 * limits.repair_scan_rows, 10**9)] == [1024, 10, 1]


@pytest.mark.parametrize("limit", [1, 3, 100])
async def test_a_walk_leaves_out_the_partitions_in_between_and_keeps_their_order(make_grid, monkeypatch, limit):
    monkeypatch.setattr(limits, "repair_scan_rows", limit)
    grid = await make_grid(1)
    blobs = sorted(await put_copies(grid, "small", *(b"%d" % number for number in range(30))), key=lambda b: b.digest)
    partitions, met = [*range(700, 1024), *range(200), *range(300, 600, 2)], []

    async def visit(found):
        met.extend(found)

    await walk(grid[0].ports, partitions, Form.COPIES, visit)
    assert met == [blob for each in partitions for blob in blobs if partition_of(blob.digest) == each]
