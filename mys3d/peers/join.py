"""Joining a cluster with a token: the new node's side and the member's.

Invariant: the secret is sent only over a channel whose certificate was issued by the authority that the token pins. The
new node writes nothing before it has the grant, and checks that its directory is writable before it uses the token. The
member accepts one frame of at most 16 KiB, under a deadline. It signs a certificate for the node id that the registry
admitted, whatever the signing request says, and sends the cluster's keys only after the admission was committed.
Source: the k3s join token, whose CA hash pins the server before any secret is sent.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.errors import Reason, Rejected, Unavailable, message_of, record_of
from mys3d.messages import Message, wire
from mys3d.model.access import Authority
from mys3d.model.digest import digest_of
from mys3d.model.members import PLAIN_JOIN, Addresses, JoinOptions
from mys3d.model.names import parse_node_id
from mys3d.peers import channel, frames, handshake, identity, messages, pki
from mys3d.peers.channel import Channel
from mys3d.peers.connection import Connection
from mys3d.peers.frames import Kind
from mys3d.peers.identity import ID_BYTES, Identity, Membership
from mys3d.peers.messages import Grant, Join, Refused
from mys3d.peers.trust import Trust
from mys3d.ports import Clock, Entropy, PeerService
from mys3d.registry.commands import JoinMember
from mys3d.registry.levels import LEVEL

_TOKEN: Final = re.compile(r"MYS1\.([0-9a-f]{64})\.([0-9a-f]{32})@([^\s@]+:[0-9]{1,5})")
_NO_WITNESSES: Final = "at `$.capacity_bytes`"  # in the words with which 0.1 and 0.2 refuse the Join of a witness
log = structlog.get_logger("mys3d.peers")


class Token(msgspec.Struct, frozen=True):
    """What `mys3d token` prints: the authority to trust, the secret, and the address of a member."""

    pin: str  # SHA-256 of the authority's certificate, hex
    secret: bytes
    address: str  # a member's peers address, host:port

    def text(self) -> str:
        return f"MYS1.{self.pin}.{self.secret.hex()}@{self.address}"


@dataclass(frozen=True, slots=True)
class Candidate:
    """What a joining node states about itself."""

    name: str
    addresses: Addresses
    zone: str
    capacity_bytes: int
    now: int = 0  # its clock; 0: do not compare
    options: JoinOptions = PLAIN_JOIN
    owners: Mapping[Path, bytes] = field(default_factory=dict)  # its directories that belong to a cluster, and its id


def parse_token(text: str) -> Token:
    """Raises ValueError, whose text does not contain the secret."""
    found = _TOKEN.fullmatch(text.strip())
    if found is None:
        raise ValueError("a join token looks like MYS1.<64 hex digits>.<32 hex digits>@host:port: copy the whole line")
    pin, secret, address = found.groups()
    return Token(pin, bytes.fromhex(secret), address)


def token_for(authority: Authority, secret: bytes, address: str) -> Token:
    """The token for a secret in the registry. `address` is where this node listens for peers."""
    return Token(pki.fingerprint(authority.certificate), secret, address)


async def join(token: Token, directory: Path, candidate: Candidate, entropy: Entropy) -> Identity:
    """Become a member and write the identity. Raises Rejected (token refused, wrong cluster), Unavailable."""
    if identity.exists(directory):
        raise Unavailable(f"{directory} belongs to a node already: start it, or name another directory")
    identity.check_writable(directory)
    node, incarnation, key = identity.new_node_id(entropy), entropy.token(identity.ID_BYTES), pki.new_key()
    request = Join(
        format=messages.FORMAT,
        secret=token.secret,
        request_der=pki.new_request(node, key),
        node=node,
        name=candidate.name,
        incarnation=incarnation,
        addresses=candidate.addresses,
        zone=candidate.zone,
        capacity_bytes=None if candidate.options.is_witness else candidate.capacity_bytes,
        level=LEVEL,
        now=candidate.now,
        options=candidate.options,
    )
    grant = await _request_grant(token, request, candidate.owners)
    membership = Membership(
        cluster_id=grant.cluster_id,
        node=node,
        incarnation=incarnation,
        seeds={**grant.seeds, node: candidate.addresses.peers},
        cluster_key=grant.cluster_key,
        authority=Authority(grant.authority_pem, grant.authority_key_pem),
        certificate=grant.certificate_pem,
        key=key,
        certificates=grant.certificates,
    )
    return identity.create(directory, membership)


async def _request_grant(token: Token, request: Join, owners: Mapping[Path, bytes]) -> Grant:
    try:
        with trio.fail_after(limits.peer_handshake_seconds):
            tls = await channel.connect(token.address, pki.joining_context(), None)
    except (OSError, trio.TooSlowError) as error:
        why = str(error) or "timeout"
        raise Unavailable(Message("start.no-answer", address=token.address, why=why)) from error
    try:
        with trio.fail_after(limits.join_deadline_seconds):
            return await _exchange(tls, token, request, owners)
    except trio.TooSlowError as error:
        seconds = limits.join_deadline_seconds
        raise Unavailable(Message("start.join-timeout", address=token.address, seconds=seconds)) from error
    except OSError as error:
        raise Unavailable(Message("start.connection-broke", address=token.address, why=str(error))) from error
    except ValueError as error:
        raise Unavailable(Message("start.not-a-node", address=token.address, why=str(error))) from error
    finally:
        tls.close()


async def _exchange(tls: Channel, token: Token, request: Join, owners: Mapping[Path, bytes]) -> Grant:
    connection = Connection(tls, limits.join_frame_bytes_max)
    shown = handshake.expect(await handshake.one_frame(connection), Kind.AUTHORITY)
    _verify_pin(tls, bytes(shown.payload), token)
    _refuse_other_cluster(bytes(shown.payload), owners)
    connection.admit(limits.control_frame_bytes_max)
    await tls.send(frames.encode(Kind.JOIN, 0, messages.encode(request)))
    answer = await handshake.one_frame(connection)
    if answer.kind == Kind.REFUSED:
        raise _refusal(messages.decode(answer.payload, Refused), token)
    handshake.check_format(handshake.expect(answer, Kind.GRANT).payload)
    grant = messages.decode(answer.payload, Grant)
    if pki.fingerprint(grant.authority_pem) != token.pin:
        raise ValueError("the grant holds another authority than the token pins")
    return grant


def _verify_pin(tls: Channel, shown_pem: bytes, token: Token) -> None:
    """Check that the authority pinned by the token issued the certificate that TLS verified."""
    try:
        is_pinned = pki.fingerprint(shown_pem) == token.pin
        certificate = tls.certificate
        if is_pinned and certificate is not None:
            pki.check_vouched(shown_pem, certificate)
            return
    except ValueError as error:
        raise Rejected(
            Reason.TOKEN_INVALID, Message("start.cluster-unproven", address=token.address, why=str(error))
        ) from error
    raise Rejected(Reason.TOKEN_INVALID, Message("start.other-cluster", address=token.address))


def _refuse_other_cluster(authority_pem: bytes, owners: Mapping[Path, bytes]) -> None:
    """Raise Rejected before the token is used up: this cluster would take the blobs of another for garbage."""
    for path, owner in owners.items():
        if owner != (cluster_id := pki.cluster_of(authority_pem)):
            message = Message(
                "start.directory-of-other-cluster", path=path, owner=owner.hex(), cluster=cluster_id.hex()
            )
            raise Rejected(Reason.STILL_NEEDED, message)


def _refusal(refused: Refused, token: Token) -> Exception:
    if refused.reason == Reason.TOKEN_INVALID:
        return Rejected(Reason.TOKEN_INVALID, Message("start.token-spent"))
    if not refused.reason and _NO_WITNESSES in refused.message:
        return Rejected(Reason.STILL_NEEDED, Message("start.no-witnesses", address=token.address))
    why = wire.unpack(refused.record or b"", refused.message)
    if refused.reason in set(Reason):
        return Rejected(Reason(refused.reason), why)
    return Unavailable(Message("start.not-admitted", address=token.address, why=message_of(Unavailable(why))))


async def receive(tls: Channel, trust: Trust, clock: Clock) -> Join:
    """Send our authority, and receive one Join. Raises OSError, ValueError."""
    await tls.send(frames.encode(Kind.AUTHORITY, 0, trust.proof(clock.now())))
    try:
        return _read(await handshake.one_frame(Connection(tls, limits.join_frame_bytes_max)))
    except ValueError as error:
        await handshake.refuse(tls, Refused(str(error)))
        raise


async def answer(tls: Channel, join: Join, me: Identity, trust: Trust, service: PeerService, clock: Clock) -> None:
    """Admit the node, or send the reason for a refusal. Raises OSError, ValueError."""
    try:
        grant = await _grant(join, me, trust, service, clock)
    except ValueError as error:
        await handshake.refuse(tls, Refused(str(error)))
        raise
    except Rejected as error:
        log.warning("node not admitted", why=str(error))
        reason = str(error.reason)
        await handshake.refuse(tls, Refused(error.detail or reason, reason, record=wire.pack(error.record)))
        return
    except Unavailable as error:
        log.warning("node not admitted yet", why=str(error))
        await handshake.refuse(tls, Refused(str(error), record=wire.pack(record_of(error))))
        return
    log.info("node admitted", node=join.node, name=join.name)
    await tls.send(frames.encode(Kind.GRANT, 0, messages.encode(grant)))


def _read(frame: frames.Frame) -> Join:
    handshake.check_format(handshake.expect(frame, Kind.JOIN).payload)
    join = messages.decode(frame.payload, Join)
    parse_node_id(join.node)
    if len(join.incarnation) != ID_BYTES:
        raise ValueError(f"an incarnation has {ID_BYTES} bytes, found {len(join.incarnation)}")
    return join


def _compare_clocks(theirs: int, ours: int) -> None:
    """Raises Rejected with both times, before the token is used up."""
    if theirs and abs(theirs - ours) > limits.join_skew_ms:
        other, own = (datetime.fromtimestamp(time / 1000, UTC).strftime("%Y-%m-%d %H:%M:%S") for time in (theirs, ours))
        minutes = abs(theirs - ours) / 60_000
        raise Rejected(Reason.CLOCK_WRONG, Message("start.clocks-apart", minutes=minutes, other=other, own=own))


async def _grant(join: Join, me: Identity, trust: Trust, service: PeerService, clock: Clock) -> Grant:
    """Sign the certificate first: a request that cannot be signed must not use up the token."""
    _compare_clocks(join.now, clock.now())
    authority = trust.signing_authority()
    certificate = pki.sign_request(authority, join.request_der, join.node, clock.now())
    admission = await service.on_join(
        JoinMember(
            secret_digest=digest_of(join.secret),
            node=join.node,
            name=join.name,
            incarnation=join.incarnation,
            addresses=join.addresses,
            zone=join.zone,
            capacity_bytes=join.capacity_bytes or 0,
            level=join.level,
            certificate=pki.der_of(certificate),
        ),
        join.options,
    )
    assert admission.cluster_id == me.cluster_id, "the registry and the identity file name one cluster"
    return Grant(
        format=messages.FORMAT,
        cluster_id=me.cluster_id,
        cluster_key=trust.cluster_key,
        authority_pem=authority.certificate,
        authority_key_pem=b"" if admission.keeps_authority else authority.key,
        certificate_pem=certificate,
        seeds={member.id: member.addresses.peers for member in admission.members},
        certificates={member.id: member.certificate for member in admission.members if member.certificate},
    )
