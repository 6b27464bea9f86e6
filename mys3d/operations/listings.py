"""Lists of objects, versions, uploads and parts.        Floor: operations. Called by: dispatch.

Law: a page is one snapshot taken after a barrier, so it holds every write acknowledged before the request. Pages
continue seamlessly: a marker is a position in the order of rows, valid even if its row was deleted.
Source: S3 API, ListObjectsV2, ListObjects, ListObjectVersions, ListMultipartUploads, ListParts.
"""

import re
from collections.abc import Callable, Sequence
from functools import partial
from itertools import repeat
from operator import add, attrgetter
from typing import Annotated, Final, Protocol

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.model.buckets import Bucket
from mys3d.model.names import ObjectKey
from mys3d.model.objects import Checksum, Version
from mys3d.model.uploads import Part, Upload
from mys3d.operations import listed_metadata
from mys3d.operations.answers import XML_TYPE, header, owner_element, quoted, region_of
from mys3d.operations.call import Call, OpenSnapshot, bucket_known, bucket_now
from mys3d.operations.encryption import lacks_key, opened
from mys3d.operations.lifecycle import abort_headers
from mys3d.operations.objects import object_key
from mys3d.operations.uploads import open_upload
from mys3d.registry import queries
from mys3d.registry.listing import (
    Entry,
    Marker,
    Page,
    Start,
    UploadEntry,
    UploadPage,
    list_objects,
    list_uploads,
    list_versions,
    passed,
)
from mys3d.registry.snapshot_buckets import list_snapshot
from mys3d.registry.transaction import Reader
from mys3d.s3 import checksums, dates, tokens, upload_ids, uri, version_ids, xml
from mys3d.s3.extensions import is_true
from mys3d.s3.location import REGION_HEADER
from mys3d.s3.message import Response
from mys3d.s3.table import Header, Query, Uri, operation

Writer = Callable[[str], str]  # text as it stands between tags: escaped, or url-encoded
_UNCHANGED: Final = re.compile(r"[A-Za-z0-9_.~/-]*")  # by both writers
_KEY: Final = attrgetter("key")
_VERSION: Final = attrgetter("version")


class Encoded(Protocol):
    """The request fields of a list whose keys may be url-encoded."""

    @property
    def encoding_type(self) -> str | None: ...


class Folded(Protocol):
    """The request fields of a list whose keys may be grouped."""

    @property
    def prefix(self) -> str: ...

    @property
    def delimiter(self) -> str: ...


class List(msgspec.Struct, frozen=True):
    """The request fields of both list operations."""

    bucket: Annotated[str, Uri("Bucket")]
    prefix: Annotated[str, Query("prefix")] = ""
    delimiter: Annotated[str, Query("delimiter")] = ""
    max_keys: Annotated[int, Query("max-keys")] = limits.list_keys_max
    encoding_type: Annotated[str | None, Query("encoding-type")] = None


class ListObjectsV2(List, frozen=True):
    continuation_token: Annotated[str | None, Query("continuation-token")] = None
    start_after: Annotated[str | None, Query("start-after")] = None
    fetch_owner: Annotated[bool, Query("fetch-owner")] = False
    metadata: Annotated[str, Query("metadata")] = ""  # MinIO's extension


class ListObjects(List, frozen=True):
    marker: Annotated[str, Query("marker")] = ""


@operation("GET", "/{Bucket}?list-type=2", ListObjectsV2, action="s3:ListBucket", reads_snapshots=True)
async def list_objects_v2(call: Call, request: ListObjectsV2) -> Response:
    after = tokens.read(request.continuation_token) or after_marker(request, request.start_after or "")
    bucket, page = await _object_page(call, request, after, shows_owner=request.fetch_owner)
    tree = named(request)
    if request.start_after is not None:
        tree["StartAfter"] = shown(request, request.start_after)
    if request.continuation_token is not None:
        tree["ContinuationToken"] = request.continuation_token
    if page.is_truncated:
        tree["NextContinuationToken"] = tokens.write(page.next_after)
    tree["KeyCount"] = str(page.rows_count)
    tree |= cut(request, is_truncated=page.is_truncated)
    return _object_list(call, bucket, tree, page)


