"""No clock ends a lock early, expires data early, or makes a lock last for years."""

import pytest

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.cluster_time import Offset, time_for
from mys3d.model.locks import LockRules, Mode
from mys3d.objects.proposals import commit_time
from mys3d.registry import counters, entries, listing, members, queries, snapshots, trash
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.commands import (
    BumpGcEpoch,
    CancelOperation,
    ConfirmTime,
    CreateLockedSnapshot,
    CreateSnapshot,
    CreateToken,
    DeleteSnapshot,
    LockBucket,
    Proposal,
    SetProtectedSchedule,
    SetSnapshotSchedule,
    SetTrash,
    SweepSnapshots,
    encode_proposal,
)
from mys3d.registry.snapshot_schedules import pending_of
from tests.aging import EXPIRY, document, el
from tests.jumping import DAY, HOUR, YEAR, site  # noqa: F401 # a fixture
from tests.operations.conftest import NOW

# ruff: noqa: F811


def versions_of(site):
    page = listing.list_versions(site.registry.view(), site.bucket, "", "", listing.Start(), 1000)
    return [each.version for each in page.entries]


async def deletes_snapshot(site, name):
    snapshot = snapshots.find(site.registry.view(), site.bucket, name)
    try:
        await site.registry.propose(DeleteSnapshot(site.bucket, name, snapshot.id))
    except Rejected as refusal:
        if refusal.reason is not Reason.SNAPSHOT_PROTECTED:
            raise
        return False
    return True


async def test_while_the_clock_is_believed_its_row_has_the_bytes_of_earlier_releases(site):
    await site.run(30 * DAY)
    await site.boot(off_ms=limits.clock_gap_ms_max - 1000)
    await site.put("k")
    assert encode(entries.clock(site.registry.view())) == b"\x92\x01\xcf" + site.clock.now().to_bytes(8, "big")


@pytest.mark.parametrize("act", ["boot", "jump"])
async def test_a_clock_that_is_ahead_ends_a_lock_only_after_its_running_time(site, act):
    stored = await site.put("k", 10 * DAY)
    await getattr(site, act)(3 * YEAR)
    await site.run(10 * DAY - HOUR)
    await site.boot(3 * YEAR)
    assert not await site.deletes("k", stored)
    await site.run(HOUR + 1000)
    assert await site.deletes("k", stored)


async def test_time_switched_off_counts_once_the_kernel_vouches_for_the_clock(site):
    stored = await site.put("k", 10 * DAY)
    await site.boot(off_ms=11 * DAY)
    assert not await site.deletes("k", stored)
    await site.synchronize()
    assert await site.deletes("k", stored)


