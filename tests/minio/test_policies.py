"""`mc admin policy`."""

import json

from mys3d.admin.access.rights import list_policies
from tests.minio.conftest import Attach, Caller

ADMIN = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["admin:ListUsers"]}]}


async def test_a_policy_is_made_shown_and_removed(root: Caller) -> None:
    await root("PUT", "add-canned-policy", json.dumps(ADMIN).encode(), name="lister")
    assert "lister" in [each.name for each in await list_policies(root.parts.ports)]
    assert (await root("GET", "list-canned-policies"))["lister"] == ADMIN
    assert await root("GET", "info-canned-policy", name="lister") == ADMIN
    shown = await root("GET", "info-canned-policy", name="lister", v="2")
    assert (shown["PolicyName"], shown["Policy"], "CreateDate" in shown) == ("lister", ADMIN, True)
    await root("DELETE", "remove-canned-policy", name="lister")
    assert (await root.refused("GET", "info-canned-policy", name="lister"))[0] == "XMinioAdminNoSuchPolicy"


async def test_rights_of_minio_name_no_resource(root: Caller, ann: Caller, attach: Attach) -> None:
    await root("PUT", "add-canned-policy", json.dumps(ADMIN).encode(), name="lister")
    await attach("ann", "lister")
    assert list(await ann("GET", "list-users")) == ["ann"]
    assert (await ann.refused("GET", "groups"))[0] == "AccessDenied"
    assert (await root.refused("DELETE", "remove-canned-policy", name="lister"))[0] == "XMinioIAMPolicyInUse"


async def test_policies_are_attached_and_detached_once(root: Caller, ann: Caller) -> None:
    wanted = {"policies": ["readonly", "diagnostics"], "user": "ann"}
    made = await root("POST", "idp/builtin/policy/attach", wanted)
    assert made["policiesAttached"] == ["readonly", "diagnostics"]
    refusal = await root.refused("POST", "idp/builtin/policy/attach", wanted)
    assert refusal[0] == "XMinioAdminPolicyChangeAlreadyApplied"
    gone = await root("POST", "idp/builtin/policy/detach", {"policies": ["readonly", "writeonly"], "user": "ann"})
    assert gone["policiesDetached"] == ["readonly"]
    assert (await root("GET", "user-info", accessKey="ann"))["policyName"] == "diagnostics"


async def test_what_cannot_be_attached_changes_nothing(root: Caller, ann: Caller) -> None:
    async def code(**wanted: object) -> str:
        return (await root.refused("POST", "idp/builtin/policy/attach", wanted))[0]

    assert await code(policies=["readonly", "missing"], user="ann") == "XMinioAdminNoSuchPolicy"
    assert await code(policies=["readonly"], user="bob") == "XMinioAdminNoSuchUser"
    assert await code(policies=["readonly"], group="team") == "XMinioAdminNoSuchGroup"
    assert await code(policies=["readonly"]) == "XMinioAdminInvalidArgument"
    assert (await root("GET", "user-info", accessKey="ann"))["policyName"] == ""


async def test_who_has_which_policy_is_found_both_ways(root: Caller, ann: Caller, attach: Attach) -> None:
    await attach("ann", "readonly")
    await root("PUT", "update-group-members", {"group": "team", "members": ["ann"]})
    await root("PUT", "set-user-or-group-policy", userOrGroup="team", policyName="writeonly", isGroup="true")
    team = {"group": "team", "policies": ["writeonly"]}
    mine = {"user": "ann", "policies": ["readonly"], "memberOfMappings": [team]}
    found = await root("GET", "idp/builtin/policy-entities")
    assert (found["userMappings"], found["groupMappings"]) == ([mine], [team])
    assert [each["policy"] for each in found["policyMappings"]] == ["readonly", "writeonly"]
    found = await root("GET", "idp/builtin/policy-entities", policy=["writeonly"], user=["ann"])
    assert found["policyMappings"] == [{"policy": "writeonly", "users": [], "groups": ["team"]}]
    assert (found["userMappings"], found["groupMappings"]) == ([mine], [])


async def test_ready_made_policies_stay_and_a_wrong_one_is_refused_with_its_place(root: Caller) -> None:
    code, sentence = await root.refused("DELETE", "remove-canned-policy", name="readonly")
    assert (code, sentence) == ("XMinioAdminInvalidArgument", "readonly is ready-made and always there.")
    code, sentence = await root.refused("PUT", "add-canned-policy", b'{"Statement": [{"Effect": "No"}]}', name="p")
    assert (code, "Statement[0].Effect" in sentence) == ("XMinioAdminInvalidArgument", True)