@operation("GET", "/{Bucket}", ListObjects, action="s3:ListBucket", reads_snapshots=True)
async def list_objects_v1(call: Call, request: ListObjects) -> Response:
    bucket, page = await _object_page(call, request, _position(call, request, request.marker), shows_owner=True)
    tree = named(request)
    if xml.is_holdable(request.prefix):  # S3 API: only ListObjectsV2 encodes it; SDKs decode it there alone
        tree["Prefix"] = request.prefix
    tree["Marker"] = shown(request, request.marker)
    # S3 API: "returned only if you have the delimiter request parameter". A page of a snapshot may have no last key.
    if page.is_truncated and (request.delimiter or call.snapshot is not None):
        tree["NextMarker"] = shown(request, page.next_after)
    tree |= cut(request, is_truncated=page.is_truncated)
    return _object_list(call, bucket, tree, page)


class _ObjectRows(msgspec.Struct, frozen=True):
    """One page whose rows are finished XML."""

    rows: list[bytes]
    rows_count: int
    is_truncated: bool
    next_after: str


def _object_list(call: Call, bucket: Bucket, tree: dict[str, xml.Node], page: _ObjectRows) -> Response:
    """S3 tells the region of a bucket with its lists of objects; the model does not say so."""
    region = header(REGION_HEADER, region_of(call.services, bucket))
    return Response(200, [XML_TYPE, region], xml.write_around("ListBucketResult", tree, *page.rows))


async def _object_page(call: Call, request: List, after: str, *, shows_owner: bool) -> tuple[Bucket, _ObjectRows]:
    """Raises S3Error InvalidArgument, NoSuchBucket."""
    check_encoding(request.encoding_type)
    registry = call.services.ports.registry
    await registry.barrier()
    bucket = await bucket_now(call, request.bucket)
    if isinstance(request, ListObjectsV2) and is_true(request.metadata):
        return bucket, await _objects_with_metadata(call, request, bucket, after)
    render = _render_objects if call.snapshot is None else partial(_render_snapshot, call.snapshot)
    return bucket, await registry.scan(
        partial(render, request=request, bucket=bucket, after=after, shows_owner=shows_owner)
    )


async def _objects_with_metadata(call: Call, request: ListObjectsV2, bucket: Bucket, after: str) -> _ObjectRows:
    def read(reader: Reader, count: int) -> Page:
        if call.snapshot is not None:
            return _snapshot_page(reader, call.snapshot, request, after, count)
        return list_objects(reader, bucket.id, request.prefix, request.delimiter, after, count)

    def render(reader: Reader) -> _ObjectRows:
        return _object_rows(page, writer_of(request), owners(reader, bucket) if request.fetch_owner else None, more)

    page, more = await listed_metadata.page_of(call, bucket, read, keys_max(request), has_versions=False)
    return await call.services.ports.registry.scan(render)


def _position(call: Call, request: Folded, marker: str) -> str:
    """As `after_marker`, for lists without tokens. A page of a snapshot may have ended within a common prefix."""
    return after_marker(request, marker) if call.snapshot is None else marker


def check_encoding(encoding_type: str | None) -> None:
    """Raises S3Error InvalidArgument."""
    if encoding_type is not None and encoding_type.lower() != "url":  # S3 tells it again as it was sent
        message = "Invalid Encoding Method specified in Request"
        raise S3Error("InvalidArgument", message, ArgumentName="encoding-type", ArgumentValue=encoding_type or "")


def _render_objects(reader: Reader, request: List, bucket: Bucket, after: str, *, shows_owner: bool) -> _ObjectRows:
    """Cut a page and write its rows; runs in the reader's thread, because a thousand rows take milliseconds.

    It is made of several smaller pages: their records stay in the caches of the CPU, and use the same memory in turn.
    """
    write, owner_of = writer_of(request), owners(reader, bucket) if shows_owner else None
    contents: list[bytes] = []
    prefixes: list[bytes] = []
    count = 0
    while True:
        wanted = min(keys_max(request) - count, limits.list_keys_at_once)
        page = list_objects(reader, bucket.id, request.prefix, request.delimiter, after, wanted)
        contents.append(_contents(page, write, owner_of))
        prefixes.append(xml.joined(prefix_rows(page, write)))
        count, after = count + len(page.entries) + len(page.common_prefixes), page.next_after
        if not page.is_truncated or count == keys_max(request):
            return _ObjectRows(contents + prefixes, count, page.is_truncated, after)


