"""Two machines and a witness: who writes alone, when, and how the other machine catches up."""

from contextlib import asynccontextmanager
from dataclasses import replace

import pytest
import trio

from mys3d import limits
from mys3d.admin.calls import Act, Depart
from mys3d.admin.topology.members import depart
from mys3d.config.cluster_settings import SingleMachineWrites, WriteQuorum
from mys3d.duties.membership.single_machine import CatchUp
from mys3d.engine.budget import BufferBudget
from mys3d.engine.hashing import BodyHashes
from mys3d.engine.put import commit_body, store_body
from mys3d.errors import Rejected, Unavailable, WritesPaused
from mys3d.model.body import InlineBlobs
from mys3d.model.members import SingleCopies
from mys3d.registry import invariants, queries
from mys3d.registry.commands import ChangeSettings, SetSingleWriter
from tests.coding import add_disks, content, make_coded, put_copies, rotating, set_plan
from tests.grid import add_node, join, read_small

A, B, W = range(3)


@pytest.fixture
def make_pair(make_town, monkeypatch):
    monkeypatch.setattr(limits, "single_machine_look_seconds", 0.5)

    @asynccontextmanager
    async def make(setting=SingleMachineWrites.ON):
        async with make_town(2) as town:
            await town.join(is_witness=True)
            await trio.sleep(2.0)
            await town.door().propose(ChangeSettings(single_machine_writes=setting))
            assert set(queries.voters(town.door().view())) == set(town.grid.ids)
            yield town
            assert invariants.violations(town.door().view()) == []
            assert town.grid[W].blobs.usage().blobs_count == 0

    return make


def counted(town):
    return {town.grid.ids.index(each.node): each.blobs_count for each in queries.single_copies(town.door().view())}


async def read(town, number, blob):
    return await read_small(town.grid[number].ports, InlineBlobs((blob,)), 0, blob.length)


async def test_each_machine_writes_alone_and_the_other_fetches_it_at_once(make_pair, autojump_clock):
    async with make_pair() as town:
        for lost, left in ((A, B), (B, A)):
            town.lose(lost)
            began = trio.current_time()
            blobs = [await town.put(town.grid[door], f"{lost} {door}") for door in (left, W)]
            assert limits.single_machine_wait_seconds <= trio.current_time() - began <= 2.0
            assert [town.grid[left].blobs.disks_min[blob.digest] for blob in (*blobs, town.blobs[0])] == [2, 2, 1]
            assert await read(town, W, town.blobs[0]) == b"before 0"
            status = await town.grid[W].service.on_status()
            assert status.single_copies == (SingleCopies(town.grid.ids[left], 2, 6),)
            await trio.sleep(20.0)  # longer than `dead_after_ms`
            assert counted(town) == {left: 2}
            town.return_(lost)
            blobs.append(await town.put(town.grid[left], f"on both {lost}"))
            assert town.grid.holders(blobs[-1]) == {A, B}
            await trio.sleep(3.0)
            assert all(town.grid.holders(blob) == {A, B} for blob in blobs)
            assert counted(town) == {} and queries.single_writer(town.door().view()) is None


async def test_without_the_setting_or_with_a_quorum_of_all_a_write_is_refused_at_once_and_reads_continue(
    make_pair, autojump_clock
):
    async with make_pair(SingleMachineWrites.OFF) as town:
        town.lose(A)
        await trio.sleep(3.0)
        for why in ("single_machine_writes is off", "write_quorum is all"):
            began = trio.current_time()
            for door in (B, W):
                with pytest.raises(WritesPaused, match=why):
                    await town.put(town.grid[door], "refused")
                assert await read(town, door, town.blobs[0]) == b"before 0"
            assert trio.current_time() == began
            await town.door().propose(ChangeSettings(WriteQuorum.ALL, single_machine_writes=SingleMachineWrites.ON))


async def test_a_machine_that_is_full_slow_or_briefly_out_of_reach_is_not_down(make_pair, autojump_clock):
    async with make_pair() as town:
        network, ids = town.grid.network, town.grid.ids
        town.grid[B].blobs.refusal = "full"
        for door in (A, W):
            with pytest.raises(Unavailable, match="full"):
                await town.put(town.grid[door], "refused")
        town.grid[B].blobs.refusal = None
        network.delay(ids[A], ids[B], 3.0)
        assert town.grid.holders(await town.put(town.grid[A], "slow")) == {A, B}
        network.delay(ids[A], ids[B], 0.0)
        network.partition(ids[B])
        async with trio.open_nursery() as nursery:
            nursery.start_soon(town.put, town.grid[A], "waits")
            await trio.sleep(0.5)
            network.heal_all()
        network.cut(ids[W], ids[B])  # the machines reach each other
        with pytest.raises(Unavailable, match="does not write alone"):
            await town.put(town.grid[W], "refused")
        assert counted(town) == {}


async def test_of_two_machines_with_a_cut_link_only_the_leader_writes(make_pair, autojump_clock):
    async with make_pair() as town:
        network, ids = town.grid.network, town.grid.ids
        network.cut(ids[A], ids[B])
        network.cut(ids[B], ids[A])
        blob = await town.put(town.grid[A], "alone")
        with pytest.raises(Unavailable, match="does not write alone"):
            await town.put(town.grid[B], "refused")
        with pytest.raises(Unavailable):
            await read(town, B, blob)
        assert await read(town, W, blob) == b"alone"
        assert town.grid.holders(await town.put(town.grid[W], "reaches both")) == {A, B}
        await trio.sleep(1.0)
        assert counted(town) == {A: 1}


