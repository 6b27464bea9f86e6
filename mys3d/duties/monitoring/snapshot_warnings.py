"""Warnings that may mean an attack on a bucket: a mass change, and a locking schedule that was weakened.

Invariant: both have rows of their own, so every node knows them as soon as it has applied their cause.
"""

from collections.abc import Iterator
from typing import Final

from mys3d.duties.monitoring.node_warnings import time_of
from mys3d.messages import Remedy
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf
from mys3d.registry import buckets, mass_changes, snapshots
from mys3d.registry.snapshot_schedules import all_pending
from mys3d.registry.transaction import Reader

MASS_CHANGE: Final = Template(
    "mass-change",
    Kind.MASS_CHANGE,
    Severity.WARNING,
    "job_problems.mass-change",
    "job_problems.mass-change-risk",
    "job_problems.mass-change-remedy",
)
SCHEDULE_WEAKENED: Final = Template(
    "schedule-weakened",
    Kind.SCHEDULE_WEAKENED,
    Severity.WARNING,
    "job_problems.schedule-weakened",
    "job_problems.schedule-weakened-risk",
    "job_problems.schedule-weakened-remedy",
    (Remedy("snapshot-schedule", {"bucket": ValueOf("subject"), "cancel_pending": True}),),
)


def of_mass_changes(reader: Reader) -> Iterator[Problem]:
    for bucket, alarm in mass_changes.alarms(reader):
        held = ", ".join(each.name for each in mass_changes.held(reader, bucket, snapshots.of_bucket(reader, bucket)))
        name = buckets.bucket_name(reader, bucket) or ""
        yield MASS_CHANGE.problem(name, alarm.raised_at, percent=alarm.percent, held=held or "-")


def of_pending_schedules(reader: Reader) -> Iterator[Problem]:
    for bucket, pending in all_pending(reader):
        name = buckets.bucket_name(reader, bucket) or ""
        yield SCHEDULE_WEAKENED.problem(name, pending.asked_at, time=time_of(pending.due_at))
