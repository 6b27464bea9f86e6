"""Stripes come from the holders that are quick and near, and whole blobs are verified again."""

import pytest
import trio

from mys3d import limits
from mys3d.engine.get import read_body
from mys3d.errors import Unavailable
from mys3d.model.body import InlineBlobs
from mys3d.registry.commands import UpdateMember
from tests.engine.switched import BLOB, MIB, RATE, content, on_homes, with_newcomer
from tests.grid import read_small

pytestmark = pytest.mark.usefixtures("without_threads")
slow = pytest.mark.slow


@pytest.mark.parametrize("liar", [0, 1, 2])
async def test_no_byte_of_a_holder_that_lies_is_passed_on(make_grid, nursery, liar, autojump_clock):
    node, data = await with_newcomer(make_grid, nursery), content(2)
    body = await on_homes(node.grid, data)
    node.grid[liar].blobs._blobs.update({blob.digest: bytes(BLOB) for blob in body.blobs})
    await node.send(read_body(node.ports, body, 0, len(data)), data)


async def test_a_blob_whose_holders_all_go_away_between_its_stripes_raises(make_grid, nursery, autojump_clock):
    node = await with_newcomer(make_grid, nursery)
    stream = read_body(node.ports, await on_homes(node.grid, content(1)), 0, BLOB)

    async def cut_off():
        await trio.sleep(0.005)
        node.grid.network.partition(node.ports.node)

    nursery.start_soon(cut_off)
    with pytest.raises(Unavailable, match="no holder answered"):
        await anext(stream)
    assert node.fetches_count == 0


@slow
@pytest.mark.parametrize("after", [0.0, 0.5])
@pytest.mark.parametrize("fault", ["paused", "dead", "slow", "half as fast", "two paused"])
async def test_each_holder_that_fails_delays_a_download_by_less_than_a_second(
    make_grid, nursery, fault, after, autojump_clock
):
    node, data = await with_newcomer(make_grid, nursery), content(16)
    body, holders = await on_homes(node.grid, data), node.grid.ids

    async def fail():
        await trio.sleep(after)
        if fault == "dead":
            node.grid.network.detach(holders[0])
        node.paused = set(holders[: {"paused": 1, "two paused": 2}.get(fault, 0)])
        node.rates[holders[0]] = {"slow": 625_000, "half as fast": RATE / 6}.get(fault, RATE)

    nursery.start_soon(fail)
    await node.send(read_body(node.ports, body, 0, len(data)), data)
    assert trio.current_time() - (len(data) + BLOB) / RATE < (2.0 if fault == "two paused" else 1.0)
    assert node.requested.total() < 1.15 * len(data)


async def test_a_small_read_leaves_a_paused_holder_soon_and_the_next_one_avoids_it(make_grid, nursery, autojump_clock):
    node = await with_newcomer(make_grid, nursery)
    body = await on_homes(node.grid, b"small")
    await read_small(node.ports, body, 0, 5)
    node.paused = set(node.requested)
    for seconds in (limits.fetch_patience_seconds_min, 0):
        began = trio.current_time()
        assert await read_small(node.ports, body, 0, 5) == b"small"
        assert trio.current_time() - began == pytest.approx(seconds, abs=0.01)


async def test_a_holder_that_was_abandoned_is_waited_for_when_no_other_has_the_blob(make_grid, nursery, autojump_clock):
    node = await with_newcomer(make_grid, nursery)
    body = InlineBlobs((await node.grid.hold(content(1), [0]),))
    node.paused = {node.grid.ids[0]}

    async def resume():
        await trio.sleep(20)
        node.paused = set()

    nursery.start_soon(resume)
    await node.send(read_body(node.ports, body, 0, BLOB), content(1))


async def test_holders_in_other_zones_are_asked_only_while_those_in_this_one_stall(make_grid, nursery, autojump_clock):
    node, data = await with_newcomer(make_grid, nursery), content(2)
    body, (near, *far) = await on_homes(node.grid, data), node.grid.ids[:3]
    for each in far:
        await node.ports.registry.propose(UpdateMember(each, zone="elsewhere"))
        node.rates[each] = 2.5 * MIB
    await node.send(read_body(node.ports, body, 0, len(data)), data)
    assert set(node.requested) == {near}
    node.paused = {near}
    await node.send(read_body(node.ports, body, 0, BLOB), data[:BLOB])
    node.paused = set()
    await trio.sleep(limits.fetch_penalty_seconds * 4)
    node.requested.clear()
    await node.send(read_body(node.ports, body, 0, BLOB), data[:BLOB])
    assert set(node.requested) == {near}
