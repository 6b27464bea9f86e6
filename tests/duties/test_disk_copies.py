"""A node keeps its blobs on as many of its disks as the setting asks for, and says truly how far it is."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import pytest
import trio
from trio.testing import MockClock

from mys3d import limits
from mys3d.duties.disk_copies import DiskCopying
from mys3d.duties.duty import run_duties
from mys3d.model.names import GcEpoch
from mys3d.ports import DiskCopies, Mirror, Mirrors, Ports
from mys3d.registry import queries
from mys3d.registry.commands import BumpGcEpoch, ChangeSettings
from tests.blobs.machine import Machine, until
from tests.grid import Grid

MakeGrid = Callable[[int], Awaitable[Grid]]
COUNT = 12


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Machine:
    """With few partitions that are not empty, a comparison is quick."""
    for name in ("disk_probe_seconds", "disk_retry_seconds_min", "disk_retry_seconds_max"):
        monkeypatch.setattr(limits, name, 0.01)
    monkeypatch.setattr(limits, "disk_retry_rest_factor", 0)
    return Machine(tmp_path)


@asynccontextmanager
async def running(grid: Grid, machine: Machine, mirrors: Callable[[], Mirrors] = Mirrors) -> AsyncIterator[Ports]:
    """The first node of the grid, with the disks of the machine."""
    ports = replace(grid[0].ports, blobs=machine.blobs, disks=machine.blobs.disks, mirrors=mirrors)
    for node in grid.nodes:
        node.missing.reconciling = False
    async with trio.open_nursery() as nursery:
        await nursery.start(run_duties, [DiskCopying(ports, grid[0].missing).duty])
        yield ports
        nursery.cancel_scope.cancel()


async def survive(grid: Grid, count: int) -> None:
    await grid[0].ports.registry.propose(ChangeSettings(survive=count))


def counts(machine: Machine) -> set[int]:
    return {len(machine.holders(number)) for number in range(COUNT)}


async def test_the_setting_counts_for_the_next_put_and_old_blobs_follow(make_grid: MakeGrid, machine: Machine) -> None:
    grid = await make_grid(1)
    async with machine.started("abc", 1), running(grid, machine) as ports:
        await machine.fill(COUNT)
        await survive(grid, 2)
        assert (ports.disks.copies_count, ports.copies.wanted_count, ports.copies.least_count) == (3, 3, 1)
        await until(lambda: ports.copies == DiskCopies(3, 3))
        assert counts(machine) == {3}
        await survive(grid, 1)
        await until(lambda: counts(machine) == {2} and ports.copies == DiskCopies(2, 2))
        await until(lambda: ports.duties["disk-copies"].share is None)


async def test_a_loss_lowers_the_count_at_once_until_the_copies_are_back(make_grid: MakeGrid, machine: Machine) -> None:
    grid = await make_grid(1)
    await survive(grid, 1)
    async with machine.started("abc") as blobs, running(grid, machine) as ports:
        await machine.fill(COUNT)
        await until(lambda: ports.copies.least_count == 2)
        machine.rot(machine.preferred(0)[0], 0)
        await machine.read(0)
        assert ports.copies.least_count == 1
        await until(lambda: ports.copies.least_count == 2)
        assert counts(machine) == {2}
        machine.full = {"a", "b", "c"}
        blobs.disks.fail(machine.path(machine.holders(0)[0]), "for the test")
        assert (blobs.usage().copies_count, ports.copies.least_count) == (2, 1)
        await until(lambda: ports.copies.is_stuck)
        assert ("free space" in ports.copies.obstacle, ports.copies.blobs_lacking > 0) == (True, True)
        machine.full = set()
        await until(lambda: ports.copies == DiskCopies(2, 2) and len(blobs.depots) == 2)
        assert counts(machine) == {2}


async def test_a_removal_waits_for_the_blobs_and_the_mirror(make_grid: MakeGrid, machine: Machine) -> None:
    grid, mirrors = await make_grid(1), [Mirror(machine.path("a"), ("a",), True)]
    await survive(grid, 1)
    async with machine.started("ab") as blobs, running(grid, machine, lambda: Mirrors(2, tuple(mirrors))) as ports:
        await machine.fill(COUNT)
        await blobs.disks.replace(machine.path("a"), machine.path("c"))
        await until(lambda: "mirror" in ports.copies.obstacle)
        assert (list(machine.states()), ports.copies.is_stuck) == (["a", "b", "c"], False)
        mirrors.clear()
        await until(lambda: list(machine.states()) == ["b", "c"] and ports.copies == DiskCopies(2, 2))
        assert counts(machine) == {2}


async def test_with_two_machines_a_second_copy_stays_until_it_is_old_and_the_other_lacks_nothing(
    make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(2)
    registry = grid[0].ports.registry
    async with machine.started("ab", 1), running(grid, machine) as ports:

        async def look_twice() -> None:
            for _ in range(2):
                ports.duties["disk-copies"].looked_at = 0
                await until(lambda: ports.duties["disk-copies"].looked_at)

        async def bump() -> None:
            await registry.propose(BumpGcEpoch(GcEpoch(queries.gc_epoch(registry.view()) + 1)))

        await machine.put(0, queries.gc_epoch(registry.view()), disks_min=2)
        await bump()
        await look_twice()
        grid[1].missing.reconciling = True
        await look_twice()
        await bump()
        await look_twice()
        assert machine.holders(0) == ["a", "b"]
        grid[1].missing.reconciling = False
        await until(lambda: len(machine.holders(0)) == 1)


async def test_the_count_is_not_lowered_without_a_majority(make_grid: MakeGrid, machine: Machine) -> None:
    grid = await make_grid(3)
    grid.cluster.isolate(grid.ids[0])
    async with machine.started("ab"), running(grid, machine) as ports:
        await machine.fill(COUNT)
        await until(lambda: ports.duties["disk-copies"].trouble)
        assert (ports.disks.copies_count, counts(machine)) == (2, {2})


async def test_one_disk_costs_no_work(make_grid: MakeGrid, autojump_clock: MockClock) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    async with trio.open_nursery() as nursery:
        await nursery.start(run_duties, [DiskCopying(ports, grid[0].missing).duty])
        await survive(grid, 1)
        await trio.sleep(1)
        ports.duties["disk-copies"].looked_at = 0
        await trio.sleep(86_400)
        assert ports.duties["disk-copies"].looked_at == 0
        assert ports.copies == DiskCopies(2, 1, obstacle="2 disks are needed, and 1 in service")
        nursery.cancel_scope.cancel()
