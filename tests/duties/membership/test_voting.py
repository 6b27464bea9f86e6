"""Who votes, decided from what a leader knows."""

from collections.abc import Callable, Iterable
from dataclasses import replace
from itertools import combinations, combinations_with_replacement, pairwise

import msgspec
import pytest

from mys3d.duties.membership.voting import (
    Electorate,
    SetVoter,
    by_failure_domain,
    must_hand_over,
    voters_wanted,
    voting_step,
)
from mys3d.model.members import Addresses, Intent, Member, MemberState
from mys3d.model.names import LogIndex, NodeId
from mys3d.registry.commands import UpdateMember

A, B, C, D, E, F = (NodeId(letter * 32) for letter in "abcdef")
OLD, NEW = b"o" * 16, b"n" * 16


def member(node: NodeId, state: MemberState = MemberState.ACTIVE, joined_at: int = 1) -> Member:
    return Member(1, node, node[:2], OLD, Addresses("s:1", "a:1", "p:1"), "", 10**12, state, LogIndex(joined_at))


def among(*nodes: NodeId) -> Callable[[NodeId], bool]:
    return lambda node: node in nodes


def known(*nodes: NodeId, voters: int = 3) -> Electorate:
    return Electorate(
        members=tuple(member(node, joined_at=number) for number, node in enumerate(nodes)),
        voters=nodes[:voters],
        leader=A,
        caught_up=among(*nodes),
        incarnation=lambda _: OLD,
        is_up=among(*nodes),
        is_dead=among(),
    )


def without(electorate: Electorate, *dead: NodeId) -> Electorate:
    """The same, with nodes that have been silent for long."""
    up = among(*(each.id for each in electorate.members if each.id not in dead))
    return replace(electorate, is_up=up, is_dead=among(*dead))


def reborn(electorate: Electorate, *nodes: NodeId) -> Electorate:
    return replace(electorate, incarnation=lambda node: NEW if node in nodes else OLD)


@pytest.mark.parametrize(("members", "voters"), [(1, 1), (2, 2), (3, 3), (4, 3), (5, 5), (6, 5), (20, 5)])
def test_voters_follow_the_number_of_members(members: int, voters: int) -> None:
    assert voters_wanted(members) == voters


def test_voters_who_are_all_up_stay() -> None:
    assert voting_step(known(A, B, C, D)) is None


def test_who_is_drained_keeps_its_vote_until_others_have_its_copies_and_who_is_removed_does_not() -> None:
    three = known(A, B, C)
    drained = msgspec.structs.replace(three.members[2], intent=Intent.DRAIN)
    removed = msgspec.structs.replace(drained, state=MemberState.LEAVING)
    needed = replace(three, members=(*three.members[:2], drained), homes=frozenset((A, B, C)))
    assert voting_step(needed) is None
    assert voting_step(replace(needed, homes=frozenset((A, B)))) == SetVoter(C, False)
    assert voting_step(replace(needed, members=(*three.members[:2], removed))) == SetVoter(C, False)


def test_a_dead_voter_is_replaced_before_it_loses_its_vote() -> None:
    four = without(known(A, B, C, D), C)
    assert voting_step(four) == SetVoter(D)
    assert voting_step(replace(four, voters=(A, B, C, D))) == SetVoter(C, False)
    assert voting_step(replace(four, voters=(A, B, D))) is None


def test_a_dead_voter_without_a_replacement_stays() -> None:
    assert voting_step(without(known(A, B, C), C)) is None
    assert voting_step(without(known(A, B, C, D, E, voters=5), E)) is None
    assert voting_step(replace(without(known(A, B, C, D), C), caught_up=among(A, B))) is None
    assert voting_step(without(known(A, B, C, D), C, D)) is None


def test_of_five_voters_one_is_replaced_by_the_sixth_member() -> None:
    six = without(known(A, B, C, D, E, F, voters=5), B)
    assert voting_step(six) == SetVoter(F)
    assert voting_step(replace(six, voters=(A, B, C, D, E, F))) == SetVoter(B, False)


