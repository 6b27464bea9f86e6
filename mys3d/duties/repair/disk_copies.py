"""Keep each blob on the wanted number of this node's disks.

Invariant: `ports.copies.least_count` is never too high: it falls with each loss, and rises only by a comparison that no
loss has overtaken. The wanted number rises with the entry that asks for it, and falls only after a barrier. With two
machines, a surplus copy may be the second one of a write that reached this machine alone: it stays until the other
machine lacks nothing, or confirms that very blob. What a failed upload has left counts only once it is
referenced.
Source: docs/decisions/0057-disks-are-failure-domains.md.
"""

import math
from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass
from operator import attrgetter
from pathlib import PurePath
from typing import Final

import trio

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty, is_witness, on_commands
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.progress import DISK_COPIES
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.repair.sweep import Sweep
from mys3d.duties.tiering import moves_wait
from mys3d.duties.window import Timing, must_wait
from mys3d.engine.holdings import ANY_TOUCH, homes_holding
from mys3d.engine.scheme import present_copy_scheme, present_layout, storing_nodes
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef, batches
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import GcEpoch, LogIndex, NodeId, Partition
from mys3d.model.scrub import CompleteCopies
from mys3d.model.shards import DirectoryId, Goal
from mys3d.placement.copies import replicas_of, wanted_per_node
from mys3d.ports import AppliedEntry, DirectoryUsage, Misplaced, Ports
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import BeginLayout, ChangeSettings, DropCodingPlan, InitialiseCluster, ReleaseLayout
from mys3d.runtime.backoff import next_delay
from mys3d.runtime.meters import Counter

COPIED_BYTES: Final = Counter(
    "mys3d_disk_copied_bytes_total", "Bytes copied between the disks of this node to restore missing copies."
)

_DECIDING: Final = (BeginLayout, ChangeSettings, DropCodingPlan, InitialiseCluster, ReleaseLayout)
_COMPLETE: Final = 2**31  # in place of the number of disks of a blob that lacks no copy


@dataclass(slots=True)
class _Known:
    """What is known of one partition."""

    least_count: int = 1
    blobs_lacking: int = 0
    bytes_lacking: int = 0
    bytes_moving: int = 0
    is_untidy: bool = False  # it may have copies to move or to drop
    may_copy: bool = True  # False: that failed, and waits for the next attempt
    may_tidy: bool = True


