"""A node that serves downloads through one port of a switch, in virtual time."""

from collections import Counter, defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from functools import cache, partial
from types import SimpleNamespace
from typing import Any

import trio

from mys3d import limits
from mys3d.engine.scheme import present_layout
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import Digest, digest_of, partition_of
from mys3d.model.names import NodeId
from mys3d.ports import Bytes
from tests.blobs.memory import MemoryBlobs
from tests.coding import add_disks, put_coded, rotating, set_plan
from tests.grid import Grid, add_node, join

MIB, BLOB = limits.MIB, limits.blob_bytes_max
RATE = 25_000_000  # 200 Mbit/s
_BURST = 128 * limits.KIB


class Port:
    """One direction of a port. Connections share it equally, and each carries its messages in order."""

    def __init__(self, rate: float) -> None:
        self.rate = rate
        self._turn = trio.StrictFIFOLock()

    async def carry(self, size: int) -> None:
        for start in range(0, size, _BURST):
            async with self._turn:
                await trio.sleep(min(_BURST, size - start) / self.rate)


class Switched:
    """The peers of one node of a grid, behind its port. `ports` are those of that node."""

    def __init__(self, grid: Grid, nursery: trio.Nursery, number: int = 0, rate: float = RATE) -> None:
        self.grid = grid
        self.ports = replace(grid[number].ports, peers=self)
        for node in grid.nodes:
            node.blobs.read = partial(_read_unverified, node.blobs)
        self.incoming, self.outgoing = Port(rate), Port(rate)
        self.round_trip_seconds = 0.001
        self.rates: dict[NodeId, float] = {}  # of holders that are slower than the port
        self.paused: set[NodeId] = set()
        self.requested: Counter[NodeId] = Counter()  # bytes
        self.fetches_count = 0  # that wait for their answers
        self._nursery = nursery
        self._peers = grid[number].ports.peers
        self._connections: dict[NodeId, trio.StrictFIFOLock] = defaultdict(trio.StrictFIFOLock)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._peers, name)

    async def fetch(self, node: NodeId, digest: Digest, start: int, stop: int) -> Bytes | None:
        return await self.through_port(node, stop - start, partial(self._peers.fetch, node, digest, start, stop))

    def shards_of(self, node: NodeId) -> Any:
        holder = self._peers.shards_of(node)

        async def read(digest: Digest, number: int, start: int, stop: int) -> Bytes | None:
            return await self.through_port(node, stop - start, partial(holder.read, digest, number, start, stop))

        return SimpleNamespace(read=read, find=holder.find, have=holder.have)

    async def through_port(self, node: NodeId, size: int, fetch: Callable[[], Awaitable[Any]]) -> Bytes | None:
        self.requested[node] += size
        self.fetches_count += 1
        try:
            await trio.sleep(self.round_trip_seconds)
            while node in self.paused:  # noqa: ASYNC110 # tests change the set directly
                await trio.sleep(0.1)
            data = await fetch()
            arrived = trio.Event()
            self._nursery.start_soon(self._answer, node, len(data or b""), arrived)  # also if the fetch is cancelled
            await arrived.wait()
            return data
        finally:
            self.fetches_count -= 1

    async def _answer(self, node: NodeId, size: int, arrived: trio.Event) -> None:
        async with self._connections[node]:
            began = trio.current_time()
            await self.incoming.carry(size)
            await trio.sleep_until(began + size / self.rates.get(node, self.incoming.rate))
        arrived.set()

    async def send(self, pieces: AsyncIterator[Bytes], expected: bytes, moments: list[float] | None = None) -> None:
        """Send a download to a client that reads at once."""
        position = 0
        async for piece in pieces:
            assert expected.startswith(piece, position), f"other bytes at {position}"
            position += len(piece)
            if moments is not None:
                moments.append(trio.current_time())
            await self.outgoing.carry(len(piece))
        assert position == len(expected)

    async def share_of_port(self, *downloads: tuple[AsyncIterator[Bytes], bytes]) -> float:
        """From the first request to the last byte."""
        began = trio.current_time()
        async with trio.open_nursery() as nursery:
            for download in downloads:
                nursery.start_soon(self.send, *download)
        return sum(len(data) for _, data in downloads) / (trio.current_time() - began) / self.outgoing.rate


async def _read_unverified(blobs: MemoryBlobs, digest: Digest, start: int, stop: int) -> Bytes | None:
    """`MemoryBlobs.read` hashes the whole blob for each range, which would take most of the time of these tests."""
    blob = blobs._blobs.get(digest)
    return None if blob is None else memoryview(blob)[start:stop]


@cache
def content(blobs_count: int) -> bytes:
    """Each 64 KiB differ from all others."""
    return b"".join(b"%8d" % number * 8192 for number in range(blobs_count * 64))


async def on_homes(grid: Grid, data: bytes, without: tuple[int, ...] = ()) -> InlineBlobs:
    """Put a body on the homes of its blobs, apart from some nodes."""
    layout, blobs = present_layout(grid[0].ports), list[BlobRef]()
    for start in range(0, len(data), BLOB):
        blob = data[start : start + BLOB]
        homes = set(map(grid.ids.index, layout.homes(partition_of(digest_of(blob)))))
        blobs.append(await grid.hold(blob, homes.difference(without)))
    return InlineBlobs(tuple(blobs))


async def with_newcomer(make_grid: Any, nursery: trio.Nursery, rate: float = RATE) -> Switched:
    """Three homes of everything, and the port of a fourth node that is no home, like a witness."""
    grid = await make_grid(3)
    add_node(grid, 3)
    await join(grid, 3)
    await nursery.start(grid[3].ports.downloads.run)
    return Switched(grid, nursery, 3, rate)


async def with_shards(
    make_grid: Any, nursery: trio.Nursery, disks: tuple[int, ...], shards_count: int, data: bytes, rate: float = RATE
) -> tuple[Switched, InlineBlobs]:
    """A coded body on machines with so many disks each, and the port of the first one."""
    grid = await make_grid(len(disks))
    await set_plan(grid, rotating(add_disks(grid, *disks), shards_count), 1)
    blobs = await put_coded(grid, "coded", *(data[start : start + BLOB] for start in range(0, len(data), BLOB)))
    return Switched(grid, nursery, 0, rate), InlineBlobs(tuple(blobs))
