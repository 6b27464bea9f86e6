"""`backup prune` removes what it has listed, and only when it is told to."""

import errno
import json
from pathlib import Path
from typing import Any

import pytest

from mys3d.backup.lock import locked
from mys3d.backup.manifests import manifests_in
from mys3d.backup.places import Folder
from mys3d.backup.retention import remove_backups
from mys3d.cli.failure import Exit
from tests.cli.backup.test_choosing import vault


def test_a_series_or_one_backup_is_removed_after_a_confirmation(mys3d: Any, tmp_path: Path) -> None:
    source = vault(tmp_path, {}, {"has_blobs": False}, {"cluster_id": b"\xab" * 16})
    prune = ("backup", "prune", source)
    assert mys3d(*prune, "--yes").exit_code == Exit.USAGE
    assert mys3d(*prune, "--series", "c0").exit_code == Exit.REFUSED
    assert json.loads(mys3d(*prune, "--series", "c0", "--dry-run", "--json").stdout)["removed"] == ["1", "2"]
    with locked(Folder(source), "removing"):
        assert "try again later" in mys3d(*prune, "--series", "c0", "--yes").stderr
    assert manifests_in(Folder(source)) == ["1", "2", "3"]
    assert json.loads(mys3d(*prune, "--series", "c0", "--yes", "--json").stdout)["removed"] == ["1", "2"]
    assert "NO BACKUP WOULD STAY" in mys3d(*prune, "--backup", "3", "--yes").stderr
    assert manifests_in(Folder(source)) == []


def test_nothing_is_removed_beside_a_backup_of_newer_software(mys3d: Any, tmp_path: Path) -> None:
    source = vault(tmp_path, {}, {"level": 99})
    assert mys3d("backup", "prune", source, "--backup", "1", "--yes").exit_code == Exit.FAILED
    assert manifests_in(Folder(source)) == ["1", "2"]


def test_backups_that_cannot_restore_all_objects_are_no_reassurance(mys3d: Any, tmp_path: Path) -> None:
    source = vault(tmp_path, {}, {"has_blobs": False}, {"lost": ("00",)})
    assert "NONE OF THEM IS COMPLETE" in mys3d("backup", "prune", source, "--backup", "1", "--dry-run").stderr
    assert "NONE OF THEM IS COMPLETE" not in mys3d("backup", "prune", source, "--backup", "2", "--dry-run").stderr


def test_nothing_is_removed_if_the_backup_that_was_to_stay_is_gone_after_the_question(
    mys3d: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source = vault(tmp_path, {}, {})
    monkeypatch.setattr("mys3d.cli.backup.prune.confirm", lambda *_: remove_backups(Folder(source), ["1"]))
    assert mys3d("backup", "prune", source, "--backup", "2").exit_code == Exit.REFUSED
    assert manifests_in(Folder(source)) == ["2"]


def test_a_destination_that_stays_too_full_is_named(
    mys3d: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def put(*_: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    source = vault(tmp_path, {}, {})
    monkeypatch.setattr(Folder, "put", put)
    result = mys3d("backup", "prune", source, "--backup", "1", "--yes")
    assert (result.exit_code, f"{source} is too full" in result.stderr) == (Exit.FAILED, True)


def test_the_hint_names_the_run_that_frees_the_space(mys3d: Any, tmp_path: Path) -> None:
    source = vault(tmp_path, {}, {})
    with locked(Folder(source), "copying"):
        assert "next run with --keep frees" in mys3d("backup", "prune", source, "--backup", "1", "--yes").stderr
