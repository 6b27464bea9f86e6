"""The listener for other nodes, and the calls of one member.        Floor: driver. Called by: network.

Law: nothing is parsed before TLS has verified the certificate of a current member, except one Join frame from a peer
without a certificate, and at a node that has always been alone, the greeting of a peer that its authority has
certified. An error ends only its own connection, never the node. Connections count as strangers until they
are authenticated. Strangers and joining nodes have separate limits, and a new connection replaces an old one, so a
returning member gets in even if many silent connections are open. Each call has its own task, so a slow disk delays no
ping and no Raft frame. Calls being served and answers waiting to be sent are bounded; at the limit the connection is
not read. Pushes that become durable together are acknowledged in one frame.
"""

from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

import structlog
import trio

from mys3d import limits
from mys3d.errors import Damaged, Rejected, Unavailable
from mys3d.model.audit import Question
from mys3d.model.body import BlobRef
from mys3d.model.digest import DIGEST_BYTES, Digest
from mys3d.model.lineage import Mark
from mys3d.model.names import NodeId
from mys3d.model.scrub import ScrubAction
from mys3d.peers import channel, frames, handshake, join, messages, pki, shard_calls
from mys3d.peers.bulk import Bulk
from mys3d.peers.channel import Channel
from mys3d.peers.connection import Connection
from mys3d.peers.frames import Frame, Kind
from mys3d.peers.identity import Identity
from mys3d.peers.marks import RUNS_ELSEWHERE, Marks
from mys3d.peers.messages import Have, Hello, Piece, Refused, Welcome
from mys3d.peers.relay import Relay
from mys3d.peers.trust import Trust
from mys3d.ports import Clock, PeerService, WireListener
from mys3d.ports.chains import Receipt
from mys3d.runtime.connection_slots import Places, Visitor, origin_of
from mys3d.runtime.spin_ups import Rotation, spin_ups

_Answer = shard_calls.Answer
_ROTATIONS: Final = {bytes([each]): each for each in Rotation}
log = structlog.get_logger("mys3d.peers")


class Handlers(NamedTuple):
    """The parts of this node that receive from its peers."""

    service: PeerService
    listener: WireListener
    relay: Relay
    marks: Marks


