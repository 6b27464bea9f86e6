"""The doctor asks a stopped node for its shards of a coded blob, and never for a copy."""

from pathlib import Path
from typing import Any

from mys3d.node.offline import lacking
from mys3d.node.offline.doctor import _directory
from tests.grid import make_grid
from tests.node.coded_disks import CodedDisks, coded_disks, damage_first_shard

__all__ = ["make_grid"]


def told(disks: CodedDisks, *numbers: int) -> str:
    """About the first node, if it has these directories."""
    faults: dict[Path, lacking.Faults] = {}
    found = [each for number in numbers for each in _directory(disks.folders[number], b"c" * 16, faults)]
    return "\n".join([*found, *lacking.sentences(disks.grid[0].ports.registry.view(), disks.grid.ids[0], faults, 5)])


async def test_one_machine_rebuilds_its_shards_while_eight_are_good(make_grid: Any, tmp_path: Path) -> None:
    disks = await coded_disks(make_grid, tmp_path, (0, 0, 0))
    assert told(disks, 0, 1, 2) == ""
    without_one = told(disks, 0, 1)
    assert "which was not found" in without_one and "1 objects lack a shard or a copy, and can still" in without_one
    damage_first_shard(disks.folders[0])
    assert "1 objects have fewer than eight good shards" in told(disks, 0, 1)


async def test_a_member_needs_only_its_own_shards(make_grid: Any, tmp_path: Path) -> None:
    disks = await coded_disks(make_grid, tmp_path, (0, 1, 2))
    assert told(disks, 0) == ""
    damage_first_shard(disks.folders[0])
    damaged, counted, named = told(disks, 0).splitlines()
    assert damaged.startswith("shard ") and named.startswith("photos/k ")
    assert counted == "1 objects lack a shard on this node: the next start rebuilds it from the shards of n2, n3"
