"""Objects: read them and their metadata.        Floor: operations. Called by: dispatch.

Law: a read after an acknowledged write sees it, on any node, because every read waits for a barrier first. Steps that
can fail come before the first header is sent. Checksums and counts of parts in a response are about exactly its bytes.
Source: S3 API, GetObject, HeadObject, GetObjectAttributes, GetObjectTorrent.
"""

import hashlib
from collections.abc import AsyncIterator, Awaitable, Iterator
from functools import partial
from itertools import starmap
from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.engine.get import Stream
from mys3d.errors import S3Error, Unavailable
from mys3d.messages import Message
from mys3d.model.body import AppendedBody, PartsBody
from mys3d.model.buckets import Bucket
from mys3d.model.names import ObjectKey, VersionId, parse_object_key
from mys3d.model.objects import LATIN_HEADERS, Checksum, Content, Version
from mys3d.objects.codec import PLAIN, Codec, part_table
from mys3d.objects.read import OpenObject, open_object
from mys3d.operations import replicas
from mys3d.operations.answers import XML_TYPE, header, latin_header, metadata_header, quoted
from mys3d.operations.call import (
    Call,
    bucket_now,
    check_allowed,
    check_without_tags,
    is_allowed,
    lock_headers,
    object_now,
    version_headers,
)
from mys3d.operations.encryption import needs_key, opened
from mys3d.operations.lifecycle import expiry_headers
from mys3d.operations.minio_habits import allows_unsigned_overrides, displays_download
from mys3d.operations.sosapi import generated
from mys3d.policy.decide import ANONYMOUS
from mys3d.policy.minio_actions import READ_VERSION
from mys3d.registry import queries
from mys3d.registry.append_rows import Piece
from mys3d.registry.codec import FORMAT
from mys3d.registry.transaction import Reader
from mys3d.s3 import checksums, conditions, dates, mime, sosapi, tags, version_ids, xml
from mys3d.s3.conditions import Range, ReadConditions, Verdict
from mys3d.s3.extensions import HEADER_ENCODING, IN_UTF_8
from mys3d.s3.message import Response
from mys3d.s3.table import Header, Query, Uri, operation


class Stretch(msgspec.Struct, frozen=True):
    """Bytes [start, stop) of an object, and what belongs to them."""

    start: int
    stop: int
    content_range: str = ""  # empty: the whole object, which is 200 and not 206
    parts_count: int = 0  # of the object; 0: not shown
    checksums: tuple[Checksum, ...] = ()
    checksum_kind: str = ""  # of the object, beside the checksum of a part; empty: that of the checksum


def stretch_of(reader: Reader, version: Version, wanted: str | None, part_number: int | None) -> Stretch:
    """`wanted`: the Range header. Raises S3Error InvalidRange, InvalidPartNumber, InvalidRequest, InvalidArgument."""
    if part_number is not None:
        return _stretch_of_part(reader, version, wanted, part_number)
    found = conditions.parse_range(wanted, version.length)
    if found is None:
        return Stretch(0, version.length, checksums=version.checksums)
    is_whole = found == Range(0, version.length)
    kept = version.checksums if is_whole else ()
    return Stretch(found.start, found.stop, found.content_range(version.length), checksums=kept)


def check_part_number(number: int) -> None:
    """Raises S3Error InvalidArgument."""
    if not 1 <= number <= limits.parts_max:
        raise S3Error(
            "InvalidArgument",
            f"Part number must be an integer between 1 and {limits.parts_max}, inclusive",
            ArgumentName="partNumber",
            ArgumentValue=str(number),
        )


