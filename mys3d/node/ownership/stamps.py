"""The history of a node, and the stamp that it leaves in each of its directories.

Invariant: a lineage is durable in the history of every current mirror before a stamp or a peer learns of it. So a
stamp that a mirror's history does not contain proves that the mirror is older than that directory, or has diverged
from it, and no crash can produce one. Source: docs/formats/stamps.md.
"""

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from mys3d.blobs.identity import STAMP_FILE
from mys3d.filesystem.durable import list_matching
from mys3d.filesystem.uuids import file_system_uuid
from mys3d.model.lineage import Lineage, Mark
from mys3d.model.names import NodeId
from mys3d.node.mirror_lists import finding

FORMAT: Final = 1
HISTORY_NAME: Final = "history.json"
NOTE_SUFFIX: Final = ".stamp"


class Stamp(msgspec.Struct, frozen=True):
    """Which state of which node last wrote to a directory, and where the directory was then."""

    format: int
    node: str
    lineage: Lineage
    path: str  # without links
    mount: str
    inode: str  # see `inode_of`
    is_stopped: bool = False  # the node wrote nothing after this


class History(msgspec.Struct, frozen=True):
    """Kept in every mirror."""

    format: int = FORMAT
    lineage: Lineage = Lineage()
    adopted: dict[str, Mark | None] = {}  # by path: the stamps that a start has decided to replace, until it has
    inherited: tuple[str, ...] = ()  # of a fork: the ids of the blob directories that its original has too
    distrusted: tuple[str, ...] = ()  # stored paths that may lead to an original, which was not mounted then
    registry_mount: str = "/"  # the mount point of a registry outside the data directory
    peers: dict[NodeId, Mark] = {}  # the last mark that each other member has announced
    rolled_back_at: int = 0  # when a start found it older than an earlier run; 0: never, or an operator has accepted it
    is_outgrown: bool = False  # it was the only member, and a node that joined later has seen a newer state of it
    alone_epoch: int = 0  # of the start at which an operator gave up such nodes; 0: none has
    inner_paths: dict[str, str] = {}  # by directory, where it is within its file system: see `Backing.has_lost_disk`
    keeps_unverified_ssds: bool | None = None  # as in `LocalDisks`; None: no run since release 0.13 has decided it


def read_stamp(directory: Path) -> Stamp | None:
    """None: there is none, or it cannot be read."""
    return _read_stamp(directory / STAMP_FILE)


def read_history(place: Path) -> History | None:
    """None: there is none, or it cannot be read."""
    history = finding.unpacked(place / HISTORY_NAME, History)
    return history if history is not None and history.format == FORMAT else None


def note_path(state: Path, home: Path) -> Path:
    return state / f"{finding.note_name(home)}{NOTE_SUFFIX}"


def read_notes(state: Path | None) -> list[Stamp]:
    """The last stamp of each node that has run on this machine, with the path of its data directory."""
    with suppress(OSError):  # the notes are optional
        if state is not None:
            return list(filter(None, map(_read_stamp, list_matching(state, f"*{NOTE_SUFFIX}"))))
    return []


def inode_of(directory: Path) -> str:
    """The file system and inode, which a rename or another mount point keeps and `cp` does not. Raises OSError."""
    return _names_of_inode(directory)[0]


def has_inode(directory: Path, inode: str) -> bool:
    """True if `inode_of` gave this name for the directory, in this release or in 0.13. Raises OSError."""
    return inode in _names_of_inode(directory)


def _names_of_inode(directory: Path) -> list[str]:
    """XFS and F2FS use the device number as their id, which changes when a disk gets another letter. Their UUID is
    preferred then. Release 0.13 always wrote the id."""
    status, fsid = os.stat(directory), os.statvfs(directory).f_fsid % 2**64
    uuid = file_system_uuid(directory) if fsid == status.st_dev else ""
    return [f"{name}:{status.st_ino:016x}" for name in (uuid, f"{fsid:016x}") if name]


def _read_stamp(path: Path) -> Stamp | None:
    stamp = finding.unpacked(path, Stamp)
    return stamp if stamp is not None and stamp.format == FORMAT else None
