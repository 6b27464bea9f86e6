"""The notes in which a machine lists its nodes, outside their directories.        Floor: composition root.

Called by: known_directories, cli. Invariant: a note that cannot be read counts as missing. Every command without --data
loads this module, so it imports no driver.
"""

from pathlib import Path
from typing import Final

import msgspec

from mys3d.config.sources import IDENTITY_NAME
from mys3d.devices import mount_of
from mys3d.node.mirror_lists import finding

FORMAT: Final = 1


class Note(msgspec.Struct, frozen=True):
    """One node that this machine had."""

    format: int
    data: str  # its directory, without links
    name: str
    mount: str  # the mount point of the file system that the directory lay on


def existing_nodes(state: Path) -> list[Note]:
    """The nodes that were not deleted, by directory. A node whose disk is not mounted is among them."""
    return sorted((note for note in read_notes(state) if may_be_there(note, state)), key=lambda note: note.data)


def may_be_there(note: Note, state: Path) -> bool:
    """False when its directory was deleted: the file system is there, and neither it nor a mirror of it is."""
    data = Path(note.data)
    return (finding.best_place(data, state) / IDENTITY_NAME).exists() or mount_of(data) != Path(note.mount)


def read_notes(state: Path) -> list[Note]:
    return [note for path in sorted(state.glob("*.json")) if (note := read_note(path)) is not None]


def read_note(path: Path) -> Note | None:
    """None: there is none, or none that this software can read."""
    try:
        note = msgspec.json.decode(path.read_bytes(), type=Note)
    except (OSError, msgspec.DecodeError, UnicodeDecodeError):
        return None
    return note if note.format == FORMAT else None
