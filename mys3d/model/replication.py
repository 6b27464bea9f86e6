"""Rules that say which versions of a bucket are copied to which target.        Floor: model (pure).

Called by: registry, s3, duties. Law: for each target, the matching rule with the highest priority decides.
Source: S3 User Guide, "Replication configuration file elements".
"""

import enum
import hashlib

import msgspec

from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket
from mys3d.model.encryption import Method
from mys3d.model.objects import Origin, Version


class Status(enum.StrEnum):
    """The values of x-amz-replication-status."""

    PENDING = "PENDING"
    COMPLETED = "COMPLETED"
    FAILED = "FAILED"
    REPLICA = "REPLICA"


class ReplicationRule(msgspec.Struct, frozen=True, array_like=True):
    target: str  # its name
    is_enabled: bool = True
    prefix: str = ""
    tags: tuple[tuple[str, str], ...] = ()
    copies_existing: bool = True
    copies_markers: bool = True
    copies_deletes: bool = False  # of versions that a client names
    copies_replica_changes: bool = False
    copies_kms: bool = True
    storage_class: str = ""  # of the copies; empty: that of the version
    key_id: str = ""  # encrypts the copies of aws:kms objects; empty: they get AES256


class Replication(msgspec.Struct, frozen=True, array_like=True):
    """The document of a bucket."""

    rules: tuple[ReplicationRule, ...] = ()  # the highest priority first
    xml: bytes = b""  # for GetBucketReplication
    authors: tuple[tuple[str, Author], ...] = ()  # by target. One without: an operator, or release 0.2, set it up

    def author_for(self, target: str) -> Author | None:
        return dict(self.authors).get(target)

    def targets(self) -> list[str]:
        return list(dict.fromkeys(rule.target for rule in self.rules))

    def is_enabled(self, target: str) -> bool:
        return any(rule.is_enabled for rule in self.rules if rule.target == target)

    def rule_for(self, target: str, key: str, version: Version, since: int) -> ReplicationRule | None:
        """The rule that copies a version. `since`: the log index at which the bucket first named the target."""
        for rule in self._matching(target, key):
            if rule.is_enabled and all(tag in version.content.tags for tag in rule.tags):
                return rule if _copies(rule, version, since) else None
        return None

    def copies_deletes(self, target: str, key: str) -> bool:
        """The tags of a deleted version are not known, so all rules that may have applied to it must agree."""
        found = False
        for rule in self._matching(target, key):
            if rule.is_enabled or not self.is_enabled(target):  # deletes wait while the whole target is paused
                found = rule.copies_deletes
                if not (found and rule.tags):
                    break
        return found

    def _matching(self, target: str, key: str) -> list[ReplicationRule]:
        return [rule for rule in self.rules if rule.target == target and key.startswith(rule.prefix)]


def _copies(rule: ReplicationRule, version: Version, since: int) -> bool:
    if version.is_replica:
        return rule.copies_replica_changes
    if version.id < since and not rule.copies_existing:
        return False
    if version.is_marker:
        return rule.copies_markers and not (version.history is not None and version.history.is_local)
    return rule.copies_kms or version.sealing is None or version.sealing.method != Method.NAMED


def site_of(bucket: Bucket) -> str:
    """The name of a bucket among those that exchange replicas. A restore from a backup does not change it."""
    return hashlib.blake2b(f"{bucket.name} {bucket.id} {bucket.created_at}".encode(), digest_size=8).hexdigest()


def origin_of(site: str, version: Version) -> Origin:
    """The name that a version of the bucket `site` has at all sites."""
    history = version.history
    if history is not None and history.origin is not None:
        return history.origin
    return Origin(version.arrived_at, site, version.id)
