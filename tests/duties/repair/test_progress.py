"""What the status says of a repair while it runs, and after a restart in the middle."""

from dataclasses import replace

import pytest
import trio

from mys3d import limits
from mys3d.admin.monitoring.status import cluster_status
from mys3d.duties.duty import run_duties
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.progress import NODE_COPIES, SHARDS, RepairProgress
from mys3d.registry.commands import ChangeSettings
from mys3d.runtime.countdown import percent_done
from tests.coding import LENGTH, absent_shards, directory_id, place, put_copies, rotating, set_plan
from tests.duties.coded_grid import coded_grid, plan_of
from tests.duties.repair.fake_order import FakeOrder, give_hard_disk


@pytest.mark.parametrize("is_hard_disk", [True, False])
async def test_the_rebuild_of_a_disk_shows_its_true_share_and_time_also_after_a_restart(
    make_grid, autojump_clock, monkeypatch, is_hard_disk
):
    monkeypatch.setattr(limits, "shard_run_bytes", LENGTH)
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=16)
    node = grid[0]
    if is_hard_disk:
        give_hard_disk(node, FakeOrder(blobs))
    else:  # partitions are reported one after the other
        monkeypatch.setattr(limits, "repair_scan_rows", 4)
    node.blobs.shards.fail(directory_id(0, 3))
    node.blobs.shards.add(directory_id(0, 4))
    await node.ports.registry.propose(ChangeSettings(repair_bytes_per_second=LENGTH // 10))
    await set_plan(grid, rotating([place(0, disk) for disk in (0, 1, 2, 4)], 12), 1)

    async def check(missing):
        status = await cluster_status(node.ports, missing, node.scrub)
        absent = [at for at in absent_shards(grid, *blobs) if at.directory == directory_id(0, 4)]
        (transfer,) = status.transfers
        assert (transfer.kind, transfer.state, transfer.nodes) == ("shard-rebuild", "running", (status.nodes[0].name,))
        assert 25 < transfer.percent == pytest.approx(percent_done(len(absent), 48), abs=2)
        assert transfer.seconds_left == pytest.approx(10 * len(absent) / 3, rel=0.3)
        assert (status.health, status.tolerance.disks_without_loss) == ("degraded", 0)

    for seconds in (62, 42):  # it starts again for the second round
        missing = MissingCopies(replace(node.ports))
        async with trio.open_nursery() as nursery:
            await nursery.start(run_duties, missing.shards.duties)
            await trio.sleep(seconds)
            await check(missing)
            if seconds == 42:
                await trio.sleep(100)
                assert not plan_of(grid).moving and missing.progress.remaining() == {}
                assert (await cluster_status(node.ports, missing, node.scrub)).transfers == ()
            nursery.cancel_scope.cancel()


async def test_more_missing_copies_than_the_queue_holds_are_counted_and_their_share_outlasts_a_restart(
    make_grid, autojump_clock, monkeypatch, paper
):
    monkeypatch.setattr(limits, "repair_queue_max", 4)
    monkeypatch.setattr(limits, "progress_noted_bytes_min", 1)
    grid = await make_grid(2)
    blobs = [(await put_copies(grid, str(number), b"%1000d" % number))[0] for number in range(60)]
    for blob in blobs:
        grid[1].blobs.lose(blob.digest)
    await grid[0].ports.registry.propose(ChangeSettings(repair_bytes_per_second=1000))
    for seconds in (20.5, 20.5, 60):
        missing = MissingCopies(grid[1].ports)
        async with trio.open_nursery() as nursery:
            await nursery.start(run_duties, [*missing.duties, missing.progress.keeping(paper.load, paper.save)])
            await trio.sleep(seconds)
            left_count = sum(not grid[1].blobs.holds(blob.digest) for blob in blobs)
            if seconds < 60:
                found = missing.progress.remaining()[NODE_COPIES]
                assert (found.left_bytes, found.total_bytes, found.is_counting) == (1000 * left_count, 60_000, False)
                assert found.seconds == pytest.approx(left_count, abs=2)
            nursery.cancel_scope.cancel()
    assert (left_count, missing.progress.remaining(), paper.text) == (0, {}, b"{}")


async def test_blobs_that_no_node_has_are_not_shown_as_work(make_grid, autojump_clock, nursery):
    grid = await make_grid(2)
    (blob,) = await put_copies(grid, "lost", b"bytes")
    for node in grid.nodes:
        node.blobs.lose(blob.digest)
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(10)
    assert grid[1].missing.unfound() and grid[1].missing.progress.remaining() == {}


@pytest.mark.parametrize("text", [b"", b"[", b'{"shards": "x"}', b'{"shards": -5, "other": 1}'])
async def test_a_damaged_note_and_a_full_disk_cost_only_the_percentage(make_grid, autojump_clock, nursery, paper, text):
    progress = RepairProgress((await make_grid(1))[0].ports)
    paper.text, paper.is_torn = text, True
    await nursery.start(run_duties, [duty := progress.keeping(paper.load, paper.save)])
    progress.countdowns[SHARDS].note(10**9)
    await trio.sleep(60)
    assert (progress.remaining()[SHARDS].total_bytes, duty.work.trouble, paper.text) == (10**9, "", text)
