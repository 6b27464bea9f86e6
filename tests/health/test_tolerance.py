"""Which failures a cluster survives."""

import random
from dataclasses import replace
from itertools import chain, combinations

import pytest

from mys3d.health.states import Tolerance
from mys3d.health.tolerance import (
    Redundancy,
    Resources,
    blockers,
    disks_to_destroy,
    losses_survived,
    planned_tolerance,
    spread_of,
    tolerance,
)
from mys3d.health.troubles import Trouble
from tests.coding import place, rotating
from tests.reports import names

THREE = Resources(3, names(1, 2, 3), 2, names(1, 2, 3), frozenset({names(1, 2, 3)}), names(1, 2, 3))


def test_each_need_is_an_obstacle_of_its_own():
    assert blockers(THREE, names(1)) == ()
    assert blockers(replace(THREE, voting=names(1, 2)), names(1)) == (Trouble.VOTE_NEEDED,)
    assert blockers(replace(THREE, writable=names(1, 2)), names(1)) == (Trouble.SPACE_NEEDED,)
    assert blockers(replace(THREE, complete=names(1)), names(1)) == (Trouble.ONLY_COPY,)


def test_only_an_end_of_a_cut_link_may_be_lost():
    cut = replace(THREE, cuts=frozenset({names(2, 3)}))
    assert [blockers(cut, names(number)) for number in (1, 2, 3)] == [(Trouble.LINK_NEEDED,), (), ()]


def test_the_number_of_losses_is_what_trying_every_loss_gives():
    dice, seen = random.Random(7), set()
    for _ in range(400):
        nodes = sorted(names(*range(dice.randint(3, 7))))

        def most(group):
            return frozenset(node for node in group if dice.random() < 0.93)

        voters = dice.sample(nodes, min(len(nodes), dice.choice((3, 4, 5))))
        homes = frozenset(frozenset(dice.sample(nodes, 3)) for _ in range(3))
        cuts = frozenset({frozenset(dice.sample(nodes, 2))} if dice.random() < 0.05 else ())
        resources = Resources(len(voters), most(voters), dice.choice((2, 3)), most(nodes), homes, most(nodes), cuts)
        domain_of = {node: dice.choice((node, node, "A", "B")) for node in nodes}
        count = 0
        while not blockers(resources, frozenset()) and not any(
            blockers(resources, frozenset(node for node in nodes if domain_of[node] in lost))
            for lost in combinations(set(domain_of.values()), count + 1)
        ):
            count += 1
        assert losses_survived(resources, domain_of) == count
        seen.add(count)
    assert seen == {0, 1, 2}


def test_one_of_two_machines_writes_alone_only_while_the_other_is_down():
    two = replace(THREE, writable=names(1, 2), homes=frozenset({names(1, 2)}))
    assert blockers(two, names(1)) == (Trouble.SPACE_NEEDED,)
    partners = replace(two, partners=names(1, 2))
    assert blockers(partners, names(1)) == ()
    one_is_full = replace(partners, writable=names(1))
    assert [bool(blockers(one_is_full, lost)) for lost in (names(), names(1), names(2))] == [True, True, False]
    assert losses_survived(one_is_full, {node: node for node in names(1, 2, 3)}) == 0


@pytest.mark.parametrize(
    ("disks", "survive", "options", "expected"),
    [
        ([1], 0, {}, Tolerance()),
        ([4], 0, {}, Tolerance()),
        ([2], 1, {}, Tolerance(disks=1, disks_without_loss=1, failures_without_loss=1)),
        ([2], 2, {}, Tolerance(disks=1, disks_without_loss=1, failures_without_loss=1)),
        ([4], 2, {}, Tolerance(disks=2, disks_without_loss=2, failures_without_loss=2)),
        ([1, 1], 0, {}, Tolerance(0, 0, 0, 0, 1, 1, 1)),
        ([4, 4], 1, {}, Tolerance(0, 0, 1, 0, 1, 1, 1)),
        ([4, 4], 2, {}, Tolerance(0, 0, 1, 0, 1, 3, 2)),
        ([4, 1], 2, {}, Tolerance(0, 0, 0, 0, 1, 2, 1)),
        ([1, 1], 0, {"has_witness": True}, Tolerance(0, 0, 0, 1, 1, 1, 1)),
        ([1, 1], 0, {"has_witness": True, "writes_alone": True}, Tolerance(1, 1, 0, 1, 1, 1, 1)),
        ([1, 1], 0, {"has_witness": True, "writes_alone": True, "needs_all": True}, Tolerance(0, 0, 0, 1, 1, 1, 1)),
        ([1, 1], 0, {"writes_alone": True}, Tolerance(0, 0, 0, 0, 1, 1, 1)),
        ([1, 1, 1], 2, {}, Tolerance(1, 1, 1, 1, 2, 2, 2)),
        ([4] * 5, 0, {}, Tolerance(2, 2, 2, 2, 2, 2, 2)),
    ],
)
def test_a_planned_setup_has_its_figures(disks, survive, options, expected):
    assert planned_tolerance(disks, survive, **options) == expected


def test_a_mirror_on_two_disks_is_lost_with_either():
    assert [disks_to_destroy(each) for each in ([], ["a", "a"], ["a", "b"], ["ac", "bc"], ["ab", "c"])] == [
        0,
        1,
        2,
        1,
        2,
    ]