def _render_snapshot(
    snapshot: OpenSnapshot, reader: Reader, request: List, bucket: Bucket, after: str, *, shows_owner: bool
) -> _ObjectRows:
    """As `_render_objects`. Raises S3Error NoSuchBucket."""
    page = _snapshot_page(reader, snapshot, request, after, keys_max(request))
    return _object_rows(page, writer_of(request), owners(reader, bucket) if shows_owner else None)


def _object_rows(
    page: Page, write: Writer, owner_of: Callable[[Version], str] | None, more: Sequence[str] = ()
) -> _ObjectRows:
    rows = [_contents(page, write, owner_of, more), xml.joined(prefix_rows(page, write))]
    return _ObjectRows(rows, len(page.entries) + len(page.common_prefixes), page.is_truncated, page.next_after)


def _snapshot_page(reader: Reader, snapshot: OpenSnapshot, request: List, after: str, count: int) -> Page:
    return list_snapshot(snapshot.view(reader), snapshot.bucket.id, request.prefix, request.delimiter, after, count)


def _contents(page: Page, write: Writer, owner_of: Callable[[Version], str] | None, more: Sequence[str] = ()) -> bytes:
    """The `<Contents>` of a page. `owner_of`: None: owners are not shown. `more`: further elements of each, if any."""
    found = list(map(_VERSION, page.entries))
    rests = map(described, found, repeat("") if owner_of is None else map(owner_of, found))
    pairs = zip(written_keys(page, write), map(add, rests, more) if more else rests, strict=True)
    return xml.joined([f"<Contents><Key>{key}</Key>{rest}</Contents>" for key, rest in pairs])


def writer_of(request: List) -> Writer:
    return url_encoded if request.encoding_type else xml.escape


def keys_max(request: List) -> int:
    return min(request.max_keys, limits.list_keys_max)


def written_keys(page: Page, write: Writer) -> list[str]:
    """The keys of a page as they stand between tags. On most pages none changes, and one call finds that out."""
    keys: list[str] = list(map(_KEY, page.entries))
    return keys if _UNCHANGED.fullmatch("".join(keys)) else list(map(write, keys))


def prefix_rows(page: Page, write: Writer) -> list[str]:
    return [f"<CommonPrefixes><Prefix>{write(prefix)}</Prefix></CommonPrefixes>" for prefix in page.common_prefixes]


def url_encoded(text: str) -> str:
    """With encoding-type=url a space is `%20`: every client reads it, whether or not it takes "+" for a space."""
    return uri.encode(text.encode(), safe="/")


def shown(request: Encoded, text: str) -> str:
    return url_encoded(text) if request.encoding_type else text


def after_marker(request: Folded, marker: str) -> str:
    """Where a list continues after a marker of the client's choice: after all of the common prefix that it lies in."""
    return passed(marker, request.prefix, request.delimiter)


# Every list tells its own markers between these two, which is the order of S3.


def named(request: List) -> dict[str, xml.Node]:
    return {"Name": request.bucket, "Prefix": shown(request, request.prefix)}


def cut(request: List, *, is_truncated: bool) -> dict[str, xml.Node]:
    """The elements for grouping and paging."""
    tree: dict[str, xml.Node] = {"MaxKeys": str(keys_max(request))}
    if request.delimiter:
        tree["Delimiter"] = shown(request, request.delimiter)
    if request.encoding_type:
        tree["EncodingType"] = request.encoding_type
    tree["IsTruncated"] = "true" if is_truncated else "false"
    return tree


def described(version: Version, owner: str) -> str:
    """The elements for an object's size, ETag and owner, in the order of S3. An entity tag needs no escaping."""
    kept = version.checksums
    checksum = _CHECKSUMS[kept[0].algorithm, kept[0].is_composite] if kept else ""  # an object has one at most
    return (
        f"<LastModified>{dates.iso_second(version.modified_at // 1000)}</LastModified>"
        f"<ETag>&quot;{version.etag}&quot;</ETag>{checksum}<Size>{version.length}</Size>{owner}"
        f"<StorageClass>{version.content.storage_class}</StorageClass>"
    )


_CHECKSUMS: Final = {
    (name, is_composite): f"<ChecksumAlgorithm>{name}</ChecksumAlgorithm><ChecksumType>{kind}</ChecksumType>"
    for name in checksums.ALGORITHMS
    for is_composite, kind in ((False, checksums.FULL_OBJECT), (True, checksums.COMPOSITE))
}


