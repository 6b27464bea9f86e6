"""Compares the shards of a blob with the blob itself, and quarantines the wrong ones on any node.

Invariant: a record is quarantined only if it differs from two equal encodings of the verified blob, and its holder
finds that it still has the fingerprint that was judged. The repair of shards then rebuilds it, as after bit rot.
Source: docs/decisions/0101-wrong-shards.md.
"""

from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import structlog
import trio

from mys3d import limits
from mys3d.duties.duty import NEVER
from mys3d.duties.repair.shard_fetching import read_in_background
from mys3d.engine.coding import encode
from mys3d.engine.scheme import with_local_shards
from mys3d.engine.shard_holders import holder_of
from mys3d.engine.shard_sources import may_hold_shards
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.body import BlobRef, batches
from mys3d.model.copies import CopyState
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import NodeId, Partition
from mys3d.model.shards import DirectoryId, Fingerprinted, Form, ShardAt, Slots, fingerprint_of
from mys3d.ports import Bytes, Ports
from mys3d.ports.asking import ask_all, is_given_up, is_within_reach
from mys3d.ports.shards import CodingStatus, ReadTogether
from mys3d.registry import members, queries, references
from mys3d.registry.coding_plans import bits_of
from mys3d.runtime.backoff import next_delay

log = structlog.get_logger("mys3d.scrub")

_Records = Mapping[NodeId, Sequence[Fingerprinted]]


async def check_scrubbed(ports: Ports, read: Sequence[ShardAt]) -> list[ShardAt]:
    """Check the blobs of shards that the scrub has read, and return their wrong shards.

    A blob that cannot be read now does not hold up the round. It is a suspect if a wrong shard is the cause.
    """
    blobs, wrong = list[BlobRef](), list[ShardAt]()
    try:
        blobs = blobs_to_check(ports, read) if read else []
    except Unavailable as error:
        log.warning("shards.not_checked", shards=len(read), why=str(error))
    for some in batches(blobs, limits.form_blobs_max, limits.scrub_shards_bytes_max):
        own = None
        with suppress(Unavailable):  # each blob is then read by itself
            own = await ports.shards.read_together(with_local_shards(ports, some), [blob.digest for blob in some])
        for blob in some:
            try:
                if blob not in ports.downloads.suspects.blobs:
                    wrong += await check_shards(ports, blob, own)
            except Unavailable as error:
                log.warning("shards.not_checked", blob=blob.digest.hex(), why=str(error))
    return wrong


async def check_shards(ports: Ports, blob: BlobRef, own: ReadTogether | None = None) -> list[ShardAt]:
    """Return the wrong shards on the members that answer. The blob is a suspect until all are quarantined.

    It reads the blob once, and the header of each shard, unless `own` has that already.
    Raises Unavailable if the blob cannot be read or encoded.
    """
    suspects = ports.downloads.suspects
    everyone = filter(may_hold_shards, queries.members(ports.registry.view()))
    nodes = [member.id for member in everyone if not is_given_up(ports, member.id)]
    here = None if own is None else own.fingerprints.get(blob.digest)
    near = [node for node in nodes if is_within_reach(ports, node) and (here is None or node != ports.node)]
    # This comes first: reading the blob may start another check, which would remove what this one should report.
    records, errors = await ask_all(near, lambda node: _fingerprints(ports, node, blob.digest))
    if here is not None:
        records[ports.node] = here
    for node, why in errors.items():
        log.warning("shards.not_checked", blob=blob.digest.hex(), node=node, why=why)
    data = None if own is None else own.blobs.get(blob)
    wrong = await _wrong_among(blob, data or await read_in_background(ports, blob), records)
    if not wrong and blob not in suspects.blobs:
        return []
    suspect = suspects.add(blob, wrong)
    suspect.is_undecodable = False
    are_gone, errors = await ask_all(wrong, lambda node: _quarantine(ports, node, wrong[node]))
    for node, why in errors.items():
        log.warning("shard.not_quarantined", blob=blob.digest.hex(), node=node, why=why)
    silent = {node: known for node, known in suspect.holders.items() if node in nodes and node not in records}
    suspect.holders = silent | {node: tuple(each.at for each in wrong[node]) for node in wrong if node not in are_gone}
    if not suspect.holders:
        suspects.discard(blob)
    return [each.at for found in wrong.values() for each in found]


async def check_next_suspect(ports: Ports) -> None:
    """Check the suspect that has been due for longest, if one is."""
    suspects = ports.downloads.suspects
    if seconds_to_next_suspect(ports) > 0:
        return
    blob, suspect = min(suspects.blobs.items(), key=lambda each: each[1].due_at)
    try:
        if references.reference(ports.registry.view(), blob.digest) is None:
            await ports.registry.barrier()  # after a start, the rows may lag behind the list
        if references.reference(ports.registry.view(), blob.digest) is None:
            suspects.discard(blob)
        else:
            await check_shards(ports, blob)
    except Unavailable as error:
        log.warning("shards.not_checked", blob=blob.digest.hex(), why=str(error))
    suspect.due_at = trio.current_time() + suspect.retry_seconds
    suspect.retry_seconds = next_delay(
        suspect.retry_seconds, limits.suspect_retry_seconds_min, limits.suspect_retry_seconds_max
    )


