"""A disk that is mounted after the start is taken back, if it is the one that belongs there."""

import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
import trio

from mys3d import limits
from mys3d.blobs import identity
from mys3d.blobs.late import take_back_late_disks
from mys3d.blobs.store import BlobStore
from mys3d.disks.states import State
from tests.blobs.machine import CLUSTER, Machine, data_of, take_offline, until

NAMES = ("a", "b", "c")


@pytest.fixture
async def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    """Its disks have the only copy of each of 20 blobs."""
    monkeypatch.setattr(limits, "disk_probe_seconds", 0.002)
    made = Machine(tmp_path)
    async with made.started(NAMES, copies_count=1):
        await made.fill(20)
    return made


def unmount(machine: Machine, name: str) -> None:
    Path(machine.path(name)).rename(machine.root / f"disk-{name}")
    Path(machine.path(name)).mkdir()


def mount(machine: Machine, disk: str, name: str) -> None:
    (machine.root / f"disk-{disk}").rename(machine.path(name))


@asynccontextmanager
async def watching(machine: Machine) -> AsyncIterator[BlobStore]:
    async with machine.started(NAMES, copies_count=1) as blobs, trio.open_nursery() as nursery:
        nursery.start_soon(take_back_late_disks, blobs._directories)
        yield blobs
        nursery.cancel_scope.cancel()


async def test_its_blobs_are_served_again_and_its_mount_point_stayed_empty(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    unmount(machine, "b")
    async with watching(machine) as blobs:
        looks, look = [], identity.directory_of
        monkeypatch.setattr(identity, "directory_of", lambda path: looks.append(path) or look(path))
        await until(lambda: len(looks) > 3)
        assert (list(machine.folder("b").parent.iterdir()), blobs.disks.returned) == ([], set())
        mount(machine, "b", "b")
        await until(lambda: not any(machine.states().values()))
        assert [await machine.read(number) for number in range(20)] == [data_of(number) for number in range(20)]
        assert blobs.disks.returned == {str(machine.folder("b"))}
        await blobs.disks.replace(str(machine.folder("b")), str(machine.folder("b")))
        assert len(blobs.directories) == 3


async def test_a_disk_at_the_mount_point_of_another_is_not_written_to(machine: Machine) -> None:
    unmount(machine, "b"), unmount(machine, "c")
    before = {path.name: path.stat().st_mtime_ns for path in (machine.root / "disk-c").rglob("*")}
    async with watching(machine):
        mount(machine, "c", "b")
        await until(lambda: identity.directory_of(machine.folder("b")).hex() in machine.states()["b"])
    assert {path.name: path.stat().st_mtime_ns for path in (machine.root / "mnt" / "b").rglob("*")} == before


async def test_a_new_directory_of_this_cluster_is_not_the_missing_one(machine: Machine) -> None:
    unmount(machine, "b")
    async with watching(machine) as blobs:
        machine.folder("b").mkdir()
        identity.claim(machine.folder("b"), CLUSTER).release()
        await until(lambda: identity.directory_of(machine.folder("b")).hex() in machine.states()["b"])
        assert [path.name for path in machine.folder("b").iterdir()] == [identity.FILE]
        shutil.rmtree(machine.folder("b"))
        mount(machine, "b", "b")
        await until(lambda: len(blobs.directories) == 3)


async def test_a_disk_that_an_operator_has_removed_is_not_awaited(machine: Machine) -> None:
    unmount(machine, "b")
    async with machine.started(NAMES, copies_count=1) as blobs, trio.open_nursery() as nursery:
        nursery.start_soon(take_back_late_disks, blobs._directories)
        await blobs.disks.remove(machine.path("b"))
        mount(machine, "b", "b")
    assert sorted(machine.states()) == ["a", "c"]


async def test_a_disk_that_fails_after_its_return_waits_for_an_operator(machine: Machine) -> None:
    unmount(machine, "b")
    async with machine.started(NAMES, copies_count=1) as blobs:
        mount(machine, "b", "b")
        await take_back_late_disks(blobs._directories)
        take_offline(blobs.disks, machine.path("b"), "its sync failed")
        await blobs.disks.release_failed()
        await take_back_late_disks(blobs._directories)
        assert ("its sync failed" in machine.states()["b"], blobs.disks.returned) == (True, set())


async def test_a_disk_that_is_mounted_while_the_others_are_opened_is_taken_back_too(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    def mount_at_the_last(path: Path) -> str:
        if path == machine.folder("c") and (machine.root / "disk-a").exists():
            mount(machine, "a", "a")
        return str(path)

    unmount(machine, "a")
    monkeypatch.setattr(machine, "disk_of", mount_at_the_last)
    async with watching(machine) as blobs:
        assert blobs._directories.absent.in_state(State.LATE) == [machine.folder("a")]
        await until(lambda: blobs.disks.returned)