def owners(reader: Reader, bucket: Bucket) -> Callable[[Version], str]:
    """Return what writes the `<Owner>` of an object of `bucket`. Nearly all have that of the bucket."""
    known = {bucket.owner: xml.row("Owner", owner_element(reader, bucket.owner).items())}

    def owner_of(version: Version) -> str:
        owner = bucket.owner if version.acl is None else bucket.acl_of(version.acl).owner
        if owner not in known:
            known[owner] = xml.row("Owner", owner_element(reader, owner).items())
        return known[owner]

    return owner_of


class ListObjectVersions(List, frozen=True):
    key_marker: Annotated[str, Query("key-marker")] = ""
    version_id_marker: Annotated[str, Query("version-id-marker")] = ""
    metadata: Annotated[str, Query("metadata")] = ""  # MinIO's extension


@operation("GET", "/{Bucket}?versions", ListObjectVersions, action="s3:ListBucketVersions", reads_snapshots=True)
async def list_object_versions(call: Call, request: ListObjectVersions) -> Response:
    check_encoding(request.encoding_type)
    start = _start_of_versions(call, request)
    registry = call.services.ports.registry
    await registry.barrier()
    bucket = await bucket_now(call, request.bucket)

    def read(reader: Reader, count: int) -> Page:
        if call.snapshot is not None:  # it has one version of each key
            return _snapshot_page(reader, call.snapshot, request, start.key, count)
        return list_versions(reader, bucket.id, request.prefix, request.delimiter, start, count)

    render = partial(_render_versions, request=request, bucket=bucket)
    if is_true(request.metadata):
        found, more = await listed_metadata.page_of(call, bucket, read, keys_max(request), has_versions=True)
        page = await registry.scan(partial(render, page=found, more=more))
    else:
        page = await registry.scan(lambda reader: render(reader, page=read(reader, keys_max(request))))
    tree = named(request)
    tree |= {"KeyMarker": shown(request, request.key_marker), "VersionIdMarker": request.version_id_marker}
    if page.next is not None:
        tree["NextKeyMarker"] = shown(request, page.next.key)
        if page.next.version is not None:
            tree["NextVersionIdMarker"] = version_ids.text_of(page.next.version)
    tree |= cut(request, is_truncated=page.next is not None)
    return Response(200, [XML_TYPE], xml.write_around("ListVersionsResult", tree, page.rows))


class _VersionRows(msgspec.Struct, frozen=True):
    """One page whose rows are finished XML."""

    rows: bytes
    next: Start | None  # where the next page begins. None: this is the last one


def _start_of_versions(call: Call, request: ListObjectVersions) -> Start:
    """Raises S3Error InvalidArgument."""
    after = _position(call, request, request.key_marker)
    if not request.version_id_marker:
        return Start(after)
    if not request.key_marker:
        raise S3Error(
            "InvalidArgument",
            "A version-id marker cannot be specified without a key marker.",
            ArgumentName="version-id-marker",
            ArgumentValue=request.version_id_marker,
        )
    version = version_ids.parse(request.version_id_marker)
    return Start(after, version if after == request.key_marker else None)


def _render_versions(
    reader: Reader, request: ListObjectVersions, bucket: Bucket, page: Page, more: Sequence[str] = ()
) -> _VersionRows:
    """Write the rows of a page; runs in the reader's thread, because a thousand rows take milliseconds."""
    write, owner_of = writer_of(request), owners(reader, bucket)
    parts = zip(written_keys(page, write), page.entries, more or repeat("", len(page.entries)), strict=True)
    rows = [_version_row(key, entry, owner_of(entry.version), rest) for key, entry, rest in parts]
    rows += prefix_rows(page, write)
    return _VersionRows(xml.joined(rows), Start(page.next_after, page.next_version) if page.is_truncated else None)


def _version_row(key: str, entry: Entry, owner: str, more: str) -> str:
    """One `<Version>` or `<DeleteMarker>`. `key`, `owner` and `more` are finished XML."""
    version = entry.version
    fields = (
        f"<Key>{key}</Key><VersionId>{version_ids.of(version)}</VersionId>"
        f"<IsLatest>{'true' if entry.is_latest else 'false'}</IsLatest>"
    )
    if version.is_marker:
        modified = f"<LastModified>{dates.iso_date(version.modified_at)}</LastModified>"
        return f"<DeleteMarker>{fields}{modified}{owner}</DeleteMarker>"
    return f"<Version>{fields}{described(version, owner)}{more}</Version>"


