"""No command deletes a locked or held snapshot, and weakening a locking schedule takes as long as its lock."""

import msgspec
import pytest

from mys3d import limits
from mys3d.errors import Reason
from mys3d.model.snapshot_schedules import HOUR_MS, Locks, Retention, ScheduleSettings
from mys3d.registry import buckets, keys, levels, snapshots
from mys3d.registry.commands import (
    ApplyPendingSchedule,
    ChangeSettings,
    CreateLockedSnapshot,
    CreateSnapshot,
    DeleteBucketWithSnapshots,
    DeleteSnapshot,
    LockSnapshot,
    SetProtectedSchedule,
    SetSnapshotSchedule,
)
from mys3d.registry.outcomes import Applied
from mys3d.registry.snapshot_locks import has_protected
from mys3d.registry.snapshot_schedules import pending_of
from mys3d.registry.snapshots import SCHEDULE
from tests.registry.test_snapshot_schedules import MONDAY, names, run

HOUR, DAY = 3600, 86400


def at(machine, hour, command):
    return machine.do(command, time=MONDAY + int(hour * HOUR_MS))


def change(bucket, locks=(None, None, None), alarm=None, cancels=False, **counts):
    return SetProtectedSchedule(SetSnapshotSchedule(bucket, may_lower=True, **counts), locks, alarm, cancels)


def of(machine, bucket, name):
    return snapshots.find(machine.rows, bucket, name)


def deletion(machine, bucket, name):
    return DeleteSnapshot(bucket, name, of(machine, bucket, name).id)


def test_a_lock_is_extended_and_never_shortened_and_ends_by_the_clock_of_the_registry(machine):
    bucket = machine.bucket()
    at(machine, 0, CreateLockedSnapshot(bucket, "s", DAY))
    machine.done(ChangeSettings(day_ms=1000))
    for hour, seconds in ((1, 2 * DAY), (2, 1), (3, 0)):
        assert isinstance(at(machine, hour, LockSnapshot(bucket, "s", of(machine, bucket, "s").id, seconds)), Applied)
    for command in (deletion(machine, bucket, "s"), DeleteBucketWithSnapshots(bucket, "photos")):
        refusal = at(machine, 48.999, command)
        assert refusal.detail == "the snapshot s of photos is locked until 2027-01-06 01:00:00 UTC"
    assert machine.do(CreateLockedSnapshot(bucket, "t", 367 * DAY)).reason is Reason.INVALID_COMMAND
    assert isinstance(at(machine, 49, DeleteBucketWithSnapshots(bucket, "photos")), Applied)


def test_a_schedule_keeps_locked_snapshots_beyond_its_count_and_locks_those_that_exist(machine):
    bucket = machine.bucket()
    machine.done(SetSnapshotSchedule(bucket, hourly=1))
    run(machine, bucket, 0)
    machine.done(change(bucket, (3 * HOUR, None, None)))
    run(machine, bucket, 1, 2)
    assert names(machine, bucket) == ["hourly-04-00", "hourly-04-01", "hourly-04-02"]
    run(machine, bucket, 3)
    assert names(machine, bucket) == ["hourly-04-01", "hourly-04-02", "hourly-04-03"]
    assert SCHEDULE.of(machine.rows, bucket).alarm_percent == limits.mass_change_percent


@pytest.mark.parametrize(
    "fields",
    [
        {"hourly": 1},
        {"daily": 0},
        {"hourly": 0, "daily": 0},
        {"locks": (HOUR, None, None)},
        {"locks": (0, 0, 0)},
        {"alarm": 0},
        {"alarm": 51},
        {"time_zone": "Asia/Tokyo"},
    ],
    ids=str,
)
def test_a_weakening_waits_for_the_longest_lock(machine, fields):
    bucket = machine.bucket()
    machine.done(change(bucket, (2 * HOUR, 5 * HOUR, None), 50, hourly=3, daily=1))
    before, weakening = SCHEDULE.of(machine.rows, bucket).settings, change(bucket, **fields)
    unpermitted = msgspec.structs.replace(weakening, counts=msgspec.structs.replace(weakening.counts, may_lower=False))
    assert machine.do(unpermitted).reason is Reason.HAS_SNAPSHOTS
    at(machine, 0, weakening)
    run(machine, bucket, 0, 1, 2, 3, 4)
    at(machine, 4.999, ApplyPendingSchedule(bucket))
    assert SCHEDULE.of(machine.rows, bucket).settings == before
    at(machine, 5, ApplyPendingSchedule(bucket))
    after = SCHEDULE.of(machine.rows, bucket)
    assert (after.settings if after else ScheduleSettings()) == weakening.changed(before) != before
    assert machine.do(deletion(machine, bucket, "hourly-2027-01-04-04")).reason is Reason.SNAPSHOT_PROTECTED


