"""Policies in the visual editor, and as JSON."""

import json
import re
from html import unescape
from typing import Any

import pytest

from mys3d.admin.access.rights import list_policies
from mys3d.admin.calls import ChangeRights, PutPolicy
from mys3d.console.access.clicks import Clicks, text_of
from mys3d.console.frame.visitor import Visitor
from mys3d.policy.ready_made import ACTIONS

CLICKED = {"rows": "1", "may-0": ["list", "read"], "scope-0": "some", "buckets-0": "pictures", "prefix-0": "incoming/"}
DENIES = '{"Statement": {"Effect": "Deny", "Action": "s3:DeleteObject*", "Resource": "*"}}'


async def stored(reader: Any, name: str) -> str | None:
    found = await list_policies(reader.parts.services.ports)
    return next((each.text for each in found if each.name == name), None)


async def test_the_visual_editor_assumes_nothing_and_shows_its_policy_again(root: Any) -> None:
    await root.post("create-bucket", name="pictures")
    assert " checked" not in (await root.get("policy")).html
    assert (await root.post("policy", name="see", rows="1")).field == "may-0"
    assert (await root.post("policy", name="see", **{**CLICKED, "scope-0": ""})).field == "scope-0"
    assert (await root.post("policy", name="see", **{**CLICKED, "buckets-0": "photso"})).is_question
    assert (await root.post("policy", name="see", do="save", **CLICKED)).to == "policies"
    assert await stored(root, "see") == text_of([Clicks(("list", "read"), ("pictures",), "incoming/")])
    page = (await root.get("policy?name=see")).html
    assert re.findall(r'value="(\w+)" checked', page) == ["list", "read", "some"]
    assert 'value="incoming/"' in page


async def test_the_editors_lose_nothing_between_them(root: Any) -> None:
    page = await root.post("policy", name="see", do="text", **CLICKED)
    text = unescape(page.html.partition("<textarea")[2].partition(">")[2].partition("</textarea>")[0])
    assert json.loads(text)["Statement"][2]["Resource"] == ["arn:aws:s3:::pictures/incoming/*"]
    assert 'value="incoming/"' in (await root.post("policy", name="see", do="clicks", text=text)).html
    assert 'name="rows" value="2"' in (await root.post("policy", name="see", do="more", **CLICKED)).html
    assert (await root.post("policy", name="see", do="clicks", text=DENIES)).field == "text"
    assert await stored(root, "see") is None


async def test_a_mistake_is_named_at_its_field(root: Any) -> None:
    for text, words in ((DENIES.replace("Action", "Acton"), "Acton"), ('{\n"a": }', "line 2, column 6")):
        answer = await root.post("policy", name="keep", text=text)
        assert (answer.field, words in answer.text) == ("text", True)
    await root.post("policy", name="keep", text=DENIES)
    for name in ("keep", "read-only", "a/b"):
        assert (await root.post("policy", name=name, **CLICKED)).field == "name"
    assert DENIES in unescape((await root.get("policy?name=keep")).html)


async def test_changing_or_deleting_a_policy_in_use_names_its_holders(root: Any, visitor: Visitor) -> None:
    await root.post("policy", name="keep", text=DENIES)
    await root.post("create-user", name="ann")
    await root.post("create-group", group="team")
    await root.post("change-rights", user="ann", attach="keep")
    await root.post("change-rights", group="team", attach="keep")
    assert "Attached to team ann" in (await root.get("policy?name=keep")).text
    everything = DENIES.replace("Deny", "Allow").replace("s3:DeleteObject*", "*")
    assert "administrator access" in (await root.post("policy", name="keep", before="keep", text=everything)).text
    assert "attached to team, ann." in (await root.post("delete-policy", policy="keep")).text
    await visitor.ask(ChangeRights("ann", boundary="keep"))
    assert "permissions boundary" in (await root.post("delete-policy", policy="keep", confirmed="yes")).text
    assert await stored(root, "keep") == DENIES
    await visitor.ask(ChangeRights("ann", boundary=""))
    assert (await root.post("delete-policy", policy="keep", confirmed="yes")).to == "policies"
    assert await stored(root, "keep") is None


@pytest.mark.slow
async def test_built_in_policies_are_grouped_and_cannot_be_edited(root: Any) -> None:
    page = await root.get("policies")
    assert all(f'href="policy?name={name}"' in page.html for name in ACTIONS)
    assert re.search("Built-in .* read-only .* from AWS .* ReadOnlyAccess .* from MinIO .* readonly", page.text)
    assert "cannot be changed" in (await root.get("policy?name=readonly")).text


@pytest.mark.slow
async def test_the_visual_editor_leaves_alone_what_its_fields_would_change(root: Any, visitor: Visitor) -> None:
    for row in (
        Clicks(("read",), ("pictures",), "ann "),
        Clicks(("read",), ("pictures",), "a\nb/"),
        Clicks(("read",), ("pictures,letters",)),
    ):
        await visitor.ask(PutPolicy("odd", text_of([row])))
        assert "Policy document (JSON)" in (await root.get("policy?name=odd")).text, row
