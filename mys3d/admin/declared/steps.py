"""What a managed file changes of one subject: a bucket, one of its settings, a policy, group, user, key or target.

Invariant: a step is one command, planned from the rows as they are and from the record of what was declared before. It
takes back only what that record names. What someone did by hand to shut out a user or a key stays done.
"""

import json
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

import msgspec
from blake3 import blake3
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import NONE, edited, names_of
from mys3d.admin.access.users import key_command, policy_of_key, user_command
from mys3d.admin.declared import risks
from mys3d.admin.declared.differences import differences, found, opened_by_acl, present_secret
from mys3d.admin.declared.memory import was_added
from mys3d.admin.declared.needs import attachment
from mys3d.admin.declared.risks import Risk
from mys3d.admin.declared.settings import SETTINGS, Access, described, is_same, wanted_of
from mys3d.admin.declared.state import Bucket, Group, Key, Policy, State, Target, Thing, User, title_of
from mys3d.admin.transfer.targets import target_of
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.access import DISABLED, Credential, Rights
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.names import AccessKey, UserId
from mys3d.policy.minio import is_same_text, parse_policy
from mys3d.policy.ready_made import title_of as title_of_policy
from mys3d.ports import Ports
from mys3d.registry import declared, declared_records, import_marks, queries
from mys3d.registry.codec import FORMAT
from mys3d.registry.commands import (
    ChangeKey,
    CreateBucket,
    PutPolicy,
    PutTarget,
    Replacement,
    ReplaceSecrets,
)
from mys3d.registry.declared import ApplyDeclared, Change, Managed
from mys3d.registry.declared_records import Record, Subject
from mys3d.registry.import_marks import Item
from mys3d.registry.import_steps import fingerprint_of
from mys3d.registry.rights import changed, of_group, of_user
from mys3d.registry.snapshot_schedules import pending_of
from mys3d.registry.transaction import Reader

TABLES: Final = {Bucket: "buckets", Policy: "policies", Group: "groups", User: "users", Key: "keys", Target: "targets"}
_DIGEST_BYTES: Final = 16
# Disabling a user by hand replaces this text, so a later revision can tell who did it last.
_DENIAL: Final = json.dumps(
    {"Version": "2012-10-17", "Statement": [{"Sid": "Undeclared", "Effect": "Deny", "Action": "*", "Resource": "*"}]}
)


@dataclass(slots=True)
class Step:
    subject: Subject
    before: Record | None
    after: Record | None = None
    changes: list[Change] = field(default_factory=list)
    expected: list[tuple[Item, bytes]] = field(default_factory=list)
    risks: list[tuple[Risk, str]] = field(default_factory=list)  # each with the new value, if it has one
    shuts_out: str = ""  # the user who is disabled, or loses a key
    # For the answer:
    added: list[str] = field(default_factory=list)
    deleted: list[str] = field(default_factory=list)
    changed: list[calls.DeclaredDifference] = field(default_factory=list)
    kept: list[calls.DeclaredDifference] = field(default_factory=list)

    def note(self, name: str, here: str, wanted: str, *, is_kept: bool = False) -> None:
        (self.kept if is_kept else self.changed).append(calls.DeclaredDifference(self.subject.name, name, here, wanted))

    def command(self, managed: Managed) -> ApplyDeclared | None:
        """None: there is nothing to change or to record."""
        if not self.changes and self.after == self.before:
            return None
        after = self.after and replace(self.after, revision=managed.revision)
        changes, expected = tuple(self.changes), tuple(self.expected)
        return ApplyDeclared(managed.revision, managed.finished, changes, expected, self.before, after)


