"""Histories and stamps are written so that no crash and no full disk makes a node doubt its own disks."""

import errno
import itertools
import os
import shutil
from contextlib import suppress

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Rejected, Unavailable
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors import keeper
from mys3d.node.ownership import stamps
from tests.node.ownership.machine import REFUSALS, listing


class Crash(Exception):
    pass


async def start_crashes(machine, names: str, files_count: int) -> bool:
    """Start the node, and end it after so many files. False: the start wrote no more than these."""
    left, rename = iter(range(files_count)), os.rename

    def crashing(*paths) -> None:
        if next(left, None) is None:
            raise Crash
        rename(*paths)

    with pytest.MonkeyPatch.context() as patch, suppress(Crash):
        patch.setattr(os, "rename", crashing)
        async with machine.server(names) as run:
            run.crashes = True
        return False
    return True


@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize("survive", [0, pytest.param(1, marks=pytest.mark.slow)])
@pytest.mark.parametrize("is_copy", [False, True])
async def test_a_start_may_crash_at_any_file(machine, is_copy, survive, is_old) -> None:
    machine.survive = survive
    await machine.write("d1 d2", "old", is_new=True)
    if is_old:
        machine.as_of_0_12()
    machine.copy("d1 d2 state", "i1 i2 notes")
    if is_copy:
        await machine.write("d1 d2", "new")
    names, before = "c1 c2" if is_copy else "d1 d2", listing(machine.root / "d2")
    for files_count in itertools.count():
        machine.copy("i1 i2 notes", f"{names} state")
        if not await start_crashes(machine, names, files_count):
            break
        run = await machine.write(names)
        assert (run.writes, run.metadata.stamper.history.lineage.is_fork) == (("old",), is_copy)
    assert files_count > 3
    assert not is_copy or listing(machine.root / "d2") == before


async def test_a_node_starts_on_a_full_disk_and_records_its_run_once_there_is_room(machine, monkeypatch) -> None:
    def full(*_) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    await machine.write("d1 d2", is_new=True)
    with monkeypatch.context() as patch:
        patch.setattr(keeper, "write_if_mounted", full)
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


@pytest.mark.slow
@pytest.mark.parametrize("is_copy", [False, True])
async def test_a_crash_at_new_paths_leaves_no_setting_that_leads_to_the_old_ones(machine, is_copy) -> None:
    machine.survive = 1
    await machine.write("d1 d2 d3", "old", is_new=True)
    machine.copy("d1 d2 d3 state", "i1 i2 i3 notes")
    if not is_copy:
        machine.remount("d1 d2 d3", "x1 x2 x3")
    before, started_count = list(map(listing, machine.paths("d1 d2 d3"))), 0
    for files_count in itertools.count():
        machine.copy("i1 i2 i3 notes", "c1 c2 c3 state")
        if not await start_crashes(machine, "c1 c2 c3", files_count):
            break
        with suppress(*REFUSALS):  # it may not have saved any of the new paths yet
            assert (await machine.write("c1")).missing == [], files_count
            started_count += 1
        assert list(map(listing, machine.paths("d1 d2 d3"))) == before, files_count
    assert started_count


async def test_a_disk_of_the_recovered_node_is_not_taken_back_by_its_former_self(machine) -> None:
    await machine.write("d1 d2", "a", is_new=True)
    machine.copy("d1", "snap")
    await machine.write("d1 d2", "b")
    folder = machine.root / "d2" / "blobs"
    (folder / "stamp.json").write_bytes(finding.packed(replace(stamps.read_stamp(folder), node="recovered")))
    machine.copy("snap", "d1")
    machine.remount("d2", "away")
    async with machine.server("d1 d2") as run:
        machine.remount("away", "d2")
        with pytest.raises(Rejected, match="another copy"):
            await run.blobs.disks.replace(*map(str, machine.paths("d2 d2")), insists=False)
        assert folder not in run.folders


async def test_a_copy_that_is_put_back_before_the_stop_is_still_recognised(machine) -> None:
    await machine.write("d1 d2", "old", is_new=True)
    machine.copy("d1", "image")
    async with machine.server("d1 d2") as run:
        run.write("new")
        machine.remount("d1 image", "newer d1")
        with pytest.raises(OSError, match="was replaced by a copy"):
            run.metadata.stamper.step(run.folders, {}, is_stopped=True)
        run.crashes = True
    assert "is out of date" in str(await machine.refusal("d1 d2"))


async def test_a_removed_data_directory_leads_to_its_node_after_any_number_of_starts(machine, monkeypatch) -> None:
    monkeypatch.setattr(limits, "lineage_runs_max", 4)
    machine.survive = 1
    async with machine.server("d1 d2 d3", is_new=True) as run:
        run.write("old")
        await run.remove(machine.root / "d1")
    for names in ["d1", "d1 d2 d3"] * 3:
        assert (await machine.write(names)).writes == ("old",)


async def test_the_history_continues_without_a_mirror_that_a_copy_has_replaced(machine) -> None:
    machine.survive = 1
    await machine.write("d1 d2 d3", "old", is_new=True)
    machine.copy("d1", "image")
    async with machine.server("d1 d2 d3") as run:
        run.write("new")
        machine.remount("d1 image", "newer d1")
        run.metadata.stamper.step([], {})
        (mirror,) = run.metadata.keeper.current
        assert stamps.read_history(mirror) == run.metadata.stamper.history
    assert (await machine.write("d1 d2 d3")).writes == ("old", "new")


@pytest.mark.parametrize("survive", [0, 1])
async def test_a_copy_stays_outgrown_when_the_accepted_loss_is_that_of_a_disk(machine, survive) -> None:
    """Otherwise `recover` would take it, and a rejoin would discard its writes unasked."""
    machine.survive = survive
    async with machine.server("d1 d2", is_new=True) as run:
        run.write("old")
        run.metadata.stamper.save_outgrown()
        machine.copy("d1", "image")
    if survive:
        machine.remount("d2", "lost")
    else:
        machine.copy("image", "d1")
    shutil.rmtree(machine.state)
    for words in ("out of date", "from before other nodes joined"):
        refusal = await machine.refusal("d1 d2")
        assert words in refusal.risk
        await machine.write("d1 d2", accepted_loss=refusal.number)
    assert (await machine.write("d1 d2")).writes == ("old",)
