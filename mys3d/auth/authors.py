"""Work on a caller's behalf uses that caller's permissions.

Invariant: the same check accepts a configuration and lets its work go on. An author outlasts its session and the secret
of its key, but not its user, its role, its permissions, or a key that nothing has replaced.
Source: docs/decisions/0049.
"""

from collections.abc import Iterable
from typing import Final

import trio
from blake3 import blake3

from mys3d import limits
from mys3d.auth.decisions import decide_now
from mys3d.auth.needs import Need
from mys3d.auth.sessions import principal_of
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.access import Credential
from mys3d.model.authors import Author, AuthorKey
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.model.sessions import Session
from mys3d.policy.decide import Verdict
from mys3d.policy.facts import Context, Principal, facts_of
from mys3d.ports import Event, ObjectPorts
from mys3d.registry import queries, users
from mys3d.registry.transaction import Reader

# How a request arrived. Without them, a policy that demands TLS or a network would stop all work in the background.
_OF_REQUESTS: Final = (
    *("aws:sourceip", "aws:securetransport", "aws:useragent", "aws:referer"),
    *("s3:tlsversion", "s3:signatureversion", "s3:authtype", "s3:signatureage"),
)
_NO_KEY: Final = AccessKey("")


def author_of(reader: Reader, caller: Principal, context: Context) -> Author:
    """What is kept of the sender of a request. Raises S3Error AccessDenied: its access key was just deleted."""
    facts = facts_of(caller, "", (), context)
    said = tuple((name, values[0][: limits.audit_text_chars_max]) for name in _OF_REQUESTS if (values := facts(name)))
    session = caller.via or _session(Author(caller.user), caller.access_key, Instant(0))
    key = _key_of(reader, session.key) if session.key and not caller.is_root else None
    return Author(
        caller.user,
        caller.is_root,
        caller.member,
        None if caller.session and key is not None and not key.expires else key,  # a role outlives a key that lasts
        has_password=bool(session.login) and not caller.session,
        role=session.role,
        role_created_at=session.made_at,
        session=caller.session,
        texts=session.texts,
        policies=session.policies,
        session_facts=session.facts,
        request_facts=said,
    )


async def check(ports: ObjectPorts, author: Author | None, needs: Iterable[Need], event: Event | None = None) -> None:
    """Raise S3Error AccessDenied, with the reason, unless an author has all these permissions now; Unavailable.

    `author`: None for an operator, and for a configuration of release 0.2. `event`: of the request that asks, if any.
    """
    if author is None:
        return
    caller, context = _as_sender(ports, author)
    budget = None if event is None else event.budget
    for need in needs:
        await trio.lowlevel.checkpoint()
        verdict = await decide_now(ports, caller, need.action, need.resource, need.within(context), budget)
        if not verdict.is_allowed:
            if event is not None:
                event.refusal = verdict
            who = _called(ports.registry.view(), caller)
            refusal = Message("authors.lacks-permission", who=who, action=need.action, resource=need.resource_name)
            raise S3Error("AccessDenied", refusal)


async def decide(ports: ObjectPorts, author: Author, need: Need) -> Verdict:
    """The decision on one permission, for something that is left out instead of refused. Raises as `decide_now`."""
    await trio.lowlevel.checkpoint()
    caller, context = _as_sender(ports, author)
    return await decide_now(ports, caller, need.action, need.resource, need.within(context))


def _as_sender(ports: ObjectPorts, author: Author) -> tuple[Principal, Context]:
    caller = _principal(ports.registry.view(), author, ports.clock.now())
    return caller, Context(now=ports.clock.now, said=dict(author.request_facts))


def _called(reader: Reader, caller: Principal) -> Message:
    """Whose permission an operator has to restore."""
    if caller.session:
        return Message("authors.role-session", arn=caller.actor)
    user = queries.user(reader, UserId(caller.actor))
    return Message("authors.unknown") if user is None else Message("authors.user", name=user.name)


def _key_of(reader: Reader, access_key: AccessKey) -> AuthorKey:
    key = queries.credential(reader, access_key)
    if key is None:
        raise _gone(Message("authors.key-deleted", access_key=access_key))
    return AuthorKey(access_key, UserId(key.user), key.created_at, _digest(key), key.expires_at is not None)


def _digest(key: Credential) -> bytes:
    return blake3(key.policy.encode()).digest()


def _principal(reader: Reader, author: Author, now: Instant) -> Principal:
    """The author as the sender of a request now. Raises S3Error AccessDenied: it could send none."""
    if author.session:
        role = queries.rights(reader, author.member)
        if role is None or role.created_at != author.role_created_at:
            raise _gone(Message("authors.role-deleted", role=author.role))
    if author.has_password and queries.password(reader, UserId(author.member[1:] or author.user)) is None:
        raise _gone(Message("authors.password-deleted"))
    access_key = _NO_KEY if author.key is None else _working_key(reader, author.key, now)
    if author.session or author.texts or author.policies:
        return principal_of(access_key, _session(author, access_key, now))
    return Principal(access_key, author.user, author.is_root, member=author.member)


def _session(author: Author, access_key: AccessKey, now: Instant) -> Session:
    """One that only carries the limits of an author: it has no secret, and is never sealed."""
    return Session(
        *("", author.user, author.is_root, author.member, now, now, access_key, b""),
        name=author.session,
        made_at=author.role_created_at,
        texts=author.texts,
        policies=author.policies,
        facts=author.session_facts,
        role=author.role,
    )


def _working_key(reader: Reader, former: AuthorKey, now: Instant) -> AccessKey:
    """The key of an author, or a newer one of its user with the same policy. A key that expires has no successor."""
    own = queries.credential(reader, former.access_key)
    if own is not None and own.user == former.user and _works(own, now):
        return own.access_key
    for access_key in () if former.expires else users.access_keys(reader, former.user):
        key = queries.credential(reader, access_key)
        if key and key.created_at >= former.created_at and _digest(key) == former.policy_digest and _works(key, now):
            return access_key
    raise _gone(Message("authors.key-unusable", access_key=former.access_key))


def _works(key: Credential, now: Instant) -> bool:
    return not key.is_disabled and (key.expires_at is None or now < key.expires_at)


def _gone(what: Message) -> S3Error:
    return S3Error("AccessDenied", Message("authors.no-access", cause=what))
