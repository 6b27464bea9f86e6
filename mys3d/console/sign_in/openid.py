"""Signing in with an account of an OpenID Connect provider.

Invariant: the answer of a provider counts only in the browser that was sent there, within `limits.openid_seconds`, and
for one sign-in. People who come back get what AssumeRoleWithWebIdentity gives for the token and the claims of UserInfo,
and no more. When UserInfo fails, the sign-in fails: a policy may deny by a claim that only it has.
Source: OpenID Connect Core, 3.1, 5.3; RFC 7636 (PKCE); RFC 9207 (`iss`); RFC 9700, 2.1.
"""

import hmac
import os
import re
from base64 import b64encode, urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Mapping
from hashlib import sha256
from typing import Final
from urllib.parse import quote_plus, urlencode, urlsplit

import msgspec
import structlog
from cryptography.exceptions import InvalidTag
from quart import Response, request

from mys3d import limits
from mys3d.auth.issuers import Claims, Description, invalid
from mys3d.auth.vault import NONCE_BYTES
from mys3d.config import OpenId
from mys3d.console.frame import entry
from mys3d.console.frame.parts import Parts
from mys3d.console.frame.replies import Given, reply_of
from mys3d.console.frame.visit import Visit, inner, note_refusal, page
from mys3d.console.sign_in.user_info import additional_claims, is_for_client
from mys3d.errors import S3Error, Unavailable, message_of
from mys3d.iam.actions import STS
from mys3d.iam.exchange import serve_action
from mys3d.iam.sts_trust import find_role
from mys3d.messages import Message
from mys3d.model.names import Instant
from mys3d.s3.message import Request
from mys3d.web.fetching import post

BACK: Final = "oauth_callback"  # as MinIO's console calls it: what is registered with a provider stays right
_COOKIE: Final = "mys3d_openid"
_PURPOSE: Final = b"mys3d 2026 sign-in with OpenID"
_SECRET_BYTES: Final = 32  # RFC 7636, 4.1
_NAMES: Final = ("preferred_username", "email", "name", "sub")  # claims that may name a session, the best first
_NO_NAME: Final = re.compile(r"[^\w+=,.@-]+", re.ASCII)
_NAME_CHARS_MAX: Final = 64  # STS API, AssumeRoleWithWebIdentity, RoleSessionName

log = structlog.get_logger("mys3d.console")


class Errand(msgspec.Struct, frozen=True, array_like=True):
    """What a browser keeps, sealed, while its user is at the provider."""

    state: str
    nonce: str
    verifier: str
    back: str  # the address that the provider sends the browser to
    to: str  # the page that was wanted
    ends_at: Instant


class _Tokens(msgspec.Struct):
    id_token: str
    access_token: str | None = None


async def begin(parts: Parts, provider: OpenId, back: str, to: str = "") -> tuple[str, str]:
    """Where the browser goes, and what it keeps until it comes `back`. Raises S3Error IDPCommunicationError."""
    found = await parts.services.issuers.description(provider.issuer)
    if not found.authorization_endpoint or not found.token_endpoint:
        raise S3Error("IDPCommunicationError", Message("openid.no-endpoint", issuer=provider.issuer))
    ports = parts.services.ports
    state, nonce, verifier = (_text(ports.entropy.token(_SECRET_BYTES)) for _ in range(3))
    ends_at = Instant(ports.clock.now() + limits.openid_seconds * 1000)
    query = {
        "response_type": "code",
        "client_id": provider.client,
        "redirect_uri": back,
        "scope": provider.scopes,
        "state": state,
        "nonce": nonce,
        "code_challenge": _text(sha256(verifier.encode()).digest()),
        "code_challenge_method": "S256",
    }
    mark = "&" if "?" in found.authorization_endpoint else "?"
    kept = _seal(parts, Errand(state, nonce, verifier, back, to, ends_at))
    return f"{found.authorization_endpoint}{mark}{urlencode(query)}", kept


