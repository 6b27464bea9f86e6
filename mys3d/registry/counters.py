"""How much each bucket and user holds, to the byte.        Floor: registry (pure). Called by: rules, admin, duties.

Law: the counters of a bucket change in the entry that changes its contents, so they are exact at every log index, and
those of a user are the sum of its buckets. A bucket that older software made has none at first: `CountBucket` goes
through its versions once, a few at a time, and until it has reached a row, changes of that row are left to it.
"""

from bisect import bisect
from collections.abc import Iterator
from heapq import merge
from itertools import islice
from typing import Final

import msgspec

from mys3d import limits
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketId, ObjectKey, UserId, VersionId
from mys3d.model.objects import Version
from mys3d.model.usage import SIZES, Held, Quota
from mys3d.registry import keys, members
from mys3d.registry.codec import FORMAT, decoder, encode_counters
from mys3d.registry.transaction import Reader, Transaction


class Place(msgspec.Struct, frozen=True, array_like=True):
    """How far the first count of a bucket has come: the last row of it."""

    name: bytes  # of a key; empty: it has just begun
    version: VersionId


class Counters(msgspec.Struct, array_like=True):
    """What a bucket holds. Its quota and owner are here too, so that a write needs no other row to find them."""

    format: int
    held: Held
    quota: Quota | None = None
    owner: UserId | None = None  # None: root, for which there is no sum
    reached: Place | None = None  # None: all is counted


class UserCounters(msgspec.Struct, array_like=True):
    """What the buckets of a user hold. The row exists while there is a bucket or a quota."""

    format: int
    held: Held
    quota: Quota | None = None
    buckets_count: int = 0  # those in the trash included


START: Final = Place(b"", VersionId(0))
decode_counters: Final = decoder(Counters).decode
decode_user_counters: Final = decoder(UserCounters).decode
_version: Final = decoder(Version).decode


def counters(reader: Reader, bucket: BucketId) -> Counters | None:
    """None: its rows were not counted yet."""
    row = reader.get(keys.counters(bucket))
    return None if row is None else decode_counters(row)


def held(reader: Reader, bucket: BucketId) -> Held | None:
    """None: some of its rows were not counted yet."""
    found = counters(reader, bucket)
    return None if found is None or found.reached is not None else found.held


def put(tx: Transaction, bucket: BucketId, record: Counters) -> None:
    tx.put(keys.counters(bucket), encode_counters(record, record.held))


def of_user(reader: Reader, user: UserId) -> UserCounters:
    row = reader.get(keys.user_counters(user))
    return UserCounters(FORMAT, Held()) if row is None else decode_user_counters(row)


def put_of_user(tx: Transaction, user: UserId, record: UserCounters) -> None:
    if record.buckets_count or record.quota is not None:
        tx.put(keys.user_counters(user), encode_counters(record, record.held))
    else:
        tx.delete(keys.user_counters(user))


def limit_user(tx: Transaction, user: UserId, quota: Quota | None) -> None:
    put_of_user(tx, user, msgspec.structs.replace(of_user(tx, user), quota=quota))


def begin(tx: Transaction, bucket: Bucket) -> None:
    """Count a new bucket, once all members do."""
    if members.lowest_level(tx) >= members.COUNTERS:
        _create(tx, bucket, None)


def ensure(tx: Transaction, bucket: Bucket) -> Counters:
    """The counters of a bucket. If it has none, its first count begins here."""
    return counters(tx, bucket.id) or _create(tx, bucket, START)


def _create(tx: Transaction, bucket: Bucket, reached: Place | None) -> Counters:
    owner = None if tx.get(keys.user(bucket.owner)) is None else bucket.owner
    made = Counters(FORMAT, Held(), None, owner, reached)
    put(tx, bucket.id, made)
    if owner is not None:
        total = of_user(tx, owner)
        total.buckets_count += 1
        put_of_user(tx, owner, total)
    return made


def disown(tx: Transaction, bucket: BucketId) -> None:
    """Take a bucket out of the sum of its user."""
    found = counters(tx, bucket)
    if found is None or found.owner is None:
        return
    total = of_user(tx, found.owner)
    total.held.add(found.held, -1)
    total.buckets_count -= 1
    put_of_user(tx, found.owner, total)
    put(tx, bucket, msgspec.structs.replace(found, owner=None))


def drop(tx: Transaction, bucket: BucketId) -> None:
    disown(tx, bucket)
    tx.delete(keys.counters(bucket))


