"""Shards on disks that crash, rot, fill up, hang and are removed."""

import errno
import json
import os
import shutil
import threading
from pathlib import Path

import msgspec
import pytest
import trio
import trio.testing

from mys3d import limits
from mys3d.blobs import examine, identity, index_ranges, reclaiming, record
from mys3d.blobs.outside import OutsideReader
from mys3d.blobs.storage import NewBlob
from mys3d.errors import Damaged, Unavailable
from mys3d.filesystem import format_numbers
from mys3d.limits import KIB, MIB
from mys3d.model.copies import CopyState
from mys3d.model.digest import partition_of, piece_digests
from mys3d.model.shards import Shard
from tests.blobs.machine import CLUSTER, name_of, take_offline, unreferenced, until
from tests.blobs.sharded import at, check_written, rot_shard, seeds_before_a_kill, shard_of

ONE, TWO = shard_of(1, 0), shard_of(1, 9)


def new(shard: Shard) -> NewBlob:
    return NewBlob(shard.digest, [shard.data], len(shard.data), 1, record.SHARD + shard.number, shard.pieces)


def format_of(folder: Path) -> int:
    return json.loads((folder / identity.FILE).read_bytes())["format"]


def test_the_format_is_durable_before_the_first_shard_is_written(open_directory, disk, new_blob, monkeypatch):
    directory, synced = open_directory(), []
    monkeypatch.setattr(
        format_numbers, "sync_data", lambda _: synced.append((format_of(directory.folder), len(disk.written)))
    )
    directory.commit([new_blob(1)])
    writes_count = len(disk.written)
    assert format_of(directory.folder) == 3
    directory.commit([new(ONE)])
    directory.commit([new(TWO)])
    assert synced == [(4, writes_count)] and directory.monitor.is_present()
    with pytest.raises(identity.InUse):
        open_directory()
    directory.close()


def test_a_format_whose_sync_failed_is_written_again(open_directory, monkeypatch):
    outcomes = [None, None, OSError(errno.EIO, "failed"), None]  # from the end; each open syncs the mark

    def sync(_):
        if error := outcomes.pop():
            raise error

    monkeypatch.setattr(format_numbers, "sync_data", sync)
    first = open_directory()
    with pytest.raises(Unavailable, match="offline"):
        first.commit([new(ONE)])
    first.close()
    second = open_directory()
    assert not second.index.has_shards
    second.commit([new(ONE)])
    second.close()
    assert not outcomes


def test_an_identity_that_was_restored_by_hand_gets_the_format_again(open_directory):
    directory = open_directory()
    directory.commit([new(ONE)])
    directory.close()
    path = directory.folder / identity.FILE
    path.write_text(json.dumps(json.loads(path.read_text()) | {"format": 1}, sort_keys=True, separators=(",", ":")))
    open_directory().close()
    assert format_of(directory.folder) == 4


def test_a_rebuilt_index_has_no_torn_or_punched_shard(open_directory, crash):
    zeros = Shard(ONE.digest, 7, bytes(80_000), piece_digests([bytes(80_000)], 80_000))
    first, torn = open_directory(), shard_of(2, 0)
    first.commit([new(ONE), new(TWO), new(zeros)])
    first.forget(new(TWO).key)
    assert reclaiming.punch_dead(first) == 1
    first.commit([new(torn)])
    place = first.index.find(new(torn).key)
    os.pwrite(first.shelf[1].fd, bytes(512), place.offset + 70_000)
    crash(first)
    shutil.rmtree(first.folder / "index")
    second = open_directory()
    assert [key for key, _ in index_ranges.shards_of(second.index, [ONE.digest, torn.digest])] == [
        new(ONE).key,
        new(zeros).key,
    ]
    assert (second.index.blobs_count, second.index.shards.held_count) == (0, 2)
    second.close()


async def test_a_large_put_is_written_directly_and_with_the_given_digests(open_store, disk):
    shards = [shard_of(1, number, 512 * KIB) for number in range(3)]
    shards[2] = msgspec.structs.replace(shards[2], pieces=shards[0].pieces)  # its bytes changed after it was encoded
    async with open_store() as blobs:
        await blobs.shards.put([(blobs.directories[0].name, shard) for shard in shards], 1)
        direct = [size for offset, size in disk.written if size > 4096 and offset % 4096 == size % 4096 == 0]
        assert sum(direct) > 3 * 500 * KIB
        with pytest.raises(Damaged):
            await blobs.shards.read(shards[2].digest, 2, 0, 1)
        location, key = blobs.locations.locate_shard(shards[1].digest, 1), record.shard_key(shards[1].digest, 1)
        outside = OutsideReader()
        assert await outside.read(key, location, 70_000, 200_000) == shards[1].data[70_000:200_000]
        assert await outside.read(shards[1].digest, location, 0, 1) is None
        outside._folders[location[0]].close_all()


