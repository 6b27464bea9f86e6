"""`mc admin user`: what it makes is what the other tools show."""

from typing import Any

import pytest

from mys3d.admin.access import users
from mys3d.admin.access.users import list_users
from mys3d.admin.calls import ListUsers
from mys3d.minio.account import ROOTS
from mys3d.policy.ready_made import text_of
from mys3d.registry.users import check_users
from tests.minio.conftest import Attach, Caller


async def test_a_user_signs_with_its_name_and_may_do_what_policies_allow(
    root: Caller, ann: Caller, attach: Attach
) -> None:
    assert await root.s3("PUT", "/pictures") == 200
    assert await ann.s3("GET", "/pictures") == 403
    await attach("ann", "readwrite")
    assert await ann.s3("GET", "/pictures") == 200


async def test_users_are_those_that_mys3d_lists(root: Caller, ann: Caller) -> None:
    (found,) = await list_users(root.parts.ports, ListUsers())
    assert (found.name, found.account, found.access_keys) == ("ann", "root", ["ann"])
    assert await root("GET", "list-users") == {"ann": {"policyName": "", "status": "enabled", "memberOf": []}}
    await root("DELETE", "remove-user", accessKey="ann")
    assert await list_users(root.parts.ports, ListUsers()) == []
    assert await ann.s3("GET", "/") == 403


async def test_to_add_a_user_again_changes_its_secret(root: Caller, ann: Caller) -> None:
    assert await root.s3("PUT", "/pictures") == 200
    await root("PUT", "add-user", {"secretKey": "another secret", "policy": "read-only"}, accessKey="ann")
    assert await ann.s3("GET", "/pictures") == 403
    assert (await root("GET", "user-info", accessKey="ann"))["policyName"] == "read-only"
    assert await root.as_key("ann", "another secret").s3("GET", "/pictures") == 200


async def test_a_disabled_user_may_do_nothing_with_any_key_until_it_is_enabled(
    root: Caller, ann: Caller, attach: Attach
) -> None:
    assert await root.s3("PUT", "/pictures") == 200
    await attach("ann", "readwrite")
    made = (await ann("PUT", "add-service-account", {}))["credentials"]
    other = root.as_key(made["accessKey"], made["secretKey"])
    for status, expected in (("disabled", 403), ("enabled", 200)):
        await root("PUT", "set-user-status", accessKey="ann", status=status)
        found = await root("GET", "user-info", accessKey="ann")
        assert (found["status"], found["policyName"]) == (status, "readwrite")
        assert [await each.s3("GET", "/pictures") for each in (ann, other)] == [expected, expected]


async def test_a_user_sees_itself_and_no_other(root: Caller, ann: Caller) -> None:
    await root("PUT", "add-user", {"secretKey": "bob's secret"}, accessKey="bob")
    assert (await ann("GET", "user-info", accessKey="ann"))["status"] == "enabled"
    assert (await ann.refused("GET", "user-info", accessKey="bob"))[0] == "AccessDenied"
    assert (await ann.refused("GET", "list-users"))[0] == "AccessDenied"


async def test_what_cannot_be_a_user_is_refused_and_nothing_is_made(root: Caller) -> None:
    async def why(name: str, secret: str = "long enough") -> str:
        code, sentence = await root.refused("PUT", "add-user", {"secretKey": secret}, accessKey=name)
        assert code == "XMinioAdminInvalidArgument"
        return sentence

    assert "mys3d key root" in await why(root.store.access_key)
    for name in ("a/b", "000000000001/ann", "a*", "a%2Fb", " ann", "ann ", ":ann", "a\nb", "a\u202eb", "a" * 129):
        assert "expected a name" in await why(name)
    assert "without commas" in await why("a,b")
    assert "expected a name" in await why(ROOTS)
    assert "expected a secret of 8 to 128" in await why("carol", "short")
    assert await list_users(root.parts.ports, ListUsers()) == []
    assert (await root.refused("GET", "user-info", accessKey="carol"))[0] == "XMinioAdminNoSuchUser"


async def test_who_may_only_make_users_gives_them_no_policies(root: Caller, ann: Caller, attach: Attach) -> None:
    text = b'{"Statement": {"Effect": "Allow", "Action": "admin:CreateUser", "Resource": "*"}}'
    await root("PUT", "add-canned-policy", text, name="hiring")
    await attach("ann", "hiring")
    wanted = {"secretKey": "eve's secret", "policy": "consoleAdmin"}
    for name in ("eve", "ann"):
        assert (await ann.refused("PUT", "add-user", wanted, accessKey=name))[0] == "AccessDenied"
    assert list(await root("GET", "list-users")) == ["ann"]
    await ann("PUT", "add-user", {"secretKey": "eve's secret"}, accessKey="eve")


