"""Limits and answers of the server, and connections it refuses."""

import contextlib
import ssl

import msgspec
import pytest
import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.model.digest import digest_of
from mys3d.peers import channel, frames, handshake, messages, pki
from mys3d.peers.connection import Connection
from mys3d.peers.frames import FrameParser, Kind
from mys3d.peers.messages import Hello, Refused
from mys3d.peers.server import Serving
from tests.peers.test_join import join_request


class Tap:
    """A channel whose reader is fed by the test and whose writes are parsed."""

    def __init__(self):
        self.feed, self._arriving = trio.open_memory_channel(10_000)
        self.frames, self._parser, self.is_closed = [], FrameParser(limits.bulk_frame_bytes_max), False
        self.may_send = trio.Event()
        self.may_send.set()

    async def receive(self):
        return memoryview(await self._arriving.receive())

    async def receive_into(self, room):
        raise AssertionError("the test feeds whole frames")

    async def send(self, *pieces):
        await self.may_send.wait()
        self.frames += self._parser.feed(b"".join(pieces))

    def close(self):
        self.is_closed = True


@pytest.fixture
def world(room, nursery):
    tap, service, listener = Tap(), room.Service(room.B), room.Listener()
    serving = Serving(room.B, room.A, Connection(tap, limits.bulk_frame_bytes_max), room.handlers(service, listener))
    nursery.start_soon(serving.run)
    return tap, service, listener


def push(request, body):
    return frames.encode(Kind.PUSH, request, messages.push_head(digest_of(body), 1) + body)


async def test_pushes_that_become_durable_together_share_one_acknowledgement(world, nursery):
    tap, service, _ = world
    service.gate = trio.Event()
    tap.feed.send_nowait(b"".join(push(number, b"body %d" % number) for number in range(50)))
    await trio.testing.wait_all_tasks_blocked()
    assert tap.frames == [] and service.pushes_begun == 50
    service.gate.set()
    await trio.testing.wait_all_tasks_blocked(0.05)
    nursery.cancel_scope.cancel()
    assert len(tap.frames) <= 2
    assert sorted(number for frame in tap.frames for number in messages.parse_pushed(frame.payload)) == list(range(50))


async def test_a_push_that_failed_is_answered_alone(world, room, nursery):
    tap, service, _ = world
    service.error = room.errors[0]
    tap.feed.send_nowait(push(7, b"body"))
    await trio.testing.wait_all_tasks_blocked(0.01)
    nursery.cancel_scope.cancel()
    assert [(frame.kind, frame.request) for frame in tap.frames] == [(Kind.FAILED, 7)]


async def test_a_slow_push_does_not_delay_pings_and_raft_frames(world, room, nursery):
    tap, service, listener = world
    service.gate = trio.Event()
    tap.feed.send_nowait(push(1, b"slow") + frames.encode(Kind.PING, 2) + frames.encode(Kind.RAFT, 0, b"vote"))
    await trio.testing.wait_all_tasks_blocked(0.01)
    nursery.cancel_scope.cancel()
    assert [frame.kind for frame in tap.frames] == [Kind.PONG]
    assert listener.frames == {room.A: [b"vote"]}


async def test_the_number_of_calls_being_served_is_limited(world, nursery):
    tap, service, _ = world
    service.gate = trio.Event()
    tap.feed.send_nowait(b"".join(push(number, b"x") for number in range(limits.peer_served_count_max + 10)))
    await trio.testing.wait_all_tasks_blocked()
    assert service.pushes_begun == limits.peer_served_count_max
    service.gate.set()
    await trio.testing.wait_all_tasks_blocked(0.05)
    nursery.cancel_scope.cancel()
    assert service.pushes_begun == limits.peer_served_count_max + 10


async def test_many_concurrent_fetches_are_served_a_few_at_a_time(world, room, nursery):
    tap, service, _ = world
    body = bytes(limits.blob_bytes_max)
    service.blobs[digest_of(body)] = body
    request = messages.FETCH.pack(digest_of(body), 0, len(body))
    begun, fetch, gate = [], service.on_fetch, trio.Event()

    async def slowly(*which):
        begun.append(which)
        await gate.wait()
        return await fetch(*which)

    service.on_fetch, tap.may_send = slowly, trio.Event()
    tap.feed.send_nowait(b"".join(frames.encode(Kind.FETCH, number, request) for number in range(40)))
    await trio.testing.wait_all_tasks_blocked()
    assert len(begun) == limits.peer_served_bytes_max // len(body) - 1
    gate.set()
    await trio.testing.wait_all_tasks_blocked()
    assert not tap.is_closed and len(begun) < 20
    tap.may_send.set()
    await room.until(lambda: len(tap.frames) == 40)
    nursery.cancel_scope.cancel()


