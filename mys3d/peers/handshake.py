"""The greeting of a lane, and the switch from TLS to sealed frames or large records.        Floor: driver.

Law: TLS proves the node id. Hello and Welcome must repeat it, with our cluster id and format, or the connection is
refused. A plain lane begins as a TLS connection, over which both members send a secret. Then they close TLS properly,
and every later frame has a seal whose key is derived from both secrets. An eavesdropper can read blobs, but a frame
that was changed or inserted ends the connection. Decision 21. A bulk lane leaves TLS in the same way if both greetings
have a secret, and stays encrypted: see records.py.
"""

import socket
from typing import Final

import msgspec
import trio

from mys3d import limits
from mys3d.errors import Reason
from mys3d.model.names import NodeId
from mys3d.peers import channel, frames, messages, pki
from mys3d.peers.bulk import seals_of
from mys3d.peers.channel import Channel
from mys3d.peers.connection import Connection, Pipe
from mys3d.peers.flow import Flow
from mys3d.peers.frames import Frame, Kind
from mys3d.peers.identity import Identity
from mys3d.peers.marks import RUNS_ELSEWHERE, Refutation
from mys3d.peers.messages import Hello, Refused, Welcome
from mys3d.peers.records import RecordChannel, directions_of
from mys3d.peers.trust import Trust
from mys3d.ports import Buffer
from mys3d.runtime.buffers import Buffers

GREETING_BYTES_MAX = 4 * limits.KIB


class PlainChannel:
    """A connected socket that never blocks. One task may receive while another sends. Every failure is an OSError."""

    def __init__(self, sock: socket.socket) -> None:
        self.flow: Final = Flow(sock)
        self._sock: Final = sock
        self._buffer: Final = memoryview(bytearray(limits.plain_first_bytes))

    async def receive(self) -> memoryview:
        """Return received bytes, at least one. Empty: the peer closed. Valid until the next call."""
        return self._buffer[: await self._read(self._buffer, 1)]

    async def receive_into(self, room: memoryview) -> int:
        """Receive at least one byte into `room`, which the peer is about to fill. Return how many; 0: it closed."""
        return await self._read(room[: limits.plain_batch_bytes], len(room))

    async def _read(self, room: memoryview, expected_bytes: int) -> int:
        while True:
            await channel.ready(self._sock, for_reading=True, expected_bytes=expected_bytes)
            try:
                count = self._sock.recv_into(room)
            except BlockingIOError:
                continue
            self.flow.received_bytes += count
            return count

    async def send(self, *pieces: Buffer) -> None:
        """Send all of `pieces`. If this fails or is cancelled, the channel must be closed."""
        left = [memoryview(piece) for piece in pieces]
        while left:
            try:
                sent = self._sock.sendmsg(left)
            except BlockingIOError:
                await channel.ready(self._sock, for_reading=False)
                continue
            self.flow.sent_bytes += sent
            left = _rest(left, sent)
            if left:  # the send buffer is full
                await channel.ready(self._sock, for_reading=False)

    def close(self) -> None:
        """Close the socket; tasks that wait for it get an OSError."""
        if self._sock.fileno() >= 0:
            trio.lowlevel.notify_closing(self._sock)
            self._sock.close()


def _rest(pieces: list[memoryview], sent: int) -> list[memoryview]:
    """The rest of `pieces` after the first `sent` bytes."""
    for position, piece in enumerate(pieces):
        if sent < len(piece):
            return [piece[sent:], *pieces[position + 1 :]]
        sent -= len(piece)
    return []


async def dialled(tls: Channel, own: bytes, other: bytes) -> Connection:
    """End TLS and continue with sealed frames, as the side that dialled. Raises OSError, ValueError.

    `admit` must set the frame limit before the first frame.
    """
    ours, theirs = seals_of(own, other)
    return Connection(PlainChannel(await tls.bare()), 0, ours, theirs)


async def accepted(tls: Channel, own: bytes, other: bytes) -> Connection:
    """Like `dialled`, for the side that listened."""
    theirs, ours = seals_of(other, own)
    return Connection(PlainChannel(await tls.bare()), 0, ours, theirs)


async def with_records(
    tls: Channel, hello: Hello, welcome: Welcome, buffers: Buffers, *, is_dialler: bool
) -> Connection:
    """End TLS and continue with large encrypted records. Raises OSError, ValueError."""
    dialler, listener = directions_of(hello.secret, welcome.secret)
    ours, theirs = (dialler, listener) if is_dialler else (listener, dialler)
    return Connection(RecordChannel(PlainChannel(await tls.bare()), ours, theirs, buffers), 0)


