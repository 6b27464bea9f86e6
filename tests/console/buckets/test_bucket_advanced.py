"""Website, access logging, requester pays and tag-based access control."""

import json
from typing import Any

import pytest

from mys3d.console.buckets.bucket_documents import read
from mys3d.console.buckets.documents import LOGGING, POLICY, WEBSITE
from mys3d.console.buckets.pasted import as_json
from tests.console.buckets.test_bucket_documents import save, text_of

TAB = "bucket-advanced?name=pictures"


async def test_routing_rules_stay_when_the_form_is_saved_and_go_only_after_a_question(root: Any, visitor: Any) -> None:
    site = {"IndexDocument": {"Suffix": "i"}, "RoutingRules": [{"Redirect": {"ReplaceKeyWith": 'a&"b'}}]}
    assert (await save(root, visitor, "set-website", WEBSITE, text=json.dumps(site))).to == TAB
    await save(root, visitor, "set-website", WEBSITE, hosting="pages", index="other")
    assert json.loads(as_json(WEBSITE, await text_of(visitor, WEBSITE))) == site | {
        "IndexDocument": {"Suffix": "other"}
    }
    redirect = {"hosting": "redirect", "host": "https://new.example/"}
    assert "1 routing rule" in (await save(root, visitor, "set-website", WEBSITE, **redirect)).text
    await save(root, visitor, "set-website", WEBSITE, **redirect, confirmed="yes")
    assert "Redirect to https://new.example" in (await root.get(TAB)).text
    await save(root, visitor, "set-website", WEBSITE, hosting="off")
    assert await text_of(visitor, WEBSITE) == ""


async def test_logging_lets_the_logs_into_its_target(root: Any, visitor: Any) -> None:
    form = {"enabled": "on", "prefix": "log/", "dates": "EventTime", "allows": "on"}
    assert (await save(root, visitor, "set-logging", LOGGING, **form, target="missing")).field == "target"
    for _ in range(2):
        assert (await save(root, visitor, "set-logging", LOGGING, **form, target="photos")).to == TAB
    assert "Target bucket photos Prefix log/ Folders By date of the request" in (await root.get(TAB)).text
    (statement,) = (await read(visitor, "photos", POLICY)).tree["Statement"]
    assert statement["Resource"] == "arn:aws:s3:::photos/log/*"
    await save(root, visitor, "set-logging", LOGGING)
    assert "LoggingEnabled" not in await text_of(visitor, LOGGING)


@pytest.mark.slow
async def test_ending_requester_pays_asks_if_the_bucket_is_public_then(root: Any, visitor: Any) -> None:
    for address in ("set-requester-pays", "set-abac"):
        assert (await root.post(address, name="pictures", enabled="on", confirmed="yes")).to == TAB
    text = (await root.get(TAB)).text
    assert ("Requester pays On" in text, "(ABAC) On" in text) == (True, True)
    await root.post("publish-bucket", name="pictures", confirmed="yes")
    assert (await root.post("set-requester-pays", name="pictures")).is_question
