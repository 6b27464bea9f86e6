"""A disk is added, replaced and removed while the store serves, and the next start knows it."""

import shutil

import pytest
import trio

from mys3d.blobs.record import RECORDS_START
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.ports import DirectoryUsage
from tests.blobs.machine import Machine, data_of, name_of, take_offline

COUNT = 16


async def test_an_added_disk_stays_and_counts_once_when_it_is_configured(machine: Machine) -> None:
    async with machine.started("a") as blobs:
        await blobs.disks.add(machine.path("b"), 1234)
        await machine.put(1)
    for names in ("a", "ab"):
        async with machine.started(names):
            assert (machine.holders(1), machine.directory("b").capacity_bytes) == (["a", "b"], 1234)


@pytest.mark.parametrize("full", [set(), {"b"}])
async def test_a_disk_that_the_roster_has_forgotten_is_added_again_with_its_blobs(
    machine: Machine, full: set[str]
) -> None:
    async with machine.started("a", copies_count=1) as blobs:
        await blobs.disks.add(machine.path("b"))
        await machine.fill(COUNT)
        holders = [machine.holders(number) for number in range(COUNT)]
    assert ["b"] in holders
    (machine.root / "data" / "directories.json").unlink()
    machine.full = full
    async with machine.started("a", copies_count=1) as blobs:
        doubts = (await blobs.disks.inspect(machine.path("b"))).doubts
        assert any(doubt.is_a("disks.added-full") for doubt in doubts) == bool(full)
        with pytest.raises(Rejected, match="another node"):
            await blobs.disks.add(machine.path("b"))
        await blobs.disks.add(machine.path("b"), insists=True)
    async with machine.started("a", copies_count=1) as blobs:
        assert [machine.holders(number) for number in range(COUNT)] == holders
        for number in range(COUNT):
            assert await blobs.read(name_of(number), 0, len(data_of(number))) == data_of(number)


async def test_a_removal_outlasts_a_restart_and_ends_when_the_directory_is_empty(machine: Machine) -> None:
    folder = str(machine.folder("a"))
    async with machine.started("abc") as blobs:
        await machine.fill(COUNT)
        await blobs.disks.remove(machine.path("a"))
        await blobs.disks.cancel_removal(folder)
        assert await machine.misplaced(COUNT) == []
        await blobs.disks.remove(folder)
    (machine.folder("a") / "mirror").mkdir()
    async with machine.started("abc") as blobs:
        leaving = blobs.usage().directories[0]
        assert (leaving.is_leaving, leaving.is_writable, leaving.room_bytes) == (True, False, 0)
        assert not await blobs.disks.finish_removal(folder)
        await machine.tidy(COUNT)
        heard = machine.suspicions()
        assert await blobs.disks.finish_removal(folder)
        assert {count for _, count in heard} == {0}
    assert [path.name for path in machine.folder("a").iterdir()] == ["mirror"]
    async with machine.started("abc") as blobs:
        assert list(machine.states()) == ["b", "c"]
        assert all(machine.holders(number) == ["b", "c"] for number in range(COUNT))
        await blobs.disks.add(machine.path("a"))
        assert machine.states() == {"a": "", "b": "", "c": ""}


async def test_a_failed_disk_is_replaced_by_itself_by_an_empty_one_or_elsewhere(machine: Machine) -> None:
    path = machine.path("a")
    async with machine.started("ab") as blobs:
        await machine.put(1)
        take_offline(blobs.disks, path, "a cable came loose")
        await blobs.disks.replace(path, path)
        assert machine.holders(1) == ["a", "b"]
        shutil.rmtree(path)
        take_offline(blobs.disks, path, "it died")
        await blobs.disks.replace(path, path)
        assert (machine.states(), machine.holders(1)) == ({"a": "", "b": ""}, ["b"])
        take_offline(blobs.disks, path, "it died again")
        await blobs.disks.replace(path, machine.path("c"))
        await blobs.disks.replace(machine.path("b"), machine.path("d"))
    async with machine.started("ab") as blobs:
        assert machine.states() == {"b": "", "c": "", "d": ""}
        assert [each.is_leaving for each in blobs.usage().directories] == [True, False, False]


