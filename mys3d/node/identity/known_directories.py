"""Which directories of this machine hold nodes, and whether their disks are mounted.

Invariant: a directory that held a node, or whose disk is not mounted, never becomes a new cluster by itself. The notes
are kept outside the directories. They are optional: a node also runs where none can be written.
"""

from pathlib import Path

import msgspec
import structlog

from mys3d import limits
from mys3d.blobs.roster import Roster
from mys3d.config import NodeConfig
from mys3d.config.sources import BESIDE_MINIO
from mys3d.disks.devices import missing_mount, mount_of, vacated_mount
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Folder, list_matching, write_aside
from mys3d.messages import Message
from mys3d.node.machine_notes import FORMAT, START_SUFFIX, Note, read_note, read_notes
from mys3d.node.mirror_lists import finding
from mys3d.node.ownership import stamps
from mys3d.node.ownership.local_nodes import existing_nodes, may_be_there
from mys3d.node.ownership.survey import best_place

log = structlog.get_logger("mys3d.node")


class Doubt(msgspec.Struct, frozen=True):
    """Why a directory without a node should not become a new cluster, and what to do first."""

    why: Message
    otherwise: Message  # the command for starting a new cluster on purpose


def remember(config: NodeConfig) -> None:
    """Note that `config.data` holds a node, unless it stands in for a lost one. Logs a warning when that fails."""
    if config.state is None or config.data != config.named_data:
        return
    data = config.data.resolve()
    note = Note(FORMAT, str(data), config.name, str(mount_of(data)))
    path = _path_of(config.state, data)
    try:
        if read_note(path) != note:
            config.state.mkdir(mode=0o700, parents=True, exist_ok=True)
            write_aside(path, msgspec.json.encode(note) + b"\n")
            _forget_some(config.state)
    except OSError as error:
        remedy = str(Message("start.set-state"))
        log.warning("an unmounted disk would not be noticed at the next start", why=str(error), remedy=remedy)


def doubt_of(config: NodeConfig) -> Doubt | None:
    """Check before `config.data`, which holds no node, becomes a new cluster. None: no objection."""
    if config.state is None:
        return None
    data = config.data.resolve()
    otherwise = Message("start.new-cluster-command", data=config.data)
    if config.remembered:  # options were given that the command would lack
        otherwise = Message("start.new-cluster-flag")
    missing, note = missing_disk(config), read_note(_path_of(config.state, data))
    if note is None and (owner := owner_of(data, config.state) or owner_of(data / BESIDE_MINIO, config.state)):
        return Doubt(Message("start.disk-of-other-node", data=config.data, owner=owner), otherwise)
    if missing is not None:
        return Doubt(Message("start.unmounted", data=config.data, point=missing), otherwise)
    if note is not None and mount_of(data) != Path(note.mount):
        return Doubt(Message("start.mounted-over", data=config.data, name=note.name, point=mount_of(data)), otherwise)
    if note is not None:
        return Doubt(Message("start.node-gone", data=config.data, name=note.name), otherwise)
    return None if config.is_data_named else _doubt_of_unnamed(config.data, config.state)


def nodes_here(config: NodeConfig) -> list[Path]:
    """The directories of this machine that hold nodes now."""
    notes = [] if config.state is None else read_notes(config.state)
    places = [best_place(Path(note.data), config.state) for note in notes]
    return [place for place in places if finding.node_in(place)]


def owner_of(disk: Path, state: Path) -> Path | None:
    """The data directory of the node of this machine that keeps blobs at `disk`, mounted or not. None: no node."""
    for data in (Path(note.data) for note in read_notes(state)):
        try:
            if Roster(Folder(best_place(data, state))).knows(disk):
                return data
        except Unavailable:  # the start of that node reports it
            continue
    return None


def missing_disk(config: NodeConfig) -> Path | None:
    """The mount point at which the disk for `config.data` should be and is not, by fstab or by what it was before."""
    if config.state is None:
        return None
    data = config.data.resolve()
    note = read_note(_path_of(config.state, data))
    return missing_mount(data) if note is None else vacated_mount(data, Path(note.mount))


def note_paths(state: Path, data: Path) -> list[Path]:
    """Where the machine keeps each of its notes about the node in `data`."""
    return _with_companions(_path_of(state, data))


def _with_companions(note: Path) -> list[Path]:
    return [note, *map(note.with_suffix, (finding.NOTE_SUFFIX, stamps.NOTE_SUFFIX, START_SUFFIX))]


def _doubt_of_unnamed(data: Path, state: Path) -> Doubt | None:
    """No directory was given: the one that this machine has may be meant."""
    other = next(iter(existing_nodes(state)), None)
    if other is None:
        return None
    why = Message("start.directory-unnamed", name=other.name, data=other.data)
    return Doubt(why, Message("start.own-directory", data=data))


def _path_of(state: Path, data: Path) -> Path:
    return state / f"{finding.note_name(data)}.json"


def _forget_some(state: Path) -> None:
    """Keep a bounded number of notes: first those of existing nodes, then the newest."""

    def worth(path: Path) -> tuple[bool, float]:
        note = read_note(path)
        return note is not None and may_be_there(note, state), path.stat().st_mtime

    paths = list_matching(state, "*.json")
    if len(paths) <= limits.known_directories_max:
        return
    for path in sorted(paths, key=worth, reverse=True)[limits.known_directories_max :]:
        for each in _with_companions(path):
            each.unlink(missing_ok=True)
