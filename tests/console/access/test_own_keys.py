"""Users manage their own access keys, and never gain by it."""

import json
from typing import Any

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.access.users import add_user
from mys3d.admin.calls import ChangeRights, CreateKey, CreateUser, ListUsers, PutPolicy
from mys3d.console.access.own_keys import owner_of
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visitor import Visitor
from mys3d.model.access import ROOTS, scoped

NEW = {"own": "yes", "limit": "none", "expires": "0"}


def policy(*statements: tuple[str, str], **more: object) -> str:
    written = [{"Effect": effect, "Action": action, "Resource": "*", **more} for effect, action in statements]
    return json.dumps({"Version": "2012-10-17", "Statement": written})


async def keys_of(visitor: Visitor, user: str) -> list[str]:
    return list((await visitor.ask(ListUsers(user)))[0].access_keys)


@pytest.fixture(params=["head", pytest.param("member", marks=pytest.mark.slow)])
async def ann(request: pytest.FixtureRequest, root: Any, visitor: Visitor) -> Any:
    """She may write in the bucket pictures, and is not signed in yet: her password is `correct horse`."""
    if request.param == "head":
        await root.post("create-user", name="ann")
    else:
        await add_user(visitor.ports, "ann", account=visitor.principal.user)
    await root.post("grant-access", user="ann", level="read-write", scope="some", buckets="pictures")
    await root.post("change-password", user="ann", password="correct horse")
    return root


async def test_a_user_manages_her_keys_and_no_others(ann: Any, visitor: Visitor) -> None:
    await visitor.ask(CreateUser("bob"))
    of_bob, _ = await ann.new_key("bob")
    await ann.sign_in("ann", "correct horse")
    assert "No access keys yet" in (await ann.get("access-keys")).text
    key, secret = await ann.new_key("bob", access_key="chosen", **NEW)
    assert (await keys_of(visitor, "ann"), key == "chosen") == ([key], False)
    program = await ann.visitor_with(key, secret)
    await program.s3("PUT", "pictures", "a.txt", body=b"hello")
    with pytest.raises(Refusal):
        await program.s3("PUT", "mine")
    for other in (of_bob, visitor.session.key, "nothing"):
        for page in ("change-key", "delete-key"):
            answer = await ann.post(page, own="yes", access_key=other, state="disabled", confirmed="yes")
            assert f"There is no access key {other}." in answer.text
    assert (await ann.post("create-key", user="ann", limit="none", expires="0")).status == 403
    for state, shown in (("disabled", "Disabled"), ("enabled", "Active")):
        assert (await ann.post("change-key", own="yes", access_key=key, state=state)).to == "access-keys"
        assert f"{key} {shown}" in (await ann.get("access-keys")).text
    assert (await ann.post("delete-key", own="yes", access_key=key)).is_question
    await ann.post("delete-key", own="yes", access_key=key, confirmed="yes")
    assert (await keys_of(visitor, "ann"), await keys_of(visitor, "bob")) == ([], [of_bob])
    await ann.sign_in()
    log = (await ann.get("activity?user=ann")).text
    assert "Create an access key for ann Succeeded" in log
    assert f"Delete the access key {key} Succeeded" in log


async def test_a_restricted_or_expiring_key_creates_and_enables_none(ann: Any, visitor: Visitor) -> None:
    disabled, _ = await ann.new_key("ann")
    await ann.post("change-key", user="ann", access_key=disabled, state="disabled")
    for wanted in (
        CreateKey("ann", expires_seconds=3600),
        CreateKey("ann", ("pictures",)),
        CreateKey("ann", policy=policy(("Allow", "iam:*"), ("Allow", "admin:*"))),
    ):
        made = await visitor.ask(wanted)
        before = await keys_of(visitor, "ann")
        await ann.sign_in(made.access_key, made.secret_key)
        assert (await ann.post("create-key", **NEW)).status == 403
        assert (await ann.post("change-key", own="yes", access_key=disabled, state="enabled")).status == 403
        if wanted.buckets:
            assert (await ann.post("delete-key", own="yes", access_key=disabled, confirmed="yes")).status == 403
        assert "you cannot create keys" in (await ann.get("access-keys")).text
        assert await keys_of(visitor, "ann") == before


