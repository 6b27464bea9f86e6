"""How someone gets into the console, and stays signed in.

Invariant: a session is a set of temporary credentials, sealed in a cookie: every node of the cluster knows it, and it
ends with a sign-out, or with the access key or password that began it. Links to objects carry its access key and token
as well, and people pass them on: so both open the console only together with a seal, which stands in the cookie alone.
What is unknown costs what a wrong secret does.
"""

import hmac
from base64 import urlsafe_b64decode, urlsafe_b64encode
from contextlib import suppress
from typing import Final

from blake3 import blake3
from cryptography.exceptions import InvalidTag
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.access.users import new_secret
from mys3d.auth import sessions
from mys3d.auth.identities import principal_of
from mys3d.auth.vault import NONCE_BYTES
from mys3d.console.frame.parts import Parts
from mys3d.console.frame.visitor import Visitor
from mys3d.errors import S3Error, Unavailable
from mys3d.iam.passwords import Login, begin_by_password
from mys3d.messages import Message
from mys3d.model.access import Credential
from mys3d.model.names import AccessKey, Instant
from mys3d.model.sessions import Session
from mys3d.registry import queries

_BETWEEN: Final = "."  # an access key has none, nor has a token
_SEAL: Final = b"mys3d 2026 ticket of the console "
_FORM: Final = "mys3d 2026 token of the forms of a console session"


async def begin_by_key(parts: Parts, access_key: str, secret: str) -> str | None:
    """The ticket of someone with a lasting access key. None: it is not accepted. Raises Unavailable.

    Who is known here gets in without a majority of the voters: the console says then what is wrong.
    """
    try:
        await parts.services.ports.registry.barrier()
    except Unavailable:
        if ticket := _begin_by_key(parts, access_key, secret):
            return ticket
        raise
    return _begin_by_key(parts, access_key, secret)


def _begin_by_key(parts: Parts, access_key: str, secret: str) -> str | None:
    now = parts.services.ports.clock.now()
    found = queries.credential(parts.services.ports.registry.view(), AccessKey(access_key))
    accepted = ("",) if found is None else parts.services.vault.accepted(found.access_key, found.sealed_secret, now)
    is_right = any(hmac.compare_digest(each.encode(), secret.encode()) for each in accepted)
    if found is None or not is_right or queries.is_key_refused(parts.services.ports.registry.view(), found):
        return None
    if found.expires_at is not None and found.expires_at <= now:
        return None
    return ticket_of(parts, _session(parts, found, secret))


def begin_as_user(parts: Parts, login: Login) -> str:
    """The ticket of a user with a password that need not be changed."""
    access_key, session = begin_by_password(parts.services, login, limits.console_session_seconds)
    return ticket_of(parts, session, access_key)


async def begin_as_root(parts: Parts) -> str:
    """The ticket of someone who came by a link. Raises Unavailable, S3Error InvalidAccessKeyId."""
    registry, now = parts.services.ports.registry, parts.services.ports.clock.now()
    found = await registry.scan(queries.current_root_key)
    if found is None:
        raise S3Error("InvalidAccessKeyId", Message("pages.no-root-key"))
    if queries.is_key_refused(registry.view(), found):
        raise S3Error("InvalidAccessKeyId", Message("minio_access.root-refused"))
    return ticket_of(
        parts, _session(parts, found, parts.services.vault.accepted(found.access_key, found.sealed_secret, now)[0])
    )


def _session(parts: Parts, key: Credential, secret: str) -> Session:
    ports = parts.services.ports
    who, now = principal_of(ports.registry.view(), key), ports.clock.now()
    ends_at = Instant(now + limits.console_session_seconds * 1000)
    return Session(
        secret=new_secret(ports.entropy),
        user=who.user,
        is_root=who.is_root,
        member=who.member,
        issued_at=now,
        ends_at=ends_at if key.expires_at is None else min(ends_at, key.expires_at),
        key=key.access_key,
        key_mark=sessions.mark_of(secret),
    )


def ticket_of(parts: Parts, session: Session, access_key: AccessKey | None = None) -> str:
    """What the browser of someone keeps. `access_key`: of the session; None: a new one."""
    entropy = parts.services.ports.entropy
    access_key = access_key or sessions.new_access_key(entropy)
    session = replace(session, is_console=True)
    token = sessions.seal(parts.services.vault, access_key, session, entropy.token(NONCE_BYTES))
    nonce, text = entropy.token(NONCE_BYTES), f"{access_key}{_BETWEEN}{token}"
    seal = nonce + parts.services.vault.sessions.encrypt(nonce, b"", _SEAL + text.encode())
    return f"{text}{_BETWEEN}{urlsafe_b64encode(seal).decode().rstrip('=')}"


def ticket_for(parts: Parts, access_key: str, token: str) -> str:
    """The same of credentials that STS gave. Raises S3Error: InvalidToken, ExpiredToken."""
    session = sessions.unseal(parts.services.vault, access_key, token, parts.services.ports.clock.now())
    return ticket_of(parts, session, AccessKey(access_key))


def _is_sealed(parts: Parts, text: str, seal: str) -> bool:
    try:
        found = urlsafe_b64decode(seal + "=" * (-len(seal) % 4))
        parts.services.vault.sessions.decrypt(found[:NONCE_BYTES], found[NONCE_BYTES:], _SEAL + text.encode())
    except (InvalidTag, ValueError):
        return False
    return True


async def confirmed_visitor(parts: Parts, ticket: str, remote: str, scheme: str) -> Visitor | None:
    """As `visitor_of`, by everything acknowledged so far. Without a majority, by what this node knows."""
    with suppress(Unavailable):  # the console has to explain the outage
        await parts.services.ports.registry.barrier()
    return visitor_of(parts, ticket, remote, scheme)


def visitor_of(parts: Parts, ticket: str, remote: str, scheme: str) -> Visitor | None:
    """Who has a ticket. None: nobody, or it has ended."""
    text, _, seal = ticket.rpartition(_BETWEEN)
    if not _is_sealed(parts, text, seal):
        return None
    access_key, _, token = text.partition(_BETWEEN)
    services, now = parts.services, parts.services.ports.clock.now()
    try:
        session = sessions.unseal(services.vault, access_key, token, now)
    except S3Error:
        return None
    # A cookie of release 0.2 lacks the mark, so signing out could not end it.
    if not session.is_console or not sessions.is_alive(services.ports.registry.view(), services.vault, session, now):
        return None
    key = AccessKey(access_key)
    return Visitor(parts, key, session, token, sessions.principal_of(key, session), remote, scheme)


def form_token(session: Session) -> str:
    """What every change has to bring along: pages of other origins cannot read it."""
    return blake3(session.secret.encode(), derive_key_context=_FORM).hexdigest(16)
