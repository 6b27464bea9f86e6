"""A managed file takes back only what it declared, and undoes no emergency measure."""

import json
from dataclasses import replace
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.access import rights, users
from mys3d.admin.declared.settings import SETTINGS
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.errors import Unavailable
from mys3d.minio import account
from mys3d.model.access import DISABLED
from mys3d.model.acl import ALL_USERS, Grant, Permission, PublicAccessBlock
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.members import MemberState
from mys3d.policy.ready_made import DENIAL
from mys3d.registry import queries
from mys3d.registry.commands import (
    BlockPublicAccess,
    CreateBucket,
    DeleteBucket,
    RenameUser,
    Replacement,
    ReplaceSecrets,
    SetSnapshotSchedule,
    UpdateMember,
)
from mys3d.registry.rights import of_group
from tests.admin.declared import test_apply
from tests.admin.declared.test_apply import ROOT, Dying, Node, apply
from tests.admin.declared.test_managed import APP, DENY, agreed, bucket, key, revise, secret, settings_of

node = test_apply.node  # a fixture


async def test_a_rollback_asks_before_it_brings_back_a_key_or_a_secret(node: Node) -> None:
    await revise(node, 1, APP)
    await revise(node, 2, {"users": {"app": {"secret": "second-secret"}}})
    assert (await revise(node, 3, APP)).unacknowledged == ["3 secret keys.app"]
    await revise(node, 3, {})
    needed = (await revise(node, 4, APP)).unacknowledged
    assert needed == ["4 enable users.app", "4 secret keys.app", "4 enable keys.app"] and secret(node) is None
    await revise(node, 4, APP, *needed)
    assert secret(node) == "first-secret"


@pytest.mark.parametrize("measure", ["disable", "delete", "rotate", "delete user", "disable user"])
async def test_no_later_revision_undoes_what_was_done_about_a_leak(node: Node, measure: str) -> None:
    ports, vault = node
    await revise(node, 1, APP)
    denial = calls.ChangeRights("app", attach=(DISABLED,), text=json.dumps({"Statement": DENY}))
    await {
        "disable": lambda: users.change_key(ports, calls.ChangeKey("app", state=calls.KeyState.DISABLED)),
        "delete": lambda: users.delete_key(ports, calls.DeleteKey("app")),
        "rotate": lambda: users.rotate_secrets(ports, vault, calls.RotateSecrets(("app",))),
        "delete user": lambda: users.delete_user(ports, calls.DeleteUser("app")),
        "disable user": lambda: rights.change_rights(ports, denial),
    }[measure]()
    for revision in (1, 2):
        done = await revise(node, revision, APP)
        assert not done.faults and (done.deleted or done.differences) and secret(node) != "first-secret"
    if measure.startswith("delete"):
        await revise(node, 3, APP, "3 enable users.app", "3 enable keys.app")
        assert secret(node) == "first-secret"


async def test_what_it_did_not_declare_is_not_touched(node: Node) -> None:
    ports, vault = node
    await users.add_user(ports, "app", account=ROOT)
    await rights.create_group(ports, calls.CreateGroup("Hand"))
    await rights.change_rights(ports, calls.ChangeRights("app", attach=("write-only",), join=("Hand",)))
    await users.create_key(ports, vault, calls.CreateKey("app", access_key="HAND"))
    hand = queries.credential(ports.registry.view(), "HAND")
    await revise(node, 1, {"groups": {"g": {}}, "users": {"app": {"policies": ["read-only@new"], "groups": ["g"]}}})
    await revise(node, 2, {"groups": {"G": {}}, "users": {"App": {}}})
    found = await rights.change_rights(ports, calls.ChangeRights("app"))
    assert (found.policies, found.groups) == (["write-only"], ["Hand"])
    assert queries.credential(ports.registry.view(), "HAND") == hand and secret(node, "HAND")
    assert queries.rights(ports.registry.view(), of_group("g")) is not None
    for name, owner in ((ROOT, "root"), ("HAND", "app")):
        (fault,) = (await revise(node, 3, {"users": {"bob": {"keys": {name: {"secret": "a-secret"}}}}})).faults
        assert f"belongs to {owner}" in str(fault.message)
    await users.delete_user(ports, calls.DeleteUser("app"))
    await users.add_user(ports, "app", account=ROOT)
    assert (await revise(node, 3, {})).changed == []  # it is another user


async def test_a_bucket_whose_entry_is_removed_stays_as_it_is(node: Node) -> None:
    await agreed(node, 1, bucket(public="read", trash_days=7))
    before = settings_of(node)
    await revise(node, 2, {})
    await revise(node, 3, bucket())
    assert settings_of(node) == before


