"""Take, list, lock, schedule and delete the snapshots of buckets.

Invariant: a call that is repeated after a lost response neither takes nor deletes a second snapshot.
"""

from functools import partial

from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.contents import bucket_of
from mys3d.admin.calls.snapshots import BucketSnapshots, MassChange, PendingChange, SnapshotInfo, SnapshotPage
from mys3d.admin.handlers import handles
from mys3d.auth import authors, needs
from mys3d.auth.needs import Need
from mys3d.config.local_time import zone_mistake
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket
from mys3d.model.cluster_time import Reading
from mys3d.model.names import OperationId
from mys3d.model.snapshot_schedules import SnapshotSchedule, fault_of_manual_name
from mys3d.model.snapshots import Snapshot, bucket_name_of, fault_of_name
from mys3d.model.usage import Held
from mys3d.policy.decide import admin_resource
from mys3d.ports import Ports
from mys3d.registry import counters, mass_changes, queries, snapshot_locks, snapshots
from mys3d.registry.commands import (
    CancelOperation,
    CreateLockedSnapshot,
    CreateSnapshot,
    DeleteSnapshot,
    LockSnapshot,
    ReleaseSnapshots,
    SetProtectedSchedule,
    SetSnapshotSchedule,
)
from mys3d.registry.entries import OPERATION_BYTES
from mys3d.registry.snapshot_schedules import pending_of
from mys3d.registry.transaction import Reader


@handles(calls.CreateSnapshot)
async def create_snapshot(ports: Ports, request: calls.CreateSnapshot, caller: Author | None = None) -> SnapshotInfo:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND, NAME_TAKEN, TOO_MANY), S3Error AccessDenied, Unavailable,
    OutcomeUnknown."""
    if request.lock_seconds:
        await authors.check(ports, caller, [_need(calls.LockSnapshot, request.bucket)])
    if fault := fault_of_name(request.name) or fault_of_manual_name(request.name):
        raise Rejected(Reason.INVALID_COMMAND, fault)
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    if (existing := snapshots.find(ports.registry.view(), bucket.id, request.name)) is not None:
        age = max(0, ports.clock.now() - existing.created_at) / 1000
        raise Rejected(Reason.NAME_TAKEN, Message("snapshots.exists", bucket=bucket.name, name=request.name, age=age))
    locked = CreateLockedSnapshot(bucket.id, request.name, request.lock_seconds)
    await ports.registry.propose(locked if request.lock_seconds else CreateSnapshot(bucket.id, request.name))
    return _info(bucket, snapshot_of(ports.registry.view(), bucket, request.name), ports.registry.time())


@handles(calls.LockSnapshot)
async def lock_snapshot(ports: Ports, request: calls.LockSnapshot) -> SnapshotInfo:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_SNAPSHOT, TOO_MANY), Unavailable, OutcomeUnknown."""
    bucket, snapshot = await _chosen(ports, request)
    await ports.registry.propose(LockSnapshot(bucket.id, snapshot.name, snapshot.id, request.seconds))
    view = ports.registry.view()
    snapshot = snapshot_of(view, bucket, request.name)
    held = mass_changes.held(view, bucket.id, snapshots.of_bucket(view, bucket.id))
    return _info(bucket, snapshot, ports.registry.time(), is_held=snapshot in held)


@handles(calls.ReleaseSnapshots)
async def release_snapshots(
    ports: Ports, request: calls.ReleaseSnapshots, caller: Author | None = None
) -> BucketSnapshots:
    """Raises Rejected (NO_SUCH_BUCKET, SOURCE_CHANGED), S3Error AccessDenied, Unavailable, OutcomeUnknown."""
    if caller is not None:
        raise S3Error("AccessDenied", Message("snapshots.release-needs-machine"))
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    if (alarm := mass_changes.alarm_of(ports.registry.view(), bucket.id)) is not None:
        await ports.registry.propose(ReleaseSnapshots(bucket.id, request.alarm or alarm.id))
    return await ports.registry.scan(partial(_of_bucket, bucket=bucket, now=ports.registry.time()))


