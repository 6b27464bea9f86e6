"""The rules of a bucket as one document."""

import json
from typing import Any

import pytest

from mys3d.admin.calls import AddTarget
from mys3d.model.targets import Kind
from tests.console.outside import change, sign_in_with
from tests.console.transfer.test_bucket_events import WRITTEN, stored


async def test_rules_are_edited_as_text_and_never_over_a_change_that_was_not_seen(root: Any, visitor: Any) -> None:
    async def save(text: str, **form: str) -> Any:
        return await change(root, "bucket-events", "bucket-events-text", text=text, **form)

    for text, words in (("<Notifi", "line 1"), (WRITTEN.decode(), "does not exist")):
        answer = await save(text)
        assert (answer.field, words in answer.text) == ("text", True)
    await visitor.ask(AddTarget("hook", Kind.WEBHOOK, "http://hook"))
    assert (await save(WRITTEN.decode())).status == 303
    before = await stored(visitor)
    shown = (await root.get("bucket-events-text?name=pictures")).text
    assert (await save(shown[shown.index("<?xml") : shown.rindex(">") + 1])).status == 303
    assert (await save("", seen="0", confirmed="yes")).status == 409
    assert "1 rule will be deleted." in (await save("")).text
    assert await stored(visitor) == before
    ends = {"Key": {"FilterRules": [{"Name": "suffix", "Value": ".jpg"}]}}
    rule = {"QueueArn": "arn:aws:sqs:::hook", "Events": ["s3:ObjectCreated:*"], "Filter": ends}
    assert (await save(json.dumps({"QueueConfigurations": [rule | {"Queue": "other"}]}))).field == "text"
    assert (await save(json.dumps({"QueueConfigurations": [rule]}))).status == 303
    assert "<Value>.jpg</Value>" in await stored(visitor)
    assert (await save("{}")).is_question
    await save("", confirmed="yes")
    assert "Queue" not in await stored(visitor)


@pytest.mark.slow
async def test_a_reader_of_the_rules_learns_nothing_about_targets_from_a_form(root: Any, visitor: Any) -> None:
    await sign_in_with(root, "s3:GetBucketNotification")
    answer = await change(root, "bucket-events", "bucket-event-rule", target="none", events="s3:ObjectCreated:*")
    assert (answer.status, "s3:PutBucketNotification" in answer.text) == (403, True)
    assert (await root.get("bucket-replication?name=pictures")).status == 403
