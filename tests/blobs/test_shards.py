"""One contract for the shards in memory and on disks."""

import errno
import gc
import shutil
import threading
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass

import pytest
import trio

from mys3d import limits
from mys3d.blobs import record
from mys3d.blobs.index import NoRoom
from mys3d.blobs.reader import Reader
from mys3d.blobs.storage import NewBlob
from mys3d.blobs.volume import Volume
from mys3d.erasure.shards import encode
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import verbatim
from mys3d.model.copies import CopyState
from mys3d.model.digest import partition_of
from mys3d.model.shards import DirectoryId, Fingerprinted, Shard, ShardAt, fingerprint_of
from mys3d.ports import Blobs
from mys3d.ports.shards import Shards, StoredShard
from tests.blobs.memory import MemoryBlobs
from tests.blobs.sharded import at, rot_shard, shard_of
from tests.coding import content, directory_id

ONE, TWO = shard_of(1, 0), shard_of(1, 127)


@dataclass
class Subject:
    blobs: Blobs
    shards: Shards
    a: DirectoryId
    b: DirectoryId
    damage: Callable[[ShardAt], None]
    fail_a: Callable[[], None]


@pytest.fixture(params=["memory", "disks"])
async def it(request, machine) -> AsyncIterator[Subject]:
    if request.param == "memory":
        fake, a, b = MemoryBlobs(), directory_id(0), directory_id(1)
        fake.shards.add(a)
        fake.shards.add(b)
        yield Subject(fake, fake.shards, a, b, fake.shards.damage, lambda: fake.shards.fail(a))
        return
    async with machine.started("ab") as blobs:
        first, second = blobs.directories

        def fail() -> None:
            first.storage.report_fault(verbatim("its disk has failed"))
            blobs.usage()

        yield Subject(blobs, blobs.shards, first.name, second.name, lambda where: rot_shard(blobs, where), fail)


async def test_records_are_listed_by_range_and_tell_their_own_touches(it):
    name, data, partition = ONE.digest, b"blob 1", partition_of(ONE.digest)
    await it.shards.put([(it.a, ONE), (it.b, TWO)], 1)
    await it.blobs.put(name, [data], 2)
    await it.shards.have([at(TWO, it.b)], 3)
    touches = [it.shards.touched(at(shard, where)) for shard, where in ((ONE, it.a), (TWO, it.b), (ONE, it.b))]
    assert (touches, it.blobs.touched(name)) == ([1, 3, 0], 2)
    below, above = ((int.from_bytes(name) + step).to_bytes(32) for step in (-1, 1))
    for edges, count in {(name, name): 1, (below, name): 1, (name, above): 1, (below, below): 0, (above,): 0}.items():
        assert len(it.blobs.stored(partition, *edges)) == count
        assert len(it.shards.stored(partition, *edges)) == 2 * count
    assert it.blobs.stored(partition ^ 1, name, name) == it.shards.stored(partition ^ 1, name, name) == []


async def test_one_directory_is_listed_alone(it):
    await it.shards.put([(it.a, ONE), (it.b, TWO)], 1)
    assert [each.at for each in it.shards.stored(partition_of(ONE.digest), only=it.b)] == [at(TWO, it.b)]


async def test_the_numbers_of_each_blob_are_listed_by_directory(it):
    name, partition = ONE.digest, partition_of(ONE.digest)
    await it.shards.put([(it.a, ONE), (it.a, TWO), (it.b, TWO), (it.a, shard_of(2, 0))], 1)
    assert it.shards.numbers(partition, name, name) == {it.a: {name: 1 | 1 << 127}, it.b: {name: 1 << 127}}
    assert it.shards.numbers(partition, only=it.b) == {it.b: {name: 1 << 127}}
    assert it.shards.numbers(partition, (int.from_bytes(name) + 1).to_bytes(32)) == {}
    it.damage(at(ONE, it.a))
    with pytest.raises(Damaged):
        await it.shards.read_whole(name, 0)
    assert it.shards.numbers(partition, is_held=True)[it.a] == {name: 1 << 127}
    assert it.shards.numbers(partition)[it.a][name].bit_count() == len(it.shards.stored(partition, only=it.a))
    it.fail_a()
    assert list(it.shards.numbers(partition)) == [it.b]


