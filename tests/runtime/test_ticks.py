"""Pollers that began at different times wake together."""

import time

import pytest
import trio

from mys3d.runtime.ticks import AlignedClock, next_tick, tick_after, until_tick


async def test_pollers_wake_at_multiples_of_their_period(autojump_clock):
    woken = []
    await trio.sleep(0.3)
    for seconds in (0.5, 0.5, 2.0, 1.0):
        await next_tick(seconds)
        woken.append(trio.current_time())
    assert woken == [0.5, 1.0, 2.0, 3.0]


def test_the_next_tick_is_never_the_present_one():
    now = 0.0
    for _ in range(1000):
        before, now = now, tick_after(now, 0.1)
        assert 0.09 < now - before < 0.11


async def test_the_time_until_the_next_tick_is_at_most_one_period(autojump_clock):
    assert until_tick(5.0) == 5.0
    await trio.sleep(8.5)
    assert until_tick(5.0) == 1.5


def test_the_aligned_clock_ticks_with_the_wall_clock_and_ignores_its_jumps(monkeypatch):
    monkeypatch.setattr(time, "perf_counter", lambda: 12.3)
    monkeypatch.setattr(time, "time", lambda: 1_800_000_007.5)
    clock = AlignedClock()
    before = clock.current_time()
    assert before % 60 == pytest.approx(7.5)
    monkeypatch.setattr(time, "time", lambda: 5.0)
    monkeypatch.setattr(time, "perf_counter", lambda: 13.3)
    assert clock.current_time() - before == pytest.approx(1)
    assert clock.deadline_to_sleep_time(before + 3) == pytest.approx(2)
