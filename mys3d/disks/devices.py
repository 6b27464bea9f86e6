"""Which disk a directory lies on, and what is mounted where.

Invariant: directories that fail together get the same name: those of one file system, ZFS pool or drive. Where the
system does not say what lies below a file system (other systems than Linux, some containers), each one counts as a
disk, and its name shows that this is a guess.
LIMIT: virtual disks, loop devices and ZFS pools count as separate disks even if they share a drive.
Source: proc_pid_mountinfo(5), fstab(5): fields are separated by blanks, and blanks within them are octal. sysfs(5).
"""

import errno
import os
import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from mys3d.filesystem.durable import list_matching, nearest_existing

MOUNTED: Final = Path("/proc/self/mountinfo")
WANTED: Final = Path("/etc/fstab")
SYSTEM: Final = Path("/sys")
_ROOT: Final = Path("/")
_OCTAL: Final = re.compile(r"\\([0-7]{3})")
_JOINT: Final = "+"  # between the drives of one volume
_DECLARED: Final = "drive-"  # before a name that the operator gave, so that it never equals one of the kernel
# Linux names a namespace after its drive: after the subsystem with native multipath, else after the controller.
_NAMESPACE: Final = re.compile(r"(nvme\d+)n\d+")
_UNVERIFIED_SSD: Final = re.compile(r"mmcblk\d+|xvd[a-z]+")  # their drivers call every disk non-rotational
_IN_MEMORY: Final = ("tmpfs-", "ramfs-")
_SCARCE: Final = (errno.EMFILE, errno.ENFILE, errno.ENOMEM)  # these say nothing about the file

SSD: Final = "ssd"
HDD: Final = "hdd"

Declared = Sequence[tuple[Path, tuple[str, ...]]]  # paths, each with the operator's names for the drives below it
Classes = Sequence[tuple[Path, str]]  # paths, each with the class that the operator gives the disks below it


class Mount(NamedTuple):
    """One line of mountinfo."""

    parent: str
    device: str  # major:minor
    root: Path
    point: Path
    kind: str
    source: str
    options: tuple[str, ...]  # of the file system
    follows_host: bool  # mounts that are made below its source later appear below it too


def disk_of(path: Path, mounted: Path = MOUNTED, system: Path = SYSTEM) -> str:
    """A name for the disk that `path` lies on, or would lie on: `sda`, or `sda+sdb` for a volume over two drives. It
    may change when the machine restarts.

    Raises OSError.
    """
    device, mount = _file_system_of(path, mounted)
    if drives := _drives_of(device, mount, system):
        return _JOINT.join(drives)
    if mount is None:
        return device
    return f"zfs-{mount.source.partition('/')[0]}" if mount.kind == "zfs" else f"{mount.kind}-{mount.device}"


def drives_under(path: Path, mounted: Path = MOUNTED, system: Path = SYSTEM) -> list[str]:
    """Return the kernel's names of the drives below `path`. Empty: they are not known. Raises OSError."""
    return _drives_of(*_file_system_of(path, mounted), system)


def with_declared(disk: str, names: Iterable[str]) -> str:
    """Extend the name of a disk by the operator's names for its drives."""
    return _JOINT.join(sorted({*disk.split(_JOINT), *(_DECLARED + name for name in names)}))


def is_within(path: Path, outer: Path) -> bool:
    """`outer` is not resolved, because it may be on another disk, which may hang."""
    return path.is_relative_to(outer) or Path(os.path.realpath(path)).is_relative_to(outer)


def with_all_namespaces(disk: str) -> str:
    """Extend the name of a disk by the other namespaces of its NVMe drives, unless its drives are declared."""
    parts = set(disk.split(_JOINT))
    for drive in drives_in(disk) - parts:
        names = (block.name for block in _listed(SYSTEM / "class" / "block", f"{drive}n*"))
        parts.update(filter(_NAMESPACE.fullmatch, names))
    return _JOINT.join(sorted(parts))


def drives_in(disk: str) -> frozenset[str]:
    """The drives that the name of a disk stands for. A declaration overrides what namespaces suggest, because clouds
    and storage arrays attach separate volumes as namespaces of one controller."""
    parts = disk.split(_JOINT)
    if is_declared(disk):
        return frozenset(parts)
    return frozenset(found[1] if (found := _NAMESPACE.fullmatch(part)) else part for part in parts)


def spans_namespaces(disk: str) -> bool:
    """True if the name has several namespaces of one drive."""
    return len(drives_in(disk)) < len(disk.split(_JOINT))


def has_unknown_drives(disk: str) -> bool:
    """True for a disk that is named only by the device number of its file system, as with FUSE, overlayfs and NFS.
    Declared names are ignored."""
    return any(":" in part and not part.startswith((*_IN_MEMORY, "zfs-", _DECLARED)) for part in disk.split(_JOINT))


