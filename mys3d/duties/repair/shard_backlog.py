"""Which shards this node should hold, and which of them it lacks.

What it writes into `ports.coding` is never too optimistic. A loss counts at once, either as a missing shard or as
`is_checking`, and stops counting only after a scan that no other loss has overtaken.
"""

import math
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Final, NamedTuple

import trio

from mys3d import limits
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import Partition
from mys3d.model.shards import CodedTotals, CodingPlan, DirectoryId, ShardAt, Slots, shard_bytes
from mys3d.ports import DirectoryUsage, Ports
from mys3d.registry.coding_plans import bits_of
from mys3d.runtime.countdown import Countdown


class OwnSlot(NamedTuple):
    """A slot of this node. Unlike a `Slot`, it stays the same when the size of its disk changes."""

    number: int
    directory: DirectoryId

    def of(self, digest: Digest) -> ShardAt:
        return ShardAt(digest, self.number, self.directory)


class OwnSlots(NamedTuple):
    """Of one partition."""

    base: tuple[OwnSlot, ...] = ()
    target: tuple[OwnSlot, ...] = ()
    wanted: tuple[OwnSlot, ...] = ()


class Gap(NamedTuple):
    """The slots of this node that lack their shard of a blob."""

    blob: BlobRef
    slots: tuple[OwnSlot, ...]


@dataclass(slots=True)
class Tally:
    shards_count: int = 0
    bytes_count: int = 0


Tallies = dict[Partition, dict[OwnSlot, Tally]]  # without empty ones

_NO_SLOTS: Final = OwnSlots()


def add_gap(tallies: Tallies, gap: Gap) -> None:
    """The gap has a slot."""
    found, size = tallies.setdefault(partition_of(gap.blob.digest), {}), shard_bytes(gap.blob.length)
    for slot in gap.slots:
        tally = found.get(slot) or found.setdefault(slot, Tally())
        tally.shards_count += 1
        tally.bytes_count += size


