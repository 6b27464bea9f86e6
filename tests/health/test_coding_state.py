"""Which shards count, and what follows for the figures and for a stop."""

from dataclasses import replace

import pytest
from msgspec import structs

from mys3d.admin.monitoring.status import cluster_status, sentence_of
from mys3d.admin.topology.members import stop_verdict
from mys3d.health.reports import machines_survived, tolerance_of
from mys3d.health.troubles import Trouble
from mys3d.model.shards import CodedTotals, Goal
from mys3d.registry.coding_plans import bits_of
from tests.admin.coded_setups import ON, hardware, with_directory
from tests.coding import add_disks, content, put_coded, put_copies, rotating, set_plan
from tests.reports import coded, moving_to, reports


def sentence(state):
    return str(sentence_of(state, tolerance_of(state)))


def test_shards_lower_what_three_copies_would_survive():
    assert tolerance_of(reports(3)).nodes_without_loss == 2
    found = tolerance_of(coded(3, 1, 12, 1))
    assert (found.nodes, found.nodes_without_loss, found.disks_without_loss, found.failures_without_loss) == (1,) * 4
    assert sentence(coded(1, 6, 12, 2)) == "can lose 2 disks"


def test_the_only_disk_with_metadata_takes_all_shards_of_its_node():
    assert [tolerance_of(coded(3, 4, 15, 2, mirrors=count)).failures_without_loss for count in (1, 2)] == [1, 2]


@pytest.mark.parametrize(
    "doubt",
    [
        {"coding": {"n3": {"is_checking": True}}},
        {"coding": {"n3": {"plan_number": 0}}},
        {"coding": {"n3": {"lacking": {"n3d2": bits_of([1023])}, "shards_missing": 1}}},
        {"out": ["n3d4"]},
    ],
)
def test_no_other_node_may_stop_while_shards_are_in_doubt(doubt):
    state = coded(3, 4, 12, 1, **doubt)
    assert (tolerance_of(state).nodes, machines_survived(state)) == (0, 0)
    assert [stop_verdict(state, name).reasons for name in ("n2", "n3")] == [(Trouble.SHARDS_NEEDED,), ()]
    assert sentence(state).startswith("cannot lose a node: shards are")


def test_a_node_that_lags_does_not_count():
    assert stop_verdict(coded(6, 1, 10, 1, late=[6]), "n5").reasons == (Trouble.SHARDS_NEEDED,)


def test_shards_count_from_the_moment_at_which_blobs_may_be_coded():
    empty = replace(coded(3, 1, 12, 1, coding={"n3": {"plan_number": 0}}), coded=CodedTotals())
    assert (tolerance_of(empty).nodes_without_loss, empty.coding.unchecked) == (1, ())
    assert tolerance_of(replace(empty, plan=replace(empty.plan, goal=Goal.COPIES))).nodes_without_loss == 2


def test_a_rebalance_counts_with_the_old_places():
    state = moving_to(coded(6, 1, 10, 1), coded(6, 1, 12, 2).plan.base, "n2")
    assert sentence(state) == "can lose 1 node; shards are being rebalanced"
    assert (state.coding.parity_shards, state.coding.target_parity_shards, state.coding.move_percent) == (2, 4, 50)


def test_a_setting_without_effect_says_why():
    assert reports(3).coding is None
    on = hardware([4], [4], [4], survived=2, coding=ON)
    old = replace(on, members=(structs.replace(on.members[0], level=2), *on.members[1:]))
    zero = replace(on, settings=structs.replace(on.settings, survive=0))
    state = coded(3, 1, 12, 1)
    level = replace(state, plan=replace(state.plan, goal=Goal.NONE))
    blocked = replace(coded(3, 1, 12, 1, coding={"n1": {"planning_obstacle": "add a disk"}}), plan=level.plan)
    found = [each.coding.idle for each in (on, old, zero, level, blocked, state)]
    assert found == ["no-saving", "old-software", "survive-0", "no-saving", "blocked", ""]
    assert with_directory(on, "n3d1", id="").coding.idle == "old-software"


def test_it_is_not_called_useless_before_the_planner_has_acted():
    state = coded(3, 1, 12, 1)
    back_on = replace(state, plan=replace(state.plan, goal=Goal.COPIES))
    assert hardware([4], [4], [4], survived=1, coding=ON).coding.idle == back_on.coding.idle == "planning"


async def test_a_coded_blob_is_not_under_replicated_while_a_node_is_down(make_grid):
    grid = await make_grid(3)
    await set_plan(grid, rotating(add_disks(grid, 1, 1, 1), 12), 1)
    await put_coded(grid, "large", content(1)[1])
    await put_copies(grid, "small", b"a", b"b")
    grid.network.partition(grid.ids[2])
    status = await cluster_status(grid[0].ports, grid[0].missing, grid[0].scrub)
    assert (status.copies.missing_blobs, status.coding.coded_blobs, status.coding.shards_away) == (2, 1, 4)
    assert (status.nodes[0].coding.shards_count, status.nodes[0].disks[0].shards_count) == (4, 4)
