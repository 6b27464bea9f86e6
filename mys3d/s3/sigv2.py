"""Signature Version 2, in the Authorization header or in the query.        Floor: s3 (pure). Called by: operations.

Law: what this version signs (method, content type and digest, date, x-amz headers, path, sub-resources) is compared as
it arrived, in constant time. It signs neither body, host nor most of the query: a request whose operation depends on
something that is not signed is refused, with the signature in a header or in the query. Otherwise its signature, which
is valid for at least 15 minutes, would be valid for other operations on the same path.
Source: S3 User Guide, "Signing and authenticating REST requests"; botocore, `HmacV1Auth` and `HmacV1QueryAuth`.
"""

import base64
import hmac
from collections.abc import Iterator
from itertools import product
from typing import Final

import msgspec

from mys3d.errors import S3Error
from mys3d.model.names import Instant
from mys3d.s3 import dates, errors
from mys3d.s3.message import Request, as_text
from mys3d.s3.router import MARKS
from mys3d.s3.sigv4 import check_skew

# Sub-resources and overrides that are signed, as botocore lists them.
SIGNED: Final = frozenset(
    {
        "accelerate",
        "acl",
        "analytics",
        "cors",
        "defaultObjectAcl",
        "delete",
        "inventory",
        "lifecycle",
        "location",
        "logging",
        "metrics",
        "notification",
        "object-lock",
        "partNumber",
        "policy",
        "replication",
        "requestPayment",
        "response-cache-control",
        "response-content-disposition",
        "response-content-encoding",
        "response-content-language",
        "response-content-type",
        "response-expires",
        "restore",
        "select",
        "select-type",
        "storageClass",
        "tagging",
        "torrent",
        "uploadId",
        "uploads",
        "versionId",
        "versioning",
        "versions",
        "website",
    }
)

# Alone it only chooses between ListObjects and ListObjectsV2, which return the same data: old clients use both.
_LISTS: Final = frozenset({"list-type"})


class Claim(msgspec.Struct, frozen=True):
    """What a request says about its signer. Nothing here is trusted before `verify`."""

    access_key: str
    signature: str
    date: str  # as the string to sign holds it: empty when x-amz-date stands among the headers


def read_claim(request: Request, now: Instant) -> Claim:
    """Parse `AWS AccessKey:Signature` and check the time. Raises S3Error."""
    header = request.header(b"authorization")
    assert header is not None, "a request with an Authorization header"
    access_key, colon, signature = header.partition(" ")[2].strip().rpartition(":")
    if not colon or not access_key or not signature:
        raise S3Error(
            "InvalidArgument",
            "AWS authorization header is invalid.  Expected AwsAccessKeyId:signature",
            ArgumentName="Authorization",
            ArgumentValue=header,
        )
    amz_date = request.header(b"x-amz-date")
    date = request.header(b"date") or ""
    _check_time(date if amz_date is None else amz_date, now)
    return Claim(as_text(access_key), signature, date if amz_date is None else "")


def read_query_claim(request: Request, now: Instant) -> Claim:
    """Parse AWSAccessKeyId, Signature and Expires of the query. Raises S3Error."""
    query = request.query
    access_key, signature, expires = (query.get(name, "") for name in ("AWSAccessKeyId", "Signature", "Expires"))
    if not access_key or not signature or not expires:
        raise S3Error(
            "AccessDenied", "Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters"
        )
    if not (expires.isascii() and expires.removeprefix("-").isdigit() and len(expires) <= 12):
        raise S3Error("AccessDenied", "Invalid date (should be seconds since epoch)", Expires=expires)
    if now > int(expires) * 1000:
        until = dates.iso_date(Instant(max(0, int(expires)) * 1000))
        raise S3Error("AccessDenied", "Request has expired", Expires=until, ServerTime=dates.iso_date(now))
    return Claim(access_key, signature, expires)


def _check_time(text: str, now: Instant) -> None:
    at = dates.parse_date(text)
    if at is None or at < 0:
        raise S3Error("AccessDenied", "AWS authentication requires a valid Date or x-amz-date header")
    check_skew(at, text, now)


