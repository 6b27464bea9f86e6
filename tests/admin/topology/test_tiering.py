"""Disk tiering is switched with a plan that says what moves, and what the SSDs are enough for."""

from dataclasses import replace

import msgspec
import pytest

from mys3d.admin import calls
from mys3d.admin.topology.cluster import settings
from mys3d.admin.topology.plans import Stored, setup_of
from mys3d.admin.topology.replanning import replanned
from mys3d.admin.topology.tiering import plan_tiering, set_tiering, tiering
from mys3d.config.cluster_settings import DiskTiering
from mys3d.errors import Rejected
from mys3d.health.coding_progress import coding_work
from mys3d.health.space import usable_bytes
from mys3d.model.shards import CodedTotals, CodingPlan, Goal
from tests.admin import coded_setups
from tests.admin.coded_setups import TB, all_coded, hardware, with_answer, with_directory, without

ON, OFF = DiskTiering.ON, DiskTiering.OFF


def mixed(hard_disks, ssds, survived=1, coding=coded_setups.OFF):
    state = hardware([*hard_disks, *ssds], survived=survived, coding=coding)
    for number, size in enumerate([*hard_disks, *ssds], 1):
        kind = "hdd" if number <= len(hard_disks) else "ssd"
        state = with_directory(state, f"n1d{number}", disk_class=kind, size_bytes=int(size * TB))
    return state


def notes(plan) -> list[str]:
    return [each.id.removeprefix("tiering.") for each in plan.notes]


@pytest.mark.parametrize(
    ("hard_disks", "ssds", "said"),
    [
        ([4, 4], [1, 1], ["enough-ssds", "mirrors-move", "last-mirror-moves"]),
        ([4, 4], [1], ["few-ssds", "mirrors-move"]),
        ([4], [1, 1], ["enough-ssds", "few-hard-disks", "mirrors-move", "last-mirror-moves"]),
        ([4, 4], [], ["no-mixed-node"]),
    ],
)
def test_the_plan_says_what_the_disks_are_enough_for_and_lowers_nothing(hard_disks, ssds, said) -> None:
    plan = plan_tiering(mixed(hard_disks, ssds), Stored(), ON)
    assert (notes(plan), plan.lowers, plan.tolerance.disks_without_loss) == (said, (), 1)


def test_the_plan_counts_the_copies_that_change_their_tier() -> None:
    state = with_directory(mixed([4, 3], [1, 1]), "n1d1", held_bytes=TB)  # the SSDs have a fifth of the capacity
    plan = plan_tiering(state, Stored(1000, TB // 2, 4 * TB // 10), ON)
    assert plan.copied_bytes == pytest.approx(0.2 * TB * 0.8 + 0.8 * TB * 0.2)


def test_an_ssd_without_room_is_named() -> None:
    assert (
        notes(plan_tiering(with_directory(mixed([4, 4], [1, 1]), "n1d3", room_bytes=TB // 10), Stored(), ON))[0]
        == "ssds-full"
    )


def test_free_and_usable_space_count_only_what_the_tiers_can_take() -> None:
    state = mixed([10, 10], [1])
    plan = plan_tiering(state, Stored(), ON)
    assert (plan.usable_before_bytes, plan.usable_after_bytes) == (10.5 * TB, 10 * TB)
    usage = replace(state.answers["n1"].disk, is_tiered=True)
    assert (usable_bytes(state), usable_bytes(with_answer(state, "n1", disk=usage))) == (10.5 * TB, 10 * TB)


def test_it_is_refused_for_old_software_unknown_disks_and_too_little_room() -> None:
    three = hardware([4], [4], [4])
    old = (*three.members[:2], msgspec.structs.replace(three.members[2], level=3))
    for state, stored, words in (
        (replace(three, members=old), Stored(), "the software on n3 does not know disk tiering"),
        (without(three, "n2"), Stored(), "n2 does not answer"),
        (mixed([10], [1, 1]), Stored(1, 3 * TB // 2), "more than would fit afterwards"),
    ):
        with pytest.raises(Rejected, match=words):
            plan_tiering(state, stored, ON)


@pytest.mark.slow
def test_the_plan_counts_the_shards_that_leave_the_ssds_and_the_progress_waits_for_them() -> None:
    state = mixed([4] * 3, [2, 2], coding=coded_setups.ON)
    table = replanned(state, setup_of(state)).coded.table
    state = replace(state, plan=CodingPlan(1, 1, Goal.SHARDS, table, table, {}), coded=CodedTotals(250_000, TB))
    plan = plan_tiering(state, all_coded(1), ON)
    assert plan.usable_after_bytes == 8 * TB < plan.usable_before_bytes and plan.copied_bytes > TB / 4
    with pytest.raises(Rejected, match="more than would fit"):
        plan_tiering(state, all_coded(9), ON)
    switched = replace(state, settings=msgspec.structs.replace(state.settings, disk_tiering=ON))
    assert [[work.id for work in coding_work(each)] for each in (state, switched)] == [[], ["shards.planning"]]


async def test_only_the_call_with_the_plan_changes_the_setting(make_grid) -> None:
    node = (await make_grid(1))[0]
    parts = node.ports, node.missing, node.scrub
    with pytest.raises(Rejected, match="mys3d disk tiering on"):
        await settings(*parts, calls.Settings(disk_tiering=ON))
    assert not (await set_tiering(*parts, calls.SetTiering(ON))).is_begun
    assert (await tiering(*parts)).state is OFF
    assert (await set_tiering(*parts, calls.SetTiering(ON, dry_run=False))).is_begun
    assert (await settings(*parts, calls.Settings(disk_tiering=ON)))["disk_tiering"] is ON
