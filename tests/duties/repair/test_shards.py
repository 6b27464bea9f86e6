"""Shards that are missing come back by themselves, and moves are reported only when they are complete."""

import pytest
import trio

from mys3d import limits
from mys3d.engine.shard_holders import confirmed
from mys3d.model.digest import partition_of
from mys3d.model.members import partitions_of
from tests.coding import (
    absent_shards,
    content,
    delete,
    directory_id,
    make_coded,
    place,
    put_copies,
    rotating,
    set_plan,
    start_shard_repair,
)
from tests.duties.coded_grid import coded_grid, plan_of, shards_of, wipe


async def test_a_node_that_starts_with_an_empty_disk_rebuilds_its_shards_and_says_so_until_then(
    make_grid, autojump_clock, nursery
):
    grid, blobs = await coded_grid(make_grid, 1, 1, 1)
    before = dict(shards_of(grid, 2))
    wipe(grid, 2)
    grid.network.partition(grid.ids[1])
    await start_shard_repair(grid, nursery, 2)
    status = grid[2].ports.coding
    await trio.sleep(1.5)
    assert not status.repair_obstacle, "the next attempt may succeed"
    await trio.sleep(28.5)
    assert (status.plan_number, status.is_checking, status.shards_missing) == (1, False, len(before))
    assert status.bytes_missing == sum(len(shard.data) for shard in before.values()) and status.repair_obstacle
    assert partitions_of(status.lacking[directory_id(2)]) == {partition_of(blob.digest) for blob in blobs}
    assert {each.digest for each in (await grid[2].service.on_status()).unfound} == {blob.digest for blob in blobs}
    grid.network.heal_all()
    await trio.sleep(limits.shard_watch_seconds + 1.0)
    assert shards_of(grid, 2) == before
    assert (status.lacking, status.shards_missing, status.repair_obstacle, grid[2].missing.unfound()) == ({}, 0, "", ())


@pytest.mark.parametrize("how", ["damaged", "asked for"])
async def test_a_single_shard_is_repaired_without_a_scan(make_grid, autojump_clock, nursery, monkeypatch, how):
    grid, (blob,) = await coded_grid(make_grid, 1, 1, 1, blobs_count=1)
    await start_shard_repair(grid, nursery, 2)
    await trio.sleep(1.0)
    monkeypatch.setattr(grid[2].blobs.shards, "numbers", None)
    slot = next(slot for slot in plan_of(grid).base[partition_of(blob.digest)] if slot.place.node == grid.ids[2])
    (grid[2].blobs.shards.damage if how == "damaged" else grid[2].blobs.shards.lose)(slot.of(blob.digest))
    grid.network.throttle(grid.ids[0], grid.ids[2], 100_000)
    assert not await confirmed(grid[0].ports, [(blob.digest, slot)], 1)
    await trio.sleep(0.1)
    assert grid[2].ports.coding.shards_missing == 1 and grid[2].ports.coding.lacking
    await trio.sleep(10.0)
    assert await confirmed(grid[0].ports, [(blob.digest, slot)], 1) and not grid[2].ports.coding.lacking


@pytest.mark.slow
async def test_a_shard_that_was_lost_before_its_blob_became_coded_is_repaired(make_grid, autojump_clock, nursery):
    grid, _ = await coded_grid(make_grid, 1, 1, 1, blobs_count=0)
    await start_shard_repair(grid, nursery, 2)
    await trio.sleep(1.0)
    (blob,) = await put_copies(grid, "cat", data := content(1)[1])
    grid.cluster.pause(grid.ids[2])
    await make_coded(grid, blob, data)
    wipe(grid, 2)
    grid.cluster.heal(grid.ids[2])
    await trio.sleep(1.0)
    assert absent_shards(grid, blob) == []


@pytest.mark.slow
async def test_a_new_plan_is_filled_and_reported_without_doubt_about_the_old_one(make_grid, autojump_clock, nursery):
    grid, blobs = await coded_grid(make_grid, 1, 1, 1, 0)
    await start_shard_repair(grid, nursery)
    grid[3].blobs.shards.add(directory_id(3))
    await trio.sleep(1.0)
    plan = await set_plan(grid, rotating([place(node) for node in range(4)], 11), 1)
    status = grid[3].ports.coding
    assert plan.moving and (status.plan_number, status.is_checking, status.lacking) == (2, False, {})
    assert status.bytes_coming > 0
    await trio.sleep(5.0)
    assert not plan_of(grid).moving and absent_shards(grid, *blobs) == []
    assert not any(node.ports.coding.bytes_coming or node.ports.coding.is_checking for node in grid.nodes)
    entries_count = len(grid.cluster.log)
    await trio.sleep(3600.0)
    assert len(grid.cluster.log) == entries_count


