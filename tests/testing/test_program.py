"""Which program runs the server, and in which environment."""

import sys
from contextlib import closing
from pathlib import Path

import pytest

from mys3d.testing import program
from mys3d.testing.cluster import Nodes
from mys3d.testing.errors import StoreError
from mys3d.testing.program import PROGRAM_VARIABLE, find_program


@pytest.fixture
def separate(monkeypatch, tmp_path: Path) -> None:
    """As pytest-mys3d, in the environment `venv` and with `bin` as the PATH."""
    monkeypatch.setattr(program, "_IS_PART_OF_MYS3D", False)
    monkeypatch.setattr("sysconfig.get_path", lambda _: str(tmp_path / "venv"))
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.delenv(PROGRAM_VARIABLE, raising=False)


def script(folder: Path, text: str = "") -> str:
    folder.mkdir()
    (folder / "mys3d").write_text(f"#!/bin/sh\n{text}\n")
    (folder / "mys3d").chmod(0o755)
    return str(folder / "mys3d")


def test_a_name_counts_more_than_the_environment_and_that_more_than_the_path(separate, tmp_path, monkeypatch) -> None:
    with pytest.raises(StoreError, match=r"^mys3d is not on the PATH: run `pipx install [^\n]*$"):
        find_program()
    for folder in ("bin", "venv"):
        assert (script(tmp_path / folder),) == find_program().command
    monkeypatch.setenv(PROGRAM_VARIABLE, variable := script(tmp_path / "variable"))
    assert find_program().command == (variable,)
    assert find_program(named := script(tmp_path / "named")).command == (named,)


def test_only_the_own_environment_gets_the_import_path_of_the_project(tmp_path, monkeypatch) -> None:
    monkeypatch.setenv("PYTHONPATH", "src")
    monkeypatch.delenv(PROGRAM_VARIABLE, raising=False)
    assert find_program().command == (sys.executable, "-m", "mys3d")
    assert find_program().environment()["PYTHONPATH"] == str(Path.cwd() / "src")
    assert "PYTHONPATH" not in find_program(script(tmp_path / "bin")).environment()


@pytest.mark.parametrize(
    ("version", "said"),
    [("mys3d 0.13.0", r"is mys3d 0\.13, and this needs 0\.14 or later"), ("mys3d 1.0.0", "did not start:\nbroken")],
)
def test_a_failed_start_is_blamed_only_on_a_release_that_is_too_old(tmp_path, version: str, said: str) -> None:
    old = script(tmp_path / "bin", f'[ "$1" = --version ] && echo {version} || {{ echo broken; exit 2; }}')
    with closing(Nodes(find_program(old))) as nodes, pytest.raises(StoreError, match=said), nodes.lent():
        pass