async def test_an_upload_that_outlasts_the_absence_is_on_both_before_its_commit(
    make_pair, autojump_clock, pieces, finisher
):
    async with make_pair() as town:
        ports = town.grid[A].ports
        town.lose(B)
        stored = await store_body(ports, BufferBudget(), pieces(b"long"), BodyHashes(frozenset()))
        town.return_(B)
        await trio.sleep(1.0)
        await commit_body(ports, stored, finisher(town.grid))
        assert town.grid.holders(stored.body.blobs[0]) == {A, B} and counted(town) == {}


async def test_machines_that_are_down_in_turn_keep_both_counts_and_lose_nothing(make_pair, autojump_clock):
    async with make_pair() as town:
        town.lose(B)
        first = await town.put(town.grid[A], "first")
        town.lose(A)
        town.return_(B)
        second = await town.put(town.grid[B], "second")
        with pytest.raises(Unavailable):
            await read(town, B, first)
        await trio.sleep(40.0)  # repair has backed off
        assert counted(town) == {A: 1, B: 1}
        town.return_(A)
        await trio.sleep(3.0)
        assert town.grid.holders(first) == town.grid.holders(second) == {A, B} and counted(town) == {}


async def test_the_plan_of_a_maintenance_says_that_requests_fail_without_the_only_copies(make_pair, autojump_clock):
    async with make_pair() as town:
        door = town.grid[B]

        async def stops(number):
            asked = Depart(Act.PAUSE, town.grid.ids[number], dry_run=True)
            return (await depart(door.ports, door.missing, door.scrub, None, None, asked)).stops_requests

        assert not await stops(A)
        town.lose(B)
        await town.put(town.grid[A], "alone")
        town.return_(B)
        town.grid.network.delay(town.grid.ids[B], town.grid.ids[A], 0.1)
        assert await stops(A) and counted(town) == {A: 1}


async def test_the_successor_of_a_lost_machine_fetches_what_was_written_alone(make_pair, autojump_clock):
    async with make_pair() as town:
        town.lose(B)
        blob = await town.put(town.grid[A], "alone")
        await town.join()
        await town.remove(B)
        await trio.sleep(15.0)
        assert town.grid.holders(blob) == {A, 3} and counted(town) == {}
        assert set(queries.voters(town.door().view())) == {town.grid.ids[each] for each in (A, W, 3)}


async def test_a_machine_with_the_only_copies_is_removed_only_by_force_and_they_are_then_lost(
    make_pair, autojump_clock
):
    async with make_pair() as town:
        town.lose(B)
        blob = await town.put(town.grid[A], "alone")
        town.lose(A)
        town.return_(B)
        with pytest.raises(Rejected, match="only copy of 1 "):
            await town.remove(A, force=0)
        await town.remove(A)
        await trio.sleep(30.0)
        assert not town.is_member(A) and counted(town) == {}
        assert [each.digest for each in town.grid[B].missing.unfound()] == [blob.digest]
        assert queries.voters(town.door().view()) == (town.grid.ids[B],)
        with pytest.raises(Rejected, match="only storage machine"):
            await town.remove(B)


async def test_the_witness_keeps_its_vote_until_a_third_machine_has_applied_the_log(
    make_pair, monkeypatch, autojump_clock
):
    async with make_pair() as town:
        old, peers = set(town.grid.ids), town.grid[A].ports.peers
        ask = peers.status

        async def lagging(node):
            status = await ask(node)
            return status if node in old else replace(status, raft=replace(status.raft, applied_index=0))

        monkeypatch.setattr(limits, "joiner_lag_entries_max", 0)
        with monkeypatch.context() as patch:
            patch.setattr(peers, "status", lagging)
            await town.join()
            await trio.sleep(3.0)
            assert set(queries.voters(town.door().view())) == old
        await trio.sleep(3.0)
        assert set(queries.voters(town.door().view())) == set(town.grid.ids) - {town.grid.ids[W]}


@pytest.mark.parametrize(("disks", "left_count"), [((1, 1), 0), ((2,), 1)])
async def test_a_coded_blob_counts_as_a_single_copy_only_while_it_needs_its_holder(
    make_grid, nursery, autojump_clock, disks, left_count
):
    grid = await make_grid(2)
    add_node(grid, W)
    await join(grid, W, is_witness=True)
    registry = grid[A].ports.registry
    await set_plan(grid, rotating(add_disks(grid, *disks), 16), 1)
    await registry.propose(ChangeSettings(single_machine_writes=SingleMachineWrites.ON))
    await registry.propose(SetSingleWriter(grid.ids[A]))
    (blob,) = await put_copies(grid, "cat", data := content(1)[1])
    grid[B].blobs.lose(blob.digest)
    await make_coded(grid, blob, data)
    nursery.start_soon(CatchUp(grid[B].ports, grid[B].missing).duty.run)
    await trio.sleep(5.0)
    assert len(queries.single_copies(registry.view())) == left_count
