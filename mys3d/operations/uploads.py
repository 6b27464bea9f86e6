"""Uploads in parts: begin, put a part, complete, abort.        Floor: operations. Called by: dispatch, copying.

Law: a caller who does not know the whole id of an upload does not learn whether it exists. The client's list of parts
and checksums is compared with the stored parts before anything becomes visible; a repeated request gets the first
response again, even if the object has changed since.
Source: S3 API, CreateMultipartUpload, UploadPart, CompleteMultipartUpload, AbortMultipartUpload; S3 User Guide,
"Checking object integrity", "Multipart upload limits".
"""

import hashlib
import hmac
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import pairwise
from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.engine.hashing import combined, hash_of
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketId, ObjectKey, UploadId
from mys3d.model.objects import Checksum, Replica
from mys3d.model.uploads import Part, Upload
from mys3d.objects import multipart
from mys3d.objects.codec import PLAIN, Codec
from mys3d.objects.copy import Place
from mys3d.objects.multipart import Completion, Seen
from mys3d.objects.write import NewObject, NewPart, Prepared, commit
from mys3d.operations import quotas, replicas
from mys3d.operations.acls import object_acl
from mys3d.operations.answers import XML_TYPE, header, quoted
from mys3d.operations.call import Call, bucket_for_write, propose_for, writing_to
from mys3d.operations.encryption import encryption_of, lacks_key, opened
from mys3d.operations.lifecycle import abort_headers, expiry_headers
from mys3d.operations.locking import lock_of
from mys3d.operations.objects import check_part_number, object_key
from mys3d.operations.storing import (
    Described,
    check_length,
    content_of,
    precondition_of,
    receive,
    refuse_early,
    version_made,
)
from mys3d.policy.decide import ANONYMOUS, Resource
from mys3d.registry import members, queries
from mys3d.registry.commands import AbortUpload, Precondition
from mys3d.registry.outcomes import Applied
from mys3d.registry.uploads import Completed
from mys3d.s3 import checksums, upload_ids, uri, xml
from mys3d.s3.checksums import Algorithm
from mys3d.s3.conditions import bare_etag
from mys3d.s3.message import Response
from mys3d.s3.promises import Promises
from mys3d.s3.replicas import REPLICA_HEADER
from mys3d.s3.schema import Element
from mys3d.s3.table import Header, Long, Query, Uri, XmlBody, operation


class CreateMultipartUpload(Described, frozen=True):
    checksum_algorithm: Annotated[str | None, Header("x-amz-checksum-algorithm")] = None
    checksum_type: Annotated[str | None, Header("x-amz-checksum-type")] = None
    # S3 takes conditions with CompleteMultipartUpload alone, MinIO here: its clients send them with no other request.
    if_match: Annotated[str | None, Header("If-Match")] = None
    if_none_match: Annotated[str | None, Header("If-None-Match")] = None
    replica: Annotated[str | None, Header(REPLICA_HEADER)] = None


@operation("POST", "/{Bucket}/{Key+}?uploads", CreateMultipartUpload, action="s3:PutObject")
async def create_multipart_upload(call: Call, request: CreateMultipartUpload) -> Response:
    key, content = (
        object_key(request.key),
        content_of(request, call.services.guesses_types, request.replica is not None),
    )
    algorithm = None if request.checksum_algorithm is None else checksums.algorithm_of(request.checksum_algorithm)
    kind = checksums.kind_of(algorithm, request.checksum_type)
    precondition = precondition_of(request.if_match, request.if_none_match)
    condition = upload_ids.write_condition(precondition.if_match, precondition.if_none_match)
    bucket = await bucket_for_write(call, request.bucket)
    if call.caller == ANONYMOUS and not call.services.has_minio_habits:
        raise S3Error("AccessDenied", "Anonymous users cannot initiate multipart uploads. Please authenticate.")
    acl = await object_acl(call, bucket, request)
    if content.tags:
        await call.check_tags(bucket, content.tags)
    lock = await lock_of(call, bucket, request)
    if condition:
        await refuse_early(call, bucket.id, key, precondition)
    token = call.services.ports.entropy.token(limits.upload_token_bytes)
    name = "" if algorithm is None else algorithm.name
    _, codec = await replicas.replica_of(call, bucket, request.replica)
    new = NewObject(bucket, key, content, codec or await encryption_of(call, bucket, request), acl, lock)
    with writing_to(call, bucket):
        upload = await multipart.begin(
            call.services.ports, new, token, call.caller.user, name, kind == checksums.COMPOSITE
        )
    tree: dict[str, xml.Node] = {
        "Bucket": bucket.name,
        "Key": key,
        "UploadId": upload_ids.write(upload, token, condition),
    }
    headers = [XML_TYPE, *new.codec.headers, *abort_headers(call, bucket, key, upload)]
    if algorithm is not None:
        headers += [header("x-amz-checksum-algorithm", name), header("x-amz-checksum-type", kind)]
    return Response(200, headers, xml.write("InitiateMultipartUploadResult", tree))


