"""A machine with several disks, each of which can be full, fail or hang. A disk is the directory /mnt/NAME, and those
whose names begin with the same letter are one drive."""

import errno
import os
import threading
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

from mys3d import limits
from mys3d.blobs import record
from mys3d.blobs.disks import StoreDisks
from mys3d.blobs.locations import likely
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.blobs.space import Space
from mys3d.blobs.store import BlobStore, Folder
from mys3d.blobs.volume import DiskCalls
from mys3d.disks.local import Host, LocalDisks
from mys3d.filesystem import durable
from mys3d.limits import MIB
from mys3d.messages import verbatim
from mys3d.model.digest import Digest, digest_of, partition_of
from mys3d.model.names import GcEpoch
from mys3d.ports import Misplaced
from tests.harness import waiting

CLUSTER = b"cluster of tests"
EPOCH = GcEpoch(5)


def data_of(number: int) -> bytes:
    return b"blob %d" % number


def name_of(number: int) -> Digest:
    return digest_of(data_of(number))


def unreferenced(_: Digest) -> bool:
    return False


until = partial(waiting.until, seconds=20, pause=0.002)  # for threads, in real time


def take_offline(disks: StoreDisks, path: str, why: str) -> None:
    """As an error of its disk does. Nothing happens to a directory that is out of service already."""
    for directory in disks._directories.each:
        if directory.offline is None and Path(path) in (directory.folder, directory.folder.parent):
            directory.storage.report_fault(verbatim(why))


def local_disks(monotonic: Callable[[], float], disk_of: Callable[[Path], str] | None = None, classes=()) -> LocalDisks:
    """The disks of a host that has this clock, and names its disks in this way."""
    host = Host()
    host.monotonic, host.disk_of = monotonic, disk_of or host.disk_of
    return LocalDisks((), classes, host)


class Machine:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.full: set[str] = set()
        self.failing: set[str] = set()
        self.hanging: dict[str, threading.Event] = {}  # syncs wait for these
        self.waiting: set[str] = set()  # disks on which one does
        self.now = 0.0
        self.disk_class = "ssd"
        self.classes: dict[Path, str] = {}  # of the disks that differ from that
        self.disk_of: Callable[[Path], str] = lambda path: self._name_of(path)[:1] or "system"
        self.blobs: BlobStore
        (root / "data").mkdir(exist_ok=True)

    def path(self, name: str) -> str:
        return str(self.root / "mnt" / name)

    def folder(self, name: str) -> Path:
        return self.root / "mnt" / name / "blobs"

    @asynccontextmanager
    async def started(self, names: Sequence[str], copies_count: int = 2, **more: object) -> AsyncIterator[BlobStore]:
        self.blobs = BlobStore(
            [Folder(self.folder(name)) for name in names],
            CLUSTER,
            roster=durable.Folder(self.root / "data"),
            copies_count=copies_count,
            calls=DiskCalls(sync=self._sync),
            space=self._space,
            local_disks=local_disks(
                lambda: self.now, self.disk_of, ((self.root, self.disk_class), *self.classes.items())
            ),
            **more,
        )
        async with self.blobs:
            try:
                yield self.blobs
            finally:
                for event in self.hanging.values():
                    event.set()

    def _name_of(self, path: Path) -> str:
        mnt = self.root / "mnt"
        return path.relative_to(mnt).parts[0] if mnt in path.parents else ""

    def _space(self, path: Path) -> Space:
        name = self._name_of(path)
        return Space(512 * MIB, 0 if name in self.full else 300 * MIB, int.from_bytes(name.encode()))

    def _sync(self, fd: int) -> None:
        name = self._name_of(Path(os.readlink(f"/proc/self/fd/{fd}")))
        if name in self.hanging:
            self.waiting.add(name)
            self.hanging[name].wait()
        if name in self.failing:
            raise OSError(errno.EIO, os.strerror(errno.EIO))

    def directory(self, name: str) -> BlobDirectory:
        return next(directory for directory in self.blobs.directories if directory.folder == self.folder(name))

    def holders(self, number: int) -> list[str]:
        found = (
            directory for directory in self.blobs.directories if directory.lookups.find(name_of(number)) is not None
        )
        return sorted(self._name_of(directory.folder) for directory in found)

    def preferred(self, number: int) -> list[str]:
        return [self._name_of(directory.folder) for directory in likely(self.blobs._directories, name_of(number))]

    def states(self) -> dict[str, str]:
        """Why each directory is out of service."""
        return {self._name_of(Path(each.path)): each.offline for each in self.blobs.usage().directories}

    async def put(self, number: int, touch: int = EPOCH, disks_min: int = 1) -> None:
        await self.blobs.put(name_of(number), [data_of(number)], GcEpoch(touch), disks_min)

    async def fill(self, count: int) -> None:
        await self.blobs.put_many([(name_of(number), data_of(number)) for number in range(count)], EPOCH)

    async def read(self, number: int) -> object:
        return await self.blobs.read(name_of(number), 0, limits.blob_bytes_max)

    async def misplaced(self, count: int) -> list[Misplaced]:
        partitions = sorted({partition_of(name_of(number)) for number in range(count)})
        return await self.blobs.disks.compare(partitions, unreferenced)

    async def tidy(self, count: int, touch_max: int | None = EPOCH) -> None:
        found = [each.blob for each in await self.misplaced(count)]
        await self.blobs.disks.tidy(found, None if touch_max is None else GcEpoch(touch_max))

    def rot(self, name: str, number: int) -> None:
        directory = self.directory(name)
        place = directory.lookups.find(name_of(number))
        assert place is not None
        os.pwrite(directory.storage.shelf[place.volume].fd, b"?", place.offset + record.header_bytes(place.length))
        directory.reads._verified.discard(name_of(number))  # as after a day

    def suspicions(self) -> list[tuple[int | None, int]]:
        heard: list[tuple[int | None, int]] = []
        self.blobs.disks.subscribe_suspicions(lambda partition, count: heard.append((partition, count)))
        return heard
