"""Objects made from others: copy, copy a part, rename.

Invariant: the conditions on a source are checked on the very version that is copied. A rename is atomic: at no time
does the object have both keys or none.
Source: S3 API, CopyObject, UploadPartCopy, RenameObject. S3 renames in directory buckets alone, mys3d in every bucket.
"""

import re
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from mys3d.auth import needs
from mys3d.auth.needs import Need
from mys3d.engine.copy import Known
from mys3d.errors import Reason, Rejected, S3Error, message_of
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.changes import What
from mys3d.model.encryption import Method
from mys3d.model.locks import Lock
from mys3d.model.names import Instant, ObjectKey, VersionId
from mys3d.model.objects import Checksum, Content, Version
from mys3d.objects import copy
from mys3d.objects.codec import PLAIN, Codec
from mys3d.objects.copy import Copy, Place
from mys3d.objects.read import OpenObject, open_object
from mys3d.objects.write import NewObject, NewPart
from mys3d.operations import quotas
from mys3d.operations.acls import object_acl
from mys3d.operations.answers import XML_TYPE, quoted
from mys3d.operations.call import (
    Call,
    bucket_for_write,
    bucket_of_source,
    check_allowed,
    check_source_size,
    check_without_tags,
    source_headers,
    source_meant,
    unseen,
    writing_to,
)
from mys3d.operations.encryption import encryption_of, opened, source_key
from mys3d.operations.leading_slashes import key_in
from mys3d.operations.lifecycle import expiry_headers
from mys3d.operations.locking import lock_of, with_lock
from mys3d.operations.objects import check_part_number, object_key
from mys3d.operations.snapshots import open_source
from mys3d.operations.storing import REDIRECT, Described, content_of, named_headers, precondition_of
from mys3d.operations.uploads import commit_part, kept_algorithm, open_upload
from mys3d.policy.decide import Resource
from mys3d.registry import queries
from mys3d.registry.outcomes import PartPut, VersionPut
from mys3d.s3 import checksums, conditions, copy_source, dates, version_ids, xml
from mys3d.s3.checksums import Algorithm
from mys3d.s3.conditions import ReadConditions
from mys3d.s3.copy_source import CopySource
from mys3d.s3.message import Response
from mys3d.s3.table import Header, Query, Uri, operation

_READ: Final = "s3:getobject"  # at MinIO it is enough to copy the tags of an object too


class CopyObject(Described, frozen=True, kw_only=True):
    copy_source: Annotated[str, Header("x-amz-copy-source")]
    source_if_match: Annotated[str | None, Header("x-amz-copy-source-if-match")] = None
    source_if_none_match: Annotated[str | None, Header("x-amz-copy-source-if-none-match")] = None
    source_if_modified_since: Annotated[str | None, Header("x-amz-copy-source-if-modified-since")] = None
    source_if_unmodified_since: Annotated[str | None, Header("x-amz-copy-source-if-unmodified-since")] = None
    metadata_directive: Annotated[str, Header("x-amz-metadata-directive")] = "COPY"
    tagging_directive: Annotated[str, Header("x-amz-tagging-directive")] = "COPY"
    checksum_algorithm: Annotated[str | None, Header("x-amz-checksum-algorithm")] = None
    source_customer_algorithm: Annotated[
        str | None, Header("x-amz-copy-source-server-side-encryption-customer-algorithm")
    ] = None
    source_customer_key: Annotated[str | None, Header("x-amz-copy-source-server-side-encryption-customer-key")] = None
    source_customer_key_md5: Annotated[
        str | None, Header("x-amz-copy-source-server-side-encryption-customer-key-md5")
    ] = None
    if_match: Annotated[str | None, Header("If-Match")] = None
    if_none_match: Annotated[str | None, Header("If-None-Match")] = None


