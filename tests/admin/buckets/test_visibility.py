"""A search has what its caller may learn through S3, and nothing else."""

import base64
import dataclasses
import hashlib
import json
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.console.frame.visitor import Visitor
from mys3d.errors import S3Error
from mys3d.model.search import Order
from tests.admin.buckets.test_search import (
    BUCKET,
    DESCRIBED,
    SECRET,
    any_pace,
    keys,
    pages,
    put,
    sizes,
    statement,
    user,
)
from tests.console.conftest import root, stranger, visitor

__all__ = ["any_pace", "root", "stranger", "visitor"]


@pytest.mark.usefixtures("any_pace")
async def test_a_denied_folder_is_in_no_result_figure_or_cursor(root: Any, visitor: Visitor) -> None:
    await put(visitor, "open/1", "secret/plans", "secret/x/more", "top")
    ann = await user(root, visitor, statement("Allow", "s3:ListBucket"), statement("Deny", "s3:List*", BUCKET, SECRET))
    found = await pages(ann, calls.FindObjects("pictures"))
    assert [each.key for page in found for each in page.objects] == ["open/1", "top"]
    assert [(sum(page.searched_count for page in found), found[0].expected_count)] == [(2, 0)]
    assert not any(b"secret" in base64.urlsafe_b64decode(page.after) for page in found)
    assert (await visitor.ask(calls.FindObjects("pictures"))).expected_count == 4
    assert await keys(ann, "", order=Order.LARGEST) == ["open/1", "top"]
    measured = await sizes(ann, depth=2)
    assert (list(measured.folders), measured.total.total_bytes) == (["pictures/open/"], 10)
    with pytest.raises(S3Error, match="s3:ListBucket"):
        await keys(ann, prefix="secret/p")


async def test_a_user_with_a_home_folder_finds_what_browsing_shows(root: Any, visitor: Visitor) -> None:
    await put(visitor, "home/ann/a", "home/ann/deep/b", "home/bob/c", "top")
    above = {"StringEquals": {"s3:prefix": ["", "home/"], "s3:delimiter": "/"}}
    own = {"StringLike": {"s3:prefix": "home/${aws:username}/*"}}
    ann = await user(root, visitor, *(statement("Allow", "s3:ListBucket", BUCKET, each) for each in (above, own)))
    assert await keys(ann) == ["home/ann/a", "home/ann/deep/b", "top"]
    assert await keys(ann, prefix="home/ann/d") == ["home/ann/deep/b"]
    with pytest.raises(S3Error):
        await keys(ann, prefix="home/bob/")


async def test_a_bucket_policy_counts_and_a_stranger_finds_nothing(root: Any, visitor: Visitor) -> None:
    await put(visitor, "a/b/1", "c/2")
    ann = await user(root, visitor)
    assert await pages(ann, calls.FindObjects()) == [calls.FoundPage([], 0)]
    assert await pages(ann, calls.MeasureFolders()) == [calls.FolderPage([], 0)]
    with pytest.raises(S3Error):
        await sizes(ann)
    allowed = statement("Allow", "s3:ListBucket", BUCKET, {"StringEquals": {"s3:prefix": "a/"}}) | {"Principal": "*"}
    await visitor.s3("PUT", "pictures", query={"policy": ""}, body=json.dumps({"Statement": [allowed]}).encode())
    assert await keys(ann, prefix="a/") == ["a/b/1"]


async def test_tags_and_metadata_are_shown_and_searched_only_where_they_may_be_read(
    root: Any, visitor: Visitor
) -> None:
    await put(visitor, "listed", "read", "tagged")
    reading = statement("Allow", "s3:GetObject", f"{BUCKET}/read")
    tagging = statement("Allow", "s3:GetObjectTagging", f"{BUCKET}/tagged")
    ann = await user(root, visitor, statement("Allow", "s3:ListBucket"), reading, tagging)
    found = await ann.ask(calls.FindObjects("pictures", with_details=True))
    assert [(each.content_type, each.metadata, each.tags) for each in found.objects] == [
        (None, None, None),
        ("Image/PNG; x=1", {"by": "ann"}, None),
        (None, None, {"project": "apollo"}),
    ]
    assert await keys(ann, metadata=("by=ann",)) == await keys(ann, content_type="image/*") == ["read"]
    found = await ann.ask(calls.FindObjects("pictures", tags=("project",), order=Order.LARGEST, limit=1))
    assert [(each.key, each.tags) for each in found.objects] == [("tagged", None)]


async def test_metadata_behind_a_key_of_the_client_is_not_searched(visitor: Visitor) -> None:
    key, name = bytes(32), "x-amz-server-side-encryption-customer"
    sealing = {f"{name}-algorithm": "AES256", f"{name}-key": base64.b64encode(key).decode()}
    sealing[f"{name}-key-md5"] = base64.b64encode(hashlib.md5(key).digest()).decode()
    secure = dataclasses.replace(visitor, scheme="https")
    await secure.s3("PUT", "pictures", "sealed", headers=DESCRIBED | sealing, body=b"12345")
    assert await keys(visitor, metadata=("by",)) == []
    assert await keys(visitor, tags=("project",), bytes_max=5) == ["sealed"]


@pytest.mark.parametrize("prefix", ["", "s"])
async def test_a_denied_folder_is_in_no_page_or_cursor_of_a_diff(root: Any, visitor: Visitor, prefix: str) -> None:
    await visitor.ask(calls.CreateSnapshot("pictures", "monday"))
    await put(visitor, "sea", "secret/1", "secret/2", "secret/3", "sun")
    allowed = (statement("Allow", action, "*") for action in ("s3:ListBucket", "mys3d:*Snapshot*"))
    ann = await user(root, visitor, *allowed, statement("Deny", "s3:List*", BUCKET, SECRET))
    found = await pages(ann, calls.DiffSnapshots("pictures", "monday", prefix=prefix, limit=1))
    assert not any(b"secret" in base64.urlsafe_b64decode(page.after) for page in found)
    assert [[each.key for each in page.changes] for page in found] == [["sea"], ["sun"]]
