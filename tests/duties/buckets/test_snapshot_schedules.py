"""The leader takes the scheduled snapshots, and reports those that are refused."""

from typing import Any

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
