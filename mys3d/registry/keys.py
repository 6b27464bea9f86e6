"""Where each row lies: the bytes of every key.        Floor: registry (pure). Called by: tables, listing, invariants.

Law: keys of one table sort as their fields do; an object key sorts by its UTF-8 bytes, as S3 sorts. The first byte is
the table. Tables are bytes on disk: never rename or reuse one. docs/formats/registry.md lists them all, with those
laid out for operations that come later.
"""

from collections.abc import Iterable
from functools import lru_cache
from typing import Final, cast

from mys3d.model.digest import Digest
from mys3d.model.names import (
    AccessKey,
    BodyId,
    BucketId,
    BucketName,
    LogIndex,
    NodeId,
    ObjectKey,
    OperationId,
    Partition,
    UploadId,
    UserId,
    VersionId,
)

APPLIED: Final = b"a"
BUCKETS: Final = b"b"
CLUSTER: Final = b"c"
BODIES: Final = b"d"
EXTENTS: Final = b"e"
DEAD_BODIES: Final = b"f"
GC_EPOCH: Final = b"g"
GC_HOLD: Final = b"G"
KEYRING: Final = b"R"
HOMES: Final = b"h"
BUCKET_NAMES: Final = b"i"
CREDENTIALS: Final = b"k"
LAYOUT: Final = b"l"
MEMBERS: Final = b"m"
NOW: Final = b"n"
LIVE: Final = b"o"
REFERENCES: Final = b"r"
SETTINGS: Final = b"s"
TOKENS: Final = b"t"
NULLS: Final = b"u"
VOTERS: Final = b"v"
VERSIONS: Final = b"w"
OUTCOMES: Final = b"x"
OUTCOMES_AT: Final = b"y"
OPEN_LIST: Final = b"H"
UNFINISHED: Final = b"U"
USERS: Final = b"P"
USER_NAMES: Final = b"N"
USER_KEYS: Final = b"K"
USER_BUCKETS: Final = b"O"
UPLOADS: Final = b"p"
PARTS: Final = b"q"
PART_TABLES: Final = b"T"
APPENDS: Final = b">"
LEFTOVERS: Final = b"L"
COMPLETED: Final = b"z"
COMPLETED_AT: Final = b"Z"
ORPHANS: Final = b"B"
CORS: Final = b"C"
DOCUMENTS: Final = b"D"
RIGHTS: Final = b"A"
POLICIES: Final = b"I"
POLICY_USES: Final = b"J"
ACCOUNT_DOCUMENTS: Final = b"Q"
PASSWORDS: Final = b"W"
SIGN_OUTS: Final = b"6"
REPLICATION_PLANS: Final = b"4"
REPLICATION_LINKS: Final = b"5"
COUNTERS: Final = b"E"
USER_COUNTERS: Final = b"S"
TRASH: Final = b"M"
TRASH_QUEUE: Final = b"V"
DELETED_BUCKETS: Final = b"1"
SET_ASIDE: Final = b"2"
OUTBOX: Final = b"X"
BACKLOGS: Final = b"3"
DROPPED_EVENTS: Final = b"!"
TARGETS: Final = b"Y"
HISTORY: Final = b"~"
SCHEDULES: Final = b"@"
BACKUP_RUNS: Final = b"="
TIMELINE: Final = b"|"
CARRIED: Final = b"8"
CARRIED_QUEUE: Final = b"7"
ENCRYPTION_KEYS: Final = b"F"
SINGLE_MACHINE: Final = b"9"
SINGLE_COPIES: Final = b"0"
SNAPSHOTS: Final = b"#"
SAVED: Final = b"$"
SWEEPS: Final = b"%"
PROTECTION: Final = b"^"
LINKS: Final = b"."
RESTORES: Final = b"&"
IMPORTS: Final = b"("
IMPORTED: Final = b")"  # right after IMPORTS: findings and the ledger are deleted as one range
IMPORT_MARKS: Final = b"*"
CODING_TABLES: Final = b"+"
CODING_STATE: Final = b"-"
CODED_TOTALS: Final = b"/"
MANAGED: Final = b"?"
DECLARED: Final = b";"

# Laid out in docs/formats/registry.md for operations that come later; no row of them exists yet.
STAGED: Final = b"j"

_END: Final = b"\x00\x01"  # ends an object key; below every continuation of it
_NUL: Final = b"\x00\xff"  # a NUL inside an object key