@pytest.mark.parametrize("error_ms", [3 * YEAR, -3 * YEAR])
async def test_after_a_boot_with_a_wrong_clock_a_new_lock_holds_for_its_own_duration(site, error_ms):
    await site.boot(error_ms)
    await site.put("written-meanwhile")
    await site.boot()
    await site.registry.propose(LockBucket(site.bucket, LockRules(Mode.COMPLIANCE, days=2)))
    given, usual = await site.put("given", 2 * DAY), await site.put("usual")
    await site.registry.propose(CreateLockedSnapshot(site.bucket, "mine", 2 * DAY // 1000))
    for running_ms, has_ended in ((2 * DAY - 2000, False), (4000, True)):
        await site.run(running_ms)
        ended = await site.deletes("given", given), await site.deletes("usual", usual)
        assert (*ended, await deletes_snapshot(site, "mine")) == (has_ended,) * 3


@pytest.mark.parametrize("error_ms", [3 * YEAR, 0, -3 * YEAR])
@pytest.mark.parametrize("off_ms", [HOUR, 30 * DAY])
@pytest.mark.parametrize("is_scheduled", [False, True])
async def test_a_snapshot_that_is_locked_while_the_time_is_unconfirmed_is_locked_for_its_duration(
    site, error_ms, off_ms, is_scheduled
):
    await site.boot(error_ms, off_ms=off_ms)
    if is_scheduled:
        counts = SetSnapshotSchedule(site.bucket, weekly=9)
        await site.registry.propose(SetProtectedSchedule(counts, (None, None, 8 * DAY // 1000), alarm_percent=0))
    else:
        await site.registry.propose(CreateLockedSnapshot(site.bucket, "mine", 8 * DAY // 1000))
    await site.run(0)
    (name,) = site.snapshots()
    await site.run(DAY)
    await site.synchronize()
    await site.run(7 * DAY - 2000)
    assert not await deletes_snapshot(site, name)
    await site.run(4000)
    assert await deletes_snapshot(site, name)
    assert not entries.clock(site.registry.view()).has_pending_locks


async def test_lifecycle_rules_and_the_trash_count_only_running_time(site):
    await site.client("PUT", "/plain")
    plain = queries.bucket(site.registry.view(), "plain").id
    await site.registry.propose(SetTrash(plain, 7))
    await site.client("PUT", "/plain?lifecycle", document(EXPIRY))
    for method, key in (("PUT", "live"), ("PUT", "deleted"), ("DELETE", "deleted")):
        await site.client(method, f"/plain/{key}", b"x" * (method == "PUT"))

    def held():
        view = site.registry.view()
        return queries.live(view, plain, "live") is not None, counters.held(view, plain).trash_count

    await site.boot(3 * YEAR)
    assert held() == (True, 1)
    await site.run(3 * DAY)
    assert held() == (False, 2)


async def test_what_is_written_while_the_clock_is_behind_is_not_old_after_the_correction(site):
    await site.client("PUT", "/vault?lifecycle", document(EXPIRY))
    await site.boot(-40 * YEAR)
    await site.put("k")
    await site.synchronize()
    assert [(each.is_marker, each.modified_at) for each in versions_of(site)] == [(False, NOW)]


@pytest.mark.parametrize("behind_ms", [0, HOUR], ids=["the time of the shutdown", "an earlier time"])
@pytest.mark.parametrize("boots_again", [False, True])
async def test_what_was_dated_before_the_clock_was_set_forward_has_its_whole_time(site, behind_ms, boots_again):
    """The machine was off for ten days, and has no clock battery."""
    await site.client("PUT", "/plain")
    plain = queries.bucket(site.registry.view(), "plain").id
    counts = SetSnapshotSchedule(plain, weekly=1)
    await site.registry.propose(SetTrash(plain, 7))
    await site.registry.propose(LockBucket(site.bucket, LockRules(Mode.COMPLIANCE, days=7)))
    await site.client("PUT", "/plain?lifecycle", document(el("Expiration", Days=7)))
    await site.client("PUT", "/plain/deleted", b"x")
    await site.registry.propose(SetProtectedSchedule(counts, (None, None, 7 * DAY // 1000), alarm_percent=0))
    old = await site.put("old")
    await site.run(HOUR)
    await site.boot(-10 * DAY - behind_ms, off_ms=10 * DAY)
    await site.client("DELETE", "/plain/deleted")
    await site.client("PUT", "/plain/new", b"x")
    await site.registry.propose(SetSnapshotSchedule(plain, weekly=0, may_lower=True))
    stored = await site.put("k")
    if boots_again:
        await site.jump(0)
        await commit_time(site.ports)
        await site.boot()
    await site.synchronize()
    assert await site.deletes("old", old)
    for running_ms, is_kept in ((7 * DAY - 2000, True), (DAY + 4000, False)):
        await site.run(running_ms)
        view = site.registry.view()
        kept = queries.live(view, plain, "new"), trash.newest(view, plain, "deleted"), pending_of(view, plain)
        assert [*(each is not None for each in kept), not await site.deletes("k", stored)] == [is_kept] * 4


@pytest.mark.parametrize(
    ("idle_ms", "errors_ms"),
    [(5 * HOUR, [-10 * DAY]), (0, [-10 * DAY - HOUR, -10 * DAY]), (0, [-10 * DAY, -5 * DAY])],
    ids=["after a power cut of an idle node", "set to the date of the shutdown first", "set to a wrong date first"],
)
async def test_dates_from_before_the_clock_was_set_count_as_early_whatever_it_began_with(site, idle_ms, errors_ms):
    await site.registry.propose(LockBucket(site.bucket, LockRules(Mode.COMPLIANCE, days=2)))
    site.clock.advance(idle_ms)
    await site.boot(errors_ms[0], off_ms=10 * DAY)
    stored = {}
    for error_ms in errors_ms:
        await site.jump(error_ms)
        stored[str(error_ms)] = await site.put(str(error_ms))
    await site.jump(0)
    await site.run(1000)
    on_time = await site.put("on-time")
    await site.synchronize()
    await site.run(2 * DAY - 2000)
    assert not any([await site.deletes(*each) for each in stored.items()])
    await site.run(4000)
    assert await site.deletes("on-time", on_time)
    await site.run(5 * DAY)
    assert all([await site.deletes(*each) for each in stored.items()])


async def test_a_confirmed_clock_that_is_behind_shortens_no_retention_of_an_early_date(site):
    await site.registry.propose(LockBucket(site.bucket, LockRules(Mode.COMPLIANCE, days=2)))
    await site.boot(-10 * DAY, off_ms=10 * DAY)
    stored = await site.put("k")
    await site.synchronize()
    await site.push_ahead(-YEAR)
    await site.synchronize()
    await site.run(2 * DAY - 2000)
    assert not await site.deletes("k", stored)
    await site.run(4000)
    assert await site.deletes("k", stored)


async def test_the_correction_of_a_wrong_time_does_not_delay_what_is_written_when_that_time_comes(site):
    await site.boot(DAY)
    await site.push_ahead(DAY)
    await site.run(HOUR)
    await site.push_ahead(3 * YEAR)
    await site.synchronize()
    await site.run(DAY - HOUR // 2)
    stored = await site.put("k", DAY)
    await site.run(DAY + 1000)
    assert await site.deletes("k", stored)


async def test_jumps_before_a_confirmation_do_not_delay_what_is_written_after_it(site):
    await site.boot(off_ms=10 * DAY)
    for error_ms in (YEAR, 2 * YEAR):
        await site.jump(error_ms)
        await site.put("k")
    await site.synchronize()
    await site.run(1000)
    stored = await site.put("later", DAY)
    await site.run(DAY + 1000)
    assert await site.deletes("later", stored)


@pytest.mark.parametrize("error_ms", [0, -30 * DAY - HOUR], ids=["the clock is right", "the clock is behind"])
async def test_a_new_lock_of_a_schedule_covers_the_snapshot_that_was_taken_before_a_confirmation(site, error_ms):
    counts = SetSnapshotSchedule(site.bucket, weekly=9)
    await site.boot(error_ms, off_ms=30 * DAY)
    await site.registry.propose(counts)
    await site.run(0)
    (name,) = site.snapshots()
    await site.synchronize()
    await site.run(DAY)
    await site.registry.propose(SetProtectedSchedule(counts, (None, None, 8 * DAY // 1000), alarm_percent=0))
    await site.run(7 * DAY - 2000)
    assert not await deletes_snapshot(site, name)
    await site.run(4000)
    assert await deletes_snapshot(site, name)


async def test_a_new_lock_of_a_schedule_covers_the_snapshot_that_a_clock_ahead_took_after_a_long_stop(site):
    counts = SetSnapshotSchedule(site.bucket, weekly=9)
    await site.registry.propose(counts)
    await site.boot(3 * YEAR, off_ms=30 * DAY)
    (name,) = site.snapshots()
    await site.synchronize()
    await site.registry.propose(SetProtectedSchedule(counts, (None, None, 8 * DAY // 1000), alarm_percent=0))
    await site.run(8 * DAY - 2000)
    assert not await deletes_snapshot(site, name)
    await site.run(4000)
    assert await deletes_snapshot(site, name)


async def test_corrections_are_bounded_and_none_gets_smaller(site):
    await site.registry.propose(LockBucket(site.bucket, LockRules(Mode.COMPLIANCE, days=365)))
    await site.boot(-30 * DAY - HOUR, off_ms=30 * DAY)
    date = site.registry.time().date
    for _ in range(2 * limits.clock_corrections_max):
        await site.put("k")
        await site.synchronize()
        await site.boot(-DAY - HOUR, off_ms=DAY)
    corrections = entries.clock(site.registry.view()).corrections
    assert (len(corrections), time_for(date, 0, corrections)) == (limits.clock_corrections_max, -30 * DAY)


async def test_one_long_stop_does_not_delay_what_is_written_after_it(site):
    for off_ms in (2 * YEAR, *[12 * HOUR] * 3 * limits.clock_corrections_max):
        await site.boot(-off_ms, off_ms=off_ms)
        await site.run(30_000)
        await site.synchronize()
        await site.run(12 * HOUR)
    corrections = entries.clock(site.registry.view()).corrections
    assert [each.step_ms for each in corrections if each.last > NOW + YEAR] == [12 * HOUR] * (len(corrections) - 1)


async def test_a_schedule_whose_locks_have_filled_the_bucket_goes_on_when_they_have_ended(site, monkeypatch):
    monkeypatch.setattr(limits, "snapshots_max", 16)
    counts = SetSnapshotSchedule(site.bucket, daily=3)
    await site.registry.propose(SetProtectedSchedule(counts, (None, 3 * DAY // 1000, None), alarm_percent=0))
    for _ in range(20):
        await site.run(HOUR)
        await site.boot(off_ms=23 * HOUR)
    assert len(site.snapshots()) == 16
    await site.synchronize()
    await site.run(4 * DAY)
    assert site.snapshots()[-1] == "daily-2015-11-14"


async def test_a_boot_ahead_does_not_take_the_place_of_a_later_snapshot(site):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, daily=9))
    await site.run(0)
    await site.boot(2 * DAY)
    await site.boot()
    await site.run(2 * DAY)
    assert site.snapshots() == ["daily-2015-10-21", "daily-2015-10-23", "daily-2015-10-23-2"]


@pytest.mark.parametrize("zone", [None, "Europe/Berlin"])
async def test_boots_with_the_same_future_date_add_one_snapshot_of_each_period(site, zone):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, hourly=9, daily=9, time_zone=zone))
    await site.run(0)
    for _ in range(4):
        await site.boot(NOW + 20 * YEAR - site.clock.date)
        await site.jump(0)
        await site.run(HOUR // 10)
    assert len([name for name in site.snapshots() if "-2035-" in name]) == 2


async def test_a_machine_that_always_boots_with_the_same_future_date_goes_on_taking_snapshots(site):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, hourly=24))
    await site.run(0)
    for _ in range(3):
        await site.boot(NOW + 20 * YEAR - site.clock.date + site.error_ms)
        for _ in range(4):
            await site.run(HOUR)
    assert len([name for name in site.snapshots() if "-2035-" in name]) == 3 * 5


async def test_boots_ahead_around_a_confirmation_replace_no_snapshot_with_a_right_date(site):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, hourly=1))
    await site.run(0)
    await site.boot(off_ms=DAY)
    right = site.snapshots()[-1]
    await site.run(60_000)
    await site.boot(3 * YEAR)
    await site.run(60_000)
    await site.boot()
    await site.synchronize()
    await site.boot(30 * DAY)
    assert right in site.snapshots()


async def test_corrections_within_one_hour_add_no_snapshot(site):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, hourly=2, time_zone="Europe/Berlin"))
    await site.run(0)
    await site.run(HOUR)
    before = site.snapshots()
    for _ in range(4):
        await site.boot(3 * YEAR)
        await site.jump(0)
    assert [name for name in site.snapshots() if "-2018-" not in name] == before


async def test_daily_boots_with_the_same_future_date_do_not_pile_up_snapshots(site):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, daily=2))
    await site.run(0)
    await site.run(20 * HOUR)
    for _ in range(40):
        await site.run(4 * HOUR)
        await site.boot(NOW + 20 * YEAR - site.clock.date)
        await site.jump(0)
        await site.run(20 * HOUR)
    assert len(site.snapshots()) <= 8


@pytest.mark.parametrize("alarm_percent", [0, 50])
async def test_a_machine_that_is_often_off_keeps_a_slot_for_a_restore_and_each_period(site, monkeypatch, alarm_percent):
    monkeypatch.setattr(limits, "snapshots_max", 24)
    counts = SetSnapshotSchedule(site.bucket, daily=6, weekly=3)
    await site.registry.propose(SetProtectedSchedule(counts, alarm_percent=alarm_percent))
    for _ in range(70):
        await site.run(HOUR)
        await site.boot(off_ms=23 * HOUR)
        await site.registry.propose(SweepSnapshots(site.bucket))
    assert {"weekly-2015-12-14", "weekly-2015-12-21", "weekly-2015-12-28", "daily-2015-12-25"} <= set(site.snapshots())
    await site.registry.propose(CreateSnapshot(site.bucket, "undo"))


async def test_a_schedule_that_needs_all_slots_goes_on_while_the_time_is_unconfirmed(site, monkeypatch):
    monkeypatch.setattr(limits, "snapshots_max", 12)
    await site.registry.propose(SetSnapshotSchedule(site.bucket, daily=9))
    await site.boot(off_ms=6 * DAY)
    for _ in range(20):
        await site.run(DAY)
        await site.registry.propose(SweepSnapshots(site.bucket))
    assert site.snapshots() == [f"daily-2015-11-{day:02}" for day in range(8, 17)]


@pytest.mark.parametrize("daily", [3, 20])
async def test_a_machine_that_runs_two_hours_a_day_without_a_time_source_goes_on_taking_snapshots(
    site, monkeypatch, daily
):
    monkeypatch.setattr(limits, "snapshots_max", 24)
    await site.registry.propose(SetSnapshotSchedule(site.bucket, daily=daily))
    for _ in range(80):
        await site.run(2 * HOUR)
        await site.boot(off_ms=22 * HOUR)
        await site.registry.propose(SweepSnapshots(site.bucket))
    assert site.snapshots()[-1] == "daily-2016-01-09"
    assert len(site.snapshots()) < limits.snapshots_max


@pytest.mark.parametrize("error_ms", [3 * YEAR, 8 * DAY, -400 * DAY])
async def test_boots_with_wrong_clocks_rotate_no_snapshot_out(site, error_ms):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, hourly=2, weekly=1))
    await site.run(0)
    await site.run(HOUR)
    before = site.snapshots()
    for factor in (1, 2, 0, 3, 0):
        await site.boot(factor * error_ms // 3)
    assert site.snapshots()[:3] == before


async def test_while_the_time_is_unconfirmed_snapshots_go_on_and_rotate_by_running_time(site):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, daily=2))
    await site.run(0)
    await site.boot(off_ms=30 * DAY)
    assert site.snapshots() == ["daily-2015-10-21", "daily-2015-11-20"]
    for _ in range(3):
        await site.run(DAY)
    assert site.snapshots() == ["daily-2015-11-22", "daily-2015-11-23"]


async def test_a_snapshot_is_not_rotated_out_for_one_that_is_dated_before_it(site):
    await site.registry.propose(SetSnapshotSchedule(site.bucket, daily=1))
    await site.push_ahead(YEAR)
    await site.synchronize()
    await site.run(DAY)
    assert site.snapshots() == ["daily-2016-10-20", "daily-2015-10-22"]


async def test_a_retention_is_refused_while_it_is_unknown_which_time_is_right(site):
    await site.put("k")
    await site.push_ahead(3 * YEAR)
    await site.boot()
    await site.registry.propose(LockBucket(site.bucket, LockRules(Mode.COMPLIANCE, days=2)))
    renamed = await site.client("PUT", "/vault/away?renameObject", headers={"x-amz-rename-source": "k"})
    for answer in (await site.put("given", 90 * DAY), await site.put("usual"), renamed):
        assert (answer.status, b"correct or confirm the clock" in answer.body) == (503, True)
    assert (await site.put("beyond both times", 4 * YEAR)).status == 200


async def test_the_way_back_shortens_no_lock_and_keeps_the_order_of_versions(site):
    await site.push_ahead(3 * YEAR)
    locked = await site.put("k", DAY)
    await site.registry.propose(CreateLockedSnapshot(site.bucket, "mine", DAY // 1000))
    await site.synchronize()
    await site.run(2 * DAY)
    assert not await site.deletes("k", locked)
    assert not await deletes_snapshot(site, "mine")
    await site.put("k")
    await site.client("DELETE", "/vault/k")
    await site.put("k")
    await site.put("other")
    assert [each.modified_at for each in versions_of(site)] == [NOW + 3 * YEAR] * 4 + [NOW + 2 * DAY]


async def test_a_lock_that_is_set_after_the_way_back_outlasts_the_same_wrong_clock(site):
    await site.push_ahead(3 * YEAR)
    await site.synchronize()
    stored = await site.put("k", 90 * DAY)
    await site.boot(3 * YEAR)
    assert not await site.deletes("k", stored)


async def test_going_back_ends_join_tokens_and_the_hold_of_a_backup(site):
    await site.registry.propose(CreateToken(bytes(32), NOW + HOUR))
    await site.boot(3 * YEAR)
    await site.registry.propose(BumpGcEpoch(0, site.clock.now() + limits.gc_hold_ms_max))
    await site.boot()
    view = site.registry.view()
    assert (members.tokens(view), queries.gc_held_until(view)) == ([], NOW + limits.gc_hold_ms_max)


async def test_sequencers_of_events_keep_rising_when_the_time_goes_back(site):
    await site.boot(3 * YEAR)
    await commit_time(site.ports)
    await site.boot()
    seen = []
    site.registry.subscribe(lambda applied: seen.extend(each for entry in applied for each in entry.effects.changes))
    await site.put("k")
    assert seen[0].sequencer > (NOW + 3 * YEAR) * 10**6


def propose(machine, command, time, offset):
    proposal = Proposal(FORMAT, bytes([machine.index]) * 16, machine.index + 9, time, command, offset=offset)
    return machine.do_bytes(encode_proposal(proposal))


@pytest.mark.parametrize("offset", [None, Offset(0, 0), Offset(-YEAR, 0)])
def test_a_proposal_of_a_node_that_missed_a_confirmation_does_not_undo_it(machine, offset):
    now, nothing = queries.now(machine.rows), CancelOperation(bytes(16))
    propose(machine, ConfirmTime(now - YEAR, 0), now - YEAR, Offset(-YEAR, 0))
    propose(machine, nothing, now, Offset(YEAR, 1))
    before = entries.clock(machine.rows)
    propose(machine, nothing, now - YEAR * (offset == Offset(-YEAR, 0)), offset)
    assert entries.clock(machine.rows) == before
    assert before.reading.trusted == now - YEAR


def test_a_confirmation_is_refused_if_the_clock_has_jumped_since_or_another_came_first(machine):
    now = queries.now(machine.rows)
    assert propose(machine, ConfirmTime(now + DAY, 0), now + YEAR, Offset(YEAR, 0)).reason is Reason.PRECONDITION_FAILED
    propose(machine, ConfirmTime(now + DAY, 0), now + DAY, Offset(DAY, 0))
    assert propose(machine, ConfirmTime(now, 0), now, Offset(-DAY, 1)).reason is Reason.PRECONDITION_FAILED
    assert entries.clock(machine.rows).reading.counted == now + DAY


def test_a_counted_time_out_of_range_is_refused(machine):
    assert propose(machine, CancelOperation(bytes(16)), NOW, Offset(NOW + 1, 0)).reason is Reason.INVALID_COMMAND
