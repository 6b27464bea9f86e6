"""Large downloads have hard disks read ahead in windows, and never depend on that."""

import random

import pytest
import trio

from mys3d import limits
from mys3d.limits import KIB
from mys3d.objects.read import open_object
from mys3d.registry import queries
from tests.coding import add_disks, put_coded, rotating, set_plan
from tests.duties.repair.fake_order import FakeOrder, give_hard_disk
from tests.grid import new_object, write

BLOB = 64 * KIB
DATA = random.Random(1).randbytes(16 * BLOB)


@pytest.fixture
async def store(make_grid, monkeypatch):
    """Windows of four blobs. `store.get` reads a range, and returns the sizes of what was read ahead, in blobs."""
    for name in ("blob_bytes_max", "disk_window_from_bytes", "read_piece_bytes", "read_piece_bytes_max"):
        monkeypatch.setattr(limits, name, BLOB)
    monkeypatch.setattr(limits, "disk_window_bytes", 4 * BLOB)
    grid = await make_grid(1)
    version = await write(grid, new_object(grid), DATA)
    grid.order = give_hard_disk(grid[0], FakeOrder([]))

    async def get(start, stop, pause_seconds=0.0):
        data = b""
        async for piece in open_object(grid[0].ports, version).read(start, stop):
            data += piece
            await trio.sleep(pause_seconds)
        assert data == DATA[start:stop]
        await trio.sleep(0.01)
        sizes = [sum(each.stop - each.start for each in ranges) / BLOB for ranges in grid.order.ranges]
        grid.order.ranges.clear()
        return sorted(sizes)

    grid.get = get
    return grid


async def test_a_whole_object_is_read_ahead_once_and_again_later(store, autojump_clock):
    assert await store.get(0, len(DATA)) == [4] * 4
    assert await store.get(0, len(DATA)) == []
    await trio.sleep(limits.disk_window_seconds)
    assert await store.get(0, len(DATA)) == [4] * 4


async def test_a_single_range_reads_no_more_than_itself_and_the_next_ones_share_windows(store, autojump_clock):
    assert await store.get(0, BLOB - 1) == []
    assert await store.get(0, 2 * BLOB) == [2]
    assert await store.get(2 * BLOB, 4 * BLOB) == [4, 4]
    assert await store.get(4 * BLOB, 6 * BLOB) == []
    assert await store.get(12 * BLOB, 14 * BLOB) == [4]


async def test_a_slow_client_and_one_beyond_the_limit_get_a_blob_at_a_time(store, autojump_clock, monkeypatch):
    assert await store.get(0, len(DATA), 1.0) == [1] * 12 + [4, 4]
    monkeypatch.setattr(limits, "disk_window_objects_max", 0)
    assert await store.get(0, len(DATA)) == [1] * 16


async def test_a_node_without_hard_disks_reads_nothing_ahead(store, autojump_clock):
    store.order.hard_disks_count = 0
    assert await store.get(0, len(DATA)) == []


async def test_a_disk_that_hangs_delays_a_download_no_longer_than_a_stall(store, autojump_clock, monkeypatch):
    async def hang(_):
        await trio.sleep_forever()

    monkeypatch.setattr(store.order, "read_ahead", hang)
    with trio.fail_after(limits.disk_stalled_seconds + 0.1):
        await store.get(0, 4 * BLOB)


@pytest.mark.parametrize(("blobs_count", "start", "is_read_ahead"), [(1, 0, False), (1, 1, True), (2, 0, True)])
async def test_only_a_whole_object_of_one_coded_blob_needs_no_window(make_grid, blobs_count, start, is_read_ahead):
    grid, data = await make_grid(1), random.Random(2).randbytes(2 * limits.MIB)
    await set_plan(grid, rotating(add_disks(grid, 4), 16), 1)
    await put_coded(grid, "coded", *(data[number:] for number in range(blobs_count)))
    order = give_hard_disk(grid[0], FakeOrder([]))
    version = queries.live(grid[0].ports.registry.view(), grid.bucket, "coded")
    pieces = [piece async for piece in open_object(grid[0].ports, version).read(start, version.size)]
    assert b"".join(pieces) == b"".join(data[number:] for number in range(blobs_count))[start:]
    assert bool(order.ranges) == is_read_ahead
