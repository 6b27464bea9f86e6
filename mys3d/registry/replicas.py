"""Versions that arrive from another bucket, and their later changes.        Floor: registry (pure).

Called by: objects, uploads, locks, operations. Law: a replica is stored at most once, and nothing that arrives breaks a
lock. Buckets that replicate to each other order the versions of a key by `Origin`, and never put an earlier one on top
of a later one, so they end with the same current version. docs/decisions/0039 has the reasons.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final, Literal

import msgspec
from msgspec.structs import astuple, replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.changes import Stream, What
from mys3d.model.locks import Lock, Mode
from mys3d.model.names import BucketId, Instant, ObjectKey, VersionId
from mys3d.model.objects import Edits, History, Origin, Replica, Version, marker
from mys3d.model.replication import origin_of, site_of
from mys3d.registry import bodies, buckets, faults, histories, keys, replication, versions
from mys3d.registry.codec import FORMAT
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

TIME_STOP: Final = 253_402_300_799_001  # later instants are beyond the year 9999


def fault_of(replica: Replica) -> str:
    if not all(0 <= each < TIME_STOP for each in (replica.origin.made_at, *astuple(replica.edits))):
        return "a time that is not a date"
    return faults.names(replica.origin.site) or faults.number(replica.origin.version)


def edited(
    reader: Reader, at: Moment, bucket: BucketId, version: Version, what: Literal["tags", "retention", "hold"]
) -> Version:
    """A version with the time of a client's change. It is later than the last one, whichever clock gave that."""
    if Stream.REPLICATION not in buckets.streams(reader, bucket):
        return version
    return _with_edits(version, replace(version.edits, **{what: max(at.now, getattr(version.edits, what) + 1)}))


def _with_edits(version: Version, edits: Edits) -> Version:
    return replace(version, history=replace(version.history or History(), edits=edits))


def find(reader: Reader, bucket: Bucket, key: ObjectKey, origin: Origin, hint: VersionId | None) -> Version | None:
    """The version with this origin. `hint`: the id that it got here, if the sender knows it."""
    site = site_of(bucket)
    named = histories.version_named(reader, origin) if origin.site == site else hint
    if named is not None:
        found = versions.made_at(reader, bucket.id, key, named)
        if found is not None and histories.has_origin(reader, site, found, origin):
            return found
    newest = islice(newest_first(reader, bucket.id, key), limits.scan_rows_max)
    return next((each for each in newest if histories.has_origin(reader, site, each, origin)), None)


def newest_first(reader: Reader, bucket: BucketId, key: ObjectKey) -> Iterator[Version]:
    if (visible := versions.live(reader, bucket, key)) is not None:
        yield visible
    for _, row in reader.scan(*keys.versions_of(bucket, key)):
        yield versions.decode_version(row)


def refusal_of(reader: Reader, bucket: Bucket, key: ObjectKey, replica: Replica) -> Rejected | None:
    """Why a replica is not stored: NOT_VERSIONED, REPLICA_EXISTS, REPLICA_SUPERSEDED."""
    if bucket.versioning is not Versioning.ENABLED:
        return Rejected(Reason.NOT_VERSIONED, bucket.name)
    site, new = site_of(bucket), replica.origin
    is_late = replica.beneath == site
    for depth, version in enumerate(islice(newest_first(reader, bucket.id, key), limits.replication_step_max)):
        old = origin_of(site, version)
        if old == new:
            return Rejected(Reason.REPLICA_EXISTS)
        if old.site != new.site:
            is_late |= depth == 0 and old > new and replication.REPLICATION.kind in bucket.heeded
        elif old.version > new.version and old.made_at >= new.made_at:  # a restored cluster uses log indexes again
            is_late = True
        else:
            break
    return Rejected(Reason.REPLICA_SUPERSEDED) if is_late else None