@pytest.mark.parametrize(
    "change", [{"number": 128}, {"digest": b"x"}, {"pieces": ONE.pieces[:1]}, {"data": b"x", "pieces": (bytes(32),)}]
)
async def test_what_is_no_shard_is_refused(change, open_store):
    async with open_store() as blobs:
        with pytest.raises(Unavailable, match="expected a shard"):
            await blobs.shards.put([(blobs.directories[0].name, msgspec.structs.replace(ONE, **change))], 1)


async def test_compaction_keeps_shards_with_their_touch_and_a_purge_leaves_nothing(open_store, tmp_path):
    async with open_store() as blobs:
        here = blobs.directories[0].name
        await blobs.shards.put([(here, ONE), (here, TWO)], 4)
        assert blobs.shards.forget([at(TWO, here)], 4)
        assert await blobs.reclaim(purges=True) == []
    volumes = b"".join(path.read_bytes() for path in (tmp_path / "blobs").glob("*.volume"))
    assert TWO.data[:16] not in volumes and not (tmp_path / "blobs" / "00000001.volume").exists()
    async with open_store() as blobs:
        assert await blobs.shards.read_whole(ONE.digest, 0) == ONE and not blobs.shards.forget([at(ONE, here)], 3)
        assert blobs.usage().directories[0].shard_bytes == record.record_bytes(len(ONE.data))


async def test_the_scrub_finds_damage_and_the_directory_stays_in_service(machine):
    shards = [shard_of(1, number) for number in range(5)]
    async with machine.started("abc") as blobs:
        here, heard, damaged, cursor = machine.directory("a").name, machine.suspicions(), [], ""
        await blobs.shards.put([(here, shard) for shard in shards], 1)
        for shard in shards[1:]:
            rot_shard(blobs, at(shard, here), in_header=shard.number % 2 == 0)
        while cursor is not None:
            step = await blobs.verify(cursor, MIB)
            assert not step.damaged
            cursor, damaged = step.after, [*damaged, *step.damaged_shards]
        assert sorted(damaged, key=lambda each: each.number) == [at(shard, here) for shard in shards[1:]]
        assert [each.is_held for each in blobs.shards.records_of(ONE.digest)] == [True, False, False, False, False]
        assert (machine.states()["a"], heard, blobs.damaged_count()) == ("", [], 0)
        assert not blobs.shards.forget(damaged, 1)
        assert len(blobs.shards.records_of(ONE.digest)) == 1


async def test_a_stopped_directory_is_examined_listed_and_read(open_store, tmp_path):
    async with open_store() as blobs:
        await blobs.shards.put([(blobs.directories[0].name, shard) for shard in (ONE, TWO)], 1)
        rot_shard(blobs, at(TWO, blobs.directories[0].name))
    folder, bad, bad_shards = tmp_path / "blobs", set(), set()
    (fault,) = examine.examine(folder, CLUSTER, bad, bad_shards)
    assert fault.startswith(f"shard 9 of blob {TWO.digest.hex()}") and not bad
    assert (list(examine.held_shards(folder, bad_shards)), list(examine.held(folder, bad))) == ([(ONE.digest, 0)], [])
    shutil.rmtree(folder / "index")
    assert list(examine.held_shards(folder, set())) == [(ONE.digest, 0), (ONE.digest, 9)]
    path = folder / "00000001.volume"
    offsets = record.RECORDS_START, record.RECORDS_START + record.record_bytes(len(ONE.data))
    assert [examine.read_shard(path, offset) for offset in offsets] == [ONE, None]


async def test_a_cancelled_put_is_reported_and_a_joined_one_keeps_its_touch(machine):
    async with machine.started("ab") as blobs:
        here, written = machine.directory("a").name, []
        blobs.subscribe_writes(written.append)
        machine.hanging["a"] = threading.Event()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(blobs.shards.put, [(here, ONE)], 1)
            await until(lambda: machine.waiting)
            nursery.start_soon(blobs.shards.put, [(here, ONE)], 2)
            await trio.testing.wait_all_tasks_blocked()
            nursery.cancel_scope.cancel()
        assert await blobs.disks.compare([partition_of(ONE.digest)], unreferenced) == [], (
            "copies do not wait for shards"
        )
        machine.hanging.pop("a").set()
        await until(lambda: written)
        assert written == [ONE.digest] and blobs.shards.holds(at(ONE, here))
        assert [blobs.shards.forget([at(ONE, here)], epoch) for epoch in (1, 2)] == [[], [at(ONE, here)]]


async def test_a_hung_disk_ends_a_put_and_what_the_put_counts_on_is_not_forgotten(machine):
    async with machine.started("ab") as blobs:
        a, b = (directory.name for directory in blobs.directories)
        await blobs.shards.put([(b, TWO)], 1)
        machine.hanging["a"] = threading.Event()

        async def put() -> None:
            with pytest.raises(Unavailable, match="does not answer"):
                await blobs.shards.put([(a, ONE), (b, ONE), (b, TWO)], 1)

        async with trio.open_nursery() as nursery:
            nursery.start_soon(put)
            await until(
                lambda: machine.waiting and blobs.shards.holds(at(ONE, b)) and not machine.directory("b").writing()
            )
            assert not blobs.shards.forget([at(TWO, b)], 1) and not blobs.shards.forget([at(ONE, b)], 1)
            machine.now += limits.disk_hung_seconds
        await put()
        assert blobs.shards.forget([at(TWO, b)], 1)


