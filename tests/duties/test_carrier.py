"""Small bodies go through the log into volumes."""

from dataclasses import replace

import pytest
import trio

from mys3d import limits
from mys3d.config.cluster_settings import WriteQuorum
from mys3d.duties.carrier import CarriedBodies
from mys3d.engine.get import read_blob
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of
from mys3d.model.names import Epoch
from mys3d.registry import carried, queries
from mys3d.registry.commands import BeginLayout, ChangeSettings
from tests.grid import add_node, join, new_object, write

CAT = BlobRef(digest_of(b"a cat"), 5)


async def carrying(grid):
    for node in grid.nodes:
        await grid[0].ports.registry.set_voter(node.ports.node, True)
        node.ports = replace(node.ports, carrier=CarriedBodies(node.ports))
    return grid


@pytest.fixture
async def grid(make_grid, finisher):
    made = await carrying(await make_grid(3))
    await write(made, new_object(made), b"a ", b"cat")
    return made


async def work(grid):
    with trio.move_on_after(3 * limits.duty_again_seconds):
        async with trio.open_nursery() as nursery:
            for node in grid.nodes:
                nursery.start_soon(node.ports.carrier.duty.run)


def rows_count(grid):
    return len(list(carried.bodies(grid[0].ports.registry.view())))


async def test_a_body_is_read_everywhere_before_and_after_volumes_have_it(grid, autojump_clock):
    for holders, count in ((set(), 1), ({0, 1, 2}, 0)):
        assert (grid.holders(CAT), rows_count(grid)) == (holders, count)
        for node in grid.nodes:
            await node.ports.registry.barrier()
            assert await read_blob(node.ports, CAT) == b"a cat"
        await work(grid)


async def test_a_start_finds_the_bodies_in_its_rows_and_a_stop_stores_them(grid):
    restarted = CarriedBodies(grid[0].ports)
    assert restarted.find(CAT.digest) == b"a cat"
    await restarted.finish()
    assert grid.holders(CAT) == {0}


async def test_with_two_full_disks_the_rows_stay_and_no_more_come(grid, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "carried_rows_max", 1)
    grid[1].blobs.refusal = grid[2].blobs.refusal = "full"
    await work(grid)
    assert (grid.holders(CAT), rows_count(grid), grid[0].ports.carrier.bytes_max()) == ({0}, 1, 0)
    grid[1].blobs.refusal = grid[2].blobs.refusal = None
    await work(grid)
    assert (grid.holders(CAT), rows_count(grid)) == ({0, 1, 2}, 0)
    grid[2].blobs.refusal = "full"
    assert [node.ports.carrier.bytes_max() for node in grid.nodes] == [8192, 8192, 0]


@pytest.mark.parametrize(
    ("count", "settings"),
    [(4, ChangeSettings()), (3, ChangeSettings(WriteQuorum.ALL)), (3, ChangeSettings(small_body_bytes=4))],
)
async def test_a_body_is_pushed_where_the_log_would_not_keep_the_promise(make_grid, finisher, count, settings):
    grid = await carrying(await make_grid(count))
    await grid[0].ports.registry.propose(settings)
    await write(grid, new_object(grid), b"a cat")
    assert (len(grid.holders(CAT)), rows_count(grid)) == (3, 0)


@pytest.mark.parametrize("is_witness", [False, True])
async def test_a_node_stores_the_bodies_from_before_its_join_only_once_it_knows_that_it_is_no_witness(grid, is_witness):
    add_node(grid, 3)
    carrier = CarriedBodies(grid[3].ports)
    await grid[3].ports.registry.barrier()
    await carrier.settle()
    assert (grid.holders(CAT), carried.queue(grid[0].ports.registry.view()).stored) == (set(), ())
    await join(grid, 3, is_witness=is_witness)
    await carrier.settle()
    assert grid.holders(CAT) == (set() if is_witness else {3})


async def test_nothing_is_carried_while_a_home_has_no_vote(make_grid):
    grid = await carrying(await make_grid(3))
    await grid[0].ports.registry.set_voter(grid.ids[2], False)
    assert grid[0].ports.carrier.bytes_max() == 0


class Trickle:
    """Small PUTs to a running cluster. Counts syncs at worst: one for each entry, and for each write to volumes."""

    def __init__(self, grid, finisher):
        self.grid, self.finisher, self.count, self.writes_count, self.most_rows = grid, finisher, 0, 0, 0
        self.began = len(grid.cluster.log)
        put_many = grid[0].blobs.put_many

        async def counted(blobs, touch):
            self.writes_count += 1
            await put_many(blobs, touch)

        grid[0].blobs.put_many = counted

    async def put(self, count, interval):
        for _ in range(count):
            self.count += 1
            await write(self.grid, new_object(self.grid), b"%d" % self.count)
            self.most_rows = max(self.most_rows, rows_count(self.grid))
            await trio.sleep(interval)

    def syncs_count(self):
        return len(self.grid.cluster.log) - self.began + self.writes_count


@pytest.fixture
async def trickle(make_grid, finisher, nursery):
    grid = await carrying(await make_grid(3))
    for node in grid.nodes:
        nursery.start_soon(node.ports.carrier.duty.run)
    await trio.sleep(1)
    return Trickle(grid, finisher)


@pytest.mark.parametrize(("interval", "syncs_max"), [(0.5, 1.5), (5, 1.5), (12, 1.8)])
async def test_at_a_low_rate_a_put_costs_fewer_than_two_syncs(trickle, autojump_clock, interval, syncs_max):
    await trickle.put(60, interval)
    await trio.sleep(limits.carried_report_seconds + 1)
    assert (rows_count(trickle.grid), [node.blobs.usage().blobs_count for node in trickle.grid.nodes]) == (0, [60] * 3)
    assert trickle.syncs_count() <= syncs_max * 60
    assert trickle.most_rows <= limits.carried_report_bodies + 1


async def test_the_end_of_a_burst_is_stored_at_once_and_no_body_waits_for_long(trickle, autojump_clock):
    await trickle.put(20, 0.01)
    await trio.sleep(2 * limits.carried_pace_seconds)
    assert trickle.grid[1].blobs.usage().blobs_count == 20
    await trickle.put(9, 1)
    assert trickle.grid[1].blobs.usage().blobs_count < 29
    await trio.sleep(limits.carried_store_seconds)
    assert trickle.grid[1].blobs.usage().blobs_count == 29


async def test_rows_go_at_once_when_all_nodes_settle(trickle, autojump_clock):
    await trickle.put(2, 1)
    for node in trickle.grid.nodes:
        assert rows_count(trickle.grid) == 2
        await node.ports.carrier.settle()
    assert rows_count(trickle.grid) == 0


async def test_a_change_of_the_layout_does_not_wait_for_more_bodies(trickle, autojump_clock):
    await trickle.put(10, 1)
    registry = trickle.grid[0].ports.registry
    layout = queries.layout(registry.view())
    await registry.propose(
        BeginLayout(Epoch(layout.epoch + 1), tuple(trickle.grid.ids), ((0, 1, 2),) * len(layout.base))
    )
    await trio.sleep(1)
    assert rows_count(trickle.grid) == 0
