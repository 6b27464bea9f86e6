"""MinIO's format for one drive until 2022: each object is a plain file.        Floor: importer. Called by: reader.

Its metadata is in an fs.json below .minio.sys/buckets. The format has neither versions nor bitrot checksums.
Source: docs/formats/minio-volume.md.
"""

import os
import stat
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import accumulate
from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.importer.source import NULL, SourceVersion, Unreadable
from mys3d.importer.volume.files import SYSTEM, Directory, Kind, Names, shown
from mys3d.importer.volume.stored import INTERNAL, Part, Stored, StoredKey, describe, is_transformed
from mys3d.importer.volume.walk import Walk, unreadable
from mys3d.messages import Message
from mys3d.model.names import Instant
from mys3d.runtime.decoding import decode_json
from mys3d.s3 import mime

META: Final = b"fs.json"

_UNKNOWN_ETAG: Final = b"00000000000000000000000000000000-1"  # of a file that was not written through MinIO
_DIRECTORY: Final = {"etag": b"d41d8cd98f00b204e9800998ecf8427e", "content-type": b"application/octet-stream"}


class _Part(msgspec.Struct, frozen=True):
    size: Annotated[int, msgspec.Meta(ge=0)] = 0
    length: int = msgspec.field(name="actualSize", default=0)


class _Meta(msgspec.Struct, frozen=True):
    meta: Mapping[str, str] | None = None
    parts: Sequence[_Part] | None = None


class Fs:
    def walk(self, top: Directory, directory: Directory, after: bytes) -> Iterator[StoredKey]:
        return Walk(_segments, partial(_visit, top), after).keys(directory)

    def find(self, top: Directory, directory: Directory, key: bytes) -> StoredKey:
        *parents, segment = key.removesuffix(b"/").split(b"/")
        try:
            with directory.below(parents) as parent:
                stored = parent and _visit(top, parent, segment + b"/" * key.endswith(b"/"), key)[0]
        except Unreadable as error:
            return unreadable(key, str(error))
        return stored or StoredKey(key.decode())

    def files_of(self, bucket: bytes, key: StoredKey) -> list[Names]:
        """Without its fs.json the file would be another version, so here the file goes first."""
        path = (bucket, *key.key.encode().removesuffix(b"/").split(b"/"))
        return [path, (SYSTEM, b"buckets", *path, META)]

    def verify(self, keys: Sequence[StoredKey]) -> None:
        """The format has no inline data."""


def _segments(directory: Directory) -> Iterator[bytes]:
    for name, kind in directory.entries():
        yield name
        if kind is Kind.DIRECTORY:
            yield name + b"/"


def _visit(top: Directory, parent: Directory, segment: bytes, key: bytes) -> tuple[StoredKey | None, bool]:
    if segment.endswith(b"/"):
        return _directory_object(parent, segment[:-1], key.decode()), False
    status = None if segment == b"." else parent.status(segment)
    if status is None or stat.S_ISDIR(status.st_mode):
        return None, status is not None
    return StoredKey(key.decode(), [_file(top, (*parent.names, segment), key.decode(), status)]), False


def _directory_object(parent: Directory, name: bytes, key: str) -> StoredKey | None:
    """Only an empty directory is an object."""
    with parent.below([name]) as directory:
        status = directory.status(b".") if directory else None
        if directory is None or status is None or any(True for _ in directory.entries()):
            return None
    stored = describe(_version(key, status), _DIRECTORY, ())
    stored.inline = b""
    return StoredKey(key, [stored])


def _file(top: Directory, path: Names, key: str, status: os.stat_result) -> Stored:
    """Raises Unreadable."""
    meta = _Meta() if path[0] == SYSTEM else _read_meta(top, path)
    metadata = {name.lower(): value.encode() for name, value in (meta.meta or {}).items()}
    if not metadata.get("etag") and not metadata.get("md5sum"):
        metadata["etag"] = _UNKNOWN_ETAG
    if not metadata.get("content-type"):
        metadata["content-type"] = mime.guess(key).encode()
    return describe(_version(key, status), metadata, _parts(path, status.st_size, meta.parts or (), metadata))


def _version(key: str, status: os.stat_result) -> SourceVersion:
    return SourceVersion(key, NULL, Instant(max(status.st_mtime_ns // 1_000_000, 0)))


def _read_meta(top: Directory, path: Names) -> _Meta:
    """Without an fs.json the file is an object all the same. A damaged one may hide that the file is encrypted.

    MinIO creates the file as a lock before it receives an object, so an interrupted upload leaves an empty one. Such an
    object is served with default metadata.
    """
    names = (SYSTEM, b"buckets", *path)
    with top.below(names) as directory:
        data = directory.read(META, limits.minio_document_bytes_max) if directory else None
    try:
        return decode_json(data, _Meta) if data else _Meta()
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Unreadable(Message("import_volume.invalid-json", path=shown((*names, META)))) from error


def _parts(path: Names, size: int, listed: Sequence[_Part], metadata: Mapping[str, bytes]) -> list[Part]:
    """The parts follow each other in the file. Raises Unreadable."""
    has_own_lengths = is_transformed(metadata)
    if listed and sum(part.size for part in listed) == size and min(part.length for part in listed) >= 0:
        offsets = accumulate([part.size for part in listed], initial=0)
        return [
            Part(path, part.size, part.length if has_own_lengths else part.size, offset)
            for part, offset in zip(listed, offsets, strict=False)
        ]
    if listed:
        raise Unreadable(Message("import_volume.wrong-size", path=shown(path), size=size))
    declared = metadata.get(f"{INTERNAL}actual-size", b"")
    if has_own_lengths and declared.isdigit() and len(declared) < 20:
        return [Part(path, size, int(declared))]
    if f"{INTERNAL}compression" in metadata:
        raise Unreadable(Message("import_volume.unknown-size", path=shown(path)))
    return [Part(path, size, size)]