def _stretch_of_part(reader: Reader, version: Version, wanted: str | None, number: int) -> Stretch:
    if wanted is not None:
        raise S3Error("InvalidRequest", "Cannot specify both Range header and partNumber query parameter")
    body = version.body
    if isinstance(body, AppendedBody) and 1 <= number <= body.parts_count:  # it may have more than an upload
        ((_, start, stop, kept),) = _appended_parts(reader, body, number, number)
        shown = _range_of_part(start, stop, version.length)
        return Stretch(start, stop, shown, body.parts_count, kept, _kind_of(version))
    check_part_number(number)
    if isinstance(body, AppendedBody):
        raise _no_part(number, body.parts_count)
    if not isinstance(body, PartsBody):  # an object of one PUT is its own only part
        if number > 1:
            raise _no_part(number, 1)
        return Stretch(
            0, version.length, _range_of_part(0, version.length, version.length), checksums=version.checksums
        )
    table = part_table(version, reader, body)
    part = queries.part(reader, body, number)
    found = None if table is None else table.part_range(number)
    if part is None or found is None:
        raise _no_part(number, body.parts_count)
    algorithms = [checksum.algorithm for checksum in version.checksums]
    kept = tuple(checksum for checksum in part.checksums if checksum.algorithm in algorithms)
    return Stretch(*found, _range_of_part(*found, version.length), body.parts_count, kept, _kind_of(version))


def _appended_parts(reader: Reader, body: AppendedBody, first: int, last: int) -> list[Piece]:
    """Raises Unavailable when the object is gone by now."""
    found = queries.appended_parts(reader, body, first, last) if first <= last else []
    if found is None:
        raise Unavailable(Message("requests.removed-during-listing"))
    return found


def _kind_of(version: Version) -> str:
    """How the checksum of an object came about. S3 API, GetObject: x-amz-checksum-type is about the object's."""
    return checksums.shown_kind(version.checksums[0]) if version.checksums else ""


def _no_part(number: int, parts_count: int) -> S3Error:
    return S3Error("InvalidPartNumber", PartNumberRequested=str(number), ActualPartCount=str(parts_count))


def _range_of_part(start: int, stop: int, size: int) -> str:
    return Range(start, stop).content_range(size) if start < stop else ""  # no bytes have no range


Headers = list[tuple[bytes, bytes]]


class Read(msgspec.Struct, frozen=True):
    """The request fields of GetObject and HeadObject."""

    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    version_id: Annotated[str | None, Query("versionId")] = None
    part_number: Annotated[int | None, Query("partNumber")] = None
    range: Annotated[str | None, Header("Range")] = None
    if_range: Annotated[str | None, Header("If-Range")] = None
    if_match: Annotated[str | None, Header("If-Match")] = None
    if_none_match: Annotated[str | None, Header("If-None-Match")] = None
    if_modified_since: Annotated[str | None, Header("If-Modified-Since")] = None
    if_unmodified_since: Annotated[str | None, Header("If-Unmodified-Since")] = None
    checksum_mode: Annotated[str | None, Header("x-amz-checksum-mode")] = None
    customer_algorithm: Annotated[str | None, Header("x-amz-server-side-encryption-customer-algorithm")] = None
    customer_key: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key")] = None
    customer_key_md5: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key-md5")] = None
    encryption: Annotated[str | None, Header("x-amz-server-side-encryption")] = None  # refused: it stores nothing
    tagging_directive: Annotated[str | None, Header("x-amz-tagging-directive")] = None  # MinIO's; ACCESS: send the tags
    header_encoding: Annotated[str | None, Header(HEADER_ENCODING)] = None  # see `IN_UTF_8`
    response_cache_control: Annotated[str | None, Query("response-cache-control")] = None
    response_content_disposition: Annotated[str | None, Query("response-content-disposition")] = None
    response_content_encoding: Annotated[str | None, Query("response-content-encoding")] = None
    response_content_language: Annotated[str | None, Query("response-content-language")] = None
    response_content_type: Annotated[str | None, Query("response-content-type")] = None
    response_expires: Annotated[str | None, Query("response-expires")] = None


class GetObject(Read, frozen=True):
    pass


class HeadObject(Read, frozen=True):
    pass


