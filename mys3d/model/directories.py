"""What a node reports about its data directories.

Invariant: these records travel between releases as maps, so a new field has a default that means "not reported".
"""

from dataclasses import dataclass

from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.shards import DirectoryId


@dataclass(frozen=True, slots=True)
class DirectoryUsage:
    """One data directory of a node. Zero for a directory that was never opened."""

    path: str
    device: int  # the same for directories on one file system
    size_bytes: int
    free_bytes: int
    blobs_count: int
    is_writable: bool
    offline: str = ""  # why it is out of service; empty: it is in service
    damages_count: int = 0  # blobs found damaged since the start of the node
    unreadable_volumes_count: int = 0  # kept for a rescue by hand; their blobs count as missing
    spare_bytes: int | None = None  # what the configured capacity leaves; None: there is none
    room_bytes: int = 0  # of new blobs that it can still take; older software does not say it
    reclaimable_bytes: int = 0  # of deleted blobs that still take room in its volumes
    disk: str = ""  # the same for directories that fail together (`devices.disk_of`); empty: it is not known
    is_leaving: bool = False  # an operator removes it: it takes no new blobs, and gives its own to the others
    errors_count: int = 0  # calls to its disk that failed or hung since the start of the node
    held_bytes: int = 0  # that its blobs and shards take
    id: DirectoryId = DirectoryId("")  # noqa: RUF009 # a text. Empty: it is not known
    shards_count: int = 0  # of erasure-coded blobs; `blobs_count` does not include them
    shard_bytes: int = 0  # the part of `held_bytes` that they take
    mount_point: str = ""  # of its file system when it was opened; empty: it is not known
    disk_class: str = ""  # "ssd" or "hdd" (`LocalDisks.class_of`); empty: it is not known

    @property
    def is_hard_disk(self) -> bool:
        return self.disk_class == "hdd"


@dataclass(slots=True)
class DiskCopies:
    """On how many of its own disks a node keeps each blob that it holds."""

    wanted_count: int = 1  # by `survive`, even if the node has fewer disks
    least_count: int = 1  # every blob is known to be on so many disks in service; 1 until that was checked
    is_checking: bool = False  # the disks are being compared, so `least_count` may be too low
    blobs_lacking: int = 0  # known to be on fewer disks than wanted
    bytes_lacking: int = 0  # of the copies that they lack
    bytes_moving: int = 0  # still to be moved between disks, to rebalance or to empty one
    obstacle: str = ""  # why copies cannot be made or moved now
    is_stuck: bool = False  # the cause is a failed attempt, and not a wait that ends by itself
    is_rechecking: bool = False  # no copy lacked before the restart, and the setting and the disks are the same
    awaits_window: bool = False  # `bytes_moving` wait for the maintenance window

    @property
    def cause(self) -> Message:
        """`obstacle` as a record."""
        return recognize(self.obstacle)
