"""A disk or node that works is given up only if the shards can do without it."""

from dataclasses import replace

import pytest

from mys3d.admin.topology.capacity import Configured
from mys3d.admin.topology.disk_changes import _Change, _plan, _with_last_shards
from mys3d.admin.topology.growth import shrinking
from mys3d.admin.topology.plans import setup_of
from mys3d.admin.topology.replanning import notes_on_shards
from mys3d.errors import Rejected
from mys3d.health.space import usable_bytes, usable_for_copies
from mys3d.model.shards import Goal
from tests.admin.coded_setups import TB, all_coded, planned, with_directory, without
from tests.messages.sentences import sentences


def removal(state, number):
    return _Change("", None, removed=state.answers["n1"].disk.directories[number - 1])


def test_a_drain_is_refused_if_no_code_keeps_the_promise():
    state = planned(3, 1, 2)
    with pytest.raises(Rejected, match=r"without n3, erasure coding cannot keep survive 2: .*--no-erasure-coding"):
        shrinking(state, state.members[2], all_coded(1))
    lost = shrinking(without(state, "n3"), state.members[2], all_coded(1), is_lost=True)
    assert any("converted back to copies" in note for note in sentences(lost.notes))


@pytest.mark.slow
def test_a_drain_moves_shards_and_must_fit():
    state = planned(4, 1, 1)
    rest = shrinking(state, state.members[3], all_coded(1))
    assert "the erasure code is then 8+4 instead of 8+3" in sentences(rest.notes)
    assert 11 / 32 * TB <= rest.copied_bytes <= 0.6 * TB
    with pytest.raises(Rejected, match=r"without n4, the 10\.0 TB of objects do not fit: .* delete 2\.4 TB"):
        shrinking(state, state.members[3], all_coded(10))
    lost = shrinking(without(state, "n4"), state.members[3], all_coded(10), is_lost=True)
    assert "the protection is restored only when you add a disk or machine, or delete 2.4 TB" in sentences(lost.notes)


@pytest.mark.slow
def test_the_removal_of_a_disk_moves_shards_and_must_fit():
    state = planned(1, 4, 1)
    plan = _plan(state, Configured(), removal(state, 4), all_coded(1))
    assert (plan.usable_after_bytes, plan.lowers) == (8 * TB, ())
    assert plan.copied_bytes >= 11 / 32 * TB
    with pytest.raises(Rejected, match="do not fit"):
        _plan(state, Configured(), removal(state, 4), all_coded(10))


def test_a_failed_disk_does_not_excuse_the_removal_of_one_that_works():
    state = with_directory(planned(1, 3, 1), "n1d1", offline="EIO")
    with pytest.raises(Rejected, match="erasure coding cannot keep survive 1"):
        _plan(state, Configured(), removal(state, 2), all_coded(1))


def test_a_failed_disk_with_the_last_shards_is_given_up_only_on_request():
    one = with_directory(planned(1, 3, 1), "n1d1", offline="EIO")
    assert not _with_last_shards(one, removal(one, 1), False).notes
    two = with_directory(one, "n1d2", offline="EIO")
    with pytest.raises(Rejected, match=r"up to 100 % of the erasure-coded data .* --accept-data-loss"):
        _with_last_shards(two, removal(two, 1), False)
    assert "stays unreadable" in str(_with_last_shards(two, removal(two, 1), True).notes[0])


def test_free_space_ends_with_the_first_disk_of_the_plan():
    state = planned(1, 3, 1)
    assert (usable_bytes(state), usable_for_copies(state)) == (8 * TB, 6 * TB)
    assert usable_bytes(with_directory(state, "n1d2", room_bytes=TB)) == 2 * TB
    failed = with_directory(state, "n1d2", offline="EIO")
    assert usable_bytes(failed) == usable_for_copies(failed) == 4 * TB


def test_free_space_is_that_for_copies_while_a_node_of_the_plan_is_down():
    state = without(planned(3, 1, 1), "n3")
    assert usable_bytes(state) == usable_for_copies(state) == 4 * TB


@pytest.mark.slow
def test_the_removal_of_one_of_two_failed_disks_promises_no_rebuild():
    state = with_directory(with_directory(planned(1, 4, 2), "n1d1", offline="EIO"), "n1d2", offline="EIO")
    plan = _plan(state, Configured(), removal(state, 1), all_coded(1))
    assert str(plan.survives).startswith("no failure") and (plan.usable_after_bytes, plan.lowers) == (4 * TB, ())
    assert any("nothing is rebuilt until" in note for note in sentences(plan.notes))


@pytest.mark.parametrize(("has_blobs", "words"), [(True, "erasure-coded again"), (False, "then begins")])
def test_coding_that_has_paused_is_not_said_to_begin(has_blobs, words):
    after = setup_of(planned(1, 4, 2))
    before = replace(after, coded=replace(after.coded, goal=Goal.NONE, has_blobs=has_blobs))
    assert words in str(next(notes_on_shards(before, after, all_coded(1))))


@pytest.mark.slow
@pytest.mark.parametrize(("share", "is_lower"), [(1, False), (0.97, True)])
def test_a_replacement_that_survives_fewer_disks_says_why(share, is_lower):
    state = planned(3, 2, 1)
    old = state.answers["n1"].disk.directories[1]
    new = replace(old, path="/new/blobs", id="new", disk="new", device=9, room_bytes=int(old.room_bytes * share))
    plan = _plan(state, Configured(), _Change("", None, [new], old), all_coded(1))
    reasons = [note for note in sentences(plan.notes) if "up to 3 of an object's 8+4 shards; only survive 1" in note]
    assert plan.survives_fewer_disks == bool(reasons) == is_lower
