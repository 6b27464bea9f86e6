"""`mc admin group`."""

from mys3d.admin.access.rights import list_groups
from tests.minio.conftest import Caller


async def test_a_group_is_made_with_its_first_members_and_removed_without_any(root: Caller, ann: Caller) -> None:
    await root(
        "PUT", "update-group-members", {"group": "team", "members": ["ann"], "groupStatus": "", "isRemove": False}
    )
    assert await root("GET", "groups") == ["team"]
    assert await root("GET", "group", group="team") == {
        "name": "team",
        "status": "enabled",
        "members": ["ann"],
        "policy": "",
    }
    assert [(each.name, each.members) for each in await list_groups(root.parts.ports)] == [("team", ["ann"])]
    assert (await root("GET", "user-info", accessKey="ann"))["memberOf"] == ["team"]
    empty = {"group": "team", "members": [], "isRemove": True}
    assert (await root.refused("PUT", "update-group-members", empty))[0] == "XMinioAdminGroupNotEmpty"
    for _ in range(2):  # who is no member stays none
        await root("PUT", "update-group-members", {"group": "team", "members": ["ann"], "isRemove": True})
    await root("PUT", "update-group-members", empty)
    assert await root("GET", "groups") == []
    assert (await root.refused("GET", "group", group="team"))[0] == "XMinioAdminNoSuchGroup"


async def test_nobody_joins_when_one_of_the_members_is_unknown(root: Caller, ann: Caller) -> None:
    wanted = {"group": "team", "members": ["ann", "bob"]}
    assert (await root.refused("PUT", "update-group-members", wanted))[0] == "XMinioAdminNoSuchUser"
    assert await root("GET", "groups") == []


async def test_members_may_do_what_the_policies_of_their_group_allow(root: Caller, ann: Caller) -> None:
    assert await root.s3("PUT", "/pictures") == 200
    await root("PUT", "update-group-members", {"group": "team", "members": ["ann"]})
    await root("POST", "idp/builtin/policy/attach", {"policies": ["readwrite"], "group": "team"})
    assert await ann.s3("GET", "/pictures") == 200


async def test_members_of_a_disabled_group_lose_their_own_policies_too(root: Caller, ann: Caller) -> None:
    await root("PUT", "set-user-or-group-policy", userOrGroup="ann", policyName="readwrite")
    await root("PUT", "update-group-members", {"group": "team", "members": ["ann"]})
    for status, expected in (("disabled", 403), ("disabled", 403), ("enabled", 200)):
        await root("PUT", "set-group-status", group="team", status=status)
        group = await root("GET", "group", group="team")
        assert (group["status"], group["policy"], await ann.s3("PUT", "/pictures")) == (status, "", expected)


async def test_groups_whose_names_differ_only_in_case_are_not_merged(root: Caller, ann: Caller) -> None:
    await root("PUT", "update-group-members", {"group": "Team"})
    _, sentence = await root.refused("PUT", "update-group-members", {"group": "team", "members": ["ann"]})
    assert sentence == "there is a group Team already, and names of groups must differ in more than case"
    assert (await root("GET", "group", group="Team"))["members"] == []
