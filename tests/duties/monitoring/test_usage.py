"""Gauges and trends follow the counters."""

from typing import Any

import trio

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.monitoring.usage import FULLEST, OBJECTS, Usage
from mys3d.errors import Unavailable
from mys3d.model.names import BucketName, Instant
from mys3d.model.usage import Quota
from mys3d.registry.commands import LimitBucket
from tests.admin.buckets.test_contents import put


async def test_a_scrape_has_the_present_figures_or_none(make_grid: Any, monkeypatch: Any) -> None:
    grid = await make_grid(1)
    ports, usage = grid[0].ports, Usage(grid[0].ports)
    await ports.registry.propose(LimitBucket(grid.bucket, Quota(objects_max=4)))
    await put(grid, "a", "b")
    await usage.measure()
    assert (OBJECTS.series["current",], FULLEST.series) == (2, {("bucket",): 0.5, ("user",): 0})

    async def scan(_: object) -> object:
        raise Unavailable("the rows cannot be read")

    monkeypatch.setattr(ports.registry, "scan", scan)
    await usage.measure()
    assert OBJECTS.series == {}


async def test_a_trend_gets_a_point_each_hour(make_grid: Any, nursery: trio.Nursery, autojump_clock: Any) -> None:
    usage = Usage((await make_grid(1))[0].ports)
    await nursery.start(run_duties, [usage.duty])
    await trio.sleep(2 * limits.usage_tick_seconds + 1)
    await usage.note_trends()
    assert len(usage.trends.of(BucketName("photos"), Instant(0)).points) == 2