@operation("PUT", "/{Bucket}/{Key+}", CopyObject, action="s3:PutObject")
async def copy_object(call: Call, request: CopyObject) -> Response:
    key = object_key(request.key)
    named = await _source_named(call, request.copy_source)
    version_id = version_ids.parse(named.version_id)
    wish = _Wish(request, named, call.services.guesses_types)
    precondition = precondition_of(request.if_match, request.if_none_match)
    call, of_source = await _with_source(call, named)
    bucket = await bucket_for_write(call, request.bucket)
    acl = await object_acl(call, bucket, request)
    lock = await lock_of(call, bucket, request)
    codec = await encryption_of(call, bucket, request)
    changes_nothing = wish.names_no_change and codec is PLAIN
    source = await bucket_of_source(of_source, named.bucket)
    snapshot = None if of_source.snapshot is None else of_source.snapshot.row
    place, ports = Place(source.id, object_key(named.key), snapshot), call.services.ports

    async def describe(version: Version) -> Copy:
        nonlocal codec
        await wish.check_allowed(of_source, source, version)
        if tags := wish.content(version).tags:
            await call.check_tags(bucket, tags)
        wish.check(version, call.services.ports.clock.now())
        if changes_nothing:
            codec = await _changed_encryption(call, bucket, request, version)
        before = await opened(call, source_key(request), version.sealing)
        new = NewObject(bucket, key, wish.content(version), codec, acl, lock, precondition, What.COPY)
        if not copy.needs_new_body(version, before, codec):
            return Copy(new, before, await _checksums(wish.algorithm, open_object(ports, version, before)))
        await quotas.check_object(ports, bucket.id, key, version.length)
        own = checksums.ALGORITHMS[version.checksums[0].algorithm] if version.checksums else None
        return Copy(new, before, algorithm=wish.algorithm or own)

    try:
        with writing_to(call, bucket):
            version, applied = await copy.copy_object(ports, call.services.budget, place, describe, version_id)
    except Rejected as refusal:
        if refusal.reason is Reason.SOURCE_CHANGED:
            raise await _no_source(of_source, source, place.key, version_id) from refusal
        raise
    assert isinstance(applied.detail, VersionPut)
    headers = [XML_TYPE, *named_headers(bucket, applied), *source_headers(version), *codec.headers]
    headers += expiry_headers(call, bucket, key, applied.index)
    return Response(200, headers, _copy_result(version, applied.detail))


async def _changed_encryption(call: Call, bucket: Bucket, request: CopyObject, source: Version) -> Codec:
    """The encryption of a copy onto itself that changes nothing else, in a bucket without a default.

    S3 turns SSE-KMS into its own default, SSE-S3. So does mys3d: such a request never removes the encryption.
    Raises S3Error InvalidRequest for any other source; Unavailable.
    """
    if source.sealing is None or source.sealing.method != Method.NAMED:
        raise S3Error("InvalidRequest", _TO_ITSELF)
    return await encryption_of(call, bucket, replace(request, encryption=Method.CLUSTER.value))


async def _source_named(call: Call, header: str) -> CopySource:
    """Read x-amz-copy-source. Raises S3Error, Unavailable."""
    named = copy_source.parse(header, call.services.domains)
    return replace(named, key=await key_in(call, named.bucket, named.key))


async def _with_source(call: Call, named: CopySource) -> tuple[Call, Call]:
    """The same request, and the one for checks of its source. Raises as `open_source`.

    The first has the source as policies name it: decoded, and with the real bucket in place of a snapshot.
    """
    of_source = await open_source(_at_source(call, named.key, named.version_id), named.bucket)
    bucket = named.bucket if of_source.snapshot is None else of_source.snapshot.bucket.name
    return call.saying({"s3:x-amz-copy-source": f"{bucket}/{named.key}"}), of_source


def _at_source(call: Call, key: str, version: str | None = None) -> Call:
    """The same request, for checks of the source: of its version, and not of one that the query names."""
    query = {name: text for name, text in call.context.query.items() if name != "versionId"}
    query |= {"versionId": version} if version else {}
    return replace(call.of_source(key), context=replace(call.context, query=query, said={}))


async def _no_source(call: Call, bucket: Bucket, key: ObjectKey, version_id: VersionId | None) -> S3Error:
    """Why a source cannot be copied."""
    try:
        source_meant(call.rows(), bucket, key, version_id)
    except S3Error as error:
        return await unseen(call, bucket, error)
    return await unseen(call, bucket, S3Error("NoSuchKey", Key=key))  # it was away a moment ago


