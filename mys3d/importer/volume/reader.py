"""The volume of a MinIO that no longer runs, as the source of an import.

Invariant: damage affects only the key or version that it is in, and is never reported as absence. Keys are listed in
batches in a thread, with their inline data verified. The latest stay in memory, so that opening a small object reads no
file again.
"""

from collections import OrderedDict
from collections.abc import AsyncGenerator, Generator, Iterator, Mapping, Sequence
from contextlib import aclosing, closing, contextmanager
from dataclasses import dataclass
from functools import partial
from itertools import dropwhile
from pathlib import Path
from typing import Final

import trio

from mys3d import limits
from mys3d.errors import message_of
from mys3d.importer.source import (
    Changed,
    Details,
    Download,
    History,
    Identified,
    Source,
    SourceVersion,
    Unreadable,
    Unusable,
)
from mys3d.importer.volume import kms, settings, users
from mys3d.importer.volume.activity import activity_in, clock_warning
from mys3d.importer.volume.blocks import Blocks
from mys3d.importer.volume.bodies import Body
from mys3d.importer.volume.drive import Drive, is_bucket_name, recognise
from mys3d.importer.volume.files import SYSTEM, Directory, Names, shown
from mys3d.importer.volume.fs import Fs
from mys3d.importer.volume.stored import Layout, Stored, StoredKey
from mys3d.importer.volume.xl import Xl
from mys3d.messages import Message
from mys3d.model.imports import BucketSetup, IamSetup
from mys3d.model.names import Instant
from mys3d.ports import Clock, Ports

_VERSION_BYTES: Final = 2048  # about what the records of a version take in memory
_PART_BYTES: Final = 256  # and those of each of its parts
_IAM: Final = (SYSTEM, b"config", b"iam")
_CONFIGURATION: Final = "config.json"
_NO_IAM: Final = Message("import_volume.no-users", path=shown(_IAM))


async def open_volume(ports: Ports, path: Path) -> Source:
    """Raises Unusable."""
    return Volume(ports.clock, await trio.to_thread.run_sync(recognise, path), ports.minio_kms_secret)


