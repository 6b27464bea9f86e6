"""`backup verify` as it is typed."""

import json
from pathlib import Path
from typing import Any

from mys3d.backup import format as form
from mys3d.backup.places import Folder
from mys3d.cli.failure import Exit
from tests.backup.conftest import Origin, damage, finisher, make_grid, make_keychain, origin, papers_of, pieces, take

__all__ = ["finisher", "make_grid", "make_keychain", "origin", "papers_of", "pieces"]


async def test_the_exit_code_tells_what_the_damage_costs(mys3d: Any, origin: Origin, tmp_path: Path) -> None:
    folder = tmp_path / "backup"
    assert mys3d("backup", "verify", folder).exit_code == Exit.NOT_FOUND and not folder.exists()
    take(origin, folder)
    place = Folder(folder)
    damage(place, pack := place.names(form.PACKS)[0])
    result = mys3d("backup", "verify", folder)
    assert (result.exit_code, "--read-data checks the contents" in result.stdout) == (Exit.OK, True)
    damage(place, index := place.names(form.INDEX)[0])
    result = mys3d("backup", "verify", folder)
    assert (result.exit_code, f"damaged: {index} (wrong checksum)" in result.stdout) == (Exit.DEGRADED, True)
    result = mys3d("backup", "verify", folder, "--read-data", "--json", "--list", tmp_path / "list")
    report = json.loads(result.stdout)
    assert (result.exit_code, [each["file"] for each in report["damaged_files"]]) == (Exit.FAILED, [index, pack])
    (lost,) = report["backups"][0]["lost_objects"]
    assert json.loads((tmp_path / "list").read_text()) == lost | {"backup": report["backups"][0]["name"]}
    assert mys3d("backup", "verify", folder, "--at", "2d").exit_code == Exit.USAGE
