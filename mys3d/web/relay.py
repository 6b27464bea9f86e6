"""Transfers through the console's port, for a browser that cannot reach the S3 port.

The address `transfer?link=...` holds a presigned URL of an object, which alone authenticates the
request: the cookie of the session counts for nothing here.

Invariant: no object becomes a page, a script or a stylesheet of the console's origin. Only pictures, films, sound and
PDF keep their content type. Everything else is a download, and only known headers of an answer pass.
"""

import re
from collections.abc import Awaitable, Callable
from dataclasses import replace
from http import HTTPStatus
from typing import Final
from urllib.parse import quote, unquote_to_bytes

from mys3d.s3.message import BodySource, Headers, Request, Response

PATH: Final = "/transfer"
HOST: Final = "console.invalid"  # for which links are signed. It is no domain of buckets, so they are in path style

_LINK: Final = re.compile(rb"(/[^/?]+/[!->@-~]+)\?([!-~]*&X-Amz-Signature=[0-9a-f]{64})")
_REQUEST_HEADERS: Final = frozenset(
    (
        b"content-length", b"content-type", b"if-match", b"if-modified-since", b"if-none-match", b"if-range",
        b"if-unmodified-since", b"range", b"transfer-encoding", b"user-agent",
    )
)  # fmt: skip
_RESPONSE_HEADERS: Final = frozenset(
    (b"accept-ranges", b"content-encoding", b"content-range", b"etag", b"last-modified", b"x-amz-request-id")
)
_PDF: Final = b"application/pdf"
_SVG: Final = b"image/svg+xml"
_MEDIA: Final = re.compile(rb"(image|video|audio)/[a-z0-9.-]+")  # without "+": browsers render every +xml as a page
_COMMON: Final = (
    (b"cache-control", b"private, no-store"),
    (b"cross-origin-resource-policy", b"same-origin"),
    (b"referrer-policy", b"no-referrer"),
    (b"x-content-type-options", b"nosniff"),
)
_POLICY: Final = b"default-src 'none'; frame-ancestors 'self'"


def address_of(link: str) -> str:
    """The relative address that relays a presigned path and query."""
    return f"{PATH[1:]}?link={quote(link, safe='/')}"


async def relay(
    serve: Callable[[Request, BodySource], Awaitable[Response]], request: Request, body: BodySource
) -> Response:
    """Answer a request for `PATH`."""
    link = _LINK.fullmatch(unquote_to_bytes(request.raw_query.removeprefix(b"link=")))
    if link is None or request.method not in ("GET", "HEAD", "PUT"):
        headers = [(b"content-type", b"text/plain"), *_COMMON]
        return Response(HTTPStatus.BAD_REQUEST.value, headers, b"A presigned URL of an object was expected.\n")
    passed: Headers = ((b"host", HOST.encode()), *(each for each in request.headers if each[0] in _REQUEST_HEADERS))
    response = await serve(replace(request, raw_path=link[1], raw_query=link[2], headers=passed), body)
    response.headers = _safe_headers(response)
    return response


def _safe_headers(response: Response) -> list[tuple[bytes, bytes]]:
    given = {name.lower(): value for name, value in response.headers}
    kind = given.get(b"content-type", b"").partition(b";")[0].strip().lower()
    disposition = given.get(b"content-disposition", b"")
    download = disposition if disposition.lower().startswith(b"attachment;") else b"attachment"
    if response.status >= HTTPStatus.MULTIPLE_CHOICES:
        kind, disposition = b"text/plain; charset=utf-8", b"inline"
    elif kind == _SVG:  # an <img> shows it all the same, and runs none of its scripts
        disposition = download
    elif kind != _PDF and _MEDIA.fullmatch(kind) is None:
        kind, disposition = b"application/octet-stream", download
    return [
        *((name, value) for name, value in given.items() if name in _RESPONSE_HEADERS),
        (b"content-type", kind),
        (b"content-disposition", disposition or b"inline"),
        # Browsers do not start their PDF viewer in a sandbox. It has an origin of its own.
        (b"content-security-policy", _POLICY if kind == _PDF else b"sandbox allow-downloads; " + _POLICY),
        *_COMMON,
    ]
