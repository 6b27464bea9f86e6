"""How many more bytes of blobs fit on the disks of a node."""

from collections import Counter

from mys3d.placement.copies import usable_bytes
from mys3d.ports import DirectoryUsage, DiskUsage


def room_bytes(disk: DiskUsage) -> int:
    """Bytes of blobs that a node can still take, with their copies. Directories on one file system share its space."""
    rooms: Counter[str] = Counter()
    for each in file_systems(disk):
        rooms[each.disk or each.path] += each.room_bytes
    allowed = [each.spare_bytes // disk.copies_count for each in disk.directories if each.spare_bytes is not None]
    return max(0, min([usable_bytes(list(rooms.values()), disk.copies_count), *allowed]))


def file_systems(disk: DiskUsage) -> list[DirectoryUsage]:
    """The first directory of each. Its path names the file system: device numbers change with a reboot."""
    if not disk.directories:
        return [
            DirectoryUsage("", 0, disk.size_bytes, disk.free_bytes, 0, disk.is_writable, room_bytes=disk.free_bytes)
        ]
    return list({each.device: each for each in reversed(disk.directories) if not each.offline}.values())
