"""Which failures a cluster survives."""

import random
from dataclasses import replace
from itertools import chain, combinations

import pytest

from mys3d.admin.tolerance import (
    Redundancy,
    Resources,
    Tolerance,
    disks_to_destroy,
    losses_survived,
    obstacles,
    planned_tolerance,
    tolerance,
)
from mys3d.admin.troubles import Trouble
from tests.reports import names

THREE = Resources(3, names(1, 2, 3), 2, names(1, 2, 3), frozenset({names(1, 2, 3)}), names(1, 2, 3))


def test_each_need_is_an_obstacle_of_its_own():
    assert obstacles(THREE, names(1)) == ()
    assert obstacles(replace(THREE, voting=names(1, 2)), names(1)) == (Trouble.VOTE_NEEDED,)
    assert obstacles(replace(THREE, writable=names(1, 2)), names(1)) == (Trouble.SPACE_NEEDED,)
    assert obstacles(replace(THREE, complete=names(1)), names(1)) == (Trouble.ONLY_COPY,)


def test_only_an_end_of_a_cut_link_may_be_lost():
    cut = replace(THREE, cuts=frozenset({names(2, 3)}))
    assert [obstacles(cut, names(number)) for number in (1, 2, 3)] == [(Trouble.LINK_NEEDED,), (), ()]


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
        while not obstacles(resources, frozenset()) and not any(
            obstacles(resources, frozenset(node for node in nodes if domain_of[node] in lost))
            for lost in combinations(set(domain_of.values()), count + 1)
        ):
            count += 1
        assert losses_survived(resources, domain_of) == count
        seen.add(count)
    assert seen == {0, 1, 2}


def test_one_of_two_machines_writes_alone_only_while_the_other_is_down():
    two = replace(THREE, writable=names(1, 2), homes=frozenset({names(1, 2)}))
    assert obstacles(two, names(1)) == (Trouble.SPACE_NEEDED,)
    partners = replace(two, partners=names(1, 2))
    assert obstacles(partners, names(1)) == ()
    one_is_full = replace(partners, writable=names(1))
    assert [bool(obstacles(one_is_full, lost)) for lost in (names(), names(1), names(2))] == [True, True, False]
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
            return obstacles(rest, frozenset())

        losses = [lost for count in range(10) for lost in combinations(list(chain(*disks.values())), count)]
        stopping = next(len(lost) for lost in losses if after(lost))
        losing = next(len(lost) for lost in losses if Trouble.ONLY_COPY in after(lost))
        found = tolerance(resources, dict.fromkeys(nodes, "z"), inside)
        assert (found.disks, found.disks_without_loss) == (stopping - 1, losing - 1)
        seen.add(found.disks)
    assert seen >= {0, 1, 2}
