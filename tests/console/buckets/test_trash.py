"""The trash in the console."""

import json
import re
from dataclasses import replace
from typing import Any

import msgspec
import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.auth.authors import author_of
from mys3d.auth.sessions import principal_of
from mys3d.errors import S3Error
from mys3d.model.targets import Kind
from mys3d.policy.facts import Context
from tests.operations.conftest import ACCESS_KEY
from tests.ports.test_requesters import events
from tests.s3.test_notification import document, entry


async def fill_trash(visitor: Any, *keys: str) -> None:
    await visitor.ask(calls.SetTrash("pictures", 3))
    for key in keys:
        await visitor.s3("PUT", "pictures", key, body=b"1")
        await visitor.s3("DELETE", "pictures", key)


async def sign_in_with(root: Any, visitor: Any, *actions: str) -> None:
    """Sign in as a user who has only these permissions."""
    policy = json.dumps({"Statement": [{"Effect": "Allow", "Action": actions, "Resource": "*"}]})
    await visitor.ask(calls.CreateUser("ann"))
    await visitor.ask(calls.ChangeRights(user="ann", attach=("own",), text=policy))
    await root.sign_in(*await root.new_key("ann"))


async def trashed(visitor: Any) -> list[str]:
    return [each.key for each in (await visitor.ask(calls.ListTrash("pictures"))).objects]


async def test_objects_come_back_alone_selected_or_all_and_emptying_asks(
    root: Any, visitor: Any, monkeypatch: Any
) -> None:
    await fill_trash(visitor, "<a>\n", "b", "c", "d", "e", "x/1", "x/2")
    page = await root.get("trash?name=pictures")
    assert "7 objects (7 bytes)" in page.text
    assert 'value="%3Ca%3E%0A"' in page.html
    assert (await root.post("undo-object", name="pictures", key="%3Ca%3E%0A", id="0")).status == 303
    await root.post("undo-selected", name="pictures", item=re.findall(r'name="item" value="(.*?)"', page.html)[1:3])
    assert await trashed(visitor) == ["d", "e", "x/1", "x/2"]

    emptying = {"name": "pictures", "prefix": "x/", "until": 10**15}
    assert "permanently deletes 2 objects (2 bytes)" in (await root.post("empty-trash", **emptying)).text
    monkeypatch.setattr(limits, "trash_listed_max", 1)
    assert "at least 1 object" in (await root.post("empty-trash", **emptying)).text
    assert len(await trashed(visitor)) == 4
    going = await root.post("empty-trash", **emptying, confirmed="yes")
    assert (await root.post("empty-trash", **going.hidden("empty-trash"))).status == 303
    going = await root.post("undo-objects", name="pictures")
    assert "Keep this page open" in going.text
    assert "The trash is empty" in (await root.get("trash?name=pictures")).text


@pytest.mark.slow
async def test_the_trash_is_turned_on_and_turning_it_off_asks(root: Any, visitor: Any) -> None:
    assert "Turn on the trash" in (await root.get("trash?name=pictures")).text
    for days in ("x", "", "99999"):
        assert (await root.post("set-trash", name="pictures", days=days)).field == "days"
    assert (await root.post("set-trash", name="pictures", days="9", back="trash")).to == "trash?name=pictures"
    await fill_trash(visitor, "a")
    assert (await root.post("set-trash", name="pictures", days="1")).to == "bucket-protection?name=pictures"
    assert (await root.post("set-trash", name="pictures", days="0")).is_question
    await root.post("set-trash", name="pictures", days="0", confirmed="yes")
    assert "The trash is off. These objects stay" in (await root.get("trash?name=pictures")).text
    assert "No key in the trash" in (await root.get("trash?name=pictures&prefix=z")).text


