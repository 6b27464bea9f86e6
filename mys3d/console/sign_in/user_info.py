"""Claims from the UserInfo endpoint of an OpenID provider.

Invariant: they are used only if they are about the subject of the ID token, and they only add to it. They never replace
one of its claims, and never say how, when or for whom it was issued.
Source: OpenID Connect Core, 5.3.2 and 5.4.
"""

from typing import Final

import msgspec
import structlog

from mys3d import limits
from mys3d.auth.issuers import Claims, Description, Issuers, check_scheme
from mys3d.errors import S3Error, Unavailable
from mys3d.messages import Message
from mys3d.web.fetching import fetch_user_info

_OF_TOKENS_ONLY: Final = frozenset(
    (
        "iss", "sub", "aud", "oaud", "azp", "exp", "iat", "nbf", "jti", "sid", "nonce", "auth_time", "acr", "amr",
        "at_hash", "c_hash", "https://aws.amazon.com/tags", "https://aws.amazon.com/source_identity",
    )
)  # fmt: skip
_VERIFIABLE: Final = ("email", "phone_number")  # each has a claim NAME_verified

log = structlog.get_logger("mys3d.console")


async def additional_claims(
    issuers: Issuers, provider: Description, client: str, access_token: str, id_claims: Claims
) -> Claims:
    """The claims of UserInfo that the ID token does not have. Raises Unavailable, with a text for strangers."""
    if not provider.userinfo_endpoint:
        return {}
    try:
        check_scheme(provider.issuer, provider.userinfo_endpoint)
        if not access_token:
            raise Unavailable("the token endpoint sent no access token")
        page = await fetch_user_info(provider.userinfo_endpoint, access_token)
        claims = await _decode(issuers, provider.issuer, client, page.body.decode().strip())
        if not id_claims.get("sub") or claims.get("sub") != id_claims["sub"]:
            raise Unavailable("its claim sub differs from that of the ID token")
    except (Unavailable, S3Error, ValueError, RecursionError) as error:
        why = error.message if isinstance(error, S3Error) else str(error)
        log.warning("openid.no_user_info", issuer=provider.issuer, why=why[: limits.issuer_trouble_chars_max])
        raise Unavailable(Message("openid.no-user-info")) from error
    return without_conflicts(claims, id_claims)


def without_conflicts(claims: Claims, id_claims: Claims) -> Claims:
    """Those of `claims` that may be added to an ID token. Condition keys ignore letter case, so this does too."""
    taken = {name.lower() for name in id_claims} | _OF_TOKENS_ONLY
    for name in _VERIFIABLE:
        if name in id_claims and id_claims[name] != claims.get(name):
            taken |= {f"{name}_verified"}  # it would vouch for another address
    return {name: value for name, value in claims.items() if name.lower() not in taken}


def is_for_client(claims: Claims, client: str) -> bool:
    """True when the claim aud is `client`, or a list with it."""
    audience = claims.get("aud")
    return client in audience if isinstance(audience, list) else audience == client


async def _decode(issuers: Issuers, issuer: str, client: str, text: str) -> Claims:
    """An answer is a JSON object or a signed JWT. Raises Unavailable, S3Error, ValueError."""
    if text.startswith("{"):
        return msgspec.json.decode(text, type=dict[str, object])
    if text.count(".") != 2:
        raise Unavailable("expected a JSON object or a signed JWT; encrypted answers are not supported")
    claims = await issuers.verify_signature(issuer, text)
    if claims.get("iss", issuer) != issuer or ("aud" in claims and not is_for_client(claims, client)):
        raise Unavailable(f"expected a signed answer of {issuer} for the client {client}")
    return claims
