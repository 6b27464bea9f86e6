"""What is attached to a caller: its policies, those of its groups, and its limits.

Invariant: it is looked up for each decision, so a right that was taken back no longer counts once that is applied. What
cannot be found allows nothing. A lookup parses no policy, and gives what the rows said at one moment.
"""

import math
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.auth.sessions import end_of
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.access import Credential, Rights, bare
from mys3d.model.names import AccessKey, UserId
from mys3d.policy.facts import Identity, Principal
from mys3d.policy.language import Combined, Policy
from mys3d.policy.origins import Origin
from mys3d.policy.ready_made import ACTIONS, parsed, text_of
from mys3d.policy.stored import StoredPolicy, stored
from mys3d.policy.work import Steps
from mys3d.registry import queries
from mys3d.registry.rights import READY_MADE, of_group, of_user
from mys3d.registry.transaction import Reader

_NOTHING: Final = parsed('{"Statement": {"Sid": "nothing", "Effect": "Deny", "Action": "*", "Resource": "*"}}')
_READY_MADE: Final = {f"{READY_MADE}{name}": stored(text_of(name)) for name in ACTIONS}
_NAMED_ONLY: Final = ((Origin("origin.not-looked-up"), _NOTHING),)
_SESSION_POLICY: Final = Origin("origin.session-policy")
_KEY_POLICY: Final = Origin("origin.key-policy")
_ROW_WORK: Final = 8  # of reading one row, and one more for each `_ROW_CHARS` of it
_ROW_CHARS: Final = 512


def principal_of(reader: Reader, credential: Credential) -> Principal:
    """Whom an access key stands for: a user, and the account that it acts in."""
    if credential.is_root:
        return Principal(credential.access_key, credential.root_id, is_root=True, sealed=credential.sealed_secret)
    return acting_as(reader, UserId(credential.user), credential)


def acting_as(reader: Reader, user_id: UserId, credential: Credential | None = None) -> Principal:
    """A user as the sender of a request. `credential`: None: it is only considered what it may do."""
    user = queries.user(reader, user_id)
    access_key = AccessKey("") if credential is None else credential.access_key
    sealed = b"" if credential is None else credential.sealed_secret
    if user is None or not user.account:
        return Principal(access_key, user_id, is_root=False, sealed=sealed)
    return Principal(access_key, UserId(user.account), is_root=False, member=of_user(user_id), sealed=sealed)


class _Lookup:
    """Reads named policies until that has taken `work_max`. Further ones are only noted, and deny everything."""

    __slots__ = ("is_whole", "known", "names", "reader", "work", "work_max")

    def __init__(self, reader: Reader, work_max: float, known: dict[str, Policy] | None = None) -> None:
        self.reader: Final = reader
        self.work_max: Final = work_max
        self.known: Final = known or {}
        self.names: Final[list[str]] = []
        self.work = 0
        self.is_whole = True

    def named(self, name: str) -> Policy:
        """A stored or ready-made policy. One that does not exist denies everything."""
        if name.startswith(READY_MADE):
            return _READY_MADE.get(name, _NOTHING)
        self.names.append(name)
        if name in self.known:
            return self.known[name]
        if self.work > self.work_max:
            self.is_whole = False
            return _NOTHING
        row = queries.policy(self.reader, name)
        if row is None:
            return _NOTHING
        self.work += _ROW_WORK + len(row.text) // _ROW_CHARS
        for _, _, text in row.versions:
            self.work += len(text) // _ROW_CHARS
        return stored(row.text, is_strict=row.is_strict)

    def limit(self, name: str) -> Policy:
        """The same as a limit. In release 0.2 a limit had to allow the tags of an upload too."""
        policy = self.named(name)
        is_old = isinstance(policy, StoredPolicy) and not policy.is_strict
        return stored(policy.text, is_strict=False, is_limit=True) if is_old else policy


def identified(reader: Reader, principal: Principal) -> Principal:
    """The same caller, with what is attached to it now. A caller without access key is one that is only considered.

    Reads up to 900 rows without a pause; a request uses `identified_briefly`, and then `identifying`.
    Raises Unavailable when its secret was replaced since it was compared: only another request can tell which it has.
    """
    caller = identified_briefly(reader, principal, math.inf)
    assert caller is not None
    return caller


def identified_briefly(
    reader: Reader, principal: Principal, work_max: float = limits.decision_lookup_work_max
) -> Principal | None:
    """As `identified`. None: it has more policies than are read without a pause."""
    check_credential(reader, principal)
    if not principal.user or (principal.is_root and principal.via is None):
        return principal
    rights = queries.rights(reader, principal.member or of_user(principal.user))
    if rights is None and principal.via is None and not principal.member:  # most callers; only a key may limit them
        found = tuple(_limits_of_key(reader, principal))
        return (
            replace(principal, identity=Identity(_name_of(reader, principal, None), (), found)) if found else principal
        )
    lookup = _Lookup(reader, work_max)
    caller = _identified(lookup, principal, rights)
    return caller if lookup.is_whole else None


def identifying(view: Callable[[], Reader], principal: Principal) -> Steps[Principal]:
    """As `identified`, in steps. Raises Unavailable also when its policies change meanwhile.

    Named policies are read twice. If both readings agree, they held at the moment between them, when the rest is read.
    """
    holder = principal.member or of_user(principal.user)
    noting = _Lookup(view(), -1)
    _identified(noting, principal, queries.rights(view(), holder))
    before = yield from _reading(view, noting.names)
    check_credential(view(), principal)
    lookup = _Lookup(view(), -1, before)
    caller = _identified(lookup, principal, queries.rights(view(), holder))
    if not lookup.is_whole or before != (yield from _reading(view, noting.names)):
        raise Unavailable(Message("keys.policies-changed"))
    return caller


