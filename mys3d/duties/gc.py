"""Blobs that nothing names are deleted.        Floor: duties. Called by: node.

Law: a blob is deleted here only when at that moment, between two awaits, no applied row names it and its last touch was
at epoch G - 2 or earlier; after a start nothing is deleted until G is two above the value read after a barrier. A
surplus copy of a named blob is deleted only after all homes confirmed in the current epoch that they hold it. To
protect running downloads, garbage is deleted by the second walk that finds it, about a period after the first.
Source: docs/decisions/0010-garbage-collection-without-clocks.md; its model is tests/duties/gc_model.py.
"""

import math
from array import array
from bisect import bisect_left
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

import trio

from mys3d import limits
from mys3d.duties.duty import Duty, caught_up
from mys3d.duties.idleness import Idleness
from mys3d.duties.repair import MissingCopies
from mys3d.engine.holdings import homes_holding, look_seconds, period_seconds
from mys3d.engine.scheme import present_scheme
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, NodeId, Partition
from mys3d.ports import Blobs, Ports
from mys3d.registry import queries
from mys3d.registry.commands import BumpGcEpoch
from mys3d.registry.transaction import Reader

_GRACE: Final = 2  # epochs: a commit is refused when a push of it is older than the previous epoch


@dataclass(frozen=True, slots=True)
class Stored:
    """Space used here by one partition, split by whether anything names the blobs."""

    partition: Partition
    unnamed: tuple[BlobRef, ...]
    named: tuple[BlobRef, ...]


@dataclass(slots=True)
class Tally:
    """What one walk has found and done so far."""

    garbage: list[int] = field(default_factory=lambda: [0, 0])  # blobs and bytes that are still there
    deleted: list[int] = field(default_factory=lambda: [0, 0])
    kept_bytes: int = 0  # as in `Collector`
    overdue_bytes: int = 0


