"""Snapshots as read-only buckets: look one up by its bucket name, and list it.        Floor: registry (pure).

Called by: api, objects, operations, admin, web. Law: a page skips a bounded number of keys that the snapshot does not
have. After that it ends early, perhaps empty, and the next page continues where it stopped.
"""

from mys3d import limits
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketId, BucketName, ObjectKey
from mys3d.model.snapshots import Address, Snapshot, address_of
from mys3d.registry import buckets, keys, snapshots, versions
from mys3d.registry.listing import Entry, Fold, Page
from mys3d.registry.snapshot_rows import SnapshotView
from mys3d.registry.transaction import Reader


def real_bucket(reader: Reader, name: str) -> Bucket | None:
    """The bucket with this name, or the one whose snapshot would have it. Says nothing about that snapshot."""
    address = address_of(name)
    bucket = BucketName(name) if address is None else address.bucket
    return buckets.find(reader, bucket) if isinstance(bucket, str) else buckets.bucket_by_id(reader, bucket)


def snapshot_at(reader: Reader, bucket: BucketId, address: Address) -> Snapshot | None:
    if isinstance(address.snapshot, str):
        return snapshots.find(reader, bucket, address.snapshot)
    return next((each for each in snapshots.of_bucket(reader, bucket) if each.id == address.snapshot), None)


def view_of(reader: Reader, bucket: BucketId, snapshot: Snapshot) -> SnapshotView | None:
    """None: the snapshot was deleted, even if another one has its name now."""
    present = snapshots.find(reader, bucket, snapshot.name)
    return SnapshotView(reader, bucket, snapshot.id) if present is not None and present.id == snapshot.id else None


def list_snapshot(
    view: SnapshotView, bucket: BucketId, prefix: str, delimiter: str, start_after: str, max_keys: int
) -> Page:
    """As `listing.list_objects`. A page may end early, at a key that it does not show, even within a common prefix."""
    fold = Fold(bucket, prefix, delimiter)
    start, stop = fold.stretch(start_after)
    entries: list[Entry] = []
    prefixes: list[str] = []
    rows, last, skipped_count = view.rows(start, stop), "", 0
    while max_keys > 0 and (following := next(rows, None)) is not None:
        key, row = keys.key_of(following[0]), following[1]
        is_full, common = len(entries) + len(prefixes) == max_keys, fold.common_prefix(key)
        # A page never ends at a skipped key such as `a/` before `a/b`: the next one would begin after all of `a/`.
        is_exhausted = skipped_count >= limits.list_skipped_keys_max and (is_full or common != last)
        if is_exhausted or (is_full and row is not None):
            return Page(tuple(entries), tuple(prefixes), is_truncated=True, next_after=last)
        if row is None:
            skipped_count += 1
            last = last if is_full else key
        elif common:
            prefixes.append(common)
            rows, last = view.rows(fold.after(common), stop), common
        else:
            entries.append(Entry(ObjectKey(key), versions.decode_version(row)))
            last = key
    return Page(tuple(entries), tuple(prefixes), is_truncated=False, next_after="")
