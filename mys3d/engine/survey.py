"""Which blobs the members lack, and which nodes are away and may have them.        Floor: engine.

Called by: get, repair, admin.
Law: bytes are gone only when every member that was not removed answered, they have no copy and fewer than eight
shards, and none has a directory out of service. Otherwise they may come back with the nodes that are named.
"""

from collections import defaultdict
from collections.abc import Sequence
from itertools import chain
from typing import Final

import structlog

from mys3d import limits
from mys3d.engine.holdings import held_at
from mys3d.engine.shard_sources import find_shards, may_hold_shards
from mys3d.errors import Reason, Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.body import BlobRef, Unfound
from mys3d.model.copies import CopyState
from mys3d.model.digest import Digest
from mys3d.model.members import Member, MemberState
from mys3d.model.names import NodeId
from mys3d.ports import DiskUsage, GatewayPorts, ObjectPorts, Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import queries

log = structlog.get_logger("mys3d.engine")


async def verdict(ports: ObjectPorts, blob: BlobRef, why: Unavailable) -> Rejected | Unavailable:
    """The error for a client when no node has the bytes: retryable only if a retry may succeed. Raises Unavailable."""
    is_named = queries.references_count(ports.registry.view(), blob.digest) > 0  # else its object was removed meanwhile
    away = await absent_holders(ports, blob) if is_named else None
    if away is None:
        return why
    if away:
        return Unavailable(Message("engine.holders-away", cause=message_of(why), nodes=tuple(away)))
    log.warning("blobs.lost", digest=blob.digest.hex(), why=str(why))
    return Rejected(Reason.BYTES_LOST, str(why))


async def absent_holders(ports: ObjectPorts, blob: BlobRef) -> list[str] | None:
    """The nodes and directories that are away and may have a blob.

    None: it exists and could not be read just now, or nothing refers to it any more. Raises Unavailable.
    """
    if isinstance(ports, GatewayPorts):
        return await ports.delegate.absent_holders(blob)
    if ports.blobs.holds(blob.digest):
        return None
    if away := (await survey_members(ports)).away:
        return away
    # The answers to the read may be old: since then the blob may have been uploaded again, or a disk may have returned.
    is_lost = await _is_missed(ports, blob) and await lost_for_good(ports, [blob]) and await _is_missed(ports, blob)
    return [] if is_lost else None


async def _is_missed(ports: Ports, blob: BlobRef) -> bool:
    """True when an object needs the blob now, and this node lacks it. Raises Unavailable."""
    await ports.registry.barrier()  # the others may have collected it after an overwrite that is not applied here yet
    is_named = queries.references_count(ports.registry.view(), blob.digest) > 0
    return is_named and ports.carrier.find(blob.digest) is None and not ports.blobs.holds(blob.digest)


class Survey:
    """The answers of the members."""

    def __init__(self) -> None:
        self.reached: Final[list[Member]] = []
        self.unfound: Final[list[Unfound]] = []
        self.away: Final[list[str]] = []
        self.silent: Final[list[Member]] = []  # the members among `away`
        self.directories: Final[set[str]] = set()  # the ids of those that are in service
        self.entered_at: Final[dict[NodeId, float]] = {}  # as in `DiskUsage`
        self.is_complete = True

    def miss(self, member: Member) -> None:
        """A removed member is not waited for: the operator has said that it is gone."""
        if member.state is not MemberState.LEAVING and member not in self.silent:
            self.away.append(member.name)
            self.silent.append(member)

    def add(self, member: Member, disk: DiskUsage, unfound: Sequence[Unfound], *, is_checking: bool) -> None:
        self.reached.append(member)
        self.entered_at[member.id] = disk.entered_at
        self.unfound.extend(unfound)
        self.away.extend(f"{member.name} ({each.path})" for each in disk.directories if each.offline)
        self.directories.update(each.id for each in disk.directories if not each.offline)
        self.is_complete &= not is_checking and len(unfound) < limits.unfound_listed_max


