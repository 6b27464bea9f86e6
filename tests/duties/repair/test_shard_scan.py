"""A scan fills the directories that take shards, and verifies what it reports."""

from dataclasses import replace

import pytest
import trio

from mys3d import limits
from mys3d.duties.repair import shards as repair
from mys3d.model.digest import partition_of
from mys3d.model.shards import ShardAt
from mys3d.registry import queries
from mys3d.registry.commands import BumpGcEpoch
from tests.coding import absent_shards, directory_id, place, rotating, set_plan, start_shard_repair
from tests.duties.coded_grid import coded_grid, directory_of, plan_of, shards_of, wipe
from tests.duties.repair.fake_order import FakeOrder, give_hard_disk


async def test_a_full_and_a_failed_directory_neither_hold_up_the_others_nor_cause_a_loop(
    make_grid, autojump_clock, nursery, monkeypatch
):
    grid, blobs = await coded_grid(make_grid, 7, blobs_count=2, shards_count=14)
    shards, scans = grid[0].blobs.shards, []
    shards.fail(directory_id(0, 0))
    wipe(grid, 0, 1)
    wipe(grid, 0, 2)
    directory_of(grid, 0, 1).size_bytes = 0
    numbers = shards.numbers
    monkeypatch.setattr(shards, "numbers", lambda partition, **how: scans.append(1) or numbers(partition, **how))
    await start_shard_repair(grid, nursery)
    await trio.sleep(300.0)
    assert {at.directory for at in absent_shards(grid, *blobs)} == {directory_id(0, 0), directory_id(0, 1)}
    status = grid[0].ports.coding
    assert list(status.lacking) == [directory_id(0, 1)] and "too little free space" in status.repair_obstacle
    assert 0 < len(scans) < 30 and grid[0].missing.unfound() == ()
    directory_of(grid, 0, 1).size_bytes = limits.TIB
    await trio.sleep(limits.shard_watch_seconds + 0.1)
    assert (status.lacking, status.repair_obstacle) == ({}, "")


@pytest.mark.slow
async def test_a_rotten_shard_that_stays_in_its_place_is_replaced_before_the_report(make_grid, autojump_clock, nursery):
    grid, (blob,) = await coded_grid(make_grid, 4, blobs_count=1, shards_count=11)
    before = dict(shards_of(grid, 0))
    grid[0].blobs.shards.damage(ShardAt(*next(iter(before)), directory_id(0)))
    await set_plan(grid, rotating([place(0, disk) for disk in range(4)], 12), 1)
    await start_shard_repair(grid, nursery)
    await trio.sleep(10.0)
    assert not plan_of(grid).moving and absent_shards(grid, blob) == []
    assert before.items() <= shards_of(grid, 0).items()


@pytest.mark.slow
async def test_a_directory_that_hangs_costs_one_deadline(make_grid, autojump_clock, nursery, monkeypatch):
    grid, blobs = await coded_grid(make_grid, 6)
    wipe(grid, 0, 0)
    wipe(grid, 0, 1)
    put = grid[0].blobs.shards.put

    async def hanging(shards, touch):
        if shards[0][0] == directory_id(0, 0):
            await trio.sleep_forever()
        await put(shards, touch)

    monkeypatch.setattr(grid[0].blobs.shards, "put", hanging)
    await start_shard_repair(grid, nursery)
    await trio.sleep(limits.push_deadline_seconds + 0.5)
    assert {at.directory for at in absent_shards(grid, *blobs)} == {directory_id(0, 0)}


async def test_verifying_a_move_does_not_touch_the_shards(make_grid, autojump_clock, nursery):
    """A long move would touch more shards in every epoch than are remembered, and none could be dropped."""
    grid, _ = await coded_grid(make_grid, 4, blobs_count=1, shards_count=11)
    registry, touches = grid[0].ports.registry, grid[0].blobs.shards.touches
    before = dict(touches)
    await registry.propose(BumpGcEpoch(queries.gc_epoch(registry.view()) + 1))
    await set_plan(grid, rotating([place(0, disk) for disk in range(4)], 12), 1)
    await start_shard_repair(grid, nursery)
    await trio.sleep(10.0)
    assert not plan_of(grid).moving and before.items() < touches.items()


@pytest.mark.slow
async def test_a_move_that_waits_for_room_does_not_read_the_other_shards_again_and_again(
    make_grid, autojump_clock, nursery, monkeypatch
):
    grid, (blob,) = await coded_grid(make_grid, 4, blobs_count=1, shards_count=11)
    shards, asked = grid[0].blobs.shards, []
    plan = await set_plan(grid, rotating([place(0, disk) for disk in range(4)], 12), 1)
    gaining = shards.directories[plan.target[partition_of(blob.digest)][-1].place.directory]
    gaining.size_bytes = 0
    monkeypatch.setattr(shards, "have", lambda ats, touch, have=shards.have: asked.extend(ats) or have(ats, touch))
    await start_shard_repair(grid, nursery)
    await trio.sleep(60.0)
    assert plan_of(grid).moving == {partition_of(blob.digest)} and not asked
    gaining.size_bytes = limits.TIB
    await trio.sleep(10.0)
    assert not plan_of(grid).moving and len(asked) == 11 and absent_shards(grid, blob) == []


@pytest.mark.parametrize("has_room", [True, False])
async def test_hard_disks_are_repaired_in_their_order_and_in_runs_as_far_as_the_room_allows(
    make_grid, autojump_clock, nursery, monkeypatch, has_room
):
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=4)
    by_digest = sorted(blobs, key=lambda blob: blob.digest)
    give_hard_disk(grid[0], FakeOrder(by_digest[::-1]))
    wipe(grid, 0, 1)
    monkeypatch.setattr(limits, "shard_run_bytes", 2 * blobs[0].length)
    monkeypatch.setattr(repair, "some_of", lambda every, _: sorted(every)[: 1 if len(every) < 5 else None])
    if not has_room:
        usage = grid[0].blobs.usage
        monkeypatch.setattr(grid[0].blobs, "usage", lambda: without_room(usage()))
    writes, put = [], grid[0].blobs.shards.put

    def note(placed, touch):
        writes.append(list(dict.fromkeys(shard.digest for _, shard in placed)))
        return put(placed, touch)

    monkeypatch.setattr(grid[0].blobs.shards, "put", note)
    await start_shard_repair(grid, nursery)
    await trio.sleep(10.0)
    one, two, three, four = (blob.digest for blob in by_digest)
    assert writes == ([[four, three], [two, one]] if has_room else [[one], [three, two], [four]])
    assert partition_of(two) == partition_of(three)
    assert absent_shards(grid, *blobs) == [] and grid[0].ports.coding.lacking == {}


def without_room(usage):
    return replace(usage, directories=tuple(replace(each, room_bytes=1) for each in usage.directories))
