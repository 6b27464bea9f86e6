"""Moves the memory that a process already uses into huge pages.

A request runs a few thousand lines of Python whose objects are spread over the whole heap, so it misses the TLB again
and again. That is expensive in virtual machines, and most distributions give huge pages only to programs that ask.

Invariant: only ranges that are almost wholly resident are moved, so the process hardly grows. Memory that is allocated
later is not affected, and neither is a machine on which transparent huge pages are turned off.
Source: madvise(2), MADV_COLLAPSE of Linux 6.1; mincore(2). Decision 108.
"""

import ctypes
import errno
import mmap
from collections.abc import Iterator
from itertools import count
from pathlib import Path
from typing import Final

import trio

from mys3d import limits
from mys3d.runtime.backoff import backoff_delay

SETTINGS: Final = Path("/sys/kernel/mm/transparent_hugepage")
MAPS: Final = Path("/proc/self/maps")
_MADV_COLLAPSE: Final = 25  # asm-generic/mman-common.h; the module `mmap` has no name for it
_libc: Final = ctypes.CDLL(None, use_errno=True)


async def keep_collapsing() -> None:
    """Repeat it less and less often, since a heap grows mostly while it is young. Returns if it is not available."""
    for attempt in count():
        await trio.sleep(backoff_delay(attempt, limits.huge_pages_seconds_min, limits.huge_pages_seconds_max))
        # The kernel may have to compact memory first.
        if await trio.to_thread.run_sync(collapse, abandon_on_cancel=True) is None:
            return


def collapse() -> int | None:
    """Return how many bytes are in the huge pages that were asked for. None: this machine offers none."""
    try:
        if "[never]" in (SETTINGS / "enabled").read_text():
            return None
        size = int((SETTINGS / "hpage_pmd_size").read_text())
        maps = MAPS.read_bytes()
    except OSError:  # not Linux, or a kernel or sandbox without them
        return None
    collapsed = 0
    for start in resident_ranges(maps, size):
        if _libc.madvise(ctypes.c_void_p(start), ctypes.c_size_t(size), _MADV_COLLAPSE) == 0:
            collapsed += size
        elif ctypes.get_errno() in (errno.ENOMEM, errno.EBUSY):  # the machine or the cgroup is short of memory
            break
    return collapsed


def resident_ranges(maps: bytes, size: int) -> Iterator[int]:
    """The addresses of the aligned ranges of `size` bytes that are private, anonymous and almost wholly resident."""
    pages = ctypes.create_string_buffer(size // mmap.PAGESIZE)
    for line in maps.splitlines():
        addresses, permissions, _, _, _, *name = line.split()
        if permissions != b"rw-p" or name not in ([], [b"[heap]"]):
            continue
        first, stop = (int(address, 16) for address in addresses.split(b"-"))
        for start in range(first + -first % size, stop - size + 1, size):
            is_mapped = _libc.mincore(ctypes.c_void_p(start), ctypes.c_size_t(size), pages) == 0
            if is_mapped and pages.raw.count(0) * 100 <= len(pages) * limits.huge_pages_unused_percent_max:
                yield start