async def test_many_shards_are_read_at_once_and_no_damaged_one_is_among_them(it):
    good, bad = [shard_of(2, number) for number in range(3)], shard_of(3, 0)
    await it.shards.put([(it.a, good[0]), (it.a, good[1]), (it.b, good[2]), (it.b, bad)], 1)
    it.damage(at(bad, it.b))
    found = await it.shards.read_all([(each.digest, each.number) for each in (bad, ONE, *good)])
    assert found == {(each.digest, each.number): each.data for each in good}


async def test_one_damaged_shard_among_many_costs_only_itself(it, monkeypatch):
    monkeypatch.setattr(limits, "shard_reads_at_once_max", 3)
    shards = [shard_of(2, number) for number in range(7)]
    places = [at(each, it.a) for each in shards]
    await it.shards.put([(it.a, each) for each in shards], 1)
    for _ in range(2):  # the second time restores the bit, and neither leaves it verified
        for place in places:
            it.damage(place)
    it.damage(places[1])
    expected = tuple(place != places[1] for place in places)
    assert await it.shards.have(places, 1) == tuple(map(it.shards.holds, places)) == expected


async def test_a_watched_record_is_unused_until_it_is_stored_or_confirmed_again(it):
    one, two = at(ONE, it.a), at(TWO, it.a)
    await it.shards.put([(it.a, ONE), (it.a, TWO)], 1)
    with it.shards.watching([one, two]) as unused, it.shards.watching([one]) as other:
        await it.shards.put([(it.b, ONE)], 1)
        await it.shards.read_whole(ONE.digest, ONE.number)
        assert unused == {one, two}
        await it.shards.have([one], 1)
        assert (unused, other) == ({two}, set())
        await it.shards.put([(it.a, TWO)], 1)
        assert not unused


async def test_several_blobs_are_looked_up_together(it):
    first, between, last, absent = sorted((shard_of(seed, 3) for seed in range(4)), key=lambda each: each.digest)
    await it.shards.put([(it.a, first), (it.a, between), (it.a, last), (it.b, last)], 1)
    asked = absent.digest, last.digest, first.digest
    expected = [at(first, it.a), *(at(last, each) for each in sorted([it.a, it.b]))]
    assert [each.at for each in it.shards.records_of(*asked)] == expected
    assert it.shards.records_of() == it.shards.records_of(absent.digest) == []


async def test_shards_are_held_read_and_listed_apart_from_copies(it):
    written = []
    it.blobs.subscribe_writes(written.append)
    await it.shards.put([(it.a, ONE), (it.b, TWO), (it.a, ONE)], 1)
    await it.shards.put([(it.a, ONE)], 1)
    assert written == [ONE.digest] * 2
    here = [at(ONE, it.a), at(TWO, it.b)]
    asked = [*here, at(ONE, it.b), at(ONE, directory_id(9)), ShardAt(ONE.digest, 300, it.a)]
    assert await it.shards.have(asked, 1) == tuple(map(it.shards.holds, asked)) == (True, True, False, False, False)
    assert await it.shards.read(ONE.digest, 127, 65_530, 10**6) == TWO.data[65_530:]
    assert [await it.shards.read_whole(ONE.digest, number) for number in (0, 1, 300)] == [ONE, None, None]
    listed = [StoredShard(each, len(ONE.data), True) for each in here]
    assert it.shards.records_of(ONE.digest) == it.shards.stored(partition_of(ONE.digest)) == listed
    found = await it.shards.find([shard_of(2, 0).digest, ONE.digest])
    assert [(each.at, each.state) for each in found] == [(each, CopyState.GOOD) for each in here]
    assert not it.blobs.holds(ONE.digest) and not it.blobs.stored(partition_of(ONE.digest))
    assert await it.blobs.read(ONE.digest, 0, 1) is None and not it.blobs.forget(ONE.digest, 9)
    usage = {each.id: each for each in it.blobs.usage().directories}[it.a]
    assert (usage.blobs_count, usage.shards_count) == (0, 1) and usage.held_bytes == usage.shard_bytes >= len(ONE.data)