_kept: Final = lru_cache(maxsize=1024)  # for keys that each request needs several times


def number(value: int) -> bytes:
    """Eight bytes that sort as the number does."""
    return value.to_bytes(8, "big")


def newest_first(index: int) -> bytes:
    """Eight bytes that sort the other way round."""
    return number(2**64 - 1 - index)


def escape(text: str) -> bytes:
    """The bytes of an object key (or of the beginning of one) in a row key, without its end."""
    data = text.encode()
    return data.replace(b"\x00", _NUL) if b"\x00" in data else data


def carried(sequence: int) -> bytes:
    return CARRIED + sequence.to_bytes(8, "big")


def live(bucket: BucketId, key: str) -> bytes:
    return LIVE + bucket.to_bytes(8, "big") + escape(key) + _END


def name(bucket: BucketId, key: str) -> bytes:
    """What follows the letter in all rows of one key."""
    return bucket.to_bytes(8, "big") + escape(key) + _END


def names(bucket: BucketId, prefix: str) -> tuple[bytes, bytes]:
    """The stretch of the names of all keys that start with `prefix`."""
    return stretch(number(bucket) + escape(prefix))


def key_of(name: bytes) -> str:
    """The object key in a name."""
    data = name[8:-2]
    return (data.replace(_NUL, b"\x00") if b"\x00" in data else data).decode()


def keys_of(rows: Iterable[bytes]) -> list[ObjectKey]:
    """The object keys in the keys of live rows."""
    return cast(list[ObjectKey], [row[9:-2].replace(_NUL, b"\x00").decode() for row in rows])


def lives(bucket: BucketId, prefix: str = "") -> tuple[bytes, bytes]:
    """The stretch of live rows whose object keys start with `prefix`."""
    return stretch(LIVE + number(bucket) + escape(prefix))


def version(bucket: BucketId, key: str, index: VersionId) -> bytes:
    """Versions and markers of a key, newest first."""
    return VERSIONS + name(bucket, key) + newest_first(index)


def versions(bucket: BucketId) -> tuple[bytes, bytes]:
    return stretch(VERSIONS + number(bucket))


def versions_of(bucket: BucketId, key: str) -> tuple[bytes, bytes]:
    return stretch(VERSIONS + name(bucket, key))


def null_pointer(bucket: BucketId, key: str) -> bytes:
    return NULLS + name(bucket, key)


@_kept
def bucket(name: BucketName) -> bytes:
    return BUCKETS + name.encode()


@_kept
def bucket_name(bucket_id: BucketId) -> bytes:
    return BUCKET_NAMES + number(bucket_id)


def member(node: NodeId) -> bytes:
    return MEMBERS + node.encode()


def token(secret_digest: bytes) -> bytes:
    return TOKENS + secret_digest


@_kept
def credential(access_key: AccessKey) -> bytes:
    return CREDENTIALS + access_key.encode()


def user(user_id: UserId) -> bytes:
    return USERS + user_id.encode()


def user_name(name: str) -> bytes:
    return USER_NAMES + b"n" + name.encode()


def exact_user_name(name: str) -> bytes:
    return USER_NAMES + b"x" + name.encode()


def user_email(email: str) -> bytes:
    return USER_NAMES + b"e" + email.lower().encode()


def user_key(user_id: UserId, access_key: str) -> bytes:
    return USER_KEYS + user_id.encode() + b"\x00" + access_key.encode()


def user_bucket(user_id: UserId, name: str) -> bytes:
    return USER_BUCKETS + user_id.encode() + b"\x00" + name.encode()


def sign_outs(person: bytes) -> bytes:
    return SIGN_OUTS + person


def password(user_id: UserId) -> bytes:
    return PASSWORDS + user_id.encode()


def encryption_key(name: str, number_of_key: int) -> bytes:
    """One version of a key in the ring: they lie behind one another, the newest first."""
    return ENCRYPTION_KEYS + escape(name) + _END + newest_first(number_of_key)


def encryption_keys_of(name: str) -> tuple[bytes, bytes]:
    """All versions of a key in the ring."""
    return stretch(ENCRYPTION_KEYS + escape(name) + _END)


def rights(holder: str) -> bytes:
    return RIGHTS + holder.encode()


def policy(name: str) -> bytes:
    return POLICIES + name.encode()


