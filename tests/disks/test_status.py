"""What is kept of the events of a directory, and who hears of them."""

from pathlib import Path

import pytest

from mys3d.disks.states import Event, State
from mys3d.disks.status import Outages, Status
from mys3d.messages import verbatim

FIRST, SECOND = verbatim("first"), verbatim("second")
A, B = Path("/mnt/a"), Path("/mnt/b")


@pytest.mark.parametrize("event", Event)
def test_listeners_hear_once_and_find_the_cause(event: Event) -> None:
    status, heard = Status(), []
    status.subscribe(lambda event: heard.append((event, status.cause)))
    assert [status.report(event, FIRST), status.report(Event.IO_ERROR, SECOND)] == [True, False]
    assert (heard, status.cause) == ([(event, FIRST)], FIRST)


def test_each_error_of_the_disk_counts_but_a_broken_index_only_once() -> None:
    status = Status()
    for event in (Event.INDEX_LOST, Event.INDEX_LOST, Event.CLOSED, Event.FAULT, Event.IO_ERROR):
        status.report(event, FIRST)
    assert (status.state, status.errors_count) == (State.FAILED, 3)


def test_an_outage_shows_why_the_last_attempt_to_open_has_failed() -> None:
    outages = Outages()
    assert outages.report(A, Event.OPEN_FAILED, FIRST)
    assert not outages.report(A, Event.DISK_MISSING, SECOND)
    assert outages.causes() == {A: FIRST}
    outages.report(A, Event.REFUSED, SECOND)
    assert (outages.causes(), outages.in_state(State.LATE)) == ({A: SECOND}, [A])


def test_an_outage_can_end_while_another_thread_goes_through_them() -> None:
    outages = Outages()
    for path in (A, B):
        outages.report(path, Event.FAULT, FIRST)
    for path in outages:
        outages.forget(path)
    assert (len(outages), A in outages) == (0, False)
