"""Repeats one step of an import after a transient failure.        Floor: importer. Called by: keys, transfer.

Law: a failure that lasts reaches the job, which shows it and waits.
"""

from collections.abc import Awaitable, Callable
from typing import TypeVar

import trio

from mys3d import limits
from mys3d.errors import OutcomeUnknown, Unavailable
from mys3d.runtime.backoff import backoff_delay

T = TypeVar("T")


async def with_retries(step: Callable[[], Awaitable[T]]) -> T:
    """Raises Unavailable or OutcomeUnknown of the last attempt."""
    for attempt in range(limits.import_attempts_max - 1):
        try:
            return await step()
        except (Unavailable, OutcomeUnknown):
            await trio.sleep(backoff_delay(attempt, limits.import_backoff_seconds, limits.import_retry_seconds_max))
    return await step()
