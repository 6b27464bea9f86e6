"""Where the shards of one blob can be read, and how quickly.        Floor: engine. Called by: coded, survey.

The plan is only a hint. Before a reader gives up, every member is asked which shards it has.
"""

import math
from collections.abc import Collection, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

import trio

from mys3d import limits
from mys3d.engine.shard_holders import holder_of
from mys3d.engine.speeds import Capacity, capacity_of, slow_bytes_per_second, watched_fetch
from mys3d.errors import Damaged, NoGoodCopy, Unavailable, failure_at
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.copies import CopyState
from mys3d.model.digest import Digest, partition_of
from mys3d.model.members import Member
from mys3d.model.names import NodeId
from mys3d.model.shards import DirectoryId, FoundShard, Slots, shard_bytes
from mys3d.ports import Bytes, GatewayPorts, ObjectPorts
from mys3d.ports.asking import is_given_up, is_within_reach
from mys3d.registry import queries
from mys3d.registry.members import ERASURE_CODING


def may_hold_shards(member: Member) -> bool:
    return not member.is_witness and member.level >= ERASURE_CODING


def wanted_slots(ports: ObjectPorts, digest: Digest) -> Slots:
    plan = queries.coding_plan(ports.registry.view())
    return () if plan is None else plan.wanted(partition_of(digest))


async def find_shards(ports: ObjectPorts, node: NodeId, digests: Sequence[Digest]) -> list[FoundShard]:
    """As `ShardHolder.find`, for any number of blobs. Raises Unavailable."""
    if isinstance(ports, GatewayPorts):
        return await ports.delegate.find_shards(node, digests)
    found: list[FoundShard] = []
    for start in range(0, len(digests), limits.form_blobs_max):
        found += await holder_of(ports, node).find(digests[start : start + limits.form_blobs_max])
    return found


async def read_shard(
    ports: ObjectPorts, node: NodeId, digest: Digest, number: int, start: int, stop: int
) -> Bytes | None:
    """As `ShardHolder.read`."""
    if isinstance(ports, GatewayPorts):
        return await ports.delegate.read_shard(node, digest, number, start, stop)
    return await holder_of(ports, node).read(digest, number, start, stop)


async def read_local_shard(ports: ObjectPorts, blob: BlobRef, start: int, stop: int) -> Bytes | None:
    """Verified bytes of a blob from `start` to `stop` or the end of that data shard, which is expected on this node.

    None: they did not come at once. `ShardSources` then finds out why, at a cost that is too high for every piece.
    """
    if blob in ports.downloads.suspects.blobs:
        return None
    size, began = shard_bytes(blob.length), trio.current_time()
    number, begin = divmod(start, size)
    end = min(begin + stop - start, size)
    with trio.move_on_at(began + limits.disk_patience_seconds_min), suppress(Unavailable, Damaged):
        data = await read_shard(ports, ports.node, blob.digest, number, begin, end)
        if data is not None and len(data) == end - begin:
            ports.downloads.note_disk_read(trio.current_time() - began)
            return data
    return None


class Source(NamedTuple):
    """A node that may have one shard."""

    number: int
    node: NodeId
    lane: str  # whose speed is measured: another node, or a directory of this one


