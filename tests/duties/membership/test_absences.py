"""A dead node's copies come back without an operator, and go again when it returns."""

from dataclasses import replace

import pytest
import trio
from trio.testing import MockClock

from mys3d.admin import calls
from mys3d.admin.calls import Act
from mys3d.admin.integrity.damage import find_lost
from mys3d.admin.topology.members import depart, remove_member
from mys3d.duties.duty import run_duties
from mys3d.duties.gc.collector import Collector, Epochs
from mys3d.duties.membership.absences import Watched, absence_step
from mys3d.duties.membership.layouts import nodes_of
from mys3d.duties.membership.rebuilds import Outlook, rebuilds
from mys3d.engine.get import read_blob
from mys3d.errors import Rejected
from mys3d.model.digest import partition_of
from mys3d.model.members import Layout, Member
from mys3d.registry import queries
from mys3d.registry.commands import BeginLayout, ChangeSettings, UpdateMember
from tests.duties.membership import test_rebuilds as pure
from tests.duties.town import MakeTown, Town

WAIT_SECONDS = 20.0
OVER_SECONDS = WAIT_SECONDS + 15.0  # ... and the copies are made


def step(known: Outlook, number: int, seconds: float = 60.0, is_following: bool = True) -> UpdateMember | None:
    member = known.members[number]
    rebuild = next((each for each in rebuilds(known) if each.node == member.id), None)
    return absence_step(known, Watched(member, seconds, is_following, rebuild))


def test_an_absence_is_recorded_from_its_beginning_unless_it_is_short_or_announced() -> None:
    known = pure.change(pure.lose(pure.settled("aaaa"), 3), 3, away_since=0)
    assert step(known, 3, seconds=4.0) is None
    assert step(known, 3, seconds=6.0) == UpdateMember(pure.N[3], away_since=known.now - 6000)
    assert step(pure.change(known, 3, intent=pure.Intent.PAUSE), 3) is None
    assert step(pure.change(known, 3, state=pure.MemberState.JOINING), 3) is None


def test_a_leader_that_has_just_begun_watches_for_a_minute_before_it_excludes_or_includes() -> None:
    due = pure.lose(pure.settled("aaaa"), 3)
    assert step(due, 3, seconds=59.0) is None
    assert step(due, 3).is_excluded
    back = pure.with_disk(pure.running(pure.settled("aaaa"), 3), 3, pure.disk(pure.GB))
    assert step(back, 3, seconds=59.0) is None
    assert step(back, 3, is_following=False).is_excluded is None
    assert step(back, 3) == UpdateMember(pure.N[3], away_since=0, is_excluded=False)


def test_a_node_that_dies_or_fills_up_on_its_way_back_is_excluded_again_and_stays_so_while_it_has_no_room() -> None:
    rebuilt = pure.done(pure.running(pure.settled("aaaa"), 3))
    included = pure.change(rebuilt, 3, is_excluded=False)
    assert step(included, 3) == UpdateMember(pure.N[3], is_excluded=True)
    assert step(pure.with_disk(included, 3, pure.disk(0)), 3) == UpdateMember(pure.N[3], is_excluded=True)
    assert step(pure.with_disk(pure.change(rebuilt, 3, away_since=0), 3, pure.disk(pure.GB)), 3) is None


def test_a_running_rebuild_is_given_up_when_it_is_switched_off_and_a_finished_one_stays() -> None:
    known = replace(pure.running(pure.settled("aaaa"), 3), settings=pure.ClusterSettings(rebuild_after_ms=0))
    assert step(known, 3) == UpdateMember(pure.N[3], is_excluded=False)
    assert step(pure.done(known), 3) is None


async def hasten(town: Town) -> None:
    await town.door().propose(ChangeSettings(rebuild_after_ms=int(WAIT_SECONDS * 1000), gc_period_ms=2_000))


async def collect(town: Town) -> None:
    for node in town.grid.nodes:
        await town.nursery.start(run_duties, (Collector(node.ports, node.missing).duty, Epochs(node.ports).duty))


def layout_of(town: Town) -> Layout:
    return queries.layout(town.door().view())


def row(town: Town, number: int) -> Member:
    return queries.member(town.door().view(), town.grid.ids[number])


def is_rebuilt(town: Town, *lost: int) -> bool:
    """True when the others are the only homes, and three of them hold each blob."""
    layout, others = layout_of(town), {node for at, node in enumerate(town.grid.ids) if at not in lost}
    has_copies = all(len(town.grid.holders(blob) - set(lost)) >= 3 for blob in town.blobs)
    return not layout.target and nodes_of(layout.base) == others and has_copies


