"""Waits for several disks at once, and not for ever.        Floor: composition root. Called by: finding, keeper.

Law: a disk that hangs delays the caller only until a deadline. Its thread is left behind, so its work may still
happen later.
"""

import errno
from collections.abc import Callable, Sequence
from functools import partial
from typing import TypeVar

from mys3d import limits
from mys3d.disks.threads import Results, in_background

T = TypeVar("T")


def at_once(works: Sequence[Callable[[], T]], seconds: float | None = None) -> list[T | OSError]:
    """Run each in a thread, and return its result or the OSError that it raised. Other errors are raised.

    `seconds`: the deadline. None: it is a usual one, and begins only when one of them has succeeded.
    """
    needs_one, seconds = seconds is None, seconds or limits.mirror_files_seconds
    results = Results[int, T](len(works))
    for position in range(len(works)):
        in_background(partial(results.run, position, lambda position: works[position]()))
    results.wait(lambda: True, lambda: bool(results.values) or not needs_one, seconds)
    values, errors = dict(results.values), dict(results.errors)
    late = OSError(errno.ETIMEDOUT, f"the disk did not answer within {seconds:g} s")
    return [values[at] if at in values else _of_disk(errors.get(at, late)) for at in range(len(works))]


def _of_disk(error: Exception) -> OSError:
    if isinstance(error, OSError):
        return error
    raise error
