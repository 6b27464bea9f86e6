"""From the words of a command line to a configuration."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.configuration import config_of, data_directory
from mys3d.cli.failure import Exit, Failure


@pytest.fixture(autouse=True)
def empty_place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("MYS3D_DATA", raising=False)


def test_the_file_of_this_directory_is_read(tmp_path: Path) -> None:
    (tmp_path / "cluster.toml").write_text('[node]\nzone = "home"\n')
    assert config_of({}).zone == "home"
    assert config_of({"zone": "garage"}).zone == "garage"


def test_problems_end_the_command_with_their_own_code(tmp_path: Path) -> None:
    (tmp_path / "cluster.toml").write_text("[node]\nzoen = 1\n")
    with pytest.raises(Failure) as caught:
        config_of({"port": "many", "bucket": "A"})
    assert caught.value.code == Exit.CONFIG
    assert 'cluster.toml:2:1: unknown key "zoen" in [node] - did you mean "zone"?' in caught.value.details
    assert '--port: port must be a whole number from 1 to 65533, found "many"' in caught.value.details
    assert "a bucket name has 3 to 63 characters" in caught.value.details


def test_a_command_is_about_the_named_directory_first(tmp_path: Path, monkeypatch: Any) -> None:
    assert data_directory(None) == tmp_path / "mys3d-data"
    (tmp_path / "cluster.toml").write_text('[node]\ndata = "/srv/s3"\n')
    assert data_directory(None) == Path("/srv/s3")
    monkeypatch.setenv("MYS3D_DATA", "/srv/other")
    assert data_directory(None) == Path("/srv/other")
    assert data_directory("flagged") == tmp_path / "flagged"


def test_what_a_node_would_use_is_shown_and_defaults_are_noted(mys3d: Any) -> None:
    result = mys3d("config", "check", "--port", "9100")
    assert result.exit_code == 0
    assert "s3         0.0.0.0:9100 as http://" in result.stdout
    assert "log entries kept 20000\n" in result.stdout
    assert "note: S3_BUCKET is not set" in result.stderr


def test_a_directory_of_the_first_release_keeps_its_open_admin_port_with_a_warning(mys3d: Any, tmp_path: Path) -> None:
    assert "admin      127.0.0.1:9001" in mys3d("config", "check", "--data", tmp_path).stdout
    (tmp_path / "identity").touch()
    result = mys3d("config", "check", "--data", tmp_path)
    assert "admin      0.0.0.0:9001" in result.stdout
    assert "warning: the admin port listens on 0.0.0.0" in result.stderr


def test_every_problem_is_shown_and_nothing_else(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("S3_PORT= nine\nS3_ACCESSKEY= your-S3-accesskey\n")
    result = mys3d("config", "check", "--capacity", "lots")
    assert result.exit_code == 3
    assert result.stdout == ""
    for words in (".env:1:1 S3_PORT: port must be", "placeholders", "--capacity: capacity must be", "nothing started"):
        assert words in result.stderr


def test_a_secret_is_never_shown(mys3d: Any, tmp_path: Path) -> None:
    (tmp_path / ".env").write_text("S3_ACCESSKEY=SOMEKEY\nS3_SECRETKEY=never-shown-anywhere\n")
    result = mys3d("config", "check")
    assert result.exit_code == 0
    assert "SOMEKEY" in result.stdout
    assert "never-shown" not in result.output


def test_in_a_container_a_command_finds_the_usual_directory_without_loading_the_node(tmp_path: Path) -> None:
    """The health check of the image is such a command, every ten seconds."""
    (tmp_path / "identity").touch()
    program = "import sys; from mys3d.cli.configuration import data_directory as of; print(of(None), *sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", program],
        env={**os.environ, "MYS3D_DEFAULT_DATA": str(tmp_path)},
        capture_output=True,
        text=True,
        check=True,
    )
    found, *modules = done.stdout.split()
    assert found == str(tmp_path)
    assert not {"mys3d.node.known_directories", "mys3d.peers", "trio"} & set(modules)
