"""The sizes of RocksDB's block caches and of reads ahead, by the memory that this process may use.

Invariant: up to `limits.cache_memory_bytes_min` they have their smallest sizes, with which a node that has few blobs
stays below 400 MB.
Source: docs/decisions/0109-large-stores.md.
"""

import resource
from functools import cache

from mys3d import limits
from mys3d.runtime.cgroups import memory_bytes


def growth_bytes(memory: int) -> int:
    """What the caches take beyond their smallest sizes, if the process may use so many bytes."""
    spare = max(0, memory - limits.cache_memory_bytes_min)
    return min(spare // limits.cache_growth_divisor, limits.cache_growth_bytes_max)


def registry_cache_bytes() -> int:
    """Two thirds of the growth: a registry has about twice as many bytes in use as the indexes."""
    return limits.registry_cache_bytes + _own_growth_bytes() * 2 // 3


def index_cache_bytes() -> int:
    """For the indexes of all directories together."""
    return limits.index_cache_bytes + _own_growth_bytes() // 3


@cache
def disk_window_bytes_max() -> int:
    """What a download may have read into the page cache at once, without pushing out its own previous window."""
    return min(limits.disk_window_bytes_max, memory_bytes() // limits.disk_window_memory_divisor)


@cache
def _own_growth_bytes() -> int:
    """Linux does not enforce `ulimit -m`, so it lets an operator ask for smaller caches without any risk."""
    declared, _ = resource.getrlimit(resource.RLIMIT_RSS)
    memory = memory_bytes()
    return growth_bytes(memory if declared == resource.RLIM_INFINITY else min(memory, declared))
