"""Buckets: what they are called, whose they are, and what is configured.        Floor: registry (pure).

Law: a list of grants is checked against what its bucket forbids when it begins to count, not only when the request or
upload began. Source: S3 API, PublicAccessBlockConfiguration; S3 User Guide, "Controlling ownership of objects".
"""

from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.acl import Acl, Grants, Ownership, PublicAccessBlock
from mys3d.model.buckets import Bucket, BucketConfiguration, Versioning
from mys3d.model.changes import Stream
from mys3d.model.cors import CorsRule
from mys3d.model.locks import Lock, LockRules
from mys3d.model.names import BucketId, BucketName, UserId
from mys3d.registry import cluster, counters, deleted_buckets, faults, keys, members, users
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, BucketMade, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class BucketNameRow(msgspec.Struct, frozen=True, array_like=True):
    """From a bucket's id to its name, and what every write to it has to know of it."""

    format: int
    name: BucketName
    versioning: Versioning = Versioning.NEVER  # as in the row of the bucket itself, and so are the next
    lock: LockRules | None = None
    heeded: tuple[str, ...] = ()
    trash_days: int = 0
    newest_snapshot: int = 0
    highest_snapshot: int = 0
    has_alarm: bool = False


class OrphansRow(msgspec.Struct, frozen=True, array_like=True):
    """A bucket that was deleted while uploads were open. The row goes with the last of them."""

    format: int


class DocumentRow(msgspec.Struct, frozen=True, array_like=True):
    """A configuration of a bucket, in bytes that only its reader knows."""

    format: int
    data: bytes


class CorsRow(msgspec.Struct, frozen=True, array_like=True):
    """What pages of other origins may do with a bucket. Without rules there is no row."""

    format: int
    rules: tuple[CorsRule, ...]


decode_bucket: Final = lru_cache(maxsize=limits.rows_kept)(decoder(Bucket).decode)
_bucket_name: Final = lru_cache(maxsize=limits.rows_kept)(decoder(BucketNameRow).decode)
_cors: Final = lru_cache(maxsize=16)(decoder(CorsRow).decode)  # a page asks often, and of one bucket
_document: Final = decoder(DocumentRow).decode

# Heeded kinds of documents for which changes of objects are noted, and for whom.
STREAMS: Final[Mapping[str, Stream]] = {"notification": Stream.EVENTS, "replication": Stream.REPLICATION}


def find(reader: Reader, name: BucketName) -> Bucket | None:
    row = reader.get(keys.bucket(name))
    return None if row is None else decode_bucket(row)


def bucket_by_id(reader: Reader, bucket_id: BucketId) -> Bucket | None:
    name = bucket_name(reader, bucket_id)
    return None if name is None else find(reader, name)


def bucket_name(reader: Reader, bucket_id: BucketId) -> BucketName | None:
    row = reader.get(keys.bucket_name(bucket_id))
    return None if row is None else _bucket_name(row).name


def names(reader: Reader) -> Iterator[tuple[BucketId, BucketName]]:
    """All buckets, by id."""
    for key, row in reader.scan(*keys.stretch(keys.BUCKET_NAMES)):
        yield BucketId(keys.body_id(key)), _bucket_name.__wrapped__(row).name  # the cache is for busy buckets


def trash_days(reader: Reader, bucket_id: BucketId) -> int:
    row = reader.get(keys.bucket_name(bucket_id))
    return 0 if row is None else _bucket_name(row).trash_days


def snapshot_ids(reader: Reader, bucket_id: BucketId) -> tuple[int, int]:
    """`newest_snapshot` and `highest_snapshot` of a bucket."""
    row = reader.get(keys.bucket_name(bucket_id))
    if row is None:
        return 0, 0
    bucket = _bucket_name(row)
    return bucket.newest_snapshot, bucket.highest_snapshot


def has_alarm(reader: Reader, bucket_id: BucketId) -> bool:
    row = reader.get(keys.bucket_name(bucket_id))
    return row is not None and _bucket_name(row).has_alarm