@pytest.mark.slow
async def test_a_deleted_bucket_comes_back_and_is_purged_only_by_its_name(root: Any, visitor: Any) -> None:
    await fill_trash(visitor, "a")
    await visitor.s3("DELETE", "pictures")
    page = await root.get("trash?name=pictures")
    question = await root.post("empty-trash", **page.hidden("empty-trash"), confirmed="yes")
    assert "Type pictures to confirm" in question.text
    form = page.hidden("undo-bucket") | {"with_objects": "on"}
    assert (await root.post("undo-bucket", **form, **{"as": "No name"})).field == "as"
    going = await root.post("undo-bucket", **form, **{"as": "again"})
    await root.post("undo-objects", **going.hidden("undo-objects"))
    assert (await visitor.s3("GET", "again", "a")).body == b"1"
    await visitor.s3("DELETE", "again", "a")
    await visitor.s3("DELETE", "again")
    form = (await root.get("trash?name=again")).hidden("empty-trash")
    assert (await root.post("empty-trash", **form, confirmed="again")).to == "buckets"


@pytest.mark.slow
async def test_recent_changes_are_undone_after_a_question(root: Any, visitor: Any) -> None:
    assert (await root.post("undo-objects", name="pictures", hours="2")).field == "hours"
    await fill_trash(visitor, "a")
    assert "This restores 1 object (1 byte)" in (await root.post("undo-objects", name="pictures", hours="2")).text
    assert await trashed(visitor) == ["a"]
    await root.post("undo-objects", name="pictures", hours="2", confirmed="yes")
    assert await trashed(visitor) == []


async def test_the_trash_needs_permissions_of_its_own(root: Any, visitor: Any) -> None:
    await sign_in_with(root, visitor, "s3:*")
    assert (await root.get("trash?name=pictures")).status == 403
    assert "mys3d:EmptyTrash" in (await root.post("empty-trash", name="pictures", until="1", confirmed="yes")).text


@pytest.mark.slow
async def test_objects_that_the_visitor_may_not_write_stay_in_the_trash(root: Any, visitor: Any) -> None:
    await fill_trash(visitor, "a")
    await sign_in_with(root, visitor, "s3:ListBucket", "mys3d:UndoObjects")
    assert "1 object stays in the trash" in (await root.post("undo-objects", name="pictures")).text


@pytest.mark.parametrize(
    ("record", "action"),
    [
        (calls.ListTrash("pictures"), "s3:ListBucket"),
        (calls.UndoObject("pictures", "gone"), "s3:GetObject"),
        (calls.UndoObject("pictures", "gone"), "s3:PutObject"),
        (calls.UndoObject("pictures", "gone"), "s3:PutObjectAcl"),
        (calls.EmptyTrash("pictures", 10**15), "s3:DeleteObject"),
        (calls.UndoBucket("old"), "s3:CreateBucket"),
        (calls.CountContents("pictures"), "s3:ListBucket"),
        (calls.AddReplication("pictures", "http://127.0.0.1:1/far", "K", "s"), "s3:GetObject"),
    ],
)
async def test_a_call_on_objects_needs_the_s3_permissions_of_its_visitor(
    visitor: Any, record: Any, action: str
) -> None:
    await visitor.s3("PUT", "old")
    for name in ("pictures", "old"):
        await visitor.ask(calls.SetTrash(name, 3))
        await visitor.s3("PUT", name, "gone", headers={"x-amz-acl": "public-read"})
        await visitor.s3("DELETE", name, "gone")
    await visitor.s3("DELETE", "old")
    grants = isinstance(record, calls.AddReplication)  # a limited session may not make such a call at all
    with pytest.raises(S3Error, match="is limited by" if grants else f"lacks the permission {action} for"):
        await denied(visitor, action).ask(record)
    caller = author_of(visitor.ports.registry.view(), denied(visitor, action).principal, Context())
    with pytest.raises(S3Error, match=f"lacks the permission {action} for"):
        await visitor.parts.calls.answer(record, caller)
    assert [each.key for each in (await visitor.ask(calls.ListTrash("pictures"))).objects] == ["gone"]


