"""Objects come back from the trash, but not over a write that the caller has not seen."""

from typing import Any

from mys3d.objects.undelete import undo_all, undo_of
from mys3d.registry import queries, trash
from tests.admin.buckets.test_contents import put
from tests.admin.buckets.test_trash import trashed


async def test_a_key_that_changed_meanwhile_is_refused_and_the_others_come_back(make_grid: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await trashed(grid, "a", "b")
    view = ports.registry.view()
    first, second = (undo_of(view, entry.item) for entry in trash.entries(view, trash.Scope(grid.bucket, ""), b""))
    await put(grid, "a")
    refused = await undo_all(ports, [first, second])
    assert {item: str(why) for item, why in refused.items()} == {first.item: "a was changed at the same time"}
    assert queries.live(ports.registry.view(), grid.bucket, "b") is not None
