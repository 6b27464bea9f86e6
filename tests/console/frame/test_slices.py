"""Long work of pages lets other requests run."""

from itertools import count
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.console.frame.slices import in_slices


async def test_all_pages_together_run_one_slice_between_two_pauses(
    monkeypatch: pytest.MonkeyPatch, autojump_clock: Any
) -> None:
    monkeypatch.setattr("mys3d.console.frame.slices.perf_counter", count().__next__)  # each item takes a second
    times: list[float] = []

    async def page() -> None:
        times.extend([trio.current_time() async for _ in in_slices(range(3))][1:])

    async with trio.open_nursery() as nursery:
        for _ in range(4):
            nursery.start_soon(page)
    assert sorted(times) == pytest.approx([limits.console_pause_seconds * number for number in range(1, 9)])


async def test_short_work_does_not_pause(monkeypatch: pytest.MonkeyPatch, autojump_clock: Any) -> None:
    monkeypatch.setattr("mys3d.console.frame.slices.perf_counter", lambda: 0.0)
    assert ([each async for each in in_slices("abc")], trio.current_time()) == (["a", "b", "c"], 0)
