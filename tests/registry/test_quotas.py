"""No command takes a bucket or a user beyond its quota, and none that adds nothing is refused."""

import pytest

from mys3d.errors import Reason
from mys3d.model.buckets import BucketConfiguration, Versioning
from mys3d.model.usage import Quota
from mys3d.registry import counters, invariants, keys
from mys3d.registry.commands import (
    AbortUpload,
    CountBucket,
    CreateBucket,
    CreateUser,
    DeleteBucket,
    DeleteUser,
    LimitBucket,
    LimitUser,
    RenameObject,
    SetTrash,
    SetVersioning,
)
from tests.registry.test_counters import upgrade

ANN = "a" * 64


def limited(machine, quota):
    upgrade(machine)
    bucket = machine.bucket()
    machine.done(LimitBucket(bucket, quota))
    return bucket


def of_ann(machine, name):
    machine.do(CreateUser(ANN, "ann", ""))
    return machine.done(CreateBucket(name, ANN, BucketConfiguration(), is_users=True)).detail.bucket


def exceeds(machine, command):
    outcome = machine.do(command)
    assert invariants.violations(machine.rows) == []
    return getattr(outcome, "reason", None) is Reason.QUOTA_EXCEEDED


@pytest.mark.parametrize("quota", [Quota(bytes_max=5), Quota(objects_max=2)])
def test_a_bucket_is_filled_exactly_to_its_limit(machine, make, quota):
    bucket = limited(machine, quota)
    version = machine.done(make.put(bucket, "a", "123")).index
    machine.done(make.put(bucket, "b", "12"))
    assert exceeds(machine, make.put(bucket, "c", "1"))
    assert exceeds(machine, make.copy(bucket, "c", "a", version))
    machine.done(make.put(bucket, "b", "xy"))
    machine.done(SetVersioning(bucket, Versioning.ENABLED))
    assert exceeds(machine, make.put(bucket, "b", "x"))
    assert exceeds(machine, RenameObject(bucket, "c", "a", version, None))
    machine.done(make.delete(bucket, "a"))
    machine.done(LimitBucket(bucket, None))
    machine.done(make.put(bucket, "c", "1"))


def test_above_its_limit_a_bucket_takes_what_adds_nothing(machine, make):
    bucket = limited(machine, None)
    machine.done(make.put(bucket, "a", "12345"))
    machine.done(LimitBucket(bucket, Quota(1)))
    version = machine.done(make.put(bucket, "a", "1234")).index
    machine.done(SetTrash(bucket, 1))
    machine.done(RenameObject(bucket, "b", "a", version, None))
    machine.done(make.delete(bucket, "b"))
    assert exceeds(machine, make.put(bucket, "a", "1")), "the trash counts"


def test_parts_count_until_their_upload_ends(machine, make):
    bucket = limited(machine, Quota(6, 2))
    first, second = machine.upload(bucket), machine.upload(bucket)
    assert exceeds(machine, make.begin(bucket, "k"))
    for upload, number in ((first, 1), (first, 1), (first, 2), (second, 1)):
        machine.done(make.part(bucket, "k", upload, number, "12"))
    assert exceeds(machine, make.part(bucket, "k", second, 2, "1"))
    machine.done(make.complete(bucket, "k", first, 3, [(1, 2)]))
    machine.done(AbortUpload(bucket, "k", second))
    held = counters.held(machine.rows, bucket)
    assert (held.total_count, held.total_bytes) == (1, 2)


def test_a_user_is_limited_in_all_its_buckets_together_and_leaves_no_row(machine, make):
    upgrade(machine)
    one, two = of_ann(machine, "one"), of_ann(machine, "two")
    machine.done(make.part(one, "k", machine.upload(one), 1, "123"))
    machine.done(LimitUser(ANN, Quota(4)))
    assert exceeds(machine, make.put(two, "k", "12"))
    machine.done(make.put(machine.bucket(), "k", "of root"))
    for command in (DeleteBucket(one, "one"), make.put(two, "k", "1234"), make.delete(two, "k")):
        machine.done(command)
    machine.done(DeleteBucket(two, "two"))
    machine.done(DeleteUser(ANN))
    assert machine.rows.get(keys.user_counters(ANN)) is None


def test_a_quota_of_an_old_bucket_holds_once_it_is_counted(machine, make):
    bucket = of_ann(machine, "old")
    upload = machine.upload(bucket)
    for command in (make.put(bucket, "a", "123"), make.put(bucket, "b", "123"), make.part(bucket, "k", upload, 1, "1")):
        machine.done(command)
    upgrade(machine)
    for command in (LimitBucket(bucket, Quota(2)), SetTrash(bucket, 1), make.delete(bucket, "a"), CountBucket(bucket)):
        machine.done(command)
    assert exceeds(machine, make.part(bucket, "k", upload, 2, "1"))
    assert counters.of_user(machine.rows, ANN).held.total_bytes == 6


@pytest.mark.parametrize("quota", [Quota(0), Quota(5, 0), Quota(), Quota(-1), Quota(2**63)])
def test_a_quota_of_nothing_is_refused(machine, quota):
    assert machine.do(LimitBucket(machine.bucket(), quota)).reason is Reason.INVALID_COMMAND


def test_only_what_can_hold_objects_has_a_quota(machine):
    assert machine.do(LimitBucket(99, Quota(1))).reason is Reason.NO_SUCH_BUCKET
    assert machine.do(LimitUser(ANN, Quota(1))).reason is Reason.NO_SUCH_USER
    of_ann(machine, "one")
    machine.done(CreateUser("b" * 64, "bob", "", account=ANN))
    assert "belong to ann" in machine.do(LimitUser("b" * 64, Quota(1))).detail


def test_a_refusal_is_stored_with_the_text_of_release_0_2(machine, make):
    """Nodes compare their rows, including outcomes. With another text, those of a mixed cluster would differ."""
    refusal = machine.do(make.put(limited(machine, Quota(bytes_max=1)), "a", "12"))
    assert refusal.detail == (
        "The quota of this bucket is 1 bytes, and this request would exceed it. "
        "Old versions, unfinished uploads and the trash count too."
    )
