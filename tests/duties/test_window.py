"""Routine work leaves the disks alone outside the maintenance window, and urgent work does not wait for it."""

import pytest
import trio
from msgspec import structs

from mys3d import limits
from mys3d.duties.buckets.lifecycle import lifecycle
from mys3d.duties.buckets.trash import emptying_trash
from mys3d.duties.duty import Duty, run_duties
from mys3d.duties.gc.collector import Collector, Epochs
from mys3d.duties.gc.reaping import reaping
from mys3d.duties.gc.reclaim import Reclaimer
from mys3d.duties.gc.snapshot_sweeping import sweeping
from mys3d.duties.monitoring.registry_comparison import Comparison
from mys3d.duties.monitoring.registry_warnings import Watchlist
from mys3d.duties.monitoring.usage import Usage
from mys3d.duties.window import Timing, is_closed, needs_space
from mys3d.errors import Unavailable
from mys3d.model.reclaim import ReclaimPhase
from mys3d.registry import snapshots
from mys3d.registry.commands import ChangeSettings, CompareRows, CreateSnapshot, DeleteSnapshot
from tests.duties.gc.test_collector import delete, put
from tests.duties.window import DAY, HOUR, set_window
from tests.harness.waiting import until
from tests.reports import directory, disk, reports

TB = 10**12


@pytest.fixture
async def closed(make_grid, nursery, pieces, finisher):
    """Two nodes with their routine duties and a deleted object, two hours before a window of an hour."""
    grid = await make_grid(2)
    ports = grid[0].ports
    await set_window(ports, 2 * HOUR + 60)
    grid.blob = await put(grid, pieces, finisher, b"bytes")
    await delete(grid)
    grid.collectors = [Collector(node.ports, node.missing) for node in grid.nodes]
    duties = [make(ports) for make in (reaping, sweeping, lifecycle, emptying_trash)]
    duties += [kind(ports).duty for kind in (Epochs, Comparison, Usage, Watchlist)]
    for node in grid.nodes:
        node.missing.reconciling = False
    await nursery.start(run_duties, [*duties, *(each.duty for each in grid.collectors)])
    await trio.sleep(2)
    return grid


async def test_outside_the_window_nothing_is_scanned_or_proposed_and_inside_it_garbage_goes(
    closed, monkeypatch, autojump_clock
):
    entries_count = len(closed.cluster.log)
    with monkeypatch.context() as patch:
        for node in closed.nodes:
            patch.setattr(node.ports.registry, "scan", None)
        await trio.sleep(2 * HOUR - 10)
    assert (len(closed.cluster.log), closed.holders(closed.blob)) == (entries_count, {0, 1})
    assert closed[0].ports.duties["collection"].awaits_window
    await trio.sleep(HOUR + 80)
    assert closed.holders(closed.blob) == set() and is_closed(closed[0].ports)
    entries_count = len(closed.cluster.log)
    await trio.sleep(2 * HOUR)
    assert len(closed.cluster.log) == entries_count


async def test_each_window_compares_the_rows_of_an_idle_cluster(closed, autojump_clock):
    times = []
    closed[0].ports.registry.subscribe(lambda _: times.append(trio.current_time()), (CompareRows,))
    await trio.sleep(3 * HOUR + 80)
    await set_window(closed[0].ports, 60, 120)
    await trio.sleep(120)
    times.clear()
    for node in closed.nodes:
        node.ports.clock.date += int(1000 * (DAY - 300))
    await trio.sleep(HOUR)
    assert len(times) == 1


async def test_garbage_that_a_short_window_has_left_goes_in_the_next_ones(closed, autojump_clock):
    for _ in range(2):
        assert closed.holders(closed.blob)
        await set_window(closed[0].ports, HOUR, 300)
        await trio.sleep(HOUR + 600)
    assert closed.holders(closed.blob) == set()


async def test_a_full_disk_on_any_member_has_garbage_collected_at_once(closed, autojump_clock):
    closed[1].blobs.refusal = Unavailable("no room")
    await trio.sleep(HOUR)
    assert closed.holders(closed.blob) == set() and is_closed(closed[0].ports)


