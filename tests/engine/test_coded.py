"""Ranges come from data shards, and any eight shards make up for those that fail."""

from contextlib import nullcontext
from itertools import combinations

import pytest
import trio

from mys3d import limits
from mys3d.engine.coded import DEGRADED, read_coded
from mys3d.engine.get import Download, read_body
from mys3d.engine.sources import source_of
from mys3d.engine.speeds import Capacity
from mys3d.engine.stripes import InFlight, StripedFetch
from mys3d.errors import NoGoodCopy, Reason, Rejected, Unavailable
from mys3d.model.body import InlineBlobs
from mys3d.model.shards import shard_bytes
from tests.coding import LENGTH
from tests.engine.coded_grid import coded_on

pytestmark = pytest.mark.usefixtures("without_threads")
SHARD = shard_bytes(LENGTH)


@pytest.mark.parametrize("disks", [(4,), (1, 1, 1)])
async def test_a_range_is_read_from_the_data_shards_that_it_touches(make_grid, disks, autojump_clock):
    coded = await coded_on(make_grid, disks)
    reads = coded.record_reads()
    edges = [edge + step for edge in range(SHARD, LENGTH, SHARD) for step in (-1, 0, 1)]
    for start, stop in [*zip([0, *edges], [*edges, LENGTH], strict=True), (0, LENGTH), (1, LENGTH - 1)]:
        reads.clear()
        assert await coded.read(start, stop) == coded.data[start:stop]
        assert {number for number, _ in reads} == set(range(start // SHARD, (stop - 1) // SHARD + 1))
        assert sum(size for _, size in reads) == stop - start
    assert [node.missing.blobs_missing for node in coded.grid.nodes] == [0] * len(disks)


@pytest.mark.slow
@pytest.mark.parametrize("disks", [(4,), (1, 1, 1)])
@pytest.mark.parametrize("lost", [(), (0,), (3, 7), (0, 1, 2, 3)])
async def test_ranges_between_all_edges_of_shards_are_right(make_grid, disks, lost, autojump_clock):
    coded = await coded_on(make_grid, disks)
    coded.lose(*lost)
    edges = [0, 1, *(edge + step for edge in range(SHARD, LENGTH, SHARD) for step in (-1, 0, 1)), LENGTH - 1, LENGTH]
    for start, stop in combinations(edges, 2):
        assert await coded.read(start, stop) == coded.data[start:stop]


@pytest.mark.parametrize("disks", [(4,), pytest.param((1, 1, 1), marks=pytest.mark.slow)])
@pytest.mark.parametrize("fault", ["missing", "damaged"])
async def test_a_bad_data_shard_is_decoded_once_for_a_download(make_grid, disks, fault, autojump_clock):
    coded = await coded_on(make_grid, disks, length=2 * limits.MIB)
    for number in (1, 6):
        store = coded.store(number)
        (store.lose if fault == "missing" else store.damage)(coded.at(number))
    before = DEGRADED.series[()]
    assert await coded.read(1) == coded.data[1:]
    assert DEGRADED.series[()] == before + 1


async def test_shards_that_were_fetched_before_one_was_missed_are_not_fetched_again(make_grid, autojump_clock):
    coded = await coded_on(make_grid, (1, 1, 1))
    coded.lose(5)
    reads = coded.record_reads()
    assert await coded.read() == coded.data
    assert sum(size for _, size in reads) <= 8 * SHARD


async def test_a_download_without_room_keeps_no_decoded_blob(make_grid, monkeypatch, autojump_clock):
    coded = await coded_on(make_grid, (4,), length=limits.blob_bytes_max)
    coded.lose(0)
    ports = coded.grid[0].ports
    monkeypatch.setattr(ports.downloads, "may_hold_blob", lambda _: False)
    pieces = [piece async for piece in read_body(ports, InlineBlobs((coded.blob,)), 0, coded.blob.length)]
    assert b"".join(pieces) == coded.data
    assert max(len(memoryview(piece).obj) for piece in pieces) <= limits.read_piece_bytes_max


@pytest.mark.parametrize(
    ("disks", "shards_count"),
    [
        ((4,), 16),
        pytest.param((4, 4, 4), 15, marks=pytest.mark.slow),
        pytest.param((1,) * 6, 12, marks=pytest.mark.slow),
    ],
)
async def test_every_loss_that_a_plan_survives_is_read(make_grid, disks, shards_count, autojump_clock):
    coded = await coded_on(make_grid, disks, shards_count, survive=2)
    grid = coded.grid
    directories = [each for node in grid.nodes for each in node.blobs.shards.directories.values()]
    if len(disks) == 1:
        losses = [(None, pair) for pair in combinations(directories, 2)]
    else:
        losses = [(machine, (each,)) for machine in range(len(disks)) for each in directories]
    for machine, failed in losses:
        if machine is not None:
            grid.network.partition(grid.ids[machine])
        for each in failed:
            each.offline = "its disk has failed"
        for reader in set(range(len(disks))) - {machine}:
            assert await coded.read(reader=reader) == coded.data
        grid.network.heal_all()
        for each in failed:
            each.offline = ""


async def test_seven_shards_are_unavailable_while_others_are_away_and_lost_once_all_answer(make_grid, autojump_clock):
    coded = await coded_on(make_grid, (1, 1, 1))
    grid = coded.grid
    away = [number for number in range(12) if coded.holder(number) == 1]
    last = next(number for number in range(8) if number not in away)
    coded.lose(last)
    grid.network.partition(grid.ids[1])
    with pytest.raises(Unavailable, match="expected 8 shards, found 7") as error:
        await coded.read()
    assert not isinstance(error.value, NoGoodCopy)
    grid.network.heal_all()
    assert await coded.read() == coded.data
    coded.store(away[0]).fail(coded.at(away[0]).directory)
    with pytest.raises(Unavailable, match="may still hold it"):
        await coded.read()
    coded.store(away[0]).directories[coded.at(away[0]).directory].offline = ""
    coded.lose(*away)
    with pytest.raises(Rejected) as lost:
        await coded.read()
    assert lost.value.reason is Reason.BYTES_LOST


@pytest.mark.parametrize("wrong", [(2,), (0, 8)])
async def test_shards_with_valid_checksums_and_wrong_bytes_are_left_out_and_named(make_grid, wrong, autojump_clock):
    coded = await coded_on(make_grid, (1,) * 3)
    for number in wrong:
        coded.falsify(number)
    assert await read_coded(coded.grid[0].ports, coded.blob, is_background=False) == coded.data
    named = coded.grid[0].ports.downloads.suspects.blobs[coded.blob].holders.keys()
    assert coded.slots[wrong[0]].place.node in named
    assert named <= {coded.slots[number].place.node for number in wrong}
    assert await coded.read() == coded.data


@pytest.mark.parametrize(("disks", "number"), [((4,), 0), ((4,), 7), ((1, 1, 1), 3)])
async def test_a_blob_that_is_sent_in_pieces_breaks_off_if_a_shard_was_wrong(
    make_grid, monkeypatch, autojump_clock, disks, number
):
    coded = await coded_on(make_grid, disks)
    coded.falsify(number)
    ports, received = coded.grid[0].ports, bytearray()
    monkeypatch.setattr(ports.downloads, "may_hold_blob", lambda _: False)

    async def download():
        async for piece in read_body(ports, InlineBlobs((coded.blob,)), 0, coded.blob.length):
            received.extend(piece)

    with pytest.raises(Unavailable, match="a shard is wrong"):
        await download()
    assert len(received) < coded.blob.length
    assert coded.slots[number].place.node in ports.downloads.suspects.blobs[coded.blob].holders
    assert await coded.read() == coded.data


@pytest.mark.parametrize("is_wrong", [False, True])
async def test_the_rest_of_a_blob_that_was_dropped_is_verified_again(make_grid, autojump_clock, is_wrong):
    coded = await coded_on(make_grid, (4,))
    download = Download(coded.grid[0].ports)
    stream = download.read(InlineBlobs((coded.blob,)), 0, coded.blob.length)
    first = bytes(await anext(stream))
    await trio.sleep(2 * limits.read_ahead_yield_seconds)
    assert download.drop_if_idle()
    if is_wrong:
        coded.falsify(6)
    with pytest.raises(Unavailable, match="a shard is wrong") if is_wrong else nullcontext():
        assert first + b"".join([piece async for piece in stream]) == coded.data


async def test_stripes_that_arrive_late_and_together_are_verified(make_grid, autojump_clock, nursery):
    coded = await coded_on(make_grid, (4,))
    coded.falsify(3)
    source = await source_of(coded.grid[0].ports, coded.blob)
    read = source.read

    async def first_is_late(start, stop, **more):
        await trio.sleep(0 if start else 2 * limits.fetch_piece_seconds)
        return await read(start, stop, **more)

    source.read = first_is_late
    source.reader.stripe_stop = lambda start, *_: source.reader.shard_stop(start)
    source.reader.capacity = lambda: Capacity(SHARD, 8 * SHARD, 8 * SHARD, 1e9)
    fetch = StripedFetch(source, 0, coded.blob.length)
    nursery.start_soon(fetch.request, nursery, InFlight())
    assert b"".join(await fetch.take()) == coded.data


async def test_too_many_wrong_shards_give_an_error(make_grid, autojump_clock):
    coded = await coded_on(make_grid, (4,))
    for number in range(limits.wrong_shards_max + 1):
        coded.falsify(number)
    with pytest.raises(Unavailable, match="no eight of the shards"):
        await read_coded(coded.grid[0].ports, coded.blob, is_background=True)


async def test_a_background_read_waits_for_a_slow_holder_and_is_no_request(make_grid, autojump_clock):
    coded = await coded_on(make_grid, (1, 1, 1))
    grid, before = coded.grid, DEGRADED.series[()]
    for other in grid.ids[1:]:
        grid.network.delay(other, grid.ids[0], 5)
    reads = coded.record_reads()
    assert await read_coded(grid[0].ports, coded.blob, is_background=True) == coded.data
    assert (len(reads), grid[0].ports.pace.requested_bytes, DEGRADED.series[()]) == (8, 0, before)
    assert trio.current_time() >= 5