def keeps_nothing_removed(reader: Reader, bucket_id: BucketId) -> bool:
    """True when the bucket exists and has neither a trash nor rows that were saved for snapshots."""
    row = reader.get(keys.bucket_name(bucket_id))
    if row is None:
        return False
    bucket = _bucket_name(row)
    return not (bucket.trash_days or bucket.highest_snapshot)


def heeded_by(reader: Reader, bucket_id: BucketId) -> tuple[str, ...] | None:
    """The kinds of documents that requests to a bucket have to read. None: there is no such bucket."""
    row = reader.get(keys.bucket_name(bucket_id))
    return None if row is None else _bucket_name(row).heeded


def has_bucket(reader: Reader, bucket_id: BucketId) -> bool:
    return reader.get(keys.bucket_name(bucket_id)) is not None


def versioning(reader: Reader, bucket_id: BucketId) -> Versioning | None:
    """Whether a bucket keeps versions. None: there is no such bucket."""
    row = reader.get(keys.bucket_name(bucket_id))
    return None if row is None else _bucket_name(row).versioning


def streams(reader: Reader, bucket_id: BucketId) -> tuple[Stream, ...]:
    """Who is told about changes of a bucket's objects."""
    row = reader.get(keys.bucket_name(bucket_id))
    heeded = () if row is None else _bucket_name(row).heeded
    return tuple(STREAMS[kind] for kind in heeded if kind in STREAMS) if heeded else ()


def lock_of_new(reader: Reader, bucket_id: BucketId, wanted: Lock | None, at: Moment) -> Lock | None:
    """What keeps a new version: the lock that its request wanted, completed by that of its bucket."""
    row = reader.get(keys.bucket_name(bucket_id))
    rules = None if row is None else _bucket_name(row).lock
    if rules is None or (wanted is not None and wanted.mode is not None):
        return wanted
    usual = rules.lock_at(at.now)
    if usual is None:
        return wanted
    at.effects.default_locks.append(bucket_id)
    return msgspec.structs.replace(usual, is_held=unset_hold(reader) if wanted is None else wanted.is_held)


def unset_hold(reader: Reader) -> bool | None:
    """`Lock.is_held` for a legal hold that was never set. Older software knows only on and off."""
    return False if members.lowest_level(reader) < members.UNSET_HOLDS else None


def buckets(reader: Reader, after: str, limit: int) -> list[Bucket]:
    """At most `limit` buckets whose names sort after `after`, by name."""
    start, stop = keys.stretch(keys.BUCKETS)
    found: list[Bucket] = []
    for _, row in reader.scan(start + after.encode() + b"\x00" if after else start, stop):
        if len(found) >= limit:
            break
        found.append(decode_bucket(row))
    return found


def buckets_of(reader: Reader, owner: UserId, after: str, limit: int) -> list[Bucket]:
    """At most `limit` buckets of a user (not of root) whose names sort after `after`, by name."""
    names = users.bucket_names(reader, owner, after, limit)
    return [bucket for name in names if (bucket := find(reader, name)) is not None]


def put_bucket(tx: Transaction, record: Bucket) -> None:
    tx.put(keys.bucket(record.name), encode(record))
    snapshots = record.newest_snapshot, record.highest_snapshot, record.has_alarm
    row = BucketNameRow(
        FORMAT, record.name, record.versioning, record.lock, record.heeded, record.trash_days, *snapshots
    )
    tx.put(keys.bucket_name(record.id), encode(row))


def drop_bucket(tx: Transaction, bucket_id: BucketId, name: BucketName) -> None:
    tx.delete(keys.bucket(name))
    tx.delete(keys.bucket_name(bucket_id))


def is_empty(reader: Reader, bucket_id: BucketId) -> bool:
    """True when no key of the bucket has a version or marker."""
    for stretch in (keys.lives(bucket_id), keys.versions(bucket_id)):
        if next(iter(reader.scan(*stretch)), None) is not None:
            return False
    return True


def has_uploads(reader: Reader, bucket: BucketId) -> bool:
    return next(iter(reader.scan(*keys.uploads(bucket))), None) is not None


def put_orphans(tx: Transaction, bucket: BucketId) -> None:
    tx.put(keys.orphans(bucket), encode(OrphansRow(FORMAT)))


