"""Finds out what lies below a directory, where that breaks an assumption of a node: syncs that are not passed on, a
bind mount without its disk, and drives that only look separate.

Invariant: only the table of mounts and sysfs are read, so no disk is woken, and none is waited for.
LIMIT: the drives below ZFS, loop devices and virtual disks are not seen, and neither is an adapter that drops flushes.
Source: docs/decisions/0144-hosts-get-warnings.md.
"""

import os
import re
from pathlib import Path
from typing import Final, NamedTuple

from mys3d.disks import devices

_USB_BUS: Final = re.compile(r"usb\d+")
_WITHOUT_BARRIERS: Final = frozenset(("nobarrier", "barrier=0"))
_HOSTS_FILE: Final = Path("/etc/hosts")  # Docker and Kubernetes mount it from their own directory on the host
SYSTEM_PATHS: Final = (Path("/"), _HOSTS_FILE)  # their drives work for as long as a node runs
_ENGINES: Final = Path("/var/lib")
_NAMED_VOLUME: Final = "volumes/*/_data"


class Backing(NamedTuple):
    """What is below one directory. The defaults say that nothing is known."""

    inner_path: str = ""  # of the directory within its file system, which a bind mount does not change
    is_bind_mount: bool = False  # of a directory that the operator chose, so not a named volume
    misses_later_mounts: bool = False  # it is a private bind mount
    is_held_by_container: bool = False  # it stays mounted here until a restart, whatever the host does with the disk
    is_on_system_disk: bool = False  # in a container: on that of the host
    is_mergerfs: bool = False  # it reports success for the sync of a directory, and does nothing
    lacks_barriers: bool = False  # its file system is mounted to send no flushes
    unflushed_drives: tuple[str, ...] = ()  # on USB, where "write through" may be the kernel's guess
    sas_targets: frozenset[Path] = frozenset()  # the two actuators of a drive are logical units of one target

    @property
    def drops_syncs(self) -> bool:
        return self.is_mergerfs or self.lacks_barriers or bool(self.unflushed_drives)

    @property
    def binds_system_disk(self) -> bool:
        return self.is_bind_mount and self.is_on_system_disk

    def has_lost_disk(self, former_inner_path: str) -> bool:
        """True if a bind mount now shows the mount point of the file system on which the directory was before.

        The former path then follows that of the mount point, as /blobs does in /mnt/disk2/blobs.
        """
        is_longer = self.inner_path != former_inner_path and self.inner_path.endswith(former_inner_path.rstrip("/"))
        return self.is_bind_mount and bool(former_inner_path) and is_longer


def backing_of(real: Path, mounted: Path = devices.MOUNTED, system: Path = devices.SYSTEM) -> Backing:
    """Describe what is below a path without links, which need not exist. Raises OSError."""
    mount = devices.mount_at(real, mounted)
    if mount is None:
        return Backing()
    drives = devices.drives_of_mount(mount, system)
    is_chosen = not mount.root.match(_NAMED_VOLUME)
    is_bound, hosts_file = is_chosen and devices.is_bind_mount(mount, mounted), devices.mount_at(_HOSTS_FILE, mounted)
    is_in_container = hosts_file is not None and hosts_file.point == _HOSTS_FILE
    inner_path = os.fsencode(devices.root_of(mount) / real.relative_to(mount.point))
    return Backing(
        inner_path=inner_path.decode(errors="backslashreplace"),  # it goes into JSON, and a host may not use UTF-8
        is_bind_mount=is_bound,
        misses_later_mounts=is_bound and not mount.follows_host,
        is_held_by_container=is_in_container and is_chosen and not mount.follows_host and mount.kind != "overlay",
        is_on_system_disk=mount.device == _system_device(hosts_file),
        is_mergerfs=mount.kind == "fuse.mergerfs",
        lacks_barriers=not _WITHOUT_BARRIERS.isdisjoint(mount.options),
        unflushed_drives=tuple(drive.name for drive in drives if _is_unflushed_usb(drive)),
        sas_targets=frozenset(filter(None, map(_sas_target_of, drives))),
    )


def _system_device(mount: devices.Mount | None) -> str:
    """`mount` holds /etc/hosts. Empty: a container's engine keeps its files elsewhere than on the host's root."""
    is_of_system = mount is not None and (mount.point != _HOSTS_FILE or devices.root_of(mount).is_relative_to(_ENGINES))
    return mount.device if mount is not None and is_of_system else ""


def _is_unflushed_usb(drive: Path) -> bool:
    """On other buses the drive itself says that it has no volatile cache, as a RAID controller with a battery does."""
    return any(map(_USB_BUS.fullmatch, drive.parts)) and devices.write_cache_of(drive) == "write through"


def _sas_target_of(drive: Path) -> Path | None:
    """A SAS disk is at .../end_device-0:1/target0:0:1/0:0:1:LUN/block/NAME."""
    targets = (each for each in drive.parents if each.name.startswith("target"))
    return next((each for each in targets if each.parent.name.startswith("end_device-")), None)