def is_unverified_ssd(disk: str) -> bool:
    """True for SD cards, eMMC and the virtual disks of Xen, which claim not to rotate but need not be SSDs."""
    return any(map(_UNVERIFIED_SSD.fullmatch, disk.split(_JOINT)))


def zfs_pool_of(disk: str) -> str:
    """Return the name of a disk without declared names if it is one ZFS pool. Empty: it is something else."""
    parts = [part for part in disk.split(_JOINT) if not part.startswith(_DECLARED)]
    return parts[0] if len(parts) == 1 and parts[0].startswith("zfs-") else ""


def is_declared(disk: str) -> bool:
    return any(part.startswith(_DECLARED) for part in disk.split(_JOINT))


def overlap(one: str, other: str) -> bool:
    """True if `merged` gives these two disks one name."""
    return not set(one.split(_JOINT)).isdisjoint(other.split(_JOINT))


def file_system_number(path: Path, mounted: Path = MOUNTED) -> int:
    """A number that is equal for paths that share their free space: `st_dev`, but one for all subvolumes of a btrfs.

    Raises OSError.
    """
    device, mount = _file_system_of(path, mounted)
    major, minor = (device if mount is None else mount.device).split(":")
    return os.makedev(int(major), int(minor))


def is_rotational(path: Path, mounted: Path = MOUNTED, system: Path = SYSTEM) -> bool:
    """True if `path` is known to lie on a hard disk. Raises OSError."""
    drives = _drives_of(*_file_system_of(path, mounted), system)
    return any(_text_of(system / "class" / "block" / drive / "queue" / "rotational") == "1" for drive in drives)


def merged(names: Iterable[str]) -> dict[str, str]:
    """For each of these disks a name that it shares with all others with which it has a drive in common."""
    drives = {name: set(name.split(_JOINT)) for name in names}
    groups: list[set[str]] = []
    for own in drives.values():
        touched = [group for group in groups if group & own]
        groups = [*(group for group in groups if not group & own), own.union(*touched)]
    return {name: _JOINT.join(sorted(next(group for group in groups if own <= group))) for name, own in drives.items()}


def mount_of(path: Path, mounted: Path = MOUNTED) -> Path:
    """The mount point of the file system that `path` lies on, or would lie on. Raises OSError."""
    points = _mounted_points(mounted)
    return next((place for place in (path, *path.parents) if place in points or os.path.ismount(place)), _ROOT)


def missing_mount(path: Path, mounted: Path = MOUNTED, wanted: Path = WANTED) -> Path | None:
    """The mount point that fstab lists for `path`, or for the target of its links, and where nothing is mounted.

    None: all is as in fstab. Raises OSError.
    """
    points = wanted_points(wanted)
    for spelling in (path, Path(os.path.realpath(path))):
        point = next((place for place in (spelling, *spelling.parents) if place in points), None)
        if point is not None and not mount_of(spelling, mounted).is_relative_to(point):
            return point
    return None


def wanted_points(wanted: Path = WANTED) -> set[Path]:
    """The mount points that fstab lists, apart from the root."""
    return {_path_in(row[1]) for row in _rows(wanted, 2) if row[1].startswith("/")} - {_ROOT}


def vacated_mount(path: Path, former: Path) -> Path | None:
    """`former`, an earlier mount point above `path`, if nothing is mounted there now. Else as `missing_mount`."""
    return former if path.is_relative_to(former) and not mount_of(path).is_relative_to(former) else missing_mount(path)


def is_read_only(path: Path) -> bool:
    """True if `path` exists, on a file system that takes no writes."""
    try:
        return bool(os.statvfs(path).f_flag & os.ST_RDONLY)
    except OSError:  # the caller meets this error when it uses the path
        return False


def is_private_tmp(point: Path, mounted: Path = MOUNTED) -> bool:
    """True for a mount point of systemd's PrivateTmp=, which is emptied when the service stops."""
    roots = [mount.root for mount in _mounts(mounted).values() if mount.point == point]
    return bool(roots) and any(part.startswith("systemd-private-") for part in roots[-1].parts)


def mount_at(real: Path, mounted: Path = MOUNTED) -> Mount | None:
    """Find the mount that holds a path without links. Only the table of mounts is read, and no disk. Raises OSError."""
    above = [mount for mount in reversed(_mounts(mounted).values()) if real.is_relative_to(mount.point)]
    return max(above, key=lambda mount: len(mount.point.parts), default=None)


def is_bind_mount(mount: Mount, mounted: Path = MOUNTED) -> bool:
    """True if it shows a directory from elsewhere, and not a whole file system or subvolume. Raises OSError."""
    return root_of(mount) != _ROOT and mount.point in _mounted_points(mounted)


