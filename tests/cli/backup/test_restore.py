"""`restore` as it is typed."""

import json
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from mys3d.backup import format as form
from mys3d.backup import sealing
from mys3d.backup.contents import Contents
from mys3d.backup.format import Manifest
from mys3d.backup.manifests import manifest_of
from mys3d.backup.places import Folder
from mys3d.cli.backup import restore
from mys3d.cli.configuration import config_of
from mys3d.cli.failure import Exit
from mys3d.registry.levels import LEVEL
from tests.unreadable import fail_inode


@pytest.fixture
def backup(tmp_path: Path) -> Path:
    """An empty cluster's."""
    place = Folder(tmp_path / "backup")
    secrets = sealing.seal([bytes(32)], "ROOTKEY", "root-secret-key")
    for name in ("1", "2"):
        made = Manifest(1, name, 0, b"c", "us-east-1", 5, 1, LEVEL, secrets, (), 0, 0, 0, has_blobs=True)
        place.put(f"{form.BACKUPS}{name}.json", form.write_manifest(made))
    return tmp_path / "backup"


def test_a_dry_run_says_what_is_there_and_writes_nothing(mys3d: Any, backup: Path, tmp_path: Path) -> None:
    result = mys3d("restore", backup, "--data", tmp_path / "new", "--dry-run", "--json")
    assert json.loads(result.stdout)["name"] == "2"
    assert "secret key was not checked" in result.stderr
    assert not (tmp_path / "new").exists()
    assert mys3d("restore", backup, "--backup", "1", "--dry-run", "--json").exit_code == 0
    assert mys3d("restore", backup, "--backup", "3").exit_code == Exit.NOT_FOUND
    assert mys3d("restore", tmp_path / "nothing").exit_code == Exit.NOT_FOUND


def test_nothing_is_restored_without_the_secret_and_a_yes(
    mys3d: Any, backup: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    words = ("restore", backup, "--data", tmp_path / "new")
    asked = mys3d(*words)
    assert (asked.exit_code, "secret key of ROOTKEY is needed" in asked.output) == (Exit.DENIED, True)
    monkeypatch.setenv("MYS3D_ACCESS_KEY", "ROOTKEY")
    monkeypatch.setenv("MYS3D_SECRET_KEY", "not-this-one")
    assert "is not the secret key" in mys3d(*words).output
    monkeypatch.setenv("MYS3D_SECRET_KEY", "root-secret-key")
    assert mys3d(*words).exit_code == Exit.REFUSED
    assert not (tmp_path / "new").exists()
    monkeypatch.setattr(Contents, "find_missing", lambda *_: 1)
    assert "the backup is not complete" in mys3d(*words, "--yes").output


def test_a_wrong_key_points_to_the_series_only_among_several_clusters(
    mys3d: Any, backup: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("MYS3D_ACCESS_KEY", "ROOTKEY")
    monkeypatch.setenv("MYS3D_SECRET_KEY", "that-of-another-cluster")
    words = ("restore", backup, "--data", tmp_path / "new", "--backup", "2")
    assert "--series" not in mys3d(*words).output
    other = replace(manifest_of(Folder(backup), "2"), name="3", cluster_id=b"d")
    Folder(backup).put(form.manifest_file("3"), form.write_manifest(other))
    refused = mys3d(*words)
    assert refused.exit_code == Exit.DENIED
    assert refused.output.index("--series") < refused.output.index("--new-secrets")


def test_a_node_is_never_restored_over(mys3d: Any, backup: Path, tmp_path: Path) -> None:
    (tmp_path / "n1").mkdir()
    (tmp_path / "n1" / "identity").touch()
    assert "belongs to a node already" in mys3d("restore", backup, "--data", tmp_path / "n1", "--yes").output


def test_only_an_incomplete_restore_passes_over_a_damaged_manifest(mys3d: Any, backup: Path) -> None:
    (backup / form.manifest_file("2")).write_bytes(b"")
    refused = mys3d("restore", backup, "--dry-run")
    assert (refused.exit_code, "--backup NAME" in refused.output) == (Exit.FAILED, True)
    result = mys3d("restore", backup, "--dry-run", "--incomplete", "--json")
    assert json.loads(result.stdout)["name"] == "1"
    assert "trying the backup before it" in result.stderr and "were not checked" in result.stderr


def test_the_registry_of_another_node_is_never_restored_over(mys3d: Any, backup: Path, tmp_path: Path) -> None:
    Folder(tmp_path / "theirs").put("GENERATION", b"")
    result = mys3d("restore", backup, "--data", tmp_path / "new", "--registry", tmp_path / "theirs", "--yes")
    assert (result.exit_code, "files of another node" in result.output) == (Exit.REFUSED, True)
    assert not (tmp_path / "new").exists()


@pytest.mark.parametrize(
    ("survive", "disks_count", "words"),
    [(2, 1, "`mys3d status --data"), (2, 4, "copies it to 3 disks"), (0, 4, "`mys3d survive 2 --data"), (0, 1, "")],
)
def test_the_advice_on_disks_fits_the_machine(
    survive: int, disks_count: int, words: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(restore.bootstrap, "disks_count", lambda *_: disks_count)
    restore._advise_on_disks(config_of({"data": "new"}), survive)
    advice = capsys.readouterr().err
    assert words in advice and bool(advice) == bool(words)


def test_a_bad_inode_counts_as_a_damaged_file_unless_the_whole_disk_fails(
    mys3d: Any, backup: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    words = ("restore", backup, "--dry-run", "--json")
    fail_inode(monkeypatch, backup / form.manifest_file("2"))
    assert mys3d(*words).exit_code == Exit.FAILED
    result = mys3d(*words, "--incomplete")
    assert (json.loads(result.stdout)["name"], result.stderr.count("2.json cannot be read")) == ("1", 1)
    fail_inode(monkeypatch, backup)
    result = mys3d(*words, "--incomplete")
    assert (result.exit_code, "Input/output error" in result.output) == (Exit.FAILED, True)
