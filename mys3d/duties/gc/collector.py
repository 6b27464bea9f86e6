"""Copies and shards that nothing needs are deleted.

Invariant: a blob is deleted here only when at that moment, between two awaits, no applied row names it and its last
touch was at epoch G - 2 or earlier; after a start nothing is deleted until G is two above the value read after a
barrier. Of a named blob only the surplus is dropped, as `surplus` says. To protect running downloads, garbage is
deleted by the second look that finds it, about a period after the first. `candidates` says where to look.
Source: docs/decisions/0010-garbage-collection-without-clocks.md; its model is tests/duties/gc_model.py.
"""

import math
from array import array
from bisect import bisect_left
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain
from typing import Final, NamedTuple, TypeVar

import trio

from mys3d import limits
from mys3d.duties.cluster_load import ClusterLoad
from mys3d.duties.duty import Duty, caught_up
from mys3d.duties.gc import surplus
from mys3d.duties.gc.candidates import Candidates, Search, Walk
from mys3d.duties.gc.surplus import Question, Unwanted, Wants
from mys3d.duties.idleness import Idleness
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.window import Timing, must_wait, window_of
from mys3d.engine.holdings import look_seconds, period_seconds
from mys3d.engine.scheme import present_copy_scheme
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, NodeId, Partition
from mys3d.model.shards import Form
from mys3d.ports import DiskUsage, Ports
from mys3d.registry import queries
from mys3d.registry.commands import BumpGcEpoch
from mys3d.registry.transaction import Reader

T = TypeVar("T")

_GRACE: Final = 2  # epochs: a commit is refused when a push of it is older than the previous epoch


@dataclass(slots=True)
class _Left:
    """What one look at a partition has left there."""

    seen: "array[int]" = field(default_factory=partial(array, "Q"))  # the garbage, by `_mark`, in order
    kept: "array[int]" = field(default_factory=partial(array, "Q"))  # those of them that count in `kept_bytes`
    due_at: float = -math.inf  # on the clock of trio: an earlier look is too soon to be the second one
    blobs_count: int = 0  # as in `Garbage`
    bytes_count: int = 0
    surplus_count: int = 0
    kept_bytes: int = 0  # as in `Collector`
    overdue_bytes: int = 0


@dataclass(slots=True)
class _Visit:
    """One look at a partition, while it runs."""

    partition: Partition
    before: _Left
    left: _Left
    unconfirmed_count: int = 0  # blobs with a surplus that waits for other nodes


class _Parked(NamedTuple):
    """A partition with more unconfirmed surplus than is worth keeping as candidates."""

    form: Form  # of such a blob
    until: int  # from this epoch on, it is walked as soon as the question can be answered


