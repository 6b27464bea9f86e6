"""Verified bytes of a body, from any node that holds them.        Floor: engine. Called by: objects, replicate, admin.

Law: no unverified byte leaves this room: a holder verifies the ranges it reads, and a blob that is fetched whole is
verified here again before its first byte is passed on. A stream that cannot continue raises; it is never silently
truncated. Over a slow link a blob is fetched in ranges, so that the client gets bytes every few seconds.
"""

from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from dataclasses import dataclass
from time import perf_counter
from typing import Concatenate, Final, ParamSpec, Protocol, TypeVar

import trio

from mys3d import limits
from mys3d.engine.holdings import keep_unnamed
from mys3d.engine.scheme import RemoteBlob
from mys3d.engine.survey import verdict
from mys3d.errors import Damaged, NoGoodCopy, Unavailable
from mys3d.model.body import BlobRef, Body, InlineBlobs, PartsBody
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch
from mys3d.model.uploads import Part, PartTable
from mys3d.ports import SPENT, Bytes, ObjectPorts, RegistryView
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.transaction import Reader

P = ParamSpec("P")
Row = TypeVar("Row")


class HasRegistry(Protocol):
    """The ports of a node, or metadata that is read without one, as by an export."""

    @property
    def registry(self) -> RegistryView: ...


def read_body(ports: ObjectPorts, body: Body, start: int, stop: int) -> AsyncIterator[Bytes]:
    """Yield bytes [start, stop) of `body` in pieces of 256 KiB, or up to 1 MiB while they are taken fast.

    Raises Unavailable when a blob has no reachable holder: before the first piece nothing was sent, later the
    connection has to break. The names of a staged body are read an extent at a time, of parts a part at a time: a
    download of a removed body continues until the names are reaped (`limits.reap_grace_ms` later), and then fails at
    the next extent or part. Blobs whose names are known here are kept for as long as the download takes: see
    `_Stream._keep`.
    """
    return _Stream(ports, cut_body(ports, body, start, stop))


async def read_blob(ports: ObjectPorts, blob: BlobRef) -> Bytes:
    """Return one whole verified blob, from here or from another holder. Raises Unavailable."""
    local = await read_local(ports, blob, 0, blob.length)
    return local if local is not None else await RemoteBlob(ports, blob).read(0, blob.length)


@dataclass(frozen=True, slots=True)
class Stretch:
    """Bytes [start, stop) of one blob."""

    blob: BlobRef
    start: int
    stop: int


def stretches(blobs: Sequence[BlobRef], start: int, stop: int) -> list[Stretch]:
    """Cut bytes [start, stop) of `blobs` in order where they meet."""
    cut = []
    offset = 0
    for blob in blobs:
        begin, end = max(start - offset, 0), min(stop - offset, blob.length)
        if begin < end:
            cut.append(Stretch(blob, begin, end))
        offset += blob.length
    return cut


def cut_body(ports: HasRegistry, body: Body, start: int, stop: int) -> Iterator[list[Stretch]]:
    """Cut bytes [start, stop) of any body, at most 256 blobs at a time. Rows are read as they are needed.

    Raises Unavailable.
    """
    if isinstance(body, PartsBody):
        for part, begin, end in cut_parts(ports, body, start, stop, queries.parts_of):
            yield from cut_body(ports, part.body, begin, end)
        return
    sequence = 0
    while max(start, 0) < stop:
        blobs = body.blobs if isinstance(body, InlineBlobs) else _row(ports, queries.extent, body.body, sequence)
        if cut := stretches(blobs, start, stop):
            yield cut
        if isinstance(body, InlineBlobs):
            return
        size = sum(blob.length for blob in blobs)
        sequence, start, stop = sequence + 1, start - size, stop - size


def cut_parts(
    ports: HasRegistry,
    body: PartsBody,
    start: int,
    stop: int,
    table_of: Callable[[Reader, PartsBody], PartTable | None],
) -> Iterator[tuple[Part, int, int]]:
    """Each part that holds some of the bytes [start, stop), and the range within it. Raises Unavailable."""
    if start >= stop:
        return
    table = _row(ports, table_of, body)
    while start < stop:
        ordinal = table.ordinal_at(start)
        span = table.part_range(ordinal)
        assert span is not None, f"byte {start} lies in part {ordinal}"
        yield _row(ports, queries.part, body, ordinal), start - span[0], min(stop, span[1]) - span[0]
        start = span[1]


def _row(
    ports: HasRegistry, query: Callable[Concatenate[Reader, P], Row | None], *args: P.args, **more: P.kwargs
) -> Row:
    """One row of a body. Raises Unavailable."""
    try:
        row = query(ports.registry.view(), *args, **more)
    except RowDamaged as error:  # the head was sent long ago: this can no longer become an error response
        raise ports.registry.report_corruption(error) from error
    if row is None:
        raise Unavailable(f"body {args[0]} is gone, it was removed and reaped")
    return row


