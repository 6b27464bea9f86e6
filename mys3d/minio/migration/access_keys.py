"""The access keys of a MinIO's users, and its service accounts.

Invariant: a key is written in one entry with its policy, its expiry and its status, and only for a user that came from
the same source. One whose policy cannot be translated is disabled, and denies everything.
"""

import hmac
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.users import check_key
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.errors import Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.minio.account import ROOTS
from mys3d.minio.migration.buckets import is_root
from mys3d.minio.migration.draft import Draft, Origin, Status, conflict_text, left_out, pending_text
from mys3d.minio.migration.iam_export import Export, ServiceAccount
from mys3d.model.access import Credential, User, is_minio_policy
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.policy import minio
from mys3d.policy.language import PolicyFault
from mys3d.policy.ready_made import DENIAL
from mys3d.ports import Entropy
from mys3d.registry import queries
from mys3d.registry.commands import ChangeKey, CreateKey, DeleteKey
from mys3d.registry.import_marks import KEY, USER, Item, marked_names
from mys3d.registry.import_steps import ImportStep, ItemChange

SERVICE_ACCOUNT: Final = "service account"  # the kind of its findings
_SERVICE_ACCOUNT: Final = Message("migration.the-service-account")


@dataclass(frozen=True, slots=True)
class _Key:
    """As it should be here."""

    owner: str  # the name of its user here
    secret: str = field(repr=False)
    policy: str = ""
    expires_at: Instant | None = None
    is_disabled: bool = False
    title: str = ""
    description: str = ""
    blocker: Message | None = None  # why it has no access