def drop_orphans(tx: Transaction, bucket: BucketId) -> None:
    tx.delete(keys.orphans(bucket))


def cors(reader: Reader, bucket: BucketId) -> tuple[CorsRule, ...]:
    """The rules of a bucket, in their order; empty: it has none."""
    row = reader.get(keys.cors(bucket))
    return () if row is None else _cors(row).rules


def put_cors(tx: Transaction, bucket: BucketId, rules: tuple[CorsRule, ...]) -> None:
    tx.put(keys.cors(bucket), encode(CorsRow(FORMAT, rules)))


def drop_cors(tx: Transaction, bucket: BucketId) -> None:
    tx.delete(keys.cors(bucket))


def document(reader: Reader, bucket: BucketId, kind: str) -> bytes:
    """A document of a bucket, for `documents.Document`; empty: it has none of this kind."""
    row = reader.get(keys.document(bucket, kind))
    return b"" if row is None else _document(row).data


def document_names(reader: Reader, bucket: BucketId, kind: str, after: str) -> Iterator[tuple[str, bytes]]:
    """The documents of a kind by their names, of those after `after`, for `documents.Document`."""
    start, stop = keys.stretch(keys.document(bucket, f"{kind}/"))
    for key, row in reader.scan(start + after.encode() + b"\x00" if after else start, stop):
        yield key[len(start) :].decode(), _document(row).data


def buckets_with(reader: Reader, kind: str, after: BucketId, limit: int) -> tuple[list[BucketId], BucketId | None]:
    """Buckets after `after` that have a document of a kind. At most `limit` are looked at.

    Also returns the last one of these; None: there are no others. A bucket costs two seeks, however many it has.
    """
    found: list[BucketId] = []
    _, stop = keys.stretch(keys.DOCUMENTS)
    for _ in range(limit):
        row = next(iter(reader.scan(keys.document(BucketId(after + 1), ""), stop)), None)
        if row is None:
            return found, None
        after = BucketId(int.from_bytes(row[0][1:9], "big"))
        if document(reader, after, kind) or next(document_names(reader, after, kind, ""), None) is not None:
            found.append(after)
    return found, after


class CreateBucket(msgspec.Struct, frozen=True, array_like=True, tag="mb"):
    """Refused: BUCKET_OWNED_BY_YOU, BUCKET_EXISTS, NO_SUCH_USER (the owner has a row no longer)."""

    name: BucketName
    owner: UserId
    configuration: BucketConfiguration
    is_users: bool = False  # True: the owner is a user with a row, and not root
    grants: Grants | None = None
    ownership: Ownership = Ownership.UNSET
    has_locks: bool = False  # it keeps versions, and objects in it can be locked
    drops_leading_slash: bool = False  # from level 5. False: as the setting of the cluster says

    def fault(self) -> str:
        return faults.names(self.name) or faults.grants(self.grants)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        existing = find(tx, self.name)
        if existing is not None:
            is_own = existing.owner == self.owner
            return Rejected(Reason.BUCKET_OWNED_BY_YOU if is_own else Reason.BUCKET_EXISTS, self.name)
        if self.is_users and users.user(tx, self.owner) is None:
            return Rejected(Reason.NO_SUCH_USER, self.owner)
        bucket = Bucket(
            FORMAT,
            BucketId(at.index),
            self.name,
            self.owner,
            at.now,
            self.configuration,
            versioning=Versioning.ENABLED if self.has_locks else Versioning.NEVER,
            grants=self.grants,
            ownership=self.ownership,
            lock=LockRules() if self.has_locks else None,
            drops_leading_slash=self.drops_leading_slash or cluster.settings(tx).drops_leading_slash,
        )
        put_bucket(tx, bucket)
        counters.begin(tx, bucket)
        if self.is_users:
            users.put_bucket_name(tx, self.owner, bucket.name)
        return Applied(at.index, BucketMade(bucket.id))


