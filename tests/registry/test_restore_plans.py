"""How a bucket differs from a snapshot."""

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.model.acl import ALL_USERS, Acl, Grant, Permission, PublicAccessBlock, private_to
from mys3d.model.buckets import Versioning
from mys3d.model.restores import Blocker, RestoreScope
from mys3d.registry import buckets, commands
from mys3d.registry.restore_plans import Comparison, of_key, page

PUBLIC, ANN = Grant(ALL_USERS, Permission.READ), Grant("ann", Permission.READ)


def taken(machine, bucket):
    """Take a snapshot; returns what makes comparisons with it."""
    snapshot = machine.done(commands.CreateSnapshot(bucket, "monday")).index
    return lambda **scope: Comparison(buckets.bucket_by_id(machine.rows, bucket), snapshot, RestoreScope(**scope))


def actions(machine, what):
    found, cursor = {}, ""
    while cursor is not None:
        differences, cursor = page(machine.rows, what, cursor)
        assert len(differences) <= limits.restore_keys_max
        found |= {each.key: str(each.action) for each in differences}
    return found


def test_each_key_of_the_scope_is_compared_once(machine, make, monkeypatch):
    monkeypatch.setattr(limits, "restore_keys_max", 2)
    bucket = machine.bucket()
    for key in ("\x00", "a", "a\x00", "a/same", "a/tags", "b"):
        machine.done(make.put(bucket, key, "old"))
    compared = taken(machine, bucket)
    for command in (
        *(make.delete(bucket, "a"), make.put(bucket, "a\x00", "new"), make.put(bucket, "a/same", "old")),
        *(commands.TagVersion(bucket, "a/tags", None, (("x", "y"),)), make.put(bucket, "a/é", "new")),
    ):
        machine.done(command)
    below = {"a/same": "unchanged", "a/tags": "replace", "a/é": "delete"}
    others = {"\x00": "unchanged", "a": "recreate", "a\x00": "replace", "b": "unchanged"}
    assert actions(machine, compared()) == below | others
    assert actions(machine, compared(prefix="a/", keeps_new=True)) == below | {"a/é": "keep"}
    assert actions(machine, compared(prefix="a", is_key=True)) == {"a": "recreate"}


@pytest.mark.parametrize(
    ("now", "with_acls", "is_blocked", "grants"),
    [
        (None, False, False, ()),
        ((), False, False, ()),
        ((PUBLIC,), False, False, (PUBLIC,)),
        ((), True, False, (PUBLIC, ANN)),
        ((PUBLIC,), True, True, (ANN,)),
    ],
)
def test_a_revoked_grant_comes_back_only_on_request(machine, make, now, with_acls, is_blocked, grants):
    def put(text, grants):
        machine.done(replace(make.put(bucket, "k", text), acl=Acl("root", (*grants, *private_to("root")))))

    bucket = machine.bucket()
    put("old", (PUBLIC, ANN))
    compared = taken(machine, bucket)
    machine.done(make.delete(bucket, "k")) if now is None else put("new", now)
    machine.done(commands.BlockPublicAccess(bucket, PublicAccessBlock(block_acls=is_blocked)))
    difference = of_key(machine.rows, compared(with_acls=with_acls), "k")
    assert (difference.wanted.acl.grants, difference.loses_grants) == ((*grants, *private_to("root")), len(grants) < 2)


def test_another_acl_alone_is_a_difference_only_on_request(machine, make):
    bucket = machine.bucket()
    version = machine.done(make.put(bucket, "k", "old")).index
    compared = taken(machine, bucket)
    machine.done(commands.GrantVersion(bucket, "k", version, Acl("root", (PUBLIC,))))
    assert [actions(machine, compared(with_acls=each))["k"] for each in (False, True)] == ["unchanged", "replace"]


def test_an_older_null_version_blocks_unless_it_is_restored_or_kept(machine, make):
    bucket = machine.bucket()
    machine.done(make.put(bucket, "same", "old"))
    compared = taken(machine, bucket)
    machine.done(make.put(bucket, "other", "only here"))
    machine.done(commands.SetVersioning(bucket, Versioning.ENABLED))
    for key in ("same", "other"):
        machine.done(make.put(bucket, key, "new"))
    machine.done(commands.SetVersioning(bucket, Versioning.SUSPENDED))
    assert of_key(machine.rows, compared(), "same").obstacle is None
    assert of_key(machine.rows, compared(), "other").obstacle.kind is Blocker.NULL_VERSION
    machine.done(commands.SetTrash(bucket, 1))
    assert of_key(machine.rows, compared(), "other").obstacle is None