def test_the_number_of_disks_is_what_trying_every_loss_gives():
    """Each node has three disks. The worst blob, and the mirrors, are on its first ones."""
    dice, seen = random.Random(11), set()
    for _ in range(60):
        nodes = sorted(names(*range(dice.randint(1, 3))))
        disks = {node: [f"{node}/{number}" for number in range(3)] for node in nodes}
        inside = {node: Redundancy(frozenset(disks[node]), *(dice.randint(1, 3) for _ in "bmw")) for node in nodes}
        everyone, complete = frozenset(nodes), frozenset(nodes[: dice.randint(1, 3)])
        resources = Resources(len(nodes), everyone, len(nodes) // 2 + 1, everyone, frozenset({everyone}), complete)

        def after(lost, resources=resources, inside=inside, disks=disks):
            def without(field):
                return frozenset(node for node in inside if {*disks[node][: getattr(inside[node], field)]} <= {*lost})

            rest = resources.without(without("metadata"))
            rest = replace(rest, writable=rest.writable - without("writes"), complete=rest.complete - without("blobs"))
            return blockers(rest, frozenset())

        losses = [lost for count in range(10) for lost in combinations(list(chain(*disks.values())), count)]
        stopping = next(len(lost) for lost in losses if after(lost))
        losing = next(len(lost) for lost in losses if Trouble.ONLY_COPY in after(lost))
        found = tolerance(resources, dict.fromkeys(nodes, "z"), inside)
        assert (found.disks, found.disks_without_loss) == (stopping - 1, losing - 1)
        seen.add(found.disks)
    assert seen >= {0, 1, 2}


def _largest_survived(units, is_survived):
    """By trying every set of failures."""
    count = 0
    while is_survived(()) and count < len(units) and all(map(is_survived, combinations(units, count + 1))):
        count += 1
    return count


def _by_trying(rows, mirrors, machine_of):
    """The nodes, disks and failures that shards survive. A disk is (host, name), and a node's host is its machine."""
    disks = sorted({(machine_of[node], disk) for row in rows for node, disk in row}.union(*mirrors.values()))

    def survives(lost_disks, lost_nodes=()):
        dead = {node for node, each in mirrors.items() if each <= set(lost_disks)}.union(lost_nodes)
        return all(
            sum(node not in dead and (machine_of[node], disk) not in lost_disks for node, disk in row) >= 8
            for row in rows
        )

    disks_count = failures = _largest_survived(disks, survives)
    if len(set(machine_of.values())) > 1:
        groups = [[node for node in machine_of if machine_of[node] == each] for each in set(machine_of.values())]
        failures = min(
            survives((), group) + _largest_survived(disks, lambda lost, group=group: survives(lost, group))
            for group in groups
        )
    return _largest_survived(list(mirrors), lambda lost: survives((), lost)), disks_count, failures


@pytest.mark.parametrize("rounds", [40, pytest.param(1500, marks=pytest.mark.slow)])
@pytest.mark.parametrize("shares_disks", [False, True])
def test_the_figures_for_shards_are_what_trying_every_loss_gives(shares_disks, rounds):
    """Where nodes share a disk they may be lower. Everything else is plentiful, so that the shards decide."""
    dice, seen = random.Random(11), set()
    plenty = frozenset(f"spare{number}" for number in range(13))
    for _ in range(rounds):
        nodes = sorted(names(*range(dice.randint(1, 4))))
        machine_of = {node: dice.choice((node, node, "A")) for node in nodes}
        disks = {node: [f"{'' if shares_disks else node}d{n}" for n in range(dice.randint(1, 3))] for node in nodes}
        places = [(node, disk) for node in nodes for disk in disks[node]]
        rows = [dice.choices(places, k=dice.choice((7, 12, 16, 24, 24, 32, 32, 32))) for _ in range(2)]
        mirrored = {node: dice.randint(1, len(disks[node])) for node in nodes}
        inside = {node: Redundancy(frozenset({node})) for node in plenty} | {
            node: Redundancy(frozenset(f"{machine_of[node]}/{disk}" for disk in disks[node]), metadata=mirrored[node])
            for node in nodes
        }
        resources = Resources(13, plenty, 1, plenty, frozenset({plenty}), plenty)
        resources = replace(resources, spreads=frozenset(map(spread_of, rows)), holders=frozenset(nodes))
        found = tolerance(resources, {node: node for node in inside}, inside, machine_of)
        mirrors = {node: {(machine_of[node], disk) for disk in disks[node][: mirrored[node]]} for node in nodes}
        nodes_count, disks_count, failures = _by_trying(rows, mirrors, machine_of)
        assert found.nodes == found.zones == found.nodes_for_reads == found.nodes_without_loss == nodes_count
        assert found.disks == found.disks_without_loss <= disks_count
        assert found.failures_without_loss <= failures
        if not shares_disks and all(count == 1 for count in mirrored.values()):
            assert found.disks == nodes_count  # else it is not known which disks have the metadata
        if not shares_disks and all(mirrored[node] == len(disks[node]) for node in nodes):
            assert (found.disks, found.failures_without_loss) == (disks_count, failures)
        is_needed = [Trouble.SHARDS_NEEDED in blockers(resources, frozenset({node})) for node in nodes]
        assert any(is_needed) == (nodes_count == 0)
        seen.add(found.failures_without_loss)
    assert seen >= {0, 1, 2}


def test_a_planned_table_lowers_the_figures_of_copies():
    places = [place(node, disk) for disk in range(4) for node in range(3)]
    ids = [each.node for each in places[:3]]
    assert planned_tolerance([4] * 3, 1).nodes_without_loss == 2
    assert planned_tolerance([4] * 3, 1, table=rotating(places, 12), nodes=ids) == Tolerance(1, 1, 2, 1, 1, 2, 1)
