"""A shard is copied if it exists, and else rebuilt."""

import pytest
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.duties.repair.shard_backlog import Gap, OwnSlot
from mys3d.duties.repair.shard_fetching import OBTAINED, ShardFetcher, locate
from mys3d.duties.repair.throttle import Throttle
from mys3d.model.copies import CopyState
from mys3d.model.digest import piece_digests
from mys3d.model.shards import ShardAt
from mys3d.registry.commands import ChangeSettings
from tests.coding import content, directory_id
from tests.duties.coded_grid import coded_grid, shards_of, wipe


async def restore(grid, blob, keys):
    """Bring these shards to the third node. Returns the outcome, and how many were copied and rebuilt."""
    ports, before = grid[2].ports, dict(OBTAINED.series)
    gap = Gap(blob, tuple(OwnSlot(number, directory_id(2)) for _, number in keys))
    outcome = await ShardFetcher(ports, Throttle(ports)).restore(gap, (await locate(ports, [blob]))[blob.digest], {})
    return outcome, *(OBTAINED.series.get((way,), 0) - before.get((way,), 0) for way in ("copied", "rebuilt"))


async def test_shards_that_exist_are_copied_at_the_rate_that_is_set(make_grid, autojump_clock):
    grid, (blob,) = await coded_grid(make_grid, 1, 1, 1, blobs_count=1)
    await grid[0].ports.registry.propose(ChangeSettings(repair_bytes_per_second=65_536))
    outcome, copied, rebuilt = await restore(grid, blob, shards_of(grid, 0))
    assert (outcome.left.slots, copied, rebuilt) == ((), 4, 0) and 3 <= trio.current_time() < 4
    assert shards_of(grid, 0).items() <= shards_of(grid, 2).items()


async def test_a_shard_that_changes_on_its_way_is_rebuilt(make_grid, autojump_clock, monkeypatch):
    grid, (blob,) = await coded_grid(make_grid, 1, 1, 1, blobs_count=1)
    key, shard = next(iter(shards_of(grid, 0).items()))

    async def garbled(digest, number):
        return replace(shard, data=bytes(len(shard.data)))

    monkeypatch.setattr(grid[0].service.shards, "read_whole", garbled)
    assert (await restore(grid, blob, [key]))[1:] == (0, 1)
    assert shards_of(grid, 2)[key] == shard


async def test_without_eight_shards_those_that_exist_are_saved_and_a_copy_gives_the_rest(make_grid, autojump_clock):
    grid, (blob,) = await coded_grid(make_grid, 1, 1, 1, blobs_count=1)
    keys = [*shards_of(grid, 0), *shards_of(grid, 1)]
    wipe(grid, 1)
    wipe(grid, 2)
    outcome, copied, _ = await restore(grid, blob, keys)
    assert (len(outcome.left.slots), copied) == (4, 4) and outcome.failure
    await grid.hold(content(0)[1], [1])
    assert (await restore(grid, blob, keys))[0].left.slots == ()


async def rebuild_together(grid, blobs, monkeypatch):
    """Rebuild the shards of the first disk as one group. Returns the blobs that had to be fetched alone."""
    ports, lost, alone = grid[0].ports, dict(shards_of(grid, 0)), []
    wipe(grid, 0)
    fetcher = ShardFetcher(ports, Throttle(ports))
    monkeypatch.setattr(fetcher.throttle, "window_bytes", lambda: limits.repair_bytes_max)
    monkeypatch.setattr(
        fetcher, "fetch", lambda gap, *rest, real=fetcher.fetch: alone.append(gap.blob) or real(gap, *rest)
    )
    slots = {blob: tuple(OwnSlot(n, directory_id(0)) for digest, n in lost if digest == blob.digest) for blob in blobs}
    sources = await locate(ports, blobs)
    ((group, size),) = fetcher.groups([Gap(blob, slots[blob]) for blob in blobs], sources, {})
    assert size == sum(blob.length for blob in blobs)
    await fetcher.store(await fetcher.fetch_all(group, sources, {}), {})
    assert shards_of(grid, 0) == lost
    return alone


@pytest.mark.parametrize("fault", ["none", "damaged", "wrong"])
async def test_a_bad_shard_costs_only_its_blob_the_place_in_the_group(make_grid, autojump_clock, monkeypatch, fault):
    grid, blobs = await coded_grid(make_grid, 4)
    held = shards_of(grid, 0, 1)
    name = min(each for each in held if each[0] == blobs[1].digest)
    if fault == "damaged":
        grid[0].blobs.shards.damage(ShardAt(*name, directory_id(0, 1)))
    elif fault == "wrong":
        data = bytes(len(held[name].data))
        held[name] = replace(held[name], data=data, pieces=piece_digests([data], len(data)))
    assert await rebuild_together(grid, blobs, monkeypatch) == ([] if fault == "none" else [blobs[1]])


async def test_a_group_fits_into_the_window_and_has_no_blob_that_needs_other_nodes(make_grid, monkeypatch):
    grid, blobs = await coded_grid(make_grid, 4, blobs_count=5)
    ports = grid[0].ports
    fetcher, sources = ShardFetcher(ports, Throttle(ports)), await locate(ports, blobs)
    monkeypatch.setattr(fetcher.throttle, "window_bytes", lambda: 2 * blobs[0].length)
    sources[blobs[3].digest].local.clear()
    gaps = [Gap(blob, (OwnSlot(20, directory_id(0)),)) for blob in blobs]
    assert [group for group, _ in fetcher.groups(gaps, sources, {})] == [gaps[:2], gaps[2:3], gaps[3:4], gaps[4:]]


async def test_shards_on_a_disk_that_is_out_of_service_are_sources_but_no_group_counts_on_them(make_grid, monkeypatch):
    grid, (blob,) = await coded_grid(make_grid, 4, blobs_count=1)
    found = await grid[0].blobs.shards.find([blob.digest])

    async def find(digests):
        return (replace(found[0], state=CopyState.UNREADABLE), *found[1:])

    monkeypatch.setattr(grid[0].blobs.shards, "find", find)
    sources = (await locate(grid[0].ports, [blob]))[blob.digest]
    assert (sources.has_all([0]), sources.to_compute([20])) == (True, list(range(1, 9)))
