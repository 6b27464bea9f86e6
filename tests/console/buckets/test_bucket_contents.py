"""Emptying and deleting a bucket on its page."""

import json
import re
from html import unescape
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import CreateKey, CreateUser
from mys3d.console.frame import entry
from tests.console.buckets.test_trash import sign_in_with


def fields_of(page: Any) -> dict[str, str]:
    """The hidden fields of the form in the middle."""
    form = page.html.partition('id="work"')[2]
    return {unescape(name): unescape(value) for name, value in re.findall(r'name="([\w-]+)" value="([^"]*)"', form)}


@pytest.fixture
async def photos(root: Any) -> Any:
    visitor = entry.visitor_of(root.parts, await entry.begin_as_root(root.parts), "", "http")
    assert visitor is not None
    for key in ("a", "b/c"):
        await visitor.s3("PUT", "photos", key, body=b"12345")
    return visitor


async def test_a_bucket_is_deleted_after_its_name_was_typed(root: Any, photos: Any) -> None:
    page = await root.get("bucket-contents?name=photos")
    assert "Objects 2 Size 10 bytes" in page.text
    fields = fields_of(page)
    answer = await root.post("empty-bucket", **{**fields, "typed": "photo", "with_bucket": "on"})
    assert answer.status == 400
    assert "Nothing was deleted." in answer.text
    answer = await root.post("empty-bucket", **{**fields, "typed": "photos", "with_bucket": "on"})
    assert (answer.status, answer.to) == (303, "buckets")
    assert (await root.get("bucket?name=photos")).status == 404


async def test_it_can_be_paused_and_goes_on_from_there(root: Any, photos: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    fields = {**fields_of(await root.get("bucket-contents?name=photos")), "typed": "photos"}
    monkeypatch.setattr(limits, "contents_call_seconds", 0.0)
    monkeypatch.setattr(limits, "delete_keys_max", 1)
    page = await root.post("empty-bucket", **fields)
    while "0 of 2 deleted" in page.text:  # there are no old versions, which go first
        page = await root.post("empty-bucket", **fields_of(page))
    assert "1 of 2 deleted" in page.text
    page = await root.post("empty-bucket", **fields_of(page), pause="on")
    assert "1 of 2 deleted" in page.text
    assert "Paused" in page.text
    while "of 2 deleted" in page.text:
        page = await root.post("empty-bucket", **fields_of(page))
    assert "2 items were deleted." in page.text
    assert "Objects 0 Size 0 bytes" in (await root.get("bucket-contents?name=photos")).text


async def test_a_long_count_comes_in_parts(root: Any, photos: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "contents_call_seconds", 0.0)
    monkeypatch.setattr(limits, "contents_rows_max", 1)
    page, parts_count = await root.get("bucket-contents?name=photos"), 1
    while more := re.search(r'hx-get="([^"]*)"', page.html):
        assert "Counting" in page.text
        page, parts_count = await root.get(unescape(more[1]), **{"hx-request": "true"}), parts_count + 1
    assert parts_count > 2
    assert "Objects 2 Size 10 bytes" in page.text
    assert fields_of(page)["total"] == "2"


async def test_a_folder_leaves_the_bucket(root: Any, photos: Any) -> None:
    page = await root.get("bucket-contents?name=photos&prefix=b/")
    assert "Objects 1" in page.text
    fields = {**fields_of(page), "typed": "photos"}
    assert (await root.post("empty-bucket", **fields | {"with_bucket": "on"})).status == 400
    assert "1 item was" in (await root.post("empty-bucket", **fields)).text
    assert "Objects 1" in (await root.get("bucket-contents?name=photos")).text


async def test_an_error_of_a_part_stays_on_the_page_with_a_way_on(
    root: Any, photos: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    fields = {**fields_of(await root.get("bucket-contents?name=photos")), "typed": "photos"}
    await photos.s3("PUT", "photos", "later", body=b"x")
    answer = await root.post("empty-bucket", **{**fields, "until": "1", "with_bucket": "on"})
    assert "not empty" in answer.text
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::photos"}
    await photos.s3("PUT", "photos", query={"policy": ""}, body=json.dumps({"Statement": deny}).encode())
    answer = await root.post("empty-bucket", **fields)
    assert "You need the permission s3:ListBucket." in answer.text
    assert "Continue" in answer.text
    assert fields_of(answer)["total"] == "2"
    assert (await root.post("empty-bucket", **{**fields, "total": "x"})).status == 400
    assert (await root.post("empty-bucket", **{**fields, "after": "ff"})).status == 400


async def test_a_user_empties_its_own_bucket_and_does_not_learn_what_others_hold(root: Any, photos: Any) -> None:
    services = root.parts.services
    await create_user(services.ports, CreateUser("ann"))
    key: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await root.sign_in(key.access_key, key.secret_key)
    await root.post("create-bucket", name="anns-own")
    page = await root.get("bucket-contents?name=anns-own&with_bucket=on")
    assert (await root.post("empty-bucket", **fields_of(page), typed="anns-own")).to == "buckets"
    assert (await root.get("bucket-contents?name=photos")).status == 403


@pytest.mark.slow
async def test_a_bucket_that_may_not_be_deleted_is_not_emptied_for_it(root: Any, photos: Any) -> None:
    await sign_in_with(root, photos, "s3:Get*", "s3:List*", "s3:DeleteObject")
    fields = fields_of(await root.get("bucket-contents?name=photos&with_bucket=on"))
    assert "s3:DeleteBucket" in (await root.post("empty-bucket", **fields, typed="photos")).text
    assert (await photos.s3("GET", "photos", "a")).body == b"12345"
