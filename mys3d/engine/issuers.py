"""Tokens of OpenID providers, and the keys that sign them.        Floor: engine. Called by: operations.

Law: a token counts only if a present key of its provider signed it, and within its own times. Only a provider that the
caller names is contacted, and it is asked for its keys at most once in a while, whatever the tokens say.
Any user may name any server as a provider, so nothing that a server answers reaches the caller: the node logs it.
Source: OpenID Connect Core, 3.1.3.7; OpenID Connect Discovery, 4; RFC 7517; RFC 7519.
"""

from base64 import urlsafe_b64decode
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple, TypeVar

import jwt
import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.errors import S3Error, Unavailable
from mys3d.ports import Clock

# Signatures by public keys. With HS256 the public key would be the secret.
_ALGORITHMS: Final = (
    "RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA",
)  # fmt: skip
_DESCRIPTION: Final = "/.well-known/openid-configuration"
_NOT_SIGNED: Final = "no key of its provider has signed it"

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
    token_endpoint_auth_methods_supported: tuple[str, ...] = ("client_secret_basic",)


class _KeySet(msgspec.Struct):
    keys: list[dict[str, object]]


class _Header(msgspec.Struct):
    alg: str
    kid: str | None = None


@dataclass
class _Issuer:
    """What is known of one provider."""

    lock: trio.Lock = field(default_factory=trio.Lock)
    keys: Mapping[str | None, dict[str, object]] = field(default_factory=dict)
    description: Description | None = None
    asked_at: float = -limits.issuer_pause_seconds
    fresh_until: float = 0.0
    trouble: str = ""  # why it could not be asked the last time


class Issuers:
    """The providers that this node has met, with their keys."""

    def __init__(self, clock: Clock, fetch: Fetch) -> None:
        self._clock: Final = clock
        self._fetch: Final = fetch
        self._known: Final[dict[str, _Issuer]] = {}

    async def claims(self, issuer: str, token: str) -> Claims:
        """What a token of the provider `issuer` says. Raises S3Error: InvalidIdentityToken, ExpiredTokenException,
        IDPCommunicationError."""
        header = _read(_part_of(token, 0), _Header)
        if header.alg not in _ALGORITHMS:
            raise invalid(f"expected a signature of the kind {', '.join(_ALGORITHMS)}, found {header.alg}")
        key = await self._key(issuer, header.kid)
        try:
            verified = jwt.PyJWS().decode_complete(
                token,
                jwt.PyJWK(key, header.alg if key.get("alg", header.alg) == header.alg else None),
                [header.alg],
                {"verify_signature": True, "enforce_minimum_key_length": True},
            )
        except (jwt.PyJWTError, ValueError, TypeError) as error:  # its message may quote the key
            raise invalid(_NOT_SIGNED) from error
        claims = _read(verified["payload"], dict[str, object])
        _check(claims, issuer, self._clock.now() / 1000)
        return claims

    async def description(self, issuer: str) -> Description:
        """What a provider said last. Raises S3Error IDPCommunicationError."""
        found = await self._fresh(issuer, lambda found: found.description is None)
        assert found.description is not None, "an issuer without trouble has said what it is"
        return found.description

    async def _key(self, issuer: str, kid: str | None) -> dict[str, object]:
        """The key of that name. Raises S3Error."""
        found = await self._fresh(issuer, lambda found: kid not in found.keys)
        if kid not in found.keys:
            raise invalid(_NOT_SIGNED)
        return found.keys[kid]

    async def _fresh(self, issuer: str, lacks: Callable[[_Issuer], bool]) -> _Issuer:
        """A provider, asked again when something is missing or too old. Raises S3Error IDPCommunicationError."""
        if issuer not in self._known and len(self._known) >= limits.issuers_kept:
            self._known.clear()
        found = self._known.setdefault(issuer, _Issuer())
        async with found.lock:
            now = self._clock.monotonic()
            is_due = lacks(found) or now >= found.fresh_until
            if is_due and now >= found.asked_at + limits.issuer_pause_seconds:
                found.asked_at = now
                await self._ask(issuer, found)
        if found.trouble:
            raise S3Error("IDPCommunicationError", found.trouble)
        return found

    async def _ask(self, issuer: str, found: _Issuer) -> None:
        try:
            if "?" in issuer or "#" in issuer:  # release 0.2 registered such URLs, which reach any path of a server
                raise Unavailable("expected a URL without a query or a fragment")
            described = await self._fetch(issuer.removesuffix("/") + _DESCRIPTION)
            description = msgspec.json.decode(described.body, type=Description)
            if description.issuer != issuer:
                raise Unavailable(f"{issuer} calls itself {description.issuer}: register it by that name")
            for url in (description.jwks_uri, description.authorization_endpoint, description.token_endpoint):
                if issuer.startswith("https:") and url and not url.startswith("https:"):
                    raise Unavailable(f"{issuer} names the address {url}: expected https")
            page = await self._fetch(description.jwks_uri)
            keys = msgspec.json.decode(page.body, type=_KeySet).keys
        except (Unavailable, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            log.warning("issuer.unreadable", issuer=issuer, why=str(error)[: limits.issuer_trouble_chars_max])
            if found.asked_at < found.fresh_until:  # for a key that is not known: the others still count
                return
            found.trouble, found.keys = f"{issuer}: its keys cannot be read. The log of the node says why.", {}
            return
        found.trouble, found.keys, found.description = "", _named(keys), description
        stated = [each.fresh_seconds for each in (described, page) if each.fresh_seconds is not None]
        seconds = min(stated, default=limits.issuer_keys_seconds)
        found.fresh_until = found.asked_at + min(seconds, limits.issuer_keys_seconds_max)


def issuer_of(token: str) -> str:
    """Which provider a token claims to be from: nothing of it was verified. Raises S3Error InvalidIdentityToken."""
    if len(token) > limits.identity_token_chars_max:
        raise invalid(f"expected at most {limits.identity_token_chars_max} characters")
    issuer = _read(_part_of(token, 1), dict[str, object]).get("iss")
    if not isinstance(issuer, str):
        raise invalid("expected the claim iss")
    return issuer


def invalid(why: str) -> S3Error:
    """The refusal of a token."""
    return S3Error("InvalidIdentityToken", f"The web identity token cannot be used: {why}")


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
        raise invalid(f"expected the issuer {issuer}, found {claims.get('iss')}")
    if _seconds(claims, "exp") <= now:
        raise S3Error("ExpiredTokenException", "The web identity token has expired.")
    for name in ("nbf", "iat"):
        if name in claims and _seconds(claims, name) > now + limits.identity_skew_seconds:
            raise invalid(f"its {name} is in the future: is a clock wrong?")


def _seconds(claims: Claims, name: str) -> float:
    found = claims.get(name)
    if isinstance(found, bool) or not isinstance(found, int | float):
        raise invalid(f"expected the claim {name} in seconds")
    return found


def _part_of(token: str, index: int) -> bytes:
    """The header (0) or the claims (1), unverified."""
    parts = token.split(".")
    try:
        if len(parts) != 3:
            raise ValueError
        return urlsafe_b64decode(parts[index] + "=" * (-len(parts[index]) % 4))
    except ValueError as error:
        raise invalid("expected a JSON Web Token in three parts") from error


def _read(text: bytes, kind: type[T]) -> T:
    try:
        return msgspec.json.decode(text, type=kind)
    except (msgspec.DecodeError, RecursionError, UnicodeDecodeError) as error:
        raise invalid(str(error)) from error
