"""The backups of a cluster as status, warnings and metrics show them.

Invariant: all of it follows from the rows that this node has applied, so it is known without a majority. A warning ends
with the backup that succeeds, and changes neither the health nor an exit code.
"""

from collections.abc import Iterator
from typing import Final

from mys3d.admin.calls import ActiveRun, BackupState, EndedRun, ScheduleCondition
from mys3d.duties.clock import schedule_time
from mys3d.duties.monitoring.node_warnings import time_of
from mys3d.messages import Remedy
from mys3d.messages.adapter import recognize
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf
from mys3d.model.schedules import MANUAL, Attempt, Result, Runs, Schedule, is_alive, is_overdue, next_backup_at
from mys3d.ports import Ports
from mys3d.registry import queries, schedules
from mys3d.registry.transaction import Reader
from mys3d.runtime.meters import Gauge

SUCCEEDED_AT: Final = Gauge(
    "mys3d_backup_last_success_timestamp_seconds", "When the last complete backup began; 0: there is none.", "schedule"
)
FAILED: Final = Gauge("mys3d_backup_last_failed", "1 if the last backup did not succeed.", "schedule")
DURATION: Final = Gauge("mys3d_backup_last_duration_seconds", "How long the last complete backup took.", "schedule")
RUNNING: Final = Gauge("mys3d_backup_running", "1 while a backup or a verification runs.", "schedule")
VERIFIED_AT: Final = Gauge(
    "mys3d_backup_verified_timestamp_seconds", "When the last verification ended, if it passed; else 0.", "schedule"
)

FAILS: Final = Template(
    "backup-fails",
    Kind.BACKUP_FAILS,
    Severity.WARNING,
    "job_problems.backup-fails",
    "job_problems.backup-fails-risk",
    "job_problems.backup-fails-remedy",
    (Remedy("backup-schedule-run", {"name": ValueOf("subject")}),),
)
INCOMPLETE: Final = Template(
    "backup-incomplete",
    Kind.BACKUP_FAILS,
    Severity.WARNING,
    "job_problems.backup-incomplete",
    "job_problems.backup-incomplete-risk",
    "job_problems.backup-incomplete-remedy",
    (Remedy("backup-schedule-run", {"name": ValueOf("subject")}),),
)
UNVERIFIED: Final = Template(
    "backup-unverified",
    Kind.BACKUP_UNVERIFIED,
    Severity.WARNING,
    "job_problems.backup-unverified",
    "job_problems.backup-unverified-risk",
    "job_problems.backup-unverified-remedy",
    (
        Remedy("backup-schedule-run", {"name": ValueOf("subject")}),
        Remedy("backup-schedule-run", {"name": ValueOf("subject"), "verify": True}),
    ),
)
OVERDUE: Final = Template(
    "backup-overdue",
    Kind.BACKUP_OVERDUE,
    Severity.WARNING,
    "job_problems.backup-overdue",
    "job_problems.backup-fails-risk",
    "job_problems.backup-overdue-remedy",
)
NODE_REMOVED: Final = Template(
    "backup-node-removed",
    Kind.BACKUP_OVERDUE,
    Severity.WARNING,
    "job_problems.backup-node-removed",
    "job_problems.backup-fails-risk",
    "job_problems.backup-node-removed-remedy",
    (
        Remedy("backup-schedule-resume", {"name": ValueOf("subject")}),
        Remedy("backup-schedule-remove", {"name": ValueOf("subject")}),
    ),
)
RESTORED: Final = Template(
    "backup-restored",
    Kind.BACKUP_OVERDUE,
    Severity.WARNING,
    "job_problems.backup-restored",
    "job_problems.backup-restored-risk",
    "job_problems.backup-restored-remedy",
    (
        Remedy("backup-schedule-resume", {"name": ValueOf("subject")}),
        Remedy("backup-schedule-remove", {"name": ValueOf("subject")}),
    ),
)


def backup_states(ports: Ports) -> tuple[BackupState, ...]:
    """The schedules by name, then the last backup that was made by hand."""
    view, now = ports.registry.view(), schedule_time(ports)
    states = [state_of(view, each, now) for each in schedules.schedules(view)]
    manual = schedules.runs(view, MANUAL)
    if manual.last is not None:
        state: ScheduleCondition = "ok" if manual.last.report.result is Result.SUCCEEDED else "failing"
        last, success = _ended(manual.last), _ended(manual.last_success)
        age = _age_seconds(manual, now)
        states.append(BackupState(MANUAL, manual.destination, state, last, success, age, metadata=manual.is_metadata))
    return tuple(states)


