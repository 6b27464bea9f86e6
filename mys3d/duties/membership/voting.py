"""Which members vote.

Invariant: one change at a time, and none that would leave the voters who remain without a majority that answers. A
voter who came back in another incarnation loses its vote first: it is not counted anyway. A dead one is replaced before
it loses its vote, so that there is never one voter fewer. A drained one keeps its vote until others have its copies: a
cluster that shrinks to two may lose one until then. Voters follow the number of members: 1, 2, 3, 3, 5, and are spread
evenly over zones; there are three instead of five where only three survive the loss of any zone. A vote moves to
another zone by adding a voter and then removing one. A witness votes while exactly two storage machines can, and keeps
its vote until a third one has its own. Source: docs/decisions/0051-copies-are-rebuilt-and-votes-are-spread.md.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final

import msgspec

from mys3d.model.members import Intent, Member, MemberState
from mys3d.model.names import NodeId
from mys3d.registry.commands import UpdateMember

_VOTERS: Final = (0, 1, 2, 3, 3)  # by number of members; five voters from five members on
_ZONES_MIN: Final = 3  # with fewer, one zone has at least half of the votes


class SetVoter(msgspec.Struct, frozen=True):
    """Raft membership is changed through the consensus engine and not by a command of ours."""

    node: NodeId
    votes: bool = True


class HandOver(msgspec.Struct, frozen=True):
    """Another voter takes over the leadership."""


@dataclass(frozen=True, slots=True)
class Electorate:
    """What a leader knows of the members. `is_up`: it answers now. `is_dead`: it has not for `dead_after`."""

    members: tuple[Member, ...]
    voters: tuple[NodeId, ...]
    leader: NodeId | None
    caught_up: Callable[[NodeId], bool]
    incarnation: Callable[[NodeId], bytes | None]
    is_up: Callable[[NodeId], bool]
    is_dead: Callable[[NodeId], bool]
    homes: frozenset[NodeId] = frozenset()  # members with copies that others need


def voters_wanted(members_count: int) -> int:
    return _VOTERS[members_count] if members_count < len(_VOTERS) else 5


def needs_three_voters(zones: Iterable[str]) -> bool:
    """True when, of members in these zones, three voters survive the loss of any zone and five do not: there are three
    zones, and two of them have a single member."""
    sizes = sorted(Counter(zones).values())
    return len(sizes) == _ZONES_MIN and sizes[1] == 1


def by_failure_domain(members: tuple[Member, ...]) -> tuple[Member, ...]:
    """The members as votes are spread over them: in a single zone with shared machines, each machine is a zone."""
    if len({each.zone for each in members}) > 1 or len({each.machine_key() for each in members}) == len(members):
        return members
    return tuple(msgspec.structs.replace(each, zone=each.machine_key()) for each in members)


def voting_step(known: Electorate) -> SetVoter | UpdateMember | None:
    """The next change of the voters or of a learner's incarnation. None: they are as they should be, or must wait."""
    return _reborn(known) or _vacancy(known) or _excess(known) or _imbalance(known)


def must_hand_over(known: Electorate) -> bool:
    """True while a member leads that is to be away, or to lose its vote to the other one of two, and another could."""
    is_pair = len(known.voters) == 2
    going = {each.id for each in known.members if each.intent is Intent.PAUSE or (is_pair and not each.is_staying())}
    unfit = going | {each.id for each in known.members if each.is_witness}
    others = [node for node in known.voters if node not in unfit and known.is_up(node) and known.caught_up(node)]
    return known.leader in going and bool(others)


def is_spare_witness(member: Member, members: Iterable[Member]) -> bool:
    """True for a witness beside a single machine: its vote would only be one more thing that must not fail."""
    machines = [each for each in members if not each.is_witness and each.is_staying()]
    return member.is_witness and len(machines) == 1


def _reborn(known: Electorate) -> SetVoter | UpdateMember | None:
    for member in known.members:
        heard = known.incarnation(member.id)
        if member.id == known.leader or heard in (None, member.incarnation):
            continue
        if member.id not in known.voters:
            return UpdateMember(member.id, incarnation=heard)
        if _may_lose(known, member.id):
            return SetVoter(member.id, False)
    return None


def _vacancy(known: Electorate) -> SetVoter | None:
    """A place that is free, or taken by a dead or leaving voter, goes to a learner in the zone with the fewest."""
    votes = _votes_by_zone(known)
    if votes.total() >= _wanted(known):
        return None
    learner = min(_learners(known), key=lambda each: (votes[each.zone], not _is_steady(each)), default=None)
    return None if learner is None else SetVoter(learner.id)