class ShardSources:
    """The sources of one blob that have not failed. Those of `plan.base` come first."""

    def __init__(self, ports: ObjectPorts, blob: BlobRef, *, is_background: bool) -> None:
        self.shard_bytes: Final = shard_bytes(blob.length)
        self.left: Final[dict[int, list[Source]]] = {}  # by number; no list is empty
        self._ports: Final = ports
        self._blob: Final = blob
        self._is_background: Final = is_background
        self._failures: Final[dict[tuple[int, NodeId], Message | None]] = {}
        self._stalled: Final[set[str]] = set()  # lanes
        self._searched: Final[dict[NodeId, Message | None]] = {}  # the members that were asked, and why one failed
        self._have_all_answered = True
        self.slots: Final = wanted_slots(ports, blob.digest)
        for slot in self.slots:
            self._add(slot.number, slot.place.node, slot.place.directory)

    def is_local(self, source: Source) -> bool:
        return source.node == self._ports.node

    def is_quick(self, source: Source) -> bool:
        """False: it is out of reach, has stalled lately, or is so much slower than others that decoding is faster."""
        if source.lane in self._stalled or not is_within_reach(self._ports, source.node):
            return False
        speed = self._speed(source.lane)
        if speed is None or speed >= slow_bytes_per_second():
            return True
        elsewhere = self._speed_elsewhere(source)
        # If all are slow, this node's link may be, and a holder's speed depends on how many others shared it.
        sharing_count = limits.data_shards_count if elsewhere < slow_bytes_per_second() else 1
        return speed > 0 and speed * limits.slow_holder_factor * sharing_count >= elsewhere

    def direct(self, number: int) -> Source | None:
        """From where to read this shard itself. None: it is better decoded from others."""
        sources = self.left.get(number, ())
        for source in sources:
            if self.is_quick(source):
                return source
        reachable = (each for each in sources if is_within_reach(self._ports, each.node))
        return None if len(self.quick_numbers()) >= limits.data_shards_count else next(reachable, None)

    def holders(self, numbers: Collection[int]) -> list[NodeId]:
        """The nodes that may have sent bytes of these shards, including those that have failed since."""
        failed = {node for number, node in self._failures if number in numbers}
        return sorted(failed.union(each.node for number in numbers for each in self.left.get(number, ())))

    def quick_numbers(self) -> set[int]:
        return {number for number, sources in self.left.items() if any(map(self.is_quick, sources))}

    def rank(self, source: Source) -> tuple[bool, bool, bool]:
        """The lowest is asked first: reachable sources, of these the quick ones, those of this node."""
        return not is_within_reach(self._ports, source.node), not self.is_quick(source), not self.is_local(source)

    def capacity(self) -> Capacity:
        """Of the other nodes, or of the disks if all shards are here."""
        quick = [each for sources in self.left.values() for each in sources if self.is_quick(each)]
        remote = [each for each in quick if not self.is_local(each)]
        return capacity_of(self._ports, dict.fromkeys(each.lane for each in remote or quick))

    def patience_seconds(self, source: Source, size: int, *, is_one_of_eight: bool) -> float:
        """How long `source` may stall before other shards are read instead: at least as long as decoding would take.

        `is_one_of_eight`: it shares this node's link with the other shards of a decoding, and may arrive last."""
        if self._is_background:
            return math.inf
        backlog = self._ports.downloads.backlogs[source.lane]
        if self.is_local(source):
            return max(limits.disk_patience_seconds_min, backlog.answer_seconds * limits.fetch_patience_factor)
        elsewhere = self._speed_elsewhere(source)
        speed = self._speed(source.lane) or elsewhere
        if not speed:  # this node's own link may be the slow one, and spare requests would then only fill it
            seconds = (self._blob.length if is_one_of_eight else size) / limits.shard_link_bytes_per_second_min
            return max(limits.shard_patience_unmeasured_seconds, seconds)
        usual = max((backlog.patient_bytes + size) / speed, backlog.answer_seconds)
        spare_seconds = (1 + is_one_of_eight) * self._blob.length / (elsewhere or speed)
        return max(limits.fetch_patience_seconds_min, usual * limits.fetch_patience_factor, spare_seconds)

    def disk_patience_seconds(self) -> float:
        """How long to wait for all local data shards at once: as long as for the slowest of them."""
        data = (each for number in range(limits.data_shards_count) for each in self.left.get(number, ()))
        lanes = {each.lane: each for each in data if self.is_local(each)}
        return max(self.patience_seconds(each, self.shard_bytes, is_one_of_eight=False) for each in lanes.values())

    async def read(self, source: Source, start: int, stop: int, patience_seconds: float) -> Bytes | None:
        """Verified bytes of a shard. None: the source has failed, and is dropped. Raises TooSlowError."""
        ports, size, began = self._ports, stop - start, trio.current_time()
        fetch = partial(read_shard, ports, source.node, self._blob.digest, source.number, start, stop)
        sample_bytes_min = min(self.shard_bytes, limits.read_piece_bytes)
        try:
            data = await watched_fetch(ports, source.lane, fetch, size, patience_seconds, sample_bytes_min)
        except trio.TooSlowError:
            self._stalled.add(source.lane)
            raise
        except (Unavailable, Damaged) as error:
            self._have_all_answered &= isinstance(error, Damaged) or is_given_up(self._ports, source.node)
            self._drop(source, failure_at(source.node, error))
            return None
        if data is None or len(data) != size:
            self._drop(source, None if data is None else Message("engine.other-bytes", node=source.node))
            return None
        if self.is_local(source):
            ports.downloads.note_disk_read(trio.current_time() - began)
        elif not self._is_background:
            ports.pace.requested_bytes += size
            if source.lane not in self._stalled and not self.is_quick(source):  # it has turned out to be slow
                ports.downloads.backlogs[source.lane].abandon()
        return data

    async def search(self, known: frozenset[int], count: int) -> bool:
        """Ask the members until `count` shards are `known` or have a source within reach. False: all were asked."""

        def is_enough() -> bool:
            near = (n for n, each in self.left.items() if any(is_within_reach(self._ports, s.node) for s in each))
            return len(known.union(near)) >= count

        async def ask(node: NodeId) -> None:
            await self._search_at(node)
            if is_enough():
                nursery.cancel_scope.cancel()

        members = filter(may_hold_shards, queries.members(self._ports.registry.view()))
        unasked = [member.id for member in members if member.id not in self._searched]
        async with trio.open_nursery() as nursery:
            for node in unasked:
                nursery.start_soon(ask, node)
        return bool(unasked)

    def shortage(self, found_count: int) -> Unavailable:
        """The error when only so many shards could be read."""
        whys = tuple(dict.fromkeys(filter(None, (*self._failures.values(), *self._searched.values()))))
        digest, needed = self._blob.digest.hex(), limits.data_shards_count
        shortage = Message("engine.too-few-shards", digest=digest, needed=needed, count=found_count)
        why = Message("engine.shards-unread", **shortage.values, causes=whys) if whys else shortage
        return (NoGoodCopy if self._have_all_answered else Unavailable)(why)

    async def _search_at(self, node: NodeId) -> None:
        try:
            found = await find_shards(self._ports, node, [self._blob.digest])
        except Unavailable as error:
            self._searched[node] = failure_at(node, error)
            self._have_all_answered &= is_given_up(self._ports, node)
            return
        self._searched[node] = None
        for each in found:
            if each.state is not CopyState.DAMAGED:
                self._add(each.at.number, node, each.at.directory)

    def _add(self, number: int, node: NodeId, directory: DirectoryId) -> None:
        if (number, node) not in self._failures:
            sources = self.left.setdefault(number, [])
            if not sources or all(each.node != node for each in sources):
                sources.append(Source(number, node, directory if node == self._ports.node else node))

    def _drop(self, source: Source, why: Message | None) -> None:
        self._failures[source.number, source.node] = why
        if source in self.left.get(source.number, ()):
            self.left[source.number].remove(source)
            if not self.left[source.number]:
                del self.left[source.number]

    def _speed(self, lane: str) -> float | None:
        return self._ports.pace.bytes_per_second(lane, trio.current_time())

    def _speed_elsewhere(self, source: Source) -> float:
        """Of the fastest other lane, and of a disk only if no other node has shards. 0: none was measured."""
        others = [each for sources in self.left.values() for each in sources if each.lane != source.lane]
        remote = [each for each in others if not self.is_local(each)]
        return max((self._speed(each.lane) or 0.0 for each in remote or others), default=0.0)
