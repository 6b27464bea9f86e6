"""`--temporary`: a node that keeps nothing. tests/system/test_testcontainers.py runs it."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.configuration import config_of
from mys3d.cli.run.temporary import banner, keeping_nothing
from mys3d.filesystem import durable


@pytest.fixture(autouse=True)
def syncing_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(durable, "_is_temporary", False)


def test_everything_lies_in_a_directory_that_goes(tmp_path: Path) -> None:
    named = config_of({"data": str(tmp_path), "registry": str(tmp_path / "r"), "blobs": str(tmp_path / "b")})
    with keeping_nothing(named) as config:
        places = [config.data, config.registry_path, config.blobs[0].path]
        assert all(place.is_relative_to(config.data) for place in places)
        assert config.state is None
        (config.data / "file").touch()
    assert not config.data.exists()
    assert list(tmp_path.iterdir()) == []


def test_the_log_names_no_directory_or_key_that_is_not_used(tmp_path: Path) -> None:
    named = replace(config_of({"data": str(tmp_path)}), notes=("DB_BOLT_PATH is not set, registry is /srv/s3", "kept"))
    with keeping_nothing(named) as config:
        assert config.notes == ("kept",)


def test_only_keys_that_no_one_chose_are_known_to_everyone(tmp_path: Path) -> None:
    unnamed = replace(config_of({"data": str(tmp_path)}), access_key=None, secret_key=None)
    with keeping_nothing(unnamed) as known:
        assert (known.access_key, known.secret_key) == ("minioadmin", "minioadmin")
        assert "everyone knows" in banner(known)
    with keeping_nothing(replace(unnamed, access_key="ann", secret_key="a-secret-of-ann")) as own:
        assert (own.access_key, own.secret_key) == ("ann", "a-secret-of-ann")
        assert "ALL DATA IS LOST" in banner(own)
        assert "everyone knows" not in banner(own)


def test_a_known_key_opens_no_port_to_other_machines(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    known = replace(config_of({"data": str(tmp_path)}), access_key=None, secret_key=None)
    with keeping_nothing(known) as config:
        hosts = {config.s3_bind.host, config.admin_bind.host, config.peers_bind.host, config.advertise_host}
        assert (hosts, config.endpoint) == ({"127.0.0.1"}, "http://127.0.0.1:9000")
    named = config_of({"data": str(tmp_path), "bind": "10.0.0.1"})
    for open_on_purpose in (replace(named, secret_key=None), replace(known, access_key="ann", secret_key="hers-alone")):
        with keeping_nothing(open_on_purpose) as config:
            assert config.s3_bind == open_on_purpose.s3_bind
    monkeypatch.setenv("MYS3D_DEFAULT_DATA", "/data")  # a container opens what its engine publishes
    with keeping_nothing(known) as config:
        assert config.s3_bind.host == "0.0.0.0"


@pytest.mark.parametrize("option", [["--member"], ["--new-cluster"], ["--peer", "10.0.0.2:9002"]])
def test_a_node_for_tests_is_no_member(mys3d: Any, option: list[str]) -> None:
    result = mys3d("start", "--temporary", *option)
    assert result.exit_code == 2
    assert "--temporary contradicts" in result.stderr
