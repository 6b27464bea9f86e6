"""`mc admin info`."""

from typing import Any

import msgspec

from mys3d.admin.monitoring.status import cluster_status
from mys3d.minio.info import directories_of, set_of
from tests.coding import add_disks, rotating, set_plan
from tests.grid import join
from tests.minio.conftest import Caller


async def test_a_cluster_is_described_with_its_nodes_and_drives(root: Caller) -> None:
    found = await root("GET", "info", metrics="false")
    (server,) = found["servers"]
    assert (server["state"], server["endpoint"], len(server["drives"])) == ("online", "n0:9000", 1)
    assert (found["backend"]["onlineDisks"], found["backend"]["offlineDisks"]) == (1, 0)
    assert found["backend"]["totalDrivesPerSet"] == [found["backend"]["standardSCParity"] + 1]


async def test_storage_is_described_by_drives(root: Caller) -> None:
    found = await root("GET", "storageinfo")
    assert [disk["state"] for disk in found["Disks"]] == ["ok"]
    assert found["Backend"]["OnlineDisks"] == {"n0:9000": 1}


async def test_the_contents_of_all_buckets_are_shown(root: Caller) -> None:
    for path in ("/pictures", "/pictures/empty"):
        assert await root.s3("PUT", path) == 200
    found = await root("GET", "info")
    assert (found["buckets"]["count"], found["objects"]["count"], found["usage"]["size"]) == (2, 1, 0)


async def test_a_witness_has_no_drives(make_grid: Any) -> None:
    grid = await make_grid(2)
    await join(grid, 2, is_witness=True)
    found = await cluster_status(grid[0].ports, grid[0].missing, grid[0].scrub)
    assert [len(directories_of(node)) for node in found.nodes] == [1, 1, 0]
    assert set_of(found) == set_of(msgspec.structs.replace(found, copies_per_node=2)) == (2, 1)


async def test_with_erasure_coding_the_parity_is_the_drives_that_may_fail(make_grid: Any) -> None:
    grid = await make_grid(1)
    await set_plan(grid, rotating(add_disks(grid, 6), 12), 2)
    assert set_of(await cluster_status(grid[0].ports, grid[0].missing, grid[0].scrub)) == (6, 2)
