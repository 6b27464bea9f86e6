"""Drain, replace or remove a member, begin its maintenance, and decide whether it may be stopped.

Invariant: a plan is shown before anything moves, and the change follows it. The operator's intent is stored in the
member's row, so any leader can carry it out (duties/membership). The removal of a node that answers, or of one of
the last three that hold copies, has to be forced twice. "It may be stopped" means that reads and writes continue while
it is away; if that is not certain, the answer is no.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import Act, Departure, RemovedMember, StopVerdict
from mys3d.admin.handlers import handles
from mys3d.admin.topology.growth import Shrinking, shrinking
from mys3d.admin.topology.replanning import computed, has_coding, stored_now
from mys3d.auth.admission import (
    member_called,
    name_or_id,
    reachers_of,
    refuse_if_running,
    refuse_loss_of_shards,
    refuse_loss_of_single_copies,
)
from mys3d.auth.keychain import Keychain
from mys3d.duties.membership.key_rotation import renew
from mys3d.duties.membership.layouts import begin, gains_of, nodes_of
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.engine.scheme import storing_nodes
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable, message_of
from mys3d.health.reports import Reports, collect_reports
from mys3d.health.tolerance import Nodes, blockers, losses_survived
from mys3d.health.troubles import Trouble, in_order
from mys3d.messages import Message, Remedy
from mys3d.model.access import Authority
from mys3d.model.members import Intent, Layout, Member, MemberState, SingleCopies
from mys3d.model.names import NodeId
from mys3d.model.shards import CodingPlan
from mys3d.placement.copies import replicas_count, write_quorum
from mys3d.ports import Ports
from mys3d.ports.asking import is_within_reach
from mys3d.registry import queries
from mys3d.registry.commands import UpdateMember


class Presence(msgspec.Struct, frozen=True):
    """The members at one moment, as far as refusals and their advice depend on them."""

    members: tuple[Member, ...]
    connected: Nodes  # to the node that decides
    holding: Nodes  # they vote, are homes, or have shards
    single_copies: tuple[SingleCopies, ...]

    @classmethod
    def reported(cls, reports: Reports) -> "Presence":
        holding = _holding(reports.voters, reports.layout, reports.plan)
        return cls(reports.members, reports.connected, holding, reports.single_copies)

    @classmethod
    def now(cls, ports: Ports) -> "Presence":
        view = ports.registry.view()
        members = queries.members(view)
        connected = frozenset(member.id for member in members if is_within_reach(ports, member.id))
        holding = _holding(queries.voters(view), queries.layout(view), queries.coding_plan(view))
        return cls(members, connected, holding, queries.single_copies(view))


INSIST: Final = 2
OTHERS_MIN: Final = 3  # as many members as a blob has copies
_INTENTS: Final = {Act.DRAIN: Intent.DRAIN, Act.LEAVE: Intent.LEAVE, Act.PAUSE: Intent.PAUSE, Act.STAY: Intent.STAY}


@handles(calls.Depart)
async def depart(
    ports: Ports,
    missing: MissingCopies,
    scrub: Scrub,
    keys: Keychain,
    new_authority: Callable[[], Authority],
    request: calls.Depart,
) -> Departure:
    """Plan it, and begin it unless `dry_run` is set. Raises Rejected (unknown, unsafe), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    reports = await collect_reports(ports, missing, scrub)
    member = member_called(reports.members, request.node or ports.node)
    await _refuse(ports, reports, member, request.act)
    planned = await _plan(ports, reports, member, request.act)
    if request.dry_run:
        return planned
    if request.act is Act.REPLACE:
        await expel_member(ports, keys, new_authority, calls.Remove(member.id, INSIST))  # it was checked above
    else:
        await ports.registry.propose(UpdateMember(member.id, intent=_INTENTS[request.act]))
    return msgspec.structs.replace(planned, is_begun=True)


async def _refuse(ports: Ports, reports: Reports, member: Member, act: Act) -> None:
    presence = Presence.reported(reports)
    if act is Act.REPLACE:
        reachers = [
            reports.named([node]) for node, each in reports.answers.items() if member.id in (each.reaches or ())
        ]
        await _refuse_removal(ports, presence, member, reachers)
    if act in (Act.DRAIN, Act.LEAVE) and (refusal := _drain_refusal(presence, member)):
        raise Rejected(Reason.STILL_NEEDED, refusal)


def _drain_refusal(presence: Presence, member: Member) -> Message | None:
    """Why a member cannot be drained now. None: it can."""
    if member.id not in presence.connected:
        return Message("members.down", node=member.name, advice=if_lost(presence, member))
    if (absent := _absent_recipient(presence, member)) is not None:
        return Message("members.other-down", node=absent.name, advice=if_lost(presence, absent))
    return None if _other_storage(presence, member) else Message("members.only-holder", node=member.name)


