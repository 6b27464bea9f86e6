"""The nodes that this machine has now, by its notes and its disks."""

from pathlib import Path

from mys3d.config.sources import IDENTITY_NAME
from mys3d.disks.devices import mount_of
from mys3d.filesystem.durable import exists
from mys3d.node.machine_notes import Note, read_notes
from mys3d.node.mirror_lists import finding
from mys3d.node.ownership import stamps
from mys3d.node.ownership.survey import best_place


def existing_nodes(state: Path) -> list[Note]:
    """The nodes that were not deleted or moved, by directory. A node whose disk is not mounted is among them."""
    lineages = {note.path: note.lineage for note in stamps.read_notes(state)}
    moved = {path for path, one in lineages.items() if any(other.is_newer_than(one) for other in lineages.values())}
    notes = [note for note in read_notes(state) if may_be_there(note, state)]
    # The note of a former place stays, so that its empty mount point never becomes a new cluster.
    notes = [note for note in notes if note.data not in moved or _may_have_identity(Path(note.data))]
    return sorted(notes, key=lambda note: note.data)


def may_be_there(note: Note, state: Path) -> bool:
    """False when its directory was deleted: the file system is there, and neither it nor a mirror of it is."""
    data = Path(note.data)
    return _may_have_identity(best_place(data, state)) or mount_of(data) != Path(note.mount)


def _may_have_identity(data: Path) -> bool:
    try:
        return exists(data / IDENTITY_NAME)
    except OSError:  # its disk is failing, or it belongs to another account
        return True


def is_noted(disk: Path, state: Path | None) -> bool:
    """True if a note names it as the data directory of a node, or in a list of disks. No file on it is looked for."""
    notes = [] if state is None else read_notes(state)
    return any(note.data == str(disk) for note in notes) or bool(finding.notes_about(disk, state))
