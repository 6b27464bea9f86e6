"""Tells worker processes where they can read a record by themselves.

Invariant: a location is only a hint. The reader verifies what it finds there.
"""

from collections.abc import Callable, Collection
from typing import Final

from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.disks import StoreDisks
from mys3d.blobs.outside import Location
from mys3d.blobs.record import shard_key
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.model.digest import Digest


class Locations:
    def __init__(
        self, directories: BlobDirectories, disks: StoreDisks, likely: Callable[[Digest], list[BlobDirectory]]
    ) -> None:
        """`likely`: the directories in which a read looks for a copy, in its order."""
        self._directories: Final = directories
        self._disks: Final = disks
        self._likely: Final = likely

    def locate(self, digest: Digest) -> Location | None:
        """Return where another process can read a held blob."""
        self._disks.requests_count += 1
        for directory in self._likely(digest):
            if (place := directory.lookups.find(digest)) is not None:
                return bytes(directory.folder), place
        return None

    def locate_shard(self, digest: Digest, number: int) -> Location | None:
        """Return where another process can read a held shard, under the key `record.shard_key(digest, number)`."""
        self._disks.requests_count += 1
        key = shard_key(digest, number)
        for directory in sorted(self._directories.each, key=BlobDirectory.is_stalled):
            if (place := directory.lookups.find(key)) is not None:
                return bytes(directory.folder), place
        return None

    def begin_waking(self, folders: Collection[bytes]) -> None:
        """Wake the directories that another process waits for, so that this node knows of a spin-up."""
        serving = (directory.folder for directory in self._directories.each if folders and directory.offline is None)
        self._directories.world.spindles.begin_waking(folder for folder in serving if bytes(folder) in folders)