class _Pace:
    """How much to read at once: the data stays in memory until the client has received it."""

    def __init__(self) -> None:
        self._length = 0  # of the last piece that was returned; 0: none yet
        self._at = 0.0

    def size(self) -> int:
        """Call it when the last piece was sent."""
        seconds = trio.current_time() - self._at
        keeps_up = self._length >= seconds * limits.keeping_up_bytes_per_second
        return limits.read_piece_bytes_max if self._length and keeps_up else limits.read_piece_bytes

    def handed_on(self, length: int) -> None:
        self._length, self._at = length, trio.current_time()


class _Stream:
    """Pieces of some ranges, in order. Not a generator, so that it may be dropped half read."""

    def __init__(self, ports: ObjectPorts, cut: Iterator[list[Stretch]]) -> None:
        self._ports: Final = ports
        self._cut: Final = cut
        self._left: list[Stretch] = []  # last first
        self._whole = memoryview(b"")  # a blob that was fetched whole and is being returned
        self._remote: RemoteBlob | None = None  # None: the local copy of the current blob is still good
        self._present: BlobRef | None = None  # the blob that is being read; None: none yet
        self._pace: Final = _Pace()
        self._epoch: GcEpoch | None = None  # of garbage collection, when it was last looked at; None: not yet

    def __aiter__(self) -> "_Stream":
        return self

    async def __anext__(self) -> Bytes:
        size = self._pace.size()
        piece = await self._next(size)
        self._pace.handed_on(len(piece))
        return piece

    async def _next(self, size: int) -> Bytes:
        if self._whole:
            piece, self._whole = self._whole[:size], self._whole[size:]
            return piece
        if not self._left:
            self._left = next(self._cut, [])[::-1]
        if not self._left:
            raise StopAsyncIteration
        if len(self._left) > 1 and self._left[-1].blob is not self._present:
            await self._keep()
        stretch = self._left.pop()
        self._present = stretch.blob
        stop = min(stretch.stop, stretch.start + size)
        if self._remote is None:
            local = await read_local(self._ports, stretch.blob, stretch.start, stop)
            if local is not None:
                self._go_on(stretch, stop)
                return local
            self._remote = RemoteBlob(self._ports, stretch.blob)
        is_whole = (stretch.start, stretch.stop) == (0, stretch.blob.length)
        if is_whole and stretch.stop > limits.read_piece_bytes_max and self._remote.affordable_bytes() is None:
            await self._fetch(self._remote, stretch.blob, 0, limits.read_piece_bytes)  # to learn the speed
        affordable = self._remote.affordable_bytes() or limits.read_piece_bytes_max
        if is_whole and stretch.stop <= affordable:
            self._whole = memoryview(await self._fetch(self._remote, stretch.blob, 0, stretch.blob.length))
            self._remote = None
            return await self._next(size)
        stop = min(stop, stretch.start + affordable)
        fetched = await self._fetch(self._remote, stretch.blob, stretch.start, stop)
        self._go_on(stretch, stop)
        return fetched

    async def _fetch(self, remote: RemoteBlob, blob: BlobRef, start: int, stop: int) -> Bytes:
        """Raises Rejected when the bytes are lost for good: otherwise the client would retry for ever."""
        began = perf_counter()
        self._ports.pace.requested_bytes += stop - start
        try:
            return await remote.read(start, stop)
        except NoGoodCopy as error:
            raise await verdict(self._ports, blob, error) from error
        finally:
            SPENT.get().blobs += perf_counter() - began

    async def _keep(self) -> None:
        """Once an epoch, touch the blobs that are still to be sent and that nothing names any more.

        Garbage is deleted by the second walk that finds it (duties/gc.py), so a download that began before the body was
        removed, and checks the epoch between two blobs, is in time unless one blob takes longer than an epoch.
        """
        epoch = queries.gc_epoch(self._ports.registry.view())
        before, self._epoch = self._epoch, epoch
        if before not in (None, epoch):
            await keep_unnamed(self._ports, [stretch.blob for stretch in self._left])

    def _go_on(self, stretch: Stretch, start: int) -> None:
        """Put the rest of a range back; the next blob is tried from its local copy first again."""
        if start < stretch.stop:
            self._left.append(Stretch(stretch.blob, start, stretch.stop))
        else:
            self._remote = None


async def read_here(ports: ObjectPorts, digest: Digest, start: int, stop: int) -> Bytes | None:
    """As `Blobs.read`, also for a small body that is not in a volume yet."""
    carried = ports.carrier.find(digest)
    return await ports.blobs.read(digest, start, stop) if carried is None else carried[start:stop]


async def read_local(ports: ObjectPorts, blob: BlobRef, start: int, stop: int) -> Bytes | None:
    """Return verified local bytes, or None. A blob that should be here and is missing is queued for repair."""
    began = perf_counter()
    try:
        data = await read_here(ports, blob.digest, start, stop)
    except (Damaged, Unavailable):  # the driver quarantined the record, or its directory is offline
        data = None
    SPENT.get().blobs += perf_counter() - began
    if data is None:
        ports.repairs.want(blob)
        return None
    assert len(data) == stop - start, f"blob {blob.digest.hex()}: expected {stop - start} bytes, read {len(data)}"
    return data
