"""Who may make MinIO's calls, and what is answered to the others."""

import json
from dataclasses import replace

import pytest

from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import CreateKey, CreateUser
from tests.minio.conftest import Attach, Caller
from tests.operations.conftest import with_session


async def test_an_unknown_call_is_answered_with_what_to_use(root: Caller) -> None:
    code, sentence = await root.refused("POST", "heal/")
    assert (code, "mys3d scrub" in sentence) == ("NotImplemented", True)


async def test_strangers_and_wrong_secrets_are_refused_before_a_body_is_read(root: Caller) -> None:
    assert (await root.as_key("NOBODY", "no secret").refused("GET", "info"))[0] == "InvalidAccessKeyId"
    assert (await root.as_key(root.store.access_key, "no secret").refused("GET", "info"))[0] == "SignatureDoesNotMatch"
    request = root.store.signed("GET", "/minio/admin/v3/info")
    bare = replace(request, headers=tuple(each for each in request.headers if each[0] != b"authorization"))
    assert json.loads((await root.send(bare)).body)["Code"] == "AccessDenied"


async def test_rights_are_needed_and_those_of_the_console_are_enough(ann: Caller, attach: Attach) -> None:
    wanted = {"secretKey": "bob's secret"}
    assert (await ann.refused("PUT", "add-user", wanted, accessKey="bob"))[0] == "AccessDenied"
    await attach("ann", "readwrite")
    assert (await ann.refused("PUT", "add-user", wanted, accessKey="bob"))[0] == "AccessDenied"
    await attach("ann", "consoleAdmin")
    await ann("PUT", "add-user", wanted, accessKey="bob")


async def test_a_user_with_an_account_of_its_own_is_sent_elsewhere(root: Caller) -> None:
    ports, vault = root.parts.ports, root.parts.vault
    await create_user(ports, CreateUser("bob"))
    made = await create_key(ports, vault, CreateKey("bob"))
    code, sentence = await root.as_key(made.access_key, made.secret_key).refused("GET", "info")
    assert (code, "aws iam" in sentence) == ("AccessDenied", True)


async def test_temporary_credentials_read_and_change_nothing(root: Caller) -> None:
    within = Caller(with_session(root.store), root.parts)
    assert await within("GET", "groups") == []
    refusal = await within.refused("PUT", "add-user", {"secretKey": "bob's secret"}, accessKey="bob")
    assert refusal[0] == "AccessDenied"


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        (b"", "encrypted"),
        (b"{}" * 40, "encrypted"),
        ({"secret": "x"}, "unknown field"),
        ({"secretKey": 7}, "Expected `str`"),
    ],
)
async def test_a_wrong_body_is_refused_with_what_was_expected(root: Caller, body: object, expected: str) -> None:
    code, sentence = await root.refused("PUT", "add-user", body, accessKey="bob")
    assert (code, expected in sentence) == ("XMinioAdminInvalidArgument", True), sentence


async def test_no_secret_gets_into_the_audit_log(root: Caller, monkeypatch: pytest.MonkeyPatch) -> None:
    noted: list[dict[str, object]] = []
    audit = type(root.parts.ports.audit)
    monkeypatch.setattr(audit, "note", lambda _, event: noted.append(event.fields))
    await root("PUT", "add-user", {"secretKey": "bob's secret"}, accessKey="bob")
    assert noted == [{"accessKey": "bob", "secretKey": "...", "status": "enabled"}]


async def test_a_call_may_be_signed_for_the_public_address(root: Caller) -> None:
    request = root.store.signed("GET", "/minio/admin/v3/info")
    headers = tuple((name, b"10.0.0.7:9000" if name == b"host" else value) for name, value in request.headers)
    behind_a_proxy = replace(request, headers=headers)
    assert json.loads((await root.send(behind_a_proxy)).body)["Code"] == "SignatureDoesNotMatch"
    root.store.services = replace(root.store.services, endpoint="http://localhost:9000")
    assert (await root.send(behind_a_proxy)).status == 200


async def test_clients_of_the_later_version_make_the_same_calls(root: Caller) -> None:
    found = await root.send(root.store.signed("GET", "/minio/admin/v4/groups?more=1"))
    assert (found.status, found.body) == (200, b"[]")
    changing = "/minio/admin/v4/set-user-status?accessKey=a&status=enabled&more=1"
    found = await root.send(root.store.signed("PUT", changing))
    assert b"unknown field `more`" in found.body
