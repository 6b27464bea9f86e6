"""Lists of keys and versions as S3 cuts them into pages.        Floor: registry (pure). Called by: operations.

Law: a page reads one row for each entry and one more; a common prefix costs a few rows and one seek, however many keys
or versions it hides. Source: S3 API, ListObjectsV2, ListObjectVersions.
"""

from collections.abc import Callable, Generator, Iterator
from itertools import islice
from typing import Final, NamedTuple, TypeVar

import msgspec

from mys3d.model.names import NULL_VERSION, BucketId, ObjectKey, UploadId, VersionId
from mys3d.model.objects import Version
from mys3d.model.uploads import Upload
from mys3d.registry import keys, uploads, versions
from mys3d.registry.transaction import Reader

_steps_before_seek: Final = 8  # a seek costs about as much as this many rows: small prefixes are walked

Row = TypeVar("Row")


class Entry(msgspec.Struct, frozen=True, gc=False):
    """One key of a list, or one version of it."""

    key: ObjectKey
    version: Version
    is_latest: bool = True


class Page(msgspec.Struct, frozen=True):
    """Entries and common prefixes, each in key order. `next_after` is where the next page starts: give it as
    `start_after`. Empty: this is the last page."""

    entries: tuple[Entry, ...]
    common_prefixes: tuple[str, ...]
    is_truncated: bool
    next_after: str
    next_version: VersionId | None = None  # None: the next page starts after all versions of that key


class Start(NamedTuple):
    """Where a list of versions begins: after a key, or after one version of it. Empty: at the first key."""

    key: str = ""
    version: VersionId | None = None  # any version that the key has or had, or NULL_VERSION


def passed(marker: str, prefix: str, delimiter: str) -> str:
    """Return where a list continues after a marker: after the common prefix that holds it, or after the marker.

    S3 does so with markers that a client chose; a place where a page ended is taken as it is.
    """
    inside = marker[len(prefix) :] if delimiter and marker.startswith(prefix) else ""
    folded, found, _ = inside.partition(delimiter) if inside else ("", "", "")
    return f"{prefix}{folded}{found}" if found else marker


def list_objects(
    reader: Reader, bucket: BucketId, prefix: str, delimiter: str, start_after: str, max_keys: int
) -> Page:
    """At most `max_keys` entries and common prefixes together, of keys that start with `prefix` and sort after
    `start_after`. A `start_after` that is a common prefix comes after all its keys."""
    fold = Fold(bucket, prefix, delimiter)
    start, stop = fold.stretch(start_after)
    if max_keys <= 0:
        return Page((), (), is_truncated=False, next_after="")
    if fold.is_plain:
        return _plain(reader.scan(keys.LIVE + start, keys.LIVE + stop), max_keys)
    entries: list[Entry] = []
    prefixes: list[str] = []
    last = ""

    def scan(start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes]]:
        return ((key[1:], row) for key, row in reader.scan(keys.LIVE + start, keys.LIVE + stop))

    for key, row in _walk(scan, scan(start, stop), stop, fold):
        if len(entries) + len(prefixes) == max_keys:
            return Page(tuple(entries), tuple(prefixes), is_truncated=True, next_after=last)
        if row is None:
            prefixes.append(key)
        else:
            entries.append(Entry(ObjectKey(key), versions.decode_version(row)))
        last = key
    return Page(tuple(entries), tuple(prefixes), is_truncated=False, next_after="")


def _plain(rows: Iterator[tuple[bytes, bytes]], max_keys: int) -> Page:
    """A page of a list without common prefixes: nothing has to be looked at between a row and its entry."""
    found = dict(islice(rows, max_keys))
    entries = tuple(map(Entry, keys.keys_of(found), versions.decode_versions(found.values())))
    is_truncated = len(found) == max_keys and next(rows, None) is not None
    return Page(entries, (), is_truncated, entries[-1].key if is_truncated else "")


