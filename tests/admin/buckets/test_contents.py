"""Buckets are listed, created, counted and emptied: of what was counted everything goes, and nothing else."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.users import create_user
from mys3d.admin.buckets.contents import (
    bucket_of,
    bucket_trend,
    count_contents,
    create_bucket,
    empty_bucket,
    list_buckets,
)
from mys3d.admin.calls.buckets import Contents
from mys3d.duties.monitoring.usage import Usage
from mys3d.errors import Reason, Rejected
from mys3d.model.body import InlineBlobs
from mys3d.model.buckets import Versioning
from mys3d.model.names import BucketName, Epoch, GcEpoch, Instant, ObjectKey
from mys3d.model.objects import Content
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import PutObject, SetVersioning

MakeGrid = Callable[[int], Awaitable[Any]]


async def put(grid: Any, *keys: str) -> None:
    """Empty objects."""
    view = grid[0].ports.registry.view()
    layout = queries.layout(view)
    epochs = (Epoch(layout.epoch), GcEpoch(queries.gc_epoch(view)))
    for key in keys:
        command = PutObject(grid.bucket, ObjectKey(key), 0, "e", InlineBlobs(()), Content(""), (), *epochs)
        await grid[0].ports.registry.propose(command)


async def counted(ports: Ports, prefix: str = "") -> Contents:
    found = await count_contents(ports, calls.CountContents("photos", prefix))
    while found.after:
        found = await count_contents(ports, calls.CountContents("photos", prefix, found.after))
    return found


async def refused(asked: Awaitable[object]) -> Rejected:
    with pytest.raises(Rejected) as refusal:
        await asked
    return refusal.value


async def test_buckets_are_created_for_users_and_listed(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await create_user(ports, calls.CreateUser("ann"))
    made = await create_bucket(ports, calls.CreateBucket("texts", "ann"))
    assert (made.name, made.owner, made.versioning, made.objects_count) == ("texts", "ann", "", 0)
    assert [each.name for each in await list_buckets(ports, calls.ListBuckets())] == ["photos", "texts"]
    assert await list_buckets(ports, calls.ListBuckets("photos")) == [made]
    assert (await refused(create_bucket(ports, calls.CreateBucket("texts")))).reason is Reason.BUCKET_EXISTS
    assert "found 1" in str(await refused(create_bucket(ports, calls.CreateBucket("x"))))


async def test_the_trend_of_a_bucket_is_that_of_its_counts(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    usage, request = Usage(ports), calls.BucketTrend("photos")
    assert (await bucket_trend(ports, usage, request)).grown_bytes is None
    created_at = bucket_of(ports.registry.view(), "photos").created_at
    for days, size in ((1, 10), (2, 30)):
        usage.trends.add(Instant(created_at + days * 86_400_000 + 1), {BucketName("photos"): size})
    found = await bucket_trend(ports, usage, request)
    assert ([each.bytes_count for each in found.points], found.grown_bytes) == ([0, 10, 30], 30)
    refusal = await refused(bucket_trend(ports, usage, calls.BucketTrend("nothing")))
    assert refusal.reason is Reason.NO_SUCH_BUCKET


@pytest.mark.parametrize("versioning", [Versioning.NEVER, Versioning.ENABLED])
async def test_a_bucket_is_emptied_and_deleted_as_it_was_counted(make_grid: MakeGrid, versioning: Versioning) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    if versioning:
        await ports.registry.propose(SetVersioning(grid.bucket, versioning))
    await put(grid, *(f"{number:04}" for number in range(300)), *["0000"] * 5)
    found = await counted(ports)
    assert (found.objects_count, found.versions_count) == (300, 305 if versioning else 300)
    done = await empty_bucket(ports, calls.EmptyBucket("photos", found.confirm, with_bucket=True))
    assert (done.removed_count, done.left_count, done.confirm) == (found.versions_count, 0, "")
    assert done.is_bucket_deleted
    assert queries.bucket(ports.registry.view(), "photos") is None


async def test_a_bucket_is_emptied_in_pieces_that_may_be_repeated(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch
) -> None:
    grid = await make_grid(1)
    monkeypatch.setattr(limits, "contents_rows_max", 7)
    monkeypatch.setattr(limits, "removed_rows_max", 7)
    ports = grid[0].ports
    await put(grid, *map(str, range(20)))
    confirm = (await counted(ports)).confirm
    monkeypatch.setattr(limits, "contents_call_seconds", 0)
    left = []
    while confirm:
        await empty_bucket(ports, calls.EmptyBucket("photos", confirm))  # its answer is lost
        done = await empty_bucket(ports, calls.EmptyBucket("photos", confirm))
        confirm = done.confirm
        left.append(done.left_count)
    assert left[-1] == 0
    assert (await counted(ports)).versions_count == 0


async def test_what_came_after_the_count_stays_and_so_does_its_bucket(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await put(grid, "seen", "replaced")
    found = await counted(ports)
    await put(grid, "replaced", "new")
    done = await empty_bucket(ports, calls.EmptyBucket("photos", found.confirm, with_bucket=True))
    assert (done.removed_count, done.is_bucket_deleted) == (1, False)
    assert str(done.kept_because) == "the bucket holds something that came after it was counted"
    assert (await counted(ports)).objects_count == 2


async def test_a_confirmation_is_good_for_what_was_counted_alone(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await put(grid, "a/1", "b/1")
    confirm = (await counted(ports, "a/")).confirm
    assert "count it again" in str(await refused(empty_bucket(ports, calls.EmptyBucket("photos", confirm))))
    assert "last answer" in str(await refused(empty_bucket(ports, calls.EmptyBucket("photos", "yes!"))))
    with_bucket = calls.EmptyBucket("photos", confirm, "a/", with_bucket=True)
    assert "leave the prefix out" in str(await refused(empty_bucket(ports, with_bucket)))
    assert (await empty_bucket(ports, calls.EmptyBucket("photos", confirm, "a/"))).removed_count == 1
    assert (await counted(ports)).objects_count == 1
    assert (await refused(count_contents(ports, calls.CountContents("none")))).reason is Reason.NO_SUCH_BUCKET
