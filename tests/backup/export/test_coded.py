"""An export decodes a blob from any eight intact shards, and says whose are lacking."""

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from mys3d.backup.export.inventory import Inventory
from mys3d.backup.export.reading import Keys, ObjectReader
from mys3d.backup.export.sources import load_nodes
from mys3d.cli.configuration import config_of
from mys3d.errors import Unavailable
from mys3d.model.names import Instant
from mys3d.node.offline.cluster import Metadata, StoppedNodes
from tests.node.coded_disks import CodedDisks, coded_disks, damage_first_shard


def read(disks: CodedDisks, warnings: list[str], *numbers: int) -> bytes:
    class WithRows(StoppedNodes):
        def read_metadata(self, take: Any) -> Metadata:
            take(disks.grid[0].ports.registry.view())
            return Metadata(Path(), Instant(0), [], [])

    folders = [(disks.folders[number], config_of({"data": str(disks.folders[number])})) for number in numbers]
    with closing(WithRows(folders, warnings.append)) as nodes, closing(Inventory()) as inventory:
        reader = ObjectReader(inventory, load_nodes(inventory, nodes, lambda *_: None).read, Keys())
        if lack := reader.lack_of(disks.blob):
            raise Unavailable(lack)
        return bytes(reader.read_blob(disks.blob))


async def test_any_eight_intact_shards_are_enough(make_grid: Any, tmp_path: Path) -> None:
    disks, warnings = await coded_disks(make_grid, tmp_path, (0, 1, 2)), list[str]()
    assert read(disks, warnings, 1, 2) == disks.data
    assert [each.partition(";")[0] for each in warnings] == ["directories with shards of n1 were not found (1 of 1)"]
    with pytest.raises(Unavailable, match=r"only 4 of the 8 shards .* belong on n1, n3$"):
        read(disks, warnings, 1)
    damage_first_shard(disks.folders[1])
    assert read(disks, warnings, 0, 1, 2) == disks.data
    with pytest.raises(Unavailable, match=r"only 7 of the 8 shards .* belong on n1, n2; .*d1.* is damaged"):
        read(disks, warnings, 1, 2)
