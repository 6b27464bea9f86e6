"""Disks that vanish or hang while the store is open."""

import fcntl
import os
import shutil
import threading

import pytest
import trio

from mys3d import limits
from mys3d.blobs import identity, watching
from mys3d.disks.spindles import Spindles
from tests.blobs.machine import Machine, until


async def test_an_idle_node_notices_a_deleted_directory(machine: Machine) -> None:
    async with machine.started("ab") as blobs, trio.open_nursery() as nursery:
        heard, changes = machine.suspicions(), list[None]()
        blobs.disks.subscribe(lambda: changes.append(None))
        nursery.start_soon(blobs.maintain)
        shutil.rmtree(machine.path("a"))
        await until(lambda: changes)
        assert (heard, [bool(why) for why in machine.states().values()]) == ([(None, 1)], [True, False])
        nursery.cancel_scope.cancel()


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
                assert not any(watching._hangs_alone(blobs._directories, each) for each in blobs.directories)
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
        machine.hanging["all"], asked = resumed, machine.directory(machine.holders(1)[0])
        asked.reads.reader.nowait = False
        monkeypatch.setattr(asked.reads.reader, "read_waiting", lambda *_: hang(asked.storage.identity.lock_fd, 0, 0))
        monkeypatch.setattr(os, "pread", hang)
        nursery.start_soon(machine.read, 1)
        await until(lambda: reading)
        machine.now += limits.disk_stalled_seconds
        nursery.start_soon(blobs.maintain)
        await until(lambda: len(reading) == 2 or asked.offline)
        machine.now += limits.disk_stalled_seconds
        assert (asked.offline, any(watching._hangs_alone(blobs._directories, each) for each in blobs.directories)) == (
            None,
            False,
        )
        nursery.cancel_scope.cancel()


async def test_a_disk_that_may_be_asleep_counts_as_hung_only_after_the_time_of_a_spin_up(machine: Machine) -> None:
    spindles = Spindles(lambda _: True, lambda: machine.now)
    async with machine.started("a", 1, spindles=spindles) as blobs, trio.open_nursery() as nursery:
        machine.hanging = {"a": threading.Event()}
        nursery.start_soon(machine.put, 1)
        await until(lambda: machine.waiting)
        machine.now += 31
        assert not blobs.directories[0].threads.is_hung() and spindles.spin_up_seconds() == 31
        machine.now += limits.spin_up_seconds_max - 31
        assert blobs.directories[0].threads.is_hung() and not spindles.spin_up_seconds()
        machine.hanging["a"].set()
