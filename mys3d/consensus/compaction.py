"""How much stays of the log, and of removed rows.        Floor: driver. Called by: consensus, after each tick.

Applied entries leave the memory first; the journal's segments follow once the rows are flushed, off the loop. Law: the
disk loses only entries that the flushed store holds, and keeps those that memory holds; memory loses only applied ones.
A follower that needs an entry which is neither in memory nor spilled fetches a snapshot, though the journal may still
have it. A change of voters is flushed at once: a node that loses its journal reads in its rows who the others are.

RocksDB keeps a tombstone of each removed row until it is compacted, and a list has to skip the tombstones where it
begins. In files they trigger a compaction (store.py); in memory they would stay until eight megabytes of other rows
were written, on an idle cluster for ever. A file with fewer than `limits.tombstones_trigger` of them keeps them until
further writes cause a compaction.
Measured: a page of 1,000 keys after 50,000 tombstones in memory takes 24 ms, and 1 ms three seconds after their flush.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

import trio

from mys3d import limits
from mys3d.consensus.journal import size_of
from mys3d.consensus.raft import Raft
from mys3d.consensus.snapshot import SnapshotStore
from mys3d.consensus.ticker import Sync
from mys3d.errors import Unavailable
from mys3d.runtime.ticks import next_tick


@dataclass(slots=True)
class Compaction:
    """Keeps `keep_entries` applied entries for slow followers, and trims when there are half as many again."""

    raft: Raft
    keep_entries: int
    held_index: Callable[[], int | None]  # a snapshot of this index is being sent: keep what follows it, within bounds
    before_trim: Callable[[int], None] = lambda floor: None
    cuts_count: int = 0
    _due: trio.Event = field(default_factory=trio.Event)
    _disk_first: int = field(init=False)
    _disk_applied: int = 0  # the rows on disk have at least the entries up to this index

    def __post_init__(self) -> None:
        self._disk_first = self.raft.log.first_index

    def has_unflushed_voters(self) -> bool:
        """After a crash, this node would find a change of the voters in its log, and not know if it is committed."""
        row = self.raft.voters_row
        return bool(row.changes) or row.changed_at > self._disk_applied

    def look(self) -> None:
        """Trim the memory when it holds too much. Called on the loop, often; cheap when there is nothing to do."""
        raft, log = self.raft, self.raft.log
        if raft.is_stale or raft.is_installing:
            return
        if raft.voters_row.changed_at > self._disk_applied:
            self._due.set()
        applied_count = raft.last_applied - log.first_index
        # Before it is full: a full log refuses proposals until the next trim.
        is_over = log.entries_bytes > limits.log_bytes_max * 3 // 4 or len(log) > limits.log_entries_max * 15 // 16
        if not is_over and applied_count <= self.keep_entries + self.keep_entries // 2:
            return
        if is_over and applied_count < len(log) // 8 and raft.last_applied < raft.ready_index():
            return  # it is catching up, and would flush the rows for every few entries that it applies
        floor = raft.last_applied - self.keep_entries
        held = self.held_index()
        if is_over:
            floor = max(floor, self._within_bounds())
        elif held is not None:
            floor = min(floor, held)
        if floor > log.first_index:
            self.before_trim(floor)
            log.trim(floor)
        if log.first_index > self._disk_first:
            self._due.set()

    def _within_bounds(self) -> int:
        """The lowest index to trim to, up to the applied one, that leaves half the memory free."""
        raft, log = self.raft, self.raft.log
        left, count = log.entries_bytes, len(log)
        for entry in log.between(log.first_index + 1, raft.last_applied + 1):
            left, count = left - size_of(entry), count - 1
            if left <= limits.log_bytes_max // 2 and count <= limits.log_entries_max // 2:
                return entry[1]
        return raft.last_applied

    async def run(self, flush: Callable[[], None], sync: Sync, wake: Callable[[], None]) -> None:
        """Flush the rows in a thread, then let the disk drop what memory has dropped."""
        while True:
            await self._due.wait()
            self._due = trio.Event()
            applied = self.raft.last_applied
            try:
                await sync(flush)
            except Unavailable:  # a full disk; damage is handled by the store
                await trio.sleep(limits.snapshot_rest_seconds)
                self._due.set()
                continue
            self.flushed(applied)
            wake()

    def flushed(self, index: int) -> None:
        """Every row up to `index` is on disk."""
        self._disk_applied = index
        floor = min(index, self.raft.log.first_index)
        if floor > self._disk_first:
            self._disk_first = floor
            self.cuts_count += 1
            self.raft.log.drop(floor)


async def sweep(store: SnapshotStore, sync: Sync, wait_for_entry: Callable[[], Awaitable[None]]) -> None:
    """Flush the rows in a thread when many were removed, which only applied entries do. Runs until cancelled."""
    while True:
        if store.listed_deletes_count <= limits.listed_deletes_max:
            await wait_for_entry()
        await next_tick(limits.sweep_rows_seconds)
        if store.listed_deletes_count <= limits.listed_deletes_max:
            continue
        try:
            await sync(store.flush)
        except Unavailable:  # a full disk: try later; damage is handled by the store, and ends this node
            await trio.sleep(limits.snapshot_rest_seconds)
