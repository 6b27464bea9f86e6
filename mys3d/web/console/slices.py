"""Long work of a page, in slices between which other requests are served.        Floor: web. Called by: the pages.

Law: all pages of a node together run one slice at a time, with a pause after it. A mere checkpoint is too little: a
request needs many rounds of the event loop, and would wait for a slice of every busy page in each of them.
"""

from collections.abc import AsyncIterator, Iterable
from time import perf_counter
from typing import Final, TypeVar

import trio

from mys3d import limits

T = TypeVar("T")
_TURN: Final = trio.lowlevel.RunVar[trio.Lock]("turn of pages")


async def in_slices(items: Iterable[T]) -> AsyncIterator[T]:
    """Pass on the items, and pause when making and using them has taken a slice."""
    began = perf_counter()
    for item in items:
        yield item
        if perf_counter() - began >= limits.console_slice_seconds:
            await pause()
            began = perf_counter()


async def pause() -> None:
    try:
        turn = _TURN.get()
    except LookupError:
        _TURN.set(turn := trio.Lock())
    async with turn:
        await trio.sleep(limits.console_pause_seconds)
