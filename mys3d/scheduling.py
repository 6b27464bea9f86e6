"""The scheduling policy of disk threads.        Floor: ground. Called by: blobs, consensus.

It does not import trio, because the command line loads some of its callers.
"""

import os
import sys
from contextlib import suppress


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
