"""Which directories a node takes for its own, after they were copied, moved or swapped."""

import json
import os
import shutil
from contextlib import closing

import pytest

from mys3d.cli.configuration import config_of
from mys3d.cli.nodes import read_node
from mys3d.cli.run.temporary import keeping_nothing
from mys3d.errors import Rejected
from mys3d.node.mirrors.starting import choose
from mys3d.node.offline.cluster import StoppedNodes
from mys3d.node.ownership import objections
from mys3d.node.ownership.probing import Directory
from tests.node.ownership import histories
from tests.node.ownership.machine import listing

ORIGINAL, COPY = "d1 d2 d3", "c1 c2 c3"


@pytest.fixture(
    params=[(0, False), (0, True), (1, False), (1, True)], ids=lambda it: "survive {}, 0.12: {}".format(*it)
)
async def grown(machine, request):
    """A node that began on d1, and got d2 and d3 by `disk add`."""
    machine.survive, is_old = request.param
    async with machine.server("d1", is_new=True) as run:
        for disk in machine.paths("d2 d3"):
            await run.blobs.disks.add(str(disk), insists=True)
        run.write("old")
    if is_old:
        machine.as_of_0_12()
    return machine


async def test_a_copy_runs_on_its_own_disks_and_the_original_keeps_its_newer_writes(grown) -> None:
    grown.copy(ORIGINAL, COPY)
    await grown.write("d1", "new")
    before = list(map(listing, grown.paths(ORIGINAL)))
    for names in (COPY, "c1"):
        async with grown.server(names) as run:
            assert (run.writes, set(run.folders)) == (("old",), {each / "blobs" for each in grown.paths(COPY)})
            assert run.missing == []
    assert list(map(listing, grown.paths(ORIGINAL))) == before
    assert (await grown.write("d1")).writes == ("old", "new")


@pytest.mark.parametrize("names", ["c1", "c1 c2", "c1 d2 d3", "c1 c2 d3", "d1 d2 c2"])
async def test_a_part_of_a_copy_is_refused_beside_its_original(grown, names) -> None:
    grown.copy(ORIGINAL, COPY)
    assert "cop" in str(await grown.refusal(names))


async def test_a_disk_of_the_original_never_passes_for_an_outdated_disk_of_its_copy(grown) -> None:
    grown.copy(ORIGINAL, COPY)
    await grown.write(COPY, "other")
    shutil.rmtree(grown.root / "c3")
    refusal = await grown.refusal("c1 c2 d3")
    assert "diverged" in refusal.risk
    async with grown.server("c1") as run:
        with pytest.raises(Rejected, match="belongs to another copy of this node"):
            await run.blobs.disks.replace(*map(str, grown.paths("c3 d3")), insists=True)


async def test_disks_that_moved_in_another_order_leave_no_phantom(grown) -> None:
    grown.remount(ORIGINAL, "e3 e1 e2")
    shutil.rmtree(grown.state)
    for names in ("e1 e2 e3", "e3"):
        async with grown.server(names) as run:
            run.write()
            assert (run.writes, len(run.folders), run.missing) == (("old",), 3, [])
    assert list(map(listing, grown.paths(ORIGINAL))) == [{}, {}, {}]


async def test_a_disk_that_is_not_mounted_after_a_move_is_missing_and_not_new(grown) -> None:
    grown.remount(ORIGINAL, "e1 e2 away")
    (grown.root / "e3").mkdir()
    async with grown.server("e1 e2 e3") as run:
        assert run.missing == [grown.root / "e3" / "blobs"]
    assert listing(grown.root / "e3") == {}


@pytest.mark.parametrize("how", ["remounted", "copied and deleted"])
async def test_a_data_directory_that_moved_finds_the_disks_that_stayed(grown, how) -> None:
    await grown.write("d1")
    if how == "remounted":
        grown.remount("d1", "e1")
    else:
        grown.copy("d1", "e1")
        shutil.rmtree(grown.root / "d1")
    async with grown.server("e1") as run:
        assert (len(run.folders), run.missing) == (3, [])


async def test_a_copy_of_a_disk_whose_original_is_unmounted_follows_no_stored_path(grown) -> None:
    grown.copy("d1", "c1")
    grown.remount("d1", "away")
    assert "name all disks" in str(await grown.refusal("c1"))


