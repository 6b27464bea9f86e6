"""`backup prune` removes what it has listed, and only when it is told to."""

import json
from pathlib import Path
from typing import Any

from mys3d.backup.lock import locked
from mys3d.backup.manifests import manifests_in
from mys3d.backup.places import Folder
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