async def test_each_record_has_a_touch_of_its_own(it):
    await it.shards.put([(it.a, ONE), (it.a, TWO), (it.b, ONE), (it.b, TWO)], 3)
    await it.shards.have([at(ONE, it.a)], 4)
    await it.shards.put([(it.b, TWO)], 4)
    records = [at(ONE, it.a), at(TWO, it.a), at(ONE, it.b), at(TWO, it.b)]
    assert not any(it.shards.forget([each], 2) for each in records)
    assert set(it.shards.forget(records, 3)) == set(records[1:3])
    await it.shards.have([at(ONE, it.a)], 7)
    assert not it.shards.forget([at(TWO, it.b)], 4), "a touch at 5 would have been discarded"
    assert it.shards.forget([at(TWO, it.b)], 5)
    assert await it.shards.read(ONE.digest, 127, 0, 1) is None


async def test_damage_is_reported_never_served_and_healed_by_a_put(it):
    losses = []
    await it.shards.put([(it.a, ONE), (it.a, TWO), (it.b, TWO)], 1)
    it.shards.subscribe_losses(losses.append)
    it.damage(at(ONE, it.a))
    it.damage(at(TWO, it.a))
    with pytest.raises(Damaged):
        await it.shards.read_whole(ONE.digest, 0)
    assert await it.shards.read(ONE.digest, 127, 0, 10**6) == TWO.data
    assert losses == [ONE.digest] * 2 and not it.shards.holds(at(ONE, it.a))
    await it.shards.put([(it.a, ONE)], 1)
    assert await it.shards.read_whole(ONE.digest, 0) == ONE
    it.damage(at(ONE, it.a))
    assert await it.shards.have([at(ONE, it.a)], 1) == (False,)
    it.damage(at(TWO, it.b))
    assert {each.state for each in await it.shards.find([ONE.digest], examines=True)} == {CopyState.DAMAGED}


async def test_a_failed_directory_holds_and_takes_nothing(it):
    losses = []
    await it.shards.put([(it.a, ONE)], 1)
    it.shards.subscribe_losses(losses.append)
    it.fail_a()
    assert losses == [None] and it.shards.records_of(ONE.digest) == []
    assert await it.shards.have([at(ONE, it.a)], 1) == (False,) and not it.shards.forget([at(ONE, it.a)], 1)
    for directory in (it.a, directory_id(9)):
        with pytest.raises(Unavailable, match="not in service"):
            await it.shards.put([(it.b, TWO), (directory, ONE)], 1)
    assert it.shards.holds(at(TWO, it.b))


@pytest.mark.parametrize("fault", ["none", "damaged", "missing", "offline", "of another blob"])
async def test_a_blob_is_joined_only_from_eight_right_data_shards(it, fault):
    blob, data = content(2, 600_001)
    placed = [(it.b if shard.number % 2 else it.a, shard) for shard in encode(blob, data, range(9))]
    if fault == "missing":
        del placed[7]
    elif fault == "of another blob":
        (other,) = encode(*content(3, blob.length), [4])
        placed[4] = (it.a, Shard(blob.digest, 4, other.data, other.pieces))
    await it.shards.put(placed, 1)
    if fault == "damaged":
        it.damage(at(placed[3][1], it.b))
    elif fault == "offline":
        it.fail_a()
    room = memoryview(bytearray(blob.length))
    assert await it.shards.join(blob.digest, room) == (fault == "none") == (room == data)


async def test_a_put_keeps_no_view_of_its_shards_until_the_next_garbage_collection(it):
    buffer = bytearray(ONE.data)
    gc.disable()
    try:
        await it.shards.put([(it.a, Shard(ONE.digest, 0, memoryview(buffer), ONE.pieces))], 1)
        await it.shards.put([(it.a, TWO)], 1)  # the disk's thread has left the first batch
        buffer.clear()  # refused while a view exists
    finally:
        gc.enable()


async def test_only_the_record_with_the_judged_fingerprint_is_quarantined(it):
    losses, wrong = [], Shard(ONE.digest, 0, TWO.data, TWO.pieces)
    await it.shards.put([(it.a, wrong), (it.b, ONE)], 1)
    it.shards.subscribe_losses(losses.append)
    judged = Fingerprinted(at(ONE, it.a), fingerprint_of(wrong.pieces))
    right = Fingerprinted(at(ONE, it.b), fingerprint_of(ONE.pieces))
    assert set(await it.shards.fingerprints(ONE.digest)) == {judged, right}
    await it.shards.quarantine(judged)
    assert (await it.shards.fingerprints(ONE.digest), losses) == ((right,), [ONE.digest])
    await it.shards.put([(it.a, ONE)], 1)
    await it.shards.quarantine(judged)
    assert it.shards.holds(judged.at)


