"""Why something was refused, and what allows it."""

import json
import re
from functools import partial
from html import unescape
from types import SimpleNamespace
from typing import Any

import pytest

from mys3d.admin.calls import ChangeRights, CreateKey, ListUsers
from mys3d.console.access import why
from mys3d.console.frame.drawing import say
from mys3d.console.frame.replies import Given, Refusal
from mys3d.model.audit import Line
from mys3d.s3.errors import CATALOGUE
from mys3d.s3.message import Request
from tests.messages.nonsense import nonsense


@pytest.fixture
async def ann(root: Any) -> tuple[str, str]:
    """A user without rights in the bucket letters, and its key."""
    await root.post("create-user", name="ann")
    key, secret = await root.new_key("ann")
    await root.post("create-bucket", name="letters")
    return key, secret


def remedies_in(html: str) -> list[str]:
    return [unescape(each) for each in re.findall(r'name="remedy" value="([^"]*)"', html)]


async def test_what_is_missing_is_one_click_away(root: Any, ann: Any) -> None:
    assert ann is not None
    asked = {"user": "ann", "action": "s3:GetObject", "bucket": "letters", "key": "a b/ü"}
    page = await root.get("why?user=ann&action=s3:GetObject&bucket=letters&key=a+b/%C3%BC")
    assert "ann may not do this" in page.text
    assert "the bucket letters belongs to root, not to ann" in page.text
    remedies = remedies_in(page.html)
    assert "mys3d user attach ann read-only --bucket letters" in page.html
    question = await root.post("allow", remedy=remedies, **asked)
    assert "Give ann the permission Read only in letters" in question.text
    to = (await root.post("allow", remedy=remedies, confirmed="yes", **asked)).to
    assert "ann may do this" in (await root.get(to)).text


async def test_a_question_about_nothing_is_answered_with_what_is_wrong(root: Any) -> None:
    page = await root.get("why?user=nobody&action=s3:GetObject&bucket=letters")
    assert "nobody" in page.text
    assert 'role="alert"' in page.html
    assert (await root.post("allow", remedy='["user-delete", {"user": "ann"}]')).status == 400


async def refused_as(root: Any, ann: tuple[str, str]) -> str:
    """Sign in as ann and be refused. Returns the number of the request."""
    await root.sign_in(*ann)
    visitor = await root.visitor_with(*ann)
    with pytest.raises(Refusal) as refused:
        await visitor.s3("GET", "letters", "secret.txt")
    return refused.value.request


