"""A large blob leaves each node once, and no node of its chain can fail or hold up the write."""

from itertools import count, permutations

import pytest
import trio

from mys3d import limits
from mys3d.config.cluster_settings import WriteQuorum
from mys3d.engine.replicate import replicate
from mys3d.engine.scheme import present_layout
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of, partition_of
from mys3d.model.names import GcEpoch
from mys3d.registry.commands import ChangeSettings

SIZE = 4 * limits.KIB
RATE = SIZE * 10  # a blob takes 0.1 s on a link, and a segment 25 ms


def slow(*values):
    """Setting up a grid takes most of a test's time, so `make test` runs only some cases."""
    return pytest.param(*values, marks=pytest.mark.slow)


class Writer:
    """Writes blobs with the same homes through one node. `head` and `tail` are the ends of the first blob's chain."""

    def __init__(self, grid, is_home=True):
        self.grid, self._numbers = grid, count()
        self.homes = set(self._homes(digest_of(b"")))
        self.me = min(self.homes if is_home else set(grid.ids) - self.homes)
        self.ports = grid[grid.ids.index(self.me)].ports
        self.chain = sorted(self.homes - {self.me})
        self.head, self.tail = self.chain[0], self.chain[-1]
        for source, target in permutations(grid.ids, 2):
            grid.network.throttle(source, target, RATE)

    def _homes(self, digest):
        return present_layout(self.grid[0].ports).homes(partition_of(digest))

    def node(self, node):
        return self.grid[self.grid.ids.index(node)]

    def sent(self, source):
        """In blobs."""
        return sum(self.grid.network.carried_bytes(source, target) for target in self.grid.ids) / SIZE

    async def write(self):
        """Return the seconds that it took, and the nodes that counted."""
        bodies = (number.to_bytes(4, "big") * (SIZE // 4) for number in self._numbers)
        data = next(body for body in bodies if set(self._homes(digest_of(body))) == self.homes)
        digest, began = digest_of(data), trio.current_time()
        durable = await replicate(self.ports, present_layout(self.ports), digest, [data[:5], data[5:]], GcEpoch(3))
        holders = {self.grid.ids[number] for number in self.grid.holders(BlobRef(digest, SIZE))}
        assert set(durable) <= holders
        assert all(self.node(node).blobs.touches[digest] == 3 for node in durable)
        return trio.current_time() - began, set(durable)


@pytest.fixture
def make_writer(make_grid, monkeypatch):
    monkeypatch.setattr(limits, "chain_bytes_min", SIZE)
    monkeypatch.setattr(limits, "chain_segment_bytes_max", SIZE // 4)

    async def make(nodes_count=3, is_home=True, quorum=WriteQuorum.MAJORITY):
        grid = await make_grid(nodes_count)
        await grid[0].ports.registry.propose(ChangeSettings(quorum))
        return Writer(grid, is_home)

    return make


@pytest.mark.parametrize(("nodes_count", "is_home"), [(3, True), (4, False)])
async def test_each_node_sends_a_blob_at_most_once_and_forwards_it_while_it_arrives(
    make_writer, autojump_clock, nodes_count, is_home
):
    writer = await make_writer(nodes_count, is_home)
    seconds, durable = await writer.write()
    assert durable == writer.homes
    assert seconds == pytest.approx(0.1 + 0.025 * (len(writer.chain) - 1))
    assert [writer.sent(node) for node in (writer.me, *writer.chain)] == [1] * len(writer.chain) + [0]


@pytest.mark.slow
async def test_the_homes_take_turns_to_forward(make_writer, autojump_clock):
    writer = await make_writer()
    for _ in range(4):
        await writer.write()
    assert [writer.sent(node) for node in (writer.me, writer.head, writer.tail)] == [4, 2, 2]


@pytest.mark.parametrize("slowdown", [slow(1), 30])
async def test_blobs_that_wait_for_each_other_are_not_sent_twice(make_writer, autojump_clock, slowdown):
    writer = await make_writer(quorum=WriteQuorum.ALL)
    for source, target in permutations(writer.grid.ids, 2):
        writer.grid.network.throttle(source, target, RATE / slowdown)
    await writer.write()
    before = writer.sent(writer.me)
    async with trio.open_nursery() as nursery:
        for _ in range(12):
            nursery.start_soon(writer.write)
    assert writer.sent(writer.me) - before == 12


async def test_a_small_blob_is_pushed_to_each_home(make_writer, autojump_clock):
    writer = await make_writer()
    await replicate(writer.ports, present_layout(writer.ports), digest_of(b"small"), [b"small"], GcEpoch(0))
    assert writer.sent(writer.me) * SIZE == 10


async def test_a_node_of_an_older_release_gets_a_push_of_its_own(make_writer, autojump_clock):
    writer = await make_writer(4, is_home=False)
    writer.grid.network.without_chains.add(writer.chain[1])
    assert (await writer.write())[1] == writer.homes
    assert (writer.sent(writer.me), writer.sent(writer.chain[1])) == (2, 0)


@pytest.mark.parametrize("seconds", [slow(0.01), 0.06, slow(0.11)])
@pytest.mark.parametrize(("nodes_count", "position"), [(3, 0), (3, 1), slow(4, 0), slow(4, 1), slow(4, 2)])
@pytest.mark.parametrize("fault", ["kill", "pause", slow("cut from the others")])
async def test_no_position_of_the_chain_fails_a_write(
    make_writer, autojump_clock, nursery, fault, nodes_count, position, seconds
):
    writer = await make_writer(nodes_count, is_home=nodes_count == 3)
    network, victim = writer.grid.network, writer.chain[position]

    async def strike():
        await trio.sleep(seconds)
        if fault == "kill":
            network.detach(victim)
        for other in writer.chain:
            if fault == "pause":
                network.delay(victim, other, 1_000)
                network.delay(victim, writer.me, 1_000)
            elif fault != "kill" and other != victim:
                network.cut(victim, other)
                network.cut(other, victim)

    nursery.start_soon(strike)
    for _ in range(4):
        taken, durable = await writer.write()
        assert len(durable) >= 2 and taken < 1.5


async def test_a_slow_head_is_bypassed_and_then_comes_last(make_writer, autojump_clock):
    writer = await make_writer()
    writer.grid.network.throttle(writer.me, writer.head, RATE / 1_000)
    writer.grid.network.throttle(writer.tail, writer.head, RATE / 1_000)
    seconds, durable = await writer.write()
    assert durable == {writer.me, writer.tail}
    assert seconds == pytest.approx(limits.chain_patience_seconds_min + 0.1 + 0.25)
    await trio.sleep(limits.chain_avoid_seconds)
    assert [(await writer.write())[0] for _ in range(4)] == pytest.approx([0.35, 0.35, 0.1, 0.1])


async def test_homes_that_cannot_reach_each_other_are_pushed_to_directly(make_writer, autojump_clock):
    writer = await make_writer()
    writer.grid.network.cut(writer.head, writer.tail)
    writer.grid.network.cut(writer.tail, writer.head)
    results = [await writer.write() for _ in range(3)]
    assert [durable for _, durable in results] == [writer.homes] * 3
    assert [seconds for seconds, _ in results] == pytest.approx([0.125, 0.125, 0.1])


async def test_a_home_with_a_slow_uplink_stops_forwarding(make_writer, autojump_clock):
    writer = await make_writer()
    writer.grid.network.throttle(writer.head, writer.tail, RATE / 1_000)
    results = [await writer.write() for _ in range(6)]
    assert [durable for _, durable in results[1:]] == [writer.homes] * 5
    assert writer.sent(writer.head) == 1


async def test_a_copy_whose_receipt_is_lost_does_not_count_until_its_node_answers(make_writer, autojump_clock):
    writer = await make_writer(quorum=WriteQuorum.ALL)
    writer.grid.network.delay(writer.tail, writer.me, 1_000)
    with pytest.raises(Unavailable, match="2 of 3 durable copies"):
        await writer.write()
    assert len(writer.node(writer.tail).blobs.touches) == 1


@pytest.mark.parametrize("position", [slow(0), 1])
async def test_a_full_disk_does_not_count_and_does_not_break_the_chain(make_writer, autojump_clock, position):
    writer = await make_writer()
    full = writer.chain[position]
    writer.node(full).blobs.refusal = "the disk is full"
    assert (await writer.write())[1] == writer.homes - {full}
    assert writer.ports.pace.doubted() == (full,)
    writer.node(writer.me).blobs.refusal = "the disk is full"
    with pytest.raises(Unavailable, match=f"{full}: .*the disk is full"):
        await writer.write()


async def test_bytes_that_the_head_changed_are_refused_and_sent_again(make_writer, autojump_clock, monkeypatch):
    writer = await make_writer(quorum=WriteQuorum.ALL)
    forward = writer.grid.network.forward
    monkeypatch.setattr(
        writer.grid.network, "forward", lambda *args: forward(*args[:3], bytes(len(args[3]))[1:] + b"!")
    )
    assert (await writer.write())[1] == writer.homes
    assert writer.sent(writer.me) == 2


@pytest.mark.slow
async def test_the_substitute_of_a_dead_home_is_part_of_the_chain(make_writer, autojump_clock):
    writer = await make_writer(4)
    writer.grid.network.detach(writer.head)
    assert (await writer.write())[1] == set(writer.grid.ids) - {writer.head}
    assert writer.sent(writer.me) == 1


async def test_a_cancelled_write_leaves_nothing_in_flight(make_writer, autojump_clock):
    writer = await make_writer()
    with trio.move_on_after(0.05):
        await writer.write()
    assert [each.in_flight_bytes for each in writer.ports.chains._throughputs.values()] == [0]


async def test_receipts_that_arrive_in_the_same_turn_of_the_loop_both_count(make_writer, monkeypatch, autojump_clock):
    writer = await make_writer(4, is_home=False)
    relay, held = writer.grid.network.relay(writer.me), []
    deliver = relay.on_receipt

    def deliver_in_pairs(*receipt):
        held.append(receipt)
        if len(held) == 2:
            for each in held:
                deliver(*each)

    monkeypatch.setattr(relay, "on_receipt", deliver_in_pairs)
    assert (await writer.write())[1] == writer.homes


@pytest.mark.parametrize(("nodes_count", "is_home"), [(3, True), slow(4, False)])
async def test_homes_without_room_for_incomplete_blobs_get_whole_ones(
    make_writer, monkeypatch, autojump_clock, nodes_count, is_home
):
    monkeypatch.setattr(limits, "chain_arriving_bytes_max", 0)
    writer = await make_writer(nodes_count, is_home, WriteQuorum.ALL)
    assert (await writer.write())[1] == writer.homes
    assert not writer.ports.pace.doubted()
