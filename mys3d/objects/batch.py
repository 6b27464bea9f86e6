"""Writes many objects of one request: all are prepared before the first is committed.

Invariant: what a batch keeps in memory is bounded and reserved. Its blobs are touched again in each new epoch of
garbage collection, since nothing refers to them yet. The objects of one key are committed in their order of arrival.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.engine.budget import BufferBudget, Reservation
from mys3d.engine.holdings import look_seconds
from mys3d.engine.intake import DurableBlobs, Source, renewed
from mys3d.engine.staging import abandon
from mys3d.errors import S3Error, Unavailable
from mys3d.model.body import InlineBlobs
from mys3d.model.objects import Checksum
from mys3d.objects.proposals import run_all
from mys3d.objects.write import NewObject, Prepared, prepare
from mys3d.ports import ObjectPorts
from mys3d.registry import queries
from mys3d.s3 import checksums

_RECORDS_BYTES: Final = 1536  # of memory for one object beside its texts, about
_PAIR_BYTES: Final = 192  # ... and for each header, tag or grant

Commit = Callable[[Prepared], Awaitable[None]]


@dataclass(slots=True)
class _Waiting:
    new: NewObject
    commit: Commit
    prepared: Prepared | None = None  # None: not yet, or its commit has begun


class BatchMemory:
    """The memory of all batches of a node.

    A batch waits for shared memory only while it has none: batches that held some and waited for more could all fail.
    One that cannot grow there waits for the reserve, which is enough for any batch, so its holder never waits.
    """

    def __init__(self) -> None:
        self.shared: Final = BufferBudget(limits.batches_bytes_max, limits.batch_wait_seconds)
        self.reserve: Final = BufferBudget(limits.batch_reserve_bytes, limits.batch_wait_seconds)


class Batch:
    """The objects of one request. `keep` runs beside the other methods, `abandon` after a failure, `close` last."""

    def __init__(self, ports: ObjectPorts, buffers: BufferBudget, memory: BatchMemory) -> None:
        self._ports: Final = ports
        self._buffers: Final = buffers
        self._shared: Final = Reservation(memory.shared)
        self._reserve: Final = Reservation(memory.reserve)
        self._objects: Final[list[_Waiting]] = []
        self._buffered: Final[list[Callable[[], Awaitable[None]]]] = []  # each prepares one small object
        self._fixed_bytes = self._described_bytes = self._carried_bytes = 0
        self._buffered_bytes = self._reserve_bytes = 0
        self._has_begun = False

    async def reserve(self, size: int) -> None:
        """Take `size` bytes until the request ends, together with what a usual batch needs. Raises S3Error SlowDown."""
        assert not self._has_begun, "a batch waits for shared memory only once"
        self._fixed_bytes, self._has_begun = size, True
        await _wait_for(self._shared, self._needed_bytes())

    def close(self) -> None:
        self._shared.give_back()
        self._reserve.give_back()

    def _needed_bytes(self) -> int:
        """Of the shared memory."""
        growing = max(limits.batch_first_bytes, self._described_bytes + self._buffered_bytes - self._reserve_bytes)
        return self._fixed_bytes + self._carried_bytes + growing

    async def _grow(self) -> None:
        if not self._has_begun:
            await self.reserve(0)
        if not self._shared.cover_now(self._needed_bytes()):
            await _wait_for(self._reserve, limits.batch_reserve_bytes)
            self._reserve_bytes = limits.batch_reserve_bytes
            self._shared.shrink(self._needed_bytes())

    async def add(self, new: NewObject, source: Source, size: int, commit: Commit, commit_bytes: int) -> None:
        """Read the `size` bytes of an object. `commit_bytes`: the memory that `commit` holds.

        Raises S3Error, Unavailable.
        """
        described = _weight(new) + commit_bytes
        self._described_bytes += described
        if self._described_bytes > limits.batch_descriptions_bytes_max:
            raise S3Error("BadRequest", "The keys and metadata of the archive are too large. Send smaller archives.")
        is_buffered = size <= limits.batch_buffered_bytes_max
        self._buffered_bytes += size if is_buffered else 0
        await self._grow()
        is_small = size <= min(limits.carried_bytes_max, limits.batch_carried_bytes_max - self._carried_bytes)
        carried = size if is_small and self._shared.cover_now(self._needed_bytes() + size) else 0  # it is only faster
        self._carried_bytes += carried
        waiting = _Waiting(new, commit)
        self._objects.append(waiting)
        if not is_buffered:
            await self._prepare(waiting, source, 0)
            return
        data = bytearray()
        while piece := await source.read():
            data += piece
        self._buffered.append(partial(self._prepare, waiting, _Whole(bytes(data)), carried))
        if len(self._buffered) == limits.batch_together_max:
            await self._flush()

    async def commit(self) -> None:
        """Call the commit of each object. Raises what the first of them raises, and then begins no other."""
        await self._flush()
        by_key: dict[str, list[_Waiting]] = {}
        for waiting in self._objects:
            by_key.setdefault(waiting.new.key, []).append(waiting)
        await run_all([partial(_commit_in_order, each) for each in by_key.values()], limits.batch_together_max)

    async def keep(self) -> None:
        """Run until cancelled. A renewal that fails is tried again, at the latest by the commit of its object."""
        with suppress(Unavailable):  # the registry cannot be read here, so nothing is committed here either
            while True:
                await trio.sleep(look_seconds(self._ports))
                with suppress(Unavailable):
                    await run_all([partial(self._renew, each) for each in self._due()], limits.batch_together_max)

    async def abandon(self) -> None:
        """Drop the staged bodies of the objects whose commit has not begun."""
        for waiting in self._objects:
            if waiting.prepared is not None:
                await abandon(self._ports, waiting.prepared.stored.body)

    async def _flush(self) -> None:
        await run_all(self._buffered, limits.batch_together_max)
        self._buffered.clear()
        self._buffered_bytes = 0

    async def _prepare(self, waiting: _Waiting, source: Source, carried: int) -> None:
        algorithm = checksums.DEFAULT
        prepared = await prepare(self._ports, self._buffers, waiting.new, source, frozenset({algorithm.hash}), carried)
        checksum = Checksum(algorithm.name, prepared.stored.hashes[algorithm.hash])
        waiting.prepared = replace(prepared, checksums=(checksum,))

    def _due(self) -> list[_Waiting]:
        present = queries.gc_epoch(self._ports.registry.view())
        pushed = ((each, each.prepared) for each in self._objects)
        return [each for each, found in pushed if found and not found.data and found.stored.gc_epoch < present]

    async def _renew(self, waiting: _Waiting) -> None:
        prepared = waiting.prepared
        if prepared is None or not isinstance(prepared.stored.body, InlineBlobs):  # a staged body has its references
            return
        stored = prepared.stored
        blobs = DurableBlobs(prepared.stored.body.blobs, stored.layout_epoch, stored.gc_epoch, stored.shards)
        named = await renewed(self._ports, blobs)
        if waiting.prepared is prepared:
            stored = replace(stored, layout_epoch=named.layout_epoch, gc_epoch=named.gc_epoch, shards=named.shards)
            waiting.prepared = replace(prepared, stored=stored)


async def _wait_for(held: Reservation, size: int) -> None:
    try:
        await held.cover(size)
    except Unavailable as error:
        why = "Other batch uploads keep this node busy. Nothing was stored. Send the request again."
        raise S3Error("SlowDown", why) from error


async def _commit_in_order(objects: list[_Waiting]) -> None:
    for waiting in objects:
        prepared, waiting.prepared = waiting.prepared, None
        assert prepared is not None, "every object is prepared before the first is committed"
        await waiting.commit(prepared)


@dataclass(slots=True)
class _Whole:
    data: bytes

    async def read(self) -> bytes:
        data, self.data = self.data, b""
        return data


def _weight(new: NewObject) -> int:
    content = new.content
    pairs = (*content.headers, *content.metadata, *content.tags)
    texts = "".join([new.key, content.content_type, *map("".join, pairs)])
    grants_count = 0 if new.acl is None else len(new.acl.grants)
    return _RECORDS_BYTES + len(texts) * (1 if texts.isascii() else 4) + _PAIR_BYTES * (len(pairs) + grants_count)
