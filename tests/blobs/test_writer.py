"""A put reaches the wanted number of disks before it returns, whatever one of them does."""

import threading

import pytest
import trio

from mys3d import limits
from mys3d.errors import Damaged, Unavailable
from mys3d.model.digest import partition_of
from mys3d.model.names import GcEpoch
from tests.blobs.machine import EPOCH, Machine, data_of, name_of, take_offline, until


async def test_copies_are_on_different_disks_and_on_all_if_there_are_fewer(machine: Machine) -> None:
    async with machine.started(["a1", "a2", "b", "c"]) as blobs:
        await machine.fill(30)
        await machine.put(30)
        assert all(len({name[0] for name in machine.holders(number)}) == 2 for number in range(31))
        assert (blobs.usage().blobs_count, blobs.usage().copies_count) == (62, 2)
        await machine.put(31, disks_min=9)
        assert [name[0] for name in machine.holders(31)] == ["a", "b", "c"]
        take_offline(blobs.disks, machine.path("b"), "for the test")
        take_offline(blobs.disks, machine.path("c"), "for the test")
        await machine.put(32)
        assert (len(machine.holders(32)), blobs.usage().copies_count, blobs.usage().is_writable) == (1, 1, True)


async def test_copies_are_written_in_parallel_and_a_put_waits_for_both(machine: Machine) -> None:
    async with machine.started("ab") as blobs, trio.open_nursery() as nursery:
        machine.hanging = {name: threading.Event() for name in "ab"}
        nursery.start_soon(machine.put, 1)
        await until(lambda: len(machine.waiting) == 2)
        machine.hanging["a"].set()
        await until(lambda: machine.holders(1) == ["a"])
        assert nursery.child_tasks
        assert not blobs.forget(name_of(1), GcEpoch(99))
        machine.hanging["b"].set()


async def test_a_running_put_makes_the_copies_that_are_wanted_when_it_ends(machine: Machine) -> None:
    async with machine.started("ab", 1) as blobs:
        machine.hanging = {name: threading.Event() for name in machine.preferred(1)[:1]}
        async with trio.open_nursery() as nursery:
            nursery.start_soon(machine.put, 1)
            await until(lambda: machine.waiting)
            blobs.disks.want(2, 2)
            machine.hanging[machine.waiting.pop()].set()
        assert machine.holders(1) == ["a", "b"]


async def test_deduplication_makes_the_lacking_copies_or_says_no(machine: Machine) -> None:
    async with machine.started("ab", 1) as blobs:
        await machine.fill(5)
        blobs.disks.want(2, 2)
        assert await blobs.have(name_of(0), EPOCH)
        await machine.put(1)
        await blobs.put_many([(name_of(2), data_of(2))], EPOCH)
        machine.rot("a", 0)
        assert await blobs.have(name_of(0), EPOCH)
        assert [machine.holders(number) for number in range(3)] == [["a", "b"]] * 3
        machine.full = {"a", "b"}
        assert [await blobs.have(name_of(number), EPOCH) for number in (2, 3, 99)] == [True, False, False]


async def test_a_disk_that_fails_or_is_full_is_replaced_by_the_next(machine: Machine) -> None:
    async with machine.started("abcd") as blobs:
        first, second, *rest = machine.preferred(1)
        machine.failing, machine.full = {first}, {second}
        await machine.put(1)
        assert machine.holders(1) == sorted(rest)
        (failed,) = (each for each in blobs.usage().directories if each.offline)
        assert (failed.disk, failed.errors_count) == (first, 1)


async def test_with_room_on_too_few_disks_nothing_is_written(machine: Machine) -> None:
    async with machine.started("ab") as blobs:
        machine.full = {"a"}
        with pytest.raises(Unavailable, match="2 copies are wanted"):
            await machine.put(1)
        assert (machine.holders(1), blobs.usage().is_writable) == ([], False)


async def test_a_disk_that_stalls_is_passed_over_and_its_late_copy_reported(machine: Machine) -> None:
    async with machine.started("abc"):
        heard, (slow, *rest) = machine.suspicions(), machine.preferred(1)
        machine.hanging = {slow: threading.Event()}
        async with trio.open_nursery() as nursery:
            nursery.start_soon(machine.put, 1)
            await until(lambda: machine.waiting)
            machine.now += limits.disk_stalled_seconds
        assert (machine.holders(1), heard) == (sorted(rest), [(partition_of(name_of(1)), 0)])
        await machine.fill(10)
        assert all(machine.holders(number) == sorted(rest) for number in range(10))


async def test_a_cancelled_put_that_leaves_one_copy_is_reported(machine: Machine) -> None:
    async with machine.started("ab"), trio.open_nursery() as nursery:
        heard, machine.hanging = [], {"a": threading.Event()}
        machine.blobs.disks.subscribe_unfinished(heard.append)
        nursery.start_soon(machine.put, 1)
        await until(lambda: machine.holders(1))
        nursery.cancel_scope.cancel()
    assert heard == [name_of(1)]


async def test_a_read_fails_over_and_reports_the_damage(machine: Machine) -> None:
    async with machine.started("ab") as blobs:
        await machine.put(1)
        heard, (first, second) = machine.suspicions(), machine.preferred(1)
        machine.rot(first, 1)
        assert await machine.read(1) == data_of(1)
        assert (machine.holders(1), heard) == ([second], [(partition_of(name_of(1)), 1)])
        machine.rot(second, 1)
        with pytest.raises(Damaged):
            await machine.read(1)
        assert not blobs.holds(name_of(1))


async def test_a_read_leaves_a_disk_that_hangs(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "disk_stalled_seconds", 0.01)
    async with machine.started("ab"):
        await machine.put(1)
        reader, machine.hanging["read"] = machine.directory(machine.preferred(1)[0]).reads.reader, threading.Event()
        reader.nowait = False
        monkeypatch.setattr(reader, "read_waiting", lambda *_: machine.hanging["read"].wait())
        assert await machine.read(1) == data_of(1)


async def test_a_touch_outlasts_the_disk_that_has_it_in_its_row(machine: Machine) -> None:
    async with machine.started("ab", 1) as blobs:
        await machine.put(1, touch=3)
        blobs.disks.want(2, 2)
        await machine.put(1, touch=7)
        take_offline(blobs.disks, machine.path(machine.preferred(1)[1]), "for the test")
        assert not blobs.forget(name_of(1), GcEpoch(6))
        assert blobs.forget(name_of(1), GcEpoch(7))


async def test_no_put_is_acknowledged_on_a_deleted_directory(machine: Machine) -> None:
    async with machine.started("ab"):
        await machine.put(1)
        (machine.folder("a") / "directory.json").unlink()
        await machine.put(1)
        assert machine.holders(1) == ["b"]
        (machine.folder("b") / "00000001.volume").unlink()
        with pytest.raises(Unavailable, match="No such file"):
            await machine.put(2)


async def test_a_disk_whose_queue_is_full_is_passed_over(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "blob_puts_waiting_max", 1)
    async with machine.started("ab", 1), trio.open_nursery() as nursery:
        busy, other = machine.preferred(0)
        machine.hanging = {busy: threading.Event()}
        nursery.start_soon(machine.put, 0)
        await until(lambda: machine.waiting)
        number = next(number for number in range(1, 99) if machine.preferred(number)[0] == busy)
        await machine.put(number)
        assert machine.holders(number) == [other]
        machine.hanging[busy].set()
