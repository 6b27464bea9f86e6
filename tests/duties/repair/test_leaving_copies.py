"""Copies leave a disk that is being removed without waiting for an epoch or a backoff."""

from typing import Any

import pytest

from mys3d import limits
from mys3d.messages import verbatim
from mys3d.model.names import GcEpoch
from mys3d.ports import DiskCopies
from tests.blobs.machine import Machine, data_of, name_of, until
from tests.duties.gc.test_collector import bump, epoch_of
from tests.duties.repair import test_disk_copies
from tests.duties.repair.test_disk_copies import COUNT, MakeGrid, running

machine = test_disk_copies.machine


async def test_with_two_machines_a_new_blob_leaves_a_removed_disk_once_the_other_machine_confirms_it(
    make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(2)
    epoch = epoch_of(grid)
    async with machine.started("ab", 1) as blobs, running(grid, machine) as ports:
        await machine.put(0, epoch, disks_min=2)
        await blobs.disks.remove(machine.path("a"))
        await until(lambda: ports.copies.cause.is_a("plans.keeps-copies"))
        assert machine.holders(0) == ["a", "b"]
        await grid[1].blobs.put(name_of(0), [data_of(0)], epoch)
        await until(lambda: list(machine.states()) == ["b"])
        assert machine.holders(0) == ["b"]


async def test_a_blob_that_the_other_machine_never_gets_can_still_be_collected(
    make_grid: MakeGrid, machine: Machine
) -> None:
    """It was deleted while that machine was down. A question that touched it here would keep the disk forever."""
    grid = await make_grid(2)
    epoch = epoch_of(grid)
    async with machine.started("ab", 1) as blobs, running(grid, machine) as ports:
        await machine.put(0, epoch, disks_min=2)
        await bump(grid)
        await blobs.disks.remove(machine.path("a"))
        await until(lambda: ports.copies.cause.is_a("plans.keeps-copies"))
        await until(lambda: blobs.forget(name_of(0), epoch))
        await until(lambda: list(machine.states()) == ["b"])


async def test_a_removal_that_advances_does_not_back_off(
    make_grid: MakeGrid, machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    grid = await make_grid(1)
    async with machine.started("ab", 1) as blobs, running(grid, machine) as ports:
        await machine.fill(COUNT)
        await until(lambda: ports.copies == DiskCopies())
        tidy, overtaken = blobs.disks.tidy, [name_of(next(n for n in range(COUNT) if machine.holders(n) == ["a"]))]

        async def overtaken_once(some: Any, touch_max: GcEpoch | None) -> None:
            """A blob stays where it is if a put uses it during the move."""
            left = [blob for blob in some if blob.digest not in overtaken]
            if len(left) < len(some):
                overtaken.clear()
            await tidy(left, touch_max)

        monkeypatch.setattr(blobs.disks, "tidy", overtaken_once)
        monkeypatch.setattr(limits, "disk_retry_rest_factor", 10**9)
        await blobs.disks.remove(machine.path("a"))
        await until(lambda: list(machine.states()) == ["b"])
        assert not overtaken


async def test_a_disk_that_fails_during_its_removal_is_reported_like_any_failed_disk(machine: Machine) -> None:
    async with machine.started("ab", 1) as blobs:
        await blobs.disks.remove(machine.path("a"))
        machine.directory("a").monitor.report_fault(verbatim("it has failed"))
        found = blobs.usage().directories[0]
        assert (found.is_leaving, found.offline) == (False, "it has failed")
