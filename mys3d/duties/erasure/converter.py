"""Stores blobs in their other form, and has the registry record that.

A form is proposed only after every one of its places has confirmed a durable write, under the plan, the layout and the
epoch that the command names. Nothing is dropped here, so any step may fail or be repeated. While the cluster serves
requests, one blob is converted at a time, with a rest after each.
"""

from collections import Counter as Tally
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import trio

from mys3d import limits
from mys3d.duties.cluster_load import ClusterLoad
from mys3d.duties.erasure.conversion_space import ConversionRoom, Demand
from mys3d.duties.free_space import room_bytes
from mys3d.duties.repair.shard_fetching import read_in_background
from mys3d.engine.coding import encode
from mys3d.engine.holdings import homes_holding, period_seconds
from mys3d.engine.replicate import put_on
from mys3d.engine.scheme import CopyScheme, present_copy_scheme
from mys3d.engine.shard_holders import complete_in, put_shards
from mys3d.errors import Damaged, OutcomeUnknown, Reason, Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.model.names import GcEpoch, NodeId, Partition
from mys3d.model.shards import CodingPlan, Form, shard_bytes
from mys3d.placement.copies import copies_per_node, replicas_of
from mys3d.ports import Bytes, Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import queries
from mys3d.registry.commands import SetForm
from mys3d.runtime.meters import Counter

CONVERTED_BYTES: Final = Counter(
    "mys3d_converted_bytes_total", "Bytes of blobs that this node has converted to `shards` or to `copies`.", "to"
)
FAILED: Final = Counter("mys3d_conversion_failures_total", "Attempts to convert a blob that failed, and are repeated.")


class Batch(NamedTuple):
    """What the blobs of one command are stored under."""

    form: Form
    plan: CodingPlan
    scheme: CopyScheme
    touch: GcEpoch
    names: dict[NodeId, str]
    disks_count: int  # on which each home keeps a copy


