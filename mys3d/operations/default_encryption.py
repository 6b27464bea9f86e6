"""How a bucket encrypts objects whose requests say nothing.        Floor: operations. Called by: dispatch.

Law: a rule counts for objects that are made after it; those that are there stay as they are. A bucket with a rule says
so in its row, so that others look nothing up.
Source: S3 API, PutBucketEncryption, GetBucketEncryption, DeleteBucketEncryption.
"""

from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.registry.encryption import ENCRYPTION
from mys3d.s3 import schema, xml
from mys3d.s3.key_ids import checked_key_id
from mys3d.s3.message import Response
from mys3d.s3.schema import Element
from mys3d.s3.table import Uri, XmlBody, operation

_NONE: Final = "NONE"
_CUSTOMER: Final = "SSE-C"


class ApplyByDefault(msgspec.Struct, frozen=True):
    algorithm: Annotated[str, Element("SSEAlgorithm")]
    key_id: Annotated[str | None, Element("KMSMasterKeyID")] = None


class BlockedEncryptionTypes(msgspec.Struct, frozen=True):
    types: Annotated[tuple[str, ...], Element("EncryptionType", 2)] = ()


class EncryptionRule(msgspec.Struct, frozen=True):
    """Of a bucket: what objects get, whether one key wraps those of many, and what is refused."""

    apply: Annotated[ApplyByDefault | None, Element("ApplyServerSideEncryptionByDefault")] = None
    has_bucket_key: Annotated[bool | None, Element("BucketKeyEnabled")] = None
    blocked: Annotated[BlockedEncryptionTypes | None, Element("BlockedEncryptionTypes")] = None


class ServerSideEncryptionConfiguration(msgspec.Struct, frozen=True):
    rules: Annotated[tuple[EncryptionRule, ...], Element("Rule", 1)] = ()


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


def rule_of(configuration: ServerSideEncryptionConfiguration) -> DefaultEncryption:
    """Raises S3Error MalformedXML, InvalidArgument, NotImplemented."""
    if len(configuration.rules) != 1:
        raise S3Error("MalformedXML")
    rule = configuration.rules[0]
    if rule.blocked is not None and not set(rule.blocked.types) <= {_NONE, _CUSTOMER}:
        raise S3Error("MalformedXML")
    blocked = None if rule.blocked is None else rule.blocked.types
    if rule.apply is None:
        return DefaultEncryption(None, None, rule.has_bucket_key, blocked)
    if rule.apply.algorithm == "aws:kms:dsse":
        raise S3Error("NotImplemented", Message("s3_settings.double-encryption"))
    if rule.apply.algorithm not in (Method.CLUSTER, Method.NAMED):
        raise S3Error("MalformedXML")
    if rule.apply.key_id and rule.apply.algorithm != Method.NAMED:
        why = Message("s3_settings.key-without-kms")
        raise S3Error("InvalidArgument", why, ArgumentName="ApplyServerSideEncryptionByDefault")
    key_id = checked_key_id("KMSMasterKeyID", rule.apply.key_id) if rule.apply.key_id else None
    return DefaultEncryption(Method(rule.apply.algorithm), key_id, rule.has_bucket_key, blocked)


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
