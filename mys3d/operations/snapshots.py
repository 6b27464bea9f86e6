"""Requests that name a snapshot as their bucket, or as the source of a copy.        Floor: operations.

Called by: dispatch, copying. Law: a request finds a snapshot only through this module, and only if the caller has
the permission to read snapshots, so others do not learn which exist. The operation then decides as for the real bucket.
Source: docs/decisions/0071-snapshots-are-read-only-buckets.md.
"""

from msgspec.structs import replace

from mys3d.auth import needs
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.snapshots import address_of
from mys3d.operations.call import Call, OpenSnapshot
from mys3d.registry.snapshot_buckets import real_bucket, snapshot_at
from mys3d.s3.table import Row


async def enter_snapshot(call: Call, row: Row, name: str) -> Call:
    """The call for a request whose bucket may be a snapshot. The logs get the real bucket, and the snapshot beside it.

    Raises S3Error: AccessDenied (also for every operation that does not declare `reads_snapshots`), NoSuchBucket.
    """
    if address_of(name) is None or row.name == "CreateBucket":  # which refuses the name itself
        return call
    await call.services.ports.registry.barrier()
    event, bucket = call.event, real_bucket(call.services.ports.registry.view(), name)
    if bucket is not None:
        event.bucket, event.bucket_row, event.fields = bucket.name, bucket, {"in_snapshot": name}
    if not row.reads_snapshots:
        why = Message("s3.snapshot-is-read-only", name=name, operation=row.name)
        raise S3Error("AccessDenied", why)
    return await _open(call, name)


async def open_source(call: Call, name: str) -> Call:
    """The call for the source of a copy, which may be in a snapshot. Raises S3Error: AccessDenied, NoSuchBucket."""
    if address_of(name) is None:
        return call
    call.event.fields = {"from_snapshot": name}
    await call.services.ports.registry.barrier()
    return await _open(call, name)


async def _open(call: Call, name: str) -> Call:
    registry, address = call.services.ports.registry, address_of(name)
    bucket = real_bucket(registry.view(), name)
    if address is None or bucket is None:
        raise S3Error("NoSuchBucket", BucketName=name)
    need = needs.to_read_snapshots(bucket)
    if not await call.may_also(need):
        raise S3Error("AccessDenied", Message("s3.snapshot-permission", name=need.action))
    snapshot = snapshot_at(registry.view(), bucket.id, address)
    if snapshot is None:
        raise S3Error("NoSuchBucket", Message("s3.no-such-snapshot", bucket=bucket.name), BucketName=name)
    return replace(call, snapshot=OpenSnapshot(name, bucket, snapshot))
