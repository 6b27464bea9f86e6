"""The default encryption of a bucket as XML.

Source: S3 API, PutBucketEncryption.
"""

from typing import Annotated, Final

import msgspec

from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.s3.key_ids import checked_key_id
from mys3d.s3.schema import Element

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
