"""Deletes the files of MinIO that a takeover has copied. This is the only code that writes to them.

Invariant: a key is deleted only if the registry has just shown an imported copy of each of its versions, with the tags
and the lock that the volume has now, and MinIO has not run meanwhile. A deletion that was interrupted can be
repeated. No link is followed.
"""

import errno
import os
import stat
from collections.abc import Callable, Iterable, Sequence
from contextlib import aclosing
from dataclasses import dataclass
from pathlib import Path

import trio

from mys3d import limits
from mys3d.admin.calls import ImportRecords
from mys3d.errors import Reason, Rejected
from mys3d.importer.matching import fingerprint_of
from mys3d.importer.takeover.survey import stored_bytes_of
from mys3d.importer.volume.activity import activity_in, is_locked
from mys3d.importer.volume.files import SYSTEM, Directory, Names
from mys3d.importer.volume.reader import Volume
from mys3d.importer.volume.stored import StoredKey
from mys3d.messages import Message
from mys3d.registry.imported import digest

ListRecords = Callable[[str, str], ImportRecords]  # for a bucket, after a key; it blocks


@dataclass(slots=True)
class Counts:
    """The keys of one bucket whose files are deleted, or would be, and those that stay."""

    bucket: str
    deleted_count: int = 0
    deleted_bytes: int = 0
    kept_count: int = 0
    kept_bytes: int = 0


class _Records:
    """What the import has recorded of one bucket. Keys are asked for in their order."""

    def __init__(self, list_records: ListRecords, bucket: str, source: bytes) -> None:
        self._list, self._bucket, self._source = list_records, bucket, source
        self._page: ImportRecords | None = None

    def has_copy_of(self, key: StoredKey) -> bool:
        while self._page is None or (self._page.after and key.key > self._page.after):
            self._page = self._list(self._bucket, self._page.after if self._page else "")
        recorded, versions = set(self._page.versions.get(key.key, ())), [each.version for each in key.versions]
        if key.obstacle or any(each.obstacle for each in versions):
            return False
        return all((self._source + fingerprint_of(each)).hex() in recorded for each in versions)


class Deleter:
    """`activity`: the digest that the volume must keep."""

    def __init__(self, volume: Volume, path: Path, activity: str, list_records: ListRecords) -> None:
        self._volume, self._path, self._activity, self._list_records = volume, path, activity, list_records

    async def run(self, *, is_plan: bool) -> list[Counts]:
        """Raises Rejected, Unusable, Unreadable, Unavailable, OSError, and what `list_records` raises."""
        return [await self._bucket(name, is_plan) for name in await self._volume.bucket_names()]

    async def _bucket(self, name: str, is_plan: bool) -> Counts:
        counts, batch = Counts(name), list[StoredKey]()
        records = _Records(self._list_records, name, digest(self._volume.identity))
        async with aclosing(self._volume.stored_keys(name)) as keys:
            async for key in keys:
                batch.append(key)
                if len(batch) == limits.minio_batch_keys or key.weight > limits.minio_batch_bytes // len(batch):
                    await trio.to_thread.run_sync(self._settle, batch, records, counts, is_plan)
                    batch = []
        await trio.to_thread.run_sync(self._settle, batch, records, counts, is_plan)
        return counts

    def _settle(self, keys: Sequence[StoredKey], records: _Records, counts: Counts, is_plan: bool) -> None:
        copied = []
        for key in keys:
            if records.has_copy_of(key):
                copied.append(key)
                counts.deleted_count += 1
                counts.deleted_bytes += stored_bytes_of(key)
            else:
                counts.kept_count += 1
                counts.kept_bytes += stored_bytes_of(key)
        with Directory.top(self._path) as top:
            if activity_in(top).digest != self._activity or is_locked(self._path):
                raise Rejected(Reason.STILL_NEEDED, Message("takeover.minio-ran", path=self._path))
            if not is_plan:
                _remove(top, (path for key in copied for path in self._volume.files_of(counts.bucket, key)))


def _remove(top: Directory, paths: Iterable[Names]) -> None:
    """Remove files, and the directories of keys that become empty with them. Raises Unreadable, OSError."""
    for path in paths:
        with top.below(path[:-1]) as parent:
            if parent and (status := parent.status(path[-1])):
                if stat.S_ISDIR(status.st_mode):  # the format `fs` stores a key with a final slash so
                    _remove_if_empty(parent, path[-1])
                else:
                    os.unlink(path[-1], dir_fd=parent.fileno())
        bucket_depth = 3 if path[0] == SYSTEM else 1
        for depth in range(len(path) - 2, bucket_depth - 1, -1):
            with top.below(path[:depth]) as parent:
                if parent and not _remove_if_empty(parent, path[depth]):
                    break


def _remove_if_empty(parent: Directory, name: bytes) -> bool:
    """False: the directory stays."""
    try:
        os.rmdir(name, dir_fd=parent.fileno())
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENOTEMPTY, errno.EEXIST):
            raise
        return error.errno == errno.ENOENT
    return True