class AbortMultipartUpload(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    upload_id: Annotated[str, Query("uploadId")]


@operation("DELETE", "/{Bucket}/{Key+}", AbortMultipartUpload)
async def abort_multipart_upload(call: Call, request: AbortMultipartUpload) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    found = await open_upload(call, bucket, object_key(request.key), request.upload_id)
    await propose_for(call, bucket, AbortUpload(bucket.id, found.key, found.id))
    return Response(204)


class OpenUpload(msgspec.Struct, frozen=True):
    """An upload that a client named by its whole id."""

    bucket: BucketId
    key: ObjectKey
    id: UploadId
    record: Upload


async def open_upload(call: Call, bucket: Bucket, key: ObjectKey, text: str) -> OpenUpload:
    """Return an upload that the caller may continue. Raises S3Error NoSuchUpload, AccessDenied; Unavailable.

    One that is not known here may have been begun elsewhere just now.
    """
    upload, token = upload_ids.read(text)
    registry = call.services.ports.registry
    found = queries.upload(registry.view(), bucket.id, key, upload)
    if found is None:
        await registry.barrier()
        found = queries.upload(registry.view(), bucket.id, key, upload)
    if found is None or not hmac.compare_digest(found.token, token):
        raise S3Error("NoSuchUpload", UploadId=text)
    await call.check(Resource(bucket, key, initiator=found.owner))
    return OpenUpload(bucket.id, key, upload, found)


class UploadPart(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    part_number: Annotated[int, Query("partNumber")]
    upload_id: Annotated[str, Query("uploadId")]
    customer_algorithm: Annotated[str | None, Header("x-amz-server-side-encryption-customer-algorithm")] = None
    customer_key: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key")] = None
    customer_key_md5: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key-md5")] = None
    replica: Annotated[str | None, Header(REPLICA_HEADER)] = None


@operation("PUT", "/{Bucket}/{Key+}", UploadPart, action="s3:PutObject")
async def upload_part(call: Call, request: UploadPart) -> Response:
    check_part_number(request.part_number)
    check_length(call.payload.promised)
    bucket = await bucket_for_write(call, request.bucket)
    upload = await open_upload(call, bucket, object_key(request.key), request.upload_id)
    _check_algorithm(upload.record, call.payload.promised)
    await quotas.check_part(
        call.services.ports, bucket.id, upload.id, request.part_number, call.payload.promised.length
    )
    _, codec = await replicas.replica_of(call, bucket, request.replica, upload.record)
    codec = codec or await opened(call, request, upload.record.sealing, is_upload=True)
    new = NewPart(bucket, upload.key, upload.id, request.part_number, codec.for_new_part(call.services.ports.entropy))
    prepared = await receive(call, new, call.payload.promised.wanted() | {kept_algorithm(upload.record).hash})
    kept, _ = await commit_part(call, upload.record, prepared)
    headers = [header("etag", quoted(prepared.etag)), *codec.headers]
    # Clients repeat in their list of parts what they are told here, so they get no checksum that they did not ask for.
    if upload.record.algorithm or call.payload.promised.checksum is not None:
        headers.append(header(*checksums.headers_of(kept)[0]))  # its kind is shown with the upload
    return Response(200, headers)


async def commit_part(call: Call, upload: Upload, prepared: Prepared) -> tuple[Checksum, Applied]:
    """Commit a part, with the checksum that its upload needs. Returns the client's checksum, or else that one."""
    algorithm = kept_algorithm(upload)
    kept = tuple(dict.fromkeys((*prepared.checksums, Checksum(algorithm.name, prepared.stored.hashes[algorithm.hash]))))
    with writing_to(call, prepared.target.bucket):
        return kept[0], await commit(call.services.ports, msgspec.structs.replace(prepared, checksums=kept))


def kept_algorithm(upload: Upload) -> Algorithm:
    """Of the checksum that every part of an upload keeps."""
    return checksums.ALGORITHMS[upload.algorithm or checksums.DEFAULT.name]


def _check_algorithm(upload: Upload, promised: Promises) -> None:
    """Raises S3Error InvalidRequest when the checksum of a part could not become one of the object."""
    given = promised.checksum
    if upload.algorithm and given is not None and given.algorithm.name != upload.algorithm:
        raise S3Error(
            "InvalidRequest",
            f"Checksum Type mismatch occurred, expected checksum Type: {upload.algorithm.lower()}, actual checksum "
            f"Type: {given.algorithm.name.lower()}",
        )


class CompletedPart(msgspec.Struct, frozen=True):
    part_number: Annotated[int, Element("PartNumber")]
    etag: Annotated[str, Element("ETag")]
    crc32: Annotated[str | None, Element("ChecksumCRC32")] = None
    crc32c: Annotated[str | None, Element("ChecksumCRC32C")] = None
    crc64nvme: Annotated[str | None, Element("ChecksumCRC64NVME")] = None
    sha1: Annotated[str | None, Element("ChecksumSHA1")] = None
    sha256: Annotated[str | None, Element("ChecksumSHA256")] = None
    sha512: Annotated[str | None, Element("ChecksumSHA512")] = None
    md5: Annotated[str | None, Element("ChecksumMD5")] = None
    xxhash64: Annotated[str | None, Element("ChecksumXXHASH64")] = None
    xxhash3: Annotated[str | None, Element("ChecksumXXHASH3")] = None
    xxhash128: Annotated[str | None, Element("ChecksumXXHASH128")] = None

    def checksums(self) -> Mapping[str, str]:
        """The checksums that were given, by algorithm."""
        return _given(self)


class CompletedMultipartUpload(msgspec.Struct, frozen=True):
    parts: Annotated[tuple[CompletedPart, ...], Element("Part", limits.parts_max)] = ()


class CompleteMultipartUpload(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    upload_id: Annotated[str, Query("uploadId")]
    upload: Annotated[CompletedMultipartUpload, XmlBody("CompleteMultipartUpload", limits.xml_complete_bytes_max)] = (
        CompletedMultipartUpload()
    )
    crc32: Annotated[str | None, Header("x-amz-checksum-crc32")] = None
    crc32c: Annotated[str | None, Header("x-amz-checksum-crc32c")] = None
    crc64nvme: Annotated[str | None, Header("x-amz-checksum-crc64nvme")] = None
    sha1: Annotated[str | None, Header("x-amz-checksum-sha1")] = None
    sha256: Annotated[str | None, Header("x-amz-checksum-sha256")] = None
    sha512: Annotated[str | None, Header("x-amz-checksum-sha512")] = None
    md5: Annotated[str | None, Header("x-amz-checksum-md5")] = None
    xxhash64: Annotated[str | None, Header("x-amz-checksum-xxhash64")] = None
    xxhash3: Annotated[str | None, Header("x-amz-checksum-xxhash3")] = None
    xxhash128: Annotated[str | None, Header("x-amz-checksum-xxhash128")] = None
    checksum_type: Annotated[str | None, Header("x-amz-checksum-type")] = None
    object_size: Annotated[Long | None, Header("x-amz-mp-object-size")] = None
    if_match: Annotated[str | None, Header("If-Match")] = None
    if_none_match: Annotated[str | None, Header("If-None-Match")] = None
    customer_algorithm: Annotated[str | None, Header("x-amz-server-side-encryption-customer-algorithm")] = None
    customer_key: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key")] = None
    customer_key_md5: Annotated[str | None, Header("x-amz-server-side-encryption-customer-key-md5")] = None
    replica: Annotated[str | None, Header(REPLICA_HEADER)] = None

    def checksums(self) -> Mapping[str, str]:
        """The checksums of the object that were given, by algorithm."""
        return _given(self)


def _given(request: CompletedPart | CompleteMultipartUpload) -> Mapping[str, str]:
    return {name: text for name in checksums.ALGORITHMS if (text := getattr(request, name.lower()))}


@operation("POST", "/{Bucket}/{Key+}", CompleteMultipartUpload, action="s3:PutObject")
async def complete_multipart_upload(call: Call, request: CompleteMultipartUpload) -> Response:
    key = object_key(request.key)
    upload, token = upload_ids.read(request.upload_id)
    has_condition = request.if_match is not None or request.if_none_match is not None
    conditions = (
        (request.if_match, request.if_none_match) if has_condition else upload_ids.read_condition(request.upload_id)
    )
    precondition = precondition_of(*conditions)
    _check_list(request.upload.parts)
    bucket = await bucket_for_write(call, request.bucket)
    place = Place(bucket.id, key)
    record = await _upload_to_complete(call, bucket, request)
    replica, codec = await replicas.replica_of(call, bucket, request.replica, record)
    codec = codec or await _codec_to_complete(call, request, record)
    numbers = [part.part_number for part in request.upload.parts]
    if record is not None:
        _check_as_begun(call, request, record)
    decision = _Decision(request, place, token, precondition, codec, replica)
    with writing_to(call, bucket), _telling_of_sizes():
        made = await multipart.complete(call.services.ports, place, upload, numbers, decision)
    tree: dict[str, xml.Node] = {
        "Location": uri.url_of(call.origin, call.services.domains, bucket.name, key),
        "Bucket": bucket.name,
        "Key": key,
        "ETag": quoted(decision.etag),
    }
    for checksum in decision.checksums:
        tree |= checksums.elements_of(checksum)
    headers = [XML_TYPE, *version_made(made), *codec.headers, *expiry_headers(call, bucket, key, made.version)]
    return Response(200, headers, xml.write("CompleteMultipartUploadResult", tree))


async def _upload_to_complete(call: Call, bucket: Bucket, request: CompleteMultipartUpload) -> Upload | None:
    """Return an upload once the caller may complete it. None: it is not open. Raises S3Error, Unavailable.

    What its bucket forbids by the time of the commit is decided again inside apply.
    """
    try:
        upload = await open_upload(call, bucket, object_key(request.key), request.upload_id)
    except S3Error as error:
        if error.code != "NoSuchUpload":
            raise
        return None  # it may have been completed already
    if bucket.blocks(bucket.acl_of(upload.record.acl).grants):
        message = Message("s3.upload-with-public-acl")
        raise S3Error("AccessDenied", message)
    return upload.record


async def _codec_to_complete(call: Call, request: CompleteMultipartUpload, upload: Upload | None) -> Codec:
    """A customer's key is needed only for checksums, so only by an upload that was begun with an algorithm.

    Raises S3Error, Unavailable.
    """
    if upload is None:
        return PLAIN
    if lacks_key(request, upload.sealing) and not upload.algorithm:
        return _WITHOUT_KEY
    return await opened(call, request, upload.sealing, is_upload=True)


class _WithoutKey(Codec):
    """The checksums of the parts cannot be read, so the object gets none. Each part was verified when it arrived."""

    def plain_checksums(self, stored: tuple[Checksum, ...]) -> tuple[Checksum, ...]:
        return ()


_WITHOUT_KEY: Final = _WithoutKey()


@contextmanager
def _telling_of_sizes() -> Iterator[None]:
    """Raise S3Error EntityTooLarge for parts that do not fit a command, which names them in runs of equal size.

    LIMIT: it has room for 10,000 runs, and for 7,000 of parts above 4 GiB. S3 knows no such limit.
    """
    try:
        yield
    except Rejected as refusal:
        if refusal.reason is not Reason.TOO_LARGE:
            raise
        message = Message("s3.uneven-parts")
        raise S3Error("EntityTooLarge", message, MaxSizeAllowed=str(limits.object_bytes_max)) from refusal


def _check_list(parts: Sequence[CompletedPart]) -> None:
    """Raises S3Error InvalidRequest, InvalidArgument, InvalidPartOrder."""
    if not parts:
        raise S3Error("InvalidRequest", Message("s3.no-parts"))
    if any(part.part_number < 1 for part in parts):
        raise S3Error("InvalidArgument", "PartNumber must be >= 1", ArgumentName="PartNumber", ArgumentValue="0")
    if any(before.part_number >= after.part_number for before, after in pairwise(parts)):
        raise S3Error("InvalidPartOrder")


def _check_as_begun(call: Call, request: CompleteMultipartUpload, upload: Upload) -> None:
    """Refuse checksums of another type or algorithm than those of the upload.

    Clients repeat what they were told of their parts. Release 0.12 told them all checksums, and always the default
    one, which therefore passes. Raises S3Error InvalidRequest, InvalidPart, BadDigest.
    """
    if not upload.algorithm and members.below(call.services.ports.registry.view(), members.LISTED_CHECKSUMS):
        return
    kind = checksums.COMPOSITE if upload.is_composite else checksums.FULL_OBJECT if upload.algorithm else "null"
    if request.checksum_type is not None and request.checksum_type.upper() != kind:
        message = f"The upload was created using the {kind} checksum mode. The complete request must use the same"
        raise S3Error("InvalidRequest", f"{message} checksum mode.")
    kept = kept_algorithm(upload).name
    for part in request.upload.parts:
        other = next((name for name in part.checksums() if name != kept), None)
        if other is None:
            continue
        checksums.check_form(part.checksums())
        if not upload.algorithm:
            raise _invalid_part(part)
        message = f"The {other.lower()} you specified for part {part.part_number} did not match what we received."
        raise S3Error("BadDigest", message)


@dataclass(slots=True)
class _Decision:
    """Compares a list of parts with those of an upload. Called again when the upload changed meanwhile."""

    request: CompleteMultipartUpload
    place: Place
    token: bytes
    precondition: Precondition
    codec: Codec
    replica: Replica | None
    etag: str = ""
    checksums: tuple[Checksum, ...] = ()

    def __call__(self, seen: Seen) -> Completion | Completed:
        """Raises S3Error."""
        if seen.upload is None or not hmac.compare_digest(seen.upload.token, self.token):
            return self._earlier(seen.completed)
        parts = _named(self.request.upload.parts, seen.parts, self.codec)
        _check_sizes(parts, sum(part.length for part in parts), self.request)
        self.etag, self.checksums = _etag([part.etag for part in parts]), _object_checksums(seen.upload, parts)
        _check_object(self.request, seen.upload, self.checksums)
        numbers, stored = [part.part_number for part in self.request.upload.parts], self.codec.stored_checksums
        return Completion(numbers, self.etag, stored(self.checksums), self.precondition, self.replica)

    def _earlier(self, found: Completed | None) -> Completed:
        """The response to an earlier identical request. Raises S3Error NoSuchUpload."""
        is_own = found is not None and hmac.compare_digest(found.token, self.token)
        if found is None or not is_own or (found.bucket, found.key) != (self.place.bucket, self.place.key):
            raise S3Error("NoSuchUpload", UploadId=self.request.upload_id)
        try:
            etag = _etag([bare_etag(part.etag) for part in self.request.upload.parts])
        except ValueError as error:
            raise S3Error("NoSuchUpload", UploadId=self.request.upload_id) from error
        if etag != found.etag:
            raise S3Error("NoSuchUpload", UploadId=self.request.upload_id)
        self.etag, self.checksums = found.etag, found.checksums
        return found


def _named(listed: Sequence[CompletedPart], stored: Mapping[int, Part], codec: Codec) -> list[Part]:
    """The stored parts of a list, with plain checksums. Raises S3Error InvalidPart, InvalidRequest."""
    parts = []
    for wanted in listed:
        part = stored.get(wanted.part_number)
        if part is None or bare_etag(wanted.etag) != part.etag:
            raise _invalid_part(wanted)
        part = msgspec.structs.replace(part, checksums=codec.plain_checksums(part.checksums))
        kept = {checksum.algorithm: checksum for checksum in part.checksums}
        given = {} if codec is _WITHOUT_KEY else wanted.checksums()
        if not all(checksums.is_same(text, kept.get(name)) for name, text in given.items()):
            checksums.check_form(given)
            raise _invalid_part(wanted)
        parts.append(part)
    return parts


def _invalid_part(wanted: CompletedPart) -> S3Error:
    return S3Error("InvalidPart", PartNumber=str(wanted.part_number), ETag=bare_etag(wanted.etag))


def _check_sizes(parts: Sequence[Part], size: int, request: CompleteMultipartUpload) -> None:
    """Raises S3Error EntityTooSmall, EntityTooLarge, InvalidRequest."""
    for listed, part in zip(request.upload.parts[:-1], parts[:-1], strict=True):
        if part.length < limits.part_bytes_min:
            raise S3Error(
                "EntityTooSmall",
                ProposedSize=str(part.length),
                MinSizeAllowed=str(limits.part_bytes_min),
                PartNumber=str(listed.part_number),
                ETag=part.etag,
            )
    if size > limits.object_bytes_max:
        raise S3Error("EntityTooLarge", ProposedSize=str(size), MaxSizeAllowed=str(limits.object_bytes_max))
    if request.object_size not in (None, size):
        raise S3Error(
            "InvalidRequest",
            f"The provided 'x-amz-mp-object-size' header value {request.object_size} does not match what was computed: "
            f"{size}",
        )


def _etag(etags: Sequence[str]) -> str:
    """The entity tag of an object in parts, which are named by theirs. Raises ValueError."""
    joined = b"".join(map(bytes.fromhex, etags))
    return f"{hashlib.md5(joined, usedforsecurity=False).hexdigest()}-{len(etags)}"


def _object_checksums(upload: Upload, parts: Sequence[Part]) -> tuple[Checksum, ...]:
    """The checksum of an object from those of its parts. If a part has none of this kind, the object has none."""
    algorithm = kept_algorithm(upload)
    values = [checksum.value for part in parts for checksum in part.checksums if checksum.algorithm == algorithm.name]
    if len(values) != len(parts):
        return ()
    if upload.is_composite:
        value = hash_of(algorithm.hash, b"".join(values))
        return (Checksum(algorithm.name, value, is_composite=True, parts_count=len(parts)),)
    sizes = [part.length for part in parts]
    return (Checksum(algorithm.name, combined(algorithm.hash, list(zip(values, sizes, strict=True)))),)


def _check_object(request: CompleteMultipartUpload, upload: Upload, found: tuple[Checksum, ...]) -> None:
    """Compare the checksums in the headers with the computed ones. Raises S3Error BadDigest, InvalidRequest."""
    given = request.checksums()
    if len(given) > 1:
        raise S3Error(
            "InvalidRequest", "Expecting a single x-amz-checksum- header. Multiple checksum Types are not allowed."
        )
    kept = {checksum.algorithm: checksum for checksum in found}
    for name, text in given.items():
        is_ignored = not upload.algorithm and name not in kept  # as in S3: no such checksum was asked for
        if not is_ignored and not checksums.is_same(text, kept.get(name)):
            checksums.check_form(given)
            expected = kept_algorithm(upload).name.lower()
            raise S3Error("BadDigest", f"The {expected} you specified did not match the calculated checksum.")
