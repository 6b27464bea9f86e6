"""What a backup reads from a running cluster: frozen rows and their blobs.

Invariant: garbage collection pauses before the rows are frozen, and for as long as the backup keeps calling, so every
blob that the frozen rows name stays until it is copied (docs/decisions/0027-backups.md). Every byte returned was
verified.
"""

from collections.abc import Sequence
from typing import Final

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.handlers import handles
from mys3d.engine.get import read_blob
from mys3d.engine.scheme import with_local_shards
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, Instant
from mys3d.ports import Ports, SnapshotOffer, WireListener
from mys3d.registry import members, queries, timeline
from mys3d.registry.commands import BumpGcEpoch, NoteBackup

_TOKEN_BYTES: Final = 8


@handles(calls.HoldBackup)
async def hold(ports: Ports, rows: WireListener, request: calls.HoldBackup) -> calls.BackupHold:
    """Pause garbage collection, then freeze the rows if the request says so. Raises Unavailable, OutcomeUnknown."""
    until = Instant(ports.clock.now() + limits.gc_hold_ms_max)
    epoch = GcEpoch(queries.gc_epoch(ports.registry.view()) + 1)
    await ports.registry.propose(BumpGcEpoch(epoch, until))
    if not request.freezes:
        return calls.BackupHold(limits.gc_hold_ms_max // 1000)
    if members.lowest_level(ports.registry.view()) >= timeline.LEVEL:
        await ports.registry.propose(NoteBackup(ports.entropy.token(_TOKEN_BYTES).hex()))
    offer: SnapshotOffer = await rows.on_open_snapshot(await ports.registry.barrier())
    files = [(file.name, file.length) for file in offer.files]
    return calls.BackupHold(limits.gc_hold_ms_max // 1000, offer.id, offer.index, files)


@handles(calls.ReadRows)
async def read_piece(rows: WireListener, request: calls.ReadRows) -> bytes:
    """Raises Unavailable: that copy is not kept any more."""
    return await rows.on_snapshot_piece(request.snapshot, request.file, request.start, request.stop)


@handles(calls.ReadBlobs)
async def read_blobs(ports: Ports, request: calls.ReadBlobs) -> bytes:
    """Return the bytes of some blobs concatenated, from any node that holds them. Raises Rejected, Unavailable: names
    one."""
    blobs = _parsed(request.blobs)
    coded = with_local_shards(ports, blobs)
    found = (await ports.shards.read_together(coded)).blobs if coded else {}
    if (others := [blob for blob in blobs if blob not in found]) and ports.order.hard_disks_count:
        found |= await ports.order.read_copies(others)
    return b"".join([found.get(blob) or await read_blob(ports, blob) for blob in blobs])


@handles(calls.LocateBlobs)
async def locate_blobs(ports: Ports, request: calls.LocateBlobs) -> calls.BlobPositions:
    """Raises Rejected, Unavailable."""
    if len(request.digests) > limits.positions_blobs_max:
        raise Rejected(Reason.TOO_LARGE, Message("backups.too-many-blobs", most=limits.positions_blobs_max))
    digests = [blob.digest for blob in _parsed([(digest, 1) for digest in request.digests])]
    found = await ports.order.positions(digests) if ports.order.hard_disks_count else []
    # Volumes have 1 GiB at most, so this fits into 63 bits. A wrong order would only be slow.
    numbers = (0 if at is None else (at.directory % 256) << 55 | (at.volume % 2**25) << 30 | at.start for at in found)
    return calls.BlobPositions(list(numbers))


def _parsed(named: Sequence[tuple[str, int]]) -> list[BlobRef]:
    try:
        blobs = [BlobRef(Digest(bytes.fromhex(digest)), length) for digest, length in named]
    except ValueError as error:
        raise Rejected(Reason.INVALID_COMMAND, Message("backups.invalid-digest", why=str(error))) from error
    if any(len(blob.digest) != 32 or blob.length < 1 for blob in blobs):
        raise Rejected(Reason.INVALID_COMMAND, Message("backups.invalid-blob"))
    if sum(blob.length for blob in blobs) > limits.backup_read_bytes_max:
        raise Rejected(Reason.TOO_LARGE, Message("backups.read-too-large", most=limits.backup_read_bytes_max))
    return blobs
