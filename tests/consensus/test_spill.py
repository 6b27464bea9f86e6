"""The spill and the log read as one sequence of entries."""

import pytest

from mys3d import limits
from mys3d.consensus.journal import Journal
from mys3d.consensus.spill import Spill
from tests.consensus.disks import SimulatedDisk

ENTRIES = [(b"\0%d" % index, index, 1 + index // 10) for index in range(2, 30)]


@pytest.fixture
def log():
    log = Journal(SimulatedDisk())
    for entry in ENTRIES:
        log.add(*entry)
    log.trim(4)
    return log


@pytest.fixture
def spill(log, monkeypatch):
    """With the entries 5 to 22."""
    monkeypatch.setattr(limits, "spill_page_bytes", 500)
    spill = Spill(log)
    for floor in (12, 22):
        spill.take_over(floor)
        log.trim(floor)
    return spill


def test_every_entry_and_term_is_found_in_a_page_or_in_the_log(spill):
    assert spill.first_index == 4
    assert [spill.between(index, 30)[0] for index in range(5, 30)] == ENTRIES[3:]
    assert [spill.term_at(index) for index in range(4, 30)] == [term for *_, term in ENTRIES[2:]]


def test_a_page_ends_at_its_size_at_a_new_term_and_with_its_trim(spill):
    assert [page.last for page in spill.pages] == [8, 9, 12, 16, 19, 22]


def test_a_page_that_is_only_in_the_file_has_terms_but_no_entries(spill):
    spill.page_of(6).entries = None
    assert [spill.is_unread(index) for index in (4, 6, 9, 25)] == [False, True, False, False]
    assert (spill.between(6, 30), spill.term_at(6)) == ((), 1)


def test_pages_before_a_gap_are_never_sent(spill, log):
    log.trim(24)
    assert spill.first_index == 24
    spill.take_over(26)
    log.trim(26)
    assert (spill.first_index, spill.term_at(24), len(spill.pages)) == (24, 3, 1)
