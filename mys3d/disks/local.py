"""Tells a node on which disk a directory lies, of which class that is, and whether it sleeps.

Invariant: a declared class replaces the detected one, and declared drives are added to the detected ones. Of several
declarations, that of the nearest path counts.
Source: docs/decisions/0102-drives-are-known-or-declared.md.
"""

import time
from pathlib import Path
from typing import Final

from mys3d.disks import devices, labels
from mys3d.disks.backing import Backing, backing_of
from mys3d.disks.spindles import Spindles


class Host:
    """What the operating system says about its disks, and the clock that times them. The simulation replaces it."""

    def disk_of(self, path: Path) -> str:
        return devices.disk_of(path)

    def is_rotational(self, path: Path) -> bool:
        return devices.is_rotational(path)

    def label_of(self, path: Path) -> labels.DiskLabel:
        return labels.label_of(path)

    def backing_of(self, real: Path) -> Backing:
        return backing_of(real)

    def monotonic(self) -> float:
        return time.monotonic()


THIS_HOST: Final = Host()


class LocalDisks:
    """The disks of one node. Any thread may use it, and its methods may wait for a file system."""

    def __init__(self, drives: devices.Declared = (), classes: devices.Classes = (), host: Host = THIS_HOST) -> None:
        self.host: Final = host
        self.spindles: Final = Spindles(lambda folder: self.class_of(folder) != devices.SSD, host.monotonic)
        self.keeps_unverified_ssds = False  # True: they count as SSDs, because tiering used them so before an upgrade
        self._drives: Final = drives
        self._classes: Final = classes

    def disk_of(self, path: Path) -> str:
        """Name the disk that `path` lies on, or would lie on. Raises OSError.

        The detected name stays a part, so a declaration never separates what is known to be one device.
        """
        around = [each for each in self._drives if devices.is_within(path, each[0])]
        _, names = max(around, key=lambda each: len(each[0].parts), default=(path, ()))
        return devices.with_declared(self.host.disk_of(path), names)

    def class_of(self, *paths: Path) -> str:
        """Return SSD or HDD for something that lies on the disks of all these paths.

        Empty: it is not known, as for SD cards, Xen, ZFS, FUSE and network file systems, or a disk does not respond.
        """
        return max(map(self._class_of, paths), key=(devices.SSD, "", devices.HDD).index)

    def _class_of(self, path: Path) -> str:
        try:
            if around := [each for each in self._classes if devices.is_within(path, each[0])]:
                return max(around, key=lambda each: len(each[0].parts))[1]
            if self.host.is_rotational(path):
                return devices.HDD
            disk = self.host.disk_of(path)
        except OSError:  # the caller meets this error when it uses the path
            return ""
        if devices.is_unverified_ssd(disk) and not self.keeps_unverified_ssds:
            return ""
        return "" if devices.has_unknown_drives(disk) or disk.startswith("zfs-") else devices.SSD