class DiskCopying:
    """Compares the disks when something has changed, and works off the differences."""

    def __init__(self, ports: Ports, missing: MissingCopies, scrub: Scrub) -> None:
        self._ports: Final = ports
        self._missing: Final = missing
        self._scrub: Final = scrub
        self._is_first_check = True  # since the start, and it has met no loss and no lacking copy
        self._known: Final = {Partition(number): _Known() for number in range(limits.partitions_count)}
        self._stale: Final = set(self._known)  # to be compared
        # Of failed puts, and not referenced; the oldest first. False: it gets its copies all the same.
        self._unfinished: Final[dict[Digest, bool]] = {}
        self._swept: Final[set[tuple[Partition, int]]] = set()  # in this look, with the blobs' number of disks
        self._changes_count = 0  # of the disks in service
        self._mirrors_count = 0  # as the disks were told; 0: not by this duty
        self._may_lower = True  # the setting may ask for less than the disks keep
        self._possible_count = 1  # copies that the disks in service allow
        self._obstacle = ""  # of the last attempt to copy or move
        self._waiting_for = ""  # before a removal can end
        self._retry_at, self._retry_seconds = NEVER, limits.disk_retry_seconds_min  # on the clock of trio
        self._is_polling = False
        self._left_at_last_retry = math.inf  # `_leaving_count` then; infinite after a change of the disks
        self._unconfirmed: Final[set[Partition]] = set()  # with a second copy that the other machine has not confirmed
        self._countdown: Final = missing.progress.countdowns[DISK_COPIES]
        self.duty: Final = Duty(ports, "disk-copies", self._look, self._rest_seconds)
        ports.disks.subscribe_suspicions(self._on_suspicion)
        ports.disks.subscribe_unfinished(self._on_unfinished)
        ports.registry.subscribe(self._on_applied)
        ports.registry.on_replaced(self._check_unfinished)
        on_commands(ports.registry, _DECIDING, self._on_setting)
        ports.registry.on_replaced(self._on_setting)
        self._on_suspicion(None, 0)

    def _on_setting(self) -> None:
        with suppress(Unavailable):  # the rows are damaged: this is called again when they are replaced
            self._raise()
        self._may_lower = True
        self.duty.wake()

    def _wanted(self) -> tuple[int, int] | None:
        """Copies and mirrors, as applied here. None: there is no layout yet."""
        view = self._ports.registry.view()
        if (layout := queries.layout(view)) is None:
            return None
        settings, plan = queries.settings(view), queries.coding_plan(view)
        return wanted_per_node(replicas_of(layout), settings, plan, is_witness=is_witness(self._ports))

    def _raise(self) -> None:
        self._ports.disks.use_tiers(queries.settings(self._ports.registry.view()).is_tiered)
        wanted, present = self._wanted(), self._ports.disks.copies_count
        if wanted is not None and (wanted[0] > present or wanted[1] > max(1, self._mirrors_count)):
            self._want(max(wanted[0], present), max(wanted[1], self._mirrors_count))

    async def _lower(self) -> None:
        """Raises Unavailable. Rows that lag may show a setting that has been raised since."""
        self._may_lower = False
        if self._wanted() not in (None, (self._ports.disks.copies_count, self._mirrors_count)):
            try:
                if self._ports.disks.copies_count > 1 or len(self._serving()) > 1:
                    await self._ports.registry.barrier()
            except Unavailable:
                self._may_lower = True
                raise
            if (wanted := self._wanted()) is not None:
                self._want(*wanted)

    def _want(self, copies_count: int, mirrors_count: int) -> None:
        self._mirrors_count = mirrors_count
        self._ports.disks.want(copies_count, mirrors_count)
        self._report()

    def _on_suspicion(self, partition: Partition | None, lost_count: int) -> None:
        if partition is not None and not lost_count:
            known = self._known[partition]
            if not known.is_untidy:  # it is in no hurry, and more may follow
                known.is_untidy, known.may_tidy = True, False
                self._retry_later()
            return
        self._is_first_check &= not lost_count
        if partition is None:
            self._changes_count += 1
            self._unfinished.update(dict.fromkeys(self._unfinished, False))  # or they would keep a leaving disk
            self._swept.clear()
            self._ports.space_need.forget()
            self._possible_count = self._ports.blobs.usage().copies_count
            self._retry_seconds, self._obstacle, self._left_at_last_retry = limits.disk_retry_seconds_min, "", math.inf
            self._unblock()
        for each in self._known if partition is None else [partition]:
            known = self._known[each]
            known.least_count = max(1, min(known.least_count - lost_count, self._possible_count))
            self._stale.add(each)
        self._report()
        self.duty.wake()

    def _on_unfinished(self, digest: Digest) -> None:
        """The writes of a cancelled put go on, perhaps for as long as a spin-up. Usually no one needs them."""
        if self._is_referenced(digest):
            self._count_unfinished(digest)
            return
        self._unfinished[digest] = True
        self._on_suspicion(partition_of(digest), 0)
        if len(self._unfinished) > limits.unfinished_blobs_max:
            self._count_unfinished(next(iter(self._unfinished)))

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        for entry in entries if self._unfinished else ():
            for blob in entry.effects.new_blobs:
                if blob.digest in self._unfinished:
                    self._count_unfinished(blob.digest)

    def _check_unfinished(self) -> None:
        for digest in list(filter(self._is_referenced, self._unfinished)):
            self._count_unfinished(digest)

    def _count_unfinished(self, digest: Digest) -> None:
        """From now on it counts like any other blob."""
        self._unfinished.pop(digest, None)
        if self._ports.disks.may_lack_copies(digest):
            self._on_suspicion(partition_of(digest), limits.disk_copies_max)

    def _is_referenced(self, digest: Digest) -> bool:
        """True also while the rows are damaged."""
        with suppress(Unavailable, RowDamaged):
            return queries.references_count(self._ports.registry.view(), digest) > 0
        return True

    def _is_abandoned(self, digest: Digest) -> bool:
        return self._unfinished.get(digest, False) and not self._is_referenced(digest)

    def _retry_later(self) -> None:
        if self._retry_at == NEVER:
            self._retry_at = trio.current_time() + self._retry_seconds
            self._retry_seconds = next_delay(
                self._retry_seconds, limits.disk_retry_seconds_min, limits.disk_retry_seconds_max
            )
            self.duty.wake()

    def _unblock(self) -> None:
        self._retry_at = NEVER
        for known in self._known.values():
            known.may_copy = known.may_tidy = True

    async def _retry(self) -> None:
        """Surplus copies that could not be dropped at once wait for the maintenance window."""
        self._left_at_last_retry = self._leaving_count()
        drops_wait = await must_wait(self._ports, Timing.FREES_SPACE)
        waiting = [p for p, k in self._known.items() if k.is_untidy and not (k.may_tidy or k.bytes_moving)]
        self._unblock()
        if drops_wait:
            self._postpone(waiting)

    def _rest_seconds(self) -> float:
        return min(self._retry_at - trio.current_time(), limits.disk_probe_seconds if self._is_polling else NEVER)

    async def _look(self) -> None:
        """Lacking copies are made without a majority too; all else waits for one."""
        began, refusal = trio.current_time(), None
        self._swept.clear()
        if began >= self._retry_at:
            await self._retry()
        self._raise()
        if self._may_lower:
            try:
                await self._lower()
            except Unavailable as error:
                refusal = error
        try:
            await self._complete()
            await self._release_failed()
            if refusal is not None:
                raise refusal
            await self._tidy_all()
            await self._finish_removals()
        finally:
            self._report()
        now = trio.current_time()
        if not 0 < self._leaving_count() < self._left_at_last_retry:
            rest = min(limits.disk_retry_rest_factor * (now - began), limits.disk_retry_rest_seconds_max)
            self._retry_at = max(self._retry_at, now + rest)
        elif self._retry_at != NEVER:  # a removal that advances does not back off
            self._retry_seconds = limits.disk_retry_seconds_min
            self._retry_at = min(self._retry_at, now + self._retry_seconds)

    def _leaving_count(self) -> int:
        """The blobs in directories that are being removed."""
        return sum(each.blobs_count for each in self._serving() if each.is_leaving)

    def _serving(self) -> list[DirectoryUsage]:
        return [each for each in self._ports.blobs.usage().directories if not each.offline]

    async def _complete(self, fewer_than: int = _COMPLETE) -> None:
        """Compare what is stale, and copy the blobs that are on `fewer_than` disks: first those with the fewest."""
        if len(self._serving()) <= 1 and self._stale:
            self._known.update({partition: _Known() for partition in self._known})
            self._stale.clear()
        while True:
            await self._save_result()
            lacking = {p: each.least_count for p, each in self._known.items() if each.blobs_lacking and each.may_copy}
            if self._stale:
                await self._paced(self._compare, self._some(self._stale), limits.disk_copy_rest_factor)
            elif (fewest := min(lacking.values(), default=fewer_than)) < fewer_than:
                partitions = [partition for partition, count in lacking.items() if count == fewest]
                if not await self._sweep(partitions, fewest):
                    await self._copy(self._some(partitions))
            else:
                return

    async def _save_result(self) -> None:
        """Let the next start know whether the setting was reached."""
        self._report()
        report = self._ports.copies
        if not report.is_rechecking:
            self._is_first_check = False
            is_complete = report.least_count >= report.wanted_count > 1
            await self._scrub.keep_complete_copies(self._goal() if is_complete else None)

    def _goal(self) -> CompleteCopies:
        """The names of the disks are left out, because a reboot may change them."""
        serving = self._serving()
        disks, ids = {each.disk for each in serving}, sorted(each.id for each in serving)
        return CompleteCopies(self._ports.disks.copies_count, len(disks), tuple(ids))

    def _some(self, partitions: Collection[Partition]) -> list[Partition]:
        """As many of them as one comparison takes."""
        blobs_count = max(1, self._ports.blobs.usage().blobs_count)
        return sorted(partitions)[: max(1, limits.disk_compare_blobs * limits.partitions_count // blobs_count)]

    async def _compare(self, partitions: Sequence[Partition]) -> list[Misplaced]:
        self._stale.difference_update(partitions)
        for partition in partitions:
            self._known[partition].is_untidy = False
        try:
            found = await self._ports.disks.compare(partitions, self._is_referenced)
        except Unavailable:
            self._stale.update(partitions)
            raise
        found = [each for each in found if not (each.lacking_count and self._is_abandoned(each.blob.digest))]
        fresh = {partition: _Known(self._possible_count) for partition in partitions}
        for each in found:
            known = fresh[partition_of(each.blob.digest)]
            known.least_count = min(known.least_count, each.disks_count)
            known.blobs_lacking += each.lacking_count > 0
            known.bytes_lacking += each.lacking_count * each.blob.length
            known.bytes_moving += each.moving_count * each.blob.length
            known.is_untidy = known.is_untidy or not each.lacking_count
        for partition, known in fresh.items():
            if partition not in self._stale:  # else something has happened meanwhile
                before = self._known[partition]
                known.is_untidy = known.is_untidy or before.is_untidy
                known.may_copy, known.may_tidy = before.may_copy, before.may_tidy
                self._known[partition] = known
        self._report()
        return found

    async def _copy(self, partitions: Sequence[Partition]) -> None:
        lacking = [each for each in await self._compare(partitions) if each.lacking_count]
        fewest = min((each.disks_count for each in lacking), default=0)
        blobs = [each.blob for each in lacking if each.disks_count == fewest]
        await self._work(self._ports.disks.copy, self._not_left_to_coding(blobs), limits.disk_copy_rest_factor)
        overtaken = self._stale.intersection(partitions)  # what is left there may be new, and is no failure
        after = await self._compare(partitions)
        overtaken |= self._stale
        left = {each.blob for each in after if each.lacking_count and each.disks_count <= fewest}
        COPIED_BYTES.add(sum(blob.length for blob in blobs if blob not in left))
        for partition in sorted({partition_of(blob.digest) for blob in left.intersection(blobs)} - overtaken):
            self._known[partition].may_copy = False
            self._retry_later()

    async def _sweep(self, partitions: Sequence[Partition], disks_count: int) -> bool:
        """Copy the blobs that are on so few hard disks in the order of those, or tidy them if that is `_COMPLETE`.

        The work by partition follows, and does what this has left. False: there was nothing new to sweep.
        """
        left = {partition for partition in partitions if (partition, disks_count) not in self._swept}
        if not left or not self._ports.order.hard_disks_count:
            return False
        self._swept.update((partition, disks_count) for partition in left)
        sweep, changes_count = Sweep(self._ports.order), self._changes_count

        async def mark(some: Sequence[Partition]) -> None:
            await sweep.add([each.blob for each in self._chosen(await self._compare(some), disks_count)])

        while changes_count == self._changes_count and not (disks_count == _COMPLETE and await self._moves_wait()):
            if left:
                left.difference_update(some := self._some(left))
                await self._paced(mark, some, limits.disk_copy_rest_factor)
            elif not await self._sweep_on(sweep, disks_count):
                break
            if self._may_lower and disks_count == _COMPLETE:
                await self._lower()
            await self._complete(disks_count)
        return True

    async def _sweep_on(self, sweep: Sweep, disks_count: int) -> bool:
        """Work off one run. False: it was the last, or none of its blobs could be helped."""
        disks, run = self._ports.disks, list[BlobRef]()
        with suppress(Unavailable):  # the work by partition meets the error too, and reports it
            run = await sweep.next_run()
        if not (before := self._chosen(await disks.compare_blobs(run), disks_count)):
            return bool(run)
        blobs = [each.blob for each in before]
        if disks_count == _COMPLETE:
            await self._tidy_blobs(blobs, await self._touch_max())
        else:
            await self._work(disks.copy, blobs, limits.disk_copy_rest_factor)
        after = {each.blob: each for each in await disks.compare_blobs(blobs)}
        done = [each for each in before if after.get(each.blob) != each]
        for blob, _, lacking_count, moving_count in done:  # the last of a partition counts until it is compared
            known = self._known[partition_of(blob.digest)]
            if lacking_count and blob not in after and known.blobs_lacking > 1:
                known.blobs_lacking -= 1
                known.bytes_lacking = max(1, known.bytes_lacking - lacking_count * blob.length)
            known.bytes_moving = max(min(known.bytes_moving, 1), known.bytes_moving - moving_count * blob.length)
        COPIED_BYTES.add(sum(each.blob.length for each in done if each.lacking_count))
        self._report()
        return bool(done)

    def _chosen(self, found: Sequence[Misplaced], disks_count: int) -> list[Misplaced]:
        """Those that a sweep works on."""
        if disks_count == _COMPLETE:
            return [each for each in found if not each.lacking_count]
        lacking = {each.blob: each for each in found if each.lacking_count and each.disks_count <= disks_count}
        return [lacking[blob] for blob in self._not_left_to_coding(list(lacking))]

    def _not_left_to_coding(self, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        is_left = self._ports.coding.awaits_conversion = self._is_left_to_coding()
        return [blob for blob in blobs if not (is_left and blob.length >= limits.coded_bytes_min)]

    def _is_left_to_coding(self) -> bool:
        """True while large blobs are being coded, and their lacking copies would take the room that the shards need, as
        after a restore. The conversion then takes blobs of any age."""
        plan = queries.coding_plan(self._ports.registry.view())
        if plan is None or plan.goal is not Goal.SHARDS:
            return False
        rooms = {(each.disk, each.device): each.room_bytes for each in self._serving()}
        return 2 * self._ports.copies.bytes_lacking > sum(rooms.values())

    async def _tidy_all(self) -> None:
        """Move and drop copies. What has become more urgent meanwhile goes first."""
        while untidy := await self._due():
            touch_max = await self._touch_max()
            if touch_max is None and not any(each.is_leaving for each in self._serving()):
                moving = [partition for partition in untidy if self._known[partition].bytes_moving]
                self._postpone(set(untidy).difference(moving))
                untidy = moving
            if untidy and not await self._sweep(untidy, _COMPLETE):
                await self._tidy(self._some(untidy), touch_max)
            if self._may_lower:
                await self._lower()
            await self._complete()

    async def _moves_wait(self) -> bool:
        return await moves_wait(self._ports, [self._ports.blobs.usage()])

    async def _due(self) -> list[Partition]:
        """The partitions to tidy now. Beside an SSD, moves are routine work."""
        moving = [partition for partition, known in self._known.items() if known.bytes_moving]
        waits = bool(moving) and await self._moves_wait()
        self._ports.copies.awaits_window = waits
        self._postpone(moving if waits else ())
        return [partition for partition, known in self._known.items() if known.is_untidy and known.may_tidy]

    async def _tidy(self, partitions: Sequence[Partition], touch_max: GcEpoch | None) -> None:
        found = [each for each in await self._compare(partitions) if not each.lacking_count]
        blobs, shared = [each.blob for each in found], set[BlobRef]()
        self._unconfirmed.difference_update(partitions)
        if touch_max != ANY_TOUCH and self._leaving_count():
            doubled = [each.blob for each in found if each.disks_count > self._ports.disks.copies_count]
            shared = await self._held_elsewhere(doubled)
            self._unconfirmed.update(partition_of(blob.digest) for blob in doubled if blob not in shared)
        await self._tidy_blobs([blob for blob in blobs if blob in shared], ANY_TOUCH)
        await self._tidy_blobs([blob for blob in blobs if blob not in shared], touch_max)
        overtaken = self._stale.intersection(partitions)  # what is left there may be new, and is no failure
        if blobs:
            await self._compare(partitions)
        overtaken |= self._stale
        self._postpone([p for p in partitions if self._known[p].is_untidy and p not in overtaken])

    async def _tidy_blobs(self, blobs: Sequence[BlobRef], touch_max: GcEpoch | None) -> None:
        await self._work(lambda some: self._ports.disks.tidy(some, touch_max), blobs, limits.disk_move_rest_factor)

    async def _held_elsewhere(self, blobs: Sequence[BlobRef]) -> set[BlobRef]:
        """Those that another machine confirms. None of them needs a second copy here, however new it is.

        This node is not asked: that would touch the other blobs in every epoch, so that they never grow old.
        """
        ports, held = self._ports, set[BlobRef]()
        for batch in batches(blobs, limits.gc_questions_max, limits.disk_copy_bytes_max):
            epoch = queries.gc_epoch(ports.registry.view())
            holders = await homes_holding(ports, present_copy_scheme(ports), batch, epoch, skipped=ports.node)
            held.update(blob for blob in batch if holders[blob])
        return held

    def _postpone(self, partitions: Collection[Partition]) -> None:
        for partition in partitions:
            self._known[partition].may_tidy = False
            self._retry_later()

    async def _work(
        self, step: Callable[[Sequence[BlobRef]], Awaitable[None]], blobs: Sequence[BlobRef], rest_factor: int
    ) -> None:
        count_max, bytes_max = limits.disk_copy_blobs_max, limits.disk_copy_bytes_max
        if self._ports.order.hard_disks_count:
            count_max, bytes_max = limits.run_blobs_max, limits.run_bytes
        for batch in batches(blobs, count_max, bytes_max):
            try:
                await self._paced(step, batch, rest_factor)
            except Unavailable as error:
                self._obstacle = str(error)
            else:
                self._obstacle = self._obstacle if self._is_blocked() else ""

    def _is_blocked(self) -> bool:
        every = self._known.values()
        return any((k.bytes_lacking and not k.may_copy) or (k.bytes_moving and not k.may_tidy) for k in every)

    async def _paced(self, step: Callable[..., Awaitable[object]], argument: object, rest_factor: int) -> None:
        """Take a step, and rest after it if there were requests meanwhile."""
        began, requests_count = trio.current_time(), self._ports.disks.requests_count
        await step(argument)
        self._countdown.note_step()
        factor = 0 if self._ports.disks.requests_count == requests_count else rest_factor
        await trio.sleep(min(factor * (trio.current_time() - began), limits.disk_rest_seconds_max))

    async def _touch_max(self) -> GcEpoch | None:
        """The newest touch of a blob whose surplus copies may go now. None: none may. Raises Unavailable."""
        index = await self._ports.registry.barrier()
        view = self._ports.registry.view()
        layout, epoch = present_layout(self._ports), queries.gc_epoch(view)
        if all(len(table[0]) != 2 for table in (layout.base, layout.target) if table):
            return ANY_TOUCH
        if self._ports.node in (queries.single_writer(view), *(each.node for each in queries.single_copies(view))):
            return None
        for node in sorted(storing_nodes(layout, plan=None) - {self._ports.node}):
            if not await self._lacks_nothing(node, index):
                return None
        return GcEpoch(epoch - 2)  # what was pushed since may not be committed yet

    async def _lacks_nothing(self, node: NodeId, index: LogIndex) -> bool:
        """True if `node` holds every blob that was named up to `index`."""
        with suppress(Unavailable), trio.move_on_after(limits.status_lag_seconds):
            while (status := await self._ports.peers.status(node)).raft.applied_index < index:  # noqa: ASYNC110
                await trio.sleep(limits.status_again_seconds)
            is_awaiting = status.awaited_index is not None and status.awaited_index <= index
            return not (status.reconciling or status.blobs_missing or is_awaiting)
        return False

    async def _release_failed(self) -> None:
        """A failed directory stays open for as long as it may have the last copy of a blob, or a needed shard."""
        failed = [each.id for each in self._ports.blobs.usage().directories if each.offline]
        layout = queries.layout(self._ports.registry.view()) if failed else None
        is_needed = bool(failed) and self._may_need_shards(failed)
        may_release = layout is not None and max(self._ports.disks.copies_count, replicas_of(layout)) > 1
        self._is_polling = may_release and bool(is_needed or self._missing.reconciling or self._missing.blobs_missing)
        if may_release and not self._is_polling:
            await self._ports.disks.release_failed()

    def _may_need_shards(self, failed: Collection[DirectoryId]) -> bool:
        """True while the plan names one of them, unless this node's other directories hold enough to decode all."""
        plan, coding = queries.coding_plan(self._ports.registry.view()), self._ports.coding
        if plan is None or not any(place.directory in failed for place in plan.places):
            return False
        if coding.plan_number != plan.number or coding.is_checking or coding.lacking or coding.shards_missing:
            return True
        serving = {each.id for each in self._serving()}
        return (
            min(sum(slot.place.directory in serving for slot in slots) for slots in plan.base)
            < limits.data_shards_count
        )

    async def _finish_removals(self) -> None:
        serving, self._waiting_for = self._serving(), ""
        for leaving in (each for each in serving if each.is_leaving):
            if leaving.blobs_count:
                if any(self._known[each].is_untidy for each in self._unconfirmed & self._known.keys()):
                    self._waiting_for = str(Message("plans.keeps-copies", path=leaving.path))
                if not any(known.is_untidy or known.blobs_lacking for known in self._known.values()):
                    for partition in self._known:  # a put has overtaken the comparison
                        self._on_suspicion(partition, 0)
            elif leaving.shards_count:
                self._is_polling = True
                self._waiting_for = str(Message("plans.keeps-shards", path=leaving.path))
            elif self._has_mirror(leaving, serving):
                self._is_polling = True
                self._waiting_for = str(Message("plans.keeps-mirror", path=leaving.path))
            elif self._ports.mirrors().awaits_audit:
                self._is_polling = True
                self._waiting_for = str(Message("plans.keeps-audit", path=leaving.path))
            elif not await self._ports.disks.finish_removal(leaving.path):
                self._is_polling = True

    def _has_mirror(self, leaving: DirectoryUsage, serving: Sequence[DirectoryUsage]) -> bool:
        """True for a current mirror within the directory, or around it on a disk that the node is giving up."""
        folder = PurePath(leaving.path)
        is_disk_kept = any(each.disk == leaving.disk and not each.is_leaving for each in serving)
        return any(
            PurePath(mirror.path).is_relative_to(folder)
            or (folder.is_relative_to(mirror.path) and leaving.disk in mirror.disks and not is_disk_kept)
            for mirror in self._ports.mirrors().each
            if mirror.is_current
        )

    def _report(self) -> None:
        report, every = self._ports.copies, self._known.values()
        report.wanted_count = self._ports.disks.copies_count
        report.least_count = min(map(attrgetter("least_count"), every))
        report.is_checking = bool(self._stale) and len(self._serving()) > 1
        report.blobs_lacking = sum(map(attrgetter("blobs_lacking"), every))
        report.bytes_lacking = sum(map(attrgetter("bytes_lacking"), every))
        report.bytes_moving = sum(map(attrgetter("bytes_moving"), every))
        self._ports.coding.awaits_conversion &= report.blobs_lacking > 0
        self._is_first_check &= not report.blobs_lacking
        is_first = self._is_first_check and report.is_checking
        report.is_rechecking = is_first and self._scrub.complete_copies == self._goal()
        left_bytes = report.bytes_lacking + report.bytes_moving
        self._countdown.note(left_bytes, is_counting=report.is_checking)
        self._obstacle = self._obstacle if left_bytes else ""
        report.is_stuck = bool(self._obstacle)
        report.obstacle = self._obstacle or self._waiting_for
        if self._possible_count < report.wanted_count and not report.obstacle:
            report.obstacle = f"{report.wanted_count} disks are needed, and {self._possible_count} in service"
        done = 1 - left_bytes / max(left_bytes, self._countdown.total_bytes) if left_bytes else None
        self.duty.work.share = 1 - len(self._stale) / len(every) if report.is_checking else done
