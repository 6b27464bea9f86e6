"""Repair over slow links: each byte once, behind requests, within the limit, and never silently stuck."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.repair.throttle import Throttle
from mys3d.engine.budget import BufferBudget
from mys3d.engine.get import read_body
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import digest_of
from mys3d.registry.commands import ChangeSettings
from tests.grid import put_object
from tests.harness.waiting import until

MIB, BLOB = limits.MIB, limits.blob_bytes_max
FIVE_MEGABITS = 625_000
Lacking = Callable[[int], Awaitable[Any]]

pytestmark = pytest.mark.usefixtures("without_threads")


def content(number: int) -> bytes:
    return b"%16d" % number * (BLOB // 16)


@pytest.fixture
def lacking(make_grid: Any, pieces: Any, finisher: Any, nursery: Any) -> Lacking:
    async def make(blobs_count: int) -> Any:
        """Two nodes, of which the second has lost these blobs. Its repair begins with the next await."""
        grid = await make_grid(2)
        for number in range(blobs_count):
            source = pieces(content(number))
            await put_object(grid[0].ports, BufferBudget(), source, frozenset(), finisher(grid, f"{number}"))
            grid[1].blobs.lose(digest_of(content(number)))
        nursery.start_soon(run_duties, grid[1].missing.duties)
        return grid

    return make


async def repaired(grid: Any, number: int = 1) -> float:
    """Wait until a node lacks nothing; return the seconds."""
    began = trio.current_time()
    await until(lambda: not (grid[number].missing.blobs_missing or grid[number].missing.reconciling), 600, pause=0.25)
    return trio.current_time() - began


async def test_repair_fills_a_slow_link_and_fetches_each_byte_once(lacking: Lacking, autojump_clock: MockClock) -> None:
    grid = await lacking(3)
    grid.network.throttle(grid.ids[0], grid.ids[1], FIVE_MEGABITS / 5)
    assert await repaired(grid) == pytest.approx(3 * BLOB / (FIVE_MEGABITS / 5), rel=0.02)
    assert grid.network.carried_bytes(grid.ids[0], grid.ids[1]) == 2 * 3 * BLOB  # the upload, and the repair


async def test_repair_speeds_up_on_a_link_that_is_long_and_fast(lacking: Lacking, autojump_clock: MockClock) -> None:
    grid = await lacking(8)
    grid.network.delay(grid.ids[0], grid.ids[1], 0.25)
    assert await repaired(grid) <= 12 * 0.25


async def test_a_fetch_that_broke_off_continues_where_it_stopped(lacking: Lacking, autojump_clock: MockClock) -> None:
    grid = await lacking(1)
    grid.network.throttle(grid.ids[0], grid.ids[1], FIVE_MEGABITS)
    await trio.sleep(4)
    grid.network.partition(grid.ids[0])
    await trio.sleep(4)
    assert grid[1].missing.blobs_missing == 1
    grid.network.heal_all()
    await repaired(grid)
    assert grid.network.carried_bytes(grid.ids[0], grid.ids[1]) == 2 * BLOB


async def test_pieces_that_do_not_make_the_blob_are_not_stored(
    lacking: Lacking, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    grid = await lacking(1)
    read = grid[0].service.on_fetch

    async def wrong_ranges(digest: Any, start: int, stop: int) -> Any:
        return await read(digest, start, stop) if stop - start == BLOB else bytes(stop - start)

    monkeypatch.setattr(grid[0].service, "on_fetch", wrong_ranges)
    await repaired(grid)
    assert await grid[1].blobs.read(digest_of(content(0)), 0, BLOB) == content(0)


async def test_repair_obeys_the_limit_of_the_cluster_and_its_change(
    lacking: Lacking, autojump_clock: MockClock
) -> None:
    grid = await lacking(2)
    await grid[0].ports.registry.propose(ChangeSettings(repair_bytes_per_second=MIB // 4))
    before = grid.network.carried_bytes(grid.ids[0], grid.ids[1])
    await trio.sleep(20)
    assert grid.network.carried_bytes(grid.ids[0], grid.ids[1]) - before == pytest.approx(5 * MIB, abs=MIB // 4)
    await grid[0].ports.registry.propose(ChangeSettings(repair_bytes_per_second=0))
    assert await repaired(grid) <= 2


async def test_repair_yields_to_a_download_and_does_not_starve(lacking: Lacking, autojump_clock: MockClock) -> None:
    grid = await lacking(4)
    body = InlineBlobs((await grid.hold(content(99), [0]),) * 4)
    grid.network.throttle(grid.ids[0], grid.ids[1], FIVE_MEGABITS)
    began = trio.current_time()
    async for _ in read_body(grid[1].ports, body, 0, 4 * BLOB):
        pass
    share = 4 * BLOB / FIVE_MEGABITS / (trio.current_time() - began)
    assert 0.65 < share < 0.9


async def test_a_slow_node_slows_no_write_and_receives_each_blob_once(
    make_grid: Any, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    await nursery.start(run_duties, grid[2].missing.duties)
    for source in grid.ids[:2]:
        grid.network.throttle(source, grid.ids[2], FIVE_MEGABITS)
    for number in range(5):
        await put_object(
            grid[0].ports, BufferBudget(), pieces(content(number)), frozenset(), finisher(grid, f"{number}")
        )
    assert trio.current_time() == pytest.approx(limits.lagging_misses_count * 0.25, abs=0.01)
    await trio.sleep(2)
    assert grid[2].missing.blobs_missing == 5  # one is arriving, one is being fetched, the others wait
    await repaired(grid, 2)
    assert all(grid.holders(BlobRef(digest_of(content(number)), BLOB)) == {0, 1, 2} for number in range(5))
    assert sum(grid.network.carried_bytes(source, grid.ids[2]) for source in grid.ids[:2]) == 5 * BLOB


async def test_a_repair_that_cannot_progress_says_so_until_it_does(lacking: Lacking, autojump_clock: MockClock) -> None:
    grid = await lacking(1)
    grid.network.partition(grid.ids[0])
    work = grid[1].ports.duties["repair"]
    await trio.sleep(1)
    since = work.failing_since
    await trio.sleep(2 * limits.duty_trouble_seconds)
    assert work.failing_since == since > 0
    assert "none of 1 missing blobs can be repaired" in work.trouble and "not reachable" in work.trouble
    grid.network.heal_all()
    await repaired(grid)
    assert (work.trouble, work.failing_since) == ("", 0)


async def test_the_pauses_of_many_slow_fetches_do_not_add_up_to_minutes(make_grid, autojump_clock):
    ports = (await make_grid(1))[0].ports
    throttle = Throttle(ports)
    for _ in range(20):
        ports.pace.requested_bytes += limits.blob_bytes_max
        throttle.fetched(limits.blob_bytes_max, 40.0)
    began = trio.current_time()
    await throttle.wait(1)
    assert trio.current_time() - began == pytest.approx(limits.repair_pause_seconds_max)


@pytest.mark.parametrize(("raised", "seconds"), [(0, 0), (MIB, 2 * BLOB / MIB)])
async def test_a_limit_that_is_raised_ends_the_waits_of_the_former_one(
    lacking: Lacking, autojump_clock: MockClock, raised: int, seconds: float
) -> None:
    grid = await lacking(0)
    registry, throttle = grid[0].ports.registry, Throttle(grid[0].ports)
    await registry.propose(ChangeSettings(repair_bytes_per_second=1))
    async with trio.open_nursery() as waiting:
        for _ in range(4):
            waiting.start_soon(throttle.wait, BLOB)
        await trio.sleep(60)
        assert len(waiting.child_tasks) == 3
        await registry.propose(ChangeSettings(repair_bytes_per_second=raised))
        began = trio.current_time()
    assert seconds <= trio.current_time() - began <= seconds + 1
