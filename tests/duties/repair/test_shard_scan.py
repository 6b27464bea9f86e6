"""A scan fills the directories that take shards, and verifies what it reports."""

from dataclasses import replace

import pytest
import trio

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.repair import shards as repair
from mys3d.duties.service import own_status
from mys3d.model.digest import partition_of
from mys3d.model.shards import ShardAt
from mys3d.peers import messages
from mys3d.registry import queries
from mys3d.registry.commands import BumpGcEpoch
from tests.coding import absent_shards, directory_id, place, rotating, set_plan, start_shard_repair
from tests.duties.coded_grid import coded_grid, directory_of, plan_of, shards_of, wipe
from tests.duties.repair.fake_order import FakeOrder, give_hard_disk


async def test_a_full_and_a_failed_directory_neither_hold_up_the_others_nor_cause_a_loop(
    make_grid, autojump_clock, nursery, monkeypatch
):
    grid, blobs = await coded_grid(make_grid, 7, blobs_count=2, shards_count=14)
    shards, scans = grid[0].blobs.shards, []
    shards.fail(directory_id(0, 0))
    wipe(grid, 0, 1)
    wipe(grid, 0, 2)
    directory_of(grid, 0, 1).size_bytes = 0
    numbers = shards.numbers
    monkeypatch.setattr(shards, "numbers", lambda partition, **how: scans.append(1) or numbers(partition, **how))
    await start_shard_repair(grid, nursery)
    await trio.sleep(300.0)
    assert {at.directory for at in absent_shards(grid, *blobs)} == {directory_id(0, 0), directory_id(0, 1)}
    status = grid[0].ports.coding
    assert list(status.lacking) == [directory_id(0, 1)] and "too little free space" in status.repair_obstacle
    assert 0 < len(scans) < 30 and grid[0].missing.unfound() == ()
    directory_of(grid, 0, 1).size_bytes = limits.TIB
    await trio.sleep(limits.shard_watch_seconds + 0.1)
    assert (status.lacking, status.repair_obstacle) == ({}, "")


@pytest.mark.slow
async def test_a_rotten_shard_that_stays_in_its_place_is_replaced_before_the_report(make_grid, autojump_clock, nursery):
    grid, (blob,) = await coded_grid(make_grid, 4, blobs_count=1, shards_count=11)
    before = dict(shards_of(grid, 0))
    grid[0].blobs.shards.damage(ShardAt(*next(iter(before)), directory_id(0)))
    await set_plan(grid, rotating([place(0, disk) for disk in range(4)], 12), 1)
    await start_shard_repair(grid, nursery)
    await trio.sleep(10.0)
    assert not plan_of(grid).moving and absent_shards(grid, blob) == []
    assert before.items() <= shards_of(grid, 0).items()


@pytest.mark.slow
async def test_a_directory_that_hangs_costs_one_deadline(make_grid, autojump_clock, nursery, monkeypatch):
    grid, blobs = await coded_grid(make_grid, 6)
    wipe(grid, 0, 0)
    wipe(grid, 0, 1)
    put = grid[0].blobs.shards.put

    async def hanging(shards, touch):
        if shards[0][0] == directory_id(0, 0):
            await trio.sleep_forever()
        await put(shards, touch)

    monkeypatch.setattr(grid[0].blobs.shards, "put", hanging)
    await start_shard_repair(grid, nursery)
    await trio.sleep(limits.push_deadline_seconds + 0.5)
    assert {at.directory for at in absent_shards(grid, *blobs)} == {directory_id(0, 0)}


async def test_verifying_a_move_does_not_touch_the_shards(make_grid, autojump_clock, nursery):
    """A long move would touch more shards in every epoch than are remembered, and none could be dropped."""
    grid, _ = await coded_grid(make_grid, 4, blobs_count=1, shards_count=11)
    registry, touches = grid[0].ports.registry, grid[0].blobs.shards.touches
    before = dict(touches)
    await registry.propose(BumpGcEpoch(queries.gc_epoch(registry.view()) + 1))
    await set_plan(grid, rotating([place(0, disk) for disk in range(4)], 12), 1)
    await start_shard_repair(grid, nursery)
    await trio.sleep(10.0)
    assert not plan_of(grid).moving and before.items() < touches.items()


