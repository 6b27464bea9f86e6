"""Plan, begin, follow and cancel the restore of a snapshot.

Invariant: a plan is made in calls of about a second, and changes nothing. A call that is repeated after a lost response
begins no second restore. A visitor of the console (`caller`) becomes the author of its restore, and learns only the
keys that it may list; each function raises S3Error AccessDenied otherwise.
"""

import time
from collections.abc import Iterator
from itertools import count

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.contents import bucket_of, decode_cursor, encode_cursor
from mys3d.admin.buckets.snapshots import snapshot_of
from mys3d.admin.calls.restores import PlanOrRestore, RestoreBlock, RestorePlan, RestoreStatus
from mys3d.admin.handlers import handles
from mys3d.auth import authors, needs
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.restores import problem_of
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message, Remedy, Value, verbatim
from mys3d.messages.adapter import recognize, recognize_with_advice
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket
from mys3d.model.names import Instant, LogIndex
from mys3d.model.restores import Action, Amount, Restore, RestoreScope, State
from mys3d.model.snapshots import Snapshot
from mys3d.objects.restore import Tally, plan_page
from mys3d.ports import Ports
from mys3d.registry import members, queries, quotas, restores, snapshots, users
from mys3d.registry.commands import BeginRestore, CancelRestore, ResumeRestore
from mys3d.registry.outcomes import Moment
from mys3d.registry.restore_plans import Comparison
from mys3d.registry.transaction import Overlay, Reader


@handles(calls.RestoreSnapshot)
async def restore_snapshot(
    ports: Ports, vault: Vault, request: calls.RestoreSnapshot, caller: Author | None = None
) -> PlanOrRestore:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND, and as BeginRestore), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    if old := members.below(ports.registry.view(), members.RESTORES):
        raise Unavailable(Message("restores.old-software", nodes=tuple(old)))
    bucket = bucket_of(ports.registry.view(), request.bucket)
    prefix = bucket.stored_key(request.prefix) if request.is_key else request.prefix
    await authors.check(ports, caller, [needs.to_list(bucket, prefix)])
    view = ports.registry.view()
    snapshot = snapshot_of(view, bucket, request.name)
    if request.snapshot_id not in (0, snapshot.id):
        raise Rejected(
            Reason.NO_SUCH_SNAPSHOT, Message("snapshots.replaced", name=request.name, id=request.snapshot_id)
        )
    scope = RestoreScope(prefix, request.is_key, request.keep_new, request.acls)
    undo_name = request.undo_snapshot or _undo_name(view, bucket, ports.clock.now())
    options = (scope, request.skip_blocked, caller, request.planned_count)
    command = BeginRestore(bucket.id, snapshot.name, snapshot.id, undo_name, *options)
    if fault := command.fault():
        raise Rejected(Reason.INVALID_COMMAND, Message("restores.invalid", fault=recognize(fault)))
    if request.dry_run:
        return PlanOrRestore.of(await _plan(ports, vault, bucket, snapshot, command, request.after))
    wanted = (snapshot.id, undo_name, scope)
    job = next((job for job in _jobs(view, bucket) if (job.snapshot, job.undo_name, job.scope) == wanted), None)
    job_id = (await ports.registry.propose(command)).index if job is None else job.id
    return PlanOrRestore.of(_status(ports.registry.view(), bucket, job_id))


@handles(calls.ShowRestore)
async def show_restore(ports: Ports, request: calls.ShowRestore, caller: Author | None = None) -> RestoreStatus:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_RESTORE), Unavailable."""
    bucket, job = await _find_restore(ports, request.bucket, request.id, caller)
    return _status(ports.registry.view(), bucket, job.id)


@handles(calls.ResumeRestore)
async def resume_restore(ports: Ports, request: calls.ResumeRestore, caller: Author | None = None) -> RestoreStatus:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_RESTORE, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    bucket, job = await _find_restore(ports, request.bucket, 0, caller)
    if job.state is State.CANCELLED:
        raise Rejected(Reason.INVALID_COMMAND, Message("restores.cancelled", bucket=bucket.name))
    await _propose_unless_ended(ports, ResumeRestore(bucket.id, job.id, request.skip_blocked))
    return _status(ports.registry.view(), bucket, job.id)


@handles(calls.CancelRestore)
async def cancel_restore(ports: Ports, request: calls.CancelRestore, caller: Author | None = None) -> RestoreStatus:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_RESTORE), Unavailable, OutcomeUnknown."""
    bucket, job = await _find_restore(ports, request.bucket, request.id, caller)
    await _propose_unless_ended(ports, CancelRestore(bucket.id, job.id))
    return _status(ports.registry.view(), bucket, job.id)


async def _propose_unless_ended(ports: Ports, command: ResumeRestore | CancelRestore) -> None:
    try:
        await ports.registry.propose(command)
    except Rejected as refusal:
        if refusal.reason is not Reason.NO_SUCH_RESTORE:  # the response says how it ended
            raise


async def _find_restore(ports: Ports, name: str, job_id: int, caller: Author | None) -> tuple[Bucket, Restore]:
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), name)
    job = _job(ports.registry.view(), bucket, job_id)
    await authors.check(ports, caller, [needs.to_list(bucket, job.scope.prefix)])
    return bucket, job


def _jobs(reader: Reader, bucket: Bucket) -> Iterator[Restore]:
    return filter(None, (restores.unfinished(reader, bucket.id), restores.last_ended(reader, bucket.id)))


def _job(reader: Reader, bucket: Bucket, job_id: int) -> Restore:
    job = next((job for job in _jobs(reader, bucket) if job_id in (0, job.id)), None)
    if job is None:
        raise Rejected(Reason.NO_SUCH_RESTORE, bucket.name)
    return job


