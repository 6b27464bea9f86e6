"""The disks of one machine are file systems of their own, and fail on their own."""

import errno
import os
from collections.abc import Iterator
from functools import partial
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from mys3d.disks import devices
from mys3d.filesystem import durable
from tests.simulation import parking
from tests.simulation.drives import LIST_AREA, Drive, Failure, SystemDisk
from tests.simulation.files import PowerCut
from tests.simulation.machine import DISKS, OS, AnyPath, SimulatedPath
from tests.simulation.threads import HERE, SimulatedThreading, Worker, run_sync

D1, D2 = SimulatedPath("/simulated/t/d1"), SimulatedPath("/simulated/t/d2")


@pytest.fixture
def system(monkeypatch: pytest.MonkeyPatch) -> Iterator[SystemDisk]:
    monkeypatch.setattr(devices, "os", OS)
    monkeypatch.setattr(durable, "os", OS)
    DISKS["t"] = disk = SystemDisk("/simulated/t", Random(0))
    disk.on_power_cut = disk.lose_power
    for name in ("d1", "d2"):
        disk.mount(name, Drive(disk, 1 << 40, 0.002))
    disk.boot()
    yield disk
    DISKS.clear()


@pytest.fixture
def host(system: SystemDisk, nursery: trio.Nursery) -> Any:
    return SimpleNamespace(disk=system, nursery=nursery, waits={})


def test_each_drive_is_a_disk_of_its_own(system: SystemDisk) -> None:
    assert len({devices.disk_of(path) for path in (D1 / "blobs", D2 / "blobs", D1.parent / "state")}) == 3
    assert devices.disk_of(D1) == devices.disk_of(AnyPath(str(D1), "blobs"))
    (D1 / "file").touch()
    with pytest.raises(OSError, match="cross-device"):
        (D1 / "file").rename(D2 / "file")


def test_an_unmounted_drive_leaves_an_empty_directory_and_keeps_its_files(system: SystemDisk) -> None:
    durable.write_aside(D1 / "file", b"text")
    system.kill()
    drive = system.unmount("d1")
    system.boot()
    assert (list(D1.iterdir()), OS.path.ismount(D1)) == ([], False)
    system.mount("d1", drive)
    assert ((D1 / "file").read_bytes(), OS.path.ismount(D1)) == (b"text", True)


def test_a_power_cut_takes_different_amounts_from_the_drives(system: SystemDisk) -> None:
    lengths = set()
    for _ in range(10):
        for folder in (D1, D2):
            durable.write_aside(folder / "file", b"")
            (folder / "file").write_bytes(b"x" * 5000)
        system.lose_power()
        system.boot()
        lengths.add(tuple((folder / "file").read_bytes().count(b"x") for folder in (D1, D2)))
    assert any(one < other for one, other in lengths) and any(one > other for one, other in lengths)


@pytest.mark.parametrize("how", [each for each in Failure if each is not Failure.HUNG])
def test_a_drive_fails_from_one_call_on_and_the_other_one_works(system: SystemDisk, how: Failure) -> None:
    system.drives["d1"].fail(how, calls_count=8)
    durable.write_aside(D1 / "file", b"first")
    with pytest.raises(OSError) as raised:
        for _ in range(2):
            durable.write_aside(D1 / "file", b"later")
    assert raised.value.errno == (errno.EROFS if how is Failure.READ_ONLY else errno.EIO)
    durable.write_aside(D2 / "file", b"text")


def test_the_power_fails_between_the_lists_of_two_drives(system: SystemDisk) -> None:
    system.cut_after_area, system.trouble.calls_left = LIST_AREA, 6
    durable.write_aside(D2 / "other", b"its calls do not count")
    durable.write_aside(D1 / "mirrors.json", b"list")
    with pytest.raises(PowerCut):
        durable.write_aside(D2 / "mirrors.json", b"list")
    system.boot()
    assert [(folder / "mirrors.json").exists() for folder in (D1, D2)] == [True, False]


def test_an_image_brings_old_files_back(system: SystemDisk) -> None:
    durable.write_aside(D1 / "file", b"old")
    image = system.drives["d1"].image()
    durable.write_aside(D1 / "file", b"new")
    system.kill()
    system.drives["d1"].restore(image)
    system.boot()
    assert (D1 / "file").read_bytes() == b"old"


async def test_a_thread_stands_still_while_its_drive_hangs(host: Any, autojump_clock: MockClock) -> None:
    HERE.set(host)
    host.disk.drives["d1"].fail(Failure.HUNG)
    with trio.move_on_after(10.0) as scope:
        await run_sync(durable.write_aside, D1 / "file", b"late", abandon_on_cancel=True)
    await run_sync(durable.write_aside, D2 / "file", b"text")
    assert scope.cancelled_caught and not (D1 / "file").exists()
    host.disk.drives["d1"].recover()
    await trio.sleep(1.0)
    assert (D1 / "file").read_bytes() == b"late"


@pytest.mark.parametrize("kind", [SimulatedThreading.Lock, SimulatedThreading.RLock])
async def test_the_event_loop_must_not_wait_for_a_drive_that_hangs(
    host: Any, autojump_clock: MockClock, kind: Any
) -> None:
    HERE.set(host)
    host.disk.drives["d1"].fail(Failure.HUNG)
    lock, fd = kind(), OS.open(D1, os.O_RDONLY)

    def sync() -> None:
        with lock:
            OS.fsync(fd)

    with trio.move_on_after(1.0):
        await run_sync(sync, abandon_on_cancel=True)
    for waiting in (lambda: OS.fsync(fd), lock.acquire):
        with pytest.raises(parking.LoopBlocked):
            waiting()
    host.disk.kill()
    await trio.sleep(1.0)
    assert not host.disk.threads.parked and not lock.locked()


@pytest.mark.parametrize("chance", [0.0, 1.0])
async def test_the_syncs_of_workers_end_in_any_order(
    host: Any, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch, chance: float
) -> None:
    HERE.set(host)
    monkeypatch.setattr("tests.simulation.drives.PARKING_CHANCE", chance)

    def write_both() -> tuple[str, ...]:
        ended, done = [], SimulatedThreading.Lock()

        def write(folder: SimulatedPath) -> None:
            durable.write_aside(folder / "file", b"text")
            ended.append(folder.name)
            if len(ended) == 2:
                done.release()

        done.acquire()
        for folder in (D1, D2):
            Worker().submit(partial(write, folder))
        assert done.acquire(timeout=1.0)
        return tuple(ended)

    assert {await run_sync(write_both) for _ in range(12)} == {("d1", "d2"), ("d2", "d1")}
