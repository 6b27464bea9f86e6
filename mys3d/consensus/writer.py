"""The thread that writes the journal.        Floor: driver. Called by: consensus, for the ticker.

Law: as `trio.to_thread.run_sync` for one caller at a time, which is not cancelled while its work runs. That function
also takes a limiter, copies a context and renames its thread twice, for every sync.
"""

import queue
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import outcome
import trio

from mys3d.consensus.ticker import Sync

_Job = tuple[trio.lowlevel.Task, Callable[[], None]]


@contextmanager
def own_thread() -> Iterator[Sync]:
    """Start a thread, which ends after the block. Yields the function that runs work in it."""
    jobs: queue.SimpleQueue[_Job | None] = queue.SimpleQueue()
    token = trio.lowlevel.current_trio_token()

    def serve() -> None:
        while (job := jobs.get()) is not None:
            token.run_sync_soon(trio.lowlevel.reschedule, job[0], outcome.capture(job[1]))

    async def run(work: Callable[[], None]) -> None:
        jobs.put((trio.lowlevel.current_task(), work))
        await trio.lowlevel.wait_task_rescheduled(lambda _: trio.lowlevel.Abort.FAILED)

    threading.Thread(target=serve, name="journal", daemon=True).start()
    try:
        yield run
    finally:
        jobs.put(None)
