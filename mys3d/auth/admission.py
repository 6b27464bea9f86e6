"""Admits new members, and updates a member's own row.

Invariant: a token is single-use, expires, and is known to the registry by its digest only. A join is one command: the
token is consumed and the member added, or neither. A join removes a member only with a token that was made to replace
that member, and only while no member reaches it. A member from before a recovery takes its own place with any token.
"""

import contextlib
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

import msgspec
import trio

from mys3d import limits
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.digest import digest_of
from mys3d.model.members import PLAIN_JOIN, Addresses, JoinOptions, Member, MemberState, SingleCopies
from mys3d.model.names import Instant, NodeId
from mys3d.model.timeline import parting
from mys3d.ports import JoinAdmission, Ports, last_shards
from mys3d.ports.asking import ask_all, is_within_reach
from mys3d.registry import queries
from mys3d.registry.commands import CreateToken, JoinMember, UpdateMember
from mys3d.registry.levels import LEVEL, obstacle
from mys3d.registry.members import UNIQUE_NAMES, lowest_level, obstacle_to_witness
from mys3d.registry.timeline import timeline
from mys3d.registry.transaction import Reader

TOKEN_SECRET_BYTES = 16


@dataclass(frozen=True, slots=True)
class Description:
    """What a node reads of itself from its configuration and disk."""

    incarnation: bytes
    addresses: Addresses
    zone: str | None  # None: not configured, so it stays as registered
    capacity_bytes: int
    name: str | None = None  # the same


async def create_token(
    ports: Ports, lifetime_seconds: int = limits.token_lifetime_seconds, replaces: NodeId | None = None
) -> tuple[bytes, Instant]:
    """Make a join token. Returns its secret, which is not stored, and when it expires.

    `replaces`: the token is good only for a node that replaces this member.
    """
    secret = ports.entropy.token(TOKEN_SECRET_BYTES)
    expires_at = Instant(ports.clock.now() + lifetime_seconds * 1000)
    await ports.registry.propose(CreateToken(_bound(digest_of(secret), replaces), expires_at))
    return secret, expires_at


async def admit(ports: Ports, command: JoinMember, options: JoinOptions = PLAIN_JOIN) -> JoinAdmission:
    """Add a node that presented a token. Raises Rejected (TOKEN_INVALID, MEMBER_EXISTS, ...), Unavailable.

    Anyone can send this, so an invalid token adds no entry to the log, and learns nothing about the members.
    """
    if options != PLAIN_JOIN or not queries.has_token(ports.registry.view(), command.secret_digest):
        await ports.registry.barrier()  # it may have been made through another node a moment ago
    predecessor = _replaced_by_token(ports.registry.view(), command.secret_digest)
    _refuse_other_purpose(ports, predecessor, options)
    _refuse_later_writes(ports.registry.view(), options)
    if predecessor is None:
        predecessor = _returning(ports.registry.view(), options)
    else:
        command = msgspec.structs.replace(command, secret_digest=_bound(command.secret_digest, predecessor.id))
    if options.is_witness or (predecessor is not None and predecessor.is_witness):
        command = _as_witness(ports.registry.view(), command, options, predecessor)
    if predecessor is None:
        await _add(ports, command)
    else:
        await refuse_if_reached(ports, predecessor)
        if options.former_id != predecessor.id:  # else it knows all its directories, and reports those that are absent
            await refuse_loss_of_shards(ports, predecessor, options.directories)
        await _replace(ports, predecessor, command, options)
    view = ports.registry.view()
    cluster = queries.cluster(view)
    assert cluster is not None, "a cluster that consumed a token has an id"
    return JoinAdmission(cluster.cluster_id, queries.members(view), queries.keyring(view) is not None)


