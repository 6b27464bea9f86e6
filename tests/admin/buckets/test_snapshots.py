"""Snapshots are taken, listed and deleted through the admin API."""

from typing import Any

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets import snapshots
from mys3d.admin.buckets.snapshots import schedule_snapshots
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.model.names import ObjectKey
from mys3d.registry import members
from mys3d.registry.commands import DeleteObjects
from mys3d.registry.transaction import Overlay
from tests.admin.buckets.test_contents import put, refused


async def test_a_snapshot_is_listed_with_what_only_it_holds(make_grid: Any, monkeypatch: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    assert await snapshots.list_snapshots(ports, calls.ListSnapshots()) == snapshots.SnapshotPage([])
    await put(grid, "a", "b")
    taken = await snapshots.create_snapshot(ports, calls.CreateSnapshot("photos", "first"))
    await ports.registry.propose(DeleteObjects(grid.bucket, (ObjectKey("a"),)))
    (own,) = (await snapshots.list_snapshots(ports, calls.ListSnapshots("photos"))).buckets
    assert (own.snapshots, taken.objects_count, own.snapshot_count) == ([taken], 2, 1)
    monkeypatch.setattr(limits, "snapshots_listed_max", 1)
    assert await snapshots.list_snapshots(ports, calls.ListSnapshots()) == snapshots.SnapshotPage([own], "photos")
    assert await snapshots.list_snapshots(ports, calls.ListSnapshots(after="photos")) == snapshots.SnapshotPage([])


async def test_a_repeated_call_takes_and_deletes_no_second_snapshot(make_grid: Any) -> None:
    ports = (await make_grid(1))[0].ports
    create = calls.CreateSnapshot("photos", "first")
    delete = calls.DeleteSnapshot("photos", "first", (await snapshots.create_snapshot(ports, create)).id)
    assert (await refused(snapshots.create_snapshot(ports, create))).reason is Reason.NAME_TAKEN
    await snapshots.delete_snapshot(ports, delete)
    await snapshots.create_snapshot(ports, create)
    assert (await refused(snapshots.delete_snapshot(ports, delete))).reason is Reason.NO_SUCH_SNAPSHOT


async def test_the_time_zone_of_a_schedule_is_checked_and_stays_until_it_is_changed(make_grid: Any) -> None:
    ports = (await make_grid(1))[0].ports

    async def zone_after(**fields: Any) -> str:
        return (await schedule_snapshots(ports, calls.ScheduleSnapshots("photos", **fields))).time_zone

    with pytest.raises(Rejected, match="photos has no schedule"):
        await zone_after(time_zone="Europe/Berlin")
    with pytest.raises(Rejected, match="no time zone 'Berlin'"):
        await zone_after(daily=1, time_zone="Berlin")
    assert await zone_after(daily=1, time_zone="UTC") == "", "older members can apply this"
    zones = [await zone_after(time_zone="Europe/Berlin"), await zone_after(daily=2), await zone_after(time_zone="")]
    assert zones == ["Europe/Berlin", "Europe/Berlin", "UTC"]


async def test_locks_and_alarms_wait_for_the_upgrade_and_plain_snapshots_do_not(make_grid: Any) -> None:
    ports = (await make_grid(1))[0].ports
    tx = Overlay(ports.registry.view())
    members.put_member(tx, replace(members.members(tx)[0], level=3))
    ports.registry.rows.commit(tx.writes())
    await snapshots.create_snapshot(ports, calls.CreateSnapshot("photos", "plain"))
    await schedule_snapshots(ports, calls.ScheduleSnapshots("photos", daily=1))
    for handler, request in (
        (snapshots.create_snapshot, calls.CreateSnapshot("photos", "locked", 60)),
        (snapshots.lock_snapshot, calls.LockSnapshot("photos", "plain", 60)),
        (schedule_snapshots, calls.ScheduleSnapshots("photos", daily_lock_seconds=60)),
        (schedule_snapshots, calls.ScheduleSnapshots("photos", alarm_percent=50)),
    ):
        with pytest.raises(Unavailable, match=r"upgrade .* first"):
            await handler(ports, request)


async def test_machines_can_be_changed_again_when_the_last_lock_has_ended(make_grid: Any, autojump_clock: Any) -> None:
    ports = (await make_grid(1))[0].ports
    await snapshots.create_snapshot(ports, calls.CreateSnapshot("photos", "locked", 60))
    assert (await refused(snapshots.check_none_protected(ports, "token"))).reason is Reason.SNAPSHOT_PROTECTED
    autojump_clock.jump(61)
    await snapshots.check_none_protected(ports, "token")
