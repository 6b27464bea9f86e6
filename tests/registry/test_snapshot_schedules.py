"""A schedule takes one snapshot in each period, keeps them by count, and cannot be crowded out."""

from mys3d import limits
from mys3d.errors import Reason
from mys3d.model.snapshot_schedules import HOUR_MS, Period
from mys3d.registry import snapshots
from mys3d.registry.commands import CreateSnapshot, SetSnapshotSchedule, TakeScheduledSnapshot
from mys3d.registry.snapshots import SCHEDULE

MONDAY = 1_799_020_800_000  # 2027-01-04T00:00Z


def command_at(machine, bucket, hour, period=Period.HOURLY):
    time = MONDAY + int(hour * HOUR_MS)
    return TakeScheduledSnapshot(bucket, period, time, SCHEDULE.of(machine.rows, bucket).taken.get(period))


def run(machine, bucket, *hours):
    for hour in hours:
        for period in Period:
            command = command_at(machine, bucket, hour, period)
            machine.do(command, time=command.time)


def names(machine, bucket):
    return [each.name.replace("-2027-01", "") for each in snapshots.of_bucket(machine.rows, bucket)]


def scheduled(machine, **counts):
    bucket = machine.bucket()
    machine.done(SetSnapshotSchedule(bucket, **counts))
    return bucket


def test_each_period_gets_one_snapshot_and_only_the_oldest_scheduled_ones_are_deleted(machine):
    bucket = scheduled(machine, hourly=2, daily=2)
    machine.done(CreateSnapshot(bucket, "mine"))
    run(machine, bucket, 0, 0.5, 1, 2, 24, 24.9)
    assert names(machine, bucket) == ["mine", "daily-04", "hourly-04-02", "hourly-05-00", "daily-05"]


def test_a_new_leader_whose_clock_is_behind_and_a_late_command_take_nothing(machine):
    bucket = scheduled(machine, hourly=1)
    late = command_at(machine, bucket, 0)
    run(machine, bucket, 0, 5, 4.999)
    machine.done(late)
    assert names(machine, bucket) == ["hourly-04-05"]


def test_a_jump_of_the_clocks_costs_one_snapshot_and_the_schedule_resumes_after_its_correction(machine):
    bucket = scheduled(machine, hourly=4)
    run(machine, bucket, 0, 1, 2, 3, 365 * 24)
    assert names(machine, bucket) == ["hourly-04-01", "hourly-04-02", "hourly-04-03", "hourly-2028-01-04-00"]
    run(machine, bucket, 3.5, 4)
    assert names(machine, bucket) == ["hourly-04-02", "hourly-04-03", "hourly-2028-01-04-00", "hourly-04-04"]


def test_a_snapshot_is_not_taken_ahead_of_the_clock_of_the_registry(machine):
    bucket = scheduled(machine, hourly=4)
    machine.do(command_at(machine, bucket, 9), time=MONDAY)
    assert names(machine, bucket) == ["hourly-04-00"]


def test_lowering_needs_consent_and_turning_off_keeps_the_snapshots(machine):
    bucket = scheduled(machine, hourly=3)
    run(machine, bucket, 0, 1, 2)
    for count in (0, 2):
        assert machine.do(SetSnapshotSchedule(bucket, hourly=count)).reason is Reason.HAS_SNAPSHOTS
    machine.done(SetSnapshotSchedule(bucket, hourly=2, may_lower=True))
    machine.done(SetSnapshotSchedule(bucket, hourly=0, may_lower=True))
    assert SCHEDULE.of(machine.rows, bucket) is None
    machine.done(SetSnapshotSchedule(bucket, hourly=1))
    run(machine, bucket, 2, 3, 4)
    assert names(machine, bucket) == ["hourly-04-01", "hourly-04-02", "hourly-04-04"]


def test_snapshots_by_hand_take_neither_the_room_nor_the_names_of_a_schedule(machine, monkeypatch):
    monkeypatch.setattr(limits, "snapshots_max", 6)
    bucket = scheduled(machine, hourly=2)
    assert machine.do(CreateSnapshot(bucket, "hourly-2027-01-04-00")).reason is Reason.INVALID_COMMAND
    machine.done(CreateSnapshot(bucket, "a"))
    machine.done(CreateSnapshot(bucket, "b"))
    assert machine.do(CreateSnapshot(bucket, "c")).reason is Reason.TOO_MANY
    assert "delete 3 of them first" in machine.do(SetSnapshotSchedule(bucket, daily=3)).detail
    assert machine.do(SetSnapshotSchedule(bucket, daily=239)).reason is Reason.INVALID_COMMAND
    run(machine, bucket, 0, 1, 2)
    assert names(machine, bucket) == ["a", "b", "hourly-04-01", "hourly-04-02"]


def test_the_largest_schedule_is_lowered_in_one_command(machine):
    bucket = scheduled(machine, hourly=limits.scheduled_snapshots_max)
    for number in range(limits.scheduled_snapshots_max):
        machine.done(CreateSnapshot(bucket, f"s{number}", "hourly"))
    machine.done(SetSnapshotSchedule(bucket, hourly=1, may_lower=True))
    assert names(machine, bucket) == ["s239"]
    assert machine.most_rows <= limits.command_rows_max


def test_a_period_that_replaces_another_needs_room_beside_the_snapshots_that_stay(machine, monkeypatch):
    monkeypatch.setattr(limits, "snapshots_max", 6)
    bucket = scheduled(machine, hourly=4)
    run(machine, bucket, 0, 1, 2, 3)
    outcome = machine.do(SetSnapshotSchedule(bucket, hourly=0, daily=4, may_lower=True))
    assert outcome.reason is Reason.TOO_MANY
    assert {each.schedule for each in snapshots.of_bucket(machine.rows, bucket)} == {"hourly"}
