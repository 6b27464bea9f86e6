"""The state of each disk of a node, and its next step.

Invariant: the next step of a disk is the remedy of its problem, so all surfaces give the same one.
"""

from collections.abc import Iterator
from dataclasses import replace
from posixpath import dirname
from typing import Final

import msgspec

from mys3d import limits
from mys3d.disks.labels import DiskLabel
from mys3d.health.redundancy import disk_name, staying_disks
from mys3d.health.reports import Reports
from mys3d.health.states import DiskState, Metadata, State
from mys3d.messages import Remedy
from mys3d.messages.adapter import recognize
from mys3d.messages.units import size
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf, by_urgency
from mys3d.ports import DirectoryUsage, DiskUsage, Mirror, Mirrors, NodeStatus

_CRITICAL, _DEGRADED, _WARNING = Severity
DISK_FULL: Final = Template(
    "disk-full",
    Kind.DISK_FULL,
    _DEGRADED,
    "storage_problems.disk-full",
    "storage_problems.disk-full-risk",
    "storage_problems.disk-full-remedy",
    (Remedy("reclaim", {}), Remedy("token", {})),
)
AT_CAPACITY: Final = Template(
    "at-capacity",
    Kind.DISK_FULL,
    _DEGRADED,
    "storage_problems.at-capacity",
    "storage_problems.disk-full-risk",
    "storage_problems.at-capacity-remedy",
    (Remedy("reclaim", {}), Remedy("token", {})),
)
# With fewer than three nodes, one more takes nothing off the others.
DISK_FULL_OF_FEW: Final = replace(
    DISK_FULL,
    name="disk-full-of-few",
    remedy="storage_problems.disk-full-of-few-remedy",
    calls=(Remedy("reclaim", {}),),
)
AT_CAPACITY_OF_FEW: Final = replace(
    AT_CAPACITY,
    name="at-capacity-of-few",
    remedy="storage_problems.at-capacity-of-few-remedy",
    calls=(Remedy("reclaim", {}),),
)
OFFLINE: Final = Template(
    "disk-offline",
    Kind.DISK_OFFLINE,
    _DEGRADED,
    "storage_problems.disk-offline",
    "storage_problems.disk-offline-risk",
    "storage_problems.disk-offline-remedy",
    (Remedy("disk-replace", {"path": ValueOf("path")}), Remedy("disk-remove", {"path": ValueOf("path")})),
)
OFFLINE_ONLY_COPY: Final = replace(
    OFFLINE, name="disk-offline-only-copy", risk="storage_problems.disk-offline-only-copy-risk"
)
OFFLINE_NEEDED: Final = replace(
    OFFLINE,
    name="disk-offline-needed",
    risk="storage_problems.disk-offline-needed-risk",
    remedy="storage_problems.disk-offline-needed-remedy",
    calls=(Remedy("disk-replace", {"path": ValueOf("path")}),),
)
OFFLINE_UNTIL_RESTART: Final = replace(
    OFFLINE, name="disk-offline-until-restart", remedy="storage_problems.disk-offline-until-restart-remedy", calls=()
)
MIRROR_FAILED: Final = Template(
    "mirror-failed",
    Kind.DISK_OFFLINE,
    _DEGRADED,
    "storage_problems.mirror-failed",
    "",
    "storage_problems.mirror-failed-remedy",
)
DAMAGES: Final = Template(
    "disk-damages",
    Kind.DISK_ERRORS,
    _WARNING,
    "storage_problems.disk-damages",
    "storage_problems.disk-damages-risk",
    "storage_problems.disk-damages-remedy",
    (Remedy("scrub", {"action": "start"}),),
)
UNREADABLE_VOLUMES: Final = Template(
    "unreadable-volumes",
    Kind.DISK_ERRORS,
    _WARNING,
    "storage_problems.unreadable-volumes",
    "storage_problems.unreadable-volumes-risk",
    "storage_problems.unreadable-volumes-remedy",
)


def data_of(answer: NodeStatus) -> str:
    """A directory by which commands find this node, or a placeholder."""
    return working_mirror(answer.mirrors, answer.disk) or "DIR"


