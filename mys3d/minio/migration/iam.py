"""Makes users, groups, policies and access keys match those of a MinIO.

Invariant: after every step, each key may do at most what it could before, or what it may do at the source. A user or
group gets all of its policies and groups, or is disabled without any. A user who depends on several changes is disabled
until the last of them.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from mys3d import limits
from mys3d.admin.access.minio_policies import check_unused
from mys3d.admin.access.rights import NONE
from mys3d.auth.vault import Vault
from mys3d.errors import Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.minio.account import ROOTS, groups_of, is_enabled, rights_of
from mys3d.minio.migration.access_keys import Keys
from mys3d.minio.migration.adoption import Adoption, is_plain
from mys3d.minio.migration.buckets import is_root, root_of
from mys3d.minio.migration.draft import Draft, Origin, Status, conflict_text, left_out, listed, pending_text
from mys3d.minio.migration.iam_export import Export
from mys3d.model.access import DISABLED, Rights, User, is_minio_policy, is_scoped
from mys3d.model.names import UserId
from mys3d.policy import minio
from mys3d.policy.language import PolicyFault
from mys3d.policy.ready_made import ACTIONS, DENIAL
from mys3d.ports import Entropy
from mys3d.registry import queries
from mys3d.registry.commands import CreateUser, DeleteUser, PutPolicy, SetRights
from mys3d.registry.import_marks import GROUP, KEY, POLICY, USER, Item, marked_names
from mys3d.registry.import_steps import ItemChange, fingerprint_of, user_named_exactly
from mys3d.registry.rights import NAME_RULE, READY_MADE, changed, is_name, of_group, of_user
from mys3d.registry.transaction import Reader

_DENIED: Final = ((DISABLED, DENIAL),)
_USER_ID_BYTES: Final = 32
_SUBJECTS: Final = {
    USER: Message("migration.the-user"),
    GROUP: Message("migration.the-group"),
    POLICY: Message("migration.the-policy"),
}


def reconcile(draft: Draft, export: Export, vault: Vault, entropy: Entropy) -> None:
    """A first run on a draft of its own shows which users several changes concern. Raises Unavailable."""
    vault = vault.copy()  # this runs in a thread, while the cluster key may be rotated
    if vault.generation != queries.key_generation(draft.rows):  # secrets could be neither compared nor stored
        raise Unavailable(Message("migration.keys-rotating"))
    trial = Draft(draft.before, draft.source, draft.now, draft.may_remove)
    _Run(trial, export, vault, entropy).run()
    for user in list(_at_risk(trial, draft)):
        held = rights_of(draft.rows, user.id)
        draft.write(draft.step(Item(USER, user.name), changed(of_user(user.id), held, inline=_DENIED)))
    _Run(draft, export, vault, entropy).run()


def _at_risk(trial: Draft, untouched: Draft) -> Iterable[User]:
    """Imported users who could, between two steps, do what neither the earlier nor the later state allows."""
    reader = trial.before
    changing = {step.item for command in trial.commands for step in command.steps if step.changes and step.expected}
    for name in marked_names(reader, trial.source, USER) if changing else ():
        user = user_named_exactly(reader, name)
        if user is None or untouched.origin(Item(USER, name)) is not Origin.IMPORTED:
            continue
        held = rights_of(reader, user.id)
        groups = [queries.rights(reader, of_group(group)) or NONE for group in held.groups]
        items = {Item(USER, name), *(Item(GROUP, group) for group in held.groups)}
        items |= {Item(POLICY, policy) for each in (held, *groups) for policy in each.policies}
        items |= {Item(KEY, key) for key in queries.access_keys(reader, user.id)}
        kept = [item for item in items & changing if fingerprint_of(trial.rows, item)]  # removals have a safe order
        if is_enabled(held) and len(kept) > 1 and any(item.kind != KEY for item in kept):
            yield user


class _Run:
    def __init__(self, draft: Draft, export: Export, vault: Vault, entropy: Entropy) -> None:
        self._draft, self._export, self._entropy = draft, export, entropy
        self._root: Final = root_of(draft.rows)
        self._keys: Final = Keys(draft, export, vault, entropy)
        self._matching: Final[set[Item]] = set()  # policies and groups that mean here what they do at the source
        self._groups_of: Final[defaultdict[str, list[str]]] = defaultdict(list)
        for name, group in export.groups.items():
            for member in dict.fromkeys(group.members or ()):
                self._groups_of[member].append(name)
        self._adoption: Final = Adoption(draft, export, self._keys, self._groups_of)
        self._counts: Final = {
            POLICY: sum(not is_scoped(each.name) for each in queries.policies(draft.rows)),
            GROUP: len(groups_of(draft.rows)),
            USER: len(queries.users(draft.rows)),
        }

    def run(self) -> None:
        export, policies = self._export, self._wanted_policies()
        self._keys.remove_stale()
        self._remove(USER, {*export.users, ROOTS})
        for name in self._valid(POLICY, policies):
            self._policy(name, policies[name])
        for name in self._valid(GROUP, export.groups):
            self._group(name)
        self._keys.update_existing()
        owners = {name: user for name in self._valid(USER, export.users) if (user := self._user(name)) is not None}
        self._keys.create_service_accounts(owners, self._roots)
        self._remove(GROUP, export.groups)
        self._remove(POLICY, policies)
        self._name_external()

    def _say(self, status: Status, item: Item, text: Message) -> None:
        self._draft.say(status, item.kind, item.name, text)

    def _valid(self, kind: str, names: Iterable[str]) -> Iterator[str]:
        for name in names:
            if is_name(name) and (kind, name) != (USER, ROOTS):
                yield name
            else:
                why = (
                    Message("migration.reserved-name")
                    if name == ROOTS
                    else Message("migration.invalid-name", rule=NAME_RULE)
                )
                self._say(Status.LEFT_OUT, Item(kind, name), left_out(_SUBJECTS[kind], why))

    def _wanted_policies(self) -> dict[str, str]:
        """A built-in policy needs a row only if someone has it. A volume does not store it."""
        export = self._export
        mappings = (*export.user_policies.values(), *export.group_policies.values())
        used = {name for names in mappings for name in names}
        used.update(marked_names(self._draft.rows, self._draft.source, POLICY))
        texts = {**minio.BUILT_IN, **export.policies}
        return {name: text for name, text in texts.items() if name in used or not _is_built_in(name, text)}

    def _write(self, item: Item, origin: Origin, *changes: ItemChange) -> Message | None:
        """Returns why it is refused."""
        most = limits.users_max if item.kind == USER else limits.policies_max
        if origin is Origin.ABSENT and self._counts[item.kind] >= most:
            return Message("migration.too-many", most=most)
        steps = [self._draft.step(item, *changes)]
        if isinstance(changes[0], CreateUser):
            steps.append(self._keys.own_key(item.name, changes[0].id))
        why = self._draft.write(*steps)
        self._counts[item.kind] += origin is Origin.ABSENT and not why
        return why

    def _adopt(self, item: Item, change: ItemChange) -> bool:
        """Make an item that was made here as it is at the source. False: that is refused, and it stays as it is."""
        if self._write(item, Origin.LOCAL, change):
            return False
        self._say(Status.PENDING, item, Message("migration.will-adopt", subject=_SUBJECTS[item.kind]))
        return True

    def _policy(self, name: str, text: str) -> None:
        draft, item = self._draft, Item(POLICY, name)
        origin, here = draft.origin(item), queries.policy(draft.rows, name)
        try:
            translated = minio.translate_identity(text)
            if here is None and name in ACTIONS and not _is_built_in(name, text):
                check_unused(draft.rows, name)
        except (PolicyFault, Rejected) as error:
            cause = (
                message_of(error)
                if isinstance(error, Rejected)
                else Message("migration.untranslatable", why=message_of(error))
            )
            return self._say(Status.LEFT_OUT, item, left_out(_SUBJECTS[POLICY], cause))
        if here is not None and _is_same_policy(name, here.text, text):
            draft.confirm(item)
            self._say(Status.SAME, item, Message("migration.same", subject=_SUBJECTS[POLICY]))
        elif not origin.is_writable:
            if here is None or not self._accepts_policy(item, here.text, translated):
                return self._say(Status.LEFT_OUT, item, conflict_text(_SUBJECTS[POLICY], origin))
        elif why := self._write(item, origin, PutPolicy(name, translated)):
            return self._say(Status.LEFT_OUT, item, left_out(_SUBJECTS[POLICY], why))
        else:
            self._say(Status.PENDING, item, pending_text(_SUBJECTS[POLICY], exists=here is not None, is_wanted=True))
        return self._matching.add(item)

    def _accepts_policy(self, item: Item, here: str, there: str) -> bool:
        """True when a policy that was made here can stand for the source's, as it is or once it is adopted."""
        if self._adoption.includes_policy(item.name, here, there):
            return self._adopt(item, PutPolicy(item.name, there))
        is_usable = minio.is_same_text(here, there) and minio.is_no_wider_as_amazons(here)
        if is_usable:
            self._say(Status.NOTE, item, Message("migration.narrower-policy"))
        return is_usable

    def _policies_of(self, item: Item, names: Sequence[str]) -> tuple[str, ...]:
        """MinIO ignores an attached policy that does not exist."""
        unknown = [name for name in names if name not in self._export.policies and name not in minio.BUILT_IN]
        if unknown:
            self._say(Status.NOTE, item, Message("migration.unknown-policies", names=listed(unknown)))
        return tuple(name for name in names if name not in unknown)

    def _unusable(self, kind: str, names: Iterable[str], held: Sequence[str]) -> Message | None:
        """The first policy or group that does not mean what it does at the source.

        One that someone changed here stays with those who have it, since that change was meant for them.
        """
        for name in names:
            item = Item(kind, name)
            if item not in self._matching and not (name in held and self._draft.origin(item) is Origin.CHANGED):
                return Message("migration.policy-differs" if kind == POLICY else "migration.group-differs", name=name)
        return None

    def _group(self, name: str) -> None:
        draft, item, source = self._draft, Item(GROUP, name), self._export.groups[name]
        origin, here = draft.origin(item), queries.rights(draft.rows, of_group(name))
        policies = self._policies_of(item, self._export.group_policies.get(name, ()))
        blocker = self._unusable(POLICY, policies, (here or NONE).policies)
        start = SetRights(of_group(name), 0, created_at=draft.now, name=name)
        start = start if here is None else changed(of_group(name), here)
        wanted = _with(start, policies, (), is_disabled=source.is_disabled)
        if here is not None and not blocker and _has(here, wanted) and self._is_same_group(here, name, origin):
            draft.confirm(item)
            self._say(Status.SAME, item, Message("migration.same", subject=_SUBJECTS[GROUP]))
        elif not origin.is_writable:
            is_adoptable = here is not None and not blocker and self._adoption.includes_group(name, here)
            if not (is_adoptable and self._adopt(item, wanted)):
                return self._say(Status.LEFT_OUT, item, conflict_text(_SUBJECTS[GROUP], origin))
        elif why := blocker or self._write(item, origin, wanted):
            return self._block(item, origin, here, why, (_with(start, (), (), is_disabled=True),))
        else:
            self._say(Status.PENDING, item, pending_text(_SUBJECTS[GROUP], exists=here is not None, is_wanted=True))
        return self._matching.add(item)

    def _is_same_group(self, here: Rights, name: str, origin: Origin) -> bool:
        """A group that was created here is another group if it has other members."""
        if origin is not Origin.LOCAL:
            return here.name == name
        members = {queries.called(self._draft.rows, user) for user in queries.members_of(self._draft.rows, name)}
        return here.name == name and members <= set(self._export.groups[name].members or ())

    def _block(
        self, item: Item, origin: Origin, here: Rights | None, why: Message, changes: Sequence[ItemChange]
    ) -> None:
        """Keep a user or group without any access, so that an operator can give it a corrected policy."""
        rights = changes[-1]
        assert isinstance(rights, SetRights), "the last change takes its access away"
        refusal = None if here is not None and _has(here, rights) else self._write(item, origin, *changes)
        if refusal:
            return self._say(Status.LEFT_OUT, item, left_out(_SUBJECTS[item.kind], refusal))
        return self._say(Status.LEFT_OUT, item, Message("migration.disabled", subject=_SUBJECTS[item.kind], why=why))

    def _user(self, name: str) -> User | None:
        """Returns the user if its service accounts may be created."""
        draft, item, source = self._draft, Item(USER, name), self._export.users[name]
        origin, user = draft.origin(item), user_named_exactly(draft.rows, name)
        here = None if user is None else rights_of(draft.rows, user.id)
        policies = self._policies_of(item, self._export.user_policies.get(name, ()))
        groups = tuple(self._groups_of.get(name, ()))
        blocker = self._unusable(POLICY, policies, (here or NONE).policies)
        blocker = blocker or self._unusable(GROUP, groups, (here or NONE).groups)
        creation = [] if user is not None else [self._creation(name)]
        start = SetRights(of_user((user or creation[0]).id), 0)
        wanted = _with(start, policies, groups, is_disabled=source.is_disabled)
        if user is not None and here is not None and not blocker and _has(here, wanted) and self._is_same(user, origin):
            draft.confirm(item)
            self._say(Status.SAME, item, Message("migration.same", subject=_SUBJECTS[USER]))
        elif not origin.is_writable:
            is_adoptable = user is not None and not blocker and self._adoption.includes_user(user)
            if not (is_adoptable and self._adopt(item, wanted)):
                self._say(Status.LEFT_OUT, item, conflict_text(_SUBJECTS[USER], origin))
                return None
        elif user is None and (why := self._keys.blocker_of_own(name)):
            self._say(Status.LEFT_OUT, item, left_out(_SUBJECTS[USER], why))
            return None
        elif why := blocker or self._write(item, origin, *creation, wanted):
            self._block(item, origin, here, why, (*creation, _with(start, (), (), is_disabled=True)))
        else:
            self._say(Status.PENDING, item, pending_text(_SUBJECTS[USER], exists=user is not None, is_wanted=True))
        return user_named_exactly(draft.rows, name)

    def _is_same(self, user: User, origin: Origin) -> bool:
        """A user that was created here is the source's only if it has the same key and secret."""
        return origin is not Origin.LOCAL or (is_root(self._draft.rows, user.account) and self._keys.has_own(user))

    def _creation(self, name: str) -> CreateUser:
        has_namesake = queries.user_named(self._draft.rows, name.lower()) is not None
        user_id = UserId(self._entropy.token(_USER_ID_BYTES).hex())
        return CreateUser(user_id, name, "", self._root, is_case_sensitive=has_namesake)

    def _roots(self) -> User | None:
        """The user that has the service accounts of root. None: it was deleted here, or its name is taken."""
        draft, item = self._draft, Item(USER, ROOTS)
        if draft.origin(item) is Origin.ABSENT and self._counts[USER] < limits.users_max:
            creation = self._creation(ROOTS)
            rights = SetRights(of_user(creation.id), 0, (f"{READY_MADE}administrator",))
            draft.write(draft.step(item, creation, rights))
        user = user_named_exactly(draft.rows, ROOTS)
        return user if user is not None and is_root(draft.rows, user.account) else None

    def _remove(self, kind: str, wanted: Iterable[str]) -> None:
        draft, subject = self._draft, _SUBJECTS[kind]
        for name in sorted(set(marked_names(draft.rows, draft.source, kind)).difference(wanted)):
            item = Item(kind, name)
            origin = draft.origin(item)
            if origin is Origin.DELETED:
                draft.confirm(item)
            elif origin is Origin.CHANGED:
                self._say(Status.LEFT_OUT, item, Message("migration.gone-but-changed", subject=subject))
            elif held := draft.holds_back(kind, name, subject):
                self._say(Status.LEFT_OUT, item, held)
            elif why := draft.write(draft.step(item, _removal(draft.rows, item))):
                if kind == USER:
                    self._disable(item)
                outcome = "migration.gone-but-disabled" if kind == USER else "migration.gone-but-stays"
                self._say(Status.LEFT_OUT, item, Message(outcome, subject=subject, why=why))
            else:
                self._say(Status.PENDING, item, pending_text(subject, exists=True, is_wanted=False))

    def _disable(self, item: Item) -> None:
        user = user_named_exactly(self._draft.rows, item.name)
        assert user is not None, "an imported user exists"
        rights = _with(SetRights(of_user(user.id), 0), (), (), is_disabled=True)
        if not _has(rights_of(self._draft.rows, user.id), rights):
            self._draft.write(self._draft.step(item, rights))

    def _name_external(self) -> None:
        export = self._export
        own = {*export.users, export.root}
        for name in sorted({*export.user_policies, *export.external_policies} - own):
            self._say(Status.LEFT_OUT, Item(USER, name), Message("migration.external-user"))
        for name in sorted(export.group_policies.keys() - export.groups.keys()):
            self._say(Status.LEFT_OUT, Item(GROUP, name), Message("migration.external-group"))


