"""Directories that are gone, wrong or hang, at the start and later."""

import fcntl
import os
import shutil
import threading
from pathlib import Path

import pytest
import trio
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.blobs import identity
from mys3d.blobs.space import reserve_bytes
from mys3d.disks import devices
from mys3d.disks.spindles import Spindles
from mys3d.duties.free_space import room_bytes
from mys3d.errors import Damaged, Unavailable
from mys3d.limits import MIB
from tests.blobs.machine import Machine, name_of, take_offline, until


async def test_no_known_directory_stops_a_start_or_is_filled(machine: Machine) -> None:
    async with machine.started("abcdef"):
        pass
    shutil.rmtree(machine.path("a"))
    shutil.rmtree(machine.folder("b"))
    machine.folder("b").mkdir()
    (machine.folder("c") / "directory.json").write_text("{")
    foreign = machine.folder("d") / "directory.json"
    foreign.write_text(foreign.read_text().replace(b"cluster".hex(), b"another".hex()))
    shutil.rmtree(machine.folder("e"))
    shutil.copytree(machine.folder("f"), machine.folder("e"))
    async with machine.started("abcdef"):
        await machine.put(1)
        words = {"a": "not mounted", "b": "empty", "c": "damaged", "d": "belongs to cluster", "e": "same directory"}
        assert {name: word for name, word in words.items() if word in machine.states()[name]} == words
        assert machine.holders(1) == ["f"]
    assert (machine.folder("a").exists(), list(machine.folder("b").iterdir())) == (False, [])


async def test_an_idle_node_notices_a_deleted_directory(machine: Machine) -> None:
    async with machine.started("ab") as blobs, trio.open_nursery() as nursery:
        heard, changes = machine.suspicions(), list[None]()
        blobs.disks.subscribe(lambda: changes.append(None))
        nursery.start_soon(blobs.maintain)
        shutil.rmtree(machine.path("a"))
        await until(lambda: changes)
        assert (heard, [bool(why) for why in machine.states().values()]) == ([(None, 1)], [True, False])
        nursery.cancel_scope.cancel()


async def test_a_loss_is_reported_before_the_usage_shows_it(machine: Machine) -> None:
    async with machine.started("ab") as blobs:
        heard = machine.suspicions()
        take_offline(blobs.disks, machine.path("a"), "its mirror failed")
        assert (machine.states()["a"], heard) == ("its mirror failed", [(None, 1)])
        await blobs.disks.release_failed()
        released = blobs.usage().directories[1]
        assert (len(blobs.depots), released.disk, released.offline) == (1, "a", "its mirror failed")


@pytest.mark.parametrize("hanging", ["a", "ab"])
async def test_a_disk_that_hangs_alone_goes_out_of_service(
    machine: Machine, hanging: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "disk_hung_seconds", 0.01)
    async with machine.started("ab") as blobs, trio.open_nursery() as nursery:
        machine.hanging = {name: threading.Event() for name in hanging}
        async with trio.open_nursery() as putting:
            putting.start_soon(machine.put, 1)
            await until(lambda: len(machine.waiting) == len(hanging) and (hanging == "ab" or machine.holders(1)))
            machine.now += limits.disk_stalled_seconds
            nursery.start_soon(blobs.maintain)
            if hanging == "ab":
                assert not any(map(blobs._depots._hangs_alone, blobs.depots))
                machine.hanging["b"].set()
        assert (machine.holders(1), "did not answer" in machine.states()["a"]) == (["b"], True)
        nursery.cancel_scope.cancel()


async def test_the_files_of_a_hung_disk_are_closed_once_it_answers(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "disk_hung_seconds", 0.01)
    async with machine.started("ab") as blobs, trio.open_nursery() as nursery:
        machine.hanging, lock = {"a": threading.Event()}, machine.folder("a") / identity.FILE

        def is_locked() -> bool:
            with lock.open() as file:
                try:
                    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    return True
            return False

        async with trio.open_nursery() as putting:
            putting.start_soon(machine.put, 1)
            await until(lambda: machine.waiting and machine.holders(1))
            machine.now += limits.disk_stalled_seconds
            nursery.start_soon(blobs.maintain)
        await blobs.disks.release_failed()
        assert is_locked()
        machine.hanging["a"].set()
        await until(lambda: not is_locked())
        nursery.cancel_scope.cancel()


async def test_a_damaged_disk_stays_while_it_is_needed_for_the_copies(machine: Machine) -> None:
    async with machine.started("ab"):
        await machine.fill(limits.damages_per_minute_max)
        for number in range(limits.damages_per_minute_max):
            machine.rot("a", number)
            with pytest.raises(Damaged):
                await machine.depot("a").read(name_of(number), 0, 9)
        assert machine.states() == {"a": "", "b": ""}


