"""How full a disk may get.        Floor: blobs (pure but for one statvfs). Called by: blobs.storage.

Law: no blob is written when less than the reserve is free, so the journal, the registry and deletes always have space.
Writing continues as soon as there is space again. Compaction alone may use the reserve, down to a floor: the part above
the floor is larger than a volume, so a disk that blobs have filled can always be compacted.
"""

import os
from collections.abc import Callable, Sequence
from functools import lru_cache
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from mys3d import limits
from mys3d.disks import devices
from mys3d.filesystem.durable import exists


class Space(Struct, frozen=True):
    """Bytes of one file system."""

    size_bytes: int
    free_bytes: int  # to an ordinary user
    device: int = 0  # number of the file system
    is_shared: bool = False  # True: the journal or the registry is here too
    spare_bytes: int | None = None  # what the configured capacity leaves; None: there is none
    copied_bytes: int = 0  # that a running compaction has written; as many are freed when it ends
    mount_point: str = ""  # empty: it is not known

    @property
    def compaction_room_bytes(self) -> int:
        """Bytes that compaction may still write. Negative: less than the floor is free."""
        return self.free_bytes - reserve_bytes(self.size_bytes, self.is_shared) // limits.disk_floor_divisor

    @property
    def disk_room_bytes(self) -> int:
        """Bytes that the disk still takes of new blobs. Negative: the reserve is in use."""
        room = self.free_bytes + self.copied_bytes - reserve_bytes(self.size_bytes, self.is_shared)
        return min(room, self.compaction_room_bytes)

    @property
    def pressure(self) -> float:
        """0 while the disk has ample room, rising to 1 when it takes no more blobs."""
        ample = self.size_bytes * limits.compaction_ample_percent / 100
        return 1.0 if self.disk_room_bytes <= 0 else max(0.0, 1 - self.disk_room_bytes / max(1, ample))

    @property
    def room_bytes(self) -> int:
        """Bytes of new blobs that may still be written."""
        room = self.disk_room_bytes
        return room if self.spare_bytes is None else min(room, self.spare_bytes)

    def has_room(self, wanted_bytes: int) -> bool:
        return self.room_bytes >= wanted_bytes


def reserve_bytes(size_bytes: int, is_shared: bool) -> int:
    """5 % of the disk, from 64 MiB to 2 GiB; with a journal or registry 256 MiB more, or 1/16 of a small disk."""
    share = size_bytes * limits.disk_reserve_percent // 100
    reserve = max(limits.disk_reserve_bytes_min, min(share, limits.disk_reserve_bytes_max))
    if not is_shared:
        return reserve
    return reserve + min(limits.journal_reserve_bytes_max, size_bytes // limits.journal_reserve_divisor)


def volume_bytes(size_bytes: int) -> int:
    """The size up to which a volume grows on a disk of `size_bytes`."""
    return max(limits.volume_bytes_min, min(limits.volume_bytes_max, size_bytes // 64))


def measure(folder: Path) -> Space:
    found = os.statvfs(folder)
    number, point = _file_system_of(folder, (os.stat(folder).st_dev, found.f_fsid))
    return Space(found.f_blocks * found.f_frsize, found.f_bavail * found.f_frsize, number, mount_point=point)


@lru_cache(maxsize=limits.file_systems_kept_max)
def _file_system_of(folder: Path, _mounted: tuple[int, int]) -> tuple[int, str]:
    """Each write measures, so the table of mounts is read again only when something else is mounted at `folder`."""
    return devices.file_system_number(folder), str(devices.mount_of(Path(os.path.realpath(folder))))


def measure_beside(others: Sequence[Path]) -> Callable[[Path], Space]:
    """Return a `measure` that notes whether a folder shares its disk with `others`, the journal and the registry."""
    numbers = {devices.file_system_number(path) for path in others if exists(path)}

    def measured(folder: Path) -> Space:
        found = measure(folder)
        return replace(found, is_shared=found.device in numbers)

    return measured
