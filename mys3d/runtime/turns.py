"""A pause between two slices of long work on the event loop.

Invariant: however many tasks pause here, one round of the event loop resumes one of them. A mere checkpoint would
resume all, and a short request, which needs about a dozen rounds, would wait for a slice of each in every round.
"""

from typing import Final

import trio

from mys3d.runtime.per_run import per_run

_turn: Final = per_run(trio.Lock)


async def wait_for_turn() -> None:
    async with _turn():  # acquiring is a checkpoint with the lock held, so the other tasks queue behind it
        pass
