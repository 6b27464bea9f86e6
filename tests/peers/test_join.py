"""Joining, from the token to the files, and all refusals."""

import dataclasses

import msgspec
import pytest
import trio

from mys3d import limits
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.model.access import Authority
from mys3d.model.digest import digest_of
from mys3d.model.members import Addresses, JoinOptions
from mys3d.peers import frames, identity, join, messages, pki
from mys3d.peers.frames import FrameParser, Kind
from mys3d.peers.messages import Grant, Join, Refused
from mys3d.peers.trust import Trust
from mys3d.ports import JoinAdmission
from tests.world import FakeClock, FakeEntropy

SECRET = bytes(range(16))
ADDRESSES = Addresses("h:1", "h:2", "h:3")


@pytest.fixture
async def door(cluster, room):
    """A listening member, the token that leads to it, and the data of the joining node."""
    await cluster.start(room.A)
    cluster.services[room.A].admission = JoinAdmission(room.CLUSTER, (cluster.member(room.A),))
    token = join.token_for(cluster.authority, SECRET, cluster.addresses[room.A])
    return token, join.Candidate("n2", Addresses("h:9010", "h:9011", "h:9012"), "attic", 2**40)


def changed(token, **fields):
    return join.Token(**{name: fields.get(name, getattr(token, name)) for name in ("pin", "secret", "address")})


async def test_a_token_is_read_back_from_its_text(door):
    token, _ = door
    assert join.parse_token(f" {token.text()}\n") == token
    assert token.text() == f"MYS1.{token.pin}.{SECRET.hex()}@{token.address}"


@pytest.mark.parametrize(
    "text", ["", "MYS1.ab.cd@h:1", f"MYS2.{'a' * 64}.{'b' * 32}@h:1", f"MYS1.{'a' * 64}.{'b' * 32}@h", "nonsense"]
)
def test_a_malformed_token_is_refused_and_not_repeated(text):
    with pytest.raises(ValueError, match="looks like MYS1") as raised:
        join.parse_token(text)
    assert "b" * 32 not in str(raised.value)


async def test_a_joining_node_becomes_a_member(door, cluster, room, tmp_path):
    token, candidate = door
    made = await join.join(token, tmp_path / "new", candidate, FakeEntropy("j"))
    (command,) = cluster.services[room.A].joins
    assert identity.load(tmp_path / "new") == made
    assert (made.cluster_id, made.cluster_key) == (room.CLUSTER, b"k" * 32)
    assert made.seeds == {room.A: token.address, made.node: "h:9012"}
    assert (command.node, command.incarnation) == (made.node, made.incarnation)
    assert (command.name, command.zone, command.capacity_bytes) == ("n2", "attic", 2**40)
    assert command.secret_digest == digest_of(SECRET)
    assert made.authority == cluster.authority  # so that this node can admit the next one


async def test_the_new_member_reaches_the_old_one(door, cluster, room, tmp_path):
    token, candidate = door
    made = await join.join(token, tmp_path / "new", candidate, FakeEntropy("j"))
    cluster.identities[made.node], cluster.services[made.node] = made, room.Service(made.node)
    peers = await cluster.start(made.node)
    assert not peers.reachable(room.A)
    with pytest.raises(Unavailable):
        await peers.status(room.A)  # admitted, but node A does not have it as a member yet
    cluster.peers[room.A].set_members([cluster.member(made.node)])
    await room.until(lambda: peers.reachable(room.A) and cluster.peers[room.A].reachable(made.node))


@pytest.mark.parametrize("message", ["expired", "used"])
async def test_a_token_that_the_registry_refuses_is_rejected_and_nothing_is_written(
    door, cluster, room, tmp_path, message
):
    token, candidate = door
    cluster.services[room.A].error = Rejected(Reason.TOKEN_INVALID, message)
    with pytest.raises(Rejected, match="expired or was used: make another") as raised:
        await join.join(token, tmp_path / "new", candidate, FakeEntropy("j"))
    assert raised.value.reason == Reason.TOKEN_INVALID
    assert list((tmp_path / "new").iterdir()) == []


async def test_other_refusals_keep_their_reason(door, cluster, room, tmp_path):
    token, candidate = door
    cluster.services[room.A].error = Rejected(Reason.MEMBER_EXISTS, "n2")
    with pytest.raises(Rejected) as raised:
        await join.join(token, tmp_path / "new", candidate, FakeEntropy("j"))
    assert raised.value == Rejected(Reason.MEMBER_EXISTS, "n2")