@operation("GET", "/{Bucket}/{Key+}", GetObject, reads_snapshots=True)
async def get_object(call: Call, request: Read) -> Response:
    is_sosapi = request.key in sosapi.KEYS and request.version_id is None
    if is_sosapi and (document := await generated(call, request.bucket)):
        return await _as_object(call, request, document)
    version, named = await _meant(call, request)
    codec = PLAIN
    if needs_key(request, version.sealing, request.encryption):
        if request.part_number is not None:
            _stretch(call, request, version)  # a missing part is reported before a missing key, as Ceph does
        codec = await opened(call, request, version.sealing, request.encryption)
    refused = _judged(call, request, version, named)
    if refused is not None:
        return refused
    sent = _stretch(call, request, version)
    data = (
        b""
        if isinstance(request, HeadObject)
        else await _read(open_object(call.services.ports, version, codec), sent.start, sent.stop)
    )
    headers = _headers(call, request, version, sent, codec) + named
    headers += codec.headers
    return Response(206 if sent.content_range else 200, headers, data, sent.stop - sent.start)


@operation("HEAD", "/{Bucket}/{Key+}", HeadObject, action="s3:GetObject", reads_snapshots=True)
def head_object(call: Call, request: HeadObject) -> Awaitable[Response]:
    return get_object(call, request)


async def _as_object(call: Call, request: Read, document: bytes) -> Response:
    """Answer for a generated document as for an object that was just written. Raises S3Error."""
    if needs_key(request, None, request.encryption):
        await opened(call, request, None, request.encryption)  # it refuses them for an object that is not encrypted
    etag, now = hashlib.md5(document, usedforsecurity=False).hexdigest(), call.services.ports.clock.now()
    version = Version(FORMAT, VersionId(0), True, now, len(document), etag, None, Content("application/xml"))
    if (refused := _judged(call, request, version, [])) is not None:
        return refused
    sent = _stretch(call, request, version)
    data = b"" if isinstance(request, HeadObject) else document[sent.start : sent.stop]
    headers = _headers(call, request, version, sent, PLAIN)
    return Response(206 if sent.content_range else 200, headers, data, sent.stop - sent.start)


def object_key(text: str) -> ObjectKey:
    """Raises S3Error KeyTooLongError."""
    try:
        return parse_object_key(text)
    except ValueError as error:
        raise S3Error(
            "KeyTooLongError", Size=str(len(text.encode())), MaxSizeAllowed=str(limits.key_bytes_max)
        ) from error


async def _meant(call: Call, request: Read) -> tuple[Version, Headers]:
    """Return the version that is meant, and the headers of every answer about it. Raises S3Error, Unavailable."""
    key = object_key(request.key)
    unsigned_overrides = _overrides(request) if call.caller == ANONYMOUS else None
    if unsigned_overrides and not allows_unsigned_overrides(call.services, unsigned_overrides):
        raise S3Error("InvalidRequest", _MUST_SIGN)
    version_id = version_ids.parse(request.version_id)
    await call.services.ports.registry.barrier()
    bucket, version = await object_now(call, request.bucket, key, version_id)
    if unsigned_overrides and displays_download(unsigned_overrides, version.content):
        raise S3Error("InvalidRequest", _MUST_SIGN)
    headers = [_NO_SNIFFING, *version_headers(bucket, version)]
    if version.lock is not None:
        headers += await lock_headers(call, bucket, version)
    if request.tagging_directive == "ACCESS" and version.content.tags:
        headers += await _tag_headers(call, bucket, version)
    # Nothing in a snapshot expires or is replicated. S3 announces no expiry to a request that names a version.
    if bucket.heeded and call.snapshot is None and version_id is None:
        headers += expiry_headers(call, bucket, key, version.id)
    if (bucket.heeded or version.history is not None) and call.snapshot is None:
        headers += replicas.status_headers(call, bucket, key, version)
    if call.services.sandboxes_pages and mime.is_page(request.response_content_type or version.content.content_type):
        headers.append(_SANDBOX)
    return version, headers


