"""Recognise the volume of a MinIO, and what state it was left in.

All functions block, and run in a thread.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from typing import Final

import msgspec

from mys3d import limits
from mys3d.config.sources import IDENTITY_NAME
from mys3d.errors import Unavailable, message_of
from mys3d.importer.source import Unreadable, Unusable
from mys3d.importer.volume.activity import activity_in
from mys3d.importer.volume.files import SYSTEM, Directory, Kind, failure
from mys3d.messages import Message
from mys3d.model.names import Instant
from mys3d.runtime.decoding import decode_json

_BUCKET: Final = re.compile(rb"[A-Za-z0-9][A-Za-z0-9._:-]{1,61}[A-Za-z0-9]")  # MinIO once allowed more than S3 does


class _Sets(msgspec.Struct, frozen=True):
    sets: Sequence[Sequence[str]] = ()


class _Format(msgspec.Struct, frozen=True):
    format: str
    id: str = ""
    xl: _Sets = _Sets()


@dataclass(frozen=True, slots=True)
class Drive:
    path: Path
    deployment_id: str  # empty: MinIO had none yet
    is_fs: bool  # it has the older format with plain files
    format_json: bytes  # tells it from another volume at the same path

    @contextmanager
    def top(self) -> Iterator[Directory]:
        """Raises Unavailable if the volume is gone, so that what is at its path never looks like deleted data."""
        try:
            top = Directory.top(self.path)
        except OSError as error:
            raise Unavailable(*failure(error, str(self.path)).args) from error
        with top:
            try:
                is_same = _read_format(top) == self.format_json
            except Unreadable as error:
                raise Unavailable(Message("import_volume.inside", path=self.path, why=message_of(error))) from error
            if not is_same:
                raise Unavailable(Message("import_volume.unmounted", path=self.path))
            yield top

    def bucket_names(self) -> list[str]:
        """Raises Unreadable, Unavailable."""
        with self.top() as top, top.below([SYSTEM, b"buckets"]) as known:
            names = [name for name, kind in top.entries() if kind is not Kind.FILE and is_bucket_name(name)]
            if (IDENTITY_NAME.encode(), Kind.FILE) in top.entries():  # a node's own directories are not buckets
                names = [name for name in names if known and known.status(name)]
        return sorted(name.decode() for name in names)

    def notes(self, now: Instant) -> list[str]:
        """What the operator should know before the import. Raises Unreadable, Unavailable."""
        with self.top() as top:
            written_at, uploads_count = activity_in(top).written_at, _count_uploads(top)
        notes = []
        if abs(now - written_at) < limits.minio_quiet_seconds * 1000:
            notes.append(str(Message("import_volume.recently-written", minutes=limits.minio_quiet_seconds // 60)))
        if uploads_count:
            is_cut = uploads_count == limits.minio_uploads_max
            notes.append(
                str(Message("import_volume.many-uploads" if is_cut else "import_volume.uploads", count=uploads_count))
            )
        return notes


def is_bucket_name(name: bytes) -> bool:
    return _BUCKET.fullmatch(name) is not None


def recognise(path: Path) -> Drive:
    """Raises Unusable."""
    try:
        with Directory.top(path) as top, top.below([SYSTEM]) as system:
            if system is None:
                raise Unusable(Message("import_volume.not-a-volume", path=path, hint=_hint(top)))
            data = _read_format(top)
    except FileNotFoundError as error:
        raise Unusable(Message("import_volume.no-directory", path=path)) from error
    except OSError as error:
        raise Unusable(message_of(failure(error, str(path)))) from error
    except Unreadable as error:
        raise Unusable(Message("import_volume.inside", path=path, why=message_of(error))) from error
    try:
        stored = decode_json(data or b"", _Format)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Unusable(
            Message("import_volume.format-missing" if data is None else "import_volume.format-damaged", path=path)
        ) from error
    if stored.format not in ("fs", "xl", "xl-single"):
        raise Unusable(Message("import_volume.unknown-format", path=path))
    drives_count = sum(map(len, stored.xl.sets))
    if stored.format != "fs" and drives_count != 1:
        raise Unusable(
            Message(
                "import_volume.one-drive-of" if drives_count else "import_volume.one-drive",
                path=path,
                count=drives_count,
            )
        )
    return Drive(path, stored.id, stored.format == "fs", data or b"")


def _read_format(top: Directory) -> bytes | None:
    with top.below([SYSTEM]) as system:
        return system.read(b"format.json", limits.minio_document_bytes_max) if system else None


def _hint(top: Directory) -> Message:
    """The volume is often one level further down."""
    volumes = []
    for name, _ in islice(top.entries(), limits.minio_batch_keys):
        try:
            with top.below([name, SYSTEM]) as system:
                volumes += [name.decode(errors="replace")] if system else []
        except Unreadable:
            continue  # such as lost+found
    if len(volumes) > 1:
        return Message("import_volume.several-below", count=len(volumes))
    return Message("import_volume.one-below", name=volumes[0]) if volumes else Message("import_volume.none-below")


def _count_uploads(top: Directory) -> int:
    """They are in multipart/HASH OF THE KEY/UPLOAD ID."""
    count = 0
    with top.below([SYSTEM, b"multipart"]) as multipart:
        for name, _ in islice(multipart.entries(), limits.minio_uploads_max) if multipart else ():
            assert multipart is not None
            with multipart.below([name]) as of_key:
                count += sum(kind is Kind.DIRECTORY for _, kind in of_key.entries()) if of_key else 0
    return min(count, limits.minio_uploads_max)
