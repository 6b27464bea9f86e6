"""Where backups lie: a directory, or a bucket of any S3 store.

Invariant: a file is there whole or not at all, and durable and verified when `put` returns.
"""

import base64
import errno
import hashlib
import os
import weakref
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple, Protocol, TypeVar

from mys3d import limits
from mys3d.backup.format import BACKUPS, COPIES, HEAD, INDEX, LOCKS, PACKS, ROWS
from mys3d.backup.loop_thread import LoopThread
from mys3d.engine.hashing import off_loop
from mys3d.errors import Unavailable, message_of
from mys3d.filesystem.durable import exists, sync_ancestors, sync_folder, write_aside
from mys3d.filesystem.modes import opened_without_links
from mys3d.messages import Message
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.remote.client import S3Client, etag_of
from mys3d.remote.environment import Location
from mys3d.remote.errors import ChecksumMismatch, Refused
from mys3d.web.client import HttpClient

_BAD_MEDIUM: Final = (errno.EIO, errno.EBADMSG)  # a bad sector, or a checksum of the file system that does not match
_BAD_INODE: Final = (*_BAD_MEDIUM, getattr(errno, "EUCLEAN", errno.EIO))  # how Linux reports a corrupt file system
_BLOCK_BYTES: Final = 4096
_DIRECTORY: Final = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
_STAYS_WITH_ROOT: Final = (errno.ELOOP, errno.ENOTDIR, errno.EPERM, errno.ENOTSUP)  # a link, or owners cannot change

T = TypeVar("T")


class FileInfo(NamedTuple):
    size: int  # bytes
    modified_at: float  # seconds since 1970, by the clock of the destination


class Place(Protocol):
    """Files by name. Names have slashes."""

    def get(self, name: str) -> bytes | None:
        """None: there is no such file. Callers verify the bytes: those that a working destination cannot read are
        missing or zero. Raises Unavailable."""
        ...

    def get_range(self, name: str, start: int, stop: int) -> bytes | None:
        """Bytes [start, stop) of a file, fewer if it ends earlier. None: there is no such file. Raises Unavailable."""
        ...

    def put(self, name: str, data: bytes) -> None:
        """Raises Unavailable."""
        ...

    def names(self, prefix: str) -> list[str]:
        """All names that begin with `prefix`, sorted. Raises Unavailable."""
        ...

    def files(self, prefix: str) -> dict[str, FileInfo]:
        """As `names`, with the size and date of each file. Raises Unavailable."""
        ...

    def remove(self, name: str) -> None:
        """It may be gone already. Raises Unavailable."""
        ...

    def sync(self) -> None:
        """Make durable what other runs have put: one that was killed may not have finished that."""
        ...

    def keeps_versions(self) -> bool:
        """True: removing a file only hides it, and frees no space. Raises Unavailable."""
        ...


