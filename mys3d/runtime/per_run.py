"""Locks and the like that all tasks of one event loop share.

Invariant: each run of Trio gets its own, made at the first use, so nothing of one run is held or awaited in the next.
"""

from collections.abc import Callable
from typing import TypeVar

import trio

T = TypeVar("T")


def per_run(make: Callable[[], T]) -> Callable[[], T]:
    """Return a function that gives the same object throughout a run of Trio."""
    place = trio.lowlevel.RunVar[T](repr(make))

    def get() -> T:
        try:
            return place.get()
        except LookupError:
            place.set(make())
            return place.get()

    return get
