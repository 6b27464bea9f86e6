"""Which certificates a node accepts: those in the rows of members, whoever signed them."""

import dataclasses

import msgspec
import pytest

from mys3d.errors import Unavailable
from mys3d.model.access import Authority
from mys3d.peers import channel, frames, handshake, messages, pki
from mys3d.peers.connection import Connection
from mys3d.peers.frames import Kind
from mys3d.peers.messages import Hello, Refused
from mys3d.peers.trust import Trust
from tests.peers.test_handshake import SAME_PROCESS


def known(cluster, *nodes):
    """The members, with certificates in their rows."""
    return [
        msgspec.structs.replace(cluster.member(node), certificate=cluster.identities[node].certificate)
        for node in nodes
    ]


@pytest.fixture
async def pair(cluster, room):
    """Two members that know each other's certificates."""
    one, other = await cluster.start(room.A), await cluster.start(room.B)
    for peers in (one, other):
        peers.set_members(known(cluster, room.A, room.B))
    await room.until(lambda: one.reachable(room.B) and other.reachable(room.A))
    return one, other


async def answer_to(cluster, room, impostor):
    """The answer of node A to a greeting in the name of node B."""
    tls = await channel.connect(cluster.addresses[room.A], pki.client_context(impostor.tls), pki.host_of(room.A))
    hello = Hello(
        messages.FORMAT, room.CLUSTER, room.B, impostor.incarnation, messages.CONTROL, provenance=SAME_PROCESS
    )
    await tls.send(frames.encode(Kind.HELLO, 0, messages.encode(hello)))
    try:
        frame = await handshake.one_frame(Connection(tls, handshake.GREETING_BYTES_MAX))
    finally:
        tls.close()
    return messages.decode(frame.payload, Refused).message if frame.kind == Kind.REFUSED else frame.kind


async def test_a_second_certificate_signed_for_a_member_is_refused(pair, cluster, room):
    """A copy of the authority's key is enough to sign one."""
    impostor = cluster.identity(room.B, {}, name="impostor")
    assert "another certificate" in await answer_to(cluster, room, impostor)
    assert pair[0].reachable(room.B)


async def test_a_member_without_a_certificate_in_its_row_needs_the_authoritys_signature(pair, cluster, room):
    """Rows of the first release have none."""
    pair[0].set_members([cluster.member(room.A), cluster.member(room.B)])
    assert await answer_to(cluster, room, cluster.identity(room.B, {}, name="again")) == Kind.WELCOME


async def test_members_that_joined_under_different_authorities_reach_each_other(cluster, room):
    cluster.identities[room.B] = cluster.identity(room.B, authority=pki.new_authority(room.CLUSTER, room.NOW))
    cluster.services[room.B] = room.Service(room.B)
    one, other = await cluster.start(room.A), await cluster.start(room.B)
    for peers in (one, other):
        peers.set_members(known(cluster, room.A, room.B))
    await room.until(lambda: one.reachable(room.B) and other.reachable(room.A))


async def test_a_dialler_accepts_only_the_known_certificate(pair, cluster, room):
    impostor = cluster.identity(room.B, {}, name="impostor")
    trust = Trust(cluster.identities[room.A])
    trust.set_members({room.B: impostor.certificate})
    with pytest.raises(ValueError, match="another certificate"):
        address = cluster.addresses[room.B]
        await handshake.dial(cluster.identities[room.A], room.B, address, messages.BULK, trust, room.Buffers())


async def test_each_certificate_is_loaded_once(cluster, room, monkeypatch):
    """Loading those of 400 members blocks the node for a tenth of a second."""
    loaded = []
    monkeypatch.setattr(pki, "trust_certificate", lambda context, certificate: loaded.append(certificate))
    certificates = {node: node.encode() for node in (room.A, room.B)}
    trust = Trust(dataclasses.replace(cluster.identity(room.A, {}), certificates=certificates))
    assert len(loaded) == 4
    for members in (certificates, {room.A: b""}, certificates | {room.C: b"new"}):
        trust.set_members(members)
    assert loaded[4:] == [b"new", b"new"]


async def test_a_row_with_a_malformed_certificate_admits_no_one(cluster, room):
    trust = Trust(cluster.identity(room.A, {}))
    trust.set_members({room.B: b"nonsense"})
    with pytest.raises(ValueError, match="another certificate"):
        trust.check(room.B, cluster.identity(room.B, {}).certificate)


async def test_the_proof_has_the_current_authority_and_its_certificate_for_this_node(cluster, room):
    me = cluster.identity(room.A, {})
    trust = Trust(me)
    assert trust.proof(room.NOW) == cluster.authority.certificate
    trust.authority = pki.new_authority(room.CLUSTER, room.NOW)
    shown = trust.proof(room.NOW)
    assert pki.fingerprint(shown) == pki.fingerprint(trust.authority.certificate)
    pki.check_vouched(shown, me.certificate)
    with pytest.raises(ValueError, match="not issued"):
        pki.check_vouched(shown, cluster.identity(room.B, {}).certificate)


async def test_a_node_without_the_authoritys_key_admits_no_one(cluster, room):
    me = cluster.identity(room.A, {})
    trust = Trust(dataclasses.replace(me, authority=Authority(me.authority.certificate, b"")))
    with pytest.raises(Unavailable, match="try again"):
        trust.signing_authority()
