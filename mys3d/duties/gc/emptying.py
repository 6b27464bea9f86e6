"""Takes the last shards off a directory that is being removed, without waiting for garbage collection.

Invariant: a shard goes only if the plan that was read after a barrier does not name its directory and is still in
force, and no one has stored or confirmed that shard since before the barrier. These take the place of its touch. The
shard of a referenced blob also needs all that `surplus` demands. That of an unreferenced blob is moved to another
directory, where downloads and backups find it until it is collected.
Source: docs/decisions/0142-a-removed-disk-does-not-wait-for-epochs.md; its model is tests/duties/shards_model.py.
"""

from collections.abc import Sequence, Set
from contextlib import suppress
from typing import Final

import trio

from mys3d import limits
from mys3d.duties.cluster_load import ClusterLoad
from mys3d.duties.duty import NEVER, Duty
from mys3d.duties.gc import surplus
from mys3d.duties.gc.candidates import Page, Search, Walk
from mys3d.duties.gc.surplus import Question, Unwanted
from mys3d.engine.holdings import ANY_TOUCH
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.model.digest import partition_of
from mys3d.model.names import Partition
from mys3d.model.shards import DirectoryId, Form, ShardAt
from mys3d.ports import DirectoryUsage, Ports
from mys3d.ports.shards import Placed
from mys3d.registry import queries
from mys3d.registry.commands import DropCodingPlan, ReportShards, SetCodingPlan
from mys3d.registry.transaction import Reader


class Emptying:
    """The duty. It begins when the plan no longer names a directory; until then, the repair of shards has the work."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._load: Final = ClusterLoad(ports)
        self._rest_seconds = NEVER
        self._unconfirmed_count = 0  # in the running pass
        changes = (DropCodingPlan, ReportShards, SetCodingPlan)
        self.duty: Final = Duty(ports, "disk-emptying", self._look, lambda: self._rest_seconds, changes=changes)
        ports.disks.subscribe(self.duty.wake)
        ports.registry.on_replaced(self.duty.wake)
        self.duty.wake()

    async def _look(self) -> None:
        coding, began = self._ports.coding, trio.current_time()
        self._unconfirmed_count = 0
        try:
            for directory in self._due():
                await self._empty(directory)
        except Unavailable as error:
            coding.emptying_obstacle = str(error)
        else:
            coding.emptying_obstacle = ""
        coding.unconfirmed_count = self._unconfirmed_count
        rest = limits.disk_retry_seconds_min
        if coding.emptying_obstacle or coding.unconfirmed_count:  # the next pass may be as long, and as futile
            rest += min(limits.disk_retry_rest_factor * (trio.current_time() - began), limits.disk_retry_seconds_max)
        self._rest_seconds = rest if self._leaving() else NEVER

    def _leaving(self) -> list[DirectoryUsage]:
        return [each for each in self._ports.blobs.usage().directories if each.is_leaving and not each.offline]

    def _due(self) -> list[DirectoryUsage]:
        return [each for each in self._leaving() if each.shards_count and self._is_unplanned(each.id)]

    def _is_unplanned(self, directory: DirectoryId) -> bool:
        plan = queries.coding_plan(self._ports.registry.view())
        return plan is None or directory not in plan.directories

    async def _empty(self, directory: DirectoryUsage) -> None:
        """One pass over its shards, which ends early if the removal is cancelled. Raises Unavailable."""
        ports, walk = self._ports, Walk(map(Partition, range(limits.partitions_count)), directory.shards_count)

        def step(reader: Reader) -> list[Page]:
            return walk.step(Search(ports, reader, holds_shards=True, directory=directory.id))

        await ports.disks.wake()  # a scan of RocksDB that met a sleeping disk would pause the whole node
        while pages := await ports.registry.scan(step):
            blobs = [blob for page in pages for blob in page.found]
            for start in range(0, len(blobs), limits.gc_questions_max):
                if all(each.id != directory.id for each in self._leaving()):
                    return
                began = trio.current_time()
                await self._release(directory.id, blobs[start : start + limits.gc_questions_max])
                await self._load.rest(trio.current_time() - began, limits.shard_move_rest_factor)

    async def _release(self, directory: DirectoryId, blobs: Sequence[Unwanted]) -> None:
        """Drop or move the shards of these blobs. What has changed meanwhile is left to the next pass."""
        ports = self._ports
        with ports.shards.watching([shard.at for blob in blobs for shard in blob.shards]) as unused:
            await ports.registry.barrier()
            groups: dict[tuple[Partition, Form], list[Unwanted]] = {}
            for blob in blobs:
                if blob.form is not None:
                    groups.setdefault((partition_of(blob.digest), blob.form), []).append(blob)
            for (partition, form), group in groups.items():
                if self._is_unplanned(directory):
                    await self._drop(partition, form, group, unused)
            if garbage := [shard.at for blob in blobs if blob.form is None for shard in blob.shards]:
                await self._move(directory, garbage, unused)

    async def _drop(self, partition: Partition, form: Form, blobs: Sequence[Unwanted], unused: Set[ShardAt]) -> None:
        ports, view = self._ports, self._ports.registry.view()
        question = Question(partition, form, surplus.wants_of(view, ports.node), queries.gc_epoch(view), is_full=False)
        blobs = [blob for blob in blobs if surplus.is_same_form(view, question, blob.digest)]
        complete = await surplus.complete_ones(ports, question, blobs) if question.is_answerable(ports) else set()
        view = ports.registry.view()  # nothing is awaited from here on
        counts = surplus.still_counts(view, question)
        for blob in blobs:
            if blob.digest not in complete:
                self._unconfirmed_count += 1
            elif counts and surplus.is_same_form(view, question, blob.digest):
                self._forget([shard.at for shard in blob.shards], unused)

    async def _move(self, directory: DirectoryId, shards: Sequence[ShardAt], unused: Set[ShardAt]) -> None:
        """Raises Unavailable. A damaged shard is of no use to anyone, and is not moved."""
        ports, target = self._ports, self._with_most_room()
        placed: list[Placed] = []
        for at in shards:
            with suppress(Damaged):
                if (shard := await ports.shards.read_whole(at.digest, at.number)) is not None:
                    placed.append((target, shard))
        await ports.shards.put(placed, queries.gc_epoch(ports.registry.view()))
        if self._is_unplanned(directory):
            view = ports.registry.view()
            unnamed = [at for at in shards if queries.form_of(view, at.digest) is None]
            self._forget([at for at in unnamed if self._is_replaced(at, target)], unused)

    def _with_most_room(self) -> DirectoryId:
        """Raises Unavailable. A directory that is leaving is writable while the others are too few disks."""
        writable = [each for each in self._ports.blobs.usage().directories if each.is_writable and not each.is_leaving]
        if not writable:
            raise Unavailable(Message("shards.no-room-for-deleted"))
        return max(writable, key=lambda each: each.room_bytes).id

    def _is_replaced(self, at: ShardAt, target: DirectoryId) -> bool:
        holds = self._ports.shards.holds
        return target != at.directory and (holds(ShardAt(at.digest, at.number, target)) or not holds(at))

    def _forget(self, shards: Sequence[ShardAt], unused: Set[ShardAt]) -> None:
        self._ports.shards.forget([at for at in shards if at in unused], ANY_TOUCH)