class Collector:
    """The garbage collection of a node, from its start to its end."""

    def __init__(self, ports: Ports, missing: MissingCopies) -> None:
        self._ports: Final = ports
        self._missing: Final = missing
        self._floor: GcEpoch | None = None  # the epoch after the barrier of this start; None: not passed yet
        self.walked = GcEpoch(0)  # the epoch of the last walk
        self.kept_bytes = 0  # of garbage that the last walk could not delete, though it was not the first to find it
        self.overdue_bytes = 0  # ... and neither could the walk before. Both count all garbage while none may go
        self._is_full = False  # when the last walk began
        self._hurried_until = -math.inf  # on the clock of trio
        self._seen: dict[Partition, array[int]] = {}  # what the last walk found unnamed, by `_mark`, in order
        self._kept: dict[Partition, array[int]] = {}  # those of them that count in `kept_bytes`
        self.duty: Final = Duty(ports, "collection", self._look, self._rest_seconds)

    def hurry(self) -> None:
        """Walk at once if there is a new epoch, and without rests for the next seconds."""
        self._hurried_until = trio.current_time() + limits.reclaim_silence_seconds
        self.duty.wake()

    def _rest_seconds(self) -> float:
        return 0.0 if self._floor is None else look_seconds(self._ports)

    async def _look(self) -> None:
        """Walk once in each epoch."""
        if self._floor is None:
            await self._pass_barrier()
        if queries.gc_epoch(self._ports.registry.view()) != self.walked:
            await self.walk()

    async def _pass_barrier(self) -> None:
        """Find an epoch that is no lower than that of any push acknowledged before this start: their touches were only
        in memory."""
        await caught_up(self._ports)
        self._floor = queries.gc_epoch(self._ports.registry.view())

    async def walk(self) -> None:
        """Check everything stored here once."""
        epoch = queries.gc_epoch(self._ports.registry.view())
        self._is_full = not self._ports.blobs.usage().is_writable
        tally = Tally()
        following = 0
        while following < limits.partitions_count:
            started = trio.current_time()
            found, following = await self._ports.registry.scan(stored_from(self._ports.blobs, following))
            for each in found:
                await self._visit(each, tally)
            took = 0.0 if started < self._hurried_until else trio.current_time() - started
            self.duty.work.share = following / limits.partitions_count
            await trio.sleep(min(limits.gc_rest_factor * took, limits.gc_rest_seconds_max))
        self.walked, self.duty.work.share = epoch, None
        self.kept_bytes, self.overdue_bytes = tally.kept_bytes, tally.overdue_bytes
        meter = self._ports.garbage
        meter.blobs_count, meter.bytes_count = tally.garbage
        meter.deleted_blobs_count += tally.deleted[0]
        meter.deleted_bytes_count += tally.deleted[1]
        meter.walked_at = self._ports.clock.now()

    async def _visit(self, stored: Stored, tally: Tally) -> None:
        await self._delete_unnamed(stored, tally)
        if stored.named and self._ports.node not in present_scheme(self._ports).homes(stored.partition):
            for start in range(0, len(stored.named), limits.gc_questions_max):
                await self._drop_surplus(stored.partition, stored.named[start : start + limits.gc_questions_max], tally)

    async def _delete_unnamed(self, stored: Stored, tally: Tally) -> None:
        left: array[int] = array("Q")
        kept: array[int] = array("Q")
        seen_before, kept_before = self._seen.get(stored.partition, ()), self._kept.get(stored.partition, ())
        is_barred = bool(stored.unnamed) and not self._may_delete()
        for number, blob in enumerate(stored.unnamed, 1):
            mark = _mark(blob.digest)
            is_due = _has(seen_before, mark)
            if is_due and self._delete(stored.partition, blob):
                _count(tally.deleted, blob)
            else:
                left.append(mark)
                _count(tally.garbage, blob)
                if is_due or is_barred:
                    kept.append(mark)
                    tally.kept_bytes += blob.length
                    tally.overdue_bytes += blob.length if is_barred or _has(kept_before, mark) else 0
            if number % limits.gc_deletes_at_once == 0:
                await trio.lowlevel.checkpoint()
        self._seen[stored.partition], self._kept[stored.partition] = left, kept

    def _delete(self, partition: Partition, blob: BlobRef) -> bool:
        """Delete a blob if it may go at this moment. Not a coroutine: nothing is applied or pushed in between."""
        view = self._ports.registry.view()
        if not self._may_delete() or queries.references_count(view, blob.digest):
            return False
        if present_scheme(self._ports).is_moving(partition) and not self._is_full:
            return False
        return self._ports.blobs.forget(blob.digest, GcEpoch(queries.gc_epoch(view) - _GRACE))

    def _may_delete(self) -> bool:
        """True while this node is up to date: nothing to reconcile, the log applied, the epoch past the start.

        Waiting for the end of reconciling, or of a move, is mere caution. A full node does not, because neither may end
        before it has room.
        """
        raft = self._ports.registry.status()
        if raft.commit_index - raft.applied_index > limits.gc_lag_entries_max:
            return False
        if self._missing.reconciling and not self._is_full:
            return False
        epoch = queries.gc_epoch(self._ports.registry.view())
        return self._floor is not None and epoch - _GRACE >= self._floor

    async def _drop_surplus(self, partition: Partition, blobs: Sequence[BlobRef], tally: Tally) -> None:
        """Drop the copies that all homes hold as well. If a home does not answer, its copies stay here."""
        view = self._ports.registry.view()
        epoch, scheme = queries.gc_epoch(view), present_scheme(self._ports)
        if scheme.layout.target or self._ports.node in scheme.homes(partition) or not self._may_delete():
            return
        own = queries.member(view, self._ports.node)
        if own is not None and own.awaits(partition):  # it would fetch them again in a minute
            return
        holders = await homes_holding(self._ports, scheme, blobs, epoch)
        view = self._ports.registry.view()
        # The answers count only while the homes and the epoch are the same. Nothing is awaited from here on.
        if queries.layout(view) != scheme.layout or queries.gc_epoch(view) != epoch or not self._may_delete():
            return
        touch_max = GcEpoch(epoch - _GRACE)
        for blob in blobs:
            if scheme.is_complete(blob, holders[blob]) and self._ports.blobs.forget(blob.digest, touch_max):
                _count(tally.deleted, blob)


