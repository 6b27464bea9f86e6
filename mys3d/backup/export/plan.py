"""Which objects an export writes, where to, and in which order.        Floor: backup. Called by: job, cli.

Law: planning writes nothing to the destination. Objects are ordered by the position of their first blob, so that a
pack or volume is read once, from front to back, and not once for each small object.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

import msgspec

from mys3d import limits
from mys3d.auth.data_keys import needs_key_ring
from mys3d.backup.export import names
from mys3d.backup.export.inventory import Inventory, Location
from mys3d.backup.export.names import Names, Rules
from mys3d.backup.export.reading import READ_ERRORS, ObjectReader
from mys3d.backup.export.records import Failure, Item, Record, describes
from mys3d.errors import S3Error
from mys3d.model.names import BucketId, ObjectKey
from mys3d.model.snapshots import fault_of_name
from mys3d.registry import buckets, keys, snapshots, versions
from mys3d.registry.codec import encode
from mys3d.registry.snapshot_rows import SnapshotView
from mys3d.registry.transaction import Reader
from mys3d.s3 import version_ids

_RECORD_BYTES: Final = 1024  # an estimate for one object in `objects.jsonl`, which exists twice while it is sorted
_SNAPSHOTS_NAMED_MAX: Final = 10  # in the error about a missing one
_ORDER: Final = "ORDER BY bucket, key, is_current DESC, sequence DESC"
# Keys are stored as bytes, since they may contain NUL.
_SCHEMA: Final = """
    CREATE TABLE items (
        id INTEGER PRIMARY KEY, bucket TEXT, key BLOB, version BLOB, is_current INTEGER,
        file INTEGER, start INTEGER, stop INTEGER, is_pending INTEGER
    );
    CREATE TABLE paths (id INTEGER PRIMARY KEY, path TEXT);
    CREATE TABLE records (
        bucket TEXT, key BLOB, sequence INTEGER, is_current INTEGER, is_renamed INTEGER, line BLOB,
        PRIMARY KEY (bucket, key, sequence)
    );
    CREATE TABLE failures (bucket TEXT, key BLOB, sequence INTEGER, is_current INTEGER, line BLOB);