async def finish(
    parts: Parts, provider: OpenId, kept: str, given: Mapping[str, str], remote: str, scheme: str
) -> tuple[str, str]:
    """The ticket of someone who came back, and the page that was wanted. `given`: the query of the provider.

    Raises S3Error: ExpiredToken, AccessDenied, InvalidIdentityToken, those of AssumeRoleWithWebIdentity; Unavailable.
    """
    errand = _open(parts, kept)
    if not hmac.compare_digest(errand.state.encode(), given.get("state", "").encode()):
        raise S3Error("AccessDenied", Message("openid.other-state"))
    if given.get("iss", provider.issuer) != provider.issuer:
        raise S3Error("AccessDenied", Message("openid.other-issuer", found=given["iss"], issuer=provider.issuer))
    if "code" not in given:
        why = (given.get("error_description") or given.get("error", ""))[: limits.audit_text_chars_max]
        cause = why or Message("openid.no-code")
        raise S3Error("AccessDenied", Message("openid.refused", provider=provider.label, cause=cause))
    issuers = parts.services.issuers
    description = await issuers.description(provider.issuer)
    tokens = await _tokens_for(description, provider, errand, given["code"])
    claims = await issuers.claims(provider.issuer, tokens.id_token)
    if claims.get("nonce") != errand.nonce:
        raise S3Error("InvalidIdentityToken", Message("openid.other-nonce"))
    if not is_for_client(claims, provider.client) or (claims.get("azp") or provider.client) != provider.client:
        raise invalid(Message("openid.wrong-audience", client=provider.client))
    more: Claims = {}
    if provider.userinfo:
        more = await additional_claims(issuers, description, provider.client, tokens.access_token or "", claims)
    return await _assume(
        parts, provider, tokens.id_token, more, _name_of({**claims, **more}), remote, scheme
    ), errand.to