def list_versions(
    reader: Reader, bucket: BucketId, prefix: str, delimiter: str, start_after: Start, max_keys: int
) -> Page:
    """As `list_objects`, of all versions and markers: of one key newest first, and which of them is the latest."""
    entries: list[Entry] = []
    prefixes: list[str] = []
    last = Start()
    versions = _Versions(reader, bucket)
    fold = Fold(bucket, prefix, delimiter)
    start, stop = fold.stretch(start_after.key)
    is_within = start_after.version is not None and start_after.key.startswith(prefix)
    if is_within and start == keys.after(keys.name(bucket, start_after.key)):  # and not after a common prefix
        first = versions.scan_behind(start_after, stop)
    else:
        first = versions.scan(start, stop)
    for key, version in _walk(versions.scan, first, stop, fold) if max_keys > 0 else ():
        if len(entries) + len(prefixes) == max_keys:
            return Page(tuple(entries), tuple(prefixes), True, last.key, last.version)
        if version is None:
            prefixes.append(key)
            last = Start(key)
            continue
        is_latest = last.key != key and (key != start_after.key or versions.is_latest(key, version))
        entries.append(Entry(ObjectKey(key), version, is_latest))
        last = Start(key, version.id)
    return Page(tuple(entries), tuple(prefixes), is_truncated=False, next_after="")


class _Versions:
    """All versions of a bucket in one order: the live rows and the hidden ones, merged by their keys."""

    def __init__(self, reader: Reader, bucket: BucketId) -> None:
        self._reader: Final = reader
        self._bucket: Final = bucket

    def scan(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, Version]]:
        """Versions of the keys in [start, stop), each with the name of its key."""
        hidden = self._reader.scan(keys.VERSIONS + start, keys.VERSIONS + stop)
        following = next(hidden, None)
        for key, row in self._reader.scan(keys.LIVE + start, keys.LIVE + stop):
            name = key[1:]
            while following is not None and following[0][1:-8] < name:
                yield following[0][1:-8], versions.decode_version(following[1])
                following = next(hidden, None)
            yield name, versions.decode_version(row)
        while following is not None:
            yield following[0][1:-8], versions.decode_version(following[1])
            following = next(hidden, None)

    def scan_behind(self, start: Start, stop: bytes) -> Iterator[tuple[bytes, Version]]:
        """The remaining versions of one key, and everything after that key."""
        name = keys.name(self._bucket, start.key)
        index = self._index(start)
        live = versions.live(self._reader, self._bucket, ObjectKey(start.key))
        if live is not None and live.id < index:
            yield name, live
        begin, end = keys.stretch(keys.VERSIONS + name)
        rest = keys.VERSIONS + name + keys.newest_first(index) + b"\x00"
        for _, row in self._reader.scan(max(begin, rest), end):
            yield name, versions.decode_version(row)
        yield from self.scan(keys.after(name), stop)

    def is_latest(self, key: str, version: Version) -> bool:
        """For the first version of a page that begins within a key: those before it may be gone."""
        newest = versions.newest(self._reader, self._bucket, ObjectKey(key))
        return newest is not None and newest.id == version.id

    def _index(self, start: Start) -> int:
        """The place of a version in its key. A null version that is gone has none: nothing is left out then."""
        assert start.version is not None
        if start.version != NULL_VERSION:
            return start.version
        found = versions.find(self._reader, self._bucket, ObjectKey(start.key), NULL_VERSION)
        return 2**64 - 1 if found is None else found.id


class Fold:
    """How keys fold into common prefixes, and where their names lie."""

    def __init__(self, bucket: BucketId, prefix: str, delimiter: str) -> None:
        self.is_plain: Final = not delimiter
        self._bucket: Final = bucket
        self._prefix: Final = prefix
        self._delimiter: Final = delimiter

    def stretch(self, start_after: str) -> tuple[bytes, bytes]:
        """The names of the keys with the prefix that come after a key, or after a common prefix."""
        start, stop = keys.names(self._bucket, self._prefix)
        if not start_after:
            return start, stop
        if start_after.startswith(self._prefix) and self.common_prefix(start_after) == start_after:
            return max(start, self.after(start_after)), stop
        return max(start, keys.after(keys.name(self._bucket, start_after))), stop

    def after(self, prefix: str) -> bytes:
        """The first name after those of all keys with this prefix."""
        return keys.names(self._bucket, prefix)[1]

    def common_prefix(self, key: str) -> str:
        """The beginning of `key` up to the first delimiter after the list's prefix; empty: it has none."""
        found = key.find(self._delimiter, len(self._prefix)) if self._delimiter else -1
        return key[: found + len(self._delimiter)] if found >= 0 else ""


