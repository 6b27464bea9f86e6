"""Garbage collection reads what has changed, not what is stored, and misses nothing for it."""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Callable
from random import Random
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.duties.gc.candidates import Search, Walk
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import HIGHEST, Digest, partition_of
from mys3d.model.names import GcEpoch, ObjectKey, Partition
from mys3d.model.objects import Content
from mys3d.model.shards import Form, Shard
from mys3d.registry import queries, references
from mys3d.registry.commands import ChangeSettings, PutObject, SetForm
from tests.coding import LENGTH, add_disks, rotating, set_plan
from tests.duties.gc.test_collector import bump, collector_of, delete, epoch_of, grow, pass_epochs
from tests.grid import Grid


def digests(count: int, partition: int | None = None) -> list[Digest]:
    dice = Random(count)
    start, stop = (0, 2**256) if partition is None else (partition << 246, (partition + 1) << 246)
    return [Digest(dice.randrange(start, stop).to_bytes(32)) for _ in range(count)]


async def hold(grid: Grid, names: list[Digest]) -> None:
    for name in names:
        await grid[0].blobs.put(name, [b"x"], GcEpoch(0))


async def name(grid: Grid, key: str, names: list[Digest], length: int = 1) -> tuple[BlobRef, ...]:
    registry, blobs = grid[0].ports.registry, tuple(BlobRef(each, length) for each in names)
    epochs = queries.layout(registry.view()).epoch, epoch_of(grid)
    size, body = length * len(blobs), InlineBlobs(blobs)
    await registry.propose(PutObject(grid.bucket, ObjectKey(key), size, "e", body, Content("a/b"), (), *epochs))
    return blobs


