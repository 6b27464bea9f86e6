"""Runs the background work of the blob store: holes, compaction, probes, and reopening directories.

Invariant: one volume is compacted at a time, because directories may share a disk, and so its reserve.
"""

from collections.abc import Callable, Sequence
from typing import Final

import trio

from mys3d import limits
from mys3d.blobs import compaction
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.late import take_back_late_disks
from mys3d.blobs.serving import compactor
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.blobs.tiers import Tiers
from mys3d.blobs.watching import watch
from mys3d.messages import Message
from mys3d.runtime.ticks import next_tick


class Maintenance:
    def __init__(self, directories: BlobDirectories, tiers: Tiers, is_quiet: Callable[[], bool]) -> None:
        self._directories: Final = directories
        self._tiers: Final = tiers
        self._is_quiet: Final = is_quiet
        self._compacting: Final = trio.Lock()
        self._background = trio.CancelScope()  # around the compaction that no one has asked for

    async def run(self, hours: compaction.Hours | None) -> None:
        """Free the space of forgotten blobs, by holes at once and by compaction in time, and watch the disks."""
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._sweep)
            nursery.start_soon(self._compact, hours)
            nursery.start_soon(watch, self._directories, self._is_quiet)
            nursery.start_soon(take_back_late_disks, self._directories)
            nursery.start_soon(self._tiers.run)

    async def _rest(self) -> None:
        await next_tick(limits.quiet_disk_seconds if self._is_quiet() else limits.reclaim_seconds)

    async def _sweep(self) -> None:
        while True:
            await self._rest()
            for directory in self._directories.each:
                await compactor.punch_dead(directory)
            await self._directories.reopen_some()

    async def _compact(self, hours: compaction.Hours | None) -> None:
        looked_at = trio.current_time()
        while True:
            await self._rest()
            staying = [each for each in self._directories.each if each.offline is None and not each.is_leaving]
            pressures = {directory: directory.storage.space().pressure for directory in staying}
            pause_seconds = (1 - max(pressures.values(), default=0)) * limits.compaction_pause_seconds
            if trio.current_time() - looked_at >= pause_seconds:
                looked_at = trio.current_time()
                await self._compact_each(sorted(pressures, key=pressures.__getitem__, reverse=True), hours)

    async def _compact_each(self, directories: Sequence[BlobDirectory], hours: compaction.Hours | None) -> None:
        """Give each directory a limited turn, so that one with much to do does not keep a full one waiting."""
        requests_count = self._directories.requests_count

        def may_hurry() -> bool:
            nonlocal requests_count
            before, requests_count = requests_count, self._directories.requests_count
            return hours is not None and hours.is_in_window() and before == requests_count

        async with self._compacting:
            with trio.CancelScope() as self._background:
                for directory in directories:
                    if hours is not None and await hours.must_wait():
                        return
                    await compactor.compact(directory, seconds=limits.compaction_pause_seconds, may_hurry=may_hurry)

    async def reclaim(self, *, purges: bool) -> list[Message]:
        self._background.cancel()  # it is slow on purpose; what it has copied stays copied
        async with self._compacting:
            goal = compaction.PURGE if purges else compaction.RECLAIM
            blockers = [await compactor.compact(directory, goal) for directory in self._directories.each]
        blockers += [Message("reclaim.disk-offline", path=folder) for folder in self._directories.absent]
        if purges:
            unreadable = [each.folder for each in self._directories.each if each.storage.unreadable_count]
            blockers += [Message("reclaim.unreadable-volumes", path=folder) for folder in unreadable]
        return [blocker for blocker in blockers if blocker]