async def test_a_quarantine_that_cannot_be_recorded_is_refused(machine, monkeypatch):
    def refuse(*_):
        raise NoRoom("the disk is full")

    async with machine.started("ab") as blobs:
        directory = blobs.directories[0]
        await blobs.shards.put([(directory.name, ONE)], 1)
        (judged,) = await blobs.shards.fingerprints(ONE.digest)
        monkeypatch.setattr(directory.index, "quarantine", refuse)
        with pytest.raises(Unavailable, match="could not be quarantined"):
            await blobs.shards.quarantine(judged)
        directory.storage.report_fault(verbatim("its disk has failed"))
        with pytest.raises(Unavailable, match="its disk has failed"):
            await blobs.shards.quarantine(judged)


async def test_a_rebuilt_index_prefers_the_shard_that_replaced_a_wrong_one(machine, monkeypatch):
    def refuse(*_):
        raise OSError(errno.EOPNOTSUPP, "this file system has no holes")

    monkeypatch.setattr(Volume, "punch", refuse)
    wrong = NewBlob(ONE.digest, (TWO.data,), len(TWO.data), 1, record.SHARD, TWO.pieces)
    async with machine.started("a") as blobs:
        (directory,) = blobs.directories
        await blobs.shards.put([(directory.name, Shard(ONE.digest, 0, TWO.data, TWO.pieces))], 1)
        place = directory.lookups.find(wrong.key)
        await blobs.shards.quarantine(*await blobs.shards.fingerprints(ONE.digest))
        await blobs.shards.put([(directory.name, ONE)], 1)
        directory.storage.move([(wrong, place)])  # a compaction that had read it before
    shutil.rmtree(directory.folder / "index")
    async with machine.started("a") as blobs:
        assert await blobs.shards.read_whole(ONE.digest, 0) == ONE


async def test_a_rebuilt_index_does_not_bring_back_a_wrong_shard(machine):
    before, after = shard_of(2, 0), shard_of(3, 0)
    async with machine.started("a") as blobs:
        (directory,) = blobs.directories
        for shard in (before, Shard(ONE.digest, 0, TWO.data, TWO.pieces), after):
            await blobs.shards.put([(directory.name, shard)], 1)
        await blobs.shards.quarantine(*await blobs.shards.fingerprints(ONE.digest))
    shutil.rmtree(directory.folder / "index")
    async with machine.started("a") as blobs:
        assert [await blobs.shards.read_whole(each.digest, 0) for each in (before, ONE, after)] == [before, None, after]


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_a_disk_that_stalls_amid_many_shards_keeps_what_it_has_verified(machine, monkeypatch, is_cancelled):
    async with machine.started("ab") as blobs:
        directory, shards = blobs.directories[0], [shard_of(2, number) for number in range(3)]
        await blobs.shards.put([(directory.name, each) for each in shards], 1)
        keys = [record.shard_key(each.digest, each.number) for each in shards]
        for key in keys:
            directory.reads.verified_like(key).discard(key)
        real, token, goes_on = Reader.read_waiting, trio.lowlevel.current_trio_token(), threading.Event()
        begun, patience, stalled_seconds = [], [], limits.disk_hung_seconds / 2
        monkeypatch.setattr(limits, "disk_stalled_seconds", stalled_seconds)
        monkeypatch.setattr(directory.threads.spindle, "can_sleep", False)

        def reach_the_deadline():
            (wait,) = directory.threads._waits
            patience.append(wait.deadline - trio.current_time())
            wait.deadline = trio.current_time()

        def read(reader, key, *rest):
            begun.append(key)
            if key == keys[1]:
                token.run_sync_soon(scope.cancel if is_cancelled else reach_the_deadline)
                goes_on.wait()
            return real(reader, key, *rest)

        monkeypatch.setattr(Reader, "read_waiting", read)
        with trio.CancelScope() as scope:
            assert list(await blobs.shards.read_all([(each.digest, each.number) for each in shards])) == [
                (shards[0].digest, 0)
            ]
        goes_on.set()
        assert [key for _, key in directory.reads.unverified([(None, key) for key in keys])] == keys[1:]
        assert is_cancelled or patience[0] <= stalled_seconds
    assert begun == keys[:2], "the thread has stopped after the record that it was reading"
