"""The identity and lock of a blob directory, and the roster of a node's directories.        Floor: blobs (driver).

Law: a directory belongs to one cluster for ever. A foreign, swapped or incomplete directory is refused, never adopted:
an identity is written only where there are no volumes. An empty mount point is never filled by mistake: the roster says
which identity should be there. Only a directory that vanished from inside the node's own data directory counts as
wiped.
"""

import fcntl
import os
import secrets
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import msgspec

from mys3d.blobs.volume import list_volumes
from mys3d.durable import write_aside
from mys3d.errors import Unavailable

FORMAT: Final = 1
FILE: Final = "directory.json"
ROSTER_FORMAT: Final = 1


class _Stored(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    format: int
    cluster_id: str
    directory_id: str


@dataclass(frozen=True, slots=True)
class Identity:
    """The ids of a directory, and the lock that this process holds on it."""

    cluster_id: bytes
    directory_id: bytes
    lock_fd: int

    def release(self) -> None:
        os.close(self.lock_fd)


def is_there(folder: Path) -> bool:
    return (folder / FILE).exists()


def cluster_of(folder: Path) -> bytes | None:
    """The cluster that a directory belongs to. None: to none yet, or that cannot be read: `claim` then says why."""
    try:
        return bytes.fromhex(msgspec.json.decode((folder / FILE).read_bytes(), type=_Stored).cluster_id)
    except (OSError, msgspec.DecodeError, ValueError):
        return None


def claim(folder: Path, cluster_id: bytes, expected: bytes | None = None) -> Identity:
    """Lock `folder` for this process. A new one gets its identity first. Raises Unavailable if it cannot be used.

    `expected` is the id of the directory that was used at this path before. None: any directory of this cluster.
    """
    path = folder / FILE
    if not path.exists():
        _write_new(folder, path, cluster_id)
    fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        stored = msgspec.json.decode(os.pread(fd, os.fstat(fd).st_size, 0), type=_Stored)
        identity = Identity(bytes.fromhex(stored.cluster_id), bytes.fromhex(stored.directory_id), fd)
    except OSError as error:
        os.close(fd)
        raise Unavailable(f"{folder} is used by another process: {error}") from error
    except (msgspec.DecodeError, ValueError) as error:
        os.close(fd)
        raise Unavailable(f"{path} is damaged: {error}") from error
    if stored.format != FORMAT or identity.cluster_id != cluster_id:
        identity.release()
        raise Unavailable(
            f"{folder} belongs to cluster {stored.cluster_id} (format {stored.format}), this is {cluster_id.hex()}"
        )
    if expected not in (None, identity.directory_id):
        identity.release()
        raise Unavailable(
            f"{folder} holds the directory {stored.directory_id}, expected {expected.hex()}: is the right disk mounted?"
        )
    return identity


def _write_new(folder: Path, path: Path, cluster_id: bytes) -> None:
    if list_volumes(folder):
        raise Unavailable(f"{folder} holds volumes but no {FILE}: is it the right directory?")
    stored = _Stored(FORMAT, cluster_id.hex(), secrets.token_hex(16))
    write_aside(path, msgspec.json.format(msgspec.json.encode(stored)) + b"\n")


class _Roster(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    format: int
    directories: dict[str, str]  # path -> directory id


class Absent(Unavailable):
    """This path held blobs before, and they are not there now."""


class Roster:
    """A file that records which directory id was used at which path."""

    def __init__(self, path: Path) -> None:
        """Raises Unavailable when the file cannot be read."""
        self._path = path
        self._known = _load_roster(path)

    def expected(self, folder: Path) -> bytes | None:
        """The id of the directory that was last used at `folder`. None: there was none, or it may be created again.

        Raises Absent if there was one and its identity is gone.
        """
        known = self._known.get(str(folder))
        if known is None:
            return None
        if is_there(folder):
            return bytes.fromhex(known)
        if not folder.exists() and folder.is_relative_to(self._path.parent):
            return None
        raise Absent(
            f"{folder} has no {FILE}, but blobs were kept there: mount its disk and restart this node; "
            f"if the disk is lost, remove the path from {self._path}, and the directory is created again"
        )

    def remember(self, present: Mapping[Path, bytes], absent: list[Path]) -> None:
        """Save the directories in use and those that are absent now; drop paths that are not configured any more.

        Raises OSError.
        """
        known = {str(path): self._known[str(path)] for path in absent if str(path) in self._known}
        self._write(known | {str(path): directory_id.hex() for path, directory_id in present.items()})

    def forget(self, folder: Path) -> None:
        """Drop `folder` before it is created again, in case that start does not finish. Raises OSError."""
        self._write({path: known for path, known in self._known.items() if path != str(folder)})

    def _write(self, known: dict[str, str]) -> None:
        if known == self._known:
            return
        encoded = msgspec.json.format(msgspec.json.encode(_Roster(ROSTER_FORMAT, known))) + b"\n"
        write_aside(self._path, encoded)
        self._known = known


def _load_roster(path: Path) -> dict[str, str]:
    try:
        stored = msgspec.json.decode(path.read_bytes(), type=_Roster)
        directories = {folder: bytes.fromhex(known).hex() for folder, known in stored.directories.items()}
    except FileNotFoundError:
        return {}
    except (msgspec.DecodeError, ValueError) as error:
        raise Unavailable(f"{path} is damaged: {error}; remove it when all disks are mounted") from error
    if stored.format != ROSTER_FORMAT:
        raise Unavailable(f"{path} has format {stored.format}, this program reads {ROSTER_FORMAT}")
    return directories
