"""Fetch one small document from another server.        Floor: web. Called by: node, for the engine; the console.

Law: only an answer with status 200 is a document. Requests are rare, so no connection is kept.
The node's Kubernetes token goes to the configured issuer's own origin and nowhere else.
Source: RFC 9110; RFC 9111, 5.2.2; RFC 7517, 8.5; Kubernetes, "Service account issuer discovery".
"""

import re
from collections.abc import Mapping
from contextlib import aclosing
from pathlib import Path
from typing import Final
from urllib.parse import urlencode, urlsplit

import msgspec
import trio

from mys3d import limits
from mys3d.auth.issuers import Page
from mys3d.config.record import Kubernetes
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.ports import HttpRequest
from mys3d.web.client import HttpClient

_MAX_AGE: Final = re.compile(r"(?:^|[\s,])max-age=\"?([0-9]{1,9})")
_FRESH_EACH_TIME: Final = re.compile(r"(?:^|[\s,])no-(?:store|cache)\b")
_FORM: Final = "application/x-www-form-urlencoded"
_WHY_CHARS_MAX: Final = 300
# The Kubernetes API server offers its keys as application/jwk-set+json only.
_ACCEPT: Final = "application/json, */*"
_API_SERVER_KEYS: Final = "/openid/v1/jwks"


class _Error(msgspec.Struct):
    error: str
    error_description: str = ""


async def fetch(url: str) -> Page:
    """GET a document. Raises Unavailable: why there is none."""
    return await _fetch(url, "GET", {})


async def fetch_from_kubernetes(settings: Kubernetes, url: str) -> Page:
    """GET the discovery document or the keys of the configured API server. Raises Unavailable.

    An API server names its keys at its advertised address, but serves them at every address. The files are read each
    time, because the kubelet replaces them.
    """
    issuer, wanted = urlsplit(settings.issuer), url
    origin = f"{issuer.scheme}://{issuer.netloc}"
    if url.endswith(_API_SERVER_KEYS) and url.count("/") == 2 + _API_SERVER_KEYS.count("/"):
        wanted = origin + _API_SERVER_KEYS
    if not wanted.startswith(f"{origin}/"):
        return await fetch(url)
    token, authority = await _read(settings.token_file), await _read(settings.ca_file)
    return await _fetch(wanted, "GET", {"authorization": f"Bearer {token}"} if token else {}, authority=authority)


async def fetch_user_info(url: str, access_token: str) -> Page:
    """GET the claims of the person for whom an access token was issued. Raises Unavailable."""
    return await _fetch(url, "GET", {"authorization": f"Bearer {access_token}"}, bytes_max=limits.user_info_bytes_max)


async def post(url: str, form: Mapping[str, str], headers: Mapping[str, str]) -> Page:
    """Send a form, and return the answer. Raises Unavailable: why there is none."""
    return await _fetch(url, "POST", {"content-type": _FORM, **headers}, urlencode(form).encode())


async def _read(path: Path | None) -> str:
    """The text of a small file; empty without a path. Raises Unavailable."""
    if path is None:
        return ""
    try:
        async with await trio.open_file(path, "rb") as file:
            text = (await file.read(limits.issuer_bytes_max)).decode("ascii", "ignore").strip()
    except OSError as error:
        raise Unavailable(Message("declared.unreadable-file", file=path, cause=str(error.strerror))) from error
    if not text:
        raise Unavailable(Message("openid.empty-file", path=path))
    return text


async def _fetch(
    url: str,
    method: str,
    headers: Mapping[str, str],
    body: bytes = b"",
    *,
    authority: str = "",
    bytes_max: int = limits.issuer_bytes_max,
) -> Page:
    headers = {"accept": _ACCEPT, "connection": "close", **headers}
    request = HttpRequest(method, url, headers, body, limits.issuer_seconds, bytes_max, authority)
    async with aclosing(HttpClient()) as client:
        answer = await client.send(request)
    if answer.status != 200:
        why = _why(answer.body, headers.get("authorization", "").partition(" ")[2])
        raise Unavailable(Message("openid.unexpected-status", url=url, status=answer.status, why=why))
    return Page(answer.body, _fresh_seconds(answer.headers))


def _why(body: bytes, credential: str) -> str:
    """What a provider says of its refusal, without the credential, which it may quote. Source: RFC 6749, 5.2."""
    try:
        found = msgspec.json.decode(body, type=_Error)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return ""
    text = ": ".join(filter(None, (found.error, found.error_description)))
    return f" ({(text.replace(credential, '...') if credential else text)[:_WHY_CHARS_MAX]})"


def _fresh_seconds(headers: Mapping[str, str]) -> float | None:
    """How long an answer may be used. None: it does not say."""
    control = headers.get("cache-control", "").lower()
    if _FRESH_EACH_TIME.search(control):
        return 0.0
    found = _MAX_AGE.search(control)
    age = headers.get("age", "0")
    return None if found is None else max(0.0, float(found[1]) - (float(age) if age.isdecimal() else 0.0))