class Keys:
    """The methods are called in the order in which they stand, around the changes of users."""

    def __init__(self, draft: Draft, export: Export, vault: Vault, entropy: Entropy) -> None:
        self._draft, self._export, self._vault, self._entropy = draft, export, vault, entropy
        self._wanted: Final[dict[str, _Key]] = {}
        self._blockers: Final[dict[str, Message]] = {}  # of the keys of users
        self._settled: Final[set[str]] = set()
        for name, user in export.users.items():
            if why := _invalid(name, user.secret_key):
                self._blockers[name] = why
            else:
                self._wanted[name] = _Key(name, user.secret_key)
        for name, account in export.service_accounts.items():
            if why := _invalid(name, account.secret_key) or self._without_parent(name, account):
                draft.say(Status.LEFT_OUT, SERVICE_ACCOUNT, name, left_out(_SERVICE_ACCOUNT, why))
            else:
                self._wanted[name] = self._of_account(account)

    def _without_parent(self, name: str, account: ServiceAccount) -> Message | None:
        export, parent = self._export, account.parent
        if name in export.users:
            return Message("migration.key-of-user")
        if account.is_external:
            return Message("migration.external-parent", parent=parent)
        if parent in export.users:
            return Message("migration.reserved-parent", parent=ROOTS) if parent == ROOTS else None
        if export.root:
            return None if parent == export.root else Message("migration.no-parent", parent=parent)
        was_roots = self._owner_here(name) == ROOTS and self._draft.origin(Item(KEY, name)) is not Origin.LOCAL
        if is_root(self._draft.rows, parent) or was_roots:
            return None
        return Message("migration.unknown-parent", parent=parent)

    def _of_account(self, account: ServiceAccount) -> _Key:
        export, most = self._export, limits.key_words_chars_max
        owner = account.parent if account.parent in export.users else ROOTS
        words = account.name[:most], account.description[:most]
        key = _Key(owner, account.secret_key, "", account.expires_at, account.is_disabled, *words)
        groups = [name for name in account.groups or () if name in export.groups]
        try:
            if account.policy is None:
                raise PolicyFault(Message("migration.policy-not-exported"))
            key = replace(
                key, policy="" if minio.is_blank(account.policy) else minio.translate_identity(account.policy)
            )
        except PolicyFault as fault:
            return replace(
                key,
                policy=DENIAL,
                is_disabled=True,
                blocker=Message("migration.key-policy-untranslatable", why=message_of(fault)),
            )
        if lost := next((name for name in groups if owner not in (export.groups[name].members or ())), ""):
            return replace(
                key, policy=DENIAL, is_disabled=True, blocker=Message("migration.group-without-parent", group=lost)
            )
        return key

    def _here(self, name: str) -> Credential | None:
        return queries.credential(self._draft.rows, AccessKey(name))

    def _owner_here(self, name: str) -> str:
        here = self._here(name)
        user = None if here is None else queries.user(self._draft.rows, UserId(here.user))
        return "" if user is None else user.name

    def _say(self, status: Status, name: str, text: Callable[..., Message]) -> None:
        """The key of a user is reported as a part of that user, and only if something is the matter with it.

        `text` gets the subject of its sentence, which depends on that.
        """
        kind, subject = self._called(name)
        if kind == SERVICE_ACCOUNT or status is not Status.SAME:
            self._draft.say(status, kind, name, text(subject=subject))

    def _called(self, name: str) -> tuple[str, Message]:
        """The kind and the subject of the findings about a key."""
        if name not in self._export.users and name != self._owner_here(name):
            return SERVICE_ACCOUNT, _SERVICE_ACCOUNT
        return USER, Message("migration.the-access-key")

    def remove_stale(self) -> None:
        """Delete the imported keys that the source no longer has, or has for another user."""
        draft = self._draft
        for name in marked_names(draft.rows, draft.source, KEY):
            item, wanted = Item(KEY, name), self._wanted.get(name)
            origin = draft.origin(item)
            if wanted is not None and (origin is not Origin.IMPORTED or not self._has_moved(name, wanted)):
                continue
            kind, subject = self._called(name)
            if origin is Origin.CHANGED:
                self._say(Status.LEFT_OUT, name, partial(Message, "migration.gone-but-changed"))
            elif origin is Origin.DELETED:
                draft.confirm(item)
            elif wanted is None and (held := draft.holds_back(kind, name, subject)):
                draft.say(Status.LEFT_OUT, kind, name, held)
            else:
                self._say(Status.PENDING, name, partial(pending_text, exists=True, is_wanted=False))
                draft.write(draft.step(item, DeleteKey(AccessKey(name))))

    def _has_moved(self, name: str, wanted: _Key) -> bool:
        """True when the source has given a key to another user. One that was renamed here keeps its keys."""
        owner = self._owner_here(name)
        origins = self._draft.origin(Item(USER, wanted.owner)), self._draft.origin(Item(USER, owner))
        return owner != wanted.owner and origins != (Origin.DELETED, Origin.LOCAL)

    def update_existing(self) -> None:
        for name, wanted in self._wanted.items():
            here = self._here(name)
            origin = self._draft.origin(Item(KEY, name))
            is_edited = origin is Origin.CHANGED and self._owner_here(name) == wanted.owner
            if here is not None and (origin is Origin.IMPORTED or is_edited):
                self._settle(name, UserId(here.user))

    def blocker_of_own(self, name: str) -> Message | None:
        """Why a new user cannot have its access key. None: it can."""
        if self._here(name) is not None:
            return Message("migration.key-of-root" if is_root(self._draft.rows, name) else "migration.key-of-other")
        return self._blockers.get(name)

    def has_own(self, user: User) -> bool:
        here, wanted = self._here(user.name), self._wanted.get(user.name)
        return here is not None and wanted is not None and here.user == user.id and self._has_secret(here, wanted)

    def has_only_those_of_source(self, user: User) -> bool:
        """True when a user has its own key, and each of its keys is the same at the source."""
        for name in queries.access_keys(self._draft.rows, user.id):
            here, wanted = self._here(name), self._wanted.get(name)
            if here is None or wanted is None or wanted.owner != user.name or not self._is_same(here, wanted):
                return False
        return self.has_own(user)

    def own_key(self, name: str, user: UserId) -> ImportStep:
        """The step that gives a new user its key."""
        self._settled.add(name)
        return self._step(name, user)

    def create_service_accounts(self, owners: Mapping[str, User], roots: Callable[[], User | None]) -> None:
        """`owners`: the users that are as at the source, or have no access."""
        for name, wanted in self._wanted.items():
            if name in self._settled:
                continue
            if (owner := roots() if wanted.owner == ROOTS != name else owners.get(wanted.owner)) is not None:
                self._settle(name, owner.id)
            elif name != wanted.owner:
                self._say(Status.LEFT_OUT, name, partial(Message, "migration.owner-differs", user=wanted.owner))
        for name, why in self._blockers.items():
            if name in owners:
                self._say(Status.LEFT_OUT, name, partial(left_out, why=why))

    def _settle(self, name: str, user: UserId) -> None:
        draft, item, wanted, here = self._draft, Item(KEY, name), self._wanted[name], self._here(name)
        origin = draft.origin(item)
        self._settled.add(name)
        if here is not None and here.user == user and self._is_same(here, wanted):
            draft.confirm(item)
            status, text = Status.SAME, partial(Message, "migration.same")
        elif not origin.is_writable:
            return self._say(Status.LEFT_OUT, name, partial(conflict_text, origin=origin))
        elif why := draft.write(self._step(name, user)):
            if here is not None:  # it must not keep what the source has taken from it
                draft.write(draft.step(item, DeleteKey(here.access_key)))
            return self._say(Status.LEFT_OUT, name, partial(left_out, why=why))
        else:
            status, text = Status.PENDING, partial(pending_text, exists=here is not None, is_wanted=True)
        if wanted.blocker:
            status, text = Status.LEFT_OUT, partial(Message, "migration.key-disabled", why=wanted.blocker)
        return self._say(status, name, text)

    def _step(self, name: str, user: UserId) -> ImportStep:
        key, wanted, vault = AccessKey(name), self._wanted[name], self._vault
        sealed = vault.seal(key, wanted.secret, self._entropy.token(NONCE_BYTES))
        fields = wanted.expires_at, wanted.policy, wanted.title, wanted.description
        changes: list[ItemChange] = [] if self._here(name) is None else [DeleteKey(key)]
        changes.append(CreateKey(key, sealed, user, vault.generation, *fields))
        if wanted.is_disabled:
            changes.append(ChangeKey(key, is_disabled=True))
        return self._draft.step(Item(KEY, name), *changes)

    def _is_same(self, here: Credential, wanted: _Key) -> bool:
        are_of_minio = is_minio_policy(here.policy) and is_minio_policy(wanted.policy)
        has_policy = here.policy == wanted.policy or (are_of_minio and minio.is_same_text(here.policy, wanted.policy))
        fields = here.expires_at, here.is_disabled, here.title, here.description
        has_fields = fields == (wanted.expires_at, wanted.is_disabled, wanted.title, wanted.description)
        return has_policy and has_fields and self._has_secret(here, wanted)

    def _has_secret(self, here: Credential, wanted: _Key) -> bool:
        try:
            secret = self._vault.open(here.access_key, here.sealed_secret)
        except Unavailable:  # a backup was restored with new secrets, so this one no longer works
            return False
        return hmac.compare_digest(secret.encode(), wanted.secret.encode())


def _invalid(access_key: str, secret: str) -> Message | None:
    """Why no client could sign with a key here. None: it could."""
    if not access_key or not secret:
        return Message("migration.secret-not-exported")
    try:
        check_key(calls.CreateKey("", access_key=access_key, secret_key=secret))
    except Rejected as refusal:
        return message_of(refusal)
    return None
