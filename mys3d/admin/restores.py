"""Plan, begin, follow and cancel the restore of a snapshot.        Floor: admin. Called by: the table of calls.

Law: a plan is made in calls of about a second, and changes nothing. A call that is repeated after a lost answer begins
no second restore. A visitor of the console (`caller`) becomes the author of its restore, and learns only the keys that
it may list; each function raises S3Error AccessDenied otherwise.
"""

import shlex
import time
from collections.abc import Iterator
from itertools import count

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls.restores import PlanOrRestore, RestoreBlock, RestorePlan, RestoreStatus
from mys3d.admin.contents import bucket_of, open_state, seal_state
from mys3d.admin.handlers import handles
from mys3d.admin.snapshots import snapshot_of
from mys3d.auth import authors, needs
from mys3d.auth.vault import Vault
from mys3d.duties.restores import problem_of
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages.units import counted, size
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
        raise Unavailable(f"snapshots are restored when all nodes run this software: upgrade {', '.join(old)} first")
    bucket = bucket_of(ports.registry.view(), request.bucket)
    await authors.check(ports, caller, [needs.to_list(bucket, request.prefix)])
    view = ports.registry.view()
    snapshot = snapshot_of(view, bucket, request.name)
    if request.snapshot_id not in (0, snapshot.id):
        raise Rejected(Reason.NO_SUCH_SNAPSHOT, f"{request.name} with the id {request.snapshot_id}")
    scope = RestoreScope(request.prefix, request.is_key, request.keep_new, request.acls)
    undo_name = request.undo_snapshot or _undo_name(view, bucket, ports.clock.now())
    options = (scope, request.skip_blocked, caller, request.planned_count)
    command = BeginRestore(bucket.id, snapshot.name, snapshot.id, undo_name, *options)
    if fault := command.fault():
        raise Rejected(Reason.INVALID_COMMAND, f"this restore is not valid: {fault}")
    if request.dry_run:
        return PlanOrRestore.of(await _plan(ports, vault, bucket, snapshot, command, request.after))
    wanted = (snapshot.id, undo_name, scope)
    job = next((job for job in _jobs(view, bucket) if (job.snapshot, job.undo_name, job.scope) == wanted), None)
    job_id = (await ports.registry.propose(command)).index if job is None else job.id
    return PlanOrRestore.of(_status(ports.registry.view(), bucket, job_id))


@handles(calls.ShowRestore)
async def show_restore(ports: Ports, request: calls.ShowRestore, caller: Author | None = None) -> RestoreStatus:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_RESTORE), Unavailable."""
    bucket, job = await _named(ports, request.bucket, request.id, caller)
    return _status(ports.registry.view(), bucket, job.id)


@handles(calls.ResumeRestore)
async def resume_restore(ports: Ports, request: calls.ResumeRestore, caller: Author | None = None) -> RestoreStatus:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_RESTORE, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    bucket, job = await _named(ports, request.bucket, 0, caller)
    if job.state is State.CANCELLED:
        raise Rejected(Reason.INVALID_COMMAND, f"the last restore of {bucket.name} was cancelled: begin another one")
    await _propose_unless_ended(ports, ResumeRestore(bucket.id, job.id, request.skip_blocked))
    return _status(ports.registry.view(), bucket, job.id)


@handles(calls.CancelRestore)
async def cancel_restore(ports: Ports, request: calls.CancelRestore, caller: Author | None = None) -> RestoreStatus:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_RESTORE), Unavailable, OutcomeUnknown."""
    bucket, job = await _named(ports, request.bucket, request.id, caller)
    await _propose_unless_ended(ports, CancelRestore(bucket.id, job.id))
    return _status(ports.registry.view(), bucket, job.id)


async def _propose_unless_ended(ports: Ports, command: ResumeRestore | CancelRestore) -> None:
    try:
        await ports.registry.propose(command)
    except Rejected as refusal:
        if refusal.reason is not Reason.NO_SUCH_RESTORE:  # the answer says how it ended
            raise


async def _named(ports: Ports, name: str, job_id: int, caller: Author | None) -> tuple[Bucket, Restore]:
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
    words = ["mys3d", "snapshot", "restore", bucket.name, job.undo_name]
    words += ["--key" if scope.is_key else "--prefix", scope.prefix] if scope.prefix else []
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
        list(job.left_out),
        problem_of(reader, job),
        job.undo_name,
        shlex.join([*words, "--acls"]) if undo is not None and undo.id == job.id else "",
    )


async def _plan(
    ports: Ports, vault: Vault, bucket: Bucket, snapshot: Snapshot, command: BeginRestore, after: str
) -> RestorePlan:
    deadline = ports.clock.monotonic() + limits.contents_call_seconds
    what, about = Comparison(bucket, snapshot.id, command.scope), f"{snapshot.id} {command.scope}"
    tally = open_state(after, Tally, bucket, about) if after else Tally()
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
        "" if tally.cursor is None else seal_state(tally, bucket, about),
    )


def _blocks(reader: Reader, bucket: Bucket, command: BeginRestore, tally: Tally) -> Iterator[RestoreBlock]:
    trial = command.apply(Overlay(reader), Moment(LogIndex(queries.applied(reader)[0] + 1), queries.now(reader)))
    if isinstance(trial, Rejected):
        text, _, remedy = trial.detail.partition(": ")
        yield RestoreBlock("cannot-begin", text, remedy)
    objects_count, bytes_count = tally.growth
    for excess in quotas.excesses(reader, bucket.id, objects_count, bytes_count):
        user = None if excess.user is None else users.called(reader, excess.user)
        whose, words = ("the bucket", bucket.name) if user is None else (user, f"--user {shlex.quote(user)}")
        if excess.unit == "bytes":
            added, most, option = size(bytes_count), size(excess.most), f"--size {excess.needed}"
        else:
            added, most, option = counted(objects_count, "object"), f"{excess.most:,}", f"--objects {excess.needed}"
        text = f"the restore adds {added}, which exceeds the quota of {whose}, {most}; what snapshots hold counts too"
        needed = (excess.needed, 0) if excess.unit == "bytes" else (0, excess.needed)
        yield RestoreBlock("quota", text, f"raise it to at least `mys3d quota {words} {option}`", *needed)
    for kind, (blocked_count, first) in () if command.skips_blocked else tally.blocked.items():
        text = f"{counted(blocked_count, 'object')} cannot be restored, such as {first.key}: {first.reason}"
        yield RestoreBlock(kind, text, "correct that, or leave them out with --skip-blocked")


def _notes(bucket: Bucket, command: BeginRestore, tally: Tally) -> Iterator[str]:
    for blocked_count, first in tally.blocked.values() if command.skips_blocked else ():
        yield f"it skips {counted(blocked_count, 'object')}, such as {first.key}: {first.reason}"
    if tally.locked_count:
        yield f"the bucket keeps {counted(tally.locked_count, 'locked version')} below what is restored or deleted"
    rules = bucket.lock
    if rules is not None and rules.mode is not None and tally.growth[0]:
        period = counted(rules.days, "day") if rules.days else counted(rules.years, "year")
        yield f"restored objects get the bucket's default retention, {rules.mode} for {period}; an undo cannot end it"
    if tally.losing_grants_count:
        why = "the bucket's settings forbid" if command.scope.with_acls else "they lack now; --acls restores those"
        yield f"the ACLs of {counted(tally.losing_grants_count, 'object')} come back without the grants that {why}"