def test_a_voter_that_returns_in_time_costs_the_newcomer_its_vote_and_never_the_leader() -> None:
    assert voting_step(replace(known(A, B, C, D), voters=(A, B, C, D))) == SetVoter(D, False)
    assert voting_step(replace(known(A, B, C, D), voters=(A, B, C, D), leader=D)) == SetVoter(C, False)


def test_no_vote_is_taken_while_the_rest_would_have_no_majority() -> None:
    four = replace(without(known(A, B, C, D), C), voters=(A, B, C, D), is_up=among(A))
    assert voting_step(four) is None


def test_a_voter_in_another_incarnation_loses_its_vote_and_is_a_learner_of_that_name() -> None:
    three = reborn(known(A, B, C), C)
    assert voting_step(three) == SetVoter(C, False)
    assert voting_step(replace(three, voters=(A, B))) == UpdateMember(C, incarnation=NEW)


def test_it_keeps_its_vote_while_the_others_have_no_majority() -> None:
    assert voting_step(replace(reborn(known(A, B, C), C), is_up=among(A, C))) is None
    assert voting_step(reborn(known(A, B, C), B, C)) is None


def test_the_partner_of_a_pair_takes_the_vote_of_one_who_forgot() -> None:
    assert voting_step(reborn(known(A, B, voters=2), B)) == SetVoter(B, False)


def test_a_leaving_voter_gives_its_vote_to_a_learner_or_away() -> None:
    four = known(A, B, C, D)
    leaving = replace(four, members=(*four.members[:2], member(C, MemberState.LEAVING), four.members[3]))
    assert voting_step(leaving) == SetVoter(D)
    assert voting_step(replace(leaving, voters=(A, B, C, D))) == SetVoter(C, False)
    three = replace(leaving, members=leaving.members[:3])
    assert voting_step(three) == SetVoter(C, False)


def test_a_leaving_voter_loses_its_vote_even_if_no_one_can_take_it() -> None:
    four = without(known(A, B, C, D), D)
    leaving = replace(four, members=(*four.members[:2], member(C, MemberState.LEAVING), four.members[3]))
    assert voting_step(leaving) == SetVoter(C, False)
    assert voting_step(replace(leaving, is_up=among(A, C))) is None


def test_one_of_two_voters_that_leaves_lets_the_other_one_lead_and_keeps_its_vote_until_it_forgot() -> None:
    leaving = replace(known(A, B), members=(member(A, MemberState.LEAVING), member(B)))
    assert (voting_step(leaving), must_hand_over(leaving)) == (None, True)
    other = replace(leaving, leader=B)
    assert (voting_step(other), must_hand_over(other)) == (None, False)
    assert voting_step(reborn(other, A)) == SetVoter(A, False)


def test_a_leader_that_is_to_be_away_hands_over_and_keeps_its_vote() -> None:
    three = known(A, B, C)
    paused = replace(three, members=(msgspec.structs.replace(member(A), intent=Intent.PAUSE), *three.members[1:]))
    assert (voting_step(paused), must_hand_over(paused)) == (None, True)
    assert not must_hand_over(replace(paused, is_up=among(A)))
    assert not must_hand_over(three)


@pytest.mark.parametrize("others", [(B, C), (B, C, D)])
def test_a_leader_that_leaves_gives_up_its_own_vote(others: tuple[NodeId, ...]) -> None:
    staying = known(A, *others)
    leaving = replace(staying, members=(member(A, MemberState.LEAVING), *staying.members[1:]))
    assert voting_step(leaving) == (SetVoter(D) if D in others else SetVoter(A, False))
    assert voting_step(replace(leaving, voters=(A, *others))) == SetVoter(A, False)


def zoned(zones: str, voters: Iterable[int]) -> Electorate:
    """A member for each letter, which is its zone. The first of the voters leads."""
    nodes = [NodeId(f"{number:032x}") for number in range(len(zones))]
    rows = [msgspec.structs.replace(member(node, joined_at=at), zone=zones[at]) for at, node in enumerate(nodes)]
    voting = tuple(nodes[number] for number in voters)
    return replace(known(*nodes), members=tuple(rows), voters=voting, leader=voting[0])


