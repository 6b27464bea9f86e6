"""Backup schedules, their runs, and when the next run is due.

Invariant: backups are due at fixed times, `first_at` plus a whole number of intervals, so they do not drift. However
many of these times were missed, one backup makes up for them. With a time zone, the fixed times follow its clocks; the
registry cannot look those up, so whichever node ends a run tells it the next one.
"""

import enum
import re
from datetime import timedelta
from typing import Final
from urllib.parse import urlsplit

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.config.local_time import instant, local, offset_ms
from mys3d.messages import Message
from mys3d.runtime.backoff import backoff_delay

DEFAULT: Final = "default"  # the name of a schedule that was given none
MANUAL: Final = "(manual)"  # stands for the backups that were made by hand; it is not a valid name
_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,39}")
_TIME_OF_DAY: Final = re.compile(r"([01]?[0-9]|2[0-3]):([0-5][0-9])")
_HOUR_SECONDS: Final = 3600
_DAY_SECONDS: Final = 86_400


class Task(enum.StrEnum):
    BACKUP = "backup"
    VERIFY = "verify"


class Result(enum.StrEnum):
    SUCCEEDED = "succeeded"
    INCOMPLETE = "incomplete"  # a backup was written, without the blobs of which the cluster has no good copy
    FAILED = "failed"
    INTERRUPTED = "interrupted"  # its node stopped, or lost the majority


class Schedule(msgspec.Struct, frozen=True, array_like=True):
    """The row of what an operator has set. Times are milliseconds since 1970."""

    format: int
    name: str
    destination: str  # an absolute path, http[s]://HOST/BUCKET[/PREFIX] or s3://BUCKET[/PREFIX]
    every_seconds: int
    first_at: int
    at: str = ""  # the time of day that `first_at` was chosen for; empty: none was given
    keep: int = 0  # 0: all backups stay
    is_metadata: bool = False
    verify_every_seconds: int = 0  # 0: never
    node: str = ""  # the id of the node that has the directory; empty: the destination is a bucket
    mount: str = ""  # the mount point of the directory when it was set
    bucket_url: str = ""  # where the bucket of an s3:// destination is
    region: str = ""
    access_key: str = ""
    sealed_secret: bytes = b""
    authority: str = ""  # PEM certificates to trust; empty: those of the system
    is_paused: bool = False
    is_restored: bool = False  # it was paused by a restore, a recovery or a copy, and not resumed since
    revision: int = 0  # the log index of its last change; a run of an earlier revision is cancelled
    time_zone: str = ""  # of `at`; empty: UTC


class Run(msgspec.Struct, frozen=True, array_like=True):
    """A run in progress, which holds the lease of its schedule."""

    task: Task
    node: str
    node_name: str
    revision: int
    started_at: int
    renewed_at: int
    progress: str = ""


class Report(msgspec.Struct, frozen=True, array_like=True):
    """How a run, or the test of a destination, has ended."""

    result: Result
    detail: str = ""  # why it did not succeed; if it did, perhaps a note for the operator
    backup: str = ""  # the name of the backup that it wrote
    objects_count: int = 0
    bytes_count: int = 0
    copied_bytes: int = 0
    mount: str = ""  # of a directory that was tested


class Attempt(msgspec.Struct, frozen=True, array_like=True):
    """A run that has ended."""

    node_name: str
    started_at: int
    ended_at: int
    report: Report


class Runs(msgspec.Struct, frozen=True, array_like=True):
    """The row of what has happened to one schedule, or of the backups that were made by hand."""

    format: int
    run_id: int = 0  # the log index at which the latest run was started
    running: Run | None = None
    requested: tuple[Task, ...] = ()  # by operators, to run now and in this order
    due_at: int = 0  # of the next backup; it stays in the past until one was written
    retry_at: int = 0  # no backup begins before this; 0: the last one did not fail
    verify_at: int = 0  # no verification begins before this
    failures_count: int = 0  # of backups, in a row
    failing_since: int = 0
    last_node: str = ""  # the id of the node that ran last
    last: Attempt | None = None  # of a backup
    last_success: Attempt | None = None
    verification: Attempt | None = None
    unverified_count: int = 0  # verifications in a row that did not pass
    destination: str = ""  # of the last backup that was made by hand
    is_metadata: bool = False  # that backup has no contents of objects


