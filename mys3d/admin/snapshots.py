"""Take, list and delete the snapshots of buckets.        Floor: admin. Called by: the table of calls.

Law: a call that is repeated after a lost answer neither takes nor deletes a second snapshot.
"""

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.contents import bucket_of
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Bucket
from mys3d.model.snapshots import Snapshot, fault_of_name
from mys3d.model.usage import Held
from mys3d.ports import Ports
from mys3d.registry import counters, queries, snapshots
from mys3d.registry.commands import CreateSnapshot, DeleteSnapshot
from mys3d.registry.transaction import Reader


class SnapshotInfo(msgspec.Struct, frozen=True):
    """One snapshot."""

    bucket: str
    name: str
    id: int
    created_at: int
    objects_count: int | None  # None: the bucket was still being counted
    bytes_count: int | None  # None: not known, because the bucket had older versions
    schedule: str  # the period whose schedule took it; empty: it stays until it is deleted


class BucketSnapshots(msgspec.Struct, frozen=True):
    """The snapshots of one bucket."""

    bucket: str
    snapshots: list[SnapshotInfo]  # oldest first
    snapshot_count: int  # versions that only snapshots still hold
    snapshot_bytes: int


class SnapshotPage(msgspec.Struct, frozen=True):
    buckets: list[BucketSnapshots]  # the one that was named, or those with snapshots
    after: str = ""  # empty: these were the last


async def create_snapshot(ports: Ports, request: calls.CreateSnapshot) -> SnapshotInfo:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND, NAME_TAKEN, TOO_MANY), Unavailable, OutcomeUnknown."""
    if fault := fault_of_name(request.name):
        raise Rejected(Reason.INVALID_COMMAND, fault)
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    await ports.registry.propose(CreateSnapshot(bucket.id, request.name))
    return _info(bucket, snapshot_of(ports.registry.view(), bucket, request.name))


async def list_snapshots(ports: Ports, request: calls.ListSnapshots) -> SnapshotPage:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable."""

    def read_page(reader: Reader) -> SnapshotPage:
        if request.bucket:
            return SnapshotPage([_of_bucket(reader, bucket_of(reader, request.bucket))])
        buckets, listed, count = queries.buckets(reader, request.after, limits.buckets_listed_max), [], 0
        for bucket in buckets:
            if (own := _of_bucket(reader, bucket)).snapshots:
                listed.append(own)
                count += len(own.snapshots)
            if count >= limits.snapshots_listed_max:
                return SnapshotPage(listed, bucket.name)
        return SnapshotPage(listed, buckets[-1].name if len(buckets) == limits.buckets_listed_max else "")

    await ports.registry.barrier()
    return await ports.registry.scan(read_page)


async def delete_snapshot(ports: Ports, request: calls.DeleteSnapshot) -> SnapshotInfo:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_SNAPSHOT), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    snapshot = snapshot_of(ports.registry.view(), bucket, request.name)
    if request.id not in (0, snapshot.id):
        raise Rejected(Reason.NO_SUCH_SNAPSHOT, f"{request.name} with the id {request.id}")
    await ports.registry.propose(DeleteSnapshot(bucket.id, snapshot.name, snapshot.id))
    return _info(bucket, snapshot)


def snapshot_of(reader: Reader, bucket: Bucket, name: str) -> Snapshot:
    """Raises Rejected NO_SUCH_SNAPSHOT."""
    snapshot = None if fault_of_name(name) else snapshots.find(reader, bucket.id, name)
    if snapshot is None:
        raise Rejected(Reason.NO_SUCH_SNAPSHOT, name)
    return snapshot


def _of_bucket(reader: Reader, bucket: Bucket) -> BucketSnapshots:
    held = counters.held(reader, bucket.id) or Held()
    own = [_info(bucket, snapshot) for snapshot in snapshots.of_bucket(reader, bucket.id)]
    return BucketSnapshots(bucket.name, own, held.snapshot_count, held.snapshot_bytes)


def _info(bucket: Bucket, snapshot: Snapshot) -> SnapshotInfo:
    figures = (snapshot.objects_count, snapshot.bytes_count)
    return SnapshotInfo(bucket.name, snapshot.name, snapshot.id, snapshot.created_at, *figures, snapshot.schedule)
