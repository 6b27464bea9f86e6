"""Layouts: distinct zones, capacity, little movement, and the same answer everywhere."""

import subprocess
import sys
import time
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec import structs

from mys3d.limits import partitions_count
from mys3d.model.members import Addresses, Layout, Member, MemberState
from mys3d.model.names import Epoch, LogIndex, NodeId
from mys3d.placement.copies import (
    copies_per_node,
    keeps_copies_apart,
    mirrors_per_node,
    next_layout,
    replicas_count,
    replicas_of,
    usable_bytes,
    write_quorum,
)


def member(name, zone, capacity=1):
    addresses = Addresses("", "", "")
    return Member(1, NodeId(name), name, b"", addresses, zone, capacity * 10**12, MemberState.ACTIVE, LogIndex(1))


def members(text):
    """`a:z1:1` is node a in zone z1 with one unit of capacity."""
    return [member(name, zone, int(capacity)) for name, zone, capacity in (word.split(":") for word in text.split())]


def each_its_own_zone(count, without=()):
    return [member(f"n{number:02}", f"z{number}") for number in range(count) if number not in without]


def counts(table):
    found = {}
    for homes in table:
        for node in homes:
            found[node] = found.get(node, 0) + 1
    return found


def moved(before, after):
    return sum(len(set(new) - set(old)) for old, new in zip(before, after, strict=True))


@pytest.mark.parametrize(("nodes", "copies", "quorum"), [(1, 1, 1), (2, 2, 2), (3, 3, 2), (4, 3, 2), (100, 3, 2)])
def test_copies_and_quorum_follow_the_number_of_storage_nodes(nodes, copies, quorum):
    assert replicas_count(nodes) == copies
    assert write_quorum(copies) == quorum


def test_one_node_is_the_home_of_everything():
    assert next_layout(members("a:z1:1"), ()) == (("a",),) * partitions_count


def test_a_second_and_a_third_node_only_add_copies():
    one = next_layout(members("a:z1:1"), ())
    two = next_layout(members("a:z1:1 b:z1:1"), one)
    three = next_layout(members("a:z1:1 b:z1:1 c:z1:1"), two)
    assert two == (("a", "b"),) * partitions_count
    assert three == (("a", "b", "c"),) * partitions_count


def test_the_same_members_change_nothing():
    table = next_layout(each_its_own_zone(7), ())
    assert next_layout(each_its_own_zone(7), table) == table


def test_a_changed_zone_moves_copies_apart():
    together = next_layout(members("a:z1:1 b:z1:1 c:z1:1 d:z1:1"), ())
    nodes = members("a:z1:1 b:z1:1 c:z2:1 d:z3:1")
    zone = {node.id: node.zone for node in nodes}
    assert all(len({zone[node] for node in homes}) == 3 for homes in next_layout(nodes, together))


def test_two_zones_share_the_copies_two_to_one():
    nodes = members("a:z1:1 b:z1:1 c:z2:1 d:z2:1")
    zone = {node.id: node.zone for node in nodes}
    assert all(len({zone[node] for node in homes}) == 2 for homes in next_layout(nodes, ()))


def test_a_zone_of_one_node_leaves_the_other_copies_to_the_other_zone():
    table = next_layout(members("a:z1:1 b:z2:1 c:z2:1 d:z2:1"), ())
    assert all("a" in homes and len(homes) == 3 for homes in table)


@pytest.mark.parametrize(
    ("before", "after", "lower_bound"),
    [
        ("a:z1:1 b:z2:1 c:z3:1", "a:z1:1 b:z2:1 c:z3:1 d:z1:1", 512),
        ("a:z1:1 b:z2:1 c:z3:1 d:z1:1", "a:z1:1 b:z2:1 c:z3:1 d:z1:1 e:z2:1 f:z3:1", 1024),
    ],
)
def test_growth_within_zones_moves_the_lower_bound(before, after, lower_bound):
    table = next_layout(members(before), next_layout(members("a:z1:1 b:z2:1 c:z3:1"), ()))
    assert moved(table, next_layout(members(after), table)) == lower_bound


def test_an_eleventh_node_takes_its_share_and_no_more():
    ten = next_layout(each_its_own_zone(10), ())
    eleven = next_layout(each_its_own_zone(11), ten)
    assert moved(ten, eleven) <= 3 * partitions_count / 11 * 1.02
    assert max(counts(eleven).values()) <= 3 * partitions_count / 11 * 1.02


def test_a_leaving_node_moves_its_share_and_no_more():
    eleven = next_layout(each_its_own_zone(11), ())
    ten = next_layout(each_its_own_zone(11, without={4}), eleven)
    assert moved(eleven, ten) <= counts(eleven)["n04"] * 1.02
    assert max(counts(ten).values()) <= 3 * partitions_count / 10 * 1.02


def test_a_node_of_twice_the_capacity_holds_twice_as_much():
    found = counts(next_layout(members("a:1:1 b:2:1 c:3:1 d:4:1 e:5:1 f:6:2"), ()))
    assert found["f"] == pytest.approx(2 * found["a"], rel=0.02)


def test_a_node_never_holds_more_than_every_partition_once():
    found = counts(next_layout(members("a:1:1000 b:2:1 c:3:1 d:4:1"), ()))
    assert found["a"] == partitions_count
    assert found["b"] == pytest.approx(partitions_count * 2 / 3, rel=0.02)


