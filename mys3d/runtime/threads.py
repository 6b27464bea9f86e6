"""Keeps threads from delaying the event loop.

Invariant: of the work that holds the GIL only one piece runs, because each further such thread would only delay the
loop.
"""

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Final, TypeVar

import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.messages import Message

Result = TypeVar("Result")

_holder_of_the_lock: Final = trio.Lock()
derivations: Final = trio.Lock()  # of keys by Argon2id: each takes 64 MiB


async def in_turn(work: Callable[[], Result], line: trio.Lock = _holder_of_the_lock) -> Result:
    """Do work in a thread, in order of arrival: what holds the GIL, or what another line is for.

    Raises Unavailable when that takes too long, and what `work` raises.
    """
    try:
        with trio.fail_after(limits.work_wait_seconds):
            await line.acquire()
    except trio.TooSlowError as error:
        raise Unavailable(Message("requests.cpu-busy", seconds=limits.work_wait_seconds)) from error
    try:
        return await trio.to_thread.run_sync(work)
    finally:
        line.release()


def avoid_preempting() -> None:
    """Let the calling thread wait for a free core when it is woken, instead of preempting the thread that runs there.

    A disk thread is woken whenever the loop releases the GIL. On busy cores it would preempt the loop each time, run a
    few lines, and sleep again. Its share of the CPU stays the same, and a policy that the operator chose is kept.
    Source: sched(7), SCHED_BATCH. Decision 82.
    """
    if sys.platform == "linux":
        with suppress(OSError):  # a sandbox may refuse the calls, which costs only speed
            if os.sched_getscheduler(0) == os.SCHED_OTHER:
                os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
