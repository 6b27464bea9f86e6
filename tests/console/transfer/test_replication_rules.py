"""The replication tab of a bucket, and its rules."""

import json
from typing import Any

import pytest

from mys3d.admin.calls import AddTarget, RemoveTarget
from mys3d.model.targets import Kind
from mys3d.s3.replication import arn_of
from tests.console.outside import change, sign_in_with
from tests.console.transfer.test_replication_form import rules
from tests.operations.test_replication import add_target

KEPT = ("<Role>r<", "<ID>old<", "<Priority>7<", "<Tag><Key>a</Key><Value>1<", "<StorageClass>GLACIER<", "s3:::far<")
WRITTEN = """<ReplicationConfiguration><Role>r</Role><Rule><ID>old</ID><Priority>7</Priority><Status>Enabled</Status>
<Filter><Tag><Key>a</Key><Value>1</Value></Tag></Filter>
<Destination><Bucket>arn:aws:s3:::far</Bucket><StorageClass>GLACIER</StorageClass></Destination>
</Rule></ReplicationConfiguration>"""


async def send(root: Any, at: str = "replication-rule", **form: Any) -> Any:
    return await change(root, "bucket-replication", at, **form)


async def test_a_rule_keeps_what_its_form_does_not_show(root: Any, visitor: Any) -> None:
    await add_target(root.parts, "pictures")
    assert "Turn on versioning" in (await root.get("bucket-replication?name=pictures")).text
    assert "needs versioning" in (await send(root, target="b")).text
    assert (await root.post("replication-versioning", name="pictures")).is_question
    await root.post("replication-versioning", name="pictures", confirmed="yes")
    assert (await send(root, "bucket-replication-text", text=WRITTEN)).status == 303
    assert "They are kept" in (await root.get("replication-rule?name=pictures&rule=1")).text
    assert (await send(root, rule="1", target="b", prefix="p/", deletes="on")).is_question
    assert (await send(root, rule="1", target="b", prefix="p/", deletes="on", confirmed="yes")).status == 303
    assert (await send(root, target="none")).field == "target"
    assert (await send(root, target="b", enabled="on", markers="on")).status == 303
    text = await rules(visitor)
    assert all(each in text for each in (*KEPT, "<Prefix>p/<", "<Priority>8<", "<DeleteReplication><Status>Enabled"))
    page = await root.get("bucket-replication?name=pictures")
    assert "Prefix p/ Tag a=1 Disabled Permanent deletions" in page.text and "Turn on" not in page.text

    assert "Replication ends" not in (await send(root, "delete-replication-rule", rule="1")).text
    await send(root, "delete-replication-rule", rule="1", confirmed="yes")
    assert "Replication ends" in (await send(root, "delete-replication-rule", rule="1")).text
    await send(root, "delete-replication-rule", rule="1", confirmed="yes")
    assert "No rules" in (await root.get("bucket-replication?name=pictures")).text


@pytest.mark.slow
async def test_an_owner_manages_rules_without_seeing_the_connection(root: Any, visitor: Any) -> None:
    await add_target(root.parts, "pictures")
    await root.post("replication-versioning", name="pictures", confirmed="yes")
    await sign_in_with(root, "s3:*")
    assert (await send(root, target="b", enabled="on")).status == 303
    page = await root.get("bucket-replication?name=pictures")
    assert "mys3d:ReplicationStatus" in page.text and "http://b" not in page.html
    rule = {"Status": "Enabled", "Filter": {"Prefix": "json/"}, "Destination": {"Bucket": "arn:aws:s3:::b"}}
    assert (await send(root, "bucket-replication-text", text=json.dumps({"Role": "", "Rules": [rule]}))).status == 303
    assert "<Prefix>json/<" in await rules(visitor)
    assert (await send(root, "bucket-replication-text", text='{"Rules": []}')).field == "text"
    await visitor.ask(RemoveTarget("b"))
    assert (await send(root, "bucket-replication-text", text="")).is_question
    await send(root, "bucket-replication-text", text="", confirmed="yes")
    assert "This bucket is not replicated" in (await root.get("bucket-replication?name=pictures")).text


@pytest.mark.slow
async def test_a_text_that_leaves_out_a_target_asks_first(root: Any, visitor: Any) -> None:
    def naming(*names: str) -> str:
        typed = [
            {"Status": "Enabled", "Priority": number, "Filter": {}, "Destination": {"Bucket": arn_of(name, "far")}}
            for number, name in enumerate(names, 1)
        ]
        return json.dumps({"Role": "", "Rules": typed})

    for name in "bc":
        await visitor.ask(AddTarget(name, Kind.S3, f"http://{name}", ("bucket=far", "access-key=K"), "s", "", ("*",)))
    await root.post("replication-versioning", name="pictures", confirmed="yes")
    assert (await send(root, "bucket-replication-text", text=naming("b", "c"))).status == 303
    assert "Stop replicating pictures to c?" in (await send(root, "bucket-replication-text", text=naming("b"))).text
    assert (await send(root, "bucket-replication-text", text=naming("none"))).field == "text"
    assert (await send(root, "bucket-replication-text", text=naming("b"), confirmed="yes")).status == 303
