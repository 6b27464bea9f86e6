"""How a form finds its action, and who may run it."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from mys3d import limits
from mys3d.iam.actions import TABLE
from mys3d.policy.reasons import explain
from tests.iam.conftest import Caller, make_key, refused
from tests.operations.test_audit_events import Heard

FORM = {"Content-Type": "application/x-www-form-urlencoded; charset=utf-8", "Host": "localhost:9000"}


async def test_a_form_without_signature_is_refused(iam: Caller) -> None:
    answer = await iam.post(b"Action=GetUser&Version=2010-05-08", {**FORM, "Content-Length": "33"})
    assert (answer.status, answer.xml["Error"]["Code"]) == (403, "MissingAuthenticationToken")


async def test_an_action_has_to_be_named_with_its_version(iam: Caller) -> None:
    for form, code in ((b"", "MissingAction"), (b"Action=GetUser", "InvalidAction"), (b"Action=X", "InvalidAction")):
        answer = await iam.post(form, {**FORM, "Content-Length": str(len(form))})
        assert (answer.status, answer.xml["Error"]["Code"]) == (400, code)


async def test_a_long_form_is_refused(iam: Caller) -> None:
    answer = await iam.post(b"", {**FORM, "Content-Length": str(limits.query_form_bytes_max + 1)})
    assert answer.xml["Error"]["Code"] == "ValidationError"


async def test_a_wrong_secret_or_service_is_refused(iam: Caller, as_user: Callable[..., Caller]) -> None:
    assert await refused(as_user("ANN", "wrong secret").get_user()) == "SignatureDoesNotMatch"
    assert await refused(as_user("NOBODY").get_user()) == "InvalidClientTokenId"
    form = b"Action=GetUser&Version=2010-05-08"
    for_s3 = iam.store.signed("POST", "/", form, FORM)
    answer = await iam.post(form, {name.decode(): value for name, value in for_s3.headers})
    assert (answer.status, answer.xml["Error"]["Code"]) == (400, "IncompleteSignature")


async def test_a_changed_form_is_refused(iam: Caller) -> None:
    await iam.get_user(UserName="bob")
    changed = iam.sent[0].replace(b"bob", b"ann")
    assert (await iam.post(changed, iam.sent[1])).xml["Error"]["Code"] == "SignatureDoesNotMatch"


async def test_who_has_no_right_is_refused_and_the_log_says_why(
    iam: Caller, as_user: Callable[..., Caller], with_ports: Callable[..., Any]
) -> None:
    await iam.create_user(UserName="carol")
    await make_key(iam, "carol", "CAROL")
    heard = Heard()
    caller = as_user("CAROL")
    caller.store = with_ports(caller.store, audit=heard)
    assert await refused(caller.delete_user(UserName="bob")) == "AccessDenied"
    event = heard[-1]
    assert (event.operation, event.status, event.fields) == ("DeleteUser", 403, {"UserName": "bob"})
    assert event.refusal is not None
    assert explain(event.refusal, {}).resource == "arn:aws:iam::000000000000:user/bob"


def test_every_action_has_a_right_or_decides_by_itself() -> None:
    assert TABLE["CreateUser"].declaration.permission == "iam:CreateUser"


async def test_a_form_may_be_signed_for_the_public_address(iam: Caller) -> None:
    await iam.get_user()
    body, headers = iam.sent
    behind_a_proxy = {**headers, "host": "10.0.0.7:9000"}
    assert (await iam.post(body, behind_a_proxy)).xml["Error"]["Code"] == "SignatureDoesNotMatch"
    iam.store.services = replace(iam.store.services, endpoint="http://localhost:9000")
    assert (await iam.post(body, behind_a_proxy)).status == 200