def working_mirror(mirrors: Mirrors, usage: DiskUsage) -> str:
    """Return the path of a current mirror, or nothing. One on a failed disk may not have noticed that yet."""
    current = [each for each in mirrors.each if each.is_current]
    sound = [each for each in current if not (beside := _directory_beside(usage, each)) or not beside.offline]
    return next((each.path for each in (*sound, *current)), "")


# The same problems of another node than the one that is asked. Calls about disks reach only that one.
ELSEWHERE: Final = {
    each: replace(each, name=f"{each.name}-elsewhere", remedy=remedy, calls=())
    for each, remedy in (
        (OFFLINE, "storage_problems.disk-offline-elsewhere-remedy"),
        (OFFLINE_NEEDED, "storage_problems.disk-offline-needed-elsewhere-remedy"),
        (OFFLINE_ONLY_COPY, "storage_problems.disk-offline-elsewhere-remedy"),
    )
}


def disk_states(reports: Reports, node: NodeId) -> tuple[DiskState, ...]:
    """By path. Empty for a node that did not answer."""
    answer = reports.answers.get(node)
    if answer is None:
        return ()
    steps = {each.subject: each.explanation.remedy for each in reversed(by_urgency(list(disk_problems(reports, node))))}
    prefix = f"{reports.named([node])}:"
    states = _states(answer)
    if node in reports.witnesses:
        states = [_of_witness(each) for each in states]
    return tuple(
        msgspec.structs.replace(each, next_step=steps.get(prefix + each.path, each.next_step)) for each in states
    )


def _states(answer: NodeStatus) -> list[DiskState]:
    directories = answer.disk.directories
    points = {path: label.mount_point for path, label in answer.disk_labels.items()}
    places = {each: _directory_beside(answer.disk, each, points.get(each.path, "")) for each in answer.mirrors.each}
    states = [_of_directory(each, [one for one in places if places[one] is each]) for each in directories]
    states += [_of_mirror(mirror) for mirror, directory in places.items() if directory is None]
    labelled = (_with_label(each, answer.disk_labels.get(each.path, DiskLabel())) for each in states)
    return sorted(labelled, key=lambda each: each.path)


def _with_label(disk: DiskState, label: DiskLabel) -> DiskState:
    return msgspec.structs.replace(
        disk,
        mount_point=disk.mount_point or label.mount_point,
        drives=label.drives,
        is_held_by_container=label.is_held_by_container,
    )


def _directory_beside(usage: DiskUsage, mirror: Mirror, mount_point: str = "") -> DirectoryUsage | None:
    """A directory on the disk of this mirror. Where a disk is gone and has no name any more, the paths tell.

    Linux gives the name of a drive that is gone to the next one, so a failed mirror also needs the same mount point.
    """
    point = mount_point if mirror.trouble else ""
    directories = [each for each in usage.directories if not point or each.mount_point in ("", point)]
    nested = [each for each in directories if each.path == dirname(mirror.path) or dirname(each.path) == mirror.path]
    same = [each for each in (*nested, *directories) if each.disk and each.disk in mirror.disks[:1]]
    unnamed = [each for each in nested if not each.disk or not any(mirror.disks)]
    return next(iter((*(each for each in nested if each in same or each in unnamed), *same)), None)


def _of_directory(directory: DirectoryUsage, mirrors: list[Mirror]) -> DiskState:
    mirror = min(mirrors, key=lambda each: (not each.is_current, bool(each.trouble)), default=None)
    in_service: State = "ok" if directory.is_writable else "full"
    return DiskState(
        path=directory.path,
        disk=directory.disk if directory.offline else disk_name(directory),
        state="leaving" if directory.is_leaving else "offline" if directory.offline else in_service,
        metadata="none" if mirror is None else _metadata(mirror),
        size_bytes=directory.size_bytes,
        free_bytes=directory.free_bytes,
        blobs_count=directory.blobs_count,
        held_bytes=directory.held_bytes,
        shards_count=directory.shards_count,
        mount_point=directory.mount_point,
        disk_class=directory.disk_class,
        errors_count=directory.errors_count + directory.damages_count + directory.unreadable_volumes_count,
        metadata_path="" if mirror is None else mirror.path,
        has_separate_registry=mirror is not None and len(mirror.disks) > 1,
        reason=recognize(directory.offline or (mirror.trouble if mirror is not None else "")),
    )


