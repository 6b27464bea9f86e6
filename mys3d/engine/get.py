"""Verified bytes of a body, from any node that holds them.

Invariant: no unverified byte is returned: a holder verifies the ranges it reads, and a blob that is fetched whole is
verified here again before its first byte is passed on. A stream that cannot continue raises; it is never silently
truncated. Over a slow link a blob is passed on in ranges, so that the client gets bytes every few seconds. Blobs that
are not here are fetched ahead (engine/read_ahead.py), and from several holders (engine/stripes.py). A blob without
a local copy may be read from its shards (engine/sources.py). If all of it is passed on in ranges, the last piece
follows only when they add up to its digest, because a shard can be wrong and still match its own digests.
"""

from collections import deque
from collections.abc import Callable, Coroutine, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from time import perf_counter
from typing import Concatenate, Final, ParamSpec, Protocol, TypeVar

import trio
from blake3 import blake3

from mys3d import limits
from mys3d.engine.hashing import digest_of_pieces
from mys3d.engine.holdings import keep_unnamed
from mys3d.engine.read_ahead import ClientPace, ReadAhead
from mys3d.engine.scheme import want_copy
from mys3d.engine.sources import BlobReader, BlobSource, read_here, source_of
from mys3d.engine.stripes import StripedFetch
from mys3d.engine.survey import verdict
from mys3d.errors import Damaged, NoGoodCopy, Unavailable
from mys3d.messages import Message
from mys3d.model.body import AppendedBody, BlobRange, BlobRef, Body, InlineBlobs, PartsBody
from mys3d.model.names import GcEpoch
from mys3d.model.uploads import Part, PartTable
from mys3d.ports import SPENT, Bytes, GatewayPorts, ObjectPorts, RegistryView
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.transaction import Reader
from mys3d.runtime.turns import wait_for_turn

P = ParamSpec("P")
Row = TypeVar("Row")


class HasRegistry(Protocol):
    """The ports of a node, or metadata that is read without one, as by an export."""

    @property
    def registry(self) -> RegistryView: ...


class Stream(Protocol):
    """Pieces of bytes. It may be dropped half read; closing it ends its fetches at once instead of within seconds."""

    def __aiter__(self) -> "Stream": ...

    async def __anext__(self) -> Bytes: ...

    async def aclose(self) -> None: ...


def read_body(ports: ObjectPorts, body: Body, start: int, stop: int) -> Stream:
    """Yield bytes [start, stop) of `body` in pieces of 256 KiB, or up to 1 MiB while they are taken fast.

    Raises Unavailable when a blob has no reachable holder: before the first piece nothing was sent, later the
    connection has to break. The references of a staged body are read an extent at a time, and those of a multipart body
    a part at a time. So a download of a removed body continues until its rows are reaped (`limits.reap_grace_ms`
    later), and then fails at the next extent or part. Blobs whose references were read are kept for as long as the
    download takes: see `Download._keep`.
    """
    return Download(ports).read(body, start, stop)


async def read_blob(ports: ObjectPorts, blob: BlobRef) -> Bytes:
    """Return one whole verified blob, from a copy or from shards. Raises Unavailable."""
    local = await read_local(ports, blob, 0, blob.length)
    return local if local is not None else await (await source_of(ports, blob)).read(0, blob.length)


def cut_blobs(blobs: Sequence[BlobRef], start: int, stop: int) -> list[BlobRange]:
    """Cut bytes [start, stop) of `blobs` in order where they meet."""
    cut = []
    offset = 0
    for blob in blobs:
        begin, end = max(start - offset, 0), min(stop - offset, blob.length)
        if begin < end:
            cut.append(BlobRange(blob, begin, end))
        offset += blob.length
    return cut


