"""What is worth a message, and how the lists of nodes merge."""

from collections.abc import Iterable
from itertools import permutations

import msgspec
import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.model.alerts import Alert, Debouncer, Key, merged, owed, plain
from mys3d.model.problems import Kind, Problem, Severity

DOWN = Problem(Kind.NODE_DOWN, Severity.DEGRADED, "n2", "n2 is down.", "", "Start it.")
OUTAGE = Problem(Kind.NO_MAJORITY, Severity.CRITICAL, "", "There is no majority.", "", "Start them.")
LOCAL = Problem(Kind.KEY_SERVER_FAILS, Severity.WARNING, "n2", "n2 gets no key.", "", "", values={"node": "n2"})


class Sender:
    """Looks every 5 seconds, and its webhook accepts everything."""

    def __init__(self) -> None:
        self.debouncer, self.seconds = Debouncer(), 0
        self.alerts: dict[Key, Alert] = {}

    def see(
        self, seconds: int, *problems: Problem, silent: Iterable[str] = (), parts: Iterable[Problem] = ()
    ) -> list[str]:
        sent, disks = [], {(each.kind, each.subject): "/d of n2" for each in parts}
        for _ in range(seconds // 5):
            self.seconds += 5
            changes = self.debouncer.changes(self.alerts, problems, set(silent), 1000 * self.seconds, 5, disks)
            sent += [f"{'-' if each.is_resolved else '+'}{each.problem.kind}" for each in changes]
            self.alerts = merged(self.alerts.values(), [replace(each, is_sent=True) for each in changes])
        return sent


def test_a_problem_is_sent_once_when_it_has_lasted_and_so_is_its_end() -> None:
    sender = Sender()
    assert sender.see(60, DOWN) == []
    assert sender.see(5, DOWN) == ["+node-down"]
    assert sender.see(600, replace(DOWN, text="n2 has been down for long.")) + sender.see(60) == []
    assert sender.see(600) == ["-node-down"]


def test_restarts_and_elections_send_nothing() -> None:
    sender = Sender()
    for _ in range(5):
        assert sender.see(25, DOWN, OUTAGE) + sender.see(30, DOWN) + sender.see(70) == []
    assert sender.see(35, OUTAGE) == ["+no-majority"]


@pytest.mark.parametrize(("up", "down", "most"), [(10, 10, 1), (70, 70, 3), (600, 70, 9)])
def test_hours_of_flapping_are_a_few_messages_and_have_an_end(up: int, down: int, most: int) -> None:
    sender = Sender()
    sent = [each for _ in range(6 * 3600 // (up + down)) for each in sender.see(up) + sender.see(down, DOWN)]
    assert 1 <= len(sent) <= most
    assert sender.see(3605) == ["-node-down"]


def test_a_part_that_outlasts_its_problem_is_news_and_people_then_hear_of_its_end() -> None:
    sender = Sender()
    sender.see(70, DOWN, parts=[DOWN])
    assert [each.part_of for each in sender.alerts.values()] == ["/d of n2"]
    assert sender.see(5, DOWN) == ["+node-down"]
    worse = replace(DOWN, severity=Severity.CRITICAL)
    assert sender.see(5, worse, parts=[worse]) + sender.see(70) == ["+node-down", "-node-down"]
    assert [each.part_of for each in sender.alerts.values()] == [""]


def test_what_cannot_be_seen_has_not_ended() -> None:
    sender = Sender()
    assert sender.see(70, LOCAL, DOWN) == ["+key-server-fails", "+node-down"]
    assert sender.see(600, DOWN, silent=["n2"]) == []
    assert sender.see(600, OUTAGE) == ["+no-majority"]
    assert sorted(sender.see(70)) == ["-key-server-fails", "-no-majority", "-node-down"]


def test_a_problem_is_sent_again_when_it_gets_worse_or_is_long_in_another_state() -> None:
    sender = Sender()
    assert sender.see(70, DOWN) == sender.see(5, replace(DOWN, severity=Severity.CRITICAL)) == ["+node-down"]
    assert sender.see(3000, replace(DOWN, template="other")) == []
    assert sender.see(3000, replace(DOWN, template="other")) == ["+node-down"]


def test_a_flood_of_warnings_leaves_room_for_an_outage_and_fits_a_frame() -> None:
    long, sender = "é" * 5000, Sender()
    flood = [Problem(Kind.EVENTS_FAIL, Severity.WARNING, f"{n}{long}", long, long, long) for n in range(130)]
    assert len(sender.debouncer.changes({}, flood, (), 0, 0)) == 0
    sender.alerts = merged(sender.debouncer.changes({}, flood, (), 0, 60))
    assert len(sender.alerts) == limits.alerts_max - limits.alerts_critical_reserve
    assert sender.see(35, OUTAGE) == ["+no-majority"]
    assert len(msgspec.msgpack.encode(list(sender.alerts.values()))) < limits.control_frame_bytes_max // 2


def test_lists_merge_alike_in_any_order_and_the_latest_word_counts() -> None:
    first, outage = Alert(DOWN, "", 5), Alert(OUTAGE, "", 9)
    lists = [[first], [replace(first, is_sent=True), outage], [replace(first, changed_at=6, is_resolved=True)]]
    for order in permutations(lists):
        assert owed(merged(*order)) == [outage, lists[2][0]]


def test_text_becomes_one_short_line() -> None:
    assert plain("a\r\nb\x1b\u202e\ud800", 100) == "a  b   "
    assert plain("é" * 9, 10) == "ééé..."


def test_paused_targets_are_sent_again_each_day(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "alert_reminder_seconds", 600)
    paused = Problem(Kind.TARGETS_PAUSED, Severity.WARNING, "", "Nothing is sent.", "", "Resume.")
    assert sorted(Sender().see(1300, paused, DOWN)) == ["+node-down", *["+targets-paused"] * 3]


def test_a_part_stays_one_after_a_node_of_release_0_13_has_passed_it_on() -> None:
    part = Alert(DOWN, "", 5, is_sent=True, part_of="/d of n2")
    for first, second in permutations((part, replace(part, part_of=""))):
        assert merged([first], [second]) == {part.key: part}
