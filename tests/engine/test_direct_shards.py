"""A single machine acknowledges a large blob as shards only when every shard is durable, and else as copies."""

import pytest
import trio

from mys3d import limits
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.engine.budget import BufferBudget
from mys3d.engine.copy import store_range
from mys3d.engine.hashing import BodyHashes
from mys3d.engine.put import commit_body, store_body
from mys3d.model.body import InlineBlobs
from mys3d.model.shards import Form, Goal
from mys3d.registry import invariants, queries
from mys3d.registry.commands import BumpGcEpoch, ChangeSettings, DeleteObject, SetCodingGoal
from tests.coding import LENGTH, add_disks, content, directory_id, place, put_coded, put_copies, rotating, set_plan
from tests.grid import Pieces, read_small

BLOB, DATA = content(1)


@pytest.fixture
async def grid(make_grid, monkeypatch, without_threads):
    monkeypatch.setattr(limits, "blob_bytes_max", LENGTH)
    made = await make_grid(1)
    await set_plan(made, rotating(add_disks(made, 5)[:4], 11), 1)
    return made


@pytest.fixture
def upload(grid, finisher):
    async def run(data, *, before_commit=None):
        ports = grid[0].ports
        stored = await store_body(ports, BufferBudget(), Pieces(data), BodyHashes(frozenset()))
        if before_commit is not None:
            await before_commit()
        await commit_body(ports, stored, finisher(grid))
        assert invariants.violations(ports.registry.view()) == []
        assert await read_small(ports, stored.body, 0, len(data)) == data

    return run


def state(grid, blob=BLOB):
    form = queries.form_of(grid[0].ports.registry.view(), blob.digest)
    return form, len(grid[0].blobs.shards.records_of(blob.digest)), grid[0].blobs.holds(blob.digest)


async def test_large_blobs_get_only_shards_and_a_short_last_one_gets_copies(grid, upload):
    tail, rest = content(2, 1000)
    await upload(DATA + rest)
    assert (state(grid), state(grid, tail)) == ((Form.SHARDS, 11, False), (Form.COPIES, 0, True))


async def test_the_blobs_of_a_staged_body_get_shards(grid, upload, monkeypatch):
    monkeypatch.setattr(limits, "inline_blobs_max", 1)
    other, more = content(2)
    await upload(DATA + more)
    assert state(grid) == state(grid, other) == (Form.SHARDS, 11, False)


async def test_a_blob_that_had_copies_becomes_coded(grid, upload):
    await put_copies(grid, "before", DATA)
    await upload(DATA)
    assert state(grid) == (Form.SHARDS, 11, True)


async def test_a_repeated_upload_replaces_a_damaged_shard(grid, upload):
    await put_coded(grid, "before", DATA)
    grid[0].blobs.shards.damage(grid[0].blobs.shards.records_of(BLOB.digest)[9].at)
    await upload(DATA)
    assert len(await grid[0].blobs.shards.find([BLOB.digest], examines=True)) == state(grid)[1] == 11


async def test_after_a_failed_disk_uploads_are_copies_without_a_further_attempt(grid, upload):
    grid[0].blobs.shards.fail(directory_id(0, 2))
    other, more = content(2)
    await upload(DATA)
    assert state(grid)[::2] == (Form.COPIES, True)
    await upload(more)
    assert state(grid, other) == (Form.COPIES, 0, True)


async def test_a_disk_that_hangs_does_not_fail_the_upload(grid, upload, monkeypatch, autojump_clock):
    async def hang(*_):
        await trio.sleep_forever()

    monkeypatch.setattr(grid[0].blobs.shards, "put", hang)
    await upload(DATA)
    assert state(grid) == (Form.COPIES, 0, True)


@pytest.mark.parametrize(
    "command",
    [ChangeSettings(survive=2), ChangeSettings(erasure_coding=ErasureCoding.OFF), SetCodingGoal(1, Goal.NONE)],
)
async def test_copies_are_written_unless_the_plan_gives_what_the_settings_ask(grid, upload, command):
    await grid[0].ports.registry.propose(command)
    await upload(DATA)
    assert state(grid) == (Form.COPIES, 0, True)


async def test_an_upload_that_outlasts_two_epochs_keeps_its_shards(grid, upload):
    async def two_epochs():
        for epoch in (2, 3):
            await grid[0].ports.registry.propose(BumpGcEpoch(epoch))

    await upload(DATA, before_commit=two_epochs)
    assert (state(grid), set(grid[0].blobs.shards.touches.values())) == ((Form.SHARDS, 11, False), {3})


async def test_an_upload_whose_plan_was_replaced_is_committed_with_copies(grid, upload):
    await upload(DATA, before_commit=lambda: set_plan(grid, rotating([place(0, n) for n in (1, 2, 3, 4)], 11), 1))
    assert state(grid) == (Form.COPIES, 11, True)


@pytest.mark.parametrize("is_whole", [True, False])
async def test_a_copied_part_names_coded_blobs_without_copies_unless_shards_are_away(make_grid, finisher, is_whole):
    grid, small = await make_grid(3), b"small"
    await set_plan(grid, rotating(add_disks(grid, 1, 1, 1), 12), 1)
    body = InlineBlobs((*await put_copies(grid, "small", small), *await put_coded(grid, "source", DATA)))
    if not is_whole:
        grid[2].blobs.shards.fail(directory_id(2))
    stored = await store_range(grid[0].ports, BufferBudget(), body, 1, len(small) + LENGTH, frozenset(), None)
    await grid[0].ports.registry.propose(DeleteObject(grid.bucket, "source"))
    await commit_body(grid[0].ports, stored, finisher(grid))
    expected = (Form.SHARDS, set()) if is_whole else (Form.COPIES, {0, 1, 2})
    assert (state(grid)[0], grid.holders(BLOB)) == expected


async def test_a_cluster_acknowledges_copies(make_grid, finisher):
    grid = await make_grid(3)
    await set_plan(grid, rotating(add_disks(grid, 1, 1, 1), 12), 1)
    stored = await store_body(grid[0].ports, BufferBudget(), Pieces(DATA), BodyHashes(frozenset()))
    assert (stored.shards, grid.holders(BLOB), grid[0].blobs.shards.records_of(BLOB.digest)) == (None, {0, 1, 2}, [])