def state_of(reader: Reader, schedule: Schedule, now: int) -> BackupState:
    runs, member = schedules.runs(reader, schedule.name), queries.member(reader, NodeId(schedule.node))
    run = runs.running if is_alive(runs.running, now) else None
    return BackupState(
        name=schedule.name,
        destination=schedule.destination,
        state=_state(reader, schedule, runs, now),
        last=_ended(runs.last),
        last_success=_ended(runs.last_success),
        age_seconds=_age_seconds(runs, now),
        every_seconds=schedule.every_seconds,
        at=schedule.at,
        time_zone=schedule.time_zone,
        keep=schedule.keep,
        metadata=schedule.is_metadata,
        node="" if member is None else member.name,
        bucket_url=schedule.bucket_url,
        next_at=None if schedule.is_paused else next_backup_at(schedule, runs, now),
        failures_count=runs.failures_count,
        running=None if run is None else ActiveRun(run.task, run.node_name, run.started_at, recognize(run.progress)),
        requested=runs.requested,
        verify_every_seconds=schedule.verify_every_seconds,
        verification=_ended(runs.verification),
    )


def _state(reader: Reader, schedule: Schedule, runs: Runs, now: int) -> ScheduleCondition:
    if schedule.is_paused:
        return "paused"
    if problem := next(_warnings(reader, schedule, runs, now), None):
        return "overdue" if problem.kind == Kind.BACKUP_OVERDUE else "failing"
    return "running" if is_alive(runs.running, now) else "new" if runs.last_success is None else "ok"


def _age_seconds(runs: Runs, now: int) -> int | None:
    return None if runs.last_success is None else max(0, now - runs.last_success.started_at) // 1000


def _ended(attempt: Attempt | None) -> EndedRun | None:
    if attempt is None:
        return None
    report, when = attempt.report, (attempt.started_at, attempt.ended_at)
    sizes = report.objects_count, report.bytes_count, report.copied_bytes
    return EndedRun(report.result, recognize(report.detail), attempt.node_name, *when, report.backup, *sizes)


def backup_warnings(reader: Reader, now: int) -> Iterator[Problem]:
    """At most two for each schedule."""
    for schedule in schedules.schedules(reader):
        yield from _warnings(reader, schedule, schedules.runs(reader, schedule.name), now)


def _warnings(reader: Reader, schedule: Schedule, runs: Runs, now: int) -> Iterator[Problem]:
    name, destination, last, verification = schedule.name, schedule.destination, runs.last, runs.verification
    if schedule.is_restored:
        yield RESTORED.problem(name, destination=destination)
    if schedule.is_paused:
        return
    if schedule.node and queries.member(reader, NodeId(schedule.node)) is None:
        yield NODE_REMOVED.problem(name, destination=destination)
        return
    # One interruption needs no person: nodes are restarted, and the next run continues.
    if last is not None and (last.report.result is Result.FAILED or runs.failures_count > 1):
        reason = last.report.detail
        yield FAILS.problem(name, runs.failing_since, destination=destination, runner=last.node_name, reason=reason)
    elif is_overdue(schedule, runs, now):
        yield OVERDUE.problem(name, runs.due_at, destination=destination, time=time_of(runs.due_at))
    elif last is not None and last.report.result is Result.INCOMPLETE:
        reason = last.report.detail
        yield INCOMPLETE.problem(name, runs.failing_since, destination=destination, reason=reason)
    if verification is not None and verification.report.result is not Result.SUCCEEDED:
        reason = verification.report.detail
        yield UNVERIFIED.problem(name, verification.ended_at, destination=destination, reason=reason)


async def measure_backups(ports: Ports) -> None:
    """Set the metrics, before a scrape."""
    for gauge in (SUCCEEDED_AT, FAILED, DURATION, RUNNING, VERIFIED_AT):
        gauge.clear()
    for each in backup_states(ports):
        success, verification = each.last_success, each.verification
        SUCCEEDED_AT.set(0 if success is None else success.started_at / 1000, each.name)
        DURATION.set(0 if success is None else max(0, success.ended_at - success.started_at) / 1000, each.name)
        FAILED.set(int(each.last is not None and each.last.result is not Result.SUCCEEDED), each.name)
        RUNNING.set(int(each.running is not None), each.name)
        is_verified = verification is not None and verification.result is Result.SUCCEEDED
        VERIFIED_AT.set(verification.ended_at / 1000 if verification and is_verified else 0, each.name)