def _other_storage(presence: Presence, member: Member) -> list[Member]:
    return [other for other in presence.members if other.is_storage() and other.id != member.id]


def _absent_recipient(presence: Presence, member: Member) -> Member | None:
    """A node that is down, and may have to receive the copies of this member."""
    others = _other_storage(presence, member)
    if len(others) < OTHERS_MIN:
        others += [other for other in presence.members if other.is_excluded and other.is_staying()]
    return next((other for other in others if other.id not in presence.connected), None)


def if_lost(presence: Presence, member: Member) -> Message:
    """What to do about a member that does not answer, while the others have a majority."""
    word = name_or_id(presence.members, member)
    if member.is_former:
        return Message("members.rejoin-or-replace", word=word)
    if any(each.node == member.id for each in presence.single_copies):
        return Message("members.start-or-accept-loss", word=word)
    if _is_one_of_the_last(presence, member):
        return Message("members.start-or-join-successor", word=word)
    return Message("members.start-or-replace", word=word)


async def _plan(ports: Ports, reports: Reports, member: Member, act: Act) -> Departure:
    members, layout = reports.members, reports.layout
    staying = [other for other in members if other.is_storage() and other.id != member.id]
    up = [other for other in staying if other.id in reports.connected]
    moves = act in (Act.DRAIN, Act.LEAVE, Act.REPLACE) and member.is_storage()
    after = staying if moves or act is not Act.STAY else [*staying, member]
    change = begin(layout, tuple(after)) if moves else None
    stored = await stored_now(ports, reports, has_shards=has_coding(reports))
    partition_bytes = (stored.bytes_count - stored.coded_bytes) / limits.partitions_count  # that have copies
    gained = [0] if change is None else list(gains_of(layout, change).values())
    rest = Shrinking()
    if act in (Act.DRAIN, Act.LEAVE, Act.REPLACE):
        preview = partial(shrinking, reports, member, stored, is_lost=act is Act.REPLACE)
        rest = await computed(preview, has_shards=has_coding(reports))
    moved_bytes = int(partition_bytes * sum(gained)) + rest.copied_bytes
    seconds = int((partition_bytes * max(gained) + rest.copied_bytes) / limits.moved_bytes_per_second)
    copies = replicas_count(len(staying) + member.is_storage())
    is_held = member.id in reports.connected and act is not Act.PAUSE
    copies_now = min(copies, len(up) + 1) if is_held else min(copies - (member.id in nodes_of(layout.base)), len(up))
    returns = act is Act.STAY and not member.is_witness  # also one that is drained, and stores nothing now
    copies_after = replicas_count(len(staying) + returns) if moves or returns else copies
    meanwhile = reports.resources if is_held else reports.resources.without(frozenset({member.id}))
    if moves:  # new blobs go to the new homes at once
        needed = write_quorum(copies_after, reports.settings.write_quorum)
        meanwhile = replace(
            meanwhile, writable=meanwhile.writable - {member.id}, write_quorum=needed, partners=frozenset()
        )
    may_fail = losses_survived(meanwhile, {node: node for node in reports.answers})
    lacks = blockers(meanwhile, frozenset())
    has_only_copies = any(each.node == member.id for each in reports.single_copies)
    is_needed = not {Trouble.VOTE_NEEDED, Trouble.SPACE_NEEDED, Trouble.SHARDS_NEEDED}.isdisjoint(lacks)
    stops = act is Act.PAUSE and (is_needed or has_only_copies)
    return Departure(
        member.id,
        member.name,
        act,
        moved_bytes,
        seconds,
        copies_now,
        copies_after,
        may_fail,
        False,
        stops,
        rest.lowers,
        rest.notes,
        bool(reports.coded.blobs_count),
    )


@handles(calls.Remove)
async def expel_member(
    ports: Ports, keys: Keychain, new_authority: Callable[[], Authority], request: calls.Remove
) -> RemovedMember:
    """Remove a member and rotate the keys that it knows. Raises as `remove_member`."""
    member = await remove_member(ports, request)
    try:
        await renew(ports, keys, new_authority)
    except (Unavailable, OutcomeUnknown) as error:  # the leader rotates them as soon as that is possible
        return RemovedMember(member.id, member.name, Message("members.keys-not-rotated-yet", cause=message_of(error)))
    return RemovedMember(member.id, member.name, Message("members.keys-rotated"))