def steps(electorate: Electorate) -> list[Electorate]:
    """This state and those that follow from it, until nothing is left to do."""
    states = [electorate]
    while (step := voting_step(states[-1])) is not None:
        assert isinstance(step, SetVoter)
        assert len(states) < 20, "the votes go round in a circle"
        rest = tuple(node for node in states[-1].voters if node != step.node)
        states.append(replace(states[-1], voters=(*rest, step.node) if step.votes else rest))
    return states


def votes(electorate: Electorate) -> str:
    return "".join(sorted(each.zone for each in electorate.members if each.id in electorate.voters))


def survived(voting: str) -> set[str]:
    """The zones whose loss leaves a majority of voters in these zones."""
    return {zone for zone in "abcd" if 2 * (len(voting) - voting.count(zone)) > len(voting)}


def lose(electorate: Electorate, *numbers: int) -> Electorate:
    return without(electorate, *(electorate.members[number].id for number in numbers))


def change(electorate: Electorate, number: int, **fields: object) -> Electorate:
    rows = list(electorate.members)
    rows[number] = msgspec.structs.replace(rows[number], **fields)
    return replace(electorate, members=tuple(rows))


@pytest.mark.parametrize(
    ("zones", "expected"),
    [
        ("aaabbcc", "aabbc"),
        ("aabc", "abc"),
        ("aaabc", "abc"),
        ("aaaabb", "aaabb"),
        ("aaab", "aab"),
        ("aaabcd", "aabcd"),
    ],
)
def test_nodes_that_join_zone_by_zone_get_votes_in_all_zones(zones: str, expected: str) -> None:
    voters = [0]
    for count in range(2, len(zones) + 1):
        settled = steps(zoned(zones[:count], voters))[-1]
        voters = [int(node, 16) for node in settled.voters]
    assert votes(settled) == expected


def test_in_a_single_zone_votes_are_spread_over_machines() -> None:
    seven = zoned("aaabbcc", range(5))
    members = tuple(msgspec.structs.replace(each, zone="z", machine=each.zone) for each in seven.members)
    settled = steps(replace(seven, members=by_failure_domain(members)))[-1]
    assert sorted(each.machine for each in members if each.id in settled.voters) == list("aabbc")


@pytest.mark.parametrize("count", [4, 5, 6, 7])
def test_from_any_voters_the_loss_of_each_zone_is_survived_where_some_voters_would(count: int) -> None:
    shapes = {"".join(each) for each in combinations_with_replacement("abcd", count)}
    for zones in (each for each in shapes if all(each.count(x) >= each.count(y) for x, y in pairwise("abcd"))):
        choices = ("".join(each) for size in (3, 5) for each in combinations(zones, size))
        is_possible = any(len(survived(each)) == 4 for each in choices)
        for voters in combinations(range(count), voters_wanted(count)):
            states = steps(zoned(zones, voters))
            assert (len(survived(votes(states[-1]))) == 4) == is_possible, (zones, voters)
            assert min(len(each.voters) for each in states) == len(states[-1].voters)
            for before, after in pairwise(states):
                assert survived(votes(before)) <= survived(votes(after)), (zones, votes(before), votes(after))


def test_the_votes_of_a_zone_that_is_away_go_to_the_zone_with_the_fewest_and_come_back() -> None:
    seven = zoned("aaabbcc", (0, 1, 3, 4, 5))
    away = steps(lose(seven, 3, 4))
    assert [votes(each) for each in away] == ["aabbc", "aabbcc", "aaabbcc", "aaabcc", "aaacc"]
    assert votes(steps(replace(seven, voters=away[-1].voters))[-1]) == "aabcc"


def test_a_dead_voter_is_replaced_from_its_own_zone_and_gets_no_vote_back() -> None:
    seven = zoned("aaabbcc", (3, 0, 1, 4, 5))
    replaced = steps(lose(seven, 0))[-1]
    assert votes(replaced) == "aabbc"
    assert voting_step(replace(seven, voters=replaced.voters)) is None