@pytest.mark.slow
async def test_a_report_waits_for_a_member_that_is_away_and_not_for_a_blob_that_is_lost(
    make_grid, autojump_clock, nursery
):
    grid, (blob,) = await coded_grid(make_grid, 1, 1, 1, 0, blobs_count=1)
    wipe(grid, 0)
    wipe(grid, 1)
    grid.network.partition(grid.ids[1])
    grid[3].blobs.shards.add(directory_id(3))
    await set_plan(grid, rotating([place(node) for node in range(4)], 11), 1)
    await start_shard_repair(grid, nursery)
    await trio.sleep(30.0)
    assert plan_of(grid).moving == {partition_of(blob.digest)}
    grid.network.heal_all()
    await trio.sleep(5.0)
    assert not plan_of(grid).moving
    assert [each.digest for each in grid[0].missing.unfound()] == [blob.digest]
    await delete(grid, "0")
    assert grid[0].missing.unfound() == ()
    await trio.sleep(1.0)
    assert not grid[0].ports.coding.lacking and not grid[0].ports.coding.repair_obstacle


@pytest.mark.slow
async def test_a_loss_after_the_scan_holds_the_report_back(make_grid, autojump_clock, nursery):
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=2)
    grid[0].blobs.shards.add(directory_id(0, 4))
    await start_shard_repair(grid, nursery)
    await trio.sleep(1.0)
    await set_plan(grid, rotating([place(0, disk) for disk in range(5)], 10), 1)
    grid.cluster.isolate(grid.ids[0])
    await trio.sleep(5.0)
    assert absent_shards(grid, *blobs) == []
    grid[0].blobs.shards.fail(directory_id(0, 4))
    grid.cluster.heal(grid.ids[0])
    await trio.sleep(30.0)
    assert plan_of(grid).moving == {partition_of(blob.digest) for blob in blobs}
    assert "not in service" in grid[0].ports.coding.repair_obstacle


@pytest.mark.slow
async def test_the_most_endangered_partitions_come_first(make_grid, autojump_clock, nursery, monkeypatch):
    monkeypatch.setattr(limits, "repair_fetches_max", 1)
    grid, blobs = await coded_grid(make_grid, 6, blobs_count=12, shards_count=14)
    grid[0].blobs.shards.fail(directory_id(0, 0))
    wipe(grid, 0, 1)
    left = {blob.digest: 14 - len(absent_shards(grid, blob)) for blob in blobs}
    written = []
    grid[0].blobs.subscribe_writes(written.append)
    await start_shard_repair(grid, nursery)
    await trio.sleep(5.0)
    order = [left[digest] for digest in dict.fromkeys(written)]
    assert len(order) == len(blobs) and len(set(order)) > 1 and order == sorted(order)


@pytest.mark.slow
async def test_more_single_blobs_than_the_queue_takes_are_found_by_a_scan(
    make_grid, autojump_clock, nursery, monkeypatch
):
    monkeypatch.setattr(limits, "repair_queue_max", 1)
    grid, blobs = await coded_grid(make_grid, 4)
    await start_shard_repair(grid, nursery)
    await trio.sleep(1.0)
    wipe(grid, 0)
    for blob in blobs:
        grid[0].missing.want(blob)
    assert grid[0].ports.coding.is_checking
    await trio.sleep(1.0)
    assert absent_shards(grid, *blobs) == [] and not grid[0].ports.coding.is_checking


@pytest.mark.slow
@pytest.mark.parametrize("moment", [0.5, 2.0, 4.0])
async def test_a_plan_a_delete_and_an_upload_during_a_move_leave_nothing_missing(
    make_grid, autojump_clock, nursery, moment
):
    grid, blobs = await coded_grid(make_grid, 1, 1, 1, 0, blobs_count=4)
    grid[3].blobs.shards.add(directory_id(3))
    for source in grid.ids[:3]:
        grid.network.throttle(source, grid.ids[3], 100_000)
    await start_shard_repair(grid, nursery)
    await set_plan(grid, rotating([place(node) for node in range(4)], 11), 1)
    await trio.sleep(moment)
    await delete(grid, "0")
    await put_copies(grid, "0", content(0)[1])
    await set_plan(grid, rotating([place(node) for node in (3, 1, 0, 2)], 12), 1)
    await trio.sleep(120.0)
    assert not plan_of(grid).moving and absent_shards(grid, *blobs[1:]) == []
    assert not any(node.ports.coding.lacking or node.missing.unfound() for node in grid.nodes)
