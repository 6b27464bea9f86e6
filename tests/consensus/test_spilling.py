"""The leader keeps its log in a file for a member that catches up, and drops it when that is of no use."""

import pytest

from mys3d import limits
from mys3d.consensus.identity import JournalForgot
from mys3d.errors import Unavailable
from tests.consensus.disks import RowsScratch
from tests.consensus.test_install import A, B, C, world, write  # noqa: F401 # a fixture

# ruff: noqa: F811 # the fixture

D = "d" * 32


@pytest.fixture(autouse=True)
def small_pages(monkeypatch):
    monkeypatch.setattr(limits, "spill_page_bytes", 400)


def install_late(world):
    """C gets a copy that is older than the leader's log. True: it then catches up without another one."""
    export = world.rows[A].export()
    write(world, 40)
    assert world.nodes[A].raft.log.first_index > 50
    return catches_up(world, export)


def catches_up(world, export):
    assert world.install(C, export)
    world.pump(60)
    return not world.needs_snapshot(C) and world.names(C) == world.names(A)


def test_a_member_gets_what_followed_its_snapshot_and_then_the_file_is_closed(world):
    assert install_late(world)
    assert [file.is_closed for file in world.rows[A].scratches] == [True]
    assert not world.nodes[A].raft.spill.pages and not world.rows[B].scratches


def test_written_entries_leave_the_memory(world):
    write(world, 40)
    pages = world.nodes[A].raft.spill.pages
    assert len(pages) > 10 and all(page.entries is None for page in pages)


def test_spilled_entries_keep_their_terms(world):
    export = world.rows[A].export()
    world.nodes[A].compaction.keep_entries = 100
    world.elect(B)
    world.elect(A)
    write(world, 3)
    world.nodes[A].compaction.keep_entries = 0
    terms = dict(world.log(A))
    world.pump(10)
    spill = world.nodes[A].raft.spill
    assert len({page.term for page in spill.pages}) == 3
    assert {index: spill.term_at(index) for index in terms} == terms
    assert catches_up(world, export)


def test_nothing_is_spilled_for_a_member_that_is_down(world):
    world.kill(C)
    world.pump(round(1.1 * limits.snapshot_idle_seconds / 0.2))
    write(world, 20)
    assert not world.nodes[A].raft.spill.pages and all(file.is_closed for file in world.rows[A].scratches)


def test_a_short_loss_of_the_connection_keeps_the_spill(world):
    export = world.rows[A].export()
    world.cut(A, C)
    write(world, 20)
    world.heal()
    assert catches_up(world, export)


def test_a_node_that_no_longer_leads_drops_its_spill(world):
    write(world, 20)
    world.elect(B)
    assert not world.nodes[A].raft.spill.pages and world.rows[A].scratches[0].is_closed


@pytest.mark.parametrize(("limit", "value"), [("spill_bytes_max", 700), ("spill_pages_max", 4)])
def test_at_a_limit_the_spill_begins_again_and_the_member_needs_another_snapshot(world, monkeypatch, limit, value):
    monkeypatch.setattr(limits, limit, value)
    assert not install_late(world)
    assert all(len(file.data) <= 700 for file in world.rows[A].scratches)
    assert catches_up(world, world.rows[A].export())


def test_a_disk_that_takes_nothing_costs_neither_writes_nor_memory(world, monkeypatch):
    monkeypatch.setattr(limits, "spill_unwritten_bytes_max", 1000)
    world.spill = lambda node: None
    count = len(world.acknowledged)
    write(world, 60)
    assert len(world.acknowledged) == count + 60
    assert sum(page.bytes_count for page in world.nodes[A].raft.spill.pages) < 2000


@pytest.mark.parametrize("method", ["append", "read"])
def test_a_failing_file_costs_only_another_snapshot(world, monkeypatch, method):
    def fail(*_):
        raise Unavailable("the disk is failing")

    monkeypatch.setattr(RowsScratch, method, fail)
    assert not install_late(world)
    assert catches_up(world, world.rows[A].export())


def test_damaged_entries_are_not_sent(world):
    export = world.rows[A].export()
    write(world, 40)
    (file,) = world.rows[A].scratches
    file.data = file.data.replace(b"w30", b"x30")
    assert not catches_up(world, export)
    assert "x30" not in world.names(C) and file.is_closed


def test_members_at_different_places_take_turns_with_a_bounded_number_of_pages(world, monkeypatch):
    monkeypatch.setattr(limits, "spill_pages_cached_max", 1)
    first = world.rows[A].export()
    write(world, 20)
    second = world.rows[A].export()
    write(world, 20)
    world.members = (A, B, C, D)
    for node in (A, B, C):
        world.nodes[node].set_members(world.members)
    world.start(D)
    world.pump(6)
    assert world.install(C, first) and world.install(D, second)
    for _ in range(80):
        world.pump(1)
        assert sum(page.entries is not None for page in world.nodes[A].raft.spill.pages) <= 1
    assert world.names(C) == world.names(D) == world.names(A)


def test_a_member_that_lost_spilled_entries_which_it_acknowledged_is_told(world):
    export = world.rows[A].export()
    write(world, 40)
    assert world.install(C, export)
    works, leader = list(world.disks[C].works), world.nodes[A].raft
    world.pump(8)
    assert world.nodes[C].raft.log.first_index < leader.match_index[C] < leader.log.first_index
    world.kill(C)
    world.disks[C].works = works
    world.start(C)
    with pytest.raises(JournalForgot):
        world.pump(10)


def test_a_file_that_opens_after_the_spill_was_dropped_gets_none_of_its_entries(world, monkeypatch):
    rows, spilling = world.rows[A], world.nodes[A].spilling
    monkeypatch.setattr(world, "spill", lambda node: None)
    write(world, 20)
    spilling.discard()
    type(world).spill(world, A)
    write(world, 20)
    opened_count, scratch = len(rows.scratches), rows.scratch
    monkeypatch.setattr(rows, "scratch", lambda: spilling.discard() or scratch())
    type(world).spill(world, A)
    assert [file.data for file in rows.scratches[opened_count:]] == [b""]


def test_a_backlog_is_kept_while_the_disk_works_it_off(world, monkeypatch):
    monkeypatch.setattr(limits, "spill_unwritten_bytes_max", 1000)
    export, compaction = world.rows[A].export(), world.nodes[A].compaction
    held_index = world.nodes[A].raft.last_applied
    compaction.held_index = lambda: held_index
    write(world, 120)
    compaction.held_index = lambda: None
    write(world, 12)
    assert catches_up(world, export)


def test_a_disk_that_writes_but_falls_ever_further_behind_loses_the_spill(world, monkeypatch):
    monkeypatch.setattr(limits, "spill_unwritten_bytes_max", 1000)
    monkeypatch.setattr(limits, "log_bytes_max", 20_000)
    monkeypatch.setattr(limits, "spill_page_bytes", 1)
    monkeypatch.setattr(world, "spill", lambda node: None)
    spill, compaction = world.nodes[A].raft.spill, world.nodes[A].compaction
    backlogs, before_trim = [], compaction.before_trim

    def write_one_page(floor):
        type(world).spill(world, A)
        before_trim(floor)
        backlogs.append(sum(page.bytes_count for page in spill.unwritten))

    compaction.before_trim = write_one_page
    write(world, 400)
    assert limits.log_bytes_max < max(backlogs) < 1.5 * limits.log_bytes_max
