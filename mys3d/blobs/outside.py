"""Reads volumes from outside the process that owns them.        Floor: blobs (driver). Called by: node.

Law: bytes are verified as in the owner. A record may have moved or gone since it was located, so a failure here says
nothing about the disk: the caller asks the owner.
"""

import os
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from typing import Final, TypeVar

import trio

from mys3d import limits
from mys3d.blobs.index import Place
from mys3d.blobs.joining import Joiner
from mys3d.blobs.reader import Reader, Run
from mys3d.blobs.record import Key, Malformed
from mys3d.blobs.shelf import Shelf
from mys3d.blobs.volume import DiskCalls, Volume, open_volume, path_of
from mys3d.disks.stalls import CallTimer
from mys3d.errors import Damaged
from mys3d.messages import Message
from mys3d.model.digest import Digest
from mys3d.ports import Bytes

T = TypeVar("T")
Location = tuple[bytes, Place]  # the folder of the volumes, and the record


class _Folder(Shelf):
    """Opens volumes for reading when they are first needed. Implements `joining.Disk`."""

    def __init__(self, path: Path) -> None:
        super().__init__(limits.gateway_volumes_open_max)
        self.reader: Final = Reader(self)
        self._threads: Final = trio.CapacityLimiter(limits.blob_reads_waiting_max)  # a hanging disk keeps only its own
        self.calls: Final = CallTimer(time.monotonic)
        self._path: Final = path
        self._opening: Final = threading.Lock()

    def pin(self, number: int) -> Volume | None:
        with self._opening:
            if number not in self:
                self.add(open_volume(path_of(self._path, number), DiskCalls(), os.O_RDONLY))
            return super().pin(number)

    def report_fault(self, cause: Message) -> None:
        """The owner decides that, when it reads the same bytes."""

    def with_reader(self, read: Callable[[Reader, Run], T], run: Run, /) -> T:
        return self.calls.run(read, self.reader, run)

    def is_stalled(self) -> bool:
        return self.calls.is_stalled()

    async def read_in_thread(self, read: Callable[[], T], /) -> T:
        return await trio.to_thread.run_sync(read, limiter=self._threads, abandon_on_cancel=True)

    def close_all(self) -> None:
        with self._opening:
            for number in self.numbers():
                self.retire(number)
        self.close_retired()


class OutsideReader:
    def __init__(self) -> None:
        self._folders: Final[dict[bytes, _Folder]] = {}
        self._joiner: Final = Joiner()

    async def read(self, key: Key, location: Location, start: int, stop: int) -> Bytes | None:
        """Return verified bytes [start, stop), cut to the record's length. None: they cannot be read there."""
        name, place = location
        folder = self._folder(name)
        stop = min(stop, place.length)
        wanted = key, place, min(start, stop), stop
        try:
            data = folder.reader.read_cached(*wanted) if stop - start <= limits.read_piece_bytes_max else None
            if data is None:
                data = await folder.read_in_thread(partial(folder.calls.run, folder.reader.read_waiting, *wanted))
        except (Damaged, Malformed, OSError):
            return None
        return data

    async def join(self, digest: Digest, room: memoryview, locations: Sequence[Location]) -> bool:
        """As `Joiner.join`. A stalled disk is not tried, since each thread that waits for it keeps a whole blob."""
        records = [(self._folder(name), place) for name, place in locations]
        return await self._joiner.join(digest, room, [each for each in records if not each[0].is_stalled()])

    def slow_folders(self) -> tuple[bytes, ...]:
        """Those in which a read may be waiting for a spin-up."""
        waits = ((name, folder.calls.stalled_seconds()) for name, folder in self._folders.items())
        return tuple(name for name, seconds in waits if seconds >= limits.spin_up_others_seconds)

    def _folder(self, name: bytes) -> _Folder:
        if name not in self._folders:
            self._folders[name] = _Folder(Path(os.fsdecode(name)))
        return self._folders[name]

    async def run(self) -> None:
        """Close all files from time to time, until cancelled: an open file keeps the space of a removed volume."""
        while True:
            await trio.sleep(limits.gateway_volume_seconds)
            for folder in list(self._folders.values()):
                await trio.to_thread.run_sync(folder.close_all, abandon_on_cancel=True)
