"""A directory that is being removed loses its shards within one epoch, and only under every condition of the rule."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace

import pytest
import trio

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.gc import surplus
from mys3d.duties.gc.emptying import Emptying
from mys3d.engine.shard_holders import put_shards
from mys3d.erasure.shards import encode
from mys3d.model.digest import partition_of
from mys3d.model.shards import Form, Goal, ShardAt, ShardPlace
from mys3d.registry import coding_plans, queries
from mys3d.registry.commands import DropCodingPlan, ReportShards, SetCodingGoal, SetForm
from tests.blobs.memory_shards import MemoryDirectory
from tests.coding import add_disks, content, delete, put_coded, put_copies, rotating, set_plan
from tests.duties.coded_grid import directory_of, plan_of, shards_of, wipe
from tests.duties.gc.test_collector import epoch_of
from tests.grid import Grid

BLOB, DATA = content(1)
PARTITION = partition_of(BLOB.digest)
SHARDS = encode(BLOB, DATA, range(12))
A_WHILE = 30  # seconds, far fewer than a period of garbage collection


@dataclass
class Removal:
    """Three nodes with two disks each. One blob is coded on the first disks, and that of the first node is leaving."""

    grid: Grid
    places: list[ShardPlace]
    nursery: trio.Nursery

    async def plan_without_it(self) -> None:
        await set_plan(self.grid, rotating([self.places[3], *self.places[1:3]], 12), 1)

    async def finish_the_move(self) -> None:
        plan, ports = plan_of(self.grid), self.grid[0].ports
        await put_shards(ports, [(slot, SHARDS[slot.number]) for slot in plan.target[PARTITION]], epoch_of(self.grid))
        for node, partitions in plan.awaited.items():
            await ports.registry.propose(ReportShards(plan.number, node, coding_plans.bits_of(partitions)))

    async def move(self) -> None:
        await self.plan_without_it()
        await self.finish_the_move()

    async def start(self) -> None:
        await self.nursery.start(run_duties, [Emptying(self.grid[0].ports).duty])

    async def left_count(self) -> int:
        """The shards on the leaving disk after a while."""
        await trio.sleep(A_WHILE)
        return len(shards_of(self.grid, 0))

    def old_records(self) -> list[ShardAt]:
        return [ShardAt(*key, self.places[0].directory) for key in shards_of(self.grid, 0)]


@pytest.fixture
async def removal(make_grid, without_threads, nursery) -> Removal:
    grid = await make_grid(3)
    places = add_disks(grid, 2, 2, 2)
    await set_plan(grid, rotating(places[:3], 12), 1)
    await put_coded(grid, "cat.jpg", DATA, keeps_copies=True)
    directory_of(grid, 0).is_leaving = True
    return Removal(grid, places, nursery)


async def test_old_shards_go_as_soon_as_the_move_has_ended_although_they_were_just_touched(
    removal: Removal, autojump_clock
) -> None:
    epoch = epoch_of(removal.grid)
    await removal.start()
    assert await removal.left_count() == 4, "the plan names the disk"
    await removal.plan_without_it()
    assert await removal.left_count() == 4, "the move has not ended"
    await removal.finish_the_move()
    assert (await removal.left_count(), len(shards_of(removal.grid, 0, 1)), epoch_of(removal.grid)) == (0, 4, epoch)


async def test_a_disk_that_stays_is_left_to_garbage_collection(removal: Removal, autojump_clock) -> None:
    directory_of(removal.grid, 0).is_leaving = False
    await removal.move()
    await removal.start()
    assert await removal.left_count() == 4


@pytest.mark.parametrize("fault", ["damaged shard", "node down", "no majority"])
async def test_old_shards_stay_until_every_place_has_confirmed_its_shard(
    removal: Removal, autojump_clock, fault: str
) -> None:
    grid, coding = removal.grid, removal.grid[0].ports.coding
    await removal.move()
    if fault == "damaged shard":
        grid[1].blobs.shards.damage(grid[1].blobs.shards.records_of(BLOB.digest)[0].at)
    else:
        grid.network.partition(grid.ids[2 if fault == "node down" else 0])
    await removal.start()
    assert await removal.left_count() == 4
    assert coding.unconfirmed_count == 1 or (fault == "no majority" and coding.emptying_obstacle)
    grid.network.heal_all()
    await removal.finish_the_move()
    assert (await removal.left_count(), coding.unconfirmed_count, coding.emptying_obstacle) == (0, 0, "")


async def use_the_shards(removal: Removal) -> None:
    """As a node does that knows a newer plan than this one."""
    await removal.grid[0].blobs.shards.have(removal.old_records(), epoch_of(removal.grid))


async def plan_with_it(removal: Removal) -> None:
    await set_plan(removal.grid, rotating(removal.places[:3], 12), 1)


async def delete_the_object(removal: Removal) -> None:
    """A download may still need its shards, so they have to be moved instead."""
    await delete(removal.grid, "cat.jpg")
    removal.grid[0].ports.registry.barrier = trio.sleep_forever  # there is no second pass


@pytest.mark.parametrize("event", [use_the_shards, plan_with_it, delete_the_object])
async def test_an_answer_does_not_count_if_the_shards_may_be_needed_again(
    removal: Removal, autojump_clock, monkeypatch: pytest.MonkeyPatch, event: Callable[[Removal], Awaitable[None]]
) -> None:
    complete_ones, answers = surplus.complete_ones, []

    async def overtaken(*arguments):
        answers.append(await complete_ones(*arguments))
        await event(removal)
        return answers[-1]

    monkeypatch.setattr(surplus, "complete_ones", overtaken)
    await removal.move()
    await removal.start()
    assert (await removal.left_count(), answers[0]) == (4, {BLOB.digest})


async def test_the_plan_is_read_after_the_barrier(
    removal: Removal, autojump_clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    registry = removal.grid[0].ports.registry
    barrier = registry.barrier

    async def catching_up():
        await plan_with_it(removal)
        await removal.finish_the_move()
        return await barrier()

    await removal.move()
    monkeypatch.setattr(registry, "barrier", catching_up)
    await removal.start()
    assert await removal.left_count() == 4


async def test_the_shards_of_a_deleted_blob_move_to_another_disk_for_running_downloads(
    removal: Removal, autojump_clock
) -> None:
    grid, before = removal.grid, dict(shards_of(removal.grid, 0))
    await delete(grid, "cat.jpg")
    await removal.plan_without_it()
    directory_of(grid, 0, 1).size_bytes = 1
    await removal.start()
    assert await removal.left_count() == 4
    assert grid[0].ports.coding.emptying_obstacle.startswith("no other disk has free space")
    directory_of(grid, 0, 1).size_bytes = limits.TIB
    grid[0].blobs.shards.damage(damaged := removal.old_records()[0])
    del before[damaged.digest, damaged.number]
    assert (await removal.left_count(), shards_of(grid, 0, 1)) == (0, before)
    shards = grid[0].blobs.shards
    assert {shards.touched(each.at) for each in shards.records_of(BLOB.digest)} == {epoch_of(grid)}


async def upload_again(removal: Removal) -> None:
    await put_copies(removal.grid, "dog.jpg", DATA)


async def lose_the_moved_shards(removal: Removal) -> None:
    wipe(removal.grid, 0, 1)


@pytest.mark.parametrize("event", [use_the_shards, plan_with_it, upload_again, lose_the_moved_shards])
async def test_a_move_does_not_count_if_the_old_shards_may_be_needed_again(
    removal: Removal, autojump_clock, monkeypatch: pytest.MonkeyPatch, event: Callable[[Removal], Awaitable[None]]
) -> None:
    grid, shards, moves = removal.grid, removal.grid[0].blobs.shards, []
    put = shards.put

    async def overtaken(placed, touch):
        await put(placed, touch)
        moves.append(len(placed))
        await event(removal)
        monkeypatch.setattr(grid[0].ports.registry, "barrier", trio.sleep_forever)  # there is no second pass

    await delete(grid, "cat.jpg")
    await removal.plan_without_it()
    monkeypatch.setattr(shards, "put", overtaken)
    await removal.start()
    assert (await removal.left_count(), moves) == (4, [4])


async def test_the_shards_of_a_deleted_blob_are_not_moved_to_a_disk_that_is_leaving(
    removal: Removal, autojump_clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Such a disk takes writes again after another one has failed, and by then it has the most room."""
    grid, usage = removal.grid, MemoryDirectory.usage
    directory_of(grid, 0).size_bytes = 2 * directory_of(grid, 0, 1).size_bytes
    monkeypatch.setattr(MemoryDirectory, "usage", lambda each: replace(usage(each), is_writable=True))
    await delete(grid, "cat.jpg")
    await removal.plan_without_it()
    await removal.start()
    assert (await removal.left_count(), len(shards_of(grid, 0, 1))) == (0, 4)


async def test_the_shards_of_a_blob_that_was_converted_back_go_once_its_homes_confirm_it(
    removal: Removal, autojump_clock
) -> None:
    grid, registry = removal.grid, removal.grid[0].ports.registry
    number, layout = plan_of(grid).number, queries.layout(registry.view())
    await registry.propose(SetCodingGoal(number, Goal.COPIES))
    await registry.propose(SetForm(Form.COPIES, (BLOB,), number, layout.epoch, epoch_of(grid)))
    await registry.propose(DropCodingPlan(number))
    grid[1].blobs.lose(BLOB.digest)
    await removal.start()
    assert await removal.left_count() == 4
    await grid[1].blobs.put(BLOB.digest, [DATA], epoch_of(grid))
    assert await removal.left_count() == 0