class Collector:
    """The garbage collection of a node, from its start to its end."""

    def __init__(self, ports: Ports, missing: MissingCopies) -> None:
        self._ports: Final = ports
        self._missing: Final = missing
        self._candidates: Final = Candidates(ports)
        self._floor: GcEpoch | None = None  # the epoch after the barrier of this start; None: not passed yet
        self.walked = GcEpoch(0)  # the epoch in which the last complete round began
        self.kept_bytes = 0  # of garbage that the last look could not delete, though it was not the first to find it
        self.overdue_bytes = 0  # ... and neither could the look before. Both count all garbage while none may go
        self._is_full = False  # when the candidates were last looked at
        self._began_at = -math.inf  # the last round; on the clock of trio, as the next two
        self._hurried_until = -math.inf
        self._backstop_at = math.inf
        self._backstop = Partition(0)  # that is walked then
        self._unwalked: Final[dict[Partition, None]] = {}  # of the running round, or of one that failed
        self._parked: Final[dict[Partition, _Parked]] = {}
        self._left: Final[dict[Partition, _Left]] = {}
        self._marks_count = 0  # in all of `_left`
        self._load: Final = ClusterLoad(ports)
        self._applied_index = 0  # at the last rest
        self.duty: Final = Duty(ports, "collection", self._look, self._rest_seconds)

    def hurry(self) -> None:
        """Begin a round at once if there is a new epoch, and work without rests for the next seconds."""
        self._hurried_until = trio.current_time() + limits.reclaim_silence_seconds
        self.duty.wake()

    def _rest_seconds(self) -> float:
        return 0.0 if self._floor is None else look_seconds(self._ports)

    async def _look(self) -> None:
        """One round in each epoch."""
        if self._floor is None:
            await self._pass_barrier()
        if self._epoch() != self.walked:
            await self.walk()
        elif not await must_wait(self._ports, Timing.FREES_SPACE):
            await self._sift()

    async def _wait_for_window(self) -> None:
        """A round waits where it is, and keeps the time of its beginning: see `_end`."""
        await self.duty.wait_for_window(Timing.FREES_SPACE, lambda: trio.current_time() < self._hurried_until)

    async def _prepare_step(self) -> None:
        """A round may begin just as the window opens, and a lookup that met a sleeping disk would pause the node."""
        await self._wait_for_window()
        if window_of(self._ports) is not None:
            await self._ports.disks.wake()

    async def _pass_barrier(self) -> None:
        """Find an epoch that is no lower than that of any push acknowledged before this start: their touches were only
        in memory."""
        await caught_up(self._ports)
        self._floor = self._epoch()

    async def walk(self) -> None:
        """One round: look at the candidates, and at all records of the partitions that are marked."""
        epoch, self._began_at = self._epoch(), trio.current_time()
        await self._wait_for_window()
        await self._search(lambda _: None)  # it marks the partitions that have left this node
        self._mark_due()
        self._unwalked.update(dict.fromkeys(self._candidates.take_marked()))
        skipped = await self._visit_candidates()
        self._unwalked.update(dict.fromkeys(self._candidates.take_marked(skipped)))
        await self._walk_marked(epoch)
        self.walked, self.duty.work.share = epoch, None
        self._publish()
        self._ports.garbage.walked_at = self._ports.clock.now()

    def _mark_due(self) -> None:
        """Mark the parked partitions whose wait is over, and rarely the next of all, in case a bug hid a record."""
        now = trio.current_time()
        for partition, parked in list(self._parked.items()):
            if self._epoch() >= parked.until and self._question(partition, parked.form).is_answerable(self._ports):
                self._candidates.mark(partition)
        if now >= self._backstop_at:
            self._candidates.mark(self._backstop)
            self._backstop = Partition((self._backstop + 1) % limits.partitions_count)
        if not now < self._backstop_at < math.inf:
            self._backstop_at = now + limits.gc_backstop_seconds / limits.partitions_count

    async def _search(self, query: Callable[[Search], T]) -> T:
        holds_shards = any(each.shards_count for each in self._ports.blobs.usage().directories)

        def look(reader: Reader) -> tuple[T, Wants]:
            search = Search(self._ports, reader, holds_shards)
            return query(search), search.wants

        found, wants = await self._ports.registry.scan(look)
        self._candidates.follow(wants)
        return found

    async def _sift(self) -> None:
        """Settle the candidates that are only new blobs, before they crowd out the others. Nothing is deleted."""

        async def note_again(_: Partition, found: Sequence[Unwanted]) -> None:
            for each in found:
                self._candidates.keep(each.digest)

        await self._examine(self._candidates.crowded(), note_again)

    async def _visit_candidates(self) -> list[Partition]:
        """A partition that waits for a walk is left to it: its candidates may not be all of its garbage. Return those
        that were marked before their turn."""

        async def visit(partition: Partition, found: Sequence[Unwanted]) -> None:
            visit = self._begin(partition)
            await self._settle(visit, found)
            self._end(visit)

        usage = self._ports.blobs.usage()
        staying = [each for each in usage.directories if not each.is_leaving]  # the others refuse writes with room
        has_full_directory = any(each.shards_count and not each.is_writable for each in staying)
        self._is_full = has_full_directory or not usage.is_writable
        partitions = sorted({*self._candidates.partitions(), *self._left}.difference(self._unwalked))
        return await self._examine(partitions, visit)

    async def _examine(
        self, partitions: Sequence[Partition], act: Callable[[Partition, Sequence[Unwanted]], Awaitable[None]]
    ) -> list[Partition]:
        """Take the candidates of each partition, and pass on what is unwanted of them. Return the marked partitions."""
        waiting, skipped = deque(partitions), list[Partition]()
        while waiting:
            await self._prepare_step()
            started, count = trio.current_time(), 0
            taken: dict[Partition, list[Digest]] = {}
            while waiting and count < limits.gc_step_blobs:
                if self._candidates.is_marked(partition := waiting.popleft()):
                    skipped.append(partition)
                else:
                    taken[partition] = self._candidates.take(partition)
                    count += len(taken[partition])
            try:
                for partition, found in await self._search(partial(_among, tuple(taken.items()))):
                    await act(partition, found)
                    del taken[partition]
            finally:
                for digest in chain.from_iterable(taken.values()):
                    self._candidates.keep(digest)
            await self._rest(started)
        return skipped

    async def _walk_marked(self, epoch: GcEpoch) -> None:
        """A walk over a large store takes long. The candidates of other partitions do not wait for its end."""
        total = len(self._unwalked)
        walk = Walk(self._unwalked, _records_count(self._ports.blobs.usage()))
        visit: _Visit | None = None  # None: between two partitions
        sifted_at = trio.current_time()
        while self._unwalked:
            await self._prepare_step()
            started = trio.current_time()
            for page in await self._search(walk.step):
                if visit is None:
                    visit = self._begin(page.partition)
                    self._parked.pop(page.partition, None)
                await self._settle(visit, page.found)
                if page.ends_partition:
                    self._end(visit)
                    del self._unwalked[page.partition]
                    visit = None
            self.duty.work.share = 1 - len(self._unwalked) / total
            await self._rest(started)
            if self._unwalked and self._epoch() != epoch:
                epoch = self._epoch()
                await self._visit_candidates()
                self._publish()
            elif trio.current_time() - sifted_at >= limits.gc_look_seconds_max:
                await self._sift()
                sifted_at = trio.current_time()

    async def _rest(self, started: float) -> None:
        """Rest only while this node has requests, or applies the writes of others."""
        before, self._applied_index = self._applied_index, queries.applied(self._ports.registry.view())[0]
        is_busy = self._load.is_busy or before != self._applied_index
        took = trio.current_time() - started if is_busy and started >= self._hurried_until else 0.0
        factor = limits.gc_walk_rest_factor if self._unwalked else limits.gc_rest_factor
        await trio.sleep(min(factor * took, limits.gc_rest_seconds_max))

    def _begin(self, partition: Partition) -> _Visit:
        return _Visit(partition, self._left.get(partition) or _Left(), _Left())

    def _end(self, visit: _Visit) -> None:
        """After a look that ends late in its round, the next round may follow at once."""
        if (now := trio.current_time()) - self._began_at > look_seconds(self._ports):
            visit.left.due_at = now + period_seconds(self._ports) / 2
        self._marks_count += len(visit.left.seen) - len(visit.before.seen)
        if visit.left.blobs_count or visit.left.surplus_count:
            self._left[visit.partition] = visit.left
        else:
            self._left.pop(visit.partition, None)

    def _publish(self) -> None:
        meter, left = self._ports.garbage, self._left.values()
        meter.blobs_count = sum(each.blobs_count for each in left)
        meter.bytes_count = sum(each.bytes_count for each in left)
        meter.surplus_count = sum(each.surplus_count for each in left)
        self.kept_bytes = sum(each.kept_bytes for each in left)
        self.overdue_bytes = sum(each.overdue_bytes for each in left)

    async def _settle(self, visit: _Visit, found: Sequence[Unwanted]) -> None:
        """Delete what may go. The rest stays a candidate."""
        if not found:
            return
        await self._delete_unnamed(visit, [each for each in found if each.form is None])
        for form in Form:
            blobs = [each for each in found if each.form is form]
            for start in range(0, len(blobs), limits.gc_questions_max):
                await self._drop_surplus(visit, form, blobs[start : start + limits.gc_questions_max])
                await trio.lowlevel.checkpoint()

    async def _delete_unnamed(self, visit: _Visit, blobs: Sequence[Unwanted]) -> None:
        before, left, now = visit.before, visit.left, trio.current_time()
        is_barred = bool(blobs) and not self._may_delete()
        is_second = now >= before.due_at or now < self._hurried_until
        records_count = 0
        for blob in blobs:
            mark = _mark(blob.digest)
            is_due = is_second and _has(before.seen, mark)
            if bytes_count := blob.bytes_count - (self._delete(visit.partition, blob) if is_due else 0):
                self._candidates.keep(blob.digest)
                left.blobs_count += 1
                left.bytes_count += bytes_count
                has_room = self._marks_count - len(before.seen) + len(left.seen) < limits.gc_marks_max
                is_stuck = is_barred or not has_room
                if has_room:
                    left.seen.append(mark)
                if has_room and (is_due or is_barred):
                    left.kept.append(mark)
                left.kept_bytes += bytes_count if is_due or is_stuck else 0
                left.overdue_bytes += bytes_count if is_stuck or (is_due and _has(before.kept, mark)) else 0
            records_count += 1 + len(blob.shards)
            if records_count >= limits.gc_deletes_at_once:
                records_count = 0
                await trio.lowlevel.checkpoint()

    def _delete(self, partition: Partition, blob: Unwanted) -> int:
        """Delete what may go of a blob at this moment, and return its bytes. Not a coroutine: nothing is applied or
        pushed in between."""
        if not self._may_delete() or queries.references_count(self._ports.registry.view(), blob.digest):
            return 0
        if self._ports.clock.now() < queries.gc_held_until(self._ports.registry.view()):
            return 0  # a backup may need it: after a long walk, both looks can fall into the epoch that it holds
        if blob.copy_bytes and present_copy_scheme(self._ports).is_moving(partition) and not self._is_full:
            return self._forget(blob._replace(copy_bytes=0))
        return self._forget(blob)

    def _forget(self, blob: Unwanted) -> int:
        """Delete those of the records that were not touched lately, and return their bytes."""
        ports, touch_max = self._ports, self._touch_max()
        bytes_count = blob.copy_bytes if blob.copy_bytes and ports.blobs.forget(blob.digest, touch_max) else 0
        lengths = {shard.at: shard.length for shard in blob.shards}
        bytes_count += sum(map(lengths.__getitem__, ports.shards.forget(list(lengths), touch_max))) if lengths else 0
        ports.garbage.deleted_blobs_count += bytes_count == blob.bytes_count > 0
        ports.garbage.deleted_bytes_count += bytes_count
        return bytes_count

    def _epoch(self) -> GcEpoch:
        return queries.gc_epoch(self._ports.registry.view())

    def _touch_max(self) -> GcEpoch:
        return GcEpoch(self._epoch() - _GRACE)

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
        return self._floor is not None and self._epoch() - _GRACE >= self._floor

    def _question(self, partition: Partition, form: Form) -> Question:
        wants = surplus.wants_of(self._ports.registry.view(), self._ports.node)
        return Question(partition, form, wants, self._epoch(), self._is_full)

    async def _drop_surplus(self, visit: _Visit, form: Form, found: Sequence[Unwanted]) -> None:
        """Drop the surplus of the blobs that are complete in all wanted places."""
        question = self._question(visit.partition, form)
        blobs = [surplus.narrowed(question, each) for each in found]
        if not question.is_answerable(self._ports):
            self._keep_unconfirmed(visit, blobs, _Parked(form, question.epoch))
            return
        asked = [blob for blob in blobs if self._has_old_record(blob)] if self._may_delete() else []
        complete = await surplus.complete_ones(self._ports, question, asked) if asked else set()
        view = self._ports.registry.view()  # nothing is awaited from here on
        counts = surplus.still_counts(view, question) and self._may_delete()
        unconfirmed = [blob for blob in asked if blob.digest not in complete]
        self._keep_unconfirmed(visit, unconfirmed, _Parked(form, question.epoch + limits.gc_parked_epochs))
        for blob in blobs:
            may_go = counts and blob.digest in complete and surplus.is_same_form(view, question, blob.digest)
            if blob not in unconfirmed and not (may_go and self._forget(blob) == blob.bytes_count):
                self._candidates.keep(blob.digest)
                visit.left.surplus_count += 1

    def _has_old_record(self, blob: Unwanted) -> bool:
        """False: none could be dropped in this epoch, so it would be a waste to ask."""
        ports, touch_max = self._ports, self._touch_max()
        if blob.copy_bytes and ports.blobs.touched(blob.digest) <= touch_max:
            return True
        return any(ports.shards.touched(shard.at) <= touch_max for shard in blob.shards)

    def _keep_unconfirmed(self, visit: _Visit, blobs: Sequence[Unwanted], parked: _Parked) -> None:
        """They may wait for days, and must not cause a walk in every epoch by crowding out other candidates."""
        for blob in blobs:
            visit.unconfirmed_count += 1
            if visit.unconfirmed_count <= limits.gc_candidates_max // 8:
                self._candidates.keep(blob.digest)
            else:
                self._parked[visit.partition] = parked


