"""Whether the disks of a node protect it as `survive` says.

Invariant: protection below the setting degrades the cluster. Advice to raise the setting is a warning, since such a
node works as it always has. Unchecked copies count only shortly after the restart of a node that had reached the
setting.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from mys3d import limits
from mys3d.health.disks import data_of
from mys3d.health.redundancy import mirrored_count, staying_disks
from mys3d.health.reports import Reports
from mys3d.health.space import capacities_of, excess_on_disks
from mys3d.messages import Remedy
from mys3d.messages.units import size
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf
from mys3d.placement.copies import copies_per_node, default_survive
from mys3d.ports import NodeStatus

_CRITICAL, _DEGRADED, _WARNING = Severity

UNPROTECTED: Final = Template(
    "unprotected",
    Kind.UNPROTECTED,
    _WARNING,
    "storage_problems.unprotected",
    "storage_problems.unprotected-risk",
    "storage_problems.unprotected-remedy",
    (Remedy("survive", {"failures": ValueOf("survive", int)}),),
)
UNPROTECTED_FULL: Final = replace(
    UNPROTECTED, name="unprotected-full", remedy="storage_problems.unprotected-full-remedy", calls=()
)
ONE_DISK: Final = Template(
    "one-disk",
    Kind.UNPROTECTED,
    _WARNING,
    "storage_problems.one-disk",
    "storage_problems.one-disk-risk",
    "storage_problems.one-disk-remedy",
)
FEW_DISKS: Final = Template(
    "too-few-disks",
    Kind.TOO_FEW_DISKS,
    _DEGRADED,
    "storage_problems.too-few-disks",
    "storage_problems.too-few-disks-risk",
    "storage_problems.too-few-disks-remedy",
    (Remedy("survive", {"failures": ValueOf("lower", int)}),),
)
FEW_DISKS_ELSEWHERE: Final = replace(
    FEW_DISKS, name="too-few-disks-elsewhere", remedy="storage_problems.too-few-disks-elsewhere-remedy"
)
COPYING: Final = Template(
    "disk-copies-coming",
    Kind.DISK_COPIES_MISSING,
    _DEGRADED,
    "storage_problems.disk-copies-coming",
    "storage_problems.too-few-disks-risk",
    "storage_problems.disk-copies-coming-remedy",
)
COPYING_BLOCKED: Final = replace(
    COPYING, name="disk-copies-blocked", remedy="storage_problems.disk-copies-blocked-remedy"
)
MOVING_BLOCKED: Final = Template(
    "disk-moves-blocked",
    Kind.DISK_FULL,
    _WARNING,
    "storage_problems.disk-moves-blocked",
    "",
    "storage_problems.disk-copies-blocked-remedy",
)
COMPARING: Final = Template(
    "disks-unchecked",
    Kind.COPIES_UNCHECKED,
    _DEGRADED,
    "storage_problems.disks-unchecked",
    "",
    "storage_problems.disks-unchecked-remedy",
)
MIRRORING: Final = Template(
    "mirrors-coming",
    Kind.MIRRORS_MISSING,
    _DEGRADED,
    "storage_problems.mirrors-coming",
    "storage_problems.too-few-disks-risk",
    "storage_problems.mirrors-coming-remedy",
)
MIRRORING_BLOCKED: Final = replace(MIRRORING, name="mirrors-blocked", remedy="storage_problems.mirrors-blocked-remedy")


def protection_problems(reports: Reports, node: NodeId) -> Iterator[Problem]:
    """Nothing depends on a new home until it is filled. Older software reports no mirrors, and has no such setting."""
    answer = reports.answers[node]
    if not answer.mirrors.each or not reports.scheme.stays_home(node):
        return
    name = reports.named([node])
    if not any(each.offline for each in answer.disk.directories):  # else the remedy is that of the disk
        yield from _of_setting(reports, answer, name)
    yield from _of_blobs(reports, answer, name)
    yield from _of_mirrors(reports, answer, name)


def _of_setting(reports: Reports, answer: NodeStatus, name: str) -> Iterator[Problem]:
    survive, count = reports.settings.survive, len(staying_disks(answer))
    directories_count = sum(not each.is_leaving for each in answer.disk.directories)
    if 0 < count < reports.disk_copies_count:
        lower = max(each for each in range(survive) if copies_per_node(reports.machines_count, each) <= count)
        values = {"survive": survive, "needed": reports.disk_copies_count, "count": count, "lower": lower}
        template = FEW_DISKS if answer.node == reports.node else FEW_DISKS_ELSEWHERE
        yield template.problem(name, 0, node=name, data=data_of(answer), **values)
    elif survive or len(reports.expected) > 1:
        return
    elif count > 1:
        yield _unprotected(reports, answer, name, count)
    elif directories_count > 1:
        yield ONE_DISK.problem(name, node=name, count=directories_count)


def _unprotected(reports: Reports, answer: NodeStatus, name: str, count: int) -> Problem:
    """It names what a new machine would start with, or less if that does not fit."""
    capacities, held_bytes = (
        capacities_of(answer.disk).values(),
        sum(each.held_bytes for each in answer.disk.directories),
    )
    lacking_bytes = 0
    for survive in range(default_survive(count), 0, -1):
        lacking_bytes = excess_on_disks(capacities, copies_per_node(reports.machines_count, survive), held_bytes)
        if not lacking_bytes:
            return UNPROTECTED.problem(name, node=name, count=count, survive=survive)
    return UNPROTECTED_FULL.problem(name, node=name, count=count, lacking=size(lacking_bytes))


def _of_blobs(reports: Reports, answer: NodeStatus, name: str) -> Iterator[Problem]:
    copies, attainable = answer.copies, min(reports.disk_copies_count, len(staying_disks(answer)))
    was_reached = copies.is_rechecking and copies.wanted_count >= attainable
    is_quiet = was_reached and answer.up_seconds < limits.disk_check_quiet_seconds
    if copies.blobs_lacking:
        values = {"copies": attainable, "count": copies.blobs_lacking, "size": size(copies.bytes_lacking)}
        yield (COPYING_BLOCKED if copies.is_stuck else COPYING).problem(
            name, 0, node=name, why=copies.obstacle, **values
        )
    elif copies.least_count < attainable and not is_quiet:
        yield COMPARING.problem(name, node=name, copies=attainable)
    elif copies.bytes_moving and copies.is_stuck:
        yield MOVING_BLOCKED.problem(name, node=name, size=size(copies.bytes_moving), why=copies.obstacle)


def _of_mirrors(reports: Reports, answer: NodeStatus, name: str) -> Iterator[Problem]:
    usable = staying_disks(answer).union(*(each.disks[:1] for each in answer.mirrors.each if not each.trouble))
    count, needed = mirrored_count(answer), min(reports.mirrors_count, len(usable))
    if count < needed:
        paths = ", ".join(each.path for each in answer.mirrors.each if not each.is_current and not each.trouble)
        yield (MIRRORING if paths else MIRRORING_BLOCKED).problem(
            name, node=name, count=count, needed=needed, paths=paths
        )
