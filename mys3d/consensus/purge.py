"""Removes deleted small bodies from journal and registry, on demand.        Floor: driver. Called by: consensus.

A carried body lies in its entry until the log is cut, and in files of RocksDB until these are compacted. Law: a purge
takes the same steps as these, in the same order, only at once: entries leave the memory, the rows are flushed, whole
segments are removed. So a crash at any moment leaves what a crash can always leave, and the purge may be repeated.
LIMIT: damaged journals and stores that were put aside for a rescue are left as they are.
Source: docs/decisions/0042-small-bodies-travel-in-the-log.md.
"""

from collections.abc import Callable
from dataclasses import dataclass, field

import trio

from mys3d import limits
from mys3d.consensus.install import Installer
from mys3d.consensus.raft import Raft
from mys3d.consensus.snapshot import Snapshots, SnapshotStore
from mys3d.consensus.spilling import Spilling
from mys3d.consensus.ticker import Sync, result_of
from mys3d.errors import Unavailable
from mys3d.messages import Message


@dataclass(slots=True)
class Purge:
    """One purge at a time."""

    raft: Raft
    store: SnapshotStore
    snapshots: Snapshots
    spilling: Spilling
    installer: Installer
    sync: Sync
    wake: Callable[[], None]
    _lock: trio.Lock = field(default_factory=trio.Lock)
    _awaited: Message = field(default_factory=lambda: Message("consensus.another-attempt"))

    async def run(self) -> None:
        """Raises Unavailable."""
        index = self.raft.last_applied
        with trio.move_on_after(limits.purge_seconds):
            async with self._lock:
                while not await self._attempt(index):
                    await self._pause(Message("consensus.another-attempt"))
                return
        raise Unavailable(Message("consensus.not-purged", node=self.raft.node_id, awaited=self._awaited))

    async def _attempt(self, index: int) -> bool:
        """False: it has to be repeated. A snapshot brings the files of another node, with all that is in them."""
        await self._until(lambda: not self.installer.is_busy, Message("consensus.other-snapshot"))
        installs_count = self.installer.installs_count
        if self.raft.log.disk_first_index < index:
            await self._cut_log()
        if self.raft.log.disk_first_index < index:
            return False  # a new leader has replaced entries of the sealed segment
        self._awaited = Message("consensus.files-rewritten")
        await self.sync(self.store.purge)
        await self.snapshots.discard()
        self.spilling.discard()
        await self._until(lambda: not self.spilling.has_dropped_file, Message("consensus.journal-disk"))
        while names := await result_of(self.sync, self.store.unpurged):
            await self._pause(Message("consensus.readers-of", name=names[0]))
        return not self.installer.is_busy and self.installer.installs_count == installs_count

    async def _cut_log(self) -> None:
        """Seal the current segment, and remove it with all before it once their entries are on disk as rows."""
        raft, log = self.raft, self.raft.log
        log.seal()
        await self._dropped()
        stop = log.last_index
        await self._until(
            lambda: raft.last_applied >= min(stop, log.last_index), Message("consensus.entries-committed")
        )
        with trio.move_on_after(limits.purge_followers_seconds):
            await self._until(lambda: self._is_replicated(stop), Message("consensus.other-members"))
        if raft.is_stale or raft.is_installing:
            return
        floor = min(stop, raft.last_applied)
        if floor > log.first_index:
            log.trim(floor)
        await self.sync(self.store.flush)
        if not raft.is_installing:
            log.drop(floor)
            await self._dropped()

    def _is_replicated(self, index: int) -> bool:
        """No connected member would need a snapshot for lack of this entry."""
        raft = self.raft
        return not raft.is_leader() or all(raft.match_index[node] >= index for node in raft.connected)

    async def _dropped(self) -> None:
        self.wake()
        await self._until(lambda: not self.raft.log.is_dropping, Message("consensus.journal-disk"))

    async def _until(self, condition: Callable[[], bool], awaited: Message) -> None:
        while not condition():
            await self._pause(awaited)

    async def _pause(self, awaited: Message) -> None:
        """A purge is rare, so it polls: signals for all that it waits for would cost time in every cycle."""
        self._awaited = awaited
        await trio.sleep(limits.purge_look_seconds)
