"""Undo restores what one deletion took, and nothing else."""

from typing import Any

import pytest

from mys3d import limits
from mys3d.admin.calls import SetTrash
from mys3d.console.frame.visitor import Visitor
from tests.console.buckets.test_trash import sign_in_with
from tests.console.objects.test_batches import fields, finish, keys, put
from tests.console.objects.test_object_page import VERSIONS


@pytest.mark.parametrize("way", ["versions", "trash"])
async def test_undo_restores_this_deletion_and_replaces_nothing(
    root: Any, visitor: Visitor, monkeypatch: Any, jumping_clock: Any, way: str
) -> None:
    if way == "versions":
        await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS)
    else:
        await visitor.ask(SetTrash("pictures", 7))
    await put(visitor, "a/1", "a/1", "a/2", "a/earlier", "a/rewritten", "b")
    at_once = await root.post("delete-selected", bucket="pictures", row="/9/a/earlier")
    assert "Deleted 1 object. Undo" in at_once.text
    jumping_clock.jump(1)
    await put(visitor, "bb")
    asked = await root.post("delete-selected", bucket="pictures", row="/1/b", folder="a/")
    assert "You can undo this." in asked.text
    deleted = await finish(root, await root.post("delete-selected", **fields(asked.html)))
    assert await keys(visitor) == ["bb"]
    jumping_clock.jump(1)
    await put(visitor, "a/later")
    await visitor.s3("DELETE", "pictures", "a/later")
    await visitor.s3("PUT", "pictures", "a/rewritten", body=b"new")
    monkeypatch.setattr(limits, "list_keys_max", 2)
    monkeypatch.setattr(limits, "moves_at_once_max", 2)
    undone = await finish(root, await root.post("undelete-selected", **fields(deleted.html)))
    monkeypatch.undo()
    assert undone.text == "Restored 3 objects. The others have changed since they were deleted."
    assert await keys(visitor) == ["a/1", "a/2", "a/rewritten", "b", "bb"]
    assert (await visitor.s3("GET", "pictures", "a/rewritten")).body == b"new"


@pytest.mark.slow
async def test_who_cannot_read_an_object_cannot_undo_and_is_asked(root: Any, visitor: Visitor) -> None:
    await visitor.ask(SetTrash("pictures", 3))
    await visitor.s3("PUT", "pictures", "a")
    await sign_in_with(root, visitor, "mys3d:*", "s3:ListBucket", "s3:PutObject", "s3:DeleteObject")
    asked = await root.post("delete-selected", bucket="pictures", row="/0/a")
    assert "Restoring it needs permissions that you do not have." in asked.text
