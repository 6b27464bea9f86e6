"""Which failures a cluster survives."""

import random
from dataclasses import replace
from itertools import combinations

from mys3d.admin.tolerance import Resources, losses_survived, obstacles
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