class ListParts(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    upload_id: Annotated[str, Query("uploadId")]
    max_parts: Annotated[int, Query("max-parts")] = limits.list_parts_max
    part_number_marker: Annotated[int, Query("part-number-marker")] = 0
    customer_algorithm: Annotated[str | None, Header("x-amz-server-side-encryption-customer-algorithm")] = None
    customer_key: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key")] = None
    customer_key_md5: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key-md5")] = None


@operation("GET", "/{Bucket}/{Key+}", ListParts, action="s3:ListMultipartUploadParts")
async def list_parts(call: Call, request: ListParts) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    bucket = await bucket_now(call, request.bucket)
    upload = await open_upload(call, bucket, object_key(request.key), request.upload_id)
    parts_max = min(request.max_parts, limits.list_parts_max)
    sealing = upload.record.sealing
    codec = None if lacks_key(request, sealing) else await opened(call, request, sealing)
    if not upload.record.algorithm:
        codec = None  # as in S3, no checksums: CompleteMultipartUpload would refuse a client that repeats them

    def read(reader: Reader) -> tuple[list[int], list[str], dict[str, str], dict[str, str]]:
        found = queries.uploaded_parts(reader, upload.id, request.part_number_marker, parts_max + 1)
        rows = [
            _part_row(number, part, () if codec is None else codec.plain_checksums(part.checksums))
            for number, part in found[:parts_max]
        ]
        owner = _future_owner(reader, bucket, upload.record)
        return [number for number, _ in found], rows, owner_element(reader, upload.record.owner), owner

    numbers, rows, initiator, owner = await registry.scan(read)
    shown = numbers[:parts_max]
    tree: dict[str, xml.Node] = {
        "Bucket": bucket.name,
        "Key": upload.key,
        "UploadId": request.upload_id,
        "Initiator": initiator,
        "Owner": owner,
        "StorageClass": upload.record.content.storage_class,
        **dict(_checksum_of(upload.record)),
        "PartNumberMarker": str(request.part_number_marker),
        "NextPartNumberMarker": str(shown[-1] if shown else 0),
        "MaxParts": str(parts_max),
        "IsTruncated": "true" if shown and len(numbers) > len(shown) else "false",
    }
    headers = [XML_TYPE, *abort_headers(call, bucket, upload.key, upload.id)]
    return Response(200, headers, xml.write_list("ListPartsResult", tree, rows))


def _future_owner(reader: Reader, bucket: Bucket, upload: Upload) -> dict[str, str]:
    """The owner of the future object."""
    return owner_element(reader, bucket.acl_of(upload.acl).owner)


def _part_row(number: int, part: Part, kept: tuple[Checksum, ...]) -> str:
    fields = [
        ("PartNumber", str(number)),
        ("LastModified", dates.iso_date(part.modified_at)),
        ("ETag", quoted(part.etag)),
        ("Size", str(part.length)),
    ]
    return xml.row("Part", fields + [checksums.element_of(checksum) for checksum in kept])


def _checksum_of(upload: Upload) -> list[tuple[str, str]]:
    """The checksum that an upload was begun with."""
    if not upload.algorithm:
        return []
    kind = checksums.COMPOSITE if upload.is_composite else checksums.FULL_OBJECT
    return [("ChecksumAlgorithm", upload.algorithm), ("ChecksumType", kind)]


class ListMultipartUploads(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    prefix: Annotated[str, Query("prefix")] = ""
    delimiter: Annotated[str, Query("delimiter")] = ""
    key_marker: Annotated[str, Query("key-marker")] = ""
    upload_id_marker: Annotated[str, Query("upload-id-marker")] = ""
    max_uploads: Annotated[int, Query("max-uploads")] = limits.list_uploads_max
    encoding_type: Annotated[str | None, Query("encoding-type")] = None


@operation("GET", "/{Bucket}?uploads", ListMultipartUploads, action="s3:ListBucketMultipartUploads")
async def list_multipart_uploads(call: Call, request: ListMultipartUploads) -> Response:
    check_encoding(request.encoding_type)
    after = _after_upload(request)
    registry = call.services.ports.registry
    await registry.barrier()
    prefix = bucket_known(call, request.bucket).stored_key(request.prefix)
    if prefix != request.prefix:
        call = replace(call, context=replace(call.context, query={**call.context.query, "prefix": prefix}))
    bucket = await bucket_now(call, request.bucket)
    page, rows = await registry.scan(partial(_render_uploads, request=request, bucket=bucket, after=after))
    key, upload = _next_upload(page)
    tree: dict[str, xml.Node] = {
        "Bucket": bucket.name,
        "KeyMarker": shown(request, request.key_marker),
        "UploadIdMarker": request.upload_id_marker if request.key_marker else "",
        "NextKeyMarker": shown(request, key),
        "NextUploadIdMarker": upload,
    }
    if request.delimiter:
        tree["Delimiter"] = shown(request, request.delimiter)
    if request.prefix:
        tree["Prefix"] = shown(request, request.prefix)
    if request.encoding_type:
        tree["EncodingType"] = request.encoding_type
    tree["MaxUploads"] = str(min(request.max_uploads, limits.list_uploads_max))
    tree["IsTruncated"] = "false" if page.following is None else "true"
    return Response(200, [XML_TYPE], xml.write_list("ListMultipartUploadsResult", tree, rows))


def _after_upload(request: ListMultipartUploads) -> Marker:
    """Where the page begins. Raises S3Error InvalidArgument."""
    after = after_marker(request, request.key_marker)
    if not request.key_marker or not request.upload_id_marker:
        return Marker(after)  # S3 API: without a key-marker "the upload-id-marker is ignored"
    upload = upload_ids.read_marker(request.upload_id_marker)
    return Marker(after, upload if after == request.key_marker else None)


def _next_upload(page: UploadPage) -> tuple[str, str]:
    """The markers of the next page, key and upload. S3 names the last upload of a page even when none follows it.

    LIMIT: S3 names nothing after a common prefix, so its next page cannot be requested. Here it can.
    """
    if page.following is not None and page.following.upload is None:
        return page.following.key, ""
    return (page.entries[-1].key, _upload_id(page.entries[-1])) if page.entries else ("", "")


def _render_uploads(
    reader: Reader, request: ListMultipartUploads, bucket: Bucket, after: Marker
) -> tuple[UploadPage, list[str]]:
    """Cut a page and write its rows; runs in the reader's thread."""
    uploads_max = min(request.max_uploads, limits.list_uploads_max)
    if bucket.stored_key(request.prefix) == request.prefix:
        page = list_uploads(reader, bucket.id, request.prefix, request.delimiter, after, uploads_max)
    else:
        page = _uploads_to_key(reader, bucket, ObjectKey(request.prefix), after, uploads_max)
    rows = [_upload_row(reader, request, bucket, entry) for entry in page.entries]
    rows += [xml.row("CommonPrefixes", [("Prefix", shown(request, prefix))]) for prefix in page.common_prefixes]
    return page, rows


def _uploads_to_key(reader: Reader, bucket: Bucket, sent: ObjectKey, after: Marker, count: int) -> UploadPage:
    """MinIO takes a prefix with a leading slash for one key, and repeats it as sent. Its SDKs find an upload so."""
    key = bucket.stored_key(sent)
    page = list_uploads(reader, bucket.id, key, "", Marker(bucket.stored_key(after.key), after.upload), count)
    own = tuple(replace(entry, key=sent) for entry in page.entries if entry.key == key)
    return UploadPage(own, (), page.following if len(own) == len(page.entries) else None)


def _upload_row(reader: Reader, request: ListMultipartUploads, bucket: Bucket, entry: UploadEntry) -> str:
    initiator = owner_element(reader, entry.record.owner).items()
    owner = _future_owner(reader, bucket, entry.record).items()
    fields = [("Key", shown(request, entry.key)), ("UploadId", _upload_id(entry))]
    rest = [
        ("StorageClass", entry.record.content.storage_class),
        ("Initiated", dates.iso_date(entry.record.begun_at)),
        *_checksum_of(entry.record),
    ]
    owners = xml.row("Initiator", initiator) + xml.row("Owner", owner)
    leaves = [f"<{name}>{xml.escape(text)}</{name}>" for name, text in [*fields, *rest]]
    return f"<Upload>{''.join(leaves[:2])}{owners}{''.join(leaves[2:])}</Upload>"


def _upload_id(entry: UploadEntry) -> str:
    return upload_ids.write(entry.id, entry.record.token)
