"""The times that a rule gets."""

from mys3d.model.cluster_time import Reading
from mys3d.registry.outcomes import Moment

DAY = 86_400_000


def test_below_level_5_there_is_one_time():
    at = Moment(1, DAY)
    assert (at.trusted, at.counted, at.is_unconfirmed) == (DAY, DAY, False)


def test_with_a_clock_that_is_behind_things_end_by_it_and_are_dated_by_the_counted_time():
    at = Moment(1, 9 * DAY, reading=Reading(DAY, 9 * DAY))
    assert (at.trusted, at.counted, at.is_unconfirmed) == (DAY, 9 * DAY, True)
