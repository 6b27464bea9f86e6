"""Versions that were deleted or overwritten, and are kept for some days.        Floor: registry (pure).

Called by: versions, undo, admin, duties. Law: a version in the trash names its body as it did before, so collection,
repair and backups treat its blobs like all others. Its last day is fixed when it goes in; a second row queues it by
that time.
"""

import enum
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import islice
from typing import Final, NamedTuple

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Versioning
from mys3d.model.names import BucketId, Instant, ObjectKey, VersionId
from mys3d.model.objects import Version
from mys3d.model.usage import Held
from mys3d.registry import append_rows, bodies, buckets, counters, deleted_buckets, faults, keys, snapshot_rows
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class Cause(enum.StrEnum):
    """Why a version is in the trash. The words are stored."""

    DELETED = "deleted"
    OVERWRITTEN = "overwritten"
    EXPIRED = "expired"  # by a lifecycle rule


class Kept(msgspec.Struct, frozen=True, array_like=True):
    """The row of a version in the trash."""

    format: int
    version: Version
    cause: Cause
    held_from: Instant  # since when its key held it: a renamed object is older than that
    deleted_at: Instant
    expires_at: Instant


class _Queued(msgspec.Struct, frozen=True, array_like=True):
    """Its key says everything."""

    format: int


class Item(msgspec.Struct, frozen=True, array_like=True):
    """Names a version in the trash."""

    bucket: BucketId
    key: ObjectKey
    version: VersionId

    @property
    def row_key(self) -> bytes:
        return keys.trashed(self.bucket, self.key, self.version)

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or faults.number(self.version)


class Entry(NamedTuple):
    item: Item
    kept: Kept


class Scope(NamedTuple):
    """A part of the trash of a bucket."""

    bucket: BucketId
    prefix: str = ""
    is_exact: bool = False  # the prefix is a whole key


_kept: Final = decoder(Kept).decode
QUEUED: Final = encode(_Queued(FORMAT))
_TIME_STOP: Final = 9  # in a key of the queue: its letter and the time, then the key of the row
_ITEM_BYTES: Final = 32  # numbers and frames of one item in a command, at most


def find(reader: Reader, item: Item) -> Kept | None:
    row = reader.get(item.row_key)
    return None if row is None else _kept(row)


def entries(reader: Reader, scope: Scope, start: bytes = b"") -> Iterator[Entry]:
    """By key, those of a key newest first. `start`: from this row on."""
    first, stop = keys.names(scope.bucket, scope.prefix)
    if scope.is_exact:
        first, stop = keys.stretch(keys.name(scope.bucket, scope.prefix))
    first, stop = max(keys.TRASH + first, start), keys.TRASH + stop
    return _entries(reader.scan(first, stop) if first < stop else ())


def all_entries(reader: Reader) -> Iterator[Entry]:
    return _entries(reader.scan(*keys.stretch(keys.TRASH)))


def _entries(rows: Iterable[tuple[bytes, bytes]]) -> Iterator[Entry]:
    return (Entry(_item(key), _kept(row)) for key, row in rows)


def _item(row_key: bytes) -> Item:
    version = VersionId(2**64 - 1 - int.from_bytes(row_key[-8:], "big"))
    return Item(BucketId(keys.body_id(row_key)), ObjectKey(keys.key_of(row_key[1:-8])), version)


def newest(reader: Reader, bucket: BucketId, key: ObjectKey) -> Entry | None:
    return next(entries(reader, Scope(bucket, key, is_exact=True)), None)


def due(reader: Reader, now: Instant, start: bytes, limit: int) -> tuple[list[Item], bytes]:
    """Some versions whose time is over, and the `start` of the next ones: a seek is slow over rows just removed."""
    rows = list(islice(reader.scan(start or keys.TRASH_QUEUE, keys.trash_queue(now + 1, b"")), limit))
    return [_item(key[_TIME_STOP:]) for key, _ in rows], rows[-1][0] + b"\x00" if rows else start


