"""The event rules of a bucket."""

from typing import Any

import pytest

from mys3d.admin.calls import AddTarget, RemoveTarget
from mys3d.model.targets import Kind
from tests.console.outside import change, sign_in_with

WRITTEN = b"""<NotificationConfiguration><TopicConfiguration><Id>old</Id><Topic>arn:aws:sns:eu:1:hook</Topic>
<Event>s3:ObjectCreated:Put</Event><Event>s3:ObjectAccessed:Get</Event><Filter><S3Key><FilterRule><Name>Prefix</Name>
<Value>a+b%2B/</Value></FilterRule></S3Key></Filter></TopicConfiguration></NotificationConfiguration>"""


async def save(root: Any, **form: Any) -> Any:
    return await change(root, "bucket-events", "bucket-event-rule", **form)


async def stored(visitor: Any) -> str:
    return str((await visitor.s3("GET", "pictures", query={"notification": ""})).body.decode())


async def test_a_rule_is_added_and_deleted_and_mistakes_are_shown_at_their_fields(root: Any, visitor: Any) -> None:
    assert "First add a target" in (await root.get("bucket-events?name=pictures")).text
    await visitor.ask(AddTarget("hook", Kind.WEBHOOK, "http://hook"))
    await visitor.ask(AddTarget("closed", Kind.WEBHOOK, "http://hook", buckets=("logs",)))
    assert "closed" not in (await root.get("bucket-event-rule?name=pictures")).text
    rule = {"target": "hook", "events": ["s3:ObjectCreated:*"], "suffix": ".jpg", "format": "minio"}
    for field, wrong in (("events", []), ("events", ["s3:Other"]), ("target", "closed"), ("prefix", "a" * 1025)):
        assert (await save(root, **rule | {field: wrong})).field == field
    assert (await save(root, **rule)).status == 303
    assert "arn:minio:sqs::hook:webhook" in await stored(visitor)
    assert "Another rule already" in (await save(root, **rule)).text
    page = await root.get("bucket-events?name=pictures")
    assert "hook Webhook Object created Suffix .jpg No backlog" in page.text

    rule_id = (await stored(visitor)).partition("<Id>")[2].partition("<")[0]
    assert (await change(root, "bucket-events", "delete-event-rule", rule=rule_id)).is_question
    await change(root, "bucket-events", "delete-event-rule", rule=rule_id, confirmed="yes")
    assert "Queue" not in await stored(visitor)


async def test_editing_keeps_what_the_form_does_not_change(root: Any, visitor: Any) -> None:
    for name in ("hook", "other"):
        await visitor.ask(AddTarget(name, Kind.WEBHOOK, "http://hook"))
    await visitor.s3("PUT", "pictures", query={"notification": ""}, body=WRITTEN)
    page = await root.get("bucket-event-rule?name=pictures&rule=old")
    assert 'value="s3:ObjectAccessed:Get" checked' in page.html and 'value="a b+/"' in page.html
    await visitor.ask(RemoveTarget("hook"))
    assert "Target missing" in (await root.get("bucket-events?name=pictures")).text
    assert (await save(root, target="other", events="s3:ObjectRemoved:*")).status == 303
    events = ["s3:ObjectCreated:Put", "s3:ObjectAccessed:Get"]
    assert (await save(root, rule="old", target="hook", events=events, prefix="a b+/", suffix="x")).status == 303
    text = await stored(visitor)
    assert all(each in text for each in ("<Id>old<", "<Topic>arn:aws:sns:eu:1:hook<", "a b%2B/", *events, ":::other"))


@pytest.mark.slow
async def test_an_owner_who_may_not_list_targets_names_one(root: Any, visitor: Any) -> None:
    await visitor.ask(AddTarget("hook", Kind.WEBHOOK, "http://hook/private"))
    await sign_in_with(root, "s3:*")
    assert "Ask an administrator" in (await root.get("bucket-event-rule?name=pictures")).text
    assert (await save(root, target="hook", events="s3:ObjectCreated:*")).status == 303
    page = await root.get("bucket-events?name=pictures")
    assert "mys3d:ListTargets" in page.text and "private" not in page.html
