"""Counts the free space of a node's directories once, also where several of them report the same.

Invariant: the datasets of a ZFS pool count as the one with the most free space, because each reports that of the pool.
LIMIT: where quotas limit each dataset, more fits than this says. Source: `zfs_statvfs` in OpenZFS.
"""

from collections.abc import Collection, Iterable
from typing import Protocol, TypeVar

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


M = TypeVar("M", bound=Measured)


def space_key(directory: Measured) -> str | int:
    """Return a value that is equal for the directories of one machine that share their free space."""
    return devices.zfs_pool_of(directory.disk) or directory.device


def separate_spaces(file_systems: Iterable[M]) -> list[M]:
    """Select one of these directories for each free space."""
    chosen: dict[str | int, M] = {}
    for each in file_systems:
        chosen[space_key(each)] = max(chosen.get(space_key(each), each), each, key=lambda it: it.free_bytes)
    return list(chosen.values())


def size_and_free_bytes(file_systems: Collection[Measured]) -> tuple[int, int]:
    """Add up directories of different file systems. The size of a dataset is its own data plus the free space."""
    free_bytes = sum(each.free_bytes for each in separate_spaces(file_systems))
    return sum(each.size_bytes - each.free_bytes for each in file_systems) + free_bytes, free_bytes
