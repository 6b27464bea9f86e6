"""A start reuses the settings of the previous one."""

import json
from pathlib import Path

import pytest

from mys3d.config import ConfigurationInvalid, NodeConfig, Sources, load_config, read_remembered, write_remembered
from mys3d.config.remembered import REMEMBERED_NAME


def started(data: Path, **flags: object) -> NodeConfig:
    """The configuration of a start in `data`, which is kept for the next one."""
    sources = Sources({}, directory=data.parent, host_name="box")
    config = load_config({"data": data, **flags}, sources, read_remembered=read_remembered)
    data.mkdir(exist_ok=True)
    (data / "identity").touch()
    write_remembered(data, config.remembered)
    return config


def test_what_is_not_said_again_stays_as_it_was(tmp_path: Path) -> None:
    told = {"zone": "garage", "advertise": "10.0.0.5", "capacity": "2TB", "name": "b", "port": "9010"}
    first = started(tmp_path / "b", **told, registry="meta", blobs="b/blobs,/mnt/a=1TB")
    again = started(tmp_path / "b")
    assert (again.zone, again.advertise_host, again.capacity_bytes, again.name) == (
        "garage",
        "10.0.0.5",
        2 * 10**12,
        "b",
    )
    assert (again.s3_bind, again.peers_bind, again.endpoint) == (first.s3_bind, first.peers_bind, first.endpoint)
    assert (again.registry_path, again.blobs) == (first.registry_path, first.blobs)
    assert "zone is garage, as before" in again.notes
    assert again.remembered == first.remembered


def test_a_changed_setting_wins_and_is_noted(tmp_path: Path) -> None:
    started(tmp_path / "b", zone="garage", blobs="b/blobs")
    moved = started(tmp_path / "b", zone="attic", blobs="b/blobs,/mnt/a")
    assert "zone is attic now, it was garage" in moved.notes
    assert "blobs is blobs,/mnt/a now, it was blobs" in moved.notes
    same = started(tmp_path / "b", zone="attic")
    assert not [note for note in same.notes if "it was" in note]


def test_a_directory_that_is_moved_takes_its_paths_along(tmp_path: Path) -> None:
    started(tmp_path / "b", registry="b/meta")
    (tmp_path / "b").rename(tmp_path / "c")
    assert started(tmp_path / "c").registry_path == tmp_path / "c" / "meta"


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("{", "is damaged"),
        (json.dumps({"port": "nine"}), 'port must be a whole number from 1 to 65533, found "nine"'),
    ],
)
def test_a_file_that_says_nothing_sensible_is_a_problem(tmp_path: Path, text: str, problem: str) -> None:
    (tmp_path / REMEMBERED_NAME).write_text(text)
    with pytest.raises(ConfigurationInvalid, match=problem):
        started(tmp_path)


def test_what_a_later_release_keeps_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / REMEMBERED_NAME).write_text(json.dumps({"colour": "red", "zone": "z"}))
    assert started(tmp_path).zone == "z"
