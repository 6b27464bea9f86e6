"""What the registry answers.        Floor: registry (pure). Called by: engine, operations, consensus.

Law: an outcome is a function of the log alone, is kept as a row for at least 200,000 entries, and never changes.
"""

from collections.abc import Sequence

import msgspec

from mys3d.errors import Reason, Rejected
from mys3d.model.body import BlobRef
from mys3d.model.changes import Happened, Requester
from mys3d.model.cluster_time import Correction, Reading, time_for
from mys3d.model.digest import Digest
from mys3d.model.names import BodyId, BucketId, Instant, LogIndex, ObjectKey, UploadId, VersionId
from mys3d.model.objects import Version


class Carried(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A small body that travels in the log. It is one blob."""

    format: int
    digest: Digest
    data: bytes


class Effects(msgspec.Struct, frozen=True):
    """What one entry did, for the observers of this node. Rules add to it where they write the rows."""

    changes: list[Happened] = []  # of objects, in order
    new_blobs: list[BlobRef] = []  # that were pushed for it; other bodies may have named them before
    carried: list[Carried] = []
    converted: list[BlobRef] = []  # whose form it changed
    unnamed: list[Digest] = []  # that lost their last reference; it may have named them again afterwards
    # In buckets with snapshots: each key whose live row it wrote, silently too, with the newest snapshot.
    since_snapshot: list[tuple[BucketId, int, ObjectKey]] = []
    swept: list[tuple[BucketId, Sequence[int]]] = []  # a bucket that has lost snapshots, with the ids of the others
    default_locks: list[BucketId] = []  # buckets whose default retention it gave to a version


class Moment(msgspec.Struct, frozen=True):
    """The place in the log at which a command is applied, and the registry's clock there. Rules know no other time."""

    index: LogIndex
    now: Instant  # the date for new rows; expiry uses `trusted`
    effects: Effects = msgspec.field(default_factory=Effects)
    requester: Requester | None = None  # for events; None: the entry does not name one
    is_silent: bool = False  # its changes of objects cause no events
    reading: Reading | None = None  # None: below level 5, where `now` is the only time
    latest: Instant = Instant(0)  # the latest date that was ever given; 0: it is `now`
    corrections: tuple[Correction, ...] = ()

    @property
    def trusted(self) -> Instant:
        """Locks end and data expires by this time."""
        return self.now if self.reading is None else self.reading.trusted

    def time_for(self, date: int) -> Instant:
        """As `trusted`, for something whose duration began at this date."""
        return time_for(date, self.trusted, self.corrections)

    def is_locked(self, version: Version, *, bypasses: bool = False) -> bool:
        """True while a retention or a legal hold protects the version. `bypasses`: as in `Lock.forbids`."""
        return version.lock is not None and version.lock.forbids(self.time_for(version.arrived_at), bypasses=bypasses)

    @property
    def counted(self) -> Instant:
        return self.now if self.reading is None else self.reading.counted

    @property
    def is_unconfirmed(self) -> bool:
        return self.reading is not None and self.reading.offset_ms != 0


class BucketMade(msgspec.Struct, frozen=True, array_like=True, tag="mb"):
    bucket: BucketId


class BodyStaged(msgspec.Struct, frozen=True, array_like=True, tag="stage"):
    body: BodyId


class UploadBegun(msgspec.Struct, frozen=True, array_like=True, tag="begun"):
    upload: UploadId


class PartPut(msgspec.Struct, frozen=True, array_like=True, tag="part"):
    modified_at: Instant


class VersionPut(msgspec.Struct, frozen=True, array_like=True, tag="put"):
    version: VersionId
    modified_at: Instant
    is_null: bool


class ObjectAppended(msgspec.Struct, frozen=True, array_like=True, tag="append"):
    etag: str


class VersionRemoved(msgspec.Struct, frozen=True, array_like=True, tag="rm"):
    """What became of one key. `existed` is False when there was nothing to remove."""

    key: ObjectKey
    existed: bool
    version: VersionId | None = None  # that was removed for good, when one was named
    marker: VersionId | None = None  # that was made
    is_null: bool = False  # of the marker that was made
    was_marker: bool = False  # what was removed for good
    reason: Reason | None = None  # why nothing was done; None: it was
    detail: str = ""


class VersionsRemoved(msgspec.Struct, frozen=True, array_like=True, tag="rms"):
    removed: tuple[VersionRemoved, ...]


Detail = (
    BucketMade | BodyStaged | UploadBegun | PartPut | VersionPut | VersionRemoved | VersionsRemoved | ObjectAppended
)


class Applied(msgspec.Struct, frozen=True, array_like=True):
    """The command took effect at this log index."""

    index: LogIndex
    detail: Detail | None = None


Outcome = Applied | Rejected
