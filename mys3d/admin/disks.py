"""The state of each disk of a node, and its next step.        Floor: admin (pure). Called by: problems, status.

Law: the next step of a disk is the remedy of its problem, so all surfaces give the same one.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.model.units import size
from mys3d.ports import DirectoryUsage, NodeStatus

_CRITICAL, _DEGRADED, _WARNING = Severity
_ADD_NODE: Final = "add a node: run `mys3d token`, and `mys3d join -` on the new machine."
_FULL_RISK: Final = "It takes no new blobs. Reads and deletes continue."
DISK_FULL: Final = Template(
    "disk-full",
    Kind.DISK_FULL,
    _DEGRADED,
    "{subject} is full: the remaining {free} are kept in reserve.",
    _FULL_RISK,
    f"Delete objects and run `mys3d reclaim`, or {_ADD_NODE}",
)
AT_CAPACITY: Final = Template(
    "at-capacity",
    Kind.DISK_FULL,
    _DEGRADED,
    "{subject} holds as much as its configured capacity allows.",
    _FULL_RISK,
    f"Raise node.capacity, delete objects and run `mys3d reclaim`, or {_ADD_NODE}",
)
# With fewer than three nodes, one more takes nothing off the others.
DISK_FULL_OF_FEW: Final = replace(
    DISK_FULL, name="disk-full-of-few", remedy="Delete objects and run `mys3d reclaim`, or give it more space."
)
AT_CAPACITY_OF_FEW: Final = replace(
    AT_CAPACITY, name="at-capacity-of-few", remedy="Raise node.capacity, or delete objects and run `mys3d reclaim`."
)
OFFLINE: Final = Template(
    "disk-offline",
    Kind.DISK_OFFLINE,
    _DEGRADED,
    "{subject} is out of service: {why}.",
    "Its copies are fetched again from other nodes, if there are any and another directory has room.",
    "Mount, repair or replace the disk, and restart {node}.",
)
DAMAGES: Final = Template(
    "disk-damages",
    Kind.DISK_ERRORS,
    _WARNING,
    "Damaged blobs in {subject} since the node started: {count}.",
    "The disk may be failing.",
    "Check the disk. `mys3d scrub start` verifies all copies now. A restart of {node} resets the count.",
)
UNREADABLE_VOLUMES: Final = Template(
    "unreadable-volumes",
    Kind.DISK_ERRORS,
    _WARNING,
    "Volumes in {subject} that cannot be read: {count}.",
    "Their blobs count as missing.",
    "The files are kept for a rescue, and the log of {node} names them. Check the disk.",
)


def disk_problems(name: str, answer: NodeStatus, is_of_few: bool) -> Iterator[Problem]:
    """A directory that takes no blobs is only a warning while the node has another one that does."""
    disk = answer.disk
    unusable = [_unusable(name, directory, is_of_few) for directory in disk.directories if not directory.is_writable]
    if disk.is_writable:
        yield from (problem.as_warning() for problem in unusable)
    else:
        full = DISK_FULL_OF_FEW if is_of_few else DISK_FULL
        yield from unusable or [full.problem(name, node=name, free=size(disk.free_bytes))]
    for directory in disk.directories:
        subject = f"{name}:{directory.path}"
        if directory.unreadable_volumes_count:
            yield UNREADABLE_VOLUMES.problem(subject, node=name, count=directory.unreadable_volumes_count)
        elif directory.damages_count:
            yield DAMAGES.problem(subject, node=name, count=directory.damages_count)


def _unusable(name: str, directory: DirectoryUsage, is_of_few: bool) -> Problem:
    subject = f"{name}:{directory.path}"
    if directory.offline:
        return OFFLINE.problem(subject, node=name, why=directory.offline)
    is_capped = directory.spare_bytes is not None and directory.spare_bytes < directory.free_bytes
    capped, full = (AT_CAPACITY_OF_FEW, DISK_FULL_OF_FEW) if is_of_few else (AT_CAPACITY, DISK_FULL)
    return (capped if is_capped else full).problem(subject, node=name, free=size(directory.free_bytes))