async def test_who_may_only_make_users_replaces_no_secret_but_its_own(
    root: Caller, ann: Caller, attach: Attach
) -> None:
    text = b'{"Statement": {"Effect": "Allow", "Action": "admin:CreateUser", "Resource": "*"}}'
    await root("PUT", "add-canned-policy", text, name="hiring")
    await attach("ann", "hiring")
    await root("PUT", "add-user", {"secretKey": "bob's secret"}, accessKey="bob")
    wanted = {"secretKey": "known secret"}
    assert (await ann.refused("PUT", "add-user", wanted, accessKey="bob"))[0] == "AccessDenied"
    await root.as_key("bob", "bob's secret")("GET", "user-info", accessKey="bob")
    await ann("PUT", "add-user", wanted, accessKey="ann")
    await attach("ann", "consoleAdmin")
    await root.as_key("ann", "known secret")("PUT", "add-user", wanted, accessKey="bob")


@pytest.mark.parametrize("name", ["ann lee", "svc:backup", "zoë"])
async def test_users_groups_and_policies_have_the_names_that_minio_takes(root: Caller, name: str) -> None:
    await root("PUT", "add-user", {"secretKey": "a long secret"}, accessKey=name)
    await root("PUT", "add-canned-policy", text_of("readwrite").encode(), name=name)
    await root("PUT", "update-group-members", {"group": name, "members": [name]})
    assert await root.as_key(name, "a long secret").s3("PUT", "/pictures") == 403
    await root("PUT", "set-user-or-group-policy", userOrGroup=name, policyName=name, isGroup="true")
    assert await root.as_key(name, "a long secret").s3("PUT", "/pictures") == 200
    assert (await root("GET", "user-info", accessKey=name))["memberOf"] == [name]


@pytest.mark.parametrize(("first", "second"), [("Bob", "bob"), ("bob", "Bob")])
async def test_users_whose_names_differ_in_case_share_nothing(
    root: Caller, attach: Attach, first: str, second: str
) -> None:
    for name in (first, second):
        await root("PUT", "add-user", {"secretKey": f"secret of {name}"}, accessKey=name)
    await attach(second, "readwrite")
    assert await root.as_key(first, f"secret of {first}").s3("PUT", "/pictures") == 403
    assert await root.as_key(second, f"secret of {second}").s3("PUT", "/pictures") == 200
    assert (await root.as_key(first, f"secret of {first}").refused("GET", "list-service-accounts", user=second))[
        0
    ] == "AccessDenied"
    await root("DELETE", "remove-user", accessKey=first)
    assert (await root.refused("DELETE", "remove-user", accessKey=first))[0] == "XMinioAdminNoSuchUser"
    await root("PUT", "add-user", {"secretKey": "another secret"}, accessKey=first)
    assert {name: user["policyName"] for name, user in (await root("GET", "list-users")).items()} == {
        first: "",
        second: "readwrite",
    }
    assert list(check_users(root.parts.ports.registry.view())) == []


@pytest.mark.slow  # each sealed answer takes a key derivation
async def test_a_user_replaces_its_own_secret_only_with_its_own_key(root: Caller, ann: Caller) -> None:
    made = (await ann("PUT", "add-service-account", {}))["credentials"]
    further, wanted = root.as_key(made["accessKey"], made["secretKey"]), {"secretKey": "second secret"}
    assert (await further.refused("PUT", "add-user", wanted, accessKey="ann"))[0] == "AccessDenied"
    assert (await further.refused("POST", "change-my-password", wanted))[0] == "AccessDenied"
    assert (await ann.refused("PUT", "add-user", wanted, accessKey="bob"))[0] == "AccessDenied"
    assert (await ann.refused("PUT", "add-user", wanted | {"policy": "readwrite"}, accessKey="ann"))[
        0
    ] == "AccessDenied"
    await ann("PUT", "add-user", wanted, accessKey="ann")
    await root.as_key("ann", "second secret")("POST", "change-my-password", {"secretKey": "third secret", "status": ""})
    await root("PUT", "set-user-status", accessKey="ann", status="disabled")
    assert (await root.as_key("ann", "third secret").refused("PUT", "add-user", wanted, accessKey="ann"))[
        0
    ] == "AccessDenied"


async def test_a_user_that_is_disabled_while_it_replaces_its_secret_stays_disabled(
    root: Caller, ann: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    change_secret = users.change_secret

    async def disable_meanwhile(*arguments: Any) -> None:
        await change_secret(*arguments)
        await root("PUT", "set-user-status", accessKey="ann", status="disabled")

    monkeypatch.setattr(users, "change_secret", disable_meanwhile)
    await ann("POST", "change-my-password", {"secretKey": "second secret"})
    assert (await root("GET", "user-info", accessKey="ann"))["status"] == "disabled"
