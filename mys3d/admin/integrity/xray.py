"""X-ray: which nodes and disks hold an object, read and verified now.

Invariant: a copy is called good only if its node has read it from the disk for this call and compared it with its name.
A call reads a bounded part of the object. What is damaged or missing is repaired as if a client had found it.
"""

from collections.abc import Sequence
from functools import partial

import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.contents import bucket_of
from mys3d.admin.calls import BlobCopies, NodeCopy, Xrayed
from mys3d.admin.handlers import handles
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.service import examined
from mys3d.engine.get import cut_body
from mys3d.engine.scheme import scheme_of
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.health.object_shards import FoundShards, examine_shards, spare_count
from mys3d.messages import Message
from mys3d.model.body import AppendedBody, BlobRef, Body, InlineBlobs, PartsBody
from mys3d.model.copies import Copy, CopyState
from mys3d.model.digest import partition_of
from mys3d.model.members import Member
from mys3d.model.names import ObjectKey
from mys3d.model.objects import Version
from mys3d.ports import Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import members, naming, queries
from mys3d.registry.transaction import Reader
from mys3d.s3 import version_ids


@handles(calls.Xray)
async def xray(ports: Ports, missing: MissingCopies, request: calls.Xray) -> Xrayed:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_KEY, NO_SUCH_VERSION, INVALID_COMMAND), Unavailable."""
    await ports.registry.barrier()
    version = _version_of(ports.registry.view(), request)
    body = version.body or InlineBlobs(())  # a delete marker has no bytes
    blobs_count = await ports.registry.scan(partial(_blobs_count, body=body))
    blobs, next_start = _next_blobs(ports, body, request.start, version.size)
    found = await _examine(ports, missing, blobs)
    pairs = list(zip(blobs, found, strict=True))
    has_plan = queries.coding_plan(ports.registry.view()) is not None
    shards = await examine_shards(ports, [blob for (_, blob), copies in pairs if has_plan or not _has_good(copies)])
    deadline = trio.current_time() + limits.xray_compare_seconds
    for position, (start, blob) in enumerate(blobs):
        if position and trio.current_time() > deadline:  # the links are slow: the next call continues here
            pairs, next_start = pairs[:position], start
            break
        await shards.compare(ports, blob)
    return Xrayed(
        request.bucket,
        request.key,
        version_ids.of(version),
        version.size,
        blobs_count,
        tuple(_shown(ports, start, blob, copies, shards) for (start, blob), copies in pairs),
        next_start,
    )


def _version_of(reader: Reader, request: calls.Xray) -> Version:
    bucket = bucket_of(reader, request.bucket)
    key = ObjectKey(bucket.stored_key(request.key))
    try:
        named = version_ids.parse(request.version or None)
    except S3Error as error:
        raise Rejected(Reason.INVALID_COMMAND, Message("damage.bad-version", version=request.version)) from error
    found = queries.live(reader, bucket.id, key) if named is None else queries.version(reader, bucket.id, key, named)
    if found is None:
        raise Rejected(Reason.NO_SUCH_KEY if named is None else Reason.NO_SUCH_VERSION, request.key)
    return found


def _blobs_count(reader: Reader, body: Body) -> int:
    if isinstance(body, InlineBlobs):
        return len(body.blobs)
    if isinstance(body, AppendedBody):
        return sum(1 for _ in naming.blobs_named(reader, body))
    if not isinstance(body, PartsBody):
        return body.blobs_count
    parts = (queries.part(reader, body, ordinal) for ordinal in range(1, body.parts_count + 1))
    return sum(_blobs_count(reader, part.body) for part in parts if part is not None)


def _next_blobs(ports: Ports, body: Body, start: int, size: int) -> tuple[list[tuple[int, BlobRef]], int | None]:
    """The blobs from a byte on that one call reads, each with its first byte, and the first byte after them. Raises
    Unavailable."""
    blobs: list[tuple[int, BlobRef]] = []
    slices, at, bytes_count = cut_body(ports, body, min(start, size), size), min(start, size), 0
    for stretches in slices:
        for each in stretches:
            if len(blobs) == limits.xray_blobs_max or (
                blobs and bytes_count + each.blob.length > limits.xray_bytes_max
            ):
                return blobs, at
            blobs.append((at - each.start, each.blob))
            bytes_count += each.blob.length
            at += each.stop - each.start
    return blobs, None


async def _examine(
    ports: Ports, missing: MissingCopies, blobs: Sequence[tuple[int, BlobRef]]
) -> list[dict[Member, Copy]]:
    """What each member says of each blob, all members at once."""
    asked = [blob for _, blob in blobs]

    async def ask(member: Member) -> tuple[Copy, ...]:
        if member.id == ports.node:
            return await examined(ports, missing, asked)
        if member.level < members.COPIES:
            return (Copy(CopyState.UNKNOWN),) * len(asked)
        return await ports.peers.examine(member.id, asked)

    answers, errors = await ask_all(queries.members(ports.registry.view()) if asked else (), ask)
    away = dict.fromkeys(errors, Copy(CopyState.AWAY))
    return [away | {member: copies[index] for member, copies in answers.items()} for index in range(len(asked))]


def _has_good(copies: dict[Member, Copy]) -> bool:
    return any(copy.state is CopyState.GOOD for copy in copies.values())


def _shown(ports: Ports, start: int, blob: BlobRef, copies: dict[Member, Copy], found: FoundShards) -> BlobCopies:
    scheme = scheme_of(ports.registry.view(), blob.digest)
    homes = scheme.homes(partition_of(blob.digest))
    shown = [
        NodeCopy(
            member.name,
            member.id in homes,
            copy.state,
            copy.directory,
            copy.is_repair_queued and bool(homes),
            copy.further_directories,
        )
        for member, copy in copies.items()
        if member.id in homes or copy.state in (CopyState.GOOD, CopyState.DAMAGED, CopyState.UNREADABLE)
    ]
    shown.sort(key=lambda each: (not each.is_home, len(each.node), each.node))
    shards = found.of(blob.digest, scheme)
    spare = spare_count(shards) if shards else None
    return BlobCopies(blob.digest.hex(), start, blob.length, tuple(shown), scheme.is_coded, shards, spare)