async def test_joining_a_cluster_without_a_majority_is_unavailable(door, cluster, room, tmp_path):
    token, candidate = door
    cluster.services[room.A].error = Unavailable("no leader")
    with pytest.raises(Unavailable, match="did not admit this node: no leader"):
        await join.join(token, tmp_path / "new", candidate, FakeEntropy("j"))


async def test_the_secret_is_not_sent_to_a_node_of_another_cluster(door, cluster, room, tmp_path):
    token, candidate = door
    with pytest.raises(Rejected, match="not of the cluster that made this token; nothing was sent"):
        await join.join(changed(token, pin="0" * 64), tmp_path / "new", candidate, FakeEntropy("j"))
    assert cluster.services[room.A].joins == []


async def test_an_impostor_with_the_real_authority_certificate_is_refused(cluster, room, nursery, tmp_path):
    """An impostor has seen the real authority's certificate, which is public, but has a certificate of its own."""
    impostor = pki.new_authority(room.CLUSTER, room.NOW)
    cluster.identities[room.A] = cluster.identity(room.A, {}, authority=impostor)
    cluster.services[room.A] = room.Service(room.A)
    await cluster.start(room.A, shown=Authority(cluster.authority.certificate, b""))
    token = join.Token(pki.fingerprint(cluster.authority.certificate), SECRET, cluster.addresses[room.A])
    candidate = join.Candidate("n2", Addresses("h:1", "h:2", "h:3"), "z", 1)
    with pytest.raises(Rejected, match="not issued by the pinned authority"):
        await join.join(token, tmp_path / "new", candidate, FakeEntropy("j"))
    assert cluster.services[room.A].joins == []


async def test_an_address_without_a_listener_is_unavailable(door, cluster, room, tmp_path):
    token, candidate = door
    free = await trio.open_tcp_listeners(0, host="127.0.0.1")
    port = free[0].socket.getsockname()[1]
    await free[0].aclose()
    with pytest.raises(Unavailable, match=f"no node answers at 127.0.0.1:{port}"):
        await join.join(changed(token, address=f"127.0.0.1:{port}"), tmp_path / "new", candidate, FakeEntropy("j"))


async def test_a_server_that_is_not_a_node_is_unavailable(door, nursery, room, tmp_path):
    token, candidate = door

    async def web(stream):
        await stream.send_all(b"HTTP/1.1 400 Bad Request\r\n\r\n")
        await stream.aclose()

    listeners = await nursery.start(trio.serve_tcp, web, 0)
    address = f"127.0.0.1:{listeners[0].socket.getsockname()[1]}"
    with pytest.raises(Unavailable, match="no node answers"):
        await join.join(changed(token, address=address), tmp_path / "new", candidate, FakeEntropy("j"))
    nursery.cancel_scope.cancel()


async def test_a_directory_in_use_is_refused_before_the_token_is_used(door, cluster, room, tmp_path):
    token, candidate = door
    (tmp_path / "file").write_text("taken")
    for place in (cluster.identities[room.A].directory, tmp_path / "file"):
        with pytest.raises(Unavailable, match=r"belongs to a node already|cannot be used"):
            await join.join(token, place, candidate, FakeEntropy("j"))
    assert cluster.services[room.A].joins == []


async def test_a_join_request_that_is_too_large_is_refused(door, cluster, room, tmp_path):
    token, candidate = door
    long = join.Candidate("n" * limits.join_frame_bytes_max, candidate.addresses, "z", 1)
    with pytest.raises(Unavailable, match="at most 16384 bytes"):
        await join.join(token, tmp_path / "new", long, FakeEntropy("j"))
    assert cluster.services[room.A].joins == []


@pytest.mark.parametrize("minutes", [-7, 7])
async def test_a_node_whose_clock_is_minutes_off_is_refused_with_both_times(door, cluster, room, tmp_path, minutes):
    token, candidate = door
    now = FakeClock(room.NOW, stands=True).now()
    off = dataclasses.replace(candidate, now=now + minutes * 60_000)
    with pytest.raises(Rejected, match=r"7 minutes apart: \S+ \S+ UTC here, \S+ \S+ UTC on the member") as refused:
        await join.join(token, tmp_path / "new", off, FakeEntropy("j"))
    assert refused.value.reason is Reason.CLOCK_WRONG
    assert cluster.services[room.A].joins == []  # the token is still good
    await join.join(token, tmp_path / "new", dataclasses.replace(off, now=now), FakeEntropy("j"))