async def test_a_visitor_restores_and_empties_only_what_it_may(visitor: Any) -> None:
    await visitor.ask(calls.SetTrash("pictures", 3))
    for key in ("closed", "open"):
        await visitor.s3("PUT", "pictures", key)
        await visitor.s3("DELETE", "pictures", key)
    done = await denied(visitor, "s3:PutObject", "arn:aws:s3:::pictures/closed").ask(calls.UndoObjects("pictures"))
    assert ([each.key for each in done.objects], len(done.refused)) == (["open"], 1)
    counted = await visitor.ask(calls.CountContents("pictures"))
    with pytest.raises(S3Error, match="s3:DeleteObject for pictures/open"):
        await denied(visitor, "s3:DeleteObject").ask(calls.EmptyBucket("pictures", confirm=counted.confirm))


async def test_a_dropped_slash_does_not_reveal_a_key_that_the_visitor_may_not_list(visitor: Any) -> None:
    await visitor.ask(calls.SetLeadingSlash("pictures", drop=True))
    await fill_trash(visitor, "secret/a")
    limited = denied(visitor, "s3:ListBucket", Condition={"StringLike": {"s3:prefix": "secret/*"}})
    for record in (calls.UndoObject("pictures", "/secret/a"), calls.UndoObjects("pictures", "/secret/a", is_key=True)):
        with pytest.raises(S3Error, match="lacks the permission s3:ListBucket"):
            await limited.ask(record)
    assert not (await limited.ask(calls.UndoObjects("pictures", "/secret/"))).objects
    assert await trashed(visitor) == ["secret/a"]


def denied(visitor: Any, action: str, resource: str = "*", **more: Any) -> Any:
    """The same visitor with a session that may do everything else."""
    statements = [
        {"Effect": "Allow", "Action": "*", "Resource": "*"},
        {"Effect": "Deny", "Action": action, "Resource": resource, **more},
    ]
    session = msgspec.structs.replace(visitor.session, texts=(json.dumps({"Statement": statements}),))
    return replace(visitor, session=session, principal=principal_of(visitor.access_key, session))


async def test_the_events_of_a_deletion_and_its_undo_name_the_visitor(root: Any, visitor: Any) -> None:
    visitor = replace(visitor, remote="192.0.2.7")
    await visitor.ask(calls.AddTarget("hook", Kind.WEBHOOK, "http://hook"))
    await visitor.ask(calls.SetTrash("pictures", 1))
    rules = document(entry("hook", "ObjectCreated:* ObjectRemoved:*"))
    await visitor.s3("PUT", "pictures", query={"notification": ""}, body=rules)
    for method in ("PUT", "DELETE"):
        await visitor.s3(method, "pictures", "k")
    await visitor.ask(calls.UndoObject("pictures", "k"))
    callers = [each.requester for each in events(root.parts)]
    assert [(each.name, each.address) for each in callers] == [(ACCESS_KEY, "192.0.2.7")] * 3
    assert len({each.request for each in callers}) == 3


@pytest.mark.slow
async def test_restoring_over_a_newer_object_asks(root: Any, visitor: Any) -> None:
    await fill_trash(visitor, "a", "b")
    await visitor.s3("PUT", "pictures", "a", body=b"newer")
    items = re.findall(r'name="item" value="(.*?)"', (await root.get("trash?name=pictures")).html)
    for address, form in (("undo-object", {"key": "a", "id": "0"}), ("undo-selected", {"item": items})):
        asked = await root.post(address, name="pictures", **form)
        assert (asked.is_question, "This replaces 1 object (5 bytes)." in asked.text) == (True, True)
    assert await trashed(visitor) == ["a", "b"]
    await root.post("undo-selected", name="pictures", item=items, confirmed="yes")
    assert (await visitor.s3("GET", "pictures", "a")).body == b"1"
