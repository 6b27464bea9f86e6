"""Erasure coding is switched with a plan, and only where the objects fit and the promise is kept."""

from dataclasses import replace

import msgspec
import pytest

from mys3d.admin import calls
from mys3d.admin.topology.cluster import settings
from mys3d.admin.topology.plans import Stored
from mys3d.admin.topology.survive import plan_survive, set_survive
from mys3d.errors import Reason, Rejected
from mys3d.registry import queries
from tests.admin.coded_setups import OFF, ON, TB, all_coded, hardware, planned, with_directory
from tests.messages.sentences import sentences

SOME = Stored(1000, 2 * TB, TB)


def refusal(state, failures, coding, stored=SOME):
    with pytest.raises(Rejected) as raised:
        plan_survive(state, stored, failures, coding)
    assert raised.value.reason is Reason.DISKS_UNFIT
    return raised.value.detail


def test_the_plan_compares_space_protection_repair_and_risk():
    plan = plan_survive(hardware([4], [4], [4]), SOME, 1, ON)
    before, after = plan.coding.before, plan.coding.after
    assert (plan.usable_before_bytes, plan.usable_after_bytes) == (4 * TB, 8 * TB)
    assert (before.code, after.code, plan.coding.usable_small_bytes) == ("", "8+4", 4 * TB)
    assert plan.copied_bytes == 1.5 * TB
    assert "machines that may fail without loss of data: 1 instead of 2" in sentences(plan.lowers)
    assert before.loss_chance < after.loss_chance < after.blob_loss_chance
    assert before.repair_seconds_most < after.repair_seconds_most
    assert all(
        any(words in note for note in sentences(plan.notes))
        for words in ("backup", "less durable", "cross the network")
    )


@pytest.mark.slow
def test_what_cannot_work_is_refused_with_a_remedy():
    three = hardware([4], [4], [4])
    assert "`mys3d survive 1 --erasure-coding`" in refusal(three, 0, ON)
    assert "`mys3d survive 2 --erasure-coding`" in refusal(hardware([4] * 4), 0, ON)
    assert refusal(hardware([4]), 0, ON).endswith("add a second disk or machine first")
    old = (*three.members[:2], msgspec.structs.replace(three.members[2], level=2))
    assert refusal(replace(three, members=old), 1, ON).startswith("the software of n3 does not know erasure coding")
    assert refusal(hardware([4], [4], [4], down=[3]), 1, ON).startswith("n3 does not answer")
    assert refusal(hardware([4, 4]), 2, ON) == (
        "no erasure code survives 2 failures on 1 machine with 2 disks in service: add a disk or machine, "
        "or choose `mys3d survive 1 --erasure-coding`"
    )


@pytest.mark.slow
def test_where_nothing_is_saved_it_says_so_and_lowers_nothing():
    plan = plan_survive(hardware([4], [4], [4]), SOME, 2, ON)
    assert "saves no space here" in str(plan.action)
    assert (plan.usable_after_bytes, plan.copied_bytes, plan.lowers) == (4 * TB, 0, ())
    assert "with less protection, about 8.0 TB would be usable: `mys3d survive 1 --erasure-coding`" in sentences(
        plan.notes
    )


@pytest.mark.parametrize(("failures", "coding"), [(1, OFF), (0, None)])
def test_going_back_is_refused_if_the_copies_do_not_fit(failures, coding):
    state = planned(3, 1, 1)
    assert refusal(state, failures, coding, all_coded(5)) == (
        "5.0 TB of objects do not fit as copies: add a disk or machine first, or delete 1.2 TB"
    )
    plan = plan_survive(state, all_coded(1), failures, coding)
    assert (plan.copied_bytes, plan.usable_after_bytes, plan.coding.after.code) == (3 * TB, 4 * TB, "")


def test_it_can_be_taken_back_on_full_disks_while_nothing_is_coded():
    assert not plan_survive(planned(3, 1, 1), Stored(1000, 4 * TB, 4 * TB), 1, OFF).copied_bytes


@pytest.mark.slow
def test_more_parity_must_fit_and_less_lowers_the_protection():
    assert "do not fit as shards" in refusal(planned(4, 1, 1), 2, None, all_coded(10))
    assert plan_survive(planned(4, 1, 1), all_coded(7), 2).coding.after.code == "8+8"
    assert plan_survive(planned(4, 1, 2), all_coded(7.9), 1).lowers


@pytest.mark.slow
def test_parity_may_fit_where_further_copies_would_not():
    state, stored = hardware([4] * 6, survived=1), Stored(1000, 11 * TB, 11 * TB)
    assert "do not fit" in refusal(state, 2, None, stored)
    assert plan_survive(state, stored, 2, ON).coding.after.code == "8+4"


async def test_only_the_call_with_the_plan_switches_it(make_grid):
    node = (await make_grid(1))[0]
    parts = node.ports, node.missing, node.scrub
    node.blobs.usage = lambda: hardware([4, 4, 4]).answers["n1"].disk
    with pytest.raises(Rejected, match="needs survive 1 or 2: `mys3d survive 1 --erasure-coding`"):
        await settings(*parts, calls.Settings(erasure_coding=ON))
    with pytest.raises(Rejected, match="confirm: mys3d survive 1 --erasure-coding"):
        await settings(*parts, calls.Settings(survive=1, erasure_coding=ON))
    await set_survive(*parts, calls.Survive(1, dry_run=False, erasure_coding=ON))
    with pytest.raises(Rejected, match="confirm: mys3d survive --no-erasure-coding"):
        await settings(*parts, calls.Settings(erasure_coding=OFF))
    with pytest.raises(Rejected, match="survive 0 changes the erasure coding"):
        await settings(*parts, calls.Settings(survive=0))
    await settings(*parts, calls.Settings(survive=1, erasure_coding=ON))
    found = queries.settings(node.ports.registry.view())
    assert (found.survive, found.erasure_coding) == (1, ON)


def test_software_that_has_the_level_and_knows_no_shards_is_refused():
    state = with_directory(hardware([4], [4], [4]), "n3d1", id="")
    assert refusal(state, 1, ON).startswith("the software of n3 does not know erasure coding")


def test_what_is_survived_now_is_not_what_the_plan_of_the_shards_promises():
    plan = plan_survive(with_directory(planned(3, 1, 1), "n3d1", offline="EIO"), all_coded(1), 1)
    assert str(plan.coding.before.survives).startswith("no failure")