async def check_none_protected(ports: Ports, call: str) -> None:
    """A node or disk that a stolen key adds or removes would get around every lock.

    Raises Rejected SNAPSHOT_PROTECTED, Unavailable, OutcomeUnknown.
    """
    await ports.registry.barrier()
    if not await ports.registry.scan(snapshot_locks.has_protected):
        return
    # This node's clock may be wrong, and that of the registry advances only with a command. This one does nothing else.
    await ports.registry.propose(CancelOperation(OperationId(ports.entropy.token(OPERATION_BYTES))))
    if await ports.registry.scan(snapshot_locks.has_protected):
        raise Rejected(Reason.SNAPSHOT_PROTECTED, Message("snapshots.needs-machine", call=call))


@handles(calls.ListSnapshots)
async def list_snapshots(ports: Ports, request: calls.ListSnapshots, caller: Author | None = None) -> SnapshotPage:
    """A visitor sees only the buckets for which it has the permission. Raises Rejected NO_SUCH_BUCKET, Unavailable."""

    def read_page(reader: Reader) -> SnapshotPage:
        if request.bucket:
            return SnapshotPage([_of_bucket(reader, bucket_of(reader, request.bucket), now)])
        buckets, listed, count = queries.buckets(reader, request.after, limits.buckets_listed_max), [], 0
        for bucket in buckets:
            if (own := _of_bucket(reader, bucket, now)).snapshots or own.schedule.total or own.alarm:
                listed.append(own)
                count += len(own.snapshots)
            if count >= limits.snapshots_listed_max:
                return SnapshotPage(listed, bucket.name)
        return SnapshotPage(listed, buckets[-1].name if len(buckets) == limits.buckets_listed_max else "")

    await ports.registry.barrier()
    now = ports.registry.time()
    page = await ports.registry.scan(read_page)
    return SnapshotPage([own for own in page.buckets if await _may_list(ports, caller, own.bucket)], page.after)


async def _may_list(ports: Ports, caller: Author | None, bucket: str) -> bool:
    try:
        await authors.check(ports, caller, [_need(calls.ListSnapshots, bucket)])
    except S3Error:
        return False
    return True


def _need(call: type[calls.Request[object]], bucket: str) -> Need:
    action = calls.right_to(call)
    return Need(action, admin_resource(action, bucket))


