"""Finds the node that is to become a service, also in the notes of the account that started it."""

import os
import pwd
import stat
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from mys3d.cli.configuration import announce, data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import home_of, machine_state
from mys3d.cli.output import escape
from mys3d.cli.run import last_start
from mys3d.cli.run.last_start import LastStart
from mys3d.cli.service.host import Host
from mys3d.cli.suggestions import data_words
from mys3d.config.sources import STATE_NAME
from mys3d.node.mirror_lists.finding import node_in
from mys3d.node.ownership.local_nodes import existing_nodes
from mys3d.node.ownership.survey import best_place, survey_of_disk


@dataclass(frozen=True, slots=True)
class Started:
    """A node, and the state directory that has the note of its last start."""

    last: LastStart
    state: Path
    owner_id: int  # of that note, whatever it says

    @property
    def data(self) -> Path:
        return Path(self.last.data)


class Note(NamedTuple):
    data: bytes
    owner_id: int


def read_note(path: Path) -> Note | None:
    """None: no regular file is there. Its owner may replace it at any time, so all is asked of one descriptor.

    Raises OSError.
    """
    if path.is_symlink() or not path.is_file():
        return None
    with open(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb") as file:
        status = os.fstat(file.fileno())
        return Note(file.read(), status.st_uid) if stat.S_ISREG(status.st_mode) else None


def find_node(host: Host, flag: str | None) -> Started:
    """`flag`: any disk of the node. Ends the command unless there is exactly one node."""
    named = flag or os.environ.get("MYS3D_DATA")
    disk = Path(named).expanduser().absolute() if named else _only_node(_states(host))
    noted = [(path, state) for state in _states(host, disk) if (path := _note_path(disk, state)).is_file()]
    for path, state in sorted(noted, key=lambda each: -each[0].stat().st_mtime):
        if (note := read_note(path)) is None or (last := last_start.parse_start(note.data)) is None:
            continue
        if node_in(best_place(Path(last.data), state)):
            return Started(last, state, note.owner_id)
    if not any(node_in(best_place(disk, state)) for state in _states(host, disk)):
        hint = "mount its disks, or name another directory: --data DIR"
        raise Failure(f"{disk} holds no node", hint, Exit.NOT_FOUND)
    hint = "start it once with your usual command, then run this one again; if you set MYS3D_STATE, set it for both"
    raise Failure(f"this machine has no note of how the node in {disk} is started", hint, Exit.NOT_FOUND)


def likely_directory(host: Host, flag: str | None) -> Path | None:
    """Return the data directory that `flag` leads to, or that of the only node here. None: it is not known."""
    if flag or os.environ.get("MYS3D_DATA"):
        with suppress(OSError):
            return home_of(data_directory(flag))
        return None
    found: set[str] = set()
    for state in filter(None, [*_states(host), machine_state()]):
        with suppress(OSError):  # the notes of other accounts may be closed to this one
            found |= {note.data for note in existing_nodes(state)}
    return Path(found.pop()) if len(found) == 1 else None


def _note_path(disk: Path, state: Path) -> Path:
    return last_start.path_of(state, survey_of_disk(disk, state).home)


def _only_node(states: list[Path]) -> Path:
    nodes = {note.data: note for state in states for note in existing_nodes(state)}
    if not nodes:
        hint = "start one first with `mys3d server PATH`, or name its directory: --data DIR"
        raise Failure("this machine has no node", hint, Exit.NOT_FOUND)
    if len(nodes) > 1:
        listed = "\n".join(escape(f"  {node.name}  {data_words(node.data)}") for node in nodes.values())
        message = f"this machine has {len(nodes)} nodes, and no directory was named"
        raise Failure(message, "add one of these options", Exit.NOT_FOUND, listed)
    (node,) = nodes.values()
    announce(node, Exit.NOT_FOUND)
    return Path(node.data)


def _states(host: Host, disk: Path | None = None) -> list[Path]:
    """The service's, which is also root's; and those of the account that called sudo, and of the owner of the node."""
    ids = [int(text) for text in [os.environ.get("SUDO_UID", "")] if text.isdecimal()]
    for path in (disk, disk / "blobs") if disk else ():
        with suppress(OSError):  # its disk may be missing
            ids.append(path.stat().st_uid)
    states = [host.state, *([Path(given).absolute()] if (given := os.environ.get("MYS3D_STATE")) else [])]
    for user_id in filter(None, ids):
        with suppress(KeyError):  # the owner is no account of this machine
            states.append(Path(pwd.getpwuid(user_id).pw_dir, ".local/state", STATE_NAME))
    return list(dict.fromkeys(states))
