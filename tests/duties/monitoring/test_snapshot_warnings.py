"""A mass change and a weakened schedule are warnings from the entry that causes them until their end."""

from typing import Any

from mys3d.admin import calls
from mys3d.admin.buckets.snapshots import release_snapshots, schedule_snapshots
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.duties.buckets.snapshot_schedules import SnapshotSchedules
from mys3d.registry.commands import DeleteObjects
from mys3d.registry.snapshots import SCHEDULE
from tests.admin.buckets.test_contents import put


async def test_both_warnings_begin_and_end(make_grid: Any, autojump_clock: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    duty = SnapshotSchedules(ports)
    await put(grid, "a", "b")
    await schedule_snapshots(
        ports, calls.ScheduleSnapshots("photos", daily=2, daily_lock_seconds=7200, alarm_percent=50)
    )
    await duty.take_due()
    assert cluster_warnings(ports) == []
    await ports.registry.propose(DeleteObjects(grid.bucket, ("a",)))
    await schedule_snapshots(ports, calls.ScheduleSnapshots("photos", daily=0))
    change, weakened = cluster_warnings(ports)
    assert "50 % of photos" in change.text and "Held snapshots: daily-" in change.text
    assert weakened.commands == ("mys3d snapshot schedule photos --cancel-pending",)
    await release_snapshots(ports, calls.ReleaseSnapshots("photos"))
    for seconds, expected in ((3600, [weakened]), (3700, [])):
        autojump_clock.jump(seconds)
        await duty.take_due()
        assert cluster_warnings(ports) == expected
    assert SCHEDULE.of(ports.registry.view(), grid.bucket) is None
