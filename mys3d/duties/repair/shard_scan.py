"""One walk through some partitions, for the shards that this node lacks.

A directory that is full, has failed or hangs costs one attempt in a scan, and the other directories get their shards.
On hard disks, a repair first lists the blobs of all its partitions, and then takes them in the order of a disk.
"""

from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from functools import partial
from heapq import heappop, heappush
from struct import Struct
from typing import Final

import trio

from mys3d import limits
from mys3d.duties.cluster_load import ClusterLoad
from mys3d.duties.repair.reference_walk import Interrupted, walk
from mys3d.duties.repair.shard_backlog import Gap, OwnSlots, ShardBacklog, Tallies, add_gap
from mys3d.duties.repair.shard_fetching import Fetched, Outcome, ShardFetcher, locate
from mys3d.engine.survey import lost_for_good
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRange, BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import GcEpoch, Partition
from mys3d.model.shards import DirectoryId, Form, ShardAt
from mys3d.ports import Ports
from mys3d.ports.shards import ShardNumbers
from mys3d.registry import queries

_ENTRY: Final = Struct(">III32sI")  # directory, volume, offset, digest, length: a tuple would take three times as much


class ShardScan:
    """For one `count` or `repair`. Both raise Unavailable, and Interrupted after a reset of the backlog."""

    def __init__(
        self, ports: Ports, backlog: ShardBacklog, load: ClusterLoad, partitions: Sequence[Partition], rest_factor: int
    ) -> None:
        self.left: Final[Tallies] = {}  # what is missing afterwards
        self.complete: Final[set[Partition]] = set()  # of the verified partitions: those that lack no target shard
        self.obstacles: Final[dict[Partition, str]] = {}
        self._ports: Final = ports
        self._backlog: Final = backlog
        self._load: Final = load
        self.partitions: Final = partitions
        self._rest_factor: Final = rest_factor
        self._resets_count: Final = backlog.resets_count
        self._rested_at = trio.current_time()
        self._refusals: Final[dict[DirectoryId, str]] = {}  # nothing more is fetched for these directories
        self._indexed: tuple[Partition, dict[DirectoryId, ShardNumbers]] | None = None  # held of the current partition
        self._is_ordered = False

    async def count(self) -> None:
        """Compare the rows with the indexes."""

        async def visit(blobs: list[BlobRef]) -> None:
            for gap in await self._gaps(blobs):
                add_gap(self.left, gap)

        await self._walk(visit)

    async def repair(self, fetcher: ShardFetcher, verified: Collection[Partition]) -> None:
        """Restore what is missing. Of the `verified` partitions, the target shards that are held are read too."""

        async def visit(blobs: list[BlobRef]) -> None:
            gaps = await self._gaps(blobs)
            for start in range(0, len(gaps), limits.form_blobs_max):
                await self._note_failures(await self._restore(fetcher, gaps[start : start + limits.form_blobs_max]))

        self.complete.update(verified)
        self._is_ordered = self._ports.order.hard_disks_count > 0
        await self._walk(visit)

    async def _walk_in_order(self, visit: Callable[[list[BlobRef]], Awaitable[None]]) -> None:
        """Visit the same blobs as `walk`, in runs. Those of which no shard is on a hard disk here come first."""
        entries: list[bytes] = []  # a heap: one large sort would block the loop

        async def note(blobs: list[BlobRef]) -> None:
            await self._pause()
            positions = await self._ports.order.positions([blob.digest for blob in blobs])
            for blob, at in zip(blobs, positions, strict=True):
                heappush(entries, _ENTRY.pack(*(at or (0, 0, 0))[:3], blob.digest, blob.length))

        await walk(self._ports, self.partitions, Form.SHARDS, note)
        while entries:
            run, room_bytes = list[BlobRef](), limits.shard_run_bytes
            while entries and ((blob := BlobRef(*_ENTRY.unpack(entries[0])[3:])).length <= room_bytes or not run):
                room_bytes -= blob.length
                run.append(blob)
                heappop(entries)
            await self._pause()
            if self._backlog.stale:  # something may be more urgent, and this scan can take hours
                raise Interrupted
            view = self._ports.registry.view()
            run = [blob for blob in run if queries.form_of(view, blob.digest) is Form.SHARDS]
            await self._read_ahead(run)
            await visit(run)

    async def _read_ahead(self, blobs: Sequence[BlobRef]) -> None:
        """Of the blobs that will get a shard: all shards if they are to be verified, else those that decode it."""
        self._backlog.look_at_disks()
        taking = {name for name, each in self._backlog.serving.items() if each.is_writable}
        taking.difference_update(name for name, why in self._refusals.items() if why)
        verified, decoded = list[Digest](), list[BlobRange]()
        for blob in blobs:
            slots = self._backlog.slots(partition := partition_of(blob.digest)).wanted
            if any(slot.directory in taking and not self._ports.shards.holds(slot.of(blob.digest)) for slot in slots):
                if partition in self.complete:
                    verified.append(blob.digest)
                else:
                    decoded.append(BlobRange(blob, 0, blob.length))
        await self._ports.order.read_shards_ahead(verified)
        await self._ports.order.read_ahead(decoded)

    async def _walk(self, visit: Callable[[list[BlobRef]], Awaitable[None]]) -> None:
        found = None
        self._backlog.begin_scan(self.partitions)
        try:
            if queries.coded_totals(self._ports.registry.view()).blobs_count:
                if self._is_ordered:
                    await self._walk_in_order(visit)
                else:
                    await walk(self._ports, self.partitions, Form.SHARDS, visit)
            await self._pause()
            found = self.left
        finally:
            self._backlog.end_scan(found)

    async def _pause(self) -> None:
        """Let requests go first."""
        worked_seconds = trio.current_time() - self._rested_at
        if worked_seconds >= limits.shard_repair_slice_seconds:
            await self._load.refresh()
            await self._load.rest(worked_seconds, self._rest_factor)
            self._rested_at = trio.current_time()
        else:
            await trio.lowlevel.checkpoint()
        if self._resets_count != self._backlog.resets_count:
            raise Interrupted

    async def _gaps(self, blobs: Sequence[BlobRef]) -> list[Gap]:
        """Those of `blobs` of which a shard is missing here."""
        gaps = []
        for start in range(0, len(blobs), limits.shard_lookups_blobs):
            await self._pause()
            found = [await self._look_up(blob) for blob in blobs[start : start + limits.shard_lookups_blobs]]
            held = [
                slot.of(blob.digest)
                for (blob, absent), own in found
                if partition_of(blob.digest) in self.complete
                for slot in own.target
                if slot not in absent
            ]
            rotten = await self._rotten(held) if held else set()
            for (blob, absent), own in found:
                slots = tuple(s for s in own.wanted if s in absent or s.of(blob.digest) in rotten) if rotten else absent
                if slots:
                    gaps.append(Gap(blob, slots))
        return gaps

    async def _look_up(self, blob: BlobRef) -> tuple[Gap, OwnSlots]:
        """The slots that lack their shard by the indexes, and all slots of the blob."""
        digest, partition = blob.digest, partition_of(blob.digest)
        if self._is_ordered:  # the next blob is of another partition
            self._indexed = (partition, {})
        elif self._indexed is None or self._indexed[0] != partition:
            self._indexed = (partition, await self._ports.registry.scan(partial(_held, self._ports, partition)))
        own = self._backlog.slots(partition)
        bits = {directory: blobs.get(digest, 0) for directory, blobs in self._indexed[1].items()}
        unlisted = [slot for slot in own.wanted if not bits.get(slot.directory, 0) >> slot.number & 1]
        absent = tuple(slot for slot in unlisted if not self._ports.shards.holds(slot.of(digest)))
        targets = (slot for slot in absent if slot in own.target) if partition in self.complete else ()
        if any(self._backlog.obstacle_of(slot.directory) for slot in targets):
            self.complete.discard(partition)  # it cannot be reported, so nothing is read for that
        return Gap(blob, absent), own

    async def _rotten(self, held: Sequence[ShardAt]) -> set[ShardAt]:
        """Without a touch: the plan keeps these shards, and so many touches would keep the surplus too."""
        answers = await self._ports.shards.have(held, GcEpoch(0))
        return {at for at, is_good in zip(held, answers, strict=True) if not is_good}

    async def _restore(self, fetcher: ShardFetcher, gaps: Sequence[Gap]) -> list[Outcome]:
        """Several blobs at a time, as many as the throttle admits."""
        backlog, refusals, outcomes = self._backlog, self._refusals, []
        backlog.look_at_disks()
        for directory in sorted({slot.directory for gap in gaps for slot in gap.slots}):
            refusals[directory] = refusals.get(directory) or backlog.obstacle_of(directory)
        fetched = [gap.blob for gap in gaps if not all(refusals[slot.directory] for slot in gap.slots)]
        sources = await locate(self._ports, fetched) if fetched else {}
        stop: Exception | None = None

        unwritten: list[Fetched] = []  # of a run, which hard disks get in one write

        async def store(some: Sequence[Fetched]) -> None:
            for (gap, *_), outcome in zip(some, await fetcher.store(some, refusals), strict=True):
                outcomes.append(outcome)
                backlog.note_stored(gap.blob, [slot for slot in gap.slots if slot not in outcome.left.slots])

        async def restore(group: Sequence[Gap], size: int) -> None:
            try:
                found = await fetcher.fetch_all(group, sources, refusals)
                if self._is_ordered:
                    unwritten.extend(found)
                else:
                    await store(found)
            finally:
                fetcher.throttle.release(size)

        def still_taken() -> Iterator[Gap]:
            for gap in gaps:
                if all(refusals[slot.directory] for slot in gap.slots):
                    outcomes.append(Outcome(gap, gap.slots, ""))
                else:
                    yield gap

        async with trio.open_nursery() as nursery:
            for group, size in fetcher.groups(still_taken(), sources, refusals):
                try:
                    await self._pause()
                except (Interrupted, Unavailable) as error:  # the fetches that have begun are finished
                    stop = error
                    break
                await fetcher.throttle.admit(size)
                nursery.start_soon(restore, group, size)
        places = {gap.blob: place for place, gap in enumerate(gaps)}
        await store(sorted(unwritten, key=lambda each: places[each.gap.blob]))
        if stop is not None:
            raise stop
        return outcomes

    async def _note_failures(self, outcomes: Sequence[Outcome]) -> None:
        """A report waits for every target shard, except those of blobs that no member can supply."""
        view, unsupplied = self._ports.registry.view(), []
        for (blob, slots), refused, failure in outcomes:
            if not slots or queries.form_of(view, blob.digest) is not Form.SHARDS:
                continue
            add_gap(self.left, Gap(blob, slots))
            target = self._backlog.slots(partition := partition_of(blob.digest)).target
            refusals = [
                self._refusals[slot.directory]
                for slot in refused
                if slot.directory in self._backlog.serving or (slot in target and partition in self._backlog.awaited)
            ]
            if failure or refusals:
                self.obstacles[partition] = failure or refusals[0]
            if any(slot in target for slot in refused):
                self.complete.discard(partition)
            elif partition in self.complete and any(slot in target for slot in slots):
                unsupplied.append(blob)
        lost = await lost_for_good(self._ports, unsupplied) if unsupplied else set()
        self.complete.difference_update(partition_of(blob.digest) for blob in unsupplied if blob.digest not in lost)


def _held(ports: Ports, partition: Partition, _reader: object) -> dict[DirectoryId, ShardNumbers]:
    return ports.shards.numbers(partition, is_held=True)
