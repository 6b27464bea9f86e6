"""A node keeps its blobs on as many of its disks as the setting asks for, and says truly how far it is."""

import os
import shutil
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path
from random import Random
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.membership.layouts import begin
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.disk_copies import DiskCopying
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Rejected, Unavailable
from mys3d.model.digest import Digest, partition_of
from mys3d.model.members import Intent
from mys3d.model.names import GcEpoch
from mys3d.model.shards import ShardPlace
from mys3d.ports import DiskCopies, Mirror, Mirrors, Ports
from mys3d.ports.shards import CodingStatus
from mys3d.registry import queries
from mys3d.registry.commands import BumpGcEpoch, ChangeSettings, UpdateMember
from tests import coding
from tests.blobs.hard_disks import noting_reads
from tests.blobs.machine import EPOCH, Machine, data_of, name_of, take_offline, until
from tests.blobs.sharded import at, shard_of
from tests.grid import Grid, new_object, put_object, write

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
    ports = replace(ports, order=machine.blobs.order)
    for node in grid.nodes:
        node.missing.reconciling = False
    async with trio.open_nursery() as nursery:
        await nursery.start(run_duties, [DiskCopying(ports, grid[0].missing, grid[0].scrub).duty])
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
        assert counts(machine) == {3} and grid[0].missing.progress.remaining() == {}
        await survive(grid, 1)
        await until(lambda: counts(machine) == {2} and ports.copies == DiskCopies(2, 2))
        await until(lambda: ports.duties["disk-copies"].share is None)


