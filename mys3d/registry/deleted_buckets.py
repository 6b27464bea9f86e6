"""Buckets that were deleted and can come back.        Floor: registry (pure). Called by: buckets, undo, admin, duties.

Law: such a bucket keeps its id, its counters and its trash. Its name is free at once, and its documents are set aside
in a table of their own, where no request and no duty finds them.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketId, Instant
from mys3d.registry import cluster, counters, faults, keys
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class DeletedBucket(msgspec.Struct, frozen=True, array_like=True):
    """A bucket as it was when it was deleted."""

    format: int
    bucket: Bucket
    deleted_at: Instant
    expires_at: Instant  # it stays longer while its trash holds something


_deleted: Final = decoder(DeletedBucket).decode


def find(reader: Reader, bucket: BucketId) -> DeletedBucket | None:
    row = reader.get(keys.deleted_bucket(bucket))
    return None if row is None else _deleted(row)


def deleted(reader: Reader) -> Iterator[DeletedBucket]:
    """All of them, in the order in which they were created."""
    return (_deleted(row) for _, row in reader.scan(*keys.stretch(keys.DELETED_BUCKETS)))


def end_of_days(reader: Reader, now: Instant, days: int) -> Instant:
    """When something that goes into the trash now has been there for so many days."""
    return Instant(now + days * cluster.settings(reader).day_ms)


def has_trash(reader: Reader, bucket: BucketId) -> bool:
    """True when some object is in the trash of a bucket."""
    found = counters.counters(reader, bucket)
    return found is not None and found.held.trash_count > 0


def keep(tx: Transaction, at: Moment, bucket: Bucket) -> bool:
    """Remember a bucket that is about to be deleted, with its documents. False: it has no trash, and is not kept."""
    if not bucket.trash_days and not has_trash(tx, bucket.id):
        return False
    record = DeletedBucket(FORMAT, bucket, at.now, end_of_days(tx, at.now, bucket.trash_days))
    tx.put(keys.deleted_bucket(bucket.id), encode(record))
    for start in (keys.cors(bucket.id), keys.document(bucket.id, "")):
        for key, row in tx.scan(*keys.stretch(start)):
            tx.put(keys.set_aside(bucket.id, key), row)
    return True


def take(tx: Transaction, bucket: BucketId) -> list[tuple[bytes, bytes]]:
    """Remove what `keep` wrote. Returns the rows that were set aside, under their former keys."""
    start, stop = keys.stretch(keys.set_aside(bucket, b""))
    rows = list(tx.scan(start, stop))
    for key, _ in rows:
        tx.delete(key)
    tx.delete(keys.deleted_bucket(bucket))
    return [(key[len(start) :], row) for key, row in rows]


class PurgeBucket(msgspec.Struct, frozen=True, array_like=True, tag="purgeb"):
    """Forget a deleted bucket for good. Refused: NOT_IN_TRASH, BUCKET_NOT_EMPTY (its trash), STILL_NEEDED (not due)."""

    bucket: BucketId
    only_due: bool  # False: an operator wants it, before its time

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = find(tx, self.bucket)
        if found is None:
            return Rejected(Reason.NOT_IN_TRASH, f"bucket {self.bucket}")
        if has_trash(tx, self.bucket):
            return Rejected(Reason.BUCKET_NOT_EMPTY, found.bucket.name)
        if self.only_due and at.time_for(found.deleted_at) < found.expires_at:
            return Rejected(Reason.STILL_NEEDED, f"{found.bucket.name} is kept until {found.expires_at}")
        take(tx, self.bucket)
        counters.drop(tx, self.bucket)
        return Applied(at.index)


def check_deleted_buckets(reader: Reader) -> Iterator[str]:
    """A deleted bucket is not in use and has counters, and what is set aside belongs to one."""
    for each in deleted(reader):
        bucket = each.bucket.id
        if reader.get(keys.bucket_name(bucket)) is not None or counters.counters(reader, bucket) is None:
            yield f"deleted bucket {bucket}: is in use, or has no counters"
    for key, _ in reader.scan(*keys.stretch(keys.SET_ASIDE)):
        if find(reader, BucketId(keys.body_id(key))) is None:
            yield f"row {key.hex()}: is set aside for no deleted bucket"
