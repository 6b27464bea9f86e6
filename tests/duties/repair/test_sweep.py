"""A sweep finds its blobs again in the order of the disk, in bounded runs, and skips what is far from them."""

from dataclasses import replace

from mys3d import limits
from mys3d.duties.repair.sweep import Sweep, is_worth_reading_all, verify_all
from mys3d.model.body import BlobRef
from tests.blobs.hard_disks import blob_of, hard_disks, noting_reads
from tests.blobs.machine import EPOCH, name_of
from tests.blobs.sharded import shard_of
from tests.duties.repair.fake_order import FakeOrder

BLOBS = [blob_of(number) for number in range(10, 50)]


async def runs_of(sweep: Sweep) -> list[list[BlobRef]]:
    runs = []
    while run := await sweep.next_run():
        runs.append(run)
    return runs


async def test_runs_follow_the_disk_and_are_bounded(monkeypatch):
    for name, most, size in (("run_blobs_max", 10, 10), ("run_bytes", 5 * BLOBS[0].length, 5)):
        monkeypatch.setattr(limits, name, most)
        sweep = Sweep(FakeOrder(BLOBS, limits.MIB))
        assert await sweep.add(sorted(BLOBS, key=lambda blob: blob.digest)) == []
        assert await runs_of(sweep) == [BLOBS[start : start + size] for start in range(0, len(BLOBS), size)]


async def test_a_short_gap_is_read_through_and_a_long_one_is_skipped():
    sweep = Sweep(order := FakeOrder(BLOBS, limits.MIB))
    await sweep.add([BLOBS[30], BLOBS[2], BLOBS[0]])
    assert await runs_of(sweep) == [[*BLOBS[:3], BLOBS[30]]]
    assert len(order.stretches) == 2


async def test_what_a_sweep_will_not_visit_is_returned(monkeypatch):
    large, unknown = BlobRef(name_of(0), limits.blob_bytes_max), blob_of(1)
    assert await Sweep(FakeOrder([large, *BLOBS])).add([large, unknown, *BLOBS]) == [large, unknown]
    monkeypatch.setattr(limits, "swept_volumes_max", 0)
    assert await Sweep(FakeOrder(BLOBS)).add(BLOBS) == BLOBS


async def test_a_disk_is_read_whole_unless_seeks_to_a_few_copies_are_quicker(make_grid, tmp_path):
    machine, ports = hard_disks(tmp_path), (await make_grid(1))[0].ports
    assert not is_worth_reading_all(ports, 1.0)
    async with machine.started("a", 1) as blobs:
        ports = replace(ports, blobs=blobs, disks=blobs.disks, order=blobs.order)
        await machine.fill(4)
        await blobs.shards.put([(blobs.directories[0].name, shard_of(0, 0))], EPOCH)
        assert is_worth_reading_all(ports, 0.5) and not is_worth_reading_all(ports, 0.001)
        machine.rot("a", 2)
        with noting_reads() as reads:
            await verify_all(ports)
        assert len(reads["a"]) == 4 and reads["a"] == sorted(reads["a"]) and machine.holders(2) == []
