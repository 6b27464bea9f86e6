"""The few figures of a first screen: used and free space, the disks by their mount points, and the last backup.

Invariant: they follow from the status alone, so `mys3d status` and the console show the same ones, also for a node of
an earlier release.
"""

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from mys3d.admin.calls import BackupState, ClusterStatus, NodeState
from mys3d.admin.monitoring.plain_problems import own_mount_point, plain_sentence
from mys3d.health.states import DiskState, State, mount_name
from mys3d.messages import Message

_WORST_FIRST: Final[tuple[State, ...]] = ("offline", "leaving", "full", "ok")


@dataclass(frozen=True, slots=True)
class MountedDisk:
    """The directories of a node on one file system."""

    node: str
    name: str  # its mount point, or the directory if that is not known
    state: State  # the worst of its directories
    size_bytes: int  # 0: not known, as for a disk that is offline or has only metadata
    used_percent: int | None  # of the file system, by anything; None: not known
    errors_count: int
    directories: tuple[DiskState, ...]


@dataclass(frozen=True, slots=True)
class Summary:
    sentence: Message  # what can be lost, in plain words
    is_one_machine: bool  # the cluster has one node, and it reports all of these figures
    used_bytes: int | None  # of objects, without their copies; None: not counted yet
    free_bytes: int | None  # for further objects, after their copies or shards; None: not reported
    disks: tuple[MountedDisk, ...]  # of all nodes that answered
    last_backup: BackupState | None  # the one with the newest complete backup of the objects; None: there is none
    has_backup_schedule: bool  # one that copies objects, and is not paused


def summary_of(status: ClusterStatus) -> Summary:
    space, of_objects = status.space, [each for each in status.backups if not each.metadata]
    complete = [each for each in of_objects if each.age_seconds is not None]
    return Summary(
        sentence=plain_sentence(status.sentence),
        is_one_machine=len(status.nodes) == 1 and status.is_assessed and bool(status.nodes[0].disks),
        used_bytes=None if space is None else space.stored_bytes,
        free_bytes=None if space is None else space.usable_bytes,
        disks=tuple(disk for node in by_name(status) for disk in mounted_disks(node)),
        last_backup=min(complete, key=lambda each: each.age_seconds or 0, default=None),
        has_backup_schedule=any(each.every_seconds and each.state != "paused" for each in of_objects),
    )


def by_name(status: ClusterStatus) -> list[NodeState]:
    """Return the nodes, with n2 before n10."""
    return sorted(status.nodes, key=lambda node: (len(node.name), node.name))


def mounted_disks(node: NodeState) -> tuple[MountedDisk, ...]:
    """By name. A directory that is out of service on a disk that works is listed by itself."""
    working = {each.mount_point for each in node.disks if each.state != "offline"}
    directories: dict[str, list[DiskState]] = defaultdict(list)
    for each in node.disks:
        is_apart = each.state == "offline" and each.mount_point in working
        directories[mount_name("" if is_apart else own_mount_point(each), each.path)].append(each)
    return tuple(_disk(node.name, name, directories[name]) for name in sorted(directories))


def _disk(node: str, name: str, directories: Sequence[DiskState]) -> MountedDisk:
    measured = max(directories, key=lambda each: each.size_bytes)
    size_bytes = measured.size_bytes
    return MountedDisk(
        node=node,
        name=name,
        state=min((each.state for each in directories), key=_WORST_FIRST.index),
        size_bytes=size_bytes,
        used_percent=round(100 * max(0, size_bytes - measured.free_bytes) / size_bytes) if size_bytes else None,
        errors_count=sum(each.errors_count for each in directories),
        directories=tuple(directories),
    )
