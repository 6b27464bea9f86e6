"""Makes one bucket match that of a source.

Invariant: before objects arrive, the bucket is at most as open as at the source; what opens it, limits it or deletes
from it follows after them. A setting that someone made or changed here stays. Objects that were here before the import
do not come under the source's policy, rules or retention.
"""

import enum
from contextlib import suppress
from typing import Any, Final

from msgspec.structs import replace

from mys3d.auth import data_keys
from mys3d.auth.vault import Vault
from mys3d.errors import Rejected, message_of
from mys3d.messages import Message
from mys3d.minio.migration import policies, rules
from mys3d.minio.migration.draft import Draft, Origin, Status, conflict_text, left_out, pending_text
from mys3d.minio.migration.settings import SETTINGS, Wanted
from mys3d.model.access import is_minio_policy
from mys3d.model.buckets import Bucket, BucketConfiguration, Versioning
from mys3d.model.encryption import OWN_KEY, DefaultEncryption
from mys3d.model.names import AccessKey, BucketName, Instant, UserId, parse_bucket_name
from mys3d.operations import granting
from mys3d.policy.minio import is_same_text
from mys3d.ports import ObjectPorts
from mys3d.registry import buckets, members, queries
from mys3d.registry.commands import CreateBucket, SetLeadingSlash
from mys3d.registry.documents import BucketPolicy
from mys3d.registry.encryption import default_of
from mys3d.registry.import_marks import BUCKET, Item, mark_of
from mys3d.registry.transaction import Reader

_BEFORE_OBJECTS: Final = ("versioning", "object-lock", "encryption", "publicAccessBlock")
_PERMANENT: Final = ("versioning", "object-lock")  # a bucket never loses them
_WITHDRAWN: Final = ("policy", "website", "quota", "lifecycle")  # before the objects, if the source has changed them
_NOT_FOR_SHARED: Final = ("object-lock", "policy", "quota", "lifecycle", "cors", "notification", "website")


class Stage(enum.Enum):
    BEFORE_OBJECTS = enum.auto()
    COMPLETE = enum.auto()
    WITHOUT_OBJECTS = enum.auto()  # an archive of settings, which its sender means for the bucket as it is


def reconcile(draft: Draft, wanted: Wanted, stage: Stage, *, has_key_server: bool = False) -> bool:
    """False when the objects of this bucket must not be imported."""
    run = _Run(draft, wanted, stage)
    if blocker := run.claim():
        run.say(Status.LEFT_OUT, BUCKET, blocker)
        return False
    for name in _BEFORE_OBJECTS if stage is Stage.BEFORE_OBJECTS else SETTINGS:
        run.settle(name)
    if wanted.values.get("encryption") is not None:
        run.explain_key(has_key_server=has_key_server)
    for name, text in wanted.omitted:
        run.say(Status.LEFT_OUT, name, text)
    return True


def named_key(rule: DefaultEncryption | None) -> str:
    """The key that a rule needs. Empty: none, or the one that is created when it is first used."""
    sealing = None if rule is None else rule.wanted()
    return "" if sealing is None or data_keys.name_of(sealing) == OWN_KEY else data_keys.name_of(sealing)


async def create_default_key(ports: ObjectPorts, vault: Vault, name: str) -> None:
    """Create the key that the default encryption of a bucket names. Raises Unavailable, OutcomeUnknown."""
    view = ports.registry.view()
    bucket = queries.bucket(view, BucketName(name))
    if bucket is not None and (key := named_key(default_of(view, bucket))):
        with suppress(Rejected):  # the ring is full: `explain_key` reports the key as missing
            await create_key(ports, vault, key)


async def create_key(ports: ObjectPorts, vault: Vault, name: str) -> None:
    """Add a key to the ring unless it is there. Raises Rejected, Unavailable, OutcomeUnknown."""
    if ports.key_server is None and queries.newest_key(ports.registry.view(), name) is None:
        await data_keys.add_key(ports, vault, name, 1)