class _Wish:
    """The client's conditions and settings for a copy, checked as far as it can be without the source."""

    def __init__(self, request: CopyObject, named: CopySource, guesses_type: bool) -> None:
        """Raises S3Error."""
        self._request: Final = request
        self._replaces_content: Final = _replaces("x-amz-metadata-directive", request.metadata_directive)
        self._replaces_tags: Final = _replaces("x-amz-tagging-directive", request.tagging_directive)
        self._given: Final = content_of(request, guesses_type)
        name = request.checksum_algorithm
        self.algorithm: Final = None if name is None else checksums.algorithm_of(name)
        is_changed = self._replaces_content or request.storage_class or request.website_redirect_location or name
        is_changed = is_changed or request.encryption or request.customer_algorithm or request.source_customer_key
        is_in_place = (named.bucket, named.key) == (request.bucket, request.key) and not named.version_id
        self.names_no_change: Final = is_in_place and not is_changed

    async def check_allowed(self, call: Call, source: Bucket, version: Version) -> None:
        """Raise S3Error AccessDenied unless the caller may read this version, and its tags where they are copied.

        Source: S3 API, CopyObject, "Permissions".
        """
        await check_allowed(call, source, version)
        await check_without_tags(call, source, version)
        if version.content.tags and not self._replaces_tags:
            await check_allowed(call.acting("s3:GetObjectTagging").at_minio(_READ), source, version)

    def check(self, version: Version, now: Instant) -> None:
        """Raise S3Error PreconditionFailed, InvalidRequest when this version is not to be copied."""
        check_source_size(version.length)
        request = self._request
        wanted = ReadConditions(
            request.source_if_match,
            request.source_if_none_match,
            request.source_if_modified_since,
            request.source_if_unmodified_since,
        )
        conditions.demand(wanted, version.etag, version.modified_at, now, "x-amz-copy-source-")

    def content(self, version: Version) -> Content:
        """The metadata of the copy. Storage class and redirection are never copied."""
        source = version.content
        tagged = self._given.tags if self._replaces_tags else source.tags
        if self._replaces_content:
            return replace(self._given, tags=tagged)
        headers = [pair for pair in source.headers if pair[0] != REDIRECT]
        headers += [pair for pair in self._given.headers if pair[0] == REDIRECT]
        return replace(source, headers=tuple(headers), storage_class=self._given.storage_class, tags=tagged)


_TO_ITSELF: Final = Message("s3.copy-to-itself")


def _replaces(header: str, directive: str) -> bool:
    """Raises S3Error InvalidArgument."""
    if directive not in ("COPY", "REPLACE"):
        message = f"Unknown {header.split('-')[2]} directive. Expected COPY or REPLACE."
        raise S3Error("InvalidArgument", message, ArgumentName=header, ArgumentValue=directive)
    return directive == "REPLACE"


async def _checksums(algorithm: Algorithm | None, source: OpenObject) -> tuple[Checksum, ...]:
    """The checksums of the copy: those of its source, unless the client wants another one of the whole object."""
    plain = source.codec.plain_checksums(source.version.checksums)
    if algorithm is None:
        return plain
    known = [found for found in plain if found.algorithm == algorithm.name and not found.is_composite]
    if known:
        return tuple(known)
    return (Checksum(algorithm.name, await source.hash(algorithm.hash)),)


def _copy_result(source: Version, made: VersionPut) -> bytes:
    """The document of a copy that was made."""
    tree: dict[str, xml.Node] = {"LastModified": dates.iso_date(made.modified_at), "ETag": quoted(source.etag)}
    for checksum in source.checksums:
        tree |= checksums.elements_of(checksum)
    return xml.write("CopyObjectResult", tree)


_HEADER: Final = "x-amz-rename-source"