"""


class NoSuchBucket(Exception):
    """A selected bucket is not in the source."""


class NoSuchSnapshot(Exception):
    """The selected snapshot is not in the source."""


class OtherExport(Exception):
    """The destination holds an export of other data, and the two would be mixed."""


@dataclass(frozen=True, slots=True)
class Selection:
    """Which objects to export."""

    buckets: tuple[str, ...] = ()  # empty: all
    prefix: str = ""
    has_versions: bool = False
    snapshot: str | None = None  # its objects instead of the current ones; without `buckets`, of all that have it


@dataclass(slots=True)
class Totals:
    """The selected objects. With versions, each version and delete marker counts."""

    objects_count: int = 0
    objects_bytes: int = 0
    earlier_count: int = 0  # exported by an earlier run
    pending_count: int = 0
    pending_bytes: int = 0
    needed_bytes: int = 0  # of the destination, in whole blocks


Run = tuple[Location | None, list[tuple[Item, str]]]  # neighbouring first blobs, and their objects with their paths


class Plan:
    """Call `resume`, `check` and `assign_paths` in this order; `runs` then yields the work."""

    def __init__(self, inventory: Inventory, selection: Selection) -> None:
        """Raises NoSuchBucket, NoSuchSnapshot."""
        self.totals: Final = Totals()
        self._inventory: Final = inventory
        self._database: Final = inventory.database
        self._selection: Final = selection
        self._bucket_ids: Final = _buckets_in(inventory)
        for name in selection.buckets:
            if name not in self._bucket_ids:
                raise NoSuchBucket(f"the source has no bucket {name}")
        self._views: Final = _snapshot_views(inventory, self._bucket_ids, selection)
        self.buckets: Final = sorted(set(selection.buckets) or self._views or self._bucket_ids)
        self._database.executescript(_SCHEMA)

    def resume(self, earlier: Iterable[Record]) -> None:
        """Take over the records of earlier runs, of any selection. Raises OtherExport."""
        for record in earlier:
            item = self._item_of(record)
            if item is None or not describes(record, item):
                raise OtherExport(f"{record.bucket}/{record.key} was exported there, and differs in this source")
            self.add_record(item, record)

    def needs_key_ring(self) -> bool:
        """True if an object that is still to be exported was encrypted with the key ring."""
        encrypted = (item for item in self._selected() if item.version.sealing and needs_key_ring(item.version.sealing))
        return not all(map(self._is_exported, encrypted))

    def check(self, reader: ObjectReader, block_bytes: int) -> None:
        """Count the selected objects, and list those as failures whose blobs or keys are missing."""
        totals = self.totals
        for item in self._selected():
            length, first, is_pending = item.version.length, None, False
            totals.objects_count += 1
            totals.objects_bytes += length
            if self._is_exported(item):
                totals.earlier_count += 1
            else:
                first, reason = self._locate(reader, item)
                is_pending = not reason
                if reason:
                    self.add_failure(item, reason)
            if is_pending:
                totals.pending_count += 1
                totals.pending_bytes += length
                totals.needed_bytes += -(-length // block_bytes) * block_bytes + _RECORD_BYTES
            row = (item.bucket, item.key.encode(), encode(item.version), item.is_current, *(first or (0, 0, 0)))
            self._database.execute("INSERT INTO items VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?)", (*row, is_pending))

    def assign_paths(self, rules: Rules) -> list[str]:
        """Give each selected object its path, also those that are not pending, so that every run chooses the same.

        Returns the directories of the buckets.
        """
        taken = Names(self._database, rules)
        directories = [taken.directory([bucket]) for bucket in self.buckets]
        for _, item in self._files():
            taken.directory(names.components_of(item)[:-1])
        paths = ((number, taken.path(item)) for number, item in self._files())
        self._database.executemany("INSERT OR REPLACE INTO paths VALUES (?, ?)", paths)
        return directories

    def runs(self) -> Iterator[Run]:
        """The pending objects in the order of the source, in groups whose first blobs are read with one request."""
        query = """
            SELECT bucket, key, version, is_current, file, start, stop, path FROM items LEFT JOIN paths USING (id)
            WHERE is_pending ORDER BY file, start, id
        """
        span, items = Location(0, 0, 0), list[tuple[Item, str]]()
        for bucket, key, version, is_current, file, start, stop, path in self._database.execute(query):
            is_near = file == span.file and start - span.stop <= limits.export_read_gap_bytes_max
            is_full = stop - span.start > limits.export_read_bytes_max or len(items) >= limits.export_read_objects_max
            if items and (is_full or not is_near):
                yield (span if span.file else None), items
                items = []
            span = Location(file, span.start, max(span.stop, stop)) if items else Location(file, start, stop)
            items.append((_item(bucket, key, version, is_current), path or ""))
        if items:
            yield (span if span.file else None), items

    def add_record(self, item: Item, record: Record) -> bytes:
        """Note an exported object, and return its line."""
        line = msgspec.json.encode(record)
        row = (item.bucket, item.key.encode(), item.version.id, item.is_current, record.is_renamed, line)
        self._database.execute("INSERT OR REPLACE INTO records VALUES (?, ?, ?, ?, ?, ?)", row)
        return line

    def add_failure(self, item: Item, reason: str) -> None:
        printable = reason.encode(errors="backslashreplace").decode()  # it may quote a path that is not UTF-8
        line = msgspec.json.encode(Failure(item.bucket, item.key, item.version_id, printable))
        row = (item.bucket, item.key.encode(), item.version.id, item.is_current, line)
        self._database.execute("INSERT INTO failures VALUES (?, ?, ?, ?, ?)", row)

    def record_lines(self) -> Iterator[bytes]:
        """All exported objects by bucket and key, the newest version first."""
        return (line for (line,) in self._database.execute(f"SELECT line FROM records {_ORDER}"))

    def failure_lines(self) -> Iterator[bytes]:
        return (line for (line,) in self._database.execute(f"SELECT line FROM failures {_ORDER}"))

    def failures(self) -> Iterator[Failure]:
        return (msgspec.json.decode(line, type=Failure) for line in self.failure_lines())

    def renamed(self) -> Iterator[Record]:
        """The exported objects whose paths differ from their keys."""
        lines = self._database.execute(f"SELECT line FROM records WHERE is_renamed {_ORDER}")
        return (msgspec.json.decode(line, type=Record) for (line,) in lines)

    def counts(self) -> tuple[int, int]:
        """How many objects are renamed, and how many have failed."""
        query = "SELECT (SELECT count(*) FROM records WHERE is_renamed), (SELECT count(*) FROM failures)"
        renamed_count, failed_count = self._database.execute(query).fetchone()
        return renamed_count, failed_count

    def _selected(self) -> Iterator[Item]:
        tables = (keys.LIVE, keys.VERSIONS) if self._selection.has_versions else (keys.LIVE,)
        for bucket in self.buckets:
            start, stop = keys.names(self._bucket_ids[bucket], self._selection.prefix)
            for table in tables:
                for row_key, row in self._rows_of(bucket).scan(table + start, table + stop):
                    name = row_key[1:] if table == keys.LIVE else row_key[1:-8]  # without the number of the version
                    yield Item(bucket, keys.key_of(name), versions.decode_version(row), table == keys.LIVE)

    def _rows_of(self, bucket: str) -> Reader:
        return self._views.get(bucket, self._inventory)

    def _item_of(self, record: Record) -> Item | None:
        bucket_id, key = self._bucket_ids.get(record.bucket), ObjectKey(record.key)
        if bucket_id is None:
            return None
        try:
            version_id = version_ids.parse(record.version_id)
        except S3Error:
            return None
        rows = self._rows_of(record.bucket)
        version = None if version_id is None else versions.find(rows, bucket_id, key, version_id)
        if version is None:
            return None
        return Item(record.bucket, key, version, version == versions.live(rows, bucket_id, key))

    def _is_exported(self, item: Item) -> bool:
        query = "SELECT 1 FROM records WHERE bucket = ? AND key = ? AND sequence = ?"
        return self._database.execute(query, (item.bucket, item.key.encode(), item.version.id)).fetchone() is not None

    def _locate(self, reader: ObjectReader, item: Item) -> tuple[Location | None, str]:
        """Return where the first blob of an object is, and why the object cannot be exported, if that is known."""
        if item.version.sealing is not None and (reason := reader.missing_key(item.version.sealing)):
            return None, reason
        first = None
        try:
            for blob in reader.blobs_of(item.version):
                locations = self._inventory.locations(blob)
                if not locations and (reason := reader.lack_of(blob)):
                    return None, reason
                first = first or next(iter(locations), None)
        except READ_ERRORS as error:
            return None, f"its metadata is incomplete: {error}"
        return first, ""

    def _files(self) -> Iterator[tuple[int, Item]]:
        """The selected objects that have a path."""
        for number, *row in self._database.execute("SELECT id, bucket, key, version, is_current FROM items"):
            item = _item(*row)
            if not item.version.is_marker:
                yield number, item


def _item(bucket: str, key: bytes, version: bytes, is_current: int) -> Item:
    return Item(bucket, key.decode(), versions.decode_version(version), bool(is_current))


def _snapshot_views(rows: Reader, ids: dict[str, BucketId], selection: Selection) -> dict[str, Reader]:
    """All buckets that have the selected snapshot, as it shows them. Empty: none is selected. Raises NoSuchSnapshot.

    Buckets that are not selected are among them, because an earlier run may have exported those.
    """
    name, views = selection.snapshot, dict[str, Reader]()
    if name is None:
        return views
    if fault := fault_of_name(name):
        raise NoSuchSnapshot(f"{fault}, found {name!r}")
    for bucket in ids:
        if (snapshot := snapshots.find(rows, ids[bucket], name)) is not None:
            views[bucket] = SnapshotView(rows, ids[bucket], snapshot.id)
        elif bucket in selection.buckets:
            newest = [each.name for each in snapshots.of_bucket(rows, ids[bucket])[-_SNAPSHOTS_NAMED_MAX:]]
            found = f"its newest: {', '.join(newest)}" if newest else "it has none"
            raise NoSuchSnapshot(f"{bucket} has no snapshot {name} in the source; {found}")
    if not views:
        raise NoSuchSnapshot(f"no bucket of the source has a snapshot {name}")
    return views


def _buckets_in(rows: Reader) -> dict[str, BucketId]:
    """All buckets. One whose name was lost with a damaged file of a backup is called by its number."""
    known = dict(buckets.names(rows))
    for _, row in rows.scan(*keys.stretch(keys.BUCKETS)):
        bucket = buckets.decode_bucket(row)
        known[bucket.id] = bucket.name
    ids = {str(name): bucket_id for bucket_id, name in known.items()}
    for table in (keys.LIVE, keys.VERSIONS):
        start, stop = keys.stretch(table)
        while (first := next(rows.scan(start, stop), None)) is not None:
            bucket_id = BucketId(int.from_bytes(first[0][1:9], "big"))
            if bucket_id not in known:
                ids[f"_bucket-{bucket_id}"] = bucket_id
            start = table + keys.number(bucket_id + 1)
    return ids