async def test_an_acknowledgement_is_for_one_value_and_is_spent_with_its_revision(node: Node) -> None:
    line = "2 expire buckets.new.trash_days=7"
    await revise(node, 1, bucket(trash_days=30))
    assert (await revise(node, 2, bucket(trash_days=1), line)).outcome == "refused"
    assert (await revise(node, 3, bucket(trash_days=7), line)).outcome == "applied"  # this site has skipped 2
    await revise(node, 4, bucket(trash_days=30), line)
    assert (await revise(node, 5, bucket(trash_days=7), line, line.replace("2", "9"))).outcome == "refused"


async def test_another_case_of_the_users_name_is_no_new_secret(node: Node) -> None:
    await revise(node, 1, key())
    await users.rotate_secrets(*node, calls.RotateSecrets(("K",)))
    done = await revise(node, 2, {"users": {"App": key()["users"]["app"]}})
    assert done.outcome == "applied" and secret(node, "K") not in (None, "a-secret")


async def test_another_case_of_the_users_name_asks_before_its_own_key_gets_a_leaked_secret(node: Node) -> None:
    await revise(node, 1, APP)
    await users.rotate_secrets(*node, calls.RotateSecrets(("app",)))
    assert (await revise(node, 2, {"users": {"App": APP["users"]["app"]}})).unacknowledged == ["2 secret keys.App"]


@pytest.mark.parametrize("user", ["app", "bob"])
async def test_a_deleted_key_asks_before_it_returns_to_an_earlier_secret(node: Node, user: str) -> None:
    await revise(node, 1, key())
    await revise(node, 2, key(secret="second-secret"))
    await users.delete_key(node[0], calls.DeleteKey("K"))
    done = await revise(node, 3, {"users": {"app": {}, user: key()["users"]["app"]}})
    assert done.unacknowledged == ["3 enable keys.K", "3 secret keys.K"]


async def test_a_key_is_enabled_once_by_a_revision_that_was_interrupted(node: Node) -> None:
    line, ports = "2 enable keys.app", node[0]
    await revise(node, 1, APP)
    await users.delete_key(ports, calls.DeleteKey("app"))
    dying: Any = Dying(ports.registry, 2)
    with pytest.raises(Unavailable):
        await revise((replace(ports, registry=dying), node[1]), 2, APP, line)
    await users.delete_key(ports, calls.DeleteKey("app"))
    for revision in (2, 3):
        assert (await revise(node, revision, APP, line)).deleted == ["key app"] and secret(node) is None


@pytest.mark.parametrize("name", ["app", "APP"])
async def test_a_leaked_secret_does_not_return_unasked_under_any_case_of_the_name(node: Node, name: str) -> None:
    await agreed(node, 1, {"users": {"app": {"secret": "first-secret"}}})
    await agreed(node, 2, {"users": {"App": {"secret": "leaked-secret"}}})
    await users.rotate_secrets(*node, calls.RotateSecrets(("App",)))
    done = await revise(node, 3, {"users": {name: {"secret": "leaked-secret"}}})
    assert f"3 secret keys.{name}" in done.unacknowledged


async def test_a_key_with_a_generated_secret_asks_before_it_gets_a_given_one(node: Node) -> None:
    generated = (await revise(node, 1, {"users": {"app": {"new_secret_file": "a"}}})).secrets[0].secret_key
    given = {"users": {"app": {"secret": generated}}}  # as with secret_file = "a"
    assert (await revise(node, 2, given, dry_run=True)).outcome == "applied"
    await users.rotate_secrets(*node, calls.RotateSecrets(("app",)))
    assert (await revise(node, 2, given)).unacknowledged == ["2 secret keys.app"] and secret(node) != generated


async def test_a_user_that_was_renamed_by_hand_and_in_the_file_stays_enabled(node: Node) -> None:
    ports, entry = node[0], key()["users"]["app"]
    await revise(node, 1, {"users": {"app": entry | {"policies": ["read-only", "write-only"]}}})
    await ports.registry.propose(RenameUser(queries.user_named(ports.registry.view(), "app"), "shop"))
    done = await revise(node, 2, {"users": {"shop": entry | {"policies": ["read-only"]}}})
    assert (done.outcome, done.differences, secret(node, "K")) == ("applied", [], "a-secret")
    assert (await rights.change_rights(ports, calls.ChangeRights("shop"))).policies == ["read-only"]
    await revise(node, 3, {})
    assert DISABLED in (await rights.change_rights(ports, calls.ChangeRights("shop"))).policies


