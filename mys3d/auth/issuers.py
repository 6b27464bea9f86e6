"""Tokens of OpenID providers, and the keys that sign them.

Invariant: a token counts only if a key of its provider signed it, and within its own times. Only a provider that the
caller names is contacted, and at a limited rate, whatever the tokens say. Keys outlast a failed refresh for a limited
time, and a key is called unknown only by a refresh that has removed it or was made for it. Any user may name any server
as a provider, so nothing that a server answers reaches the caller: operators see it.
Source: OpenID Connect Core, 3.1.3.7; OpenID Connect Discovery, 4; RFC 7517; RFC 7519.
"""

import math
from base64 import urlsafe_b64decode
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Final, NamedTuple, TypeVar

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.errors import S3Error, Unavailable
from mys3d.messages import Message
from mys3d.ports import Clock
from mys3d.runtime.software import import_library

# Signatures by public keys. With HS256 the public key would be the secret.
_ALGORITHMS: Final = (
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA",
)  # fmt: skip
_DESCRIPTION: Final = "/.well-known/openid-configuration"
_NOT_SIGNED: Final = Message("openid.not-signed")

log = structlog.get_logger("mys3d.issuers")

T = TypeVar("T")
Claims = Mapping[str, object]


class Page(NamedTuple):
    """A document of another server."""

    body: bytes
    fresh_seconds: float | None  # how long it may be used; None: it does not say


Fetch = Callable[[str], Awaitable[Page]]  # raises Unavailable


class Description(msgspec.Struct, frozen=True):
    """What a provider says of itself."""

    issuer: str
    jwks_uri: str
    authorization_endpoint: str = ""  # where people sign in; empty: nowhere
    token_endpoint: str = ""
    userinfo_endpoint: str | None = None
    token_endpoint_auth_methods_supported: tuple[str, ...] = ("client_secret_basic",)


class _KeySet(msgspec.Struct):
    keys: list[dict[str, object]]


class _Header(msgspec.Struct):
    alg: str
    kid: str | None = None


class Outage(NamedTuple):
    """A provider whose keys could not be refreshed. Times are in milliseconds since 1970."""

    issuer: str
    reason: str
    since: int
    keys_until: int | None  # None: no cached key can be used


@dataclass
class _Issuer:
    """What is known of one provider. Times are on the monotonic clock."""

    lock: trio.Lock = field(default_factory=trio.Lock)
    keys: Mapping[str | None, dict[str, object]] = field(default_factory=dict)
    description: Description | None = None
    asked_at: float = -math.inf
    fresh_until: float = -math.inf
    needed_at: float = 0.0  # by a request
    absent: tuple[str | None, ...] = ()  # key ids that the last refresh removed, or was made for and did not find
    trouble: str = ""  # why the last refresh failed
    failing_since: int = 0  # milliseconds since 1970

    def is_usable(self, now: float) -> bool:
        return now < self.fresh_until + limits.issuer_stale_seconds


