"""Deleting objects, versions and folders."""

from typing import Any
from urllib.parse import quote

import pytest

from mys3d import limits
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects import listing
from tests.console.objects.test_batches import fields, finish, keys, put, sign_in_without
from tests.console.objects.test_object_page import VERSIONS

STRANGE = "a \x01\r\n&<b>"  # no XML holds it


async def test_a_permanent_deletion_shows_its_effect_and_asks(root: Any, visitor: Visitor) -> None:
    await put(visitor, "a", "b", "c", STRANGE)
    asked = await root.post(
        "delete-selected", bucket="pictures", row=[f"/2/{quote(key)}" for key in ("a", "b", STRANGE)]
    )
    assert "This deletes 3 objects (6 bytes). This is permanent" in asked.text
    assert 'href="trash?name=pictures">Turn on the trash' in asked.html
    assert len(await keys(visitor)) == 4
    assert (await root.post("delete-selected", **fields(asked.html))).text == "Deleted 3 objects."
    assert await keys(visitor) == ["c"]


async def test_a_folder_is_deleted_in_parts_and_what_came_later_stays(
    root: Any, visitor: Visitor, monkeypatch: Any, jumping_clock: Any
) -> None:
    await put(visitor, "a/1", "a/2", "a/3", "ab")
    asked = await root.post("delete-selected", bucket="pictures", folder="a/")
    assert "This deletes 3 objects (9 bytes)." in asked.text
    jumping_clock.jump(1)
    await put(visitor, "a/later")
    monkeypatch.setattr(limits, "list_keys_max", 2)
    first = await root.post("delete-selected", **fields(asked.html))
    assert "2 of 3 objects" in first.text
    assert "Deleted 3 objects. 1 was skipped: a/later: It was written after" in (await finish(root, first)).text
    assert await keys(visitor) == ["a/later", "ab"]


async def test_versioning_spares_no_question_about_what_it_does_not_keep(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS)
    first = (await visitor.s3("PUT", "pictures", "a", body=b"1")).headers["x-amz-version-id"]
    await put(visitor, "a")
    asked = await root.post("delete-selected", bucket="pictures", row=f"{first}/1/a")
    assert "This deletes 1 version (1 byte). This is permanent" in asked.text
    assert (await root.post("delete-selected", **fields(asked.html))).text == "Deleted 1 version."
    assert len((await listing.versions(visitor, "pictures", "a", deep=True)).rows) == 1
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS.replace(b"Enabled", b"Suspended"))
    assert "Versioning is suspended" in (await root.post("delete-selected", bucket="pictures", row="/1/a")).text


async def test_what_may_not_be_deleted_is_named(stranger: Any, visitor: Visitor) -> None:
    await put(visitor, "a", "b")
    await sign_in_without(stranger, visitor, "s3:DeleteObject", "a")
    answer = await stranger.post("delete-selected", bucket="pictures", row=["/1/a", "/1/b"], confirmed="yes")
    assert answer.text == "Deleted 1 object. 1 was skipped: a: You do not have permission to do this."
    assert await keys(visitor) == ["a"]


@pytest.mark.slow
async def test_someone_who_could_not_undo_is_asked(stranger: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS)
    await put(visitor, "a")
    await sign_in_without(stranger, visitor, "s3:DeleteObjectVersion")
    asked = await stranger.post("delete-selected", bucket="pictures", row="/1/a")
    assert "Restoring it needs permissions that you do not have." in asked.text
    assert "Undo" not in (await stranger.post("delete-selected", **fields(asked.html))).text


@pytest.mark.slow
async def test_a_deletion_hits_no_key_that_differs_by_white_space(root: Any, visitor: Visitor) -> None:
    doomed = ("a\r", " a ", "a\r\n", "b/../a", "/a", "%61")
    await put(visitor, "a", "a\n", *doomed)
    await root.post("delete-selected", bucket="pictures", row=[f"/1/{quote(key)}" for key in doomed], confirmed="yes")
    assert await keys(visitor) == ["a", "a\n"]