class TurnedAway(OSError):
    """The other node answered and refused the connection. The text says why.

    `reason` is NO_SUCH_MEMBER if it knows all members and this node is not one.
    """

    def __init__(self, text: str, reason: str = "") -> None:
        super().__init__(text)
        self.reason = reason


def frame_bytes_max(lane: str) -> int:
    return limits.control_frame_bytes_max if lane == messages.CONTROL else limits.bulk_frame_bytes_max


async def dial(
    me: Identity, node: NodeId, address: str, lane: str, trust: Trust, buffers: Buffers, secret: bytes = b""
) -> tuple[Connection, Welcome]:
    """Connect a lane to `node`. Large frames are received into `buffers`; `secret` is ours for a bulk or plain lane.

    Raises OSError (unreachable, broken, refused), ValueError (not our protocol).
    """
    stream = await channel.connect(address, trust.client, pki.host_of(node))
    try:
        trust.check(node, stream.certificate)
        connection = Connection(stream, GREETING_BYTES_MAX)
        provenance = trust.marks.provenance_for(node)
        hello = Hello(messages.FORMAT, me.cluster_id, me.node, me.incarnation, lane, secret, me.address, provenance)
        await stream.send(frames.encode(Kind.HELLO, 0, messages.encode(hello)))
        frame = await one_frame(connection)
        if frame.kind == Kind.REFUSED:
            refused = messages.decode(frame.payload, Refused)
            if refused.reason == RUNS_ELSEWHERE:
                trust.marks.refute(Refutation(node, refused.message))
            if refused.reason == Reason.NO_SUCH_MEMBER and trust.marks.is_copy(node, refused.provenance or None):
                raise TurnedAway(f"node {node} is an old copy of that member, from before this node joined")
            raise TurnedAway(f"node {node} refuses: {refused.message}", refused.reason)
        check_format(expect(frame, Kind.WELCOME).payload)
        welcome = messages.decode(frame.payload, Welcome)
        _check(welcome, me, node)
        trust.marks.check(node, welcome.provenance)
        if lane == messages.PLAIN:
            connection = await dialled(stream, secret, welcome.secret)
        elif welcome.secret:
            connection = await with_records(stream, hello, welcome, buffers, is_dialler=True)
        connection.admit(frame_bytes_max(lane), buffers)
        return connection, welcome
    except BaseException:
        stream.close()
        raise


def read_hello(frame: Frame, me: Identity, node: NodeId, has_plain: bool = False) -> Hello:
    """Check the greeting of a peer whose certificate names `node`. Raises ValueError with the reason for a refusal."""
    check_format(expect(frame, Kind.HELLO).payload)
    hello = messages.decode(frame.payload, Hello)
    _check(hello, me, node)
    if hello.lane == messages.PLAIN and not has_plain:
        raise ValueError("this node accepts only encrypted bulk lanes")
    if hello.lane not in (messages.CONTROL, messages.BULK, messages.PLAIN):
        raise ValueError(f"a lane is control or bulk, found {hello.lane!r}")
    return hello


async def refuse(stream: Pipe, reason: Refused) -> None:
    """Send the reason before the connection is closed."""
    await stream.send(frames.encode(Kind.REFUSED, 0, messages.encode(reason)))


async def one_frame(connection: Connection) -> Frame:
    """Receive one frame from a peer that must wait for our answer before the next. Raises OSError, ValueError."""
    found = await connection.receive()
    if len(found) != 1:
        raise ValueError(f"one frame was expected, found {len(found)}")
    return found[0]


def expect(frame: Frame, kind: Kind) -> Frame:
    """Raises ValueError unless the frame is of this kind."""
    if frame.kind != kind:
        raise ValueError(f"a frame of kind {kind.name} was expected, found kind {frame.kind}")
    return frame


class _Numbered(msgspec.Struct, frozen=True):
    format: int


def check_format(payload: Buffer) -> None:
    """Check the format number first: other fields may differ in another format. Raises ValueError."""
    found = messages.decode(payload, _Numbered).format
    if found != messages.FORMAT:
        raise ValueError(f"format {messages.FORMAT} was expected, found {found}: run the same version of mys3d")


def _check(greeting: Hello | Welcome, me: Identity, node: NodeId) -> None:
    if greeting.cluster_id != me.cluster_id:
        raise ValueError(f"cluster {me.cluster_id.hex()} was expected, found {greeting.cluster_id.hex()}")
    if greeting.node != node:
        raise ValueError(f"node {node} was expected, found {greeting.node}")