def cut_body(ports: HasRegistry, body: Body, start: int, stop: int) -> Iterator[list[BlobRange]]:
    """Cut bytes [start, stop) of any body, at most 256 blobs at a time. Rows are read as they are needed.

    Raises Unavailable.
    """
    if isinstance(body, PartsBody):
        for part, begin, end in cut_parts(ports, body, start, stop, queries.parts_of):
            yield from cut_body(ports, part.body, begin, end)
        return
    if isinstance(body, AppendedBody):
        yield from _cut_appends(ports, body, start, stop)
        return
    sequence = 0
    while max(start, 0) < stop:
        blobs = body.blobs if isinstance(body, InlineBlobs) else _row(ports, queries.extent, body.body, sequence)
        if cut := cut_blobs(blobs, start, stop):
            yield cut
        if isinstance(body, InlineBlobs):
            return
        size = sum(blob.length for blob in blobs)
        sequence, start, stop = sequence + 1, start - size, stop - size


def _cut_appends(ports: HasRegistry, body: AppendedBody, start: int, stop: int) -> Iterator[list[BlobRange]]:
    while start < min(stop, body.size):
        for piece in _row(ports, queries.appended_pieces, body, start, stop):
            yield from cut_body(ports, piece.body, start - piece.start, min(stop, piece.stop) - piece.start)
            start = piece.stop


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
        raise Unavailable(Message("engine.body-removed", body=str(args[0])))
    return row


class _Check:
    """Compares the pieces of a whole blob with a digest while they are passed on."""

    def __init__(self, reader: BlobReader, *, is_verified: bool) -> None:
        self._reader: Final = reader
        self._left_bytes = reader.blob.length
        self._expected: bytes | None = None if is_verified else reader.blob.digest  # None: nothing has to be hashed
        self._hash: Final = blake3()

    def expect_again(self, dropped: Sequence[Bytes]) -> None:
        """The rest of a verified blob will be read again, perhaps from other shards."""
        if self._expected is None:
            self._expected = digest_of_pieces(dropped)

    def add(self, piece: Bytes) -> None:
        """Raises Unavailable if this is the last piece, and any was wrong."""
        self._left_bytes -= len(piece)
        if self._expected is None:
            return
        self._hash.update(piece)
        if not self._left_bytes and self._hash.digest() != self._expected:
            self._reader.report_mismatch()
            raise Unavailable(Message("engine.wrong-shard", digest=self._reader.blob.digest.hex()))


@dataclass(slots=True)
class _Unread:
    """The bytes [start, stop) of a blob that a download has yet to read."""

    blob: BlobRef
    start: int
    stop: int
    remote: BlobSource | None = None  # None: the local copy is tried first
    reads_locally: bool = False  # its bytes are expected in local data shards, and are read when they are needed
    ahead: tuple[ReadAhead, StripedFetch] | None = None  # None: it is not being fetched ahead


