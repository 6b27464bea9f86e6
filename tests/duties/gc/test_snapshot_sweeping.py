"""The leader releases what deleted snapshots held, and buckets take turns."""

from typing import Any

import trio

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.gc.snapshot_sweeping import sweeping
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.names import BucketName, ObjectKey
from mys3d.registry import commands, invariants, keys, queries, snapshots
from tests.admin.buckets.test_trash import put


async def snapshot_of_deleted(grid: Any, names: str) -> commands.DeleteSnapshot:
    """Returns the command that deletes the snapshot."""
    registry = grid[0].ports.registry
    await put(grid, *names)
    taken = await registry.propose(commands.CreateSnapshot(grid.bucket, "monday"))
    await registry.propose(commands.DeleteObjects(grid.bucket, tuple(map(ObjectKey, names))))
    return commands.DeleteSnapshot(grid.bucket, "monday", taken.index)


async def test_a_deletion_wakes_the_sweep_also_of_a_deleted_bucket(
    make_grid: Any, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "sweep_rows_max", 12)
    grid = await make_grid(1)
    registry = grid[0].ports.registry
    await nursery.start(run_duties, [sweeping(grid[0].ports)])
    await snapshot_of_deleted(grid, "abcde")
    await registry.propose(commands.DeleteBucketWithSnapshots(grid.bucket, BucketName("photos")))
    await trio.sleep(1)
    assert list(registry.view().scan(keys.SNAPSHOTS, keys.after(keys.SWEEPS))) == []
    assert list(registry.view().scan(*keys.stretch(keys.REFERENCES))) == invariants.violations(registry.view()) == []


async def test_a_new_leader_finds_the_sweeps_and_a_small_one_does_not_wait_for_a_large_one(
    make_grid: Any, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "sweep_rows_max", 12)
    grid = await make_grid(1)
    registry, large, steps = grid[0].ports.registry, grid.bucket, []
    await registry.propose(await snapshot_of_deleted(grid, "abcde"))
    owner = queries.bucket_by_id(registry.view(), large).owner
    small = (await registry.propose(commands.CreateBucket(BucketName("small"), owner, BucketConfiguration()))).index
    taken = await registry.propose(commands.CreateSnapshot(small, "monday"))
    await registry.propose(commands.DeleteSnapshot(small, "monday", taken.index))
    registry.subscribe(lambda entries: steps.extend(entry.command.bucket for entry in entries))
    await nursery.start(run_duties, [sweeping(grid[0].ports)])
    await trio.sleep(limits.sweep_tick_seconds + 1)
    assert steps[:3] == [large, small, large]
    assert list(snapshots.sweeping(registry.view())) == []
