"""The leader takes the scheduled snapshots, and reports those that are refused."""

from datetime import datetime
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.duties.buckets.snapshot_schedules import SnapshotSchedules
from mys3d.duties.duty import run_duties
from mys3d.duties.monitoring.registry_warnings import Watchlist
from mys3d.registry import queries, snapshots
from mys3d.registry.commands import CreateSnapshot, DeleteSnapshot, SetSnapshotSchedule


async def test_every_hour_has_one_snapshot_across_changes_of_the_leader(
    make_grid: Any, nursery: trio.Nursery, autojump_clock: Any
) -> None:
    grid = await make_grid(3)
    registry = grid[0].ports.registry
    for node in grid.ids[1:]:
        await registry.set_voter(node, True)
    await nursery.start(run_duties, [SnapshotSchedules(node.ports).duty for node in grid.nodes])
    await registry.propose(SetSnapshotSchedule(grid.bucket, hourly=9))
    await trio.sleep(1)
    before = queries.applied(registry.view())[0]
    for _ in range(4):
        assert grid.cluster.hand_over(grid.cluster.leader())
        await trio.sleep(1800)
    assert len(snapshots.of_bucket(registry.view(), grid.bucket)) == 3
    assert queries.applied(registry.view())[0] == before + 2


async def test_without_a_schedule_nothing_is_read_or_written(
    make_grid: Any, nursery: trio.Nursery, autojump_clock: Any
) -> None:
    ports = (await make_grid(1))[0].ports
    duty, before = SnapshotSchedules(ports).duty, queries.applied(ports.registry.view())
    await nursery.start(run_duties, [duty])
    await trio.sleep(61)
    looked_at = duty.work.looked_at
    await trio.sleep(86_400)
    assert looked_at
    assert (duty.work.looked_at, queries.applied(ports.registry.view())) == (looked_at, before)


async def test_a_refused_snapshot_is_a_warning_until_there_is_room(
    make_grid: Any, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: Any
) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    mine = await ports.registry.propose(CreateSnapshot(grid.bucket, "mine"))
    await nursery.start(run_duties, [SnapshotSchedules(ports).duty, Watchlist(ports).duty])
    await ports.registry.propose(SetSnapshotSchedule(grid.bucket, hourly=1))
    await trio.sleep(1)
    taken = snapshots.of_bucket(ports.registry.view(), grid.bucket)
    monkeypatch.setattr(limits, "snapshots_max", 2)
    await trio.sleep(3610)
    (warning,) = cluster_warnings(ports)
    assert warning.text.startswith("The schedule of photos cannot take its snapshot: photos has 2 snapshots")
    assert snapshots.of_bucket(ports.registry.view(), grid.bucket) == taken
    await ports.registry.propose(DeleteSnapshot(grid.bucket, "mine", mine.index))
    await trio.sleep(61)
    assert cluster_warnings(ports) == []
    assert [each.id > taken[-1].id for each in snapshots.of_bucket(ports.registry.view(), grid.bucket)] == [True]


@pytest.mark.parametrize(
    ("zone", "begin", "names"),
    [
        ("Europe/Berlin", "2026-10-25T01:50+02:00", "h-10-25-01 d-10-25 h-10-25-02 h-10-25-02-2 h-10-25-03"),
        ("Europe/Berlin", "2026-03-29T00:50+01:00", "h-03-29-00 d-03-29 h-03-29-01 h-03-29-03 h-03-29-04"),
        ("Asia/Kolkata", "2026-05-01T22:50+05:30", "h-05-01-22 d-05-01 h-05-01-23 h-05-02-00 d-05-02 h-05-02-01"),
        ("America/Santiago", "2026-09-05T23:50-04:00", "h-09-05-23 d-09-05 h-09-06-01 d-09-06 h-09-06-02 h-09-06-03"),
    ],
)
async def test_snapshots_follow_the_clocks_of_their_zone(
    make_grid: Any, nursery: trio.Nursery, autojump_clock: Any, zone: str, begin: str, names: str
) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    grid.cluster.believe(ports.clock)
    ports.clock.date = int(1000 * datetime.fromisoformat(begin).timestamp())
    await nursery.start(run_duties, [SnapshotSchedules(ports).duty])
    await ports.registry.propose(SetSnapshotSchedule(grid.bucket, hourly=9, daily=9, time_zone=zone))
    await trio.sleep(2 * 3600 + 601)
    found = [each.name for each in snapshots.of_bucket(ports.registry.view(), grid.bucket)]
    assert found == names.replace("h-", "hourly-2026-").replace("d-", "daily-2026-").split()
