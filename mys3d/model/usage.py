"""What a bucket or a user holds, and how much it may.

Invariant: a quota counts everything that takes space: all versions, unfinished uploads, the trash and snapshots. Bytes
are those that clients see, without copies, and whatever encryption adds or compression saves.
"""

from typing import Final

import msgspec

from mys3d import limits
from mys3d.model.names import Instant

SIZES: Final = tuple(
    size * limits.KIB for size in (1, 64, 256, 512, 1024, 10 * 1024, 64 * 1024, 128 * 1024, 512 * 1024)
)  # as MinIO's dashboard groups them


class Held(msgspec.Struct, array_like=True):
    """The contents of one bucket or of several."""

    objects_count: int = 0
    versions_count: int = 0  # those of the objects included
    markers_count: int = 0
    bytes_count: int = 0  # of all versions
    uploads_count: int = 0  # neither completed nor aborted
    uploads_bytes: int = 0
    trash_count: int = 0
    trash_bytes: int = 0
    sizes: list[int] = msgspec.field(default_factory=lambda: [0] * (len(SIZES) + 1))  # objects below each, and above
    snapshot_count: int = 0  # versions that only snapshots still hold
    snapshot_bytes: int = 0
    saved_bytes: int = 0  # by which compression has made the versions in `bytes_count` smaller

    @property
    def total_count(self) -> int:
        """What a limit of objects is compared with."""
        return self.versions_count + self.uploads_count + self.trash_count + self.snapshot_count

    @property
    def total_bytes(self) -> int:
        return self.bytes_count + self.uploads_bytes + self.trash_bytes + self.snapshot_bytes

    def add(self, other: "Held", sign: int = 1) -> None:
        self.objects_count += sign * other.objects_count
        self.versions_count += sign * other.versions_count
        self.markers_count += sign * other.markers_count
        self.bytes_count += sign * other.bytes_count
        self.uploads_count += sign * other.uploads_count
        self.uploads_bytes += sign * other.uploads_bytes
        self.trash_count += sign * other.trash_count
        self.trash_bytes += sign * other.trash_bytes
        self.snapshot_count += sign * other.snapshot_count
        self.snapshot_bytes += sign * other.snapshot_bytes
        self.saved_bytes += sign * other.saved_bytes
        if any(other.sizes):  # the trash, uploads and snapshots have none
            self.sizes = [own + sign * more for own, more in zip(self.sizes, other.sizes, strict=True)]


class Quota(msgspec.Struct, frozen=True, array_like=True):
    """The limits of a bucket or user. None: there is none of this kind."""

    bytes_max: int | None = None
    objects_max: int | None = None

    def share(self, held: Held) -> float:
        """How much of the nearer limit is used; above 1 when a limit was set below what was there."""
        pairs = ((held.total_bytes, self.bytes_max), (held.total_count, self.objects_max))
        return max((used / most for used, most in pairs if most is not None), default=0.0)


class Point(msgspec.Struct, frozen=True):
    """What a bucket held at one moment."""

    at: Instant
    bytes_count: int  # of all versions


class Trend(msgspec.Struct, frozen=True):
    """How the size of a bucket went. `grown_bytes` and `since` are None while there are fewer than two points."""

    bucket: str
    points: tuple[Point, ...] = ()  # the oldest first
    grown_bytes: int | None = None  # in the last days; below 0: it shrank
    since: Instant | None = None  # when the first count of these days was made
