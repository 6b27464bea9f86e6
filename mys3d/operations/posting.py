"""Objects: store what the form of a browser sends.        Floor: operations. Called by: dispatch.

Law: the signature of a form's policy is checked before anything else of it, and nothing of its file is read before the
policy allows the fields; the result is the same as of PutObject by the signer of the policy.
Source: S3 API, "Browser-Based Uploads Using POST".
"""

import math
from collections.abc import Mapping
from typing import Annotated, Final
from urllib.parse import urlsplit

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.api.authenticate import check_region, check_v2_accepted, verify_caller
from mys3d.errors import S3Error
from mys3d.model.changes import What
from mys3d.operations import storing
from mys3d.operations.answers import XML_TYPE, header
from mys3d.operations.call import Call, bucket_for_write
from mys3d.operations.leading_slashes import key_in
from mys3d.operations.payload import Payload
from mys3d.operations.tagging import Tagging, set_of
from mys3d.policy.decide import ANONYMOUS
from mys3d.policy.facts import Context, Principal, age_of
from mys3d.registry import members
from mys3d.s3 import form, promises, request_fields, schema, sigv4, tags, uri, xml
from mys3d.s3.encoding import as_word
from mys3d.s3.form import FormParser, boundary_of, too_long
from mys3d.s3.message import CONTROL, BodySource, Response
from mys3d.s3.promises import Framing
from mys3d.s3.signing import TOKEN, stated
from mys3d.s3.table import TABLE, Header, Uri, Wire, bind, operation
from mys3d.s3.uri import Target

_PLAIN: Final = frozenset(
    {
        "cache-control",
        "content-type",
        "content-disposition",
        "content-encoding",
        "content-language",
        "content-md5",
        "expires",
    }
)
# Fields of the form itself; every other x-amz- field is a header of PutObject.
_SIGNATURE: Final = frozenset({"x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-signature"})
_OWN: Final = _SIGNATURE | {TOKEN}
_SIGNED: Final = _SIGNATURE | {"awsaccesskeyid", "signature"}  # a policy comes with some of them
_REDIRECTS: Final = ("success_action_redirect", "redirect")
_FILENAME: Final = "${filename}"
_STATUSES: Final = {"200": 200, "201": 201}  # else 204


