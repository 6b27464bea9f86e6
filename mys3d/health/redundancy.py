"""What the disks of one node protect it from.

Invariant: directories and mirrors on one disk count once, and a disk that is out of service does not count.
"""

from collections.abc import Iterable

from mys3d.disks import devices
from mys3d.health.drives import drive_problems
from mys3d.health.hosts import shares_drive
from mys3d.health.tolerance import Redundancy, disks_to_destroy
from mys3d.ports import DirectoryUsage, NodeStatus


def disk_name(directory: DirectoryUsage) -> str:
    """Older software reports only the device."""
    return directory.disk or str(directory.device)


def disks_of(directories: Iterable[DirectoryUsage]) -> frozenset[str]:
    """The disks of those that are in service."""
    return frozenset(disk_name(each) for each in directories if not each.offline)


def staying_disks(answer: NodeStatus) -> frozenset[str]:
    """Those that new copies are meant for."""
    return disks_of(each for each in answer.disk.directories if not each.is_leaving)


def mirrored_count(answer: NodeStatus) -> int:
    """How many disks must fail before no current mirror is left. Older software has one mirror."""
    return max(1, disks_to_destroy(each.disks for each in answer.mirrors.each if each.is_current and any(each.disks)))


def writable_count(answer: NodeStatus, copies_count: int) -> int:
    """How many disks must fail before the node refuses new blobs, of which it keeps `copies_count`. 0: it does now.

    It writes fewer copies when disks are out of service, but not when they are full.
    """
    if not answer.disk.is_writable or not answer.disk.directories:
        return int(answer.disk.is_writable)
    roomy = disks_of(each for each in answer.disk.directories if each.is_writable and not each.is_leaving)
    return len(roomy) if roomy == staying_disks(answer) else max(0, len(roomy) - copies_count + 1)


def has_doubtful_drives(answer: NodeStatus) -> bool:
    """True if the failure of one drive may take several disks of the node."""
    return bool(drive_problems(answer.node, answer.disk, answer.mirrors)) or shares_drive(answer.warnings)


def redundancy_of(answer: NodeStatus, host: str, copies_count: int, survive: int) -> Redundancy:
    """Nodes at one `host` may share disks. A node that loses more than `survive` disks at once stops, since it cannot
    know that the remaining mirrors are current. A node whose disks may share a drive counts as one disk."""
    holding = disks_of(answer.disk.directories)
    named = holding.union(*(each.disks for each in answer.mirrors.each if each.is_current))
    drives = frozenset(f"{host}/{drive}" for disk in named for drive in devices.drives_in(disk))
    if has_doubtful_drives(answer):
        return Redundancy(drives, min(1, answer.copies.least_count), 1, min(1, writable_count(answer, copies_count)))
    return Redundancy(
        disks=drives or frozenset({answer.node}),
        blobs=min(answer.copies.least_count, max(1, len(holding))),
        metadata=min(mirrored_count(answer), survive + 1),
        writes=writable_count(answer, copies_count),
    )
