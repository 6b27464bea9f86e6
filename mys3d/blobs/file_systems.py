"""What holes and direct writes achieve on each file system.        Floor: blobs (driver). Called by: blobs.volume.

Law: a file system that is not known here is not trusted to free a hole, and gets no direct writes.
Source: statfs(2) for the numbers of file systems. Decision 84 for direct writes.
"""

import ctypes
import enum
import mmap
import os
import sys
from pathlib import Path
from typing import Final

_libc = ctypes.CDLL(None, use_errno=True)
_STATFS_WORDS: Final = 64  # more than any struct statfs has; its first field is the type
_EXT: Final = 0xEF53  # ext2, ext3, ext4
_XFS: Final = 0x58465342
_TMPFS: Final = 0x01021994
_BTRFS: Final = 0x9123683E


class Holes(enum.Enum):
    """What it achieves to punch out a dead record."""

    FREE = enum.auto()  # its space is free
    UNKNOWN = enum.auto()  # perhaps: it is punched out, and counts as taken until its volume is compacted
    USELESS = enum.auto()  # nothing, and it costs metadata


_HOLES: Final[dict[int | None, Holes]] = {_EXT: Holes.FREE, _XFS: Holes.FREE, _TMPFS: Holes.FREE, _BTRFS: Holes.USELESS}


def holes_at(folder: Path) -> Holes:
    """What holes achieve on the file system of `folder`."""
    return _HOLES.get(_type_at(folder), Holes.UNKNOWN)


def direct_block_bytes_at(folder: Path) -> int:
    """The alignment of direct writes in `folder`. 0: its file system gets none. Raises OSError.

    A block of the file system is at least a sector, and a page is at least 4 KiB.
    """
    return max(mmap.PAGESIZE, os.statvfs(folder).f_bsize) if _type_at(folder) in (_EXT, _XFS) else 0


def _type_at(folder: Path) -> int | None:
    """None: the system does not tell."""
    fields = (ctypes.c_ulong * _STATFS_WORDS)()
    if sys.platform != "linux" or _libc.statfs(os.fsencode(folder), fields) != 0:
        return None
    return int(fields[0]) & 0xFFFFFFFF