@pytest.mark.slow
async def test_a_move_that_waits_for_room_does_not_read_the_other_shards_again_and_again(
    make_grid, autojump_clock, nursery, monkeypatch
):
    grid, (blob,) = await coded_grid(make_grid, 4, blobs_count=1, shards_count=11)
    shards, asked = grid[0].blobs.shards, []
    plan = await set_plan(grid, rotating([place(0, disk) for disk in range(4)], 12), 1)
    gaining = shards.directories[plan.target[partition_of(blob.digest)][-1].place.directory]
    gaining.size_bytes = 0
    monkeypatch.setattr(shards, "have", lambda ats, touch, have=shards.have: asked.extend(ats) or have(ats, touch))
    await start_shard_repair(grid, nursery)
    await trio.sleep(60.0)
    assert plan_of(grid).moving == {partition_of(blob.digest)} and not asked
    gaining.size_bytes = limits.TIB
    await trio.sleep(10.0)
    assert not plan_of(grid).moving and len(asked) == 11 and absent_shards(grid, blob) == []


@pytest.mark.parametrize("has_room", [True, False])
async def test_hard_disks_are_repaired_in_their_order_and_in_runs_as_far_as_the_room_allows(
    make_grid, autojump_clock, nursery, monkeypatch, has_room
):
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=4)
    by_digest = sorted(blobs, key=lambda blob: blob.digest)
    give_hard_disk(grid[0], FakeOrder(by_digest[::-1]))
    wipe(grid, 0, 1)
    monkeypatch.setattr(limits, "shard_run_bytes", 2 * blobs[0].length)
    monkeypatch.setattr(repair, "some_of", lambda every, _: sorted(every)[: 1 if len(every) < 5 else None])
    if not has_room:
        usage = grid[0].blobs.usage
        monkeypatch.setattr(grid[0].blobs, "usage", lambda: without_room(usage()))
    writes, put = [], grid[0].blobs.shards.put

    def note(placed, touch):
        writes.append(list(dict.fromkeys(shard.digest for _, shard in placed)))
        return put(placed, touch)

    monkeypatch.setattr(grid[0].blobs.shards, "put", note)
    await start_shard_repair(grid, nursery)
    await trio.sleep(10.0)
    one, two, three, four = (blob.digest for blob in by_digest)
    assert writes == ([[four, three], [two, one]] if has_room else [[one], [three, two], [four]])
    assert partition_of(two) == partition_of(three)
    assert absent_shards(grid, *blobs) == [] and grid[0].ports.coding.lacking == {}


def without_room(usage):
    return replace(usage, directories=tuple(replace(each, room_bytes=1) for each in usage.directories))


async def replace_disk(grid, *disks):
    """The disks 4, 5 and so on take the places of these."""
    successors = {disk: 4 + number for number, disk in enumerate(disks)}
    for old, new in successors.items():
        grid[0].blobs.shards.fail(directory_id(0, old))
        grid[0].blobs.shards.add(directory_id(0, new))
    places = [place(0, successors.get(disk, disk)) for disk in range(4)]
    await set_plan(grid, rotating(places, len(plan_of(grid).base[0])), 1)


def noting(monkeypatch, target, name, events, seconds=0.0):
    """Each call takes so long, and is noted when it begins and when it ends."""
    real = getattr(target, name)

    async def slow(first, *others):
        if first:
            events.append((name, first))
            await trio.sleep(seconds)
            events.append(("end", name))
        return await real(first, *others)

    monkeypatch.setattr(target, name, slow)


