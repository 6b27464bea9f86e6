"""What status says of the maintenance window."""

from dataclasses import replace

import pytest
from msgspec import structs

from mys3d.config.local_time import machine_zone
from mys3d.config.maintenance_window import window_mistake
from mys3d.health.problems import problems_of
from mys3d.health.window import window_state
from mys3d.model.scrub import ScrubReport, ScrubState
from mys3d.registry.levels import LEVEL
from tests.reports import directory, disk, reports

HOUR = 3600
WINDOW = "23:00-03:00 UTC"


def state(window, *, level=LEVEL, **fields):
    roomy = {"disk": disk(directory(room_bytes=10**11))}
    found = reports(3, n1=roomy, n2=roomy | fields, n3=roomy)
    members = tuple(structs.replace(each, level=level) for each in found.members)
    return replace(found, members=members, settings=structs.replace(found.settings, maintenance_window=window))


def needing(hours, window=WINDOW):
    scrub = ScrubReport(ScrubState.WAITING, False, 0, 0, 0.0, 0, 0, 0, 0, 0, 0, round_seconds=hours * HOUR)
    return problems_of(state(window, scrub=scrub), 0)


def test_the_window_is_shown_with_its_next_change():
    opened, closed = (window_state(state(WINDOW), 1000 * hours * HOUR) for hours in (1, 18))
    assert (opened.is_open, str(opened.sentence)) == (
        True,
        f"maintenance window: {WINDOW}; it is open, and closes in 2 h",
    )
    assert (closed.opens_at, str(closed.sentence)) == (23_000 * HOUR, f"maintenance window: {WINDOW}; it opens in 5 h")
    full = state(WINDOW, disk=disk(directory(room_bytes=1)))
    assert "space is freed at any hour" in str(window_state(full, 18_000 * HOUR).sentence)


def test_a_window_is_suggested_only_for_hard_disks_and_once_it_can_be_set():
    hard, fast = ({"disk": disk(directory(disk_class=each))} for each in ("hdd", "ssd"))
    suggested = f"02:00-06:00 {machine_zone()}"
    assert f"`mys3d settings maintenance_window='{suggested}'`" in str(window_state(state("", **hard), 0).sentence)
    assert window_mistake(suggested) is None and problems_of(state("", **hard), 0) == []
    assert window_state(state("", **fast), 0) is window_state(state("", level=3, **hard), 0) is None


@pytest.mark.parametrize(("hours", "longer"), [(57, "23:00-05:00 UTC"), (250, "23:00-22:00 UTC"), (300, "")])
def test_a_window_that_is_too_short_is_a_warning_that_its_remedy_ends(hours, longer):
    assert needing(14 * 4) == []
    (problem,) = needing(hours)
    assert (problem.kind, problem.severity) == ("window-too-short", "warning")
    assert f"a scrub of n2 takes about {-(-hours // 4)} days in it, and one is due every 14 days" in problem.text
    assert problem.remedies[0].fields == {"maintenance_window": longer}
    assert needing(hours, longer) == []


def test_a_scrub_that_never_meets_its_window_is_a_warning():
    def late(days):
        scrub = ScrubReport(ScrubState.WAITING, False, 0, 0, 0.0, 0, 0, 0, 0, 0, 0, True, HOUR, days * 24 * HOUR)
        return problems_of(state(WINDOW, scrub=scrub), 0)

    (problem,) = late(15)
    assert (problem.kind, problem.severity, late(14)) == ("window-missed", "warning", [])
    assert "scrub of n2 is 15 days late" in problem.text