async def _tag_headers(call: Call, bucket: Bucket, version: Version) -> Headers:
    """The tags, for a caller who may read them: `mc cp --preserve` copies only those that it finds here."""
    if not await is_allowed(call.acting("s3:GetObjectTagging"), bucket, version):
        return []
    return [header("x-amz-tagging", tags.in_header(version.content.tags))]


# Fetch standard, "X-Content-Type-Options": a browser uses the given content type, and does not run text as a page.
_NO_SNIFFING: Final = (b"x-content-type-options", b"nosniff")
# S3 API, GetObject: "You must sign the request"
_MUST_SIGN: Final = "Request specific response headers cannot be used for anonymous GET requests."
# Content Security Policy, "sandbox": the page runs no scripts, and has an origin that it shares with nothing.
_SANDBOX: Final = (b"content-security-policy", b"sandbox")


_UNCONDITIONAL: Final = (None,) * 4


def _judged(call: Call, request: Read, version: Version, named: Headers) -> Response | None:
    """Return 304 when the client's copy is current; None: continue. Raises S3Error PreconditionFailed."""
    given = request.if_match, request.if_none_match, request.if_modified_since, request.if_unmodified_since
    if given == _UNCONDITIONAL:
        return None
    wanted = ReadConditions(*given)
    now = call.services.ports.clock.now()
    verdict, condition = conditions.judge(wanted, version.etag, version.modified_at, now)
    if verdict is Verdict.FAILED:
        raise S3Error("PreconditionFailed", Condition=condition)
    if verdict is Verdict.NOT_MODIFIED:
        return Response(304, _validators(version) + _of_caches(request, version) + named, b"", version.length)
    return None


def _stretch(call: Call, request: Read, version: Version) -> Stretch:
    """The requested bytes. Raises S3Error."""
    wanted = request.range
    if wanted is None and request.part_number is None:
        return Stretch(0, version.length, checksums=version.checksums)
    if request.if_range is not None and not conditions.is_same(request.if_range, version.etag, version.modified_at):
        wanted = None
    return stretch_of(call.services.ports.registry.view(), version, wanted, request.part_number)


def _validators(version: Version) -> Headers:
    return [
        (b"last-modified", dates.http_date(version.modified_at).encode()),
        (b"etag", quoted(version.etag).encode()),
    ]


def _of_caches(request: Read, version: Version) -> Headers:
    """RFC 9110, 15.4.5: the headers of a 200 that say how long a cache may keep the object."""
    described = _described(request, version.content, _overrides(request))
    return [each for each in described if each[0] in (b"cache-control", b"expires")]


def _described(request: Read, content: Content, overrides: dict[str, str]) -> Headers:
    """Content-Type and the other headers that are stored with an object, unless the query overrides them.

    S3 returns a header of a PUT as the bytes that it was given, and text from a form or a query in Latin-1.
    """
    stored = {"content-type": content.content_type}
    stored.update(content.headers)
    in_latin = stored.pop(LATIN_HEADERS, "")
    texts = stored | overrides if overrides else stored
    if request.header_encoding == IN_UTF_8[HEADER_ENCODING] or not (in_latin or overrides):
        return [*starmap(header, texts.items())]
    names = {*in_latin.split(",")} - overrides.keys()
    names |= {name for name, text in overrides.items() if max(text) <= "\xff"}  # S3 refuses the others
    return [(latin_header if name in names else header)(name, text) for name, text in texts.items()]


