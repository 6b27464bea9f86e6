"""A round begins when no more requests join it, and never much later."""

from types import SimpleNamespace

import trio

from mys3d import limits
from mys3d.consensus.gathering import Gathering


class Crowd:
    """`joining` more arrive, one with each look; each turn of the loop takes `turn_seconds`."""

    def __init__(self, count, joining=0, turn_seconds=0.0):
        self.count, self.joining = count, joining
        self._task = trio.lowlevel.current_task()
        self.gathering = Gathering(self._look, SimpleNamespace(monotonic=lambda: self._turns() * turn_seconds))

    def _turns(self):
        return self._task._schedule_points

    def _look(self):
        found, step = self.count, min(1, self.joining)
        self.count, self.joining = self.count + step, self.joining - step
        return found

    async def turns_waited(self):
        before = self._turns()
        await self.gathering.wait()
        return self._turns() - before


async def test_a_client_that_is_alone_does_not_wait():
    crowd = Crowd(1)
    assert [await crowd.turns_waited() for _ in range(3)] == [0, 0, 0]


async def test_a_round_without_requests_does_not_wait():
    crowd = Crowd(5)
    await crowd.turns_waited()
    crowd.count = 0
    assert await crowd.turns_waited() == 0


async def test_a_round_waits_until_two_turns_have_brought_no_request():
    assert await Crowd(2, joining=5).turns_waited() == 5 + 2


async def test_the_first_request_after_a_shared_round_waits_once():
    crowd = Crowd(3)
    await crowd.turns_waited()
    crowd.count = 1
    assert [await crowd.turns_waited() for _ in range(2)] == [2, 0]


async def test_a_full_round_begins_although_more_would_join():
    assert await Crowd(2, joining=1000).turns_waited() == limits.gather_count_max - 2


async def test_a_loop_with_long_turns_delays_a_round_by_one_turn():
    assert await Crowd(2, joining=1000, turn_seconds=2 * limits.gather_seconds_max).turns_waited() == 1
