"""Configurations that no bucket has here, and the answer that S3 gives for a bucket without them.        Floor:
operations. Called by: dispatch.

Law: tools that read every configuration of a bucket, such as Terraform, learn that it is not set, and get no error. To
set one is refused as not implemented.
Source: S3 API, GetBucketAbac, GetBucketMetadataConfiguration.
"""

from typing import Annotated

import msgspec

from mys3d.errors import S3Error
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_now
from mys3d.s3 import xml
from mys3d.s3.message import Response
from mys3d.s3.table import Uri, operation


class GetBucketAbac(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?abac", GetBucketAbac, action="s3:GetBucketABAC")
async def get_bucket_abac(call: Call, request: GetBucketAbac) -> Response:
    await call.services.ports.registry.barrier()
    await bucket_now(call, request.bucket)
    return Response(200, [XML_TYPE], xml.write("AbacStatus", {"Status": "Disabled"}))


class GetBucketMetadataConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation(
    "GET",
    "/{Bucket}?metadataConfiguration",
    GetBucketMetadataConfiguration,
    action="s3:GetBucketMetadataTableConfiguration",
)
async def get_bucket_metadata_configuration(call: Call, request: GetBucketMetadataConfiguration) -> Response:
    await call.services.ports.registry.barrier()
    await bucket_now(call, request.bucket)
    raise S3Error("MetadataConfigurationNotFound", BucketName=request.bucket)
