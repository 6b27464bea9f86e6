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
_TURN: Final = trio.lowlevel.RunVar[trio.Semaphore]("turn of pages")
_LISTS: Final = trio.lowlevel.RunVar[trio.Semaphore]("lists that pages read")


async def in_slices(items: Iterable[T]) -> AsyncIterator[T]:
    """Pass on the items, and pause when making and using them has taken a slice."""
    began = perf_counter()
    for item in items:
        yield item
        if perf_counter() - began >= limits.console_slice_seconds:
            await pause()
            began = perf_counter()


async def pause() -> None:
    async with _shared(_TURN, 1):
        await trio.sleep(limits.console_pause_seconds)


def room_for_list() -> trio.Semaphore:
    """Hold it while a list of S3 is fetched and read: with long keys that takes 10 MB."""
    return _shared(_LISTS, limits.console_lists_max)


def _shared(place: trio.lowlevel.RunVar[trio.Semaphore], count: int) -> trio.Semaphore:
    try:
        return place.get()
    except LookupError:
        place.set(trio.Semaphore(count))
        return place.get()
