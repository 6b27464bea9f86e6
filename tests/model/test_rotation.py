"""A series rotates by its schedule, whatever the clock does."""

import pytest

from mys3d.model.rotation import Dates, on_schedule, outdated, surplus

DAY = 86_400_000


def days(*runs):
    """A number is a date by a believed clock, and a pair has a date and the counted time."""
    return [Dates(*(int(DAY * each) for each in (run if isinstance(run, tuple) else (run,)))) for run in runs]


@pytest.mark.parametrize(
    ("runs", "kept_count", "positions"),
    [
        pytest.param(days(1, 2), 2, [], id="not full"),
        pytest.param(days(1, 2, 2.001, 2.002), 2, [0, 1], id="runs on request count"),
        pytest.param(days(1, (900, 1.1), (1800, 1.2)), 1, [], id="boots ahead"),
        pytest.param(days(1, (900, 1.1), (1800, 1.2), (1801, 2.2)), 1, [0, 1, 2], id="a period later"),
        pytest.param(days(1, (9, 1.1), (900, 9.1)), 1, [0], id="a date that was confirmed counts"),
        pytest.param(days(1, (900, 1.1), 1.2), 1, [], id="and the run after the correction"),
        pytest.param(days(1, (900, 1.1), 1.2, 2.2), 1, [0, 2], id="the run of the future stays"),
        pytest.param(days(1, (900, 1.1), (901, 2.1), (902, 3.095)), 2, [0, 1], id="by running time"),
        pytest.param(days(5, 6, 1), 1, [], id="dated before the others"),
        pytest.param(days(5, 1, 6), 2, [], id="only one successor has a later date"),
        pytest.param(days(1, (9, 1.1), (900, 1.2), (800, 1.3), (901, 2.2)), 3, [], id="a date that may be right"),
        pytest.param(days(1, (900, 1.1), 2, (900, 2.2)), 1, [0, 1], id="boots with the same date"),
    ],
)
def test_which_runs_go(runs, kept_count, positions):
    assert outdated(runs, kept_count, DAY, runs[-1]) == positions


def test_the_runs_of_wrong_boots_do_not_count_when_their_dates_have_come():
    runs = days(9, 10, (13, 10.01), 10.02, (13.03, 10.03), 10.04, 11, 12, 13, 14)
    assert outdated(runs, 5, DAY, runs[-1]) == [0]
    assert on_schedule(runs, DAY) == [True, True, False, False, False, False, True, True, True, True]
    assert surplus(runs, 5, DAY, runs[-1]) == [0, 2, 3, 4, 5]  # day 10 is one of the five that count
