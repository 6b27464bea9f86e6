"""The counters of all buckets and users: listed, made for old buckets, checked.        Floor: registry (pure).

Called by: duties, admin, invariants. Law: a list reads two rows for each bucket, however much it holds.
"""

from collections.abc import Iterator
from itertools import islice

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.names import BucketId, BucketName, UserId
from mys3d.model.usage import Held
from mys3d.registry import buckets, counters, deleted_buckets, faults, keys, snapshots, trash, uploads, users
from mys3d.registry.codec import FORMAT
from mys3d.registry.counters import Counters, UserCounters
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class Census(msgspec.Struct):
    """What the cluster held at one log index."""

    buckets: dict[BucketName, Counters]  # without deleted ones, and without those that are still being counted
    users: dict[str, UserCounters]  # by name; those that have a bucket or a quota
    total: Held  # with the trash of deleted buckets
    is_whole: bool  # False: some buckets are still being counted


def census(reader: Reader) -> Census:
    """LIMIT: of the first `limits.buckets_counted_max` buckets."""
    found = Census({}, {}, Held(), is_whole=True)
    names = dict(islice(buckets.names(reader), limits.buckets_counted_max))
    for bucket, each in islice(_all_counters(reader), limits.buckets_counted_max):
        found.total.add(each.held)
        if bucket in names and each.reached is None:
            found.buckets[names[bucket]] = each
    for user, total in islice(_all_user_counters(reader), limits.users_max):
        found.users[users.called(reader, user)] = total
    found.is_whole = len(found.buckets) == len(names)
    return found


def _all_counters(reader: Reader) -> Iterator[tuple[BucketId, Counters]]:
    for key, row in reader.scan(*keys.stretch(keys.COUNTERS)):
        yield BucketId(keys.body_id(key)), counters.decode_counters(row)


def _all_user_counters(reader: Reader) -> Iterator[tuple[UserId, UserCounters]]:
    for key, row in reader.scan(*keys.stretch(keys.USER_COUNTERS)):
        yield UserId(key[1:].decode()), counters.decode_user_counters(row)


class CountBucket(msgspec.Struct, frozen=True, array_like=True, tag="count"):
    """Count the next rows of a bucket that has no counters yet, or not all. Refused: NO_SUCH_BUCKET."""

    bucket: BucketId

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = buckets.bucket_by_id(tx, self.bucket)
        if found is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        counters.count_more(tx, found)
        return Applied(at.index)


def check_counters(reader: Reader) -> Iterator[str]:
    """What is counted is there and belongs to a bucket, and a user has the sum of its buckets."""
    sums: dict[UserId, UserCounters] = {}
    for bucket, found in _all_counters(reader):
        if not buckets.has_bucket(reader, bucket) and deleted_buckets.find(reader, bucket) is None:
            yield f"counters of bucket {bucket}: it is gone"
        elif found.held != (there := recount(reader, bucket, found)):
            yield f"bucket {bucket}: its counters say {found.held}, its rows {there}"
        if found.owner is not None:
            total = sums.setdefault(found.owner, UserCounters(FORMAT, Held()))
            total.held.add(found.held)
            total.buckets_count += 1
    for user, total in _all_user_counters(reader):
        if msgspec.structs.replace(total, quota=None) != sums.pop(user, UserCounters(FORMAT, Held())):
            yield f"user {user}: its counters are not the sum of its buckets"
        if total.quota is not None and users.user(reader, user) is None:
            yield f"user {user}: is gone, and has a quota"
    for user in sums:
        yield f"user {user}: has buckets and no counters"


def recount(reader: Reader, bucket: BucketId, found: Counters) -> Held:
    """What the versions, uploads, trash and snapshots of a bucket add up to, from their rows."""
    there = counters.recount(reader, bucket, found.reached)
    for _, row in reader.scan(*keys.uploads(bucket)):
        counted = uploads.decode_upload(row).counted_bytes
        there.uploads_count += counted is not None
        there.uploads_bytes += counted or 0
    for entry in trash.entries(reader, trash.Scope(bucket)):
        there.trash_count += 1
        there.trash_bytes += entry.kept.version.length
    there.add(snapshots.recount(reader, bucket))
    return there
