"""A range of one body becomes another body.

Invariant: blobs that lie completely in the range are referenced, and only the partial ones at both ends are stored
again. Only verified bytes are hashed.
"""

from contextlib import closing
from typing import Final

import msgspec

from mys3d import limits
from mys3d.engine.budget import BufferBudget
from mys3d.engine.get import Download, Stream, cut_body, read_blob
from mys3d.engine.hashing import BodyHashes
from mys3d.engine.intake import DurableBlobs, made_durable
from mys3d.engine.put import StoredBody
from mys3d.engine.replicate import refuse_without_quorum, replicate
from mys3d.engine.scheme import present_layout
from mys3d.engine.staging import Staging, abandon
from mys3d.errors import Damaged, Rejected, S3Error, Unavailable
from mys3d.model.body import BlobRange, BlobRef, Body, InlineBlobs
from mys3d.model.digest import digest_of
from mys3d.model.names import Epoch, GcEpoch
from mys3d.model.shards import InShards
from mys3d.ports import ObjectPorts
from mys3d.registry import queries


class Known(msgspec.Struct, frozen=True):
    """Hashes of the range that are known without reading it."""

    md5: bytes
    hashes: dict[str, bytes]


async def store_range(
    ports: ObjectPorts,
    budget: BufferBudget,
    body: Body,
    start: int,
    stop: int,
    wanted: frozenset[str],
    known: Known | None,
) -> StoredBody:
    """Make a body of bytes [start, stop) of another one. Its blobs are durable, and staged if there are many.

    `known` None: the bytes are read to hash them. Raises Unavailable, also when the source was removed and
    garbage-collected; Rejected or Damaged if it cannot be read.
    """
    refuse_without_quorum(ports)
    staging = Staging(ports)
    copying = _Copying(ports, budget, None if known is not None else BodyHashes(wanted))
    waiting: list[BlobRange] = []
    try:
        for ranges in cut_body(ports, body, start, stop):
            waiting += ranges
            while len(waiting) > limits.extent_blobs_max:  # more than requested: the last ones may be the end
                await staging.stage(await copying.name(waiting[: limits.extent_blobs_max]))
                waiting = waiting[limits.extent_blobs_max :]
        named = await copying.name(waiting)
        if staging.blobs_count or len(named.blobs) > limits.inline_blobs_max:
            await staging.stage(named)
    except (S3Error, Unavailable, Rejected, Damaged):
        await abandon(ports, staging.body())
        raise
    stored = staging.body() or InlineBlobs(named.blobs)
    md5, hashes = copying.hashed() if known is None else (known.md5, known.hashes)
    size, shards = stop - start, named.shards if isinstance(stored, InlineBlobs) else None
    return StoredBody(stored, size, md5, hashes, named.layout_epoch, named.gc_epoch, size, shards)


class _Copying:
    """Stores ranges of blobs as new blobs. Ensures that its share of the budget is given back."""

    def __init__(self, ports: ObjectPorts, budget: BufferBudget, hashes: BodyHashes | None) -> None:
        self._ports: Final = ports
        self._budget: Final = budget
        self._hashes: Final = hashes  # None: nothing has to be hashed

    async def name(self, ranges: list[BlobRange]) -> DurableBlobs:
        """Return durable blobs of these bytes, and the lowest epochs under which each is."""
        pushed: list[tuple[Epoch, GcEpoch]] = []
        blobs: list[BlobRef] = []
        with closing(Download(self._ports)) as download:
            streams = [download.read_range(each) if self._hashes and each.is_whole else None for each in ranges]
            for blob_range, stream in zip(ranges, streams, strict=True):
                if blob_range.is_whole and stream is None:
                    blobs.append(blob_range.blob)
                    continue
                await self._budget.take(blob_range.blob.length)
                try:
                    blobs.append(await self._copy(blob_range, stream, pushed))
                finally:
                    self._budget.give(blob_range.blob.length)
        whole = [blob_range.blob for blob_range, blob in zip(ranges, blobs, strict=True) if blob_range.blob == blob]
        has_plan = queries.coding_plan(self._ports.registry.view()) is not None
        large = [blob for blob in whole if has_plan and blob.length >= limits.coded_bytes_min]
        kept = await made_durable(self._ports, whole, large)
        epochs, shards = [*pushed, (kept.layout_epoch, kept.gc_epoch)], kept.shards
        if shards is not None:
            coded = {whole[at] for at in shards.positions}
            shards = InShards(shards.plan_number, tuple(at for at, blob in enumerate(blobs) if blob in coded))
        return DurableBlobs(tuple(blobs), min(epoch for epoch, _ in epochs), min(epoch for _, epoch in epochs), shards)

    def hashed(self) -> tuple[bytes, dict[str, bytes]]:
        assert self._hashes is not None, "nothing was hashed"
        return self._hashes.fingerprint(), self._hashes.wanted()

    async def _copy(self, blob_range: BlobRange, stream: Stream | None, pushed: list[tuple[Epoch, GcEpoch]]) -> BlobRef:
        """Hash a whole blob from its `stream`, or store a part of one as a new blob."""
        if stream is not None and self._hashes is not None:
            async for piece in stream:
                await self._hashes.update([piece], len(piece))
            return blob_range.blob
        data = memoryview(await read_blob(self._ports, blob_range.blob))[blob_range.start : blob_range.stop]
        if self._hashes is not None:
            await self._hashes.update([data], len(data))
        return await self._push(bytes(data), pushed)

    async def _push(self, data: bytes, pushed: list[tuple[Epoch, GcEpoch]]) -> BlobRef:
        layout, touch = present_layout(self._ports), queries.gc_epoch(self._ports.registry.view())
        digest = digest_of(data)
        await replicate(self._ports, layout, digest, [data], touch)
        pushed.append((layout.epoch, touch))
        return BlobRef(digest, len(data))
