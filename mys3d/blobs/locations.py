"""Tells worker processes where they can read a record by themselves.

Invariant: a location is only a hint. The reader verifies what it finds there.
"""

from collections.abc import Callable, Collection
from typing import Final

from mys3d.blobs.depots import Depots
from mys3d.blobs.disks import StoreDisks
from mys3d.blobs.outside import Location
from mys3d.blobs.record import shard_key
from mys3d.blobs.serving.depot import Depot
from mys3d.model.digest import Digest


class Locations:
    def __init__(self, depots: Depots, disks: StoreDisks, likely: Callable[[Digest], list[Depot]]) -> None:
        """`likely`: the directories in which a read looks for a copy, in its order."""
        self._depots: Final = depots
        self._disks: Final = disks
        self._likely: Final = likely

    def locate(self, digest: Digest) -> Location | None:
        """Return where another process can read a held blob."""
        self._disks.requests_count += 1
        for depot in self._likely(digest):
            if (place := depot.lookups.find(digest)) is not None:
                return bytes(depot.folder), place
        return None

    def locate_shard(self, digest: Digest, number: int) -> Location | None:
        """Return where another process can read a held shard, under the key `record.shard_key(digest, number)`."""
        self._disks.requests_count += 1
        key = shard_key(digest, number)
        for depot in sorted(self._depots.each, key=Depot.is_stalled):
            if (place := depot.lookups.find(key)) is not None:
                return bytes(depot.folder), place
        return None

    def begin_waking(self, folders: Collection[bytes]) -> None:
        """Wake the directories that another process waits for, so that this node knows of a spin-up."""
        serving = (depot.folder for depot in self._depots.each if folders and depot.offline is None)
        self._depots.world.spindles.begin_waking(folder for folder in serving if bytes(folder) in folders)