async def test_a_peer_that_does_not_read_its_answers_is_not_read(world, room, nursery):
    tap, service, _ = world
    tap.may_send = trio.Event()
    body = bytes(limits.blob_bytes_max)
    service.blobs[digest_of(body)] = body
    request = messages.FETCH.pack(digest_of(body), 0, len(body))
    for number in range(40):
        tap.feed.send_nowait(frames.encode(Kind.FETCH, number, request))
        await trio.testing.wait_all_tasks_blocked()
    assert not tap.is_closed
    tap.may_send.set()
    await room.until(lambda: len(tap.frames) == 40)
    nursery.cancel_scope.cancel()


@pytest.mark.parametrize(
    "wire",
    [
        frames.encode(Kind.HELLO, 0),
        frames.encode(99, 0),
        frames.encode(Kind.PUSH, 0, b"short"),
        frames.encode(Kind.FETCH, 0, b"short"),
        frames.encode(Kind.HAVE, 0, b"\xc1"),
    ],
)
async def test_an_unexpected_frame_ends_the_connection(room, wire):
    tap = Tap()
    serving = Serving(room.B, room.A, Connection(tap, 1000), room.handlers(room.Service(room.B), room.Listener()))
    tap.feed.send_nowait(wire)
    with trio.fail_after(5), pytest.raises(ExceptionGroup) as raised:
        await serving.run()
    assert raised.group_contains(ValueError)


@pytest.fixture
async def pair(cluster):
    return await cluster.pair()


async def dial(cluster, room, context, host=True):
    return await channel.connect(cluster.addresses[room.A], context, pki.host_of(room.A) if host else None)


async def refusal(tls):
    """Read to the end of the connection; return the reason of the refusal, if any."""
    connection, why = Connection(tls, limits.join_frame_bytes_max), None
    with trio.fail_after(5), pytest.raises(OSError):
        while True:
            for frame in await connection.receive():
                if frame.kind == Kind.REFUSED:
                    why = messages.decode(frame.payload, Refused).message
    tls.close()
    return why


async def works(pair, room):
    """Node B is served, on the connections it has or on new ones."""
    with trio.fail_after(5):
        while True:
            try:
                await pair[1].push(room.A, digest_of(b"after"), [b"after"], 1)
                return
            except Unavailable:
                await trio.sleep(0.01)


@pytest.mark.parametrize("noise", [b"", b"GET / HTTP/1.1\r\n\r\n", bytes(1000), b"\x16\x03\x01\xff\xff" + b"x" * 5000])
async def test_noise_on_the_port_ends_that_connection_only(pair, cluster, room, noise):
    host, port = channel.split_address(cluster.addresses[room.A])
    for _ in range(20):
        stream = await trio.open_tcp_stream(host, port)
        if noise:
            await stream.send_all(noise)
        await stream.aclose()
    await works(pair, room)


@pytest.mark.parametrize("kind", [Kind.PUSH, Kind.RAFT, Kind.HELLO, Kind.STATUS, Kind.PING])
async def test_a_stranger_that_sends_anything_but_join_is_disconnected(pair, cluster, room, kind):
    tls = await dial(cluster, room, pki.joining_context(), host=False)
    hello = Hello(1, room.CLUSTER, room.B, b"i", "control")
    await tls.send(frames.encode(kind, 0, messages.encode(hello)))
    assert f"kind JOIN was expected, found kind {int(kind)}" in await refusal(tls)
    assert cluster.listeners[room.A].frames == {} and cluster.services[room.A].pushes_begun == 0
    await works(pair, room)


@pytest.mark.parametrize("payload", [b"", b"\xc1", msgspec.msgpack.encode({"format": 1})])
async def test_a_malformed_join_ends_the_connection(pair, cluster, room, payload):
    tls = await dial(cluster, room, pki.joining_context(), host=False)
    await tls.send(frames.encode(Kind.JOIN, 0, payload))
    assert await refusal(tls) is not None
    assert cluster.services[room.A].joins == []


async def test_a_stranger_may_not_announce_a_large_frame(pair, cluster, room):
    tls = await dial(cluster, room, pki.joining_context(), host=False)
    await tls.send(frames.head(Kind.JOIN, 0, limits.join_frame_bytes_max + 1))
    assert "at most 16384 bytes" in await refusal(tls)


