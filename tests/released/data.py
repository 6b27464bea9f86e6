"""The packed directories that released software has written.        Floor: tests. Made by: __main__."""

import json
import tarfile
from pathlib import Path
from typing import Any, Final

from tests.harness.software import Release, unpack

KILLED: Final = "killed"
STOPPED: Final = "stopped"
BACKUP: Final = "backup"  # since 0.2
EXPECTED: Final = "expected.json"


def archive_of(release: Release) -> Path:
    return Path(__file__).with_name(f"{release.commit}.tar.gz")


def shapes_file_of(release: Release) -> Path:
    """What `shapes` printed for the release. Only the last one has such a file."""
    return Path(__file__).with_name(f"{release.commit}.commands.json")


def unpacked(release: Release, folder: Path) -> dict[str, Any]:
    """Unpack all directories into `folder`; return the keys of the users and the answers."""
    with tarfile.open(archive_of(release)) as archive:
        unpack(archive, folder)
    found: dict[str, Any] = json.loads((folder / EXPECTED).read_text())
    return found
