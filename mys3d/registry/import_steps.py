"""The command by which an import writes buckets, their settings and users.        Floor: registry (pure).

Law: a step takes effect only if its item is still as the import read it, and its mark changes in the same entry. So a
concurrent change by a client is never overwritten, and no crash separates an access key from its restrictions.
Source: docs/decisions/0080.
"""

from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.access import Rights, User
from mys3d.model.names import AccessKey, BucketName, Instant
from mys3d.registry import buckets, counters, faults, keyring, passwords, rights, users
from mys3d.registry.buckets import BlockPublicAccess, CreateBucket, PutDocument, SetCors, SetVersioning, TagBucket
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.import_marks import BUCKET, GROUP, KEY, POLICY, USER, Item, Mark, hashed
from mys3d.registry.leading_slashes import SetLeadingSlash
from mys3d.registry.locks import LockBucket
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.quotas import LimitBucket
from mys3d.registry.rights import PutPolicy, SetRights
from mys3d.registry.transaction import Reader, Transaction
from mys3d.registry.users import ChangeKey, CreateKey, CreateUser, DeleteKey, DeleteUser

ItemChange = (
    CreateBucket
    | SetVersioning
    | LockBucket
    | SetLeadingSlash
    | PutDocument
    | SetCors
    | TagBucket
    | LimitBucket
    | BlockPublicAccess
    | PutPolicy
    | SetRights
    | CreateUser
    | DeleteUser
    | CreateKey
    | ChangeKey
    | DeleteKey
)
_CHANGED: Final = "it was changed at the same time: try again"


class ImportStep(msgspec.Struct, frozen=True, array_like=True):
    """The changes of one item. Without any, only its mark is brought up to date."""

    item: Item
    expected: bytes  # its fingerprint before
    changes: tuple[ItemChange, ...] = ()  # the revision of a `SetRights` is ignored: `expected` takes its place
    is_shared: bool = False  # as in `Mark`
    created_at: Instant = Instant(0)  # of a new bucket; 0: now

    def fault(self) -> str:
        if len(self.changes) > limits.import_step_changes_max:
            return f"{len(self.changes)} changes"
        fault = faults.number(self.item.bucket) or faults.number(self.created_at)
        fault = fault or faults.names(self.item.kind, self.item.name or "-")
        return fault or next(filter(None, (change.fault() for change in self.changes)), "")


class ApplyImportSteps(msgspec.Struct, frozen=True, array_like=True, tag="import-steps"):
    """Apply all steps or none. Refused: RIGHTS_CHANGED (an item is not as expected), and as their changes are."""

    source: str  # as in `Mark`; empty: marks stay as they are
    steps: tuple[ImportStep, ...]

    def fault(self) -> str:
        if len(self.steps) > limits.import_steps_max or len(self.source) > limits.import_source_chars_max:
            return f"{len(self.steps)} steps from a source of {len(self.source)} characters"
        return next(filter(None, (step.fault() for step in self.steps)), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        for step in self.steps:
            if fingerprint_of(tx, step.item) != step.expected:
                return Rejected(Reason.RIGHTS_CHANGED, _CHANGED)
            for change in step.changes:
                outcome = _apply(tx, at, change, step.created_at)
                if isinstance(outcome, Rejected):
                    return outcome
            if self.source and (fingerprint := fingerprint_of(tx, step.item)):
                tx.put(step.item.row, encode(Mark(FORMAT, self.source, fingerprint, step.is_shared)))
            elif self.source:
                tx.delete(step.item.row)
        return Applied(at.index)


def _apply(tx: Transaction, at: Moment, change: ItemChange, created_at: Instant) -> Outcome:
    if isinstance(change, SetRights):
        before = rights.rights(tx, change.holder)
        change = replace(change, revision=0 if before is None else before.revision)
    elif isinstance(change, CreateBucket) and created_at:
        at = replace(at, now=min(at.now, created_at))
    elif isinstance(change, DeleteUser) and (users.access_keys(tx, change.id) or passwords.password(tx, change.id)):
        return Rejected(Reason.STILL_NEEDED, "it has access keys or a password that were set here")
    return change.apply(tx, at)


def user_named_exactly(reader: Reader, name: str) -> User | None:
    user_id = users.user_named(reader, name)
    user = None if user_id is None else users.user(reader, user_id)
    return user if user is not None and user.name == name else None


def fingerprint_of(reader: Reader, item: Item) -> bytes:
    """A hash of everything that clients can change of an item. Empty: it does not exist."""
    if item.kind == KEY and not item.bucket:
        key = keyring.credential(reader, AccessKey(item.name))
        if key is None:
            return b""
        fields = key.user, key.created_at, key.expires_at, key.policy, key.is_disabled, key.title, key.description
        return hashed(msgspec.msgpack.encode(fields)) + hashed(key.sealed_secret)
    state = _setting(reader, item) if item.bucket else _named(reader, item)
    return hashed(msgspec.msgpack.encode(state)) if state else b""


def _named(reader: Reader, item: Item) -> object:
    if item.kind == BUCKET:
        bucket = buckets.find(reader, BucketName(item.name))
        return bucket and bucket.id
    if item.kind == POLICY:
        policy = rights.policy(reader, item.name)
        return policy and (policy.text, policy.created_at)
    if item.kind == GROUP:
        group = rights.rights(reader, rights.of_group(item.name))
        return group and _fields(group)
    user = user_named_exactly(reader, item.name) if item.kind == USER else None
    return user and (user.id, _fields(rights.rights(reader, rights.of_user(user.id)) or Rights(FORMAT, 0)))


def _fields(held: Rights) -> object:
    return held.name, held.created_at, held.policies, held.inline, held.boundary, held.groups, held.path, held.tags


def _setting(reader: Reader, item: Item) -> object:
    bucket = buckets.bucket_by_id(reader, item.bucket)
    if bucket is None:
        return None
    if item.kind == "cors":
        return buckets.cors(reader, bucket.id)
    if item.kind == "quota":
        counted = counters.counters(reader, bucket.id)
        return counted and counted.quota
    in_row = {
        "versioning": bucket.versioning,
        "object-lock": bucket.lock,
        "tagging": bucket.configuration.tags,
        "publicAccessBlock": bucket.public_access,
        "trash": bucket.trash_days,
        "compression": bucket.compresses,
    }
    return in_row[item.kind] if item.kind in in_row else buckets.document(reader, bucket.id, item.kind)
