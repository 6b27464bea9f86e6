"""Commands that are proposed concurrently."""

from types import SimpleNamespace
from typing import Any

import pytest
import trio

from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.objects.proposals import propose_all


class SlowRegistry:
    """Takes a number of seconds as its command, and fails for two of them."""

    def __init__(self) -> None:
        self.begun: list[int] = []

    async def propose(self, seconds: int) -> int:
        self.begun.append(seconds)
        await trio.sleep(seconds)
        if seconds == 2:
            raise Rejected(Reason.LOCKED)
        if seconds == 4:
            raise Unavailable("no leader")
        return seconds


async def test_outcomes_keep_the_order_of_the_commands(autojump_clock: Any) -> None:
    start = trio.current_time()
    first, refusal, last = await propose_all(SimpleNamespace(registry=SlowRegistry()), [5, 2, 1], 2)
    assert (first, refusal.reason, last) == (5, Reason.LOCKED, 1)
    assert trio.current_time() - start == 5


async def test_no_command_is_started_after_a_failure(autojump_clock: Any) -> None:
    registry = SlowRegistry()
    with pytest.raises(Unavailable):
        await propose_all(SimpleNamespace(registry=registry), [4, 5, 6], 2)
    assert registry.begun == [4, 5]
