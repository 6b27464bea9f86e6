"""The file formats of a backup.

Invariant: every file but the manifests is named by the BLAKE3 of its bytes, so a file that is written again repairs
every backup that uses it. A manifest names everything that its backup needs. docs/formats/backup.md.
"""

import re
import time
import zlib
from collections.abc import Iterable, Iterator
from typing import Final, TypeVar

import msgspec
from blake3 import blake3

from mys3d import limits
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.timeline import Timeline
from mys3d.runtime.decoding import decode_json, decode_msgpack

FORMAT: Final = 1
NAME_FORMAT: Final = "%Y%m%dT%H%M%SZ"
HEAD: Final = "mys3d-backup"  # says what the place is
HEAD_BYTES: Final = b"mys3d backup 1\n"
BACKUPS: Final = "backups/"
INDEX: Final = "index/"
PACKS: Final = "packs/"
ROWS: Final = "rows/"
LOCKS: Final = "locks/"
COPIES: Final = "copies/"  # a second copy of each manifest, index and row file
DAMAGED: Final = "damaged/"  # a mark for each file that was found to have a wrong checksum
HELD: Final = "held/"  # for each backup whose needs are unknown, the files that it might need
_FILE: Final = re.compile(r"backups/[^/.][^/]*\.json|(index|(packs|rows)/[0-9a-f]{2})/[0-9a-f]{64}")
_CUT_MASK: Final = limits.backup_chunk_rows - 1  # a chunk ends after a key whose checksum ends with this many zero bits

Row = tuple[bytes, bytes]
T = TypeVar("T")


class BackupDamaged(Exception):
    """A file of a backup is damaged. The text names the file."""


class NewerBackup(BackupDamaged):
    """A file is intact, but newer software wrote it. It must be neither repaired nor removed."""


class Secrets(msgspec.Struct, frozen=True):
    """What opens the secrets of access keys, sealed under root's secret key."""

    access_key: str  # root's
    salt: bytes
    sealed: bytes


class History(msgspec.Struct, frozen=True):
    """Which history of its cluster a backup belongs to."""

    series: str
    timeline: Timeline  # its last stage is that of this backup
    branch: str = ""  # changes whenever the cluster knows that it begins a new history
    takes_over: str = ""  # the cluster's backups without a history belong to this series, up to this name


class Manifest(msgspec.Struct, frozen=True):
    """One backup."""

    format: int
    name: str
    taken_at: int  # when the run began, in milliseconds since 1970; up to release 0.12, when it ended
    cluster_id: bytes
    region: str
    index: int  # of the log, where the rows were frozen
    term: int
    level: int  # of the software that can read the rows
    secrets: Secrets
    rows: tuple[str, ...]  # files of rows, in order
    objects_count: int
    blobs_count: int
    blobs_bytes: int
    has_blobs: bool
    lost: tuple[str, ...] = ()  # blobs that no node could read; of very many, only the first
    has_copies: bool = False  # True: this manifest, its row files and all indexes were written twice
    reread_until: str = ""  # the name of the last older file that this run read again; the next run continues there
    history: History | None = None  # None: the cluster was below level 5
    counted_at: int = 0  # the cluster's counted time, if that was unconfirmed; 0: the clock was believed
    every_seconds: int = 0  # of the schedule that made it; 0: it was made by hand


class Pack(msgspec.Struct, frozen=True, array_like=True):
    """The blobs that lie end to end in one file."""

    name: str
    blobs: tuple[tuple[bytes, int], ...]  # digest, length

    @property
    def file(self) -> str:
        return place(PACKS, self.name)

    @property
    def size(self) -> int:
        return sum(length for _, length in self.blobs)


def named(data: bytes) -> str:
    return blake3(data).hexdigest()


def place(folder: str, name: str) -> str:
    """Packs and rows lie in 256 folders."""
    return f"{folder}{name[:2]}/{name}"


def name_at(moment: float) -> str:
    """The name of a backup that begins then. `moment`: seconds since 1970."""
    return time.strftime(NAME_FORMAT, time.gmtime(moment))


