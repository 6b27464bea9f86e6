"""Whether the disks of a node protect it as `survive` says.        Floor: admin (pure). Called by: problems.

Law: protection below the setting degrades the cluster. Advice to raise the setting is a warning, since such a node
works as it always has. Unchecked copies count only shortly after the restart of a node that had reached the setting.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from mys3d import limits
from mys3d.duties.layouts import nodes_of
from mys3d.health.disks import data_of, elsewhere
from mys3d.health.redundancy import mirrored_count, staying_disks
from mys3d.health.reports import Reports
from mys3d.health.space import capacities_of, excess_on_disks
from mys3d.messages.units import size
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.placement import copies_per_node, default_survive
from mys3d.ports import NodeStatus

_CRITICAL, _DEGRADED, _WARNING = Severity
_FEWER: Final = "Fewer failures are survived than the setting promises."

UNPROTECTED: Final = Template(
    "unprotected",
    Kind.UNPROTECTED,
    _WARNING,
    "{subject} has {count} disks, and keeps only one copy of everything.",
    "The loss of any disk loses data, and the loss of the one with the metadata loses all of it.",
    "Run `mys3d survive {survive}`. It shows the cost in space and time, and then asks.",
)
UNPROTECTED_FULL: Final = replace(
    UNPROTECTED,
    name="unprotected-full",
    remedy="A second copy does not fit. Delete {lacking} of objects or add a disk with `mys3d disk add PATH`, and then "
    "run `mys3d survive 1`.",
)
ONE_DISK: Final = Template(
    "one-disk",
    Kind.UNPROTECTED,
    _WARNING,
    "The {count} directories of {subject} are on one disk.",
    "They fail together, so they cannot protect each other.",
    "Add another disk with `mys3d disk add PATH`, and then run `mys3d survive 1`.",
)
FEW_DISKS: Final = Template(
    "too-few-disks",
    Kind.TOO_FEW_DISKS,
    _DEGRADED,
    "survive {survive} needs {needed} separate disks on {subject}, which has {count}.",
    _FEWER,
    "Add a disk with `mys3d disk add PATH` on {subject}, or lower the setting with `mys3d survive {lower}`.",
)
FEW_DISKS_ELSEWHERE: Final = elsewhere(FEW_DISKS)
COPYING: Final = Template(
    "disk-copies-coming",
    Kind.DISK_COPIES_MISSING,
    _DEGRADED,
    "Blobs on too few disks of {subject}: {count}. Each should be on {copies}.",
    _FEWER,
    "Wait while the rest ({size}) is copied.",
)
_MAKE_ROOM: Final = "Copying has stopped: {why}. It continues when there is room: delete objects, or add a disk."
COPYING_BLOCKED: Final = replace(COPYING, name="disk-copies-blocked", remedy=_MAKE_ROOM)
MOVING_BLOCKED: Final = Template(
    "disk-moves-blocked",
    Kind.DISK_FULL,
    _WARNING,
    "Still to be moved between the disks of {subject}: {size}.",
    "",
    _MAKE_ROOM,
)
COMPARING: Final = Template(
    "disks-unchecked",
    Kind.COPIES_UNCHECKED,
    _DEGRADED,
    "{subject} is checking whether each blob is on {copies} of its disks.",
    "",
    "Wait. A node does this after a start, and after its disks or the setting survive have changed.",
)
MIRRORING: Final = Template(
    "mirrors-coming",
    Kind.MIRRORS_MISSING,
    _DEGRADED,
    "The metadata of {subject} is on {count} of the {needed} disks that should have it.",
    _FEWER,
    "Wait while it is copied to {paths}.",
)
MIRRORING_BLOCKED: Final = replace(
    MIRRORING,
    name="mirrors-blocked",
    remedy="It is copied as soon as a disk takes it. If this lasts, free space, and read the log of {subject}.",
)


def protection_problems(reports: Reports, node: NodeId) -> Iterator[Problem]:
    """Nothing depends on a new home until it is filled. Older software reports no mirrors, and has no such setting."""
    answer = reports.answers[node]
    if not answer.mirrors.each or node not in nodes_of(reports.layout.base) & nodes_of(
        reports.layout.target or reports.layout.base
    ):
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