def keep(tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey, version: Version, cause: Cause) -> bool:
    """Put a version that leaves its key into the trash. False: it is not kept, and the caller releases its body."""
    days = buckets.trash_days(tx, bucket)
    if not days or version.is_marker:
        return False
    last = newest(tx, bucket, key) if buckets.versioning(tx, bucket) is Versioning.NEVER else None
    arrived_at = append_rows.held_from(tx, version)
    held_from = arrived_at if last is None else max(arrived_at, last.kept.deleted_at)
    kept = Kept(FORMAT, version, cause, held_from, at.now, deleted_buckets.end_of_days(tx, at.now, days))
    row_key = keys.trashed(bucket, key, version.id)
    tx.put(row_key, encode(kept))
    tx.put(keys.trash_queue(kept.expires_at, row_key), QUEUED)
    counters.add(tx, bucket, Held(trash_count=1, trash_bytes=version.length))
    return True


def take(tx: Transaction, item: Item, kept: Kept) -> None:
    """Remove what `keep` wrote. The body is the caller's from here on."""
    tx.delete(item.row_key)
    tx.delete(keys.trash_queue(kept.expires_at, item.row_key))
    counters.add(tx, item.bucket, Held(trash_count=-1, trash_bytes=-kept.version.length))
    snapshot_rows.count_if_saved(tx, item.bucket, item.key, kept.version)


class SetTrash(msgspec.Struct, frozen=True, array_like=True, tag="trash"):
    """Say how long a bucket keeps what is deleted from now on. Refused: NO_SUCH_BUCKET."""

    bucket: BucketId
    days: int  # 0: it keeps nothing more

    def fault(self) -> str:
        return faults.number(self.bucket) or ("" if 0 <= self.days <= limits.trash_days_max else f"{self.days} days")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = buckets.bucket_by_id(tx, self.bucket)
        if found is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        counters.ensure(tx, found)
        buckets.put_bucket(tx, msgspec.structs.replace(found, trash_days=self.days))
        return Applied(at.index)


class PurgeObjects(msgspec.Struct, frozen=True, array_like=True, tag="purge"):
    """Remove versions from the trash for good. Those that are not there, or not due, are skipped."""

    items: tuple[Item, ...]
    only_due: bool  # False: an operator wants it, before their time

    def fault(self) -> str:
        if len(self.items) > limits.delete_versions_max:
            return f"{len(self.items)} versions"
        return next((fault for item in self.items if (fault := item.fault())), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        room = bodies.Room(len(self.items), limits.version_rows_max)
        for item in self.items:
            kept = find(tx, item)
            if kept is not None and (kept.expires_at <= at.time_for(kept.deleted_at) or not self.only_due):
                take(tx, item, kept)
                room.forget(tx, at, kept.version)
        return Applied(at.index)


def purges(reader: Reader, items: Iterable[Item], *, only_due: bool) -> list[PurgeObjects]:
    """The commands that remove these versions, each within its bounds. Each may read a row for each snapshot."""
    snapshots_count = cache(lambda bucket: sum(1 for _ in reader.scan(*keys.stretch(keys.snapshot(bucket, "")))))
    batches: list[list[Item]] = [[]]
    size = reads = 0
    for item in items:
        batches[-1].append(item)
        size, reads = size + len(item.key.encode()) + _ITEM_BYTES, reads + snapshots_count(item.bucket)
        is_full = len(batches[-1]) == limits.delete_versions_max or size >= limits.delete_command_bytes_max
        if is_full or reads >= limits.removal_rows_max:
            batches.append([])
            size = reads = 0
    return [PurgeObjects(tuple(batch), only_due) for batch in batches if batch]


def check_trash(reader: Reader) -> Iterator[str]:
    """Each version in the trash has a body, a bucket that counts it, and one place in the queue."""
    count = 0
    for item, kept in all_entries(reader):
        count += 1
        if kept.version.is_marker or kept.version.id != item.version:
            yield f"trash {item.row_key.hex()}: is a marker, or lies under another key"
        if counters.counters(reader, item.bucket) is None:
            yield f"trash {item.row_key.hex()}: its bucket is gone"
        if reader.get(keys.trash_queue(kept.expires_at, item.row_key)) is None:
            yield f"trash {item.row_key.hex()}: would never expire"
    queued = sum(1 for _ in reader.scan(*keys.stretch(keys.TRASH_QUEUE)))
    if queued != count:
        yield f"{count} versions are in the trash and {queued} are queued to expire"
