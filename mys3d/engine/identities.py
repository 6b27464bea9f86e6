"""What is attached to a caller: its policies, those of its groups, and its limits.        Floor: engine.

Called by: operations, admin.
Law: it is looked up for each decision, so a right that was taken back no longer counts once that is applied. What
cannot be found allows nothing.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from mys3d.engine.sessions import end_of
from mys3d.errors import Unavailable
from mys3d.model.access import Credential, Rights, bare
from mys3d.model.names import AccessKey, UserId
from mys3d.policy.facts import Identity, Principal
from mys3d.policy.language import Policy
from mys3d.policy.ready_made import ACTIONS, parsed, text_of
from mys3d.registry import queries
from mys3d.registry.rights import READY_MADE, of_group, of_user
from mys3d.registry.transaction import Reader

_NOTHING: Final = parsed('{"Statement": {"Sid": "nothing", "Effect": "Deny", "Action": "*", "Resource": "*"}}')


def principal_of(reader: Reader, credential: Credential) -> Principal:
    """Whom an access key stands for: a user, and the account that it acts in."""
    if credential.is_root:
        root = UserId(credential.access_key)
        return Principal(credential.access_key, root, is_root=True, sealed=credential.sealed_secret)
    return acting_as(reader, UserId(credential.user), credential)


def acting_as(reader: Reader, user_id: UserId, credential: Credential | None = None) -> Principal:
    """A user as the sender of a request. `credential`: None: it is only considered what it may do."""
    user = queries.user(reader, user_id)
    access_key = AccessKey("") if credential is None else credential.access_key
    sealed = b"" if credential is None else credential.sealed_secret
    if user is None or not user.account:
        return Principal(access_key, user_id, is_root=False, sealed=sealed)
    return Principal(access_key, UserId(user.account), is_root=False, member=of_user(user_id), sealed=sealed)


def identified(reader: Reader, principal: Principal) -> Principal:
    """The same caller, with what is attached to it now. A caller without access key is one that is only considered.

    Raises Unavailable when its secret was replaced since it was compared: only another request can tell which it has.
    """
    if principal.sealed:
        credential = queries.credential(reader, principal.access_key)
        if credential is not None and credential.sealed_secret != principal.sealed:
            raise Unavailable(f"the secret of access key {principal.access_key} was replaced or sealed again meanwhile")
    if not principal.user or (principal.is_root and principal.via is None):
        return principal
    rights = queries.rights(reader, principal.member or of_user(principal.user))
    limits = [*limits_of_credential(reader, principal)]
    if rights is None and not limits and not principal.member:
        return principal
    if rights is not None and rights.boundary:
        limits.append((f"the boundary {_shown(rights.boundary)}", named_policy(reader, rights.boundary)))
    name = _name_of(reader, principal, rights)
    denied: tuple[tuple[str, Policy], ...] = ()
    head = queries.rights(reader, of_user(principal.user)) if principal.member else None
    if head is not None:
        denied = tuple(_denied_to(reader, head))
        if head.boundary:
            limits.append((f"the boundary {_shown(head.boundary)} of the account", named_policy(reader, head.boundary)))
    if rights is None:
        return replace(principal, identity=Identity(name, denied, tuple(limits)))
    attached = (*denied, *_attached(reader, rights, "the role" if principal.session else "the user"))
    return replace(principal, identity=Identity(name, attached, tuple(limits), rights.path, rights.tags))


def _denied_to(reader: Reader, head: Rights) -> Iterator[tuple[str, Policy]]:
    """What the head of an account is denied. It could make a member that may do it otherwise."""
    for place, policy in _attached(reader, head, "the account"):
        denying = tuple(statement for statement in policy.statements if statement.is_deny)
        if denying:
            yield place, Policy(denying)


def _name_of(reader: Reader, principal: Principal, rights: Rights | None) -> str:
    if principal.session:
        return f"{'' if rights is None else bare(rights.name)}/{principal.session}"
    user = queries.user(reader, UserId(principal.member[1:]) if principal.member else principal.user)
    return "" if user is None else bare(user.name) if user.account else user.name


def limits_of_credential(reader: Reader, principal: Principal) -> Iterator[tuple[str, Policy]]:
    """What its access key, or its temporary credentials, leave of the rights of a caller."""
    session = principal.via
    if (
        session is not None
        and (session.name or session.login or session.is_console)
        and (ended := end_of(reader, session))
    ):
        yield ended, _NOTHING
    if session is not None and (session.texts or session.policies):
        found = (*map(parsed, session.texts), *(named_policy(reader, name) for name in session.policies))
        yield "the policy of the session", Policy(tuple(each for policy in found for each in policy.statements))
    key = principal.access_key if session is None else session.key
    if not key or principal.session:  # whoever assumed a role has its rights, and left its own behind
        return
    credential = queries.credential(reader, key)
    if credential is None or credential.is_disabled:
        yield f"the access key, which was {'deleted' if credential is None else 'disabled'},", _NOTHING
    elif credential.policy:
        yield "the policy of the access key", parsed(credential.policy)


def _attached(reader: Reader, rights: Rights, holder: str) -> Iterator[tuple[str, Policy]]:
    yield from _of_holder(reader, rights, holder)
    for name in rights.groups:
        group = queries.rights(reader, of_group(name))
        if group is not None:
            yield from _of_holder(reader, group, f"the group {name}")


def _of_holder(reader: Reader, rights: Rights, holder: str) -> Iterator[tuple[str, Policy]]:
    for name in rights.policies:
        yield f"the policy {_shown(name)} of {holder}", named_policy(reader, name)
    for name, text in rights.inline:
        yield f"the policy {name} of {holder}", parsed(text)


def named_policy(reader: Reader, name: str) -> Policy:
    """A stored or ready-made policy. One that does not exist denies everything."""
    if name.startswith(READY_MADE):
        return parsed(text_of(_shown(name))) if _shown(name) in ACTIONS else _NOTHING
    found = queries.policy(reader, name)
    return _NOTHING if found is None else parsed(found.text)


def _shown(name: str) -> str:
    return name.removeprefix(READY_MADE)
