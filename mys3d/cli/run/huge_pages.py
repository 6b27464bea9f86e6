"""Moves the memory that a process already uses into huge pages.

A request runs a few thousand lines of Python whose objects are spread over the whole heap, so it misses the TLB again
and again. That is expensive in virtual machines, and most distributions give huge pages only to programs that ask.

Invariant: only ranges that are almost wholly resident are moved, so the process hardly grows. Memory that is allocated
later is not affected, and neither is a machine on which transparent huge pages are turned off.
Source: madvise(2), MADV_COLLAPSE of Linux 6.1; proc_pid_pagemap(5). Decision 108.
"""

import ctypes
import errno
import mmap
import os
import re
from array import array
from itertools import count
from pathlib import Path
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.runtime.backoff import backoff_delay

SETTINGS: Final = Path("/sys/kernel/mm/transparent_hugepage")
MAPS: Final = Path("/proc/self/maps")
PAGEMAP: Final = Path("/proc/self/pagemap")
_ANONYMOUS: Final = re.compile(rb"^([0-9a-f]+)-([0-9a-f]+) rw-p \S+ \S+ 0 *(?:\[heap\])?$", re.MULTILINE)
_ENTRY_BYTES: Final = 8
_OWN_PAGE: Final = 1 << 63 | 1 << 56  # present, and mapped only here, which the shared page of zeros is not
_MADV_COLLAPSE: Final = 25  # asm-generic/mman-common.h; the module `mmap` has no name for it
_libc: Final = ctypes.CDLL(None, use_errno=True)

log = structlog.get_logger("mys3d.node")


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
        starts = resident_ranges(MAPS.read_bytes(), size)
    except (OSError, ValueError) as error:  # not Linux, a kernel without them, or a sandbox that hides these files
        log.debug("huge_pages.unavailable", why=str(error))
        return None
    collapsed = 0
    for start in starts:
        if _libc.madvise(ctypes.c_void_p(start), ctypes.c_size_t(size), _MADV_COLLAPSE) == 0:
            collapsed += size
        elif ctypes.get_errno() in (errno.ENOMEM, errno.EBUSY):  # the machine or the cgroup is short of memory
            break
    return collapsed


def resident_ranges(maps: bytes, size: int) -> list[int]:
    """The addresses of the aligned ranges of `size` bytes that are private, anonymous and almost wholly resident.

    mincore(2) would be simpler, but systemd's filter for services kills a process that calls it. Raises OSError.
    """
    starts: list[int] = []
    for first, stop in _ANONYMOUS.findall(maps):
        starts += range(-(-int(first, 16) // size) * size, int(stop, 16) - size + 1, size)
    with PAGEMAP.open("rb", buffering=0) as pagemap:
        return [start for start in starts if _is_resident(pagemap.fileno(), start, size)]


def _is_resident(pagemap: int, start: int, size: int) -> bool:
    pages_count = size // mmap.PAGESIZE
    entries = array("Q", os.pread(pagemap, pages_count * _ENTRY_BYTES, start // mmap.PAGESIZE * _ENTRY_BYTES))
    unused_count = pages_count - sum(entry & _OWN_PAGE == _OWN_PAGE for entry in entries)
    return unused_count * 100 <= pages_count * limits.huge_pages_unused_percent_max