class Converter:
    """One task uses it."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self.load: Final = ClusterLoad(ports)
        self._room: Final = ConversionRoom()

    async def begin(self, form: Form) -> Batch:
        """Ask the members for their room. Raises Unavailable."""
        ports = self._ports
        self.load.forget()
        await self.load.refresh()
        view, scheme = ports.registry.view(), present_copy_scheme(ports)
        if (plan := queries.coding_plan(view)) is None:
            raise Unavailable(Message("shards.plan-removed"))
        members, touch = queries.members(view), queries.gc_epoch(view)
        self._room.begin_batch(touch, max(1, sum(member.is_storage() for member in members)))
        disks_count = copies_per_node(replicas_of(scheme.layout), queries.settings(view).survive)
        return Batch(form, plan, scheme, touch, {member.id: member.name for member in members}, disks_count)

    def obstacle(self, batch: Batch, partition: Partition, length: int) -> Message | None:
        """Why a blob of this partition keeps its form for now. None: it can be converted."""
        if why := self._absence(batch, partition):
            return why
        copies_count = len(batch.scheme.final_homes(partition)) * batch.disks_count
        frees_space = batch.form is Form.SHARDS or limits.data_shards_count * copies_count <= len(
            batch.plan.base[partition]
        )
        demands = self._demands(batch, partition, length)
        return next(filter(None, (self._room.obstacle(each, frees_space=frees_space) for each in demands)), None)

    def _absence(self, batch: Batch, partition: Partition) -> Message | None:
        disks = self.load.disks
        if batch.form is Form.SHARDS and partition in batch.plan.moving:
            return Message("status.rebalancing")
        for place in (slot.place for slot in batch.plan.target[partition] if batch.form is Form.SHARDS):
            name, usage = batch.names.get(place.node, place.node), self.load.directories.get(place.directory)
            if place.node not in disks:
                return Message("shards.node-silent", node=name)
            if usage is None:
                return Message("shards.disk-offline", node=name)
            if usage.is_leaving:
                return Message("shards.disk-leaving", node=name, path=usage.path)
        for node in batch.scheme.final_homes(partition) if batch.form is Form.COPIES else ():
            name = batch.names.get(node, node)
            if node not in disks:
                return Message("shards.node-silent", node=name)
            if disks[node].copies_count < batch.disks_count and any(each.offline for each in disks[node].directories):
                return Message("shards.few-disks", node=name, count=batch.disks_count)
        return None

    def _demands(self, batch: Batch, partition: Partition, length: int) -> list[Demand]:
        demands = []
        if batch.form is Form.SHARDS:
            for place, count in Tally(slot.place for slot in batch.plan.target[partition]).items():
                usage = self.load.directories[place.directory]
                name, room = f"{batch.names.get(place.node)} ({usage.path})", usage.room_bytes * usage.is_writable
                demands.append(Demand(place.directory, name, usage.size_bytes, room, count * shard_bytes(length)))
            return demands
        for node in batch.scheme.final_homes(partition):
            disk = self.load.disks[node]
            size, room = disk.size_bytes // max(1, disk.copies_count), room_bytes(disk) * disk.is_writable
            demands.append(Demand(node, batch.names.get(node, node), size, room, length))
        return demands

    async def convert(self, batch: Batch, waiting: deque[BlobRef]) -> dict[BlobRef, Message | None]:
        """Take blobs from `waiting`, for a time that is short against an epoch, and propose their form.

        Returns those taken, at least one, each with why it failed, if it did. Raises Unavailable."""
        results: dict[BlobRef, Message | None] = {}
        until = trio.current_time() + min(limits.conversion_batch_seconds, period_seconds(self._ports) / 4)
        begun: list[BlobRef] = []

        async def work(is_first: bool) -> None:
            while waiting and len(begun) < limits.form_blobs_max and (is_first or not self.load.is_busy):
                began, blob = trio.current_time(), waiting[0]
                why = self.obstacle(batch, partition := partition_of(blob.digest), blob.length)
                if (results and began >= until) or (begun and why and not self._absence(batch, partition)):
                    return  # the next batch knows the room better
                results[waiting.popleft()] = why
                if not why and self._needs(batch, blob):
                    for demand in self._demands(batch, partition, blob.length):
                        self._room.take(demand)
                    begun.append(blob)
                    results[blob] = await self._store(batch, blob)
                await self.load.rest(trio.current_time() - began, limits.conversion_rest_factor)

        async with trio.open_nursery() as nursery:
            for number in range(limits.conversion_blobs_max):
                nursery.start_soon(work, number == 0)
        return results | await self._commit(batch, [blob for blob in begun if not results[blob]])

    def _needs(self, batch: Batch, blob: BlobRef) -> bool:
        """False for a blob that was deleted or converted since it was found."""
        with suppress(Unavailable):  # then it cannot be read either
            return queries.form_of(self._ports.registry.view(), blob.digest) not in (None, batch.form)
        return True

    async def _store(self, batch: Batch, blob: BlobRef) -> Message | None:
        """Make a blob durable in all places of its new form. Returns why that failed."""
        ports, slots = self._ports, batch.plan.target[partition_of(blob.digest)]
        try:
            data = await read_in_background(ports, blob)
            if batch.form is Form.SHARDS:
                shards = await encode(blob, data, [slot.number for slot in slots])
                await put_shards(ports, zip(slots, shards, strict=True), batch.touch)
            else:
                await self._put_copies(batch, blob, data)
        except (Unavailable, Damaged) as error:
            FAILED.add(1)
            return _cause_of(error)
        return None

    async def _put_copies(self, batch: Batch, blob: BlobRef, data: Bytes) -> None:
        """No other node takes the place of a home. Raises Unavailable."""

        async def put(node: NodeId) -> None:
            await put_on(self._ports, node, blob.digest, [data], batch.touch)

        _, errors = await ask_all(batch.scheme.final_homes(partition_of(blob.digest)), put)
        if errors:
            named = ((batch.names.get(node, node), recognize(errors[node])) for node in sorted(errors))
            causes = tuple(Message("status.on-node", node=name, cause=cause) for name, cause in named)
            raise Unavailable(Message("status.clauses", clauses=causes))

    async def _commit(self, batch: Batch, stored: Sequence[BlobRef]) -> dict[BlobRef, Message | None]:
        """Returns those whose form may not have changed, each with the reason."""
        results: dict[BlobRef, Message | None] = {}
        try:
            try:
                await self._propose(batch, stored)
            except Rejected as refusal:
                if refusal.reason is not Reason.GC_EPOCH_OLD:
                    raise
                batch = batch._replace(touch=queries.gc_epoch(self._ports.registry.view()))
                complete = await self._confirm(batch, stored)
                results = {blob: Message("shards.unconfirmed") for blob in stored if blob not in complete}
                await self._propose(batch, complete)
        except (Rejected, Unavailable, OutcomeUnknown) as error:
            results = dict.fromkeys(stored, _cause_of(error))
        FAILED.add(len(results))
        return results

    async def _propose(self, batch: Batch, blobs: Sequence[BlobRef]) -> None:
        if blobs:
            command = SetForm(batch.form, tuple(blobs), batch.plan.number, batch.scheme.layout.epoch, batch.touch)
            await self._ports.registry.propose(command)
            CONVERTED_BYTES.add(sum(blob.length for blob in blobs), batch.form.name.lower())

    async def _confirm(self, batch: Batch, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        """Those that all places of the new form still hold, and have touched now."""
        if batch.form is Form.COPIES:
            holders = await homes_holding(self._ports, batch.scheme, blobs, batch.touch)
            return [blob for blob in blobs if holders[blob] >= set(batch.scheme.final_homes(partition_of(blob.digest)))]
        return await complete_in(self._ports, batch.plan, blobs, batch.touch)


def _cause_of(error: Exception) -> Message:
    return message_of(error).received_as(str(error) or type(error).__name__)