class Planner:
    """Plans the steps of one document. Its functions raise Rejected for what the document may not do."""

    def __init__(self, ports: Ports, vault: Vault, state: State, owner: UserId, digest_key: bytes) -> None:
        self._ports, self._vault, self._state, self._owner, self._digest_key = ports, vault, state, owner, digest_key
        self.things: Final = {subject_of(each): each for each in state.things}
        self._settings: Final = {each.name: wanted_of(each) for each in state.things if isinstance(each, Bucket)}
        self._given: dict[bytes, set[str]] | None = None  # the keys that earlier revisions gave a secret, by its digest

    def digest(self, *facts: object) -> bytes:
        """It reveals nothing about a secret to those who lack the cluster's keys."""
        return blake3(json.dumps(facts).encode(), key=self._digest_key).digest(_DIGEST_BYTES)

    def subjects(self, reader: Reader) -> list[Subject]:
        """All that need a look. Access is taken away first, and a bucket is opened last."""
        records = list(declared_records.records(reader))
        gone = [each for each in records if replace(each.subject, setting="") not in self.things]
        left = [each for each in gone if not each.is_removed]
        renamed = [each.subject for each in left if self._new_entry(reader, each)]  # once that entry has its record
        removed = [each.subject for each in left if each.subject not in renamed]
        old = sorted((each for each in gone if each.is_removed), key=lambda each: each.revision)
        forgotten = [each.subject for each in old if not _is_there(reader, each)][: -limits.declared_removed_max]
        named = {table: [each for each in self.things if each.table == table] for table in TABLES.values()}
        buckets = [
            subject
            for bucket in named["buckets"]
            for subject in (bucket, *(replace(bucket, setting=name) for name in SETTINGS))
        ]
        others = [each for table in ("targets", "policies", "groups", "users") for each in named[table]]
        early = dict.fromkeys(each for each in named["keys"] if self._gains_nothing(reader, each))
        late = [each for each in named["keys"] if each not in early]
        return [*removed, *early, *forgotten, *others, *renamed, *buckets, *late]

    def _gains_nothing(self, reader: Reader, subject: Subject) -> bool:
        """True for a working key whose limits do not widen. Its old secret must end before its user gets more."""
        wanted, key = self.things[subject], queries.credential(reader, AccessKey(subject.name))
        if not isinstance(wanted, Key) or key is None or key.is_disabled:
            return False
        try:
            policy = policy_of_key(calls.CreateKey(wanted.user, wanted.buckets, wanted.only))
        except Rejected:  # its step reports that
            return False
        record = declared_records.record(reader, subject)
        sets_limits = bool(policy) or (record is not None and record.has_limits)
        return not sets_limits or policy == key.policy or not risks.widens_key(key.policy, policy)

    def step(self, reader: Reader, subject: Subject) -> Step:
        step = Step(subject, declared_records.record(reader, subject))
        match self.things.get(replace(subject, setting="")):
            case None:
                self._remove(reader, step)
            case Bucket() as bucket:
                (self._setting if subject.setting else self._bucket)(reader, step, bucket)
            case Policy() as policy:
                self._policy(reader, step, policy)
            case Group() as group:
                self._group(reader, step, group)
            case User() as user:
                self._user(reader, step, user)
            case Key() as key:
                self._key(reader, step, key)
            case Target() as target:
                self._target(reader, step, target)
        return step

    def unacknowledged(self, reader: Reader, step: Step) -> list[tuple[Risk, str]]:
        """Each risk of a step that the document does not accept, with the line that would accept it."""
        wanted = [(risk, self._words(step, risk, value)) for risk, value in step.risks]
        revision = self._state.revision
        return [(risk, f"{revision} {words}") for risk, words in wanted if not self._accepts(reader, step, words)]

    def _words(self, step: Step, risk: Risk, value: str) -> str:
        thing = self.things.get(replace(step.subject, setting=""))
        is_word = step.subject.setting == "policy" and isinstance(thing, Bucket) and thing.public is not None
        subject = replace(step.subject, setting="public") if is_word else step.subject
        return f"{risk} {subject}" + (f"={value}" if value else "")

    def _accepts(self, reader: Reader, step: Step, words: str) -> bool:
        """An acknowledgement is spent once its revision is complete, or a later one has changed its subject.

        One that enables is spent by its use, because the user or key may have been deleted again since.
        """
        written = 0 if step.before is None else step.before.revision
        least = max(declared.managed(reader).finished + 1, written + 1 if words.startswith(Risk.ENABLE) else written)
        return any(text == words and revision >= least for revision, text in self._state.acknowledged)

    def _record(self, step: Step, **fields: Any) -> None:
        created = {"created_in": self._state.revision} if step.added else {}
        step.after = replace(step.before or Record(FORMAT, step.subject), **created, **fields)

    def _bucket(self, reader: Reader, step: Step, wanted: Bucket) -> None:
        _expect(reader, step, Item(import_marks.BUCKET, wanted.name))
        if queries.bucket(reader, wanted.name) is None:
            step.changes.append(CreateBucket(wanted.name, self._owner, BucketConfiguration(tags=wanted.tags or ())))
            step.added.append(title_of(wanted))
        self._record(step)

    def _setting(self, reader: Reader, step: Step, thing: Bucket) -> None:
        name, declares = step.subject.setting, step.subject.setting in self._settings[thing.name]
        bucket = queries.bucket(reader, thing.name)
        whole = declared_records.record(reader, Subject("buckets", thing.name))
        if bucket is None or not (declares or step.before):
            step.after = step.before
            return
        setting, wanted = SETTINGS[name], self._settings[thing.name].get(name)
        here, identity = setting.current(reader, bucket), str(bucket.id)
        if declares:
            self._record(step, identity=identity)
        public = thing.public or "none"
        if name == "policy" and thing.policy is None and (opened := opened_by_acl(reader, bucket, public)):
            step.note("public", opened, public, is_kept=True)
        if is_same(here, wanted):
            if name == "snapshots" and (pending := pending_of(reader, bucket.id)) is not None:
                step.note(name, f"about to become {pending.settings}", str(wanted), is_kept=True)
            return
        label = "public" if name == "policy" and thing.public is not None else name
        if not (declares or _same(step.before, identity)):  # the bucket was created again, and got it by hand
            step.after = step.before
            step.note(label, *described(name, here, wanted), is_kept=True)
            return
        if risks.weakens_lock(name, bucket, here, wanted):
            if declares and name == "versioning":
                raise _refused(Message("declared.lock-needs-versions"))
            if declares:
                words = described(name, here, wanted)
                raise _refused(Message("declared.weakens-lock", here=words[0], wanted=words[1]))
            step.note(label, *described(name, here, wanted), is_kept=True)
            return
        is_blocked = bucket.public_access is not None and bucket.public_access.block_policy
        if is_blocked and isinstance(wanted, Access) and parse_policy(wanted.text, has_principals=True).is_public:
            raise _refused(Message("s3_settings.public-policy"))
        _expect(reader, step, Item(setting.item, bucket=bucket.id))
        step.changes.append(setting.change(reader, bucket, wanted))
        step.note(label, *described(name, here, wanted))
        is_new = whole is not None and whole.created_in == self._state.revision
        for risk in risks.of_setting(name, bucket, here, wanted):
            if not (is_new and risk is Risk.EXPIRE):
                step.risks.append((risk, _named(wanted)))

    def _policy(self, reader: Reader, step: Step, wanted: Policy) -> None:
        stored = queries.policy(reader, wanted.name)
        if stored is not None and is_same_text(stored.text, wanted.text):
            return
        _expect(reader, step, Item(import_marks.POLICY, wanted.name))
        step.changes.append(PutPolicy(wanted.name, wanted.text))
        if stored is None:
            step.added.append(title_of(wanted))
            return
        step.note("text", "another one", "that of the file")
        if risks.loosens_policy(stored.text, wanted.text):
            step.risks.append((Risk.WIDEN, _named(Access(wanted.text))))

    def _target(self, reader: Reader, step: Step, wanted: Target) -> None:
        if found(reader, wanted) is None:
            step.added.append(title_of(wanted))
        else:
            for each in differences(reader, self._vault, wanted):
                step.note(each.field, each.here, "that of the file")
        if step.added or step.changed:
            target = target_of(self._ports, self._vault, wanted.request)
            step.changes.append(PutTarget(target, self._vault.generation, replaces=True))

    def _group(self, reader: Reader, step: Step, wanted: Group) -> None:
        holder = of_group(wanted.name)
        rights = queries.rights(reader, holder)
        if rights is None:
            step.added.append(title_of(wanted))
        before = rights or Rights(FORMAT, 0, created_at=self._ports.clock.now(), name=wanted.name)
        identity = str(before.created_at)
        after = self._with_rights(reader, step, holder, before, _same(step.before, identity), wanted.policies, ())
        if after != rights:
            step.changes.append(changed(holder, after))
        self._record(step, identity=identity, policies=tuple(sorted(wanted.policies)))

    def _user(self, reader: Reader, step: Step, wanted: User) -> None:
        user_id, former = queries.user_named(reader, wanted.name), step.before
        user = None if user_id is None else queries.user(reader, user_id)
        _expect(reader, step, Item(import_marks.USER, wanted.name))
        if user is None and not self._may_create(reader, step, wanted, is_changed=False):
            return
        if user is None:
            step.changes.append(made := user_command(self._ports, wanted.name, wanted.email, account=self._owner))
            user_id = made.id
        elif wanted.email and wanted.email != user.email:
            step.note("email", user.email or "none", wanted.email, is_kept=True)
        assert user_id is not None
        holder, former = of_user(user_id), _same(former, user_id)
        before = queries.rights(reader, holder) or NONE
        after = self._with_rights(reader, step, holder, before, former, wanted.policies, wanted.groups)
        if (denial := dict(after.inline).get(DISABLED)) is not None:
            is_ours = former is not None and former.is_disabled and denial == _DENIAL
            step.note("user", "disabled", "enabled", is_kept=not is_ours)
            if is_ours:
                after = _edit(reader, holder, after, calls.ChangeRights(detach=(DISABLED,)))
                step.risks.append((Risk.ENABLE, ""))
        if after != before:
            step.changes.append(changed(holder, after))
        policies, groups = tuple(sorted(wanted.policies)), tuple(sorted(wanted.groups))
        self._record(step, identity=user_id, policies=policies, groups=groups, is_removed=False, is_disabled=False)

    def _may_create(self, reader: Reader, step: Step, thing: Thing, *, is_changed: bool) -> bool:
        """A user or key that is missing. One that was deleted by hand stays away until the file says otherwise."""
        if step.before is not None or was_added(reader, thing):
            is_asked = is_changed or (step.before is not None and step.before.is_removed)
            if not (is_asked or self._accepts(reader, step, self._words(step, Risk.ENABLE, ""))):
                step.after = step.before
                step.deleted.append(title_of(thing))
                return False
            step.risks.append((Risk.ENABLE, ""))
        step.added.append(title_of(thing))
        return True

    def _with_rights(
        self,
        reader: Reader,
        step: Step,
        holder: str,
        rights: Rights,
        former: Record | None,
        policies: Sequence[str],
        groups: Sequence[str],
    ) -> Rights:
        """With these policies and groups, and without those that only the former file named."""
        has, is_in = names_of(rights), {name.lower(): name for name in rights.groups}
        old_policies, old_groups = ((), ()) if former is None else (former.policies, former.groups)
        detach = tuple(dict.fromkeys(name for name in old_policies if name in has and name not in policies))
        stays = {name.lower() for name in groups}
        leave = tuple(name for key, name in is_in.items() if key not in stays and key in map(str.lower, old_groups))
        join = tuple(name for name in groups if name.lower() not in is_in)
        after = _edit(reader, holder, rights, calls.ChangeRights(detach=detach, leave=leave, join=join))
        for name in (each for each in policies if each not in has):
            plain, buckets = attachment(reader, name, self._state) or (name, ())
            after = _edit(reader, holder, after, calls.ChangeRights(attach=(plain,), buckets=buckets))
        left = filter(None, (queries.rights(reader, of_group(name)) for name in leave))
        lost = [*_texts(reader, rights, detach), *(text for each in left for text in _texts(reader, each, None))]
        new = set(policies) - (set(has) & set(old_policies))  # a renamed user has got them from its new entry already
        unbounded = {name.rpartition("@")[0] for name in detach} & new  # it has lost its bucket
        if unbounded or any(map(risks.denies, lost)):
            step.risks.append((Risk.WIDEN, _named(sorted((*detach, *leave)))))
        pairs = (("policies", has, names_of(after)), ("groups", rights.groups, after.groups))
        for label, one, other in () if step.added else pairs:
            if set(one) != set(other):
                step.note(label, ", ".join(one) or "none", ", ".join(other) or "none")
        return after

    def _key(self, reader: Reader, step: Step, wanted: Key) -> None:
        key, user_id = queries.credential(reader, AccessKey(wanted.name)), queries.user_named(reader, wanted.user)
        if key is not None and (key.is_root or key.user != user_id):
            name = "root" if key.is_root else queries.called(reader, UserId(key.user))
            raise _refused(Message("declared.key-of-another", access_key=wanted.name, user=name))
        secret, former = self.digest(wanted.name.lower(), wanted.secret), step.before
        known = () if former is None else former.secrets
        request = calls.CreateKey(
            wanted.user, wanted.buckets, wanted.only, access_key=wanted.name, secret_key=wanted.secret
        )
        _expect(reader, step, Item(import_marks.KEY, wanted.name))
        if user_id is None:  # it stays away
            step.after = former
            step.deleted.append(title_of(wanted))
            return
        if key is not None:
            self._change_key(reader, step, wanted, key, policy_of_key(request))
        elif self._may_create(reader, step, wanted, is_changed=bool(known) and known[0] != secret):
            step.changes.append(key_command(self._ports, self._vault, request, user_id)[0])
            if wanted.secret and (secret in known[1:] or self._was_given_in_other_case(reader, wanted, secret)):
                step.risks.append((Risk.SECRET, ""))
        else:
            return
        secrets = tuple(dict.fromkeys((secret, *known)))[: limits.declared_secrets_max]
        has_limits = bool(wanted.only or wanted.buckets)
        self._record(
            step, identity=user_id, secrets=secrets, has_limits=has_limits, is_removed=False, is_disabled=False
        )

    def _was_given_in_other_case(self, reader: Reader, wanted: Key, secret: bytes) -> bool:
        """A user's own key gets another name when the case of the user's name changes. The digests ignore the case."""
        if self._given is None:
            self._given = {}
            for record in declared_records.records(reader):
                for each in record.secrets:
                    self._given.setdefault(each, set()).add(record.subject.name)
        return bool(self._given.get(secret, set()) - {wanted.name})

    def _change_key(self, reader: Reader, step: Step, wanted: Key, key: Credential, policy: str) -> None:
        secret, former = self.digest(wanted.name.lower(), wanted.secret), _same(step.before, key.user)
        known = () if former is None else former.secrets
        present = present_secret(reader, self._vault, key)
        if wanted.secret and present != wanted.secret:
            is_rotated_by_hand = known[:1] == (secret,)
            here = "unreadable" if present is None else "another one"
            step.note("secret", here, "that of the file", is_kept=is_rotated_by_hand)
            if not is_rotated_by_hand:
                sealed = self._vault.seal(key.access_key, wanted.secret, self._ports.entropy.token(NONCE_BYTES))
                step.changes.append(ReplaceSecrets(self._vault.generation, (Replacement(key.access_key, b"", sealed),)))
                # An earlier secret may have been replaced because it had leaked. Only given ones are on record.
                was_given = known[:1] not in ((), (self.digest(wanted.name.lower(), ""),))
                if not was_given or secret in known or self._was_given_in_other_case(reader, wanted, secret):
                    step.risks.append((Risk.SECRET, ""))
        elif present is None:
            step.note("secret", "unreadable", "a generated one", is_kept=True)
        elif not wanted.secret and self.digest(wanted.name.lower(), present) in known:  # its clients still use it
            step.note("secret", "the one that was given", "a generated one", is_kept=True)
        if (policy or (former is not None and former.has_limits)) and policy != key.policy:
            step.changes.append(ChangeKey(key.access_key, policy=policy))
            step.note("limits", *(title_of_policy(each) if each else "none" for each in (key.policy, policy)))
            if risks.widens_key(key.policy, policy):
                step.risks.append((Risk.WIDEN, _named(Access(policy) if policy else None)))
        if key.is_disabled:
            is_ours = former is not None and former.is_disabled
            step.note("key", "disabled", "enabled", is_kept=not is_ours)
            if is_ours:
                step.changes.append(ChangeKey(key.access_key, is_disabled=False))
                step.risks.append((Risk.ENABLE, ""))

    def _remove(self, reader: Reader, step: Step) -> None:
        """A bucket stays as it is, a group loses its declared policies, and a user or key is disabled.

        A user that the file declares under a new name only loses the rights that its new entry lacks.
        """
        former, (table, name, _) = step.before, msgspec.structs.astuple(step.subject)
        if former is None:
            return
        if former.is_removed:
            step.after = former if former.revision == self._state.revision or _is_there(reader, former) else None
        elif table == "groups" and (rights := queries.rights(reader, of_group(name))) is not None:
            ours = _same(former, str(rights.created_at))
            if (after := self._with_rights(reader, step, of_group(name), rights, ours, (), ())) != rights:
                step.changes.append(changed(of_group(name), after))
        elif (entry := self._new_entry(reader, former)) is not None:
            holder = of_user(UserId(former.identity))
            rights = queries.rights(reader, holder) or NONE
            after = self._with_rights(reader, step, holder, rights, former, entry.policies, entry.groups)
            if after != rights:
                step.changes.append(changed(holder, after))
        elif table in ("users", "keys"):
            step.changes += _disabling(reader, step, former)
            step.after = replace(former, is_removed=True, is_disabled=bool(step.changes))
            if step.changes:
                step.shuts_out = queries.called(reader, UserId(former.identity))
                step.note(table.removesuffix("s"), "enabled", "disabled")

    def _new_entry(self, reader: Reader, former: Record) -> User | None:
        """The entry that declares the user of a record under its present name, which IAM can change."""
        user = queries.user(reader, UserId(former.identity)) if former.subject.table == "users" else None
        entry = None if user is None else self.things.get(subject_of(User(user.name)))
        return entry if isinstance(entry, User) and queries.user_named(reader, entry.name) == former.identity else None


