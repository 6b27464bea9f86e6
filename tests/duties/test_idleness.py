"""An idle cluster writes no log entries, and still finds differences and garbage."""

import pytest
import trio

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.gc.collector import Collector, Epochs
from mys3d.duties.monitoring.registry_comparison import Comparison
from mys3d.registry.commands import ChangeSettings, CondemnRows

PERIOD_SECONDS = 20
SETTLED_SECONDS = (limits.gc_idle_epochs + 3) * 1.25 * PERIOD_SECONDS
ROT = (b"t" + b"x" * 32, b"rot")


@pytest.fixture
async def idle(make_grid, nursery, monkeypatch):
    """Three nodes whose duties have had the time to come to rest."""
    monkeypatch.setattr(limits, "idle_pause_seconds", 3 * SETTLED_SECONDS)
    monkeypatch.setattr(limits, "compare_rows_max", 20)
    grid = await make_grid(3)
    await grid[0].ports.registry.propose(ChangeSettings(gc_period_ms=1000 * PERIOD_SECONDS))
    grid[2].missing.reconciling = grid[1].missing.reconciling = False
    duties = [Comparison(grid[0].ports).duty, Epochs(grid[0].ports).duty]
    await nursery.start(run_duties, duties)
    grid.condemned = []
    grid[0].ports.registry.subscribe(
        lambda entries: grid.condemned.extend(e.command.node for e in entries if isinstance(e.command, CondemnRows))
    )
    await trio.sleep(SETTLED_SECONDS)
    return grid


async def test_an_idle_cluster_logs_nothing(idle, autojump_clock):
    count = len(idle.cluster.log)
    await trio.sleep(SETTLED_SECONDS)
    assert len(idle.cluster.log) == count


@pytest.mark.parametrize("news", ["a change", "a restart", "a long pause"])
async def test_a_difference_in_an_idle_cluster_is_found(idle, autojump_clock, news):
    idle[2].ports.registry.rows.commit([ROT])
    if news == "a change":
        await idle[0].ports.registry.propose(ChangeSettings())
    elif news == "a restart":
        idle[2].missing.began = trio.current_time()
    else:
        await trio.sleep(2 * SETTLED_SECONDS)
    await trio.sleep(SETTLED_SECONDS)
    assert set(idle.condemned) == {idle.ids[2]}


async def test_blobs_of_an_upload_that_never_reached_the_log_are_collected(idle, autojump_clock, nursery):
    await nursery.start(run_duties, [Collector(idle[1].ports, idle[1].missing).duty])
    await trio.sleep(PERIOD_SECONDS)
    orphan = await idle.hold(b"garbage", [1])
    await trio.sleep(5 * PERIOD_SECONDS)
    assert idle.holders(orphan) == set()


async def test_epochs_go_on_while_a_node_has_garbage(idle, autojump_clock):
    idle[1].ports.garbage.blobs_count = 1
    await trio.sleep(SETTLED_SECONDS)
    count = len(idle.cluster.log)
    await trio.sleep(2 * PERIOD_SECONDS)
    assert len(idle.cluster.log) > count
