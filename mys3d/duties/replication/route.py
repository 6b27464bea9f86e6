"""What the jobs of one link share, and what is known of its target.

Invariant: a version id of the target is used only if the target has proven that it obeys them. Another store that has
not is taken to hold only the version of each key that was sent last.
"""

from collections.abc import Iterator
from itertools import accumulate, islice, takewhile

import msgspec

from mys3d import limits
from mys3d.auth.targets import secret_of
from mys3d.auth.vault import Vault
from mys3d.duties.replication import probing
from mys3d.duties.replication.remote_bucket import RemoteBucket
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.capabilities import Capabilities, Feature, Support
from mys3d.model.encryption import Method
from mys3d.model.names import BucketId, Instant, ObjectKey, VersionId
from mys3d.model.objects import Version
from mys3d.model.replication import Replication, site_of
from mys3d.objects.encrypted import open_key
from mys3d.objects.read import OpenObject, open_object
from mys3d.ports import Ports
from mys3d.registry import buckets, faults, listing, lost_copies, replicas, replication, targets, versions
from mys3d.registry.replication import CAPABILITIES, Copy, Link, State
from mys3d.registry.transaction import Reader
from mys3d.remote.pacing import Pacer


class Blocked(Unavailable):
    """A job cannot run, for a reason that has nothing to do with the state of the target."""


class Unsupported(Blocked):
    """The target cannot hold a version as it is. Another attempt would end in the same way."""


def has_customer_key(version: Version) -> bool:
    return version.sealing is not None and version.sealing.method == Method.CUSTOMER


def is_there(copy: Copy) -> bool:
    """True for a version that the source still has, and that was sent."""
    return copy.remote.state is State.PRESENT and not copy.is_deleted


def is_covered(reader: Reader, bucket: BucketId, link: int, key: ObjectKey, version: VersionId) -> bool:
    """True when the target has a newer version of the key from here."""
    if any(is_there(copy) for _, copy in replication.neighbours(reader, link, key, version, older=False)):
        return True
    newest = versions.newest(reader, bucket, key)  # it may lie beyond the neighbours
    copy = replication.copy_of(reader, link, key, newest.id) if newest and newest.id > version else None
    return copy is not None and is_there(copy)


def is_given_up(reader: Reader, link: int, copy: Copy) -> bool:
    """True when its job was refused permanently."""
    job = replication.job_of(reader, link, copy) if copy.has_failed else None
    return job is not None and job.backoff is not None and job.backoff.retry_at is None


