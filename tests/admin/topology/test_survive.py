"""`survive` is raised only where the disks can keep it, and lowered only with a plan."""

from dataclasses import replace

import msgspec
import pytest

from mys3d.admin import calls
from mys3d.admin.topology.cluster import settings
from mys3d.admin.topology.plans import Stored
from mys3d.admin.topology.survive import plan_survive, protection, protection_of, set_survive
from mys3d.errors import Reason, Rejected, message_of
from mys3d.registry import queries
from tests.messages.nonsense import nonsense
from tests.messages.sentences import sentences
from tests.reports import directory, disk, machine, reports, survive

ROOM = directory().room_bytes
SOME = Stored(1000, 10**9)


def refusal(state, failures, stored=SOME):
    with pytest.raises(Rejected) as raised:
        plan_survive(state, stored, failures)
    assert raised.value.reason is Reason.DISKS_UNFIT
    return raised.value.detail


def test_the_plan_has_the_space_the_bytes_to_copy_and_what_is_survived():
    plan = plan_survive(reports(1, n1=machine(4)), SOME, 2)
    assert (plan.usable_before_bytes, plan.usable_after_bytes) == (4 * ROOM, 4 * ROOM // 3)
    assert (plan.copied_bytes, plan.tolerance.disks, plan.lowers, plan.notes) == (2 * 10**9, 2, (), ())
    assert str(plan.action) == "survive 2 instead of 0: this machine keeps every object on 3 disks"
    assert 0 < plan.seconds_least < plan.seconds_most


def test_too_few_disks_are_refused_with_what_would_help():
    assert refusal(reports(1, n1=machine(3, out=[3])), 2) == (
        "survive 2 needs 3 disks, and n1 has 2 in service: add 1 disk on n1 with `mys3d disk add PATH`, "
        "or choose `mys3d survive 1`"
    )
    together = {"disk": disk(*(directory(path=f"/d{number}") for number in range(4)))}
    assert "has 1 in service (its directories share disks)" in refusal(reports(1, n1=together), 1)


def test_the_smaller_disk_decides_whether_the_copies_fit():
    unequal = {"disk": disk(directory(disk="a", room_bytes=10**12), directory(disk="b", device=2, room_bytes=10**9))}
    assert "1.0 GB of objects do not fit on n1 with 2 copies: delete 50.0 MB" in refusal(reports(1, n1=unequal), 1)
    assert plan_survive(reports(1, n1=unequal), Stored(1, 9 * 10**8), 1).usable_after_bytes == 10**9


def test_lowering_says_so_and_is_never_refused():
    plan = plan_survive(reports(1, settings=survive(2), n1=machine(4, 3)), Stored(1, 10**15), 0)
    assert str(plan.lowers[0]) == "disks that may fail without loss of data: 0 instead of 2"
    assert plan.copied_bytes == 0 and "`mys3d survive 2`" in str(plan.notes[0])


def test_two_machines_need_two_disks_each_for_a_machine_and_a_disk():
    state = reports(2, n1=machine(4), n2=machine(1))
    assert "needs 2 disks on each of two machines, and n2 has 1 in service" in refusal(state, 2)
    assert "on n2 with `mys3d disk add PATH --data DIR`" in refusal(state, 2)
    one = plan_survive(state, SOME, 1)
    assert one.copied_bytes == 0 and "n2 has one disk, and is down if that fails" in str(one.notes[0])
    two = plan_survive(reports(2, n1=machine(4), n2=machine(2)), SOME, 2)
    assert (two.copied_bytes, two.usable_after_bytes) == (2 * 10**9, ROOM)
    assert "a machine and 1 disk" in str(two.survives)
    assert "n2 does not answer" in refusal(reports(2, down=[2], n1=machine(4)), 2)


def test_nothing_changes_on_three_machines():
    plan = plan_survive(reports(3, down=[3]), SOME, 2)
    assert (plan.copied_bytes, plan.usable_after_bytes, plan.lowers) == (0, plan.usable_before_bytes, ())
    assert "as before" in str(plan.action) and "only if the cluster shrinks" in str(plan.notes[0])


def test_members_with_older_software_are_named():
    state = reports(3)
    old = (*state.members[:2], msgspec.structs.replace(state.members[2], level=2))
    assert refusal(replace(state, members=old), 1).startswith("the software of n3 does not know survive")


def test_the_state_says_what_is_survived_now_and_not_what_is_set():
    copying = machine(4, 3, blobs_lacking=5, bytes_lacking=4000)
    copying["copies"].least_count = 2
    state = protection_of(reports(1, settings=survive(2), n1=copying))
    assert (state.survive, state.disks_count, state.tolerance.disks_without_loss) == (2, 4, 1)
    assert (state.progress.left_bytes, sentences(state.progress.waits_for)) == (4000, ("n1 copies 4.0 KB",))


async def test_only_a_call_that_is_no_plan_changes_the_setting(make_grid):
    node = (await make_grid(3))[1]
    parts = node.ports, node.missing, node.scrub
    assert not (await set_survive(*parts, calls.Survive(2))).is_begun
    assert (await protection(*parts)).survive == 0
    assert (await set_survive(*parts, calls.Survive(2, dry_run=False))).is_begun
    assert (await protection(*parts)).survive == 2


async def test_the_settings_meet_the_same_refusals_and_do_not_lower_protection(make_grid):
    node = (await make_grid(1))[0]
    parts = node.ports, node.missing, node.scrub
    with pytest.raises(Rejected, match="survive 1 needs 2 disks"):
        await settings(*parts, calls.Settings(survive=1, straggler_ms=7))
    assert queries.settings(node.ports.registry.view()).straggler_ms != 7
    node.blobs.usage = lambda: machine(2)["disk"]
    assert (await settings(*parts, calls.Settings(survive=1)))["survive"] == 1
    with pytest.raises(Rejected, match=r"survive 0 lowers the protection: .* mys3d survive 0"):
        await settings(*parts, calls.Settings(survive=0))


async def test_a_refused_setting_has_its_field_and_the_call_that_shows_its_plan(make_grid):
    node = (await make_grid(1))[0]
    parts = node.ports, node.missing, node.scrub
    node.blobs.usage = lambda: machine(2)["disk"]
    await settings(*parts, calls.Settings(survive=1))
    with nonsense(), pytest.raises(Rejected) as raised:
        await settings(*parts, calls.Settings(survive=0))
    refusal = message_of(raised.value)
    (remedy,) = refusal.remedies
    plan = await set_survive(*parts, msgspec.convert(remedy.fields, calls.CALLS[remedy.call].record))
    assert (refusal.field, plan.survives_fewer_disks, plan.is_begun) == ("survive", True, False)


def test_lowering_says_so_also_while_the_disk_with_the_second_copies_is_away():
    plan = plan_survive(reports(1, settings=survive(1), n1=machine(2, 2, out=[2])), SOME, 0)
    assert [each.id for each in plan.lowers] == ["survive.lowers-when-back"]
    assert plan_survive(reports(1, settings=survive(1), n1=machine(1)), SOME, 0).lowers == ()
