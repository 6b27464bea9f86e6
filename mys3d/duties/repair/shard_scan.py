"""One walk through some partitions, for the shards that this node lacks.

A directory that is full, has failed or hangs costs one attempt in a scan, and the other directories get their shards.
On hard disks, a repair first lists the blobs of all its partitions, and then takes them in the order of a disk.
While one run of them is computed, the disks write the one before and then read the next one.
"""

from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import suppress
from functools import partial
from heapq import heappop, heappush
from struct import Struct
from typing import Final

import trio

from mys3d import limits
from mys3d.duties.cluster_load import ClusterLoad
from mys3d.duties.repair.reference_walk import Interrupted, walk
from mys3d.duties.repair.shard_backlog import Gap, ShardBacklog, Tallies, add_gap
from mys3d.duties.repair.shard_fetching import Fetched, Outcome, ShardFetcher, Sources, locate
from mys3d.duties.repair.shard_holdings import Holding, Holdings
from mys3d.engine.survey import lost_for_good
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRange, BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import GcEpoch, Partition
from mys3d.model.shards import DirectoryId, Form, ShardAt
from mys3d.ports import Ports
from mys3d.registry import queries

# Directory, volume, offset, digest, length, and the number of its holding: a tuple would take three times as much.
_ENTRY: Final = Struct(">III32sII")

