"""The disks of this node, and the copies on them.

Invariant: every change is on the roster before its call returns, so it outlasts a restart with the same configuration.
Paths are absolute. A directory is named by `DirectoryUsage.path`, or by the directory around it.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple, NoReturn, Protocol

from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, Partition

# Called with a partition (None: all), and the number of copies that any of its blobs may have lost. 0: none is lost,
# but some may be surplus or in the wrong place.
Suspicion = Callable[[Partition | None, int], None]
IsReferenced = Callable[[Digest], bool]


@dataclass(frozen=True, slots=True)
class NewDisk:
    """A place that could become a directory of this node."""

    path: str  # of the directory: the given path, or `blobs` in it if the others have that name
    disk: str
    device: int  # the same for places on one file system
    size_bytes: int
    room_bytes: int
    doubts: tuple[Message, ...] = ()  # why it is refused unless the operator insists
    is_back: bool = False  # it is the directory that it replaces, with its blobs
    disk_class: str = ""


def refusal_for(*doubts: Message) -> Message:
    """The refusal of a path with these doubts, which says how to override them."""
    # Older command lines take what follows the first ": " for the hint, so no doubt may contain one here.
    listed = (
        Message("disks.same-file-system-in-refusal", **doubt.values) if doubt.is_a("disks.same-file-system") else doubt
        for doubt in doubts
    )
    return Message("disks.doubtful", doubts=tuple(listed))


class Misplaced(NamedTuple):
    """A blob whose copies are not as wanted. If none is lacking or to be moved, one is surplus."""

    blob: BlobRef
    disks_count: int  # in service, that hold it
    lacking_count: int  # copies that further disks in service should have
    moving_count: int  # copies that belong into another directory


class Disks(Protocol):
    """The directories for blobs. A refused change raises Rejected, with a message for the operator:

    INVALID_COMMAND: the path is unknown, foreign or not empty. PRECONDITION_FAILED: a doubt that `insists` overrides.
    STILL_NEEDED: the other directories cannot take the place of this one. If a disk fails, it raises Unavailable.
    """

    @property
    def copies_count(self) -> int:
        """On how many disks each blob is wanted, even if fewer are in service."""
        ...

    def want(self, copies_count: int, mirrors_count: int) -> None:
        """Keep so many copies, from the puts that are running now on. With more than one mirror, every disk keeps the
        reserve for one."""
        ...

    def use_tiers(self, is_on: bool) -> None:
        """Prefer SSDs for small blobs and hard disks for large ones, if there are both. `tidy` moves the others."""
        ...

    async def inspect(self, path: str, replaced: str = "") -> NewDisk:
        """Check a path as `add` or `replace` would, and change nothing."""
        ...

    async def add(self, path: str, capacity_bytes: int | None = None, *, insists: bool = False) -> None:
        """Take a new directory into service. `capacity_bytes` is its weight; None: the size of its file system."""
        ...

    async def replace(self, old: str, new: str, *, insists: bool = False) -> None:
        """Add `new` and remove `old`. The path of a failed directory may be both; if its disk is back, its blobs count
        again."""
        ...

    def check_removal(self, path: str) -> None:
        """Raise what `remove` would, and change nothing."""
        ...

    async def remove(self, path: str) -> None:
        """Begin to empty a directory: it `is_leaving` until `finish_removal`. A failed one is forgotten at once."""
        ...

    def room_if_kept(self, path: str) -> int:
        """The bytes that a directory would take if its removal were cancelled. While it leaves, it reports none."""
        ...

    async def cancel_removal(self, path: str) -> None: ...

    async def finish_removal(self, path: str) -> bool:
        """Give up a directory that is leaving, and delete its files. False: it has blobs or shards, or stays."""
        ...

    @property
    def returned(self) -> frozenset[str]:
        """The directories in service whose disks were mounted after the start, and which the node took back itself."""
        ...

    @property
    def removed(self) -> frozenset[str]:
        """The paths of the latest directories that were removed or replaced, and not added again."""
        ...

    async def release_failed(self) -> None:
        """Close the files of failed directories, so that their disks can be unmounted. They are not read any more."""
        ...

    async def wake(self) -> None:
        """Return when the hard disks in service rotate, have failed or are overdue."""
        ...

    async def check(self) -> None:
        """Read from each disk in service, past the page cache. One that fails goes offline."""
        ...

    def subscribe(self, listener: Callable[[], None]) -> None:
        """Call `listener` on the loop when a directory came, went, failed, or began or ceased to leave. It must not
        raise, block or await."""
        ...

    def subscribe_suspicions(self, listener: Suspicion) -> None:
        """As `subscribe`, whenever the result of a `compare` may be outdated. It is called before `Blobs.usage` shows
        a loss."""
        ...

    def subscribe_unfinished(self, listener: Callable[[Digest], None]) -> None:
        """As `subscribe`, when a put has failed or was cancelled, and its blob `may_lack_copies`."""
        ...

    def subscribe_damage(self, listener: Callable[[BlobRef], None]) -> None:
        """As `subscribe`, when a copy was quarantined, by whichever read. Another disk may still hold the blob."""
        ...

    def may_lack_copies(self, digest: Digest) -> bool:
        """True if a blob is held or being written, and is on fewer disks than wanted."""
        ...

    @property
    def requests_count(self) -> int:
        """Reads and writes of blobs since the start, without those of `copy` and `tidy`."""
        ...

    async def compare(self, partitions: Sequence[Partition], is_referenced: IsReferenced) -> list[Misplaced]:
        """Compare the indexes of all directories. A blob that is being put counts as lacking only if it is
        referenced already: the put makes its copies, raises a suspicion, or is reported as unfinished.

        Raises Unavailable.
        """
        ...

    async def compare_blobs(self, blobs: Sequence[BlobRef]) -> list[Misplaced]:
        """As `compare`, for these blobs and in their order. It is only a hint, because puts may be running."""
        ...

    async def copy(self, blobs: Sequence[BlobRef]) -> None:
        """Make the copies that these blobs lack, without touching them. They are in memory together.

        Raises Unavailable if some could not be made."""
        ...

    async def tidy(self, blobs: Sequence[BlobRef], touch_max: GcEpoch | None) -> None:
        """Move copies to where they belong, and drop the others once those that stay are verified. A blob that was
        touched after `touch_max` (None: every blob) stays on as many disks as it is; beyond two, those that are
        leaving do not count.

        Raises Unavailable if some could not be moved."""
        ...


class NoDisks:
    """For tests in which blobs are in memory: there is one disk, and it stays."""

    copies_count = 1
    requests_count = 0

    def want(self, copies_count: int, mirrors_count: int) -> None:
        self.copies_count = copies_count

    def use_tiers(self, is_on: bool) -> None:
        return

    async def inspect(self, path: str, replaced: str = "") -> NewDisk:
        _refuse()

    async def add(self, path: str, capacity_bytes: int | None = None, *, insists: bool = False) -> None:
        _refuse()

    async def replace(self, old: str, new: str, *, insists: bool = False) -> None:
        _refuse()

    def check_removal(self, path: str) -> None:
        _refuse()

    async def remove(self, path: str) -> None:
        _refuse()

    def room_if_kept(self, path: str) -> int:
        return 0

    async def cancel_removal(self, path: str) -> None:
        _refuse()

    async def finish_removal(self, path: str) -> bool:
        return False

    @property
    def returned(self) -> frozenset[str]:
        return frozenset()

    @property
    def removed(self) -> frozenset[str]:
        return frozenset()

    async def release_failed(self) -> None:
        return

    async def wake(self) -> None:
        return

    async def check(self) -> None:
        return

    def subscribe(self, listener: Callable[[], None]) -> None:
        return

    def subscribe_suspicions(self, listener: Suspicion) -> None:
        return

    def subscribe_unfinished(self, listener: Callable[[Digest], None]) -> None:
        return

    def subscribe_damage(self, listener: Callable[[BlobRef], None]) -> None:
        return

    def may_lack_copies(self, digest: Digest) -> bool:
        return False

    async def compare(self, partitions: Sequence[Partition], is_referenced: IsReferenced) -> list[Misplaced]:
        return []

    async def compare_blobs(self, blobs: Sequence[BlobRef]) -> list[Misplaced]:
        return []

    async def copy(self, blobs: Sequence[BlobRef]) -> None:
        return

    async def tidy(self, blobs: Sequence[BlobRef], touch_max: GcEpoch | None) -> None:
        return


def _refuse() -> NoReturn:
    raise Rejected(Reason.INVALID_COMMAND, Message("disks.in-memory"))
