"""Copies are made, moved and dropped between the disks of a node, and the last good one is never lost."""

import threading

import pytest
import trio

from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.names import GcEpoch
from tests.blobs.machine import EPOCH, Machine, data_of, name_of, take_offline, until

COUNT = 24


async def test_lost_copies_are_made_again_without_a_touch(machine: Machine) -> None:
    async with machine.started("abc") as blobs:
        await machine.fill(COUNT)
        assert await machine.misplaced(COUNT) == []
        lost = {name_of(number) for number in range(COUNT) if "a" in machine.holders(number)}
        take_offline(blobs.disks, machine.path("a"), "for the test")
        found = await machine.misplaced(COUNT)
        assert {(each.blob.digest, *each[1:]) for each in found} == {(name, 1, 1, 0) for name in lost}
        machine.full = {"b", "c"}
        with pytest.raises(Unavailable, match="free space"):
            await blobs.disks.copy([each.blob for each in found])
        machine.full = set()
        await blobs.disks.copy([each.blob for each in found])
        assert all(machine.holders(number) == ["b", "c"] for number in range(COUNT))
        assert not blobs.forget(name_of(0), GcEpoch(EPOCH - 1))
        assert all(blobs.forget(name_of(number), EPOCH) for number in range(COUNT))
        assert blobs.usage().blobs_count == 0


async def test_a_new_disk_gets_its_share_if_it_has_room(machine: Machine) -> None:
    async with machine.started("ab") as blobs:
        await machine.fill(COUNT)
        await blobs.disks.add(machine.path("c"))
        machine.full = {"c"}
        assert await machine.misplaced(COUNT) == []
        machine.full = set()
        await machine.tidy(COUNT, None)
        assert all(machine.holders(number) == sorted(machine.preferred(number)[:2]) for number in range(COUNT))
        assert machine.directory("c").storage.index.blobs_count > 0
        assert await machine.misplaced(COUNT) == []


async def test_a_damaged_copy_is_never_the_one_that_is_kept(machine: Machine) -> None:
    async with machine.started("ab") as blobs:
        await machine.fill(2)
        blobs.disks.want(1, 1)
        machine.rot(machine.preferred(0)[0], 0)
        await machine.tidy(2)
        assert [await machine.read(number) for number in range(2)] == [data_of(0), data_of(1)]
        assert (blobs.usage().blobs_count, await machine.misplaced(2)) == (2, [])


async def test_a_surplus_copy_of_a_touched_blob_stays_and_its_touch_is_kept(machine: Machine) -> None:
    async with machine.started("ab", 1) as blobs:
        await machine.put(0, touch=3)
        await machine.put(0, touch=7, disks_min=2)
        for touch_max in (None, 6):
            await machine.tidy(1, touch_max)
            assert machine.holders(0) == ["a", "b"]
        await machine.tidy(1, 7)
        assert (machine.holders(0), blobs.touched(name_of(0))) == (machine.preferred(0)[:1], 7)


async def test_a_leaving_disk_waits_for_two_copies_of_a_touched_blob_and_not_for_more(machine: Machine) -> None:
    async with machine.started("abc", 1) as blobs:
        await machine.put(0, disks_min=3)  # as a move leaves it that was interrupted before its drop
        await blobs.disks.remove(machine.path("a"))
        await machine.tidy(1, None)
        assert machine.holders(0) == ["b", "c"]
        await blobs.disks.remove(machine.path("b"))
        with pytest.raises(Unavailable, match="needs 2 disks"):
            await machine.tidy(1, None)
        assert machine.holders(0) == ["b", "c"]


async def test_no_copy_is_dropped_when_its_new_place_fails(machine: Machine) -> None:
    async with machine.started("abc") as blobs:
        await machine.fill(COUNT)
        await blobs.disks.remove(machine.path("a"))
        held_count, machine.failing = machine.directory("a").storage.index.blobs_count, {"b"}
        with pytest.raises(Unavailable):
            await machine.tidy(COUNT)
        assert machine.directory("a").storage.index.blobs_count == held_count
        await machine.put(99)
        assert machine.holders(99) == ["a", "c"]  # it is needed again


async def test_a_blob_that_is_being_put_does_not_count_as_lacking(machine: Machine) -> None:
    async with machine.started("ab"), trio.open_nursery() as nursery:
        machine.hanging = {"a": threading.Event()}
        nursery.start_soon(machine.put, 0)
        await until(lambda: machine.holders(0))
        assert await machine.misplaced(1) == []
        machine.hanging["a"].set()


async def test_no_copy_is_dropped_while_the_directories_seem_to_be_too_few_disks(machine: Machine) -> None:
    async with machine.started("abc"):
        await machine.fill(COUNT)
    machine.disk_of = lambda _: "one"  # as in a sandbox that shows all volumes as one file system
    async with machine.started("abc") as blobs:
        assert await machine.misplaced(COUNT) == []
        await blobs.disks.remove(machine.path("a"))
        held = [[name for name in machine.holders(number) if name != "a"] for number in range(COUNT)]
        await blobs.disks.tidy([BlobRef(name_of(number), len(data_of(number))) for number in range(COUNT)], EPOCH)
        assert [machine.holders(number) for number in range(COUNT)] == held
        blobs.disks.want(1, 1)
        await machine.tidy(COUNT)
        assert blobs.usage().blobs_count == COUNT
