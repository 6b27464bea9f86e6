"""How much a cluster holds, and how much more fits.        Floor: admin (pure). Called by: status, plans.

Law: free space is given in bytes of objects, after their copies on machines and disks, and the reserve of each disk. It
ends when the first home is full, because that node's partitions then lack a copy. A witness is the home of nothing.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace

import msgspec

from mys3d import limits, placement
from mys3d.admin.redundancy import disk_name
from mys3d.admin.reports import Reports
from mys3d.duties.filling import file_systems
from mys3d.model.names import NodeId
from mys3d.placement import copies_per_node, replicas_count
from mys3d.ports import DirectoryUsage, DiskUsage, NodeStatus
from mys3d.registry.usage import Census


class Space(msgspec.Struct, frozen=True):
    """Of the nodes that answered."""

    stored_bytes: int | None = None  # of versions, uploads, trash and snapshots, without copies; None: not counted yet
    usable_bytes: int = 0  # of further objects
    reclaimable_bytes: int = 0  # that deleted objects still take on all disks together
    buckets_count: int | None = None  # None: not counted yet, as with the next
    objects_count: int | None = None  # current versions


def space_of(reports: Reports, census: Census) -> Space:
    answers = reports.answers.values()
    dead_bytes = sum(directory.reclaimable_bytes for answer in answers for directory in answer.disk.directories)
    usable, reclaimable = usable_bytes(reports), dead_bytes + sum(each.garbage.bytes_count for each in answers)
    if not census.is_whole:
        return Space(None, usable, reclaimable)
    return Space(census.total.total_bytes, usable, reclaimable, len(census.buckets), census.total.objects_count)


def usable_bytes(reports: Reports) -> int:
    """Nodes at one address share their room, unless their directories are known to lie on different devices."""
    table = reports.layout.target or reports.layout.base
    partitions = Counter(node for homes in table for node in homes)
    copies_count = reports.disk_copies_count
    disks = {node: answer.disk for node, answer in reports.answers.items() if partitions[node]}
    devices = {node: {each.device for each in disk.directories if not each.offline} for node, disk in disks.items()}
    by_host: dict[str, list[NodeId]] = defaultdict(list)
    for member in reports.members:
        by_host[member.addresses.peers.rpartition(":")[0]].append(member.id)
    bounds = []
    for nodes in by_host.values():
        for node in disks.keys() & nodes:
            sharing = sum(partitions[other] for other in nodes if devices.get(other, devices[node]) == devices[node])
            room = _room(reports.answers[node], copies_count)
            bounds.append(room * len(table) // partitions[node])
            bounds.append(_shared_room(disks[node], room) * len(table) // sharing)
    return min(bounds, default=0)


def needed_bytes(reports: Reports, bytes_count: int, versions_count: int) -> int:
    """How much of `usable_bytes` new versions take. Their metadata is on every node, unlike their blobs."""
    nodes_count = sum(member.is_storage() for member in reports.members)
    overhead_bytes = versions_count * limits.version_overhead_bytes
    return bytes_count + overhead_bytes * nodes_count // max(1, reports.copies_count)


def capacity_bytes(machines: Sequence[Sequence[int]], survive: int) -> int:
    """How many bytes of objects machines hold whose disks take these bytes of blobs.

    From four machines on this is an upper bound: zones, and partitions that do not follow the capacities, lower it.
    """
    replicas = replicas_count(len(machines))
    return fitting_bytes([fitting_bytes(disks, copies_per_node(replicas, survive)) for disks in machines], replicas)


def fitting_bytes(rooms: Collection[int], copies_count: int) -> int:
    """How many bytes of objects fit on disks with these rooms. With fewer disks than copies, each has one."""
    return placement.usable_bytes(list(rooms), min(copies_count, len(rooms))) if rooms else 0


def rooms_of(usage: DiskUsage) -> dict[str, int]:
    """The bytes that each disk of a node can still take, with its share of what a configured capacity leaves.

    Disks that are out of service or leave are not listed.
    """
    if not usage.directories:
        return {"": usage.free_bytes}
    rooms: dict[str, int] = defaultdict(int)
    for each in file_systems(replace(usage, directories=staying)) if (staying := staying_of(usage)) else ():
        rooms[disk_name(each)] += each.room_bytes
    total_bytes = sum(rooms.values())
    allowed_bytes = min([total_bytes, *(max(0, each.spare_bytes) for each in staying if each.spare_bytes is not None)])
    return {name: room * allowed_bytes // max(1, total_bytes) for name, room in rooms.items()}


def capacities_of(usage: DiskUsage) -> dict[str, int]:
    """As `rooms_of`, with the room that blobs take already, deleted ones included."""
    capacities = Counter(rooms_of(usage))
    for each in staying_of(usage):
        capacities[disk_name(each)] += each.held_bytes + each.reclaimable_bytes
    return capacities


def staying_of(usage: DiskUsage) -> tuple[DirectoryUsage, ...]:
    return tuple(each for each in usage.directories if not each.is_leaving and not each.offline)


def _room(answer: NodeStatus, copies_count: int) -> int:
    """What remains once the node has made the copies that it lacks. Older software reports only the free bytes."""
    disk = answer.disk
    if not disk.is_writable:
        return 0
    rooms = rooms_of(disk).values()
    if not any(rooms) and copies_count == 1 and not any(each.disk for each in disk.directories):
        return disk.free_bytes
    left_bytes = max(0, sum(rooms) - answer.copies.bytes_lacking)
    return min(fitting_bytes(rooms, copies_count), left_bytes // max(1, min(copies_count, len(rooms))))


def _shared_room(disk: DiskUsage, room: int) -> int:
    """The room of the file systems, which a configured capacity does not limit."""
    return disk.free_bytes if any(each.spare_bytes is not None for each in disk.directories) else room
