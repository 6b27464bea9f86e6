"""A cluster that names blobs which none of its members holds, and nodes that join with them."""

from typing import Any

import pytest
import trio
from trio.testing import MockClock

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import Act
from mys3d.admin.integrity.damage import find_lost, lost_objects
from mys3d.duties.duty import run_duties
from mys3d.duties.gc.collector import Collector, Epochs
from mys3d.duties.membership.layouts import nodes_of
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.model.members import Layout
from mys3d.registry import queries
from mys3d.registry.commands import BeginLayout, ChangeSettings
from tests.admin.integrity.test_damage import put
from tests.duties.town import MakeTown, Town
from tests.grid import add_node, join


async def name_absent(town: Town, count: int) -> list[bytes]:
    """Objects whose bytes lie on former members, as after `recover`."""
    bodies = [f"absent {number}".encode() for number in range(count)]
    for body in bodies:
        await put(town.grid, body.decode(), await town.grid.hold(body, []))
    await trio.sleep(5.0)
    return bodies


async def collect(town: Town, number: int) -> None:
    node = town.grid[number]
    await town.nursery.start(run_duties, [Collector(node.ports, node.missing).duty, Epochs(node.ports).duty])


async def rejoin(town: Town, bodies: list[bytes]) -> list[BlobRef]:
    number = len(town.grid.nodes)
    add_node(town.grid, number)
    blobs = [await town.grid.hold(body, [number]) for body in bodies]
    await join(town.grid, number, is_active=False)
    await town.start(number)
    return blobs


def layout_of(town: Town) -> Layout:
    layout = queries.layout(town.door().view())
    assert layout is not None
    return layout


@pytest.mark.slow
async def test_former_members_return_one_after_the_other_and_each_blob_ends_on_exactly_its_homes(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(1) as town:
        await town.door().propose(ChangeSettings(gc_period_ms=5_000))
        await collect(town, 0)
        bodies = await name_absent(town, 24)
        for first in range(0, 24, 6):
            *named, unnamed = await rejoin(town, [*bodies[first : first + 6], f"never known {first}".encode()])
            await collect(town, len(town.grid.nodes) - 1)
            town.blobs += named
            await trio.sleep(20.0)
            assert town.wrong() == [], "neither the layout nor the copies wait for those who are still away"
            assert len((await find_lost(town.grid[0].ports, town.grid[0].missing)).objects) == 18 - first
        await trio.sleep(30.0)
        assert town.grid.holders(unnamed) == set()
        for blob in town.blobs:
            homes = layout_of(town).homes(partition_of(blob.digest))
            assert town.grid.holders(blob) == set(map(town.grid.ids.index, homes))


async def test_blobs_that_no_one_has_do_not_keep_the_others_out_of_a_full_queue(
    make_town: MakeTown, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "repair_queue_max", 4)
    monkeypatch.setattr(limits, "repair_unfound_max", 2)
    async with make_town(1) as town:
        bodies = await name_absent(town, 20)
        town.blobs += await rejoin(town, bodies[:10])
        await trio.sleep(30.0)
        assert town.wrong() == []
        assert not (await find_lost(town.grid[0].ports, town.grid[0].missing)).is_complete
        town.blobs += await rejoin(town, bodies[10:])
        await trio.sleep(2 * limits.repair_backoff_max_seconds)
        assert town.wrong() == []
        assert (await town.status()).health == "healthy"


async def test_a_node_with_the_only_copy_does_not_leave_before_it_was_fetched(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(2) as town:
        (body,) = await name_absent(town, 1)
        blob = await town.grid.hold(body, [1])
        town.grid[0].blobs.refusal = "the disk is full"
        await town.depart(Act.LEAVE, 1)
        await trio.sleep(30.0)
        assert town.is_member(1) and town.grid.holders(blob) == {1}, "that it was unfound before does not count"
        town.grid[0].blobs.refusal = None
        await trio.sleep(limits.repair_backoff_max_seconds)
        assert not town.is_member(1) and 0 in town.grid.holders(blob)


@pytest.mark.slow
async def test_nodes_that_leave_before_their_change_has_ended_wait_for_full_homes(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(3) as town:
        body = b"written while all old homes were full"
        for number in (3, 4):
            add_node(town.grid, number)
        blob = await town.grid.hold(body, [3, 4])
        for node in town.grid.nodes:
            node.blobs.refusal = "the disk is full"  # on the new ones too, so that the change stays open
        for number in (3, 4):
            await join(town.grid, number, is_active=False)
            await town.start(number)
        await trio.sleep(5.0)
        await put(town.grid, "late", blob)
        for number in (3, 4):
            await town.depart(Act.LEAVE, number)
        await trio.sleep(15.0)
        assert town.is_member(3) and town.is_member(4), "they have the only copies"
        for node in town.grid.nodes:
            node.blobs.refusal = None
        await trio.sleep(limits.repair_backoff_max_seconds)
        assert not town.is_member(3) and not town.is_member(4) and {0, 1, 2} <= town.grid.holders(blob)


async def test_a_node_does_not_leave_with_the_only_copy_while_it_cannot_read_it(
    make_town: MakeTown, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def cannot_read(*_: object) -> None:
        raise Unavailable("too many open files")

    async def cannot_verify(*_: object) -> bool:
        return False

    async with make_town(2) as town:
        (body,) = await name_absent(town, 1)
        blob = await town.grid.hold(body, [1])
        with monkeypatch.context() as short_of_files:
            short_of_files.setattr(town.grid[1].blobs, "read", cannot_read)
            short_of_files.setattr(town.grid[1].blobs, "have", cannot_verify)
            await town.depart(Act.LEAVE, 1)
            await trio.sleep(15.0)
            assert town.is_member(1)
            for node in town.grid.nodes:
                assert (await find_lost(node.ports, node.missing)).may_hold == ("n2",)
        await trio.sleep(limits.repair_backoff_max_seconds)
        assert not town.is_member(1) and 0 in town.grid.holders(blob)


async def test_what_only_a_silent_member_may_hold_is_waited_for_until_it_is_removed(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(3) as town:
        await name_absent(town, 1)
        town.lose(2)
        await town.join()
        await trio.sleep(30.0)
        first: Any = town.grid[0]
        report = await find_lost(first.ports, first.missing)
        assert (report.may_hold, str(report.advice).endswith("mys3d replace n3")) == (("n3",), True)
        await town.depart(Act.REPLACE, 2)
        await trio.sleep(30.0)
        assert town.wrong() == []
        assert (await lost_objects(first.ports, first.missing, calls.Lost(report.fingerprint))).removed_count == 1


async def test_a_change_that_cannot_finish_is_replaced_when_another_node_joins(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(1) as town:
        await town.join()
        town.grid[1].blobs.refusal = "the disk is full"
        await trio.sleep(10.0)
        await town.join()
        await trio.sleep(10.0)
        assert town.grid.ids[2] in nodes_of(layout_of(town).target or layout_of(town).base)
        assert all(2 in town.grid.holders(blob) for blob in town.blobs)


async def test_the_partitions_of_a_replaced_node_move_in_one_change(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(4) as town:
        begun: list[Any] = []
        town.door().subscribe(lambda entries: begun.extend(each.command for each in entries))
        town.lose(3)
        await join(town.grid, 4, is_active=False)
        await town.remove(3)
        await trio.sleep(3.0)
        add_node(town.grid, 4)
        await town.start(4)
        await trio.sleep(30.0)
        assert town.wrong() == []
        assert sum(isinstance(command, BeginLayout) for command in begun) == 1