def _reading(view: Callable[[], Reader], names: Iterable[str]) -> Steps[dict[str, Policy]]:
    policies: dict[str, Policy] = {}
    yield limits.decision_slice_work  # for the rows of its groups
    for name in dict.fromkeys(names):
        lookup = _Lookup(view(), math.inf)
        policies[name] = lookup.named(name)
        yield lookup.work
    return policies


def check_credential(reader: Reader, principal: Principal) -> None:
    """Raise Unavailable when a caller was verified against rows that have changed since, as on a node that lagged."""
    session = principal.via
    if principal.key_generation is not None and principal.key_generation < queries.key_generation(reader):
        raise Unavailable(Message("keys.session-key-rotated"))
    name = principal.access_key if session is None else session.key
    credential = queries.credential(reader, name) if principal.sealed else None
    if credential is None:
        return
    if credential.sealed_secret != principal.sealed:
        raise Unavailable(Message("keys.secret-replaced", access_key=name))
    if credential.expires_at is not None and credential.expires_at <= principal.verified_at:
        raise Unavailable(Message("keys.expired-meanwhile", access_key=name))
    if credential.is_root and queries.is_key_refused(reader, credential):  # no policy limits root
        raise Unavailable(Message("minio_access.key-refused-meanwhile", access_key=name))


def _identified(lookup: _Lookup, principal: Principal, rights: Rights | None) -> Principal:
    reader = lookup.reader
    found = [*_limits_of_session(lookup, principal), *_limits_of_key(reader, principal)]
    if rights is None and not found and not principal.member:
        return principal
    if rights is not None and rights.boundary:
        found.append(
            (Origin("origin.boundary", rights.boundary.removeprefix(READY_MADE)), lookup.limit(rights.boundary))
        )
    name = _name_of(reader, principal, rights)
    denied: tuple[tuple[Origin, Policy], ...] = ()
    head = queries.rights(reader, of_user(principal.user)) if principal.member else None
    if head is not None:
        # What the head of an account is denied holds for all. It could make a member that may do it otherwise.
        of_head = _attached(lookup, head, "origin.account-policy")
        denied = tuple((origin, Combined((policy,), only_denies=True)) for origin, policy in of_head)
        if head.boundary:
            origin = Origin("origin.account-boundary", head.boundary.removeprefix(READY_MADE))
            found.append((origin, lookup.limit(head.boundary)))
    if rights is None:
        return replace(principal, identity=Identity(name, denied, tuple(found)))
    attached = (
        *denied,
        *_attached(lookup, rights, "origin.role-policy" if principal.session else "origin.user-policy"),
    )
    return replace(principal, identity=Identity(name, attached, tuple(found), rights.path, rights.tags))


def without_policies(reader: Reader, principal: Principal) -> Principal:
    """The same caller with its name, path and tags: to name it, and never to decide on it."""
    rights = queries.rights(reader, principal.member or of_user(principal.user))
    path, tags = ("/", ()) if rights is None else (rights.path, rights.tags)
    return replace(principal, identity=Identity(_name_of(reader, principal, rights), (), _NAMED_ONLY, path, tags))


def _name_of(reader: Reader, principal: Principal, rights: Rights | None) -> str:
    if principal.session:
        return f"{'' if rights is None else bare(rights.name)}/{principal.session}"
    user = queries.user(reader, UserId(principal.member[1:]) if principal.member else principal.user)
    return "" if user is None else bare(user.name) if user.account else user.name


def limits_of_credential(reader: Reader, principal: Principal) -> Iterator[tuple[Origin, Policy]]:
    """What its access key, or its temporary credentials, leave of the rights of a caller."""
    yield from _limits_of_session(_Lookup(reader, math.inf), principal)
    yield from _limits_of_key(reader, principal)


def _limits_of_session(lookup: _Lookup, principal: Principal) -> Iterator[tuple[Origin, Policy]]:
    session, reader = principal.via, lookup.reader
    if (
        session is not None
        and (session.name or session.login or session.is_console)
        and (ended := end_of(reader, session))
    ):
        yield ended, _NOTHING
    if session is not None and (session.texts or session.policies):
        parts = (*map(stored, session.texts), *map(lookup.limit, session.policies))
        yield _SESSION_POLICY, parts[0] if len(parts) == 1 else Combined(parts)


def _limits_of_key(reader: Reader, principal: Principal) -> Iterator[tuple[Origin, Policy]]:
    session = principal.via
    key = principal.access_key if session is None else session.key
    if not key or principal.session:  # whoever assumed a role has its rights, and left its own behind
        return
    credential = queries.credential(reader, key)
    if credential is None or queries.is_key_refused(reader, credential):
        yield Origin("origin.deleted-key" if credential is None else "origin.disabled-key"), _NOTHING
    elif credential.policy:
        yield _KEY_POLICY, stored(credential.policy)


def _attached(lookup: _Lookup, rights: Rights, kind: str) -> Iterator[tuple[Origin, Policy]]:
    yield from _of_holder(lookup, rights, kind, "")
    for name in rights.groups:
        group = queries.rights(lookup.reader, of_group(name))
        if group is not None:
            yield from _of_holder(lookup, group, "origin.group-policy", name)


def _of_holder(lookup: _Lookup, rights: Rights, kind: str, group: str) -> Iterator[tuple[Origin, Policy]]:
    for name in rights.policies:
        yield Origin(kind, name.removeprefix(READY_MADE), group), lookup.named(name)
    for name, text in rights.inline:
        yield Origin(kind, name, group), stored(text, is_strict=name in rights.strict)


def named_policy(reader: Reader, name: str) -> Policy:
    """A stored or ready-made policy. One that does not exist denies everything."""
    return _Lookup(reader, math.inf).named(name)