class DeleteBucket(msgspec.Struct, frozen=True, array_like=True, tag="rb"):
    """A bucket with a trash can come back. Refused: NO_SUCH_BUCKET, BUCKET_NOT_EMPTY, HAS_SNAPSHOTS."""

    bucket: BucketId
    name: BucketName

    def fault(self) -> str:
        return faults.number(self.bucket) or faults.names(self.name)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = find(tx, self.name)
        if found is None or found.id != self.bucket:
            return Rejected(Reason.NO_SUCH_BUCKET, self.name)
        if not is_empty(tx, self.bucket):
            return Rejected(Reason.BUCKET_NOT_EMPTY, self.name)
        if found.newest_snapshot:
            return Rejected(Reason.HAS_SNAPSHOTS, self.name)
        if has_uploads(tx, self.bucket):  # S3 API: only directory buckets refuse to go for them
            put_orphans(tx, self.bucket)
        if not deleted_buckets.keep(tx, at, found):
            counters.drop(tx, self.bucket)
        drop_bucket(tx, self.bucket, self.name)
        drop_cors(tx, self.bucket)
        tx.delete(keys.ended_restore(self.bucket))
        for key in (keys.baselines(self.bucket), keys.alarm(self.bucket), keys.pending_schedule(self.bucket)):
            if tx.get(key) is not None:
                tx.delete(key)
        for key, _ in tx.scan(*keys.stretch(keys.document(self.bucket, ""))):
            tx.delete(key)
        users.drop_bucket_name(tx, found.owner, self.name)
        return Applied(at.index)


class SetVersioning(msgspec.Struct, frozen=True, array_like=True, tag="versioning"):
    """Have a bucket keep versions, or stop making new ones. Refused: NO_SUCH_BUCKET, NOT_VERSIONED (it locks
    objects or is replicated, which needs versions)."""

    bucket: BucketId
    versioning: Versioning  # not NEVER: a bucket does not forget that it kept versions

    def fault(self) -> str:
        is_known = self.versioning is not Versioning.NEVER
        return faults.number(self.bucket) or ("" if is_known else "a bucket does not forget that it kept versions")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = bucket_by_id(tx, self.bucket)
        if found is None:
            return Rejected(Reason.NO_SUCH_BUCKET, str(self.bucket))
        needs_versions = found.lock is not None or Stream.REPLICATION in streams(tx, self.bucket)
        if needs_versions and self.versioning is not Versioning.ENABLED:
            return Rejected(Reason.NOT_VERSIONED, found.name)
        put_bucket(tx, msgspec.structs.replace(found, versioning=self.versioning))
        return Applied(at.index)


class TagBucket(msgspec.Struct, frozen=True, array_like=True, tag="tagb"):
    """Put these tags, sorted by key, in the place of those a bucket has. Refused: NO_SUCH_BUCKET."""

    bucket: BucketId
    tags: tuple[tuple[str, str], ...]

    def fault(self) -> str:
        return faults.number(self.bucket) or faults.tags(self.tags, limits.bucket_tags_max)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = bucket_by_id(tx, self.bucket)
        if found is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        return _change(tx, at, found, configuration=msgspec.structs.replace(found.configuration, tags=self.tags))


class ChangeBucketTags(msgspec.Struct, frozen=True, array_like=True, tag="change-bucket-tags"):
    """Add, overwrite or remove some tags of a bucket, and keep the others. Refused: NO_SUCH_BUCKET, TOO_MANY."""

    bucket: BucketId
    added: tuple[tuple[str, str], ...] = ()
    removed: tuple[str, ...] = ()  # keys

    def fault(self) -> str:
        if len(self.removed) > limits.bucket_tags_max:
            return f"{len(self.removed)} tag keys"
        return faults.number(self.bucket) or faults.tags(self.added, limits.bucket_tags_max)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = bucket_by_id(tx, self.bucket)
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        tags = {key: value for key, value in (*bucket.configuration.tags, *self.added) if key not in self.removed}
        if len(tags) > limits.bucket_tags_max:
            return Rejected(Reason.TOO_MANY, f"{len(tags)} tags")
        return TagBucket(self.bucket, tuple(sorted(tags.items()))).apply(tx, at)