def verify(request: Request, claim: Claim, secret: str, hoisted: dict[str, str], bucket: str = "") -> None:
    """Compare the signature with that of `secret`. `bucket`: from the host name, when the path has none.

    Raises S3Error: SignatureDoesNotMatch; AccessDenied, as `_sub_resources` does.
    """
    headers, queries = _headers(request, claim.date, hoisted), _sub_resources(request)
    for path, query in product(_paths(request.raw_path, bucket), queries):
        text = f"{headers}{path}{query}"
        expected = base64.b64encode(hmac.digest(secret.encode(), text.encode("latin-1"), "sha1"))
        if hmac.compare_digest(expected, claim.signature.encode("latin-1", "replace")):
            return
    raise S3Error(
        "SignatureDoesNotMatch",
        AWSAccessKeyId=claim.access_key,
        SignatureProvided=claim.signature,
        **errors.signed("StringToSign", text.encode("latin-1")),
    )


# The parts of the string to sign are latin-1 text, one character a byte.


def _headers(request: Request, date: str, hoisted: dict[str, str]) -> str:
    """The method and the headers that are signed."""
    headers = {name: value.encode().decode("latin-1") for name, value in hoisted.items()}
    arrived: dict[str, str] = {}
    for raw_name, raw_value in request.headers:
        name, value = raw_name.decode("latin-1"), raw_value.decode("latin-1").strip()
        arrived[name] = f"{arrived[name]},{value}" if name in arrived else value
    headers |= arrived
    plain = [headers.get(name, "") for name in ("content-md5", "content-type")]
    amz = "".join([f"{name}:{headers[name]}\n" for name in sorted(headers) if name.startswith("x-amz-")])
    return "\n".join([request.method, *plain, date, amz])


def _paths(raw_path: bytes, bucket: str) -> Iterator[str]:
    """The path below the bucket of the host. SDKs send /bucket and sign /bucket/, which means the same."""
    path = raw_path.decode("latin-1")
    if bucket:
        path = f"/{bucket}{path}"
    elif path.count("/") == 1 and path != "/":
        yield f"{path}/"
    yield path


def _sub_resources(request: Request) -> tuple[str, ...]:
    """Return the signed part of the query, decoded and sorted. Raises S3Error InvalidURI.

    "uploads=" means the same as "uploads". botocore signs what it sends, minio-go sends the first and signs the second.
    Raises S3Error AccessDenied when another operation on the same path would have the same text.
    """
    pairs = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in request.pairs]
    marks = MARKS.intersection([name for name, _ in pairs])
    if request.method != "GET" or not {"uploadId", "partNumber"} <= marks:
        marks -= {"part"}  # it selects only GetPart, and applications add it to their links
    uncovered = marks - SIGNED
    if uncovered and marks != _LISTS:
        raise _refused(f"does not cover {', '.join(sorted(uncovered))} in the query")
    signed = sorted([pair for pair in pairs if pair[0] in SIGNED], key=lambda pair: pair[0])
    if not signed:
        return ("",)
    bare = frozenset(piece for piece in request.raw_query.decode("latin-1").split("&") if "=" not in piece)
    sent = "&".join([name if not value and name in bare else f"{name}={value}" for name, value in signed])
    # Values are signed decoded, so "partNumber=1%26uploadId%3D2" would read like "partNumber=1&uploadId=2".
    if sum([piece.partition("=")[0] in SIGNED for piece in sent.split("&")]) > len(signed):
        raise _refused("cannot distinguish a value that contains the name of a sub-resource from that sub-resource")
    short = "&".join([f"{name}={value}" if value else name for name, value in signed])
    return (f"?{sent}",) if short == sent else (f"?{sent}", f"?{short}")


def _refused(why: str) -> S3Error:
    return S3Error("AccessDenied", f"Signature Version 2 {why}. Sign this request with Signature Version 4.")