def test_the_only_node_of_a_zone_gets_its_vote_back_once_it_has_been_up_for_a_while() -> None:
    four = zoned("aabc", (0, 2, 3))
    back = replace(four, voters=steps(lose(four, 3))[-1].voters)
    assert votes(back) == "aab"
    assert voting_step(change(back, 3, away_since=5)) is None
    assert voting_step(change(back, 3, intent=Intent.PAUSE)) is None
    assert [votes(each) for each in steps(back)] == ["aab", "aabc", "abc"]


def test_no_vote_moves_for_the_sake_of_zones_while_a_voter_does_not_answer() -> None:
    seven = zoned("aaabbcc", range(5))
    assert voting_step(replace(lose(seven, 4), is_dead=among())) is None


def test_five_voters_become_three_while_only_three_survive_a_zone_and_a_new_leader_keeps_that() -> None:
    five = zoned("aabbc", range(5))
    three = steps(lose(five, 3))[-1]
    assert votes(three) == "abc"
    assert voting_step(replace(three, is_dead=among())) is None
    back = replace(five, voters=three.voters)
    assert voting_step(replace(back, caught_up=lambda node: node != five.members[3].id)) is None
    assert votes(steps(back)[-1]) == "aabbc"


def test_a_third_zone_that_never_arrives_costs_no_votes() -> None:
    joining = change(zoned("aaaabc", range(5)), 5, state=MemberState.JOINING)
    assert voting_step(replace(lose(joining, 5), is_dead=among())) is None


def test_five_voters_stay_while_one_is_in_maintenance() -> None:
    paused = change(zoned("aaabc", range(5)), 4, intent=Intent.PAUSE)
    assert voting_step(replace(lose(paused, 4), is_dead=among())) is None


def with_witness(electorate: Electorate, node: NodeId, **intents: Intent) -> Electorate:
    """`intents` by the letter of a node."""
    members = (
        msgspec.structs.replace(each, is_witness=each.id == node, intent=intents.get(each.id[0], each.intent))
        for each in electorate.members
    )
    return replace(electorate, members=tuple(members))


def votes_moved(electorate: Electorate) -> list[tuple[NodeId, bool]]:
    steps = []
    while isinstance(step := voting_step(electorate), SetVoter):
        steps.append((step.node, step.votes))
        rest = tuple(node for node in electorate.voters if node != step.node)
        electorate = replace(electorate, voters=(*rest, step.node) if step.votes else rest)
    return steps


def test_a_witness_votes_beside_two_machines_and_not_beside_more() -> None:
    assert votes_moved(with_witness(known(A, B, C, voters=2), C)) == [(C, True)]
    assert votes_moved(with_witness(known(A, B, C, D), D)) == []
    assert votes_moved(with_witness(known(A, B, C, D, E), E)) == []


def test_a_witness_keeps_its_vote_until_a_third_machine_has_one() -> None:
    grown = with_witness(known(A, B, C, D), C)
    assert votes_moved(replace(grown, caught_up=among(A, B, C))) == []
    assert votes_moved(grown) == [(D, True), (C, False)]


def test_a_witness_gets_its_vote_before_the_third_machine_gives_up_its_own() -> None:
    shrinking = with_witness(known(A, B, C, D), D, c=Intent.LEAVE)
    assert votes_moved(replace(shrinking, homes=frozenset({A, B, C}))) == []
    assert votes_moved(shrinking) == [(D, True), (C, False)]


def test_a_witness_beside_one_machine_loses_its_vote_first() -> None:
    assert votes_moved(with_witness(known(A, B, C), C, b=Intent.LEAVE)) == [(C, False)]


def test_a_leader_in_maintenance_does_not_hand_over_to_a_witness() -> None:
    paused = with_witness(known(A, B, C), C, a=Intent.PAUSE)
    assert must_hand_over(paused)
    assert not must_hand_over(without(paused, B))
