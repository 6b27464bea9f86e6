"""Copies that are missing come back by themselves."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio
from trio.testing import MockClock

from mys3d import limits
from mys3d.config.cluster_settings import ClusterSettings
from mys3d.duties.duty import run_duties
from mys3d.duties.membership.layouts import begin
from mys3d.engine.budget import BufferBudget
from mys3d.engine.get import read_blob
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import digest_of, partition_of
from mys3d.model.members import MemberState
from mys3d.model.names import ObjectKey, Partition
from mys3d.model.shards import Form, Goal
from mys3d.registry import queries
from mys3d.registry.commands import DeleteObject, SealLayout, SetForm, UpdateMember
from tests.coding import add_disks, content, make_coded, put_coded, put_copies, rotating, set_plan
from tests.grid import put_object

Grid = Any  # of conftest
MakeGrid = Callable[[int], Awaitable[Grid]]
EVERY = [Partition(number) for number in range(limits.partitions_count)]


async def put(grid: Grid, pieces: Any, finisher: Any, data: bytes, key: str = "cat.jpg") -> BlobRef:
    await put_object(grid[0].ports, BufferBudget(), pieces(data), frozenset(), finisher(grid, key))
    version = queries.live(grid[0].ports.registry.view(), grid.bucket, ObjectKey(key))
    assert version is not None and isinstance(version.body, InlineBlobs)
    return version.body.blobs[0]


async def test_a_home_that_applies_a_commit_whose_blob_it_lacks_fetches_it(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    await nursery.start(run_duties, grid[2].missing.duties)
    grid.network.delay(grid.ids[0], grid.ids[2], 30.0)
    blob = await put(grid, pieces, finisher, b"bytes")
    assert grid.holders(blob) == {0, 1}
    grid.network.delay(grid.ids[0], grid.ids[2], 0.0)
    await trio.sleep(limits.repair_grace_seconds + 0.1)
    assert grid.holders(blob) == {0, 1, 2}
    assert grid[2].missing.blobs_missing == 0


async def test_a_blob_still_under_way_is_not_called_missing(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    await nursery.start(run_duties, grid[2].missing.duties)
    grid.network.delay(grid.ids[0], grid.ids[2], 30.0)
    await put(grid, pieces, finisher, b"bytes")
    assert grid[2].missing.blobs_missing == 0


async def test_what_was_committed_before_a_start_is_called_missing_at_once(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    grid.cluster.isolate(grid.ids[2])
    grid.network.partition(grid.ids[2])
    await put(grid, pieces, finisher, b"bytes")
    await nursery.start(run_duties, grid[2].missing.duties)
    await trio.sleep(60.0)
    assert grid[2].missing.reconciling  # it is not known what should be here
    grid.cluster.heal(grid.ids[2])
    await trio.sleep(1.0)
    assert (grid[2].missing.reconciling, grid[2].missing.blobs_missing) == (False, 1)
    grid.network.heal_all()
    await trio.sleep(limits.repair_backoff_max_seconds)
    assert grid[2].missing.blobs_missing == 0


async def test_a_scan_at_the_start_finds_what_was_lost_meanwhile(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    blobs = [await put(grid, pieces, finisher, f"object {n}".encode(), f"key-{n}") for n in range(20)]
    for blob in blobs[::2]:
        grid[1].blobs.lose(blob.digest)
    assert grid[1].missing.reconciling
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(1.0)
    assert all(grid.holders(blob) == {0, 1, 2} for blob in blobs)
    assert not grid[1].missing.reconciling


async def test_a_scan_walks_more_references_than_one_step_reads(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "repair_scan_rows", 3)
    monkeypatch.setattr(limits, "repair_queue_max", 2)
    grid = await make_grid(2)
    blobs = [await put(grid, pieces, finisher, f"object {n}".encode(), f"key-{n}") for n in range(17)]
    for blob in blobs:
        grid[1].blobs.lose(blob.digest)
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(60.0)
    assert all(grid.holders(blob) == {0, 1} for blob in blobs)


async def test_a_copy_that_a_read_found_rotten_is_replaced(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    blob = await put(grid, pieces, finisher, b"bytes")
    await nursery.start(run_duties, grid[0].missing.duties)
    await trio.sleep(1.0)
    grid[0].blobs.damage(blob.digest)
    assert await read_blob(grid[0].ports, blob) == b"bytes"
    await trio.sleep(1.0)
    assert await grid[0].blobs.read(blob.digest, 0, 5) == b"bytes"


async def test_a_copy_that_a_peer_found_rotten_is_replaced(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    blob = await put(grid, pieces, finisher, b"bytes")
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(1.0)
    grid[1].blobs.damage(blob.digest)
    grid[0].blobs.lose(blob.digest)
    assert await read_blob(grid[0].ports, blob) == b"bytes"
    await trio.sleep(1.0)
    assert 1 in grid.holders(blob)


async def test_a_fetch_that_fails_is_tried_again_with_patience(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    blob = await put(grid, pieces, finisher, b"bytes")
    grid[1].blobs.lose(blob.digest)
    grid.network.partition(grid.ids[0])
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(20.0)
    assert grid[1].missing.blobs_missing == 1
    grid.network.heal_all()
    await trio.sleep(limits.repair_backoff_max_seconds)
    assert grid.holders(blob) == {0, 1}


async def test_a_node_that_is_cut_off_does_not_conclude_that_no_one_has_a_blob(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    grid[1].blobs.lose((await put(grid, pieces, finisher, b"bytes")).digest)
    grid.network.partition(grid.ids[1])
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(20.0)
    assert (grid[1].missing.blobs_missing, grid[1].missing.unfound()) == (1, ())


async def test_a_blob_that_was_found_and_does_not_fit_is_not_called_lost(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(3)
    blob = await put(grid, pieces, finisher, b"bytes")
    for node in grid.nodes[1:]:
        node.blobs.lose(blob.digest)
    grid[1].blobs.refusal = "the disk is full"
    grid.network.partition(grid.ids[0])
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(20.0)
    assert len(grid[1].missing.unfound()) == 1
    grid.network.heal_all()
    await trio.sleep(limits.repair_backoff_max_seconds)
    assert (grid[1].missing.blobs_missing, grid[1].missing.unfound()) == (1, ())


async def test_an_unreferenced_blob_is_not_fetched(
    make_grid: MakeGrid, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    blob = await grid.hold(b"nobody names me", [0])
    await nursery.start(run_duties, grid[1].missing.duties)
    grid[1].missing.want(blob)
    await trio.sleep(1.0)
    assert (grid.holders(blob), grid[1].missing.blobs_missing) == ({0}, 0)


async def test_a_lost_blob_is_missed_until_its_object_is_given_up_and_no_longer(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    lost, kept = [await put(grid, pieces, finisher, key.encode(), key) for key in ("lost", "kept")]
    for node in grid.nodes:
        node.blobs.lose(lost.digest)
        node.blobs.lose(kept.digest)
        await nursery.start(run_duties, node.missing.duties)
    await trio.sleep(2 * limits.repair_backoff_max_seconds)
    assert [node.missing.blobs_missing for node in grid.nodes] == [2, 2]
    await grid[0].ports.registry.propose(DeleteObject(grid.bucket, ObjectKey("lost")))
    await trio.sleep(2 * limits.repair_grace_seconds)
    assert [node.missing.blobs_missing for node in grid.nodes] == [1, 1]
    assert [each.digest for each in grid[1].missing.unfound()] == [kept.digest]


async def test_a_node_that_is_not_a_home_does_not_want_a_copy(make_grid: MakeGrid) -> None:
    grid = await make_grid(4)
    homeless = 0
    for number in range(40):
        blob = BlobRef(digest_of(bytes([number])), 1)
        for node in grid.nodes:
            node.missing.want(blob)
        wanted = sum(node.missing.blobs_missing for node in grid.nodes)
        homeless = (number + 1) * 4 - wanted
    assert homeless == 40  # three of four nodes want each blob


async def test_what_does_not_fit_the_queue_is_found_by_a_scan(make_grid: MakeGrid, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "repair_queue_max", 1)
    grid = await make_grid(1)
    missing = grid[0].missing
    missing.reconciling = False
    missing.want(BlobRef(digest_of(b"one"), 3))
    assert not missing.reconciling
    missing.want(BlobRef(digest_of(b"two"), 3))
    assert (missing.reconciling, missing.blobs_missing) == (True, 1)


async def test_what_is_wanted_while_the_registry_cannot_be_read_is_found_by_a_scan(
    make_grid: MakeGrid, monkeypatch: Any
) -> None:
    grid = await make_grid(1)
    missing = grid[0].missing
    missing.reconciling = False

    def refuse() -> None:
        raise Unavailable("the registry is damaged")

    monkeypatch.setattr(grid[0].ports.registry, "view", refuse)
    missing.want(BlobRef(digest_of(b"one"), 3))
    assert (missing.reconciling, missing.blobs_missing) == (True, 0)


async def test_hold_all_returns_only_when_every_referenced_blob_is_here(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    blob = await put(grid, pieces, finisher, b"bytes")
    grid[1].blobs.lose(blob.digest)
    with trio.move_on_after(10.0) as scope:
        await grid[1].missing.hold_all(EVERY)
    assert scope.cancelled_caught  # no repair runs yet
    await nursery.start(run_duties, grid[1].missing.duties)
    checked_at = await grid[1].missing.hold_all(EVERY)
    assert grid.holders(blob) == {0, 1}
    assert checked_at == queries.applied(grid[1].ports.registry.view())[0]
    assert await grid[1].missing.hold_all([]) == checked_at


@pytest.mark.parametrize("limit", ["repair_scan_rows", "repair_queue_max", None])
async def test_hold_all_ends_while_new_objects_keep_arriving_before_their_copies(
    make_grid: MakeGrid,
    pieces: Any,
    finisher: Any,
    nursery: Any,
    autojump_clock: MockClock,
    monkeypatch: Any,
    limit: str | None,
) -> None:
    if limit is not None:
        monkeypatch.setattr(limits, limit, 2)
    grid = await make_grid(3)
    blobs: list[BlobRef] = []

    async def refuse(*_: Any) -> None:
        raise Unavailable("too busy")

    async def write() -> None:
        while True:
            blobs.append(await put(grid, pieces, finisher, b"%d" % len(blobs), f"key-{len(blobs)}"))
            await trio.sleep(limits.repair_grace_seconds / 4)

    monkeypatch.setattr(grid[2].service, "on_push", refuse)
    await nursery.start(run_duties, grid[2].missing.duties)
    nursery.start_soon(write)
    await trio.sleep(2 * limits.repair_grace_seconds)
    earlier = list(blobs)
    with trio.fail_after(10 * limits.repair_grace_seconds):
        await grid[2].missing.hold_all(EVERY)
    assert all(2 in grid.holders(blob) for blob in earlier)
    assert 2 not in grid.holders(blobs[-1])


@pytest.mark.parametrize("listed_max", [1, 2])
async def test_hold_all_waits_for_every_missing_blob_until_it_is_deleted(
    make_grid: MakeGrid, pieces: Any, finisher: Any, autojump_clock: MockClock, monkeypatch: Any, listed_max: int
) -> None:
    monkeypatch.setattr(limits, "repair_scan_rows", listed_max)
    grid = await make_grid(2)
    blobs = {key: await put(grid, pieces, finisher, key.encode(), key) for key in ("cat", "dog")}
    for blob in blobs.values():
        grid[1].blobs.lose(blob.digest)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(grid[1].missing.hold_all, EVERY)
        for key in sorted(blobs, key=lambda key: blobs[key].digest):
            await trio.sleep(5 * limits.repair_grace_seconds)
            assert nursery.child_tasks
            await grid[0].ports.registry.propose(DeleteObject(grid.bucket, ObjectKey(key)))
        await trio.sleep(5 * limits.repair_grace_seconds)
        assert not nursery.child_tasks


@pytest.mark.parametrize("loss", ["offline", "damaged"])
async def test_hold_all_notices_a_copy_that_is_lost_while_it_waits_for_another(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock, loss: str
) -> None:
    grid = await make_grid(2)
    held = await put(grid, pieces, finisher, b"held", "held")
    grid[1].blobs.lose((await put(grid, pieces, finisher, b"awaited", "awaited")).digest)
    nursery.start_soon(grid[1].missing.hold_all, EVERY)
    await trio.sleep(5 * limits.repair_grace_seconds)
    if loss == "offline":
        grid[1].blobs.take_offline()
    else:
        grid[1].blobs.damage(held.digest)
        await grid[1].blobs.verify("", limits.MIB)
    await grid[0].ports.registry.propose(DeleteObject(grid.bucket, ObjectKey("awaited")))
    await trio.sleep(5 * limits.repair_grace_seconds)
    assert nursery.child_tasks


async def test_hold_all_reads_ranges_of_the_index_only_during_its_scan(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    grid = await make_grid(2)
    grid[1].blobs.lose((await put(grid, pieces, finisher, b"bytes")).digest)
    nursery.start_soon(grid[1].missing.hold_all, EVERY)
    await trio.sleep(limits.repair_grace_seconds / 2)
    monkeypatch.setattr(grid[1].blobs, "missing", None)
    await trio.sleep(5 * limits.repair_grace_seconds)
    assert nursery.child_tasks


async def test_hold_all_waits_for_a_disk_that_fails_while_it_is_asked_for_the_only_copy(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    grid = await make_grid(2)
    disk = add_disks(grid, 1, 1)[0].directory
    grid[1].blobs.lose((await put(grid, pieces, finisher, b"bytes")).digest)

    async def time_out(*_: Any) -> None:
        raise Unavailable("the disk does not respond")

    async def hang_and_fail(*_: Any) -> bool:
        await trio.sleep(1.0)
        grid[0].blobs.take_offline()
        grid[0].blobs.shards.fail(disk)
        return False

    monkeypatch.setattr(grid[0].service, "on_fetch", time_out)
    monkeypatch.setattr(grid[0].blobs, "have", hang_and_fail)
    await nursery.start(run_duties, grid[1].missing.duties)
    with trio.move_on_after(60.0) as scope:
        await grid[1].missing.hold_all(EVERY)
    assert grid[0].blobs.is_offline
    assert scope.cancelled_caught


async def test_hold_all_asks_again_for_a_lost_blob_before_it_ends(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    async def refuse(*_: Any) -> None:
        raise Unavailable("too busy")

    grid = await make_grid(2)
    lost, slow = [await put(grid, pieces, finisher, key.encode(), key) for key in ("lost", "slow")]
    for node, blob in (0, lost), (1, lost), (1, slow):
        grid[node].blobs.lose(blob.digest)
    monkeypatch.setattr(grid[0].service, "on_fetch", refuse)
    await nursery.start(run_duties, grid[1].missing.duties)
    async with trio.open_nursery() as waiting:
        waiting.start_soon(grid[1].missing.hold_all, EVERY)
        await trio.sleep(5 * limits.repair_grace_seconds)
        await grid.hold(b"lost", [0])
        await grid[0].ports.registry.propose(DeleteObject(grid.bucket, ObjectKey("slow")))
        await trio.sleep(5 * limits.repair_grace_seconds)
        assert waiting.child_tasks
        grid[0].blobs.lose(lost.digest)
        await trio.sleep(5 * limits.repair_grace_seconds)
        assert not waiting.child_tasks


def test_a_blob_on_its_way_is_given_longer_than_a_straggler() -> None:
    assert limits.repair_grace_seconds * 1000 > ClusterSettings().straggler_ms


async def test_copies_in_a_directory_that_went_offline_are_sought_and_reported_missing(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    blob = await put(grid, pieces, finisher, b"bytes")
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(1.0)
    assert not grid[1].missing.reconciling
    grid[1].blobs.take_offline()
    assert grid[1].missing.reconciling
    await trio.sleep(1.0)
    assert grid[1].missing.blobs_missing == 1
    with trio.move_on_after(10.0) as scope:
        await grid[1].missing.hold_all(EVERY)
    assert scope.cancelled_caught  # a home is not reported while its copies count as nothing
    assert grid.holders(blob) == {0}


async def test_the_last_copy_is_taken_from_a_directory_that_is_offline(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    grid = await make_grid(1)
    blob = await put(grid, pieces, finisher, b"bytes")
    kept: list[bytes] = []

    async def keep(digest: Any, data: Any, touch: Any) -> None:
        await trio.lowlevel.checkpoint()
        kept.append(b"".join(data))

    grid[0].blobs.take_offline()
    monkeypatch.setattr(grid[0].blobs, "put", keep)  # another directory takes it
    await nursery.start(run_duties, grid[0].missing.duties)
    grid[0].missing.want(blob)
    await trio.sleep(1.0)
    assert set(kept) == {b"bytes"}  # a scan may ask again: `keep` holds nothing


async def test_a_damaged_leftover_is_not_a_copy(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    blob = await put(grid, pieces, finisher, b"bytes")
    grid[0].blobs.damage(blob.digest)
    grid[0].blobs.take_offline()
    await nursery.start(run_duties, grid[0].missing.duties)
    await trio.sleep(1.0)
    assert grid[0].missing.blobs_missing == 1


async def test_what_has_the_fewest_reachable_copies_is_fetched_first(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "repair_fetches_max", 1)
    grid = await make_grid(4)
    blobs = [await put(grid, pieces, finisher, f"object {n}".encode(), f"key-{n}") for n in range(40)]
    layout = queries.layout(grid[0].ports.registry.view())
    assert layout is not None
    grid.network.partition(grid.ids[3])
    homes = {blob: layout.homes(partition_of(blob.digest)) for blob in blobs}
    lost = [blob for blob in blobs if grid.ids[1] in homes[blob]]
    fetched: list[BlobRef] = []
    real = grid[1].blobs.put

    async def remember(digest: Any, data: Any, touch: Any) -> None:
        fetched.append(next(blob for blob in lost if blob.digest == digest))
        await real(digest, data, touch)

    monkeypatch.setattr(grid[1].blobs, "put", remember)
    for blob in lost:
        grid[1].blobs.lose(blob.digest)
        grid[1].missing.want(blob)
    await nursery.start(run_duties, grid[1].missing.duties)
    await trio.sleep(30.0)
    ranks = [grid.ids[3] not in homes[blob] for blob in fetched]  # False: one of its two other homes is away
    assert len(fetched) == len(lost)
    assert ranks == sorted(ranks)
    assert len(set(ranks)) == 2


async def test_homes_are_not_reported_when_a_directory_failed_while_they_were_checked(
    make_grid: MakeGrid, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    await put(grid, pieces, finisher, b"bytes")
    real = grid[1].blobs.missing

    async def fail_afterwards(blobs: Any) -> Any:
        found = await real(blobs)
        grid[1].blobs.take_offline()
        return found

    grid[1].blobs.missing = fail_afterwards
    with trio.move_on_after(60.0) as scope:
        await grid[1].missing.hold_all(EVERY)
    assert scope.cancelled_caught


@pytest.mark.parametrize(("length", "together"), [(10, 32), (10_000, 3)])
async def test_many_small_blobs_are_fetched_at_once_and_few_large_ones(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: MockClock, monkeypatch: Any, length: int, together: int
) -> None:
    monkeypatch.setattr(limits, "blob_bytes_max", 10_000)
    monkeypatch.setattr(limits, "repair_bytes_min", 30_000)
    monkeypatch.setattr(limits, "repair_bytes_max", 30_000)
    monkeypatch.setattr(limits, "sub_digest_bytes", 10_000)
    grid = await make_grid(2)
    blobs = [await grid.hold(b"%05d" % number * (length // 5), [0]) for number in range(50)]
    under_way, most = 0, 0
    fetch = grid[0].service.on_fetch

    async def slow(*asked: Any) -> Any:
        nonlocal under_way, most
        under_way += 1
        most = max(most, under_way)
        await trio.sleep(1)
        under_way -= 1
        return await fetch(*asked)

    monkeypatch.setattr(grid[0].service, "on_fetch", slow)
    monkeypatch.setattr("mys3d.duties.repair.copies.is_lacking", lambda _ports, _blob: True)
    await nursery.start(run_duties, grid[1].missing.duties)
    for blob in blobs:
        grid[1].missing.want(blob)
    await trio.sleep(100)
    assert most == together
    assert all(grid[1].blobs.holds(blob.digest) for blob in blobs)


async def test_homes_are_reported_only_when_what_moves_was_verified(
    make_grid: Any, pieces: Any, finisher: Any, nursery: Any, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2, grown=False)
    blob = await put(grid, pieces, finisher, b"bytes")
    registry = grid[0].ports.registry
    await registry.propose(UpdateMember(grid.ids[1], state=MemberState.ACTIVE))
    begun = begin(queries.layout(registry.view()), queries.members(registry.view()))
    await registry.propose(begun)
    await registry.propose(SealLayout(begun.epoch))
    await grid.hold(b"bytes", [1])
    grid[1].blobs.damage(blob.digest)
    assert grid.holders(blob) == {0, 1}
    with trio.move_on_after(60.0) as scope:
        await grid[1].missing.hold_all(EVERY)
    assert scope.cancelled_caught
    assert grid.holders(blob) == {0}
    await nursery.start(run_duties, grid[1].missing.duties)
    await grid[1].missing.hold_all(EVERY)
    assert await grid[1].blobs.have(blob.digest, 0)


async def test_a_coded_blob_is_no_missing_copy_until_it_is_copies_again(make_grid, nursery, autojump_clock):
    grid = await make_grid(3)
    await set_plan(grid, table := rotating(add_disks(grid, 1, 1, 1), 12), 1)
    (blob,) = await put_coded(grid, "cat", data := content(1)[1])
    await nursery.start(run_duties, grid[2].missing.duties)
    grid[2].missing.want(blob)
    await grid[2].missing.hold_all(EVERY)
    await trio.sleep(5.0)
    assert (grid[2].missing.blobs_missing, grid.holders(blob)) == (0, set())
    plan, view = await set_plan(grid, table, 1, Goal.COPIES), grid[0].ports.registry.view()
    await grid.hold(data, [0])
    await grid[0].ports.registry.propose(
        SetForm(Form.COPIES, (blob,), plan.number, queries.layout(view).epoch, queries.gc_epoch(view))
    )
    await trio.sleep(5.0)
    assert grid.holders(blob) == {0, 2}


async def test_a_blob_that_becomes_coded_while_it_is_queued_is_not_waited_for(make_grid, nursery, autojump_clock):
    grid = await make_grid(3)
    await set_plan(grid, rotating(add_disks(grid, 1, 1, 1), 12), 1)
    (blob,) = await put_copies(grid, "cat", data := content(1)[1])
    grid[2].blobs.lose(blob.digest)
    grid[2].blobs.refusal = "the disk is full"
    await nursery.start(run_duties, grid[2].missing.duties)
    async with trio.open_nursery() as waiting:
        waiting.start_soon(grid[2].missing.hold_all, EVERY)
        await trio.sleep(100.0)
        assert grid[2].missing.blobs_missing == 1
        await make_coded(grid, blob, data)
        assert grid[2].missing.blobs_missing == 0
        waiting.cancel_scope.deadline = trio.current_time() + 5.0
    assert not waiting.cancel_scope.cancelled_caught
