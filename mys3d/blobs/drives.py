"""Name the disk that a directory for blobs counts as when copies and shards are placed.

Invariant: neither an upgrade nor a further namespace merges two disks of a node, because it would then keep fewer
copies. Only the directories of a new node get the marker file and count as the whole NVMe drive; any other one counts
as its namespace.
Source: docs/decisions/0102-drives-are-known-or-declared.md.
"""

from pathlib import Path
from typing import Final

from mys3d.blobs import identity
from mys3d.disks import devices
from mys3d.disks.local import LocalDisks
from mys3d.filesystem.durable import exists, write_aside

MARKER: Final = ".whole-drive"


def disk_of_directory(folder: Path, local: LocalDisks, *, is_new_node: bool = True) -> str:
    """Name the disk of an existing directory, or of one that would be created there. Raises OSError."""
    disk = local.disk_of(folder)
    whole = devices.with_all_namespaces(disk)
    is_whole = whole == disk or (exists(folder / MARKER) if identity.is_there(folder) else is_new_node)
    return whole if is_whole else disk


def mark(folder: Path) -> None:
    """Record that a new directory counts as all namespaces of its drive. Raises OSError."""
    write_aside(folder / MARKER, b"")