def add(tx: Transaction, bucket: BucketId, more: Held) -> bool:
    """Add to a bucket and its user; figures may be below 0. False: the bucket has no counters."""
    found = counters(tx, bucket)
    if found is None:
        return False
    found.held.add(more)
    put(tx, bucket, found)
    if found.owner is not None:
        total = of_user(tx, found.owner)
        total.held.add(more)
        put_of_user(tx, found.owner, total)
    return True


def change(
    tx: Transaction,
    bucket: BucketId,
    key: ObjectKey,
    *,
    made: Version | None = None,
    gone: Version | None = None,
    before: Version | None,
    after: Version | None,
) -> None:
    """Versions or markers of a key were made and removed, and `after` is visible in the place of `before`."""
    found = counters(tx, bucket)
    if found is None:
        return
    if found.reached is not None:
        name = keys.name(bucket, key)
        if name > found.reached.name:
            return
        lowest = found.reached.version if name == found.reached.name else 0
        gone, before = (each if each is not None and each.id >= lowest else None for each in (gone, before))
        if after is not None and after.id < lowest:  # visible again before the count came to it: it is the next one
            made, found.reached = after, Place(name, after.id)
    _step(found.held, made, gone, before, after)
    put(tx, bucket, found)
    if found.owner is not None:
        total = of_user(tx, found.owner)
        _step(total.held, made, gone, before, after)
        put_of_user(tx, found.owner, total)


def _step(to: Held, made: Version | None, gone: Version | None, before: Version | None, after: Version | None) -> None:
    if made is not None:
        _step_version(to, made, 1)
    if gone is not None:
        _step_version(to, gone, -1)
    if before is not None:
        to.objects_count -= 1
        to.sizes[bisect(SIZES, before.length)] -= 1
    if after is not None:
        to.objects_count += 1
        to.sizes[bisect(SIZES, after.length)] += 1


def _step_version(to: Held, version: Version, sign: int) -> None:
    if version.body is None:
        to.markers_count += sign
    else:
        to.versions_count += sign
        to.bytes_count += sign * version.length
        to.saved_bytes += sign * version.saved_bytes


def count_more(tx: Transaction, bucket: Bucket) -> None:
    """One step of the first count."""
    found = ensure(tx, bucket)
    if found.reached is None:
        return
    more = Held()
    rows = list(islice(_versions(tx, bucket.id, found.reached), limits.count_rows_max))
    for _, version, is_live in rows:
        _step(more, version, None, None, version if is_live else None)
    found.reached = Place(rows[-1][0], rows[-1][1].id) if len(rows) == limits.count_rows_max else None
    put(tx, bucket.id, found)
    add(tx, bucket.id, more)


def recount(reader: Reader, bucket: BucketId, until: Place | None) -> Held:
    """What the versions of a bucket add up to, from their rows. For checks: it reads them all."""
    found = Held()
    for name, version, is_live in _versions(reader, bucket, START):
        if until is not None and (name, -version.id) > (until.name, -until.version):
            break
        _step(found, version, None, None, version if is_live else None)
    return found


def _versions(reader: Reader, bucket: BucketId, after: Place) -> Iterator[tuple[bytes, Version, bool]]:
    """The versions after a place, those of a key together and newest first: name, version, whether it is visible."""
    start, stop = keys.names(bucket, "")
    live = max(start, after.name + b"\x00")
    hidden = max(start, after.name + keys.newest_first(after.version) + b"\x00") if after.name else start
    for key, row in merge(
        reader.scan(keys.LIVE + live, keys.LIVE + stop),
        reader.scan(keys.VERSIONS + hidden, keys.VERSIONS + stop),
        key=lambda row: row[0][1:],
    ):
        is_live = key[:1] == keys.LIVE
        yield key[1:] if is_live else key[1:-8], _version(row), is_live


def is_unfinished(reader: Reader, bucket: BucketId) -> bool:
    """True while some of its rows are not counted, also when it has none."""
    return held(reader, bucket) is None


def uncounted(reader: Reader, limit: int) -> list[BucketId]:
    """Some buckets that are not counted, or not to their end."""
    ids = (BucketId(keys.body_id(key)) for key, _ in reader.scan(*keys.stretch(keys.BUCKET_NAMES)))
    return list(islice((bucket for bucket in ids if is_unfinished(reader, bucket)), limit))
