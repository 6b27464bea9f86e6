"""A bucket with a trash can come back after it was deleted."""

from mys3d.errors import Reason
from mys3d.model.cors import CorsRule
from mys3d.registry import counters, deleted_buckets, invariants, keys, queries
from mys3d.registry.commands import DeleteBucket, DeleteUser, PurgeBucket, SetCors, UndoBucket
from mys3d.registry.documents import POLICY, BucketPolicy
from tests.registry.test_quotas import ANN
from tests.registry.test_trash import release_all, with_trash


def emptied(machine, make):
    bucket = with_trash(machine)
    machine.done(POLICY.put(bucket, BucketPolicy("{}")))
    machine.done(SetCors(bucket, (CorsRule(("GET",), ("*",)),)))
    machine.done(make.put(bucket, "k", "one"))
    machine.done(make.delete(bucket, "k"))
    return bucket


def state(machine):
    of_log = (keys.APPLIED, keys.NOW, keys.OUTCOMES, keys.OUTCOMES_AT, keys.OPEN_LIST)
    assert invariants.violations(machine.rows) == []
    return [row for row in machine.rows.rows() if not row[0].startswith(of_log)]


def test_it_comes_back_with_every_row(machine, make):
    bucket = emptied(machine, make)
    machine.upload(bucket)
    before = state(machine)
    machine.done(DeleteBucket(bucket, "photos"))
    assert state(machine) != before
    assert counters.of_user(machine.rows, ANN).held.total_bytes == 3, "deleting a bucket is no way around a quota"
    machine.done(UndoBucket(bucket, "photos", "root"))
    assert state(machine) == before
    assert machine.do(PurgeBucket(bucket, only_due=False)).reason is Reason.NOT_IN_TRASH


def test_it_comes_back_when_its_name_is_taken_and_its_owner_is_gone(machine, make):
    bucket = emptied(machine, make)
    machine.done(DeleteBucket(bucket, "photos"))
    machine.done(DeleteUser(ANN))
    machine.bucket("photos")
    assert machine.do(UndoBucket(bucket, "photos", "root")).reason is Reason.BUCKET_EXISTS
    machine.done(UndoBucket(bucket, "former", "root"))
    assert (queries.bucket(machine.rows, "former").owner, POLICY.of(machine.rows, bucket)) == ("root", None)
    assert keys.user_counters(ANN) not in dict(state(machine))


def test_it_is_forgotten_after_its_objects_and_its_days(machine, make):
    bucket = emptied(machine, make)
    machine.done(DeleteBucket(bucket, "photos"))
    purge = PurgeBucket(bucket, only_due=True)
    assert machine.do(purge).reason is Reason.BUCKET_NOT_EMPTY
    release_all(machine)
    assert machine.do(purge).reason is Reason.STILL_NEEDED
    machine.do(purge, time=deleted_buckets.find(machine.rows, bucket).expires_at)
    assert [key for key, _ in state(machine) if key[1:9] == keys.number(bucket)] == []
    assert machine.do(UndoBucket(bucket, "photos", "root")).reason is Reason.NOT_IN_TRASH
