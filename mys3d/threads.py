"""Work that runs in a thread, one piece at a time.        Floor: ground. Called by: auth, remote, the APIs.

Law: of the work that holds the GIL only one piece runs, because each further such thread would only delay the loop.
"""

from collections.abc import Callable
from typing import Final, TypeVar

import trio

from mys3d import limits
from mys3d.errors import Unavailable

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
        raise Unavailable(f"other requests were worked on for {limits.work_wait_seconds} s") from error
    try:
        return await trio.to_thread.run_sync(work)
    finally:
        line.release()
