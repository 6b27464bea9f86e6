"""Users, as pages."""

import json
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin.calls import ChangeRights, ListUsers
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visitor import Visitor


async def test_a_user_is_created_and_deleted(root: Any) -> None:
    assert "Only root uses this cluster" in (await root.get("access")).text
    assert (await root.post("create-user", name="ann", email="ann@example.org")).to == "user?name=ann"
    assert "ann was created" in (await root.get("user?name=ann")).text
    assert "ann@example.org No permissions" in (await root.get("access?find=AN")).text
    assert "Nothing matches" in (await root.get("access?find=bob")).text
    key, _ = await root.new_key("ann")
    question = await root.post("delete-user", user="ann")
    assert question.is_question
    assert f"1 access key is deleted, and applications that use it stop working: {key}." in question.text
    assert (await root.post("delete-user", user="ann", confirmed="yes")).to == "access"
    assert (await root.get("user?name=ann")).status == 409


async def test_a_new_user_creates_buckets_only_once_that_is_ticked(root: Any, visitor: Visitor) -> None:
    await root.post("create-user", name="ann", grants="on", buckets="pictures", level="read-write")
    ann = await root.visitor_with(*await root.new_key("ann"))
    await ann.s3("PUT", "pictures", "a.txt", body=b"hello")
    with pytest.raises(Refusal, match="Denied"):
        await ann.s3("PUT", "mine")
    for _ in range(2):
        assert (await root.post("change-own-buckets", user="ann", may_create="on")).to == "user?name=ann"
    await ann.s3("PUT", "mine")
    assert "Delete these first: mine." in (await root.post("delete-user", user="ann")).text
    await root.post("change-own-buckets", user="ann")
    with pytest.raises(Refusal, match="Denied"):
        await ann.s3("PUT", "more")
    await root.post("create-user", name="bob", may_create="on")
    assert (await visitor.ask(ChangeRights("bob"))).policies == []


@pytest.mark.slow
async def test_a_mistake_is_named_at_its_field_and_creates_nobody(root: Any, visitor: Visitor) -> None:
    await root.post("create-user", name="ann", email="ann@example.org")
    for field, form in (
        ("name", {"name": "ann"}),
        ("name", {"name": "root"}),
        ("name", {"name": " "}),
        ("email", {"email": "ann@example.org"}),
        ("email", {"email": "bob"}),
        ("password", {"password": "short"}),
        ("level", {"grants": "on", "buckets": "pictures"}),
        ("buckets", {"grants": "on", "level": "read-only"}),
        ("buckets", {"grants": "on", "level": "read-only", "buckets": "No_Bucket"}),
    ):
        assert (await root.post("create-user", **{"name": "bob", **form})).field == field, form
    assert (await root.post("create-user", name="bob", grants="on", level="read-only", buckets="photso")).is_question
    assert [each.name for each in await visitor.ask(ListUsers())] == ["ann"]


@pytest.mark.slow
async def test_a_user_whose_set_up_is_refused_is_deleted_again(root: Any, visitor: Visitor) -> None:
    too_many = ",".join(f"bucket-{number}" for number in range(limits.console_buckets_granted_max))
    answer = await root.post(
        "create-user", name="ann", grants="on", buckets=too_many, level="read-only", confirmed="yes"
    )
    assert answer.status == 409
    assert await visitor.ask(ListUsers()) == []


@pytest.mark.slow
async def test_of_many_users_the_first_are_shown(root: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "console_users_rows", 1)
    await root.post("create-user", name="ann")
    assert "search for the others" not in (await root.get("access")).text
    await root.post("create-user", name="anna")
    assert "the first 1: search for the others" in (await root.get("access")).text
    assert "search for the others" not in (await root.get("access?find=anna")).text


async def test_a_password_is_set_and_removed(root: Any) -> None:
    await root.post("create-user", name="ann")
    answer = await root.post("change-password", user="ann", password="correct horse battery")
    assert "horse" not in str(answer.headers)
    assert "can sign in to this console with a password" in (await root.get("user?name=ann")).text
    assert (await root.post("change-password", user="ann", remove="yes")).is_question
    await root.post("change-password", user="ann", remove="yes", confirmed="yes")
    assert "Without a password" in (await root.get("user?name=ann")).text


@pytest.mark.slow
async def test_a_disabled_user_is_denied_until_it_is_enabled(root: Any, visitor: Visitor) -> None:
    await root.post("create-user", name="ann", grants="on", buckets="pictures", level="read-only")
    ann = await root.visitor_with(*await root.new_key("ann"))
    assert (await root.post("change-user-state", user="ann", state="disabled")).is_question
    await root.post("change-user-state", user="ann", state="disabled", confirmed="yes")
    assert "ann Disabled" in (await root.get("access")).text
    with pytest.raises(Refusal):
        await ann.s3("GET", "pictures")
    await root.post("change-user-state", user="ann", state="enabled")
    assert (await ann.s3("GET", "pictures")).status == (await visitor.s3("GET", "pictures")).status


async def test_the_name_of_a_user_is_text(root: Any) -> None:
    for name in ("<b>ann</b>", '"ann"&x=1', "ann/../root", "é ü {x}"):
        to = (await root.post("create-user", name=name)).to
        assert name in (await root.get(to)).text
    for page in ("access", "activity"):
        assert "<b>ann" not in (await root.get(page)).html


async def test_others_read_which_permission_is_missing(root: Any, visitor: Visitor) -> None:
    await root.post("create-user", name="ann")
    await root.sign_in(*await root.new_key("ann"))
    assert "You need the permission mys3d:ListUsers." in (await root.get("access")).text
    assert (await root.post("create-user", name="bob")).status == 403
    text = json.dumps({"Statement": {"Effect": "Allow", "Action": "mys3d:CreateUser", "Resource": "*"}})
    await visitor.ask(ChangeRights("ann", attach=("creates",), text=text))
    assert "mys3d:ChangeRights" in (await root.post("create-user", name="bob")).text, "bob could create buckets"
    assert len(await visitor.ask(ListUsers())) == 1