class SetCors(msgspec.Struct, frozen=True, array_like=True, tag="cors"):
    """Put these rules in the place of those a bucket has; none: it has none any more. Refused: NO_SUCH_BUCKET."""

    bucket: BucketId
    rules: tuple[CorsRule, ...]

    def fault(self) -> str:
        if len(self.rules) > limits.cors_rules_max:
            return faults.number(self.bucket) or f"{len(self.rules)} rules"
        return faults.number(self.bucket) or next(
            (fault for rule in self.rules if (fault := faults.number(rule.max_age_seconds or 0))), ""
        )

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if not has_bucket(tx, self.bucket):
            return Rejected(Reason.NO_SUCH_BUCKET, str(self.bucket))
        if self.rules:
            put_cors(tx, self.bucket, self.rules)
        else:
            drop_cors(tx, self.bucket)
        return Applied(at.index)


class PutDocument(msgspec.Struct, frozen=True, array_like=True, tag="doc"):
    """Put a document of one kind in the place of that which a bucket has. Refused: NO_SUCH_BUCKET, TOO_MANY.

    Proposed by `documents.Document`, which gives the bytes a type.
    """

    bucket: BucketId
    kind: str  # of a kind with several documents: kind/name
    data: bytes  # empty: the bucket has none any more
    is_heeded: bool = False  # each request has to know whether there is one, so the row of the bucket says it

    def fault(self) -> str:
        if not 1 <= len(self.kind.encode()) <= limits.document_kind_chars_max:
            return f"a kind of {len(self.kind)} characters"
        is_short = len(self.data) <= limits.document_bytes_max
        return faults.number(self.bucket) or ("" if is_short else f"a document of {len(self.data)} bytes")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if not has_bucket(tx, self.bucket):
            return Rejected(Reason.NO_SUCH_BUCKET)
        key, (kind, mark, _) = keys.document(self.bucket, self.kind), self.kind.partition("/")
        if not self.data:
            tx.delete(key)
        elif mark and tx.get(key) is None and _documents_count(tx, self.bucket, kind) >= _documents_max(tx, kind):
            return Rejected(Reason.TOO_MANY, f"{_documents_max(tx, kind)} documents of the kind {kind}")
        else:
            tx.put(key, encode(DocumentRow(FORMAT, self.data)))
        if self.is_heeded:
            _note_kind(tx, self.bucket, kind, has_some=bool(self.data or _documents_count(tx, self.bucket, kind)))
        return Applied(at.index)


def _documents_max(tx: Transaction, kind: str) -> int:
    """Of a kind whose documents have names. Older software has one limit for all kinds."""
    if members.lowest_level(tx) < members.MORE_DOCUMENTS:
        return limits.named_documents_max
    if kind == "metrics":
        return limits.metrics_configurations_max
    return limits.passive_documents_max if kind in ("analytics", "tiering") else limits.named_documents_max


def _documents_count(tx: Transaction, bucket: BucketId, kind: str) -> int:
    """Of a kind whose documents have names."""
    return sum(1 for _ in tx.scan(*keys.stretch(keys.document(bucket, f"{kind}/"))))


def _note_kind(tx: Transaction, bucket: BucketId, kind: str, *, has_some: bool) -> None:
    """Have the row of a bucket say whether it has documents of a kind."""
    found = bucket_by_id(tx, bucket)
    assert found is not None, f"bucket {bucket} is there"
    if has_some != (kind in found.heeded):
        others = [each for each in found.heeded if each != kind]
        put_bucket(tx, msgspec.structs.replace(found, heeded=tuple(sorted([*others, kind] if has_some else others))))


class GrantBucket(msgspec.Struct, frozen=True, array_like=True, tag="aclb"):
    """Put these grants in the place of those of a bucket. Refused: NO_SUCH_BUCKET, PUBLIC_ACCESS_BLOCKED."""

    bucket: BucketId
    grants: Grants | None  # None: full control to the owner, and nothing else

    def fault(self) -> str:
        return faults.number(self.bucket) or faults.grants(self.grants)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = bucket_by_id(tx, self.bucket)
        if found is not None and self.grants is not None and is_blocked(tx, found, self.grants):
            return Rejected(Reason.PUBLIC_ACCESS_BLOCKED)
        return _change(tx, at, found, grants=self.grants)


