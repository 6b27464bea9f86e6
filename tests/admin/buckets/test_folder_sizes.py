"""What the sizes of folders count."""

from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.console.frame.visitor import Visitor
from mys3d.model.search import Folder
from tests.admin.buckets.test_search import BUCKET, SECRET, VERSIONED, any_pace, keys, put, sizes, statement, user
from tests.console.conftest import root, stranger, visitor

__all__ = ["any_pace", "root", "stranger", "visitor"]


@pytest.mark.usefixtures("any_pace")
async def test_older_versions_and_the_trash_count_for_those_who_may_list_them(root: Any, visitor: Visitor) -> None:
    await visitor.ask(calls.SetTrash("pictures", 7))
    await put(visitor, "a/gone", "a/kept", "secret/1")
    await visitor.s3("DELETE", "pictures", "a/gone")
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONED)
    await put(visitor, "a/kept", "a/kept", "secret/1", "b/hidden")
    await visitor.s3("DELETE", "pictures", "b/hidden")
    total, (used,) = (await sizes(visitor)).total, await visitor.ask(calls.BucketUsage("pictures"))
    assert total == Folder("pictures/", 2, 10, 4, 20, 1, 5)
    assert total.total_bytes == used.total_bytes
    denied = statement("Deny", "s3:ListBucketVersions", BUCKET, SECRET)
    ann = await user(root, visitor, statement("Allow", "s3:List*"), denied)
    assert (await sizes(ann)).total == Folder("pictures/", 2, 10, 3, 15)
    assert await keys(ann) == ["a/kept", "secret/1"]
