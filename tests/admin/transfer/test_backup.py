"""A backup gets frozen rows and verified blobs, and nothing is collected while it keeps calling."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.transfer.backup import hold, locate_blobs, read_blobs, read_piece
from mys3d.errors import Rejected, Unavailable
from mys3d.messages.wire import to_plain
from mys3d.model.names import GcEpoch, LogIndex
from mys3d.ports import SnapshotFile, SnapshotOffer
from mys3d.registry import queries
from mys3d.registry.commands import BumpGcEpoch
from tests.blobs.hard_disks import blob_of
from tests.coding import content, put_coded
from tests.duties.repair.fake_order import FakeOrder, give_hard_disk
from tests.engine.coded_grid import coded_on

MakeGrid = Callable[[int], Awaitable[Any]]


class Rows:
    """The frozen registry of a node."""

    def __init__(self) -> None:
        self.since = LogIndex(0)

    async def on_open_snapshot(self, since: LogIndex) -> SnapshotOffer:
        self.since = since
        return SnapshotOffer(3, since, (SnapshotFile("1.sst", 9),))

    async def on_snapshot_piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes:
        return f"{snapshot} {file} {start} {stop}".encode()


async def test_collection_is_held_before_the_rows_are_frozen(make_grid: MakeGrid) -> None:
    ports, rows = (await make_grid(1))[0].ports, Rows()
    told = await hold(ports, rows, calls.HoldBackup(freezes=True))  # type: ignore[arg-type] # of a listener it needs two methods
    assert (told.snapshot, told.files, told.index) == (3, [("1.sst", 9)], rows.since)
    assert queries.gc_held_until(ports.registry.view()) > ports.clock.now()
    await ports.registry.propose(BumpGcEpoch(GcEpoch(2)))
    assert queries.gc_epoch(ports.registry.view()) == 1
    assert to_plain(await hold(ports, rows, calls.HoldBackup())) == {"seconds": 600}  # type: ignore[arg-type] # as above
    assert await read_piece(rows, calls.ReadRows(3, 0, 1, 2)) == b"3 0 1 2"  # type: ignore[arg-type] # as above


async def test_blobs_are_concatenated_from_any_holder(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    here, there = await grid.hold(b"here", [0]), await grid.hold(b"there", [1])
    asked = calls.ReadBlobs(((here.digest.hex(), 4), (there.digest.hex(), 5)))
    assert await read_blobs(grid[0].ports, asked) == b"herethere"
    with pytest.raises(Unavailable, match="no holder answered"):
        await read_blobs(grid[0].ports, calls.ReadBlobs((("00" * 32, 4),)))


@pytest.mark.parametrize("harm", ["lose", "falsify"])
async def test_a_blob_with_a_bad_shard_is_decoded_beside_those_that_are_read_together(make_grid, harm: str) -> None:
    coded = await coded_on(make_grid, (4,))
    (other,) = await put_coded(coded.grid, "other", content(2)[1])
    getattr(coded, harm)(3)
    blobs = (coded.blob, await coded.grid.hold(b"copy", [0]), other)
    asked = calls.ReadBlobs(tuple((blob.digest.hex(), blob.length) for blob in blobs))
    assert await read_blobs(coded.grid[0].ports, asked) == coded.data + b"copy" + content(2)[1]


@pytest.mark.parametrize(
    ("blobs", "why"),
    [((("zz", 1),), "64 hex"), ((("00", 1),), "64 hex"), ((("00" * 32, 0),), "above 0"),
     ((("00" * 32, limits.backup_read_bytes_max + 1),), "at most")],
)  # fmt: skip
async def test_what_names_no_blobs_is_refused(make_grid: MakeGrid, blobs: Any, why: str) -> None:
    with pytest.raises(Rejected, match=why):
        await read_blobs((await make_grid(1))[0].ports, calls.ReadBlobs(blobs))


async def test_positions_sort_blobs_as_they_lie_on_hard_disks(make_grid: MakeGrid) -> None:
    node, blobs = (await make_grid(1))[0], [blob_of(number) for number in range(3)]
    asked = calls.LocateBlobs(tuple(blob.digest.hex() for blob in blobs))
    assert (await locate_blobs(node.ports, asked)).positions == []
    give_hard_disk(node, FakeOrder([blobs[2], blobs[0]]))
    first, unknown, last = (await locate_blobs(node.ports, asked)).positions
    assert unknown == 0 < last < first
    for digests, why in ((("zz",), "64 hex"), (("00" * 32,) * (limits.positions_blobs_max + 1), "at most 500")):
        with pytest.raises(Rejected, match=why):
            await locate_blobs(node.ports, calls.LocateBlobs(digests))