class Serving:
    """One authenticated connection of `peer`, served by node `me`."""

    def __init__(self, me: NodeId, peer: NodeId, connection: Connection, handlers: Handlers) -> None:
        self._me: Final = me
        self._peer: Final = peer
        self._connection: Final = connection
        self._service: Final = handlers.service
        self._listener: Final = handlers.listener
        self._relay: Final = handlers.relay
        self._marks: Final = handlers.marks
        self._is_plain = False
        self._durable: list[int] = []  # pushes to acknowledge with the next frame
        self._storing: Final[list[Digest]] = []  # pushes that have arrived
        self._received_at = trio.current_time()
        self._served_bytes = 0
        self._served_count = 0
        self._room: Final = trio.lowlevel.ParkingLot()

    async def run(self, *, is_plain: bool = False) -> None:
        """Serve until the connection ends. A plain lane serves blobs only. Raises OSError, ValueError."""
        self._is_plain = is_plain
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._connection.write)
            while True:
                await self._receive_some(nursery)

    def close(self) -> None:
        self._connection.close()

    def sweep(self, now: float) -> None:
        if self._connection.channel.flow.sample(now).is_receiving:
            self._received_at = now

    def incoming(self) -> Iterator[Digest]:
        """The blobs that are being stored, and the one that is arriving, unless its sender has fallen silent."""
        yield from self._storing
        frame = self._connection.begun
        is_moving = trio.current_time() - self._received_at < limits.peer_silence_seconds
        if not is_moving or frame is None:
            return
        if frame.kind == Kind.PUSH and len(frame.payload) >= DIGEST_BYTES:
            yield Digest(bytes(frame.payload[:DIGEST_BYTES]))
        elif frame.kind == Kind.SEGMENT:
            with suppress(ValueError):  # its head has not arrived yet
                if digest := messages.parse_segment(frame.payload)[0].digest:
                    yield digest

    async def _receive_some(self, nursery: trio.Nursery) -> None:
        """A function of its own, so that no variable keeps a large frame until the next one arrives."""
        for frame in await self._connection.receive():
            if frame.kind == Kind.RAFT and not self._is_plain:
                self._listener.on_frame(self._peer, bytes(frame.payload))
            else:
                await self._handle(frame, nursery)

    async def _handle(self, frame: Frame, nursery: trio.Nursery) -> None:
        kind, request, _ = frame
        if self._is_plain and kind not in (Kind.PUSH, Kind.SEGMENT, Kind.FETCH, Kind.PUSH_SHARDS, Kind.FETCH_SHARD):
            raise ValueError(f"a frame of kind {kind} does not belong on a plain lane")
        if kind == Kind.PING:
            spin_ups().hear(self._peer, _ROTATIONS.get(bytes(frame.payload[:1]), Rotation.AWAKE))
            self._reply(request, (Kind.PONG, b"", b""))
        elif kind == Kind.RECEIPT:
            self._relay.on_receipt(self._peer, messages.decode(frame.payload, Receipt))
        elif kind == Kind.SEGMENT:
            segment, data = messages.parse_segment(frame.payload)
            pieces = self._relay.receive(segment, data)
            if pieces is not None:
                await self._make_room(segment.length)
                store, is_head = partial(self._relay.store, self._service, segment, pieces), segment.head == self._me
                nursery.start_soon(self._store, request if is_head else None, segment.digest, store, segment.length)
        elif kind == Kind.PUSH:
            digest, touch, blob = messages.parse_push(frame.payload)
            await self._make_room(len(blob))
            store = partial(self._service.on_push, digest, [blob], touch)
            nursery.start_soon(self._store, request, digest, store, len(blob))
        else:
            await self._make_room(_cost(frame))
            nursery.start_soon(self._call, frame, self._handler(kind))

    def _handler(self, kind: int) -> Callable[[Frame], Awaitable[_Answer]]:
        match kind:
            case Kind.FETCH:
                return self._fetch
            case Kind.HAVE:
                return self._have
            case Kind.STATUS:
                return self._status
            case Kind.SCRUB:
                return self._scrub
            case Kind.AUDIT:
                return self._audit
            case Kind.EXAMINE:
                return self._examine
            case Kind.ASK:
                return self._ask
            case Kind.MARK:
                return self._mark
            case Kind.SNAPSHOT:
                return self._snapshot
            case Kind.PIECE:
                return self._piece
            case _ if kind in shard_calls.SERVERS:
                return lambda frame: shard_calls.SERVERS[kind](self._service.shards, frame.payload)
            case _:
                raise ValueError(f"a member sent a frame of unknown kind {kind}")

    async def _make_room(self, cost: int) -> None:
        """Wait until there is room for a call of this cost and for its answer, and take it until `_done`."""
        while True:
            await self._connection.drained(limits.peer_unsent_bytes_max)
            is_light = self._served_bytes + cost <= limits.peer_served_bytes_max
            if is_light and self._served_count < limits.peer_served_count_max:
                self._served_bytes += cost
                self._served_count += 1
                return
            await self._room.park()

    async def _store(
        self, request: int | None, digest: Digest, store: Callable[[], Awaitable[None]], cost: int
    ) -> None:
        """`request` is None for a forwarded blob, whose origin gets a receipt instead of an answer."""
        self._storing.append(digest)
        acknowledges = False
        try:
            await spin_ups().before_lookups()
            await store()
        except (Unavailable, Rejected, Damaged) as error:
            if request is not None:
                self._reply(request, self._failed(error))
        else:
            if request is not None:
                self._durable.append(request)
                acknowledges = len(self._durable) == 1
        self._storing.remove(digest)
        self._done(cost)
        if acknowledges:
            await self._acknowledge()

    async def _acknowledge(self) -> None:
        """Answer after the current turn of the loop, in which a whole batch of pushes becomes durable."""
        await trio.lowlevel.cancel_shielded_checkpoint()
        requests, self._durable = self._durable, []
        payload = messages.pushed(requests)
        self._reply(0, (Kind.PUSHED, payload, b""))

    async def _call(self, frame: Frame, handler: Callable[[Frame], Awaitable[_Answer]]) -> None:
        try:
            if frame.kind in frames.FOR_BLOBS:
                await spin_ups().before_lookups()
            answer = await handler(frame)
        except (Unavailable, Rejected, Damaged) as error:
            answer = self._failed(error)
        self._reply(frame.request, answer)
        self._done(_cost(frame))

    async def _fetch(self, frame: Frame) -> _Answer:
        digest, start, stop = messages.parse_fetch(frame.payload)
        held, blob = messages.fetched(await self._service.on_fetch(digest, start, stop))
        return Kind.FETCHED, held, blob

    async def _have(self, frame: Frame) -> _Answer:
        request = messages.decode(frame.payload, Have)
        return Kind.REPLY, messages.encode(await self._service.on_have(request.blobs, request.touch)), b""

    async def _status(self, frame: Frame) -> _Answer:
        return Kind.REPLY, messages.encode(await self._service.on_status()), b""

    async def _scrub(self, frame: Frame) -> _Answer:
        action = messages.decode(frame.payload, ScrubAction)
        return Kind.REPLY, messages.encode(await self._service.on_scrub(action)), b""

    async def _audit(self, frame: Frame) -> _Answer:
        question = messages.decode(frame.payload, Question)
        return Kind.REPLY, messages.encode(await self._service.on_audit(question)), b""

    async def _examine(self, frame: Frame) -> _Answer:
        blobs = messages.decode(frame.payload, tuple[BlobRef, ...])
        return Kind.REPLY, messages.encode(await self._service.on_examine(blobs)), b""

    async def _ask(self, frame: Frame) -> _Answer:
        return Kind.REPLY, await self._service.on_ask(bytes(frame.payload)), b""

    async def _mark(self, frame: Frame) -> _Answer:
        self._marks.remember(self._peer, messages.decode(frame.payload, Mark))
        return Kind.REPLY, b"", b""

    async def _snapshot(self, frame: Frame) -> _Answer:
        since = messages.parse_since(frame.payload)
        return Kind.REPLY, messages.encode(await self._listener.on_open_snapshot(since)), b""

    async def _piece(self, frame: Frame) -> _Answer:
        request = messages.decode(frame.payload, Piece)
        data = await self._listener.on_snapshot_piece(request.snapshot, request.file, request.start, request.stop)
        return Kind.PIECED, *messages.pieced(data)

    def _failed(self, error: Unavailable | Rejected | Damaged) -> _Answer:
        return Kind.FAILED, messages.encode(messages.failure(error, self._me)), b""

    def _reply(self, request: int, answer: _Answer) -> None:
        """Queue an answer. If the queue is full, close the connection, so that the caller does not wait in vain."""
        kind, first, second = answer
        pieces = [piece for piece in (first, second) if piece]
        if not self._connection.send(frames.head(kind, request, len(first) + len(second)), *pieces):
            self._connection.close()

    def _done(self, cost: int) -> None:
        self._served_bytes -= cost
        self._served_count -= 1
        self._room.unpark_all()