@pytest.mark.parametrize("change", ["none", "raised", "lost", "other disks"])
async def test_a_restart_relies_only_on_a_setting_that_was_reached(
    change: str, make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(1)
    await survive(grid, 1)
    async with machine.started("abc"), running(grid, machine) as ports:
        await machine.fill(COUNT)
        await until(lambda: grid[0].scrub.complete_copies is not None)
        machine.full = {"a", "b", "c"}
        if change == "raised":
            await survive(grid, 2)
        elif change == "lost":
            machine.rot(machine.preferred(0)[0], 0)
            await machine.read(0)
        await until(lambda: ports.copies.is_stuck == (change in ("raised", "lost")))
        remaining = grid[0].missing.progress.remaining().values()
        assert sum(each.left_bytes for each in remaining) == ports.copies.bytes_lacking
    machine.full = set()
    async with machine.started("abd" if change == "other disks" else "abc", ports.copies.wanted_count) as blobs:
        ports = replace(ports, blobs=blobs, disks=blobs.disks, copies=DiskCopies())
        await grid[0].scrub.remember()
        DiskCopying(ports, grid[0].missing, grid[0].scrub)
        assert (ports.copies.least_count, ports.copies.is_rechecking) == (1, change == "none")
        take_offline(blobs.disks, machine.path("a"), "for the test")
        blobs.usage()
        assert not ports.copies.is_rechecking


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
        take_offline(blobs.disks, machine.path(machine.holders(0)[0]), "for the test")
        assert (blobs.usage().copies_count, ports.copies.least_count) == (2, 1)
        await until(lambda: ports.copies.is_stuck)
        assert ("free space" in ports.copies.obstacle, ports.copies.blobs_lacking > 0) == (True, True)
        machine.full = set()
        await until(lambda: ports.copies == DiskCopies(2, 2) and len(blobs.directories) == 2)
        assert counts(machine) == {2}


async def abandon_put(machine: Machine, number: int) -> None:
    """Cancel a put that has one copy, and waits for the disk of the other."""
    machine.hanging.setdefault("a", threading.Event())
    async with trio.open_nursery() as nursery:
        nursery.start_soon(machine.put, number)
        await until(lambda: machine.holders(number))
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("referenced", ["before", "afterwards", "never"])
async def test_a_cancelled_put_lowers_the_count_only_if_its_blob_is_referenced(
    referenced: str, make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(1)
    await survive(grid, 1)
    async with machine.started("ab"), running(grid, machine) as ports:
        await until(lambda: ports.copies == DiskCopies(2, 2))
        for step in ("before", "cancel", "afterwards"):
            if step == referenced:
                await write(grid, new_object(grid), data_of(1))
            elif step == "cancel":
                await abandon_put(machine, 1)
        assert ports.copies.least_count == (2 if referenced == "never" else 1)
        machine.hanging["a"].set()
        await until(lambda: ports.copies == DiskCopies(2, 2) and machine.holders(1) == ["a", "b"])


async def test_a_referenced_blob_counts_as_lacking_while_a_put_of_the_same_bytes_waits(
    make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(1)
    await survive(grid, 1)
    await write(grid, new_object(grid), data_of(1))
    async with machine.started("ab") as blobs, running(grid, machine) as ports, trio.open_nursery() as nursery:
        await machine.put(1)
        await until(lambda: ports.copies == DiskCopies(2, 2))
        machine.hanging["a"] = threading.Event()
        machine.rot("a", 1)
        nursery.start_soon(machine.put, 1)  # it finds the damage, and replaces the copy
        await until(lambda: blobs.damaged_count() and (ports.copies.blobs_lacking or ports.copies.least_count == 2))
        assert (machine.holders(1), ports.copies.least_count) == (["b"], 1)
        machine.hanging["a"].set()
        await until(lambda: ports.copies == DiskCopies(2, 2) and machine.holders(1) == ["a", "b"])


@pytest.mark.parametrize("then", ["referenced", "too many", "disk added"])
async def test_the_single_copy_of_a_failed_put_is_left_alone_until_it_matters(
    then: str, make_grid: MakeGrid, machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "unfinished_blobs_max", 1)
    grid = await make_grid(1)
    await survive(grid, 1)
    async with machine.started("ab") as blobs, running(grid, machine) as ports:

        async def fail_put(number: int) -> None:
            with monkeypatch.context() as patches, pytest.raises(Unavailable):
                patches.setattr(machine.directory("a")._committer, "_unattended_bytes", limits.unattended_bytes_max)
                await machine.put(number)

        await until(lambda: ports.copies == DiskCopies(2, 2))
        await fail_put(1)
        blobs._directories.suspect(partition_of(name_of(1)), 1)
        await until(lambda: ports.copies == DiskCopies(2, 2))
        assert machine.holders(1) == ["b"]
        if then == "referenced":
            await write(grid, new_object(grid), data_of(1))
        elif then == "too many":
            await fail_put(2)
        else:
            await blobs.disks.add(machine.path("c"))
        await until(lambda: len(machine.holders(1)) == 2)


async def test_a_cancelled_put_lowers_the_count_if_it_is_referenced_after_a_change_of_disks(
    make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(1)
    await survive(grid, 1)
    async with machine.started("ab") as blobs, running(grid, machine) as ports:
        await until(lambda: ports.copies == DiskCopies(2, 2))
        await abandon_put(machine, 1)
        await blobs.disks.add(machine.path("c"))
        await write(grid, new_object(grid), data_of(1))
        assert (machine.holders(1), ports.copies.least_count) == (["b"], 1)
        machine.hanging["a"].set()
        await until(lambda: ports.copies.least_count == 2)


async def test_a_cancelled_put_that_was_repeated_does_not_lower_the_count(
    make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(1)
    await survive(grid, 1)
    async with machine.started("ab"), running(grid, machine) as ports:
        await until(lambda: ports.copies == DiskCopies(2, 2))
        await abandon_put(machine, 1)
        machine.hanging["a"].set()
        await machine.put(1)
        heard = []
        ports.registry.subscribe(lambda _: heard.append(ports.copies.least_count))
        await write(grid, new_object(grid), data_of(1))
        assert set(heard) == {2}


@pytest.mark.parametrize("step", ["copy", "tidy"])
async def test_work_that_a_change_of_disks_brings_during_a_round_does_not_wait_as_if_it_had_failed(
    step: str, make_grid: MakeGrid, machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "disk_retry_seconds_min", 3600.0)
    grid = await make_grid(1)
    await survive(grid, 1)
    async with machine.started("abcd") as blobs, running(grid, machine) as ports:
        await machine.fill(4 * COUNT)
        await until(lambda: ports.copies == DiskCopies(2, 2))
        names, work = ["a", "b"] if step == "copy" else ["e", "f"], getattr(blobs.disks, step)

        async def change() -> None:
            path = machine.path(names.pop())
            if step == "copy":
                take_offline(blobs.disks, path, "for the test")
            else:
                await blobs.disks.add(path)

        async def work_and_change(*arguments: Any) -> None:
            await work(*arguments)
            if names:
                await change()

        monkeypatch.setattr(limits, "disk_copy_blobs_max", 4 * COUNT)
        monkeypatch.setattr(blobs.disks, step, work_and_change)
        await change()
        await until(lambda: not names and ports.copies == DiskCopies(2, 2))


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


async def test_the_last_machine_has_its_copies_before_it_reports_its_partitions(
    make_grid: MakeGrid, machine: Machine, pieces: Any, finisher: Any
) -> None:
    grid = await make_grid(2)
    await survive(grid, 1)
    registry, body = grid[0].ports.registry, data_of(0)
    await put_object(grid[0].ports, BufferBudget(), pieces(body), frozenset(), finisher(grid, "key"))
    async with machine.started("ab", 1) as blobs:
        await machine.put(0)
        ports = replace(grid[0].ports, blobs=blobs, disks=blobs.disks)
        missing = MissingCopies(ports)
        DiskCopying(ports, missing, grid[0].scrub)  # it does not run, and still follows the layout
        await registry.propose(UpdateMember(grid.ids[1], intent=Intent.DRAIN))
        await registry.propose(begin(queries.layout(registry.view()), queries.members(registry.view())[:1]))
        assert len(machine.holders(0)) == 1
        await missing.hold_all([partition_of(name_of(0))])
        assert machine.holders(0) == ["a", "b"]


async def test_a_copy_that_a_move_between_disks_finds_damaged_is_fetched_from_another_node(
    make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(3)
    for number in range(COUNT):
        await write(grid, new_object(grid, f"key-{number}"), data_of(number))
    async with machine.started("a", 1) as blobs, trio.open_nursery() as nursery:
        await machine.fill(COUNT)
        missing = MissingCopies(replace(grid[0].ports, blobs=blobs, disks=blobs.disks))
        await blobs.disks.add(machine.path("b"))
        await nursery.start(run_duties, missing.duties)
        await until(lambda: not missing.reconciling)
        moving = next(number for number in range(COUNT) if machine.preferred(number)[0] == "b")
        machine.rot("a", moving)
        await machine.tidy(COUNT)
        assert blobs.damaged_count() == 1
        assert missing.blobs_missing == 1 or machine.holders(moving)
        await until(lambda: machine.holders(moving))
        nursery.cancel_scope.cancel()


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
        await nursery.start(run_duties, [DiskCopying(ports, grid[0].missing, grid[0].scrub).duty])
        await survive(grid, 1)
        await trio.sleep(1)
        ports.duties["disk-copies"].looked_at = 0
        await trio.sleep(86_400)
        assert ports.duties["disk-copies"].looked_at == 0
        assert ports.copies == DiskCopies(2, 1, obstacle="2 disks are needed, and 1 in service")
        nursery.cancel_scope.cancel()


class Storm:
    """Puts, cancellations, damage and changes of disks, all while the duty runs."""

    def __init__(self, grid: Grid, machine: Machine, ports: Ports, dice: Random) -> None:
        self.grid, self.machine, self.ports, self.dice = grid, machine, ports, dice
        self.acknowledged: set[int] = set()
        self.spare = list("efghijklmnopqrstuvwxyz")

    def serving(self) -> list[str]:
        return [name for name, why in self.machine.states().items() if not why]

    def references_count(self, _: object, digest: Digest) -> int:
        """The blobs of the storm belong to no objects. Each counts as referenced from the end of its put."""
        return sum(name_of(number) == digest for number in self.acknowledged)

    def check(self) -> None:
        self.ports.blobs.usage()
        least_count = self.ports.copies.least_count
        assert [number for number in self.acknowledged if len(self.machine.holders(number)) < least_count] == []

    async def write(self) -> None:
        while True:
            number = self.dice.randrange(60)
            with trio.move_on_after(self.dice.choice([0.001, 5, 5])), suppress(Unavailable):
                await self.machine.put(number)
                assert len(self.machine.holders(number)) >= min(2, self.ports.blobs.usage().copies_count)
                self.acknowledged.add(number)
            if self.dice.random() < 0.2 and self.ports.blobs.forget(name_of(number), EPOCH):
                self.acknowledged.discard(number)
            self.check()
            await trio.sleep(self.dice.random() / 100)

    async def disturb(self) -> None:
        """Takes a copy only when the report says that there is another one."""
        machine, disks, name = self.machine, self.ports.disks, self.dice.choice(self.serving())
        kind, may_lose = self.dice.randrange(7), self.ports.copies.least_count > 1 and len(self.serving()) > 2
        machine.full = {name} if kind == 0 else set()
        with suppress(Rejected):
            if kind == 1 and may_lose:
                take_offline(disks, machine.path(name), "for the test")
                if self.dice.random() < 0.5:
                    shutil.rmtree(machine.folder(name), ignore_errors=True)
                await disks.replace(machine.path(name), machine.path(name))
            elif kind == 2 and may_lose and self.acknowledged:
                number = self.dice.choice(sorted(self.acknowledged))
                machine.rot(machine.holders(number)[0], number)
                await machine.blobs.examine(name_of(number))
            elif kind == 3 and len(self.serving()) < 5:
                await disks.add(machine.path(self.spare.pop()))
            elif kind == 4:
                await disks.remove(machine.path(name))
            elif kind == 5:
                await survive(self.grid, self.dice.choice([1, 2]))


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
async def test_the_reported_count_is_never_too_high_and_nothing_is_lost(
    make_grid: MakeGrid, machine: Machine, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    grid = await make_grid(1)
    await survive(grid, 1)
    async with machine.started("abcd"), running(grid, machine) as ports:
        storm = Storm(grid, machine, ports, Random(seed))
        monkeypatch.setattr(queries, "references_count", storm.references_count)
        async with trio.open_nursery() as nursery:
            for _ in range(3):
                nursery.start_soon(storm.write)
            for _ in range(40):
                await trio.sleep(storm.dice.random() / 5)
                await storm.disturb()
                storm.check()
            nursery.cancel_scope.cancel()
        machine.full = set()
        usage = ports.blobs.usage  # a setting that was lowered last may not have taken effect yet
        await until(lambda: usage().copies_count == ports.copies.least_count and not ports.copies.is_checking)
        storm.check()
        assert storm.acknowledged
        assert all([await machine.read(number) == data_of(number) for number in storm.acknowledged])


async def test_copies_that_would_take_the_room_for_shards_are_not_made(make_grid: MakeGrid, machine: Machine) -> None:
    grid, room = await make_grid(1), [5 * limits.MIB]
    large = [coding.content(seed, 2 * limits.MIB) for seed in range(2)]
    async with machine.started("abc", 1) as blobs:
        usage = blobs.usage
        blobs.usage = lambda: replace(
            usage(), directories=tuple(replace(each, room_bytes=room[0]) for each in usage().directories)
        )
        await machine.fill(COUNT)
        for blob, data in large:
            await blobs.put(blob.digest, [data], EPOCH)
        await coding.set_plan(grid, coding.rotating(coding.add_disks(grid, 3), 24), 2)
        async with running(grid, machine) as ports:
            await until(lambda: counts(machine) == {3} and ports.copies.blobs_lacking == len(large))
            assert all(
                sum(bool(each.lookups.find(blob.digest)) for each in blobs.directories) == 1 for blob, _ in large
            )
            assert ports.coding.awaits_conversion
            room[0] *= 10
            await until(lambda: ports.copies == DiskCopies(3, 3))
            assert not ports.coding.awaits_conversion


async def test_a_removal_waits_for_shards_and_says_so(make_grid: MakeGrid, machine: Machine) -> None:
    grid, shard = await make_grid(1), shard_of(1, 0)
    async with machine.started("ab", 1) as blobs, running(grid, machine) as ports:
        here = machine.directory("a").name
        await blobs.shards.put([(here, shard)], EPOCH)
        await blobs.disks.remove(machine.path("a"))
        await until(lambda: "still holds shards" in ports.copies.obstacle)
        assert blobs.shards.forget([at(shard, here)], EPOCH)
        await until(lambda: len(blobs.usage().directories) == 1 and not ports.copies.obstacle)


async def test_a_failed_directory_stays_open_while_its_shards_may_be_needed(
    make_grid: MakeGrid, machine: Machine
) -> None:
    grid = await make_grid(1)
    async with machine.started("abcde") as blobs:
        places = [
            ShardPlace(grid.ids[0], directory.name, directory.disk, limits.TIB) for directory in blobs.directories
        ]
        plan = await coding.set_plan(grid, coding.rotating(places, 10), 1)
        ports = replace(grid[0].ports, blobs=blobs, disks=blobs.disks, coding=CodingStatus(plan.number))
        grid[0].missing.reconciling = False
        copying = DiskCopying(ports, grid[0].missing, grid[0].scrub)

        async def open_count() -> int:
            await copying._release_failed()
            return len(blobs.directories)

        take_offline(blobs.disks, machine.path("a"), "for the test")
        ports.coding.is_checking = True
        assert await open_count() == 5
        ports.coding.is_checking = False
        assert await open_count() == 4, "eight shards of every blob are left"
        take_offline(blobs.disks, machine.path("b"), "for the test")
        assert await open_count() == 4
        await coding.set_plan(grid, coding.rotating(places[2:], 12), 1)  # in force at once, since nothing is coded
        assert await open_count() == 3


@pytest.fixture
def swept(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> Machine:
    """Hard disks, with several runs and comparisons for a few blobs."""
    machine.disk_class = "hdd"
    monkeypatch.setattr(limits, "run_blobs_max", 4)
    monkeypatch.setattr(limits, "disk_compare_blobs", 2 * COUNT)
    return machine


async def test_hard_disks_are_copied_and_emptied_in_their_order(make_grid: MakeGrid, swept: Machine) -> None:
    grid = await make_grid(1)
    await survive(grid, 1)
    async with swept.started("a", 1):
        await swept.fill(COUNT)
    async with swept.started("abc") as blobs:
        with noting_reads() as reads:
            async with running(grid, swept) as ports:
                await until(lambda: ports.copies.least_count == 2)
        assert counts(swept) == {2} and reads["a"][:COUNT] == sorted(set(reads["a"]))
        async with running(grid, swept):
            await blobs.disks.remove(swept.path("a"))
            await until(lambda: "a" not in swept.states())
        assert counts(swept) == {2}


async def test_a_sweep_takes_the_blobs_with_the_fewest_copies_first_and_gets_past_a_bad_header(
    make_grid: MakeGrid, swept: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    grid = await make_grid(1)
    await survive(grid, 2)
    async with swept.started("abc", 3) as blobs:
        await swept.fill(COUNT)
        for number in range(COUNT):
            for name in "bc"[: 1 + number % 2]:
                swept.directory(name).forget(name_of(number))
        directory, copied, real = swept.directory("a"), [], blobs.disks.copy
        os.pwrite(directory.storage.shelf[1].fd, b"?", directory.lookups.find(name_of(4)).offset)
        monkeypatch.setattr(blobs.disks, "copy", lambda some: copied.extend(some) or real(some))
        async with running(grid, swept) as ports:
            await until(lambda: ports.copies == DiskCopies(3, 3))
        numbers = [number for blob in copied for number in range(COUNT) if blob.digest == name_of(number)]
        assert numbers[: COUNT - 1] == [1, 3, 5, 7, 9, 11, 0, 2, 6, 8, 10] and counts(swept) == {3}


async def test_a_sweep_without_room_is_reported_and_goes_on_later(make_grid: MakeGrid, swept: Machine) -> None:
    grid = await make_grid(1)
    async with swept.started("ab", 1), running(grid, swept) as ports:
        await swept.fill(COUNT)
        swept.full = {"a", "b"}
        await survive(grid, 1)
        await until(lambda: ports.copies.is_stuck)
        assert ports.copies.blobs_lacking == COUNT
        swept.full = set()
        await until(lambda: ports.copies == DiskCopies(2, 2))
