"""Buckets that older software made are counted in the background."""

from typing import Any

from mys3d import limits
from mys3d.duties.buckets.counting import count
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.names import AccessKey, BucketName
from mys3d.registry import counters, members
from mys3d.registry.commands import CreateBucket
from mys3d.registry.levels import LEVEL


async def test_old_buckets_are_counted_once_all_members_know_how(make_grid: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "count_rows_max", 1)
    ports = (await make_grid(1))[0].ports
    registry = ports.registry
    with monkeypatch.context() as before:
        before.setattr(members, "COUNTERS", LEVEL + 1)
        command = CreateBucket(BucketName("old"), AccessKey("root"), BucketConfiguration())
        made = (await registry.propose(command)).detail
        await count(ports)
        assert counters.counters(registry.view(), made.bucket) is None
    await count(ports)
    found = counters.counters(registry.view(), made.bucket)
    assert found is not None
    assert (found.held.objects_count, found.reached) == (0, None)
