"""Status says why nothing expires, and why writes are refused."""

from dataclasses import replace

import pytest
from msgspec import structs

from mys3d.health.problems import problems_of, troubles_of
from mys3d.health.troubles import Trouble
from tests.jumping import DAY
from tests.reports import reports


def templates(state):
    return [each.template for each in problems_of(state, 0) if "clock" in each.template]


@pytest.mark.parametrize(
    ("offset_ms", "level", "expected"),
    [
        (0, 5, []),
        (3 * DAY, 5, ["clock-ahead"]),
        (-3 * DAY, 5, ["clock-behind"]),
        (3 * DAY, 4, []),
        (-3 * DAY, 4, ["clock-behind-in-upgrade"]),
    ],
)
def test_an_unconfirmed_time_is_a_warning_that_promises_only_what_all_members_keep(offset_ms, level, expected):
    state = reports(3, at=2, n1={"clock_offset_ms": offset_ms})
    state = replace(state, members=(*state.members[:2], structs.replace(state.members[2], level=level)))
    assert (templates(state), troubles_of(state, problems_of(state, 0))) == (expected, ())


def test_a_leader_that_believes_no_clock_is_a_standstill():
    raft = replace(reports(3).answers["n1"].raft, refuses_clocks=True)
    state = reports(3, down=(3,), n1={"raft": raft, "clock_offset_ms": DAY})
    assert (state.standstill, templates(state)) == (Trouble.NO_TIME, ["clocks-disagree"])


@pytest.mark.parametrize("wrong", ["n1", "n2"])
def test_of_two_clocks_the_one_that_left_the_counted_time_is_named(wrong):
    state = reports(2, **{wrong: {"clock_offset_ms": -DAY}})
    state = replace(state, offsets={"n1": (0, 0), "n2": (0, 0), wrong: (-DAY, -DAY)})
    assert [each.subject for each in problems_of(state, 0) if each.kind == "clock-skew"] == [wrong]
