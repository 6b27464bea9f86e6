"""Permissions are granted by explicit choices."""

import re
from typing import Any

import pytest

from mys3d.admin.calls import ChangeRights
from mys3d.console.access.permissions import is_administrative
from mys3d.console.frame.visitor import Visitor
from mys3d.policy.ready_made import ACTIONS, parsed, text_of


async def test_nothing_is_granted_without_a_choice(root: Any, visitor: Visitor) -> None:
    await root.post("create-user", name="ann")
    page = (await root.get("user?name=ann")).html.partition("<main")[2]
    assert not re.search(r" (selected|checked)\b", page)
    assert all(f'<option value="{name}">{name}: ' in page for name in ACTIONS), "each built-in policy is explained"
    assert (await root.post("change-rights", user="ann", attach="")).field == "attach"
    assert (await root.post("grant-access", user="ann", scope="all")).field == "level"
    assert (await root.post("grant-access", user="ann", level="read-only")).field == "scope"
    assert (await root.post("grant-access", user="ann", level="read-only", scope="some", buckets="")).field == "buckets"
    mistyped = {"user": "ann", "level": "read-only", "scope": "some", "buckets": "pictures, photso"}
    question = await root.post("grant-access", **mistyped)
    assert (question.is_question, "There is no bucket photso." in question.text) == (True, True)
    assert (await visitor.ask(ChangeRights("ann"))).policies == ["no-own-buckets"]
    await root.post("grant-access", confirmed="yes", **mistyped)
    await root.post("grant-access", user="ann", level="write-only", scope="all")
    await root.post("change-rights", user="ann", detach="read-only@photso")
    text = (await root.get("user?name=ann")).text
    assert "Write only in all buckets Remove Read only in pictures Remove May create buckets" in text
    await visitor.ask(
        ChangeRights("ann", attach=("own",), text=text_of("read-only").replace("s3:Get*", "s3:GetObject"))
    )
    assert "deletes its text" in (await root.post("change-rights", user="ann", detach="own")).text


@pytest.mark.slow
async def test_every_way_to_administrator_access_asks_first(root: Any, visitor: Visitor) -> None:
    await root.post("create-user", name="ann")
    await root.post("create-group", group="admins")
    await root.post("change-rights", group="admins", attach="consoleAdmin", confirmed="yes")
    for page, form in (
        ("change-rights", {"attach": "AdministratorAccess"}),
        ("change-rights", {"join": "admins"}),
        ("change-members", {"group": "admins"}),
        ("grant-access", {"level": "administrator", "scope": "all"}),
    ):
        assert "Grant administrator access?" in (await root.post(page, user="ann", **form)).text
    one = await root.post("grant-access", user="ann", level="administrator", scope="some", buckets="pictures")
    assert "make objects public" in one.text
    for policy in ("AmazonS3FullAccess", "readwrite"):
        assert "make objects public" in (await root.post("change-rights", user="ann", attach=policy)).text
    assert (await visitor.ask(ChangeRights("ann"))).policies == ["no-own-buckets"]
    await root.post("change-rights", user="ann", attach="administrator", confirmed="yes")
    assert (await visitor.ask(ChangeRights("ann"))).policies == ["administrator"]


def test_a_policy_that_can_give_access_is_administrative() -> None:
    found = {name for name in ACTIONS if is_administrative(parsed(text_of(name)))}
    assert found == {"administrator", "AdministratorAccess", "IAMFullAccess", "consoleAdmin"}
    assert not is_administrative(parsed(text_of("administrator", ["photos"])))
    for action, expected in (("mys3d:CreateKey", True), ("mys3d:Status", False)):
        text = f'{{"Statement": {{"Effect": "Allow", "Action": "{action}", "Resource": "*"}}}}'
        assert is_administrative(parsed(text)) is expected