async def survey_members(ports: Ports, unfound: Sequence[Unfound] = (), *, is_checking: bool = False) -> Survey:
    """Ask every member but a witness, at once. `unfound` and `is_checking` are what this node would answer itself."""
    survey = Survey()
    members = [member for member in queries.members(ports.registry.view()) if not member.is_witness]
    answers, _ = await ask_all([member.id for member in members if member.id != ports.node], ports.peers.status)
    for member in members:
        if member.id == ports.node:
            survey.add(member, ports.blobs.usage(), unfound, is_checking=is_checking or ports.coding.is_checking)
        elif (status := answers.get(member.id)) is not None:
            survey.add(member, status.disk, status.unfound, is_checking=status.reconciling or status.coding.is_checking)
        else:
            survey.miss(member)
    survey.away.sort()
    return survey


async def lost_for_good(ports: Ports, blobs: Sequence[BlobRef]) -> set[Digest]:
    """Those of `blobs` that the members, who are all asked now, cannot supply. Empty while a member or a directory is
    away."""
    survey = await survey_members(ports)
    lost = set() if survey.away else await held_by_no_one(ports, survey, blobs)
    return set() if survey.away else lost


async def held_by_no_one(ports: Ports, survey: Survey, blobs: Sequence[BlobRef]) -> set[Digest]:
    """Those of `blobs` of which no member holds a copy, and all members together fewer than eight different shards.

    A member that does not answer counts as away."""
    lost = await _without_copy(ports, survey, blobs)
    large = [blob for blob in blobs if blob.digest in lost and blob.length >= limits.coded_bytes_min]
    lost -= await _with_enough_shards(ports, survey, [blob.digest for blob in large])
    if queries.coding_plan(ports.registry.view()) is not None:  # some may have been converted to copies meanwhile
        large = [blob for blob in large if blob.digest in lost]
        lost -= {blob.digest for blob in large} - await _without_copy(ports, survey, large)
    if lost and not survey.away:
        await _note_changes(ports, survey)
    return lost


async def _note_changes(ports: Ports, survey: Survey) -> None:
    """A directory that was out of service at any moment since the survey may have denied all its blobs."""
    later = await survey_members(ports)
    changed = (each for each in later.reached if later.entered_at[each.id] != survey.entered_at.get(each.id))
    survey.away.extend(later.away or [each.name for each in changed])
    survey.silent.extend(later.silent)


async def _with_enough_shards(ports: Ports, survey: Survey, digests: Sequence[Digest]) -> set[Digest]:
    """A member counts as away if shards that it cannot read at present would make the difference."""
    members = [each for each in survey.reached if may_hold_shards(each) and each not in survey.silent]
    answers, _ = await ask_all([each.id for each in members], lambda node: find_shards(ports, node, digests))
    good: defaultdict[Digest, set[int]] = defaultdict(set)
    present: defaultdict[Digest, set[int]] = defaultdict(set)
    for shard in chain.from_iterable(answers.values()):
        if shard.state is not CopyState.DAMAGED:
            present[shard.at.digest].add(shard.at.number)
        if shard.state is CopyState.GOOD:
            good[shard.at.digest].add(shard.at.number)
    enough = {digest for digest in good if len(good[digest]) >= limits.data_shards_count}
    doubtful = {digest for digest in present if len(present[digest]) >= limits.data_shards_count} - enough
    for member in members:
        if member.id not in answers or any(
            shard.state is CopyState.UNREADABLE
            and shard.at.digest in doubtful
            and f"{member.name} ({shard.path})" not in survey.away
            for shard in answers[member.id]
        ):
            survey.miss(member)
    return enough


async def _without_copy(ports: Ports, survey: Survey, blobs: Sequence[BlobRef]) -> set[Digest]:
    lost = {blob.digest for blob in blobs}
    touch = queries.gc_epoch(ports.registry.view())
    for member in survey.reached:
        left = [blob for blob in blobs if blob.digest in lost]
        if not left:
            break
        try:
            held = await held_at(ports, member.id, left, touch)
        except Unavailable:
            survey.miss(member)
            continue
        lost -= {blob.digest for blob, is_held in zip(left, held, strict=True) if is_held}
    return lost