@pytest.mark.parametrize("is_hard_disk", [True, False])
async def test_a_rebuild_on_one_machine_searches_for_nothing_and_verifies_every_shard_that_stays(
    make_grid, autojump_clock, nursery, monkeypatch, is_hard_disk
):
    grid, blobs = await coded_grid(make_grid, 4, shards_count=16)
    shards, events = grid[0].blobs.shards, []
    if is_hard_disk:
        give_hard_disk(grid[0], FakeOrder(blobs))
    await replace_disk(grid, 3)
    staying = {ShardAt(*name, directory_id(0, disk)) for disk in range(3) for name in shards_of(grid, 0, disk)}
    for name in ("find", "read_all", "have"):
        noting(monkeypatch, shards, name, events)
    await start_shard_repair(grid, nursery)
    await trio.sleep(10.0)
    names = [name for name, _ in events if name != "end"]
    assert names == sorted(names, reverse=True) and "find" not in names, "what a rebuild has read counts as verified"
    assert sorted(map(repr, staying)) == sorted(repr(at) for name, ats in events if name == "have" for at in ats)
    assert not plan_of(grid).moving and absent_shards(grid, *blobs) == []


@pytest.mark.parametrize("rank", [0, -1])
async def test_a_rotten_shard_is_replaced_before_the_report_whether_or_not_the_rebuild_reads_it(
    make_grid, autojump_clock, nursery, rank
):
    grid, (blob,) = await coded_grid(make_grid, 4, blobs_count=1, shards_count=16)
    give_hard_disk(grid[0], FakeOrder([blob]))
    await replace_disk(grid, 3)
    before = {disk: dict(shards_of(grid, 0, disk)) for disk in range(3)}
    name, disk = sorted((name, disk) for disk in before for name in before[disk])[rank]
    grid[0].blobs.shards.damage(ShardAt(*name, directory_id(0, disk)))
    await start_shard_repair(grid, nursery)
    await trio.sleep(10.0)
    assert not plan_of(grid).moving and {disk: shards_of(grid, 0, disk) for disk in before} == before


async def test_hard_disks_read_or_write_while_the_run_in_between_is_computed(
    make_grid, autojump_clock, nursery, monkeypatch
):
    monkeypatch.setattr(limits, "shard_run_bytes", 1)
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=6)
    order, events = give_hard_disk(grid[0], FakeOrder(blobs)), []
    await replace_disk(grid, 3)
    noting(monkeypatch, order, "read_shards_ahead", events, 1.0)
    noting(monkeypatch, grid[0].blobs.shards, "put", events, 1.0)
    noting(monkeypatch, grid[0].blobs.shards, "read_all", [], 2.0)
    await start_shard_repair(grid, nursery)
    await trio.sleep(1.0 + 6 * 2.0 + 1.0 + 0.5)
    assert not plan_of(grid).moving
    assert {name for name, _ in events[1::2]} == {"end"}, "a disk never does both at once"
    assert [some[0] for name, some in events if name == "read_shards_ahead"] == [blob.digest for blob in blobs]
    assert [some[0][1].digest for name, some in events if name == "put"] == [blob.digest for blob in blobs]


@pytest.mark.parametrize("is_hard_disk", [True, False])
@pytest.mark.parametrize("is_busy", [True, False])
async def test_a_rebuild_rests_as_long_as_it_works_while_there_are_requests(
    make_grid, autojump_clock, nursery, monkeypatch, is_hard_disk, is_busy
):
    monkeypatch.setattr(limits, "shard_run_bytes", 1)
    monkeypatch.setattr(limits, "repair_fetches_max", 1)
    monkeypatch.setattr(limits, "form_blobs_max", 1)
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=6)
    if is_hard_disk:
        give_hard_disk(grid[0], FakeOrder(blobs))
    await replace_disk(grid, 3)
    noting(monkeypatch, grid[0].blobs.shards, "read_all", [], 1.0)
    await start_shard_repair(grid, nursery)
    began = trio.current_time()
    while plan_of(grid).moving:
        grid[0].ports.pace.requested_bytes += is_busy
        await trio.sleep(0.25)
    assert trio.current_time() - began == pytest.approx(12.0 if is_busy else 6.0, abs=1.3)