def is_bucket(destination: str) -> bool:
    return "://" in destination


def mistake(name: str, destination: str, every_seconds: int, at: str) -> Message | None:
    """What is wrong with the settings of a schedule. None: nothing. It never quotes a URL, which may hold a secret."""
    if not _NAME.fullmatch(name):
        return Message("backups.invalid-name")
    if not limits.schedule_every_seconds_min <= every_seconds <= limits.schedule_every_seconds_max:
        return Message("backups.invalid-interval")
    if at and not _TIME_OF_DAY.fullmatch(at):
        return Message("backups.invalid-time")
    if at and every_seconds % _DAY_SECONDS and _DAY_SECONDS % every_seconds:
        return Message("backups.interval-and-time")
    if not destination.isprintable():
        return Message("backups.control-characters")
    if is_bucket(destination):
        is_valid = is_url(destination, "s3") or (is_url(destination, "http", "https") and _has_path(destination))
        return None if is_valid else Message("backups.invalid-url")
    return None if destination.startswith("/") else Message("backups.relative-path")


def is_url(text: str, *schemes: str) -> bool:
    """True for a URL with a host, and without a user, a query or a fragment."""
    try:
        url = urlsplit(text)
        has_host = bool(url.hostname) and url.port != 0
    except ValueError:
        return False
    has_extras = "@" in url.netloc or bool(url.query or url.fragment)
    return text.partition("://")[0] in schemes and has_host and text.isprintable() and not has_extras


def _has_path(url: str) -> bool:
    return bool(urlsplit(url).path.strip("/"))


def first_time(now: int, every_seconds: int, at: str, zone: str = "") -> int:
    """When a new schedule runs first: now, or at the next time that fits its time of day."""
    if not at:
        return now
    step_seconds = min(every_seconds, _DAY_SECONDS)
    if step_seconds <= _HOUR_SECONDS:
        return now + (60_000 * _minutes(at) - offset_ms(now, zone) - now) % (1000 * step_seconds)
    today, seconds = local(now, zone).date(), range(60 * _minutes(at) % step_seconds, _DAY_SECONDS, step_seconds)
    times = (instant(today + timedelta(days), each / 60, zone) for days in (-1, 0, 1, 2) for each in seconds)
    return min((each for each in times if each >= now), default=now)


def _minutes(at: str) -> int:
    hours, minutes = map(int, at.split(":"))
    return 60 * hours + minutes


