"""Users, groups and policies that a script or a declared file made before the import."""

import json

import pytest

from mys3d.model.access import is_minio_policy
from mys3d.model.names import AccessKey, UserId
from mys3d.registry import commands, queries
from mys3d.registry.rights import of_user
from tests.minio.migration.world import ROOT, Minio, World, policy, statement

READ = policy(statement("Allow"))
GUARDED = policy(statement("Allow"), statement("Deny", resource="photos/private/*"))


def make_user(world: World, name: str, *policies: str, groups: tuple[str, ...] = (), secret: str = "") -> UserId:
    user = UserId(name.encode().hex().ljust(64, "0"))
    world.machine.done(commands.CreateUser(user, name, "", ROOT))
    world.machine.done(commands.CreateKey(AccessKey(name), world.seal(name, secret or f"secret of {name}"), user))
    world.machine.done(commands.SetRights(of_user(user), 0, policies, groups=groups))
    return user


def has_minio_meaning(world: World, name: str) -> bool:
    return is_minio_policy(queries.policy(world.rows, name).text)


@pytest.mark.parametrize("policies", [(), (":readwrite",)])
def test_a_user_gets_what_it_has_at_the_source(world: World, minio: Minio, policies: tuple[str, ...]) -> None:
    make_user(world, "app", *policies)
    minio.policies["guard"] = GUARDED
    minio.user("app", "readwrite", "guard")
    minio.account("of-app", "app")
    assert world.import_users(minio) == {}
    assert [world.may("app"), world.may("of-app"), world.may("app", path="photos/private/a")] == [True, True, False]


def test_a_declared_policy_and_group_get_minios_meaning(world: World, minio: Minio) -> None:
    world.machine.done(commands.PutPolicy("guard", json.dumps(GUARDED)))
    world.machine.done(commands.SetRights("gstaff", 0, (":writeonly",), name="staff"))
    make_user(world, "app", "guard", groups=("staff",))
    minio.policies["guard"] = policy(*({"Sid": "", **each} for each in reversed(GUARDED["Statement"])))
    minio.user("app", "guard")
    minio.user("bob", "guard")
    minio.group("staff", ["app", "bob"], "writeonly")
    assert world.import_users(minio) == {}
    assert has_minio_meaning(world, "guard")
    assert [world.may("bob"), world.may("bob", "s3:PutObject")] == [True, True]


@pytest.mark.parametrize(("text", "differences"), [(READ, set()), (GUARDED, {"policy own", "user bob"})])
def test_a_policy_that_a_stranger_has_keeps_its_meaning(
    world: World, minio: Minio, text: object, differences: set[str]
) -> None:
    world.machine.done(commands.PutPolicy("own", json.dumps(text)))
    make_user(world, "stranger", "own")
    minio.policies["own"] = text
    minio.user("bob", "own")
    assert world.import_users(minio).keys() == differences
    assert (has_minio_meaning(world, "own"), world.may("bob")) == (False, not differences)


def test_nobody_else_gains_the_permissions_of_the_sources_user(world: World, minio: Minio) -> None:
    make_user(world, "ann", secret="another secret")
    world.machine.done(commands.CreateKey(AccessKey("lent"), world.seal("lent", "secret"), make_user(world, "bob")))
    world.machine.done(commands.SetRights("gstaff", 0, (), name="staff"))
    make_user(world, "cat", groups=("staff",))
    minio.user("ann", "readonly")
    minio.user("bob", "readonly")
    minio.group("staff", [], "readonly")
    assert world.import_users(minio).keys() == {"user ann", "user bob", "group staff"}
    assert not any(map(world.may, ("ann", "bob", "lent", "cat")))


def test_a_user_with_more_than_at_the_source_stays_as_it_is(world: World, minio: Minio) -> None:
    make_user(world, "app", ":readwrite")
    minio.user("app", "readonly")
    assert world.import_users(minio).keys() == {"user app"}
    assert world.may("app", "s3:PutObject")


def test_an_archive_adopts_nothing(world: World, minio: Minio) -> None:
    make_user(world, "app")
    minio.user("app", "readonly")
    assert world.import_users(minio, source="").keys() == {"user app"}
