"""Drops the leading slashes of the keys in a request, if its bucket does that.

Invariant: a key changes after the signature was verified and before any permission is decided. It never becomes empty,
and a forced deletion never covers more than the folder that it names.
Source: MinIO RELEASE.2025-01-20, as `make minio-habits` compares it.
"""

from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.operations.call import Call
from mys3d.registry.snapshot_buckets import real_bucket
from mys3d.s3.extensions import FORCE_DELETE, is_true
from mys3d.s3.replicas import QUERY, REPLICA_HEADER
from mys3d.s3.table import Wire


async def dropping_bucket(call: Call, name: str, key: str) -> Bucket | None:
    """Return the bucket of this name, or of this snapshot, if it would change `key`. Raises Unavailable."""
    if not key.startswith("/"):
        return None
    registry = call.services.ports.registry
    await registry.barrier()  # the bucket may just have been switched through another node
    bucket = real_bucket(registry.view(), name)
    return bucket if bucket is not None and bucket.drops_leading_slash else None


async def key_in(call: Call, name: str, key: str) -> str:
    """Return the key that a client's `key` stands for in a bucket. Raises S3Error InvalidArgument, Unavailable."""
    bucket = await dropping_bucket(call, name, key)
    return key if bucket is None else checked_key(bucket, key)


def checked_key(bucket: Bucket, key: str) -> str:
    """As `Bucket.stored_key`. Raises S3Error InvalidArgument for a key of which nothing would be left."""
    stored = bucket.stored_key(key)
    if bucket.drops_leading_slash and stored.startswith("/"):
        raise _refusal(Message("leading_slashes.only-slashes"), key)
    return stored


async def key_of_path(call: Call, wire: Wire) -> str:
    """As `key_in`, for the key in the path of a request."""
    sent = wire.target.key
    key = await key_in(call, wire.target.bucket, sent)
    if key == sent:
        return key
    # At the source "/a" and "a" are two objects, and one of them would replace or delete the other here.
    if REPLICA_HEADER in wire.headers or QUERY in wire.query:
        raise _refusal(Message("leading_slashes.replica", bucket=wire.target.bucket), sent)
    # "/users//", with an empty name between its slashes, would delete all of "users/".
    if is_true(wire.headers.get(FORCE_DELETE)) and key != sent.lstrip("/"):
        raise _refusal(Message("leading_slashes.forced"), sent)
    return key


def _refusal(message: Message, key: str) -> S3Error:
    return S3Error("InvalidArgument", message, ArgumentName="key", ArgumentValue=key)