class SetOwnership(msgspec.Struct, frozen=True, array_like=True, tag="owns"):
    """Say who owns what others put into a bucket. Refused: NO_SUCH_BUCKET."""

    bucket: BucketId
    ownership: Ownership

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        return _change(tx, at, bucket_by_id(tx, self.bucket), ownership=self.ownership)


class BlockPublicAccess(msgspec.Struct, frozen=True, array_like=True, tag="pab"):
    """Say what may not be public in a bucket. Refused: NO_SUCH_BUCKET."""

    bucket: BucketId
    block: PublicAccessBlock | None  # None: nothing is blocked

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        return _change(tx, at, bucket_by_id(tx, self.bucket), public_access=self.block)


def _change(tx: Transaction, at: Moment, before: Bucket | None, **fields: object) -> Outcome:
    """Give a bucket other values in some fields."""
    if before is None:
        return Rejected(Reason.NO_SUCH_BUCKET)
    put_bucket(tx, msgspec.structs.replace(before, **fields))
    return Applied(at.index)


def list_of_new(tx: Transaction, bucket_id: BucketId, wanted: Acl | None) -> Acl | Rejected | None:
    """What a new version keeps of the list that its request wanted."""
    bucket = None if wanted is None else bucket_by_id(tx, bucket_id)
    if wanted is None or bucket is None:
        return wanted
    if bucket.ownership is Ownership.BUCKET_OWNER_ENFORCED and members.lowest_level(tx) >= members.CHECKED_LISTS:
        return None  # it belongs to the owner of the bucket, also if lists count again one day
    return Rejected(Reason.PUBLIC_ACCESS_BLOCKED) if is_blocked(tx, bucket, wanted.grants) else wanted


def is_blocked(tx: Transaction, bucket: Bucket, grants: Grants) -> bool:
    """Older software does not ask this, and all members have to decide alike."""
    return bucket.blocks(grants) and members.lowest_level(tx) >= members.CHECKED_LISTS


def check_buckets(reader: Reader) -> Iterator[str]:
    """A bucket's two rows name each other."""
    names = 0
    for bucket in buckets(reader, "", limits.buckets_max * 10):
        names += 1
        if bucket_name(reader, bucket.id) != bucket.name:
            yield f"bucket {bucket.name}: its id {bucket.id} does not lead back to it"
        elif versioning(reader, bucket.id) is not bucket.versioning:
            yield f"bucket {bucket.name}: its two rows disagree about versioning"
    ids = sum(1 for _ in reader.scan(*keys.stretch(keys.BUCKET_NAMES)))
    if ids != names:
        yield f"{names} buckets have names and {ids} have ids"
    for key, _ in reader.scan(*keys.stretch(keys.CORS)):
        bucket_id = BucketId(keys.body_id(key))
        if not has_bucket(reader, bucket_id):
            yield f"rules for other origins: there is no bucket {bucket_id}"
        elif not cors(reader, bucket_id):
            yield f"bucket {bucket_id}: a row for other origins without a rule"
    for key, row in reader.scan(*keys.stretch(keys.DOCUMENTS)):
        if not has_bucket(reader, BucketId(keys.body_id(key))) or not _document(row).data:
            yield f"document {key[9:].decode()}: its bucket {keys.body_id(key)} is gone, or it is empty"


def check_owners(reader: Reader) -> Iterator[str]:
    """What a user has as buckets are those that name it as owner, and the other way round."""
    for key, row in reader.scan(*keys.stretch(keys.USER_BUCKETS)):
        users.decode_thing(row)
        user_id, name = users.owned(key)
        bucket = find(reader, BucketName(name))
        if bucket is None or bucket.owner != user_id or users.user(reader, user_id) is None:
            yield f"user {user_id}: has the bucket {name}, which is not its own"
    for _, row in reader.scan(*keys.stretch(keys.BUCKETS)):
        found = decode_bucket(row)
        is_users = users.user(reader, found.owner) is not None
        if is_users and reader.get(keys.user_bucket(found.owner, found.name)) is None:
            yield f"bucket {found.name}: its owner {found.owner} does not know it"
