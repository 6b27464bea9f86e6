"""Counts the free space of a node's directories once, also where several of them report the same.

Invariant: the datasets of a ZFS pool count as the one with the most free space, because each reports that of the pool.
LIMIT: where quotas limit each dataset, more fits than this says, so no refusal depends on it.
Source: `zfs_statvfs` in OpenZFS.
"""

from collections.abc import Collection
from typing import Protocol

from mys3d.disks import devices


class Measured(Protocol):
    """A directory with the space of its file system."""

    @property
    def disk(self) -> str: ...
    @property
    def device(self) -> int: ...
    @property
    def size_bytes(self) -> int: ...
    @property
    def free_bytes(self) -> int: ...


def size_and_free_bytes(file_systems: Collection[Measured]) -> tuple[int, int]:
    """Add up directories of different file systems. The size of a dataset is its own data plus the free space."""
    by_space = sorted(file_systems, key=lambda each: each.free_bytes)
    free_bytes = sum({devices.zfs_pool_of(each.disk) or each.device: each.free_bytes for each in by_space}.values())
    return sum(each.size_bytes - each.free_bytes for each in file_systems) + free_bytes, free_bytes
