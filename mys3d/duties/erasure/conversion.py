"""Converts blobs between copies and shards, in the direction of the plan's goal.

The first home of a partition that is within reach converts its blobs; if two do, no harm is done. The work follows the
blobs that are written. A partition is scanned only when it is new to this node or to the goal, or when blobs of it were
left behind. Without a plan, or with nothing to convert, nothing is sent or written. Coding waits for the maintenance
window, unless it protects data. Converting back to copies does not, because an operator has asked for it.
Source: docs/decisions/0096-repair-of-shards-and-conversion.md.
"""

from collections import Counter, deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import Final

import msgspec
import trio

from mys3d import limits
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.duties.duty import NEVER, Duty, caught_up, on_commands
from mys3d.duties.erasure.conversion_backlog import ConversionBacklog
from mys3d.duties.erasure.converter import Converter
from mys3d.duties.repair.queue import rescan_seconds
from mys3d.duties.repair.reference_walk import Interrupted, some_of, walk
from mys3d.duties.window import Timing, closed_seconds, must_wait
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.model.members import Layout
from mys3d.model.names import Instant, NodeId, Partition
from mys3d.model.shards import Form, Goal
from mys3d.ports import AppliedEntry, Ports
from mys3d.ports.asking import is_within_reach
from mys3d.registry import queries
from mys3d.registry.commands import (
    BeginLayout,
    ChangeSettings,
    DropCodingPlan,
    ReleaseLayout,
    ReportShards,
    SetCodingGoal,
    SetCodingPlan,
)
from mys3d.registry.transaction import Reader

_DECIDING: Final = (
    BeginLayout,
    ChangeSettings,
    DropCodingPlan,
    ReleaseLayout,
    ReportShards,
    SetCodingGoal,
    SetCodingPlan,
)


class ConversionNote(msgspec.Struct, frozen=True):
    """Outlasts a restart, so that a node that restarts often does not wait for ever."""

    owed_since: Instant | None = None  # since when blobs of unknown age wait. None: there are none


