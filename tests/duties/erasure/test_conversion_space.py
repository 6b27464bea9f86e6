"""The conversion leaves room for clients, and still makes progress on a disk that is nearly full."""

from mys3d import limits
from mys3d.duties.erasure.conversion_space import ConversionRoom, Demand

MIB = limits.MIB


def fill(room, epoch, room_mib, *, frees_space, nodes_count=1):
    """How many MiB of a disk of 10,000 one batch takes."""
    room.begin_batch(epoch, nodes_count)
    demand, taken = Demand("d", "disk", 10_000 * MIB, room_mib * MIB, MIB), 0
    while not room.obstacle(demand, frees_space=frees_space):
        room.take(demand)
        taken += 1
    return taken


def test_a_conversion_that_needs_more_space_in_the_end_stops_at_the_reserve():
    assert [fill(ConversionRoom(), 1, 800, frees_space=False, nodes_count=count) for count in (1, 3)] == [300, 100]
    assert fill(ConversionRoom(), 1, 500, frees_space=False) == 0


def test_one_that_frees_space_takes_half_of_the_reserve_and_waits_for_the_old_form_to_go():
    room = ConversionRoom()
    assert [fill(room, epoch, left, frees_space=True) for epoch, left in ((1, 400), (3, 200), (4, 480))] == [
        200,
        0,
        240,
    ]
    assert fill(ConversionRoom(), 1, 400, frees_space=True, nodes_count=4) == 50
    assert fill(ConversionRoom(), 1, 8, frees_space=True) == 0
