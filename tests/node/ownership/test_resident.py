"""A command finds a running node by a few files that the node keeps in memory."""

import io
import json
import os
import shutil
import sys
import threading
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from mys3d import limits
from mys3d.cli.configuration import data_directory
from mys3d.cli.nodes import read_node, running_nodes
from mys3d.config import BlobsFolder
from mys3d.config.sources import NODE_FILE
from mys3d.messages import verbatim
from mys3d.node.identity.known_directories import remember
from mys3d.node.mirrors.keeper import Keeper
from mys3d.node.ownership import resident, survey
from mys3d.node.ownership.resident import held_place, is_held
from tests.node.box import Box

FACTS = {"name": "n1", "pid": os.getpid(), "s3": "127.0.0.1:1", "admin": "127.0.0.1:2"}


def serving(box: Box) -> Keeper:
    box.with_lists(1)
    keeper = box.keeper()
    noted = {"state": str(box.config.state), "home": str(box.config.data)}
    keeper.write(NODE_FILE, json.dumps(FACTS | noted).encode())
    return keeper


def locked_in_memory(folder: Path) -> set[str]:
    """A file that was replaced since has "(deleted)" after its name."""
    names, path = set(), ""
    for line in Path("/proc/self/smaps").read_text().splitlines():
        if not line.split()[0].endswith(":"):
            path = line.split(maxsplit=5)[-1]
        elif line.startswith("VmFlags:") and "lo" in line.split() and path.startswith(f"{folder}/"):
            names.add(path.removeprefix(f"{folder}/"))
    return names


@pytest.mark.parametrize("named_by", ["option", "configuration"])
async def test_a_command_surveys_no_disk_of_a_running_node(make_box, monkeypatch, tmp_path, named_by) -> None:
    box = make_box(3)
    (tmp_path / "cluster.toml").write_text(f'[node]\ndata = "{box.disks[0]}"\n')
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("MYS3D_DATA", raising=False)
    async with box.running():
        with monkeypatch.context() as patched:
            patched.setattr(survey, "probe_all", lambda *_: pytest.fail("the disks were surveyed"))
            data = data_directory(str(box.disks[0]) if named_by == "option" else None)
            assert [node.data for node in running_nodes(data)] == [box.disks[0]]
    assert not is_held(box.disks[0])


@pytest.mark.parametrize("mirror", [0, 1])
@pytest.mark.parametrize("named", [None, "d1", "d1/.mys3d", "d3", "d3/.mys3d"])
def test_a_command_looks_only_for_the_resident_files(make_box, monkeypatch, tmp_path, named, mirror) -> None:
    """With mirror 1 the data directory has none, as when the metadata has moved to SSDs."""
    box = make_box(3)
    box.disks = [disk / ".mys3d" for disk in box.disks]
    box.places = [box.disks[0], *(disk / "blobs/mirror" for disk in box.disks[1:])]
    blobs = tuple(BlobsFolder(disk / "blobs", None) for disk in box.disks)
    box.config = replace(box.config, data=box.disks[0], registry_path=box.disks[0] / "registry", blobs=blobs)
    keeper, place = serving(box), box.places[mirror]
    keeper.keep_only(place)
    remember(box.config)
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("MYS3D_DATA", raising=False)
    monkeypatch.setenv("MYS3D_STATE", str(box.config.state))
    touched = set()

    def recording(call):
        return lambda path, *args, **options: touched.add(str(path)) or call(path, *args, **options)

    with monkeypatch.context() as patched:
        for module, name in ((os, "open"), (os, "stat"), (os, "lstat"), (io, "open")):
            patched.setattr(module, name, recording(getattr(module, name)))
        (node,) = running_nodes(data_directory(named and str(box.root / named)))
    on_disks = {Path(path) for path in touched if any(Path(path).is_relative_to(disk.parent) for disk in box.disks)}
    locked = {folder for each in box.places for folder in (each, *each.parents)}
    assert node.data == place and place / NODE_FILE in on_disks
    assert on_disks - locked <= {place / name for name in resident.NAMES}


def test_a_note_that_the_node_does_not_keep_leads_nowhere(make_box, tmp_path) -> None:
    box = make_box(3)
    keeper, state = serving(box), box.config.state
    assert held_place(box.disks[2], state) == box.places[0]
    assert held_place(box.disks[2], shutil.copytree(state, tmp_path / "former")) is None
    keeper.give_up([box.places[0]], verbatim("it hangs"))
    keeper.describe(box.places[1:], 1, 2, uses_home=False)
    assert [held_place(disk, state) for disk in box.disks] == [None, box.places[1], box.places[1]]


def test_a_hanging_mirror_does_not_hold_up_a_command_for_another_disk(make_box, monkeypatch) -> None:
    box, responds, ended = make_box(3), threading.Event(), []
    box.with_lists(1)
    monkeypatch.setattr(limits, "mirror_doubted_seconds", 0.01)
    monkeypatch.setattr(resident, "is_held", lambda place: place == box.places[0] and ended.append(responds.wait(20)))
    assert not held_place(box.disks[2], box.config.state) and not ended
    responds.set()


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux locks the pages")
def test_the_files_stay_in_memory_when_one_is_replaced_and_until_the_node_stops(make_box) -> None:
    box = make_box(2)
    keeper = serving(box)
    keeper.write("cluster.key", bytes(32))
    assert locked_in_memory(box.disks[0]) == set(resident.NAMES)
    assert is_held(box.disks[0])
    keeper.remove(NODE_FILE)
    assert not locked_in_memory(box.disks[0])


def test_a_mirror_that_is_given_up_no_longer_leads_to_the_node(make_box) -> None:
    box = make_box(3)
    keeper = serving(box)
    keeper.give_up([box.places[0]], verbatim("it hangs"))
    assert [is_held(place) for place in box.places] == [False, True, False]
    assert survey.best_place(box.disks[0], box.config.state) == box.places[1]
    keeper.close()
    assert not is_held(box.places[1])


def test_a_mirror_is_given_up_although_closing_its_files_hangs(make_box, monkeypatch) -> None:
    box, responds, closed = make_box(3), threading.Event(), []
    hanging = SimpleNamespace(close=lambda: closed.append(responds.wait(20)))
    with monkeypatch.context() as patched:
        patched.setattr(resident, "hold", lambda _: [hanging])
        keeper = serving(box)
    keeper.give_up([box.places[0]], verbatim("it hangs"))
    assert not closed
    assert is_held(box.places[1])
    responds.set()
    keeper.close()


def test_the_file_of_a_crashed_node_is_not_held_by_the_next_start(make_box) -> None:
    box = make_box(2)
    serving(box)
    box.keeper()
    assert (box.disks[0] / NODE_FILE).exists()
    assert not is_held(box.disks[0])


@pytest.mark.parametrize("copy_file", [shutil.copy, os.link, os.symlink])
async def test_a_copy_does_not_lead_to_the_original(make_box, tmp_path, copy_file) -> None:
    box = make_box(1)
    async with box.running():
        ignored = shutil.ignore_patterns("registry", "index", "*.new")  # they change meanwhile
        copy = shutil.copytree(box.disks[0], tmp_path / "copy", copy_function=copy_file, ignore=ignored)
        assert read_node(copy) is None
        assert read_node(box.disks[0]) is not None
