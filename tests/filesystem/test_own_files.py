"""The files of an operator outlast whatever cleans the folder that they are in."""

import re
from pathlib import Path

import pytest

from mys3d.blobs import index
from mys3d.consensus.generation_files import GenerationFiles
from mys3d.filesystem.own_files import remove_own
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity


def make(*paths: Path) -> None:
    for path in paths:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()


@pytest.mark.parametrize("others", [(), ("theirs",), ("folder/ours",)])
def test_a_folder_goes_only_if_nothing_else_is_in_it(tmp_path: Path, others: tuple[str, ...]) -> None:
    folder = tmp_path / "folder"
    make(*(folder / name for name in ("ours", *others)))
    for _ in range(2):
        remove_own(folder, re.compile("ours"))
    assert (folder.exists(), (folder / "ours").exists()) == (bool(others), False)
    assert all((folder / name).exists() for name in others)


def test_an_index_is_removed_without_the_files_beside_it(tmp_path: Path) -> None:
    make(tmp_path / "index/CURRENT", tmp_path / "index/index.html")
    index.remove(tmp_path / "index")
    assert [path.name for path in (tmp_path / "index").iterdir()] == ["index.html"]


def test_a_registry_does_not_take_a_log_file_for_a_leftover(tmp_path: Path) -> None:
    make(tmp_path / "2025.log", tmp_path / "LOG")
    files = GenerationFiles(tmp_path)
    files.open()
    assert [path.name for path in files.entries()] == ["GENERATION"]
    assert (tmp_path / "2025.log").exists() and (tmp_path / "LOG").exists()


def test_a_new_identity_keeps_the_certificates_of_the_operator(tmp_path: Path) -> None:
    made = [identity.create_cluster(tmp_path / each, MachineEntropy(), MachineClock().now(), "") for each in "ab"]
    make(tmp_path / "a/tls/public.crt", tmp_path / "a/tls/members.pem")
    identity.move(tmp_path / "b", tmp_path / "a")
    assert identity.load(tmp_path / "a").node == made[1].node
    assert ((tmp_path / "a/tls/public.crt").exists(), (tmp_path / "a/tls/members.pem").exists()) == (True, False)