def use(thing: str, holder: str) -> bytes:
    """That a user or group has a policy, or a user is in a group."""
    return POLICY_USES + thing.encode() + b"\x00" + holder.encode()


def account_documents(account: str) -> bytes:
    """What the keys of all documents of an account begin with."""
    return ACCOUNT_DOCUMENTS + account.encode() + b"\x00"


def account_document(account: str, kind: str, name: str) -> bytes:
    return account_documents(account) + kind.encode() + b"\x00" + name.encode()


def import_mark(bucket: BucketId, kind: str, name: str) -> bytes:
    return IMPORT_MARKS + number(bucket) + kind.encode() + b"\x00" + name.encode()


def reference(digest: Digest) -> bytes:
    """A partition is the first ten bits of a digest, so its references are one stretch."""
    return REFERENCES + digest


def single_copy(holder: NodeId, digest: bytes) -> bytes:
    return SINGLE_COPIES + holder.encode() + b"\x00" + digest


def references(partition: Partition) -> tuple[bytes, bytes]:
    stop = (partition + 1) << 6
    return (
        REFERENCES + (partition << 6).to_bytes(2, "big"),
        REFERENCES + stop.to_bytes(2, "big") if stop < 2**16 else after(REFERENCES),
    )


def body(body_id: BodyId) -> bytes:
    return BODIES + number(body_id)


def extent(body_id: BodyId, part: int, sequence: int) -> bytes:
    return EXTENTS + number(body_id) + part.to_bytes(4, "big") + sequence.to_bytes(4, "big")


def extents(body_id: BodyId) -> tuple[bytes, bytes]:
    """All extents of a body."""
    return stretch(EXTENTS + number(body_id))


def body_id(row: bytes) -> BodyId:
    """The body in the key of any row of bodies."""
    return BodyId(int.from_bytes(row[1:9], "big"))


def unfinished(body_id: BodyId) -> bytes:
    return UNFINISHED + number(body_id)


def dead_body(body_id: BodyId) -> bytes:
    return DEAD_BODIES + number(body_id)


def upload(bucket: BucketId, key: str, upload_id: UploadId) -> bytes:
    """Uploads of a key, oldest first."""
    return UPLOADS + name(bucket, key) + number(upload_id)


def upload_place(row: bytes) -> tuple[BucketId, str, UploadId]:
    """The bucket, object key and upload in the key of an upload row."""
    key = key_of(row[1:-8])
    return BucketId(int.from_bytes(row[1:9], "big")), key, UploadId(int.from_bytes(row[-8:], "big"))


def uploads(bucket: BucketId, prefix: str = "") -> tuple[bytes, bytes]:
    """The stretch of uploads to object keys that start with `prefix`."""
    return stretch(UPLOADS + number(bucket) + escape(prefix))


def part(upload_id: int, part_number: int) -> bytes:
    """A part, by the number of its upload, which is that of the body it belongs to later."""
    return PARTS + number(upload_id) + part_number.to_bytes(4, "big")


def part_number(row: bytes) -> int:
    return int.from_bytes(row[9:13], "big")


def parts_from(upload_id: int, part_number: int) -> tuple[bytes, bytes]:
    """The parts of an upload from a number on."""
    return part(upload_id, part_number), after(PARTS + number(upload_id))


def part_table(body_id: BodyId) -> bytes:
    return PART_TABLES + number(body_id)


def append(body_id: BodyId) -> bytes:
    return APPENDS + number(body_id)


def leftovers(body_id: BodyId) -> bytes:
    return LEFTOVERS + number(body_id)


def completed(upload_id: UploadId) -> bytes:
    return COMPLETED + number(upload_id)


def completed_at(index: LogIndex) -> bytes:
    return COMPLETED_AT + number(index)


def orphans(bucket: BucketId) -> bytes:
    return ORPHANS + number(bucket)


@_kept
def document(bucket: BucketId, kind: str) -> bytes:
    return DOCUMENTS + number(bucket) + kind.encode()


def trashed(bucket: BucketId, key: str, index: VersionId) -> bytes:
    """Versions of a key in the trash, newest first."""
    return TRASH + name(bucket, key) + newest_first(index)


def trash_queue(expires_at: int, trashed_key: bytes) -> bytes:
    return TRASH_QUEUE + number(expires_at) + trashed_key


def snapshot(bucket: BucketId, name: str) -> bytes:
    return SNAPSHOTS + number(bucket) + name.encode()