class Volume:
    def __init__(self, clock: Clock, drive: Drive, kms_secret: bytes = b"") -> None:
        """`kms_secret`: the key of MINIO_KMS_SECRET_KEY, with which MinIO encrypts its users. Empty: it is unknown."""
        self._clock = clock
        self._kms_secret = kms_secret
        self._drive = drive
        self._layout: Layout = Fs() if drive.is_fs else Xl()
        self._blocks = Blocks(drive.top)
        self._recent = _Recent()

    @property
    def identity(self) -> str:
        return self._drive.deployment_id or str(self._drive.path)

    @property
    def description(self) -> str:
        return str(Message("imports.minio-volume"))

    async def identify(self) -> Identified:
        await trio.to_thread.run_sync(self._check_drive)
        return Identified(self.identity)

    async def notes(self) -> list[str]:
        now = self._clock.now()
        try:
            notes = await trio.to_thread.run_sync(self._drive.notes, now)
        except Unreadable as error:
            notes = [str(Message("import_volume.uploads-unknown", why=message_of(error)))]
        warning = await trio.to_thread.run_sync(clock_warning, self._drive.path, now)
        return notes if warning is None else [str(warning), *notes]

    async def comparison_notes(self) -> list[str]:
        return []

    async def bucket_names(self) -> list[str]:
        try:
            return await trio.to_thread.run_sync(self._drive.bucket_names)
        except Unreadable as error:
            raise Unusable(str(error)) from error

    async def bucket(self, name: str) -> BucketSetup:
        await trio.to_thread.run_sync(self._check_bucket, name)
        folder = (SYSTEM, b"buckets", name.encode())
        try:
            combined = await self._system_files(folder, [settings.COMBINED])
            if combined:
                return settings.from_combined(name, combined[settings.COMBINED])
            return settings.from_separate(name, await self._system_files(folder, settings.SEPARATE))
        except Unreadable as error:
            return settings.unknown(name, str(error))
        except ValueError as error:
            path = f"{shown(folder)}/{settings.COMBINED}"
            return settings.unknown(name, str(Message("import_volume.file-damaged", path=path, why=message_of(error))))

    async def iam(self, at: Instant | None = None) -> IamSetup:
        """`at`: the time by which keys have expired. None: now, and for service accounts MinIO's last write."""
        stored: dict[str, dict[str, bytes]] = {folder: {} for folder in users.FOLDERS}
        size = 0
        try:
            await trio.to_thread.run_sync(self._check_iam)
            for folder, files in stored.items():
                names = (*_IAM, *folder.encode().split(b"/"))
                async with aclosing(self._keys(names, "")) as keys:
                    async for key in keys:
                        path = f"config/iam/{folder}/{key.key}"
                        files[key.key] = kms.decrypted(await self._document(names, key), path, self._kms_secret)
                        size += len(key.key) + len(files[key.key])
                        if size > limits.minio_iam_bytes_max:
                            raise Unreadable(Message("import_volume.users-too-large", most=limits.minio_iam_bytes_max))
            stopped_at = None if at else await trio.to_thread.run_sync(self._last_write)
            return await trio.to_thread.run_sync(users.export, stored, at or self._clock.now(), stopped_at)
        except Unreadable as error:
            return IamSetup(unreadable=str(error))

    async def configuration(self) -> bytes | None:
        """What `mc admin config set` has stored. None: there is no such file. Raises Unreadable, Unavailable."""
        data = (await self._system_files((SYSTEM, b"config"), [_CONFIGURATION])).get(_CONFIGURATION)
        return None if data is None else kms.decrypted(data, f"config/{_CONFIGURATION}", self._kms_secret)

    async def histories(self, bucket: str, after: str = "") -> AsyncGenerator[History, None]:
        async with aclosing(self._keys(_bucket_path(bucket), after)) as keys:
            async for key in keys:
                self._recent.add(bucket, key)
                for stored in key.versions:
                    self._blocks.expect(stored)
                yield key.history()

    def stored_keys(self, bucket: str) -> AsyncGenerator[StoredKey, None]:
        """As `histories`, with the places of their bytes, and without reading ahead."""
        return self._keys(_bucket_path(bucket), "")

    def files_of(self, bucket: str, key: StoredKey) -> list[Names]:
        return self._layout.files_of(bucket.encode(), key)

    async def history(self, bucket: str, key: str) -> History:
        return (await self._load(bucket, key)).history()

    async def details(self, bucket: str, version: SourceVersion) -> Details:
        await self._load(bucket, version.key)
        return (await self.open(bucket, version)).details

    async def open(self, bucket: str, version: SourceVersion) -> Download:
        stored = self._recent.get(bucket, version)
        if stored is None:
            key = await self._load(bucket, version.key)
            if key.obstacle:
                raise Unreadable(key.obstacle)
            stored = self._recent.get(bucket, version)
        if stored is None or stored.version.is_marker:
            raise Changed
        if stored.version.obstacle:
            raise Unreadable(stored.version.obstacle)
        assert stored.version.details is not None
        read = partial(self._read, bucket, stored.version, Body(self._blocks, stored))
        return Download(stored.version.details, read, stored.part_lengths, stored.checksums)

    async def _read(
        self, bucket: str, version: SourceVersion, body: Body, start: int, stop: int
    ) -> AsyncGenerator[bytes, None]:
        try:
            async with aclosing(body.read(start, stop)) as pieces:
                async for piece in pieces:
                    yield piece
        except Unreadable:
            await self.details(bucket, version)  # raises Changed if MinIO still runs and has replaced it
            raise

    async def _load(self, bucket: str, key: str) -> StoredKey:
        (stored,) = await trio.to_thread.run_sync(self._find, _bucket_path(bucket), [key])
        self._recent.add(bucket, stored)
        return stored

    async def _keys(self, names: Names, after: str) -> AsyncGenerator[StoredKey, None]:
        with closing(self._walk(names, after.encode())) as keys:
            while batch := await trio.to_thread.run_sync(self._next_batch, keys):
                for key in batch:
                    yield key

    async def _system_files(self, folder: Names, names: Sequence[str]) -> Mapping[str, bytes]:
        """MinIO stores its own files as objects. Those that do not exist are left out. Raises Unreadable."""
        keys = await trio.to_thread.run_sync(self._find, folder, names)
        return {key.key: await self._document(folder, key) for key in keys if key.versions or key.obstacle}

    async def _document(self, folder: Names, key: StoredKey) -> bytes:
        """Raises Unreadable."""
        blocker = key.obstacle or key.versions[-1].version.obstacle
        if not blocker and key.versions[-1].version.size > limits.minio_document_bytes_max:
            blocker = str(Message("imports.document-too-large", most=limits.minio_document_bytes_max))
        if blocker:
            raise Unreadable(
                Message("import_volume.document-unreadable", folder=shown(folder), name=key.key, why=blocker)
            )
        async with aclosing(Body(self._blocks, key.versions[-1]).read(0, key.versions[-1].version.size)) as pieces:
            return b"".join([piece async for piece in pieces])

    # The methods below block, and run in a thread.

    @contextmanager
    def _directory(self, names: Names) -> Iterator[tuple[Directory, Directory | None]]:
        """The top of the volume and a directory in it. One of MinIO's own may be absent, but a bucket may not."""
        with self._drive.top() as top, top.below(names) as directory:
            if directory is None and names[0] != SYSTEM:
                raise Unreadable(Message("import_volume.no-bucket"))
            yield top, directory

    def _check_drive(self) -> None:
        with self._drive.top():
            return

    def _last_write(self) -> Instant:
        with self._drive.top() as top:
            return activity_in(top).written_at

    def _check_bucket(self, name: str) -> None:
        with self._directory(_bucket_path(name)):
            return

    def _check_iam(self) -> None:
        with self._directory(_IAM) as (_, directory):
            if directory is None:
                raise Unreadable(_NO_IAM)

    def _walk(self, names: Names, after: bytes) -> Generator[StoredKey, None, None]:
        with self._directory(names) as (top, directory):
            if directory is not None:
                yield from self._layout.walk(top, directory, after)

    def _next_batch(self, keys: Iterator[StoredKey]) -> list[StoredKey]:
        batch, weight = [], 0
        for key in keys:
            batch.append(key)
            weight += key.weight
            if len(batch) == limits.minio_batch_keys or weight >= limits.minio_batch_bytes:
                break
        self._layout.verify(batch)
        return batch

    def _find(self, names: Names, keys: Sequence[str]) -> list[StoredKey]:
        with self._directory(names) as (top, directory):
            stored = [self._layout.find(top, directory, key.encode()) if directory else StoredKey(key) for key in keys]
        self._layout.verify(stored)
        return stored


