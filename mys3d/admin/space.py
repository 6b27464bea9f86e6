"""How much a cluster holds, and how much more fits.        Floor: admin (pure). Called by: status.

Law: free space is given in bytes of objects, after their copies and the reserve of each disk. It ends when the first
node is full, because that node's partitions then lack a copy.
"""

from collections import Counter, defaultdict

import msgspec

from mys3d.admin.reports import Reports
from mys3d.duties.filling import room_bytes
from mys3d.model.names import NodeId
from mys3d.ports import DiskUsage


class Space(msgspec.Struct, frozen=True):
    """Of the nodes that answered."""

    stored_bytes: int | None = None  # of versions, uploads and the trash, without copies; None: not counted yet
    usable_bytes: int = 0  # of further objects
    reclaimable_bytes: int = 0  # that deleted objects still take on all disks together


def space_of(reports: Reports, stored_bytes: int | None) -> Space:
    answers = reports.answers.values()
    dead_bytes = sum(directory.reclaimable_bytes for answer in answers for directory in answer.disk.directories)
    return Space(stored_bytes, usable_bytes(reports), dead_bytes + sum(each.garbage.bytes_count for each in answers))


def usable_bytes(reports: Reports) -> int:
    """Nodes at one address share their room, unless their directories are known to lie on different devices."""
    table = reports.layout.target or reports.layout.base
    partitions = Counter(node for homes in table for node in homes)
    disks = {node: answer.disk for node, answer in reports.answers.items() if partitions[node]}
    devices = {node: {each.device for each in disk.directories if not each.offline} for node, disk in disks.items()}
    by_host: dict[str, list[NodeId]] = defaultdict(list)
    for member in reports.members:
        by_host[member.addresses.peers.rpartition(":")[0]].append(member.id)
    bounds = []
    for nodes in by_host.values():
        for node in disks.keys() & nodes:
            sharing = sum(partitions[other] for other in nodes if devices.get(other, devices[node]) == devices[node])
            bounds.append(_room(disks[node]) * len(table) // partitions[node])
            bounds.append(_shared_room(disks[node]) * len(table) // sharing)
    return min(bounds, default=0)


def _room(disk: DiskUsage) -> int:
    """Older software reports only the free bytes."""
    return (room_bytes(disk) or disk.free_bytes) if disk.is_writable else 0


def _shared_room(disk: DiskUsage) -> int:
    """The room of the file systems, which a configured capacity does not limit."""
    return disk.free_bytes if any(each.spare_bytes is not None for each in disk.directories) else _room(disk)
