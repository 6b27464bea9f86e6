"""Copies an object, copies a range of one into a part, and computes checksums of stored bodies.        Floor: engine.

Called by: operations, multipart. Law: a copy or a rename moves no bytes: one command adds another reference to the
body. The client's conditions on the source are checked against exactly the version that is copied: the command names
it, and if it was removed or replaced meanwhile, the check is repeated. A part references the blobs that lie completely
in its range, and stores only the partial ones at both ends again. Only verified bytes are hashed.
"""

from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.engine.budget import BufferBudget
from mys3d.engine.get import Stretch, cut_body, read_blob
from mys3d.engine.hashing import BodyHashes
from mys3d.engine.homes import present_layout, refuse_without_quorum
from mys3d.engine.intake import DurableBlobs, Source
from mys3d.engine.put import StoredBody, put_object
from mys3d.engine.replicate import reaffirm, replicate
from mys3d.engine.sealing import DataKey
from mys3d.engine.staging import Staging
from mys3d.errors import Reason, Rejected, S3Error, Unavailable
from mys3d.model.acl import Acl
from mys3d.model.body import BlobRef, Body, InlineBlobs
from mys3d.model.changes import What
from mys3d.model.digest import digest_of
from mys3d.model.locks import Lock
from mys3d.model.names import BucketId, Epoch, GcEpoch, ObjectKey, VersionId
from mys3d.model.objects import Checksum, Content, Sealing, Version
from mys3d.ports import Buffer, Bytes, Ports
from mys3d.registry import queries
from mys3d.registry.commands import CopyObject, Precondition, PutObject, RenameObject
from mys3d.registry.outcomes import Applied
from mys3d.registry.transaction import Reader

_ALWAYS: Final = Precondition()


@dataclass(frozen=True, slots=True)
class Place:
    """A key in a bucket."""

    bucket: BucketId
    key: ObjectKey


@dataclass(frozen=True, slots=True)
class Description:
    """The properties of a copy. None: as its source has them."""

    content: Content | None = None
    checksums: tuple[Checksum, ...] | None = None
    acl: Acl | None = None  # None: private to the bucket's owner, whatever its source has
    lock: Lock | None = None  # None: that of its bucket
    again: "Again | None" = None  # None: the copy has the very bytes of its source


@dataclass(frozen=True, slots=True)
class Again:
    """What a copy needs that is encrypted otherwise than its source, or not any more."""

    pieces: AsyncIterator[Bytes]  # of the plain text
    budget: BufferBudget
    key: DataKey | None  # None: the copy is not encrypted
    sealing: Sealing | None
    etag: Callable[[bytes], str]  # from the MD5 of the plain text


async def copy_object(
    ports: Ports,
    source: Place,
    target: Place,
    describe: Callable[[Version], Awaitable[Description]],
    precondition: Precondition = _ALWAYS,
    *,
    version: VersionId | None = None,
) -> tuple[Version, Applied]:
    """Return the version that was copied, and the outcome.

    `version`: as the client names it, or NULL_VERSION; None: the visible one. `describe` raises when the source does
    not meet the client's conditions. Raises Rejected (SOURCE_CHANGED: there is no source, or it is a marker),
    Unavailable, OutcomeUnknown, and what `describe` raises.
    """
    for _ in range(limits.commit_retries_max + 1):
        await ports.registry.barrier()
        found = _source(ports.registry.view(), source, version)
        if found is None or found.is_marker:
            raise Rejected(Reason.SOURCE_CHANGED, "there is no source")
        description = await describe(found)
        if description.again is not None:
            return await _store_again(ports, target, found, description, description.again, precondition)
        command = CopyObject(
            target.bucket,
            target.key,
            source.bucket,
            source.key,
            found.id,
            description.content,
            precondition,
            checksums=description.checksums,
            is_current=version is None,
            acl=description.acl,
            lock=description.lock,
        )
        try:
            return found, await ports.registry.propose(command)
        except Rejected as refusal:
            if refusal.reason is not Reason.SOURCE_CHANGED:
                raise
    raise Unavailable(f"the source of a copy changed {limits.commit_retries_max + 1} times")


async def _store_again(
    ports: Ports, target: Place, found: Version, description: Description, again: Again, precondition: Precondition
) -> tuple[Version, Applied]:
    """Read the plain text of a source and store it under another key. Returns the source as its copy is, which counts
    as it was when it was read."""
    checksums = found.checksums if description.checksums is None else description.checksums
    content = found.content if description.content is None else description.content
    etag = ""

    def finish(stored: StoredBody) -> PutObject:
        nonlocal etag
        etag = again.etag(stored.md5)
        return PutObject(
            target.bucket,
            target.key,
            stored.stored_size,
            etag,
            stored.body,
            content,
            checksums,
            stored.layout_epoch,
            stored.gc_epoch,
            precondition,
            description.acl,
            description.lock,
            None if again.sealing is None else replace(again.sealing, length=stored.size),
            What.COPY,
        )

    applied = await put_object(ports, again.budget, Reread(again.pieces), frozenset(), finish, again.key)
    return replace(found, etag=etag), applied


class Reread(Source):
    """Stored bytes as the source of another body."""

    def __init__(self, pieces: AsyncIterator[Bytes]) -> None:
        self._pieces: Final = pieces

    async def read(self) -> bytes:
        return bytes(await anext(self._pieces, b""))