async def test_an_administrator_reads_why_and_allows_it(root: Any, ann: Any) -> None:
    number = await refused_as(root, ann)
    await root.sign_in()
    assert number in (await root.get("why")).html
    page = await root.get(f"why?request={number.lower()}")
    assert "Download letters/secret.txt" in page.text
    assert "belongs to root, not to ann" in page.text
    form = {name: unescape(text) for name, text in re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', page.html)}
    form |= {"remedy": remedies_in(page.html), "confirmed": "yes"}
    assert "ann may do this" in (await root.get((await root.post("allow", **form)).to)).text


async def test_others_read_what_was_missing_and_no_reasons(root: Any, ann: Any) -> None:
    number = await refused_as(root, ann)
    page = await root.get(f"why?request={number}")
    assert "Access Denied" in page.text
    assert "Missing permission s3:GetObject" in page.text
    assert "NoSuchKey" not in page.html, "it does not say whether the object exists"
    assert "you need the permission mys3d:Why" in page.text
    assert "belongs to" not in page.html


async def test_nobody_reads_of_the_requests_of_others(root: Any, ann: Any) -> None:
    number = await refused_as(root, ann)
    await root.sign_in()
    await root.post("create-user", name="bob")
    await root.sign_in(*await root.new_key("bob"))
    page = await root.get(f"why?request={number}")
    assert "has no denied request" in page.text
    assert "secret.txt" not in page.html


def form_in(page: Any) -> dict[str, Any]:
    return {**page.hidden("allow"), "remedy": remedies_in(page.html)}


@pytest.mark.slow
async def test_an_old_proposal_does_not_replace_a_newer_bucket_policy(root: Any, visitor: Any) -> None:
    async def put(effect: str, principal: str, action: str) -> bytes:
        statement = {"Effect": effect, "Principal": principal, "Action": action, "Resource": "arn:aws:s3:::pictures/*"}
        text = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
        await visitor.s3("PUT", "pictures", query={"policy": ""}, body=text)
        return text

    await put("Allow", "*", "s3:GetObject")
    request = Request("PUT", b"/pictures/a", b"", ((b"content-length", b"0"),), "http", "192.0.2.7", "A" * 16)
    assert (await root.parts.serve(request, Given(b""))).status == 403
    old = form_in(await root.get(f"why?request={request.id}"))
    assert (await root.post("allow", **old)).is_question
    newer = await put("Deny", "*", "s3:DeleteObject")
    answer = await root.post("allow", confirmed="yes", **old)
    assert (await visitor.s3("GET", "pictures", query={"policy": ""})).body == newer
    assert (answer.status, "Check the permission again" in answer.text) == (409, True)
    current = form_in(await root.get("why?user=anonymous&action=s3:PutObject&bucket=pictures&key=a"))
    assert "anonymous may do this" in (await root.get((await root.post("allow", confirmed="yes", **current)).to)).text


@pytest.mark.slow
async def test_the_question_says_that_an_inline_policy_is_deleted(root: Any, visitor: Any, ann: Any) -> None:
    assert ann is not None
    denial = '{"Statement": {"Effect": "Deny", "Action": "s3:GetObject", "Resource": "*"}}'
    await visitor.ask(ChangeRights("ann", attach=("by-hand",), text=denial))
    form = form_in(await root.get("why?user=ann&action=s3:GetObject&bucket=letters&key=a"))
    assert "removing it deletes its text" in (await root.post("allow", **form)).text


def policy(effect: str, action: str) -> str:
    return json.dumps({"Statement": {"Effect": effect, "Action": action, "Resource": "*"}})


async def test_no_step_is_taken_unless_the_visitor_may_take_them_all(root: Any, visitor: Any) -> None:
    for name in ("ann", "clerk"):
        await root.post("create-user", name=name)
    key = await visitor.ask(CreateKey("ann", policy=policy("Allow", "s3:PutObject")))
    await visitor.ask(ChangeRights("ann", attach=("closed",), text=policy("Deny", "s3:GetObject")))
    await visitor.ask(ChangeRights("clerk", attach=("rights",), text=policy("Allow", "mys3d:ChangeRights")))
    before = await visitor.ask(ListUsers("ann"))
    form = form_in(await root.get(f"why?user={key.access_key}&action=s3:GetObject&bucket=pictures&key=a"))
    assert [json.loads(each)[0] for each in form["remedy"]] == ["rights", "key-change", "rights"]
    await root.sign_in(*await root.new_key("clerk"))
    answer = await root.post("allow", confirmed="yes", remedy=form["remedy"])
    assert (answer.status, "mys3d:ChangeKey" in answer.text) == (403, True)
    assert await visitor.ask(ListUsers("ann")) == before


async def test_the_french_page_and_its_button_do_not_depend_on_english(root: Any, visitor: Any, ann: Any) -> None:
    await visitor.ask(ChangeRights("ann", attach=("closed",), text=policy("Deny", "s3:*")))
    number = await refused_as(root, ann)
    await root.sign_in()
    for query in (f"request={number}", "user=ann&action=s3:GetObject&bucket=letters&key=a"):
        page = await root.get(f"why?{query}", **{"accept-language": "fr"})
        with nonsense():
            again = await root.get(f"why?{query}", **{"accept-language": "fr"})
        assert (again.text, remedies_in(again.html)) == (page.text, remedies_in(page.html))
        assert "dans la politique closed de l’utilisateur refuse s3:" in page.text
        assert len(remedies_in(page.html)) == 2


def test_a_line_without_a_message_shows_what_the_client_was_sent() -> None:
    english, french = (SimpleNamespace(say=partial(say, language)) for language in ("en", "fr"))
    for code, kind in CATALOGUE.items():
        assert why._details(english, Line(code=code)) == kind.message
        assert kind.status != 403 or kind.message not in why._details(french, Line(code=code))
