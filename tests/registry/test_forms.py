"""The form of a blob changes only under a current plan, layout and epoch."""

import pytest
from msgspec.structs import replace

from mys3d.config.cluster_settings import ErasureCoding
from mys3d.errors import Reason, Rejected
from mys3d.model.body import BlobRef
from mys3d.model.shards import Form, Goal
from mys3d.registry import invariants, keys, queries
from mys3d.registry.commands import BumpGcEpoch, ChangeSettings, DeleteObject, SetCodingGoal, SetForm
from tests.coding import LENGTH, add_disks, content, place, put_coded, put_copies, rotating, set_plan
from tests.grid import make_grid  # noqa: F401 # a fixture

BLOB, DATA = content(1)
CODE = SetForm(Form.SHARDS, (BLOB,), 1, 1, 1)
UNCODE = replace(CODE, form=Form.COPIES)


@pytest.fixture
async def grid(make_grid):  # noqa: F811 # the fixture
    made = await make_grid(1)
    await set_plan(made, rotating(add_disks(made, 4), 11), 1)
    await put_copies(made, "k", DATA)
    return made


async def after(grid, *commands):
    for command in commands:
        await grid[0].ports.registry.propose(command)
    view = grid[0].ports.registry.view()
    assert invariants.violations(view) == []
    return queries.form_of(view, BLOB.digest), queries.coded_totals(view)


async def test_the_row_of_a_blob_with_copies_keeps_the_bytes_of_the_first_release(grid):
    before = grid[0].ports.registry.view().get(keys.reference(BLOB.digest))
    assert before == b"\x93\x01\x01\xce" + LENGTH.to_bytes(4, "big")
    assert await after(grid, CODE, SetCodingGoal(1, Goal.COPIES), UNCODE) == (Form.COPIES, (0, 0))
    assert grid[0].ports.registry.view().get(keys.reference(BLOB.digest)) == before


async def test_the_form_lasts_as_long_as_the_references(grid):
    assert await after(grid, CODE, CODE) == (Form.SHARDS, (1, LENGTH))
    await put_copies(grid, "again", DATA)
    assert await after(grid, DeleteObject(grid.bucket, "k")) == (Form.SHARDS, (1, LENGTH))
    assert await after(grid, DeleteObject(grid.bucket, "again"), CODE) == (None, (0, 0))
    await put_copies(grid, "k", DATA)
    assert await after(grid) == (Form.COPIES, (0, 0))


@pytest.mark.parametrize(
    ("before", "command", "reason"),
    [
        ([BumpGcEpoch(2), BumpGcEpoch(3)], CODE, Reason.GC_EPOCH_OLD),
        ([], replace(CODE, plan_number=0), Reason.CODING_PLAN_OLD),
        ([SetCodingGoal(1, Goal.NONE)], CODE, Reason.CODING_PLAN_OLD),
        ([ChangeSettings(erasure_coding=ErasureCoding.OFF)], CODE, Reason.CODING_PLAN_OLD),
        ([], replace(CODE, blobs=(BlobRef(BLOB.digest, 512 << 10),)), Reason.INVALID_COMMAND),
        ([CODE], UNCODE, Reason.CODING_PLAN_OLD),
        ([CODE, SetCodingGoal(1, Goal.COPIES)], replace(UNCODE, layout_epoch=0), Reason.LAYOUT_EPOCH_OLD),
        ([CODE, SetCodingGoal(1, Goal.COPIES), BumpGcEpoch(2), BumpGcEpoch(3)], UNCODE, Reason.GC_EPOCH_OLD),
    ],
)
async def test_an_outdated_change_is_refused(grid, before, command, reason):
    expected = await after(grid, *before)
    with pytest.raises(Rejected) as refused:
        await after(grid, command)
    assert (refused.value.reason, await after(grid)) == (reason, expected)


async def test_no_blob_is_coded_while_the_shards_of_its_partition_move(grid):
    await put_coded(grid, "other", content(2)[1])
    await set_plan(grid, rotating([place(0, disk) for disk in (1, 2, 3, 4)], 11), 1)
    with pytest.raises(Rejected, match="moving"):
        await after(grid, replace(CODE, plan_number=2))
