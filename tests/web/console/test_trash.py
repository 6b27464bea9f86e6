"""The trash in the console."""

import json
from dataclasses import replace
from typing import Any

import msgspec
import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import CreateUser
from mys3d.auth.authors import author_of
from mys3d.auth.sessions import principal_of
from mys3d.errors import S3Error
from mys3d.model.targets import Kind
from mys3d.policy.facts import Context
from tests.operations.conftest import ACCESS_KEY
from tests.ports.test_requesters import events
from tests.s3.test_notification import document, entry


async def test_a_bucket_and_its_objects_come_back(root: Any, visitor: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "trash_listed_max", 1)
    assert "whole number" in (await root.post("set-trash", name="pictures", days="x")).text
    await root.post("set-trash", name="pictures", days="3")
    for key in ("<a>\n", "b", "c", "d"):
        await visitor.s3("PUT", "pictures", key, body=b"1")
        assert "goes to the trash" in (await root.get("bucket-contents?name=pictures")).text
        await visitor.s3("DELETE", "pictures", key)
    await visitor.s3("DELETE", "pictures")
    assert "Deleted buckets pictures@" in (await root.get("buckets")).text
    assert "Restore the bucket" in (await root.get("trash?name=pictures")).text
    await root.post("undo-bucket", name="pictures")
    assert 'value="%3Ca%3E%0A"' in (await root.get("trash?name=pictures")).html
    assert (await root.post("undo-object", name="pictures", key="%3Ca%3E%0A", id="0")).status == 303
    assert "Objects restored: 2. Keep this page" in (await root.post("undo-objects", name="pictures", count="0")).text
    await root.post("empty-trash", name="pictures", count="0", until=str(10**15))
    page = await root.get("bucket?name=pictures")
    assert "Objects 3 Size" in page.text
    assert "Objects in the trash: 0" in page.text


async def test_the_trash_needs_rights_of_its_own(root: Any, visitor: Any) -> None:
    await visitor.ask(CreateUser("ann"))
    await root.sign_in(*await root.new_key("ann"))
    assert (await root.get("trash?name=pictures")).status == 403
    assert "mys3d:EmptyTrash" in (await root.post("empty-trash", name="pictures", count="0", until="1")).text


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


def denied(visitor: Any, action: str, resource: str = "*") -> Any:
    """The same visitor with a session that may do everything else."""
    statements = [
        {"Effect": "Allow", "Action": "*", "Resource": "*"},
        {"Effect": "Deny", "Action": action, "Resource": resource},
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