def _cost(frame: Frame) -> int:
    """Bytes of memory that a call may take here, for request and answer. Raises ValueError."""
    answer_bytes = 0
    if frame.kind == Kind.FETCH:
        _, start, stop = messages.parse_fetch(frame.payload)
        answer_bytes = max(0, min(stop - start, limits.blob_bytes_max))
    elif frame.kind in (Kind.FETCH_SHARD, Kind.FIND_SHARDS):
        answer_bytes = shard_calls.ANSWER_BYTES_MAX
    elif frame.kind == Kind.PIECE:
        answer_bytes = limits.snapshot_piece_bytes
    return len(frame.payload) + answer_bytes


class Server:
    """Accepts connections. `refusal` is called once for each; None: the node is a member. `on_seen` is called with each
    connected node and the address where it listens, or an empty one. `original_of` returns the address at which the
    same member runs already. `has_always_been_alone` is True while this node knows of no other member, past or present.
    """

    def __init__(
        self,
        me: Identity,
        trust: Trust,
        handlers: Handlers,
        clock: Clock,
        refusal: Callable[[NodeId], Refused | None],
        has_always_been_alone: Callable[[], bool],
        original_of: Callable[[Hello], Awaitable[str | None]],
        on_seen: Callable[[NodeId, str], None],
        bulk: Bulk,
    ) -> None:
        self._me: Final = me
        self._trust: Final = trust
        self._handlers: Final = handlers
        self._clock: Final = clock
        self._refusal: Final = refusal
        self._has_always_been_alone: Final = has_always_been_alone
        self._original_of: Final = original_of
        self._on_seen: Final = on_seen
        self._bulk: Final = bulk
        self._members: Final[dict[tuple[NodeId, str], Serving]] = {}
        self._strangers: Final[Places[Visitor]] = Places(limits.peer_strangers_max)
        self._joining: Final[Places[Visitor]] = Places(limits.peer_joining_max)

    async def serve(self, stream: trio.SocketStream) -> None:
        """Serve one accepted connection, from TLS to its end."""
        visitor = Visitor()
        try:
            visitor.origin = origin_of(stream.socket.getpeername()[0])
            visitor.yields_from = trio.current_time()
            if self._strangers.enter(visitor):
                with visitor.scope:
                    await self._converse(stream, visitor)
        except* (OSError, ValueError, trio.TooSlowError) as broken:
            log.info("peer connection ended", why=str(_first(broken)))
        except* Exception as surprise:  # STYLE 5: one connection must never take the node down
            log.error("peer connection failed", exc_info=surprise)
        finally:
            self._strangers.leave(visitor)
            self._joining.leave(visitor)
            await trio.aclose_forcefully(stream)

    def drop(self, node: NodeId) -> None:
        """Close the connections of a node that is not a member any more."""
        for (member, _), serving in list(self._members.items()):
            if member == node:
                serving.close()

    def sweep(self, now: float) -> None:
        for serving in self._members.values():
            serving.sweep(now)

    def incoming(self) -> frozenset[Digest]:
        """See `ports.Peers`."""
        return frozenset(digest for serving in self._members.values() for digest in serving.incoming())

    async def _converse(self, stream: trio.SocketStream, visitor: Visitor) -> None:
        with trio.fail_after(limits.peer_handshake_seconds):
            await trio.lowlevel.wait_readable(stream.socket)  # setting up TLS takes 0.2 ms, wasted on a silent client
            tls = await channel.accept(stream, self._trust.server)
        try:
            certificate = tls.certificate
            if certificate is None:
                await self._stranger(tls, visitor)
            else:
                with trio.fail_after(limits.peer_handshake_seconds):
                    connection, hello = await self._greet(tls, pki.node_of(certificate), visitor)
                await self._member(connection, hello)
        finally:
            tls.close()

    async def _stranger(self, tls: Channel, visitor: Visitor) -> None:
        """Serve a node that wants to join. While its token is checked, new connections replace others first."""
        self._strangers.leave(visitor)
        visitor.yields_from = trio.current_time()
        if not self._joining.enter(visitor):
            return
        with trio.fail_after(limits.peer_handshake_seconds):
            request = await join.receive(tls, self._trust, self._clock)
        visitor.is_busy, visitor.yields_from = True, trio.current_time() + limits.standstill_seconds
        with trio.fail_after(limits.join_deadline_seconds):
            await join.answer(tls, request, self._me, self._trust, self._handlers.service, self._clock)

    async def _member(self, connection: Connection, hello: Hello) -> None:
        node = hello.node
        known = (node, hello.lane)
        former = self._members.get(known)
        if former is None and len(self._members) >= limits.peer_connections_max:
            raise ValueError(f"members already have {len(self._members)} connections to this node")
        if former is not None:
            former.close()  # the peer has reconnected: frames left in the old connection are obsolete
        serving = self._members[known] = Serving(self._me.node, node, connection, self._handlers)
        self._on_seen(node, hello.address)
        try:
            await serving.run(is_plain=hello.lane == messages.PLAIN)
        finally:
            connection.close()
            if self._members.get(known) is serving:
                del self._members[known]

    async def _greet(self, tls: Channel, node: NodeId, visitor: Visitor) -> tuple[Connection, Hello]:
        connection = Connection(tls, handshake.GREETING_BYTES_MAX)
        refused = self._refusal(node)
        if refused is not None:
            await handshake.refuse(tls, refused)
            if self._has_always_been_alone():  # so the certificate is not that of a removed node
                hello = handshake.read_hello(await handshake.one_frame(connection), self._me, node, has_plain=True)
                self._trust.marks.check_unknown(node, hello.provenance)
            raise ValueError(refused.message)
        try:
            self._trust.check(node, tls.certificate)
            self._strangers.leave(visitor)
            hello = handshake.read_hello(await handshake.one_frame(connection), self._me, node, self._bulk.has_plain)
            if (original := await self._original_of(hello)) is None:  # what a copy has seen of us does not count
                self._trust.marks.check(node, hello.provenance)
        except ValueError as error:
            await handshake.refuse(tls, Refused(str(error)))
            raise
        if original is not None:
            await handshake.refuse(tls, Refused(original, RUNS_ELSEWHERE))
            raise ValueError(f"node {node} runs at {original} already")
        is_plain = hello.lane == messages.PLAIN
        has_records = hello.lane == messages.BULK and bool(hello.secret) and not self._bulk.keeps_tls
        secret = self._bulk.new_secret() if is_plain or has_records else b""
        me, provenance = self._me, self._trust.marks.provenance_for(node)
        welcome = Welcome(
            messages.FORMAT, me.cluster_id, me.node, me.incarnation, self._bulk.has_plain, secret, True, provenance
        )
        await tls.send(frames.encode(Kind.WELCOME, 0, messages.encode(welcome)))
        if is_plain:
            connection = await handshake.accepted(tls, secret, hello.secret)
        elif has_records:
            connection = await handshake.with_records(tls, hello, welcome, self._bulk.buffers, is_dialler=False)
        connection.admit(handshake.frame_bytes_max(hello.lane), self._bulk.buffers)
        return connection, hello


def _first(group: BaseExceptionGroup[BaseException]) -> BaseException:
    """The first plain error of a group of groups."""
    found: BaseException = group
    while isinstance(found, BaseExceptionGroup):
        found = found.exceptions[0]
    return found
