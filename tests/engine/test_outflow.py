"""Over slow links, uploads and downloads move steadily at the pace of the link."""

import itertools
import math
from collections.abc import Awaitable, Callable
from random import Random
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.gc.collector import Collector, Epochs
from mys3d.engine.budget import BufferBudget
from mys3d.engine.get import read_body
from mys3d.engine.outflow import Outflow
from mys3d.model.body import InlineBlobs
from mys3d.model.digest import partition_of
from mys3d.registry.commands import ChangeSettings
from tests.grid import holders, put_object

MakeGrid = Callable[[int], Awaitable[Any]]
MIB, BLOB = limits.MIB, limits.blob_bytes_max
FIVE_MEGABITS = 625_000
DATA = Random(1).randbytes(BLOB)

pytestmark = pytest.mark.usefixtures("without_threads")


class Client:
    """Sends a body as fast as it is read, and notes when it was."""

    def __init__(self, number: int, size: int) -> None:
        self.read_at: list[float] = []
        self._pieces = (b"%4d%12d" % (number, start) * 16384 for start in range(0, size, 256 * limits.KIB))

    async def read(self) -> bytes:
        await trio.lowlevel.checkpoint()
        self.read_at.append(trio.current_time())
        return next(self._pieces, b"")


def longest_gap(moments: list[float]) -> float:
    return max(after - before for before, after in itertools.pairwise(moments))


async def test_links_are_slow_until_a_large_push_was_quick_and_again_when_that_is_long_ago(
    autojump_clock: MockClock,
) -> None:
    outflow = Outflow()
    outflow.measure(1000, 0.0)
    assert outflow.bytes_per_second() == limits.paced_bytes_per_second_min
    outflow.measure(BLOB, 4.0)
    assert outflow.bytes_per_second() == MIB
    outflow.measure(BLOB, 4.0, others_bytes=9 * BLOB)
    assert outflow.bytes_per_second() == math.inf
    outflow.measure(BLOB, 4.0)
    outflow.measure(BLOB, 0.1)
    assert outflow.bytes_per_second() == math.inf
    await trio.sleep(limits.speed_lifetime_seconds + 1)
    assert outflow.bytes_per_second() == limits.paced_bytes_per_second_min


@pytest.mark.slow
async def test_every_client_keeps_sending_and_the_link_stays_busy(
    make_grid: MakeGrid, finisher: Any, autojump_clock: MockClock
) -> None:
    grid, budget = await make_grid(2), BufferBudget()
    grid.network.throttle(grid.ids[0], grid.ids[1], FIVE_MEGABITS / 4)
    clients = [Client(number, 4 * BLOB) for number in range(3)]
    async with trio.open_nursery() as nursery:
        for number, client in enumerate(clients):
            nursery.start_soon(put_object, grid[0].ports, budget, client, frozenset(), finisher(grid, f"{number}"))
    assert max(longest_gap(client.read_at) for client in clients) < 30
    assert trio.current_time() == pytest.approx(12 * BLOB / (FIVE_MEGABITS / 4), rel=0.01)


@pytest.mark.parametrize("size", [2 * MIB, BLOB + 2 * MIB])
async def test_a_push_that_outlasts_many_epochs_loses_no_copy_and_is_made_once(
    make_grid: MakeGrid, finisher: Any, nursery: trio.Nursery, autojump_clock: MockClock, size: int
) -> None:
    grid = await make_grid(2)
    await grid[0].ports.registry.propose(ChangeSettings(gc_period_ms=1000))
    epochs = Epochs(grid[0].ports).duty
    await nursery.start(run_duties, [epochs, *(Collector(node.ports, node.missing).duty for node in grid.nodes)])
    await nursery.start(run_duties, [duty for node in grid.nodes for duty in node.missing.duties])
    grid.network.throttle(grid.ids[0], grid.ids[1], FIVE_MEGABITS / 2)
    await put_object(grid[0].ports, BufferBudget(), Client(1, size), frozenset(), finisher(grid))
    assert grid[0].ports.garbage.walked_at and not grid[0].ports.garbage.deleted_blobs_count
    assert grid.network.carried_bytes(grid.ids[0], grid.ids[1]) == size


@pytest.mark.slow
async def test_ten_downloads_over_a_slow_link_all_get_bytes_every_few_seconds(
    make_grid: MakeGrid, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    body = InlineBlobs((await grid.hold(DATA, [1]),))
    grid.network.throttle(grid.ids[1], grid.ids[0], FIVE_MEGABITS)

    async def download() -> None:
        moments, received = [trio.current_time()], bytearray()
        async for piece in read_body(grid[0].ports, body, 0, BLOB):
            moments.append(trio.current_time())
            received += piece
        assert received == DATA and longest_gap(moments) < 15

    async with trio.open_nursery() as nursery:
        for _ in range(10):
            nursery.start_soon(download)
    assert grid.network.carried_bytes(grid.ids[1], grid.ids[0]) < 1.1 * 10 * BLOB


async def test_a_holder_that_was_slow_is_asked_last_for_a_while(make_grid: MakeGrid, autojump_clock: MockClock) -> None:
    grid = await make_grid(3)
    blob = await grid.hold(DATA[:MIB], [1, 2])
    slow, quick = holders(grid[0].ports, partition_of(blob.digest))
    grid.network.throttle(slow, grid.ids[0], FIVE_MEGABITS)
    assert b"".join([piece async for piece in read_body(grid[0].ports, InlineBlobs((blob,)), 0, MIB)]) == DATA[:MIB]
    assert holders(grid[0].ports, partition_of(blob.digest)) == (quick, slow)
    await trio.sleep(limits.speed_lifetime_seconds)
    assert holders(grid[0].ports, partition_of(blob.digest)) == (slow, quick)
