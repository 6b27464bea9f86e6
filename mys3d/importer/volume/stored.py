"""A key as MinIO stores it, and as its S3 API would report it.        Floor: importer. Called by: xl, fs, reader.

Both of MinIO's formats keep the same metadata for a version: its headers, and fields of MinIO's own.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final, Protocol
from urllib.parse import parse_qsl

from msgspec.structs import replace

from mys3d.importer.details import CUSTOMER_KEY, details_of
from mys3d.importer.source import Details, History, SourceVersion, Unreadable
from mys3d.importer.volume.files import Directory, Names
from mys3d.messages import Message
from mys3d.model.names import Instant
from mys3d.model.objects import Checksum
from mys3d.objects.s2 import varint
from mys3d.s3 import dates
from mys3d.s3.checksums import ALGORITHMS

INTERNAL: Final = "x-minio-internal-"

_ENCRYPTION: Final = f"{INTERNAL}server-side-encryption-"
_COMPRESSIONS: Final = ("klauspost/compress/s2", "golang/snappy/LZ77")
_HIDDEN: Final = ("x-amz-meta-x-amz-unencrypted-content-length", "x-amz-meta-x-amz-unencrypted-content-md5")
_EXPIRES_FORMS: Final = ("%a, %d %b %Y %H:%M:%S GMT", "%a, %d %b %y %H:%M:%S GMT")
# The bits of the number in front of a stored checksum.
_CHECKSUMS: Final = {2: "SHA256", 4: "SHA1", 8: "CRC32", 16: "CRC32C", 256: "CRC64NVME"}
_MULTIPART, _LISTS_PARTS, _FULL_OBJECT = 64, 128, 512


@dataclass(frozen=True, slots=True)
class Part:
    """A range of a file."""

    path: Names  # from the top of the volume
    size: int  # as stored, without bitrot checksums
    length: int  # as clients see it
    offset: int = 0


@dataclass(slots=True)
class Stored:
    """One version, and where its bytes are."""

    version: SourceVersion
    parts: Sequence[Part] = ()
    block_bytes: int = 0  # under each bitrot checksum; 0: the format has none
    inline: bytes | None = None  # None: its bytes are in files
    is_compressed: bool = False
    checksums: tuple[Checksum, ...] = ()

    @property
    def part_lengths(self) -> tuple[int, ...]:
        """Empty unless it was uploaded in parts."""
        is_multipart = self.version.etag.endswith(f"-{len(self.parts)}") and self.version.etag.strip("0") != "-1"
        return tuple([part.length for part in self.parts]) if is_multipart else ()

    def refuse(self, obstacle: str) -> None:
        self.version = replace(self.version, obstacle=obstacle)


@dataclass(frozen=True, slots=True)
class StoredKey:
    key: str
    versions: Sequence[Stored] = ()  # oldest first
    obstacle: str = ""
    weight: int = 0  # the bytes of the file that it was read from

    def history(self) -> History:
        return History(self.key, tuple([stored.version for stored in self.versions]), self.obstacle)


class Layout(Protocol):
    """One of MinIO's formats. Its methods block."""

    def walk(self, top: Directory, directory: Directory, after: bytes) -> Iterator[StoredKey]:
        """The keys in a directory above `after`, in order, before `verify`. Raises Unreadable."""
        ...

    def find(self, top: Directory, directory: Directory, key: bytes) -> StoredKey:
        """One key, before `verify`."""
        ...

    def files_of(self, bucket: bytes, key: StoredKey) -> list[Names]:
        """The files of a key that has no obstacle, in an order in which an interrupted deletion can be repeated."""
        ...

    def verify(self, keys: Sequence[StoredKey]) -> None:
        """Verify inline data and remove its checksums; a damaged version gets an obstacle."""
        ...


def describe(version: SourceVersion, metadata: Mapping[str, bytes], parts: Sequence[Part]) -> Stored:
    """Complete a version that has its key, id and date. `metadata` is by lower-case name."""
    headers = {name: _text(value) for name, value in metadata.items() if not name.startswith(INTERNAL)}
    compression = metadata.get(f"{INTERNAL}compression")
    size = sum(part.length for part in parts)
    etag = headers.get("etag", headers.get("md5sum", ""))
    try:
        _refuse_unreadable(metadata)
        details = _details(headers)
    except Unreadable as error:
        is_sealed = len(etag.partition("-")[0]) > 32  # MinIO encrypts the ETag with the object
        return Stored(replace(version, size=size, etag="" if is_sealed else etag, obstacle=str(error)))
    checksums = _checksums(metadata.get(f"{INTERNAL}crc", b""))
    version = replace(version, size=size, etag=etag, details=details)
    return Stored(version, parts, is_compressed=compression is not None, checksums=checksums)


def is_transformed(metadata: Mapping[str, bytes]) -> bool:
    """True if the stored bytes are not those that clients see."""
    return f"{INTERNAL}compression" in metadata or any(name.startswith(_ENCRYPTION) for name in metadata)


def _text(value: bytes) -> str:
    try:
        return value.decode()
    except UnicodeDecodeError:
        return value.decode("latin-1")


def _refuse_unreadable(metadata: Mapping[str, bytes]) -> None:
    if any(name.startswith(_ENCRYPTION) for name in metadata):
        if f"{_ENCRYPTION}sealed-key" in metadata and f"{_ENCRYPTION}s3-kms-key-id" not in metadata:
            raise Unreadable(CUSTOMER_KEY)
        raise Unreadable(Message("import_volume.encrypted"))
    if metadata.get(f"{INTERNAL}transition-status") == b"complete":
        raise Unreadable(Message("import_volume.tiered"))
    if _text(metadata.get(f"{INTERNAL}compression", b"")) not in ("", *_COMPRESSIONS):
        raise Unreadable(Message("import_volume.unknown-compression"))


def _details(headers: dict[str, str]) -> Details:
    """Raises Unreadable."""
    for name in _HIDDEN:
        headers.pop(name, None)
    if "expires" in headers:
        headers["expires"] = _expires(headers["expires"])
    return details_of(headers, parse_qsl(headers.get("x-amz-tagging", ""), keep_blank_values=True))


def _expires(text: str) -> str:
    """MinIO returns this header as an HTTP date, and not at all if it is something else."""
    for form in _EXPIRES_FORMS:
        try:
            moment = datetime.strptime(text, form).replace(tzinfo=UTC)
        except ValueError:
            continue
        return dates.http_date(Instant(int(moment.timestamp()) * 1000))
    return ""


def _checksums(data: bytes) -> tuple[Checksum, ...]:
    """Each is a number with flags, its value, and for an upload in parts their count and perhaps their checksums.

    Like MinIO, this stops at one that it does not know.
    """
    checksums, at = [], 0
    try:
        while at < len(data):
            flags, at = varint(data, at)
            name = next((name for bit, name in _CHECKSUMS.items() if flags & bit), None)
            if name is None or at + ALGORITHMS[name].size > len(data):
                break
            value = data[at : at + ALGORITHMS[name].size]
            count, at = varint(data, at + len(value)) if flags & _MULTIPART else (0, at + len(value))
            at += count * len(value) if flags & _LISTS_PARTS else 0
            is_composite = bool(count) and not flags & _FULL_OBJECT and name != "CRC64NVME"
            checksums.append(Checksum(name, value, is_composite, count if is_composite else 0))
    except ValueError:
        return tuple(checksums)
    return tuple(checksums)