class Conversion:
    """The conversion on one node. `load` and `save` keep its note; `save` raises Unavailable."""

    def __init__(
        self, ports: Ports, load: Callable[[], Awaitable[bytes | None]], save: Callable[[bytes], Awaitable[None]]
    ) -> None:
        self._ports: Final = ports
        self._load: Final = load
        self._save: Final = save
        self._backlog: Final = ConversionBacklog(ports)
        self._converter: Final = Converter(ports)
        self._note: ConversionNote | None = None  # None: this node has not caught up since its start
        self._followed: tuple[Goal, Layout | None, tuple[NodeId, ...]] = (Goal.NONE, None, ())
        self._is_watching = False  # another home may come or go
        self._is_urgent = False  # a node has blobs that are protected only once they are coded
        self._bytes_most = 0  # that the running round had to convert
        pace = limits.conversion_pace_seconds
        self.duty: Final = Duty(ports, "conversion", self._look, self._rest_seconds, pace_seconds=pace, slows_down=True)
        self.duty.wake()
        on_commands(ports.registry, _DECIDING, self._on_decision)
        ports.registry.subscribe(self._on_applied)
        ports.registry.on_replaced(self._on_replaced)

    @property
    def _old_form(self) -> Form:
        return Form.COPIES if self._backlog.goal is Goal.SHARDS else Form.SHARDS

    def _on_decision(self) -> None:
        if self._note is not None:
            with suppress(Unavailable):  # the next step reads the rows again
                self._follow()
        self.duty.wake()

    def _on_replaced(self) -> None:
        self._backlog.doubt()
        self._on_decision()

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        try:
            for entry in entries:
                for blob in entry.effects.new_blobs:
                    if blob.length >= limits.coded_bytes_min:
                        self._on_written(blob, is_tracked=self._backlog.goal is Goal.SHARDS)
                for blob in entry.effects.converted:
                    self._on_written(blob, is_tracked=True)
        except Unavailable:  # the rows are damaged: they are replaced, or this life ends
            self._backlog.doubt()

    def _on_written(self, blob: BlobRef, *, is_tracked: bool) -> None:
        backlog = self._backlog
        if not is_tracked or partition_of(blob.digest) not in backlog.own:
            backlog.note_unknown(blob, self._ports.clock.monotonic())
        elif queries.form_of(self._ports.registry.view(), blob.digest) is self._old_form:
            if not backlog.young:
                self.duty.wake()
            backlog.add(blob)

    def _follow(self, since: float = NEVER) -> None:
        """Decide what this node converts. Raises Unavailable."""
        ports, view = self._ports, self._ports.registry.view()
        goal = _goal_of(view)
        layout = None if goal is Goal.NONE else queries.layout(view)
        members = () if layout is None else [each.id for each in queries.members(view) if not each.is_witness]
        reached = tuple(node for node in members if is_within_reach(ports, node))
        self._is_watching = len(members) > 1
        waits = goal is Goal.SHARDS and not self._is_urgent
        self._backlog.age_seconds = queries.settings(view).erasure_coding_after_ms / 1000 if waits else 0
        if (goal, layout, reached) != self._followed:
            self._followed = (goal, layout, reached)
            own = frozenset() if layout is None else _first_homes(ports.node, layout, reached)
            self._backlog.follow(goal, own, min(since, ports.clock.monotonic()))

    def _rest_seconds(self) -> float:
        backlog = self._backlog
        rest = min([backlog.next_ripe_at(), *map(backlog.due_at, backlog.owed)]) - self._ports.clock.monotonic()
        if self.duty.work.awaits_window:
            rest = closed_seconds(self._ports)
        return min(rest, limits.conversion_look_seconds if self._is_watching or self._may_be_urgent() else NEVER)

    def _may_be_urgent(self) -> bool:
        """Only where nodes keep copies on several of their disks, that is on one or two machines."""
        backlog = self._backlog
        return (
            backlog.goal is Goal.SHARDS and bool(backlog.young or backlog.owed) and self._ports.copies.wanted_count > 1
        )

    async def _is_awaited(self) -> bool:
        """Of two machines, this one also converts blobs that lack copies on the other. Raises Unavailable."""
        load = self._converter.load
        await load.refresh()
        return self._ports.coding.awaits_conversion or any(
            each.coding.awaits_conversion for each in load.others.values()
        )

    async def _look(self) -> None:
        if self._note is None:
            await self._start()
        try:
            while True:
                self._is_urgent = self._may_be_urgent() and await self._is_awaited()
                self._follow()
                has_waited, self.duty.work.awaits_window = self.duty.work.awaits_window, await self._must_wait()
                if self.duty.work.awaits_window:
                    self._backlog.lift_all()
                    return
                if has_waited:
                    await self._ports.disks.wake()
                with suppress(Interrupted):  # the goal or the homes have changed, or the window has closed
                    if not await self._step():
                        return
        finally:
            self._publish()

    async def _must_wait(self) -> bool:
        backlog = self._backlog
        is_routine = backlog.goal is Goal.SHARDS and bool(backlog.young or backlog.owed) and not self._is_urgent
        return is_routine and await must_wait(self._ports, Timing.FREES_SPACE)

    async def _start(self) -> None:
        ports, note = self._ports, ConversionNote()
        with suppress(msgspec.DecodeError):  # without it, blobs of unknown age wait longer
            note = msgspec.json.decode(await self._load() or b"{}", type=ConversionNote)
        ports.coding.is_counting = _goal_of(ports.registry.view()) is not Goal.NONE
        await caught_up(ports)
        waited_ms = 0 if note.owed_since is None else ports.clock.now() - note.owed_since
        self._follow(ports.clock.monotonic() - waited_ms / 1000)
        self._note = note

    async def _step(self) -> bool:
        """False: there is nothing to do now."""
        backlog = self._backlog
        if uncounted := [partition for partition, owed in backlog.owed.items() if not owed.is_counted]:
            await self._count(some_of(uncounted, self._ports.blobs.usage().blobs_count))
            return True
        await self._keep_note()
        partitions = await self._due()
        if partitions:
            await self._scan(partitions)
        if ripe := backlog.ripe():
            await self._convert(ripe)
        return bool(partitions) or len(ripe) == limits.form_blobs_max

    def _unqueued(self, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        return [
            blob for blob in blobs if blob.length >= limits.coded_bytes_min and blob.digest not in self._backlog.young
        ]

    async def _count(self, partitions: Sequence[Partition]) -> None:
        begun, found = self._backlog.begin_scan(partitions), Counter[Partition]()
        rested_at = trio.current_time()

        async def visit(blobs: list[BlobRef]) -> None:
            nonlocal rested_at
            for blob in self._unqueued(blobs):
                found[partition_of(blob.digest)] += blob.length
            await self._converter.load.rest(trio.current_time() - rested_at, limits.conversion_rest_factor)
            rested_at = trio.current_time()

        await walk(self._ports, partitions, self._old_form, visit)
        self._backlog.end_scan(begun, found)

    async def _keep_note(self) -> None:
        clock, owed = self._ports.clock, self._backlog.owed.values()
        is_owing = self._backlog.age_seconds > 0 and bool(owed)
        if self._note is not None and is_owing != (self._note.owed_since is not None):
            waited_seconds = clock.monotonic() - min((each.since for each in owed), default=clock.monotonic())
            note = ConversionNote(Instant(clock.now() - int(1000 * waited_seconds)) if is_owing else None)
            with suppress(Unavailable):  # the next step tries again, and converting may make room for it
                await self._save(msgspec.json.encode(note))
                self._note = note

    async def _due(self) -> list[Partition]:
        """Some owed partitions that can be converted now. The others get their obstacles."""
        ports, backlog, goal = self._ports, self._backlog, self._backlog.goal
        due = sorted(each for each in backlog.owed if backlog.due_at(each) <= ports.clock.monotonic())
        if not due:
            return []
        blobs_count = ports.blobs.usage().blobs_count + queries.coded_totals(ports.registry.view()).blobs_count
        wanted_count, batch = len(some_of(due, blobs_count)), await self._converter.begin(_new_form(goal))
        free: list[Partition] = []
        for partition in due:
            await trio.lowlevel.checkpoint()
            if backlog.goal is not goal or partition not in backlog.owed:
                raise Interrupted
            owed = backlog.owed[partition]
            found = self._converter.obstacle(batch, partition, limits.blob_bytes_max)
            if not found and owed.obstacle and owed.obstacle.find("shards.node-silent", "blobs.not-responding"):
                backlog.lift(owed.obstacle)
            owed.obstacle, owed.is_passing = found, False
            if found:
                owed.retry_at = ports.clock.monotonic() + limits.conversion_look_seconds
            else:
                free.append(partition)
            if len(free) >= wanted_count:
                break
        return [partition for partition in free if partition in backlog.owed]

    async def _scan(self, partitions: Sequence[Partition]) -> None:
        begun, began, goal = self._backlog.begin_scan(partitions), self._ports.clock.monotonic(), self._backlog.goal

        async def visit(blobs: list[BlobRef]) -> None:
            if self._backlog.goal is not goal:
                raise Interrupted
            await self._convert(self._unqueued(blobs))

        await walk(self._ports, partitions, self._old_form, visit)
        now = self._ports.clock.monotonic()
        for owed in self._backlog.end_scan(begun, {}):
            wait = rescan_seconds(owed.attempt, now - began, len(partitions), len(self._backlog.owed))
            owed.since, owed.retry_at = now, now + wait
            owed.attempt = owed.attempt + 1 if owed.obstacle else 0
            owed.failing_since = owed.failing_since if owed.obstacle else NEVER

    async def _convert(self, blobs: Sequence[BlobRef]) -> None:
        """Each blob is settled or deferred. Raises Interrupted, Unavailable."""
        backlog, goal, waiting = self._backlog, self._backlog.goal, deque(blobs)
        while waiting:
            if await self._must_wait():
                raise Interrupted
            batch = await self._converter.begin(_new_form(goal))
            if backlog.goal is not goal:
                raise Interrupted
            results = await self._converter.convert(batch, waiting)
            view = self._ports.registry.view()
            for blob, why in results.items() if backlog.goal is goal else ():
                if queries.form_of(view, blob.digest) is self._old_form:
                    backlog.defer(blob, why)
                else:
                    backlog.settle(blob)
            self._publish()

    def _publish(self) -> None:
        self._backlog.publish()
        left_bytes = sum(owed.bytes_count for owed in self._backlog.owed.values())
        self._bytes_most = max(self._bytes_most, left_bytes) if left_bytes else 0
        self.duty.work.share = 1 - left_bytes / self._bytes_most if left_bytes else None


def _goal_of(view: Reader) -> Goal:
    """The registry refuses shards as soon as coding is off, before the planner has changed the goal."""
    plan = queries.coding_plan(view)
    if plan is None or (plan.goal is Goal.SHARDS and queries.settings(view).erasure_coding is not ErasureCoding.ON):
        return Goal.NONE
    return plan.goal


def _new_form(goal: Goal) -> Form:
    return Form.SHARDS if goal is Goal.SHARDS else Form.COPIES


def _first_homes(node: NodeId, layout: Layout, reached: Sequence[NodeId]) -> frozenset[Partition]:
    partitions = map(Partition, range(limits.partitions_count))
    return frozenset(
        each for each in partitions if next((home for home in layout.homes(each) if home in reached), None) == node
    )
