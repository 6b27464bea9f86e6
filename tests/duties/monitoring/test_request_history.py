"""The steps that a node remembers: taken from the metrics, put together for charts, bounded."""

from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.duties.monitoring.request_history import History, Ring, Step, percentile, put_together, step_seconds
from mys3d.web.s3_front import DURATION, RECEIVED, REQUESTS, SENT

DAY = 24 * 3600


@pytest.fixture
async def history(make_grid: Any, nursery: trio.Nursery) -> History:
    made = History((await make_grid(1))[0].ports)
    nursery.start_soon(made.run)
    return made


def serve(status: int, seconds: float, count: int = 1) -> None:
    for _ in range(count):
        REQUESTS.add(1, "GetObject", str(status))
        DURATION.observe(seconds, "GetObject")
        SENT.add(1000, "GetObject")
        RECEIVED.add(500, "GetObject")


async def test_a_step_has_what_was_counted_in_it(history: History, autojump_clock: object) -> None:
    await trio.sleep(4.5)
    serve(200, 0.004, 6)
    serve(404, 0.004)
    serve(503, 0.3)
    await trio.sleep(4)
    steps = await history.over(900, 450)
    (place,) = (place for place, count in enumerate(steps.columns["requests"]) if count)
    step = Step(*(column[place] for column in steps.columns.values()))
    assert (steps.seconds, len(steps.times)) == (2, 4)
    assert step[:5] == pytest.approx((4, 0.5, 0.5, 2000, 4000), rel=0.001)
    assert 0.0025 < step.median < 0.005 < 0.25 < step.late < 0.5
    assert step.used + step.free == pytest.approx(history._ports.blobs.usage().size_bytes)


async def test_a_chart_that_continues_gets_only_new_steps(history: History, autojump_clock: object) -> None:
    await trio.sleep(20.5)
    last = (await history.over(900, 450)).times[-1]
    await trio.sleep(4)
    new = await history.over(900, 450, after=last)
    assert [time - last for time in new.times] == [2, 4]


async def test_days_are_shown_in_few_steps_and_no_unfinished_one(history: History, autojump_clock: object) -> None:
    for _ in range(150):
        serve(200, 0.001)
        await trio.sleep(60)
    steps = await history.over(7 * DAY, 168)
    assert steps.seconds == step_seconds(7 * DAY, 168) == 3600
    assert [time % 3600 for time in steps.times] == [0] * len(steps.times)
    assert len(steps.times) in (2, 3)
    assert steps.columns["requests"][-1] == pytest.approx(1 / 60, rel=0.001)


def test_a_ring_keeps_the_newest_and_little_memory() -> None:
    ring = Ring(60, limits.history_minutes_max)
    for number in range(1, limits.history_minutes_max + 6):
        ring.add(60 * number, Step(requests=number))
    kept = ring.since(0)
    assert len(kept.times) == limits.history_minutes_max
    assert [kept.columns["requests"][place] for place in (0, -1)] == [6, limits.history_minutes_max + 5]
    assert ring.since(kept.times[-3]).times == kept.times[-2:]
    assert sum(column.itemsize * len(column) for column in (ring._times, *ring._columns.values())) < 500_000


def test_a_clock_that_is_set_back_begins_again() -> None:
    ring = Ring(2, 3)
    for time in (100, 102, 102, 104, 106, 50, 52):
        ring.add(time, Step(requests=time))
    assert list(ring.since(0).times) == [50, 52]
    assert list(ring.since(0).columns["requests"]) == [50, 52]


async def test_steps_are_put_together_by_what_they_had() -> None:
    ring = Ring(2, 10)
    ring.add(8, Step(requests=1, median=0.1, late=0.2, used=5))
    ring.add(10, Step(requests=3, median=0.3, late=0.9, used=7))
    ring.add(12, Step(used=8))
    ring.add(14, Step(requests=9))
    both = await put_together(ring.since(0), 3, now=14)
    assert (both.seconds, both.times) == (6, [12])
    found = {name: column[0] for name, column in both.columns.items()}
    assert (found["requests"], found["median"], found["late"], found["used"]) == pytest.approx((4 / 3, 0.25, 0.9, 8))


def test_percentiles_lie_between_bounds() -> None:
    assert percentile((1, 2, 4), (0, 10, 0, 0), 0.5) == 1.5
    assert percentile((1, 2, 4), (98, 0, 2, 0), 0.99) == 3
    assert percentile((1, 2, 4), (0, 0, 0, 7), 0.5) == 4
    assert percentile((1, 2, 4), (0, 0, 0, 0), 0.5) == 0
