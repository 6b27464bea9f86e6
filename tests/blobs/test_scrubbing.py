"""A round reads every record once, and hard disks pass the shards of a blob in the same step."""

import errno

import pytest

from mys3d import limits
from mys3d.blobs import index_ranges
from mys3d.blobs.store import BlobStore
from mys3d.blobs.verify import cursor_of
from mys3d.ports import Verification
from tests.blobs.hard_disks import hard_disks, noting_reads
from tests.blobs.machine import EPOCH, Machine, take_offline
from tests.blobs.sharded import at, rot_shard, shard_of

COUNT = 6


async def put_shards(blobs: BlobStore, seeds=range(COUNT), directories=None) -> None:
    """Two shards of each blob on each disk."""
    for seed in seeds:
        placed = [
            (directory.name, shard_of(seed, 2 * index + half))
            for index, directory in enumerate(blobs.directories)
            for half in range(2)
            if directories is None or directory in directories
        ]
        await blobs.shards.put(placed, EPOCH)


async def steps_from(blobs: BlobStore, after: str | None) -> list[Verification]:
    steps = []
    while after is not None:
        steps.append(await blobs.verify(after, 1))
        after = steps[-1].after
    return steps


def shapes(steps: list[Verification]) -> list[tuple[int, int]]:
    """The blobs and the shards in each step that has shards."""
    return [(len({each.digest for each in step.shards}), len(step.shards)) for step in steps if step.shards]


@pytest.mark.parametrize(("build", "shape", "count"), [(hard_disks, (1, 6), COUNT), (Machine, (1, 2), 3 * COUNT)])
async def test_only_hard_disks_follow_the_first_one(tmp_path, build, shape, count):
    async with build(tmp_path).started("abc") as blobs:
        await put_shards(blobs)
        with noting_reads() as reads:
            assert shapes(await steps_from(blobs, "")) == [shape] * count
        assert len(reads) == 3
        assert all(len(places) == 2 * COUNT and places == sorted(set(places)) for places in reads.values())


async def test_a_round_that_is_resumed_after_a_restart_reads_the_rest(tmp_path):
    machine = hard_disks(tmp_path)
    async with machine.started("abc") as blobs:
        await put_shards(blobs, range(3))
        await machine.fill(9)
        await put_shards(blobs, range(3, COUNT))
        first = await blobs.verify("", 1)
    async with machine.started("cba") as blobs:
        rotten = at(shard_of(4, 5), machine.directory("c").name)
        rot_shard(blobs, rotten)
        steps = [first, *await steps_from(blobs, first.after)]
    assert sum(step.blobs_count for step in steps) == 6 * COUNT + 2 * 9
    assert len({each for step in steps for each in step.shards}) == 6 * COUNT
    assert [each for step in steps for each in step.damaged_shards] == [rotten]


async def test_disks_with_other_orders_are_read_completely(tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "scrub_follow_factor", 1)
    async with hard_disks(tmp_path).started("abc") as blobs:
        for directory, seeds in zip(blobs.directories, (range(6), range(5, -1, -1), (3, 4, 5, 0, 1, 2)), strict=True):
            await put_shards(blobs, seeds, [directory])
        read = [each for step in await steps_from(blobs, "") for each in step.shards]
    assert len(read) == len(set(read)) == 6 * COUNT


async def test_the_others_go_on_where_they_were_when_the_first_disk_fails(tmp_path):
    async with hard_disks(tmp_path).started("abc") as blobs:
        await put_shards(blobs)
        after = (await blobs.verify("", 1)).after
        take_offline(
            blobs.disks,
            str(min(blobs.directories, key=lambda directory: directory.id).folder),
            "for the test",
        )
        assert shapes(await steps_from(blobs, after)) == [(1, 4)] * (COUNT - 1)


async def test_a_cursor_of_release_0_12_continues_in_its_directory(tmp_path):
    async with hard_disks(tmp_path).started("abc") as blobs:
        await put_shards(blobs)
        second = sorted(directory.id for directory in blobs.directories)[1]
        assert shapes(await steps_from(blobs, cursor_of(second, 0, 0))) == [(1, 4)] * COUNT


@pytest.mark.parametrize("in_header", [False, True])
async def test_one_lookup_serves_a_whole_step_and_a_damaged_shard_costs_only_itself(tmp_path, monkeypatch, in_header):
    async with Machine(tmp_path).started("a") as blobs:
        await put_shards(blobs)
        directory, lookups = blobs.directories[0], []
        rot_shard(blobs, rotten := at(shard_of(2, 1), directory.name), in_header=in_header)
        real = directory.index.records_of
        monkeypatch.setattr(directory.index, "records_of", lambda keys: lookups.append(keys) or real(keys))
        step = await blobs.verify("", limits.GIB)
        assert (step.blobs_count, step.damaged_shards, len(lookups)) == (2 * COUNT, (rotten,), 1)
        assert [each for each in step.shards if not blobs.shards.holds(each)] == [rotten]


async def test_a_read_error_of_a_shard_is_a_fault_even_if_the_next_read_succeeds(machine, monkeypatch):
    def fail(*_):
        raise OSError(errno.EIO, "Input/output error")

    async with machine.started("ab") as blobs:
        directory = min(blobs.directories, key=lambda each: each.id)
        await put_shards(blobs, [0])
        monkeypatch.setattr("mys3d.blobs.verify.has_its_data", fail)
        await blobs.verify("", limits.GIB)
        assert "Input/output error" in str(directory.offline)


async def test_two_rounds_that_take_turns_never_scan_the_whole_index(tmp_path, monkeypatch):
    searched, within = [], index_ranges.within
    monkeypatch.setattr(index_ranges, "within", lambda *asked: searched.extend(asked[2]) or within(*asked))
    monkeypatch.setattr(limits, "volume_bytes_max", 8 * limits.MIB)
    async with hard_disks(tmp_path).started("a") as blobs:
        directory = blobs.directories[0]
        for seed in range(48):
            await blobs.shards.put([(directory.name, shard_of(seed, 0, 512 * limits.KIB))], EPOCH)
        slow = fast = ""
        while fast is not None:
            fast, slow = (await blobs.verify(fast, 2 * limits.MIB)).after, (await blobs.verify(slow, 1)).after
        assert (searched, len(directory.storage.volume_numbers()) > 2) == ([], True)
        for offset in range(2 * limits.paused_rounds_max):
            await blobs.verify("", offset * 512 * limits.KIB)
        assert len(directory.reads.reader.paused_rounds) == limits.paused_rounds_max