class Download:
    """The stored bytes that one reader needs, as a queue of ranges. It fetches ahead across their boundaries.

    Each range is read to its end, in the order in which they were added.
    """

    def __init__(self, ports: ObjectPorts) -> None:
        self.wants_more = False  # its window reaches beyond the ranges that were added
        self._ports: Final = ports
        self._cuts: Final[deque[Iterator[list[BlobRange]]]] = deque()  # whose rows were not read yet
        self._cut_error: Unavailable | None = None  # raised when everything before it was read
        self._unread: Final[deque[_Unread]] = deque()
        self._examined_count = 0  # the first of `_unread` that are here, or are being fetched ahead
        self._fetched: Final[deque[Bytes]] = deque()  # verified bytes that come before all of `_unread`
        self._added_bytes = 0
        self._has_appends = False
        self._small_count = 0  # blobs below one piece that were begun: an appended object may have thousands
        self._position = 0  # bytes that were returned
        self._client: Final = ClientPace()
        self._ahead: ReadAhead | None = None
        self._present: _Unread | None = None  # None: nothing was read yet
        self._check: _Check | None = None  # of the present blob; None: it needs none, or only a part is wanted
        self._epoch: GcEpoch | None = None  # of garbage collection, when it was last looked at; None: not yet

    def read(self, body: Body, start: int, stop: int) -> Stream:
        """Add bytes [start, stop) of a body. See `read_body`."""
        self._has_appends |= isinstance(body, AppendedBody)
        return self._add(cut_body(self._ports, body, start, stop), max(stop - start, 0))

    def read_range(self, blob_range: BlobRange) -> Stream:
        return self._add(iter([[blob_range]]), blob_range.stop - blob_range.start)

    def close(self) -> None:
        if self._ahead is not None:
            self._ahead.stop()

    def drop_if_idle(self) -> bool:
        """See `ports.downloads.Sender`. The dropped bytes are fetched again when the client continues."""
        is_done = self._position == self._added_bytes
        if not is_done and trio.current_time() - self._client.idle_since < limits.read_ahead_yield_seconds:
            return False
        self.close()
        if self._present is not None and self._fetched:
            if self._present.start == self._present.stop:
                self._unread.appendleft(self._present)
            self._release(self._present)
            self._present.start -= sum(map(len, self._fetched))
            if self._check is not None:
                self._check.expect_again(self._fetched)
            self._fetched.clear()
        self._examined_count = 0
        self._client.start_over()
        return True

    async def next_piece(self, start: int, stop: int) -> Bytes:
        """The next bytes of the range that was added at these positions."""
        assert self._position >= start, f"a range at {start} is read before the one at {self._position}"
        if self._position >= stop:
            raise StopAsyncIteration
        size = self._client.next_size()
        try:
            if self._position and self._ports.downloads.nursery is not None:
                await self._look_ahead(self._ports.downloads.nursery)
            piece = await self._next(size)
            if self._has_appends and len(piece) < limits.read_joined_bytes:
                piece = await self._join(piece, min(size, stop - self._position))
        except BaseException:
            self.close()  # the client counts as waiting for this piece, so its fetches would never be discarded
            self._ports.downloads.leave(self)
            raise
        self._position += len(piece)
        self._client.handed_on(len(piece))
        return piece

    def _add(self, cut: Iterator[list[BlobRange]], length: int) -> Stream:
        self._cuts.append(cut)
        self.wants_more = False
        self._added_bytes += length
        return _Range(self, self._added_bytes - length, self._added_bytes)

    def _read_references(self) -> bool:
        """Append the next blobs to `_unread`. False: there are none, or their row cannot be read."""
        while self._cuts and self._cut_error is None:
            try:
                self._unread.extend(_Unread(each.blob, each.start, each.stop) for each in next(self._cuts[0]))
                return True
            except StopIteration:
                self._cuts.popleft()
            except Unavailable as error:
                self._cut_error = error
        return False

    async def _join(self, first: Bytes, size: int) -> Bytes:
        """Add the next bytes, up to `size` in all: sending a short append by itself costs more than reading it."""
        pieces, length = [first], len(first)
        while length < min(size, limits.read_joined_bytes) and len(pieces) < limits.read_appends_max:
            pieces.append(await self._next(size - length))
            length += len(pieces[-1])
        return b"".join(pieces)

    async def _next(self, size: int) -> Bytes:
        if not self._fetched:
            if not self._unread and not self._read_references():
                raise self._cut_error or Damaged(b"", found="a body whose last bytes are missing")
            unread = self._unread[0]
            is_new = unread is not self._present
            if is_new and len(self._unread) > 1:
                await self._keep()
            if is_new and unread.blob.length < limits.read_piece_bytes:
                self._small_count += 1
                if self._small_count % limits.read_appends_max == 0:  # cached blobs are read without a pause
                    await wait_for_turn()
            self._present = unread
            pieces = await self._read(unread, size)
            if is_new:
                self._check = _check_of(unread, pieces)
            unread.start += sum(map(len, pieces))
            if unread.start == unread.stop:
                self._release(self._unread.popleft())
                self._examined_count = max(self._examined_count - 1, 0)
            self._fetched.extend(pieces)
        piece = self._fetched.popleft()
        if len(piece) > size:
            self._fetched.appendleft(memoryview(piece)[size:])
            piece = memoryview(piece)[:size]
        if self._check is not None:
            self._check.add(piece)
        return piece

    async def _read(self, unread: _Unread, size: int) -> list[Bytes]:
        """Return the first bytes of `unread`. Raises Rejected when they are lost for good: otherwise the client would
        retry for ever."""
        if unread.ahead is not None and (pieces := await self._take(unread, unread.ahead[1])):
            return pieces
        stop = min(unread.stop, unread.start + size)
        if unread.remote is None:
            local = await read_local(self._ports, unread.blob, unread.start, stop)
            if local is not None:
                return [local]
            unread.remote = await source_of(self._ports, unread.blob)
            unread.reads_locally = self._reads_locally(unread.remote, unread)
            self._examined_count = 0
        source, began = unread.remote, perf_counter()
        try:
            if unread.reads_locally:
                piece = await source.reader.read_local(unread.start, stop)
                if piece is None or self._ports.downloads.waits_for_disks:
                    unread.reads_locally, self._examined_count = False, 0
                if piece is not None:
                    return [piece]
            return await self._fetch(unread, source, stop)
        except NoGoodCopy as error:
            raise await verdict(self._ports, unread.blob, error) from error
        finally:
            source.reader.forget()
            SPENT.get().blobs += perf_counter() - began

    async def _fetch(self, unread: _Unread, source: BlobSource, stop: int) -> list[Bytes]:
        """Return the first bytes of `unread`: about those before `stop`, or more if there is room for them and they
        come at once anyway. A few need no task. Raises Unavailable."""
        start = unread.start
        is_whole = unread.stop - start == unread.blob.length
        if (is_whole or source.reader.needs_whole_blob(start, unread.stop)) and self._may_hold(unread):
            stop = unread.stop
        if source.reader.is_one_request(start, stop):
            pieces = [await source.read(start, stop)]
        else:
            pieces = await StripedFetch(source, start, stop).fetch()
        if (cached_stop := source.reader.cached_stop(stop - 1)) is None:
            return pieces
        # What was decoded is kept for the next pieces. Without room for that, the rest of one shard is.
        stop = unread.stop if self._may_hold(unread) else min(unread.stop, cached_stop)
        return [await source.reader.read(start, stop)]

    def _reads_locally(self, source: BlobSource, unread: _Unread) -> bool:
        """True when these bytes are in local data shards, and reading several disks at once would gain nothing."""
        reader, start, stop = source.reader, unread.start, unread.stop
        if reader.is_one_local_read(start, stop) and self._may_hold(unread):
            return False
        return not self._ports.downloads.waits_for_disks and reader.is_local(start, stop)

    async def _take(self, unread: _Unread, fetch: StripedFetch) -> list[Bytes]:
        """Empty: the fetch has failed or was discarded. That may be long ago, so every holder is asked again."""
        began = perf_counter()
        try:
            return await fetch.take()
        except Unavailable:
            self._release(unread)
            self._examined_count = 0
            return []
        finally:
            SPENT.get().blobs += perf_counter() - began

    def _may_hold(self, unread: _Unread) -> bool:
        return unread.stop - unread.start <= limits.read_piece_bytes or self._ports.downloads.may_hold_blob(self)

    def _release(self, unread: _Unread) -> None:
        if unread.ahead is not None:
            (ahead, fetch), unread.ahead = unread.ahead, None
            ahead.release(fetch)

    async def _look_ahead(self, nursery: trio.Nursery) -> None:
        """Start to fetch the blobs within the client's window that are not here."""
        window = self._client.window_bytes()
        examined = islice(self._unread, self._examined_count)
        distance = sum(map(len, self._fetched)) + sum(each.stop - each.start for each in examined)
        while distance < window and self._examined_count < limits.read_ahead_blobs_max:
            if self._examined_count == len(self._unread) and not self._read_references():
                self.wants_more = self._cut_error is None
                return
            unread = self._unread[self._examined_count]
            is_provided = unread.ahead is not None or (unread is self._present and unread.remote is None)
            if not (is_provided or await is_here(self._ports, unread.blob) or await self._provide(unread, nursery)):
                return
            self._examined_count += 1
            distance += unread.stop - unread.start

    async def _provide(self, unread: _Unread, nursery: trio.Nursery) -> bool:
        """Fetch a blob ahead, unless its shards are on this node. False: there is no room for it."""
        downloads = self._ports.downloads
        source = unread.remote or await source_of(self._ports, unread.blob)
        unread.reads_locally = self._reads_locally(source, unread)
        if unread.reads_locally:
            unread.remote = source
            return True
        if not downloads.admits(unread.stop - unread.start, is_established=self._client.is_established):
            return False
        if not self._may_hold(unread):
            return False
        fetch = StripedFetch(source, unread.start, unread.stop)
        if self._ahead is None or self._ahead.is_stopped:
            self._ahead = ReadAhead(downloads, nursery, self._client)
        self._ahead.add(fetch)
        unread.remote, unread.ahead = None, (self._ahead, fetch)
        source.reader.report_no_local_copy()
        return True

    async def _keep(self) -> None:
        """Once an epoch, touch the blobs that are still to be sent and that are no longer referenced.

        Garbage is deleted by the second walk that finds it (duties/gc), so a download that began before the body was
        removed, and checks the epoch between two blobs, is in time unless one blob takes longer than an epoch.
        """
        epoch = queries.gc_epoch(self._ports.registry.view())
        before, self._epoch = self._epoch, epoch
        if before not in (None, epoch):
            await keep_unnamed(self._ports, [each.blob for each in self._unread])


