"""The trash is listed, restored from and emptied, a part with each call."""

from typing import Any

import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets import trash
from mys3d.admin.integrity.damage import lost_objects
from mys3d.errors import Reason
from mys3d.model.names import BucketName, ObjectKey
from mys3d.registry import queries
from mys3d.registry.commands import DeleteBucket, DeleteObject, DeleteObjects
from tests import aging
from tests.admin.buckets.test_contents import put, refused
from tests.admin.integrity.test_damage import lose

store = aging.store  # a fixture


async def trashed(grid: Any, *keys: str) -> None:
    await trash.set_trash(grid[0].ports, calls.SetTrash("photos", 3))
    await put(grid, *keys)
    await grid[0].ports.registry.propose(DeleteObjects(grid.bucket, tuple(map(ObjectKey, keys))))


async def listed(grid: Any) -> list[str]:
    return [each.key for each in (await trash.list_trash(grid[0].ports, calls.ListTrash("photos"))).objects]


async def test_a_folder_of_a_deleted_bucket_comes_back(make_grid: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "trash_listed_max", 1)
    grid = await make_grid(1)
    ports = grid[0].ports
    await trashed(grid, "a/1", "a/2", "a/3", "b")
    await ports.registry.propose(DeleteBucket(grid.bucket, BucketName("photos")))
    (deleted,) = await trash.list_deleted(ports)
    assert (await trash.undo_objects(ports, calls.UndoObjects("photos", only_list=True))).objects
    assert "restore it first" in (await refused(trash.undo_objects(ports, calls.UndoObjects("photos")))).detail
    assert (await refused(trash.undo_bucket(ports, calls.UndoBucket("photos", "x")))).reason is Reason.INVALID_COMMAND
    assert (await trash.undo_bucket(ports, calls.UndoBucket(deleted.bucket))).trash_count == 4
    first = await trash.undo_objects(ports, calls.UndoObjects("photos", "a/"))
    assert (await trash.undo_objects(ports, calls.UndoObjects("photos", "a/", after=first.after))).after == ""
    assert await listed(grid) == ["b"]


async def test_one_key_gets_exactly_the_version_that_is_named(make_grid: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await trashed(grid, "ab", "ab")
    newer, older = (await trash.list_trash(ports, calls.ListTrash("photos"))).objects
    for wrong in (calls.UndoObject("photos", "a"), calls.UndoObject("photos", "ab", newer.id + 1)):
        assert (await refused(trash.undo_object(ports, wrong))).reason is Reason.NOT_IN_TRASH
    assert (await trash.undo_object(ports, calls.UndoObject("photos", "ab", older.id))).objects == [older]
    assert "expected `after`" in (await refused(trash.list_trash(ports, calls.ListTrash("photos", after="?")))).detail


async def test_what_is_refused_is_named(make_grid: Any, autojump_clock: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await put(grid, "a")
    await trio.sleep(1)
    await trashed(grid, "b")
    await put(grid, "a")
    await trash.set_trash(ports, calls.SetTrash("photos", 0))
    done = await trash.undo_objects(ports, calls.UndoObjects("photos", since=queries.now(ports.registry.view()) - 500))
    assert [each.key for each in done.objects] == ["b"]
    assert list(map(str, done.refused)) == ["what a holds now would be lost: turn the trash on first"]


async def test_emptying_spares_what_was_deleted_after_the_list(make_grid: Any, autojump_clock: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await trashed(grid, "a")
    shown = await trash.list_trash(ports, calls.ListTrash("photos"))
    await trio.sleep(1)
    await trashed(grid, "b")
    await ports.registry.propose(DeleteBucket(grid.bucket, BucketName("photos")))
    assert await trash.empty_trash(ports, calls.EmptyTrash("photos", shown.listed_at)) == trash.Purged(1, "")
    assert await listed(grid) == ["b"]
    assert (await trash.empty_trash(ports, calls.EmptyTrash("photos", 2**62))).is_bucket_removed


async def test_lost_objects_are_found_in_the_trash_and_do_not_stay_there(make_grid: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await trashed(grid)
    blobs = [await lose(grid, key) for key in ("one", "two")]
    await ports.registry.propose(DeleteObject(grid.bucket, ObjectKey("two")))
    shown = await lost_objects(ports, grid[0].missing, calls.Lost())
    assert [(each.key, each.trash_of) for each in shown.objects] == [("one", None), ("two", grid.bucket)]
    assert (await lost_objects(ports, grid[0].missing, calls.Lost(shown.fingerprint))).removed_count == 2
    assert [queries.references_count(ports.registry.view(), each.digest) for each in blobs] == [0, 0]


async def test_what_a_rule_expired_comes_back_and_has_its_days_again(store: aging.Store) -> None:
    await trash.set_trash(store.ports, calls.SetTrash("photos", 30))
    await store.put("a")
    await store.rules(aging.EXPIRY)
    assert await store.after(1) == ""
    (found,) = (await trash.undo_objects(store.ports, calls.UndoObjects("photos"))).objects
    assert (found.cause, await store.after(1), await store.after(3)) == ("expired", "a1", "")