def _headers(call: Call, request: Read, version: Version, sent: Stretch, codec: Codec) -> Headers:
    content = version.content
    described = _described(request, content, _overrides(request) if call.context.query else {})
    found = [*_validators(version), (b"accept-ranges", b"bytes"), *described]
    found += starmap(metadata_header, content.metadata)
    if content.storage_class != "STANDARD":
        found.append(header("x-amz-storage-class", content.storage_class))
    if content.tags:
        found.append(header("x-amz-tagging-count", str(len(content.tags))))
    if sent.content_range:
        found.append(header("content-range", sent.content_range))
    if sent.parts_count:
        found.append(header("x-amz-mp-parts-count", str(sent.parts_count)))
    if request.checksum_mode is not None and request.checksum_mode.upper() == "ENABLED":
        plain = codec.plain_checksums(sent.checksums)
        found += [header(*pair) for one in plain for pair in checksums.headers_of(one, sent.checksum_kind)]
    return found


def _overrides(request: Read) -> dict[str, str]:
    """The response headers that the query overrides. Source: S3 API, GetObject, "Overriding Response Header Values"."""
    pairs = (
        ("cache-control", request.response_cache_control),
        ("content-disposition", request.response_content_disposition),
        ("content-encoding", request.response_content_encoding),
        ("content-language", request.response_content_language),
        ("content-type", request.response_content_type),
        ("expires", request.response_expires),
    )
    return {name: value for name, value in pairs if value}  # S3 keeps what is stored when the value is empty


async def _read(source: OpenObject, start: int, stop: int) -> bytes | AsyncIterator[bytes | memoryview]:
    """Return small bodies whole; of a large one the first piece is read now, so that its failure is still a status."""
    if stop - start <= limits.read_piece_bytes:
        return await source.read_small(start, stop)
    pieces = source.read(start, stop)
    return _Rejoined(await anext(pieces), pieces)


class _Rejoined:
    """A first piece and the rest. Not a generator, so that it may be dropped half read."""

    def __init__(self, first: bytes | memoryview, rest: Stream) -> None:
        self._first: bytes | memoryview | None = first
        self._rest: Final = rest

    def __aiter__(self) -> "_Rejoined":
        return self

    async def __anext__(self) -> bytes | memoryview:
        if self._first is None:
            return await anext(self._rest)
        first, self._first = self._first, None
        return first

    async def aclose(self) -> None:
        await self._rest.aclose()


_KNOWN: Final = frozenset({"ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"})


