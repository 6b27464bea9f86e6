"""One wrong clock puts no wrong time into the log, even that of the leader."""

from types import SimpleNamespace

import pytest
import trio
from pysyncobj.node import Node

from mys3d import limits
from mys3d.consensus.clocks import Clocks, time_of
from mys3d.errors import Unavailable
from mys3d.registry.commands import CancelOperation, Proposal, encode_proposal
from mys3d.registry.entries import NowRow
from tests.world import DATE, FakeClock

HOUR_MS, YEAR_MS = 3_600_000, 365 * 86_400_000
B, C = Node("b"), Node("c")


async def three_clocks(cluster, builders):
    """Start three voters, each with a clock of its own. Returns the leader and its clock."""
    clocks = {}
    for node in builders.nodes[:3]:
        cluster.clock = clocks[node] = FakeClock()
        await cluster.start(node, initial=builders.nodes[:3])
    leader = await cluster.leader()
    await leader.propose(builders.bucket("before"))
    await cluster.agree()
    return leader, clocks[leader.node]


@pytest.mark.parametrize("error_ms", [YEAR_MS, -YEAR_MS])
async def test_a_leader_whose_clock_jumps_commits_nothing_and_is_replaced(cluster, builders, autojump_clock, error_ms):
    first, clock = await three_clocks(cluster, builders)
    clock.date += error_ms
    with pytest.raises(Unavailable, match="clock differs"):
        await first.propose(builders.bucket("wrong"))
    second = await cluster.leader()
    await second.propose(builders.bucket("right"))
    assert second is not first
    assert second.view().get(b"bucket:wrong") is None
    clock.date = DATE
    await first.propose(builders.bucket("corrected"))


async def test_a_node_that_has_missed_the_end_of_an_upgrade_proposes_no_jump_without_its_offset(
    cluster, builders, autojump_clock, monkeypatch
):
    monkeypatch.setattr("mys3d.registry.entries.clock", lambda _: NowRow(1, DATE - YEAR_MS))
    monkeypatch.setattr(
        "mys3d.registry.members.members",
        lambda rows: [SimpleNamespace(id="other", level=5 if rows.get(b"bucket:upgraded") else 4)],
    )
    leader, _ = await three_clocks(cluster, builders)
    late = next(each for each in cluster.nodes.values() if each is not leader)
    cluster.kill(late.node)
    await leader.propose(builders.bucket("upgraded"))
    late, proposals = await cluster.start(late.node, initial=builders.nodes[:3]), []
    late.proposer._encode = lambda proposal: proposals.append(proposal) or encode_proposal(proposal)
    await late.propose(builders.bucket("after"))
    assert proposals[0].offset is not None


async def two_that_disagree(cluster, builders, *, is_follower_right):
    """The follower's clock is an hour past what the leader has counted, and the leader's is a year behind."""
    leader, clock = await three_clocks(cluster, builders)
    follower, third = (each for each in cluster.nodes.values() if each is not leader)
    cluster.kill(third.node)
    await cluster.until(lambda: len(leader.raft.successors()) == 1)
    for each in (leader, follower):
        each.raft.clocks.forget(Node(third.node))  # as after a restart
    leader.raft.clocks.expected = lambda: (follower._clock.now() - HOUR_MS,)
    follower.raft.clocks.expected = lambda: (follower._clock.now() - (0 if is_follower_right else 2 * YEAR_MS),)
    clock.date -= YEAR_MS
    return follower


async def test_a_leader_that_has_not_counted_the_idle_time_hands_over_to_a_voter_that_has(
    cluster, builders, autojump_clock
):
    follower = await two_that_disagree(cluster, builders, is_follower_right=True)
    await cluster.until(lambda: follower.status().is_leader)
    await follower.propose(builders.bucket("right"))


async def test_it_does_not_hand_over_to_an_earlier_release(cluster, builders, autojump_clock, monkeypatch):
    follower = await two_that_disagree(cluster, builders, is_follower_right=True)
    monkeypatch.setattr("mys3d.registry.members.members", lambda _: [SimpleNamespace(id=follower.node, level=4)])
    term = follower.status().term
    await trio.sleep(3)
    assert follower.status().term == term