class RenameObject(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    rename_source: Annotated[str, Header(_HEADER)]
    if_match: Annotated[str | None, Header("If-Match")] = None
    if_none_match: Annotated[str | None, Header("If-None-Match")] = None
    if_modified_since: Annotated[str | None, Header("If-Modified-Since")] = None
    if_unmodified_since: Annotated[str | None, Header("If-Unmodified-Since")] = None
    source_if_match: Annotated[str | None, Header("x-amz-rename-source-if-match")] = None
    source_if_none_match: Annotated[str | None, Header("x-amz-rename-source-if-none-match")] = None
    source_if_modified_since: Annotated[str | None, Header("x-amz-rename-source-if-modified-since")] = None
    source_if_unmodified_since: Annotated[str | None, Header("x-amz-rename-source-if-unmodified-since")] = None


@operation("PUT", "/{Bucket}/{Key+}?renameObject", RenameObject, action="s3:PutObject")
async def rename_object(call: Call, request: RenameObject) -> Response:
    key = object_key(request.key)
    path = copy_source.decode(_HEADER, request.rename_source)
    bucket = await bucket_for_write(call, request.bucket)
    await call.services.ports.registry.barrier()
    source_key = _source_key(call, bucket, path)
    if key == source_key:
        raise S3Error("InvalidRequest", Message("s3.same-key"))
    places, of_source = (Place(bucket.id, source_key), Place(bucket.id, key)), _at_source(call, source_key)
    now = call.services.ports.clock.now()

    async def check(source: Version, replaced: Version | None) -> None:
        await check_allowed(of_source, bucket, source)  # a rename reads the object and removes its key
        await check_allowed(of_source.acting("s3:DeleteObject"), bucket, source)
        await _check_carried(call, bucket, source_key, source, now)
        _check_rename(request, now, source, replaced)

    try:
        with writing_to(call, bucket):
            await copy.rename_object(call.services.ports, *places, check)
    except Rejected as refusal:
        if refusal.reason is Reason.SOURCE_CHANGED:
            raise await unseen(of_source, bucket, S3Error("NoSuchKey", Key=source_key)) from refusal
        if refusal.reason is Reason.LOCKED:
            raise S3Error("InvalidRequest", Message("s3.not-renamed", cause=message_of(refusal))) from refusal
        raise
    return Response(200)


async def _check_carried(call: Call, bucket: Bucket, source_key: str, source: Version, now: Instant) -> None:
    """Raise S3Error AccessDenied unless the caller could upload the tags, grants and lock that a rename keeps."""
    if source.content.tags:
        await check_allowed(_at_source(call, source_key).acting("s3:GetObjectTagging").at_minio(_READ), bucket, source)
    lock, place = source.lock or Lock(), Resource(bucket, call.key)
    said: dict[str, str] = {}
    needed = list(needs.to_write(bucket, call.key, source, call.caller.user))
    now = max(now, queries.now(call.services.ports.registry.view()))  # its default retention began by that clock
    if needs.outlasts_default(bucket, source, now):
        said |= {"mode": str(lock.mode), "retain-until-date": dates.iso_millisecond(lock.until)}
        needed.append(Need("s3:PutObjectRetention", place))
    if lock.is_held:
        said |= {"legal-hold": "ON"}
        needed.append(Need("s3:PutObjectLegalHold", place))
    context = with_lock(call, said).context
    for need in needed:
        await replace(call.acting(need.action), context=need.within(context)).check(need.resource)


def _source_key(call: Call, bucket: Bucket, path: str) -> ObjectKey:
    """What x-amz-rename-source names: a key, or one after its bucket, as the source of a copy is written.

    Clients write the key alone, and it may begin like the name of the bucket: an object with just this key is meant.
    Raises S3Error: InvalidArgument, KeyTooLongError.
    """
    name, _, key = path.removeprefix("/").partition("/")
    if name != bucket.name and path and not bucket.stored_key(path).startswith("/"):
        return object_key(bucket.stored_key(path))
    if queries.live(call.services.ports.registry.view(), bucket.id, ObjectKey(path)) is not None:
        return ObjectKey(path)
    if name == bucket.name and key:
        return object_key(bucket.stored_key(key))
    why = "The source is a key of the same bucket, or /bucket/key."
    raise S3Error("InvalidArgument", why, ArgumentName=_HEADER, ArgumentValue=path)


def _check_rename(request: RenameObject, now: Instant, source: Version, replaced: Version | None) -> None:
    """Raise S3Error PreconditionFailed with the condition that does not hold."""
    of_source = ReadConditions(
        request.source_if_match,
        request.source_if_none_match,
        request.source_if_modified_since,
        request.source_if_unmodified_since,
    )
    conditions.demand(of_source, source.etag, source.modified_at, now, f"{_HEADER}-")
    if replaced is not None:
        of_target = ReadConditions(
            request.if_match, request.if_none_match, request.if_modified_since, request.if_unmodified_since
        )
        conditions.demand(of_target, replaced.etag, replaced.modified_at, now, "")
    elif request.if_match is not None:  # RFC 9110, 13.1.1: false when there is nothing that could match
        raise S3Error("PreconditionFailed", Condition="If-Match")


_PLAIN_MD5: Final = re.compile(r"[0-9a-f]{32}")


class UploadPartCopy(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    part_number: Annotated[int, Query("partNumber")]
    upload_id: Annotated[str, Query("uploadId")]
    copy_source: Annotated[str, Header("x-amz-copy-source")]
    range: Annotated[str | None, Header("x-amz-copy-source-range")] = None
    source_if_match: Annotated[str | None, Header("x-amz-copy-source-if-match")] = None
    source_if_none_match: Annotated[str | None, Header("x-amz-copy-source-if-none-match")] = None
    source_if_modified_since: Annotated[str | None, Header("x-amz-copy-source-if-modified-since")] = None
    source_if_unmodified_since: Annotated[str | None, Header("x-amz-copy-source-if-unmodified-since")] = None
    customer_algorithm: Annotated[str | None, Header("x-amz-server-side-encryption-customer-algorithm")] = None
    customer_key: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key")] = None
    customer_key_md5: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key-md5")] = None
    source_customer_algorithm: Annotated[
        str | None, Header("x-amz-copy-source-server-side-encryption-customer-algorithm")
    ] = None
    source_customer_key: Annotated[str | None, Header("x-amz-copy-source-server-side-encryption-customer-key")] = None
    source_customer_key_md5: Annotated[
        str | None, Header("x-amz-copy-source-server-side-encryption-customer-key-md5")
    ] = None


@operation("PUT", "/{Bucket}/{Key+}", UploadPartCopy, action="s3:PutObject")
async def upload_part_copy(call: Call, request: UploadPartCopy) -> Response:
    check_part_number(request.part_number)
    named = await _source_named(call, request.copy_source)
    call, of_source = await _with_source(call, named)
    bucket = await bucket_for_write(call, request.bucket)
    upload = await open_upload(call, bucket, object_key(request.key), request.upload_id)
    version = await _part_source(of_source, named)
    _check_part_conditions(request, version, call.services.ports.clock.now())
    codec = await opened(call, request, upload.record.sealing, is_upload=True)
    source = open_object(call.services.ports, version, await opened(call, source_key(request), version.sealing))
    start, stop = _source_range(request.range, version.length)
    await quotas.check_part(call.services.ports, bucket.id, upload.id, request.part_number, stop - start)
    wanted = kept_algorithm(upload.record).hash
    new = NewPart(bucket, upload.key, upload.id, request.part_number, codec.for_new_part(call.services.ports.entropy))
    known = _known(version, wanted) if (start, stop) == (0, version.length) else None
    prepared = await copy.prepare_range(
        call.services.budget, new, source, range(start, stop), frozenset([wanted]), known
    )
    checksum, applied = await commit_part(call, upload.record, prepared)
    assert isinstance(applied.detail, PartPut)
    tree: dict[str, xml.Node] = {
        "LastModified": dates.iso_date(applied.detail.modified_at),
        "ETag": quoted(prepared.etag),
    }
    if upload.record.algorithm:
        tree |= [checksums.element_of(checksum)]
    headers = [XML_TYPE, *source_headers(version), *codec.headers]
    return Response(200, headers, xml.write("CopyPartResult", tree))


async def _part_source(of_source: Call, named: CopySource) -> Version:
    """Return the version to copy from. Raises S3Error, Unavailable."""
    version_id = version_ids.parse(named.version_id)
    bucket = await bucket_of_source(of_source, named.bucket)
    key = object_key(named.key)
    await of_source.services.ports.registry.barrier()
    try:
        version = source_meant(of_source.rows(), bucket, key, version_id)
    except S3Error as error:
        raise await unseen(of_source, bucket, error) from error
    await check_allowed(of_source, bucket, version)
    await check_without_tags(of_source, bucket, version)
    return version


def _check_part_conditions(request: UploadPartCopy, version: Version, now: Instant) -> None:
    """Raises S3Error PreconditionFailed."""
    wanted = ReadConditions(
        request.source_if_match,
        request.source_if_none_match,
        request.source_if_modified_since,
        request.source_if_unmodified_since,
    )
    conditions.demand(wanted, version.etag, version.modified_at, now, "x-amz-copy-source-")


def _source_range(header: str | None, size: int) -> tuple[int, int]:
    """Bytes [start, stop) of a source. Raises S3Error InvalidArgument, InvalidRange, InvalidRequest."""
    start, stop = 0, size
    if header is not None:
        found = conditions.RANGE.fullmatch(header)
        if found is None or not all(found.groups()) or int(found[1]) > int(found[2]):
            raise S3Error(
                "InvalidArgument",
                "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the "
                "zero-based offsets of the first and last bytes to copy",
                ArgumentName="x-amz-copy-source-range",
                ArgumentValue=header,
            )
        start, stop = int(found[1]), int(found[2]) + 1
        if stop > size:
            message = f"Range specified is not valid for source object of size: {size}"
            raise S3Error("InvalidRange", message, RangeRequested=header, ActualObjectSize=str(size))
    check_source_size(stop - start)
    return start, stop


def _known(version: Version, wanted: str) -> Known | None:
    """The stored hashes of a source that is copied as a whole. None: some are missing."""
    kept = {
        checksums.ALGORITHMS[checksum.algorithm].hash: checksum.value
        for checksum in version.checksums
        if not checksum.is_composite
    }
    if wanted not in kept or _PLAIN_MD5.fullmatch(version.etag) is None:
        return None
    return Known(bytes.fromhex(version.etag), {wanted: kept[wanted]})
