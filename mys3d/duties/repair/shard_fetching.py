"""Fetches the shards that this node lacks.

A shard that exists anywhere is copied, with the digests of its pieces from when it was encoded. Any other one is
computed from the blob, and then one decode gives all shards that this node needs of it. Blobs with eight shards on this
node are rebuilt several at a time, in one step for each disk and one for the computing.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import trio

from mys3d import limits
from mys3d.duties.duty import is_cut_off
from mys3d.duties.repair.shard_backlog import Gap, OwnSlot
from mys3d.duties.repair.throttle import Throttle
from mys3d.engine.coding import Rebuild, encode, rebuild_all
from mys3d.engine.shard_holders import check_pieces, holder_of
from mys3d.engine.sources import source_of
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef, Unfound
from mys3d.model.copies import CopyState
from mys3d.model.digest import Digest
from mys3d.model.names import NodeId
from mys3d.model.shards import DirectoryId, Shard, shard_bytes
from mys3d.ports import Bytes, Ports
from mys3d.ports.asking import ask_all, is_within_reach
from mys3d.registry import queries
from mys3d.runtime.meters import Counter

OBTAINED: Final = Counter(
    "mys3d_repaired_shards_total", "Shards that this node lacked, and that were `copied` or `rebuilt`.", "way"
)
STORED_BYTES: Final = Counter("mys3d_repaired_shard_bytes_total", "Bytes of missing shards that were stored here.")
FAILED: Final = Counter(
    "mys3d_shard_repair_failures_total", "Attempts to restore the shards of a blob that failed, and are repeated."
)


class Sources(NamedTuple):
    """Where the shards of one blob are."""

    nodes: dict[int, list[NodeId]]  # that have a record of each shard, even on a disk that is out of service
    local: set[int]  # the shards in this node's directories in service

    def has_all(self, numbers: Iterable[int]) -> bool:
        return all(map(self.nodes.__contains__, numbers))

    def to_compute(self, wanted: Iterable[int]) -> list[int]:
        """Eight local shards from which to compute the wanted ones. Empty: there are too few, or all can be copied."""
        is_possible = len(self.local) >= limits.data_shards_count and not self.has_all(wanted)
        return sorted(self.local)[: limits.data_shards_count] if is_possible else []


class Outcome(NamedTuple):
    """Of the repair of one blob."""

    left: Gap  # what is still missing
    refused: tuple[OwnSlot, ...]  # of those slots: the ones whose directory takes no shards
    failure: str  # why the others could not be fetched


class Fetched(NamedTuple):
    """The shards of one blob before they are written."""

    gap: Gap
    slots: list[OwnSlot]  # of the gap: those whose directory was taking shards
    shards: dict[int, Shard]
    failure: str  # why some are not there


class ShardFetcher:
    """Remembers the blobs that it could not rebuild."""

    def __init__(self, ports: Ports, throttle: Throttle) -> None:
        self.throttle: Final = throttle  # the caller admits each blob
        self.unfound: Final[dict[Digest, Unfound]] = {}  # at most `limits.unfound_listed_max`
        self._ports: Final = ports
        self._rebuilding: Final = trio.CapacityLimiter(limits.shard_rebuilds_max)

    async def restore(self, gap: Gap, sources: Sources, refusals: dict[DirectoryId, str]) -> Outcome:
        """Directories with a reason in `refusals` are left out, and those that fail now get one."""
        return (await self.store([await self.fetch(gap, sources, refusals)], refusals))[0]

    async def fetch(self, gap: Gap, sources: Sources, refusals: Mapping[DirectoryId, str]) -> Fetched:
        """The first half of `restore`."""
        slots = _taking(gap, refusals)
        return Fetched(gap, slots, *await _obtain(self._ports, gap.blob, _numbers(slots), sources, self.throttle))

    def groups(
        self, gaps: Iterable[Gap], sources: Mapping[Digest, Sources], refusals: Mapping[DirectoryId, str]
    ) -> Iterator[tuple[list[Gap], int]]:
        """The gaps in their order, as `fetch_all` takes them, with the bytes that each group is expected to read."""
        group, size = list[Gap](), 0
        for gap in gaps:
            numbers, known = _numbers(_taking(gap, refusals)), sources[gap.blob.digest]
            is_local = bool(known.to_compute(numbers))
            room_bytes = min(limits.blob_bytes_max, self.throttle.window_bytes()) - size
            if group and not (is_local and gap.blob.length <= room_bytes):
                yield group, size
                group, size = [], 0
            if is_local:
                group.append(gap)
                size += gap.blob.length
            else:
                yield [gap], _fetched_bytes(gap.blob, numbers, known)
        if group:
            yield group, size

    async def fetch_all(
        self, gaps: Sequence[Gap], sources: Mapping[Digest, Sources], refusals: Mapping[DirectoryId, str]
    ) -> list[Fetched]:
        """As `fetch`, for a group. A blob that cannot be rebuilt with the others is searched for, and fetched alone."""
        slots = {gap.blob: _taking(gap, refusals) for gap in gaps}
        rebuilt = await self._rebuild_here({blob: _numbers(each) for blob, each in slots.items()}, sources)
        failed = [b for b in slots if b not in rebuilt and sources[b.digest].to_compute(_numbers(slots[b]))]
        if failed:
            with suppress(Unavailable):  # the fetch meets the error too
                sources = {**sources, **await locate(self._ports, failed)}
        return [
            Fetched(gap, slots[gap.blob], {shard.number: shard for shard in rebuilt[gap.blob]}, "")
            if gap.blob in rebuilt
            else await self.fetch(gap, sources[gap.blob.digest], refusals)
            for gap in gaps
        ]

    async def _rebuild_here(
        self, wanted: Mapping[BlobRef, Sequence[int]], sources: Mapping[Digest, Sources]
    ) -> dict[BlobRef, list[Shard]]:
        local = {blob: here for blob in wanted if (here := sources[blob.digest].to_compute(wanted[blob]))}
        if not local:
            return {}
        await self.throttle.wait(size := sum(blob.length for blob in local))
        began = trio.current_time()
        async with self._rebuilding:
            try:
                read = await self._ports.shards.read_all([(blob.digest, n) for blob in local for n in local[blob]])
            except Unavailable:  # each blob is fetched alone
                return {}
            self.throttle.fetched(size, trio.current_time() - began)
            work = [
                Rebuild(blob, {number: read[blob.digest, number] for number in here}, wanted[blob])
                for blob, here in local.items()
                if all((blob.digest, number) in read for number in here)
            ]
            rebuilt = await rebuild_all(work)
        OBTAINED.add(sum(map(len, rebuilt.values())), "rebuilt")
        return rebuilt

    async def store(self, fetched: Sequence[Fetched], refusals: dict[DirectoryId, str]) -> list[Outcome]:
        """The second half of `restore`, with one write to each directory."""
        shares: dict[DirectoryId, list[Shard]] = {}
        for each in fetched:
            for slot in each.slots:
                if slot.number in each.shards and not refusals.get(slot.directory):
                    shares.setdefault(slot.directory, []).append(each.shards[slot.number])
        written: set[DirectoryId] = set()

        async def put(directory: DirectoryId) -> None:
            if why := await self._put(directory, shares[directory]):
                refusals[directory] = why
            else:
                written.add(directory)

        async with trio.open_nursery() as nursery:
            for directory in sorted(shares):
                nursery.start_soon(put, directory)
        return [self._outcome(each, written, refusals) for each in fetched]

    def _outcome(self, fetched: Fetched, written: set[DirectoryId], refusals: Mapping[DirectoryId, str]) -> Outcome:
        gap, slots, shards, failure = fetched
        stored = [slot for slot in slots if slot.directory in written and slot.number in shards]
        left = tuple(slot for slot in gap.slots if slot not in stored)
        STORED_BYTES.add(len(stored) * shard_bytes(gap.blob.length))
        FAILED.add(int(len(stored) < len(slots)))
        if slots:
            self._note(gap.blob, is_unfound=bool(failure))
        return Outcome(Gap(gap.blob, left), tuple(slot for slot in left if refusals.get(slot.directory)), failure)

    async def _put(self, directory: DirectoryId, shards: Sequence[Shard]) -> str:
        """Returns why it failed."""
        with trio.move_on_after(limits.push_deadline_seconds):
            try:
                touch = queries.gc_epoch(self._ports.registry.view())
                await self._ports.shards.put([(directory, shard) for shard in shards], touch)
            except Unavailable as error:
                return str(error) or type(error).__name__
            return ""
        return str(Message("shards.slow-write", directory=directory, seconds=limits.push_deadline_seconds))

    def _note(self, blob: BlobRef, *, is_unfound: bool) -> None:
        with suppress(Unavailable):  # the next attempt decides
            if not is_unfound:
                self.unfound.pop(blob.digest, None)
            elif len(self.unfound) < limits.unfound_listed_max and not is_cut_off(self._ports):
                self.unfound.setdefault(blob.digest, Unfound(blob.digest, blob.length, self._ports.clock.now()))


async def locate(ports: Ports, blobs: Sequence[BlobRef]) -> dict[Digest, Sources]:
    """Ask the members within reach for the shards of up to `limits.form_blobs_max` blobs. This node comes first."""
    digests = [blob.digest for blob in blobs]
    members = [each.id for each in queries.members(ports.registry.view()) if not each.is_witness]
    nodes = sorted((node for node in members if is_within_reach(ports, node)), key=lambda node: node != ports.node)
    answers, _ = await ask_all(nodes, lambda node: holder_of(ports, node).find(digests))
    found = {digest: Sources({}, set()) for digest in digests}
    for node in nodes:
        for each in answers.get(node, ()):
            if each.state is not CopyState.DAMAGED and each.at.digest in found:
                found[each.at.digest].nodes.setdefault(each.at.number, []).append(node)
                if node == ports.node and each.state is CopyState.GOOD:
                    found[each.at.digest].local.add(each.at.number)
    return found


def _taking(gap: Gap, refusals: Mapping[DirectoryId, str]) -> list[OwnSlot]:
    return [slot for slot in gap.slots if not refusals.get(slot.directory)]


def _numbers(slots: Iterable[OwnSlot]) -> list[int]:
    return sorted({slot.number for slot in slots})


def _fetched_bytes(blob: BlobRef, numbers: Collection[int], sources: Sources) -> int:
    """What the repair of these shards is expected to read."""
    return len(numbers) * shard_bytes(blob.length) if sources.has_all(numbers) else blob.length


async def _obtain(
    ports: Ports, blob: BlobRef, numbers: Sequence[int], sources: Sources, throttle: Throttle
) -> tuple[dict[int, Shard], str]:
    """Those of these shards that can be had, verified, and why the others cannot."""
    shards: dict[int, Shard] = {}
    are_all_found = sources.has_all(numbers)
    if are_all_found:
        shards = await _copy(ports, blob, numbers, sources, throttle)
    try:
        if left := [number for number in numbers if number not in shards]:
            await throttle.wait(blob.length)
            began = trio.current_time()
            data = await read_in_background(ports, blob)
            throttle.fetched(blob.length, trio.current_time() - began)
            shards |= {shard.number: shard for shard in await encode(blob, data, left)}
            OBTAINED.add(len(left), "rebuilt")
    except (Unavailable, Damaged) as error:
        if not are_all_found:  # each shard that is saved may be the eighth one later
            shards = await _copy(ports, blob, numbers, sources, throttle)
        return shards, str(error) or type(error).__name__
    return shards, ""


async def _copy(
    ports: Ports, blob: BlobRef, numbers: Iterable[int], sources: Sources, throttle: Throttle
) -> dict[int, Shard]:
    shards, size = {}, shard_bytes(blob.length)
    for number in numbers:
        for node in sources.nodes.get(number, ()):
            await throttle.wait(size)
            began = trio.current_time()
            with suppress(Unavailable, Damaged):  # another node has it, or it is rebuilt
                shard = await holder_of(ports, node).read_whole(blob.digest, number)
                if shard is not None and (shard.digest, shard.number, len(shard.data)) == (blob.digest, number, size):
                    throttle.fetched(size, trio.current_time() - began)
                    if node != ports.node:  # a read here has just compared these very bytes with their digests
                        await check_pieces([shard], node)
                    shards[number] = shard
                    OBTAINED.add(1, "copied")
                    break
    return shards


async def read_in_background(ports: Ports, blob: BlobRef) -> Bytes:
    """The verified blob, from a copy here or from either form elsewhere. Raises Unavailable."""
    with suppress(Unavailable, Damaged):  # the other nodes are asked
        data = await ports.blobs.read(blob.digest, 0, blob.length)
        if data is not None and len(data) == blob.length:
            return data
    return await (await source_of(ports, blob, is_background=True)).read(0, blob.length)