@pytest.mark.parametrize(("error_ms", "hand_overs_count"), [(-YEAR_MS, 2), (YEAR_MS, 1)])
async def test_an_earlier_release_with_the_right_time_is_tried_once_and_may_hand_back(
    cluster, builders, autojump_clock, monkeypatch, error_ms, hand_overs_count
):
    follower = await two_that_disagree(cluster, builders, is_follower_right=True)
    leader = next(each for each in cluster.nodes.values() if each.status().is_leader)
    leader.raft.clocks.expected, follower.raft.clocks.expected = lambda: (follower._clock.now(),), tuple
    leader._clock.date += YEAR_MS + error_ms
    monkeypatch.setattr("mys3d.registry.members.members", lambda _: [SimpleNamespace(id=follower.node, level=4)])
    term = follower.status().term
    await trio.sleep(5)
    assert follower.status().term == term + hand_overs_count


async def test_voters_that_believe_no_clock_hand_over_only_now_and_then(cluster, builders, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "clock_hand_over_seconds", 8.0)
    follower = await two_that_disagree(cluster, builders, is_follower_right=False)
    term = follower.status().term
    await trio.sleep(12)
    assert follower.status().term == term + 4
    assert (await cluster.leader()).status().refuses_clocks


async def test_a_proposal_from_the_future_is_refused_after_the_clock_was_corrected(cluster, builders, autojump_clock):
    leader, clock = await three_clocks(cluster, builders)

    async def correct():
        await trio.sleep(0.01)
        clock.date = DATE

    clock.date += YEAR_MS
    cluster.nursery.start_soon(correct)
    with pytest.raises(Unavailable, match="clock differs"):
        await leader.propose(builders.bucket("wrong"))


@pytest.mark.parametrize(
    ("heard", "takes", "better"),
    [
        ({}, False, set()),
        ({B: 0}, True, set()),  # an earlier release
        ({B: DATE + YEAR_MS, C: DATE - YEAR_MS}, True, set()),
        ({B: DATE + YEAR_MS}, True, set()),  # before any time is committed, the earlier of two leads
        ({B: DATE - YEAR_MS}, False, {B}),
        ({B: DATE - 2 * YEAR_MS, C: DATE - YEAR_MS}, False, {C}),
    ],
)
async def test_the_time_that_a_majority_has_reached_counts(autojump_clock, heard, takes, better):
    clocks = Clocks(clock := FakeClock())
    for node, now in heard.items():
        clocks.note(node, now)
    await trio.sleep(3600)
    assert clocks.latest({B, C}) == (clock.now() + limits.clock_error_max_ms if takes else None)
    assert clocks.better({B, C}) == better


@pytest.mark.parametrize(
    ("own_ms", "other_ms", "takes", "better"),
    [
        (0, -YEAR_MS, True, set()),
        (0, YEAR_MS, True, set()),
        (0, -60_000, True, set()),
        (-YEAR_MS, 0, False, {B}),
        (YEAR_MS, 0, False, {B}),
        (YEAR_MS, -YEAR_MS, False, set()),
        (YEAR_MS, YEAR_MS, True, set()),  # a majority agrees
        (2 * YEAR_MS, 3 * YEAR_MS, True, set()),  # it continues a clock that was committed, but never confirmed
    ],
)
async def test_of_two_that_disagree_the_one_that_continues_the_committed_time_is_believed(
    autojump_clock, own_ms, other_ms, takes, better
):
    clocks = Clocks(FakeClock(DATE + own_ms))
    clocks.expected = lambda: (DATE, DATE + 2 * YEAR_MS)
    assert not clocks.is_doubted({B, C})
    clocks.note(B, DATE + other_ms)
    assert (clocks.latest({B, C}) is not None, clocks.is_doubted({B, C})) == (takes, not takes)
    assert clocks.better({B, C}) == better


def test_the_time_is_read_as_the_registry_writes_it():
    assert time_of(b"\0" + encode_proposal(Proposal(1, bytes(16), 5, DATE, CancelOperation(bytes(16))))) == DATE
    assert time_of(b"\0no proposal") is None