async def _tokens_for(found: Description, provider: OpenId, errand: Errand, code: str) -> _Tokens:
    """The tokens that a code stands for. Raises Unavailable."""
    form = {
        "grant_type": "authorization_code",
        "code": code,
        "redirect_uri": errand.back,
        "code_verifier": errand.verifier,
    }
    headers = {}
    if provider.secret and "client_secret_basic" in found.token_endpoint_auth_methods_supported:
        pair = f"{quote_plus(provider.client)}:{quote_plus(provider.secret)}"  # RFC 6749, 2.3.1
        headers["authorization"] = f"Basic {b64encode(pair.encode()).decode()}"
    else:
        form |= {"client_id": provider.client} | ({"client_secret": provider.secret} if provider.secret else {})
    try:
        answer = await post(found.token_endpoint, form, headers)
        return msgspec.json.decode(answer.body, type=_Tokens)
    except (Unavailable, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        log.warning("openid.no_token", issuer=provider.issuer, why=str(error)[: limits.issuer_trouble_chars_max])
        raise Unavailable(Message("openid.no-token")) from error  # the visitor is a stranger


async def _assume(
    parts: Parts, provider: OpenId, token: str, user_info: Claims, name: str, remote: str, scheme: str
) -> str:
    """The ticket of a session of the provider's role. It is requested as by any client, so the audit log has it."""
    role = await parts.services.ports.registry.scan(lambda reader: find_role(reader, provider.role))
    if role is None:
        raise S3Error("AccessDenied", Message("openid.no-role", role=provider.role))
    form = {
        "Action": "AssumeRoleWithWebIdentity",
        "Version": STS.version,
        "RoleArn": provider.role,
        "RoleSessionName": name,
        "WebIdentityToken": token,
        "DurationSeconds": str(min(role.rights.session_seconds, limits.console_session_seconds)),
    }
    body = urlencode(form).encode()
    headers = {
        "host": "console.invalid",
        "user-agent": "mys3d console",
        "content-type": "application/x-www-form-urlencoded",
        "content-length": str(len(body)),
    }
    call = Request(
        method="POST",
        raw_path=b"/",
        raw_query=b"",
        headers=tuple((name.encode(), value.encode()) for name, value in headers.items()),
        scheme=scheme,
        remote=remote,
        id=os.urandom(8).hex().upper(),
    )
    reply = await reply_of(await serve_action(parts.services, call, Given(body), user_info))
    found = reply.tree["AssumeRoleWithWebIdentityResult"]["Credentials"]
    ticket = entry.ticket_for(parts, found["AccessKeyId"], found["SessionToken"])
    if len(ticket) > limits.cookie_chars_max:  # a browser would drop it without a word
        why = Message("openid.session-too-long", length=len(ticket), most=limits.cookie_chars_max)
        raise S3Error("PackedPolicyTooLarge", why)
    return ticket


def _name_of(claims: Claims) -> str:
    """What the session of someone is called."""
    texts = (_NO_NAME.sub("-", str(claims.get(name, "")))[:_NAME_CHARS_MAX] for name in _NAMES)
    return next((text for text in texts if len(text.strip("-")) > 1), "console")


def _seal(parts: Parts, errand: Errand) -> str:
    nonce = parts.services.ports.entropy.token(NONCE_BYTES)
    return _text(nonce + parts.services.vault.sessions.encrypt(nonce, msgspec.msgpack.encode(errand), _PURPOSE))


def _open(parts: Parts, kept: str) -> Errand:
    """Raises S3Error ExpiredToken."""
    try:
        sealed = urlsafe_b64decode(kept + "=" * (-len(kept) % 4))
        packed = parts.services.vault.sessions.decrypt(sealed[:NONCE_BYTES], sealed[NONCE_BYTES:], _PURPOSE)
        errand = msgspec.msgpack.decode(packed, type=Errand)
    except (ValueError, InvalidTag) as error:
        raise S3Error("ExpiredToken", _TOO_LATE) from error
    if errand.ends_at <= parts.services.ports.clock.now():
        raise S3Error("ExpiredToken", _TOO_LATE)
    return errand


_TOO_LATE: Final = Message("openid.too-late")


def _text(data: bytes) -> str:
    return urlsafe_b64encode(data).decode().rstrip("=")


@page("/openid", is_public=True)
async def leave_for_provider(visit: Visit) -> Response:
    """Send the browser to the provider."""
    provider = visit.parts.openid
    if provider is None:
        return visit.go("sign-in")
    back = _way_back(visit, request.headers.get("referer", ""))
    try:
        address, kept = await begin(visit.parts, provider, back, inner(visit.given.get("to", "")))
    except S3Error as error:
        return _refused(visit, provider, message_of(error))
    response = Response(b"", 303, {"location": address})
    # A Strict one would not come along from the pages of the provider.
    visit.keep(response, _COOKIE, kept, limits.openid_seconds, same_site="Lax")
    return response


@page(f"/{BACK}", is_public=True)
async def come_back(visit: Visit) -> Response:
    """Sign in with the answer of the provider. A page of our own leads on: with it come cookies that are Strict."""
    provider = visit.parts.openid
    if provider is None:
        return visit.go("sign-in")
    try:
        ticket, to = await finish(
            visit.parts, provider, request.cookies.get(_COOKIE, ""), visit.given, visit.remote, visit.scheme
        )
    except (S3Error, Unavailable) as error:
        why = message_of(error)
        note_refusal(visit, str(why))
        return _refused(visit, provider, why)
    response = visit.show("welcome.html", to=to)
    visit.forget(response, _COOKIE)
    visit.keep(response, visit.cookie, ticket, limits.console_session_seconds)
    return response


def _way_back(visit: Visit, referer: str) -> str:
    """Where the provider sends the browser. Unless they are configured, only the browser knows https and a path."""
    own = visit.parts.address or f"{visit.scheme}://{visit.host}"
    page_before = urlsplit(referer)
    if urlsplit(own).path or page_before.netloc != urlsplit(own).netloc:
        return f"{own}/{BACK}"
    return f"{page_before.scheme}://{page_before.netloc}{page_before.path.rpartition('/')[0]}/{BACK}"


def _refused(visit: Visit, provider: OpenId, why: Message) -> Response:
    message = visit.t("Signing in with {provider} did not work. {why}", provider=provider.label, why=visit.say(why))
    return visit.show("sign_in.html", 403, to="", message=message)