def subject_of(thing: Thing) -> Subject:
    """Users and groups stay the same when the case of their names changes."""
    return Subject(TABLES[type(thing)], thing.name.lower() if isinstance(thing, User | Group) else thing.name)


def _disabling(reader: Reader, step: Step, former: Record) -> Iterator[Change]:
    if not _is_there(reader, former):
        return
    if former.subject.table == "keys":
        _expect(reader, step, Item(import_marks.KEY, former.subject.name))
        key = queries.credential(reader, AccessKey(former.subject.name))
        if key is not None and not key.is_disabled:
            yield ChangeKey(key.access_key, is_disabled=True)
        return
    holder = of_user(UserId(former.identity))
    rights = queries.rights(reader, holder) or NONE
    if DISABLED not in dict(rights.inline):
        yield edited(reader, holder, rights, calls.ChangeRights(attach=(DISABLED,), text=_DENIAL))


def _is_there(reader: Reader, record: Record) -> bool:
    """For a user or key. False also when another user has its name now."""
    if record.subject.table == "users":
        return queries.user(reader, UserId(record.identity)) is not None
    key = queries.credential(reader, AccessKey(record.subject.name))
    return key is not None and key.user == record.identity


def _same(record: Record | None, identity: str) -> Record | None:
    return record if record is not None and record.identity == identity else None


def _expect(reader: Reader, step: Step, item: Item) -> None:
    step.expected.append((item, fingerprint_of(reader, item)))


def _edit(reader: Reader, holder: str, rights: Rights, request: calls.ChangeRights) -> Rights:
    command = edited(reader, holder, rights, request)
    return replace(rights, policies=command.policies, inline=command.inline, groups=command.groups)


def _texts(reader: Reader, rights: Rights, among: Iterable[str] | None) -> list[str]:
    """Of the policies of a user or group that are not ready-made. `among`: None: of all."""
    stored = filter(None, (queries.policy(reader, name) for name in rights.policies))
    named = [*((each.name, each.text) for each in stored), *rights.inline]
    return [text for name, text in named if among is None or name in among]


def _named(value: object) -> str:
    """A value in an acknowledgement: itself if it is short, and else its digest. It has no secret."""
    if value is None or isinstance(value, int):
        return str(value).lower()
    if isinstance(value, Access):
        if value.public:
            return value.public
        value = json.loads(value.text)
    return blake3(msgspec.json.encode(value, order="sorted")).hexdigest(4)


def _refused(why: Message) -> Rejected:
    return Rejected(Reason.INVALID_COMMAND, why)