def admit(
    tx: Transaction, at: Moment, bucket_id: BucketId, key: ObjectKey, version: Version, replica: Replica
) -> Version | Rejected:
    """Make a new version a replica. Refused: NO_SUCH_BUCKET, REPLICA_EARLY, and as `refusal_of`."""
    if fault := fault_of(replica):
        return Rejected(Reason.INVALID_COMMAND, fault)
    bucket = buckets.bucket_by_id(tx, bucket_id)
    if bucket is None:
        return Rejected(Reason.NO_SUCH_BUCKET)
    if (refusal := refusal_of(tx, bucket, key, replica)) is not None:
        return refusal
    if replica.origin.made_at >= at.now and replication.REPLICATION.kind in bucket.heeded:
        return Rejected(Reason.REPLICA_EARLY)  # or the next version written here would count as the earlier one
    date = min(at.now, replica.origin.made_at)
    version = replace(version, modified_at=date, renamed_at=at.now, history=History(replica.origin, replica.edits))
    replication.note_replica(tx, at, bucket_id, key, version)
    return version


class MarkReplica(msgspec.Struct, frozen=True, array_like=True, tag="mark-replica"):
    """Store the replica of a delete marker. Refused: as `admit`."""

    bucket: BucketId
    key: ObjectKey
    replica: Replica

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        made = admit(tx, at, self.bucket, self.key, marker(FORMAT, VersionId(at.index), False, at.now), self.replica)
        if isinstance(made, Rejected):
            return made
        removed = versions.remove_visible(tx, at, self.bucket, self.key, Versioning.ENABLED, bodies.Room(1))
        versions.hide(tx, self.bucket, self.key, made)
        return Applied(at.index, removed)


class EditReplica(msgspec.Struct, frozen=True, array_like=True, tag="edit-replica"):
    """Take over the tags, retention and legal hold that another site set later than this one.

    A version that is gone is not an error. Refused: NO_SUCH_BUCKET, NOT_LOCKABLE, LOCKED (a governance retention).
    """

    bucket: BucketId
    key: ObjectKey
    version: VersionId  # the entry that made it
    edits: Edits
    tags: tuple[tuple[str, str], ...]
    lock: Lock
    bypasses: bool

    def fault(self) -> str:
        numbers = (self.version, self.lock.until, *astuple(self.edits))
        fault = faults.keys(self.bucket, self.key) or faults.tags(self.tags, limits.object_tags_max)
        return fault or next(filter(None, map(faults.number, numbers)), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = buckets.bucket_by_id(tx, self.bucket)
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        found = versions.made_at(tx, self.bucket, self.key, self.version)
        if found is None or found.is_marker:
            return Applied(at.index)
        before = found.lock or Lock(is_held=False if bucket.lock is None else buckets.unset_hold(tx))
        lock = self._merged_lock(found, before, at.time_for(found.arrived_at))
        if isinstance(lock, Rejected):
            return lock
        after = _with_edits(found, Edits(*map(max, astuple(found.edits), astuple(self.edits))))
        if lock != before:
            if bucket.lock is None:
                return Rejected(Reason.NOT_LOCKABLE, bucket.name)
            after = replace(after, lock=lock)
        if self.edits.tags and (self.edits.tags, self.tags) > (found.edits.tags, found.content.tags):
            after = replace(after, content=replace(found.content, tags=self.tags))
        elif after.edits == found.edits and after.lock == found.lock:
            return Applied(at.index)  # the echo of a change that was made here
        is_tagged = after.content != found.content or after.edits.tags != found.edits.tags
        what = (What.TAG if after.content.tags else What.UNTAG) if is_tagged else What.LOCK
        return versions.change(tx, at, self.bucket, self.key, found, after, what=what)

    def _merged_lock(self, found: Version, own: Lock, now: Instant) -> Lock | Rejected:
        other = self.lock
        if self.edits.hold and (self.edits.hold, bool(other.is_held)) > (found.edits.hold, bool(own.is_held)):
            own = replace(own, is_held=bool(other.is_held))
        if not self.edits.retention or _rank(other, self.edits, now) <= _rank(own, found.edits, now):
            return own
        if not own.may_become(other, now, bypasses=self.bypasses):
            return Rejected(Reason.LOCKED, f"until {own.until}")
        return replace(own, mode=other.mode, until=other.until)


def _rank(lock: Lock, edits: Edits, now: Instant) -> tuple[int, int, int]:
    """No site can shorten a compliance retention, so the longest one wins. Otherwise the latest change does."""
    return lock.until if lock.mode is Mode.COMPLIANCE and lock.is_retained(now) else 0, edits.retention, lock.until
