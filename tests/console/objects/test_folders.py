"""Folders of the console."""

from typing import Any
from urllib.parse import quote

import pytest

from mys3d.console.frame.visitor import Visitor
from tests.console.objects.test_batches import keys, put


async def test_a_new_folder_is_there_while_it_is_empty(root: Any, visitor: Visitor) -> None:
    answer = await root.post("create-folder", bucket="pictures", prefix=quote("a b/"), name="sea/")
    assert answer.to == "objects?bucket=pictures&prefix=a+b%2Fsea%2F"
    assert await keys(visitor) == ["a b/sea/"]
    assert (await root.post("create-folder", bucket="pictures", prefix="", name="/")).status == 400
    await visitor.s3("PUT", "pictures", "notes/", body=b"some programs keep something here")
    assert (await root.post("create-folder", bucket="pictures", prefix="", name="notes")).status == 303
    assert (await visitor.s3("GET", "pictures", "notes/")).body


@pytest.mark.slow
async def test_the_folders_of_a_destination_are_offered(root: Any, visitor: Visitor) -> None:
    await put(visitor, "a/sea/1", "a/sky/1", "a/land/1", "a/stone")
    assert (await root.get("subfolders?to_bucket=pictures&to=a/s")).text == "Parent folder sea/ sky/"
    assert (await root.get("subfolders?to_bucket=nothing")).text == "This bucket does not exist."
