"""Who pays for requests, and transfer acceleration: two switches of a bucket.        Floor: operations. Called by:
dispatch.

Law: a bucket whose requesters pay says so in its row, where each request sees it (`call.bucket_known`). No one is
charged, and no transfer is faster: what was set is returned.
Source: S3 API, PutBucketRequestPayment, PutBucketAccelerateConfiguration; S3 User Guide, "Using Requester Pays general
purpose buckets", "Configuring fast, secure file transfers using Amazon S3 Transfer Acceleration".
"""

from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.buckets import PAYMENT
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.registry.documents import Document
from mys3d.s3 import schema, xml
from mys3d.s3.message import Response
from mys3d.s3.schema import Element
from mys3d.s3.table import Uri, XmlBody, operation

_REQUESTER: Final = "Requester"
_OWNER: Final = "BucketOwner"


class RequestPaymentConfiguration(msgspec.Struct, frozen=True):
    payer: Annotated[str, Element("Payer")]


_PAYMENT: Final = Document(PAYMENT, RequestPaymentConfiguration, is_heeded=True)  # kept while requesters pay


class PutBucketRequestPayment(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[
        RequestPaymentConfiguration, XmlBody("RequestPaymentConfiguration", limits.xml_short_bytes_max)
    ]


@operation("PUT", "/{Bucket}?requestPayment", PutBucketRequestPayment)
async def put_bucket_request_payment(call: Call, request: PutBucketRequestPayment) -> Response:
    wanted = request.configuration
    if wanted.payer not in (_REQUESTER, _OWNER):
        raise S3Error("MalformedXML")
    bucket = await bucket_for_write(call, request.bucket)
    command = _PAYMENT.put(bucket.id, wanted) if wanted.payer == _REQUESTER else _PAYMENT.drop(bucket.id)
    await propose_for(call, bucket, command)
    return Response(200)


class GetBucketRequestPayment(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?requestPayment", GetBucketRequestPayment)
async def get_bucket_request_payment(call: Call, request: GetBucketRequestPayment) -> Response:
    await call.services.ports.registry.barrier()
    payer = _REQUESTER if (await bucket_now(call, request.bucket)).charges_requesters else _OWNER
    return Response(200, [XML_TYPE], xml.write("RequestPaymentConfiguration", {"Payer": payer}))


class AccelerateConfiguration(msgspec.Struct, frozen=True):
    status: Annotated[str, Element("Status")] = ""


_ACCELERATION: Final = Document("accelerate", AccelerateConfiguration)


class PutBucketAccelerateConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[AccelerateConfiguration, XmlBody("AccelerateConfiguration", limits.xml_short_bytes_max)]


@operation("PUT", "/{Bucket}?accelerate", PutBucketAccelerateConfiguration, action="s3:PutAccelerateConfiguration")
async def put_bucket_accelerate_configuration(call: Call, request: PutBucketAccelerateConfiguration) -> Response:
    if request.configuration.status not in ("Enabled", "Suspended"):
        raise S3Error("MalformedXML")
    bucket = await bucket_for_write(call, request.bucket)
    if "." in bucket.name:
        message = Message("s3_settings.acceleration")
        raise S3Error("InvalidRequest", message)
    await propose_for(call, bucket, _ACCELERATION.put(bucket.id, request.configuration))
    return Response(200)


class GetBucketAccelerateConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?accelerate", GetBucketAccelerateConfiguration, action="s3:GetAccelerateConfiguration")
async def get_bucket_accelerate_configuration(call: Call, request: GetBucketAccelerateConfiguration) -> Response:
    """Where it was never set, the answer has no status (S3 API, GetBucketAccelerateConfiguration)."""
    registry = call.services.ports.registry
    await registry.barrier()
    found = _ACCELERATION.of(registry.view(), (await bucket_now(call, request.bucket)).id)
    tree = {} if found is None else schema.tree_of(found)
    return Response(200, [XML_TYPE], xml.write("AccelerateConfiguration", tree))
