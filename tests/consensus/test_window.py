"""Raft behind slow and broken links, in virtual time."""

import pytest
import trio

from mys3d.errors import OutcomeUnknown, Unavailable
from tests.consensus.conftest import A, B, C, bucket
from tests.consensus.links import MBIT, Linked

ENTRY_BYTES = 32_000


async def started(nursery, **options):
    """The cluster, its leader, and the others."""
    cluster = Linked(nursery, **options)
    for node in (A, B, C):
        await cluster.start(node, initial=(A, B, C))
    leader = await cluster.leader()
    await leader.propose(bucket("first"))
    await cluster.agree()
    return cluster, leader, *(node for node in cluster.nodes.values() if node is not leader)


async def burst(node, count, name="b"):
    """Propose large commands at once; return the errors."""
    failed = []

    async def one(number):
        try:
            await node.propose(bucket(f"{name}{number}".ljust(ENTRY_BYTES, "x")))
        except (Unavailable, OutcomeUnknown) as error:
            failed.append(error)

    async with trio.open_nursery() as nursery:
        for number in range(count):
            nursery.start_soon(one, number)
    return failed


async def read_until(node, done):
    while not done():
        await node.barrier()
        await trio.sleep(0.2)


@pytest.mark.parametrize("mbit", [5, 2])
async def test_a_leader_behind_a_slow_link_stays_and_serves_reads_during_a_burst(nursery, autojump_clock, mbit):
    cluster, leader, *_ = await started(nursery)
    term, count, failed = cluster.term(), 12 * mbit, []
    cluster.rates[leader.node] = mbit * MBIT

    async def write():
        failed.append(await burst(leader, count))

    nursery.start_soon(write)
    await trio.sleep(0.1)
    await read_until(leader, lambda: failed)
    assert (failed, cluster.term()) == ([[]], term)
    assert sum(cluster.sent_bytes.values()) < 1.1 * 2 * count * ENTRY_BYTES


async def test_a_follower_behind_a_slow_link_receives_each_entry_once_and_hears_its_leader(nursery, autojump_clock):
    cluster, leader, far, _ = await started(nursery)
    term, cluster.rates[far.node] = cluster.term(), 5 * MBIT
    assert await burst(leader, 150) == []
    while far.status().last_index < leader.status().last_index:
        assert await far.read_index.confirmed() is not None, "an answer of the leader does not wait behind entries"
        await trio.sleep(0.5)
    assert cluster.term() == term
    assert cluster.sent_bytes[leader.node, far.node] < 1.05 * 150 * ENTRY_BYTES


async def test_a_follower_behind_a_slow_link_forwards_each_command_once(nursery, autojump_clock):
    cluster, leader, far, _ = await started(nursery)
    before, cluster.rates[far.node] = leader.status().last_index, 5 * MBIT
    assert await burst(far, 100) == []
    assert leader.status().last_index == before + 100


async def test_a_long_link_is_filled(nursery, autojump_clock):
    cluster, leader, *_ = await started(nursery, delay=0.15)
    began = trio.current_time()
    assert await burst(leader, 200) == []
    assert trio.current_time() - began < 8 * 2 * cluster.delay


@pytest.mark.parametrize(("delay", "seconds"), [(0.015, 8), (0.7, 28)])
async def test_a_snapshot_crosses_a_slow_link_once_while_writes_go_on(nursery, autojump_clock, delay, seconds):
    cluster, leader, far, _ = await started(nursery, keep=4)
    cluster.kill(far.node)
    await burst(leader, 100)
    term, cluster.rates[far.node], cluster.delays = cluster.term(), 5 * MBIT, {far.node: delay}
    cluster.sent_bytes.clear()
    far = await cluster.start(far.node)
    for number in range(seconds):
        await leader.propose(bucket(f"later{number}"))
        await trio.sleep(1)
    await cluster.agree()
    received = sum(size for (_, target), size in cluster.sent_bytes.items() if target == far.node)
    assert (far.installer.installs_count, cluster.term()) == (1, term)
    assert received < 1.4 * 100 * ENTRY_BYTES


async def test_a_follower_whose_log_is_full_is_sent_no_entries_until_it_has_room(nursery, autojump_clock):
    cluster, leader, full, _ = await started(nursery)
    full.raft.is_log_full = lambda: True
    await burst(leader, 10)
    cluster.sent_bytes.clear()
    await trio.sleep(5)
    assert cluster.sent_bytes[leader.node, full.node] < ENTRY_BYTES
    del full.raft.is_log_full
    await cluster.agree()


@pytest.mark.parametrize("cut", ["closed", "both ways", "to the follower", "to the leader"])
async def test_a_cut_link_to_one_follower_causes_no_election_and_no_resending(nursery, autojump_clock, cut):
    cluster, leader, far, near = await started(nursery)
    term, down, up = cluster.term(), (leader.node, far.node), (far.node, leader.node)
    cluster.network.cut(*down)
    await burst(leader, 10)
    if cut != "closed":
        cluster.dropped = {"both ways": {down, up}, "to the follower": {down}, "to the leader": {up}}[cut]
        cluster.network.heal(*down)
    for number in range(10):
        await near.propose(bucket(f"later{number}"))
        await trio.sleep(1)
    assert cluster.term() == term
    assert cluster.sent_bytes[down] < 2 * ENTRY_BYTES
    cluster.dropped = set()
    cluster.network.heal(*down)
    await cluster.agree()
    assert cluster.term() == term
