"""Tokens of temporary credentials.

Invariant: a token is sealed with AES-256-GCM under a key derived from the cluster key, and bound to its access key. So
every node accepts it at once, and no row has to be written or removed. Another cluster key ends all sessions: anyone
who knew the old one could seal any token.
Source: NIST SP 800-38D; docs/decisions/0031.
"""

import binascii
import zlib
from base64 import b32encode, urlsafe_b64decode, urlsafe_b64encode
from typing import Final

import msgspec
from blake3 import blake3
from cryptography.exceptions import InvalidTag

from mys3d import limits
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.access import DISABLED
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.model.sessions import Session
from mys3d.policy.facts import Principal
from mys3d.policy.origins import Origin
from mys3d.ports import Entropy
from mys3d.registry import queries
from mys3d.registry.rights import of_group, of_user
from mys3d.registry.sign_outs import is_signed_out
from mys3d.registry.transaction import Reader

_PREFIX: Final = "ASIA"  # what temporary access keys begin with: some tools look at it
_FORMAT: Final = b"\x01"
_HEAD_BYTES: Final = 5  # the format, and the number of the cluster key
_MARK: Final = "mys3d 2026 secret that asked for a session"
_MARK_BYTES: Final = 8
_decoder: Final = msgspec.msgpack.Decoder(Session)


def new_access_key(entropy: Entropy) -> AccessKey:
    return AccessKey(_PREFIX + b32encode(entropy.token(10)).decode())


def seal(vault: Vault, access_key: AccessKey, session: Session, nonce: bytes) -> str:
    """The token of a session. Raises S3Error PackedPolicyTooLarge. A nonce is random and never used twice."""
    assert len(nonce) == NONCE_BYTES, f"a nonce has {NONCE_BYTES} bytes, found {len(nonce)}"
    head = _FORMAT + vault.generation.to_bytes(_HEAD_BYTES - 1, "big")
    packed = zlib.compress(msgspec.msgpack.encode(session))
    text = urlsafe_b64encode(head + nonce + vault.sessions.encrypt(nonce, packed, head + access_key.encode()))
    if len(text) > limits.session_token_chars_max:
        raise S3Error(
            "PackedPolicyTooLarge",
            Message("keys.session-too-long", length=len(text), most=limits.session_token_chars_max),
        )
    return text.decode().rstrip("=")


def unseal(vault: Vault, access_key: str, token: str, now: Instant) -> Session:
    """The session of a token. Raises S3Error: InvalidToken, ExpiredToken."""
    sealed = _bytes_of(token)
    head, nonce, rest = sealed[:_HEAD_BYTES], sealed[_HEAD_BYTES:][:NONCE_BYTES], sealed[_HEAD_BYTES + NONCE_BYTES :]
    try:
        packed = vault.sessions.decrypt(nonce, rest, head + access_key.encode())
    except (InvalidTag, ValueError) as error:
        raise S3Error("ExpiredToken" if generation_of(token) < vault.generation else "InvalidToken") from error
    session = _decoder.decode(zlib.decompress(packed))
    # A session from the future was issued by a wrong clock, or may have ended while this clock is behind.
    if not session.issued_at - limits.clock_gap_ms_max <= now < session.ends_at:
        raise S3Error("ExpiredToken")
    return session


def generation_of(token: str) -> int:
    """The number of the cluster key that a token names, which nothing has verified. Raises S3Error InvalidToken."""
    return int.from_bytes(_bytes_of(token)[len(_FORMAT) : _HEAD_BYTES], "big")


def _bytes_of(token: str) -> bytes:
    if len(token) <= limits.session_token_chars_max and token.isascii():
        try:
            found = urlsafe_b64decode(token + "=" * (-len(token) % 4))
        except binascii.Error:
            found = b""
        if found.startswith(_FORMAT) and len(found) > _HEAD_BYTES + NONCE_BYTES:
            return found
    raise S3Error("InvalidToken")


def principal_of(access_key: AccessKey, session: Session) -> Principal:
    """Who acts with temporary credentials."""
    return Principal(
        access_key, session.user, session.is_root, member=session.member, session=session.name, via=session
    )


def end_of(reader: Reader, session: Session) -> Origin | None:
    """What ended a session before its time. None: nothing has."""
    credential = queries.credential(reader, session.key) if session.key else None
    if session.key and (credential is None or queries.is_key_refused(reader, credential)):
        return Origin(
            "origin.deleted-session-key" if credential is None else "origin.disabled-session-key", session.key
        )
    if session.login:
        password = queries.password(reader, session.login)
        if password is None or mark_of(password.digest) != session.key_mark:
            return Origin("origin.deleted-password" if password is None else "origin.changed-password")
    if session.name:
        role = queries.rights(reader, session.member)
        if role is None or role.created_at != session.made_at:
            return Origin("origin.deleted-role")
        if _is_disabled(reader, session.login or UserId("" if credential is None else credential.user)):
            return Origin("origin.disabled-user")
    return Origin("origin.signed-out") if session.is_console and is_signed_out(reader, session) else None


def _is_disabled(reader: Reader, user_id: UserId) -> bool:
    """True when a user, one of its groups or the head of its account is disabled. That policy denies its own
    sessions."""
    user = queries.user(reader, user_id) if user_id else None
    if user is None:
        return False
    own, head = (queries.rights(reader, of_user(UserId(each))) for each in (user.id, user.account))
    groups = () if own is None else (queries.rights(reader, of_group(name)) for name in own.groups)
    return any(rights is not None and DISABLED in dict(rights.inline) for rights in (own, head, *groups))


def is_alive(reader: Reader, vault: Vault, session: Session, now: Instant) -> bool:
    """False when something ended a session before its time, another secret or the expiry of its key included."""
    if end_of(reader, session):
        return False
    credential = queries.credential(reader, session.key) if session.key else None
    if credential is None:
        return True
    secrets = vault.accepted(credential.access_key, credential.sealed_secret, now)
    is_expired = credential.expires_at is not None and credential.expires_at <= now
    return not is_expired and session.key_mark in map(mark_of, secrets)


def is_valid(reader: Reader, vault: Vault, caller: Principal, now: Instant) -> bool:
    """False when the credentials that signed a request have expired or were revoked since."""
    if caller.via is not None:
        return now < caller.via.ends_at and is_alive(reader, vault, caller.via, now)
    if not caller.access_key:
        return True
    key = queries.credential(reader, caller.access_key)
    if key is None or queries.is_key_refused(reader, key) or (key.expires_at is not None and key.expires_at <= now):
        return False
    return not caller.has_former_secret or len(vault.accepted(key.access_key, key.sealed_secret, now)) > 1


def mark_of(secret: str) -> bytes:
    """What a session keeps of the secret that asked for it."""
    return blake3(secret.encode(), derive_key_context=_MARK).digest(_MARK_BYTES)