def _with(start: SetRights, policies: tuple[str, ...], groups: tuple[str, ...], *, is_disabled: bool) -> SetRights:
    inline = _DENIED if is_disabled else ()
    return SetRights(start.holder, 0, policies, inline, "", groups, created_at=start.created_at, name=start.name)


def _has(here: Rights, wanted: SetRights) -> bool:
    is_same = set(here.policies) == set(wanted.policies) and set(here.groups) == set(wanted.groups)
    return is_plain(here) and is_same and here.inline == wanted.inline


def _removal(reader: Reader, item: Item) -> ItemChange:
    if item.kind == POLICY:
        return PutPolicy(item.name, "")
    if item.kind == GROUP:
        return SetRights(of_group(item.name), 0, is_gone=True)
    user = user_named_exactly(reader, item.name)
    assert user is not None, "an imported user exists"
    return DeleteUser(user.id)


def _is_built_in(name: str, text: str) -> bool:
    try:
        return minio.is_built_in(name, text)
    except PolicyFault:  # reported when it is translated
        return False


def _is_same_policy(name: str, stored: str, text: str) -> bool:
    """The same words with Amazon's meaning are another policy."""
    is_built_in = _is_built_in(name, text) and _is_built_in(name, stored)
    return is_minio_policy(stored) and (is_built_in or minio.is_same_text(stored, minio.wrap(text)))
