"""Background work rests while any node serves requests."""

from dataclasses import replace

import trio

from mys3d import limits
from mys3d.duties.cluster_load import ClusterLoad
from mys3d.runtime.meters import Traffic


async def test_work_rests_in_proportion_after_a_request_here_or_elsewhere(make_grid, autojump_clock, monkeypatch):
    grid = await make_grid(2)
    load, status = ClusterLoad(grid[0].ports), await grid[1].service.on_status()

    async def on_status():
        return status

    async def rest():
        await trio.sleep(limits.cluster_busy_seconds)
        await load.refresh()
        began = trio.current_time()
        await load.rest(0.5, 4)
        return trio.current_time() - began

    monkeypatch.setattr(grid[1].service, "on_status", on_status)
    assert await rest() == 0
    status = replace(status, traffic=Traffic({"GetObject": {"200": 10**12}}))
    assert [await rest(), await rest()] == [2, 0]
    grid[0].ports.pace.requested_bytes += 1
    assert [await rest(), await rest()] == [2, 0]
