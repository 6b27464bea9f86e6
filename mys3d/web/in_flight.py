"""Since when the requests of this process have been running.        Floor: web. Called by: connection, node.

Law: a request counts from its head to the last byte of its response, on either port. Only a stream of events, which
never ends and needs no blob, is left out. `mys3d reclaim` waits for the others before it lets garbage go early.
"""

import time
from typing import Final

_began: Final[dict[object, float]] = {}  # oldest first


def begin(request: object) -> None:
    _began[request] = time.monotonic()


def end(request: object) -> None:
    """May be called more than once."""
    _began.pop(request, None)


def ended_before() -> float:
    """All requests that began before this time have ended. By `time.monotonic`, which a machine's processes share."""
    return next(iter(_began.values()), time.monotonic())