class Folder:
    """A directory, perhaps of another machine that is mounted here."""

    def __init__(self, path: Path, node_owner_id: int = 0) -> None:
        """If the directory belongs to the account of the node, whose schedules work there, so does what root writes.

        No other owner gets the files, because they hold the objects of all users.
        """
        self._path: Final = path
        self._node_owner_id: Final = node_owner_id

    def get(self, name: str) -> bytes | None:
        """Read from the medium and not from the page cache, where the system allows that.

        Blocks that the medium cannot read are returned as zeros: checksums then tell which blobs are lost.
        """
        try:
            with (self._path / name).open("rb", buffering=0) as file:
                if hasattr(os, "posix_fadvise"):
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                return _read_past_bad_blocks(file.fileno())
        except FileNotFoundError:
            return None

    def get_range(self, name: str, start: int, stop: int) -> bytes | None:
        try:
            with (self._path / name).open("rb") as file:
                file.seek(start)
                return file.read(stop - start)
        except FileNotFoundError:
            return None

    def put(self, name: str, data: bytes) -> None:
        """An existing file stays until its replacement was read back, because it may be the reading that fails."""
        path = self._path / name
        self._make_folder(path.parent)
        written = f"{name}.replacement.new" if exists(path) else name
        for _ in range(limits.backup_write_attempts_max):
            write_aside(self._path / written, data, self._hand_over if self._is_for_node() else None)
            if self.get(written) != data:
                continue
            if written != name:
                (self._path / written).rename(path)
                sync_folder(path.parent)
            return
        self.remove(written)
        raise Unavailable(Message("backups.reads-back-differently", path=path))

    def names(self, prefix: str) -> list[str]:
        return list(self.files(prefix))

    def files(self, prefix: str) -> dict[str, FileInfo]:
        files = {}
        for folder, _, names in os.walk(self._path / prefix, onerror=self._on_unlisted):
            for path in (Path(folder, name) for name in names if not name.endswith(".new")):
                with suppress(FileNotFoundError):  # another run has just removed it
                    files[str(path.relative_to(self._path))] = self._info_of(path)
        return dict(sorted(files.items()))

    def _on_unlisted(self, error: OSError) -> None:
        _raise_unless_absent(error)

    def _info_of(self, path: Path) -> FileInfo:
        status = path.stat()
        return FileInfo(status.st_size, status.st_mtime)

    def remove(self, name: str) -> None:
        path = self._path / name
        if exists(path):
            path.unlink(missing_ok=True)
            sync_folder(path.parent)

    def sync(self) -> None:
        for top in (PACKS, INDEX, ROWS, BACKUPS, COPIES):
            for folder, _, _ in os.walk(self._path / top, onerror=_raise_unless_absent):
                sync_folder(Path(folder))
        sync_folder(self._path)
        sync_ancestors(self._path)

    def keeps_versions(self) -> bool:
        return False

    def is_foreign(self) -> bool:
        """True for root in a directory of another account, which could not read the files that root writes."""
        return os.geteuid() == 0 and exists(self._path) and self._path.stat().st_uid != 0

    def _is_for_node(self) -> bool:
        return bool(self._node_owner_id) and self.is_foreign() and self._path.stat().st_uid == self._node_owner_id

    def _make_folder(self, path: Path) -> None:
        if exists(path):
            return
        self._make_folder(path.parent)
        path.mkdir(mode=0o700, exist_ok=True)
        if self._is_for_node():
            fd = os.open(path, _DIRECTORY)
            try:
                self._hand_over(path, fd)
            finally:
                os.close(fd)
        sync_folder(path.parent)

    def _hand_over(self, path: Path, fd: int) -> None:
        """Give what `fd` has open to the owner, unless a link leads to it: the owner can make one to anywhere."""
        try:
            with opened_without_links(self._path, path.relative_to(self._path).parts[:-1]) as (top, held):
                owner = os.fstat(top)
                is_inside = os.path.samestat(os.stat(path.name, dir_fd=held, follow_symlinks=False), os.fstat(fd))
                if is_inside and owner.st_uid == self._node_owner_id:
                    os.fchown(fd, owner.st_uid, owner.st_gid)
        except OSError as error:
            if error.errno not in _STAYS_WITH_ROOT:
                raise


class SalvagedFolder(Folder):
    """For a run that only reads: a file with a bad inode counts as damaged, and a folder with one as empty.

    A run that removes must not judge so, or it would remove what such a file names.
    """

    def __init__(self, path: Path, warn: Callable[[str], None]) -> None:
        super().__init__(path)
        self._warn: Final = warn
        self._bad: Final = set[str]()

    def get(self, name: str) -> bytes | None:
        try:
            return super().get(name)
        except OSError as error:
            self._pass_over(error, self._path / name)
            return b""

    def _on_unlisted(self, error: OSError) -> None:
        try:
            super()._on_unlisted(error)
        except OSError:
            self._pass_over(error, error.filename)

    def _info_of(self, path: Path) -> FileInfo:
        try:
            return super()._info_of(path)
        except OSError as error:
            self._pass_over(error, path)
            return FileInfo(0, 0.0)

    def _pass_over(self, error: OSError, path: Path | str) -> None:
        """Raises OSError unless the fault is in this file alone."""
        if error.errno not in _BAD_INODE:
            raise error
        os.listdir(self._path)  # raises when it is the disk that fails
        if str(path) not in self._bad:
            self._bad.add(str(path))
            self._warn(f"{path} cannot be read, and counts as damaged: {error.strerror}")


