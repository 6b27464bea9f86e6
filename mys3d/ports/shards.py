"""The shards of erasure-coded blobs, on this node and on others.        Floor: ports. Kept by: blobs, peers, duties.

Each record of a shard, that is one number of one blob in one directory, has a touch of its own. Touching it does not
touch a copy of the blob, another shard, or the same shard in another directory.
"""

import math
from collections.abc import Callable, Sequence, Set
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import HIGHEST, LOWEST, Digest
from mys3d.model.names import GcEpoch, NodeId, Partition
from mys3d.model.shards import DirectoryId, Fingerprinted, FoundShard, Shard, ShardAt, Slots

Placed = tuple[DirectoryId, Shard]
ShardNumbers = dict[Digest, int]  # the shards of each blob in one directory: bit N stands for shard N


class StoredShard(NamedTuple):
    """A record that takes room in a directory in service."""

    at: ShardAt
    length: int  # of the shard
    is_held: bool  # False: it is damaged


class ReadTogether(NamedTuple):
    blobs: dict[BlobRef, bytes | memoryview]  # verified
    fingerprints: dict[Digest, list[Fingerprinted]]  # of all records of each blob


class ShardHolder(Protocol):
    """The shards of one node. Every call raises Unavailable if that node cannot be reached."""

    async def put(self, shards: Sequence[Placed], touch: GcEpoch) -> None:
        """Make each shard durable in its directory, and touch it. One that is held and verified is not written again.

        Raises Unavailable (a directory is unknown, full or out of service) or Damaged (the bytes changed on their way
        to another node). Some shards may be held then."""
        ...

    async def have(self, shards: Sequence[ShardAt], touch: GcEpoch) -> tuple[bool, ...]:
        """For each of up to `limits.shard_questions_max` shards: is it durable in that directory, which is in service,
        and verified within the last 24 hours? It is verified now if it was not. Those that are held are touched."""
        ...

    async def read(self, digest: Digest, number: int, start: int, stop: int) -> bytes | memoryview | None:
        """Verified bytes [start, stop) of a shard, cut to its length, from any directory, even one that is out of
        service. None: it is not here. Raises Damaged and Unavailable, as `Blobs.read` does."""
        ...

    async def read_whole(self, digest: Digest, number: int) -> Shard | None:
        """As `read`, with the stored digests of its pieces, so that it can be put elsewhere."""
        ...

    async def find(self, digests: Sequence[Digest], *, examines: bool = False) -> tuple[FoundShard, ...]:
        """All records of shards of up to `limits.form_blobs_max` blobs, in any directory. Nothing is touched.

        `examines`: read each again from its disk, past the cache. Otherwise GOOD means only that it is held."""
        ...

    async def fingerprints(self, digest: Digest) -> tuple[Fingerprinted, ...]:
        """Of each record of this blob that `read` could use. Only headers are read."""
        ...

    async def quarantine(self, wrong: Fingerprinted) -> None:
        """Treat a record as damaged, if it has this fingerprint: it may have been rebuilt since it was judged.

        Raises Unavailable if it can still be read, because its directory is full or out of service."""
        ...


class Shards(ShardHolder, Protocol):
    """The shards in this node's directories. `Blobs.verify`, `reclaim` and `usage` cover them too."""

    async def join(self, digest: Digest, room: memoryview, slots: Slots = ()) -> bool:
        """Fill `room`, which has the length of a blob, from its data shards, and compare it with the digest.

        `slots` are looked in first. False: a shard is missing, damaged or cannot be read now, and `read` finds out
        which. After that, and after a cancellation, `room` may still be written to."""
        ...

    async def read_all(self, wanted: Sequence[tuple[Digest, int]]) -> dict[tuple[Digest, int], bytes | memoryview]:
        """Whole verified shards by blob and number, with one step for each directory. The caller bounds the memory.

        Any may be left out if one is missing, damaged or cannot be read now, and `read` finds out which."""
        ...

    async def read_together(self, joined: Sequence[BlobRef], fingerprinted: Sequence[Digest] = ()) -> ReadTogether:
        """As `join` for some blobs and `fingerprints` for some, with one step for each directory.

        The caller bounds the memory. Any may be left out if a shard is missing, damaged or cannot be read now."""
        ...

    def holds(self, at: ShardAt) -> bool: ...

    def records_of(self, *digests: Digest) -> list[StoredShard]:
        """From the indexes, ordered by digest. Blobs in that order share their reads. May be called in any thread."""
        ...

    def stored(
        self, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST, only: DirectoryId | None = None
    ) -> list[StoredShard]:
        """Of one partition, from `first` to `last`, ordered by digest. May be called in any thread.

        `only`: the directory to look in. None: all."""
        ...

    def numbers(
        self,
        partition: Partition,
        first: Digest = LOWEST,
        last: Digest = HIGHEST,
        only: DirectoryId | None = None,
        *,
        is_held: bool = False,
    ) -> dict[DirectoryId, ShardNumbers]:
        """As `stored`, at a fraction of its cost, for walks over all blobs. `is_held`: without damaged records."""
        ...

    def touched(self, at: ShardAt) -> GcEpoch:
        """As `Blobs.touched`, for one record."""
        ...

    def forget(self, shards: Sequence[ShardAt], touch_max: GcEpoch) -> list[ShardAt]:
        """As `Blobs.forget`, for each of these records. Return those that were held, and are gone."""
        ...

    def watching(self, shards: Sequence[ShardAt]) -> AbstractContextManager[Set[ShardAt]]:
        """Yield a set of these records. Each leaves it as soon as a `put` or `have` of it begins."""
        ...

    def subscribe_losses(self, listener: Callable[[Digest | None], None]) -> None:
        """Call `listener` on the loop when a shard of this blob was found damaged. None: a directory has failed, gone
        or come, so that any shard may be affected. It must not raise, block or await."""
        ...


