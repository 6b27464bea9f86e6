"""Policies of buckets.        Floor: operations. Called by: dispatch.

Law: a policy is kept as its owner wrote it, and refused as a whole when any part of it would never have an effect. Who
owns the bucket may always repair it, and no other account may read or change it.
Source: S3 API, PutBucketPolicy, GetBucketPolicy, DeleteBucketPolicy, GetBucketPolicyStatus.
"""

from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.api.restrictions import Granted
from mys3d.auth.decisions import in_slices, policy_of
from mys3d.auth.principals import EXPECTED, named_in, unknown_among
from mys3d.errors import S3Error, message_of
from mys3d.messages import Message
from mys3d.model.acl import is_public
from mys3d.model.buckets import Bucket
from mys3d.operations import granting
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.policy import minio
from mys3d.policy.language import Policy, PolicyFault, Statement
from mys3d.registry import documents
from mys3d.registry.documents import POLICY
from mys3d.s3 import xml
from mys3d.s3.message import Response
from mys3d.s3.table import Header, TextBody, Uri, operation

_JSON: Final = (b"content-type", b"application/json")


class PutBucketPolicy(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    policy: Annotated[str, TextBody("Policy", limits.policy_text_bytes_max)]
    confirmed: Annotated[bool, Header("x-amz-confirm-remove-self-bucket-access")] = False  # the owner keeps its access


async def _read(call: Call, bucket: Bucket, text: str) -> Policy:
    """Raises S3Error MalformedPolicy."""
    try:
        policy = await in_slices(
            minio.parsing_new(_text_to_store(call, bucket, text), has_principals=True), call.event.budget
        )
        minio.check_for_bucket(policy, bucket.name)
    except PolicyFault as fault:
        raise S3Error("MalformedPolicy", message_of(fault)) from fault
    return policy


def _text_to_store(call: Call, bucket: Bucket, text: str) -> str:
    """An edit keeps the meaning. A new policy has Amazon's, or with `minio_access` MinIO's. Raises PolicyFault.

    The console offers statements about users, which would have no effect with MinIO's meaning.
    """
    present = POLICY.of(call.services.ports.registry.view(), bucket.id)
    if present is not None and minio.is_edit_of(present.text, text):
        return minio.wrap(text, limits.policy_text_bytes_max)
    if not call.has_minio_access or (call.caller.via is not None and call.caller.via.is_console):
        return text
    is_edit = present is not None and minio.is_edit_of(minio.wrap(present.text, limits.policy_text_bytes_max), text)
    return text if is_edit else minio.wrap(text, limits.policy_text_bytes_max)


async def _present(call: Call, bucket: Bucket) -> tuple[Statement, ...]:
    found = policy_of(call.services.ports.registry.view(), bucket)
    return () if found is None else await in_slices(found.reading(), call.event.budget)


async def _granted_by_put(call: Call, request: PutBucketPolicy) -> Granted:
    bucket = await bucket_for_write(call, request.bucket)
    policy = await _read(call, bucket, request.policy)
    return granting.by_policy(bucket.name, await _present(call, bucket), policy.statements)


@operation("PUT", "/{Bucket}?policy", PutBucketPolicy, grants=_granted_by_put)
async def put_bucket_policy(call: Call, request: PutBucketPolicy) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    policy = await _read(call, bucket, request.policy)
    await _check_principals(call, policy)
    if bucket.public_access is not None and bucket.public_access.block_policy and policy.is_public:
        raise S3Error("AccessDenied", Message("s3_settings.public-policy"))
    view = call.services.ports.registry.view()
    present = POLICY.of(view, bucket.id)
    text = minio.text_to_keep(present.text if present else None, policy.text)
    await propose_for(call, bucket, documents.put_bucket_policy(view, bucket.id, text))
    return Response(204)


async def _check_principals(call: Call, policy: Policy) -> None:
    """Raise S3Error MalformedPolicy for a user, role or account that is not there: it may be a slip of the pen."""
    named = named_in(policy)
    if not named:
        return
    await call.services.ports.registry.barrier()
    missing = await call.services.ports.registry.scan(lambda reader: unknown_among(reader, named))
    if missing:
        raise S3Error("MalformedPolicy", Message("s3_settings.unknown-principal", expected=EXPECTED, name=missing[0]))


class GetBucketPolicy(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?policy", GetBucketPolicy, reads_snapshots=True)
async def get_bucket_policy(call: Call, request: GetBucketPolicy) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    bucket = await bucket_now(call, request.bucket)
    found = POLICY.of(registry.view(), bucket.id)
    if (
        found is None or call.snapshot is not None
    ):  # a snapshot has none; after a refusal `mc stat` would call it public
        raise S3Error("NoSuchBucketPolicy", BucketName=request.bucket)
    return Response(200, [_JSON], minio.original_of(found.text).encode())


class DeleteBucketPolicy(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


async def _granted_by_delete(call: Call, request: DeleteBucketPolicy) -> Granted:
    bucket = await bucket_for_write(call, request.bucket)
    return granting.by_policy(bucket.name, await _present(call, bucket), ())


@operation("DELETE", "/{Bucket}?policy", DeleteBucketPolicy, grants=_granted_by_delete)
async def delete_bucket_policy(call: Call, request: DeleteBucketPolicy) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, POLICY.drop(bucket.id))
    return Response(204)


class GetBucketPolicyStatus(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?policyStatus", GetBucketPolicyStatus)
async def get_bucket_policy_status(call: Call, request: GetBucketPolicyStatus) -> Response:
    await call.services.ports.registry.barrier()
    told = _is_public(call, await bucket_now(call, request.bucket))
    return Response(200, [XML_TYPE], xml.write("PolicyStatus", {"IsPublic": "true" if told else "false"}))


def _is_public(call: Call, bucket: Bucket) -> bool:
    """True when everyone has some right in the bucket, by its policy or by its list of grants."""
    policy = policy_of(call.services.ports.registry.view(), bucket)
    if policy is not None and policy.is_public:
        return True
    return not bucket.ignores_public_grants and not call.has_minio_access and is_public(bucket.acl.grants)
