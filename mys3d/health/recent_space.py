"""The usable free space of the cluster, for S3 requests.

Invariant: the figures are those of `status`. Finding them asks every member, so requests share them for a moment.
"""

import math
from collections.abc import Awaitable, Callable
from typing import Final

import trio

from mys3d import limits
from mys3d.health.reports import Reports
from mys3d.health.space import as_reported, usable_bytes, usable_for_copies


class RecentSpace:
    def __init__(self, collect: Callable[[], Awaitable[Reports]]) -> None:
        self._collect: Final = collect
        self._turn: Final = trio.Lock()
        self._fresh_until = -math.inf
        self._large_bytes = self._small_bytes = 0

    async def usable_bytes(self, *, is_small: bool) -> int:
        """`is_small`: for objects that are too small to be erasure-coded. Raises Unavailable."""
        async with self._turn:
            if trio.current_time() >= self._fresh_until:
                reports = as_reported(await self._collect())
                self._large_bytes, self._small_bytes = usable_bytes(reports), usable_for_copies(reports)
                self._fresh_until = trio.current_time() + limits.recent_space_seconds
            return self._small_bytes if is_small else self._large_bytes