def test_a_pending_change_is_not_widened_for_free_and_can_be_cancelled(machine):
    bucket = machine.bucket()
    machine.done(change(bucket, (None, DAY, None), 50, daily=5))
    at(machine, 0, SetSnapshotSchedule(bucket, hourly=2, daily=4, may_lower=True))
    assert SCHEDULE.of(machine.rows, bucket).retention == Retention(2, 5), "what strengthens applies at once"
    at(machine, 1, change(bucket, hourly=3))
    assert pending_of(machine.rows, bucket).due_at == MONDAY + 24 * HOUR_MS
    at(machine, 23, change(bucket, (None, 0, None)))
    pending = pending_of(machine.rows, bucket)
    assert (pending.settings, pending.due_at) == (ScheduleSettings(Retention(3, 4), Locks(), 50), MONDAY + 47 * HOUR_MS)
    machine.done(change(bucket, cancels=True))
    at(machine, 99, ApplyPendingSchedule(bucket))
    assert SCHEDULE.of(machine.rows, bucket).settings == ScheduleSettings(Retention(3, 5), Locks(daily=DAY), 50)


def test_a_locking_schedule_protects_the_machines_also_while_no_snapshot_is_locked(machine):
    bucket = machine.bucket()
    machine.done(change(bucket, alarm=50, daily=7))
    assert not has_protected(machine.rows)
    machine.done(change(bucket, (None, HOUR, None)))
    assert has_protected(machine.rows), "before its first snapshot"
    run(machine, bucket, 0)
    at(machine, 2, change(bucket, daily=0))
    assert has_protected(machine.rows), "between two locks"
    at(machine, 3, ApplyPendingSchedule(bucket))
    assert not has_protected(machine.rows)


def test_counts_and_locks_have_to_fit(machine):
    bucket = machine.bucket()
    assert "721 hourly" in machine.do(change(bucket, (30 * DAY, None, None), hourly=24)).detail
    assert "no daily snapshots" in machine.do(change(bucket, (None, DAY, None), hourly=24)).detail
    assert "needs a schedule" in machine.do(change(bucket, alarm=10)).detail


def test_locks_starve_neither_the_schedule_nor_a_restore(machine, monkeypatch):
    monkeypatch.setattr(limits, "snapshots_max", 14)
    bucket = machine.bucket()
    machine.done(change(bucket, (2 * HOUR, None, None), hourly=2))
    for hour in range(12):
        run(machine, bucket, hour)
        newest = snapshots.of_bucket(machine.rows, bucket)[-1]
        assert newest.name == f"hourly-2027-01-04-{hour:02}"
        machine.do(LockSnapshot(bucket, newest.name, newest.id, 300 * DAY))
        machine.do(CreateLockedSnapshot(bucket, f"mine-{hour}", 300 * DAY))
    assert machine.do(CreateLockedSnapshot(bucket, "more", DAY)).reason is Reason.TOO_MANY
    assert machine.do(change(bucket, hourly=4)).reason is Reason.TOO_MANY
    undo = machine.done(CreateSnapshot(bucket, "undo"))
    assert machine.do(LockSnapshot(bucket, "undo", undo.index, DAY)).reason is Reason.TOO_MANY


def test_without_locks_the_rows_are_those_of_level_3_and_locks_need_level_4(machine):
    bucket = machine.bucket()
    machine.done(SetSnapshotSchedule(bucket, hourly=1))
    run(machine, bucket, 0)
    assert len(msgspec.msgpack.decode(machine.rows.get(keys.snapshot(bucket, "hourly-2027-01-04-00")))) == 7
    assert len(msgspec.msgpack.decode(machine.rows.get(keys.bucket_name(bucket)))) == 8
    assert len(msgspec.msgpack.decode(buckets.document(machine.rows, bucket, SCHEDULE.kind)[1:])) == 4
    assert not list(machine.rows.scan(*keys.stretch(keys.PROTECTION)))
    new = (change(bucket), CreateLockedSnapshot(bucket, "s", 1), LockSnapshot(bucket, "s", 1, 1))
    assert {levels.level_of(command) for command in new} == {4}
