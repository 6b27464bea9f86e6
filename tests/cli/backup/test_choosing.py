"""A command that takes the newest backup says whose it is, and does not choose between histories."""

import json
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from mys3d.backup import format as form
from mys3d.backup.places import Folder
from mys3d.cli.failure import Exit
from tests.cli.backup.test_listing import MANIFEST

EMPTY = replace(MANIFEST, objects_count=0, blobs_count=0, blobs_bytes=0)


def vault(folder: Path, *changes: dict[str, Any]) -> Path:
    """Backups named 1, 2 and so on."""
    place = Folder(folder / "vault")
    place.put(form.HEAD, form.HEAD_BYTES)
    for number, each in enumerate(changes, 1):
        place.put(form.manifest_file(str(number)), form.write_manifest(replace(EMPTY, name=str(number), **each)))
    return folder / "vault"


def test_several_clusters_need_a_choice(mys3d: Any, tmp_path: Path) -> None:
    source = vault(tmp_path, {}, {}, {"cluster_id": b"\xab" * 16})
    restore = ("restore", source, "--data", tmp_path / "new", "--dry-run", "--json")
    for words in (restore, ("export", source, tmp_path / "out")):
        refused = mys3d(*words)
        assert refused.exit_code == Exit.REFUSED
        assert all(text in refused.stderr for text in ("2 clusters", "c0c0c0c0", "abababab", "--series ID"))
    chosen = mys3d(*restore, "--series", "c0c0")
    assert (json.loads(chosen.stdout)["name"], "backup 2 of cluster c0c0c0c0" in chosen.stderr) == ("2", True)
    assert json.loads(mys3d(*restore, "--backup", "3").stdout)["cluster"] == "ab" * 16
    assert mys3d(*restore, "--series", "ff").exit_code == Exit.NOT_FOUND
    assert mys3d(*restore, "--series", "c0", "--backup", "1").exit_code == Exit.USAGE
    assert "2 backups of cluster c0c0c0c0" in mys3d("backup", "verify", source).stderr


def test_the_last_name_is_not_the_newest_when_its_state_is_earlier(mys3d: Any, tmp_path: Path) -> None:
    refused = mys3d("restore", vault(tmp_path, {"index": 90}, {"index": 9}), "--data", tmp_path / "new", "--dry-run")
    assert (refused.exit_code, "choose with --backup NAME" in refused.stderr) == (Exit.REFUSED, True)


def test_the_dates_do_not_decide(mys3d: Any, tmp_path: Path) -> None:
    source = vault(tmp_path, {}, {"index": 90, "taken_at": 0})
    assert json.loads(mys3d("restore", source, "--data", tmp_path / "new", "--dry-run", "--json").stdout)["name"] == "2"
