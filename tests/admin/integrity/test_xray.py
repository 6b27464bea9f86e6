"""An X-ray names each copy of an object, as its node finds it now."""

from collections.abc import Awaitable, Callable
from typing import Any

import msgspec
import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.integrity.xray import xray
from mys3d.errors import Reason, Rejected
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.copies import CopyState
from mys3d.model.names import Epoch, GcEpoch, ObjectKey
from mys3d.model.objects import Content
from mys3d.registry import codec, keys, queries
from mys3d.registry.commands import PutObject

MakeGrid = Callable[[int], Awaitable[Any]]


async def put(grid: Any, key: str, *blobs: BlobRef) -> None:
    view = grid[0].ports.registry.view()
    epochs = (Epoch(queries.layout(view).epoch), GcEpoch(queries.gc_epoch(view)))
    size = sum(blob.length for blob in blobs)
    command = PutObject(grid.bucket, ObjectKey(key), size, "e", InlineBlobs(blobs), Content(""), (), *epochs)
    await grid[0].ports.registry.propose(command)


async def test_good_damaged_and_missing_copies_are_told_apart(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    blob = await grid.hold(b"bytes", [0, 1])
    await put(grid, "k", blob)
    grid[1].blobs.damage(blob.digest)
    found = await xray(grid[0].ports, grid[0].missing, calls.Xray("photos", "k"))
    assert (found.size, found.blobs_count, found.version_id, found.next_start) == (5, 1, "null", None)
    (told,) = found.blobs
    assert (told.digest, told.start, told.size) == (blob.digest.hex(), 0, 5)
    assert [(each.node, each.state, each.is_home, each.is_repair_queued) for each in told.copies] == [
        ("n1", CopyState.GOOD, True, False),
        ("n2", CopyState.DAMAGED, True, True),
        ("n3", CopyState.MISSING, True, True),
    ]


async def test_a_node_that_is_away_and_one_of_the_last_release_are_named(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    await put(grid, "k", await grid.hold(b"bytes", [0, 1, 2]))
    member = queries.member(grid[0].ports.registry.view(), grid.ids[2])
    old = msgspec.structs.replace(member, level=1)
    grid[0].ports.registry.rows.commit([(keys.member(member.id), codec.encode(old))])
    grid.network.cut(grid.ids[0], grid.ids[1])
    (told,) = (await xray(grid[0].ports, grid[0].missing, calls.Xray("photos", "k"))).blobs
    assert [each.state for each in told.copies] == [CopyState.GOOD, CopyState.AWAY, CopyState.UNKNOWN]


async def test_a_long_object_is_read_in_several_calls(make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch) -> None:
    grid = await make_grid(1)
    monkeypatch.setattr(limits, "xray_blobs_max", 2)
    await put(grid, "k", *[await grid.hold(b"x" * length, [0]) for length in range(1, 6)])
    starts, start = [], 0
    while start is not None:
        found = await xray(grid[0].ports, grid[0].missing, calls.Xray("photos", "k", start=start))
        starts += [each.start for each in found.blobs]
        start = found.next_start
    assert (starts, found.blobs_count) == ([0, 1, 3, 6, 10], 5)
    within = await xray(grid[0].ports, grid[0].missing, calls.Xray("photos", "k", start=14))
    assert [each.start for each in within.blobs] == [10]


async def test_what_is_not_there_has_no_copies(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    await put(grid, "empty")
    found = await xray(grid[0].ports, grid[0].missing, calls.Xray("photos", "empty"))
    assert (found.blobs, found.blobs_count, found.next_start) == ((), 0, None)
    for request, reason in (
        (calls.Xray("none", "k"), Reason.NO_SUCH_BUCKET),
        (calls.Xray("photos", "none"), Reason.NO_SUCH_KEY),
        (calls.Xray("photos", "none", "null"), Reason.NO_SUCH_VERSION),
        (calls.Xray("photos", "empty", "no version"), Reason.INVALID_COMMAND),
    ):
        with pytest.raises(Rejected) as refusal:
            await xray(grid[0].ports, grid[0].missing, request)
        assert refusal.value.reason is reason
