"""Objects: put, copy, rename, tag, grant, delete.        Floor: registry (pure).

Law: conditions are decided here and nowhere else, so of two racing writers exactly one wins. The source of a copy is
there, with the version that the proposer saw, when its blobs are named once more: no blob of a copy was ever without a
name, and neither a layout nor an epoch of collection can be too old for it. Removing many keys touches at most 1,024
rows of versions and bodies: bodies that do not fit are counted off later, as dead bodies.
"""

from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.acl import Acl
from mys3d.model.body import SimpleBody
from mys3d.model.buckets import Versioning
from mys3d.model.changes import What
from mys3d.model.imports import Imported
from mys3d.model.locks import Lock, Mode
from mys3d.model.names import BucketId, Epoch, GcEpoch, Instant, LogIndex, ObjectKey, VersionId
from mys3d.model.objects import Checksum, Content, Replica, Sealing, Version
from mys3d.model.shards import InShards
from mys3d.model.snapshots import SnapshotId
from mys3d.registry import (
    bodies,
    buckets,
    carried,
    encryption,
    faults,
    forms,
    imported,
    links,
    members,
    references,
    replicas,
    versions,
)
from mys3d.registry.codec import FORMAT
from mys3d.registry.outcomes import Applied, Moment, Outcome, VersionRemoved, VersionsRemoved
from mys3d.registry.snapshot_rows import SnapshotView
from mys3d.registry.transaction import Reader, Transaction


class Precondition(msgspec.Struct, frozen=True, array_like=True):
    """Decided at apply, so that of two racing writers exactly one wins. Empty strings: no condition; `*` as in HTTP."""

    if_match: str = ""
    if_none_match: str = ""
    if_modified_at: Instant | None = None  # removals only; whole seconds mean any instant of that second
    if_size: int | None = None  # removals only; bytes
    if_made_until: LogIndex | None = None  # from level 4; a version that a later entry made does not meet it
    if_tags: tuple[tuple[str, str], ...] | None = None  # from level 4; writes only. Other tags: SOURCE_CHANGED
    if_exists: bool = False  # from level 5; removals of the visible version only. There is none: NO_SUCH_KEY


def made_until(reader: Reader, index: int) -> LogIndex | None:
    """For `if_made_until`, if all members know it. Dates do not suffice: they stand still after a clock was ahead."""
    return LogIndex(index) if members.lowest_level(reader) >= members.INDEX_CONDITIONS else None


def tags_to_keep(reader: Reader, version: Version) -> tuple[tuple[str, str], ...] | None:
    """For `if_tags`, if all members know it."""
    return version.content.tags if members.lowest_level(reader) >= members.TAG_CONDITIONS else None