def count_reads(grid: Grid, monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """Of the first node: rows of references, lookups in the indexes, and the records that those return."""
    reads, real = Counter[str](), references.reference
    monkeypatch.setattr(references, "reference", lambda *asked: reads.update(["rows"]) or real(*asked))

    def watch(store: object, method: str, count_of: Callable[[Any], int]) -> None:
        def look_up(*asked, real=getattr(store, method)):  # noqa: B008
            found = real(*asked)
            reads.update(lookups=1, records=count_of(found))
            reads["largest"] = max(reads["largest"], count_of(found))
            return found

        monkeypatch.setattr(store, method, look_up)

    def bits_count(found) -> int:
        return sum(bits.bit_count() for each in found.values() for bits in each.values())

    watch(grid[0].blobs, "stored", len)
    watch(grid[0].blobs.shards, "stored", len)
    watch(grid[0].blobs.shards, "records_of", len)
    watch(grid[0].blobs.shards, "numbers", bits_count)
    return reads


@pytest.mark.parametrize("objects_count", [4, pytest.param(100, marks=pytest.mark.slow)])
async def test_the_cost_follows_what_was_deleted(make_grid, autojump_clock, monkeypatch, objects_count: int) -> None:
    """Each object has ten blobs. Half of the objects have copies, the others twelve shards of each blob."""
    grid = await make_grid(1)
    plan = await set_plan(grid, rotating(add_disks(grid, 3), 12), 1)
    collector = await collector_of(grid)
    await collector.walk()
    names = digests(10 * objects_count)
    for number in range(objects_count):
        own = names[10 * number : 10 * number + 10]
        blobs = await name(grid, str(number), own, LENGTH if number % 2 else 1)
        if number % 2:
            slots = [(each, slot) for each in own for slot in plan.base[partition_of(each)]]
            await grid[0].blobs.shards.put([(s.place.directory, Shard(d, s.number, b"x", ())) for d, s in slots], 0)
            await grid[0].ports.registry.propose(SetForm(Form.SHARDS, blobs, plan.number, 1, epoch_of(grid)))
        else:
            await hold(grid, own)
    await pass_epochs(grid, collector, 1)
    await delete(grid, "0")
    await delete(grid, "1")
    reads = count_reads(grid, monkeypatch)
    await pass_epochs(grid, collector, 2)
    assert grid[0].ports.garbage.deleted_bytes_count == 10 + 120
    lookups_count = {4: 80, 100: 78}[objects_count]  # two blobs of one partition share their lookups of shards
    assert reads == {"rows": 60, "lookups": lookups_count, "records": 260, "largest": 12}
    reads.clear()
    await pass_epochs(grid, collector, 2)
    assert not reads


async def test_the_candidates_of_a_partition_share_their_lookups_of_shards(make_grid, monkeypatch) -> None:
    """Of 20 blobs, ten are coded and ten have no name. One coded blob has a shard in a wrong directory too."""
    grid, names = await make_grid(1), sorted(digests(20, partition=7))
    plan, ports = await set_plan(grid, rotating(add_disks(grid, 3), 12), 1), grid[0].ports
    coded, slots = names[::2], plan.base[7]
    await ports.shards.put([(s.place.directory, Shard(d, s.number, b"x", ())) for d in names for s in slots], 0)
    await ports.shards.put([(slots[1].place.directory, Shard(coded[3], slots[0].number, b"x", ()))], 0)
    await ports.registry.propose(SetForm(Form.SHARDS, await name(grid, "a", coded, LENGTH), 1, 1, epoch_of(grid)))
    reads = count_reads(grid, monkeypatch)
    found = Search(ports, ports.registry.view(), True).among(Partition(7), names)
    assert {each.digest: len(each.shards) for each in found} == {coded[3]: 1} | dict.fromkeys(names[1::2], 12)
    assert reads["lookups"] == 1 + len(names), "one for the shards, and one for the copy of each blob"


async def test_too_many_candidates_cost_a_walk_of_their_partition(make_grid, autojump_clock, monkeypatch) -> None:
    monkeypatch.setattr(limits, "gc_candidates_max", 4)
    grid = await make_grid(1)
    collector = await collector_of(grid)
    await collector.walk()
    await hold(grid, digests(20, partition=7))
    reads = count_reads(grid, monkeypatch)
    await pass_epochs(grid, collector, 3)
    assert (grid[0].blobs.usage().blobs_count, reads["lookups"]) == (0, 2)


async def test_a_partition_that_overflows_before_its_turn_is_walked_in_that_round(
    make_grid, autojump_clock, monkeypatch
) -> None:
    monkeypatch.setattr(limits, "gc_step_blobs", 1)
    grid = await make_grid(1)
    collector = await collector_of(grid)
    await collector.walk()
    await hold(grid, [*digests(1, partition=1), *digests(1, partition=2)])

    async def rest(started: float) -> None:
        collector._candidates.mark(Partition(2))

    monkeypatch.setattr(collector, "_rest", rest)
    await pass_epochs(grid, collector, 1)
    assert grid[0].ports.garbage.blobs_count == 2


async def test_new_blobs_are_settled_before_they_overflow(make_grid, autojump_clock, monkeypatch) -> None:
    monkeypatch.setattr(limits, "gc_candidates_max", 8)
    grid = await make_grid(1)
    collector = await collector_of(grid)
    await collector.walk()
    names, reads = digests(20, partition=7), count_reads(grid, monkeypatch)
    for start in range(0, 20, 4):
        await hold(grid, names[start : start + 4])
        await name(grid, str(start), names[start : start + 4])
        await collector._look()
    await pass_epochs(grid, collector, 1)
    assert reads["lookups"] == 0


async def test_garbage_beyond_the_marks_is_reported_and_goes_later(make_grid, autojump_clock, monkeypatch) -> None:
    monkeypatch.setattr(limits, "gc_marks_max", 6)
    grid = await make_grid(1)
    collector = await collector_of(grid)
    await hold(grid, digests(10))
    await pass_epochs(grid, collector, 2)
    assert grid[0].ports.garbage.blobs_count == 4
    await hold(grid, digests(5))
    await pass_epochs(grid, collector, 1)
    assert collector.overdue_bytes > 0
    await pass_epochs(grid, collector, 3)
    assert grid[0].blobs.usage().blobs_count == 0


@pytest.mark.parametrize("cause", ["a snapshot", "a directory", "the backstop"])
async def test_a_record_that_no_event_has_named_is_found(make_grid, autojump_clock, cause: str) -> None:
    grid, on_replaced = await make_grid(1), []
    grid[0].ports.registry.on_replaced = on_replaced.append
    collector = await collector_of(grid)
    await collector.walk()
    await hold(grid, digests(1, partition=0))
    collector._candidates.take(Partition(0))
    await pass_epochs(grid, collector, 3)
    assert grid[0].blobs.usage().blobs_count == 1
    if cause == "a snapshot":
        on_replaced[0]()
    elif cause == "a directory":
        grid[0].blobs._note_write(None)
    else:
        await trio.sleep(limits.gc_backstop_seconds / limits.partitions_count + 1)
    await pass_epochs(grid, collector, 2)
    assert grid[0].blobs.usage().blobs_count == 0


async def test_much_surplus_is_not_read_again_while_a_home_is_away(make_grid, autojump_clock, monkeypatch) -> None:
    monkeypatch.setattr(limits, "gc_candidates_max", 8)
    monkeypatch.setattr("tests.blobs.memory.digest_of", lambda data: Digest(data))
    grid = await make_grid(3)
    collector = await collector_of(grid)
    await collector.walk()
    await grow(grid)
    grid[0].missing.reconciling = False
    layout = queries.layout(grid[0].ports.registry.view())
    names = digests(20, next(each for each in range(1024) if grid.ids[0] not in layout.homes(each)))
    for node in grid.nodes:
        for each in names:
            await node.blobs.put(each, [each], GcEpoch(0))
    await name(grid, "key", names, 32)
    grid.network.partition(grid.ids[2])
    await pass_epochs(grid, collector, 1)
    reads = count_reads(grid, monkeypatch)
    await pass_epochs(grid, collector, 3)
    assert reads["records"] == 3
    grid.network.heal_all()
    await pass_epochs(grid, collector, 1)
    assert grid[0].blobs.usage().blobs_count == 0


async def test_a_long_walk_does_not_hold_up_other_garbage_or_shorten_its_wait(
    make_grid, autojump_clock, monkeypatch
) -> None:
    monkeypatch.setattr(limits, "gc_step_blobs", 1)
    grid = await make_grid(1)
    await grid[0].ports.registry.propose(ChangeSettings(gc_period_ms=10_000))
    collector = await collector_of(grid)
    await pass_epochs(grid, collector, 2)
    for partition in range(1, 6):
        await hold(grid, digests(1, partition))
        collector._candidates.mark(Partition(partition))
    await hold(grid, early := digests(1, partition=0))
    held = []

    async def rest(started: float) -> None:
        """Each step takes an epoch; the round began before the first."""
        if collector.duty.work.share is not None and held[-1:] != [False]:
            await trio.sleep(10)
            await bump(grid)
            held.append(grid[0].blobs.holds(early[0]))
            collector.duty.work.share = None

    monkeypatch.setattr(collector, "_rest", rest)
    await collector.walk()
    assert held == [True, False]
    await pass_epochs(grid, collector, 1)
    assert grid[0].blobs.usage().blobs_count > 0, "those of the walk were first seen a moment ago"


@pytest.mark.parametrize(("count", "step"), [(1000, 50), pytest.param(100_000, 1000, marks=pytest.mark.slow)])
async def test_a_large_partition_is_walked_in_small_pages(make_grid, monkeypatch, count: int, step: int) -> None:
    monkeypatch.setattr(limits, "gc_step_blobs", step)
    grid, names = await make_grid(1), sorted([*digests(count, partition=1023), HIGHEST])

    def stored(partition: Partition, first: Digest, last: Digest) -> list[BlobRef]:
        return [BlobRef(each, 1) for each in names[bisect_left(names, first) : bisect_right(names, last)]]

    monkeypatch.setattr(grid[0].blobs, "stored", stored)
    ports, walk, pages = grid[0].ports, Walk([Partition(0), Partition(1023)], count), []
    while some := walk.step(Search(ports, ports.registry.view(), False)):
        pages += some
    assert [each.digest for page in pages for each in page.found] == names
    assert [page.partition for page in pages if page.ends_partition] == [0, 1023]
    assert max(len(page.found) for page in pages) < 2 * step
    assert len(pages) < 2 * count / step


async def test_a_walk_looks_up_no_row_of_a_range_that_this_node_holds(make_grid, autojump_clock, monkeypatch) -> None:
    grid, names = await make_grid(1), digests(30, partition=7)
    await hold(grid, names)
    await name(grid, "named", names[:25])
    collector = await collector_of(grid)
    reads = count_reads(grid, monkeypatch)
    await collector.walk()
    assert (reads["rows"], grid[0].ports.garbage.blobs_count) == (0, 5)


async def test_a_walk_does_not_scan_many_rows_for_few_records(make_grid, monkeypatch) -> None:
    grid, names = await make_grid(1), sorted(digests(30, partition=7))
    await name(grid, "named", names[:-1])
    held, reads = [names[0], names[15], names[-1]], count_reads(grid, monkeypatch)
    rows = references.references_of(grid[0].ports.registry.view(), held)
    assert [each in rows for each in held] == [True, True, False]
    assert len(rows) < 10 and reads["rows"] == 2


@pytest.mark.parametrize("load", ["none", "requests", "writes of other nodes"])
async def test_a_walk_rests_only_while_there_is_other_work(make_grid, autojump_clock, monkeypatch, load: str) -> None:
    monkeypatch.setattr(limits, "gc_step_blobs", 1)
    grid = await make_grid(1)
    for partition in range(10):
        await hold(grid, digests(1, partition))
    collector, registry, steps = await collector_of(grid), grid[0].ports.registry, []
    scan = registry.scan

    async def slow_scan(query):
        steps.append(await trio.sleep(0.01))
        grid[0].ports.pace.requested_bytes += load == "requests"
        if load == "writes of other nodes":
            await registry.propose(ChangeSettings())
        return await scan(query)

    monkeypatch.setattr(registry, "scan", slow_scan)
    began = trio.current_time()
    await collector.walk()
    factor = (trio.current_time() - began) / (0.01 * len(steps)) - 1
    assert factor < 1 if load == "none" else factor > limits.gc_walk_rest_factor / 2
