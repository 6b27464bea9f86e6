"""Keeps lookups of small blobs away from hard disks, and notices when a tier has room again.

Invariant: it does nothing on a node without tiers, and reads a hard disk only to fill the filter of its index.
Source: docs/decisions/0116-ssds-and-hard-disks.md.
"""

import math
from functools import partial
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.lineup import Lineup
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.errors import Unavailable

log = structlog.get_logger("mys3d.blobs")


class Tiers:
    def __init__(self, directories: BlobDirectories) -> None:
        self._directories: Final = directories
        self._changed = trio.Event()
        self._full: set[BlobDirectory] = set()  # blobs that belong there may have gone to the other tier
        directories.on_changes.append(lambda: self._changed.set())  # the event is replaced

    async def run(self) -> None:
        """Until cancelled."""
        while True:
            self._changed = trio.Event()
            await self.look()
            with trio.move_on_after(limits.tier_look_seconds if self._directories.lineup().ssds else math.inf):
                await self._changed.wait()

    async def look(self) -> None:
        lineup = self._directories.lineup()
        self._note_room(lineup)
        for directory in lineup.serving:
            if lineup.ssds and directory not in lineup.ssds:
                await _fill_filter(directory)
            else:
                directory.index.drop_filter()

    def _note_room(self, lineup: Lineup) -> None:
        """The margin keeps a disk at its limit from starting one comparison after the other."""
        spare = {each: each.room_bytes() - lineup.kept_free_bytes(each) for each in lineup.serving if lineup.ssds}
        freed = {d for d in self._full if spare.get(d, -1) >= d.size_bytes * limits.tier_margin_percent // 100}
        self._full = {directory for directory, room in spare.items() if room < 0 or directory in self._full} - freed
        if freed:
            self._directories.suspect(None, 0)


async def _fill_filter(directory: BlobDirectory) -> None:
    """Give an index a filter, unless it has one or is too large. After a failure, a later call begins again."""
    index = directory.index
    if index.has_filter or index.blobs_count > limits.index_filter_blobs_max:
        return
    try:
        start = await directory.reads.read_in_thread(partial(index.fill_filter, None))
        while start is not None:
            start = await directory.reads.read_in_thread(partial(index.fill_filter, start))
    except Unavailable as error:
        log.info("blobs.no_filter", folder=str(directory.folder), why=str(error))