async def test_a_renamed_user_asks_before_its_policy_loses_its_bucket(node: Node) -> None:
    await revise(node, 1, bucket() | {"users": {"app": {"policies": ["read-only@new"]}}})
    await node[0].registry.propose(RenameUser(queries.user_named(node[0].registry.view(), "app"), "shop"))
    done = await revise(node, 2, bucket() | {"users": {"shop": {"policies": ["read-only"]}}})
    assert done.outcome == "refused" and [line.split()[1] for line in done.unacknowledged] == ["widen"]
    await agreed(node, 2, bucket() | {"users": {"shop": {"policies": ["read-only"]}}})
    assert (await rights.change_rights(node[0], calls.ChangeRights("shop"))).policies == ["read-only"]


@pytest.mark.parametrize("history", ["removed with the switch", "created again by hand", "enabled by hand"])
async def test_a_removed_user_is_reported_for_as_long_as_it_works(node: Node, history: str) -> None:
    ports, vault = node
    await (apply(node, APP) if history == "removed with the switch" else revise(node, 1, APP))
    if history == "created again by hand":
        await users.delete_user(ports, calls.DeleteUser("app"))
        await users.add_user(ports, "app", account=ROOT)
        await users.create_key(ports, vault, calls.CreateKey("app", access_key="app"))
    await revise(node, 2, {})
    if history == "enabled by hand":
        assert (await revise(node, 2, {})).differences == []
        await rights.change_rights(ports, calls.ChangeRights("app", detach=(DISABLED,)))
        await users.change_key(ports, calls.ChangeKey("app", state=calls.KeyState.ENABLED))
    for revision in (2, 3, 3):
        done = await revise(node, revision, {})
        assert [(each.thing, each.field) for each in done.differences] == [("app", "user"), ("app", "key")]
    await rights.change_rights(ports, calls.ChangeRights("app", attach=(DISABLED,), text=DENIAL))
    assert (await revise(node, 3, {})).differences == []


async def test_a_given_secret_that_the_file_has_dropped_is_reported_until_it_is_rotated(node: Node) -> None:
    generated = {"users": {"app": {"new_secret_file": "a"}}}
    await revise(node, 1, APP)
    for revision in (2, 2, 3):
        assert [each.field for each in (await revise(node, revision, generated)).differences] == ["secret"]
    await users.rotate_secrets(*node, calls.RotateSecrets(("app",)))
    assert (await revise(node, 3, generated)).differences == []


async def make_unreadable(node: Node, name: str) -> None:
    sealed = Vault(b"k" * 32).seal(name, "another-secret", bytes(NONCE_BYTES))
    await node[0].registry.propose(ReplaceSecrets(node[1].generation, (Replacement(name, b"", sealed),)))


@pytest.mark.parametrize("entry", [{"new_secret_file": "a"}, {"secret": "first-secret"}])
async def test_an_unreadable_secret_does_not_keep_a_revision_from_revoking(node: Node, entry: Any) -> None:
    await revise(node, 1, {"users": {"app": entry, "old": {"secret": "a-secret"}}})
    await make_unreadable(node, "app")
    done = await revise(node, 2, {"users": {"app": entry}})
    assert (done.outcome, secret(node, "old")) == ("applied", None)
    assert [(each.thing, each.field, each.here) for each in done.differences] == [("app", "secret", "unreadable")]
    await agreed(node, 3, {"users": {"app": {"secret": "second-secret"}}})
    assert secret(node) == "second-secret"


async def test_an_unreadable_secret_does_not_keep_a_file_without_the_switch_from_adding(node: Node) -> None:
    await apply(node, APP)
    await make_unreadable(node, "app")
    done = await apply(node, APP | bucket())
    assert (done.added, [each.field for each in done.differences]) == (["bucket new"], ["secret"])


async def test_a_node_without_the_present_cluster_key_takes_no_secret_for_unreadable(node: Node) -> None:
    await apply(node, APP)
    behind = Vault(b"k" * 32)
    behind.generation = node[1].generation - 1
    with pytest.raises(Unavailable):
        await apply((node[0], behind), APP)


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (({}, "read-only"), ({"secret": "second-secret"}, "read-write")),
        (({}, "read-only"), ({"only": "read-only"}, "read-write")),
        (({"only": "read-only"}, "read-write"), ({}, "read-only")),
    ],
)
async def test_an_interrupted_revision_lets_no_key_do_more_than_before_or_after(
    node: Node, before: Any, after: Any
) -> None:
    def content(limits: Any, policy: str) -> Any:
        return {"users": {"app": key(**limits)["users"]["app"] | {"policies": [policy]}}}

    await revise(node, 1, content(*before))
    lines = (await revise(node, 2, content(*after), dry_run=True)).unacknowledged
    dying: Any = Dying(node[0].registry, 2)  # after the beginning and one step
    with pytest.raises(Unavailable):
        await revise((replace(node[0], registry=dying), node[1]), 2, content(*after), *lines)
    assert (await rights.change_rights(node[0], calls.ChangeRights("app"))).policies == ["read-only"]