class ShardBacklog:
    """Nothing here awaits."""

    def __init__(self, ports: Ports, countdown: Countdown) -> None:
        self.countdown: Final = countdown
        self.plan: CodingPlan | None = None
        self.is_level = False  # True once everything is applied that was committed before this start
        self.resets_count = 0  # events after which a running scan is not worth finishing
        self.stale: Final[set[Partition]] = set()  # to be counted
        self.scanned: frozenset[Partition] = frozenset()  # by the running scan, which may be past any of their blobs
        self.missing: Final[Tallies] = {}  # as the scans found them, also in directories that are out of service
        self.singles: Final[dict[Digest, Gap]] = {}  # found otherwise
        self.serving: dict[DirectoryId, DirectoryUsage] = {}  # as of the last `look_at_disks`
        self._ports: Final = ports
        self._own: Final[dict[Partition, OwnSlots]] = {}
        self._doubted: Final[set[Partition]] = set()  # stale or being counted, and shards of `base` may be missing
        self._uncounted: Final[set[Partition]] = set()  # stale, or being counted
        self._totals = CodedTotals()
        self._lacking: dict[DirectoryId, set[Partition]] = {}
        self._published_at = -math.inf  # on the clock of trio

    def slots(self, partition: Partition) -> OwnSlots:
        return self._own.get(partition, _NO_SLOTS)

    @property
    def awaited(self) -> frozenset[Partition]:
        """The partitions that this node has yet to report."""
        return frozenset() if self.plan is None else self.plan.awaited.get(self._ports.node, frozenset())

    def follow(self, plan: CodingPlan | None, totals: CodedTotals) -> None:
        """Take over the plan as it is applied here. Only partitions with new slots are counted again."""
        before, self.plan, self._totals = self.plan, plan, totals
        self.resets_count += (plan and plan.number) != (before and before.number)
        own_slots = cache(self._own_slots)  # many partitions have the same rows
        for number in range(limits.partitions_count):
            (base, target), (old_base, old_target) = _rows(plan, number), _rows(before, number)
            if base is not old_base or target is not old_target:
                self._set_slots(Partition(number), own_slots(base), own_slots(target))
        self.publish()

    def _own_slots(self, row: Slots) -> tuple[OwnSlot, ...]:
        return tuple(OwnSlot(slot.number, slot.place.directory) for slot in row if slot.place.node == self._ports.node)

    def _set_slots(self, partition: Partition, base: tuple[OwnSlot, ...], target: tuple[OwnSlot, ...]) -> None:
        old, new = self.slots(partition), OwnSlots(base, target, tuple(dict.fromkeys((*base, *target))))
        self._own[partition] = new
        if self._totals.blobs_count and not set(new.wanted) <= set(old.wanted):
            self.stale.add(partition)
            self._uncounted.add(partition)
            if not set(base) <= set(old.wanted):  # after a start, or a directory has come from another node
                self._doubted.add(partition)
        self._set_missing(partition, self.missing.get(partition, {}))

    def _set_missing(self, partition: Partition, found: dict[OwnSlot, Tally]) -> None:
        self.missing[partition] = {slot: found[slot] for slot in self.slots(partition).wanted if slot in found}
        if not self.missing[partition]:
            del self.missing[partition]

    def doubt(self, partitions: Iterable[Partition] | None = None) -> None:
        """Any shard of these partitions may be lost. None: of all."""
        self.resets_count += partitions is None
        for partition in self._own if partitions is None else partitions:
            if self.slots(partition).wanted:
                self.stale.add(partition)
                self._uncounted.add(partition)
                self._doubted.add(partition)
        self._ports.coding.is_checking |= bool(self._doubted)

    def begin_scan(self, partitions: Collection[Partition]) -> None:
        self.scanned = frozenset(partitions)
        self.stale.difference_update(partitions)

    def end_scan(self, found: Tallies | None) -> None:
        """None: it broke off, and its partitions are counted again."""
        scanned, self.scanned = self.scanned, frozenset()
        if found is None:
            self.stale.update(scanned)
            self._uncounted.update(scanned)
            return
        for partition in sorted(scanned - self.stale):
            self._set_missing(partition, found.get(partition, {}))
            self._doubted.discard(partition)
            self._uncounted.discard(partition)
        self.look_at_disks()
        self.publish(is_urgent=not self.stale)

    def is_left_to_scans(self, gap: Gap) -> bool:
        """True if the status covers a gap already, and a scan will come to it."""
        partition = partition_of(gap.blob.digest)
        if partition in self._doubted and partition in self.stale:
            return True
        return partition not in self.scanned and all(slot in self.missing.get(partition, ()) for slot in gap.slots)

    def add_single(self, gap: Gap) -> None:
        is_new = gap.blob.digest not in self.singles
        self.singles[gap.blob.digest] = gap
        status, partition = self._ports.coding, partition_of(gap.blob.digest)
        for slot in gap.slots:
            if slot in self.slots(partition).base and slot.directory in self.serving:
                status.shards_missing += is_new
                status.bytes_missing += is_new * shard_bytes(gap.blob.length)
                if partition not in (lacking := self._lacking.setdefault(slot.directory, set())):
                    lacking.add(partition)
                    status.lacking[slot.directory] = bits_of(lacking)

    def drop_single(self, digest: Digest) -> None:
        if self.singles.pop(digest, None) is not None:
            self.publish(is_urgent=not self.singles)

    def note_stored(self, blob: BlobRef, slots: Sequence[OwnSlot]) -> None:
        """Show the progress of a scan. The last shard of a slot of `base` counts as missing until the scan ends."""
        partition, size = partition_of(blob.digest), shard_bytes(blob.length)
        tallies, base = self.missing.get(partition, {}), self.slots(partition).base
        for slot in slots:
            if (tally := tallies.get(slot)) is not None and (tally.shards_count > 1 or slot not in base):
                tally.shards_count = max(1, tally.shards_count - 1)
                tally.bytes_count = max(1, tally.bytes_count - size)
        self.publish(is_urgent=False)

    def look_at_disks(self) -> None:
        self.serving = {each.id: each for each in self._ports.blobs.usage().directories if not each.offline}

    def obstacle_of(self, directory: DirectoryId) -> str:
        """Why it takes no shards. Empty: it does."""
        if (usage := self.serving.get(directory)) is None:
            paths = (each.path for each in self._ports.blobs.usage().directories if each.id == directory)
            path = next(paths, None)
            return str(Message("shards.disk-gone") if path is None else Message("shards.directory-offline", path=path))
        return "" if usage.is_writable else str(Message("blobs.full", path=usage.path))

    def publish(self, *, is_urgent: bool = True) -> None:
        """What is not urgent is left out if it would come too often: the status stays as pessimistic as it was."""
        if not is_urgent and trio.current_time() < self._published_at + limits.shard_status_seconds:
            return
        self._published_at, self._lacking = trio.current_time(), {}
        singles: Tallies = {}
        for gap in self.singles.values():
            add_gap(singles, gap)
        status = self._ports.coding
        status.shards_missing = status.bytes_missing = status.bytes_coming = 0
        for partition, tallies in (*self.missing.items(), *singles.items()):
            base = set(self.slots(partition).base)
            for slot, tally in tallies.items():
                if slot not in base:
                    status.bytes_coming += tally.bytes_count
                elif slot.directory in self.serving:
                    status.shards_missing += tally.shards_count
                    status.bytes_missing += tally.bytes_count
                    self._lacking.setdefault(slot.directory, set()).add(partition)
        uncounted = (self.slots(partition) for partition in self._uncounted if not self._has_counted_new(partition))
        slot_bytes = self._totals.bytes_count / limits.partitions_count / limits.data_shards_count
        status.bytes_coming += int(slot_bytes * sum(len(each.wanted) - len(each.base) for each in uncounted))
        status.lacking = {directory: bits_of(self._lacking[directory]) for directory in sorted(self._lacking)}
        status.plan_number = 0 if self.plan is None else self.plan.number
        status.is_checking = self.plan is not None and (bool(self._doubted) or not self.is_level)
        left_bytes = max(status.bytes_missing + status.bytes_coming, 1 if self.awaited else 0)
        self.countdown.note(left_bytes, is_counting=bool(self._uncounted) or not self.is_level)

    def _has_counted_new(self, partition: Partition) -> bool:
        """A failed disk leaves tallies too, which say nothing about the slots of the next plan."""
        return any(slot not in self.slots(partition).base for slot in self.missing.get(partition, ()))


def _rows(plan: CodingPlan | None, partition: int) -> tuple[Slots, Slots]:
    return ((), ()) if plan is None else (plan.base[partition], plan.target[partition])
