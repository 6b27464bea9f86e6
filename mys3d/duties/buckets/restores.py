"""The leader carries out the restores of snapshots; status names those that wait.

Invariant: the rows are the only state, so a new leader continues where the last one stopped. Restores take turns, a
page each, and a blocked one is tried again until it can continue.
"""

from collections.abc import Iterator
from typing import Final

import trio

from mys3d import limits
from mys3d.auth.vault import Vault
from mys3d.duties.duty import Duty, is_in_charge
from mys3d.errors import Reason, Rejected
from mys3d.messages import Remedy
from mys3d.model.names import UserId
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf
from mys3d.model.restores import Blocker, Restore, State
from mys3d.objects.restore import restore_page
from mys3d.ports import Ports
from mys3d.registry import buckets, restores, users
from mys3d.registry.commands import BeginRestore, ResumeRestore
from mys3d.registry.transaction import Reader

BUCKET_QUOTA: Final = Template(
    "restore-bucket-quota",
    Kind.RESTORE_BLOCKED,
    Severity.WARNING,
    "job_problems.restore-bucket-quota",
    "job_problems.restore-bucket-quota-risk",
    "job_problems.restore-bucket-quota-remedy",
    (
        Remedy("quota-set", {"bucket": ValueOf("subject")}),
        Remedy("snapshot-restore-cancel", {"bucket": ValueOf("subject")}),
    ),
)
USER_QUOTA: Final = Template(
    "restore-user-quota",
    Kind.RESTORE_BLOCKED,
    Severity.WARNING,
    "job_problems.restore-user-quota",
    "job_problems.restore-bucket-quota-risk",
    "job_problems.restore-user-quota-remedy",
    (Remedy("quota-set", {"user": ValueOf("user")}), Remedy("snapshot-restore-cancel", {"bucket": ValueOf("subject")})),
)
BLOCKED: Final = Template(
    "restore-blocked",
    Kind.RESTORE_BLOCKED,
    Severity.WARNING,
    "job_problems.restore-blocked",
    "job_problems.restore-bucket-quota-risk",
    "job_problems.restore-blocked-remedy",
    (
        Remedy("snapshot-restore-resume", {"bucket": ValueOf("subject"), "skip_blocked": True}),
        Remedy("snapshot-restore-cancel", {"bucket": ValueOf("subject")}),
    ),
)
PAUSED: Final = Template(
    "restore-paused",
    Kind.RESTORE_BLOCKED,
    Severity.WARNING,
    "job_problems.restore-paused",
    "job_problems.restore-bucket-quota-risk",
    "job_problems.restore-paused-remedy",
    (
        Remedy("snapshot-restore-resume", {"bucket": ValueOf("subject")}),
        Remedy("snapshot-restore-cancel", {"bucket": ValueOf("subject")}),
    ),
)


def restoring(ports: Ports, vault: Vault) -> Duty:
    def rest_seconds() -> float:
        return limits.restore_retry_seconds if _running(ports.registry.view()) else limits.restore_idle_seconds

    async def look() -> None:
        if await advance(ports, vault):
            duty.wake()

    duty = Duty(ports, "restores", look, rest_seconds, leader_only=True, changes=(BeginRestore, ResumeRestore))
    ports.registry.on_replaced(duty.wake)
    return duty


async def advance(ports: Ports, vault: Vault) -> bool:
    """Work on all restores for a while. True: some can continue at once. Raises Unavailable, OutcomeUnknown."""
    deadline = trio.current_time() + limits.restore_retry_seconds
    jobs = _running(ports.registry.view())
    while jobs and is_in_charge(ports) and trio.current_time() < deadline:
        jobs = [job for job in jobs if await _step(ports, vault, job)]
    return bool(jobs)


def _running(reader: Reader) -> list[Restore]:
    return [job for job in restores.all_unfinished(reader) if job.state is State.RUNNING]


async def _step(ports: Ports, vault: Vault, job: Restore) -> bool:
    try:
        return await restore_page(ports, vault, job.bucket)
    except Rejected as refusal:
        if refusal.reason is not Reason.NO_SUCH_RESTORE:  # it was cancelled, or another leader was faster
            raise
        return False


def restore_warnings(reader: Reader) -> Iterator[Problem]:
    return filter(None, (problem_of(reader, job) for job in restores.all_unfinished(reader)))


def problem_of(reader: Reader, job: Restore) -> Problem | None:
    """Why a restore waits. None: it does not."""
    bucket, obstacle, values = buckets.bucket_name(reader, job.bucket) or "", job.obstacle, {}
    if job.state is State.PAUSED:
        template = PAUSED
    elif obstacle is None:
        return None
    elif obstacle.kind is not Blocker.QUOTA:
        template, values = BLOCKED, {"key": obstacle.key, "reason": obstacle.reason}
    elif obstacle.user:
        template, values = USER_QUOTA, {"user": users.called(reader, UserId(obstacle.user))}
    else:
        template = BUCKET_QUOTA
    return template.problem(bucket, job.changed_at, snapshot=job.snapshot_name, **values)
