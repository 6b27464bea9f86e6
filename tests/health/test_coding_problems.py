"""What a status says of shards."""

from dataclasses import replace

from msgspec import structs

from mys3d.duties.repair.progress import SHARDS
from mys3d.health.problems import problems_of, troubles_of
from mys3d.health.troubles import Trouble
from mys3d.messages import Message
from mys3d.model.problems import by_urgency
from mys3d.model.shards import Goal, Slot
from mys3d.registry.coding_plans import bits_of
from mys3d.runtime.countdown import Remaining
from tests.coding import rotating
from tests.messages.nonsense import nonsense
from tests.reports import coded, disk, moving_to

NO_PLAN = {"n1": {"planning_obstacle": "too few disks remain: add a disk"}}
NOTHING = {}


def found(state):
    return {each.template: each for each in by_urgency(problems_of(state, 0))}


def troubles(state):
    return troubles_of(state, problems_of(state, 0))


def test_a_conversion_or_a_rebalance_that_runs_is_no_problem():
    state = coded(
        3, 4, 12, 1, coding={"n2": {"bytes_to_convert": 9, "bytes_coming": 9, "conversion_obstacle": "a rebalance"}}
    )
    assert found(moving_to(state, state.plan.base, "n2")) == {}


def test_work_that_waits_is_a_warning():
    state = coded(3, 4, 12, 1, coding=NO_PLAN | {"n2": {"conversion_obstacle": "a"}, "n3": {"repair_obstacle": "b"}})
    assert found(state).keys() == {"shard-plan-blocked", "conversion-retried", "shard-moves-retried"}
    assert troubles(state) == ()


def test_missing_and_unchecked_shards_degrade_the_cluster():
    lacking = {"shards_missing": 3, "bytes_missing": 3000}
    state = coded(
        3, 4, 12, 1, coding={"n1": {"is_checking": True}, "n2": lacking, "n3": lacking | {"repair_obstacle": "full"}}
    )
    assert troubles(state) == (Trouble.SHARDS_MISSING, Trouble.SHARDS_CHECKING)
    assert found(state)["shards-coming"].remedy == "Wait while they are rebuilt on n2."
    assert found(state)["shards-blocked-retried"].text == "Missing shards that n3 cannot rebuild: 3 (3.0 KB)."


def test_the_shards_of_a_failed_disk_are_rebuilt_or_need_another_disk():
    state = coded(1, 6, 12, 2, out=["n1d6"])
    assert (
        found(state)["shards-away-disk"].text
        == "Pieces of large objects (about 2048 shards) are out of reach, on n1:/d6/blobs."
    )
    others = [place for place in state.plan.places if place.directory != "n1d6"]
    assert found(moving_to(state, rotating(others, 14), "n1")).keys() == {"shards-rebuilding", "disk-offline"}
    stuck = found(coded(1, 6, 12, 2, out=["n1d6"], coding=NO_PLAN))
    assert stuck.keys() == {"shards-away-disk-no-plan", "disk-offline-needed"}
    assert "add a disk" in stuck["shards-away-disk-no-plan"].remedy


def test_a_directory_that_its_node_has_forgotten_keeps_the_cluster_degraded():
    state = coded(1, 6, 12, 2)
    answer = state.answers["n1"]
    state = replace(state, answers={"n1": replace(answer, disk=disk(*answer.disk.directories[:5]))})
    assert troubles(state) == (Trouble.SHARDS_AWAY,)
    assert found(state)["shards-away-disk"].text.endswith("out of reach, on a former disk of n1.")


def test_unreadable_objects_name_what_brings_them_back():
    state = coded(3, 4, 12, 1, down=[3], out=["n2d4"])
    problem = found(state)["shards-unreadable"]
    assert "About 100 %" in problem.text and ": n2:/d4/blobs, n3." in problem.remedy
    assert Trouble.UNREADABLE in troubles(state)
    assert "shards-unreadable" not in found(coded(3, 4, 12, 1, down=[3]))


def test_a_promise_that_the_shards_do_not_keep_has_the_remedy_of_its_state():
    state = coded(3, 4, 12, 1)
    raised = replace(state, settings=structs.replace(state.settings, survive=2))
    moving = moving_to(replace(raised, plan=replace(state.plan, survive=2)), coded(3, 4, 15, 2).plan.base, "n2")
    leaving = replace(raised, plan=replace(state.plan, goal=Goal.COPIES))
    names = [list(found(each)) for each in (raised, moving, leaving)]
    assert names == [["survive-unmet"], ["survive-unmet-moving"], ["survive-unmet-converting"]]