class Tap:
    """A channel to a stranger that has sent one message."""

    def __init__(self, wire):
        self._wire, self.frames = wire, []

    async def send(self, data):
        self.frames += FrameParser(100_000).feed(data)

    async def receive(self):
        await trio.lowlevel.checkpoint()
        return memoryview(self._wire)


def join_request(room, **fields):
    given = {
        "format": 1,
        "secret": b"s" * 16,
        "request_der": pki.new_request(room.C, pki.new_key()),
        "node": room.B,
        "name": "n2",
        "incarnation": b"i" * 16,
        "addresses": ADDRESSES,
        "zone": "z",
        "capacity_bytes": 1,
    }
    return frames.encode(Kind.JOIN, 0, messages.encode(Join(**{**given, **fields})))


@pytest.fixture
async def admit(cluster, room):
    """Admit one stranger; returns the service and the frames that it was sent."""
    me, service = cluster.identity(room.A, {}), room.Service(room.A)
    cluster.addresses[room.A] = "here:9002"
    service.admission = JoinAdmission(room.CLUSTER, (cluster.member(room.A),))

    async def admitted(wire, error=None):
        service.error, tap = error, Tap(wire)
        try:
            request = await join.receive(tap, Trust(me), FakeClock(room.NOW, stands=True))
            await join.answer(tap, request, me, Trust(me), service, FakeClock(room.NOW, stands=True))
        except ValueError as refusal:
            return service, tap.frames, refusal
        return service, tap.frames, None

    return admitted


async def test_the_certificate_names_the_admitted_node_and_not_the_requests_subject(admit, room, cluster):
    _, sent, _ = await admit(join_request(room))
    grant = messages.decode(sent[1].payload, Grant)
    assert pki.check_issued(cluster.authority.certificate, pki.der_of(grant.certificate_pem)) == room.B
    assert grant.seeds == {room.A: "here:9002"}


async def test_the_authority_is_sent_before_anything_is_received(admit, room, cluster):
    _, sent, _ = await admit(b"\0" * 50)
    assert (sent[0].kind, sent[0].payload) == (Kind.AUTHORITY, cluster.authority.certificate)
    assert [frame.kind for frame in sent] == [Kind.AUTHORITY, Kind.REFUSED]


async def test_no_key_is_sent_if_the_registry_refuses(admit, room):
    _, sent, _ = await admit(join_request(room), Rejected(Reason.TOKEN_INVALID))
    assert [frame.kind for frame in sent] == [Kind.AUTHORITY, Kind.REFUSED]
    assert messages.decode(sent[1].payload, Refused).reason == Reason.TOKEN_INVALID


@pytest.mark.parametrize(
    ("fields", "why"),
    [
        ({"request_der": b"garbage"}, ""),
        ({"node": "../../etc"}, "32 hex digits"),
        ({"incarnation": b""}, "16 bytes"),
        ({"format": 2}, "format 1 was expected"),
    ],
)
async def test_a_join_that_cannot_be_granted_does_not_use_the_token(admit, room, fields, why):
    service, sent, refusal = await admit(join_request(room, **fields))
    assert refusal is not None and why in str(refusal) and service.joins == []
    assert sent[-1].kind == Kind.REFUSED


async def test_blobs_of_another_cluster_are_refused_before_the_token_is_sent(door, cluster, room, tmp_path):
    token, candidate = door
    foreign = dataclasses.replace(candidate, owners={tmp_path / "a": room.CLUSTER, tmp_path / "b": b"x" * 16})
    with pytest.raises(Rejected, match=f"/b belongs to cluster {'78' * 16}"):
        await join.join(token, tmp_path / "new", foreign, FakeEntropy("j"))
    assert cluster.services[room.A].joins == []
    own = dataclasses.replace(candidate, owners={tmp_path / "a": room.CLUSTER})
    assert (await join.join(token, tmp_path / "new", own, FakeEntropy("j"))).cluster_id == room.CLUSTER


async def test_a_member_of_an_earlier_release_refuses_a_witness_and_is_named(
    door, cluster, room, tmp_path, monkeypatch
):
    """Such a member does not read the options, so it would admit a storage member."""
    token, candidate = door
    earlier = msgspec.defstruct("Join", [("format", int), ("secret", bytes), ("capacity_bytes", int)])
    monkeypatch.setattr(join, "_read", lambda frame: messages.decode(frame.payload, earlier))
    witness = dataclasses.replace(candidate, options=JoinOptions(is_witness=True))
    with pytest.raises(Rejected, match="knows no witnesses: upgrade all members first"):
        await join.join(token, tmp_path / "new", witness, FakeEntropy("j"))
    assert cluster.services[room.A].joins == []
