"""Name the disk that a directory for blobs counts as when copies and shards are placed.

Invariant: an upgrade never merges two disks of a node, because the node would then keep fewer copies. Only a directory
that was created with the marker file counts as the whole NVMe drive; an older one counts as its namespace.
Source: docs/decisions/0102-drives-are-known-or-declared.md.
"""

from pathlib import Path
from typing import Final

from mys3d import devices
from mys3d.blobs import identity
from mys3d.durable import write_aside

MARKER: Final = ".whole-drive"


def disk_of_directory(folder: Path, declared: devices.Declared) -> str:
    """Name the disk of an existing directory, or of one that would be created there. Raises OSError."""
    disk = devices.declared_disk_of(folder, declared)
    whole = devices.with_all_namespaces(disk)
    is_older = whole != disk and identity.is_there(folder) and not (folder / MARKER).exists()
    return disk if is_older else whole


def mark(folder: Path) -> None:
    """Record that a new directory counts as all namespaces of its drive. Raises OSError."""
    write_aside(folder / MARKER, b"")