def member_called(members: tuple[Member, ...], name: str) -> Member:
    """The member with this name or id. Raises Rejected."""
    found = [member for member in members if name in (member.id, member.name)]
    if len(found) != 1:
        known = tuple(f"{member.name} {member.id}" for member in members)
        refusal = Message("members.ambiguous" if found else "members.unknown", count=len(found), name=name, known=known)
        raise Rejected(Reason.NO_SUCH_MEMBER, refusal)
    return found[0]


def replaceable(ports: Ports, name: str) -> Member:
    """The member with this name or id, if a new node may take its place. Raises Rejected: unknown, or it answers."""
    member = member_called(queries.members(ports.registry.view()), name)
    if is_within_reach(ports, member.id):
        raise Rejected(Reason.STILL_NEEDED, Message("members.replaced-is-up", node=member.name))
    view = ports.registry.view()
    refuse_loss_of_single_copies(queries.members(view), queries.single_copies(view), member)
    return member


async def refuse_if_reached(ports: Ports, member: Member) -> None:
    """Raise Rejected if another member reaches this one: it runs, and only its link to this node is broken."""
    refuse_if_running(member, await reachers_of(ports, member))


async def refuse_loss_of_shards(ports: Ports, member: Member, brought: Collection[str] = ()) -> None:
    """Raise Rejected if some erasure-coded blobs cannot be read without this member, unless it is removed already.

    `brought`: the ids of the directories that its successor has."""
    view = ports.registry.view()
    plan, members = queries.coding_plan(view), queries.members(view)
    if plan is None or not queries.coded_totals(view).blobs_count or member.state is MemberState.LEAVING:
        return
    others = [each.id for each in members if each.id not in (ports.node, member.id) and ports.peers.reachable(each.id)]
    answers, _ = await ask_all(others, ports.peers.status, limits.status_deadline_seconds)
    known = [(ports.blobs.usage(), ports.coding), *((each.disk, each.coding) for each in answers.values())]
    lost = {place for place in plan.places if place.node == member.id and place.directory not in brought}
    if share := last_shards.needed_share(plan, known, lost.__contains__):
        percent, word = last_shards.as_percent(share), name_or_id(members, member)
        refusal = Message("members.has-last-shards", node=member.name, percent=percent, word=word)
        raise Rejected(Reason.STILL_NEEDED, refusal)


async def reachers_of(ports: Ports, member: Member) -> list[str]:
    """The names of the other members that say that they reach this one."""
    names = {each.id: each.name for each in queries.members(ports.registry.view())}
    others = [node for node in names if node not in (ports.node, member.id) and ports.peers.reachable(node)]
    answers, _ = await ask_all(others, ports.peers.status, limits.status_deadline_seconds)
    return [names[node] for node, status in answers.items() if member.id in (status.reaches or ())]


def refuse_if_running(member: Member, reachers: Sequence[str]) -> None:
    if reachers:
        raise Rejected(Reason.STILL_NEEDED, Message("members.reached-by-other", node=member.name, other=min(reachers)))


def refuse_loss_of_single_copies(
    members: Sequence[Member], single_copies: Sequence[SingleCopies], member: Member
) -> None:
    """Raise Rejected if this member has acknowledged writes alone that no other machine has fetched."""
    count = sum(each.blobs_count for each in single_copies if each.node == member.id)
    if count:
        refusal = Message("members.has-only-copies", node=member.name, count=count, word=name_or_id(members, member))
        raise Rejected(Reason.STILL_NEEDED, refusal)


def name_or_id(members: Sequence[Member], member: Member) -> str:
    """How a suggested command names a member: by its name, or by its id where 0.1 let two have the same."""
    return member.id if any(other.name == member.name and other.id != member.id for other in members) else member.name


def _bound(secret_digest: bytes, replaces: NodeId | None) -> bytes:
    """The digest under which the registry knows a token. Rows and commands are the same for both kinds, so a member
    that died with older software can be replaced."""
    return secret_digest if replaces is None else digest_of(secret_digest + replaces.encode())