class GetObjectAttributes(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    wanted: Annotated[str, Header("x-amz-object-attributes")]
    version_id: Annotated[str | None, Query("versionId")] = None
    max_parts: Annotated[int | None, Header("x-amz-max-parts")] = None
    part_number_marker: Annotated[int, Header("x-amz-part-number-marker")] = 0
    customer_algorithm: Annotated[str | None, Header("x-amz-server-side-encryption-customer-algorithm")] = None
    customer_key: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key")] = None
    customer_key_md5: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key-md5")] = None


@operation("GET", "/{Bucket}/{Key+}?attributes", GetObjectAttributes, reads_snapshots=True)
async def get_object_attributes(call: Call, request: GetObjectAttributes) -> Response:
    key = object_key(request.key)
    named = version_ids.parse(request.version_id)
    wanted = _attributes_of(request.wanted)
    registry = call.services.ports.registry
    await registry.barrier()
    bucket, version = await object_now(call, request.bucket, key, named)
    # S3 API, GetObjectAttributes, "Permissions": it needs both.
    reading = call.acting("s3:GetObject").at_minio("" if named is None else READ_VERSION)
    await check_allowed(reading, bucket, version)
    await check_without_tags(reading, bucket, version)
    codec = await opened(call, request, version.sealing)
    version = msgspec.structs.replace(version, checksums=codec.plain_checksums(version.checksums))
    headers = [XML_TYPE, header("last-modified", dates.http_date(version.modified_at))]
    headers += version_headers(bucket, version)
    parts: list[str] = []
    if "ObjectParts" in wanted and isinstance(version.body, PartsBody | AppendedBody):
        parts = await registry.scan(partial(_part_rows, body=version.body, request=request, codec=codec))
    rows = parts + [xml.leaf(name, text) for name, text in _after_parts(version, wanted)]
    return Response(200, headers, xml.write_list("GetObjectAttributesResponse", _before_parts(version, wanted), rows))


def _attributes_of(text: str) -> frozenset[str]:
    """Raises S3Error InvalidArgument."""
    wanted = frozenset([name.strip() for name in text.split(",") if name.strip()])
    if not wanted or not wanted <= _KNOWN:
        raise S3Error(
            "InvalidArgument",
            "Invalid attribute name specified.",
            ArgumentName="x-amz-object-attributes",
            ArgumentValue=text,
        )
    return wanted


def _before_parts(version: Version, wanted: frozenset[str]) -> dict[str, xml.Node]:
    fields: dict[str, xml.Node] = {}
    if "ETag" in wanted:
        fields["ETag"] = version.etag
    if "Checksum" in wanted and version.checksums:
        fields["Checksum"] = _checksum_elements(version.checksums)
    return fields


def _after_parts(version: Version, wanted: frozenset[str]) -> list[tuple[str, str]]:
    """The order is that of the S3 API."""
    fields = (("StorageClass", version.content.storage_class), ("ObjectSize", str(version.length)))
    return [(name, text) for name, text in fields if name in wanted]


def _checksum_elements(kept: tuple[Checksum, ...]) -> dict[str, xml.Node]:
    """The elements for checksums and their kind. Only here S3 writes a composite one without the count of parts."""
    fields: dict[str, xml.Node] = {}
    for checksum in kept:
        fields |= [(name, text.partition("-")[0]) for name, text in checksums.elements_of(checksum)]
    return fields


def _part_rows(reader: Reader, body: PartsBody | AppendedBody, request: GetObjectAttributes, codec: Codec) -> list[str]:
    """The requested page of parts, as finished XML. Raises Unavailable when the object is gone by now."""
    parts_max = min(limits.list_parts_max if request.max_parts is None else request.max_parts, limits.list_parts_max)
    last = min(request.part_number_marker + parts_max, body.parts_count)
    rows = []
    first = request.part_number_marker + 1
    for ordinal, (length, stored) in enumerate(_lengths_and_checksums(reader, body, first, last), first):
        kept = [checksums.element_of(checksum) for checksum in codec.plain_checksums(stored)]
        rows.append(xml.row("Part", (("PartNumber", str(ordinal)), ("Size", str(length)), *kept)))
    head = (
        ("PartsCount", str(body.parts_count)),
        ("PartNumberMarker", str(request.part_number_marker)),
        ("NextPartNumberMarker", str(last if rows else 0)),
        ("MaxParts", str(parts_max)),
        ("IsTruncated", "true" if last < body.parts_count else "false"),
    )
    return ["<ObjectParts>", *[f"<{name}>{text}</{name}>" for name, text in head], *rows, "</ObjectParts>"]


def _lengths_and_checksums(
    reader: Reader, body: PartsBody | AppendedBody, first: int, last: int
) -> Iterator[tuple[int, tuple[Checksum, ...]]]:
    if isinstance(body, AppendedBody):
        yield from ((each.stop - each.start, each.checksums) for each in _appended_parts(reader, body, first, last))
        return
    for ordinal in range(first, last + 1):
        part = queries.part(reader, body, ordinal)
        if part is None:
            raise Unavailable(Message("requests.removed-during-listing"))
        yield part.length, part.checksums


class GetObjectTorrent(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]


@operation("GET", "/{Bucket}/{Key+}?torrent", GetObjectTorrent)
async def get_object_torrent(call: Call, request: GetObjectTorrent) -> Response:
    key = object_key(request.key)
    await call.services.ports.registry.barrier()
    await bucket_now(call, request.bucket)
    raise S3Error("NoSuchKey", "There is no torrent of this object.", Key=key)
