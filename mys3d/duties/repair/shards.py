"""Shards that this node should hold and does not.

Each node keeps its own slots of `plan.wanted` complete. After a start, a snapshot, a lost directory or a new plan it
first counts what is missing, so that the status is exact, and then repairs partition by partition, the most endangered
first. A single blob is repaired without a scan. A partition is reported only after a scan under the present plan has
verified all its target shards here, and no loss has overtaken that scan.
Source: docs/decisions/0096-repair-of-shards-and-conversion.md.
"""

from collections.abc import Collection, Sequence
from contextlib import suppress
from functools import partial
from itertools import islice
from typing import Final, NamedTuple

import trio

from mys3d import limits
from mys3d.duties.cluster_load import ClusterLoad
from mys3d.duties.duty import NEVER, Duty, caught_up, on_commands
from mys3d.duties.repair.queue import RepairQueue, Task, backoff_seconds, rescan_seconds
from mys3d.duties.repair.reference_walk import Interrupted, some_of
from mys3d.duties.repair.shard_backlog import Gap, ShardBacklog
from mys3d.duties.repair.shard_fetching import ShardFetcher, locate
from mys3d.duties.repair.shard_losses import StrandedBlobs
from mys3d.duties.repair.shard_scan import ShardScan
from mys3d.duties.repair.throttle import Throttle
from mys3d.duties.tiering import moves_wait
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef, Unfound
from mys3d.model.digest import Digest, partition_of
from mys3d.model.members import partitions_of
from mys3d.model.names import Partition
from mys3d.model.shards import FailureDomains, Form
from mys3d.ports import AppliedEntry, Ports
from mys3d.ports.asking import is_within_reach
from mys3d.registry import queries, references
from mys3d.registry.coding_plans import bits_of
from mys3d.registry.commands import DropCodingPlan, ReportShards, SetCodingGoal, SetCodingPlan
from mys3d.runtime.countdown import Countdown

_PLAN_CHANGES: Final = (DropCodingPlan, ReportShards, SetCodingGoal, SetCodingPlan)
_LOSS, _MOVE, _OUT_OF_REACH = range(3)  # the order in which partitions are repaired


class _Retry(NamedTuple):
    """When a partition with failures is scanned again."""

    at: float  # on the clock of trio
    attempt: int
    why: str


def _lasting(why: str, attempt: int) -> str:
    """The first failures are no obstacle: the next attempt follows within seconds."""
    return why if attempt >= limits.shard_quiet_failures_count else ""


