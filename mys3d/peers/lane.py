"""Our connection to one peer, with reconnects, and the requests on it.        Floor: driver.

Law: each lane has its own connection, so bulk never delays control. When it breaks, its requests fail at once and its
queue is lost. Reconnects back off with jitter, up to a limit. One sweeper checks the deadlines of all requests. A peer
is not silent while a ping is still on its way to it, behind other frames that are being delivered.
"""

from collections.abc import Awaitable, Callable, Sequence
from random import Random
from typing import Final, TypeVar

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.names import NodeId
from mys3d.peers import frames, messages
from mys3d.peers.calls import Calls
from mys3d.peers.connection import Connection
from mys3d.peers.frames import Frame, Kind
from mys3d.peers.handshake import TurnedAway
from mys3d.peers.messages import Segment
from mys3d.ports import Buffer
from mys3d.runtime.backoff import backoff_delay
from mys3d.runtime.spin_ups import Rotation

T = TypeVar("T")
log = structlog.get_logger("mys3d.peers")
_SMOOTHING: Final = 0.125  # RFC 6298 section 2, the round trip estimate of TCP


class _Session(msgspec.Struct, frozen=True):
    connection: Connection
    calls: Calls


class Lane:
    """`run` keeps the connection up; the other methods use it."""

    def __init__(
        self,
        node: NodeId,
        name: str,
        dial: Callable[[], Awaitable[Connection]],
        on_change: Callable[[bool], None],
        dice: Random,
    ) -> None:
        self.round_trip_seconds: float | None = None  # None: not measured yet
        self._node: Final = node
        self._name: Final = name
        self._dial: Final = dial
        self._on_change: Final = on_change  # called with True when connected, False when broken
        self._dice: Final = dice
        self._session: _Session | None = None
        self._nudge = trio.Event()
        self._refusal = ""  # the last one that was logged
        self._ping_sent_at = 0.0
        self._heard_at = 0.0
        self._ping_end: int | None = None  # the position of the first ping since then; None: there was none

    @property
    def is_up(self) -> bool:
        return self._session is not None

    def nudge(self) -> None:
        """Dial now instead of at the end of the back-off, because the peer is up."""
        self._nudge.set()

    def send(self, frame: bytes, kind: Kind = Kind.RAFT) -> bool:
        """Queue a frame that gets no answer. False: not connected, or the queue is full."""
        session = self._session
        return session is not None and session.connection.send(frames.head(kind, 0, len(frame)), frame)

    def forward(self, segment: Segment, pieces: Sequence[Buffer]) -> bool:
        """See `relay.Outlet`."""
        return self._session is not None and self._session.calls.forward(segment, pieces)

    async def call(self, kind: Kind, seconds: float, parse: Callable[[Buffer], T], *pieces: Buffer) -> T:
        """Send a request and return the parsed answer. Raises Unavailable, and what the other side raised."""
        return await self._calls().call(kind, seconds, parse, pieces)

    async def push_segments(self, segments: Sequence[tuple[Segment, Sequence[Buffer]]]) -> None:
        """Send all segments of a blob as one request. Raises as `call`."""
        payloads = ((messages.segment_head(segment), *pieces) for segment, pieces in segments)
        await self._calls().call(Kind.SEGMENT, limits.push_deadline_seconds, len, *payloads)

    async def run(self) -> None:
        """Connect, serve, reconnect; never returns."""
        attempts = 0
        while True:
            connection = await self._connect()
            if connection is None:
                attempts += 1
                await self._back_off(attempts)
                continue
            began = trio.current_time()
            try:
                await self._serve(connection)
            except* (OSError, ValueError) as broken:
                self._end(str(broken.exceptions[0]))
            finally:
                connection.close()
                self._end("this node is stopping")
            if trio.current_time() - began >= limits.peer_retry_max_seconds:
                attempts = 0
                continue
            attempts += 1  # back off too if the peer accepts and then closes at once
            await self._back_off(attempts)

    def sweep(self, now: float) -> None:
        if self._session is None:
            return
        connection = self._session.connection
        motion = connection.channel.flow.sample(now)
        delivered = connection.written_bytes - motion.unacknowledged_bytes
        if motion.is_receiving or (motion.is_sending and self._ping_end is not None and delivered < self._ping_end):
            self._heard_at = now
        self._session.calls.sweep(now, motion)

    def ping(self, now: float, rotation: Rotation | None = Rotation.AWAKE) -> None:
        """Close the connection if the peer was silent for too long. Else send a ping, unless `rotation` is None."""
        if self._session is None:
            return
        # After a stall of this node, no ping may have been sent that the peer could have answered.
        if now - self._heard_at > limits.peer_silence_seconds and self._ping_sent_at > self._heard_at:
            self.hang_up()
            return
        if rotation is None:
            return
        self._ping_sent_at = now
        connection = self._session.connection
        connection.send(frames.encode(Kind.PING, 0, bytes([rotation]) if rotation else b""))
        if self._ping_end is None:
            self._ping_end = connection.written_bytes + connection.queued_bytes

    def hang_up(self) -> None:
        if self._session is not None:
            self._session.connection.close()

    def _calls(self) -> Calls:
        if self._session is None:
            raise Unavailable(Message("peers.unreachable", node=self._node))
        return self._session.calls

    async def _connect(self) -> Connection | None:
        """Dial once. None: it failed. The peer may be down, or may not know us yet."""
        self._nudge = trio.Event()
        try:
            with trio.fail_after(limits.peer_handshake_seconds):
                return await self._dial()
        except TurnedAway as error:
            if str(error) != self._refusal and not error.reason:  # log it once, not at every attempt
                self._refusal = str(error)
                log.warning("this node is turned away", why=self._refusal)
            return None
        except (OSError, ValueError, trio.TooSlowError) as error:
            log.debug("peer not reached", node=self._node, lane=self._name, why=str(error))
            return None

    async def _back_off(self, attempts: int) -> None:
        seconds = backoff_delay(attempts, limits.peer_retry_min_seconds, limits.peer_retry_max_seconds)
        with trio.move_on_after(seconds * self._dice.uniform(0.5, 1.0)):
            await self._nudge.wait()
            await trio.sleep(limits.peer_retry_min_seconds)  # nudges do not make a busy loop

    async def _serve(self, connection: Connection) -> None:
        calls = Calls(self._node, connection)
        self._heard_at, self._ping_end = trio.current_time(), None
        self._session = _Session(connection, calls)
        log.info("peer connected", node=self._node, lane=self._name)
        self._on_change(True)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(connection.write)
            while True:
                await self._receive_some(connection, calls)

    async def _receive_some(self, connection: Connection, calls: Calls) -> None:
        """A function of its own, so that no variable keeps a large frame until the next one arrives."""
        for frame in await connection.receive():
            self._handle(calls, frame)

    def _handle(self, calls: Calls, frame: Frame) -> None:
        now = self._heard_at = trio.current_time()
        self._ping_end = None
        if frame.kind == Kind.PONG:
            sample, known = now - self._ping_sent_at, self.round_trip_seconds
            self.round_trip_seconds = sample if known is None else known + _SMOOTHING * (sample - known)
            return
        calls.answer(frame)

    def _end(self, why: str) -> None:
        session, self._session = self._session, None
        if session is None:
            return
        log.info("peer disconnected", node=self._node, lane=self._name, why=why)
        session.calls.fail(why)
        self._on_change(False)
