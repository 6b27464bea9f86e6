"""Disks are added, replaced and removed after a plan, by root only, under any of their names."""

import pytest

from mys3d.admin import calls
from mys3d.admin.capacity import Configured
from mys3d.admin.disk_changes import add_disks, list_disks
from mys3d.errors import Rejected, S3Error
from mys3d.model.authors import Author
from tests.reports import machine


async def test_the_list_has_every_member(make_grid, autojump_clock):
    grid = await make_grid(3)
    grid[1].blobs.usage = lambda: machine(2, out=[2])["disk"]
    grid.network.partition(grid.ids[2])
    found = await list_disks(grid[0].ports, grid[0].missing, grid[0].scrub)
    assert [(each.name, each.reachable) for each in found.nodes] == [("n1", True), ("n2", True), ("n3", False)]
    assert [(each.path, each.state) for each in found.nodes[1].disks] == [("/d1/blobs", "ok"), ("/d2/blobs", "offline")]


async def test_only_root_may_name_a_path_and_only_an_absolute_one(make_grid):
    node = (await make_grid(1))[0]
    parts = node.ports, node.missing, node.scrub, Configured()
    with pytest.raises(S3Error, match="Only root"):
        await add_disks(*parts, calls.AddDisks(("/d5",)), Author("ann"))
    with pytest.raises(Rejected, match="no disk is named"):
        await add_disks(*parts, calls.AddDisks(()))
    for path in ("d5", "", "/d\0", "/d" * 3000):
        with pytest.raises(Rejected, match="expected an absolute path"):
            await add_disks(*parts, calls.AddDisks((path,)), Author("root", is_root=True))
