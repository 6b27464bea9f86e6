"""Plans of chains cross zones as seldom as they can, and the expected speed follows the fastest recent blobs."""

from itertools import combinations, pairwise, permutations

import pytest

from mys3d import limits
from mys3d.placement.chains import ChainHistory, Throughput, plan_chains


def plans(targets, zones=None, can_forward=lambda *_: True):
    return {plan_chains("s", targets, zones or {}, can_forward, turn) for turn in range(6)}


def test_equal_nodes_take_turns_at_each_position():
    assert plans("ab") == {(("a", "b"),), (("b", "a"),)}
    assert plans("abc") == {(order,) for order in permutations("abc")}


def test_the_own_zone_comes_first_and_another_one_gets_one_copy():
    assert plans("ab", {"s": "home", "a": "away", "b": "home"}) == {(("b", "a"),)}
    zones = {"s": "home", "a": "away", "b": "home", "c": "away"}
    assert plans("abc", zones) == {(("b", "a", "c"),), (("b", "c", "a"),)}


def test_a_second_copy_from_this_node_is_better_than_a_second_crossing():
    zones = {"s": "home", "a": "away", "b": "home"}
    assert plans("ab", zones, lambda sender, _: sender == "a") == {(("b",), ("a",))}


def test_a_node_that_must_not_forward_comes_last():
    assert plans("ab", can_forward=lambda sender, _: sender != "a") == {(("b", "a"),)}


@pytest.mark.parametrize("count", [0, 1, 3, 6])
def test_every_target_is_named_once_whichever_hops_work(count):
    for hops in combinations(permutations("abc", 2), count):
        for plan in plans("abc", can_forward=lambda *hop, hops=hops: hop in hops):
            assert sorted(node for chain in plan for node in chain) == ["a", "b", "c"]
            assert all(hop in hops for chain in plan for hop in pairwise(chain))


def test_the_speed_rises_at_once_and_falls_slowly():
    throughput = Throughput()
    throughput.measure(1_000, 1.0)
    assert throughput.patience_seconds(1_000) == limits.chain_patience_factor
    throughput.measure(1, 1.0)
    assert throughput.patience_seconds(750) == limits.chain_patience_factor
    throughput.measure(10**9, 1.0)
    assert throughput.patience_seconds(1_000) == limits.chain_patience_seconds_min


@pytest.mark.parametrize(("megabits", "kib"), [(1, 64), (200, 512), (1_000, 1_024), (100_000, 1_024)])
def test_segments_grow_with_the_speed(megabits, kib):
    throughput = Throughput()
    throughput.measure(megabits * 125_000, 1.0)
    assert throughput.segment_bytes() == kib * limits.KIB


def test_a_hop_is_avoided_in_one_direction_and_for_a_while():
    history = ChainHistory()
    history.avoid("a", "b", 5.0)
    assert history.is_avoided("a", "b", 6.0) and not history.is_avoided("b", "a", 6.0)
    assert not history.is_avoided("a", "b", 5.0 + limits.chain_avoid_seconds)


def test_each_set_of_targets_has_its_own_turns():
    history = ChainHistory()
    assert [history.next_turn(targets) for targets in ("ab", "bc", "ba", "cb")] == [0, 0, 1, 1]
