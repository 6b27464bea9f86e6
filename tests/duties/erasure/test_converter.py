"""The form of a blob changes only when the new one is in all its places, whatever happens in between."""

from collections import deque

import pytest
import trio

from mys3d import limits
from mys3d.duties.erasure.converter import Converter
from mys3d.errors import OutcomeUnknown
from mys3d.model.shards import Form, Goal
from mys3d.registry import invariants, queries
from mys3d.registry.commands import BumpGcEpoch
from tests.coding import absent_shards, content, delete, put_copies, set_plan
from tests.duties.coded_grid import coded_grid, plan_of, wipe


async def pass_epochs(grid, blob):
    registry = grid[0].ports.registry
    for _ in range(2):
        await registry.propose(BumpGcEpoch(queries.gc_epoch(registry.view()) + 1))


async def pass_epochs_and_lose(grid, blob):
    await pass_epochs(grid, blob)
    wipe(grid, 2)
    grid[2].blobs.lose(blob.digest)


async def change_goal(grid, blob):
    await set_plan(grid, plan_of(grid).target, 1, Goal.NONE)


async def upload_again(grid, blob):
    await delete(grid, "0")
    await put_copies(grid, "0", content(0)[1])


async def lose_answer(grid, blob):
    raise OutcomeUnknown(b"1")


async def prepared(make_grid, form):
    grid, blobs = await coded_grid(make_grid, 1, 1, 1, blobs_count=int(form is Form.COPIES))
    if form is Form.COPIES:
        await set_plan(grid, plan_of(grid).target, 1, Goal.COPIES)
    return grid, (blobs or await put_copies(grid, "0", content(0)[1]))[0]


async def convert(grid, form, *blobs):
    converter = Converter(grid[0].ports)
    return await converter.convert(await converter.begin(form), deque(blobs))


@pytest.mark.parametrize("form", [Form.SHARDS, pytest.param(Form.COPIES, marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    ("event", "is_converted"),
    [
        (pass_epochs, True),
        (pass_epochs_and_lose, False),
        (change_goal, False),
        (upload_again, True),
        (lose_answer, False),
    ],
)
async def test_an_event_between_the_writes_and_the_command(
    make_grid, autojump_clock, monkeypatch, form, event, is_converted
):
    grid, blob = await prepared(make_grid, form)
    registry = grid[0].ports.registry

    async def propose(command):
        monkeypatch.undo()
        await event(grid, blob)
        return await registry.propose(command)

    monkeypatch.setattr(registry, "propose", propose)
    results = await convert(grid, form, blob)
    assert (queries.form_of(registry.view(), blob.digest) is form, not results[blob]) == (is_converted, is_converted)
    assert invariants.violations(registry.view()) == []
    if is_converted:
        assert absent_shards(grid, blob) == [] and grid.holders(blob) == {0, 1, 2}


@pytest.mark.parametrize("form", list(Form))
@pytest.mark.slow
async def test_a_place_that_fails_after_it_was_asked_leaves_the_old_form(make_grid, autojump_clock, form):
    grid, blob = await prepared(make_grid, form)
    batch = await (converter := Converter(grid[0].ports)).begin(form)
    grid.network.partition(grid.ids[2])
    assert (await converter.convert(batch, deque([blob])))[blob]
    assert queries.form_of(grid[0].ports.registry.view(), blob.digest) is not form


@pytest.mark.slow
@pytest.mark.parametrize("is_busy", [False, True])
async def test_with_requests_it_converts_one_blob_at_a_time_and_rests(make_grid, autojump_clock, is_busy):
    grid, _ = await coded_grid(make_grid, 1, 1, 1, blobs_count=0)
    waiting = deque(await put_copies(grid, "cat", *(content(seed)[1] for seed in range(4))))
    converter = Converter(grid[0].ports)
    assert not converter.load.is_busy
    grid[0].ports.pace.requested_bytes += is_busy
    batch = await converter.begin(Form.SHARDS)
    grid.network.delay(grid.ids[0], grid.ids[1], 0.01)
    await converter.convert(batch, waiting)
    assert trio.current_time() == pytest.approx(4 * 0.01 * (1 + limits.conversion_rest_factor) if is_busy else 0.01)