def _raise_unless_absent(error: OSError) -> None:
    """A folder that cannot be listed must not look empty. Only root can list lost+found, which is not ours."""
    if not isinstance(error, FileNotFoundError) and Path(error.filename).name != "lost+found":
        raise error


def _read_past_bad_blocks(fd: int) -> bytes:
    size, step = os.fstat(fd).st_size, limits.backup_pack_bytes
    pieces, offset = [], 0
    while offset < size:
        try:
            piece = os.pread(fd, min(step, size - offset), offset)
        except OSError as error:
            if error.errno not in _BAD_MEDIUM:
                raise
            if step != _BLOCK_BYTES:
                step = _BLOCK_BYTES
                continue
            piece = bytes(min(step, size - offset))
        if not piece:
            break
        pieces.append(piece)
        offset += len(piece)
    return b"".join(pieces)


class Bucket:
    """A bucket, or a prefix in one."""

    def __init__(
        self, location: Location, attempts: int | None = None, on_retry: Callable[[Unavailable], None] | None = None
    ) -> None:
        http = HttpClient()
        self._prefix: Final = location.prefix
        self._client: Final = S3Client(
            http,
            MachineClock(),
            MachineEntropy(),
            location.address,
            location.credentials,
            attempts=attempts or limits.remote_attempts_max,
            follows_region=True,
            on_retry=on_retry,
        )
        self._has_delete_markers = False  # tells of versioning when our key may not ask for it
        self._loop: Final = LoopThread(at_end=http.aclose)
        weakref.finalize(self, self._loop.close)

    def get(self, name: str) -> bytes | None:
        """A file that the store cannot deliver while it delivers others is returned empty, so it counts as damaged."""
        return self._run("backups.read-failed", name, self._download_or_give_up)

    def get_range(self, name: str, start: int, stop: int) -> bytes | None:
        return self._run("backups.read-failed", name, partial(self._download_range, start, stop))

    def put(self, name: str, data: bytes) -> None:
        self._run("backups.write-failed", name, partial(self._upload, data))

    def names(self, prefix: str) -> list[str]:
        return list(self.files(prefix))

    def files(self, prefix: str) -> dict[str, FileInfo]:
        return self._run("backups.list-failed", prefix, self._list)

    def remove(self, name: str) -> None:
        self._run("backups.delete-failed", name, self._delete)

    def sync(self) -> None:
        """A store lists only durable objects."""

    def keeps_versions(self) -> bool:
        return self._run("backups.versioning-failed", "", self._is_versioned)

    def _run(self, failure_id: str, name: str, work: Callable[[str], Awaitable[T]]) -> T:
        key = self._prefix + name
        try:
            return self._loop.run(partial(work, key))
        except Unavailable as error:
            region = error.region if isinstance(error, Refused) else ""
            cause = message_of(error)
            if region not in ("", self._client.region):
                cause = Message("backups.other-region", cause=cause, region=region)
            raise Unavailable(Message(failure_id, url=f"{self._client.address.url}/{key}", cause=cause)) from error

    def _query(self, key: str) -> dict[str, str]:
        """That of a download."""
        return {}

    async def _download_or_give_up(self, key: str) -> bytes | None:
        """Stores answer 5xx, or break the connection, when their own checksum of an object is wrong."""
        for _ in range(2):
            try:
                return await self._download(key)
            except Unavailable as error:
                if isinstance(error, Refused) and (error.status < 500 or error.is_throttled):
                    raise
            marker = self._prefix + HEAD  # reading it raises when it is the store that fails
            await (self._list(marker) if key == marker else self._download(marker))
        return b""

    async def _download(self, key: str) -> bytes | None:
        try:
            return (
                await self._client.send("GET", key, self._query(key), answer_bytes_max=limits.backup_file_bytes_max)
            ).body
        except Refused as error:
            if error.code != "NoSuchKey":
                raise
        return None

    async def _download_range(self, start: int, stop: int, key: str) -> bytes | None:
        headers = {"range": f"bytes={start}-{stop - 1}"}
        try:
            answer = await self._client.send(
                "GET", key, self._query(key), headers, answer_bytes_max=limits.backup_file_bytes_max
            )
        except Refused as error:
            if error.code != "NoSuchKey" and error.status != 416:
                raise
            return b"" if error.status == 416 else None
        return answer.body if answer.status == 206 else answer.body[start:stop]  # a store may ignore the range

    async def _upload(self, data: bytes, key: str) -> None:
        """Unless the ETag confirms the file, read it back."""
        md5 = await off_loop(partial(hashlib.md5, data, usedforsecurity=False), len(data))
        headers = {"content-md5": base64.b64encode(md5.digest()).decode()}
        for _ in range(limits.backup_write_attempts_max):
            with suppress(ChecksumMismatch):  # reading it back decides
                if etag_of(await self._client.send("PUT", key, headers=headers, body=data)) == md5.hexdigest():
                    return
            if await self._download(key) == data:
                return
        raise Unavailable(Message("backups.returns-other-bytes"))

    async def _list(self, prefix: str) -> dict[str, FileInfo]:
        async with aclosing(self._client.pages("ListObjectsV2", Prefix=prefix)) as pages:
            return dict(sorted([self._file_of(entry) async for page in pages for entry in page.get("Contents", ())]))

    def _file_of(self, entry: dict[str, Any]) -> tuple[str, FileInfo]:
        if any(entry.get(field) is None for field in ("Key", "Size", "LastModified")):
            raise Unavailable(Message("backups.invalid-listing"))
        return entry["Key"].removeprefix(self._prefix), FileInfo(entry["Size"], entry["LastModified"].timestamp())

    async def _is_versioned(self, _: str) -> bool:
        try:
            return (await self._client.call("GetBucketVersioning")).get("Status") in ("Enabled", "Suspended")
        except Refused as error:
            if error.is_transient:
                raise
            return error.status == 403 and self._has_delete_markers  # else the store does not know versions

    async def _delete(self, key: str) -> None:
        try:
            answer = await self._client.send("DELETE", key)
            self._has_delete_markers |= answer.headers.get("x-amz-delete-marker") == "true"
        except Refused as error:
            if error.code != "NoSuchKey":
                raise


