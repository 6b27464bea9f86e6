"""What this node does for its peers.

Invariant: bytes from a peer are stored only if their digest matches the name.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final

import msgspec

from mys3d import __version__, limits
from mys3d.auth.admission import admit
from mys3d.auth.data_keys import minio_fingerprint
from mys3d.disks.labels import DiskLabel
from mys3d.duties.duty import is_witness
from mys3d.duties.erasure.shard_service import ShardService
from mys3d.duties.repair import peer_sweeps
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.repair.wrong_shards import with_suspects
from mys3d.engine.hashing import matches_digest
from mys3d.engine.holdings import held_at
from mys3d.engine.replicate import disks_min
from mys3d.engine.sources import read_here
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.model.audit import Answer, Question
from mys3d.model.body import BlobRef
from mys3d.model.copies import Copy, CopyState
from mys3d.model.digest import Digest
from mys3d.model.members import PLAIN_JOIN, JoinOptions
from mys3d.model.names import GcEpoch
from mys3d.model.scrub import ScrubAction, ScrubReport
from mys3d.ports import Buffer, Bytes, DiskUsage, JoinAdmission, NodeStatus, Ports
from mys3d.registry import queries
from mys3d.registry.commands import JoinMember
from mys3d.runtime.meters import traffic

Tell = Callable[[bytes], Awaitable[bytes]]


async def _nothing(_question: bytes) -> bytes:
    raise Unavailable(Message("peers.no-reports"))


class Service:
    """Implements ports.PeerService over this node's ports."""

    def __init__(self, ports: Ports, missing: MissingCopies, scrub: Scrub, tell: Tell = _nothing) -> None:
        """`tell` answers what other nodes ask about this one."""
        self._tell: Final = tell
        self._ports: Final = ports
        self._missing: Final = missing
        self._scrub: Final = scrub
        self.shards: Final = ShardService(ports)

    async def on_push(self, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None:
        """Keep a blob durably. Raises Damaged when the bytes do not match the digest, Unavailable."""
        if is_witness(self._ports):
            raise Unavailable(Message("peers.witness"))
        length = sum(map(len, data))
        if not 0 < length <= limits.blob_bytes_max or not await matches_digest(digest, data):
            raise Damaged(digest, self._ports.node, f"{length} bytes with another digest arrived")
        self._ports.pace.requested_bytes += length
        try:
            await self._ports.blobs.put(digest, data, touch, disks_min(self._ports))
        except Unavailable:
            self._missing.want(BlobRef(digest, length))  # an older copy may have been found damaged meanwhile
            raise

    async def on_fetch(self, digest: Digest, start: int, stop: int) -> Bytes | None:
        """Read verified bytes. Raises Damaged after the record was quarantined; the caller tries another holder."""
        try:
            return await read_here(self._ports, digest, start, stop)
        except Damaged as error:
            self._missing.request_rescan()  # the length of the blob is not known here, so a scan has to name it
            raise Damaged(digest, self._ports.node, str(error)) from error

    async def on_have(self, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[bool, ...]:
        return await held_at(self._ports, self._ports.node, blobs, touch)

    async def on_status(self) -> NodeStatus:
        return own_status(self._ports, self._missing, self._scrub)

    async def on_scrub(self, action: ScrubAction) -> ScrubReport:
        return await self._scrub.act(action)

    async def on_audit(self, question: Question) -> Answer:
        return await self._ports.audit.find(question)

    async def on_examine(self, blobs: Sequence[BlobRef]) -> tuple[Copy, ...]:
        return await examined(self._ports, self._missing, blobs)

    async def on_ask(self, question: bytes) -> bytes:
        if question.startswith(peer_sweeps.PREFIX):
            return await peer_sweeps.answer(self._ports, question)
        return await self._tell(question)

    async def on_join(self, command: JoinMember, options: JoinOptions = PLAIN_JOIN) -> JoinAdmission:
        return await admit(self._ports, command, options)


async def examined(ports: Ports, missing: MissingCopies, blobs: Sequence[BlobRef]) -> tuple[Copy, ...]:
    """Read this node's copies of some blobs again, one after the other. What should be here and is not is queued for
    repair."""
    with suppress(Unavailable):  # what cannot be written is reported as missing below
        await ports.carrier.store()
    found = []
    for blob in blobs:
        copy = await ports.blobs.examine(blob.digest)
        if copy.state in (CopyState.DAMAGED, CopyState.MISSING):
            missing.want(blob)
            copy = msgspec.structs.replace(copy, is_repair_queued=missing.is_wanted(blob))
        found.append(copy)
    return tuple(found)


def own_status(ports: Ports, missing: MissingCopies, scrub: Scrub) -> NodeStatus:
    """The state of this node, and its leader."""
    raft, unfound = ports.registry.status(), missing.unfound()
    others = [member.id for member in queries.members(ports.registry.view()) if member.id != ports.node]
    usage = ports.blobs.usage()
    labels = ports.disk_labels(usage)
    return NodeStatus(
        node=ports.node,
        raft=raft,
        disk=_with_mount_points(usage, labels),
        disk_labels=labels,
        compatibility=ports.compatibility,
        minio_kms_fingerprint=minio_fingerprint(ports.minio_kms_secret),
        takeover=ports.takeover().state,
        blobs_missing=missing.blobs_missing,
        reconciling=missing.reconciling,
        version=__version__,
        scrub=scrub.report(),
        garbage=replace(ports.garbage),
        blobs_coming=missing.blobs_coming,
        is_moving=missing.reconciling and not missing.is_in_doubt,
        unfound=unfound,
        leader=None if raft.leader is None else queries.member(ports.registry.view(), raft.leader),
        duties={name: replace(work) for name, work in ports.duties.items()},
        traffic=traffic(),
        up_seconds=int(ports.clock.monotonic() - missing.began),
        reaches=tuple(node for node in others if ports.peers.reachable(node)),
        awaited_index=missing.awaited_index,
        now=ports.clock.now(),
        clock_offset_ms=ports.registry.time().offset_ms,
        warnings=ports.warnings.all(),
        copies=replace(ports.copies),
        mirrors=ports.mirrors(),
        single_copies=queries.single_copies(ports.registry.view()),
        coding=with_suspects(ports, replace(ports.coding, lacking=dict(ports.coding.lacking))),
        coded_unfound_count=max(0, len(unfound) - (missing.blobs_missing - missing.copies_coming)),
        remaining=missing.progress.remaining(),
    )


def _with_mount_points(usage: DiskUsage, labels: Mapping[str, DiskLabel]) -> DiskUsage:
    """A directory that was missing at the start has only a remembered mount point."""
    directories = (
        each if each.mount_point else replace(each, mount_point=labels.get(each.path, DiskLabel()).mount_point)
        for each in usage.directories
    )
    return replace(usage, directories=tuple(directories))