def test_two_directories_that_have_come_onto_one_disk_break_the_promise():
    state = coded(1, 6, 12, 2)
    *others, last = state.answers["n1"].disk.directories
    state = replace(state, answers={"n1": replace(state.answers["n1"], disk=disk(*others, replace(last, disk="d5")))})
    assert troubles(state) == (Trouble.SURVIVE_UNMET,)


def test_a_zone_with_too_many_shards_is_a_risk_even_without_many_votes():
    assert found(coded("aaabb", 1, 10, 1))["zone-shards"].subject == "b"


def test_each_wait_of_the_conversion_has_its_remedy_and_one_that_has_ended_is_no_problem():
    def waits(why, **others):
        state = coded(3, 4, 12, 1, coding={"n1": {"conversion_obstacle": why}}, **others)
        return [name for name in found(state) if name.startswith("conversion")]

    assert waits("n2 has too little free space") == ["conversion-full"]
    assert waits("n2 is nearly full, until the space of converted data is free") == ["conversion-in-steps"]
    assert waits("n2 does not answer", down=[2]) == ["conversion-blocked"]
    assert waits("n2 does not answer") == waits("shards are being rebalanced") == []
    with nonsense():
        assert waits(str(Message("blobs.full", path="n2"))) == ["conversion-full"]
        assert waits(str(Message("shards.room-coming", place="n2"))) == ["conversion-in-steps"]
        assert waits(str(Message("shards.node-silent", node="n2"))) == []


def test_the_advice_to_recover_says_that_coded_data_needs_the_other_disks():
    assert "disks of the other nodes" in found(coded(3, 4, 12, 1, down=[2, 3]))["no-majority-coded"].risk


def test_a_wrong_shard_degrades_the_cluster_and_counts_as_missing_on_its_holder():
    bits = {"n2d1": bits_of([0])}
    state = coded(3, 4, 12, 1, coding={"n1": {"suspects_count": 1, "wrong_holders": ("n2",), "wrong": bits}})
    assert troubles(state) == (Trouble.SHARDS_WRONG,)
    assert found(state)["shards-wrong"].remedy.endswith(": n2.")
    lacking = coded(3, 4, 12, 1, coding={"n2": {"lacking": bits}})
    assert state.shards.spreads == lacking.shards.spreads != coded(3, 4, 12, 1).shards.spreads
    undecodable = coded(3, 4, 12, 1, coding={"n1": {"suspects_count": 1, "undecodable_count": 1}})
    assert found(undecodable).keys() == {"shards-undecodable"}


def test_a_blob_that_cannot_be_decoded_does_not_hide_the_wrong_shards_of_others():
    both = found(coded(3, 4, 12, 1, coding={"n1": {"suspects_count": 3, "undecodable_count": 1}}))
    assert {each.kind: each.values["count"] for each in both.values()} == {
        "shards-undecodable": "1",
        "shards-wrong": "2",
    }


def test_rebuilt_shards_that_cannot_be_reported_are_readable():
    def after(remaining=NOTHING, **coding):
        state = coded(1, 5, 16, 2, out=["n1d1", "n1d2", "n1d3"], coding={"n1": coding})
        old, places = rotating(state.plan.places[:4], 16), state.plan.places
        answers = {"n1": replace(state.answers["n1"], remaining=remaining)}
        state = replace(state, plan=replace(state.plan, base=old, target=old), answers=answers)
        return moving_to(state, rotating([places[0], places[4], *places[2:4]], 16), "n1")

    assert "shards-unreadable" not in found(after())
    assert Trouble.SHARDS_AWAY in troubles(after())
    counting = {SHARDS: Remaining(1, is_counting=True)}
    for unsure in (after(bytes_coming=1), after(is_checking=True), after(counting), after(None)):
        assert "shards-unreadable" in found(unsure)


def test_a_node_that_has_reported_and_lost_its_new_shards_since_makes_nothing_readable():
    """Seven old shards remain, and the eighth was rebuilt on n1d3. The move waits for n2, which is down."""

    def problems(**report):
        state = coded(3, 3, 12, 1, out=["n1d1"], down=[2], coding={"n1": report})
        places = {each.directory: each for each in state.plan.places}
        rows = ([first, *["n1d2"] * 3, *[second, "n3d1"] * 4] for first, second in (("n1d1", "n2d1"), ("n1d3", "n2d2")))
        base, target = ((tuple(Slot(n, places[name]) for n, name in enumerate(row)),) * 1024 for row in rows)
        plan = replace(state.plan, base=base, target=target, awaited={"n2": frozenset(range(1024))})
        return found(replace(state, plan=plan))

    assert "shards-unreadable" not in problems()
    assert "shards-unreadable" in problems(bytes_coming=10**9) and "shards-unreadable" in problems(is_checking=True)