def baselines(bucket: BucketId) -> bytes:
    return PROTECTION + b"b" + number(bucket)


def alarm(bucket: BucketId | None = None) -> bytes:
    """None: the prefix of all."""
    return PROTECTION + b"a" + (b"" if bucket is None else number(bucket))


def pending_schedule(bucket: BucketId | None = None) -> bytes:
    """None: the prefix of all."""
    return PROTECTION + b"p" + (b"" if bucket is None else number(bucket))


def saved(name_of_key: bytes, snapshot_id: int) -> bytes:
    """What a key held when snapshots were taken, oldest first."""
    return SAVED + name_of_key + number(snapshot_id)


def sweep(bucket: BucketId) -> bytes:
    return SWEEPS + number(bucket)


def links(bucket: BucketId) -> bytes:
    """What the keys of a bucket's `link` rows begin with."""
    return LINKS + number(bucket) + b"v"


def link(bucket: BucketId, version: VersionId) -> bytes:
    """Without the key of the object: a log entry makes at most one version with a body."""
    return links(bucket) + number(version)


def link_groups(bucket: BucketId) -> bytes:
    """What the keys of a bucket's `link_group` rows begin with."""
    return LINKS + number(bucket) + b"g"


def link_group(bucket: BucketId, group: VersionId) -> bytes:
    return link_groups(bucket) + number(group)


def link_progress(bucket: BucketId) -> bytes:
    return LINKS + number(bucket) + b"p"


def unfinished_restores() -> bytes:
    """What the keys of all `restore` rows begin with."""
    return RESTORES + b"u"


def import_job() -> bytes:
    return IMPORTS + b"a"


def import_finished() -> bytes:
    return IMPORTS + b"b"


def import_finding(position: int) -> bytes:
    return IMPORTS + b"f" + number(position)


def imported(bucket: BucketId, key: str, index: VersionId | None) -> bytes:
    """The ledger's entries for a key, newest first. None: what they all begin with."""
    return IMPORTED + name(bucket, key) + (b"" if index is None else newest_first(index))


def restore(bucket: BucketId) -> bytes:
    return unfinished_restores() + number(bucket)


def ended_restore(bucket: BucketId) -> bytes:
    return RESTORES + b"e" + number(bucket)


def restore_receipt(bucket: BucketId, key: str) -> bytes:
    return restore_receipts(bucket) + escape(key) + _END


def restore_receipts(bucket: BucketId) -> bytes:
    """What the keys of a bucket's receipts begin with: two letters, and then comes a `name`."""
    return RESTORES + b"k" + number(bucket)


def deleted_bucket(bucket: BucketId) -> bytes:
    return DELETED_BUCKETS + number(bucket)


def set_aside(bucket: BucketId, former_key: bytes) -> bytes:
    """A row of a deleted bucket."""
    return SET_ASIDE + number(bucket) + former_key


def user_counters(user_id: UserId) -> bytes:
    return USER_COUNTERS + user_id.encode()


@_kept
def counters(bucket: BucketId) -> bytes:
    return COUNTERS + number(bucket)


def noted(stream: str, bucket: BucketId, sequence: int) -> bytes:
    """A change in the queue of a bucket, oldest first."""
    return OUTBOX + stream.encode() + number(bucket) + number(sequence)


def backlog(stream: str, bucket: BucketId) -> bytes:
    return BACKLOGS + stream.encode() + number(bucket)


def dropped_events(queue: int) -> bytes:
    return DROPPED_EVENTS + number(queue)


def target(name: str) -> bytes:
    return TARGETS + name.encode()


def schedule(name: str) -> bytes:
    return SCHEDULES + name.encode()


def backup_runs(name: str) -> bytes:
    return BACKUP_RUNS + name.encode()


def cors(bucket: BucketId) -> bytes:
    return CORS + number(bucket)


def outcome(operation: OperationId) -> bytes:
    return OUTCOMES + operation


def outcomes_at(index: LogIndex) -> bytes:
    return OUTCOMES_AT + index.to_bytes(8, "big")


def stretch(start: bytes) -> tuple[bytes, bytes]:
    """All keys that begin with `start`."""
    return start, after(start)


def after(start: bytes) -> bytes:
    """The first key after all those that begin with `start` (which is never all 0xFF: a table is a letter)."""
    head = start.rstrip(b"\xff")
    return head[:-1] + bytes([head[-1] + 1])
