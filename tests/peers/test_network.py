"""Which nodes are connected: seeds, members, and removed nodes. The calls themselves are in test_contract.py."""

import dataclasses
from types import SimpleNamespace

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.peers.network import PeerNetwork
from mys3d.runtime.spin_ups import Rotation, spin_ups
from tests.world import FakeClock, FakeEntropy


async def test_seeds_are_dialled_before_the_registry_has_members(cluster, room):
    one = await cluster.start(room.A)
    other = await cluster.start(room.B)  # its identity's seeds name node A
    one.set_members([cluster.member(room.B)])
    await room.until(lambda: one.reachable(room.B) and other.reachable(room.A))


async def test_a_seed_is_kept_during_the_replay_until_it_is_removed(cluster, room):
    one = await cluster.start(room.A)
    other = await cluster.start(room.B)
    other.set_members([])
    one.set_members([cluster.member(room.B)])
    await room.until(lambda: other.reachable(room.A))
    other.set_members([cluster.member(room.A), cluster.member(room.B)])
    assert other.reachable(room.A)
    other.set_members([cluster.member(room.B)])
    await room.until(lambda: not other.reachable(room.A) and not one.reachable(room.B))
    with pytest.raises(Unavailable, match="not a member that this node knows"):
        await other.status(room.A)


async def test_a_seed_removed_before_the_start_is_dropped_once_the_registry_has_caught_up(cluster, room):
    one = await cluster.start(room.A)
    other = await cluster.start(room.B)  # its seeds name node A, its rows do not any more
    one.set_members([cluster.member(room.B)])
    other.set_members([cluster.member(room.B)])
    await room.until(lambda: other.reachable(room.A))
    other.forget_seeds()
    await room.until(lambda: not other.reachable(room.A) and not one.reachable(room.B))
    with pytest.raises(Unavailable, match="not a member that this node knows"):
        await other.status(room.A)


async def test_a_removed_node_serves_its_blobs_and_its_requests_are_refused(cluster, room):
    one, other = await cluster.pair()
    one.set_members([cluster.member(room.A), cluster.member(room.B)], frozenset({room.B}))
    await room.until(lambda: not other.reachable(room.A))
    assert (await one.status(room.B)).node == room.B
    with pytest.raises(Unavailable):
        await other.status(room.A)


async def test_a_stored_certificate_is_used_while_the_replayed_row_has_none(cluster, room):
    """The log of a cluster that ran the first release begins with such rows."""
    await cluster.start(room.B)
    impostor = cluster.identity(room.B, {}, name="impostor")
    me = cluster.identity(room.A)
    cluster.identities[room.A] = dataclasses.replace(me, certificates={room.B: impostor.certificate})
    cluster.services[room.A] = room.Service(room.A)
    one = await cluster.start(room.A)
    one.set_members([cluster.member(room.A), cluster.member(room.B)])
    with pytest.raises(ValueError, match="another certificate"):
        one._trust.check(room.B, cluster.identities[room.B].certificate)


async def test_three_nodes_all_reach_each_other(cluster, room):
    peers = {node: await cluster.start(node) for node in (room.A, room.B, room.C)}
    for network in peers.values():
        network.set_members([cluster.member(node) for node in peers])
    await room.until(lambda: all(peers[one].reachable(two) for one in peers for two in peers if one != two))
    assert all(not peers[node].reachable(node) for node in peers)


async def test_a_port_that_is_taken_is_an_os_error(cluster, room):
    await cluster.start(room.A)
    port = int(cluster.addresses[room.A].rpartition(":")[2])
    again = PeerNetwork(
        cluster.identities[room.A],
        cluster.services[room.A],
        room.Listener(),
        FakeClock(room.NOW, stands=True),
        FakeEntropy(1),
        ("127.0.0.1", port),
        room.Bulk(room.Buffers(), FakeEntropy(1)),
    )
    with pytest.raises(OSError, match="in use"):
        await again.run()


async def test_stopping_tells_the_listener_and_frees_the_port(cluster, room):
    one, _ = await cluster.pair()
    cluster.stop(room.A)
    await room.until(lambda: not one.connected(room.B))
    assert cluster.listeners[room.A].losses == [room.B]
    port = int(cluster.addresses[room.A].rpartition(":")[2])
    listeners = await trio.open_tcp_listeners(port, host="127.0.0.1")
    await listeners[0].aclose()


async def test_a_node_that_moved_is_found_by_the_nodes_it_dials(cluster, room):
    one, _ = await cluster.pair()
    cluster.stop(room.B)
    await room.until(lambda: not one.connected(room.B))
    again = await cluster.move(room.B)
    await room.until(lambda: one.reachable(room.B) and again.reachable(room.A))
    assert one.address_of(room.B) == again.address_of(room.B) == cluster.addresses[room.B]


async def test_nodes_that_all_moved_find_each_other_by_one_address(cluster, room):
    """They have exchanged their ports, so at every old address another node answers."""
    one, other = await cluster.pair()
    places = [int(cluster.addresses[node].rpartition(":")[2]) for node in (room.B, room.A)]
    for node in (room.A, room.B):
        cluster.stop(node)
    await room.until(lambda: not one.connected(room.B) and not other.connected(room.A))
    one = await cluster.move(room.A, places[0])
    other = await cluster.move(room.B, places[1], hints=(f"127.0.0.1:{places[0]}",))
    await room.until(lambda: one.reachable(room.B) and other.reachable(room.A))
    assert other.address_of(room.C) is None


async def test_nodes_that_know_all_members_inform_a_removed_node(cluster, room):
    one, other = await cluster.pair()
    one.set_members([cluster.member(room.A), cluster.member(room.B)], frozenset({room.B}))
    await room.until(lambda: not other.connected(room.A))
    assert not other.disowned_by()  # it is still read from
    one.set_members([cluster.member(room.A)])
    await trio.sleep(2 * limits.peer_retry_min_seconds)
    assert not other.disowned_by()  # the rows may be older than its join
    one.forget_seeds()
    await room.until(lambda: other.disowned_by() == {room.A})


async def test_a_peer_hears_that_a_disk_spins_up_although_pings_are_rare(cluster, room, monkeypatch):
    monkeypatch.setattr(limits, "peer_sweep_seconds", 0.01)
    monkeypatch.setattr(limits, "peer_ping_seconds", 3600.0)
    await cluster.pair()
    spin_ups().sources.append(SimpleNamespace(is_spinning_up=lambda: True, rotation=lambda: Rotation.SPINNING_UP))
    await room.until(lambda: spin_ups().of_peer(room.A) is Rotation.SPINNING_UP)
    assert spin_ups().excuses(1)


async def test_a_node_that_was_alone_pings_its_first_peer(cluster, room, monkeypatch):
    monkeypatch.setattr(limits, "peer_sweep_seconds", 0.01)
    monkeypatch.setattr(limits, "peer_ping_seconds", 0.01)
    one = await cluster.start(room.A)
    await wait_all_tasks_blocked()
    await cluster.start(room.B)
    one.set_members([cluster.member(room.B)])
    await room.until(lambda: one.round_trip_seconds(room.B) is not None)
