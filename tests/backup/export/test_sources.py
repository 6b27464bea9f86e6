"""A backup as the source of an export. Stopped nodes: tests/node/offline/test_cluster.py."""

from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from mys3d.backup import format as form
from mys3d.backup.catalog import Catalog
from mys3d.backup.export.inventory import Inventory
from mys3d.backup.export.reading import Keys, ObjectReader
from mys3d.backup.export.sources import SourceUnreachable, load_backup
from mys3d.backup.files import both
from mys3d.backup.places import Folder
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.registry import keys
from tests.backup.conftest import Origin, take


class Failing(Folder):
    """Refuses the files whose names begin with `refused`."""

    refused, refusals_count = "nothing", 0

    def get(self, name: str) -> bytes | None:
        if name.startswith(self.refused):
            self.refusals_count += 1
            raise Unavailable("403 AccessDenied")
        return super().get(name)

    def get_range(self, name: str, start: int, stop: int) -> bytes | None:
        data = self.get(name)
        return data and data[start:stop]


async def test_every_blob_of_a_backup_is_found(origin: Origin, tmp_path: Path) -> None:
    _, manifest = take(origin, tmp_path)
    with closing(Inventory()) as inventory:
        source = load_backup(inventory, Folder(tmp_path), manifest, pytest.fail)
        reader = ObjectReader(inventory, source.read, Keys())
        assert {each: reader.read_blob(BlobRef(each, len(data))) for each, data in origin.held.items()} == origin.held
    assert not source.doubts


async def test_a_refused_pack_is_unreadable_but_a_store_that_is_down_ends_the_run(
    origin: Origin, tmp_path: Path
) -> None:
    _, manifest = take(origin, tmp_path)
    place = Failing(tmp_path)
    with closing(Inventory()) as inventory:
        source = load_backup(inventory, place, manifest, pytest.fail)
    place.refused = form.PACKS
    for _ in range(2):
        with pytest.raises(OSError, match="403"):
            source.read("packs/a", 0, 1)
    assert place.refusals_count == 1
    place.refused = ""
    with pytest.raises(SourceUnreachable):
        source.read("packs/b", 0, 1)


async def test_packs_are_searched_when_their_index_is_lost(origin: Origin, tmp_path: Path) -> None:
    _, manifest = take(origin, tmp_path)
    for file in both(*Catalog(Folder(tmp_path)).index_files()):
        (tmp_path / file).write_bytes(b"damaged")
    warnings: list[str] = []
    with closing(Inventory()) as inventory:
        reader = ObjectReader(
            inventory, load_backup(inventory, Folder(tmp_path), manifest, warnings.append).read, Keys()
        )
        assert {each: reader.read_blob(BlobRef(each, len(data))) for each, data in origin.held.items()} == origin.held
    assert "the packs are searched" in warnings[0]


async def test_a_lost_row_file_is_a_doubt_and_the_others_are_read(origin: Origin, tmp_path: Path) -> None:
    _, manifest = take(origin, tmp_path)
    with closing(Inventory()) as inventory:
        source = load_backup(
            inventory, Folder(tmp_path), replace(manifest, rows=("00" * 32, *manifest.rows)), pytest.fail
        )
        assert len(list(inventory.scan(*keys.stretch(keys.LIVE)))) == 20
    assert "rows/00/0000" in source.doubts[0]