class Epochs:
    """Advances the epoch of garbage collection: while this node leads, about once per period, never twice in one, and
    not while a backup runs or the cluster is idle.

    Safety does not depend on the pace. It decides how soon space is freed, and how long a write may take between two
    touches.
    """

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._seen = GcEpoch(0)
        self._since = 0.0  # trio time at which this node first saw the current epoch
        self._idleness: Final = Idleness(ports)
        self._holdings: dict[NodeId, int] = {}  # the blobs of each member at the last look
        self._epochs_left = 0  # before a pause
        self.duty: Final = Duty(ports, "epochs", self._look, partial(look_seconds, ports))

    async def _look(self) -> None:
        following = self._due()
        if following is None:
            return
        if await self._may_have_garbage():
            self._epochs_left = limits.gc_idle_epochs
        if not self._epochs_left:
            self._since = trio.current_time()
        elif self._due() == following:  # a backup may have begun meanwhile
            await self._ports.registry.propose(BumpGcEpoch(following))
            self._epochs_left -= 1

    async def _may_have_garbage(self) -> bool:
        """An upload that failed leaves blobs and no entry, so the numbers of blobs count as well."""
        ports, has_news = self._ports, await self._idleness.has_news()
        others = self._idleness.others
        before = self._holdings
        self._holdings = {node: status.disk.blobs_count for node, status in others.items()}
        self._holdings[ports.node] = ports.blobs.usage().blobs_count
        has_garbage = ports.garbage.blobs_count > 0 or any(status.garbage.blobs_count for status in others.values())
        return has_news or has_garbage or self._holdings != before

    def _due(self) -> GcEpoch | None:
        """The next epoch, when this node leads and the current one is a period old."""
        epoch = queries.gc_epoch(self._ports.registry.view())
        if epoch != self._seen:
            self._seen, self._since = epoch, trio.current_time()
        if self._ports.clock.now() < queries.gc_held_until(self._ports.registry.view()):
            return None
        is_old = trio.current_time() - self._since >= period_seconds(self._ports)
        return GcEpoch(epoch + 1) if epoch and is_old and self._ports.registry.status().is_leader else None


def stored_from(blobs: Blobs, start: int) -> Callable[[Reader], tuple[list[Stored], int]]:
    """Return the query for one step of a walk: some partitions from `start` on, and where the next step begins.

    LIMIT: a partition is looked at in one step, 10 us a blob in a thread: 0.1 s with ten million blobs on a node.
    """

    def look(reader: Reader) -> tuple[list[Stored], int]:
        found: list[Stored] = []
        number, count = start, 0
        while number < limits.partitions_count and count < limits.gc_step_blobs:
            refs = blobs.stored(Partition(number))
            if refs:
                named = [queries.references_count(reader, blob.digest) > 0 for blob in refs]
                unnamed = tuple(blob for blob, is_named in zip(refs, named, strict=True) if not is_named)
                rest = tuple(blob for blob, is_named in zip(refs, named, strict=True) if is_named)
                found.append(Stored(Partition(number), unnamed, rest))
            count += len(refs)
            number += 1
        return found, number

    return look


def _mark(digest: Digest) -> int:
    """Eight bytes that stand for a digest of one partition, in the order of digests. A collision does no harm: the
    second walk protects downloads, not stored data."""
    return int.from_bytes(digest[1:9], "big")


def _has(marks: Sequence[int], mark: int) -> bool:
    position = bisect_left(marks, mark)
    return position < len(marks) and marks[position] == mark


def _count(counter: list[int], blob: BlobRef) -> None:
    counter[0] += 1
    counter[1] += blob.length