async def test_the_copies_of_a_dead_leader_are_rebuilt_after_the_wait_also_when_its_successor_changes(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(4) as town:
        await hasten(town)
        epoch, lost_at = layout_of(town).epoch, town.grid[0].ports.clock.now()
        town.lose(0)
        await trio.sleep(WAIT_SECONDS - 8.0)
        town.grid.cluster.hand_over(town.grid.cluster.leader())
        await trio.sleep(7.0)
        assert layout_of(town).epoch == epoch
        assert 0 <= row(town, 0).away_since - lost_at <= 3_000
        await trio.sleep(6.0)
        assert row(town, 0).is_excluded
        await trio.sleep(10.0)
        assert is_rebuilt(town, 0)


@pytest.mark.slow
async def test_a_node_that_returns_fetches_only_what_it_missed_and_the_surplus_copies_go(
    make_town: MakeTown, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with make_town(4) as town:
        await hasten(town)
        await collect(town)
        await trio.sleep(10.0)
        held = {blob for blob in town.blobs if 3 in town.grid.holders(blob)}
        town.lose(3)
        await trio.sleep(OVER_SECONDS)
        assert is_rebuilt(town, 3)
        town.blobs += [await town.put_anywhere(f"meanwhile {number}") for number in range(8)]
        lose, dropped = town.grid[3].blobs.lose, []
        monkeypatch.setattr(town.grid[3].blobs, "lose", lambda digest: (dropped.append(digest), lose(digest)))
        town.return_(3)
        await trio.sleep(40.0)
        assert (town.wrong(), dropped) == ([], [])
        assert held <= {blob for blob in town.blobs if 3 in town.grid.holders(blob)}
        assert {len(town.grid.holders(blob)) for blob in town.blobs} == {3}
        assert (row(town, 3).away_since, row(town, 3).is_excluded, row(town, 3).former_partitions) == (0, False, b"")


async def test_a_node_that_only_the_leader_cannot_reach_is_not_away(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(4) as town:
        await hasten(town)
        epoch, leader = layout_of(town).epoch, town.grid.cluster.leader()
        town.grid.network.cut(leader, town.grid.ids[3])
        town.grid.network.cut(town.grid.ids[3], leader)
        await trio.sleep(OVER_SECONDS)
        assert (layout_of(town).epoch, row(town, 3).away_since) == (epoch, 0)


@pytest.mark.slow
async def test_a_node_that_keeps_crashing_is_excluded_once(make_town: MakeTown, autojump_clock: MockClock) -> None:
    async with make_town(4) as town:
        await hasten(town)
        epoch = layout_of(town).epoch
        for _ in range(10):
            town.lose(3)
            await trio.sleep(10.0)
            town.return_(3)
            await trio.sleep(3.0)
        assert (layout_of(town).epoch, is_rebuilt(town, 3)) == (epoch + 1, True)


@pytest.mark.slow
async def test_a_rebuild_needs_room_is_given_up_when_a_disk_fills_and_starts_again_when_there_is_room(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(4) as town:
        await hasten(town)
        (number,) = {0, 1, 2} - next(each for each in map(town.grid.holders, town.blobs) if 3 in each)
        before, taker = layout_of(town), town.grid[number].blobs
        size, taker.size_bytes = taker.size_bytes, taker.size_bytes - taker.usage().free_bytes + 100
        town.lose(3)
        await trio.sleep(OVER_SECONDS)
        assert layout_of(town) == before
        taker.size_bytes = size
        await town.at(BeginLayout, lambda: setattr(taker, "refusal", "the disk is full"))
        await trio.sleep(60.0)
        assert layout_of(town).epoch == before.epoch + 2
        assert (layout_of(town).base, layout_of(town).target, row(town, 3).is_excluded) == (before.base, (), False)
        taker.refusal = None
        await trio.sleep(90.0)
        assert is_rebuilt(town, 3)


@pytest.mark.slow
async def test_the_only_copy_on_a_dead_node_is_not_lost_and_holds_up_no_other_blob(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(4) as town:
        await hasten(town)
        await collect(town)
        only = next(blob for blob in town.blobs if 3 in town.grid.holders(blob))
        town.lose(3)
        for number in town.grid.holders(only) - {3}:
            town.grid[number].blobs.lose(only.digest)
        await trio.sleep(OVER_SECONDS)
        assert all(town.grid.holders(blob) >= {0, 1, 2} for blob in town.blobs if blob != only)
        report = await find_lost(town.grid[0].ports, town.grid[0].missing)
        assert (len(report.objects), report.may_hold) == (1, ("n4",))
        town.return_(3)
        assert await read_blob(town.grid[0].ports, only)
        await trio.sleep(90.0)
        assert town.wrong() == []
        assert town.grid.ids[3] in layout_of(town).homes(partition_of(only.digest))


@pytest.mark.slow
async def test_maintenance_suspends_the_wait_which_begins_again_when_it_ends(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(4) as town:
        await hasten(town)
        town.lose(3)
        await trio.sleep(WAIT_SECONDS / 2)
        await town.depart(Act.PAUSE, 3)
        await trio.sleep(2 * WAIT_SECONDS)
        await town.depart(Act.STAY, 3)
        await trio.sleep(WAIT_SECONDS - 3.0)
        assert not row(town, 3).is_excluded
        await trio.sleep(20.0)
        assert is_rebuilt(town, 3)


@pytest.mark.slow
async def test_beside_an_excluded_node_three_homes_stay_and_it_is_removed_without_moving_anything(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(5) as town:
        await hasten(town)
        town.lose(4)
        await trio.sleep(OVER_SECONDS)
        await town.depart(Act.DRAIN, 3)
        await trio.sleep(20.0)
        assert is_rebuilt(town, 3, 4)
        with pytest.raises(Rejected, match="n5 does not answer"):
            await town.depart(Act.DRAIN, 2)
        epoch = layout_of(town).epoch
        plan = await depart(
            town.grid[0].ports,
            town.grid[0].missing,
            town.grid[0].scrub,
            None,
            None,
            calls.Depart(Act.REPLACE, "n5", dry_run=True),
        )
        assert (plan.moved_bytes, plan.copies_now, plan.copies_after) == (0, 3, 3)
        await town.depart(Act.REPLACE, 4)
        await trio.sleep(5.0)
        assert (town.is_member(4), layout_of(town).epoch) == (False, epoch)


@pytest.mark.slow
async def test_an_excluded_node_is_not_one_of_the_three_that_a_removal_must_leave(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(4) as town:
        await hasten(town)
        town.lose(3)
        await trio.sleep(OVER_SECONDS)
        town.lose(2)
        with pytest.raises(Rejected, match="2 members would remain"):
            await remove_member(town.grid[0].ports, calls.Remove(town.grid.ids[2]))