def _replaced_by_token(view: Reader, secret_digest: bytes) -> Member | None:
    """The member that a token was made to replace. None: it is an ordinary token. Raises Rejected: there is none."""
    if queries.has_token(view, secret_digest):
        return None
    for member in queries.members(view):
        if queries.has_token(view, _bound(secret_digest, member.id)):
            return member
    raise Rejected(Reason.TOKEN_INVALID)


def _refuse_other_purpose(ports: Ports, predecessor: Member | None, options: JoinOptions) -> None:
    """Raise Rejected unless the token and the joining node agree on who is replaced. The token stays good."""
    view = ports.registry.view()
    wanted = replaceable(ports, options.replaces) if options.replaces else None
    if predecessor is not None and wanted != predecessor:
        word = name_or_id(queries.members(view), predecessor)
        raise Rejected(Reason.STILL_NEEDED, Message("members.token-replaces", node=predecessor.name, word=word))
    if wanted is not None and predecessor is None:
        word = name_or_id(queries.members(view), wanted)
        raise Rejected(Reason.STILL_NEEDED, Message("members.token-only-adds", word=word))
    former = queries.member(view, NodeId(options.former_id)) if options.former_id else None
    if former is None or former == predecessor or former.state is MemberState.LEAVING or former.is_former:
        return
    raise Rejected(Reason.MEMBER_EXISTS, Message("members.still-member", node=former.name))


def _refuse_later_writes(view: Reader, options: JoinOptions) -> None:
    """Raise Rejected if a former member has writes that this cluster has never seen. The token stays good."""
    shared = parting(timeline(view).recoveries, options.recoveries)
    if shared is not None and options.last_write is not None and options.last_write > shared:
        raise Rejected(Reason.STILL_NEEDED, Message("members.later-writes"))


def _returning(view: Reader, options: JoinOptions) -> Member | None:
    """The member from before a recovery that a joining node was: by its old id, or if it has lost that, because it
    brings every directory that the plan has for that member."""
    plan = queries.coding_plan(view)
    for member in queries.members(view):
        if member.is_former and member.state is not MemberState.LEAVING:
            own = {place.directory for place in (plan.places if plan else ()) if place.node == member.id}
            is_brought = bool(own) and own.issubset(options.directories)
            if options.former_id == member.id or (is_brought and not options.former_id):
                return member
    return None


def _as_witness(view: Reader, command: JoinMember, options: JoinOptions, predecessor: Member | None) -> JoinMember:
    """Raises Rejected where a witness makes no sense. The token stays good."""
    if predecessor is not None and not predecessor.is_witness:
        raise Rejected(Reason.STILL_NEEDED, Message("members.witness-replaces-storage", node=predecessor.name))
    replaces = None if predecessor is None else predecessor.id
    if found := obstacle_to_witness(view, replaces):
        raise Rejected(Reason.STILL_NEEDED, found)
    return msgspec.structs.replace(
        command,
        capacity_bytes=0,
        is_witness=True,
        replaces=replaces,
        single_machine_writes=options.single_machine_writes,
    )


async def _add(ports: Ports, command: JoinMember) -> None:
    """While a member runs the first release, the row has no certificate: the node adds it later."""
    if obstacle(ports.registry.view(), command):
        command = msgspec.structs.replace(command, certificate=b"")
    try:
        await ports.registry.propose(command)
    except OutcomeUnknown as error:
        if queries.member(ports.registry.view(), command.node) is None:
            raise Unavailable(Message("members.join-not-settled", node=command.node)) from error
    except Rejected as error:
        view = ports.registry.view()
        holder = next((member for member in queries.members(view) if member.name == command.name), None)
        if error.reason is not Reason.NAME_TAKEN or holder is None or is_within_reach(ports, holder.id):
            raise
        refusal = Message("members.name-of-absent", node=holder.name, word=name_or_id(queries.members(view), holder))
        raise Rejected(Reason.NAME_TAKEN, refusal) from error


