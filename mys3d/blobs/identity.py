"""The identity and lock of a blob directory.

Invariant: a directory belongs to one cluster for ever. A foreign, swapped or incomplete directory is refused, never
adopted: an identity is written only where there are no volumes, and none is expected.
"""

import errno
import fcntl
import os
import secrets
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from mys3d.blobs.volume import list_volumes
from mys3d.errors import Unavailable, own_message_of
from mys3d.filesystem.durable import exists, write_aside
from mys3d.filesystem.format_numbers import format_in, renumber
from mys3d.messages import Message
from mys3d.runtime.decoding import decode_json

FORMAT: Final = 3
FORMAT_WITH_SHARDS: Final = 4
MARK: Final = {1: FORMAT, 2: FORMAT_WITH_SHARDS}  # the same two formats in releases before 0.14, which refuse ours
FILE: Final = "directory.json"
STAMP_FILE: Final = "stamp.json"  # the node says here which of its runs has last used the directory


class _Stored(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    format: int
    cluster_id: str
    directory_id: str


class InUse(Unavailable):
    """Another process has the directory open."""


class Identity(msgspec.Struct, frozen=True):
    """The ids of a directory, and the lock that this process holds on it."""

    cluster_id: bytes
    directory_id: bytes
    lock_fd: int
    format: int = FORMAT  # when it was claimed

    def release(self) -> None:
        os.close(self.lock_fd)


def is_there(folder: Path) -> bool:
    """Raises OSError."""
    return exists(folder / FILE)


def cluster_of(folder: Path) -> bytes | None:
    """The cluster that a directory belongs to. None: to none yet, or that cannot be read: `claim` then says why."""
    return _ids_of(folder)[0]


def directory_of(folder: Path) -> bytes | None:
    """The id of a directory. None: as for `cluster_of`."""
    return _ids_of(folder)[1]


def may_hold_shards(folder: Path) -> bool:
    """True for a directory that has had shards. Raises OSError."""
    found = format_in((folder / FILE).read_bytes()) or 0
    return MARK.get(found, found) == FORMAT_WITH_SHARDS


def _ids_of(folder: Path) -> tuple[bytes, bytes] | tuple[None, None]:
    try:
        stored = decode_json((folder / FILE).read_bytes(), _Stored)
        return bytes.fromhex(stored.cluster_id), bytes.fromhex(stored.directory_id)
    except (OSError, msgspec.DecodeError, ValueError):
        return None, None


def refuse_in_use(folder: Path) -> None:
    """Raise InUse if a process has claimed the directory. Other errors show when this one claims it."""
    with suppress(OSError):
        fd = os.open(folder / FILE, os.O_RDONLY | os.O_CLOEXEC)
        try:
            fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise InUse(Message("blobs.in-use", path=folder, cause=own_message_of(error))) from error
        finally:
            os.close(fd)


def claim(folder: Path, cluster_id: bytes, expected: bytes | None = None) -> Identity:
    """Lock `folder` for this process, and mark it. A new one gets its identity first. Raises Unavailable, OSError.

    `expected` is the id of the directory that was used at this path before. None: any directory of this cluster.
    """
    path = folder / FILE
    if expected is None and not exists(path):
        _write_new(folder, path, cluster_id)
    fd = os.open(path, os.O_RDWR | os.O_CLOEXEC)  # NFS grants an exclusive lock only to a writer
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        stored = decode_json(os.pread(fd, os.fstat(fd).st_size, 0), _Stored)
        marked = MARK.get(stored.format, stored.format)
        identity = Identity(bytes.fromhex(stored.cluster_id), bytes.fromhex(stored.directory_id), fd, marked)
    except BlockingIOError as error:
        os.close(fd)
        raise InUse(Message("blobs.in-use", path=folder, cause=own_message_of(error))) from error
    except OSError as error:
        os.close(fd)
        if error.errno in (errno.ENOLCK, errno.ENOTSUP, errno.ENOSYS):
            raise _without_locks(error.errno) from error
        raise
    except (msgspec.DecodeError, ValueError) as error:
        os.close(fd)
        raise Unavailable(Message("blobs.damaged-identity", path=folder, why=str(error))) from error
    if identity.format not in (FORMAT, FORMAT_WITH_SHARDS):
        identity.release()
        raise Unavailable(Message("blobs.newer-format", path=folder, format=stored.format, known=FORMAT_WITH_SHARDS))
    if identity.cluster_id != cluster_id:
        identity.release()
        raise Unavailable(
            Message(
                "blobs.other-cluster",
                path=folder,
                other=stored.cluster_id,
                format=stored.format,
                cluster=cluster_id.hex(),
            )
        )
    if expected not in (None, identity.directory_id):
        identity.release()
        raise Unavailable(Message("blobs.wrong-disk", path=folder, found=stored.directory_id, expected=expected.hex()))
    try:
        renumber(fd, MARK)
    except OSError:
        identity.release()
        raise
    return identity


def _without_locks(code: int | None) -> OSError:
    message = Message("blobs.no-locks")
    error = OSError(code, str(message))
    error.args = (message.received_as(str(error)),)  # where `record_of` looks
    return error


def allow_shards(folder: Path, identity: Identity) -> None:
    """Give a claimed directory the format with shards, durably. Raises OSError.

    It is written even if it reads so already, which after a failed sync may be true of the page cache alone.
    """
    fd = os.open(folder / FILE, os.O_RDWR | os.O_CLOEXEC)
    try:
        status = os.fstat(fd)
        known = (*MARK, *MARK.values())
        is_same_file = os.path.samestat(status, os.fstat(identity.lock_fd))
        if not is_same_file or format_in(os.pread(fd, status.st_size, 0)) not in known:
            raise OSError(errno.ESTALE, f"{folder / FILE} has changed since it was opened")
        renumber(fd, dict.fromkeys(known, FORMAT_WITH_SHARDS))
    finally:
        os.close(fd)


def _write_new(folder: Path, path: Path, cluster_id: bytes) -> None:
    if list_volumes(folder):
        raise Unavailable(Message("blobs.no-identity", path=folder, file=FILE))
    stored = _Stored(FORMAT, cluster_id.hex(), secrets.token_hex(16))
    write_aside(path, msgspec.json.format(msgspec.json.encode(stored)) + b"\n")