def seconds_to_next_suspect(ports: Ports) -> float:
    return min((each.due_at for each in ports.downloads.suspects.blobs.values()), default=NEVER) - trio.current_time()


def with_suspects(ports: Ports, status: CodingStatus) -> CodingStatus:
    suspects = ports.downloads.suspects.blobs.values()
    partitions: dict[DirectoryId, set[Partition]] = {}
    for at in (at for each in suspects for records in each.holders.values() for at in records):
        partitions.setdefault(at.directory, set()).add(partition_of(at.digest))
    return replace(
        status,
        suspects_count=len(suspects),
        undecodable_count=sum(each.is_undecodable for each in suspects),
        wrong_holders=tuple(sorted({node for each in suspects if not each.is_undecodable for node in each.holders})),
        wrong={directory: bits_of(each) for directory, each in partitions.items()},
    )


def blobs_to_check(ports: Ports, read: Sequence[ShardAt]) -> list[BlobRef]:
    """The blobs for which the scrub has read the one shard at which the cluster checks them.

    One whose row cannot be read now is left out. Raises Unavailable.
    """
    view, shards, blobs = ports.registry.view(), set(read), list[BlobRef]()
    if (plan := queries.coding_plan(view)) is None:
        return []
    for digest in dict.fromkeys(at.digest for at in read):
        try:
            if _is_turn_of(ports, shards, digest, plan.base[partition_of(digest)]):
                row = references.reference(view, digest)
                blobs += [BlobRef(digest, row.length)] if row is not None and row.form is Form.SHARDS else []
        except Unavailable as error:
            log.warning("shards.not_checked", blob=digest.hex(), why=str(error))
    return blobs


def _is_turn_of(ports: Ports, read: Container[ShardAt], digest: Digest, slots: Slots) -> bool:
    """The digest chooses the slot, so the nodes share the work. The next slot stands in for one that is known not to be
    scrubbed."""
    first = digest[-1] % len(slots)
    for slot in (*slots[first:], *slots[:first]):
        node = slot.place.node
        if slot.of(digest) in read:
            return True
        if node == ports.node:
            if ports.shards.holds(slot.of(digest)):
                break
        elif is_within_reach(ports, node) and _knows_fingerprints(ports, node):
            break
    return False


def _knows_fingerprints(ports: Ports, node: NodeId) -> bool:
    member = queries.member(ports.registry.view(), node)
    return node == ports.node or (member is not None and member.level >= members.WRONG_SHARDS)


async def _fingerprints(ports: Ports, node: NodeId, digest: Digest) -> Sequence[Fingerprinted]:
    """Release 0.12 sends the digests of the pieces only with the whole shard. Raises Unavailable."""
    holder = holder_of(ports, node)
    if _knows_fingerprints(ports, node):
        return await holder.fingerprints(digest)
    records = []
    for found in await holder.find([digest]):
        with suppress(Damaged):  # its holder has quarantined it
            if found.state is not CopyState.DAMAGED and (shard := await holder.read_whole(digest, found.at.number)):
                records.append(Fingerprinted(found.at, fingerprint_of(shard.pieces)))
    return records


async def _wrong_among(blob: BlobRef, data: Bytes, records: _Records) -> _Records:
    """Raises Unavailable."""
    numbers = sorted({each.at.number for found in records.values() for each in found})
    right = await _right_fingerprints(blob, data, numbers)
    wrong = {
        node: differing
        for node, found in records.items()
        if (differing := [each for each in found if each.fingerprint != right[each.at.number]])
    }
    # Encoding verifies the bytes of the shards, but a bit may also flip in one of their digests.
    if wrong and right != await _right_fingerprints(blob, data, numbers):
        raise Unavailable(Message("shards.encodings-differ", blob=blob.digest.hex()))
    for node, found in wrong.items():
        for each in found:
            log.error("shard.wrong", blob=blob.digest.hex(), number=each.at.number, nodes=[node])
    return wrong


async def _right_fingerprints(blob: BlobRef, data: Bytes, numbers: Iterable[int]) -> dict[int, Digest]:
    try:
        return {shard.number: fingerprint_of(shard.pieces) for shard in await encode(blob, data, numbers)}
    except Damaged as error:
        raise Unavailable(Message("shards.not-encoded", why=str(error))) from error


async def _quarantine(ports: Ports, node: NodeId, records: Sequence[Fingerprinted]) -> None:
    """Raises Unavailable."""
    if not _knows_fingerprints(ports, node):
        raise Unavailable(Message("shards.cannot-quarantine"))
    _, errors = await ask_all(records, holder_of(ports, node).quarantine)
    if errors:
        raise Unavailable(Message("status.clauses", clauses=tuple(map(recognize, errors.values()))))