def _bucket_path(name: str) -> Names:
    if not is_bucket_name(name.encode()):
        raise Unreadable(Message("import_volume.no-bucket"))
    return (name.encode(),)


@dataclass(slots=True)
class _Cached:
    versions: Mapping[str, Stored]  # by id, oldest first
    weight: int
    opened: str = ""  # the id of the version that was opened last

    def shortened(self, weight_max: int) -> "_Cached":
        """Only the versions that an import opens next."""
        versions, weight = {}, 0
        for stored in dropwhile(lambda each: self.opened not in ("", each.version.id), self.versions.values()):
            own_weight = _VERSION_BYTES + len(stored.inline or b"") + _PART_BYTES * len(stored.parts)
            if weight + own_weight > weight_max:
                break
            versions[stored.version.id] = stored
            weight += own_weight
        return _Cached(versions, weight)


class _Recent:
    """The keys that were read last, within a budget of memory. The very last one always stays, and counts for at most
    half of it. A large key is shortened before it is dropped: two of them would otherwise be read for each version.
    """

    def __init__(self) -> None:
        self._keys: OrderedDict[tuple[str, str], _Cached] = OrderedDict()
        self._weight = 0

    def add(self, bucket: str, key: StoredKey) -> None:
        if replaced := self._keys.pop((bucket, key.key), None):
            self._weight -= replaced.weight
        weight, half = key.weight + _VERSION_BYTES * (len(key.versions) + 1), limits.minio_cache_bytes // 2
        share = half // limits.import_keys_in_flight
        while self._keys and self._weight + min(weight, half) > limits.minio_cache_bytes:
            name, oldest = self._keys.popitem(last=False)
            self._weight -= oldest.weight
            if oldest.weight > share and (rest := oldest.shortened(share)).versions:
                self._keys[name] = rest
                self._weight += rest.weight
        self._keys[bucket, key.key] = _Cached({stored.version.id: stored for stored in key.versions}, weight)
        self._weight += weight

    def get(self, bucket: str, version: SourceVersion) -> Stored | None:
        """None: it is not in memory, or its key no longer has this version."""
        cached = self._keys.get((bucket, version.key))
        if cached is None or (stored := cached.versions.get(version.id)) is None:
            return None
        if (stored.version.modified_at, stored.version.etag) != (version.modified_at, version.etag):
            return None
        cached.opened = version.id
        self._keys.move_to_end((bucket, version.key))
        return stored
