"""Orders the blob directories in service by where a blob belongs.

Invariant: a directory that is leaving comes last, and gets a blob only if the others are too few disks.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from mys3d import limits
from mys3d.blobs.rendezvous import disks_count, ordered
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.model.digest import Digest
from mys3d.placement import tiers


@dataclass(frozen=True, slots=True)
class Lineup:
    """The directories in service at one moment. May be used by any thread."""

    serving: tuple[BlobDirectory, ...]
    disks_count: int
    copies_count: int  # that the disks in service allow
    candidates: tuple[tuple[bytes, int], ...]  # id and weight of each; one that is leaving comes last for every blob
    ssds: frozenset[BlobDirectory] = frozenset()  # the tier of small blobs. Empty: there are no tiers
    large_candidates: tuple[tuple[bytes, int], ...] = ()  # with tiers, `candidates` is for small blobs

    def order(self, digest: Digest, length: int = 0) -> list[BlobDirectory]:
        """Where the copies of a blob belong, best first. Without a length, where to look for one."""
        is_large = bool(self.ssds) and not tiers.is_small(length)
        candidates = self.large_candidates if is_large else self.candidates
        order = [self.serving[position] for position in ordered(digest, candidates)]
        if self.ssds:
            order.sort(key=lambda directory: (directory.is_leaving, (directory in self.ssds) == is_large))
        return order

    def writing_order(self, digest: Digest, length: int) -> list[BlobDirectory]:
        """As `order`, but an SSD that has only the room for the metadata left comes after the other disks."""
        order = self.order(digest, length)
        if self.ssds:
            full = [d for d in order if d in self.ssds and not _has_headroom(d)]
            order.sort(key=lambda directory: (directory.is_leaving, directory in full))
        return order

    def kept_free_bytes(self, directory: BlobDirectory) -> int:
        """The room that a directory must have for blobs to be moved there although they have another place."""
        percent = limits.ssd_headroom_percent + limits.tier_margin_percent
        return directory.size_bytes * (percent if directory in self.ssds else limits.rebalance_room_percent) // 100

    def takers(self, count: int) -> Sequence[BlobDirectory]:
        """Those that get new blobs: one that is leaving only if the others are too few disks for `count` copies."""
        staying = [directory for directory in self.serving if not directory.is_leaving]
        return staying if disks_count(staying) >= count else self.serving


def _has_headroom(ssd: BlobDirectory) -> bool:
    """The disk is asked only if the last write has left less."""
    storage, headroom_bytes = ssd.storage, tiers.headroom_bytes(ssd.size_bytes)
    return storage.last_room_bytes >= headroom_bytes or storage.space().disk_room_bytes >= headroom_bytes