def _undo_name(reader: Reader, bucket: Bucket, now: Instant) -> str:
    stem = time.strftime("before-restore-%Y-%m-%d-%H%M%S", time.gmtime(now / 1000))
    taken = {snapshot.name for snapshot in snapshots.of_bucket(reader, bucket.id)}
    taken |= {job.undo_name for job in _jobs(reader, bucket)}
    names = (f"{stem}-{number}" if number > 1 else stem for number in count(1))
    return next(name for name in names if name not in taken)


def _status(reader: Reader, bucket: Bucket, job_id: int) -> RestoreStatus:
    job = _job(reader, bucket, job_id)
    scope, undo = job.scope, snapshots.find(reader, bucket.id, job.undo_name)
    return RestoreStatus(
        bucket.name,
        job.id,
        job.snapshot_name,
        scope.prefix,
        scope.is_key,
        job.state,
        job.began_at,
        job.changed_at,
        job.planned_count,
        job.cursor,
        {
            action: Amount(*job.totals.get(action, (0, 0)))
            for action in Action
            if action not in (Action.KEEP, Action.UNCHANGED)
        },
        [(key, recognize(reason)) for key, reason in job.left_out],
        problem_of(reader, job),
        job.undo_name,
        _undo(bucket, job) if undo is not None and undo.id == job.id else verbatim(""),
    )


def _undo(bucket: Bucket, job: Restore) -> Message:
    """A restore is undone by restoring its undo snapshot, in the same scope and with the ACLs."""
    scope, values = job.scope, {"bucket": bucket.name, "name": job.undo_name, "prefix": job.scope.prefix}
    if scope.prefix:
        message = Message("restores.undo-key" if scope.is_key else "restores.undo-prefix", **values)
    else:
        message = Message("restores.undo-bucket", **values)
    return message.with_remedy(Remedy("snapshot-restore", {**values, "is_key": scope.is_key, "acls": True}))


async def _plan(
    ports: Ports, vault: Vault, bucket: Bucket, snapshot: Snapshot, command: BeginRestore, after: str
) -> RestorePlan:
    deadline = ports.clock.monotonic() + limits.contents_call_seconds
    what, about = Comparison(bucket, snapshot.id, command.scope), f"{snapshot.id} {command.scope}"
    tally = decode_cursor(after, Tally, bucket, about) if after else Tally()
    while True:
        await plan_page(ports, vault, what, command.author, tally, skips_blocked=command.skips_blocked)
        if tally.cursor is None or ports.clock.monotonic() >= deadline:
            break
    actions = {action: tally.actions.get(action, Amount()) for action in Action}
    del actions[Action.CONFLICT]  # there is none before it begins
    view = ports.registry.view()
    return RestorePlan(
        bucket.name,
        snapshot.name,
        snapshot.id,
        snapshot.created_at,
        command.undo_name,
        actions,
        sum(amount.objects_count for action, amount in actions.items() if action.is_write),
        list(_blocks(view, bucket, command, tally)),
        list(_notes(bucket, command, tally)),
        "" if tally.cursor is None else encode_cursor(tally, bucket, about),
    )


def _blocks(reader: Reader, bucket: Bucket, command: BeginRestore, tally: Tally) -> Iterator[RestoreBlock]:
    trial = command.apply(Overlay(reader), Moment(LogIndex(queries.applied(reader)[0] + 1), queries.now(reader)))
    if isinstance(trial, Rejected):
        yield RestoreBlock("cannot-begin", *recognize_with_advice(trial.detail))
    for excess in quotas.excesses(reader, bucket.id, *tally.growth):
        yield _quota_block(reader, bucket, excess, tally)
    for kind, (blocked_count, first) in () if command.skips_blocked else tally.blocked.items():
        text = Message("restores.blocked", count=blocked_count, key=first.key, cause=recognize(first.reason))
        yield RestoreBlock(kind, text, Message("restores.correct-or-skip"))


def _quota_block(reader: Reader, bucket: Bucket, excess: quotas.Excess, tally: Tally) -> RestoreBlock:
    objects_count, bytes_count = tally.growth
    is_users = excess.user is not None
    name = bucket.name if excess.user is None else users.called(reader, excess.user)
    values: dict[str, Value] = {"name": name, "most": excess.most, "needed": excess.needed}
    if excess.unit == "bytes":
        text = Message("restores.user-bytes" if is_users else "restores.bucket-bytes", added=bytes_count, **values)
        remedy = Message("restores.raise-user-bytes" if is_users else "restores.raise-bucket-bytes", **values)
        return RestoreBlock("quota", text, remedy, needed_bytes=excess.needed)
    text = Message("restores.user-objects" if is_users else "restores.bucket-objects", added=objects_count, **values)
    remedy = Message("restores.raise-user-objects" if is_users else "restores.raise-bucket-objects", **values)
    return RestoreBlock("quota", text, remedy, needed_objects=excess.needed)


def _notes(bucket: Bucket, command: BeginRestore, tally: Tally) -> Iterator[Message]:
    for blocked_count, first in tally.blocked.values() if command.skips_blocked else ():
        yield Message("restores.skips", count=blocked_count, key=first.key, cause=recognize(first.reason))
    if tally.locked_count:
        yield Message("restores.locked-versions", count=tally.locked_count)
    rules = bucket.lock
    if rules is not None and rules.mode is not None and tally.written[0]:
        yield Message(
            "restores.retention-days" if rules.days else "restores.retention-years",
            mode=rules.mode,
            count=rules.days or rules.years,
        )
    if tally.losing_grants_count:
        yield Message(
            "restores.forbidden-grants" if command.scope.with_acls else "restores.revoked-grants",
            count=tally.losing_grants_count,
        )
