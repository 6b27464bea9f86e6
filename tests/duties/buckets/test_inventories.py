"""When lists are made, and by whom. tests/operations/test_inventories.py has what is in them."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.inventories import INVENTORIES, RUNS, Run, inventories, make_due
from mys3d.duties.duty import run_duties
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Unavailable
from mys3d.registry import keys
from mys3d.s3.inventory import (
    InventoryBucket,
    InventoryConfiguration,
    InventoryDestination,
    InventorySchedule,
)
from tests.duties.buckets.test_access_logs import sizes

MakeGrid = Callable[[int], Awaitable[Any]]


def configuration(
    frequency: str = "Daily", bucket: str = "photos", *, is_enabled: bool = True
) -> InventoryConfiguration:
    place = InventoryDestination(InventoryBucket(f"arn:aws:s3:::{bucket}", "CSV"))
    return InventoryConfiguration("i", place, is_enabled, "Current", InventorySchedule(frequency))


def run_of(ports: Any, bucket: Any) -> Run:
    found = RUNS.of(ports.registry.view(), bucket, "i")
    assert found is not None
    return found


@pytest.mark.parametrize(("frequency", "count"), [("Daily", 8), ("Weekly", 2)])
async def test_a_list_is_made_every_day_or_week(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: Any, frequency: str, count: int
) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await ports.registry.propose(INVENTORIES.put(grid.bucket, configuration(frequency), "i"))
    await nursery.start(run_duties, [inventories(ports, BufferBudget(), Vault(bytes(32)))])
    await trio.sleep(7 * 86_400 + 2 * limits.inventory_seconds)
    assert len(sizes(ports)) == 4 * count


async def test_what_is_switched_off_or_refused_makes_no_list(make_grid: MakeGrid, autojump_clock: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    await ports.registry.propose(INVENTORIES.put(grid.bucket, configuration(is_enabled=False), "i"))
    await make_due(ports, BufferBudget(), Vault(bytes(32)))
    assert RUNS.of(ports.registry.view(), grid.bucket, "i") is None
    await ports.registry.propose(INVENTORIES.put(grid.bucket, configuration(bucket="none"), "i"))
    await make_due(ports, BufferBudget(), Vault(bytes(32)))
    first = run_of(ports, grid.bucket)
    assert "none" in first.trouble
    await trio.sleep(60)
    await make_due(ports, BufferBudget(), Vault(bytes(32)))
    assert run_of(ports, grid.bucket) == first
    await trio.sleep(limits.inventory_again_ms / 1000)
    await make_due(ports, BufferBudget(), Vault(bytes(32)))
    assert run_of(ports, grid.bucket).began_at > first.began_at
    assert sizes(ports) == []


async def test_another_leader_continues_a_list(
    make_grid: MakeGrid, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "inventory_page_rows", 1)
    monkeypatch.setattr(limits, "inventory_rows_max", 1)
    grid = await make_grid(1)
    ports = grid[0].ports
    await ports.registry.propose(INVENTORIES.put(grid.bucket, configuration(), "i"))
    await make_due(ports, BufferBudget(), Vault(bytes(32)))
    await ports.registry.propose(RUNS.drop(grid.bucket, "i"))
    propose, count = ports.registry.propose, 0

    async def fail_third(command: Any) -> Any:
        nonlocal count
        count += 1
        if count == 3:
            raise Unavailable("another node leads")
        return await propose(command)

    with monkeypatch.context() as broken:
        broken.setattr(ports.registry, "propose", fail_third)
        with pytest.raises(Unavailable):
            await make_due(ports, BufferBudget(), Vault(bytes(32)))
    half = run_of(ports, grid.bucket)
    assert (len(half.files), half.ended_at) == (1, 0)
    await make_due(ports, BufferBudget(), Vault(bytes(32)))
    done = run_of(ports, grid.bucket)
    assert (done.began_at, done.files, done.trouble) == (half.began_at, (), "")
    assert done.ended_at
    found = [
        key for key, _ in ports.registry.view().scan(*keys.stretch(keys.LIVE)) if half.files[0].name.encode() in key
    ]
    assert len(found) == 1


async def test_buckets_without_inventories_are_passed_over(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    view = grid[0].ports.registry.view
    assert INVENTORIES.buckets(view(), 0, 10) == ([], None)
    await grid[0].ports.registry.propose(INVENTORIES.put(grid.bucket, configuration(), "i"))
    assert INVENTORIES.buckets(view(), 0, 1) == ([grid.bucket], grid.bucket)
    assert INVENTORIES.buckets(view(), grid.bucket, 1) == ([], None)
    assert RUNS.buckets(view(), 0, 10) == ([], None)
