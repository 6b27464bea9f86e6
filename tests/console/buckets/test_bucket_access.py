"""Public buckets and folders, block public access, and the ACL."""

from typing import Any

import pytest

from mys3d.console.buckets.documents import ACL, POLICY
from mys3d.model.acl import ALL_USERS
from tests.console.buckets.test_bucket_documents import save, text_of

TAB = "bucket-access?name=pictures"


async def test_a_folder_becomes_public_after_a_count_and_private_again(root: Any, visitor: Any) -> None:
    for key in ("public/a", "public-not/b"):
        await visitor.s3("PUT", "pictures", key)
    for wrong in ("", "/", "a*b", "${aws:username}"):
        assert (await root.post("publish-bucket", name="pictures", folder=wrong, confirmed="yes")).field == "folder"
    answer = await root.post("publish-bucket", name="pictures", folder="/public", lists="on")
    assert "Anyone can download, list objects in pictures/public/*. pictures/public/ holds 1 object now" in answer.text
    assert await text_of(visitor, POLICY) == ""
    await root.post("publish-bucket", name="pictures", folder="/public", lists="on", confirmed="yes")
    text = (await root.get(TAB)).text
    assert ("Partly public" in text, "/pictures/public/ Copy Make private" in text) == (True, True)
    await root.post("close-folder", name="pictures", folder="public/")
    assert "public/ is private now." in (await root.get(TAB)).text
    assert await text_of(visitor, POLICY) == ""


async def test_a_bucket_is_opened_and_closed_and_lifting_the_block_is_named(root: Any, visitor: Any) -> None:
    await root.post("publish-bucket", name="pictures", confirmed="yes")
    assert "Anyone can download objects in pictures/*. Public URL" in (await root.get(TAB)).text
    assert (await root.post("close-bucket", name="pictures")).is_question
    await root.post("close-bucket", name="pictures", confirmed="yes")
    text = (await root.get(TAB)).text
    assert ("Public access Private" in text, "Block public access On" in text) == (True, True)
    assert "Block public access is turned off" in (await root.post("publish-bucket", name="pictures")).text


@pytest.mark.slow
async def test_a_folder_inside_a_public_one_is_not_called_private(root: Any, visitor: Any) -> None:
    for folder in ("a", "a/b"):
        await root.post("publish-bucket", name="pictures", folder=folder, confirmed="yes")
    await root.post("close-folder", name="pictures", folder="a/b/")
    assert "may still cover" in (await root.get(TAB)).text


async def test_a_public_grant_asks_first_and_can_be_removed(root: Any, visitor: Any) -> None:
    grant = {"who": ALL_USERS, "permission": "WRITE"}
    answer = await save(root, visitor, "change-bucket-acl", ACL, **grant)
    assert (answer.is_question, "Anyone can upload or overwrite, delete objects" in answer.text) == (True, True)
    await save(root, visitor, "change-bucket-acl", ACL, **grant, confirmed="yes")
    assert "Publicly writable" in (await root.get(TAB)).text
    await save(root, visitor, "change-bucket-acl", ACL, position="1")
    assert ALL_USERS not in await text_of(visitor, ACL)
    answer = await save(root, visitor, "change-bucket-acl", ACL, who="user", user="nobody", permission="READ")
    assert answer.field == "user"
    assert (await root.post("set-public-block", name="pictures", BlockPublicAcls="on")).to == TAB
    assert (await save(root, visitor, "change-bucket-acl", ACL, **grant, confirmed="yes")).field == "who"
    assert (await root.post("set-ownership", name="pictures", ownership="BucketOwnerEnforced")).to == TAB
    assert (await root.post("set-ownership", name="pictures", ownership="ObjectWriter")).is_question


@pytest.mark.slow
async def test_a_folder_with_a_line_break_becomes_private(root: Any, visitor: Any) -> None:
    await root.post("publish-bucket", name="pictures", folder="a\rb%41", confirmed="yes")
    form = (await root.get(TAB)).hidden("close-folder")
    await root.post("close-folder", **form | {"folder": form["folder"].replace("\r", "\n")})  # as a browser reads it
    assert await text_of(visitor, POLICY) == ""