def _walk(
    scan: Callable[[bytes, bytes], Iterator[tuple[bytes, Row]]],
    first: Iterator[tuple[bytes, Row]],
    stop: bytes,
    fold: Fold,
) -> Iterator[tuple[str, Row | None]]:
    """Keys with their rows, and common prefixes with None, in order. `scan` is called again after large prefixes."""
    if fold.is_plain:
        for name, row in first:
            yield keys.key_of(name), row
        return
    following: bytes | None = yield from _until_seek(first, fold)
    while following is not None:
        following = yield from _until_seek(scan(following, stop), fold)


def _until_seek(rows: Iterator[tuple[bytes, Row]], fold: Fold) -> Generator[tuple[str, Row | None], None, bytes | None]:
    """Return where to go on by a seek, None at the end."""
    hidden_stop = b""  # names below this one belong to the common prefix that was just returned
    steps = 0
    for name, row in rows:
        if name < hidden_stop:
            steps += 1
            if steps == _steps_before_seek:
                return hidden_stop
            continue
        key = keys.key_of(name)
        common = fold.common_prefix(key)
        if not common:
            yield key, row
            continue
        yield common, None
        hidden_stop, steps = fold.after(common), 0
    return None


class Marker(msgspec.Struct, frozen=True):
    """Where a page begins: after all uploads to `key`, or after `upload` of them. An empty key: at the start."""

    key: str = ""
    upload: UploadId | None = None  # None: after all of the key


class UploadEntry(msgspec.Struct, frozen=True):
    """One open upload of a list."""

    key: ObjectKey
    id: UploadId
    record: Upload


class UploadPage(msgspec.Struct, frozen=True):
    """Uploads and common prefixes, each in order. `following` None: this is the last page."""

    entries: tuple[UploadEntry, ...]
    common_prefixes: tuple[str, ...]
    following: Marker | None


def list_uploads(
    reader: Reader, bucket: BucketId, prefix: str, delimiter: str, after: Marker, limit: int
) -> UploadPage:
    """At most `limit` uploads and common prefixes together, to keys that start with `prefix`, after `after`."""
    entries: list[UploadEntry] = []
    prefixes: list[str] = []
    last = Marker()
    for found in _walk_uploads(reader, bucket, prefix, delimiter, after) if limit > 0 else ():
        if len(entries) + len(prefixes) == limit:
            return UploadPage(tuple(entries), tuple(prefixes), last)
        if isinstance(found, str):
            prefixes.append(found)
            last = Marker(found)
        else:
            entries.append(found)
            last = Marker(found.key, found.id)
    return UploadPage(tuple(entries), tuple(prefixes), None)


def _walk_uploads(
    reader: Reader, bucket: BucketId, prefix: str, delimiter: str, after: Marker
) -> Iterator[UploadEntry | str]:
    """Uploads, and common prefixes as texts, in order."""
    fold = Fold(bucket, prefix, delimiter)
    start, stop = fold.stretch(after.key)
    if after.upload is not None:
        start = max(fold.stretch("")[0], keys.upload(bucket, after.key, after.upload)[1:] + b"\x00")
    while start < stop:
        following = stop
        for row_key, row in reader.scan(keys.UPLOADS + start, keys.UPLOADS + stop):
            _, key, upload_id = keys.upload_place(row_key)
            common = fold.common_prefix(key)
            if common:
                yield common
                following = fold.after(common)
                break
            yield UploadEntry(ObjectKey(key), upload_id, uploads.decode_upload(row))
        start = following
