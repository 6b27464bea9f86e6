"""Frames over one channel, in batches.        Floor: driver. Called by: handshake, lane, server.

Law: sending never waits. Pieces go into a bounded queue, and one task writes all queued pieces at once. The pieces of
one `send` stay together and in order.
"""

from collections import deque
from collections.abc import Callable
from typing import Final, Protocol

import trio

from mys3d import limits
from mys3d.peers.bulk import SEAL_BYTES, Seal
from mys3d.peers.flow import Flow
from mys3d.peers.frames import Frame, FrameParser, new_room
from mys3d.ports import Buffer
from mys3d.runtime.buffers import Buffers
from mys3d.runtime.meters import Counter

RECEIVED: Final = Counter("mys3d_peers_received_bytes_total", "Bytes that came from other nodes.")
SENT: Final = Counter("mys3d_peers_sent_bytes_total", "Bytes that were sent to other nodes.")

_DIRECT_BYTES: Final = 16 * limits.KIB  # less of a body than this is received with what follows, and copied


class Pipe(Protocol):
    """A transport: TLS or a plain socket. Every failure is an OSError."""

    @property
    def flow(self) -> Flow: ...

    async def receive(self) -> memoryview: ...

    async def receive_into(self, room: memoryview, /) -> int: ...

    async def send(self, *pieces: Buffer) -> None: ...

    def close(self) -> None: ...


class Connection:
    """One task calls `receive`, one runs `write`, and any task may call `send`.

    `ours` and `theirs` seal the frames of a connection that is not encrypted.
    """

    def __init__(
        self, channel: Pipe, frame_bytes_max: int, ours: Seal | None = None, theirs: Seal | None = None
    ) -> None:
        self.channel: Final = channel
        self.written_bytes = 0  # since its beginning
        self.on_written: Callable[[], None] | None = None  # called when the queue has become shorter
        self._ours: Final = ours
        self._theirs: Final = theirs
        self._parser = FrameParser(frame_bytes_max)
        self._queue: Final[deque[Buffer]] = deque()
        self._queued_bytes = 0
        self._writer: Final = trio.lowlevel.ParkingLot()
        self._waiting: Final = trio.lowlevel.ParkingLot()  # for the queue to become shorter
        self._is_closed = False

    @property
    def queued_bytes(self) -> int:
        """Bytes not yet written to the socket."""
        return self._queued_bytes

    @property
    def begun(self) -> Frame | None:
        """The first part of the frame that is arriving, not authenticated yet. None: there is none."""
        frame = self._parser.begun
        return frame if frame is None or self._theirs is None else frame._replace(payload=frame.payload[SEAL_BYTES:])

    def admit(self, frame_bytes_max: int, buffers: Buffers | None = None) -> None:
        """Accept frames up to the limit of the lane, now that the peer is authenticated."""
        self._parser = FrameParser(frame_bytes_max, new_room if buffers is None else buffers.take)

    async def receive(self) -> list[Frame]:
        """Return the next frames, at least one. Raises OSError (closed, broken), ValueError (malformed)."""
        frames: list[Frame] = []
        while not frames:
            room = self._parser.awaited
            if room is not None and len(room) >= _DIRECT_BYTES:  # the rest of a large body goes into its buffer
                count = await self.channel.receive_into(room)
                frames = self._parser.filled(count)
            else:
                room = await self.channel.receive()
                count, frames = len(room), self._parser.feed(room)
            if not count:
                raise OSError("the peer closed the connection")
            RECEIVED.add(count)
        return frames if self._theirs is None else [self._theirs.open(frame) for frame in frames]

    def send(self, *pieces: Buffer) -> bool:
        """Queue pieces, which must not change after this. False: closed, or the queue is full; nothing was queued.

        On a sealed connection they must be one frame: its head, then its payload.
        """
        added = sum(map(len, pieces))
        is_full = (
            len(self._queue) + len(pieces) > limits.peer_queue_frames_max
            or self._queued_bytes + added > limits.peer_queue_bytes_max
        )
        if is_full or self._is_closed:
            return False
        if self._ours is not None:
            pieces = tuple(self._ours.close(pieces[0], pieces[1:]))
            added += SEAL_BYTES
        self._queue.extend(pieces)
        self._queued_bytes += added
        if len(self._queue) == len(pieces):
            self._writer.unpark()
        return True

    async def drained(self, queued_bytes_max: int) -> None:
        """Wait until at most this much is queued. Callers then stop reading from a peer that does not read."""
        while self._queued_bytes > queued_bytes_max and not self._is_closed:
            await self._waiting.park()

    async def write(self) -> None:
        """Send queued pieces, for ever. Raises OSError when the connection breaks."""
        while True:
            while not self._queue:
                await self._writer.park()
            batch = self._take()
            await self.channel.send(*batch)
            size = sum(map(len, batch))
            SENT.add(size)
            self._queued_bytes -= size
            self.written_bytes += size
            batch.clear()
            if self.on_written is not None:
                self.on_written()
            self._waiting.unpark_all()
            if self._queue:
                await trio.lowlevel.checkpoint()

    def close(self) -> None:
        self._is_closed, self.on_written = True, None
        self._waiting.unpark_all()
        self.channel.close()

    def _take(self) -> list[Buffer]:
        """The pieces of the next write."""
        if self._queued_bytes <= limits.peer_batch_bytes and len(self._queue) <= limits.peer_batch_pieces:
            everything = list(self._queue)
            self._queue.clear()
            return everything
        gathered: list[Buffer] = []
        size = 0
        while self._queue and size < limits.peer_batch_bytes and len(gathered) < limits.peer_batch_pieces:
            gathered.append(self._queue.popleft())
            size += len(gathered[-1])
        return gathered