async def _replace(ports: Ports, predecessor: Member, command: JoinMember, options: JoinOptions) -> None:
    """Add the new member, then mark its predecessor as leaving, which makes a rotation of the keys due.

    The join comes first, because its rule checks and consumes the token. Names are unique, so the new member has a
    provisional one until the old one has given up its own.
    """
    name = predecessor.name if options.takes_name else command.name
    is_contested = name == predecessor.name and lowest_level(ports.registry.view()) >= UNIQUE_NAMES
    joining = msgspec.structs.replace(
        command,
        name=_marked(name, "joining", command.node) if is_contested else name,
        zone=predecessor.zone if options.takes_zone else command.zone,
    )
    await _add(ports, joining)
    former_name = _marked(name, "replaced", predecessor.id) if is_contested else None
    try:
        await _insist(ports, UpdateMember(predecessor.id, state=MemberState.LEAVING, name=former_name))
    except Rejected as error:
        if error.reason is not Reason.NO_SUCH_MEMBER:  # else it was removed meanwhile
            raise
    if is_contested:
        await _insist(ports, UpdateMember(command.node, name=name))


def _marked(name: str, mark: str, node: NodeId) -> str:
    ending = f"-{mark}-{node[:8]}"
    return name[: limits.node_name_chars_max - len(ending)] + ending


async def _insist(ports: Ports, change: UpdateMember) -> None:
    """Repeat a change across an election; twice does the same as once. Raises Rejected, Unavailable."""
    with trio.move_on_after(limits.join_deadline_seconds):
        while True:
            with contextlib.suppress(Unavailable, OutcomeUnknown):
                await ports.registry.propose(change)
                return
            await trio.sleep(limits.membership_tick_seconds)
    raise Unavailable(Message("members.replacement-unfinished"))


async def announce(ports: Ports, description: Description) -> str:
    """Bring this node's member row up to date with its configuration; repeats it until the cluster answers.

    Returns why the node keeps its old name; empty: it has the one that it should have.
    """
    wanted, refused = description, ""
    while True:
        try:
            await ports.registry.barrier()
            change = _difference(ports, wanted)
            if change is not None and change.name is not None:
                refused = obstacle(ports.registry.view(), change)
                if refused:
                    wanted = replace(wanted, name=None)
                    continue
            if change is not None:
                await ports.registry.propose(change)
            return refused
        except Rejected as error:
            if error.reason is not Reason.NAME_TAKEN:
                raise
            wanted, refused = replace(wanted, name=None), f"another node is called {wanted.name}"
        except (Unavailable, OutcomeUnknown):
            await trio.sleep(limits.membership_tick_seconds)  # no majority yet, as at every start of a whole cluster


async def announce_machine(ports: Ports, machine: str) -> None:
    """Write into this node's row which machine it runs on. That waits until every member knows the field."""
    change = UpdateMember(ports.node, machine=machine)
    while (member := queries.member(ports.registry.view(), ports.node)) is not None and member.machine != machine:
        if not obstacle(ports.registry.view(), change):
            with contextlib.suppress(Rejected, Unavailable, OutcomeUnknown):  # the row says whether to try again
                await ports.registry.propose(change)
                return
        await trio.sleep(limits.membership_tick_seconds)


def _difference(ports: Ports, description: Description) -> UpdateMember | None:
    member = queries.member(ports.registry.view(), ports.node)
    if member is None:
        return None  # not admitted yet: the row is written by the join itself
    capacity_bytes = 0 if member.is_witness else description.capacity_bytes
    change = UpdateMember(
        ports.node,
        addresses=None if member.addresses == description.addresses else description.addresses,
        zone=None if member.zone == description.zone else description.zone,
        name=None if member.name == description.name else description.name,
        capacity_bytes=None if member.capacity_bytes == capacity_bytes else capacity_bytes,
        level=None if member.level >= LEVEL else LEVEL,
    )
    return None if change == UpdateMember(ports.node) else change
