"""Connecting a bucket to another store."""

from typing import Any

import pytest

import tests.console.outside
from mys3d.admin.calls import ListTargets
from mys3d.ports import HttpAnswer
from tests.console.outside import REMOTE, Outside, sign_in_with

outside = tests.console.outside.outside


async def rules(visitor: Any) -> str:
    return str((await visitor.s3("GET", "pictures", query={"replication": ""})).body.decode())


async def test_replication_is_tested_and_confirmed_before_anything_changes(
    root: Any, visitor: Any, outside: Outside
) -> None:
    b = await outside.sites.open("b")
    await visitor.s3("PUT", "pictures", "one", body=b"12345")
    assert '<option value="pictures">' in (await root.get("add-replication")).html
    for field, wrong in (("secret", "wrong"), ("address", "http://down"), ("remote", "a/b"), ("name", "none")):
        assert (await root.post("add-replication", **REMOTE | {field: wrong})).field == field
    new = REMOTE | {"remote": "copy"}
    assert "will create the remote bucket" in (await root.post("try-replication", **new)).text
    asked = await root.post("add-replication", **new)
    assert asked.is_question
    assert all(each in asked.text for each in ("1 existing version (5 bytes)", "will be created", "will be turned on"))
    assert (b.writes(), await visitor.ask(ListTargets())) == ([], [])

    answer = await root.post("add-replication", **new | {"existing": ""}, confirmed="yes")
    assert answer.to == "bucket-replication?name=pictures"
    assert "<ExistingObjectReplication><Status>Disabled" in await rules(visitor)
    assert (await root.post("add-replication", **new)).field == "remote"


@pytest.mark.slow
async def test_a_connection_is_edited_without_its_secret_and_keeps_its_rules(
    root: Any, visitor: Any, outside: Outside
) -> None:
    for name in "bc":
        await outside.sites.open(name)
        await root.post("add-replication", **REMOTE | {"address": f"http://{name}"}, confirmed="yes")
    assert [each.name for each in await visitor.ask(ListTargets())] == ["photos", "photos-2"]
    before, edited = await rules(visitor), REMOTE | {"target": "photos", "secret": "", "without": "tags"}
    page = await root.get("replication-connection?name=pictures&target=photos")
    assert page.status == 200 and REMOTE["secret"] not in page.html
    for wrong in ({"secret": "wrong"}, {"address": "http://c"}):
        assert (await root.post("replication-connection", **edited | wrong)).field == "secret"
    assert "connection works" in (await root.post("try-replication-connection", **edited)).text
    assert (await root.post("replication-connection", **edited)).status == 303
    assert (await visitor.ask(ListTargets()))[0].options["allow-without"] == "tags"
    assert await rules(visitor) == before
    moved = edited | {"address": "http://c", "secret": REMOTE["secret"]}
    assert (await root.post("replication-connection", **moved)).is_question
    assert (await visitor.ask(ListTargets()))[0].address == "http://b"
    assert (await root.post("replication-connection", **moved, confirmed="yes")).status == 303
    await sign_in_with(root, "s3:*")
    assert "mys3d:AddReplication" in (await root.post("try-replication", **REMOTE)).text


@pytest.mark.slow
@pytest.mark.parametrize("status", [200, 303, 404, 405])
async def test_a_web_server_does_not_pass_for_a_store(root: Any, outside: Outside, status: int) -> None:
    page = HttpAnswer(status, {"content-type": "text/html; charset=utf-8"}, b"<!doctype html><title>Sign in</title>")
    (await outside.sites.open("b")).instead = lambda _: page
    answer = await root.post("try-replication", **REMOTE)
    assert (answer.field, "not an S3 endpoint" in answer.text) == ("address", True)
