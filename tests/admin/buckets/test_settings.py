"""A setting reads back as it was written."""

from typing import Any

from mys3d.admin.buckets.settings import STORED
from mys3d.model.usage import Quota
from mys3d.registry import queries


async def test_a_setting_is_none_until_it_is_set_and_after_it_is_removed(make_grid: Any) -> None:
    grid = await make_grid(1)
    registry = grid[0].ports.registry
    for name, value in (("quota", Quota(5)), ("tagging", (("a", "b"),))):
        for wanted in (value, None):
            await registry.propose(STORED[name].change(grid.bucket, wanted))
            assert STORED[name].current(registry.view(), queries.bucket(registry.view(), "photos")) == wanted
    assert [each.current(registry.view(), queries.bucket(registry.view(), "photos")) for each in STORED.values()] == [
        None
    ] * len(STORED)