async def test_a_hung_read_ends(machine, monkeypatch):
    monkeypatch.setattr(limits, "disk_hung_seconds", 0.01)
    async with machine.started("a") as blobs:
        directory, answers = blobs.directories[0], threading.Event()
        await blobs.shards.put([(directory.name, ONE)], 1)
        directory.reads._verified_shards.discard(new(ONE).key)
        directory.reads.reader.nowait, directory.reads.reader.read_with_header = False, lambda *_: [answers.wait()] * 2
        try:
            assert await blobs.shards.have([at(ONE, directory.name)], 1) == (False,)
            with pytest.raises(Unavailable, match="does not answer"):
                await blobs.shards.read(ONE.digest, 0, 0, 1)
        finally:
            answers.set()


async def test_too_many_touches_protect_every_shard_of_their_partition_and_no_copy(machine, monkeypatch):
    monkeypatch.setattr(limits, "touched_blobs_max", 1)
    async with machine.started("a") as blobs:
        here, idle = blobs.directories[0].name, shard_of(1, 5)
        await machine.put(1, touch=1)
        await blobs.shards.put([(here, ONE), (here, TWO), (here, idle)], 1)
        await blobs.shards.have([at(ONE, here), at(TWO, here)], 2)
        assert not any(blobs.shards.forget([at(shard, here)], 1) for shard in (ONE, TWO, idle))
        assert blobs.forget(name_of(1), 1)


async def test_a_rebuilt_index_keeps_its_shards_touched(machine, break_index):
    async with machine.started("ab") as blobs:
        here, heard = machine.directory("a").name, []
        await blobs.shards.put([(here, ONE)], 5)
        blobs.subscribe_writes(heard.append)
        break_index(machine.directory("a").storage)
        assert blobs.shards.records_of(ONE.digest) == []
        await blobs._directories.reopen_some()
        assert heard == [None] and blobs.shards.holds(at(ONE, here)) and not blobs.shards.forget([at(ONE, here)], 4)


async def test_a_full_disk_and_the_capacity_refuse_shards(machine):
    async with machine.started("ab", capacity_bytes=200_000) as blobs:
        a, b = (directory.name for directory in blobs.directories)
        machine.full = {"a"}
        with pytest.raises(Unavailable, match="too little free space"):
            await blobs.shards.put([(a, ONE), (b, TWO)], 1)
        machine.full = set()
        with pytest.raises(Unavailable):
            await blobs.shards.put([(a, ONE), (b, ONE)], 1)
        assert [each.at for each in blobs.shards.records_of(ONE.digest)] == [at(TWO, b)]


async def test_a_failed_directory_is_read_and_an_absent_one_has_its_id(machine):
    async with machine.started("ab") as blobs:
        names = [directory.name for directory in blobs.directories]
        await blobs.shards.put([(names[0], ONE)], 1)
        take_offline(blobs.disks, machine.path("a"), "for the test")
        assert await blobs.shards.read_whole(ONE.digest, 0) == ONE
        assert [each.state for each in await blobs.shards.find([ONE.digest])] == [CopyState.UNREADABLE]
    shutil.rmtree(machine.folder("a"))
    async with machine.started("ab") as blobs:
        assert {each.id: bool(each.offline) for each in blobs.usage().directories} == {names[0]: True, names[1]: False}


async def test_a_leaving_directory_takes_shards_and_stays_until_they_are_gone(machine):
    async with machine.started("ab", 1) as blobs:
        here, path = machine.directory("a").name, str(machine.folder("a"))
        await blobs.disks.remove(path)
        await blobs.shards.put([(here, ONE)], 1)
        assert await blobs.disks.compare([partition_of(ONE.digest)], unreferenced) == []
        assert not await blobs.disks.finish_removal(path)
        assert blobs.shards.forget([at(ONE, here)], 1) and await blobs.disks.finish_removal(path)


async def test_a_removal_needs_no_room_for_shards_because_they_may_go_to_other_nodes(machine):
    async with machine.started("abc", 2) as blobs:
        a, b, _ = blobs.directories
        await blobs.shards.put([(b.name, ONE), (b.name, TWO)], 1)
        machine.full = {"c"}
        blobs.disks.check_removal(machine.path("a"))  # the shards that stay are no copies that need two disks
        await blobs.shards.put([(a.name, ONE)], 1)
        machine.full = {"b", "c"}
        blobs.disks.check_removal(machine.path("a"))


@pytest.mark.slow
async def test_no_kill_loses_an_acknowledged_shard(tmp_path):
    seeds = []
    for turn in range(3):
        seeds += seeds_before_a_kill(tmp_path, 1000 * turn, 1 + 4 * turn)
        await check_written(tmp_path, seeds)