class PutObject(msgspec.Struct, frozen=True, array_like=True, tag="put"):
    """Make a version visible. Every blob of an inline body is durable on its write quorum under `layout_epoch`.

    `gc_epoch` is the lowest epoch of its pushes; the blobs of a staged body were checked against both when they were
    staged. Refused: NO_SUCH_BUCKET, PRECONDITION_FAILED, NO_SUCH_KEY (If-Match on a missing key), LAYOUT_EPOCH_OLD,
    GC_EPOCH_OLD, NO_SUCH_BODY (committed or given up before), INVALID_COMMAND (other blobs or bytes than were staged),
    PUBLIC_ACCESS_BLOCKED, NOT_ENCRYPTED.
    """

    bucket: BucketId
    key: ObjectKey
    size: int
    etag: str
    body: SimpleBody
    content: Content
    checksums: tuple[Checksum, ...]
    layout_epoch: Epoch
    gc_epoch: GcEpoch
    precondition: Precondition = Precondition()
    acl: Acl | None = None
    lock: Lock | None = None
    sealing: Sealing | None = None
    what: What = What.PUT  # or POST, of a form
    replica: Replica | None = None  # it comes from another bucket, and is refused as `replicas.admit` says
    data: bytes = b""  # of a small body that was not pushed: this command makes it durable
    original_length: int | None = None  # None: it is not compressed
    imported: Imported | None = None  # an import writes it, and it is refused as `imported.store` says
    shards: InShards | None = None  # None: all blobs of an inline body have copies

    def fault(self) -> str:
        fault = faults.keys(self.bucket, self.key) or faults.body(self.body, self.size) or faults.acl(self.acl)
        fault = fault or faults.original_length(self.original_length, is_encrypted=self.sealing is not None)
        if self.shards is not None:
            fault = fault or forms.fault_of_shards(references.blobs_of(self.body), self.shards)
        return fault or (carried.fault_of(self.body, self.data) if self.data else "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        outcome = self._store(tx, at)
        if self.shards is None:
            return outcome
        return forms.with_shards(tx, at, outcome, references.blobs_of(self.body), self.shards)

    def _store(self, tx: Transaction, at: Moment) -> Outcome:
        refusal = encryption.refusal_of_new(tx, self.bucket, self.sealing)
        if refusal is None and self.data:
            refusal = carried.refusal_of(tx)
        if refusal is not None:
            return refusal
        before = versions.live(tx, self.bucket, self.key)
        refusal = refusal_of(before, self.precondition)
        if refusal is not None:
            return refusal
        acl = buckets.list_of_new(tx, self.bucket, self.acl)
        if isinstance(acl, Rejected):
            return acl
        refusal = bodies.claim(tx, at, self.body, self.size, self.layout_epoch, self.gc_epoch, self.data)
        if refusal is not None:
            return refusal
        version = Version(
            FORMAT,
            VersionId(at.index),
            is_null=True,
            modified_at=at.now,
            size=self.size,
            etag=self.etag,
            body=self.body,
            content=self.content,
            checksums=self.checksums,
            acl=acl,
            lock=buckets.lock_of_new(tx, self.bucket, self.lock, at),
            sealing=self.sealing,
            original_length=self.original_length,
        )
        if self.imported is not None:
            return imported.store(tx, at, self.bucket, self.key, version, self.lock, self.imported)
        if self.replica is not None:
            admitted = replicas.admit(tx, at, self.bucket, self.key, version, self.replica)
            if isinstance(admitted, Rejected):
                return admitted
            version = admitted
        return versions.create(tx, at, self.bucket, self.key, before, version, what=self.what)


class CopyObject(msgspec.Struct, frozen=True, array_like=True, tag="cp"):
    """Make a version from the body of another one, which moves no bytes: the blobs are named already.

    Refused: NO_SUCH_BUCKET, SOURCE_CHANGED (the source is gone, or another version is visible and `is_current` says
    that the visible one was meant), PRECONDITION_FAILED, NO_SUCH_KEY (If-Match on a missing key),
    PUBLIC_ACCESS_BLOCKED, NOT_ENCRYPTED.
    """

    bucket: BucketId
    key: ObjectKey
    source_bucket: BucketId
    source_key: ObjectKey
    source_version: VersionId
    content: Content | None  # None: that of the source
    precondition: Precondition = Precondition()  # on the key that is written
    checksums: tuple[Checksum, ...] | None = None  # None: those of the source
    is_current: bool = True  # False: the client named this version, visible or not
    acl: Acl | None = None  # never that of the source
    lock: Lock | None = None  # never that of the source
    source_snapshot: int = 0  # the id of the snapshot that has the source; 0: its bucket has it

    def fault(self) -> str:
        fault = faults.number(self.source_version) or faults.keys(self.bucket, self.key)
        fault = fault or faults.number(self.source_snapshot)
        return fault or faults.keys(self.source_bucket, self.source_key) or faults.acl(self.acl)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if not buckets.has_bucket(tx, self.bucket):
            return Rejected(Reason.NO_SUCH_BUCKET)
        source = _source(tx, self)
        if source is None or source.body is None:
            return Rejected(Reason.SOURCE_CHANGED, f"version {self.source_version} is not there, or not visible")
        before = versions.live(tx, self.bucket, self.key)
        refusal = refusal_of(before, self.precondition) or encryption.refusal_of_new(tx, self.bucket, source.sealing)
        if refusal is not None:
            return refusal
        acl = buckets.list_of_new(tx, self.bucket, self.acl)
        if isinstance(acl, Rejected):
            return acl
        bodies.share(tx, source.body)  # before the version in its place lets go of the same body
        version = msgspec.structs.replace(
            source,
            id=VersionId(at.index),
            is_null=True,
            modified_at=at.now,
            content=source.content if self.content is None else self.content,
            checksums=source.checksums if self.checksums is None else self.checksums,
            acl=acl,
            lock=buckets.lock_of_new(tx, self.bucket, self.lock, at),
            history=None,
        )
        if self.source_bucket == self.bucket:
            links.derive(tx, self.bucket, self.source_key, source, version.id)
        return versions.create(tx, at, self.bucket, self.key, before, version, what=What.COPY)


class RenameObject(msgspec.Struct, frozen=True, array_like=True, tag="mv"):
    """Give the visible version of a key another key, with its date: the same body appears there and vanishes here.

    What happens to the version in its place, and what remains at the old key, follows from the versioning of the
    bucket. Refused: NO_SUCH_BUCKET, SOURCE_CHANGED (a key has another visible version than the proposer saw), LOCKED
    (see `_lock_of_renamed`).
    """

    bucket: BucketId
    key: ObjectKey
    source_key: ObjectKey
    source_version: VersionId
    replaced: VersionId | None  # the visible version of `key`; None: there is none

    def fault(self) -> str:
        fault = faults.number(self.source_version) or faults.keys(self.bucket, self.key)
        return fault or faults.number(self.replaced or 0) or faults.keys(self.bucket, self.source_key)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        versioning = buckets.versioning(tx, self.bucket)
        if versioning is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        source = versions.live(tx, self.bucket, self.source_key)
        before = versions.live(tx, self.bucket, self.key)
        if source is None or source.id != self.source_version or self.key == self.source_key:
            return Rejected(Reason.SOURCE_CHANGED, f"version {self.source_version} is not visible")
        if (None if before is None else before.id) != self.replaced:
            return Rejected(Reason.SOURCE_CHANGED, f"version {self.replaced} is not the one to be replaced")
        assert source.body is not None, "a marker is never visible"
        lock = _lock_of_renamed(tx, self.bucket, source.lock, at)
        if isinstance(lock, Rejected):
            return lock
        bodies.share(tx, source.body)
        version = msgspec.structs.replace(source, id=VersionId(at.index), is_null=True, lock=lock, history=None)
        if versioning is not Versioning.NEVER and members.lowest_level(tx) >= members.TIMES_OF_RENAMES:
            version = msgspec.structs.replace(version, renamed_at=at.now)
        links.derive(tx, self.bucket, self.source_key, source, version.id)
        made = versions.create(tx, at, self.bucket, self.key, before, version, what=What.COPY)
        versions.remove_visible(tx, at, self.bucket, self.source_key, versioning, bodies.Room(1), is_renamed=True)
        return made


class TagVersion(msgspec.Struct, frozen=True, array_like=True, tag="tagv"):
    """Put these tags, sorted by key, in the place of those a version has; it stays the same version.

    Refused: NO_SUCH_BUCKET, NO_SUCH_KEY, NO_SUCH_VERSION.
    """

    bucket: BucketId
    key: ObjectKey
    version: VersionId | None  # None: the visible one; NULL_VERSION: the null version
    tags: tuple[tuple[str, str], ...]

    def fault(self) -> str:
        fault = faults.keys(self.bucket, self.key) or faults.number(self.version or 0)
        return fault or faults.tags(self.tags, limits.object_tags_max)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if not buckets.has_bucket(tx, self.bucket):
            return Rejected(Reason.NO_SUCH_BUCKET)
        bucket, key = self.bucket, self.key
        named = self.version
        found = versions.live(tx, bucket, key) if named is None else versions.find(tx, bucket, key, named)
        if found is None or found.is_marker:
            return Rejected(Reason.NO_SUCH_KEY if self.version is None else Reason.NO_SUCH_VERSION, key)
        content = msgspec.structs.replace(found.content, tags=self.tags)
        what = What.TAG if self.tags else What.UNTAG
        after = replicas.edited(tx, at, bucket, msgspec.structs.replace(found, content=content), "tags")
        return versions.change(tx, at, bucket, key, found, after, what=what)


class GrantVersion(msgspec.Struct, frozen=True, array_like=True, tag="aclv"):
    """Put this list in the place of that of a version; it stays the same version.

    Refused: NO_SUCH_BUCKET, NO_SUCH_VERSION, PUBLIC_ACCESS_BLOCKED.
    """

    bucket: BucketId
    key: ObjectKey
    version: VersionId  # the entry that made it, whatever clients call it: the one that the proposer decided on
    acl: Acl | None

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or faults.number(self.version) or faults.acl(self.acl)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = buckets.bucket_by_id(tx, self.bucket)
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        if self.acl is not None and buckets.is_blocked(tx, bucket, self.acl.grants):
            return Rejected(Reason.PUBLIC_ACCESS_BLOCKED)
        found = versions.made_at(tx, self.bucket, self.key, self.version)
        if found is None or found.is_marker:
            return Rejected(Reason.NO_SUCH_VERSION, self.key)
        after = msgspec.structs.replace(found, acl=self.acl)
        return versions.change(tx, at, self.bucket, self.key, found, after, what=What.GRANT)


class Wanted(msgspec.Struct, frozen=True, array_like=True):
    """The version and condition of one key of DeleteObjects, as in DeleteObject."""

    version: VersionId | None = None
    precondition: Precondition = Precondition()
    bypasses: bool = False  # the caller may end a governance retention, and says so


_PLAINLY: Final = Wanted()
_ALWAYS: Final = Precondition()
_NEWER: Final = "If-Match"  # as clients name the condition that an object was not replaced


class DeleteObject(msgspec.Struct, frozen=True, array_like=True, tag="rm"):
    """Remove the visible version of a key, as its bucket's versioning says, or one version for good.

    Removing what does not exist is an error only with `if_exists`. Refused: NO_SUCH_BUCKET, NO_SUCH_KEY,
    PRECONDITION_FAILED, LOCKED.
    """

    bucket: BucketId
    key: ObjectKey
    version: VersionId | None = None  # None: the visible one; NULL_VERSION: the null version
    precondition: Precondition = Precondition()
    bypasses: bool = False  # as in `Wanted`

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or _fault_of_wanted(self.version, self.precondition)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        versioning = buckets.versioning(tx, self.bucket)
        if versioning is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        wanted = Wanted(self.version, self.precondition, self.bypasses)
        removed = _remove(tx, at, self.bucket, self.key, versioning, wanted, bodies.Room(1, limits.version_rows_max))
        if removed.reason is not None:
            return Rejected(removed.reason, removed.detail)
        return Applied(at.index, removed)


class DeleteObjects(msgspec.Struct, frozen=True, array_like=True, tag="rms"):
    """Remove several keys, each decided on its own; the outcome lists one entry per key, in order.

    At most 120 keys (240 where versions were never kept) and 64 KiB: the proposer splits longer requests. Refused as a
    whole: NO_SUCH_BUCKET, TOO_LARGE (too many keys for a bucket that keeps versions, or snapshots save too much).
    """

    bucket: BucketId
    keys: tuple[ObjectKey, ...]
    wanted: tuple[Wanted, ...] = ()  # one for each key; or empty: the visible version of each, on no condition

    def fault(self) -> str:
        if len(self.keys) > limits.delete_command_keys_max:
            return f"{len(self.keys)} keys"
        if len(self.wanted) not in (0, len(self.keys)):
            return f"{len(self.keys)} keys, and something is wanted of {len(self.wanted)}"
        found = (fault for each in self.wanted if (fault := _fault_of_wanted(each.version, each.precondition)))
        return faults.keys(self.bucket, *self.keys) or next(found, "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        versioning = buckets.versioning(tx, self.bucket)
        if versioning is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        count = len(self.keys)
        is_plain = versioning is Versioning.NEVER
        if not is_plain and count > limits.delete_versions_max:
            return Rejected(Reason.TOO_LARGE, f"{count} keys of a bucket that keeps versions")
        room = bodies.Room(count, 1 if is_plain else limits.version_rows_max)
        pairs = zip(self.keys, self.wanted or (_PLAINLY,) * count, strict=True)
        removed = tuple(_remove(tx, at, self.bucket, key, versioning, wanted, room) for key, wanted in pairs)
        return Applied(at.index, VersionsRemoved(removed))


def _source(tx: Transaction, command: CopyObject) -> Version | None:
    bucket, key = command.source_bucket, command.source_key
    if command.source_snapshot:  # if it was deleted meanwhile, a row with this version still owns the body
        return versions.made_at(
            SnapshotView(tx, bucket, SnapshotId(command.source_snapshot)), bucket, key, command.source_version
        )
    if not command.is_current:
        return versions.made_at(tx, bucket, key, command.source_version)
    live = versions.live(tx, bucket, key)
    return live if live is not None and live.id == command.source_version else None


def _lock_of_renamed(tx: Transaction, bucket: BucketId, own: Lock | None, at: Moment) -> Lock | Rejected | None:
    """The stricter mode and the later date of an object's own retention and its bucket's default.

    Refused where that would turn a governance retention into compliance for longer than the default: no one could ever
    undo that, and no one has asked for it.
    """
    usual = buckets.lock_of_new(tx, bucket, None, at)
    if usual is None or members.lowest_level(tx) < members.LOCKS_OF_RENAMES:
        return own
    if own is None or not own.is_retained(at.trusted):
        return Lock(usual.mode, usual.until, usual.is_held if own is None else own.is_held)
    if (own.mode, usual.mode) == (Mode.GOVERNANCE, Mode.COMPLIANCE) and own.until > usual.until:
        why = "its governance retention outlasts the bucket's compliance default: copy it with the lock that you want"
        return Rejected(Reason.LOCKED, why)
    mode = Mode.COMPLIANCE if Mode.COMPLIANCE in (own.mode, usual.mode) else Mode.GOVERNANCE
    return Lock(mode, max(own.until, usual.until), own.is_held)


def _fault_of_wanted(version: VersionId | None, condition: Precondition) -> str:
    if version is None and condition == _ALWAYS:
        return ""
    fault = faults.number(version or 0) or faults.number(condition.if_modified_at or 0)
    return fault or faults.number(condition.if_size or 0)


def _remove(
    tx: Transaction,
    at: Moment,
    bucket: BucketId,
    key: ObjectKey,
    versioning: Versioning,
    wanted: Wanted,
    room: bodies.Room,
) -> VersionRemoved:
    refusal = _refusal_of_removal(tx, bucket, key, wanted)
    if refusal is not None:
        return refusal
    if wanted.version is None:
        return versions.remove_visible(tx, at, bucket, key, versioning, room)
    found = versions.find(tx, bucket, key, wanted.version)
    if found is not None and at.is_locked(found, bypasses=wanted.bypasses):
        return VersionRemoved(key, existed=True, version=wanted.version, reason=Reason.LOCKED, detail="it is locked")
    return versions.remove_version(tx, at, bucket, key, wanted.version, room)


def _refusal_of_removal(tx: Transaction, bucket: BucketId, key: ObjectKey, wanted: Wanted) -> VersionRemoved | None:
    """What a condition says about a removal. None: go on.

    Without `if_exists`, a missing object is a success, and nothing is made then, not even a marker. A marker is not an
    object and has no entity tag: only `*` matches it.
    """
    condition = wanted.precondition
    if condition == _ALWAYS:
        return None
    found = (
        versions.newest(tx, bucket, key) if wanted.version is None else versions.find(tx, bucket, key, wanted.version)
    )
    if condition.if_exists and (found is None or found.is_marker):
        return VersionRemoved(key, existed=False, reason=Reason.NO_SUCH_KEY)
    if found is None:
        return VersionRemoved(key, existed=False, version=wanted.version)
    failed = _failed(found, condition)
    if not failed:
        return None
    return VersionRemoved(key, existed=True, version=wanted.version, reason=Reason.PRECONDITION_FAILED, detail=failed)


def _failed(found: Version, condition: Precondition) -> str:
    """Name the condition that does not hold of a version or marker; empty: all hold."""
    if condition.if_match and not _lists(condition.if_match, None if found.is_marker else found.etag):
        return "If-Match"
    if condition.if_none_match and _lists(condition.if_none_match, None if found.is_marker else found.etag):
        return "If-None-Match"
    if condition.if_size not in (None, found.length):
        return "x-amz-if-match-size"
    at = condition.if_modified_at
    if at is not None and at != (found.modified_at // 1000 * 1000 if at % 1000 == 0 else found.modified_at):
        return "x-amz-if-match-last-modified-time"
    return _NEWER if _is_newer(found, condition) else ""


def _is_newer(found: Version, condition: Precondition) -> bool:
    return condition.if_made_until is not None and found.id > condition.if_made_until


def refusal_of(found: Version | None, wanted: Precondition) -> Rejected | None:
    """S3 User Guide, "Conditional requests": If-Match on a missing key is 404, any other failed condition is 412."""
    if wanted.if_match:
        if found is None:
            return Rejected(Reason.NO_SUCH_KEY, "If-Match on a missing key")
        if not _lists(wanted.if_match, found.etag):
            return Rejected(Reason.PRECONDITION_FAILED, "If-Match")
    if wanted.if_none_match and found is not None and _lists(wanted.if_none_match, found.etag):
        return Rejected(Reason.PRECONDITION_FAILED, "If-None-Match")
    if found is not None and _is_newer(found, wanted):
        return Rejected(Reason.PRECONDITION_FAILED, _NEWER)
    if found is not None and wanted.if_tags not in (None, found.content.tags):
        return Rejected(Reason.SOURCE_CHANGED)
    return None


def _lists(condition: str, etag: str | None) -> bool:
    """True when a condition's list of entity tags has `*` or `etag` (None: there is none), quoted or not."""
    tags = [tag.strip().strip('"') for tag in condition.split(",")]
    return "*" in tags or etag in tags
