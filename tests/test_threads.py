"""Work in a thread, one piece at a time."""

import threading

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from mys3d.errors import Unavailable
from mys3d.threads import in_turn


async def test_work_that_holds_the_lock_of_the_interpreter_is_done_one_at_a_time(nursery: trio.Nursery) -> None:
    present: list[int] = []
    most: list[int] = []

    def work() -> int:
        present.append(threading.get_ident())
        most.append(len(present))
        present.pop()
        return threading.get_ident()

    async def one() -> None:
        assert await in_turn(work) != threading.get_ident()

    async with trio.open_nursery() as several:
        for _ in range(20):
            several.start_soon(one)
    assert set(most) == {1} and len(most) == 20


async def test_work_that_fails_lets_the_next_begin() -> None:
    with pytest.raises(ZeroDivisionError):
        await in_turn(lambda: 1 // 0)
    assert await in_turn(lambda: 1) == 1


async def test_work_that_waited_for_too_long_is_refused(autojump_clock: MockClock, nursery: trio.Nursery) -> None:
    goes_on = threading.Event()
    nursery.start_soon(in_turn, goes_on.wait)
    await wait_all_tasks_blocked()
    try:
        with pytest.raises(Unavailable):
            await in_turn(lambda: None)
    finally:
        goes_on.set()
