"""The planner of shards: what its tables survive, how much fits, and how little moves."""

import itertools
from collections import Counter
from collections.abc import Sequence
from random import Random

import msgspec
import pytest

from mys3d import limits
from mys3d.model.members import Addresses, Member, MemberState
from mys3d.model.names import LogIndex
from mys3d.model.shards import FailureDomains, Goal, ShardPlace, ShardTable, places_of
from mys3d.placement.shards import (
    best_shape,
    gains_of,
    goal_of,
    loads_of,
    next_table,
    present_shape,
    traffic_between,
)
from mys3d.registry.coding_plans import packed
from tests.coding import directory_id, place
from tests.grid import node_id

Hardware = tuple[list[Member], list[ShardPlace]]
slow = pytest.mark.slow


def hardware(*nodes: Sequence[float], zones: str = "", machines: str = "") -> Hardware:
    """For each node, the terabytes of its disks; and a letter for its zone and machine."""
    members = [
        Member(
            1,
            node_id(number),
            f"n{number + 1}",
            b"",
            Addresses("", "", ""),
            zones[number : number + 1],
            0,
            MemberState.ACTIVE,
            LogIndex(1),
            machine=machines[number : number + 1],
        )
        for number in range(len(nodes))
    ]
    sizes = [(node, disk, size) for node, disks in enumerate(nodes) for disk, size in enumerate(disks)]
    return members, [place(node, disk, int(size * limits.TIB)) for node, disk, size in sizes]


def even(machines: int, disks: int) -> Hardware:
    return hardware(*[[8] * disks] * machines)


def planned(cluster: Hardware, survive: int, previous: ShardTable = ()) -> ShardTable:
    return next_table(*cluster, best_shape(*cluster, survive, previous), previous)


def usable(cluster: Hardware, table: ShardTable) -> float:
    loads = loads_of(table)
    return min(each.size_bytes / loads[each.directory] for each in cluster[1] if each.directory in loads)


def usable_share(cluster: Hardware, table: ShardTable) -> float:
    return usable(cluster, table) / sum(each.size_bytes for each in cluster[1])


def assert_survives(cluster: Hardware, table: ShardTable, survive: int) -> None:
    """By trying every combination of failures, and as `apply` judges it."""
    members, places = cluster
    domains = FailureDomains(members)
    disks, groups = {}, {}
    for each in places:
        disks.setdefault(domains.disk_of(each), set()).add(each)
        groups.setdefault(domains.domain_of[each.node], set()).add(each)
    firsts = [*disks.values(), *(() if domains.is_single else groups.values())]
    rows = dict.fromkeys(table)
    for first, others in itertools.product(firsts, itertools.combinations(disks.values(), survive - 1)):
        lost = first.union(*others)
        assert min(sum(slot.place not in lost for slot in slots) for slots in rows) >= 8
    holders = {each.node for each in places_of(table)}
    applied = FailureDomains([member for member in members if member.id in holders])
    assert all(applied.survives(slots, survive) for slots in rows)
    assert packed(table).fault() == ""


@pytest.mark.parametrize(
    ("machines", "disks", "survive", "share"),
    [
        (1, 4, 2, 0.499),
        (3, 1, 1, 0.666),
        pytest.param(4, 1, 2, 0.499, marks=slow),
        pytest.param(1, 6, 2, 0.666, marks=slow),
        pytest.param(6, 1, 2, 0.666, marks=slow),
        pytest.param(1, 10, 2, 0.799, marks=slow),
        pytest.param(10, 1, 2, 0.799, marks=slow),
        pytest.param(3, 4, 1, 0.666, marks=slow),
        pytest.param(3, 4, 2, 0.53, marks=slow),
        pytest.param(2, 4, 2, 0.36, marks=slow),
        pytest.param(20, 1, 2, 0.795, marks=slow),
    ],
)
def test_equal_disks_survive_every_promised_failure_and_are_used_evenly(machines, disks, survive, share):
    cluster = even(machines, disks)
    table = planned(cluster, survive)
    assert_survives(cluster, table, survive)
    assert usable_share(cluster, table) >= share
    data = Counter(slot.place for slots in table for slot in slots[:8])
    assert len(data) == machines * disks
    assert max(data.values()) <= 1.05 * min(data.values())


@slow
@pytest.mark.parametrize("survive", [1, 2])
@pytest.mark.parametrize(
    "cluster",
    [
        hardware([4, 4, 8, 16]),
        hardware([4], [8], [8], [12], [16], [16]),
        hardware([2, 8], [4, 4, 4], [16], [1, 1, 12]),
        hardware([8], [8], [4, 4], [8], [8, 8], [2], [8], zones="aabbccc"),
        hardware([8, 8], [8], [8], [8, 4], [8], [8], machines="aabbcd"),
        hardware([8], [8], [8], [8], machines="aaaa"),
    ],
)
def test_unequal_hardware_survives_every_promised_failure_and_holds_what_its_shape_says(cluster, survive):
    table = planned(cluster, survive)
    assert_survives(cluster, table, survive)
    assert usable(cluster, table) >= 0.99 * best_shape(*cluster, survive).usable_bytes
    assert planned(cluster, survive, table) == table
    assert planned((cluster[0][::-1], cluster[1][::-1]), survive) == table