def _among(
    taken: Sequence[tuple[Partition, Sequence[Digest]]], search: Search
) -> list[tuple[Partition, list[Unwanted]]]:
    return [(partition, search.among(partition, digests)) for partition, digests in taken]


class Epochs:
    """Advances the epoch of garbage collection: while this node leads, about once per period, never twice in one, and
    not while a backup runs, the cluster is idle, or garbage collection waits for the maintenance window.

    Safety does not depend on the pace. It decides how soon space is freed, and how long a write may take between two
    touches.
    """

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._seen = GcEpoch(0)
        self._since = 0.0  # trio time at which this node first saw the current epoch
        self._idleness: Final = Idleness(ports)
        self._holdings: dict[NodeId, int] = {}  # the records of each member at the last look
        self._epochs_left = 0  # before a pause
        self.duty: Final = Duty(ports, "epochs", self._look, partial(look_seconds, ports))

    async def _look(self) -> None:
        following = self._due()
        if following is None or await must_wait(self._ports, Timing.FREES_SPACE):
            return
        if await self._may_have_garbage():
            self._epochs_left = limits.gc_idle_epochs
        if not self._epochs_left:
            self._since = trio.current_time()
        elif self._due() == following:  # a backup may have begun meanwhile
            await self._ports.registry.propose(BumpGcEpoch(following))
            self._epochs_left -= 1

    async def _may_have_garbage(self) -> bool:
        """An upload that failed leaves blobs and no entry, so the numbers of records count as well. A surplus that
        waits for a machine or a repair does not: the end of that wait is news, or changes those numbers."""
        ports, has_news = self._ports, await self._idleness.has_news()
        others = self._idleness.others
        before = self._holdings
        self._holdings = {node: _records_count(status.disk) for node, status in others.items()}
        self._holdings[ports.node] = _records_count(ports.blobs.usage())
        meters = [ports.garbage, *(status.garbage for status in others.values())]
        has_garbage = any(meter.blobs_count or meter.surplus_count for meter in meters)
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


def _records_count(usage: DiskUsage) -> int:
    return usage.blobs_count + sum(each.shards_count for each in usage.directories)


def _mark(digest: Digest) -> int:
    """Eight bytes that stand for a digest of one partition, in the order of digests. A collision does no harm: the
    second look protects downloads, not stored data."""
    return int.from_bytes(digest[1:9], "big")


def _has(marks: Sequence[int], mark: int) -> bool:
    position = bisect_left(marks, mark)
    return position < len(marks) and marks[position] == mark