def next_local_time(schedule: Schedule, after: int) -> int:
    """As `next_time`, by the clocks of the schedule's zone. 0: it has none. Intervals of up to an hour keep their
    length when the clocks change."""
    zone, every_seconds = schedule.time_zone, schedule.every_seconds
    if not zone or not _TIME_OF_DAY.fullmatch(schedule.at):
        return 0
    if every_seconds <= _DAY_SECONDS:
        return first_time(after + 1, every_seconds, schedule.at, zone)
    minutes, days = _minutes(schedule.at), every_seconds // _DAY_SECONDS
    first = local(
        schedule.first_at + 60_000 * (12 * 60 - minutes), zone
    ).date()  # about noon, even after a skipped time
    count = max(0, (local(after, zone).date() - first).days // days - 1)
    times = (instant(first + timedelta(days * each), minutes, zone) for each in range(count, count + 3))
    return next((each for each in times if each > after), 0)


def next_time(schedule: Schedule, after: int) -> int:
    """The first of the fixed times that is later than `after`."""
    return schedule.first_at if after < schedule.first_at else _in_step(schedule, after)


def _in_step(schedule: Schedule, after: int) -> int:
    every_ms = 1000 * schedule.every_seconds
    return after + every_ms - (after - schedule.first_at) % every_ms


def next_backup_at(schedule: Schedule, runs: Runs, now: int) -> int:
    """A retry that a wrong clock has put ahead is dropped: the backup that was due by the right one is next."""
    is_far = runs.retry_at > now + 1000 * (schedule.every_seconds + _DAY_SECONDS)
    retry_at = 0 if is_far or _has_ended_later(runs, now) else runs.retry_at
    return max(_corrected(schedule, runs, runs.due_at, now), retry_at)


def _has_ended_later(runs: Runs, now: int) -> bool:
    """True if the last run is dated in the future, so the clock has gone back since."""
    return runs.last is not None and runs.last.ended_at > now + limits.clock_gap_ms_max


def _corrected(schedule: Schedule, runs: Runs, planned: int, now: int) -> int:
    """A time that is too far ahead came from a wrong clock. It must not stop the backups, nor make one due after each
    run, so the next one follows the last one by the schedule's interval."""
    furthest_ms = 1000 * (schedule.every_seconds + _DAY_SECONDS)
    if _has_ended_later(runs, now) and planned > now + 1000 * schedule.every_seconds:
        return now  # the clock that planned it was ahead, if only by hours
    if planned <= now + furthest_ms:
        return planned
    if runs.last is None:
        return now
    ended_at = runs.last.ended_at
    local_time = next_local_time(schedule, ended_at)
    return local_time if 0 < local_time <= ended_at + furthest_ms else _in_step(schedule, ended_at)


def due_task(schedule: Schedule, runs: Runs, now: int) -> Task | None:
    """What should be started now. None: nothing."""
    if runs.running is not None:
        return None
    if runs.requested or schedule.is_paused:
        return next(iter(runs.requested), None)
    is_backup_due = now >= next_backup_at(schedule, runs, now)
    latest = now + 1000 * (schedule.verify_every_seconds + 2 * _DAY_SECONDS)  # a later time came from a wrong clock
    if schedule.verify_every_seconds and runs.last_success is not None and not now < runs.verify_at <= latest:
        # Verifications that take longer than their interval alternate with backups.
        was_last = runs.verification is not None and runs.verification.ended_at > runs.last_success.ended_at
        if not (is_backup_due and was_last):
            return Task.VERIFY
    return Task.BACKUP if is_backup_due else None


def is_alive(run: Run | None, now: int) -> bool:
    """True for a run whose node has renewed its lease lately."""
    return run is not None and now - run.renewed_at < 1000 * limits.schedule_lease_seconds


def is_overdue(schedule: Schedule, runs: Runs, now: int) -> bool:
    """True when a backup should have been written a while ago, and none is being written."""
    is_writing = runs.running is not None and runs.running.task is Task.BACKUP and is_alive(runs.running, now)
    grace_ms = 1000 * min(schedule.every_seconds, limits.schedule_grace_seconds_max)
    return not schedule.is_paused and not is_writing and now > _corrected(schedule, runs, runs.due_at, now) + grace_ms


def after_backup(schedule: Schedule, runs: Runs, attempt: Attempt, next_at: int = 0) -> Runs:
    """The row after a backup has ended, with the time of the next one. `next_at`: from `next_local_time`."""
    result, ended_at = attempt.report.result, attempt.ended_at
    next_at = next_at or next_time(schedule, ended_at)
    runs = replace(runs, last=attempt, failing_since=runs.failing_since or ended_at)
    if result in (Result.FAILED, Result.INTERRUPTED):
        retry_at = min(ended_at + _backoff_ms(runs.failures_count), next_at)
        due_at = min(runs.due_at, attempt.started_at)
        return replace(runs, due_at=due_at, retry_at=retry_at, failures_count=runs.failures_count + 1)
    runs = replace(runs, due_at=next_at, retry_at=0, failures_count=0)
    if result is Result.INCOMPLETE:  # another backup would lack the same blobs
        return runs
    # This backup has replaced the damaged files. Damage that lasts must not have every backup read back in full.
    verify_at = ended_at if runs.unverified_count == 1 else runs.verify_at
    return replace(runs, last_success=attempt, failing_since=0, verify_at=verify_at)


def after_verification(schedule: Schedule, runs: Runs, attempt: Attempt) -> Runs:
    """The row after a verification has ended. One that was interrupted has found out nothing, and is repeated."""
    if attempt.report.result is Result.INTERRUPTED:
        return replace(runs, verify_at=attempt.ended_at + 1000 * limits.schedule_retry_seconds_max)
    count = 0 if attempt.report.result is Result.SUCCEEDED else runs.unverified_count + 1
    verify_at = attempt.ended_at + 1000 * schedule.verify_every_seconds
    return replace(runs, verification=attempt, unverified_count=count, verify_at=verify_at)


def _backoff_ms(failures_count: int) -> int:
    return 1000 * int(backoff_delay(failures_count, limits.schedule_retry_seconds, limits.schedule_retry_seconds_max))