nodes = st.lists(st.tuples(st.integers(1, 4), st.integers(1, 8)), min_size=1, max_size=8)


@settings(max_examples=40, deadline=None)
@given(nodes, nodes)
def test_homes_are_distinct_whole_and_spread_whatever_the_members(before, after):
    def made(shape):
        return [member(f"n{number}", f"z{zone}", capacity) for number, (zone, capacity) in enumerate(shape)]

    table = next_layout(made(after), next_layout(made(before), ()))
    zones = {f"n{number}": zone for number, (zone, _) in enumerate(after)}
    sizes = [list(zones.values()).count(zone) for zone in set(zones.values())]
    copies = replicas_count(len(after))
    spread = max(limit for limit in range(1, 4) if limit == 1 or sum(min(size, limit - 1) for size in sizes) < copies)
    for homes in table:
        assert len(homes) == len(set(homes)) == copies
        per_zone = [zones[node] for node in homes]
        assert max(per_zone.count(zone) for zone in per_zone) <= spread


@pytest.mark.slow
def test_the_answer_is_the_same_in_every_process():
    code = (
        "import hashlib, tests.placement.test_copies as t;"
        "print(hashlib.sha256(repr(t.next_layout(t.each_its_own_zone(9), ())).encode()).hexdigest())"
    )
    found = {
        subprocess.run(
            [sys.executable, "-c", code],
            env={"PYTHONHASHSEED": seed},
            cwd=Path(__file__).parents[2],
            capture_output=True,
            text=True,
            check=True,
        ).stdout
        for seed in ("1", "2", "3")
    }
    assert len(found) == 1


def test_ten_nodes_are_placed_in_milliseconds():
    ten = next_layout(each_its_own_zone(10), ())
    best = min(_cpu(lambda: next_layout(each_its_own_zone(11), ten)) for _ in range(5))
    assert best < 0.1, "20 ms on a quiet machine"


def _cpu(work):
    started = time.process_time()
    work()
    return time.process_time() - started


@pytest.mark.parametrize(
    ("replicas", "survive", "copies", "mirrors"),
    [(1, 0, 1, 1), (1, 1, 2, 2), (1, 2, 3, 3), (2, 0, 1, 1), (2, 1, 1, 2), (2, 2, 2, 2), (3, 1, 1, 1), (3, 2, 1, 1)],
)
def test_disks_take_the_copies_for_which_there_is_no_machine(replicas, survive, copies, mirrors) -> None:
    assert (copies_per_node(replicas, survive), mirrors_per_node(replicas, survive)) == (copies, mirrors)
    assert mirrors_per_node(replicas, survive, with_shards=True) == max(2, mirrors)


@pytest.mark.parametrize(
    ("sizes", "copies", "usable"),
    [
        ([10, 10, 20], 2, 20),
        ([10, 80], 2, 10),
        ([30] * 4, 3, 40),
        ([10, 10, 90, 90], 3, 20),
        ([5, 7], 1, 12),
        ([9], 2, 0),
    ],
)
def test_a_disk_holds_at_most_one_copy_of_everything(sizes: list[int], copies: int, usable: int) -> None:
    assert usable_bytes(sizes, copies) == usable


@pytest.mark.parametrize(("base", "target", "replicas"), [(2, 0, 2), (1, 2, 1), (3, 2, 2)])
def test_during_a_layout_change_the_smaller_number_of_homes_counts(base: int, target: int, replicas: int) -> None:
    homes = tuple(NodeId(name) for name in "abc")
    layout = Layout(1, Epoch(1), Epoch(0), LogIndex(0), (homes[:base],), (homes[:target],) if target else ())
    assert replicas_of(layout) == replicas


def on_machines(text):
    """`a1` is a node in zone a on its machine 1."""
    return [structs.replace(member(f"n{n}", word[0]), machine=word) for n, word in enumerate(text.split())]


@pytest.mark.parametrize(
    ("text", "machines_count", "zones_count"),
    [
        ("a1 a1 a2 a2 a3", 3, 1),
        ("a1 a1 a1 a2 b1", 3, 2),
        ("a1 a1 a1 a2", 2, 1),
        ("a1 a1 a1 a1", 1, 1),
        ("a1 a1 a2 b1 b1 c1", 3, 3),
    ],
)
def test_copies_lie_on_as_many_machines_and_zones_as_there_are(text, machines_count, zones_count):
    nodes = on_machines(text)
    by_id = {each.id: each for each in nodes}
    before = next_layout([structs.replace(each, machine="", zone="a") for each in nodes], ())
    table = next_layout(nodes, before)
    assert keeps_copies_apart(nodes, before) == (machines_count == 1)
    assert keeps_copies_apart(nodes, table)
    assert {len(set(homes)) for homes in table} == {3}
    assert {len({by_id[node].machine for node in homes}) for homes in table} == {machines_count}
    assert {len({by_id[node].zone for node in homes}) for homes in table} == {zones_count}


def test_nodes_on_one_machine_share_its_partitions():
    held = counts(next_layout(on_machines("a1 a1 a2 a3"), ()))
    assert [held[f"n{number}"] for number in range(4)] == [512, 512, 1024, 1024]
