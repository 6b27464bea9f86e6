"""Access keys of users and of root: `mc admin accesskey`."""

import json

import pytest

from mys3d.admin.access.users import list_users
from mys3d.admin.buckets.snapshots import create_snapshot
from mys3d.admin.calls import CreateSnapshot, ListUsers
from mys3d.model.names import AccessKey
from mys3d.policy.ready_made import text_of
from mys3d.registry.commands import PutCredential
from tests.minio.conftest import Attach, Caller

READ = json.loads(text_of("read-only"))


async def test_a_user_makes_changes_and_deletes_keys_of_its_own(root: Caller, ann: Caller) -> None:
    wanted = {"accessKey": "ANNS", "secretKey": "secret of it", "name": "ci", "description": "for builds"}
    made = (await ann("PUT", "add-service-account", wanted | {"policy": None}))["credentials"]
    assert made == {"accessKey": "ANNS", "secretKey": "secret of it", "expiration": "1970-01-01T00:00:00Z"}
    (found,) = (await ann("GET", "list-service-accounts"))["accounts"]
    assert found == {
        "parentUser": "ann",
        "accountStatus": "on",
        "impliedPolicy": True,
        "accessKey": "ANNS",
        "name": "ci",
        "description": "for builds",
        "expiration": "1970-01-01T00:00:00Z",
    }
    assert "expiration" not in await ann("GET", "info-service-account", accessKey="ANNS")
    change = {"newStatus": "off", "newPolicy": READ, "newExpiration": "2015-10-22T07:28:00Z", "newName": "cd"}
    await ann("POST", "update-service-account", change | {"newSecretKey": "other secret"}, accessKey="ANNS")
    found = await ann("GET", "info-service-account", accessKey="ANNS")
    assert (found["accountStatus"], found["name"], found["description"]) == ("off", "cd", "for builds")
    assert (found["expiration"], json.loads(found["policy"])) == ("2015-10-22T07:28:00.000Z", READ)
    await ann("DELETE", "delete-service-account", accessKey="ANNS")
    refusal = await root.refused("GET", "info-service-account", accessKey="ANNS")
    assert refusal[0] == "XMinioAdminServiceAccountNotFound"


async def test_keys_of_root_do_what_root_may_and_only_root_manages_them(
    root: Caller, ann: Caller, attach: Attach
) -> None:
    await root("PUT", "add-service-account", {"accessKey": "MORE", "secretKey": "more secret"})
    more = root.as_key("MORE", "more secret")
    assert await more.s3("PUT", "/pictures") == 200
    assert list(await more("GET", "list-users")) == ["ann"]
    await attach("ann", "consoleAdmin")
    for calling in (
        ann.refused("PUT", "add-service-account", {"targetUser": root.store.access_key}),
        ann.refused("PUT", "add-service-account", {"targetUser": "root-keys"}),
        ann.refused("POST", "update-service-account", {"newSecretKey": "known secret"}, accessKey="MORE"),
        ann.refused("DELETE", "remove-user", accessKey="root-keys"),
    ):
        assert (await calling)[0] == "AccessDenied"
    assert set(await root("GET", "list-access-keys-bulk", all="true", listType="all")) == {"ann", root.store.access_key}
    assert set(await ann("GET", "list-access-keys-bulk", all="true", listType="all")) == {"ann"}


@pytest.mark.parametrize("limit", [{"policy": READ}, {"expiration": "2015-10-22T07:28:00Z"}])
async def test_a_limited_key_makes_no_key_without_the_limit(ann: Caller, limit: dict[str, object]) -> None:
    made = (await ann("PUT", "add-service-account", limit))["credentials"]
    limited = ann.as_key(made["accessKey"], made["secretKey"])
    assert (await limited.refused("PUT", "add-service-account", {}))[0] == "AccessDenied"


async def test_keys_are_made_for_others_with_the_right_to_do_so(root: Caller, ann: Caller) -> None:
    await root("PUT", "add-user", {"secretKey": "bob's secret"}, accessKey="bob")
    assert (await ann.refused("PUT", "add-service-account", {"targetUser": "bob"}))[0] == "AccessDenied"
    assert (await ann.refused("GET", "list-access-keys-bulk", all="true"))[1] == "Access Denied."
    assert list(await ann("GET", "list-access-keys-bulk", listType="all")) == ["ann"]
    made = (await root("PUT", "add-service-account", {"targetUser": "bob"}))["credentials"]
    found = await root("GET", "info-service-account", accessKey=made["accessKey"])
    assert found["parentUser"] == "bob"
    more = {"userType": "Service Account", "userProvider": "builtin"}
    assert await root("GET", "info-access-key", accessKey=made["accessKey"]) == found | more
    assert (await ann.refused("GET", "info-access-key", accessKey=made["accessKey"]))[0] == "AccessDenied"


