"""How a bucket differs from one of its snapshots.        Floor: registry (pure). Called by: restores, objects.

Law: the plan, the job and the rule that writes a key compare with the same function. A key counts as changed by someone
else when it differs from the snapshot that was taken as the restore began.
"""

from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from msgspec.structs import replace

from mys3d import limits
from mys3d.model.acl import Acl, Ownership
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.names import BucketId, ObjectKey, VersionId
from mys3d.model.objects import Version
from mys3d.model.restores import Action, Blocker, Obstacle, RestoreScope
from mys3d.model.snapshots import SnapshotId
from mys3d.registry import encryption, keys, links, versions
from mys3d.registry.snapshot_diffs import is_same_object
from mys3d.registry.snapshot_rows import SnapshotView, histories, row_in, saved_rows
from mys3d.registry.transaction import Reader


class Comparison(NamedTuple):
    """What is compared."""

    bucket: Bucket
    snapshot: SnapshotId
    scope: RestoreScope
    began: SnapshotId | None = None  # the undo snapshot; None: the restore has not begun


class Difference(NamedTuple):
    """One key, in the snapshot and now."""

    key: ObjectKey
    action: Action
    wanted: Version | None  # as in the snapshot, with the ACL that it gets; None: the snapshot does not have it
    live: Version | None
    loses_grants: bool = False
    obstacle: Obstacle | None = None  # by the rules of the bucket
    is_rewrapped: bool = False  # only its encryption key differs: the proposer leaves it while that key works
    is_free: bool = False  # restoring it adds nothing to what quotas count
    shared_group: VersionId | None = None  # in a plan: other keys may have this body too, and only the first is free

    @property
    def length(self) -> int:
        """The bytes that are written, or else deleted or kept."""
        version = self.wanted or self.live
        return 0 if version is None else version.length


def page(reader: Reader, what: Comparison, cursor: str) -> tuple[list[Difference], str | None]:
    """Compare the next keys from `cursor` on. Also returns the next cursor; None: these were the last."""
    rows = list(islice(_rows(reader, what, cursor), limits.restore_keys_max + 1))
    differences = []
    for key, saved_row, live_row in rows[: limits.restore_keys_max]:
        live = None if live_row is None else versions.decode_version(live_row)
        if saved_row != live_row:
            saved = None if saved_row is None else versions.decode_version(saved_row)
            differences.append(_compare(reader, what, key, saved, live))
        elif live is not None:
            differences.append(Difference(key, Action.UNCHANGED, live, live))
    return differences, rows[-1][0] if len(rows) > limits.restore_keys_max else None


def of_key(reader: Reader, what: Comparison, key: ObjectKey) -> Difference:
    saved = versions.live(SnapshotView(reader, what.bucket.id, what.snapshot), what.bucket.id, key)
    return _compare(reader, what, key, saved, versions.live(reader, what.bucket.id, key))


def _rows(reader: Reader, what: Comparison, cursor: str) -> Iterator[tuple[ObjectKey, bytes | None, bytes | None]]:
    """Each key with its row in the snapshot and its live row."""
    bucket, scope = what.bucket.id, what.scope
    start, stop = keys.stretch(keys.name(bucket, scope.prefix)) if scope.is_key else keys.names(bucket, scope.prefix)
    start = min(stop, max(start, keys.name(bucket, cursor)))
    for name, saved, live in histories(reader, start, stop):
        yield ObjectKey(keys.key_of(name)), row_in(what.snapshot, saved, live), live


def _compare(
    reader: Reader, what: Comparison, key: ObjectKey, saved: Version | None, live: Version | None
) -> Difference:
    bucket = what.bucket
    wanted, loses_grants, is_rewrapped = None, False, False
    if saved is not None:
        wanted = replace(saved, acl=_acl_for(what, saved, live))
        loses_grants = bucket.acl_of(wanted.acl) != bucket.acl_of(saved.acl)
    if saved is None or wanted is None:
        action = Action.UNCHANGED if live is None else Action.KEEP if what.scope.keeps_new else Action.DELETE
    elif live is None:
        action = Action.RECREATE
    else:
        acls = (bucket.acl_of(saved.acl), bucket.acl_of(wanted.acl))
        has_other_acl = what.scope.with_acls and bucket.acl_of(live.acl) not in acls
        is_same = not has_other_acl and is_same_object(saved, live)
        is_rewrapped = is_same and saved.sealing != live.sealing
        action = Action.UNCHANGED if is_same and not is_rewrapped else Action.REPLACE
    if not action.is_write:
        return Difference(key, action, wanted, live)
    if what.began is not None and _was_changed(reader, bucket, what.began, key, live):
        return Difference(key, Action.CONFLICT, wanted, live, is_rewrapped=is_rewrapped)
    obstacle = _obstacle(reader, bucket, key, wanted)
    is_free = wanted is not None and links.is_free_to_restore(reader, bucket.id, key, wanted.id)
    shared = _shared_group(reader, bucket.id, key, wanted.id) if wanted and is_free and what.began is None else None
    return Difference(key, action, wanted, live, loses_grants, obstacle, is_rewrapped, is_free, shared)


def _shared_group(reader: Reader, bucket: BucketId, key: ObjectKey, version: VersionId) -> VersionId | None:
    """The group of a version that only snapshots hold, if they also hold it under another key."""
    group = links.group_of(reader, bucket, version)
    if group is None:
        return None
    own = {saved.id for _, saved in saved_rows(reader, keys.name(bucket, key)) if not saved.is_marker}
    own_count = sum(links.group_of(reader, bucket, each) == group for each in own)
    return group if own_count < links.saved_count(reader, bucket, group) else None


def _acl_for(what: Comparison, saved: Version, live: Version | None) -> Acl | None:
    """A grant that was revoked stays revoked, unless the scope has ACLs. A blocked public grant never comes back."""
    bucket, acl = what.bucket, saved.acl
    if acl is None or bucket.ownership is Ownership.BUCKET_OWNER_ENFORCED:
        return None
    present = () if live is None else bucket.acl_of(live.acl).grants
    grants = (
        grant
        for grant in acl.grants
        if what.scope.with_acls or grant.grantee in (acl.owner, bucket.owner) or grant in present
    )
    return Acl(acl.owner, tuple(grant for grant in grants if not bucket.blocks((grant,))))


def _was_changed(reader: Reader, bucket: Bucket, began: SnapshotId, key: ObjectKey, live: Version | None) -> bool:
    before = versions.live(SnapshotView(reader, bucket.id, began), bucket.id, key)
    if before is None or live is None:
        return before is not live
    return (before.id, before.content, before.acl) != (live.id, live.content, live.acl)


def _obstacle(reader: Reader, bucket: Bucket, key: ObjectKey, wanted: Version | None) -> Obstacle | None:
    if wanted is not None and (reason := encryption.mismatch(reader, bucket, wanted)):
        return Obstacle(Blocker.ENCRYPTION, key, reason)
    if bucket.versioning is Versioning.SUSPENDED and not bucket.trash_days:
        hidden = versions.hidden_null(reader, bucket.id, key)  # a write destroys it, and the undo snapshot lacks it
        if hidden is not None and not hidden.is_marker and (wanted is None or not is_same_object(hidden, wanted)):
            reason = "versioning is suspended, so a write would destroy the older null version of this key"
            return Obstacle(Blocker.NULL_VERSION, key, f"{reason}; enable versioning or the trash")
    return None