@handles(calls.DeleteSnapshot)
async def delete_snapshot(ports: Ports, request: calls.DeleteSnapshot) -> SnapshotInfo:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_SNAPSHOT, SNAPSHOT_PROTECTED), Unavailable, OutcomeUnknown."""
    bucket, snapshot = await _chosen(ports, request)
    now = ports.registry.time()
    if now.offset_ms > 0 and now.trusted < snapshot.locked_until <= now.wall:  # the rule would name a past date
        raise Rejected(Reason.SNAPSHOT_PROTECTED, Message("clock.still-locked", name=snapshot.name))
    await ports.registry.propose(DeleteSnapshot(bucket.id, snapshot.name, snapshot.id))
    return _info(bucket, snapshot, ports.registry.time())


async def _chosen(ports: Ports, request: calls.DeleteSnapshot | calls.LockSnapshot) -> tuple[Bucket, Snapshot]:
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    snapshot = snapshot_of(ports.registry.view(), bucket, request.name)
    if request.id not in (0, snapshot.id):
        raise Rejected(Reason.NO_SUCH_SNAPSHOT, Message("snapshots.replaced", name=request.name, id=request.id))
    return bucket, snapshot


@handles(calls.ScheduleSnapshots)
async def schedule_snapshots(
    ports: Ports, request: calls.ScheduleSnapshots, caller: Author | None = None
) -> BucketSnapshots:
    """To weaken it, a visitor also needs the permission to delete snapshots, and to set locks that to lock them.

    Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND, TOO_MANY), S3Error AccessDenied, Unavailable, OutcomeUnknown.
    """
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    counts = (request.hourly, request.daily, request.weekly)
    zone = _new_zone(ports.registry.view(), bucket, request)
    command = SetSnapshotSchedule(bucket.id, *counts, may_lower=caller is None, time_zone=zone)
    locks = (request.hourly_lock_seconds, request.daily_lock_seconds, request.weekly_lock_seconds)
    if any(locks) or request.alarm_percent or request.cancel_pending:
        await authors.check(ports, caller, [_need(calls.LockSnapshot, bucket.name)])

    def protected(plain: SetSnapshotSchedule) -> SetSnapshotSchedule | SetProtectedSchedule:
        """Older members can apply the plain one."""
        whole = SetProtectedSchedule(plain, locks, request.alarm_percent, request.cancel_pending)
        return plain if whole == SetProtectedSchedule(plain) else whole

    try:
        await ports.registry.propose(protected(command))
    except Rejected as refusal:
        if refusal.reason is not Reason.HAS_SNAPSHOTS:
            raise
        await authors.check(ports, caller, [needs.to_delete_snapshots(bucket)])
        await ports.registry.propose(protected(replace(command, may_lower=True)))
    return await ports.registry.scan(partial(_of_bucket, bucket=bucket, now=ports.registry.time()))


def _new_zone(reader: Reader, bucket: Bucket, request: calls.ScheduleSnapshots) -> str | None:
    """None: it stays, and older members can apply the command. Raises Rejected INVALID_COMMAND."""
    present = snapshots.SCHEDULE.of(reader, bucket.id)
    zone = "" if present is None else present.time_zone
    if request.time_zone is None:
        return None
    if (request.time_zone or "UTC") == (zone or "UTC"):
        return None if pending_of(reader, bucket.id) is None else zone or "UTC"  # a pending change may have another
    if wrong := zone_mistake(request.time_zone):
        raise Rejected(Reason.INVALID_COMMAND, wrong.about("time_zone"))
    if present is None and not (request.hourly or request.daily or request.weekly):
        raise Rejected(Reason.INVALID_COMMAND, Message("snapshots.zone-without-schedule", name=bucket.name))
    return request.time_zone or "UTC"


def snapshot_of(reader: Reader, bucket: Bucket, name: str) -> Snapshot:
    """Raises Rejected NO_SUCH_SNAPSHOT."""
    snapshot = None if fault_of_name(name) else snapshots.find(reader, bucket.id, name)
    if snapshot is None:
        raise Rejected(Reason.NO_SUCH_SNAPSHOT, name)
    return snapshot


def _of_bucket(reader: Reader, bucket: Bucket, now: Reading) -> BucketSnapshots:
    counted, own = counters.held(reader, bucket.id) or Held(), snapshots.of_bucket(reader, bucket.id)
    schedule, held = (
        snapshots.SCHEDULE.of(reader, bucket.id) or SnapshotSchedule(),
        mass_changes.held(reader, bucket.id, own),
    )
    baselines, alarm = mass_changes.baselines_of(reader, bucket.id), mass_changes.alarm_of(reader, bucket.id)
    pending = pending_of(reader, bucket.id)
    return BucketSnapshots(
        bucket.name,
        [_info(bucket, snapshot, now, is_held=snapshot in held) for snapshot in own],
        counted.snapshot_count,
        counted.snapshot_bytes,
        schedule.retention,
        schedule.time_zone,
        schedule.locks,
        schedule.alarm_percent,
        changed_percent=0 if baselines is None else max((each.lost_percent for each in baselines.periods), default=0),
        alarm=None if alarm is None else MassChange(alarm.id, alarm.raised_at, alarm.percent),
        pending=None if pending is None else PendingChange(pending.settings, pending.due_at),
    )


def _info(bucket: Bucket, snapshot: Snapshot, now: Reading, *, is_held: bool = False) -> SnapshotInfo:
    details = (snapshot.objects_count, snapshot.bytes_count, snapshot.schedule, bucket_name_of(bucket, snapshot))
    # A pending lock ends after its running time, whether or not the clock turns out to be right.
    left_ms = min(snapshot.pending_lock_ms, snapshot.locked_until - now.trusted)
    until = max(snapshot.locked_until, now.wall + left_ms if left_ms else 0)
    locked_until = until if snapshot.locked_until > now.trusted else 0
    return SnapshotInfo(bucket.name, snapshot.name, snapshot.id, snapshot.created_at, *details, locked_until, is_held)
