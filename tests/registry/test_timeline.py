"""Backups and recoveries leave traces that only the states after them have."""

import pytest

from mys3d import limits
from mys3d.model.names import Instant, LogIndex, Term
from mys3d.model.timeline import Recovery, Stage
from mys3d.registry import entries
from mys3d.registry.memory import MemoryRows
from mys3d.registry.outcomes import Moment
from mys3d.registry.timeline import NoteBackup, check_timeline, note_recovery, timeline
from mys3d.registry.transaction import Overlay


def note(rows: Overlay, token: str, term: int, index: int) -> None:
    entries.put_applied(rows, LogIndex(index), Term(term))
    NoteBackup(token).apply(rows, Moment(LogIndex(index), Instant(0)))


def test_a_term_keeps_the_token_of_its_first_backup_and_the_index_of_its_last() -> None:
    rows = Overlay(MemoryRows())
    for step in (("a", 1, 5), ("b", 1, 9), ("c", 3, 12)):
        note(rows, *step)
    assert timeline(rows).stages == (Stage("a", 1, 9), Stage("c", 3, 12))
    assert not list(check_timeline(rows))
    note(rows, "d", 4, 2)
    assert list(check_timeline(rows))


def test_only_the_latest_stages_and_recoveries_are_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "timeline_stages_max", 2)
    monkeypatch.setattr(limits, "timeline_recoveries_max", 1)
    rows = Overlay(MemoryRows())
    for term in (1, 2, 3):
        note(rows, f"t{term}", term, 10 * term)
        note_recovery(rows, f"n{term}")
    assert [each.token for each in timeline(rows).stages] == ["t2", "t3"]
    assert timeline(rows).recoveries == (Recovery(3, 30, "n3"),)
    assert timeline(rows).has_forgotten(Stage("t1", 1, 10)) and not timeline(rows).has_forgotten(Stage("x", 2, 20))
