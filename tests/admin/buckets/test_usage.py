"""Usage and quotas through the admin API."""

from typing import Any

from mys3d.admin import calls
from mys3d.admin.access.users import create_user
from mys3d.admin.buckets import usage
from mys3d.admin.buckets.contents import add_bucket
from tests.admin.buckets.test_contents import put, refused


async def test_each_bucket_counts_for_its_owner(make_grid: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await put(grid, "a")
    await create_user(ports, calls.CreateUser("ann"))
    grid.bucket = (await add_bucket(ports, "texts", "ann")).id
    await put(grid, "a", "b")
    await usage.set_quota(ports, calls.SetQuota(user="ann", objects_max=5))
    found = await usage.of_users(ports, calls.UserUsage()) + await usage.of_buckets(ports, calls.BucketUsage())
    shown = [(each.name, each.total_count, each.objects_max) for each in found]
    assert shown == [("root", 1, None), ("ann", 2, 5), ("photos", 1, None), ("texts", 2, None)]


async def test_a_wrong_quota_is_explained(make_grid: Any) -> None:
    ports = (await make_grid(1))[0].ports
    for request, words in (
        (calls.SetQuota(), "either a bucket or a user"),
        (calls.SetQuota(user="root", bytes_max=1), "root has no quota"),
        (calls.SetQuota("photos", bytes_max=0), "a quota of 0"),
        (calls.SetQuota("photos", bytes_max=2**70), "expected a limit from 1"),
    ):
        assert words in (await refused(usage.set_quota(ports, request))).detail
