"""A mass change raises the alarm at once, and holds the last good snapshot until it is released."""

import pytest

from mys3d.errors import Reason
from mys3d.model.buckets import Versioning
from mys3d.registry import mass_changes, snapshots
from mys3d.registry.commands import (
    CreateSnapshot,
    DeleteBucketWithSnapshots,
    ReleaseSnapshots,
    RenameObject,
    SetTrash,
    SetVersioning,
    TagVersion,
)
from mys3d.registry.versions import live
from tests.registry import conftest as make
from tests.registry.test_appends import appending
from tests.registry.test_snapshot_locks import change, deletion
from tests.registry.test_snapshot_schedules import names, run

KEYS = [f"k{number}" for number in range(10)]


def held(machine, bucket):
    return [each.name for each in mass_changes.held(machine.rows, bucket, snapshots.of_bucket(machine.rows, bucket))]


def watched(machine, **counts):
    """A bucket with ten objects of one size, and the first snapshots of a schedule with an alarm."""
    bucket = machine.upgraded().bucket()
    for key in KEYS:
        machine.done(make.put(bucket, key, key))
    machine.done(change(bucket, alarm=50, **counts))
    run(machine, bucket, 0)
    return bucket


DAMAGE = {
    "delete": lambda _, bucket, key: [make.delete(bucket, key)],
    "overwrite": lambda _, bucket, key: [make.put(bucket, key, "xx")],
    "rename": lambda machine, bucket, key: [
        RenameObject(bucket, f"{key}.crypt", key, live(machine.rows, bucket, key).id, None)
    ],
    "append first": lambda machine, bucket, key: [appending(machine, bucket, key, "x"), make.delete(bucket, key)],
    "versioning": lambda _, bucket, key: [SetVersioning(bucket, Versioning.ENABLED), make.delete(bucket, key)],
    "trash": lambda _, bucket, key: [SetTrash(bucket, 7), make.delete(bucket, key)],
    "snapshots": lambda _, bucket, key: [CreateSnapshot(bucket, key), make.delete(bucket, key)],
}


@pytest.mark.parametrize("kind", DAMAGE)
def test_a_mass_change_holds_the_last_good_snapshot_while_later_ones_rotate(machine, kind):
    bucket = watched(machine, hourly=1)
    for key in KEYS[:5]:
        assert kind == "append first" or not held(machine, bucket)
        for command in DAMAGE[kind](machine, bucket, key):
            machine.done(command)
    assert held(machine, bucket) == ["hourly-2027-01-04-00"]
    run(machine, bucket, 1, 2, 3)
    assert [name for name in names(machine, bucket) if name not in KEYS] == ["hourly-04-00", "hourly-04-03"]
    machine.done(change(bucket, hourly=0))
    removal, alarm = deletion(machine, bucket, "hourly-2027-01-04-00"), mass_changes.alarm_of(machine.rows, bucket)
    for command in (removal, DeleteBucketWithSnapshots(bucket, "photos")):
        assert machine.do(command).reason is Reason.SNAPSHOT_PROTECTED
    assert machine.do(ReleaseSnapshots(bucket, alarm.id - 1)).reason is Reason.SOURCE_CHANGED
    machine.done(ReleaseSnapshots(bucket, alarm.id))
    machine.done(removal)


def test_tags_appends_new_objects_and_one_busy_key_raise_no_alarm(machine):
    bucket = watched(machine, hourly=1)
    for key in KEYS:
        machine.done(make.put(bucket, "k0", "xx"))
        machine.done(TagVersion(bucket, key, None, (("a", "b"),)))
        machine.done(make.put(bucket, f"new-{key}", "xx"))
        machine.done(make.delete(bucket, f"new-{key}"))
    for key in KEYS:
        machine.done(appending(machine, bucket, key, "x"))
    assert [each.lost_percent for each in mass_changes.baselines_of(machine.rows, bucket).periods] == [10]


def test_a_change_that_takes_hours_is_seen_against_the_daily_snapshot(machine):
    bucket = watched(machine, hourly=1, daily=1)
    for hour, key in enumerate(KEYS[:5], 1):
        run(machine, bucket, hour)
        machine.done(make.put(bucket, key, "xx"))
    assert held(machine, bucket) == ["daily-2027-01-04"]
    machine.done(ReleaseSnapshots(bucket, mass_changes.alarm_of(machine.rows, bucket).id))
    machine.done(make.delete(bucket, "k9"))
    assert mass_changes.alarm_of(machine.rows, bucket) is None


def test_one_large_object_raises_the_alarm_and_an_older_snapshot_stands_in_for_a_deleted_one(machine):
    bucket = watched(machine, hourly=3)
    machine.done(make.put(bucket, "large", "x" * 30))
    run(machine, bucket, 1)
    machine.done(deletion(machine, bucket, "hourly-2027-01-04-01"))
    machine.done(make.delete(bucket, "large"))
    assert held(machine, bucket) == ["hourly-2027-01-04-00"]


@pytest.mark.parametrize(("daily", "expected"), [(0, ["weekly-2027-01-04"]), (1, [])])
def test_weeks_count_only_in_a_schedule_that_has_nothing_else(machine, daily, expected):
    bucket = watched(machine, daily=daily, weekly=1)
    for day, key in enumerate(KEYS[:6], 1):
        run(machine, bucket, 24 * day)
        machine.done(make.put(bucket, key, "xx"))
    assert held(machine, bucket) == expected


@pytest.mark.parametrize("added", ["hourly", "daily"])
def test_adding_a_series_does_not_end_the_count_of_the_week(machine, added):
    bucket = watched(machine, weekly=1)
    machine.done(make.delete(bucket, "k0"))
    machine.done(change(bucket, **{added: 1}))
    for day, key in enumerate(KEYS[1:5], 1):
        machine.done(make.put(bucket, key, "xx"))
        run(machine, bucket, 24 * day)
    assert held(machine, bucket) == ["weekly-2027-01-04"]
    run(machine, bucket, 24 * 7)
    assert [each.period for each in mass_changes.baselines_of(machine.rows, bucket).periods] == [added]
