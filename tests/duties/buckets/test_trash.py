"""The leader empties the trash, and not early."""

from typing import Any

import trio

from mys3d import limits
from mys3d.duties.buckets.trash import emptying_trash
from mys3d.duties.duty import run_duties
from mys3d.model.names import BucketName
from mys3d.registry import deleted_buckets, invariants, trash
from mys3d.registry.commands import ChangeSettings, DeleteBucket
from tests.admin.buckets.test_trash import trashed


async def test_objects_and_their_bucket_go_after_their_days(
    make_grid: Any, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "removed_rows_max", 2)
    grid = await make_grid(1)
    registry = grid[0].ports.registry
    await nursery.start(run_duties, [emptying_trash(grid[0].ports)])
    await registry.propose(ChangeSettings(day_ms=1000))
    await trashed(grid, *"abcde")
    await registry.propose(DeleteBucket(grid.bucket, BucketName("photos")))
    await trio.sleep(2.9)
    assert len(list(trash.all_entries(registry.view()))) == 5
    await trio.sleep(1.2)
    assert [*trash.all_entries(registry.view()), *deleted_buckets.deleted(registry.view())] == []
    assert invariants.violations(registry.view()) == []
