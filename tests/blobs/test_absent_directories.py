"""Directories that are gone, wrong or hang, at the start and later."""

import shutil
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.blobs.space import reserve_bytes
from mys3d.disks import devices
from mys3d.duties.free_space import room_bytes
from mys3d.errors import Damaged, Unavailable
from mys3d.limits import MIB
from tests.blobs.machine import Machine, name_of, take_offline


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


async def test_a_loss_is_reported_before_the_usage_shows_it(machine: Machine) -> None:
    async with machine.started("ab") as blobs:
        heard = machine.suspicions()
        take_offline(blobs.disks, machine.path("a"), "its mirror failed")
        assert (machine.states()["a"], heard) == ("its mirror failed", [(None, 1)])
        await blobs.disks.release_failed()
        released = blobs.usage().directories[1]
        assert (len(blobs.directories), released.disk, released.offline) == (1, "a", "its mirror failed")


async def test_a_damaged_disk_stays_while_it_is_needed_for_the_copies(machine: Machine) -> None:
    async with machine.started("ab"):
        await machine.fill(limits.damages_per_minute_max)
        for number in range(limits.damages_per_minute_max):
            machine.rot("a", number)
            with pytest.raises(Damaged):
                await machine.directory("a").reads.read(name_of(number), 0, 9)
        assert machine.states() == {"a": "", "b": ""}


async def test_room_counts_the_copies_the_reserve_for_mirrors_and_the_capacity(machine: Machine) -> None:
    async with machine.started("abc") as blobs:
        assert room_bytes(blobs.usage()) == 3 * (300 * MIB - reserve_bytes(512 * MIB, False)) // 2
        blobs.disks.want(2, 2)
        assert room_bytes(blobs.usage()) == 3 * (300 * MIB - reserve_bytes(512 * MIB, True)) // 2
    async with machine.started("abc", capacity_bytes=20 * MIB) as blobs:
        assert room_bytes(blobs.usage()) == 10 * MIB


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


async def test_a_directory_that_the_start_command_adds_is_named_once(machine: Machine) -> None:
    with capture_logs() as lines:
        for names in ("ab", "abc", "abc"):
            async with machine.started(names):
                pass
    added = [line["folder"] for line in lines if line["event"] == "blobs.added_without_plan"]
    assert added == [str(machine.folder("c"))]
