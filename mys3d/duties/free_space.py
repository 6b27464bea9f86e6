"""How many more bytes of blobs fit on the disks of a node."""

from collections import Counter
from dataclasses import replace

from mys3d.disks.devices import zfs_pool_of
from mys3d.placement import tiers
from mys3d.ports import DirectoryUsage, DiskUsage


def room_bytes(disk: DiskUsage) -> int:
    """Bytes of blobs that a node can still take, with their copies. Directories on one file system share its space."""
    rooms: Counter[str] = Counter()
    for each in file_systems(disk):
        rooms[each.disk or each.path] += each.room_bytes
    allowed = [each.spare_bytes // disk.copies_count for each in disk.directories if each.spare_bytes is not None]
    fitting_bytes = tiers.fitting_bytes(rooms, headrooms_on(disk) if disk.is_tiered else {}, disk.copies_count)
    return max(0, min([fitting_bytes, *allowed]))


def with_pools_once(disk: DiskUsage) -> DiskUsage:
    """Return the usage as if the datasets of each ZFS pool were the one with the most free space.

    Each reports the free space of the pool, or less under a quota, and nothing tells which. So this is the least that
    fits: it is for figures that are shown, and nothing may be refused or held back because of it.
    """
    staying = (each for each in disk.directories if not each.offline and not each.is_leaving)
    roomiest = {zfs_pool_of(each.disk): each for each in sorted(staying, key=lambda each: each.free_bytes)}

    def pooled(directory: DirectoryUsage) -> DirectoryUsage:
        if not (pool := zfs_pool_of(directory.disk)) or pool not in roomiest:
            return directory
        best, device = roomiest[pool], hash(pool)  # equal also for the datasets of other nodes on this machine
        return replace(directory, device=device, free_bytes=best.free_bytes, room_bytes=best.room_bytes)

    return replace(disk, directories=tuple(map(pooled, disk.directories)))


def headrooms_on(disk: DiskUsage) -> tiers.Headrooms:
    """The SSDs of a node that has hard disks too, whether or not it uses them as tiers."""
    return tiers.headrooms_of([each for each in disk.directories if not each.offline and not each.is_leaving])


def file_systems(disk: DiskUsage) -> list[DirectoryUsage]:
    """The first directory of each. Its path names the file system: device numbers change with a reboot."""
    if not disk.directories:
        return [
            DirectoryUsage("", 0, disk.size_bytes, disk.free_bytes, 0, disk.is_writable, room_bytes=disk.free_bytes)
        ]
    return list({each.device: each for each in reversed(disk.directories) if not each.offline}.values())
