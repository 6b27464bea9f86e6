"""Who comes in when there is no place, and who goes for it."""

import pysyncobj.tcp_connection  # noqa: F401  # as in every node: it replaces functions of `socket`
import pytest
import trio

from mys3d.runtime.connection_slots import Places, Visitor, by_turn, origin_of


def visitor(origin: str, yields_from: float | None = None, is_busy: bool = False) -> Visitor:
    """`yields_from` None: it does not keep us waiting."""
    found = Visitor(origin)
    found.is_busy = is_busy
    if yields_from is not None:
        found.yields_from = yields_from
    return found


def full(*visitors: Visitor, free: int = 0) -> Places[Visitor]:
    places: Places[Visitor] = Places(len(visitors) + free)
    for one in visitors:
        assert places.enter(one)
    return places


def gone(visitors: list[Visitor]) -> list[int]:
    return [number for number, one in enumerate(visitors) if one.scope.cancel_called]


async def test_while_there_is_room_nobody_goes(autojump_clock: object) -> None:
    silent = [visitor("a", 0) for _ in range(9)]
    places = full(*silent, free=1)
    assert places.enter(visitor("b"))
    assert gone(silent) == []
    assert len(places) == 10


async def test_the_origin_with_the_most_silent_connections_gives_its_oldest(autojump_clock: object) -> None:
    await trio.sleep(9)
    crowd = [visitor("a", 3), visitor("a", 2), visitor("a", 4)]
    other = [visitor("b", 1), visitor("b", 0)]
    places = full(*crowd, *other, *[visitor("c") for _ in range(40)])
    assert places.enter(visitor("d"))
    assert (gone(crowd), gone(other)) == ([1], [])
    for _ in range(2):
        assert places.enter(visitor("d"))
    assert (gone(crowd), gone(other)) == ([0, 1], [1])


async def test_whoever_does_not_keep_us_waiting_stays(autojump_clock: object) -> None:
    working, recent = visitor("a"), visitor("a", 1)
    places = full(working, recent)
    assert not places.enter(visitor("b"))
    await trio.sleep(1)
    assert places.enter(visitor("b"))
    assert not places.enter(visitor("b"))
    assert gone([working, recent]) == [1]


async def test_of_a_crowd_nobody_takes_a_place_from_others() -> None:
    crowd, silent = [visitor("a") for _ in range(9)], visitor("b", 0)
    places = full(*crowd, silent)
    assert not places.enter(visitor("a"))
    assert places.enter(visitor("c"))
    assert gone([silent]) == [0]


async def test_a_request_goes_for_another_origin_only_and_after_the_idle_ones() -> None:
    silent = [visitor("a", 0, is_busy=True), visitor("a", 1, is_busy=False)]
    await trio.lowlevel.checkpoint()
    silent[1].yields_from = 0
    places = full(*silent)
    assert places.enter(visitor("a"))  # a proxy: all its clients are one origin
    assert gone(silent) == [1]
    assert not places.enter(visitor("a"))
    assert places.enter(visitor("b"))
    assert gone(silent) == [0, 1]


async def test_who_could_go_is_looked_up_now_and_then(autojump_clock: object) -> None:
    places: Places[Visitor] = Places(2, look_seconds=1)
    first, second = visitor("a"), visitor("a")
    assert places.enter(first)
    assert places.enter(second)
    assert not places.enter(visitor("b"))
    first.yields_from = second.yields_from = 0
    assert not places.enter(visitor("b"))
    await trio.sleep(1)
    assert places.enter(visitor("b"))
    last = second if first.scope.cancel_called else first
    last.yields_from = 2  # it has said something since
    assert not places.enter(visitor("b"))


async def test_who_has_left_is_not_counted() -> None:
    one = visitor("a", 0)
    places = full(one)
    places.leave(one)
    places.leave(one)
    assert len(places) == 0
    assert places.enter(visitor("b"))
    assert not one.scope.cancel_called


def test_the_turns_of_two_origins_meet_when_they_are_equal() -> None:
    visitors = [visitor("a", at) for at in range(4)] + [visitor("b", at) for at in (10, 11)] + [visitor("c")]
    order = [(count, one.origin, one.yields_from) for count, one in by_turn(visitors, 20)]
    assert order[::-1] == [(4, "a", 0), (3, "a", 1), (2, "a", 2), (2, "b", 10), (1, "a", 3), (1, "b", 11)]


@pytest.mark.parametrize(("host", "origin"), [
    ("192.0.2.7", "192.0.2.7"),
    ("::ffff:192.0.2.7", "192.0.2.7"),
    ("2001:db8:1:2:3:4:5:6", "2001:db8:1:2::/64"),
    ("2001:db8:1:2::", "2001:db8:1:2::/64"),
    ("fe80::1%eth0", "fe80::/64"),
    ("::1", "::/64"),
])  # fmt: skip
def test_an_origin_is_an_address_or_what_one_host_may_choose_from(host: str, origin: str) -> None:
    assert origin_of(host) == origin


def test_there_has_to_be_a_place() -> None:
    with pytest.raises(AssertionError):
        Places(0)
