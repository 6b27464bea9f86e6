"""How much a cluster holds, and how much more fits.

Invariant: free space is given in bytes of objects, after their copies on machines and disks, and the reserve of each
disk. It ends when the first home is full, because that node's partitions then lack a copy. A witness is the home of
nothing. With erasure coding it is that for large objects, and ends when the first disk of the plan is full.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache

import msgspec

from mys3d import limits
from mys3d.duties.free_space import file_systems, headrooms_on, with_pools_once
from mys3d.health.redundancy import disk_name
from mys3d.health.reports import Reports
from mys3d.health.states import Space
from mys3d.model.names import NodeId
from mys3d.model.shards import CodingPlan, DirectoryId, Goal, ShardTable
from mys3d.placement import copies, tiers
from mys3d.placement.copies import copies_per_node, replicas_count
from mys3d.placement.shards import loads_of
from mys3d.ports import DirectoryUsage, DiskUsage, NodeStatus
from mys3d.registry.usage import Census


def space_of(reports: Reports, census: Census) -> Space:
    reports = as_reported(reports)
    answers = reports.answers.values()
    dead_bytes = sum(directory.reclaimable_bytes for answer in answers for directory in answer.disk.directories)
    usable, reclaimable = usable_bytes(reports), dead_bytes + sum(each.garbage.bytes_count for each in answers)
    space = Space(None, usable, reclaimable)
    if reports.plan is not None and reports.plan.goal is Goal.SHARDS:
        space = msgspec.structs.replace(space, usable_small_bytes=usable_for_copies(reports))
    if not census.is_whole:
        return space
    return msgspec.structs.replace(
        space,
        stored_bytes=census.total.total_bytes,
        buckets_count=len(census.buckets),
        objects_count=census.total.objects_count,
    )


def as_reported(reports: Reports) -> Reports:
    """Return the reports from which the free space that people see is computed. See `with_pools_once`."""
    answers = {node: replace(each, disk=with_pools_once(each.disk)) for node, each in reports.answers.items()}
    return reports if answers == reports.answers else replace(reports, answers=answers)  # it caches its figures


def usable_bytes(reports: Reports) -> int:
    """Of further objects. Those that erasure coding applies to are taken to be large."""
    disks = {node: answer.disk for node, answer in reports.answers.items()}
    for_shards = usable_for_shards(reports.plan, disks, reports.hosts)
    if reports.plan is None or for_shards is None:
        return usable_for_copies(reports)
    owed_bytes = sum(each.coding.bytes_missing for each in reports.answers.values())
    return max(0, for_shards - owed_bytes * limits.data_shards_count // len(reports.plan.target[0]))


def usable_for_shards(
    plan: CodingPlan | None, disks: Mapping[NodeId, DiskUsage], hosts: Mapping[NodeId, str]
) -> int | None:
    """How many more bytes can be coded once the shards are where the plan wants them.

    None: new blobs keep their copies, because coding is not the goal, or a disk of the plan is out of reach.
    """
    if plan is None or plan.goal is not Goal.SHARDS:
        return None
    wanted, present = _loads(plan.target), _loads(plan.base)
    staying = {each.id: (node, each) for node, usage in disks.items() for each in staying_of(usage) if each.id}
    if wanted.keys() - staying.keys():
        return None
    loads: dict[tuple[NodeId, str], float] = defaultdict(float)
    shared: dict[tuple[str, str], float] = defaultdict(float)
    leaving: dict[tuple[NodeId, str], float] = defaultdict(float)  # bytes that a rebalance takes away, or brings
    coded_bytes = sum(each.shard_bytes for _, each in staying.values()) / (
        sum(present.get(key, 0) for key in staying) or 1
    )
    for key, (node, each) in staying.items():
        if key in wanted:
            loads[node, disk_name(each)] += wanted[key]
            shared[hosts.get(node, node), disk_name(each)] += wanted[key]
            leaving[node, disk_name(each)] += each.shard_bytes - wanted[key] * coded_bytes if plan.moving else 0
    bounds, rooms = [], {node: rooms_of(usage) for node, usage in disks.items()}
    for (node, name), load in loads.items():
        room, change = rooms[node].get(name, 0), leaving[node, name]
        bounds.append((room + change) / load)
        bounds.append((_shared_room(disks[node], room) + change) / shared[hosts.get(node, node), name])
    return max(0, round(min(bounds))) if bounds else None


@lru_cache(maxsize=2)  # for every status
def _loads(table: ShardTable) -> Mapping[DirectoryId, float]:
    return loads_of(table)


def usable_for_copies(reports: Reports) -> int:
    """What a conversion back to copies will still take is not free."""
    free_bytes, plan = _free_for_copies(reports), reports.plan
    if plan is None or plan.goal is not Goal.COPIES:
        return free_bytes
    copies_count = reports.copies_count * reports.disk_copies_count
    freed_share = min(1.0, len(plan.base[0]) / limits.data_shards_count / copies_count)
    return max(0, free_bytes - round(reports.coded.bytes_count * (1 - freed_share)))


def _free_for_copies(reports: Reports) -> int:
    """Nodes at one address share their room, unless their directories are known to lie on different devices."""
    partitions, partitions_count = reports.scheme.final_loads(), len(reports.layout.base)
    copies_count = reports.disk_copies_count
    disks = {node: answer.disk for node, answer in reports.answers.items() if partitions[node]}
    devices = {node: {each.device for each in disk.directories if not each.offline} for node, disk in disks.items()}
    by_host: dict[str, list[NodeId]] = defaultdict(list)
    for member in reports.members:
        by_host[member.addresses.peers.rpartition(":")[0]].append(member.id)
    bounds = []
    for nodes in by_host.values():
        known = [frozenset(devices[node]) for node in nodes if node in devices]
        are_apart = len(set(known)) == len(known) > 1  # then so is a node that does not answer, presumably
        for node in disks.keys() & nodes:
            unknown = None if are_apart else devices[node]
            sharing = sum(partitions[other] for other in nodes if devices.get(other, unknown) == devices[node])
            room = _room(reports.answers[node], copies_count)
            bounds.append(room * partitions_count // partitions[node])
            bounds.append(_shared_room(disks[node], room) * partitions_count // sharing)
    return min(bounds, default=0)


def needed_bytes(reports: Reports, bytes_count: int, versions_count: int) -> int:
    """How much of `usable_bytes` new versions take. Their metadata is on every node, unlike their blobs."""
    nodes_count = sum(member.is_storage() for member in reports.members)
    overhead_bytes = versions_count * limits.version_overhead_bytes
    needed = bytes_count + overhead_bytes * nodes_count // max(1, reports.copies_count)
    if reports.plan is None or reports.plan.goal is not Goal.SHARDS:
        return needed
    # The last blob of each version may be too small to be coded. On average it has half of the most that it can.
    is_small = bytes_count < versions_count * limits.coded_bytes_min
    large_bytes = 0 if is_small else bytes_count - versions_count * limits.coded_bytes_min // 2
    return large_bytes + (needed - large_bytes) * max(1, usable_bytes(reports)) // max(1, usable_for_copies(reports))


def capacity_bytes(machines: Sequence[Sequence[int]], survive: int) -> int:
    """How many bytes of objects machines hold whose disks take these bytes of blobs.

    From four machines on this is an upper bound: zones, and partitions that do not follow the capacities, lower it.
    """
    replicas = replicas_count(len(machines))
    return fitting_bytes([fitting_bytes(disks, copies_per_node(replicas, survive)) for disks in machines], replicas)


def fitting_bytes(rooms: Collection[int], copies_count: int) -> int:
    """How many bytes of objects fit on disks with these rooms. With fewer disks than copies, each has one."""
    return copies.usable_bytes(list(rooms), min(copies_count, len(rooms))) if rooms else 0


def fitting_on(usage: DiskUsage, rooms: Mapping[str, int], copies_count: int) -> int:
    """As `fitting_bytes`, for the disks of a node, which may fill one tier after the other."""
    return fitting_in_tiers(rooms, headrooms_on(usage) if usage.is_tiered else {}, copies_count)


def fitting_in_tiers(rooms: Mapping[str, int], headrooms: tiers.Headrooms, copies_count: int) -> int:
    return tiers.fitting_bytes(rooms, headrooms, min(copies_count, len(rooms))) if rooms else 0


def excess_on_disks(capacities: Collection[int], copies_count: int, stored_bytes: int) -> int:
    """By how many bytes of objects the disks of a machine are too small for these. 0: they fit."""
    return max(0, stored_bytes - fitting_bytes(capacities, copies_count) * limits.planned_room_percent // 100)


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
    return min(fitting_on(disk, rooms_of(disk), copies_count), left_bytes // max(1, min(copies_count, len(rooms))))


def _shared_room(disk: DiskUsage, room: int) -> int:
    """The room of the file systems, which a configured capacity does not limit."""
    is_capped = any(each.spare_bytes is not None for each in disk.directories)
    return sum(each.free_bytes for each in file_systems(disk)) if is_capped else room