def root_of(mount: Mount) -> Path:
    """Return the directory that is mounted, as a path within its file system, or within its subvolume of btrfs."""
    subvolumes = [_path_in(each.removeprefix("subvol=")) for each in mount.options if each.startswith("subvol=")]
    return next((_ROOT / mount.root.relative_to(at) for at in subvolumes if mount.root.is_relative_to(at)), mount.root)


def drives_of_mount(mount: Mount, system: Path = SYSTEM) -> list[Path]:
    """Return the directory in sysfs of each drive below a mount. Raises OSError."""
    return [(system / "class" / "block" / drive).resolve() for drive in _drives_of(mount.device, mount, system)]


def write_cache_of(drive: Path) -> str:
    """Return "write back" if the kernel sends flushes to a drive, else "write through". Raises OSError."""
    return _text_of(drive / "queue" / "write_cache")


def _file_system_of(path: Path, mounted: Path) -> tuple[str, Mount | None]:
    """The device number of a path, and a mount of its file system. Each subvolume of btrfs has a number of its own,
    which mountinfo does not list."""
    existing = nearest_existing(path)
    number = os.stat(existing).st_dev
    device, mounts = f"{os.major(number)}:{os.minor(number)}", list(_mounts(mounted).values())
    if same := [mount for mount in mounts if mount.device == device]:
        return device, same[-1]
    nearest = mount_at(Path(os.path.realpath(existing)), mounted)
    return device, nearest if nearest is not None and nearest.kind == "btrfs" else None


def _drives_of(device: str, mount: Mount | None, system: Path) -> list[str]:
    """The drives below a file system. Empty: it has none, or they are not known."""
    blocks = [system / "dev" / "block" / device]
    if mount is not None and not os.path.exists(blocks[0]) and mount.source.startswith("/dev/"):  # btrfs, or FUSE
        name = _block_name(mount.source, system)
        members = [each / "devices" for each in _listed(system / "fs" / "btrfs") if _listed(each / "devices", name)]
        blocks = list(members[0].iterdir()) if members else [system / "class" / "block" / name]
    return sorted({drive for block in blocks if os.path.exists(block) for drive in _drives_below(block)})


def _block_name(source: str, system: Path) -> str:
    """The kernel's name of a device file, which a container may lack."""
    name = Path(os.path.realpath(source)).name
    mapped = (block.name for block in _listed(system / "class" / "block") if _text_of(block / "dm" / "name") == name)
    return next(mapped, name)


def _drives_below(block: Path) -> list[str]:
    """Follow partitions, the device mapper and software RAID down to whole drives."""
    real = block.resolve()
    if os.path.exists(real / "partition"):
        real = real.parent
    return [drive for lower in _listed(real / "slaves") for drive in _drives_below(lower)] or [real.name]


def _mounted_points(mounted: Path) -> set[Path]:
    """All mount points but those at which a directory is mounted onto itself.

    systemd makes such mounts for ReadWritePaths=, whether the disk is there or not.
    """
    mounts = _mounts(mounted)
    points = set()
    for mount in mounts.values():
        above = mounts.get(mount.parent)
        if above is None or not _is_onto_itself(mount, above):
            points.add(mount.point)
    return points


def _is_onto_itself(mount: Mount, above: Mount) -> bool:
    if above.device != mount.device or not mount.point.is_relative_to(above.point):
        return False
    return mount.root == above.root / mount.point.relative_to(above.point)


def _mounts(mounted: Path) -> dict[str, Mount]:
    """By id, in the order in which they were mounted. A dash ends the optional fields."""
    return {row[0]: _mount_in(row, row.index("-", 5)) for row in _rows(mounted, 9) if "-" in row[5:-2]}


def _mount_in(row: list[str], dash: int) -> Mount:
    options = tuple(option for field in row[dash + 3 :] for option in field.split(","))
    follows_host = any(field.startswith(("shared:", "master:")) for field in row[6:dash])
    root, point = _path_in(row[3]), _path_in(row[4])
    return Mount(row[1], row[2], root, point, row[dash + 1], row[dash + 2], options, follows_host)


def _rows(table: Path, fields_min: int) -> list[list[str]]:
    rows = [line.split() for line in _text_of(table).splitlines() if not line.lstrip().startswith("#")]
    return [row for row in rows if len(row) >= fields_min]


def _text_of(path: Path) -> str:
    """Empty: this system has no such file, or hides it. Raises OSError if it may be readable a moment later."""
    try:
        return os.fsdecode(path.read_bytes()).strip()
    except OSError as error:
        if error.errno in _SCARCE:
            raise
        return ""


def _listed(folder: Path, pattern: str = "*") -> list[Path]:
    """As `_text_of`, for a directory of sysfs."""
    try:
        return list_matching(folder, pattern)
    except OSError as error:
        if error.errno in _SCARCE:
            raise
        return []


def _path_in(field: str) -> Path:
    return Path(_OCTAL.sub(lambda found: chr(int(found[1], 8)), field))
