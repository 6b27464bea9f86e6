"""Keeps the leader's log for members that catch up, in a temporary file.

A member is *awaited* from the moment in which it needs a snapshot or its log is full, until it has caught up or has
been disconnected for a while. Meanwhile the entries that leave the leader's memory go to the spill.
Invariant: writes never wait for the spill. When its disk is slow, full or failing, or a limit is reached, it is dropped
and begins again. No entry is sent from the file without a match of its checksum.
Source: docs/decisions/0109-large-stores.md.
"""

import zlib
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

import msgspec
import structlog
import trio
from pysyncobj.node import Node

from mys3d import limits
from mys3d.consensus.messages import Entry
from mys3d.consensus.raft import Raft
from mys3d.consensus.snapshot import Scratch, SnapshotStore
from mys3d.consensus.spill import Page
from mys3d.consensus.ticker import Sync, result_of
from mys3d.errors import Unavailable
from mys3d.model.names import NodeId
from mys3d.ports import Clock

log = structlog.get_logger("mys3d.consensus")

_decode: Final = msgspec.msgpack.Decoder(list[Entry]).decode


class Spilling:
    """The spill of one node: for whom it is kept, and its file."""

    def __init__(self, raft: Raft, store: SnapshotStore, clock: Clock, wake: Callable[[], None]) -> None:
        self._raft: Final = raft
        self._spill: Final = raft.spill
        self._store: Final = store
        self._clock: Final = clock
        self._wake: Final = wake
        self._awaited: Final[dict[Node, float]] = {}  # and when each was last connected
        self._cached: list[Page] = []  # written, and in memory because a member is sent them next
        self._file: Scratch | None = None
        self._file_bytes = 0
        self._file_number = 0  # the spill's `clears_count` when the file was opened
        self._has_written = False  # since the last truncation of the log
        self._due = trio.Event()

    @property
    def has_dropped_file(self) -> bool:
        """The disk still has entries that were dropped from the spill."""
        return self._file is not None and self._file_number != self._spill.clears_count

    def look(self) -> None:
        """After each tick, and before the log is trimmed. Cheap when no member is awaited."""
        self._note_members()
        if self._spill.pages and not (self._awaited and self._spill.is_adjacent):
            self.discard()
        if self._spill.pages and (self._spill.unwritten or self._wanted() != self._cached):
            self._due.set()

    def before_trim(self, floor: int) -> None:
        if not self._awaited:
            return
        spill = self._spill
        # When a snapshot releases the log, most of it arrives here at once, which a working disk may take time for.
        allowed_bytes = limits.log_bytes_max if self._has_written else limits.spill_unwritten_bytes_max
        self._has_written = False
        if sum(page.bytes_count for page in spill.unwritten) > allowed_bytes:
            self._give_up("its disk is slower than the writes")
        elif len(spill.pages) >= limits.spill_pages_max:
            self._give_up(f"it has {len(spill.pages)} pages")
        spill.take_over(floor)
        self._due.set()

    def discard(self) -> None:
        """Drop the spill. Its file is closed soon."""
        self._spill.clear()
        self._cached = []
        self._due.set()

    async def run(self, sync: Sync) -> None:
        """Write and read pages until cancelled."""
        try:
            while True:
                await self._due.wait()
                self._due = trio.Event()
                await self.step(sync)
        finally:
            with trio.CancelScope(shield=True):
                await self._close(sync)

    async def step(self, sync: Sync) -> None:
        """Write one page, and read those that members wait for."""
        try:
            if self.has_dropped_file:
                await self._close(sync)
            elif self._spill.unwritten:
                await self._write(self._spill.unwritten[0], sync)
            await self._read_wanted(sync)
        except (Unavailable, OSError) as error:
            self._give_up(str(error))
        if self._spill.unwritten or self.has_dropped_file:
            self._due.set()

    def _note_members(self) -> None:
        raft = self._raft
        if not raft.is_leader():
            self._awaited.clear()
            return
        first = raft.log.first_index
        for node in raft.connected:
            is_behind = node in self._awaited and not raft.caught_up(NodeId(node.id))
            if is_behind or node in raft.full or raft.next_index[node] <= first:
                self._awaited[node] = self._clock.monotonic()
            else:
                self._awaited.pop(node, None)
        for node, seen_at in list(self._awaited.items()):
            if self._clock.monotonic() - seen_at > limits.snapshot_idle_seconds:
                del self._awaited[node]

    def _wanted(self) -> list[Page]:
        """The written pages that connected members are sent next. If there are too many, the nearest to the log."""
        raft, spill = self._raft, self._spill
        indexes = sorted((raft.next_index[node] for node in raft.connected), reverse=True)
        pages = (spill.page_of(index) for index in indexes if spill.first_index < index <= raft.log.first_index)
        return [page for page in dict.fromkeys(pages) if page.place is not None][: limits.spill_pages_cached_max]

    async def _write(self, page: Page, sync: Sync) -> None:
        """Raises Unavailable."""
        if self._file_bytes + page.bytes_count > limits.spill_bytes_max:
            raise Unavailable(f"it has reached {self._file_bytes} bytes")
        if self._file is None:
            self._file_number = self._spill.clears_count
            self._file = await result_of(sync, self._store.scratch)
            if self.has_dropped_file:  # a purge may have returned meanwhile, and nothing of the page may reach the disk
                return
        assert page.entries is not None, f"entry {page.first} is neither in memory nor in the file"
        start = self._file_bytes
        length, checksum = await result_of(sync, partial(_append, self._file, page.entries))
        self._file_bytes, self._has_written = start + length, True
        if not self.has_dropped_file:
            page.place = (start, start + length, checksum)
            self._cached.append(self._spill.unwritten.popleft())

    async def _read_wanted(self, sync: Sync) -> None:
        """Raises Unavailable."""
        wanted = self._wanted()
        for page in self._cached:
            if page not in wanted:
                page.entries = None
        self._cached = wanted
        for page in wanted:
            if page.entries is None and page.place is not None and self._file is not None:
                page.entries = await result_of(sync, partial(_read, self._file, *page.place))
                self._raft.is_send_due = True
                self._wake()

    async def _close(self, sync: Sync) -> None:
        if self._file is not None:
            await sync(self._file.close)
            self._file, self._file_bytes = None, 0

    def _give_up(self, why: str) -> None:
        log.warning("spill.dropped", node=self._raft.node_id, why=why)
        self.discard()


def _append(file: Scratch, entries: Sequence[Entry]) -> tuple[int, int]:
    data = msgspec.msgpack.encode(entries)
    file.append(data)
    return len(data), zlib.crc32(data)


def _read(file: Scratch, start: int, stop: int, checksum: int) -> list[Entry]:
    data = file.read(start, stop)
    if len(data) != stop - start or zlib.crc32(data) != checksum:
        raise Unavailable(f"bytes {start} to {stop} of its file do not match their checksum")
    return _decode(data)
