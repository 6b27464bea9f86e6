"""Locks of buckets and versions.        Floor: registry (pure).

Law: whether a version may go is decided where it would be removed, on the registry's own clock, so a node with a wrong
clock ends no retention. A bucket that locks objects does so for good, and always keeps versions.
Source: S3 API, PutObjectLockConfiguration, PutObjectRetention, PutObjectLegalHold.
"""

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Versioning
from mys3d.model.changes import What
from mys3d.model.locks import Lock, LockRules
from mys3d.model.names import BucketId, ObjectKey, VersionId
from mys3d.registry import buckets, faults, replicas, versions
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Transaction


class LockBucket(msgspec.Struct, frozen=True, array_like=True, tag="lockb"):
    """Have a bucket lock objects, and say how long those that say nothing else.

    Refused: NO_SUCH_BUCKET, NOT_VERSIONED.
    """

    bucket: BucketId
    rules: LockRules

    def fault(self) -> str:
        return faults.number(self.bucket) or fault_of_rules(self.rules)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = buckets.bucket_by_id(tx, self.bucket)
        if found is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        if found.versioning is not Versioning.ENABLED:
            return Rejected(Reason.NOT_VERSIONED, found.name)
        buckets.put_bucket(tx, msgspec.structs.replace(found, lock=self.rules))
        return Applied(at.index)


class LockVersion(msgspec.Struct, frozen=True, array_like=True, tag="lockv"):
    """Give a version another retention, or begin or end its legal hold. It stays the same version.

    Refused: NO_SUCH_BUCKET, NO_SUCH_VERSION, NOT_LOCKABLE (its bucket locks nothing), LOCKED.
    """

    bucket: BucketId
    key: ObjectKey
    version: VersionId  # the entry that made it
    retention: Lock | None = None  # its mode and time. None: they stay
    is_held: bool | None = None  # None: that stays
    bypasses: bool = False  # the caller may end a governance retention, and says so

    def fault(self) -> str:
        fault = faults.keys(self.bucket, self.key) or faults.number(self.version)
        return fault or ("" if self.retention is None else faults.number(self.retention.until))

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = buckets.bucket_by_id(tx, self.bucket)
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        if bucket.lock is None:
            return Rejected(Reason.NOT_LOCKABLE, bucket.name)
        found = versions.made_at(tx, self.bucket, self.key, self.version)
        if found is None or found.is_marker:
            return Rejected(Reason.NO_SUCH_VERSION, self.key)
        before = found.lock or Lock(is_held=buckets.unset_hold(tx))
        after = before
        if self.retention is not None:
            if not before.may_become(self.retention, at.time_for(found.arrived_at), bypasses=self.bypasses):
                return Rejected(Reason.LOCKED, f"until {before.until}")
            after = msgspec.structs.replace(after, mode=self.retention.mode, until=self.retention.until)
        if self.is_held is not None:
            after = msgspec.structs.replace(after, is_held=self.is_held)
        changed = msgspec.structs.replace(found, lock=after)
        if self.retention is not None:
            changed = replicas.edited(tx, at, self.bucket, changed, "retention")
        if self.is_held is not None:
            changed = replicas.edited(tx, at, self.bucket, changed, "hold")
        return versions.change(tx, at, self.bucket, self.key, found, changed, what=What.LOCK)


def fault_of_rules(rules: LockRules) -> str:
    """What is wrong with the default retention of a bucket. Empty: nothing."""
    if rules.mode is None:
        return "a retention without mode" if rules.days or rules.years else ""
    is_one = (rules.days > 0) != (rules.years > 0) and rules.days >= 0 and rules.years >= 0
    is_short = rules.days <= limits.retention_days_max and rules.years <= limits.retention_days_max // 365
    return "" if is_one and is_short else f"a retention of {rules.days} days and {rules.years} years"
