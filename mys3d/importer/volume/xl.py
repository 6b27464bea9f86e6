"""MinIO's format for one drive since 2022: a directory with an xl.meta for each key.

Source: docs/formats/minio-volume.md.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final
from uuid import UUID

from mys3d import limits
from mys3d.errors import message_of
from mys3d.importer import xl_meta
from mys3d.importer.source import NULL, SourceVersion, Unreadable
from mys3d.importer.volume import bitrot
from mys3d.importer.volume.files import Directory, Kind, Names, shown
from mys3d.importer.volume.stored import INTERNAL, Part, Stored, StoredKey, describe, is_transformed
from mys3d.importer.volume.walk import Walk, unreadable
from mys3d.messages import Message
from mys3d.model.names import Instant

META: Final = b"xl.meta"

_DIRECTORY_OBJECT: Final = b"__XLDIR__"  # in place of the slash at the end of a key
_DATA_DIRECTORY: Final = re.compile(rb"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_PART: Final = re.compile(rb"part\.\d+")
_HIGHWAY_HASH: Final = 1


class Xl:
    def walk(self, top: Directory, directory: Directory, after: bytes) -> Iterator[StoredKey]:
        return Walk(_segments, _visit, after).keys(directory)

    def find(self, top: Directory, directory: Directory, key: bytes) -> StoredKey:
        *parents, segment = key.removesuffix(b"/").split(b"/")
        if key.endswith(_DIRECTORY_OBJECT):
            return StoredKey(key.decode())
        try:
            with directory.below(parents) as parent:
                stored = parent and _visit(parent, segment + b"/" * key.endswith(b"/"), key)[0]
        except Unreadable as error:
            return unreadable(key, str(error))
        return stored or StoredKey(key.decode())

    def files_of(self, bucket: bytes, key: StoredKey) -> list[Names]:
        name = key.key.encode()
        directory = (name[:-1] + _DIRECTORY_OBJECT if name.endswith(b"/") else name).split(b"/")
        parts = [part.path for stored in key.versions if stored.inline is None for part in stored.parts]
        return [*parts, (bucket, *directory, META)]

    def verify(self, keys: Sequence[StoredKey]) -> None:
        inline = [(stored, _blocks(stored)) for key in keys for stored in key.versions if stored.inline]
        results = iter(bitrot.are_intact([block for _, blocks in inline for block in blocks]))
        for stored, blocks in inline:
            stored.inline = b"".join([block[bitrot.CHECKSUM_BYTES :] for block in blocks])
            damaged = [block for block in blocks if not next(results)]
            if damaged or len(stored.inline) != stored.parts[0].size:
                stored.refuse(str(Message("import_volume.inline-bitrot")))


def _blocks(stored: Stored) -> list[bytes]:
    assert stored.inline is not None
    step = bitrot.CHECKSUM_BYTES + stored.block_bytes
    return [stored.inline[at : at + step] for at in range(0, len(stored.inline), step)]


def _segments(directory: Directory) -> Iterator[bytes]:
    for name, kind in directory.entries():
        if kind is not Kind.FILE:
            yield name.removesuffix(_DIRECTORY_OBJECT) + b"/" if name.endswith(_DIRECTORY_OBJECT) else name


def _visit(parent: Directory, segment: bytes, key: bytes) -> tuple[StoredKey | None, bool]:
    is_directory_object = segment.endswith(b"/")
    directory = parent.child(segment[:-1] + _DIRECTORY_OBJECT if is_directory_object else segment)
    if directory is None:
        return None, False
    with directory:
        try:
            stored = _read(directory, key.decode())
        except Unreadable as error:
            stored = unreadable(key, str(error))
        if stored is None:
            return _without_meta(directory, key), not is_directory_object
        own = {META} | {version.parts[0].path[-2] for version in stored.versions if version.parts}
        has_children = not is_directory_object and any(name not in own for name, _ in directory.entries())
        return stored if stored.versions or stored.obstacle else None, has_children


def _without_meta(directory: Directory, key: bytes) -> StoredKey | None:
    """Part files show that this was an object and not only a prefix of other keys."""
    for name, kind in islice(directory.entries(), limits.minio_batch_keys):  # a prefix may have millions
        if kind is Kind.DIRECTORY and _DATA_DIRECTORY.fullmatch(name) and _has_parts(directory, name):
            return unreadable(key, str(Message("import_volume.meta-missing", path=shown(directory.names))))
    return None


def _has_parts(directory: Directory, name: bytes) -> bool:
    try:
        with directory.below([name]) as data:
            return data is not None and any(
                kind is Kind.FILE and _PART.fullmatch(part) for part, kind in data.entries()
            )
    except Unreadable:
        return False  # the walk reports it under its own name


def _read(directory: Directory, key: str) -> StoredKey | None:
    """None: it has no xl.meta. Raises Unreadable."""
    data = directory.read(META, limits.minio_meta_bytes_max)
    if data is None:
        return None
    try:
        meta = xl_meta.parse(data)
        versions = [_stored(key, record, meta, directory) for record in meta.versions if _is_listed(record)]
    except xl_meta.UnknownFormat as error:
        raise Unreadable(Message("import_volume.meta-format", why=message_of(error))) from error
    except ValueError as error:
        raise Unreadable(
            Message("import_volume.file-damaged", path=shown((*directory.names, META)), why=message_of(error))
        ) from error
    return StoredKey(key, versions, weight=len(data))


def _is_listed(record: xl_meta.Object | xl_meta.Marker) -> bool:
    """Not so a deleted version that waits for its removal from a tier or a replica."""
    system = record.system or {}
    return f"{INTERNAL}free-version" not in system and not (
        system.get(f"{INTERNAL}purgestatus") or system.get("purgestatus")
    )


def _stored(key: str, record: xl_meta.Object | xl_meta.Marker, meta: xl_meta.XlMeta, parent: Directory) -> Stored:
    """Raises ValueError."""
    version_id = str(UUID(bytes=record.id)) if any(record.id) else NULL
    modified_at = Instant(record.modified_ns // 1_000_000)
    if isinstance(record, xl_meta.Marker):
        return Stored(SourceVersion(key, version_id, modified_at, is_marker=True))
    user = record.user or {}  # of two spellings of a lock's header, MinIO enforces the one in lower case
    metadata = {name.lower(): xl_meta.bytes_of(user[name]) for name in sorted(user)}
    metadata |= {
        name.lower(): value or b"" for name, value in (record.system or {}).items() if name.lower().startswith(INTERNAL)
    }
    directory = str(UUID(bytes=record.directory))
    parts = _parts(record, (*parent.names, directory.encode()), is_transformed(metadata))
    stored = describe(SourceVersion(key, version_id, modified_at), metadata, parts)
    if stored.version.obstacle:
        return stored
    stored.block_bytes = record.block_bytes
    if (record.data_drives, record.parity_drives) != (1, 0):
        stored.refuse(str(Message("import_volume.erasure-coded")))
    elif record.bitrot_algorithm != _HIGHWAY_HASH or not 1024 <= record.block_bytes <= limits.minio_block_bytes_max:
        stored.refuse(str(Message("import_volume.unknown-checksums")))
    elif record.size == 0:
        stored.inline = b""
    elif len(parts) == 1 and (inline := meta.inline.get(version_id) or meta.inline.get(directory)):
        # Without the flag it may be left from a version that this one has overwritten.
        is_stale = f"{INTERNAL}inline-data" not in metadata and _has_parts(parent, directory.encode())
        stored.inline = None if is_stale else inline
    elif f"{INTERNAL}inline-data" in metadata:
        stored.refuse(str(Message("import_volume.inline-damaged")))
    return stored


def _parts(record: xl_meta.Object, directory: Names, has_own_lengths: bool) -> list[Part]:
    """Raises ValueError."""
    numbers, sizes = record.part_numbers or (), record.part_sizes or ()
    lengths = list(record.part_lengths or ()) if has_own_lengths else sizes
    if len(sizes) == 1 and has_own_lengths:  # a PUT of unknown length has it only in the metadata
        declared = (record.system or {}).get("X-Minio-Internal-actual-size")
        lengths = [int(declared)] if declared and declared.isdigit() else lengths
    if not len(numbers) == len(sizes) == len(lengths) or sum(sizes) != record.size or min(lengths, default=0) < 0:
        raise ValueError(Message("import_volume.parts-sum"))
    return [
        Part((*directory, b"part.%d" % number), size, length)
        for number, size, length in zip(numbers, sizes, lengths, strict=True)
    ]
