"""Directories that must not be started together, and the ways out that the refusals name."""

import os
import shutil

import pytest

from mys3d.cli.configuration import config_of
from mys3d.disks import devices
from mys3d.node.mirrors.metadata import only_mirror
from mys3d.node.offline import doctor
from tests.node.ownership.machine import listing


async def test_old_metadata_beside_newer_blobs_starts_only_on_the_operators_word_and_only_once(machine) -> None:
    await machine.write("d1 d2", "old", is_new=True)
    machine.copy("d1", "image")
    await machine.write("d1 d2", "new")
    machine.copy("image", "d1")
    shutil.rmtree(machine.state)
    refusal = await machine.refusal("d1 d2")
    assert "is out of date" in refusal.risk
    await machine.write("d1 d2", "other", accepted_loss=refusal.number)
    assert (await machine.write("d1 d2")).writes == ("old", "other")
    machine.copy("image", "d1")
    await machine.refusal("d1 d2", accepted_loss=refusal.number)


@pytest.mark.parametrize("starts_count", [1, 3])
async def test_diverged_mirrors_are_refused_whichever_has_the_higher_number(machine, starts_count) -> None:
    machine.survive = 1
    await machine.write("d1 d2", "old", is_new=True)
    machine.copy("d1 d2", "i1 i2")
    for _ in range(2):
        await machine.write("d1 d2", "left")
    machine.copy("d2 i1 i2", "left d1 d2")
    shutil.rmtree(machine.state)
    for _ in range(starts_count):
        await machine.write("d1 d2", "right")
    machine.copy("left", "d2")
    refusal = await machine.refusal("d1 d2")
    assert ("cannot be merged" in refusal.risk, refusal.number) == (True, 0)


async def test_a_rollback_of_a_node_without_mirrors_starts_and_says_so(machine) -> None:
    await machine.write("d1", "old", is_new=True)
    machine.copy("d1", "image")
    assert (await machine.write("d1", "new")).warnings == []
    machine.copy("image", "d1")
    assert "rolled back" in (await machine.write("d1")).warnings[0]


async def test_a_rollback_of_all_mirrors_starts_without_the_note_that_the_refusal_names(machine) -> None:
    machine.survive = 1
    await machine.write("d1 d2", "old", is_new=True)
    machine.copy("d1 d2", "i1 i2")
    await machine.write("d1 d2", "new")
    machine.copy("i1 i2", "d1 d2")
    os.unlink((await machine.refusal("d1 d2")).remedy.split()[-2])
    assert (await machine.write("d1 d2")).writes == ("old",)


@pytest.mark.parametrize("is_old", [False, True])
@pytest.mark.parametrize("setting", ["registry", "blobs"])
async def test_a_copy_needs_its_own_copy_of_what_lies_outside_the_data_directory(machine, setting, is_old) -> None:
    outer, copied = ({setting: str(path)} for path in machine.paths("outer copied"))
    await machine.write("d1", "old", is_new=True, **outer)
    if is_old:
        machine.as_of_0_12()
    machine.copy("d1 outer", "c1 copied")
    for flags in ({}, outer):
        assert "is a copy of" in str(await machine.refusal("c1", **flags))
    await machine.write("c1", "other", **copied)
    assert [(await machine.write(name)).writes for name in ("c1", "d1")] == [("old", "other"), ("old",)]


@pytest.mark.parametrize("name", ["blobs", "journal", "registry"])
async def test_a_copy_of_a_symbolic_link_is_refused(machine, name) -> None:
    await machine.write("d1", "old", is_new=True)
    (machine.root / "d1" / name).symlink_to((machine.root / "d1" / name).rename(machine.root / "outer"))
    await machine.write("d1")
    machine.copy("d1", "c1")
    await machine.refusal("c1")


async def test_a_copy_by_hard_links_is_refused(machine) -> None:
    await machine.write("d1", "old", is_new=True)
    shutil.copytree(*machine.paths("d1 c1"), copy_function=os.link)
    assert "is a link" in str(await machine.refusal("c1"))


async def test_a_copy_that_began_without_one_of_its_disks_takes_it_on_the_operators_word(machine) -> None:
    await machine.write("d1 d2", "old", is_new=True)
    machine.copy("d1 d2", "c1 c2")
    machine.remount("d2", "away")
    await machine.write("c1")
    async with machine.server("c1 c2", (await machine.refusal("c1 c2")).number) as run:
        assert (len(run.folders), run.missing) == (2, [])


@pytest.mark.parametrize("survive", [0, 1])
async def test_no_registry_is_created_where_its_disk_is_not_mounted(machine, monkeypatch, survive) -> None:
    machine.survive, mounted = survive, machine.paths("ssd")
    monkeypatch.setattr(os.path, "ismount", lambda path: path in mounted)
    await machine.write("d1 d2", "old", is_new=True, registry=str(mounted[0] / "rows"))
    machine.remount("ssd", "away")
    point = mounted.pop()
    if survive:
        async with machine.server("d1 d2") as run:
            assert run.metadata.keeper.current == (machine.root / "d2/blobs/mirror",)
    else:
        only_mirror(config_of({"data": str(machine.root / "d1")}))  # as a rejoin does
        assert f"nothing is mounted at {point}" in str(await machine.refusal("d1 d2"))
    assert listing(point) == {}
    mounted.append(point)
    assert (await machine.write("d1 d2")).writes == ("old",)


async def test_the_registry_of_another_node_is_refused(machine) -> None:
    registry = str(machine.root / "reg")
    await machine.write("d1", "old", is_new=True, registry=registry)
    machine.remount("d1 reg", "old1 oldreg")
    await machine.write("d1", "restored", is_new=True, registry=registry)
    assert "the registry of another node" in str(await machine.refusal("old1"))
    assert (await machine.write("old1", registry=str(machine.root / "oldreg"))).writes == ("old",)


async def test_a_copy_that_cannot_be_used_is_told_why_and_is_not_called_damaged(machine, monkeypatch) -> None:
    machine.survive = 1
    await machine.write("d1 d2 d3", "old", is_new=True)
    machine.copy("d1 d2 d3", "c1 c2 c3")
    assert "and has no metadata" in str(await machine.refusal("c3", is_new=True))
    (finding,) = doctor.examine(config_of({"data": str(machine.root / "c1")}))
    assert "MYS3D_BLOBS" in finding
    monkeypatch.setattr(devices, "is_read_only", lambda _: True)
    assert "and read-only" in str(await machine.refusal("c1 c2 c3"))
    monkeypatch.setenv("MYS3D_BLOBS", ",".join(f"{disk}/blobs" for disk in machine.paths("c1 c2 c3")))
    (finding,) = doctor.examine(config_of({"data": str(machine.root / "c1")}))
    assert "is read-only" in finding