def left_as_it_is(done: Any) -> list[tuple[str, str, str]]:
    return [(each.field, each.here, each.declared) for each in done.differences]


async def test_a_removed_setting_is_reported_while_a_bucket_that_was_created_again_has_it(node: Node) -> None:
    registry = node[0].registry
    await agreed(node, 1, bucket(public="read", trash_days=7))
    access = settings_of(node)["policy"]
    await registry.propose(DeleteBucket(queries.bucket(registry.view(), "new").id, "new"))
    await registry.propose(CreateBucket("new", ROOT, BucketConfiguration()))
    again = queries.bucket(registry.view(), "new")
    await registry.propose(SETTINGS["policy"].change(registry.view(), again, access))
    for revision in (2, 2, 3):
        assert left_as_it_is(await revise(node, revision, bucket())) == [("policy", "read", "none")]
    assert settings_of(node) == {"policy": access}
    assert not (await revise(node, 4, bucket(public="none"))).differences and not settings_of(node)


async def test_an_acl_that_opens_a_bucket_further_than_the_file_is_reported(node: Node) -> None:
    registry, grants = node[0].registry, (Grant(ALL_USERS, Permission.READ), Grant(ALL_USERS, Permission.WRITE))
    await registry.propose(CreateBucket("new", ROOT, BucketConfiguration(), grants=grants))
    both = [("public", "READ and WRITE by its ACL", "none")]
    assert left_as_it_is(await apply(node, bucket(public="none"))) == both
    assert left_as_it_is(await agreed(node, 1, bucket(public="read"))) == [("public", "WRITE by its ACL", "read")]
    assert left_as_it_is(await revise(node, 2, bucket())) == both
    for _ in range(2):
        assert left_as_it_is(await revise(node, 3, bucket(public="none"))) == both
    found = queries.bucket(registry.view(), "new")
    await registry.propose(BlockPublicAccess(found.id, PublicAccessBlock(True, True, True, True)))
    assert not (await revise(node, 3, bucket(public="none"))).differences


async def test_no_secret_is_rotated_while_a_leaving_node_could_read_it(node: Node) -> None:
    await revise(node, 1, APP)
    await node[0].registry.propose(UpdateMember(node[0].node, state=MemberState.LEAVING))
    with pytest.raises(Unavailable, match="are rotated first"):
        await revise(node, 2, {"users": {"app": {"secret": "second-secret"}}})
    assert secret(node) == "first-secret"
    assert (await revise(node, 2, {})).outcome == "applied" and secret(node) is None


async def test_a_pending_change_of_a_declared_schedule_is_reported(node: Node) -> None:
    registry, content = node[0].registry, bucket(snapshots={"daily": 3, "lock": {"daily": "2d"}, "alarm": 0})
    await agreed(node, 1, content)
    await registry.propose(SetSnapshotSchedule(queries.bucket(registry.view(), "new").id, 0, 0, 0, True))
    for revision in (1, 2):
        done = await revise(node, revision, content)
        assert left_as_it_is(done) == [("snapshots", "about to become none", "3 daily locked for 2d")]


@pytest.mark.parametrize("was_enabled_meanwhile", [False, True])
@pytest.mark.parametrize("kind", ["key", "user"])
async def test_what_was_removed_and_also_disabled_by_hand_stays_disabled(
    node: Node, kind: str, was_enabled_meanwhile: bool
) -> None:
    ports = node[0]

    async def switch(*, is_wanted: bool) -> None:
        if kind == "user":
            await account.enable(ports, user=queries.user_named(ports.registry.view(), "app"), is_wanted=is_wanted)
        else:
            state = calls.KeyState.ENABLED if is_wanted else calls.KeyState.DISABLED
            await users.change_key(ports, calls.ChangeKey("app", state=state))

    await revise(node, 1, APP)
    await revise(node, 2, {})
    if was_enabled_meanwhile:
        await switch(is_wanted=True)
    await switch(is_wanted=False)
    done = await revise(node, 3, APP, "3 enable users.app", "3 enable keys.app")
    assert left_as_it_is(done) == [(kind, "disabled", "enabled")] and secret(node) is None
    await switch(is_wanted=True)
    assert secret(node) == "first-secret"


async def test_a_removed_key_returns_with_the_secret_that_it_got_by_hand(node: Node) -> None:
    await revise(node, 1, APP)
    await users.rotate_secrets(*node, calls.RotateSecrets(("app",)))
    rotated = secret(node)
    await revise(node, 2, {})
    await agreed(node, 3, APP)
    assert secret(node) == rotated != "first-secret"
    await revise(node, 4, {})
    await agreed(node, 5, {"users": {"app": {"secret": "second-secret"}}})
    assert secret(node) == "second-secret"
