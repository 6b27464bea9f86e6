"""A lane reconnects when it breaks, and notices a silent peer."""

import itertools
from random import Random

import pytest
import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.model.digest import digest_of
from mys3d.peers.frames import Kind
from mys3d.peers.lane import Lane
from tests.peers.slow import SlowLink
from tests.world import FakeEntropy


@pytest.fixture
async def pair(cluster):
    return await cluster.pair()


async def test_a_lane_reconnects_after_the_other_side_restarts(pair, cluster, room):
    one, _ = pair
    port = int(cluster.addresses[room.B].rpartition(":")[2])
    cluster.stop(room.B)
    await room.until(lambda: not one.connected(room.B))
    again = await cluster.start(room.B, port)
    again.set_members([cluster.member(room.A)])
    await room.until(lambda: one.reachable(room.B) and again.reachable(room.A))
    await one.push(room.B, digest_of(b"x"), [b"x"], 1)
    assert cluster.listeners[room.A].losses == [room.B] and cluster.listeners[room.A].linked == {room.B}


async def test_a_member_that_moved_is_dialled_at_its_new_address(pair, cluster, room):
    one, _ = pair
    cluster.stop(room.B)
    await room.until(lambda: not one.connected(room.B))
    await cluster.start(room.B)
    one.set_members([cluster.member(room.B)])
    await room.until(lambda: one.reachable(room.B))


