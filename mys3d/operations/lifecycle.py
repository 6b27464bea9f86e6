"""The lifecycle rules of a bucket, and the headers that announce them.

Invariant: a request to a bucket without rules reads no row for them.
Source: S3 API, PutBucketLifecycleConfiguration; PutObject, x-amz-expiration; ListParts, x-amz-abort-date.
"""

from functools import partial
from typing import Annotated, Final
from urllib.parse import quote

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.lifecycle import Lifecycle, Minimum
from mys3d.model.names import ObjectKey, UploadId
from mys3d.operations.answers import XML_TYPE, header
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.registry import queries
from mys3d.registry.lifecycle import LIFECYCLE
from mys3d.runtime.threads import in_turn
from mys3d.s3 import dates, lifecycle
from mys3d.s3.lifecycle import LifecycleConfiguration
from mys3d.s3.message import Response
from mys3d.s3.table import Header, Uri, XmlBody, operation

_PUT: Final = "s3:PutLifecycleConfiguration"
_MINIMUM: Final = "x-amz-transition-default-minimum-object-size"

Headers = list[tuple[bytes, bytes]]


class PutBucketLifecycleConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[LifecycleConfiguration, XmlBody("LifecycleConfiguration", limits.xml_lifecycle_bytes_max)]
    minimum: Annotated[str, Header(_MINIMUM)] = ""


@operation("PUT", "/{Bucket}?lifecycle", PutBucketLifecycleConfiguration, action=_PUT)
async def put_bucket_lifecycle_configuration(call: Call, request: PutBucketLifecycleConfiguration) -> Response:
    if request.minimum not in tuple(Minimum):
        raise S3Error(
            "InvalidRequest",
            Message("s3_settings.lifecycle-minimum", header=_MINIMUM, one=Minimum.ALL, other=Minimum.VARIES),
        )
    bucket = await bucket_for_write(call, request.bucket)
    stem = call.services.ports.entropy.token(6).hex()
    rules = await in_turn(partial(lifecycle.rules_of, request.configuration, stem))
    document = Lifecycle(rules, Minimum(request.minimum))
    command = LIFECYCLE.put(bucket.id, document)
    if len(command.data) > limits.document_bytes_max:
        sizes = Message("s3_settings.lifecycle-size", size=len(command.data), most=limits.document_bytes_max)
        raise S3Error("InvalidRequest", sizes)
    await propose_for(call, bucket, command)
    return Response(200, _minimum_headers(document))


class GetBucketLifecycleConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?lifecycle", GetBucketLifecycleConfiguration, action="s3:GetLifecycleConfiguration")
async def get_bucket_lifecycle_configuration(call: Call, request: GetBucketLifecycleConfiguration) -> Response:
    await call.services.ports.registry.barrier()
    found = _rules_of(call, await bucket_now(call, request.bucket))
    if found is None:
        raise S3Error("NoSuchLifecycleConfiguration", BucketName=request.bucket)
    return Response(200, [XML_TYPE, *_minimum_headers(found)], await in_turn(partial(lifecycle.write, found.rules)))


class DeleteBucketLifecycle(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("DELETE", "/{Bucket}?lifecycle", DeleteBucketLifecycle, action=_PUT)
async def delete_bucket_lifecycle(call: Call, request: DeleteBucketLifecycle) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, LIFECYCLE.drop(bucket.id))
    return Response(204)


def expiry_headers(call: Call, bucket: Bucket, key: ObjectKey, index: int) -> Headers:
    """When the version expires that the entry at `index` made. As in S3, only a current version has the header."""
    rules = _rules_of(call, bucket)
    if rules is None:
        return []
    version = queries.live(call.services.ports.registry.view(), bucket.id, key)
    found = rules.expiry(key, version) if version is not None and version.id == index else None
    if found is None:
        return []
    return [header("x-amz-expiration", f'expiry-date="{dates.http_date(found[0])}", rule-id="{quote(found[1])}"')]


def abort_headers(call: Call, bucket: Bucket, key: ObjectKey, upload_id: UploadId) -> Headers:
    """When an upload is aborted unless it is completed."""
    rules = _rules_of(call, bucket)
    if rules is None:
        return []
    upload = queries.upload(call.services.ports.registry.view(), bucket.id, key, upload_id)
    found = None if upload is None else rules.abort(key, upload.begun_at)
    if found is None:
        return []
    return [header("x-amz-abort-date", dates.http_date(found[0])), header("x-amz-abort-rule-id", quote(found[1]))]


def _rules_of(call: Call, bucket: Bucket) -> Lifecycle | None:
    return LIFECYCLE.of(call.services.ports.registry.view(), bucket.id) if LIFECYCLE.kind in bucket.heeded else None


def _minimum_headers(document: Lifecycle) -> Headers:
    """S3 names its default when none was set, and Terraform plans a change without it.

    LIMIT: rules without a minimum change the storage class of small objects too. That class is only a label.
    """
    return [header(_MINIMUM, document.minimum or Minimum.ALL)]