class Route(msgspec.Struct, frozen=True):
    ports: Ports
    vault: Vault
    bucket: BucketId
    link: Link
    rules: Replication
    remote: RemoteBucket

    def is_current(self) -> bool:
        """False once the rules, the link or the target have changed."""
        view = self.ports.registry.view()
        found = replication.plan(view, self.bucket)
        if found is None or found.link(self.link.id) is None:
            return False
        rules = replication.REPLICATION.of(view, self.bucket)
        return rules == self.rules and targets.target(view, self.link.target) == self.remote.target

    @property
    def capabilities(self) -> Capabilities:
        stored = CAPABILITIES.of(self.ports.registry.view(), self.bucket, self.link.target)
        return stored or Capabilities(Instant(0), 0)

    async def learn(self, feature: Feature, support: Support) -> None:
        """Store what an answer has shown. Raises Unavailable, Rejected, OutcomeUnknown."""
        known = self.capabilities
        if not known.is_mys3d and known.of(feature) is not support:
            await probing.store(self.ports, self.bucket, self.link.target, known.with_result(feature, support))

    def lacks(self, feature: Feature) -> bool:
        """True when a version that uses this feature cannot count as completed."""
        return not self.capabilities.has(feature) and not self.remote.target.allows_without(feature)

    def omits(self, feature: Feature) -> bool:
        """True when requests leave this feature out."""
        support = self.capabilities.of(feature)
        return support is Support.NO or (support is Support.UNPROVEN and self.remote.target.allows_without(feature))

    async def open(self, version: Version) -> OpenObject:
        """With a customer's key, its bytes are read as they are stored."""
        return open_object(self.ports, version, await open_key(self.ports, self.vault, version))

    def neighbours(self, key: ObjectKey, version: int, *, older: bool) -> Iterator[tuple[VersionId, Copy]]:
        return replication.neighbours(self.ports.registry.view(), self.link.id, key, version, older=older)

    def is_covered(self, key: ObjectKey, version: VersionId) -> bool:
        view = self.ports.registry.view()
        return is_covered(view, self.bucket, self.link.id, key, version) or self.has_lost_copy(key, version)

    def has_lost_copy(self, key: ObjectKey, version: VersionId) -> bool:
        """True when a request for this version could destroy the copy of a later one that was given up."""
        return lost_copies.is_newer(self.ports.registry.view(), self.link.id, key, version)

    def version_id(self, key: ObjectKey, version: VersionId, copy: Copy) -> str:
        """The id by which the target finds this copy. Empty: it has none that can be believed."""
        if not self.capabilities.obeys_version_ids:
            return ""
        if copy.remote.version or self.remote.site or copy.remote.state is not State.PRESENT:
            return copy.remote.version
        if lost_copies.has_replaced(self.ports.registry.view(), self.link.id, key, version):
            return ""
        newer = self._newer(key, version)  # it was sent while the other bucket kept no versions
        return "" if any(is_there(each) and not each.remote.version for each in newer) else "null"

    def _newer(self, key: ObjectKey, version: VersionId) -> Iterator[Copy]:
        """The copies of newer versions. All the nearest ones may be of deleted versions."""
        nearest = [copy for _, copy in self.neighbours(key, version, older=False)]
        yield from nearest
        if len(nearest) == limits.replication_step_max:
            yield from (copy for _, copy in takewhile(lambda each: each[0].id > version, self._copies(key)))

    def _copies(self, key: ObjectKey) -> Iterator[tuple[Version, Copy]]:
        """The versions of a key that have a copy, newest first."""
        view = self.ports.registry.view()
        for version in islice(replicas.newest_first(view, self.bucket, key), limits.scan_rows_max):
            if (copy := replication.copy_of(view, self.link.id, key, version.id)) is not None:
                yield version, copy

    def top(self, key: ObjectKey) -> tuple[Version, Copy] | None:
        """The version that has to be current at the target: the newest one here that was sent."""
        for version, copy in self._copies(key):
            if copy.remote.state is State.PRESENT or copy.is_resent:
                return version, copy
        return None

    def check_key(self, key: ObjectKey) -> None:
        """Raise Blocked if storing this key could replace or hide another object at the target."""
        capabilities = self.capabilities
        if fault := capabilities.fault_of_key(key):
            raise Unsupported(fault)
        if capabilities.has(Feature.NESTED_KEYS) or self._occupies(key):
            return
        lack, view = capabilities.lack_of(Feature.NESTED_KEYS), self.ports.registry.view()
        if self._has_children(key):
            raise Unsupported(Message("replication.key-has-children", lack=lack))
        for parent in accumulate(key.split("/")[:-1], lambda above, name: f"{above}/{name}"):
            if self._occupies(ObjectKey(parent)):
                raise Unsupported(Message("replication.key-has-parent", lack=lack, parent=parent))
            copies = self.neighbours(ObjectKey(parent), faults.NUMBER_STOP, older=True)
            if any(
                each.remote.state is State.ABSENT and not is_given_up(view, self.link.id, each) for _, each in copies
            ):
                raise Blocked(Message("replication.waits-for-key", parent=parent))

    def _occupies(self, key: ObjectKey) -> bool:
        """True when the target holds something under this key."""
        if self.capabilities.versioning != "Off":
            copies = self.neighbours(key, faults.NUMBER_STOP, older=True)
            return any(each.remote.state is State.PRESENT or each.is_resent for _, each in copies)
        top = self.top(key)
        return top is not None and not top[0].is_marker

    def _has_children(self, key: ObjectKey) -> bool:
        view, prefix = self.ports.registry.view(), f"{key}/"
        if self.capabilities.versioning != "Off":
            return bool(listing.list_versions(view, self.bucket, prefix, "", listing.Start(), 1).entries)
        return bool(listing.list_objects(view, self.bucket, prefix, "", "", 1).entries)


def route_of(
    ports: Ports, vault: Vault, bucket_id: BucketId, link: Link, rules: Replication, pacer: Pacer | None = None
) -> Route:
    """Sends no request. Raises Unavailable: the bucket may not use the target, or its secret cannot be opened."""
    view = ports.registry.view()
    bucket, target = buckets.bucket_by_id(view, bucket_id), targets.target(view, link.target)
    if bucket is None or target is None or not targets.may_use(view, bucket, target):
        raise Unavailable(Message("replication.target-gone", name=link.target))
    remote = RemoteBucket(ports, target, secret_of(vault, target), site_of(bucket), pacer)
    return Route(ports, vault, bucket_id, link, rules, remote)