_Work = dict[BlobRef, Holding]
_Store = Callable[[Sequence[Fetched]], Awaitable[None]]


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
        self._holdings: Final = Holdings(ports, backlog)
        self._outcomes: Final[list[Outcome]] = []  # whose failures are not noted yet

    async def count(self) -> None:
        """Compare the rows with the indexes."""

        async def visit(blobs: list[BlobRef]) -> None:
            await self._pause()
            for blob, holding in zip(blobs, await self._holdings.of(blobs), strict=True):
                if holding.absent:
                    add_gap(self.left, Gap(blob, holding.absent))

        await self._scan(partial(walk, self._ports, self.partitions, Form.SHARDS, visit))

    async def repair(self, fetcher: ShardFetcher, verified: Collection[Partition]) -> None:
        """Restore what is missing. Of the `verified` partitions, the target shards that are held are read too."""
        self.complete.update(verified)
        work = self._in_disk_order if self._ports.order.hard_disks_count else self._in_pages
        await self._scan(partial(work, fetcher))

    async def _scan(self, work: Callable[[], Awaitable[None]]) -> None:
        found = None
        self._backlog.begin_scan(self.partitions)
        try:
            if queries.coded_totals(self._ports.registry.view()).blobs_count:
                await self._ports.disks.wake()  # a cursor of an index would hold the GIL while its disk spins up
                await work()
            await self._pause()
            found = self.left
        finally:
            self._backlog.end_scan(found)

    async def _in_pages(self, fetcher: ShardFetcher) -> None:
        async def visit(blobs: list[BlobRef]) -> None:
            items = list((await self._work_among(blobs)).items())
            for start in range(0, len(items), limits.form_blobs_max):
                work = dict(items[start : start + limits.form_blobs_max])
                await self._mend(fetcher, work, partial(self._store, fetcher))
                await self._settle()

        await walk(self._ports, self.partitions, Form.SHARDS, visit)

    async def _in_disk_order(self, fetcher: ShardFetcher) -> None:
        """A disk never reads and writes at once, which would cost it a seek for each record."""
        runs = await self._runs()
        run, unwritten = next(runs, {}), list[Fetched]()

        async def keep(some: Sequence[Fetched]) -> None:
            await trio.lowlevel.checkpoint()
            unwritten.extend(some)

        async def use_disks(fetched: Sequence[Fetched], following: _Work) -> None:
            await self._store(fetcher, fetched)
            await self._read_ahead(following)

        await self._read_ahead(run)
        while run:
            following, fetched = next(runs, {}), unwritten.copy()
            unwritten.clear()
            async with trio.open_nursery() as nursery:
                nursery.start_soon(use_disks, fetched, following)
                stop = await _error_of(self._mend(fetcher, run, keep))
            places = {blob: place for place, blob in enumerate(run)}
            unwritten.sort(key=lambda each: places[each.gap.blob])
            if following and self._backlog.stale:  # something may be more urgent, and this scan can take hours
                stop = stop or Interrupted()
            if stop is not None or not following:
                await self._store(fetcher, unwritten)
            if stop is not None:
                raise stop
            await self._settle()
            run = following

    async def _runs(self) -> Iterator[_Work]:
        """The work of all partitions, in the order of a disk. Blobs without a shard on a hard disk here come first."""
        entries: list[bytes] = []  # a heap: one large sort would block the loop
        numbers: dict[Holding, int] = {}

        async def note(blobs: list[BlobRef]) -> None:
            work = await self._work_among(blobs)
            positions = await self._ports.order.positions([blob.digest for blob in work])
            for (blob, holding), at in zip(work.items(), positions, strict=True):
                number = numbers.setdefault(holding, len(numbers))
                heappush(entries, _ENTRY.pack(*(at or (0, 0, 0))[:3], blob.digest, blob.length, number))
            self._note_step()

        def runs(holdings: Sequence[Holding]) -> Iterator[_Work]:
            run, room_bytes = _Work(), limits.shard_run_bytes
            while entries:
                *_, digest, length, number = _ENTRY.unpack(heappop(entries))
                if run and length > room_bytes:
                    yield run
                    run, room_bytes = {}, limits.shard_run_bytes
                run[BlobRef(digest, length)] = holdings[number]
                room_bytes -= length
            if run:
                yield run

        await walk(self._ports, self.partitions, Form.SHARDS, note)
        return runs(list(numbers))

    async def _work_among(self, blobs: Sequence[BlobRef]) -> _Work:
        """Those of a page that lack a shard here, or are to be verified."""
        await self._pause()
        found = dict(zip(blobs, await self._holdings.of(blobs), strict=True))
        for partition, absent in {(partition_of(blob.digest), each.absent) for blob, each in found.items()}:
            target = self._backlog.slots(partition).target if partition in self.complete else ()
            if any(self._backlog.obstacle_of(slot.directory) for slot in absent if slot in target):
                self.complete.discard(partition)  # it cannot be reported, so nothing is read for that
        return {blob: each for blob, each in found.items() if each.absent or partition_of(blob.digest) in self.complete}

    async def _read_ahead(self, work: _Work) -> None:
        """All shards of a blob that is to be verified, and else those that decode it, if it will get a shard."""
        self._backlog.look_at_disks()
        taking = {name for name, each in self._backlog.serving.items() if each.is_writable}
        taking.difference_update(name for name, why in self._refusals.items() if why)
        verified, decoded = list[Digest](), list[BlobRange]()
        for blob, holding in work.items():
            if partition_of(blob.digest) in self.complete:
                verified.append(blob.digest)
            elif any(slot.directory in taking for slot in holding.absent):
                decoded.append(BlobRange(blob, 0, blob.length))
        with suppress(Unavailable):  # the reads meet the error too
            await self._ports.order.read_shards_ahead(verified)
            await self._ports.order.read_ahead(decoded)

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

    def _note_step(self) -> None:
        """A scan that lists or verifies for a long time has not stalled."""
        if not self.obstacles:
            self._backlog.countdown.note_step()

    async def _mend(self, fetcher: ShardFetcher, work: _Work, store: _Store) -> None:
        """Rebuilding comes first: the shards that it reads are verified by that, and need not be read again."""
        await self._pause()
        view, gaps = self._ports.registry.view(), list[Gap]()
        work = {blob: each for blob, each in work.items() if queries.form_of(view, blob.digest) is Form.SHARDS}
        for blob, (absent, _) in work.items():  # the plan may have given up a slot since the blob was listed
            if slots := tuple(filter(self._backlog.slots(partition_of(blob.digest)).wanted.__contains__, absent)):
                gaps.append(Gap(blob, slots))
        await self._restore(fetcher, gaps, self._local_sources(work), store)
        await self._restore(fetcher, await self._rotten(work), {}, store)

    def _local_sources(self, work: _Work) -> dict[Digest, Sources]:
        """Of the blobs whose shards need not be searched for: no other node has a slot, and enough of them are here."""
        node, plan = self._ports.node, self._backlog.plan
        if plan is None or plan.nodes != {node}:
            return {}
        enough = {each.numbers for each in work.values() if len(each.numbers) >= limits.data_shards_count}
        sources = {numbers: Sources({number: [node] for number in numbers}, set(numbers)) for numbers in enough}
        return {blob.digest: sources[each.numbers] for blob, each in work.items() if each.numbers in sources}

    async def _rotten(self, work: _Work) -> list[Gap]:
        """Verify the target shards that are held, of the partitions that may be reported.

        Without a touch: the plan keeps these shards, and so many touches would keep the surplus too.
        """
        blobs, gaps = [blob for blob in work if partition_of(blob.digest) in self.complete], list[Gap]()
        for start in range(0, len(blobs), limits.shard_lookups_blobs):
            await self._pause()
            held = {
                blob: [s for s in self._backlog.slots(partition_of(blob.digest)).target if s not in work[blob].absent]
                for blob in blobs[start : start + limits.shard_lookups_blobs]
            }
            asked = [ShardAt(blob.digest, *slot) for blob, slots in held.items() for slot in slots]
            answers = iter(await self._ports.shards.have(asked, GcEpoch(0)) if asked else ())
            for blob, slots in held.items():
                if rotten := tuple(slot for slot in slots if not next(answers)):
                    gaps.append(Gap(blob, rotten))
            self._note_step()
        return gaps

    async def _restore(
        self, fetcher: ShardFetcher, gaps: Sequence[Gap], sources: dict[Digest, Sources], store: _Store
    ) -> None:
        """Several blobs at a time, as many as the throttle admits. Blobs that are not in `sources` are searched for."""
        if not gaps:
            return
        backlog, refusals = self._backlog, self._refusals
        backlog.look_at_disks()
        for directory in sorted({slot.directory for gap in gaps for slot in gap.slots}):
            refusals[directory] = refusals.get(directory) or backlog.obstacle_of(directory)
        unknown = [gap.blob for gap in gaps if gap.blob.digest not in sources and not self._is_refused(gap)]
        sources = sources | (await locate(self._ports, unknown) if unknown else {})
        stop: Exception | None = None

        async def restore(group: Sequence[Gap], size: int) -> None:
            try:
                await store(await fetcher.fetch_all(group, sources, refusals))
            finally:
                fetcher.throttle.release(size)

        def still_taken() -> Iterator[Gap]:
            for gap in gaps:
                if self._is_refused(gap):
                    self._outcomes.append(Outcome(gap, gap.slots, ""))
                else:
                    yield gap

        async with trio.open_nursery() as nursery:
            for group, size in fetcher.groups(still_taken(), sources, refusals):
                if (stop := await _error_of(self._pause())) is not None:  # the fetches that have begun are finished
                    break
                await fetcher.throttle.admit(size)
                nursery.start_soon(restore, group, size)
        if stop is not None:
            raise stop

    def _is_refused(self, gap: Gap) -> bool:
        return all(self._refusals[slot.directory] for slot in gap.slots)

    async def _store(self, fetcher: ShardFetcher, fetched: Sequence[Fetched]) -> None:
        for (gap, *_), outcome in zip(fetched, await fetcher.store(fetched, self._refusals), strict=True):
            self._outcomes.append(outcome)
            self._backlog.note_stored(gap.blob, [slot for slot in gap.slots if slot not in outcome.left.slots])

    async def _settle(self) -> None:
        await self._note_failures(self._outcomes)
        self._outcomes.clear()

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


async def _error_of(work: Awaitable[None]) -> Interrupted | Unavailable | None:
    """In a nursery, the error would cancel the other tasks, and reach the caller in a group."""
    try:
        await work
    except (Interrupted, Unavailable) as error:
        return error
    return None
