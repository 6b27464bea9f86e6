"""Which directories of this machine hold nodes, and whether their disks are mounted.        Floor: composition root.

Called by: founding, cli. Law: a directory that held a node, or whose disk is not mounted, never becomes a new cluster
by itself. The notes are kept outside the directories. They are optional: a node also runs where none can be written.
"""

import shlex
from dataclasses import dataclass
from pathlib import Path

import msgspec
import structlog

from mys3d import limits
from mys3d.blobs.roster import Roster
from mys3d.config import NodeConfig
from mys3d.devices import missing_mount, mount_of, vacated_mount
from mys3d.durable import Folder, write_aside
from mys3d.errors import Unavailable
from mys3d.node.machine_notes import FORMAT, Note, read_note, read_notes
from mys3d.node.mirror_lists import finding
from mys3d.node.ownership import stamps
from mys3d.node.ownership.local_nodes import existing_nodes, may_be_there
from mys3d.node.ownership.survey import best_place

log = structlog.get_logger("mys3d.node")


@dataclass(frozen=True, slots=True)
class Doubt:
    """Why a directory without a node should not become a new cluster, and what to do first."""

    why: str
    remedy: str
    otherwise: str  # the command for starting a new cluster on purpose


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
        remedy = "set MYS3D_STATE to a directory on another disk, or start this node with --member"
        log.warning("an unmounted disk would not be noticed at the next start", why=str(error), remedy=remedy)


def doubt_of(config: NodeConfig) -> Doubt | None:
    """Check before `config.data`, which holds no node, becomes a new cluster. None: no objection."""
    if config.state is None:
        return None
    data = config.data.resolve()
    otherwise = f"to begin a new cluster there all the same: mys3d start --new-cluster {_option(config.data)}"
    if config.remembered:  # options were given that the command would lack
        otherwise = "to begin a new cluster there all the same, add --new-cluster to this command"
    missing, note = missing_disk(config), read_note(_path_of(config.state, data))
    if note is None and (owner := owner_of(data, config.state)) is not None:
        why = f"{config.data} is the place of a disk of the node in {owner}"
        return Doubt(why, f"start that one: mys3d start {_option(owner)}", otherwise)
    if missing is not None:
        why = f"{config.data} holds no node, and nothing is mounted at {missing}, where its disk belongs"
        return Doubt(why, f"mount the disk at {missing} and start again", otherwise)
    if note is not None and mount_of(data) != Path(note.mount):
        why = f"{config.data} held the node {note.name}, and {mount_of(data)} was mounted over it since"
        return Doubt(why, "unmount that, or move the node's files there, and start again", otherwise)
    if note is not None:
        why = f"{config.data} held the node {note.name} and holds none now: is its disk mounted?"
        name = shlex.quote(note.name)
        remedy = (
            "mount the disk and start again; if it is lost and the cluster has other nodes, run "
            f"`mys3d token --replace {name}` "
            f"on one of them, and `mys3d join - --replace {name} {_option(config.data)}` here"
        )
        return Doubt(why, remedy, otherwise)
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


def _doubt_of_unnamed(data: Path, state: Path) -> Doubt | None:
    """No directory was given: the one that this machine has may be meant."""
    other = next(iter(existing_nodes(state)), None)
    if other is None:
        return None
    why = f"this machine has the node {other.name} in {other.data}, and no directory was named"
    otherwise = f"another node has a directory of its own: mys3d start {_option(data)}"
    return Doubt(why, f"start that one: mys3d start {_option(other.data)}", otherwise)


def _option(data: Path | str) -> str:
    return f"--data {shlex.quote(str(data))}"


def _path_of(state: Path, data: Path) -> Path:
    return state / f"{finding.note_name(data)}.json"


def _forget_some(state: Path) -> None:
    """Keep a bounded number of notes: first those of existing nodes, then the newest."""

    def worth(path: Path) -> tuple[bool, float]:
        note = read_note(path)
        return note is not None and may_be_there(note, state), path.stat().st_mtime

    paths = list(state.glob("*.json"))
    if len(paths) <= limits.known_directories_max:
        return
    for path in sorted(paths, key=worth, reverse=True)[limits.known_directories_max :]:
        path.unlink(missing_ok=True)
        path.with_suffix(finding.NOTE_SUFFIX).unlink(missing_ok=True)
        path.with_suffix(stamps.NOTE_SUFFIX).unlink(missing_ok=True)