def _check_of(unread: _Unread, first: Sequence[Bytes]) -> _Check | None:
    """A blob that has arrived in one step was compared with its digest already."""
    source = unread.remote if unread.ahead is None else unread.ahead[1].source
    if source is None or not source.reader.needs_final_check or unread.stop - unread.start < unread.blob.length:
        return None
    return _Check(source.reader, is_verified=sum(map(len, first)) == unread.blob.length)


class _Range:
    """One range of a download. Not a generator, so that it may be dropped half read."""

    def __init__(self, download: Download, start: int, stop: int) -> None:
        self._download: Final = download
        self._start: Final = start
        self._stop: Final = stop

    def __aiter__(self) -> "_Range":
        return self

    def __anext__(self) -> Coroutine[None, None, Bytes]:
        return self._download.next_piece(self._start, self._stop)

    async def aclose(self) -> None:
        self._download.close()


async def is_here(ports: ObjectPorts, blob: BlobRef) -> bool:
    """True when this node holds a blob. A hint only: its copy may turn out to be damaged."""
    if isinstance(ports, GatewayPorts):
        return await ports.delegate.is_here(blob.digest)
    return ports.carrier.find(blob.digest) is not None or await ports.blobs.look_up(blob.digest)


async def read_local(ports: ObjectPorts, blob: BlobRef, start: int, stop: int) -> Bytes | None:
    """Return verified local bytes, or None. A copy that should be here and is missing is queued for repair."""
    began = perf_counter()
    try:
        data = await read_here(ports, blob.digest, start, stop)
    except (Damaged, Unavailable):  # the driver quarantined the record, or its directory is offline
        data = None
    SPENT.get().blobs += perf_counter() - began
    if data is None:
        want_copy(ports, blob)
        return None
    assert len(data) == stop - start, f"blob {blob.digest.hex()}: expected {stop - start} bytes, read {len(data)}"
    return data
