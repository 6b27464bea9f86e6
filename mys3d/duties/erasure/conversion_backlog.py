"""Which blobs this node has to convert, and when.

New blobs wait in a bounded queue until they are old enough. All others are *owed* by their partition, which is scanned
for them once the last blob of unknown age in it is old enough. If such blobs keep coming, or the node keeps restarting,
it is scanned after twice that time at the latest.
"""

import math
from collections import OrderedDict
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from itertools import islice, takewhile
from typing import Final

from mys3d import limits
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import Partition
from mys3d.model.shards import Goal
from mys3d.ports import Ports


@dataclass(slots=True)
class Owed:
    """A partition with blobs to convert that are not in the queue. Times are monotonic."""

    since: float
    is_counted: bool = False
    bytes_count: int = 0
    added_bytes: int = 0  # of those, since its last scan began
    retry_at: float = -math.inf
    attempt: int = 0
    obstacle: Message | None = None
    failing_since: float = math.inf  # blobs of it were deferred in every attempt since then
    is_passing: bool = False  # the obstacle is a failure that the next attempt may not have, and is not reported yet


class ConversionBacklog:
    """Keeps the figures of the conversion in `ports.coding`. Nothing here awaits."""

    def __init__(self, ports: Ports) -> None:
        self.goal = Goal.NONE
        self.own: frozenset[Partition] = frozenset()  # those that this node converts
        self.age_seconds = 0.0  # from which on a blob is converted
        self.owed: Final[dict[Partition, Owed]] = {}
        self.young: Final[OrderedDict[Digest, tuple[BlobRef, float]]] = OrderedDict()  # with its time, oldest first
        self._ports: Final = ports
        self._young_bytes = 0
        self._unknown_at = [ports.clock.monotonic()] * limits.partitions_count  # of the newest blob outside the queue

    def follow(self, goal: Goal, own: frozenset[Partition], since: float) -> None:
        """Partitions that are new to this node, or to this goal, are owed from `since` on."""
        kept = self.own & own if goal is self.goal else frozenset()
        for blob, at in [each for each in self.young.values() if partition_of(each[0].digest) not in kept]:
            self._drop_young(blob)
            self.note_unknown(blob, at)
        for partition in [partition for partition in self.owed if partition not in kept]:
            del self.owed[partition]
        self.owed.update({partition: Owed(since) for partition in sorted(own - kept)})
        self.goal, self.own = goal, own
        self.publish()

    def doubt(self) -> None:
        """A snapshot has replaced the rows: any blob may be new."""
        now = self._ports.clock.monotonic()
        self._unknown_at = [now] * limits.partitions_count
        for partition in sorted(self.own):
            self.owed[partition] = Owed(self.owed[partition].since if partition in self.owed else now)
        self.publish()

    def note_unknown(self, blob: BlobRef, at: float) -> None:
        """A blob was written at this time, and is not queued."""
        partition = partition_of(blob.digest)
        self._unknown_at[partition] = max(self._unknown_at[partition], at)

    def add(self, blob: BlobRef) -> None:
        """A blob of an own partition was written in the form that the goal does not want."""
        self._drop_young(blob)
        now = self._ports.clock.monotonic()
        if len(self.young) < limits.conversion_queue_max:
            self.young[blob.digest] = (blob, now)
            self._young_bytes += blob.length
            self._ports.coding.bytes_to_convert += blob.length
        else:
            self.note_unknown(blob, now)
            self._owe(blob)
            self._ports.coding.bytes_to_convert += blob.length

    def settle(self, blob: BlobRef) -> None:
        """A blob is converted or deleted."""
        owed = self.owed.get(partition_of(blob.digest))
        if not self._drop_young(blob) and owed is not None:
            size = min(blob.length, owed.bytes_count - owed.added_bytes)
            owed.bytes_count -= size
            self._ports.coding.bytes_to_convert -= size

    def defer(self, blob: BlobRef, why: Message | None) -> None:
        """Leave a blob to the next scan of its partition."""
        at = self.young[blob.digest][1] if blob.digest in self.young else -math.inf
        self.settle(blob)
        if partition_of(blob.digest) in self.own:
            self.note_unknown(blob, at)
            owed = self._owe(blob)
            now = self._ports.clock.monotonic()
            owed.obstacle, owed.failing_since = why, min(owed.failing_since, now) if why else math.inf
            owed.is_passing = now - owed.failing_since < limits.conversion_failing_seconds
            self._ports.coding.bytes_to_convert += blob.length

    def lift(self, obstacle: Message) -> None:
        """An obstacle has gone, so the partitions that it held up are due again."""
        for owed in self.owed.values():
            if owed.obstacle == obstacle:
                owed.obstacle, owed.retry_at = None, -math.inf
        self.publish()

    def lift_all(self) -> None:
        """While no one checks the obstacles, none may be reported: they may have gone."""
        for owed in self.owed.values():
            owed.obstacle, owed.retry_at, owed.failing_since = None, -math.inf, math.inf

    def _owe(self, blob: BlobRef) -> Owed:
        owed = self.owed.setdefault(partition_of(blob.digest), Owed(self._ports.clock.monotonic(), is_counted=True))
        owed.bytes_count += blob.length
        owed.added_bytes += blob.length
        return owed

    def _drop_young(self, blob: BlobRef) -> bool:
        if self.young.pop(blob.digest, None) is None:
            return False
        self._young_bytes -= blob.length
        self._ports.coding.bytes_to_convert -= blob.length
        return True

    def ripe(self) -> list[BlobRef]:
        """The oldest blobs of the queue that are old enough."""
        written_by = self._ports.clock.monotonic() - self.age_seconds
        found = takewhile(lambda each: each[1] <= written_by, self.young.values())
        return [blob for blob, _ in islice(found, limits.form_blobs_max)]

    def due_at(self, partition: Partition) -> float:
        """When an owed partition may be scanned."""
        owed, age = self.owed[partition], self.age_seconds
        return max(owed.retry_at, min(self._unknown_at[partition] + age, owed.since + 2 * age))

    def next_ripe_at(self) -> float:
        return next((at + self.age_seconds for _, at in self.young.values()), math.inf)

    def begin_scan(self, partitions: Sequence[Partition]) -> dict[Partition, Owed]:
        for partition in partitions:
            self.owed[partition].added_bytes = 0
        return {partition: self.owed[partition] for partition in partitions}

    def end_scan(self, begun: dict[Partition, Owed], found_bytes: dict[Partition, int]) -> Collection[Owed]:
        """`found_bytes`: what the scan has only counted. Returns those of `begun` that are still owed."""
        left = []
        for partition, owed in begun.items():
            if self.owed.get(partition) is owed:  # else it has become owed anew meanwhile
                owed.is_counted, owed.bytes_count = True, owed.added_bytes + found_bytes.get(partition, 0)
                owed.added_bytes = 0
                if owed.bytes_count:
                    left.append(owed)
                else:
                    del self.owed[partition]
        self.publish()
        return left

    def publish(self) -> None:
        status, every = self._ports.coding, self.owed.values()
        status.bytes_to_convert = self._young_bytes + sum(owed.bytes_count for owed in every)
        status.is_counting = not all(owed.is_counted for owed in every)
        status.conversion_obstacle = next(
            (str(owed.obstacle) for owed in every if owed.obstacle and not owed.is_passing), ""
        )