class PostObject(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    content_type: Annotated[str | None, Header("Content-Type")] = None


@operation("POST", "/{Bucket}", PostObject, action="s3:PutObject")
async def post_object(call: Call, request: PostObject) -> Response:
    if call.caller != ANONYMOUS:
        await bucket_for_write(call, request.bucket)
    parser = FormParser(boundary_of(request.content_type))
    call.payload.hurry(limits.form_head_seconds)
    await _read_fields(call.payload, parser)
    fields = {name: _named(name, value, parser.filename) for name, value in parser.fields.items()}
    if not fields.get("key"):
        raise _missing("key")
    request_fields.check("PostObject", Wire(Target(request.bucket, fields["key"]), {}, fields))
    caller, bounds = call.caller, (0, limits.put_bytes_max)
    if "policy" not in fields:
        _refuse_half_read(call)
    else:
        caller = await _maker(call, request.bucket, fields)
        policy = form.parse_policy(fields["policy"])
        form.check_policy(policy, {**fields, "bucket": request.bucket}, call.services.ports.clock.now())
        bounds = (policy.bytes_min, min(policy.bytes_max, limits.put_bytes_max))
        call = call.saying(_way_of(fields, call.context))
    fields["key"] = await key_in(call, request.bucket, fields["key"])  # the form's policy is about the key as sent
    call.event.caller, call.event.key = caller, fields["key"]
    call.payload.hurry(math.inf)
    headers = _headers(fields)
    call = replace(call, context=replace(call.context, headers=_known(call.context.headers) | headers))
    payload = Payload(_File(parser, call.payload, *bounds), promises.read(headers))
    record = bind(TABLE["PutObject"], Wire(Target(request.bucket, fields["key"]), {}, headers))
    assert isinstance(record, storing.PutObject)
    level = members.lowest_level(call.services.ports.registry.view())
    what = What.POST if level >= members.FORM_EVENTS else What.PUT
    in_latin = _beyond_ascii(headers) if level >= members.LATIN_FIELDS else []
    call = replace(call, caller=caller, payload=payload, key=fields["key"])
    return _answer(call, request.bucket, fields, await storing.store(call, record, what, in_latin))


def _beyond_ascii(headers: Mapping[str, str]) -> list[str]:
    """The fields that reads return in Latin-1, as S3 does. They are stored whole, and an export has their text.

    The content type is never among them: with spaces for some characters, it could become that of a page, which
    `s3.sandbox_pages` would not have seen.
    """
    return sorted(name for name in _PLAIN - {"content-type"} if not headers.get(name, "").isascii())


async def _read_fields(body: Payload, parser: FormParser) -> None:
    """Read the fields up to the beginning of the file. Raises S3Error."""
    while not parser.has_file:
        await _read_some(body, parser)


async def _read_some(body: Payload, parser: FormParser) -> None:
    """Has a frame of its own, so that a form that waits for more holds nothing twice: thousands of them may wait."""
    piece = await body.read()
    if not piece:
        raise S3Error("MalformedPOSTRequest", "The form ended before its file.")
    parser.feed(piece)


def _refuse_half_read(call: Call) -> None:
    """What follows the file is not read, so a signature over the whole body could not be checked.

    Raises S3Error InvalidRequest.
    """
    if call.caller != ANONYMOUS and call.payload.promised.framing is not Framing.UNSIGNED:
        raise S3Error("InvalidRequest", "A form is signed by its policy, or its request says UNSIGNED-PAYLOAD.")


def _named(name: str, value: str, filename: str) -> str:
    """S3 API: "${filename} is replaced by the name of the file"; of a path, its last part. Raises S3Error.

    Of a file without a name, such as one that a program sends as text, the words stay.
    """
    if not filename or _FILENAME not in value or name in ("policy", "signature", "x-amz-signature"):
        return value
    last = filename.replace("\\", "/").rpartition("/")[2]
    if value.count(_FILENAME) * len(last) > limits.form_head_bytes_max:
        raise too_long()
    return value.replace(_FILENAME, last)


async def _maker(call: Call, bucket: str, fields: Mapping[str, str]) -> Principal:
    """Return the signer of the policy. Raises S3Error, Unavailable."""
    if _SIGNED.isdisjoint(fields):
        raise S3Error("AccessDenied")
    if "x-amz-algorithm" in fields or "x-amz-signature" in fields:
        return await _maker_v4(call, bucket, fields)
    check_v2_accepted(call.services)
    for name in ("AWSAccessKeyId", "Signature"):
        if not fields.get(name.lower()):
            raise _missing(name)
    policy, signature = fields["policy"], fields["signature"]
    return await verify_caller(
        call.services,
        fields["awsaccesskeyid"],
        lambda secret: form.verify_v2(policy, signature, secret),
        fields.get(TOKEN),
    )


async def _maker_v4(call: Call, bucket: str, fields: Mapping[str, str]) -> Principal:
    for name in ("X-Amz-Algorithm", "X-Amz-Credential", "X-Amz-Date", "X-Amz-Signature"):
        if not fields.get(name.lower()):
            raise _missing(name)
    if fields["x-amz-algorithm"] != sigv4.ALGORITHM:
        raise S3Error(
            "InvalidArgument",
            sigv4.REQUIRED,
            ArgumentName="X-Amz-Algorithm",
            ArgumentValue=fields["x-amz-algorithm"],
        )
    claim = sigv4.read_form_claim(fields["x-amz-credential"], fields["x-amz-date"], fields["x-amz-signature"])
    check_region(call.services, claim, bucket)
    keys = call.services.signing_keys
    return await verify_caller(
        call.services,
        claim.access_key,
        lambda secret: form.verify_v4(fields["policy"], claim.signature, keys.key(secret, claim.date, claim.region)),
        fields.get(TOKEN),
    )


def _way_of(fields: Mapping[str, str], context: Context) -> dict[str, str]:
    """How a form is signed, in the words of condition keys. Source: S3 API, "Policy keys"."""
    is_new = "x-amz-signature" in fields
    version, age = ("AWS4-HMAC-SHA256", age_of(fields["x-amz-date"], context)) if is_new else ("AWS", "0")
    return {"s3:authtype": "POST", "s3:signatureversion": version, "s3:signatureage": age or "0"}


def _known(headers: Mapping[str, str]) -> dict[str, str]:
    """What a policy may know of the request itself. The form says how the object is stored, and not these headers."""
    return {name: value for name, value in headers.items() if not name.startswith("x-amz-")}


def _headers(fields: Mapping[str, str]) -> dict[str, str]:
    """The fields as headers of PutObject. Raises S3Error InvalidArgument, MalformedXML, InvalidTag."""
    headers = dict(
        stated(name, _as_header(value) if name.startswith("x-amz-meta-") else value)
        for name, value in fields.items()
        if name in _PLAIN or (name.startswith("x-amz-") and name not in _OWN)
    )
    headers.pop("x-amz-content-sha256", None)  # of a request, and not of a file
    if "acl" in fields:
        headers["x-amz-acl"] = fields["acl"]
    if "tagging" in fields:
        request = schema.read(Tagging, None, fields["tagging"].encode())
        pairs = set_of(request.tag_set, limits.object_tags_max)
        headers["x-amz-tagging"] = tags.in_header(pairs)
    return headers


def _as_header(metadata: str) -> str:
    """A field may contain any text, and none of it is an encoded word: the header is decoded to exactly this text."""
    return as_word(metadata) if "=?" in metadata or CONTROL.search(metadata) else metadata


class _File(BodySource):
    """The file of a form, checked against the limits of its policy."""

    def __init__(self, parser: FormParser, body: Payload, bytes_min: int, bytes_max: int) -> None:
        self._parser: Final = parser
        self._body: Final = body
        self._min: Final = bytes_min
        self._max: Final = bytes_max
        self._size = 0

    def hurry(self, seconds: float) -> None:
        self._body.hurry(seconds)

    def pause_after(self, seconds: float) -> None:
        self._body.pause_after(seconds)

    async def read(self) -> bytes:
        """Raises S3Error: EntityTooLarge, EntityTooSmall, IncompleteBody."""
        while True:
            piece = self._parser.take()
            self._size += len(piece)
            if self._size > self._max:
                sizes = {"ProposedSize": str(self._size), "MaxSizeAllowed": str(self._max)}
                raise S3Error("EntityTooLarge", **sizes)
            if piece:
                return piece
            if self._parser.is_done:
                break
            more = await self._body.read()
            if not more:
                raise S3Error("IncompleteBody", "The form ended inside its file.")
            self._parser.feed(more)
        if self._size < self._min:
            raise S3Error("EntityTooSmall", ProposedSize=str(self._size), MinSizeAllowed=str(self._min))
        return b""


def _answer(call: Call, bucket: str, fields: Mapping[str, str], stored: Response) -> Response:
    """204, or as the form wants it: 200, 201 with a document, or 303 to another page."""
    key = fields["key"]
    etag = next(value.decode() for name, value in stored.headers if name == b"etag")
    place = uri.url_of(call.origin, call.services.domains, bucket, key)
    redirect = _redirect(fields)
    if redirect:
        shown = f"bucket={uri.encode(bucket.encode())}&key={uri.encode(key.encode())}&etag={uri.encode(etag.encode())}"
        join = "&" if urlsplit(redirect).query else "?"
        return Response(303, [*stored.headers, header("location", f"{redirect}{join}{shown}")])
    status = _STATUSES.get(fields.get("success_action_status", ""), 204)
    headers = [*stored.headers, header("location", place)]
    if status != 201:
        return Response(status, headers)
    document = xml.write("PostResponse", {"Location": place, "Bucket": bucket, "Key": key, "ETag": etag}, namespace="")
    return Response(status, [*headers, XML_TYPE], document)


def _redirect(fields: Mapping[str, str]) -> str:
    """The page to go on to; empty: none, or one that no browser could go to."""
    wanted = next((fields[name] for name in _REDIRECTS if fields.get(name)), "")
    try:
        parts = urlsplit(wanted)
    except ValueError:
        return ""
    is_good = parts.scheme in ("http", "https") and parts.netloc and wanted.isascii() and wanted.isprintable()
    return wanted if is_good and " " not in wanted else ""


def _missing(name: str) -> S3Error:
    return S3Error(
        "InvalidArgument",
        f"Bucket POST must contain a field named '{name}'.  If it is specified, please check the order of the fields.",
        ArgumentName=name,
        ArgumentValue="",
    )
