"""How a request is signed, and which headers its query replaces.        Floor: s3 (pure). Called by: operations.

Law: a request has one signature or none; two at once are refused, so that no part of a request is trusted because of a
signature over another part. A header in a signed query counts like one that was sent, unless that header was sent too.
There are two exceptions. The checksum of a body counts only in a header or trailer. The conditions of a presigned URL
hold whatever was sent: they protect an object from the people who have the URL.
Source: S3 API, "Authenticating Requests"; S3 User Guide, "Signing and authenticating REST requests" (Version 2).
"""

import enum
import re
from collections.abc import Mapping
from typing import Final

from mys3d.errors import S3Error
from mys3d.s3 import checksums, conditions, sigv4
from mys3d.s3.message import CONTROL, Request


class Way(enum.StrEnum):
    """How a request proves who sent it."""

    HEADER_V4 = enum.auto()
    QUERY_V4 = enum.auto()
    HEADER_V2 = enum.auto()
    QUERY_V2 = enum.auto()
    ANONYMOUS = enum.auto()

    @property
    def is_query(self) -> bool:
        return self in (Way.QUERY_V4, Way.QUERY_V2)


TOKEN: Final = "x-amz-security-token"  # of temporary credentials: a header, or in any case a part of a signed query
_V4_MARKS: Final = frozenset((b"X-Amz-Signature", b"X-Amz-Algorithm", b"X-Amz-Credential"))
_V2_MARKS: Final = frozenset((b"AWSAccessKeyId", b"Signature"))
_PLAIN_HOISTED: Final = frozenset(("content-type", "content-md5"))  # by botocore, for Signature Version 2 alone
_TOKEN: Final = re.compile(r"[!#$%&'*+.^_`|~0-9a-z-]+")  # RFC 9110, 5.6.2, in lower case
_NOT_HOISTED: Final = frozenset(
    f"x-amz-{name}"
    for name in ("algorithm", "credential", "date", "expires", "security-token", "signature", "signedheaders")
)
# The SDK for JavaScript adds them to each presigned upload, with the values of an empty body, since it does not know
# the body yet. S3 includes them in the signature and ignores them.
_OF_A_BODY: Final = checksums.HEADERS | {"x-amz-sdk-checksum-algorithm"}


def way_of(request: Request) -> Way:
    """Raises S3Error InvalidArgument (two ways at once, an unknown one), NotImplemented (Signature Version 4A)."""
    header = request.first.get(b"authorization")
    ways = _ways_of_query(request) if request.raw_query else []
    headers_count = 0 if header is None else 1
    if len(request.first) < len(request.headers):
        headers_count = sum(name == b"authorization" for name, _ in request.headers)
    if len(ways) + headers_count > 1:
        raise S3Error(
            "InvalidArgument",
            "Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, "
            "Signature query string parameter or the Authorization header should be specified",
            ArgumentName="Authorization",
        )
    if header is not None:
        return _way_of_header(header.decode("latin-1"))
    return ways[0] if ways else Way.ANONYMOUS


def _ways_of_query(request: Request) -> list[Way]:
    pairs = request.pairs
    names = frozenset(name for name, _ in pairs)
    if any(name == b"X-Amz-Algorithm" and value.startswith(b"AWS4-ECDSA-") for name, value in pairs):
        raise _asymmetric("X-Amz-Algorithm")
    marks = ((_V4_MARKS, Way.QUERY_V4), (_V2_MARKS, Way.QUERY_V2))
    return [way for own, way in marks if not own.isdisjoint(names)]


def _way_of_header(header: str) -> Way:
    kind = header.partition(" ")[0]
    if kind == sigv4.ALGORITHM:
        return Way.HEADER_V4
    if kind == "AWS":
        return Way.HEADER_V2
    if kind.startswith("AWS4-ECDSA-"):
        raise _asymmetric("Authorization")
    raise S3Error(
        "InvalidArgument", "Unsupported Authorization Type", ArgumentName="Authorization", ArgumentValue=header
    )


def _asymmetric(where: str) -> S3Error:
    return S3Error("NotImplemented", "Signature Version 4A is not implemented", Header=where)


def stated(name: str, value: str) -> tuple[str, str]:
    """Return a header that came in a query or a form. Raises S3Error InvalidArgument unless it is a valid header.

    Otherwise a presigned URL or a form could store metadata that no response can contain.
    """
    if _TOKEN.fullmatch(name) is None or CONTROL.search(value) is not None:
        raise S3Error("InvalidArgument", "This is not a valid header.", ArgumentName=name, ArgumentValue=value)
    return name, value.strip()


def hoisted(way: Way, query: Mapping[str, str]) -> dict[str, str]:
    """The headers in a presigned query, by lower-case name, all as they are signed. Raises S3Error InvalidArgument."""
    if not way.is_query:
        return {}
    plain = conditions.HEADERS | _PLAIN_HOISTED if way is Way.QUERY_V2 else conditions.HEADERS
    named = [(name.lower(), value) for name, value in query.items()]
    return dict(
        stated(name, value)
        for name, value in named
        if (name.startswith("x-amz-") and name not in _NOT_HOISTED)
        or name in plain
        or (name == TOKEN and way is Way.QUERY_V2)
    )


def effective(way: Way, query: Mapping[str, str]) -> dict[str, str]:
    """Those of `hoisted` that count as if they had been sent as headers. Raises S3Error InvalidArgument."""
    return (
        {name: value for name, value in hoisted(way, query).items() if name not in _OF_A_BODY} if way.is_query else {}
    )
