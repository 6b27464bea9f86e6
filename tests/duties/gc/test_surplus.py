"""Copies and shards that a named blob does not need go, but only under every condition of the rule."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

import pytest
import trio

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.gc import collector as gc
from mys3d.duties.gc import surplus
from mys3d.duties.gc.collector import Collector, Epochs
from mys3d.engine.shard_holders import put_shards
from mys3d.erasure.shards import encode
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.model.names import GcEpoch
from mys3d.model.shards import Form, Goal, ShardAt, ShardPlace, Slot
from mys3d.registry import coding_plans, queries
from mys3d.registry.commands import ChangeSettings, DropCodingPlan, ReportShards, SetCodingGoal, SetForm
from tests.coding import add_disks, content, put_coded, put_copies, rotating, set_plan
from tests.duties.gc.test_collector import bump, collector_of, delete, epoch_of, grow
from tests.grid import Grid

BLOB, DATA = content(1)
PARTITION = partition_of(BLOB.digest)
SHARDS = encode(BLOB, DATA, range(12))


@dataclass
class Coded:
    """Three nodes with two disks each. The plan uses the first disks; one blob has its shards and all copies."""

    grid: Grid
    places: list[ShardPlace]
    collectors: list[Collector]

    async def pass_epochs(self, count: int) -> None:
        for _ in range(count):
            await bump(self.grid)
            for collector in self.collectors:
                await collector.walk()

    def plan(self):
        return queries.coding_plan(self.grid[0].ports.registry.view())

    def records(self, blob: BlobRef = BLOB) -> set[ShardAt]:
        return {each.at for node in self.grid.nodes for each in node.blobs.shards.records_of(blob.digest)}

    def wanted(self) -> set[ShardAt]:
        return {slot.of(BLOB.digest) for slot in self.plan().wanted(PARTITION)}

    def holder(self, slot: Slot):
        return self.grid[self.grid.ids.index(slot.place.node)].blobs.shards

    async def store(self, *slots: Slot) -> None:
        await put_shards(self.grid[0].ports, [(slot, SHARDS[slot.number]) for slot in slots], GcEpoch(0))

    async def report(self) -> None:
        plan = self.plan()
        for node, partitions in plan.awaited.items():
            await self.grid[0].ports.registry.propose(ReportShards(plan.number, node, coding_plans.bits_of(partitions)))

    async def set_copies(self) -> None:
        registry, number = self.grid[0].ports.registry, self.plan().number
        await registry.propose(SetCodingGoal(number, Goal.COPIES))
        layout = queries.layout(registry.view())
        await registry.propose(SetForm(Form.COPIES, (BLOB,), number, layout.epoch, epoch_of(self.grid)))


@pytest.fixture
async def coded(make_grid, without_threads) -> Coded:
    grid = await make_grid(3)
    places = add_disks(grid, 2, 2, 2)
    await set_plan(grid, rotating(places[:3], 12), 1)
    made = Coded(grid, places, [await collector_of(grid, number) for number in range(3)])
    for collector in made.collectors:
        collector._candidates.take_marked()  # the walk after a start is slow, and would hide a lost event
    await put_coded(grid, "cat.jpg", DATA, keeps_copies=True)
    return made


async def test_the_copies_of_a_coded_blob_go_from_its_homes_once_they_are_untouched(
    coded: Coded, autojump_clock
) -> None:
    await coded.pass_epochs(1)
    meter = coded.grid[0].ports.garbage
    assert (coded.grid.holders(BLOB), meter.surplus_count, meter.blobs_count) == ({0, 1, 2}, 1, 0)
    assert set(coded.grid[0].blobs.shards.touches.values()) == {1}, "no one is asked in vain"
    await coded.pass_epochs(1)
    assert (coded.grid.holders(BLOB), coded.records()) == (set(), coded.wanted())
    assert (meter.surplus_count, meter.deleted_bytes_count) == (0, BLOB.length)
    await put_copies(coded.grid, "again", DATA)
    await coded.pass_epochs(2)
    assert (coded.grid.holders(BLOB), coded.records()) == (set(), coded.wanted())


async def test_the_shards_of_a_deleted_blob_go_with_the_second_look(coded: Coded, autojump_clock) -> None:
    await coded.pass_epochs(5)
    await delete(coded.grid)
    await coded.pass_epochs(1)
    meter = coded.grid[0].ports.garbage
    assert (len(coded.records()), meter.blobs_count, meter.bytes_count) == (12, 1, 4 * len(SHARDS[0].data))
    await coded.pass_epochs(1)
    assert (coded.records(), meter.blobs_count, meter.bytes_count) == (set(), 0, 0)


async def test_a_shard_in_the_wrong_directory_goes_and_the_right_one_stays(coded: Coded, autojump_clock) -> None:
    slot = coded.plan().base[PARTITION][0]
    await coded.store(Slot(0, coded.places[coded.places.index(slot.place) + 3]))
    assert len(coded.records()) == 13
    await coded.pass_epochs(2)
    assert coded.records() == coded.wanted()


async def test_old_places_keep_their_shards_until_the_move_has_ended(coded: Coded, autojump_clock) -> None:
    await coded.pass_epochs(2)
    await set_plan(coded.grid, rotating(coded.places[3:], 12), 1)
    await coded.store(*coded.plan().target[PARTITION])
    await coded.pass_epochs(3)
    assert len(coded.records()) == 24
    await coded.report()
    await coded.pass_epochs(1)
    assert coded.records() == coded.wanted() and len(coded.wanted()) == 12


async def test_shards_go_after_the_way_back_even_when_the_plan_is_gone(coded: Coded, autojump_clock) -> None:
    await coded.set_copies()
    await coded.grid[0].ports.registry.propose(DropCodingPlan(coded.plan().number))
    await coded.pass_epochs(2)
    assert (coded.grid.holders(BLOB), coded.records()) == ({0, 1, 2}, set())


async def test_shards_stay_while_the_row_says_copies_and_a_home_has_none(coded: Coded, autojump_clock) -> None:
    await coded.set_copies()
    coded.grid[1].blobs.lose(BLOB.digest)
    await coded.pass_epochs(4)
    assert len(coded.records()) == 12


async def test_a_full_node_drops_before_the_end_of_a_move_and_of_its_checks(coded: Coded, autojump_clock) -> None:
    await set_plan(coded.grid, rotating(coded.places[3:], 12), 1)
    coded.grid[0].blobs.refusal, coded.grid[0].missing.reconciling = "full", True
    await coded.pass_epochs(2)
    assert coded.grid.holders(BLOB) == {1, 2}


async def test_a_disk_that_is_being_removed_does_not_make_its_node_a_full_one(coded: Coded, autojump_clock) -> None:
    await set_plan(coded.grid, rotating(coded.places[3:], 12), 1)
    coded.grid[0].blobs.shards.directories[coded.places[0].directory].is_leaving = True
    await coded.pass_epochs(2)
    assert coded.grid.holders(BLOB) == {0, 1, 2}


async def test_no_shard_is_read_for_a_blob_that_lacks_one(coded: Coded, autojump_clock) -> None:
    slot = coded.plan().base[PARTITION][11]
    coded.holder(slot).lose(slot.of(BLOB.digest))
    await coded.pass_epochs(3)
    assert {touch for node in coded.grid.nodes for touch in node.blobs.shards.touches.values()} == {1}
    await coded.store(slot)
    await coded.pass_epochs(1)
    assert coded.grid.holders(BLOB) == set()


async def test_epochs_pause_while_a_surplus_waits_for_a_machine_and_go_on_when_it_is_back(
    coded: Coded, autojump_clock, nursery: trio.Nursery
) -> None:
    grid = coded.grid
    await grid[0].ports.registry.propose(ChangeSettings(gc_period_ms=10_000))
    grid.network.partition(grid.ids[2])
    await nursery.start(run_duties, [Epochs(grid[0].ports).duty, *(each.duty for each in coded.collectors)])
    await trio.sleep(15 * (limits.gc_idle_epochs + 1))
    epoch = epoch_of(grid)
    await trio.sleep(50)
    assert (epoch_of(grid), grid.holders(BLOB)) == (epoch, {0, 1, 2})
    grid.network.heal_all()
    await trio.sleep(50)
    assert grid.holders(BLOB) == set()


# --- Each condition: a history in which the first node has to keep its copy, and a bug with which it does not.


def after_the_answers(coded: Coded, monkeypatch: pytest.MonkeyPatch, event: Callable[[], Awaitable[object]]) -> None:
    real = surplus.complete_ones

    async def slow(*question: object) -> object:
        answers = await real(*question)
        await event()
        return answers

    monkeypatch.setattr(surplus, "complete_ones", slow)


async def a_shard_is_lost(coded: Coded, monkeypatch: pytest.MonkeyPatch) -> None:
    slot = coded.plan().base[PARTITION][11]
    coded.holder(slot).lose(slot.of(BLOB.digest))


async def a_shard_has_rotted(coded: Coded, monkeypatch: pytest.MonkeyPatch) -> None:
    slot = coded.plan().base[PARTITION][11]
    coded.holder(slot).damage(slot.of(BLOB.digest))


async def the_epoch_ends(coded: Coded, monkeypatch: pytest.MonkeyPatch) -> None:
    after_the_answers(coded, monkeypatch, lambda: bump(coded.grid))


async def the_form_changes(coded: Coded, monkeypatch: pytest.MonkeyPatch) -> None:
    after_the_answers(coded, monkeypatch, coded.set_copies)


async def the_plan_changes(coded: Coded, monkeypatch: pytest.MonkeyPatch) -> None:
    after_the_answers(coded, monkeypatch, lambda: set_plan(coded.grid, rotating(coded.places[3:], 12), 1))


async def the_layout_changes(coded: Coded, monkeypatch: pytest.MonkeyPatch) -> None:
    async def change() -> None:
        await grow(coded.grid)
        coded.grid[0].missing.reconciling = False

    after_the_answers(coded, monkeypatch, change)


async def an_upload_counts_on_the_copy(coded: Coded, monkeypatch: pytest.MonkeyPatch) -> None:
    after_the_answers(coded, monkeypatch, lambda: coded.grid[0].blobs.have(BLOB.digest, epoch_of(coded.grid)))


async def the_node_restarts(coded: Coded, monkeypatch: pytest.MonkeyPatch) -> None:
    coded.collectors[0] = await collector_of(coded.grid)


async def unverified(ports, wanted, touch) -> set[ShardAt]:
    return {slot.of(digest) for digest, slot in wanted}


async def without_barrier(self: Collector) -> None:
    self._floor = GcEpoch(0)


CONDITIONS = {
    a_shard_is_lost: (surplus, "is_complete", lambda digest, slots, held: any(s.of(digest) in held for s in slots)),
    a_shard_has_rotted: (surplus, "confirmed", unverified),
    the_epoch_ends: (surplus, "is_same_epoch", lambda *_: True),
    the_form_changes: (surplus, "is_same_form", lambda *_: True),
    the_plan_changes: (surplus, "is_same_plan", lambda *_: True),
    the_layout_changes: (surplus, "is_same_layout", lambda *_: True),
    an_upload_counts_on_the_copy: (gc.Collector, "_touch_max", lambda self: self._epoch()),
    the_node_restarts: (gc.Collector, "_pass_barrier", without_barrier),
}


@pytest.mark.parametrize("has_bug", [False, pytest.param(True, marks=pytest.mark.slow)])
@pytest.mark.parametrize("history", CONDITIONS, ids=lambda history: history.__name__)
async def test_each_condition_keeps_a_copy_that_a_bug_in_it_drops(
    coded: Coded, autojump_clock, monkeypatch: pytest.MonkeyPatch, history, has_bug: bool
) -> None:
    del coded.collectors[1:]
    await coded.pass_epochs(1)
    if has_bug:
        monkeypatch.setattr(*CONDITIONS[history])
    await history(coded, monkeypatch)
    await coded.pass_epochs(1)
    assert (0 in coded.grid.holders(BLOB)) != has_bug


async def test_a_node_keeps_its_copy_of_a_blob_in_which_it_has_found_a_wrong_shard(coded):
    suspects = coded.grid[0].ports.downloads.suspects
    suspects.add(BLOB)
    await coded.pass_epochs(5)
    assert list(coded.grid.holders(BLOB)) == [0]
    suspects.discard(BLOB)
    await coded.pass_epochs(5)
    assert not coded.grid.holders(BLOB)