@slow
@pytest.mark.parametrize("seed", range(3, 9))
def test_random_changes_keep_the_promise_and_then_rest(seed):
    random, table = Random(seed), ()
    nodes = [[random.choice([1, 4, 8, 8, 16]) for _ in range(random.randint(1, 4))] for _ in range(7)]
    members, places = hardware(*nodes, zones=random.choice(["", "abcabca", "aabbcde"]))
    for _ in range(3):
        cluster, survive = (members, random.sample(places, len(places) - 2)), random.randint(1, 2)
        if best_shape(*cluster, survive) is not None:
            table = planned(cluster, survive, table)
            assert_survives(cluster, table, survive)
            assert usable(cluster, table) >= 0.96 * best_shape(*cluster, survive).usable_bytes
            assert planned(cluster, survive, table) == table


@slow
@pytest.mark.parametrize("is_single", [False, True])
def test_growing_and_shrinking_by_one_moves_little(is_single):
    def cluster(count: int) -> Hardware:
        return even(1, count) if is_single else even(count, 1)

    table = planned(cluster(4), 2)
    for count in range(5, 11):
        old, table = table, planned(cluster(count), 2, table)
        assert_survives(cluster(count), table, 2)
        assert traffic_between(old, table).moved <= 0.4
        assert traffic_between(old, table).computed == 0
        assert usable(cluster(count), table) >= 0.99 * best_shape(*cluster(count), 2).usable_bytes
        data = Counter(slot.place for slots in table for slot in slots[:8])
        assert max(data.values()) <= 1.55 * data.total() / count
    for count in range(9, 3, -1):
        old, table = table, planned(cluster(count), 2, table)
        needed = len(table[0]) / 8 - sum(loads_of(old)[each.directory] for each in cluster(count)[1])
        assert traffic_between(old, table).moved <= needed + 0.01


def test_adjacent_data_shards_share_a_disk_and_a_directory_keeps_them_under_another_node():
    members, places = hardware([8] * 4, [], machines="aa")
    table = planned((members, places), 2)
    assert {len(list(itertools.groupby(slot.place for slot in slots[:8]))) for slots in table} == {2}
    moved = [msgspec.structs.replace(each, node=node_id(1), disk=f"sd{each.disk}") for each in places]
    after = planned((members, moved), 2, table)
    assert (set(places_of(after)), traffic_between(table, after).moved) == (set(moved), 0)


@slow
def test_a_new_disk_takes_exactly_the_shards_of_the_one_that_it_replaces():
    members, places = even(1, 7)
    table = planned((members, places[:6]), 2)
    after = planned((members, places[1:]), 2, table)
    assert gains_of(table, after) == {directory_id(0, 6): 0.25}
    assert traffic_between(table, after) == (0.25, 0)
    assert traffic_between(table, after, [directory_id(0, 0)]) == (0, 0.25)


@slow
def test_directories_on_one_disk_fail_together_and_share_its_shards():
    members, places = hardware([6, 2, 8, 8, 8])
    places[1] = msgspec.structs.replace(places[1], disk=places[0].disk)
    table = planned((members, places), 2)
    assert_survives((members, places), table, 2)
    assert list(map(loads_of(table).get, (each.directory for each in places[:3]))) == pytest.approx(
        [0.375, 0.125, 0.5], abs=0.002
    )


@slow
@pytest.mark.parametrize("size", [1e-6, 0.002, 0.05])
@pytest.mark.parametrize(("machines", "disks"), [(1, 4), (1, 9), (5, 1), (9, 1)])
def test_a_tiny_newcomer_costs_no_space_and_moves_only_its_share(machines, disks, size):
    before = even(machines, disks)
    after = hardware([8] * disks + [size]) if machines == 1 else hardware(*[[8]] * machines, [size])
    old = planned(before, 2)
    new = planned(after, 2, old)
    assert usable(after, new) >= usable(before, old)
    assert traffic_between(old, new).moved <= size / 8


@slow
def test_full_disks_are_relieved_without_receiving_anything():
    table, grown = planned(even(1, 9), 2), even(1, 10)
    full = [directory_id(0, disk) for disk in range(9)]
    relieved = next_table(*grown, present_shape(*grown, 2, table), table, full)
    assert gains_of(table, relieved) == {directory_id(0, 9): pytest.approx(0.15, abs=0.001)}
    assert_survives(grown, relieved, 2)
    assert present_shape(*even(1, 5), 2, table) is None


@slow
def test_of_too_many_directories_every_machine_gives_as_many():
    cluster = even(5, 60)
    table = planned(cluster, 2)
    assert sorted(Counter(each.node for each in places_of(table)).values()) == [51, 51, 51, 51, 52]
    assert packed(table).fault() == ""


@pytest.mark.parametrize(
    ("cluster", "survive", "goal"),
    [
        (even(1, 4), 0, Goal.COPIES),
        (even(1, 1), 1, Goal.COPIES),
        (even(1, 2), 2, Goal.COPIES),
        (even(2, 1), 2, Goal.COPIES),
        (hardware([]), 1, Goal.COPIES),
        (even(1, 2), 1, Goal.NONE),
        (even(1, 3), 2, Goal.NONE),
        (even(2, 4), 1, Goal.NONE),
        (even(3, 1), 2, Goal.NONE),
        (hardware([8, 8, 0.1]), 1, Goal.NONE),
        (even(1, 3), 1, Goal.SHARDS),
        (even(1, 4), 2, Goal.SHARDS),
        (even(2, 4), 2, Goal.SHARDS),
        (even(3, 1), 1, Goal.SHARDS),
    ],
)
def test_blobs_are_coded_only_where_that_keeps_the_promise_and_saves_space(cluster, survive, goal):
    assert goal_of(*cluster, survive) is goal
