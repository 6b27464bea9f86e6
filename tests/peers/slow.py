"""A connection of limited bandwidth in virtual time, between a real lane and a real server."""

from random import Random

import trio

from mys3d import limits
from mys3d.model.digest import digest_of
from mys3d.peers import messages
from mys3d.peers.connection import Connection
from mys3d.peers.flow import Flow
from mys3d.peers.frames import Kind
from mys3d.peers.lane import Lane
from mys3d.peers.server import Serving

STEP_SECONDS = 0.25


class BufferedFlow(Flow):
    def __init__(self):
        super().__init__(None)
        self.buffer = bytearray()  # accepted, and not delivered yet

    def _unacknowledged(self):
        return len(self.buffer)

    def _delay_seconds(self):
        return 0.0


class End:
    """One end of the connection, with a send buffer as a kernel has."""

    def __init__(self, bytes_per_second, buffer_bytes):
        self.flow, self.bytes_per_second, self.buffer_bytes = BufferedFlow(), bytes_per_second, buffer_bytes
        self.inbox, self._arriving = trio.open_memory_channel(10_000)
        self._rest, self._room = b"", trio.lowlevel.ParkingLot()

    async def carry(self, other):
        while True:
            await trio.sleep(STEP_SECONDS)
            count = int(self.bytes_per_second * STEP_SECONDS)
            if count and self.flow.buffer:
                other.inbox.send_nowait(bytes(self.flow.buffer[:count]))
                del self.flow.buffer[:count]
                self._room.unpark_all()

    async def send(self, *pieces):
        rest = memoryview(b"".join(pieces))
        while rest:
            count = min(len(rest), self.buffer_bytes - len(self.flow.buffer))
            self.flow.buffer += rest[:count]
            self.flow.sent_bytes += count
            rest = rest[count:]
            if rest:
                await self._room.park()

    async def receive(self):
        data, self._rest = self._rest or await self._arriving.receive(), b""
        if data is None:
            raise OSError("closed")
        self.flow.received_bytes += len(data)
        return memoryview(data)

    async def receive_into(self, room):
        data = await self.receive()
        count = min(len(data), len(room))
        room[:count], self._rest = data[:count], bytes(data[count:])
        self.flow.received_bytes -= len(self._rest)
        return count

    def close(self):
        self.inbox.send_nowait(None)


class SlowLink:
    """Node A calls node B."""

    def __init__(self, room, bytes_per_second, buffer_bytes=64 * limits.KIB):
        self.near, self.far = End(bytes_per_second, buffer_bytes), End(bytes_per_second, buffer_bytes)
        self.service, self.listener, self.changes = room.Service(room.B), room.Listener(), []
        self.connection = Connection(self.near, limits.bulk_frame_bytes_max)
        self.lane = Lane(room.B, "bulk", self._dial, self.changes.append, Random(1))
        far = Connection(self.far, limits.bulk_frame_bytes_max)
        self.serving = Serving(room.B, room.A, far, room.handlers(self.service, self.listener))

    async def start(self, nursery, has_pings=False):
        nursery.start_soon(self.near.carry, self.far)
        nursery.start_soon(self.far.carry, self.near)
        nursery.start_soon(self.lane.run)
        nursery.start_soon(self.serving.run)
        nursery.start_soon(self._sweep, has_pings)
        await trio.testing.wait_all_tasks_blocked()
        return self

    async def push(self, body):
        head = messages.push_head(digest_of(body), 1)
        await self.lane.call(Kind.PUSH, limits.push_deadline_seconds, len, head, body)

    async def fetch(self, body):
        request = messages.FETCH.pack(digest_of(body), 0, len(body))
        return await self.lane.call(Kind.FETCH, limits.fetch_deadline_seconds, messages.parse_fetched, request)

    async def _dial(self):
        if self.changes:
            await trio.sleep_forever()
        return self.connection

    async def _sweep(self, has_pings):
        while True:
            await trio.sleep(limits.peer_sweep_seconds)
            self.lane.sweep(trio.current_time())
            self.serving.sweep(trio.current_time())
            if has_pings:
                self.lane.ping(trio.current_time())