class NoShards:
    """For tests in which no blob is coded."""

    async def put(self, shards: Sequence[Placed], touch: GcEpoch) -> None:
        raise Unavailable("this node has no directory for shards")

    async def have(self, shards: Sequence[ShardAt], touch: GcEpoch) -> tuple[bool, ...]:
        return (False,) * len(shards)

    async def read(self, digest: Digest, number: int, start: int, stop: int) -> bytes | memoryview | None:
        return None

    async def read_whole(self, digest: Digest, number: int) -> Shard | None:
        return None

    async def find(self, digests: Sequence[Digest], *, examines: bool = False) -> tuple[FoundShard, ...]:
        return ()

    async def fingerprints(self, digest: Digest) -> tuple[Fingerprinted, ...]:
        return ()

    async def read_together(self, joined: Sequence[BlobRef], fingerprinted: Sequence[Digest] = ()) -> ReadTogether:
        return ReadTogether({}, {})

    async def quarantine(self, wrong: Fingerprinted) -> None:
        return

    async def join(self, digest: Digest, room: memoryview, slots: Slots = ()) -> bool:
        return False

    async def read_all(self, wanted: Sequence[tuple[Digest, int]]) -> dict[tuple[Digest, int], bytes | memoryview]:
        return {}

    def holds(self, at: ShardAt) -> bool:
        return False

    def records_of(self, *digests: Digest) -> list[StoredShard]:
        return []

    def stored(
        self, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST, only: DirectoryId | None = None
    ) -> list[StoredShard]:
        return []

    def numbers(
        self,
        partition: Partition,
        first: Digest = LOWEST,
        last: Digest = HIGHEST,
        only: DirectoryId | None = None,
        *,
        is_held: bool = False,
    ) -> dict[DirectoryId, ShardNumbers]:
        return {}

    def touched(self, at: ShardAt) -> GcEpoch:
        return GcEpoch(0)

    def forget(self, shards: Sequence[ShardAt], touch_max: GcEpoch) -> list[ShardAt]:
        return []

    def watching(self, shards: Sequence[ShardAt]) -> AbstractContextManager[Set[ShardAt]]:
        return nullcontext(frozenset())

    def subscribe_losses(self, listener: Callable[[Digest | None], None]) -> None:
        return


@dataclass(slots=True)
class ShardWrites:
    """What the uploads of a single machine share."""

    places: trio.Semaphore = field(default_factory=lambda: trio.Semaphore(limits.shard_writes_max))
    paused_until: float = -math.inf  # on the clock of trio


@dataclass(slots=True)
class CodingStatus:
    """What a node reports about erasure coding. It travels as a map, and the defaults mean that nothing is coded."""

    # Kept by the repair of shards. It refers to the slots of this node in directories that are in service.
    plan_number: int = 0  # of the plan that the next figures refer to
    is_checking: bool = False  # after a start or a loss: it does not know yet which shards of `base` slots it lacks
    lacking: dict[DirectoryId, bytes] = field(default_factory=dict)  # a bit for each partition with such a shard
    shards_missing: int = 0  # how many of them are known
    bytes_missing: int = 0
    bytes_coming: int = 0  # estimated, of the slots that it gains in moving partitions
    repair_obstacle: str = ""  # why the last attempt failed; empty: it did not
    awaits_window: bool = False  # all that it has to fetch is moved only in the maintenance window

    # From `ports.suspects`. It refers to what this node has found, on any node.
    suspects_count: int = 0
    undecodable_count: int = 0  # of those
    wrong_holders: tuple[NodeId, ...] = ()  # that may have the wrong shards of the others
    wrong: dict[DirectoryId, bytes] = field(default_factory=dict)  # as `lacking`, for shards that are proven wrong

    # Kept by the conversion. It refers to the partitions that this node converts.
    bytes_to_convert: int = 0  # of blobs that do not have the form of the goal, including those that are too young
    is_counting: bool = False  # `bytes_to_convert` is incomplete
    conversion_obstacle: str = ""  # why it waits; empty: it does not

    # Kept by the copying between disks.
    awaits_conversion: bool = False  # large blobs are on too few disks here, and stay so until they are coded

    # Kept by the emptying of directories that are being removed, and that the plan no longer names.
    unconfirmed_count: int = 0  # blobs whose old shards stay, because a wanted place has not confirmed its part
    emptying_obstacle: str = ""  # why the last pass failed; empty: it did not

    # Kept by the planner, on the leader.
    planning_obstacle: str = ""  # why the plan that the hardware calls for cannot be made; empty: it is in force