async def test_a_removal_that_would_cost_copies_is_refused_but_a_failed_disk_is_forgotten(machine: Machine) -> None:
    async with machine.started("abc") as blobs:
        await machine.fill(COUNT)
        machine.full = {"b", "c"}
        with pytest.raises(Rejected, match="there is room for") as refused:
            await blobs.disks.remove(machine.path("a"))
        assert refused.value.reason is Reason.STILL_NEEDED
        take_offline(blobs.disks, machine.path("c"), "for the test")
        await blobs.disks.remove(machine.path("c"))
        with pytest.raises(Rejected, match="kept on 2 disks, and 1 would be left"):
            await blobs.disks.remove(machine.path("a"))
        take_offline(blobs.disks, machine.path("b"), "for the test")
        for name, words in (("a", "no other directory"), ("c", "no directory of this node")):
            with pytest.raises(Rejected, match=words):
                await blobs.disks.remove(machine.path(name))
        with pytest.raises(Rejected, match="not being removed"):
            await blobs.disks.cancel_removal(machine.path("a"))


async def test_a_change_that_cannot_be_saved_does_not_happen_and_can_be_repeated(machine: Machine) -> None:
    async with machine.started("a") as blobs:
        shutil.rmtree(machine.root / "data")
        with pytest.raises(Unavailable, match="cannot be written"):
            await blobs.disks.add(machine.path("b"))
        assert list(machine.states()) == ["a"]
        (machine.root / "data").mkdir()
        await blobs.disks.add(machine.path("b"))
        assert list(machine.states()) == ["a", "b"]


@pytest.mark.parametrize("damage", ["record", "volume"])
async def test_a_removal_deletes_nothing_that_could_not_be_copied(machine: Machine, damage: str) -> None:
    volume = machine.folder("a") / "00000001.volume"
    async with machine.started("a", 1) as blobs:
        await machine.put(0)
        if damage == "record":  # as a bad cable does it: the bytes on the disk may be right
            machine.rot("a", 0)
            await blobs.examine(name_of(0))
    if damage == "volume":
        volume.write_bytes(bytes(RECORDS_START) + volume.read_bytes()[RECORDS_START:])
    async with machine.started("a", 1) as blobs:
        await blobs.disks.replace(machine.path("a"), machine.path("b"))
        assert await blobs.disks.finish_removal(str(machine.folder("a")))
        assert (list(machine.states()), data_of(0)[1:] in volume.read_bytes()) == (["b"], True)


async def test_a_removal_deletes_nothing_of_another_directory_that_has_taken_its_path(machine: Machine) -> None:
    async with machine.started("ab", 1) as blobs:
        await blobs.disks.remove(machine.path("a"))
        await machine.put(0)
        machine.folder("a").rename(machine.root / "away")
        shutil.copytree(machine.folder("b"), machine.folder("a"), ignore=shutil.ignore_patterns("index"))
        assert not await blobs.disks.finish_removal(str(machine.folder("a")))
        assert (machine.folder("a") / "00000001.volume").exists()


async def test_a_directory_is_leaving_until_its_files_are_deleted(
    machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen: list[DirectoryUsage] = []
    async with machine.started("abc", 1) as blobs:

        def look(_: object) -> None:
            seen.append(trio.from_thread.run_sync(blobs.usage).directories[-1])

        monkeypatch.setattr("mys3d.blobs.opening.delete_all", look)
        for name in "ab":
            await blobs.disks.remove(machine.path(name))
        assert await blobs.disks.finish_removal(str(machine.folder("a")))
        shutil.rmtree(machine.root / "data")
        with pytest.raises(Unavailable, match="cannot be written"):
            await blobs.disks.finish_removal(str(machine.folder("b")))
        failed = blobs.usage().directories[-1]
    assert [(each.is_leaving, bool(each.offline)) for each in (*seen, failed)] == [(True, False), (False, True)]


async def test_an_examination_names_every_directory_with_a_good_copy(machine: Machine) -> None:
    async with machine.started("ab", 2) as blobs:
        await machine.put(0)
        found = await blobs.examine(name_of(0))
    assert {found.directory, *found.further_directories} == {str(machine.folder(name)) for name in "ab"}