def _excess(known: Electorate) -> SetVoter | None:
    """A leaving member loses its vote, even as the leader, and even if no one can take it. Of too many voters, one that
    does not answer goes first, and else the newest member of the zone with the most. Five become three only while no
    voter is expected back.

    One of two voters keeps it until it has renounced it: it is then a voter that lost its memory.
    """
    if len(known.voters) == 2:
        return None
    present, votes = {member.id: member for member in _present(known)}, _votes_by_zone(known)

    def rank(member: Member) -> tuple[int, ...]:
        is_paused = member.intent is Intent.PAUSE
        is_down = not known.is_up(member.id) and not is_paused
        zone_votes = votes[member.zone]
        return known.is_dead(member.id), is_down, zone_votes, not member.is_staying(), not is_paused, member.joined_at

    joined = {member.id: member.joined_at for member in known.members}
    spare = [node for node in known.voters if node not in present]
    spare.sort(key=lambda node: (known.is_dead(node), joined.get(node, 0)), reverse=True)
    is_calm = all(known.is_up(node) or known.is_dead(node) for node in known.voters)
    if len(known.voters) > (_wanted(known) if is_calm else voters_wanted(len(present))):
        others = [present[node] for node in known.voters if node in present and node != known.leader]
        spare += [member.id for member in sorted(others, key=rank, reverse=True)]
    return next((SetVoter(node, False) for node in spare if _may_lose(known, node)), None)


def _imbalance(known: Electorate) -> SetVoter | None:
    """While all voters answer, a zone with two votes fewer than another one gets one more; `_excess` then takes one
    from the zone with the most. Each such pair of steps makes the spread more even, so they end."""
    votes = _votes_by_zone(known)
    if not votes.total() == len(known.voters) == _wanted(known) or not all(map(known.is_up, known.voters)):
        return None
    learner = min(filter(_is_steady, _learners(known)), key=lambda each: votes[each.zone], default=None)
    if learner is None or votes[learner.zone] + 2 > max(votes.values()):
        return None
    return SetVoter(learner.id)


def _wanted(known: Electorate) -> int:
    """How many voters there should be, judged by the zones of all members and of those that could vote now."""
    present = _present(known)
    arrived = [member for member in present if member.state is not MemberState.JOINING or member.id in known.voters]
    able = [member for member in arrived if _could_vote(known, member)]
    is_three = any(needs_three_voters(member.zone for member in group) for group in (arrived, able))
    return _ZONES_MIN if is_three else voters_wanted(len(present))


def _could_vote(known: Electorate, member: Member) -> bool:
    """Three voters grow to five only with learners that have caught up. A short lag later does not turn that back."""
    if member.id in known.voters:
        return not known.is_dead(member.id)
    has_log = len(known.voters) > _ZONES_MIN or known.caught_up(member.id)
    return known.is_up(member.id) and _is_steady(member) and has_log


def _is_steady(member: Member) -> bool:
    """False for a member that is about to be stopped, or has only just returned."""
    return member.intent is not Intent.PAUSE and not member.away_since


def _learners(known: Electorate) -> list[Member]:
    """The members that can be promoted now."""
    rest = [member for member in _present(known) if member.id not in known.voters]
    return [member for member in rest if known.is_up(member.id) and known.caught_up(member.id)]


def _votes_by_zone(known: Electorate) -> Counter[str]:
    """The voters that stay and are not dead, counted by zone."""
    return Counter(each.zone for each in _present(known) if each.id in known.voters and not known.is_dead(each.id))


def _present(known: Electorate) -> list[Member]:
    """The members that count: those that stay, and leaving voters that are still needed. A removed member never
    counts, and a witness only beside two machines that vote or could."""
    needed = known.homes.intersection(known.voters)
    present = [
        member
        for member in known.members
        if member.is_staying() or (member.id in needed and member.state is not MemberState.LEAVING)
    ]
    machines = [member for member in present if not member.is_witness]
    if len(machines) == len(present):
        return present
    able = [each for each in machines if each.id in known.voters or (known.is_up(each.id) and known.caught_up(each.id))]
    return present if len(able) == 2 else machines


def _may_lose(known: Electorate, node: NodeId) -> bool:
    """The voters without `node` have a majority that answers in the incarnation that votes."""
    pinned = {member.id: member.incarnation for member in known.members}
    rest = [voter for voter in known.voters if voter != node]
    up = [
        voter
        for voter in rest
        if voter == known.leader or (known.is_up(voter) and known.incarnation(voter) in (None, pinned.get(voter)))
    ]
    return len(up) * 2 > len(rest)