def manifest_file(name: str) -> str:
    return f"{BACKUPS}{name}.json"


def is_backup_file(file: str) -> bool:
    """True for the name of a manifest, an index, a pack or a row file. Other programs leave files too."""
    return _FILE.fullmatch(file) is not None


def name_of(file: str) -> str:
    """The name of a backup, or the checksum of any other file."""
    return file.rpartition("/")[2].removesuffix(".json")


def verified(file: str, data: bytes) -> bytes | None:
    """The bytes that a file or its copy should have. None: its checksum is wrong."""
    if not file.endswith(".json"):
        return data if named(data) == name_of(file) else None
    text, _, digest = data.partition(b"\n")
    return with_checksum(text) if digest.startswith(named(text).encode()) else None


def with_checksum(text: bytes) -> bytes:
    """One line of JSON followed by its digest, for a file that is not named by its bytes."""
    return text + b"\n" + named(text).encode() + b"\n"


def chunks(rows: Iterable[Row]) -> Iterator[bytes]:
    """Split rows at positions given by their keys, so that unchanged rows give the same files in the next backup."""
    held: list[Row] = []
    size = 0
    for key, row in rows:
        held.append((key, row))
        size += len(key) + len(row)
        if zlib.crc32(key) & _CUT_MASK == 0 or size >= limits.backup_chunk_bytes_max:
            yield zlib.compress(msgspec.msgpack.encode(held), 1)
            held, size = [], 0
    if held:
        yield zlib.compress(msgspec.msgpack.encode(held), 1)


def read_chunk(name: str, data: bytes) -> list[Row]:
    """Raises BackupDamaged."""
    check(name, data)
    return _decoded(name, zlib.decompress(data), list[Row])


def write_index(packs: list[Pack]) -> bytes:
    return zlib.compress(msgspec.msgpack.encode(packs), 1)


def read_index(name: str, data: bytes) -> list[Pack]:
    """Raises BackupDamaged."""
    check(name, data)
    return _decoded(name, zlib.decompress(data), list[Pack])


def write_manifest(manifest: Manifest) -> bytes:
    return with_checksum(msgspec.json.encode(manifest))


def read_manifest(file: str, data: bytes) -> Manifest:
    """Raises BackupDamaged, NewerBackup."""
    if verified(file, data) is None:
        raise BackupDamaged(Message("backups.manifest-checksum", file=file))
    text = data.partition(b"\n")[0]
    try:
        number = decode_json(text, dict[str, object]).get("format")
        if number != FORMAT:
            raise NewerBackup(Message("backups.newer-format", file=file, found=str(number), own=FORMAT))
        return decode_json(text, Manifest)
    except msgspec.DecodeError as error:
        raise BackupDamaged(Message("backups.not-a-manifest", file=file, why=str(error))) from error


def blobs_in(pack: Pack, data: bytes) -> Iterator[tuple[BlobRef, bytes]]:
    """Split a pack into its blobs, each verified by its digest. Raises BackupDamaged."""
    check(pack.name, data)
    offset = 0
    for digest, length in pack.blobs:
        body = data[offset : offset + length]
        if blake3(body).digest() != digest:
            raise BackupDamaged(Message("backups.pack-differs", file=place(PACKS, pack.name)))
        offset += length
        yield BlobRef(Digest(digest), length), body


def intact_blobs(pack: Pack, data: bytes) -> Iterator[tuple[BlobRef, bytes]]:
    """The blobs whose digests match, of a pack that may be damaged or truncated."""
    offset = 0
    for digest, length in pack.blobs:
        body = data[offset : offset + length]
        offset += length
        if blake3(body).digest() == digest:
            yield BlobRef(Digest(digest), length), body


def check(name: str, data: bytes) -> None:
    if named(data) != name:
        raise BackupDamaged(Message("backups.file-checksum", name=name))


def _decoded(name: str, data: bytes, kind: type[T]) -> T:
    try:
        return decode_msgpack(data, kind)
    except msgspec.DecodeError as error:
        raise BackupDamaged(Message("backups.other-format", name=name, why=str(error))) from error