class Issuers:
    """The providers that this node has met, with their keys."""

    def __init__(self, clock: Clock, fetch: Fetch, special: Mapping[str, Fetch] | None = None) -> None:
        """`special`: how the documents of some issuers are fetched instead, such as with credentials."""
        self._clock: Final = clock
        self._fetch: Final = fetch
        self._special: Final = special or {}
        self._known: Final[dict[str, _Issuer]] = {}
        self.on_failure: Callable[[], None] = lambda: None  # called after a refresh that failed

    async def claims(self, issuer: str, token: str) -> Claims:
        """What a token of the provider `issuer` says. Raises S3Error: InvalidIdentityToken, ExpiredTokenException,
        IDPCommunicationError."""
        claims = await self.verify_signature(issuer, token)
        _check(claims, issuer, self._clock.now() / 1000)
        return claims

    async def verify_signature(self, issuer: str, token: str) -> Claims:
        """The claims of a JWT that `issuer` has signed, none of which is checked. Raises S3Error as `claims` does."""
        header = _read(_part_of(token, 0), _Header)
        if header.alg not in _ALGORITHMS:
            raise invalid(Message("openid.wrong-algorithm", known=", ".join(_ALGORITHMS), found=header.alg))
        known = self._entry(issuer)
        key = await self._key(issuer, known, header.kid)
        payload = _payload(token, header, key)
        if payload is None:  # some providers replace a key and keep its id
            await self._refresh(issuer, known, limits.issuer_retry_seconds)
            if (newer := known.keys.get(header.kid, key)) != key:
                payload = _payload(token, header, newer)
        if payload is None:
            raise invalid(_NOT_SIGNED)
        return _read(payload, dict[str, object])

    async def description(self, issuer: str) -> Description:
        """The discovery document of a provider. Raises S3Error IDPCommunicationError."""
        known = self._entry(issuer)
        await self._keep_fresh(issuer, known)
        if known.description is None or not known.is_usable(self._clock.monotonic()):
            raise _unreadable(issuer)
        return known.description

    async def retry_failing(self) -> None:
        """Refresh the providers that `outages` names, so that an outage ends without a request."""
        async with trio.open_nursery() as nursery:
            for issuer, known in self._failing():
                nursery.start_soon(partial(self._refresh, issuer, known, limits.issuer_pause_seconds, shield=False))

    def outages(self) -> list[Outage]:
        now, offset = self._clock.monotonic(), self._clock.now() - self._clock.monotonic() * 1000
        return [
            Outage(
                issuer,
                known.trouble,
                known.failing_since,
                int(offset + (known.fresh_until + limits.issuer_stale_seconds) * 1000)
                if known.is_usable(now)
                else None,
            )
            for issuer, known in self._failing()
        ]

    def _failing(self) -> list[tuple[str, _Issuer]]:
        """Of the providers that were needed lately, the first few. Those that have worked before come first."""
        oldest = self._clock.monotonic() - limits.issuer_watched_seconds
        failing = [
            (issuer, known) for issuer, known in self._known.items() if known.trouble and known.needed_at > oldest
        ]
        return sorted(failing, key=lambda each: each[1].description is None)[: limits.warnings_of_kind_max]

    def _entry(self, issuer: str) -> _Issuer:
        if issuer not in self._known and len(self._known) >= limits.issuers_kept:
            del self._known[
                min(self._known, key=lambda each: (bool(self._known[each].keys), self._known[each].needed_at))
            ]
        known = self._known.setdefault(issuer, _Issuer())
        known.needed_at = self._clock.monotonic()
        return known

    async def _key(self, issuer: str, known: _Issuer, kid: str | None) -> dict[str, object]:
        """The key with that id. Raises S3Error."""
        if kid in known.keys:
            is_refreshed = await self._keep_fresh(issuer, known)
        else:
            is_refreshed = await self._refresh(issuer, known, limits.issuer_retry_seconds)
        if kid in known.keys and known.is_usable(self._clock.monotonic()):
            return known.keys[kid]
        if known.trouble:
            raise _unreadable(issuer)
        if is_refreshed:
            known.absent += (kid,)
        if kid in known.absent:
            raise invalid(_NOT_SIGNED)
        raise S3Error(
            "IDPCommunicationError", Message("openid.unknown-key", issuer=issuer, seconds=limits.issuer_retry_seconds)
        )

    async def _keep_fresh(self, issuer: str, known: _Issuer) -> bool:
        """Refresh keys that have expired. While a provider fails, callers do not queue for a refresh."""
        now = self._clock.monotonic()
        if not known.is_usable(now):
            return await self._refresh(issuer, known, limits.issuer_retry_seconds)
        if now < known.fresh_until or (known.trouble and known.lock.locked()):
            return False
        return await self._refresh(issuer, known, limits.issuer_pause_seconds)

    async def _refresh(self, issuer: str, known: _Issuer, pause_seconds: float, *, shield: bool = True) -> bool:
        """Ask a provider, unless that was done less than `pause_seconds` ago. True: it was asked for this caller.

        `shield`: a client that disconnects does not end the refresh, or it could keep revoked keys in use.
        """
        async with known.lock:
            if self._clock.monotonic() < known.asked_at + pause_seconds:
                return False
            with trio.CancelScope(shield=shield):
                await self._ask(issuer, known)
            known.asked_at = self._clock.monotonic()  # of the end: those who waited for a slow refresh share it
        return True

    async def _ask(self, issuer: str, known: _Issuer) -> None:
        fetch = self._special.get(issuer, self._fetch)
        try:
            if "?" in issuer or "#" in issuer:  # release 0.2 registered such URLs, which reach any path of a server
                raise Unavailable(Message("openid.url-has-query"))
            described = await fetch(issuer.removesuffix("/") + _DESCRIPTION)
            description = msgspec.json.decode(described.body, type=Description)
            if description.issuer != issuer:
                raise Unavailable(Message("openid.other-name", issuer=issuer, name=description.issuer))
            for url in (description.jwks_uri, description.authorization_endpoint, description.token_endpoint):
                check_scheme(issuer, url)
            page = await fetch(description.jwks_uri)
            keys = msgspec.json.decode(page.body, type=_KeySet).keys
        except (Unavailable, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            known.trouble = " ".join(str(error)[: limits.issuer_trouble_chars_max].split()) or type(error).__name__
            known.failing_since = known.failing_since or self._clock.now()
            log.warning("issuer.unreadable", issuer=issuer, why=known.trouble)
            self.on_failure()
            return
        named = _named(keys)
        known.absent = tuple(kid for kid in known.keys if kid not in named)
        known.keys, known.description, known.trouble, known.failing_since = named, description, "", 0
        stated = [each.fresh_seconds for each in (described, page) if each.fresh_seconds is not None]
        seconds = min(stated, default=limits.issuer_keys_seconds)
        known.fresh_until = self._clock.monotonic() + min(seconds, limits.issuer_keys_seconds_max)


def check_scheme(issuer: str, url: str) -> None:
    """Raise Unavailable when a provider that is registered with https names an address without it."""
    if issuer.startswith("https:") and url and not url.startswith("https:"):
        raise Unavailable(Message("openid.not-https", issuer=issuer, url=url))


def issuer_of(token: str) -> str:
    """Which provider a token claims to be from: nothing of it was verified. Raises S3Error InvalidIdentityToken."""
    if len(token) > limits.identity_token_chars_max:
        raise invalid(Message("openid.token-too-long", most=limits.identity_token_chars_max))
    issuer = _read(_part_of(token, 1), dict[str, object]).get("iss")
    if not isinstance(issuer, str):
        raise invalid(Message("openid.no-issuer"))
    return issuer


def invalid(why: str | Message) -> S3Error:
    """The refusal of a token."""
    return S3Error("InvalidIdentityToken", Message("openid.invalid-token", cause=why))


def _unreadable(issuer: str) -> S3Error:
    return S3Error("IDPCommunicationError", Message("openid.keys-unreadable", issuer=issuer))


def _payload(token: str, header: _Header, key: dict[str, object]) -> bytes | None:
    """None: this key has not signed the token. Raises Unavailable."""
    import_library("jwt")  # few nodes ever see a token
    import jwt

    try:
        verified = jwt.PyJWS().decode_complete(
            token,
            jwt.PyJWK(key, header.alg if key.get("alg", header.alg) == header.alg else None),
            [header.alg],
            {"verify_signature": True, "enforce_minimum_key_length": True},
        )
    except (jwt.PyJWTError, ValueError, TypeError):  # its message may quote the key, so it is not passed on
        return None
    return bytes(verified["payload"])


def _named(keys: list[dict[str, object]]) -> dict[str | None, dict[str, object]]:
    """Keys for signatures by their names. A single one needs none (OpenID Connect Core, 10.1)."""
    signing = [key for key in keys if key.get("use", "sig") == "sig" and key.get("kty") in ("RSA", "EC", "OKP")]
    named: dict[str | None, dict[str, object]] = {kid: key for key in signing if isinstance(kid := key.get("kid"), str)}
    if len(signing) == 1:
        named[None] = signing[0]
    return named


def _check(claims: Claims, issuer: str, now: float) -> None:
    """Raises S3Error unless the token is from `issuer` and valid now."""
    if claims.get("iss") != issuer:
        raise invalid(Message("openid.wrong-issuer", issuer=issuer, found=str(claims.get("iss"))))
    if _seconds(claims, "exp") <= now:
        raise S3Error("ExpiredTokenException", Message("openid.token-expired"))
    for name in ("nbf", "iat"):
        if name in claims and _seconds(claims, name) > now + limits.identity_skew_seconds:
            raise invalid(Message("openid.future-claim", claim=name))


def _seconds(claims: Claims, name: str) -> float:
    found = claims.get(name)
    if isinstance(found, bool) or not isinstance(found, int | float):
        raise invalid(Message("openid.claim-not-seconds", claim=name))
    return found


def _part_of(token: str, index: int) -> bytes:
    """The header (0) or the claims (1), unverified."""
    parts = token.split(".")
    try:
        if len(parts) != 3:
            raise ValueError
        return urlsafe_b64decode(parts[index] + "=" * (-len(parts[index]) % 4))
    except ValueError as error:
        raise invalid(Message("openid.not-jwt")) from error


def _read(text: bytes, kind: type[T]) -> T:
    try:
        return msgspec.json.decode(text, type=kind)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError) as error:
        raise invalid(str(error)) from error
