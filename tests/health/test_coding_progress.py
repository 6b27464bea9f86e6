"""A change is done only when the plan reflects it and the shards are in their places."""

from dataclasses import replace

from mys3d.admin.topology.plans import progress_of
from mys3d.health.coding_progress import coding_blockers, coding_work, shard_bytes_left
from mys3d.health.problems import problems_of
from mys3d.model.body import Unfound
from mys3d.model.shards import Goal
from mys3d.ports.shards import CodingStatus
from tests.admin.coded_setups import OFF, ON, TB, hardware, planned, with_answer, with_directory, without
from tests.messages.sentences import sentences
from tests.reports import coded, survive

PLANNING = ["the places of the shards are being planned"]


def work(state):
    return list(map(str, coding_work(state)))


def test_it_waits_for_the_planner_until_the_plan_reflects_settings_and_disks():
    state = planned(3, 1, 1)
    assert work(state) == work(hardware([4], [4], [4], survived=2, coding=ON)) == []
    assert work(replace(state, plan=None)) == PLANNING
    assert work(replace(state, settings=survive(2, erasure_coding=ON))) == PLANNING
    assert work(replace(state, settings=survive(1, erasure_coding=OFF))) == PLANNING
    assert work(with_directory(state, "n2d1", is_leaving=True)) == PLANNING
    assert work(with_answer(state, "n2", disk=hardware([4], [4, 4]).answers["n2"].disk)) == PLANNING


def test_it_waits_for_shards_that_move_or_are_repaired_and_not_for_the_conversion():
    state = with_answer(planned(3, 1, 1), "n2", coding=CodingStatus(1, bytes_coming=5000, bytes_to_convert=TB))
    assert work(state) == []
    moving = replace(state, plan=replace(state.plan, awaited={"n2": frozenset({1})}))
    assert (work(moving), shard_bytes_left(moving)) == (["n2 receives 5.0 KB of shards"], 5000)
    lacking = with_answer(state, "n3", coding=CodingStatus(1, shards_missing=1, bytes_missing=7000))
    assert work(lacking) == ["n3 repairs 7.0 KB of shards"]


def test_it_waits_for_the_conversion_back():
    state = planned(3, 1, 1)
    state = replace(state, settings=survive(1), plan=replace(state.plan, goal=Goal.COPIES))
    assert work(state) == ["1.0 TB of objects are converted back to copies"]
    blocked = with_answer(state, "n2", coding=CodingStatus(1, conversion_obstacle="n3 is full"))
    assert (work(blocked), list(map(str, coding_blockers(blocked)))) == ([], ["n2: n3 is full"])


def test_what_needs_a_person_ends_the_wait():
    state = with_directory(planned(3, 1, 1), "n2d1", is_leaving=True)
    blocked = with_answer(state, "n1", coding=CodingStatus(1, planning_obstacle="no room"))
    assert (work(blocked), list(map(str, coding_blockers(blocked)))) == ([], ["no room"])
    assert list(map(str, coding_blockers(without(state, "n3")))) == ["n3 does not answer: mys3d status"]


def test_a_disk_whose_shards_cannot_move_is_not_being_emptied():
    state = with_directory(planned(3, 1, 1), "n2d1", is_leaving=True)
    usage = state.answers["n2"].disk
    second = replace(usage.directories[0], id="n2d2", path="/d2/blobs", device=2, disk="d2", is_leaving=False)
    state = with_answer(state, "n2", disk=replace(usage, directories=(*usage.directories, second)))
    assert "n2 empties the disk /d1" in sentences(progress_of(state, ["n2"]).waits_for)
    blocked = progress_of(with_answer(state, "n1", coding=CodingStatus(1, planning_obstacle="no room")), ["n2"])
    assert "n2 empties the disk /d1" not in sentences(blocked.waits_for) and "no room" in sentences(blocked.obstacles)


def test_an_unreadable_coded_blob_does_not_hide_the_repair_of_a_copy():
    state = with_answer(planned(3, 1, 1), "n2", blobs_missing=1, unfound=(Unfound(b"d", 1, 5),), coded_unfound_count=1)
    assert "n2 fetches 1 blob from other nodes" in sentences(progress_of(state, ["n2"]).waits_for)
    assert "copies-coming" in [each.template for each in problems_of(state, 0)]


def test_after_a_disk_has_failed_it_says_what_the_rebuild_waits_for():
    (waiting,) = work(coded(1, 4, 16, 2, out=["n1d1"]))
    assert waiting.startswith("the rebuild of shards waits up to ") and waiting.endswith(" n1:/d1/blobs to return")
    stuck = coded(1, 4, 16, 2, out=["n1d1", "n1d2"])
    assert work(stuck) == [] and next(map(str, coding_blockers(stuck))).startswith("too few disks work")
