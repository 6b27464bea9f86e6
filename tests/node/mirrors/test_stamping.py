"""Histories and stamps are written so that no crash and no full disk makes a node doubt its own disks."""

import errno
import itertools
import os
import shutil

import pytest

from mys3d.errors import Unavailable
from mys3d.node.mirrors import keeper
from tests.node.ownership.machine import listing


class Crash(Exception):
    pass


@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize("survive", [0, pytest.param(1, marks=pytest.mark.slow)])
@pytest.mark.parametrize("is_copy", [False, True])
async def test_a_start_may_crash_at_any_file(machine, monkeypatch, is_copy, survive, is_old) -> None:
    machine.survive, rename = survive, os.rename
    await machine.write("d1 d2", "old", is_new=True)
    if is_old:
        machine.as_of_0_12()
    machine.copy("d1 d2 state", "i1 i2 notes")
    if is_copy:
        await machine.write("d1 d2", "new")
    names, before = "c1 c2" if is_copy else "d1 d2", listing(machine.root / "d2")
    for files_count in itertools.count():
        machine.copy("i1 i2 notes", f"{names} state")
        left = iter(range(files_count))

        def crashing(*paths, left=left) -> None:
            if next(left, None) is None:
                raise Crash
            rename(*paths)

        try:
            with monkeypatch.context() as patch:
                patch.setattr(os, "rename", crashing)
                async with machine.server(names) as run:
                    run.crashes = True
            break
        except Crash:
            run = await machine.write(names)
            assert (run.writes, run.metadata.stamper.history.lineage.is_fork) == (("old",), is_copy)
    assert files_count > 3
    assert not is_copy or listing(machine.root / "d2") == before


async def test_a_node_starts_on_a_full_disk_and_records_its_run_once_there_is_room(machine, monkeypatch) -> None:
    def full(*_) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    await machine.write("d1 d2", is_new=True)
    with monkeypatch.context() as patch:
        patch.setattr(keeper, "write_aside", full)
        async with machine.server("d1 d2") as run:
            assert run.metadata.stamper.history.lineage.runs_count == 1
            patch.undo()
    assert (await machine.write("d1 d2")).metadata.stamper.history.lineage.runs_count == 3


@pytest.mark.parametrize("is_empty", [True, False])
async def test_no_stamp_goes_to_what_has_taken_the_place_of_a_disk(machine, is_empty) -> None:
    async with machine.server("d1 d2", is_new=True) as run:
        folders = run.folders
        machine.remount("d2/blobs", "away")
        if not is_empty:
            shutil.copy(machine.root / "away" / "directory.json", folders[1])
        run.metadata.stamper.step(folders, {})
        assert not (folders[1] / "stamp.json").exists()


async def test_a_disk_of_another_cluster_gets_no_stamp(machine) -> None:
    for names in ("a1", "b1 b2"):
        await machine.write(names, is_new=True)
    machine.as_of_0_12()
    with pytest.raises(Unavailable, match="belongs to cluster"):
        await machine.write("a1 b2")
    assert not list((machine.root / "b2").rglob("stamp.json"))
