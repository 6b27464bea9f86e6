"""Hard disks tell where their records lie, and read ahead exactly what is needed, in their own order."""

import pytest

from mys3d import limits
from mys3d.blobs import record
from mys3d.model.body import BlobRange, BlobRef
from mys3d.model.digest import digest_of
from mys3d.ports.disk_order import Stretch
from tests.blobs.hard_disks import blob_of, hard_disks, noting_read_ahead, noting_reads
from tests.blobs.machine import EPOCH, Machine, data_of, name_of, take_offline
from tests.blobs.sharded import at, shard_of

COUNT = 12
SHARD_BYTES = 80_000
CODED = BlobRef(shard_of(0, 0).digest, 8 * SHARD_BYTES)
RECORD_BYTES = record.record_bytes(SHARD_BYTES)


async def test_a_position_is_on_the_first_disk_with_a_copy_and_leads_back_to_the_blob(tmp_path):
    machine = hard_disks(tmp_path)
    async with machine.started("abc") as blobs:
        await machine.fill(COUNT)
        *found, unknown = await blobs.order.positions([name_of(number) for number in range(COUNT + 1)])
        assert unknown is None
        for number, position in enumerate(found):
            assert "abc"[position.directory] == machine.holders(number)[0]
            assert await blobs.order.copies_in(position) == [blob_of(number)]
        blobs.forget(name_of(0), EPOCH)
        assert await blobs.order.copies_in(found[0]) == []


@pytest.mark.parametrize(
    "stretch", [(9, 1, 0, 9999), (-1, 1, 0, 9999), (0, 7, 0, 9999), (0, 1, 2**40, 2**41), (0, 1, 9, -5)]
)
async def test_a_stretch_that_does_not_exist_has_no_copies(tmp_path, stretch):
    machine = hard_disks(tmp_path)
    async with machine.started("a", 1) as blobs:
        await machine.fill(COUNT)
        assert await blobs.order.copies_in(Stretch(*stretch)) == []
        assert machine.states() == {"a": ""}


async def test_ssds_and_failed_disks_have_no_order(tmp_path):
    machine = Machine(tmp_path)
    for disk_class in ("ssd", "hdd"):
        machine.disk_class = disk_class
        async with machine.started("a", 1) as blobs:
            await machine.fill(1)
            if disk_class == "hdd":
                assert blobs.order.hard_disks_count == 1
                take_offline(blobs.disks, machine.path("a"), "for the test")
            with noting_read_ahead() as requests:
                await blobs.order.read_ahead([BlobRange(blob_of(0), 0, 1)])
            assert (blobs.order.hard_disks_count, await blobs.order.positions([name_of(0)]), requests) == (
                0,
                [None],
                {},
            )


async def test_copies_are_read_from_their_first_disk_and_a_damaged_one_is_left_out(tmp_path):
    machine = hard_disks(tmp_path)
    async with machine.started("ab") as blobs:
        await machine.fill(COUNT)
        machine.rot("a", 3)
        with noting_reads() as reads:
            found = await blobs.order.read_copies([blob_of(number) for number in range(COUNT + 1)])
        assert found == {blob_of(number): data_of(number) for number in range(COUNT) if number != 3}
        assert list(reads) == ["a"] and machine.holders(3) == ["b"]


async def test_ranges_of_copies_are_sorted_joined_and_cut_to_what_is_verified(tmp_path):
    piece, bodies = limits.sub_digest_bytes, [bytes([number]) * 300_000 for number in range(3)]
    first, second, third = (BlobRef(digest_of(data), len(data)) for data in bodies)
    async with hard_disks(tmp_path).started("a", 1) as blobs:
        await blobs.put_many([(digest_of(data), data) for data in bodies], EPOCH)
        ranges = [BlobRange(third, piece + 1, piece + 2), BlobRange(second, 0, 1), BlobRange(first, 0, first.length)]
        with noting_read_ahead() as requests:
            await blobs.order.read_ahead(ranges)
    start, size, head = record.RECORDS_START, record.record_bytes(300_000), record.header_bytes(300_000)
    data = start + 2 * size + head
    assert requests == {"a": [[(1, start, start + size + head + piece), (1, data + piece, data + 2 * piece)]]}


@pytest.mark.parametrize(
    ("lost", "start", "counts"),
    [((), 0, {"a": 4, "b": 4}), ((), 6 * SHARD_BYTES, {"b": 2}), ((3,), 0, {"a": 3, "b": 4, "c": 1})],
)
async def test_only_the_shards_that_a_read_takes_are_read_ahead(tmp_path, lost, start, counts):
    async with hard_disks(tmp_path).started("abc") as blobs:
        placed = [(blobs.directories[number // 4].name, shard_of(0, number)) for number in range(12)]
        await blobs.shards.put(placed, EPOCH)
        for number in lost:
            assert blobs.shards.forget([at(placed[number][1], placed[number][0])], EPOCH)
        with noting_read_ahead() as requests:
            await blobs.order.read_ahead([BlobRange(CODED, start, CODED.length)])
        assert {name: (stop - first) / RECORD_BYTES for name, [[(_, first, stop)]] in requests.items()} == counts
        with noting_read_ahead() as requests:
            await blobs.order.read_shards_ahead([CODED.digest])
        assert requests["c"] == [[(1, record.RECORDS_START, record.RECORDS_START + 4 * RECORD_BYTES)]]
        assert (await blobs.order.positions([CODED.digest]))[0][:3] == (0, 1, record.RECORDS_START)


async def test_a_shard_that_was_added_later_does_not_move_the_position_of_its_blob(tmp_path):
    async with hard_disks(tmp_path).started("a", 1) as blobs:
        for number in (5, 0):
            await blobs.shards.put([(blobs.directories[0].name, shard_of(0, number))], EPOCH)
        assert (await blobs.order.positions([CODED.digest]))[0].start == record.RECORDS_START


async def test_a_long_range_is_requested_in_steps(tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "read_ahead_step_bytes", RECORD_BYTES + 16)
    async with hard_disks(tmp_path).started("a", 1) as blobs:
        await blobs.shards.put([(blobs.directories[0].name, shard_of(0, number)) for number in range(2)], EPOCH)
        with noting_read_ahead() as requests:
            await blobs.order.read_shards_ahead([CODED.digest])
    start, middle = record.RECORDS_START, record.RECORDS_START + RECORD_BYTES + 16
    assert requests == {"a": [[(1, start, middle)], [(1, middle, start + 2 * RECORD_BYTES)]]}