async def test_room_counts_the_copies_the_reserve_for_mirrors_and_the_capacity(machine: Machine) -> None:
    async with machine.started("abc") as blobs:
        assert room_bytes(blobs.usage()) == 3 * (300 * MIB - reserve_bytes(512 * MIB, False)) // 2
        blobs.disks.want(2, 2)
        assert room_bytes(blobs.usage()) == 3 * (300 * MIB - reserve_bytes(512 * MIB, True)) // 2
    async with machine.started("abc", capacity_bytes=20 * MIB) as blobs:
        assert room_bytes(blobs.usage()) == 10 * MIB


async def test_an_idle_disk_has_to_answer_before_another_one_counts_as_hanging_alone(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Both hang, as behind a controller that is being reset, but only one of them has been asked."""
    resumed, reading, pread = threading.Event(), set[int](), os.pread

    def hang(fd: int, size: int, offset: int) -> bytes:
        reading.add(fd)
        resumed.wait()
        return pread(fd, size, offset)

    monkeypatch.setattr(limits, "disk_hung_seconds", 0.1)
    async with machine.started("ab", 1) as blobs, trio.open_nursery() as nursery:
        await machine.put(1)
        machine.hanging["all"], asked = resumed, machine.depot(machine.holders(1)[0])
        asked._reader.nowait = False
        monkeypatch.setattr(asked._reader, "read_waiting", lambda *_: hang(asked.directory.identity.lock_fd, 0, 0))
        monkeypatch.setattr(os, "pread", hang)
        nursery.start_soon(machine.read, 1)
        await until(lambda: reading)
        machine.now += limits.disk_stalled_seconds
        nursery.start_soon(blobs.maintain)
        await until(lambda: len(reading) == 2 or asked.offline)
        machine.now += limits.disk_stalled_seconds
        assert (asked.offline, any(map(blobs._depots._hangs_alone, blobs.depots))) == (None, False)
        nursery.cancel_scope.cancel()


async def test_a_directory_with_blobs_that_is_left_out_stays_until_it_is_removed(machine: Machine) -> None:
    async with machine.started("a"):
        await machine.put(1)
    with capture_logs() as lines:
        async with machine.started("b", keeps_left_out=True):
            assert (machine.states(), machine.holders(1)) == ({"a": "", "b": ""}, ["a"])
    remedies = [line["remedy"] for line in lines if "no longer named" in line["event"]]
    assert remedies == [f"to stop using it, run `mys3d disk remove {machine.folder('a')}`"]
    shutil.rmtree(machine.folder("a"))
    async with machine.started("b") as blobs:
        assert "not mounted" in machine.states()["a"]
        await blobs.disks.remove(machine.path("a"))
        assert machine.states() == {"b": ""}


async def test_a_new_directory_on_the_system_disk_is_named_once_if_others_have_their_own(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(devices, "mount_of", lambda path: path.parent if path == machine.folder("a") else Path("/"))
    machine.disk_of = lambda path: "a" if path == machine.folder("a") else "system"
    with capture_logs() as lines:
        for names in ("b", "abc", "abc"):
            async with machine.started(names):
                pass
    assert [line["folder"] for line in lines if "system disk" in line["event"]] == [str(machine.folder("c"))]


@pytest.mark.parametrize("written_count", [0, 1])
async def test_a_directory_that_is_a_mount_point_stays_empty_without_its_disk(
    tmp_path: Path, written_count: int
) -> None:
    machine = Machine(tmp_path)
    async with machine.started(["a"], 1):
        await machine.fill(written_count)
        machine.folder("a").rename(tmp_path / "away")
        machine.folder("a").mkdir()
        with pytest.raises(Unavailable):
            await machine.put(1)
    assert list(machine.folder("a").iterdir()) == []


async def test_a_disk_that_may_be_asleep_counts_as_hung_only_after_the_time_of_a_spin_up(machine: Machine) -> None:
    spindles = Spindles(lambda _: True, lambda: machine.now)
    async with machine.started("a", 1, spindles=spindles) as blobs, trio.open_nursery() as nursery:
        machine.hanging = {"a": threading.Event()}
        nursery.start_soon(machine.put, 1)
        await until(lambda: machine.waiting)
        machine.now += 31
        assert not blobs.depots[0].is_hung() and spindles.spin_up_seconds() == 31
        machine.now += limits.spin_up_seconds_max - 31
        assert blobs.depots[0].is_hung() and not spindles.spin_up_seconds()
        machine.hanging["a"].set()


async def test_a_directory_that_the_start_command_adds_is_named_once(machine: Machine) -> None:
    with capture_logs() as lines:
        for names in ("ab", "abc", "abc"):
            async with machine.started(names):
                pass
    added = [line["folder"] for line in lines if line["event"] == "blobs.added_without_plan"]
    assert added == [str(machine.folder("c"))]