@pytest.mark.slow
async def test_a_deny_holds_under_either_name(ann: Any, visitor: Visitor) -> None:
    key, _ = await ann.new_key("ann")
    await ann.sign_in("ann", "correct horse")
    for page, form, actions in (
        ("create-key", NEW, ("iam:CreateAccessKey", "admin:CreateServiceAccount", "*")),
        ("change-key", {"state": "disabled"}, ("iam:UpdateAccessKey", "admin:UpdateServiceAccount")),
        ("delete-key", {"confirmed": "yes"}, ("iam:DeleteAccessKey", "admin:RemoveServiceAccount")),
    ):
        for action in actions:
            await visitor.ask(ChangeRights("ann", attach=("own",), text=policy(("Allow", "*"), ("Deny", action))))
            answer = await ann.post(page, **{"own": "yes", "access_key": key, **form})
            assert (answer.status, "A policy denies you the permission" in answer.text) == (403, True), action
    by_name = policy(("Deny", "iam:ListAccessKeys"), Resource="arn:aws:iam::*:user/${aws:username}")
    await visitor.ask(ChangeRights("ann", attach=("own",), text=by_name))
    assert key not in (await ann.get("access-keys")).html
    assert await keys_of(visitor, "ann") == [key]


@pytest.mark.slow
async def test_a_boundary_has_to_allow_it_and_limits_the_new_key(ann: Any, visitor: Visitor) -> None:
    await ann.sign_in("ann", "correct horse")
    await visitor.ask(ChangeRights("ann", boundary="read-only"))
    assert (await ann.post("create-key", **NEW)).status == 403
    await visitor.ask(PutPolicy("limit", policy(("Allow", "s3:List*"), ("Allow", "iam:*"), ("Allow", "admin:*"))))
    await visitor.ask(ChangeRights("ann", boundary="limit"))
    program = await ann.visitor_with(*await ann.new_key("", **NEW))
    await program.s3("GET", "pictures")
    with pytest.raises(Refusal):
        await program.s3("PUT", "pictures", "a.txt")


@pytest.mark.slow
async def test_the_number_of_keys_is_bounded_and_the_sign_in_key_stays(
    ann: Any, visitor: Visitor, monkeypatch: pytest.MonkeyPatch
) -> None:
    await visitor.ask(CreateKey("ann", access_key="ann", secret_key="a long secret"))
    await ann.sign_in("ann", "a long secret")
    assert (await ann.post("delete-key", own="yes", access_key="ann", confirmed="yes")).status == 403
    monkeypatch.setattr(limits, "keys_per_user_max", 2)
    await ann.new_key("", **NEW)
    assert "at most 2 access keys" in (await ann.post("create-key", **NEW)).text


@pytest.mark.slow
async def test_root_its_service_accounts_and_roles_have_no_keys_of_their_own(root: Any, visitor: Visitor) -> None:
    assert (await root.post("create-key", **NEW)).status == 403
    await add_user(visitor.ports, ROOTS, account=visitor.principal.user)
    await root.sign_in(*await root.new_key(ROOTS))
    assert "Only root manages these keys." in (await root.get("access-keys")).text
    assert (await root.post("create-key", **NEW)).status == 403
    await visitor.ask(CreateUser("bob"))
    made = await visitor.ask(CreateKey("bob"))
    bob = (await root.visitor_with(made.access_key, made.secret_key)).principal
    view = visitor.ports.registry.view()
    assert owner_of(view, bob) is not None
    assert owner_of(view, replace(bob, member="rstaff", session="bob")) is None


@pytest.mark.slow
async def test_a_member_of_another_account_needs_the_allow_that_iam_demands(root: Any, visitor: Visitor) -> None:
    head = await add_user(visitor.ports, "firm")
    clerk = await add_user(visitor.ports, scoped(head.id, "clerk"), account=head.id)
    key, _ = await root.new_key(clerk.name)
    await root.post("change-password", user=clerk.name, password="correct horse")
    await root.sign_in(clerk.name, "correct horse")
    for page, form, action in (
        ("create-key", NEW, "iam:CreateAccessKey"),
        ("change-key", {"state": "disabled"}, "iam:UpdateAccessKey"),
        ("delete-key", {"confirmed": "yes"}, "iam:DeleteAccessKey"),
    ):
        answer = await root.post(page, **{"own": "yes", "access_key": key, **form})
        assert (answer.status, f"You need the permission {action}." in answer.text) == (403, True)
    assert key not in (await root.get("access-keys")).html
    assert await keys_of(visitor, clerk.name) == [key]
    own = policy(("Allow", "iam:*AccessKey*"), Resource="arn:aws:iam::*:user/${aws:username}")
    await visitor.ask(ChangeRights(clerk.name, attach=("own",), text=own))
    await root.new_key("", **NEW)
    assert key in (await root.get("access-keys")).html
