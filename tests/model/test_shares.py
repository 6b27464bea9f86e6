"""Who gives way when a bounded space is full."""

import random

from mys3d.model.shares import shed


def test_the_largest_gives_way_until_it_is_no_longer_the_largest() -> None:
    sizes = {("ann",): [10] * 3, ("bob",): [10] * 6}
    assert shed(sizes, 0) == {}
    assert shed(sizes, 25) == {("bob",): 3}
    assert shed(sizes, 50) == {("ann",): 1, ("bob",): 4}
    assert shed(sizes, 1000) == {("ann",): 3, ("bob",): 6}


def test_an_account_gains_nothing_by_many_users() -> None:
    sizes = {("ann", "ann"): [1] * 50} | {("bob", str(number)): [1] for number in range(100)}
    assert {account for account, _ in shed(sizes, 50)} == {"bob"}


def test_who_takes_at_most_an_equal_share_loses_nothing() -> None:
    chance = random.Random(1)
    for _ in range(200):
        sizes = {(str(each),): chance.choices(range(1, 20), k=chance.randrange(20)) for each in range(5)}
        room = chance.randrange(500)
        counts = shed(sizes, sum(map(sum, sizes.values())) - room)
        assert sum(sum(items[counts.get(owner, 0) :]) for owner, items in sizes.items()) <= room
        assert all(sum(sizes[owner]) > room / len(sizes) for owner in counts)