@pytest.mark.parametrize("sources", [["127.0.0.2"], [f"127.0.0.{last}" for last in range(2, 20)]], ids=len)
@pytest.mark.parametrize(
    "is_shaking", [False, pytest.param(True, marks=pytest.mark.slow)], ids=["mute", "without a certificate"]
)
async def test_silent_strangers_do_not_keep_members_out(pair, cluster, room, is_shaking, sources):
    _, former_port = channel.split_address(cluster.addresses[room.B])
    cluster.stop(room.B)
    await room.until(lambda: not pair[0].reachable(room.B))
    host, port = channel.split_address(cluster.addresses[room.A])
    context, streams = pki.joining_context(), []
    for source in (sources * 600)[:600]:
        stream = await trio.open_tcp_stream(host, port, local_address=source)
        if is_shaking:
            await stream.send_all(client_hello(context))
        streams.append(stream)
    await trio.testing.wait_all_tasks_blocked(0.01)
    back = await cluster.start(room.B, former_port)
    back.set_members([cluster.member(room.A), cluster.member(room.B)])
    await room.until(lambda: back.reachable(room.A), seconds=5)  # half of what a handshake may take
    for stream in streams:
        await stream.aclose()


def client_hello(context):
    """The first TLS message of a client."""
    ours = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), ours).do_handshake()
    return ours.read()


async def test_a_join_request_being_served_is_not_replaced_by_newer_connections(pair, cluster, room):
    is_requested, gate = trio.Event(), trio.Event()

    async def on_join(command, options):
        is_requested.set()
        await gate.wait()
        raise Unavailable("no majority")

    cluster.services[room.A].on_join = on_join
    joining = await dial(cluster, room, pki.joining_context(), host=False)
    await joining.send(join_request(room))
    await is_requested.wait()
    others = [await dial(cluster, room, pki.joining_context(), host=False) for _ in range(limits.peer_joining_max)]
    assert await refusal(others[0]) is None  # the newest replaced the oldest of the others
    gate.set()
    assert await refusal(joining) == "no majority"
    for tls in others[1:]:
        tls.close()


async def test_a_certificate_of_another_authority_ends_the_connection(pair, cluster, room):
    other = cluster.identity(room.B, {}, name="forged", authority=pki.new_authority(room.CLUSTER, room.NOW))
    context = pki.client_context(other.tls)
    context.load_verify_locations(cadata=cluster.authority.certificate.decode())
    tls = await dial(cluster, room, context)  # in TLS 1.3 the server refuses after the client is done
    with pytest.raises(OSError, match=r"unknown ca|closed|reset|certificate"):
        while await tls.receive():
            pass
        raise OSError("closed")
    tls.close()
    await works(pair, room)


async def greet(cluster, room, me, **fields):
    hello = Hello(messages.FORMAT, room.CLUSTER, me.node, me.incarnation, messages.CONTROL)
    tls = await dial(cluster, room, pki.client_context(me.tls))
    await tls.send(frames.encode(Kind.HELLO, 0, messages.encode(msgspec.structs.replace(hello, **fields))))
    return tls


async def test_a_node_that_is_not_a_member_is_refused(pair, cluster, room):
    tls = await greet(cluster, room, cluster.identity(room.C, {}))
    assert await refusal(tls) == f"node {room.C} is not a member"


@pytest.mark.parametrize(
    ("fields", "why"),
    [
        ({"cluster_id": b"x" * 16}, "cluster .* was expected, found " + (b"x" * 16).hex()),
        ({"format": 2}, "format 1 was expected, found 2"),
        ({"node": "c" * 32}, "node b+ was expected, found c+"),
        ({"lane": "fast"}, "a lane is control or bulk"),
    ],
)
async def test_a_greeting_that_does_not_match_is_refused(pair, cluster, room, fields, why):
    tls = await greet(cluster, room, cluster.identities[room.B], **fields)
    with pytest.raises(AssertionError, match=why):
        raise AssertionError(await refusal(tls))
    await works(pair, room)


@pytest.mark.parametrize("wire", [frames.encode(Kind.HELLO, 0), frames.encode(99, 0), bytes(64), b"\xff" * 64])
async def test_a_member_that_sends_malformed_frames_is_disconnected(pair, cluster, room, wire):
    tls = await greet(cluster, room, cluster.identities[room.B])
    await handshake.one_frame(Connection(tls, handshake.GREETING_BYTES_MAX))
    await tls.send(wire)
    assert await refusal(tls) is None
    await works(pair, room)


async def test_a_fault_in_our_own_code_ends_one_connection_and_not_the_node(pair, cluster, room):
    cluster.services[room.A].error = AssertionError("a broken promise")
    with pytest.raises(Unavailable, match="closed"):
        await pair[1].status(room.A)
    cluster.services[room.A].error = None
    await works(pair, room)


async def test_a_removed_node_is_disconnected_and_refused(pair, cluster, room):
    one, other = pair
    one.set_members([cluster.member(room.A)])
    await room.until(lambda: not other.reachable(room.A) and not one.reachable(room.B))
    tls = await greet(cluster, room, cluster.identities[room.B])
    assert await refusal(tls) == f"node {room.B} is not a member"


async def test_plain_tls_1_2_is_refused(pair, cluster, room):
    context = pki.joining_context()
    context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises(OSError, match=r"(?i)version|alert|handshake"):
        await dial(cluster, room, context, host=False)