async def test_reclaim_does_not_wait(make_grid, nursery, pieces, finisher, autojump_clock):
    grid = await make_grid(1)
    node, blob = grid[0], await put(grid, pieces, finisher, b"bytes")
    await set_window(node.ports, 2 * HOUR)
    await delete(grid)
    node.missing.reconciling = False
    reclaimer = Reclaimer(node.ports, collector := Collector(node.ports, node.missing), lambda: 0.0)
    await nursery.start(run_duties, [collector.duty, *reclaimer.duties])
    await trio.sleep(1)
    reclaimer.start(purges=False)
    await trio.sleep(limits.window_look_seconds / 2)
    assert (reclaimer.progress().phase, grid.holders(blob)) == (ReclaimPhase.DONE, set())


async def test_a_deleted_snapshot_leaves_the_quota_and_makes_way_for_new_ones_at_once(
    closed, pieces, finisher, monkeypatch, autojump_clock
):
    monkeypatch.setattr(limits, "snapshots_max", 1)
    registry = closed[0].ports.registry
    await put(closed, pieces, finisher, b"kept")
    taken = await registry.propose(CreateSnapshot(closed.bucket, "one"))
    await delete(closed)
    await registry.propose(DeleteSnapshot(closed.bucket, "one", taken.index))
    await trio.sleep(1)
    assert snapshots.held_by_all(registry.view()) == (0, 0)
    await registry.propose(CreateSnapshot(closed.bucket, "two"))


async def test_garbage_goes_when_the_window_is_turned_off(closed, autojump_clock):
    await closed[0].ports.registry.propose(ChangeSettings(maintenance_window=""))
    await trio.sleep(HOUR)
    assert closed.holders(closed.blob) == set()


async def test_a_look_that_waited_for_the_window_is_not_followed_by_a_deletion_at_once(closed, autojump_clock):
    """A download learns of an epoch with a delay, and needs the time between two looks to touch its blobs."""
    collector = closed.collectors[0]
    await trio.sleep(2 * HOUR - 10)
    await until(lambda: collector.walked, HOUR, pause=0.1)
    assert all(left.due_at > trio.current_time() + 60 for left in collector._left.values()) and collector._left


async def test_a_duty_that_waits_is_not_failing(make_grid, nursery, autojump_clock):
    ports = (await make_grid(1))[0].ports

    async def fail() -> None:
        raise Unavailable("no majority")

    await set_window(ports, -HOUR + 180)
    await nursery.start(run_duties, [Duty(ports, "test", fail, 1.0, timing=Timing.IN_WINDOW)])
    await trio.sleep(60)
    assert ports.duties["test"].trouble
    await trio.sleep(180)
    assert (ports.duties["test"].trouble, ports.duties["test"].awaits_window) == ("", True)


@pytest.mark.parametrize(
    ("fields", "is_needed"),
    [
        ({"room_bytes": TB // 10}, False),
        ({"room_bytes": TB // 10 - 1}, True),
        ({"room_bytes": 20, "spare_bytes": 20, "held_bytes": 80}, False),
        ({"room_bytes": 9, "spare_bytes": 9, "held_bytes": 91}, True),
        ({"is_leaving": True}, True),
        ({"offline": "failed", "is_writable": False, "size_bytes": 0, "room_bytes": 0}, True),
    ],
)
def test_space_is_needed_when_a_disk_is_nearly_full_leaving_or_offline(fields, is_needed):
    members = reports(3).members
    usage = disk(directory(path="/a", room_bytes=TB), directory(**{"room_bytes": TB} | fields))
    assert needs_space(members, {members[2].id: usage}) == is_needed
    assert not needs_space([structs.replace(members[2], is_witness=True)], {members[2].id: usage})


def test_space_is_needed_while_the_copies_of_a_member_may_have_to_be_rebuilt():
    away = structs.replace(reports(3).members[0], away_since=1)
    assert needs_space([away], {}) and not needs_space([structs.replace(away, is_excluded=True)], {})
