"""The rules of a restore: late and repeated commands, and the snapshots that it needs."""

import pytest

from mys3d import limits
from mys3d.model.acl import Acl
from mys3d.model.restores import Action, Blocker, Obstacle, RestoreScope, State
from mys3d.model.snapshot_schedules import Period
from mys3d.registry import commands, invariants, keys, queries, restores, snapshots
from mys3d.registry.commands import AdvanceRestore, BeginRestore, CancelRestore, DeleteSnapshot, RestoreKey


@pytest.fixture
def job(machine, make):
    """It has the keys a, which has parts, and b to bring back."""
    bucket = machine.bucket()
    machine.in_parts(bucket, "a")
    machine.done(make.put(bucket, "b", "old"))
    snapshot = machine.done(commands.CreateSnapshot(bucket, "monday")).index
    machine.done(make.delete_many(bucket, "ab"))
    machine.done(BeginRestore(bucket, "monday", snapshot, "undo"))
    yield restores.unfinished(machine.rows, bucket)
    assert invariants.violations(machine.rows) == []


def test_a_repeated_command_does_not_bring_back_what_a_client_deleted(machine, make, job):
    command = RestoreKey(job.bucket, job.id, "a", Action.RECREATE)
    assert machine.done(command).index == queries.live(machine.rows, job.bucket, "a").id
    machine.done(make.delete(job.bucket, "a"))
    for step in (command, AdvanceRestore(job.bucket, job.id, "", "b"), command):
        machine.done(step)
    assert queries.live(machine.rows, job.bucket, "a") is None
    assert restores.unfinished(machine.rows, job.bucket).totals == {Action.RECREATE: (1, 6)}
    assert make.reason(machine.do(AdvanceRestore(job.bucket, job.id, "", None))) == "no-such-restore"


def test_a_write_after_the_check_stays_and_is_reported(machine, make, job):
    written = machine.done(make.put(job.bucket, "a", "new")).index
    machine.done(RestoreKey(job.bucket, job.id, "a", Action.RECREATE))
    machine.done(CancelRestore(job.bucket, job.id))
    ended = restores.last_ended(machine.rows, job.bucket)
    assert (ended.state, ended.left_out) == (State.CANCELLED, (("a", restores.CONFLICT),))
    assert queries.live(machine.rows, job.bucket, "a").id == written
    assert make.reason(machine.do(RestoreKey(job.bucket, job.id, "b", Action.RECREATE))) == "no-such-restore"


def test_a_key_gets_no_other_action_or_acl_than_was_checked(machine, make, job):
    assert (
        make.reason(machine.do(RestoreKey(job.bucket, job.id, "b", Action.RECREATE, Acl("ann", ())))) == "key-changed"
    )
    assert make.reason(machine.do(RestoreKey(job.bucket, job.id, "b", Action.DELETE))) == "key-changed"


def test_both_snapshots_and_the_bucket_stay_until_it_ends(machine, make, job):
    whole = commands.DeleteBucketWithSnapshots(job.bucket, "photos")
    again = BeginRestore(job.bucket, "monday", job.snapshot, "other")
    for command in (DeleteSnapshot(job.bucket, "monday", job.snapshot), DeleteSnapshot(job.bucket, "undo", job.id)):
        assert make.reason(machine.do(command)) == "still-needed"
    assert [make.reason(machine.do(command)) for command in (whole, again)] == ["still-needed"] * 2
    machine.done(CancelRestore(job.bucket, job.id))
    machine.done(whole)
    assert list(machine.rows.scan(*keys.stretch(keys.RESTORES))) == []


def test_a_schedule_keeps_the_snapshot_that_is_being_restored(machine):
    def names_after(hour):
        time, taken = 1_800_000_000_000 + hour * 3_600_000, snapshots.SCHEDULE.of(machine.rows, bucket).taken
        machine.do(commands.TakeScheduledSnapshot(bucket, Period.HOURLY, time, taken.get(Period.HOURLY)), time=time)
        return [each.name[-2:] for each in snapshots.of_bucket(machine.rows, bucket) if each.schedule]

    bucket = machine.bucket()
    machine.done(commands.SetSnapshotSchedule(bucket, hourly=1))
    assert names_after(0) == ["08"]
    (source,) = snapshots.of_bucket(machine.rows, bucket)
    begun = machine.done(BeginRestore(bucket, source.name, source.id, "undo"))
    assert [names_after(1), names_after(2)] == [["08", "09"], ["08", "10"]]
    machine.done(AdvanceRestore(bucket, begun.index, "", None))
    assert names_after(3) == ["11"]


def test_nothing_begins_beyond_the_limit_of_restores(machine, make, job, monkeypatch):
    monkeypatch.setattr(limits, "restores_max", 1)
    other = machine.bucket("other")
    snapshot = machine.done(commands.CreateSnapshot(other, "monday")).index
    assert make.reason(machine.do(BeginRestore(other, "monday", snapshot, "undo"))) == "too-many"
    assert make.reason(machine.do(BeginRestore(other, "monday", snapshot + 1, "undo"))) == "no-such-snapshot"


def test_malformed_commands_are_refused(machine, make, job):
    for command in (
        BeginRestore(job.bucket, "monday", job.snapshot, "Not a name"),
        BeginRestore(job.bucket, "monday", job.snapshot, "x", RestoreScope(is_key=True)),
        RestoreKey(-1, job.id, "a", Action.RECREATE),
        AdvanceRestore(job.bucket, job.id, "b", "a"),
        AdvanceRestore(job.bucket, job.id, "", "a", Obstacle(Blocker.QUOTA, "a", "x" * 999)),
    ):
        assert make.reason(machine.do(command)) == "invalid-command"
