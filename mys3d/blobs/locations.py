"""Finds the directory from which a record is read, in this process or by a worker process.

Invariant: a location is only a hint. The reader verifies what it finds there.
"""

from collections.abc import Awaitable, Callable, Collection, Iterable
from itertools import filterfalse
from typing import Final, TypeVar

from mys3d import limits
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.index import Place
from mys3d.blobs.outside import Location
from mys3d.blobs.record import Key, shard_key
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.errors import Damaged, Unavailable
from mys3d.model.digest import Digest
from mys3d.model.shards import Slots

T = TypeVar("T")


def likely(directories: BlobDirectories, digest: Digest) -> list[BlobDirectory]:
    """Return the directories in which to look for a blob: as a put chooses them, then stalled and offline ones."""
    if len(directories.each) == 1:
        return directories.each
    order = sorted(directories.lineup().order(digest), key=BlobDirectory.is_stalled)
    return order + [directory for directory in directories.each if directory not in order]


def first_record(directories: Iterable[BlobDirectory], key: Key) -> tuple[BlobDirectory, Place] | None:
    return next(((each, place) for each in directories if (place := each.lookups.find(key)) is not None), None)


def planned_data_shards(
    directories: Iterable[BlobDirectory], digest: Digest, slots: Slots
) -> list[tuple[BlobDirectory, Place]] | None:
    """The data shards of a blob in order, with one lookup each. None: one is not held where the plan has it, or its
    disk may have to spin up for the lookup."""
    named, found = {directory.name: directory for directory in directories}, list[tuple[BlobDirectory, Place]]()
    for number, slot in enumerate(slots[: limits.data_shards_count]):
        directory, key = named.get(slot.place.directory), shard_key(digest, number)
        if directory is None or directory.lookups.may_wait([key]) or (place := directory.lookups.find(key)) is None:
            return None
        found.append((directory, place))
    return found if len(found) == limits.data_shards_count else None


async def read_first(
    directories: BlobDirectories,
    key: Key,
    attempts: Iterable[tuple[BlobDirectory, float]],
    read: Callable[[BlobDirectory, Key, float], Awaitable[T | None]],
) -> T | None:
    """Try each directory for its seconds. Raises Unavailable if the record is still held, or else Damaged."""
    damaged: Damaged | None = None
    refusal: Unavailable | None = None
    for directory, seconds in attempts:
        try:
            if (found := await read(directory, key, seconds)) is not None:
                return found
        except Damaged as error:
            damaged = error
        except Unavailable as error:  # it was closed meanwhile, is slow, or its files cannot be read now
            refusal = error
    if refusal is not None and any(directory.lookups.find(key) is not None for directory in directories.each):
        raise refusal
    if damaged is not None:
        raise damaged
    return None


class Locations:
    def __init__(self, directories: BlobDirectories) -> None:
        self._directories: Final = directories

    def locate(self, digest: Digest) -> Location | None:
        """Return where another process can read a held blob."""
        self._directories.requests_count += 1
        for directory in likely(self._directories, digest):
            if (place := directory.lookups.find(digest)) is not None:
                return bytes(directory.folder), place
        return None

    def locate_shard(self, digest: Digest, number: int) -> Location | None:
        """Return where another process can read a held shard, under the key `record.shard_key(digest, number)`."""
        self._directories.requests_count += 1
        found = first_record(sorted(self._directories.each, key=BlobDirectory.is_stalled), shard_key(digest, number))
        return None if found is None else (bytes(found[0].folder), found[1])

    def locate_planned(self, digest: Digest, slots: Slots) -> list[Location] | None:
        """As `planned_data_shards`, for another process."""
        self._directories.requests_count += 1
        found = planned_data_shards(filterfalse(BlobDirectory.is_stalled, self._directories.each), digest, slots)
        return None if found is None else [(bytes(directory.folder), place) for directory, place in found]

    def begin_waking(self, folders: Collection[bytes]) -> None:
        """Wake the directories that another process waits for, so that this node knows of a spin-up."""
        serving = (directory.folder for directory in self._directories.each if folders and directory.offline is None)
        self._directories.world.spindles.begin_waking(folder for folder in serving if bytes(folder) in folders)
