"""The list of a machine's nodes."""

from pathlib import Path

import msgspec

from mys3d.disks.devices import mount_of
from mys3d.node.machine_notes import FORMAT, Note
from mys3d.node.ownership.local_nodes import existing_nodes


def note_node(state: Path, data: Path, mount: Path | None = None) -> Path:
    """Create the directory of a stopped node that is named after it, and its note."""
    for folder in (state, data):
        folder.mkdir(exist_ok=True)
    (data / "identity").touch()
    note = Note(FORMAT, str(data), data.name, str(mount or mount_of(data)))
    (state / f"{data.name}.json").write_bytes(msgspec.json.encode(note))
    return data


def test_a_deleted_node_is_left_out_and_one_whose_disk_is_not_mounted_is_not(tmp_path: Path) -> None:
    state = tmp_path / "state"
    note_node(state, tmp_path / "here")
    (note_node(state, tmp_path / "deleted") / "identity").unlink()
    (note_node(state, tmp_path / "unmounted", mount=tmp_path / "unmounted") / "identity").unlink()
    (state / "damaged.json").write_text("{")
    assert [note.name for note in existing_nodes(state)] == ["here", "unmounted"]


def test_a_machine_without_notes_has_no_nodes(tmp_path: Path) -> None:
    assert existing_nodes(tmp_path / "none") == []