class BucketAt(Bucket):
    """A versioned bucket as it was at one moment, whatever was deleted or overwritten since. It is read-only."""

    def __init__(self, location: Location, moment: float) -> None:
        """`moment`: seconds since 1970, by the clock of the store. Raises Unavailable."""
        super().__init__(location)
        self._versions: Final[dict[str, tuple[FileInfo, str]]] = {}  # by name, with the version id
        self._run("backups.versions-failed", "", partial(self._choose_versions, moment))

    def get(self, name: str) -> bytes | None:
        return super().get(name) if name in self._versions else None

    def get_range(self, name: str, start: int, stop: int) -> bytes | None:
        return super().get_range(name, start, stop) if name in self._versions else None

    def put(self, name: str, data: bytes) -> None:
        raise Unavailable(Message("backups.write-failed", url=name, cause=Message("backups.earlier-state")))

    def files(self, prefix: str) -> dict[str, FileInfo]:
        return {name: info for name, (info, _) in sorted(self._versions.items()) if name.startswith(prefix)}

    def remove(self, name: str) -> None:
        raise Unavailable(Message("backups.delete-failed", url=name, cause=Message("backups.earlier-state")))

    def _query(self, key: str) -> dict[str, str]:
        version = self._versions.get(key.removeprefix(self._prefix))
        return {} if version is None else {"versionId": version[1]}

    async def _choose_versions(self, moment: float, prefix: str) -> None:
        deleted_at: dict[str, float] = {}
        async with aclosing(self._client.pages("ListObjectVersions", Prefix=prefix)) as pages:
            async for page in pages:
                for entry in page.get("Versions", ()):  # those of a key come newest first
                    name, info = self._file_of(entry)
                    if info.modified_at <= moment and not name.startswith(LOCKS):
                        self._versions.setdefault(name, (info, entry.get("VersionId", "null")))
                for entry in page.get("DeleteMarkers", ()):
                    name, info = self._file_of(entry | {"Size": 0})
                    if info.modified_at <= moment and not name.startswith(LOCKS):
                        deleted_at.setdefault(name, info.modified_at)
        for name, at in deleted_at.items():
            if name in self._versions and self._versions[name][0].modified_at <= at:
                del self._versions[name]
