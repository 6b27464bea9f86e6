"""How much of the disk the records of each volume take, live or dead.        Floor: blobs (driver).

Called by: blobs.directory.
Law: a volume takes its whole length, unless its file system is known to free the blocks of a hole. `st_blocks` does not
prove that: btrfs leaves a hole out of it, and still keeps the extent for as long as any byte of it is in use.
Source: statfs(2) for the numbers of file systems; fs/btrfs/extent-tree.c.
"""

import ctypes
import enum
import os
import sys
import threading
from pathlib import Path
from typing import Final

_libc = ctypes.CDLL(None, use_errno=True)
_STATFS_WORDS: Final = 64  # more than any struct statfs has; its first field is the type


class Holes(enum.Enum):
    """What it achieves to punch out a dead record."""

    FREE = enum.auto()  # its space is free
    UNKNOWN = enum.auto()  # perhaps: it is punched out, and counts as taken until its volume is compacted
    USELESS = enum.auto()  # nothing, and it costs metadata


_HOLES: Final = {
    0xEF53: Holes.FREE,  # ext2, ext3, ext4
    0x58465342: Holes.FREE,  # XFS
    0x01021994: Holes.FREE,  # tmpfs
    0x9123683E: Holes.USELESS,  # btrfs
}


def holes_at(folder: Path) -> Holes:
    """What holes achieve on the file system of `folder`."""
    found = (ctypes.c_ulong * _STATFS_WORDS)()
    if sys.platform != "linux" or _libc.statfs(os.fsencode(folder), found) != 0:
        return Holes.UNKNOWN
    return _HOLES.get(found[0] & 0xFFFFFFFF, Holes.UNKNOWN)


class Footprint:
    """Bytes of records by volume, without the holes that are free. May be used by any thread."""

    def __init__(self) -> None:
        self.total_bytes = 0
        self._taken: Final[dict[int, int]] = {}
        self._lock: Final = threading.Lock()

    def of(self, number: int) -> int:
        return self._taken.get(number, 0)

    def add(self, number: int, bytes_count: int) -> None:
        """Count appended bytes, or with a negative number freed ones."""
        with self._lock:
            before = self.of(number)
            self._taken[number] = max(0, before + bytes_count)
            self.total_bytes += self._taken[number] - before

    def drop(self, number: int) -> None:
        with self._lock:
            self.total_bytes -= self._taken.pop(number, 0)
