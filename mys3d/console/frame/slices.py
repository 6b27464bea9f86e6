"""Long work of a page, in slices between which other requests are served.

Invariant: all pages of a node together run one slice at a time, with a pause after it. A mere checkpoint is too little:
a request needs many rounds of the event loop, and would wait for a slice of every busy page in each of them.
"""

from collections.abc import AsyncIterator, Iterable
from time import perf_counter
from typing import Final, TypeVar

import trio

from mys3d import limits
from mys3d.runtime.per_run import per_run

T = TypeVar("T")
_turn: Final = per_run(trio.Lock)
_lists: Final = per_run(lambda: trio.Semaphore(limits.console_lists_max))


async def in_slices(items: Iterable[T]) -> AsyncIterator[T]:
    """Pass on the items, and pause when making and using them has taken a slice."""
    began = perf_counter()
    for item in items:
        yield item
        if perf_counter() - began >= limits.console_slice_seconds:
            await pause()
            began = perf_counter()


async def pause() -> None:
    async with _turn():
        await trio.sleep(limits.console_pause_seconds)


def room_for_list() -> trio.Semaphore:
    """Hold it while a list of S3 is fetched and read: with long keys that takes 10 MB."""
    return _lists()