@pytest.mark.parametrize("unmounted", ["d2", "d1 d2"])
async def test_a_copy_does_not_take_a_disk_of_its_original_that_is_mounted_later(machine, unmounted) -> None:
    async with machine.server("d1", is_new=True) as run:
        await run.blobs.disks.add(str(machine.root / "d2"), insists=True)
    machine.copy("d1", "c1")
    machine.remount(unmounted, unmounted.upper())
    await machine.write("c1", "other")
    machine.remount(unmounted.upper(), unmounted)
    before = listing(machine.root / "d2")
    async with machine.server("c1") as run:
        assert run.missing == [machine.root / "d2" / "blobs"]
    assert listing(machine.root / "d2") == before


async def test_an_exact_copy_of_one_disk_replaces_it_and_the_old_one_is_refused_afterwards(grown) -> None:
    grown.copy("d3", "e3")
    before = listing(grown.root / "d3")
    await grown.write("d1 d2 e3", "new")
    assert listing(grown.root / "d3") == before
    assert "copy of" in str(await grown.refusal(ORIGINAL))


async def test_a_temporary_node_ignores_the_node_in_the_directory_that_it_was_given(grown, monkeypatch) -> None:
    monkeypatch.setattr("mys3d.filesystem.durable.sync_nothing", lambda: None)
    with keeping_nothing(config_of({"data": str(grown.root / "d1")})) as config:
        assert choose(config).mirrors == (config.data,)
        assert choose(config).survey.own == ()


async def test_commands_for_a_copy_of_a_running_node_do_not_reach_the_original(grown) -> None:
    facts = {"name": "n1", "pid": os.getpid(), "s3": "h:1", "admin": "h:2"}
    (grown.root / "d1" / "node.json").write_text(json.dumps(facts))
    grown.copy(ORIGINAL, COPY)
    assert [read_node(each) is None for each in grown.paths("d1 c1")] == [False, True]


@pytest.mark.parametrize("seed", [*range(3), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(3, 20))])
def test_no_history_of_an_operators_acts_mistakes_a_disk(seed, tmp_path) -> None:
    assert histories.play(seed, tmp_path).total() > histories.ACTS_COUNT


@pytest.mark.slow
def test_the_histories_find_a_copy_that_follows_stored_paths_into_its_original(tmp_path, monkeypatch) -> None:
    """As in release 0.12, which had no stamps, and opened added disks at their stored paths."""
    monkeypatch.setattr(Directory, "is_twin_of", lambda *_: False)
    monkeypatch.setattr(objections, "refuse_mixture", lambda *_: None)
    monkeypatch.setattr(objections, "conflicts_with", lambda *_: [])
    monkeypatch.setattr("mys3d.blobs.roster.Roster.relocate", lambda *_: None)
    for seed in range(30):
        try:
            histories.play(seed, tmp_path)
        except AssertionError as failure:
            if "a disk of another copy" in str(failure):
                return
    pytest.fail("the planted fault was not found")


async def test_moved_disks_are_not_a_copy_of_their_copy_that_ran_meanwhile(machine) -> None:
    await machine.write("d1 d2", "old", is_new=True)
    machine.copy("d1", "c1")
    machine.remount("d1 d2", "e1 e2")
    await machine.write("c1", "other")
    assert (await machine.write("e1 e2")).warnings == ["this is an old copy of a node: it lacks later writes"]


@pytest.mark.parametrize("is_image", [False, True])
async def test_a_snapshot_from_before_a_move_is_a_copy(machine, monkeypatch, is_image) -> None:
    if is_image:
        monkeypatch.setattr("mys3d.node.ownership.stamps.inode_of", lambda _: "the same in a block-level snapshot")
    await machine.write("d1", "old", is_new=True)
    machine.copy("d1", "c1")
    machine.remount("d1", "e1")
    async with machine.server("e1") as run:
        run.write("new")
        assert (await machine.write("c1")).metadata.stamper.history.lineage.is_fork


async def test_an_export_reads_the_blobs_that_were_moved_out_and_not_those_left_behind(machine) -> None:
    await machine.write("d1", "old", is_new=True)
    machine.copy("d1/blobs", "big")
    data, big = machine.paths("d1 big")
    await machine.write("d1", "new", blobs=str(big))
    with closing(StoppedNodes([(data, config_of({"data": str(data)}))], pytest.fail)) as nodes:
        assert list(nodes._folders) == [big]


async def test_the_remembered_paths_outlast_a_swap_of_the_data_directory_with_another_disk(machine) -> None:
    await machine.write("d1 d2", "old", is_new=True)
    machine.remount("d1 d2 away", "away d1 d2")
    for _ in range(2):
        run = await machine.write("d2")
        assert (run.writes, len(run.folders), run.missing) == (("old",), 2, [])