async def test_on_hard_disks_a_second_failure_puts_the_most_endangered_blobs_first_each_in_the_order_of_the_disk(
    make_grid, autojump_clock, nursery, monkeypatch
):
    monkeypatch.setattr(limits, "shard_run_bytes", 1)
    grid, blobs = await coded_grid(make_grid, 6, blobs_count=12, shards_count=14)
    shards, written = grid[0].blobs.shards, []
    give_hard_disk(grid[0], FakeOrder(blobs))
    wipe(grid, 0, 1)
    noting(monkeypatch, shards, "read_all", [], 1.0)
    await start_shard_repair(grid, nursery)
    await trio.sleep(1.5)
    shards.fail(directory_id(0, 0))
    await trio.sleep(0.9)  # what was computed is still written
    lacking = [blob for blob in blobs if directory_id(0, 1) in {at.directory for at in absent_shards(grid, blob)}]
    lacking.sort(key=lambda blob: -len(absent_shards(grid, blob)))
    assert len({len(absent_shards(grid, blob)) for blob in lacking}) > 1
    grid[0].blobs.subscribe_writes(written.append)
    await trio.sleep(30.0)
    assert list(dict.fromkeys(written)) == [blob.digest for blob in lacking]


async def test_peers_can_decode_the_status_throughout_a_rebuild(make_grid, autojump_clock, nursery):
    grid, _ = await coded_grid(make_grid, 4, blobs_count=1)
    node, put = grid[0], grid[0].blobs.shards.put

    async def put_slowly(*arguments):
        await trio.sleep(0.3)
        await put(*arguments)

    node.blobs.shards.fail(directory_id(0, 3))
    node.blobs.shards.add(directory_id(0, 4))
    node.blobs.shards.put = put_slowly
    await set_plan(grid, rotating([place(0, number) for number in (0, 1, 2, 4)], 12), 1)
    await nursery.start(run_duties, node.missing.shards.duties)
    seen = []
    for _ in range(100):
        await trio.sleep(0.05)
        seen.append(messages.parse_status(messages.encode(own_status(node.ports, node.missing, node.scrub))).remaining)
    assert any(seen)


async def test_a_scan_wakes_the_disks_before_it_opens_a_cursor(make_grid, autojump_clock, nursery, monkeypatch):
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=1)
    give_hard_disk(grid[0], FakeOrder(blobs))
    wipe(grid, 0, 1)
    events, numbers, wake = [], grid[0].blobs.shards.numbers, grid[0].ports.disks.wake
    monkeypatch.setattr(grid[0].blobs.shards, "numbers", lambda *a, **k: events.append("cursor") or numbers(*a, **k))
    monkeypatch.setattr(grid[0].ports.disks, "wake", lambda: events.append("wake") or wake())
    await start_shard_repair(grid, nursery)
    await trio.sleep(10)
    assert events[:2] == ["wake", "cursor"] and not absent_shards(grid, *blobs)


@pytest.mark.parametrize("remedy", ["room", "room beside a leaving disk", "another disk"])
async def test_an_obstacle_ends_with_its_cause_and_not_with_the_next_scan(make_grid, autojump_clock, nursery, remedy):
    grid, _ = await coded_grid(make_grid, 4, blobs_count=1)
    shards, status = grid[0].blobs.shards, grid[0].ports.coding
    wipe(grid, 0, 1)
    directory_of(grid, 0, 1).size_bytes = 0
    if remedy == "room beside a leaving disk":
        shards.add(directory_id(0, 4))
        directory_of(grid, 0, 4).is_leaving = True
    await start_shard_repair(grid, nursery)
    await trio.sleep(60)
    assert status.repair_obstacle

    async def hang(*_):
        await trio.sleep_forever()

    shards.read_all = shards.read = hang
    if remedy != "another disk":
        directory_of(grid, 0, 1).size_bytes = limits.TIB
    else:
        shards.fail(directory_id(0, 1))
        shards.add(directory_id(0, 4))
        await set_plan(grid, rotating([place(0, number) for number in (0, 4, 2, 3)], 12), 1)
    await trio.sleep(limits.shard_watch_seconds + 1)
    assert not status.repair_obstacle and (status.bytes_missing or status.bytes_coming)
