"""A hold delays the end of every sleep, and nothing else."""

import trio
from trio.testing import MockClock

from tests.simulation.hold import Hold


async def test_a_sleep_that_would_end_during_a_hold_ends_with_it(autojump_clock: MockClock) -> None:
    hold, ended = Hold(), []

    async def sleep(seconds: float) -> None:
        await hold.sleep(seconds)
        ended.append(trio.current_time())

    async with trio.open_nursery() as nursery:
        for seconds in (1.0, 3.0, 9.0):
            nursery.start_soon(sleep, seconds)
        await trio.sleep(2.0)
        with hold.on():
            await trio.sleep(5.0)
    assert ended == [1.0, 7.0, 9.0]
