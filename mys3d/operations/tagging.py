"""Tags of buckets and of objects.        Floor: operations. Called by: dispatch.

Law: tags are stored and shown sorted by key; they change nothing else of an object, not even its date.
Source: S3 API, PutBucketTagging, PutObjectTagging and their kin.
"""

from typing import Annotated

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.names import BucketName
from mys3d.operations.answers import XML_TYPE, arn_of
from mys3d.operations.call import (
    Call,
    bearer_meant,
    bucket_for_write,
    bucket_now,
    check_allowed,
    object_for_write,
    propose_for,
    version_headers,
)
from mys3d.operations.objects import Headers, object_key
from mys3d.operations.storing import named_headers
from mys3d.registry import commands
from mys3d.s3 import tags, version_ids, xml
from mys3d.s3.message import Response
from mys3d.s3.schema import Element
from mys3d.s3.table import Query, Uri, XmlBody, operation
from mys3d.s3.tags import TagSet


class Tag(msgspec.Struct, frozen=True):
    key: Annotated[str, Element("Key")]
    value: Annotated[str, Element("Value")]


class Tags(msgspec.Struct, frozen=True):
    tags: Annotated[tuple[Tag, ...], Element("Tag")] = ()


class Tagging(msgspec.Struct, frozen=True):
    tag_set: Annotated[Tags, Element("TagSet")] = Tags()


def set_of(request: Tags, tags_max: int) -> TagSet:
    """Raises S3Error InvalidTag."""
    return tags.checked([(tag.key, tag.value) for tag in request.tags], tags_max)


def rows_of(tag_set: TagSet) -> list[str]:
    """Tags as elements of a document."""
    return [xml.row("Tag", (("Key", key), ("Value", value))) for key, value in tag_set]


def _document_of(found: TagSet) -> bytes:
    return xml.write_list("Tagging", {}, ["<TagSet>", *rows_of(found), "</TagSet>"])


def not_authorized(action: str, name: BucketName) -> S3Error:
    """Refuse a tag action of S3 Control in Amazon's words. After them Terraform tries S3's own tag operations."""
    return S3Error("AccessDenied", Message("s3.not-authorized", name=action, resource=arn_of(name)))


class PutBucketTagging(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    tagging: Annotated[Tagging, XmlBody("Tagging", limits.xml_bucket_bytes_max)]


@operation("PUT", "/{Bucket}?tagging", PutBucketTagging)
async def put_bucket_tagging(call: Call, request: PutBucketTagging) -> Response:
    await _tag_bucket(call, request.bucket, set_of(request.tagging.tag_set, limits.bucket_tags_max))
    return Response(200 if call.services.has_minio_habits else 204)  # minio-js accepts only 200


class GetBucketTagging(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?tagging", GetBucketTagging)
async def get_bucket_tagging(call: Call, request: GetBucketTagging) -> Response:
    await call.services.ports.registry.barrier()
    found = (await bucket_now(call, request.bucket)).configuration.tags
    if not found:
        raise S3Error("NoSuchTagSet", BucketName=request.bucket)
    return Response(200, [XML_TYPE], _document_of(found))


class DeleteBucketTagging(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("DELETE", "/{Bucket}?tagging", DeleteBucketTagging, action="s3:PutBucketTagging")
async def delete_bucket_tagging(call: Call, request: DeleteBucketTagging) -> Response:
    await _tag_bucket(call, request.bucket, ())
    return Response(204)


async def _tag_bucket(call: Call, name: str, wanted: TagSet) -> None:
    bucket = await bucket_for_write(call, name)
    if bucket.has_abac:
        why = Message("s3.tags-control-access")
        raise S3Error("InvalidRequest", why)
    await propose_for(call, bucket, commands.TagBucket(bucket.id, wanted))


class PutObjectTagging(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    tagging: Annotated[Tagging, XmlBody("Tagging", limits.xml_tags_bytes_max)]
    version_id: Annotated[str | None, Query("versionId")] = None


@operation("PUT", "/{Bucket}/{Key+}?tagging", PutObjectTagging)
async def put_object_tagging(call: Call, request: PutObjectTagging) -> Response:
    wanted = set_of(request.tagging.tag_set, limits.object_tags_max)
    call = with_tags(call, wanted)
    if call.allowed is not None and call.allowed[1] is not None:
        await check_allowed(call, call.allowed[0], call.allowed[1])  # before, its tags were not known
    return Response(200, await _tag_object(call, request, wanted))


def with_tags(call: Call, wanted: TagSet) -> Call:
    """The same request with the tags of its document in the header that policies read."""
    headers = {**call.context.headers, "x-amz-tagging": tags.in_header(wanted)}
    return replace(call, context=replace(call.context, headers=headers))


class GetObjectTagging(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    version_id: Annotated[str | None, Query("versionId")] = None


@operation("GET", "/{Bucket}/{Key+}?tagging", GetObjectTagging, reads_snapshots=True)
async def get_object_tagging(call: Call, request: GetObjectTagging) -> Response:
    key = object_key(request.key)
    named = version_ids.parse(request.version_id)
    bucket, version = await object_for_write(call, request.bucket, key, named)
    return Response(200, [XML_TYPE, *version_headers(bucket, version)], _document_of(version.content.tags))


class DeleteObjectTagging(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    version_id: Annotated[str | None, Query("versionId")] = None


@operation("DELETE", "/{Bucket}/{Key+}?tagging", DeleteObjectTagging)
async def delete_object_tagging(call: Call, request: DeleteObjectTagging) -> Response:
    return Response(204, await _tag_object(call, request, ()))


async def _tag_object(call: Call, request: PutObjectTagging | DeleteObjectTagging, wanted: TagSet) -> Headers:
    """Return the headers that name the version. Raises S3Error, Unavailable, OutcomeUnknown."""
    key = object_key(request.key)
    named = version_ids.parse(request.version_id)
    bucket, _ = await object_for_write(call, request.bucket, key, named)
    try:
        applied = await propose_for(call, bucket, commands.TagVersion(bucket.id, key, named, wanted))
        return named_headers(bucket, applied)
    except Rejected as refusal:
        if refusal.reason in (Reason.NO_SUCH_KEY, Reason.NO_SUCH_VERSION):
            view = call.services.ports.registry.view()
            bearer_meant(view, bucket, key, named)  # more precise: a delete marker is not a missing version
        raise
