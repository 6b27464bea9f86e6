"""Threads that do not delay the event loop."""

import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import trio
from trio.testing import MockClock, wait_all_tasks_blocked

from mys3d.errors import Unavailable
from mys3d.runtime.threads import avoid_preempting, in_turn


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


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has these scheduling policies")
@pytest.mark.parametrize(("before", "after"), [("SCHED_OTHER", "SCHED_BATCH"), ("SCHED_IDLE", "SCHED_IDLE")])
def test_only_the_calling_thread_changes_its_policy_and_only_from_the_default(before: str, after: str) -> None:
    def change_policy() -> int:
        os.sched_setscheduler(0, getattr(os, before), os.sched_param(0))
        avoid_preempting()
        return os.sched_getscheduler(0)

    own_policy = os.sched_getscheduler(0)
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(change_policy).result() == getattr(os, after)
    assert os.sched_getscheduler(0) == own_policy
