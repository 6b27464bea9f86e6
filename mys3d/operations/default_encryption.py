"""How a bucket encrypts objects whose requests say nothing.        Floor: operations. Called by: dispatch.

Law: a rule counts for objects that are made after it; those that are there stay as they are. A bucket with a rule says
so in its row, so that others look nothing up.
Source: S3 API, PutBucketEncryption, GetBucketEncryption, DeleteBucketEncryption.
"""

from typing import Annotated

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.registry.encryption import ENCRYPTION
from mys3d.s3 import schema, xml
from mys3d.s3.default_encryption import (
    ApplyByDefault,
    BlockedEncryptionTypes,
    EncryptionRule,
    ServerSideEncryptionConfiguration,
    rule_of,
)
from mys3d.s3.message import Response
from mys3d.s3.table import Uri, XmlBody, operation


class PutBucketEncryption(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[
        ServerSideEncryptionConfiguration, XmlBody("ServerSideEncryptionConfiguration", limits.xml_short_bytes_max)
    ]


@operation("PUT", "/{Bucket}?encryption", PutBucketEncryption, action="s3:PutEncryptionConfiguration")
async def put_bucket_encryption(call: Call, request: PutBucketEncryption) -> Response:
    default = rule_of(request.configuration)
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, ENCRYPTION.put(bucket.id, default))
    return Response(200)


class GetBucketEncryption(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?encryption", GetBucketEncryption, action="s3:GetEncryptionConfiguration")
async def get_bucket_encryption(call: Call, request: GetBucketEncryption) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    found = ENCRYPTION.of(registry.view(), (await bucket_now(call, request.bucket)).id)
    if found is None:
        raise S3Error("ServerSideEncryptionConfigurationNotFoundError", BucketName=request.bucket)
    apply = None if found.method is None else ApplyByDefault(found.method.value, found.key_id)
    blocked = None if found.blocked is None else BlockedEncryptionTypes(found.blocked)
    shown = ServerSideEncryptionConfiguration((EncryptionRule(apply, found.has_bucket_key, blocked),))
    return Response(200, [XML_TYPE], xml.write("ServerSideEncryptionConfiguration", schema.tree_of(shown)))


class DeleteBucketEncryption(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("DELETE", "/{Bucket}?encryption", DeleteBucketEncryption, action="s3:PutEncryptionConfiguration")
async def delete_bucket_encryption(call: Call, request: DeleteBucketEncryption) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, ENCRYPTION.drop(bucket.id))
    return Response(204)
