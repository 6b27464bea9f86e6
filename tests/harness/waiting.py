"""Wait until a statement is true.

Invariant: a wait fails only after a look that began past its deadline, so a busy machine cannot fail it by delaying
one look.
"""

import inspect
import time
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

import trio

T = TypeVar("T")
PAUSE_SECONDS_MIN: Final = 0.05
PAUSE_SECONDS_MAX: Final = 0.5


class NotInTime(AssertionError):
    """The statement was still false at the deadline."""


def eventually(
    statement: Callable[[], T],
    seconds: float,
    what: str,
    pause: float | None = None,
    *,
    explain: Callable[[], str] = str,
    sleep: Callable[[float], object] = time.sleep,
) -> T:
    """Return the first true value of `statement`. Raises NotInTime with `what` and the text of `explain`.

    Without `pause`, a long wait looks less often, because each look costs the CPU time that the nodes need. Give one
    if the statement is true only for a moment.
    `sleep` spends the pauses, for a caller that has work to do meanwhile, such as restarting nodes.
    """
    began = time.monotonic()
    while True:
        is_late = time.monotonic() >= began + seconds
        if value := statement():
            return value
        if is_late:
            raise NotInTime(f"not within {seconds:g} s: {what}\n{explain()}".rstrip())
        sleep(pause_after(time.monotonic() - began) if pause is None else pause)


def pause_after(waited_seconds: float) -> float:
    """The default pause, which prolongs a wait of more than a second by at most a twentieth."""
    return min(max(PAUSE_SECONDS_MIN, waited_seconds / 20), PAUSE_SECONDS_MAX)


async def until(
    statement: Callable[[], T | Awaitable[T]], seconds: float = 30.0, what: str = "", pause: float = 0.005
) -> T:
    """`eventually` on trio's clock, which may be virtual. `what` defaults to the name of the statement.

    An async statement may hang, so the deadline cancels it.
    """
    deadline = trio.current_time() + seconds
    while True:
        is_late = trio.current_time() >= deadline
        value = statement()
        if inspect.iscoroutine(value):
            looking, value = value, None
            with trio.move_on_at(deadline):
                value = await looking
        if value:
            return value
        if is_late:
            raise NotInTime(f"not within {seconds:g} s: {what or getattr(statement, '__qualname__', statement)}")
        await trio.sleep(pause)