def _of_mirror(mirror: Mirror) -> DiskState:
    state: State = "offline" if mirror.trouble else "ok"
    disk, reason = next(iter(mirror.disks), ""), recognize(mirror.trouble)
    found = DiskState(mirror.path, disk, state, _metadata(mirror), False, reason=reason, disk_class=mirror.disk_class)
    return msgspec.structs.replace(found, metadata_path=mirror.path, has_separate_registry=len(mirror.disks) > 1)


def _of_witness(disk: DiskState) -> DiskState:
    """It needs no room for blobs."""
    return msgspec.structs.replace(disk, holds_blobs=False, state="ok" if disk.state == "full" else disk.state)


def _metadata(mirror: Mirror) -> Metadata:
    return "current" if mirror.is_current else "failed" if mirror.trouble else "copying"


def disk_problems(reports: Reports, node: NodeId) -> Iterator[Problem]:
    """A full directory is only a warning while its node takes blobs."""
    name, answer, is_of_few = reports.named([node]), reports.answers[node], reports.copies_count < limits.replicas_max
    disk = answer.disk
    out = [each for each in _states(answer) if not each.reason.is_empty and each.state != "leaving"]
    yield from (_out_of_service(reports, answer, each) for each in out)
    staying = (each for each in disk.directories if not each.offline and not each.is_leaving)
    full = [_full(name, each, is_of_few) for each in staying if not each.is_writable and node not in reports.witnesses]
    if node not in reports.full:
        yield from (problem.as_warning() for problem in full)
    elif full or out:
        yield from full
    else:
        yield (DISK_FULL_OF_FEW if is_of_few else DISK_FULL).problem(name, node=name, free=size(disk.free_bytes))
    for directory in disk.directories:
        subject = f"{name}:{directory.path}"
        if directory.unreadable_volumes_count:
            yield UNREADABLE_VOLUMES.problem(subject, node=name, count=directory.unreadable_volumes_count)
        elif directory.damages_count:
            yield DAMAGES.problem(subject, node=name, count=directory.damages_count)


def _out_of_service(reports: Reports, answer: NodeStatus, disk: DiskState) -> Problem:
    """Its removal is suggested only where the remaining disks are enough for all copies and shards."""
    if not answer.mirrors.each or answer.node in reports.witnesses:
        template = OFFLINE_UNTIL_RESTART
    elif disk.state != "offline":
        template = MIRROR_FAILED
    elif disk.holds_blobs and (
        len(staying_disks(answer)) < reports.disk_copies_count or reports.needs_hardware(answer.node)
    ):
        template = OFFLINE_NEEDED
    elif (
        disk.holds_blobs
        and reports.copies_count == 1
        and (answer.unfound or not reports.settings.survive or reports.shards.unreadable_count)
    ):
        template = OFFLINE_ONLY_COPY
    else:
        template = OFFLINE
    if answer.node != reports.node:
        template = ELSEWHERE.get(template, template)
    name, why = reports.named([answer.node]), str(disk.reason).removesuffix(".")
    return template.problem(f"{name}:{disk.path}", node=name, path=disk.path, why=why, data=data_of(answer))


def _full(name: str, directory: DirectoryUsage, is_of_few: bool) -> Problem:
    is_capped = directory.spare_bytes is not None and directory.spare_bytes < directory.free_bytes
    capped, full = (AT_CAPACITY_OF_FEW, DISK_FULL_OF_FEW) if is_of_few else (AT_CAPACITY, DISK_FULL)
    return (capped if is_capped else full).problem(
        f"{name}:{directory.path}", node=name, free=size(directory.free_bytes)
    )
