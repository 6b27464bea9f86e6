"""When an event that a webhook refuses is given up."""

import pytest

from mys3d import limits
from mys3d.duties.events.refused import Attempt, Refusals
from mys3d.duties.posting import Refused
from mys3d.errors import Unavailable

BAD, SOON, LATE = Refused(400, 0.0), limits.event_refusal_seconds, limits.event_refusal_seconds_max


def at(now: float) -> Attempt:
    return Attempt(now, now)


def test_an_event_is_given_up_soon_only_if_another_was_accepted_between_its_refusals() -> None:
    refusals = Refusals()
    refusals.note_accepted(at(-1.0))
    assert not refusals.is_final(1, BAD, at(0.0)) and not refusals.is_final(1, BAD, at(SOON))
    refusals.note_accepted(at(SOON + 2))
    assert not refusals.is_final(1, BAD, at(SOON + 1))  # the attempt began before the webhook was repaired
    assert refusals.is_final(1, BAD, at(SOON + 3))


def test_a_webhook_that_refuses_everything_has_a_day() -> None:
    refusals = Refusals()
    assert [refusals.is_final(1, BAD, at(now)) for now in (0.0, LATE - 1, LATE)] == [False, False, True]


@pytest.mark.parametrize("other", [Unavailable("it is down"), *(Refused(each, 0.0) for each in (401, 404, 429, 500))])
def test_other_failures_never_count_and_restart_the_time(other: Unavailable) -> None:
    refusals = Refusals()
    attempts = ((BAD, 0.0), (other, 1.0), (other, 2 * LATE), (BAD, 3 * LATE))
    assert not any(refusals.is_final(1, error, at(now)) for error, now in attempts)