async def remove_member(ports: Ports, request: calls.Remove) -> Member:
    """Have a member leave. Raises Rejected (unknown, refused for safety), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    presence = Presence.now(ports)
    member = member_called(presence.members, request.node)
    if member.id == ports.node:
        raise Rejected(Reason.STILL_NEEDED, Message("members.removes-itself", node=member.name))
    if not member.is_witness and all(
        each.is_witness or each.state is MemberState.LEAVING for each in presence.members if each != member
    ):
        raise Rejected(Reason.STILL_NEEDED, Message("members.only-storage-node", node=member.name))
    if request.force < INSIST:
        await _refuse_removal(ports, presence, member, await reachers_of(ports, member))
    if member.state is not MemberState.LEAVING:
        await ports.registry.propose(UpdateMember(member.id, state=MemberState.LEAVING))
    return member


async def _refuse_removal(ports: Ports, presence: Presence, member: Member, reachers: Sequence[str]) -> None:
    """Raise Rejected for a member that may be needed. `reachers`: the names of the members that reach it."""
    members = presence.members
    if member.id in presence.connected:
        raise Rejected(Reason.STILL_NEEDED, _refusal_while_up(presence, member))
    refuse_if_running(member, reachers)
    await refuse_loss_of_shards(ports, member)  # before the others: the force that they suggest overrides it too
    refuse_loss_of_single_copies(members, presence.single_copies, member)
    if _is_one_of_the_last(presence, member):
        count, word = _others_count(members, member), name_or_id(members, member)
        refusal = Message("members.too-few-remain", count=count, needed=count + 1, word=word)
        raise Rejected(Reason.STILL_NEEDED, refusal.with_remedy(Remedy("token", {"replace": word})))


def _refusal_while_up(presence: Presence, member: Member) -> Message:
    """Why a member that is up cannot be removed, with the first step that the cluster would accept."""
    word = name_or_id(presence.members, member)
    if member.id not in presence.holding:
        return Message("members.stop-first", node=member.name, word=word)
    if (absent := _absent_recipient(presence, member)) is not None:
        advice = if_lost(presence, absent)
        return Message("members.up-and-other-down", node=member.name, other=absent.name, advice=advice)
    if not _other_storage(presence, member):
        return Message("members.up-and-only-holder", node=member.name)
    drain = Remedy("depart", {"act": Act.DRAIN.value, "node": word})
    return Message("members.drain-first", node=member.name, word=word).with_remedy(drain)


def _is_one_of_the_last(presence: Presence, member: Member) -> bool:
    has_copies = not member.is_witness and not member.is_former and member.id in presence.holding
    return has_copies and _others_count(presence.members, member) < OTHERS_MIN


def _others_count(members: tuple[Member, ...], member: Member) -> int:
    counted = (other for other in members if other.state is not MemberState.LEAVING and not other.is_excluded)
    return sum(other.id != member.id and not other.is_witness for other in counted)


def _holding(voters: Iterable[NodeId], layout: Layout | None, plan: CodingPlan | None) -> Nodes:
    return storing_nodes(layout, plan).union(voters)


@handles(calls.MayStop)
async def may_stop(ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.MayStop) -> StopVerdict:
    """Decide from what all nodes report now. Raises Rejected when no member has this name, Unavailable."""
    return stop_verdict(await collect_reports(ports, missing, scrub), request.node or ports.node)


def stop_verdict(reports: Reports, name: str) -> StopVerdict:
    """Raises Rejected when no member has this name or id."""
    member = member_called(reports.members, name)
    reasons = set(blockers(reports.resources, frozenset({member.id})))
    if Trouble.ONLY_COPY in reasons and all(homes & reports.serving - {member.id} for homes in reports.resources.homes):
        reasons = reasons - {Trouble.ONLY_COPY} | {Trouble.OTHERS_LACK}  # the other homes run: it is a matter of time
    if Trouble.SPACE_NEEDED in reasons and _only_the_second_copy_lacks(reports, member, reasons):
        reasons = reasons - {Trouble.SPACE_NEEDED} | {Trouble.WRITES_PAUSE}
    if reports.single_copies and member.id in reports.up:
        reasons.add(Trouble.SINGLE_COPIES)
    if member.id in nodes_of(reports.layout.base) | nodes_of(reports.layout.target):
        if reports.layout.target:
            reasons.add(Trouble.FILLS_OTHERS)
        if any(answer.blobs_missing for node, answer in reports.answers.items() if node != member.id):
            reasons.add(Trouble.OTHERS_LACK)
    if not reports.is_confirmed and member.id != reports.node:  # what this node knows may be outdated
        reasons.add(Trouble.VOTE_NEEDED if reports.standstill is Trouble.NO_MAJORITY else Trouble.NO_LEADER)
    return StopVerdict(member.id, member.name, not reasons, in_order(reasons))


def _only_the_second_copy_lacks(reports: Reports, member: Member, reasons: set[Message]) -> bool:
    """True when the other one of two machines would serve reads with the witness, and has room."""
    has_room = bool(reports.resources.without(frozenset({member.id})).writable)
    return bool(reports.witnesses) and reports.copies_count == 2 and has_room and reasons == {Trouble.SPACE_NEEDED}
