"""The website of a bucket: its configuration.        Floor: operations. Called by: dispatch, sites.

Source: S3 API, PutBucketWebsite, GetBucketWebsite, DeleteBucketWebsite.
Law: it takes effect on the host names of websites alone (`sites`), and changes no answer to an S3 client.
"""

from typing import Annotated

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.s3 import schema, website, xml
from mys3d.s3.message import Response
from mys3d.s3.table import Uri, XmlBody, operation
from mys3d.s3.website import WEBSITE, WebsiteConfiguration


class PutBucketWebsite(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[WebsiteConfiguration, XmlBody("WebsiteConfiguration", limits.xml_setting_bytes_max)]


@operation("PUT", "/{Bucket}?website", PutBucketWebsite)
async def put_bucket_website(call: Call, request: PutBucketWebsite) -> Response:
    website.check(request.configuration)
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, WEBSITE.put(bucket.id, request.configuration))
    return Response(200)


class GetBucketWebsite(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?website", GetBucketWebsite)
async def get_bucket_website(call: Call, request: GetBucketWebsite) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    found = WEBSITE.of(registry.view(), (await bucket_now(call, request.bucket)).id)
    if found is None:
        raise S3Error("NoSuchWebsiteConfiguration", BucketName=request.bucket)
    return Response(200, [XML_TYPE], xml.write("WebsiteConfiguration", schema.tree_of(found)))


class DeleteBucketWebsite(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("DELETE", "/{Bucket}?website", DeleteBucketWebsite)
async def delete_bucket_website(call: Call, request: DeleteBucketWebsite) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, WEBSITE.drop(bucket.id))
    return Response(204)
