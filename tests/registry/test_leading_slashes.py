"""Buckets that drop leading slashes: which ones do, and that they never hold a key with one."""

import json

import pytest
from msgspec.structs import replace

from mys3d.config.cluster_settings import DropLeadingSlash
from mys3d.errors import Reason
from mys3d.model import events, lifecycle
from mys3d.model.buckets import BucketConfiguration, Versioning
from mys3d.model.replication import Replication, ReplicationRule
from mys3d.registry import buckets, invariants, leading_slashes, queries, rights
from mys3d.registry.commands import (
    ChangeSettings,
    CreateBucket,
    CreateKey,
    CreateSnapshot,
    CreateUser,
    PutPolicy,
    RenameObject,
    SetLeadingSlash,
    SetRights,
    SetTrash,
    SetVersioning,
)
from mys3d.registry.documents import POLICY, BucketPolicy
from mys3d.registry.events import NOTIFICATION
from mys3d.registry.levels import level_of
from mys3d.registry.lifecycle import LIFECYCLE
from mys3d.registry.replication import REPLICATION
from mys3d.registry.transaction import Overlay
from tests.registry.conftest import begin, copy, delete, delete_many, put

FOR_NEW_BUCKETS = ChangeSettings(drop_leading_slash=DropLeadingSlash.ON)


def drops(machine, name="photos"):
    return queries.bucket(machine.rows, name).drops_leading_slash


def test_the_setting_of_the_cluster_applies_to_new_buckets_only(machine):
    machine.bucket("before")
    machine.done(FOR_NEW_BUCKETS)
    machine.bucket("after")
    assert (drops(machine, "before"), drops(machine, "after")) == (False, True)
    assert level_of(FOR_NEW_BUCKETS) == 5


def test_an_older_member_is_sent_neither_command():
    plain = CreateBucket("b", "root", BucketConfiguration())
    assert [level_of(each) for each in (replace(plain, drops_leading_slash=True), SetLeadingSlash(1, True))] == [5, 5]
    assert level_of(plain) == 0


def policy(resource, **more):
    return json.dumps({"Statement": [{"Effect": "Deny", "Action": "s3:*", "Resource": resource, **more}]})


ANN, BELOW = "a" * 64, policy("arn:aws:s3:::photos//a/*")
RULE = lifecycle.Rule("r", True, next(iter(lifecycle.Form)), "/a/")
# By what is in the way: the commands that make it, and the id of its message.
OBSTACLES = {
    "object": lambda b: [put(b, "/a", "x")],
    "version": lambda b: [SetVersioning(b, Versioning.ENABLED), delete(b, "/a")],
    "upload": lambda b: [begin(b, "/a")],
    "trash": lambda b: [SetTrash(b, 7), put(b, "/a", "x"), delete(b, "/a")],
    "snapshot": lambda b: [put(b, "/a", "x"), CreateSnapshot(b, "s"), delete(b, "/a")],
    "lifecycle": lambda b: [LIFECYCLE.put(b, lifecycle.Lifecycle((RULE,)))],
    "replication": lambda b: [REPLICATION.put(b, Replication((ReplicationRule("t", prefix="/a/"),)))],
    "events": lambda b: [NOTIFICATION.put(b, events.Rules((events.Rule("r", "t", events.Selection((), "/a/")),)))],
    "policy of the bucket": lambda b: [POLICY.put(b, BucketPolicy(BELOW))],
    "policy with a name": lambda _: [PutPolicy("p", BELOW)],
    "policy of a user": lambda _: [
        CreateUser(ANN, "ann", ""),
        SetRights(rights.of_user(ANN), 0, inline=(("p", BELOW),)),
    ],
    "policy of a key": lambda _: [CreateUser(ANN, "ann", ""), CreateKey("ANN", bytes(40), ANN, policy=BELOW)],
}


@pytest.mark.parametrize("kind", OBSTACLES)
def test_the_switch_is_refused_while_anything_has_such_a_key(machine, kind):
    bucket, other = machine.upgraded().bucket(), machine.bucket("other")
    for command in OBSTACLES[kind](bucket):
        machine.done(command)
    assert machine.do(SetLeadingSlash(bucket, True)).reason is Reason.LEADING_SLASH
    found = leading_slashes.obstacle(machine.rows, queries.bucket(machine.rows, "photos"))
    assert (found.id, "/a" in str(found)) == (f"leading_slashes.{kind.split()[0]}", True)
    machine.done(SetLeadingSlash(other, True))
    assert (drops(machine), drops(machine, "other")) == (False, True)


def listing(*prefixes):
    return {"Condition": {"StringLike": {"s3:Prefix": prefixes}}}


@pytest.mark.parametrize(
    ("text", "is_in_the_way"),
    [
        (policy("arn:aws:s3:::*//a"), True),
        (policy(["arn:aws:s3:::x", "arn:aws:s3:::ph${aws:username}//a"]), True),
        (BELOW.replace("/", "\\/"), True),
        (f'{{"MinIO": {BELOW}}}', True),
        (policy("arn:aws:s3:::photos", **listing("", "/a/*")), True),
        (policy("arn:aws:s3:::photos", **listing("", "/", "a/*")), False),
        (policy("arn:aws:s3:::other", **listing("/a/*")), False),
        (policy("arn:aws:s3:::photos2//a"), False),
        (policy("arn:aws:s3:::photos/a//b", Sid="https://example.org"), False),
        ("not // JSON", False),
    ],
)
def test_only_a_policy_that_may_name_such_keys_of_this_bucket_is_in_the_way(machine, make, text, is_in_the_way):
    bucket = machine.upgraded().bucket()
    machine.done(PutPolicy("p", text))
    assert bool(make.reason(machine.do(SetLeadingSlash(bucket, True)))) is is_in_the_way


def test_a_policy_with_the_usual_delimiter_is_not_parsed_while_the_switch_is_applied(machine, monkeypatch):
    bucket = machine.upgraded().bucket()
    machine.done(PutPolicy("p", policy("arn:aws:s3:::photos", Condition={"StringEquals": {"s3:delimiter": "/"}})))
    monkeypatch.setattr(leading_slashes, "_texts", lambda text: pytest.fail(f"parsed {text}"))
    machine.done(SetLeadingSlash(bucket, True))
    assert drops(machine)


def test_a_write_that_began_before_the_switch_leaves_nothing(machine):
    bucket = machine.upgraded().bucket()
    machine.done(SetVersioning(bucket, Versioning.ENABLED))
    version = machine.done(put(bucket, "a//b", "x")).index
    machine.done(SetLeadingSlash(bucket, True))
    for command in (
        put(bucket, "/a", "y"),
        begin(bucket, "/a"),
        copy(bucket, "/a", "a//b", version),
        RenameObject(bucket, "/a", "a//b", version, None),
        delete(bucket, "/a"),
        delete_many(bucket, ["a//b", "/a"]),
    ):
        assert machine.do(command).reason is Reason.LEADING_SLASH, command
    assert queries.live(machine.rows, bucket, "a//b").id == version
    assert invariants.violations(machine.rows) == []
    machine.done(SetLeadingSlash(bucket, False))
    machine.done(put(bucket, "/a", "y"))
    assert machine.do(SetLeadingSlash(99, True)).reason is Reason.NO_SUCH_BUCKET


def test_the_check_of_the_rows_finds_an_unreachable_key(machine):
    machine.done(put(machine.bucket(), "/a", "x"))
    rows = Overlay(machine.rows)
    buckets.put_bucket(rows, replace(queries.bucket(rows, "photos"), drops_leading_slash=True))
    assert ["/a" in each for each in invariants.violations(rows)] == [True]
