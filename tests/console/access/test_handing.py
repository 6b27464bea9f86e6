"""A key for one bucket, on a card."""

import re
from base64 import b64encode
from hashlib import md5
from html import unescape
from typing import Any

import pytest

from mys3d.admin.calls import ListUsers
from mys3d.console.frame import drawing
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visitor import Visitor

LETTERS = {"bucket": "letters", "level": "read-write", "expires": "0"}


def card_of(answer: Any) -> dict[str, str]:
    return dict(re.findall(r'id="card-(\w+)"[^>]*>([^<]+)<', answer.html))


async def test_a_card_has_all_that_a_program_needs(root: Any) -> None:
    for field in ("bucket", "level", "expires"):
        assert (await root.post("hand-over", **{**LETTERS, field: ""})).field == field
    assert "There is no bucket letters." in (await root.post("hand-over", **LETTERS)).text
    answer = await root.post("hand-over", user="ann", confirmed="yes", **LETTERS)
    card = card_of(answer)
    assert card["endpoint"] == "http://console.test:9000"
    assert "Expires Never" in answer.text
    assert "works only on this machine" not in answer.text
    assert f'aws_secret_access_key="{card["secret"]}"' in unescape(answer.html)
    await (await root.visitor_with(card["key"], card["secret"])).s3("PUT", "letters", "a.txt", body=b"hello")
    assert card["secret"] not in (await root.get("user?name=ann")).html
    assert "May create buckets" not in (await root.get("access")).text.partition("Create user Name")[0]


async def test_an_existing_locked_bucket_gets_a_key_that_cannot_delete_versions(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "letters", headers={"x-amz-bucket-object-lock-enabled": "true"})
    page = await root.get("hand-over?bucket=letters")
    assert ('value="letters"' in page.html, "has object lock" in page.text) == (True, True)
    card = card_of(await root.post("hand-over", **LETTERS))
    program = await root.visitor_with(card["key"], card["secret"])
    version = {"versionId": (await program.s3("PUT", "letters", "a.txt", body=b"hello")).headers["x-amz-version-id"]}
    hold = b"<LegalHold><Status>ON</Status></LegalHold>"
    await visitor.s3("PUT", "letters", "a.txt", {"legal-hold": ""}, {"content-md5": md5_of(hold)}, hold)
    for method, bucket, key, query in (("DELETE", "letters", "a.txt", version), ("GET", "pictures", "", {})):
        with pytest.raises(Refusal):
            await program.s3(method, bucket, key, query)
    assert card_of(await root.post("hand-over", user="letters", **LETTERS))["key"] != card["key"]
    assert len(await visitor.ask(ListUsers())) == 1
    assert "User letters-2" in (await root.post("hand-over", **LETTERS)).text


def md5_of(data: bytes) -> str:
    return b64encode(md5(data, usedforsecurity=False).digest()).decode()


@pytest.mark.slow
async def test_who_may_not_create_keys_reads_which_permission_is_missing(root: Any) -> None:
    await root.post("create-user", name="ann")
    await root.sign_in(*await root.new_key("ann"))
    assert "You need the permission mys3d:HandOver." in (await root.get("hand-over")).html
    assert (await root.post("hand-over", **LETTERS)).status == 403


@pytest.mark.slow
async def test_a_card_says_when_no_other_machine_can_use_it(root: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(drawing, "is_loopback", lambda host: host == "console.test")
    assert "works only on this machine" in (await root.post("hand-over", confirmed="yes", **LETTERS)).text


@pytest.mark.slow
async def test_the_question_says_that_the_user_gets_more_than_the_key(root: Any) -> None:
    await root.post("create-user", name="ann")
    question = await root.post("hand-over", user="ann", **{**LETTERS, "level": "read-only"})
    assert "ann will own the bucket and have full control of it" in question.text


@pytest.mark.slow
async def test_a_key_that_locks_objects_cannot_lift_a_lock(root: Any, visitor: Visitor) -> None:
    for bucket in ("letters", "pictures"):
        assert (await root.post("hand-over", **LETTERS | {"bucket": bucket}, retains="on")).field == "retains"
    await visitor.s3("PUT", "letters", headers={"x-amz-bucket-object-lock-enabled": "true"})
    answer = await root.post("hand-over", retains="on", **LETTERS)
    assert "Read, write and lock in letters" in answer.text
    assert (await root.get("user?name=letters")).text.count("Read, write and lock in letters") >= 2
    program = await root.visitor_with(card_of(answer)["key"], card_of(answer)["secret"])
    bypass = {"x-amz-bypass-governance-retention": "true"}

    async def put(key: str, part: str, text: str, **headers: str) -> None:
        body = text.encode()
        await program.s3("PUT", "letters", key, {part: ""}, {"content-md5": md5_of(body), **headers}, body)

    until = "<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>{}-01-01T00:00:00Z</RetainUntilDate></Retention>"
    hold = "<LegalHold><Status>{}</Status></LegalHold>"
    lock = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2040-01-01T00:00:00Z"}
    made = await program.s3("PUT", "letters", "a", headers={"content-md5": md5_of(b"x"), **lock}, body=b"x")
    await put("a", "retention", until.format(2041))
    with pytest.raises(Refusal):
        await program.s3("DELETE", "letters", "a", {"versionId": made.headers["x-amz-version-id"]}, bypass)
    await put("a", "legal-hold", hold.format("ON"))
    with pytest.raises(Refusal):
        await put("a", "retention", until.format(2039), **bypass)
    for forbidden in (
        ("a", "retention", until.format(2039)),
        ("a", "legal-hold", hold.format("OFF")),
        ("a", "acl", ""),
        ("", "policy", "{}"),
        ("", "object-lock", "<ObjectLockConfiguration/>"),
    ):
        with pytest.raises(Refusal) as refused:
            await put(*forbidden)
        assert refused.value.code == "AccessDenied", forbidden


@pytest.mark.slow
async def test_the_question_tells_the_user_from_the_bucket_of_its_name(root: Any, visitor: Visitor) -> None:
    question = await root.post("hand-over", **LETTERS | {"bucket": "pictures", "level": "administrator"})
    assert "The user pictures can then change the settings of pictures" in question.text


@pytest.mark.slow
async def test_a_key_of_ones_own_comes_with_the_region_and_snippets(root: Any) -> None:
    await root.post("create-user", name="ann")
    await root.sign_in(*await root.new_key("ann"))
    text = (await root.post("create-key", own="yes", limit="none", expires="0")).text
    assert all(each in text for each in ("Region us-east-1", "rclone config create", "Replace my-bucket"))