def root_of(reader: Reader) -> UserId:
    root = queries.root_credential(reader)
    assert root is not None, "every cluster has a root key"
    return UserId(root.access_key)


def is_root(reader: Reader, user: str) -> bool:
    key = queries.credential(reader, AccessKey(user))
    return key is not None and key.is_root


class _Run:
    def __init__(self, draft: Draft, wanted: Wanted, stage: Stage) -> None:
        self._draft, self._wanted, self._stage = draft, wanted, stage
        self._name: Final = BucketName(wanted.setup.name)
        self._values: Final = dict(wanted.values)
        self._is_shared = False

    def say(self, status: Status, kind: str, text: Message) -> None:
        self._draft.say(status, kind, "", text, self._name)

    @property
    def _bucket(self) -> Bucket:
        bucket = queries.bucket(self._draft.rows, self._name)
        assert bucket is not None, "the bucket was claimed"
        return bucket

    def _item(self, name: str) -> Item:
        return Item(name, bucket=self._bucket.id)

    def _current(self, name: str) -> Any:
        return SETTINGS[name].current(self._draft.rows, self._bucket)

    def claim(self) -> Message | None:
        """Create the bucket, or accept the one that exists. Returns why neither is possible."""
        draft, item = self._draft, Item(BUCKET, self._name)
        try:
            parse_bucket_name(self._name)
        except ValueError as error:
            return Message("migration.invalid-bucket-name", why=message_of(error))
        origin = draft.origin(item)
        if origin is Origin.DELETED:
            return Message("migration.bucket-deleted")
        if origin is Origin.ABSENT:
            return self._create(item)
        if not is_root(draft.rows, self._bucket.owner):
            owner = queries.called(draft.rows, self._bucket.owner)
            return Message("migration.bucket-of-other", owner=owner)
        if self._stage is Stage.WITHOUT_OBJECTS:
            return None
        mark = mark_of(draft.rows, item) if origin is Origin.IMPORTED else None
        self._is_shared = not buckets.is_empty(draft.rows, self._bucket.id) if mark is None else mark.is_shared
        if mark is not None:
            self._restrict()
        if blocker := self._more_open() or self._misfit():
            return Message("migration.bucket-unfit", why=blocker)
        if mark is None:
            draft.write(replace(draft.step(item), is_shared=self._is_shared))
            self._drop_leading_slash(item)
            self._restrict()
        self.say(Status.SAME, BUCKET, Message("migration.bucket-exists"))
        return None

    def _create(self, item: Item) -> Message | None:
        draft = self._draft
        drops = self._wanted.setup.drops_leading_slash and members.lowest_level(draft.rows) >= members.LEADING_SLASHES
        step = draft.step(
            item, CreateBucket(self._name, root_of(draft.rows), BucketConfiguration(), drops_leading_slash=drops)
        )
        if why := draft.write(replace(step, created_at=Instant(max(0, self._wanted.setup.created_at or 0)))):
            return left_out(Message("migration.the-bucket"), why)
        self.say(Status.PENDING, BUCKET, pending_text(Message("migration.the-bucket"), exists=False, is_wanted=True))
        return None

    def _drop_leading_slash(self, item: Item) -> None:
        """Make an empty bucket that existed before the import read keys as its source does. Another one gets a note."""
        draft, bucket = self._draft, self._bucket
        if not self._wanted.setup.drops_leading_slash or bucket.drops_leading_slash:
            return
        may_switch = not self._is_shared and members.lowest_level(draft.rows) >= members.LEADING_SLASHES
        if not may_switch or draft.write(draft.step(item, SetLeadingSlash(bucket.id, drops=True))) is not None:
            self.say(Status.NOTE, BUCKET, Message("leading_slashes.kept-by-import", bucket=bucket.name))

    def _restrict(self) -> None:
        """Withdraw what the source has changed, so that no new object arrives under a setting that it never had."""
        if self._stage is not Stage.BEFORE_OBJECTS:
            return
        for name in (each for each in _WITHDRAWN if not self._held_back(each)):
            if name in self._values and not self._is_same(name) and self._draft.origin(self._item(name)).is_writable:
                denials = self._wanted.denials if name == "policy" and not self._is_shared else None
                interim = None if denials is None else BucketPolicy(denials, is_strict=True)
                if self._current(name) != interim:
                    self._write(name, interim)

    def _held_back(self, name: str) -> Message | None:
        """Why a setting stays although the source no longer has it. None: no removal is held back."""
        if name not in self._values or self._values[name] is not None or self._current(name) is None:
            return None
        return self._draft.holds_back(name, "", SETTINGS[name].title, self._name)

    def _more_open(self) -> Message | None:
        bucket, draft = self._bucket, self._draft
        ignores_acls = queries.settings(draft.rows).has_minio_access
        if not ignores_acls and any(grant.grantee != bucket.owner for grant in bucket.acl.grants):
            return Message("migration.has-grants")
        if "replication" in bucket.heeded:
            return Message("migration.is-replicated")
        is_own_website = self._current("website") is not None and not draft.origin(self._item("website")).is_writable
        if is_own_website and self._values.get("website") is None:
            return Message("migration.is-website")
        origin, here, there = draft.origin(self._item("policy")), self._current("policy"), self._values.get("policy")
        follows = origin is Origin.IMPORTED or (origin is Origin.ABSENT and not self._is_shared)
        if (follows and "policy" in self._values and not self._held_back("policy")) or self._is_same("policy"):
            return None
        if self._wanted.setup.is_minio or (there is not None and is_minio_policy(there.text)):
            is_wider = policies.allows_more(here and here.text, there and there.text, bucket.name)
        else:
            allowed, present = policies.statements_of(there and there.text), policies.statements_of(here and here.text)
            is_wider = bool(granting.by_policy(bucket.name, allowed, present).access)
        return Message("migration.wider-policy") if is_wider else None

    def _misfit(self) -> Message | None:
        bucket = self._bucket
        needs_lock = self._values.get("object-lock") is not None and bucket.lock is None
        if needs_lock and self._is_shared:
            return Message("migration.lacks-lock")
        needs_versions = needs_lock or self._values.get("versioning") is Versioning.ENABLED
        is_suspended = bucket.versioning is Versioning.SUSPENDED
        if needs_versions and is_suspended and not self._draft.origin(self._item("versioning")).is_writable:
            return Message("migration.versioning-suspended")
        return None

    def _is_same(self, name: str) -> bool:
        here, there = self._current(name), self._values.get(name)
        if here is None or there is None:
            return here is there
        if name == "policy":  # a Deny of ours holds for more callers than one of MinIO, and an Allow gives no more
            is_as_strict = is_minio_policy(there.text) or not is_minio_policy(here.text)
            return is_as_strict and (is_same_text(here.text, there.text) or self._is_equivalent(here.text, there.text))
        if name not in ("notification", "lifecycle"):
            return bool(here == there)
        if self._draft.origin(self._item(name)).is_writable:
            return bool(here.rules == there.rules)
        # `mc` makes up an id for each rule, so a script that ran on both sides gave them different ones.
        return {replace(each, id="") for each in here.rules} == {replace(each, id="") for each in there.rules}

    def _is_equivalent(self, here: str, there: str) -> bool:
        """True when a policy that was set here allows in other words what one of MinIO does."""
        if self._draft.origin(self._item("policy")).is_writable or not is_minio_policy(there):
            return False
        if any(each.is_deny for each in policies.statements_of(here)):
            return False
        return not policies.allows_more(here, there, self._name) and not policies.allows_more(there, here, self._name)

    def _write(self, name: str, value: Any) -> Message | None:
        return self._draft.write(self._draft.step(self._item(name), SETTINGS[name].change(self._bucket.id, value)))

    def settle(self, name: str) -> None:
        """Make one setting as it is at the source, or say why it is not."""
        if name not in self._values:
            return self._settle_unknown(name)
        if name == "notification":
            self._choose_events()
        title, value, item = SETTINGS[name].title, self._values[name], self._item(name)
        origin = self._draft.origin(item)
        if self._is_same(name):
            self._draft.confirm(item)
            if value is not None:
                self.say(Status.SAME, name, Message("migration.same", subject=title))
        elif value is None and self._stage is Stage.WITHOUT_OBJECTS:
            return None
        elif why := self._blocker(name, origin):
            return self.say(Status.LEFT_OUT, name, why)
        elif why := self._write(name, value):
            if origin is Origin.IMPORTED and name in _WITHDRAWN:
                self._write(name, None)
            return self.say(Status.LEFT_OUT, name, left_out(title, why))
        else:
            text = pending_text(title, exists=origin is Origin.IMPORTED, is_wanted=value is not None)
            self.say(Status.PENDING, name, text)
        return self._explain(name, value) if value is not None else None

    def _settle_unknown(self, name: str) -> None:
        if name != "versioning" or self._is_shared or self._stage is Stage.WITHOUT_OBJECTS:
            return
        if self._draft.origin(self._item(name)) is Origin.ABSENT and not self._write(name, Versioning.ENABLED):
            self.say(Status.NOTE, name, Message("migration.versioning-enabled"))

    def _blocker(self, name: str, origin: Origin) -> Message | None:
        title, value, block = SETTINGS[name].title, self._values[name], self._bucket.public_access
        if not origin.is_writable:
            has_rules = name == "lifecycle" and origin is not Origin.DELETED and self._draft.source
            conflict = conflict_text(title, origin)
            return Message("migration.rules-apply", conflict=conflict) if has_rules else conflict
        if name == "tagging" and self._bucket.has_abac:
            return Message("migration.has-abac", subject=title)
        if value is None:
            return Message("migration.permanent", subject=title) if name in _PERMANENT else self._held_back(name)
        if self._is_shared and name in _NOT_FOR_SHARED:
            return Message("migration.bucket-shared", subject=title)
        if name == "policy" and block is not None and block.block_policy and _is_public(value):
            return Message("migration.public-blocked", subject=title)
        may_keep_versions = self._values.get("versioning", Versioning.ENABLED) is Versioning.ENABLED
        if name == "lifecycle" and may_keep_versions and self._bucket.versioning is not Versioning.ENABLED:
            return Message("migration.could-delete-more", subject=title)
        return None

    def _choose_events(self) -> None:
        given = self._values["notification"]
        if given is None:
            return
        foreign = [rule for rule in given.rules if rules.has_other_target(self._draft.rows, rule)]
        for rule in foreign:
            self.say(
                Status.LEFT_OUT,
                "notification",
                Message("migration.target-of-other-kind", arn=rule.arn, target=rule.target),
            )
        kept = tuple(rule for rule in given.rules if rule not in foreign)
        self._values["notification"] = replace(given, rules=kept) if kept else None

    def _explain(self, name: str, value: Any) -> None:
        """What the operator should know about a setting that comes along."""
        if name == "policy" and _is_public(value):
            self.say(Status.NOTE, name, Message("migration.public-policy"))
        for rule in value.rules if name == "notification" else ():
            if why := rules.missing_target(self._draft.rows, self._bucket, rule):
                self.say(Status.LEFT_OUT, name, why)
            else:
                self.say(Status.NOTE, name, Message("migration.event-target", arn=rule.arn, target=rule.target))

    def explain_key(self, *, has_key_server: bool) -> None:
        key = named_key(default_of(self._draft.rows, self._bucket))
        if key and has_key_server:
            self.say(Status.NOTE, "encryption", Message("migration.key-server-needs", key=key))
        elif key and queries.newest_key(self._draft.rows, key) is None:
            self.say(
                Status.PENDING,
                "encryption",
                pending_text(Message("migration.a-key", key=key), exists=False, is_wanted=True),
            )


def _is_public(policy: BucketPolicy) -> bool:
    return any(each.is_public for each in policies.statements_of(policy.text))
