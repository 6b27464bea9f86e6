"""Lets a long computation in a thread use the time in which the event loop is idle.

A thread that computes keeps the GIL for a whole switch interval each time that the loop releases it, and one request
releases it many times. So this thread works in short batches, and between them waits until the loop has nothing to do.

Invariant: one such computation runs at a time. It is never starved: a busy loop delays each batch by a bounded time.
Source: docs/decisions/0126-searches-scan-the-registry.md.
"""

import sys
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from itertools import islice
from typing import ClassVar, Final, TypeVar

import trio

from mys3d import limits
from mys3d.runtime.per_run import per_run

T = TypeVar("T")
_turn: Final = per_run(trio.Lock)
_HANDOVER_SECONDS: Final = 1e-6  # a sleep of any length lets a thread that waits for the GIL take it


class Pacer:
    """Paces a thread by the event loop on which it was made."""

    cpu_seconds: ClassVar[float] = 0.0  # of all batches in this process so far

    def __init__(self) -> None:
        self._loop_thread: Final = threading.get_ident()
        self._loop_used = 0  # its CPU time at the last look, in nanoseconds
        self._careful_until = 0.0

    def batches(self, items: Iterator[T], seconds: float) -> Iterator[list[T]]:
        """Yield batches for about so many seconds, and pause between them. An empty one marks the end of `items`.

        Their size follows the time that reading and using them takes.
        """
        if threading.get_ident() == self._loop_thread:  # a registry in memory has no threads, and no real time
            while True:
                yield list(islice(items, limits.background_batch_rows_max))
        count, stop, used = 1, time.perf_counter() + seconds, time.thread_time()
        while True:
            began = time.perf_counter()
            yield list(islice(items, count))
            now, before, used = time.perf_counter(), used, time.thread_time()
            Pacer.cpu_seconds += used - before
            if now >= stop:
                return
            fitting = int(count * limits.background_batch_seconds / max(now - began, _HANDOVER_SECONDS))
            count = max(1, min(fitting, 4 * count, limits.background_batch_rows_max))
            self._give_way(now)

    def _give_way(self, now: float) -> None:
        """Without requests there is no pause: on a busy machine, each would hand the core to another program."""
        if self._has_loop_run():
            self._careful_until = now + limits.background_careful_seconds
        if now < self._careful_until:
            time.sleep(_HANDOVER_SECONDS)
            while self._has_loop_run() and time.perf_counter() < now + limits.background_wait_seconds:
                self._careful_until = now + limits.background_careful_seconds
                time.sleep(_HANDOVER_SECONDS)

    def _has_loop_run(self) -> bool:
        """Since the last look. Waking up to wait for the GIL counts."""
        before, self._loop_used = self._loop_used, _cpu_nanoseconds(self._loop_thread)
        return self._loop_used != before


def _cpu_nanoseconds(thread: int) -> int:
    """Other systems than Linux may have no such clock. There only the switch interval takes the GIL from a batch."""
    return time.clock_gettime_ns(time.pthread_getcpuclockid(thread)) if sys.platform == "linux" else 0


@asynccontextmanager
async def in_background() -> AsyncIterator[Pacer]:
    """Wait for the turn of this task, and yield the pacer for its thread."""
    async with _turn():
        yield Pacer()