async def rename_object(
    ports: Ports,
    source: Place,
    target: Place,
    accept: Callable[[Version, Version | None], Awaitable[None]],
) -> Applied:
    """Rename an object within its bucket.

    `accept` raises when the client's conditions do not allow renaming this version, or replacing that one (None: none).
    Both are still the visible ones when the rename is applied. Raises Rejected (SOURCE_CHANGED: there is no source),
    Unavailable, OutcomeUnknown, and what `accept` raises.
    """
    assert source.bucket == target.bucket, "an object is renamed within its bucket"
    for _ in range(limits.commit_retries_max + 1):
        await ports.registry.barrier()
        view = ports.registry.view()
        found = queries.live(view, source.bucket, source.key)
        replaced = queries.live(view, target.bucket, target.key)
        if found is None:
            raise Rejected(Reason.SOURCE_CHANGED, "there is no source")
        await accept(found, replaced)
        command = RenameObject(
            target.bucket, target.key, source.key, found.id, None if replaced is None else replaced.id
        )
        try:
            return await ports.registry.propose(command)
        except Rejected as refusal:
            if refusal.reason is not Reason.SOURCE_CHANGED:
                raise
    raise Unavailable(f"the keys of a rename changed {limits.commit_retries_max + 1} times")


def _source(reader: Reader, place: Place, version: VersionId | None) -> Version | None:
    if version is None:
        return queries.live(reader, place.bucket, place.key)
    return queries.version(reader, place.bucket, place.key, version)


@dataclass(frozen=True, slots=True)
class Known:
    """Hashes of the range that are known without reading it."""

    md5: bytes
    hashes: dict[str, bytes]


async def store_range(
    ports: Ports, budget: BufferBudget, body: Body, start: int, stop: int, wanted: frozenset[str], known: Known | None
) -> StoredBody:
    """Make a body of bytes [start, stop) of another one. Its blobs are durable, and staged if there are many.

    `known` None: the bytes are read to hash them. Raises Unavailable, also when the source was removed and
    garbage-collected.
    """
    refuse_without_quorum(ports)
    staging = Staging(ports)
    copying = _Copying(ports, budget, None if known is not None else BodyHashes(wanted))
    names = cut_body(ports, body, start, stop)
    waiting: list[Stretch] = []
    try:
        while found := names.next_stretches():
            waiting += found
            while len(waiting) > limits.extent_blobs_max:  # more than requested: the last ones may be the end
                await staging.stage(await copying.name(waiting[: limits.extent_blobs_max]))
                waiting = waiting[limits.extent_blobs_max :]
        named = await copying.name(waiting)
        if staging.blobs_count or len(named.blobs) > limits.inline_blobs_max:
            await staging.stage(named)
    except (S3Error, Unavailable):
        await staging.abandon()
        raise
    stored = staging.body() or InlineBlobs(named.blobs)
    md5, hashes = copying.hashed() if known is None else (known.md5, known.hashes)
    return StoredBody(stored, stop - start, md5, hashes, named.layout_epoch, named.gc_epoch, stop - start)


class _Copying:
    """Stores ranges of blobs as new blobs. Ensures that its share of the budget is given back."""

    def __init__(self, ports: Ports, budget: BufferBudget, hashes: BodyHashes | None) -> None:
        self._ports: Final = ports
        self._budget: Final = budget
        self._hashes: Final = hashes  # None: nothing has to be hashed

    async def name(self, stretches: list[Stretch]) -> DurableBlobs:
        """Return durable blobs of these bytes, and the lowest epochs under which each is."""
        pushed: list[tuple[Epoch, GcEpoch]] = []
        blobs: list[BlobRef] = []
        for stretch in stretches:
            is_whole = (stretch.start, stretch.stop) == (0, stretch.blob.length)
            if is_whole and self._hashes is None:
                blobs.append(stretch.blob)
                continue
            await self._budget.take(stretch.blob.length)
            try:
                data = memoryview(await read_blob(self._ports, stretch.blob))[stretch.start : stretch.stop]
                if self._hashes is not None:
                    await self._hashes.update([data], len(data))
                blobs.append(stretch.blob if is_whole else await self._push(bytes(data), pushed))
            finally:
                self._budget.give(stretch.blob.length)
        whole = [stretch.blob for stretch, blob in zip(stretches, blobs, strict=True) if stretch.blob == blob]
        epochs = [*pushed, await reaffirm(self._ports, whole)]
        return DurableBlobs(tuple(blobs), min(epoch for epoch, _ in epochs), min(epoch for _, epoch in epochs))

    def hashed(self) -> tuple[bytes, dict[str, bytes]]:
        assert self._hashes is not None, "nothing was hashed"
        return self._hashes.md5(), self._hashes.wanted()

    async def _push(self, data: bytes, pushed: list[tuple[Epoch, GcEpoch]]) -> BlobRef:
        layout, touch = present_layout(self._ports), queries.gc_epoch(self._ports.registry.view())
        digest = digest_of(data)
        await replicate(self._ports, layout, digest, [data], touch)
        pushed.append((layout.epoch, touch))
        return BlobRef(digest, len(data))


async def hash_body(found: AsyncIterator[Bytes], name: str) -> bytes:
    """Return the hash `name` of a body that is read. Raises Unavailable."""
    hashes = BodyHashes(frozenset([name]))
    pieces: list[Buffer] = []
    waiting = 0
    async for piece in found:
        pieces.append(bytes(piece))
        waiting += len(piece)
        if waiting >= limits.hash_batch_bytes:
            await hashes.update(pieces, waiting)
            pieces, waiting = [], 0
    await hashes.update(pieces, waiting)
    return hashes.wanted()[name]
