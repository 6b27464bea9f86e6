"""A start marks its directories first, and a disk that was absent when it returns."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from mys3d.filesystem.format_numbers import format_in, renumber_file
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors import files
from mys3d.node.mirrors.keeper import Keeper
from mys3d.node.ownership import format_marks
from tests.node.ownership.machine import Machine

MARKED = {"identity": 2, "directory.json": 3, "mirrors.json": 2}


def unmarked_in(*disks: Path) -> list[str]:
    found = [path for disk in disks for name in MARKED for path in disk.rglob(name)]
    assert found
    return sorted(path.name for path in found if format_in(path.read_bytes()) != MARKED[path.name])


def as_of_0_13(*disks: Path, **changes: object) -> None:
    for disk in disks:
        for path in (*disk.rglob("identity"), *disk.rglob("directory.json")):
            renumber_file(path, {2: 1, 3: 1})
        for path in disk.rglob(finding.LIST_NAME):
            record = finding.read(path)
            listed = replace(record.committed, is_marked=False, **changes)
            path.write_bytes(finding.packed(replace(record, format=1, committed=listed)))


@pytest.fixture
async def upgraded(machine: Machine) -> Machine:
    machine.survive = 1
    await machine.write("d1 d2 d3", "old", is_new=True)
    as_of_0_13(*machine.paths("d1 d2 d3"))
    return machine


async def test_identities_and_blobs_are_marked_before_the_first_other_write(upgraded: Machine, monkeypatch) -> None:
    def crash(_: Keeper) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(Keeper, "open", crash)
    with pytest.raises(KeyboardInterrupt):
        await upgraded.write("d1")
    assert unmarked_in(*upgraded.paths("d1 d2 d3")) == ["mirrors.json"] * 3


@pytest.mark.parametrize("count", range(5))
async def test_a_crash_while_marking_is_finished_by_the_next_start(upgraded: Machine, count: int) -> None:
    left = iter(range(count))

    def crashing(*given: object) -> None:
        if next(left, None) is None:
            raise KeyboardInterrupt
        renumber_file(*given)

    with pytest.MonkeyPatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(format_marks, "renumber_file", crashing)
        await upgraded.write("d1")
    run = await upgraded.write("d1", "new")
    assert (run.writes, run.missing, unmarked_in(*upgraded.paths("d1 d2 d3"))) == (("old", "new"), [], [])


async def test_an_absent_disk_is_marked_when_it_returns_and_its_mount_point_stays_empty(upgraded: Machine) -> None:
    upgraded.remount("d2", "away")
    await upgraded.write("d1", "new")
    assert list((upgraded.root / "d2").iterdir()) == []
    (upgraded.root / "away").replace(upgraded.root / "d2")
    assert unmarked_in(upgraded.root / "d2") == ["directory.json", "identity", "mirrors.json"]
    await upgraded.write("d1")
    assert unmarked_in(upgraded.root / "d2") == []


async def test_the_mark_does_not_make_an_identity_look_rotten(upgraded: Machine) -> None:
    path = upgraded.root / "d1" / "identity"
    old = {"identity": path.read_bytes()}
    await upgraded.write("d1")
    assert path.read_bytes() != old["identity"]
    assert files.digests_of({"identity": path.read_bytes()}) == files.digests_of(old)