async def test_bulk_does_not_delay_control(pair, cluster, room):
    """64 MiB are under way; a call on the control lane is not delayed."""
    one, _ = pair
    bodies = [FakeEntropy(seed).token(limits.blob_bytes_max) for seed in range(16)]
    waits = []
    async with trio.open_nursery() as nursery:
        for body in bodies:
            nursery.start_soon(one.push, room.B, digest_of(body), [body], 1)
        while len(cluster.services[room.B].blobs) < len(bodies):
            began = trio.current_time()
            await one.status(room.B)
            waits.append(trio.current_time() - began)
    assert len(waits) >= 4, "status calls went in between the blobs"
    assert sorted(waits)[len(waits) // 2] < 0.1
    assert len(cluster.services[room.B].blobs) == 16


async def test_the_bytes_under_way_to_one_peer_are_limited(pair, cluster, room):
    one, _ = pair
    service = cluster.services[room.B]
    service.gate = trio.Event()
    body = FakeEntropy(1).token(limits.blob_bytes_max)
    async with trio.open_nursery() as nursery:
        for _ in range(12):
            nursery.start_soon(one.push, room.B, digest_of(body), [body], 1)
        fitting = limits.peer_pushed_bytes_max // (limits.blob_bytes_max + 40)
        await room.until(lambda: service.pushes_begun == fitting)
        await trio.sleep(0.1)
        assert service.pushes_begun == fitting
        service.gate.set()
    assert service.pushes_begun == 12


async def test_a_cancelled_call_leaves_nothing_behind(pair, cluster, room):
    one, _ = pair
    cluster.services[room.B].gate = trio.Event()
    with trio.move_on_after(0.1):
        await one.push(room.B, digest_of(b"x"), [b"x"], 1)
    cluster.services[room.B].gate.set()
    await room.until(lambda: cluster.services[room.B].blobs != {})
    await one.push(room.B, digest_of(b"y"), [b"y"], 1)


async def test_round_trips_are_measured(pair, room):
    one, _ = pair
    await room.until(lambda: one.round_trip_seconds(room.B) is not None)
    assert 0 < one.round_trip_seconds(room.B) < 5
    assert one.round_trip_seconds(room.C) is None


def lane_to(room, dial, changes):
    return Lane(room.B, "control", dial, changes.append, Random(1))


async def test_a_peer_is_not_silent_while_a_ping_waits_behind_raft_frames(room, nursery, autojump_clock):
    link = await SlowLink(room, 50_000).start(nursery, has_pings=True)
    assert all(link.lane.send(bytes(250_000)) for _ in range(4))
    await trio.sleep(30)
    assert link.changes == [True] and len(link.listener.frames[room.A]) == 4


async def test_a_peer_is_silent_although_its_kernel_acknowledges_our_frames(room, nursery, autojump_clock):
    link = await SlowLink(room, 50_000).start(nursery, has_pings=True)
    link.far.bytes_per_second = 0
    while link.lane.send(bytes(1000)):
        await trio.sleep(0.2)
        assert trio.current_time() < limits.peer_silence_seconds + 2 * limits.peer_sweep_seconds


async def test_retries_back_off_within_bounds(room, nursery, autojump_clock):
    tries = []

    async def dial():
        tries.append(trio.current_time())
        raise OSError("unreachable")

    lane = lane_to(room, dial, [])
    nursery.start_soon(lane.run)
    await trio.sleep(60)
    nursery.cancel_scope.cancel()
    gaps = [after - before for before, after in itertools.pairwise(tries)]
    assert gaps[0] <= 2 * limits.peer_retry_min_seconds
    assert limits.peer_retry_max_seconds / 2 <= max(gaps) <= limits.peer_retry_max_seconds
    assert len(set(gaps[-5:])) == 5, "retries have jitter"


async def test_a_nudge_ends_the_back_off(room, nursery, autojump_clock):
    tries = []

    async def dial():
        tries.append(trio.current_time())
        raise OSError("unreachable")

    lane = lane_to(room, dial, [])
    nursery.start_soon(lane.run)
    await trio.sleep(30.1)
    before = len(tries)
    lane.nudge()
    await trio.sleep(limits.peer_retry_min_seconds + 0.001)
    nursery.cancel_scope.cancel()
    assert len(tries) == before + 1


async def test_a_peer_that_accepts_and_closes_is_not_dialled_in_a_busy_loop(room, nursery, autojump_clock):
    class Broken:
        async def receive(self):
            await trio.lowlevel.checkpoint()
            raise OSError("hung up")

        async def write(self):
            await trio.sleep_forever()

        def close(self):
            pass

    changes = []

    async def dial():
        await trio.lowlevel.checkpoint()
        return Broken()

    nursery.start_soon(lane_to(room, dial, changes).run)
    await trio.sleep(60)
    nursery.cancel_scope.cancel()
    assert 30 <= changes.count(True) <= 80
    assert changes.count(True) == changes.count(False)


async def test_a_dial_that_hangs_times_out(room, nursery, autojump_clock):
    tries = []

    async def dial():
        tries.append(trio.current_time())
        await trio.sleep_forever()

    nursery.start_soon(lane_to(room, dial, []).run)
    await trio.sleep(limits.peer_handshake_seconds + 1)
    nursery.cancel_scope.cancel()
    assert len(tries) == 2


async def test_a_lane_that_is_down_refuses_at_once(room):
    lane = lane_to(room, None, [])
    assert not lane.is_up and not lane.send(b"frame")
    with pytest.raises(Unavailable, match="not reachable"):
        await lane.call(Kind.STATUS, 1.0, len)


async def test_the_connection_to_a_silent_peer_is_closed(pair, cluster, room, monkeypatch):
    """Its process is stopped: the connection is open, but no ping is answered."""
    one, _ = pair
    lane = one._links[room.B].control
    now = trio.current_time()
    lane.ping(now + limits.peer_silence_seconds - 0.5)
    assert lane.is_up
    lane.ping(now + limits.peer_silence_seconds + 60)
    await room.until(lambda: cluster.listeners[room.A].losses == [room.B])
    await room.until(lambda: one.reachable(room.B))


async def test_a_node_that_has_stalled_sends_a_ping_before_it_takes_a_peer_for_silent(pair, cluster, room):
    lane = pair[0]._links[room.B].control
    await room.until(lambda: lane._heard_at >= lane._ping_sent_at)
    session = lane._session
    lane.ping(trio.current_time() + limits.peer_silence_seconds + 1)
    heard_at = lane._heard_at
    await room.until(lambda: lane._heard_at > heard_at)
    assert lane._session is session
