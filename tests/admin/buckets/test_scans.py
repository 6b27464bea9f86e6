"""A scan continues where it ended, in buckets and in snapshots."""

from random import Random
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame.visitor import Visitor
from mys3d.errors import S3Error, Unavailable
from mys3d.model.search import Order, first_of
from mys3d.model.snapshots import BUCKET_PREFIX
from mys3d.runtime.background import in_background
from tests.admin.buckets.test_search import any_pace, keys, pages, put, sizes, statement, user
from tests.console.conftest import root, stranger, visitor

__all__ = ["any_pace", "root", "stranger", "visitor"]


@pytest.mark.usefixtures("any_pace")
async def test_the_parts_of_a_search_join_to_the_whole_result(visitor: Visitor) -> None:
    dice, stored = Random(1), []
    await visitor.s3("PUT", "texts")
    for number in range(24):
        stored.append((dice.choice(["pictures", "texts"]), f"{dice.choice('abc')}/{number}", dice.randrange(6)))
        await visitor.s3("PUT", *stored[-1][:2], body=bytes(stored[-1][2]))
    for order, sign in ((Order.KEY, 0), (Order.LARGEST, -1), (Order.SMALLEST, 1)):
        found = await pages(visitor, calls.FindObjects(order=order, limit=3))
        assert sum(page.searched_count for page in found) == len(stored)
        count = 3 if sign else len(stored) + 1
        joined = first_of((each for page in found for each in page.objects), order, count)
        expected = sorted(stored, key=lambda each, sign=sign: (sign * each[2], each))[:count]
        assert [(each.bucket, each.key, each.size) for each in joined] == expected
    whole, cut = await sizes(visitor, "", 2), await sizes(visitor, "", 2, 3)
    for folder in whole.largest():
        assert folder.total_bytes == sum(size for *path, size in stored if "/".join(path).startswith(folder.path))
    assert (len(whole.folders), whole.is_complete) == (8, True)
    assert (cut.largest(), cut.total, cut.is_complete) == (whole.largest()[:3], whole.total, False)


@pytest.mark.usefixtures("any_pace")
async def test_a_snapshot_is_searched_by_those_who_may_read_it(root: Any, visitor: Visitor) -> None:
    await put(visitor, "x/old", "y/same")
    await visitor.ask(calls.CreateSnapshot("pictures", "monday"))
    await visitor.s3("DELETE", "pictures", "x/old")
    await put(visitor, *"abcde")
    name = f"{BUCKET_PREFIX}pictures--monday"
    assert await keys(visitor, name, tags=("project",)) == ["x/old", "y/same"]
    assert (await sizes(visitor, name)).total.total_bytes == 10
    with pytest.raises(S3Error, match="ReadSnapshot"):
        await keys(await user(root, visitor, statement("Allow", "s3:*", "*")), name)


async def test_a_search_that_waits_too_long_is_refused_and_a_cancelled_one_frees_its_place(
    visitor: Visitor, monkeypatch: Any, autojump_clock: Any
) -> None:
    monkeypatch.setattr(limits, "searches_max", 1)
    async with in_background(), trio.open_nursery() as nursery:
        nursery.start_soon(keys, visitor)
        await trio.sleep(1)
        with pytest.raises(Unavailable):
            await keys(visitor)
        nursery.cancel_scope.cancel()
    assert await keys(visitor) == []


async def test_a_refusal_does_not_name_the_bucket_behind_the_id_of_a_snapshot(root: Any, visitor: Visitor) -> None:
    bucket = visitor.bucket("pictures")
    assert bucket is not None
    with pytest.raises(S3Error, match="ReadSnapshot") as refusal:
        await keys(await user(root, visitor), f"{BUCKET_PREFIX}{bucket.id}-1")
    assert "pictures" not in str(refusal.value)
