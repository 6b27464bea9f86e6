"""Wait until a statement is true.

Invariant: a wait fails only after a look that began past its deadline, so a busy machine cannot fail it by delaying
one look.
"""

import inspect
import time
from collections.abc import Awaitable, Callable
from typing import TypeVar

import trio

T = TypeVar("T")


class NotInTime(AssertionError):
    """The statement was still false at the deadline."""


def eventually(
    statement: Callable[[], T],
    seconds: float,
    what: str,
    pause: float = 0.05,
    *,
    explain: Callable[[], str] = str,
    sleep: Callable[[float], object] = time.sleep,
) -> T:
    """Return the first true value of `statement`. Raises NotInTime with `what` and the text of `explain`.

    `sleep` spends the pauses, for a caller that has work to do meanwhile, such as restarting nodes.
    """
    deadline = time.monotonic() + seconds
    while True:
        is_late = time.monotonic() >= deadline
        if value := statement():
            return value
        if is_late:
            raise NotInTime(f"not within {seconds:g} s: {what}\n{explain()}".rstrip())
        sleep(pause)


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