async def test_a_key_that_would_have_expired_already_is_refused(ann: Caller) -> None:
    refusal = await ann.refused("PUT", "add-service-account", {"expiration": "2015-10-20T07:28:00Z"})
    assert refusal == ("XMinioAdminInvalidArgument", "expected a time in the future, found 2015-10-20T07:28:00+00:00")


async def test_a_secret_of_root_that_was_replaced_elsewhere_makes_no_key(
    root: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This node learns of it after it has compared the signature."""
    ports, vault, access_key = root.parts.ports, root.parts.vault, AccessKey(root.store.access_key)

    async def catch_up() -> None:
        monkeypatch.setattr(ports.registry, "barrier", barrier)
        sealed = vault.seal(access_key, "another secret", bytes(12))
        await ports.registry.propose(PutCredential(access_key, sealed, "root", True, True, vault.generation))

    barrier = ports.registry.barrier
    monkeypatch.setattr(ports.registry, "barrier", catch_up)
    assert (await root.refused("PUT", "add-service-account", {}))[0] == "ServiceUnavailable"
    assert await list_users(ports, ListUsers()) == []


@pytest.mark.slow
async def test_a_key_with_all_of_s3_cannot_get_the_permissions_of_snapshots(
    root: Caller, ann: Caller, attach: Attach
) -> None:
    everything, of_s3 = json.loads(text_of("administrator")), json.loads(text_of("readwrite"))
    await attach("ann", "readwrite")
    assert await ann.s3("PUT", "/pictures") == 200
    await create_snapshot(root.store.services.ports, CreateSnapshot("pictures", "monday"))
    await ann("PUT", "add-service-account", {"accessKey": "ANNS", "secretKey": "its secret", "policy": everything})
    await root("PUT", "add-service-account", {"accessKey": "ROOTS", "secretKey": "its secret", "policy": of_s3})
    backup = root.as_key("ROOTS", "its secret")
    for calling in (
        ann.refused("PUT", "set-user-or-group-policy", userOrGroup="ann", policyName="administrator", isGroup="false"),
        backup.refused("PUT", "add-service-account", {"policy": everything}),
        backup.refused("POST", "update-service-account", {"newPolicy": everything}, accessKey="ROOTS"),
    ):
        assert (await calling)[0] == "AccessDenied"
    for caller in (ann, root.as_key("ANNS", "its secret"), backup):
        assert await caller.s3("GET", "/pictures") == 200
        assert (await caller.s3("GET", "/sthree-pictures--monday"), await caller.s3("DELETE", "/pictures")) == (
            403,
            403,
        )
    await root("PUT", "add-service-account", {"accessKey": "MORE", "secretKey": "its secret"})
    assert await root.as_key("MORE", "its secret").s3("DELETE", "/pictures") == 204


@pytest.mark.slow  # each sealed answer takes a key derivation
async def test_keys_are_listed_by_their_provider(root: Caller, ann: Caller) -> None:
    made = (await ann("PUT", "add-service-account", {}))["credentials"]
    ((user,),) = [each["users"] for each in (await root("GET", "list-access-keys-grouped"))["builtin"]]
    assert (user["parentUser"], [key["accessKey"] for key in user["serviceAccounts"]]) == ("ann", [made["accessKey"]])
    assert (await ann.refused("GET", "list-access-keys-grouped"))[0] == "AccessDenied"


async def test_the_key_that_is_a_user_is_not_removed_as_a_service_account(root: Caller, ann: Caller) -> None:
    assert "mc admin user remove" in (await root.refused("DELETE", "delete-service-account", accessKey="ann"))[1]
    assert (await ann("GET", "accountinfo"))["AccountName"] == "ann"


async def test_the_keys_of_root_never_go_to_a_user_whose_name_differs_only_in_case(root: Caller) -> None:
    await root("PUT", "add-user", {"secretKey": "another secret"}, accessKey="Root-Keys")
    made = (await root("PUT", "add-service-account", {}))["credentials"]
    assert await root.as_key(made["accessKey"], made["secretKey"]).s3("PUT", "/pictures") == 200
    assert (await root.as_key("Root-Keys", "another secret")("GET", "list-service-accounts"))["accounts"] == []