class MissingShards:
    """The repair of shards on one node. It costs nothing without a plan."""

    def __init__(self, ports: Ports, throttle: Throttle, countdown: Countdown) -> None:
        self._ports: Final = ports
        self._fetcher: Final = ShardFetcher(ports, throttle)
        self._backlog: Final = ShardBacklog(ports, countdown)
        self._load: Final = ClusterLoad(ports)
        self._stranded: Final = StrandedBlobs(ports)
        self._suspects: Final[dict[Digest, None]] = {}  # blobs whose shards are to be looked up, in order
        self._tasks: Final = RepairQueue(lambda _: 0)
        self._queued: Final[set[Digest]] = set()  # in `_tasks`, or being repaired from there
        self._retries: Final[dict[Partition, _Retry]] = {}
        self._failures: Final[dict[Digest, str]] = {}  # of those that are queued
        self._verified: Final[set[Partition]] = set()  # ready to be reported
        self._damaged: Final[set[Partition]] = set()  # since the running scan began
        self._has_begun = False
        self._is_following = False  # False: the plan could not be read yet, or the last time
        self._available: set[str] = set()  # the members within reach and the writable directories, at the last look
        self._scanning: Final = Duty(ports, "shard-scans", self._scan_all, self._rest_seconds)
        self._checking: Final = Duty(ports, "shard-checks", self._check_suspects, NEVER)
        pace = limits.shard_report_seconds
        self._reporting: Final = Duty(ports, "shard-reports", self._report, NEVER, pace_seconds=pace)
        repairing = Duty(ports, "shard-repair", self._repair_singles, 0.0)
        self.duties: Final = (self._scanning, self._checking, repairing, self._reporting, self._stranded.duty)
        self._scanning.wake()
        on_commands(ports.registry, _PLAN_CHANGES, self._follow)
        ports.registry.subscribe(self._on_applied)
        ports.registry.on_replaced(partial(self._on_loss, None))
        ports.shards.subscribe_losses(self._on_loss)

    def want(self, digest: Digest) -> None:
        """Look soon whether a shard of this blob is missing here."""
        if self._backlog.plan is None:
            return
        if len(self._suspects) < limits.repair_queue_max:
            self._suspects[digest] = None
            self._checking.wake()
        elif digest not in self._suspects:
            self._leave_to_scan(digest)

    def unfound(self) -> list[Unfound]:
        """The coded blobs that the answering nodes cannot rebuild. Those that are not missed any more are dropped."""
        with suppress(Unavailable):  # the rows are being rebuilt: the list stays
            view = self._ports.registry.view()
            for digest in [digest for digest in self._fetcher.unfound if self._gap_of(digest) is None]:
                del self._fetcher.unfound[digest]
                self._drop_single(digest)
                self._retries.pop(partition_of(digest), None)
                self._scanning.wake()
            for digest in [each for each in self._stranded.found if queries.form_of(view, each) is not Form.SHARDS]:
                del self._stranded.found[digest]
                self._stranded.duty.wake()
        return list(islice((self._stranded.found | self._fetcher.unfound).values(), limits.unfound_listed_max))

    # Events

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        for entry in entries:
            for blob in entry.effects.converted:  # a shard may have been lost between its write and this entry
                self.want(blob.digest)

    def _on_loss(self, digest: Digest | None) -> None:
        if digest is not None:
            self._note_damage(partition_of(digest))
            self.want(digest)
            return
        self._verified.clear()
        self._retries.clear()
        self._publish_obstacle()
        self._is_following = False
        self._backlog.doubt()
        self._load.forget()
        self._scanning.wake()
        self._stranded.duty.wake()

    def _note_damage(self, partition: Partition) -> None:
        self._damaged.add(partition)
        if partition in self._verified or partition in self._retries:
            self._verified.discard(partition)
            self._retries.pop(partition, None)
            self._scanning.wake()

    def _follow(self) -> None:
        if not self._has_begun:
            return
        backlog, resets_count = self._backlog, self._backlog.resets_count
        self._scanning.wake()
        try:
            view = self._ports.registry.view()
            plan, totals = queries.coding_plan(view), queries.coded_totals(view)
        except Unavailable:  # the rows are damaged: they are replaced, or this life ends
            self._on_loss(None)
            return
        self._is_following = True
        if plan is not backlog.plan:
            backlog.follow(plan, totals)
        if backlog.resets_count != resets_count:
            self._load.forget()
            self._ports.space_need.forget()
            self._verified.clear()
            self._retries.clear()
            self._publish_obstacle()  # the next scan may take hours
        self._verified.intersection_update(backlog.awaited)

    def _leave_to_scan(self, digest: Digest) -> None:
        self._backlog.doubt([partition_of(digest)])
        self._verified.discard(partition_of(digest))
        self._scanning.wake()

    # Single blobs

    def _gap_of(self, digest: Digest) -> Gap | None:
        """What is missing of a coded blob in the directories in service. None: nothing. Raises Unavailable."""
        return self._in_service(self._absent(digest))

    def _absent(self, digest: Digest) -> Gap | None:
        """As `_gap_of`, in all directories."""
        row = references.reference(self._ports.registry.view(), digest)
        if row is None or row.form is not Form.SHARDS:
            return None
        slots = self._backlog.slots(partition_of(digest)).wanted
        absent = tuple(slot for slot in slots if not self._ports.shards.holds(slot.of(digest)))
        return Gap(BlobRef(digest, row.length), absent) if absent else None

    def _in_service(self, gap: Gap | None) -> Gap | None:
        if gap is None or not (slots := tuple(each for each in gap.slots if each.directory in self._backlog.serving)):
            return None
        return Gap(gap.blob, slots)

    async def _check_suspects(self) -> None:
        """Each coded upload comes here, and nearly all are complete. For them the disks need not be measured."""
        has_looked = False
        while self._suspects:
            for digest in list(islice(self._suspects, limits.shard_lookups_blobs)):
                absent = self._absent(digest)
                if absent is not None and not has_looked:
                    self._backlog.look_at_disks()
                    has_looked = True
                gap = self._in_service(absent)
                del self._suspects[digest]
                if gap is None or self._backlog.is_left_to_scans(gap):
                    continue
                if digest not in self._queued and len(self._queued) >= limits.repair_queue_max:
                    self._leave_to_scan(digest)
                    continue
                self._backlog.add_single(gap)
                if digest not in self._queued:
                    self._queued.add(digest)
                    self._tasks.add(gap.blob)
            await trio.lowlevel.checkpoint()

    async def _repair_singles(self) -> None:
        async with trio.open_nursery() as nursery:
            while True:
                task = await self._tasks.next()
                await self._fetcher.throttle.admit(task.blob.length)
                nursery.start_soon(self._attempt, task)

    async def _attempt(self, task: Task) -> None:
        digest = task.blob.digest
        try:
            why = await self._repair_single(task.blob)
        except Unavailable as error:
            why = str(error)
        finally:
            self._fetcher.throttle.release(task.blob.length)
        if why:
            if not self._failures:
                self._scanning.wake()  # it watches for nodes that come back
            self._failures[digest] = _lasting(why, task.attempt)
            self._tasks.add(task.blob, task.attempt + 1, backoff_seconds(task.attempt))
            self._backlog.publish(is_urgent=False)
            self._publish_obstacle()
        else:
            self._queued.discard(digest)
            self._drop_single(digest)

    async def _repair_single(self, blob: BlobRef) -> str:
        """Returns why it has to be tried again. Raises Unavailable."""
        self._backlog.look_at_disks()
        gap, why = self._gap_of(blob.digest), str(Message("shards.lost-meanwhile"))
        if gap is not None and not self._backlog.is_left_to_scans(gap):
            refusals = {slot.directory: self._backlog.obstacle_of(slot.directory) for slot in gap.slots}
            if all(refusals.values()):
                return refusals[gap.slots[0].directory]
            outcome = await self._fetcher.restore(gap, (await locate(self._ports, [blob]))[blob.digest], refusals)
            gap, why = self._gap_of(blob.digest), next(filter(None, (outcome.failure, *refusals.values())), why)
        return "" if gap is None or self._backlog.is_left_to_scans(gap) else why

    def _drop_single(self, digest: Digest) -> None:
        self._failures.pop(digest, None)
        self._backlog.drop_single(digest)
        self._publish_obstacle()

    # Scans

    def _rest_seconds(self) -> float:
        """While something waits for a node or for room, that is watched."""
        due = [retry.at - trio.current_time() for retry in self._retries.values()]
        rest = limits.window_look_seconds if self._ports.coding.awaits_window else NEVER
        return min([*due, limits.shard_watch_seconds]) if due or self._failures else rest

    async def _scan_all(self) -> None:
        backlog = self._backlog
        self._ports.coding.awaits_window &= bool(backlog.awaited)
        if not backlog.is_level:
            self._has_begun = True
            self._follow()
            await caught_up(self._ports)
            backlog.is_level = True
            backlog.publish()
        while True:
            if not self._is_following:
                self._follow()
            if not self._is_following:
                raise Unavailable(Message("shards.plan-unreadable"))
            if backlog.plan is None and not backlog.stale:
                break
            self._look_around()
            with suppress(Interrupted):  # the next step decides anew
                if backlog.stale:
                    some = self._some_of(backlog.stale)
                    await ShardScan(self._ports, backlog, self._load, some, limits.shard_repair_rest_factor).count()
                elif not (due := self._due()) or not await self._repair(due):
                    break
        self._publish_obstacle()

    def _look_around(self) -> None:
        """End the waits after failures if a node has come back, or a directory has room again."""
        ports, backlog = self._ports, self._backlog
        backlog.look_at_disks()
        members = [each.id for each in queries.members(ports.registry.view()) if is_within_reach(ports, each.id)]
        writable = [each.id for each in backlog.serving.values() if each.is_writable]
        before, self._available = self._available, {*members, *writable}
        if self._available - before:
            full = {backlog.obstacle_of(name) for name in backlog.serving}  # any other cause has a problem of its own
            for partition, retry in self._retries.items():
                self._retries[partition] = _Retry(0.0, retry.attempt, retry.why if retry.why in full else "")
            self._publish_obstacle()
            self._tasks.retry_now()
            self._load.forget()

    def _due(self) -> list[Partition]:
        backlog, now = self._backlog, trio.current_time()
        lacking = (
            p for p, slots in backlog.missing.items() if any(slot.directory in backlog.serving for slot in slots)
        )
        open_ones = (backlog.awaited - self._verified).union(lacking)
        for partition in [partition for partition in self._retries if partition not in open_ones]:
            del self._retries[partition]
        return sorted(each for each in open_ones if each not in self._retries or self._retries[each].at <= now)

    def _some_of(self, partitions: Collection[Partition]) -> list[Partition]:
        """As many of them as one step takes."""
        return some_of(partitions, queries.coded_totals(self._ports.registry.view()).blobs_count)

    def _repaired_together(self, partitions: Sequence[Partition]) -> list[Partition]:
        """On hard disks as many as possible, so that their blobs lie close together.

        All of them end at once, and old shards go only then, so their new shards may take half of the room. While
        another partition waits for its next attempt, scans stay short: it may be the more endangered one.
        """
        some, backlog = self._some_of(partitions), self._backlog
        if not self._ports.order.hard_disks_count or not self._retries.keys() <= set(partitions):
            return some
        blobs_count = queries.coded_totals(self._ports.registry.view()).blobs_count
        rooms = {name: each.room_bytes // 2 for name, each in backlog.serving.items()}
        many = sorted(partitions)[: limits.sorted_blobs_max * limits.partitions_count // max(1, blobs_count)]
        for count, partition in enumerate(many):
            for slot, tally in backlog.missing.get(partition, {}).items():
                if slot.directory in rooms:
                    rooms[slot.directory] -= tally.bytes_count
                    if rooms[slot.directory] < 0:
                        return max(some, many[:count], key=len)
        return max(some, many, key=len)

    async def _repair(self, due: Sequence[Partition]) -> bool:
        """Scan the most endangered of the partitions that are due. False: all wait for the maintenance window."""
        backlog, resets_count = self._backlog, self._backlog.resets_count
        await self._load.refresh()
        waits = await moves_wait(self._ports, self._load.disks.values())
        if resets_count != backlog.resets_count or backlog.stale:
            return True
        ranks = self._without_routine(self._ranks(due)) if waits else self._ranks(due)
        self._ports.coding.awaits_window = not ranks
        for partition in set(due) - ranks.keys():  # or it would stay due, and the duty would never rest
            self._retries.pop(partition, None)
        if not ranks:
            return False
        lowest = min(ranks.values())
        factor = limits.shard_move_rest_factor if lowest[0] == _MOVE else limits.shard_repair_rest_factor
        chosen = [partition for partition in due if ranks.get(partition) == lowest]
        scan = ShardScan(self._ports, backlog, self._load, self._repaired_together(chosen), factor)
        unverified, began = backlog.awaited.intersection(scan.partitions) - self._verified, trio.current_time()
        self._damaged.clear()
        await scan.repair(self._fetcher, unverified)
        if complete := (scan.complete - self._damaged - backlog.stale) & backlog.awaited:
            self._verified.update(complete)
            self._reporting.wake()
        now, waiting_count = trio.current_time(), len(self._retries.keys() | scan.partitions)
        for partition in scan.partitions:
            before = self._retries.pop(partition, None)
            if partition in scan.left or (partition in unverified and partition not in complete):
                attempt = 0 if before is None else before.attempt + 1
                wait = rescan_seconds(attempt, now - began, len(scan.partitions), waiting_count)
                self._retries[partition] = _Retry(now + wait, attempt, scan.obstacles.get(partition, ""))
        self._publish_obstacle()
        return True

    def _without_routine(self, ranks: dict[Partition, tuple[int, int]]) -> dict[Partition, tuple[int, int]]:
        """A move is routine if the old places are complete, stay, and survive what the new ones do."""
        plan, members = self._backlog.plan, queries.members(self._ports.registry.view())
        assert plan is not None, "partitions are due only under a plan"
        staying = [each for each in members if each.id in plan.nodes and each.is_staying()]
        if len(staying) < len(plan.nodes):
            return ranks
        disks = {name: each.disk for name, each in self._load.directories.items() if each.disk}
        survives = partial(FailureDomains(staying, disks).survives, survive=plan.survive)
        return {p: rank for p, rank in ranks.items() if rank[0] != _MOVE or not survives(plan.base[p])}

    def _ranks(self, partitions: Sequence[Partition]) -> dict[Partition, tuple[int, int]]:
        """Losses come before moves, and of them those with the fewest shards left. What is out of reach comes last."""
        plan, serving = self._backlog.plan, self._load.directories
        assert plan is not None, "partitions are due only under a plan"
        reports = [self._ports.coding, *(status.coding for status in self._load.others.values())]
        lacking = {directory: partitions_of(bits) for each in reports for directory, bits in each.lacking.items()}
        ranks = {}
        for partition in partitions:
            slots = plan.base[partition]
            there = [slot.place.directory for slot in slots if slot.place.directory in serving]
            complete_count = sum(partition not in lacking.get(directory, ()) for directory in there)
            if len(there) < limits.data_shards_count:
                ranks[partition] = (_OUT_OF_REACH, 0)
            else:
                ranks[partition] = (_MOVE, 0) if complete_count == len(slots) else (_LOSS, complete_count)
        return ranks

    def _publish_obstacle(self) -> None:
        retried = (_lasting(retry.why, retry.attempt) for retry in self._retries.values())
        whys = (*islice(self._failures.values(), 1), *retried)
        self._ports.coding.repair_obstacle = next(filter(None, whys), "")

    async def _report(self) -> None:
        if self._verified and (plan := self._backlog.plan) is not None:
            await self._ports.registry.propose(ReportShards(plan.number, self._ports.node, bits_of(self._verified)))
