"""Downloads fill the port of a node that lacks their blobs, and fetch nothing for clients that do not read."""

import itertools
from contextlib import aclosing

import pytest
import trio

from mys3d import limits
from mys3d.auth.data_keys import DataKey
from mys3d.engine.budget import BufferBudget
from mys3d.engine.copy import store_range
from mys3d.engine.get import read_body
from mys3d.errors import Unavailable
from mys3d.model.body import InlineBlobs
from mys3d.model.names import GcEpoch, UserId
from mys3d.model.objects import Sealing
from mys3d.objects import multipart
from mys3d.objects.codec import PLAIN
from mys3d.objects.compressed import COMPRESSED
from mys3d.objects.copy import Place
from mys3d.objects.encrypted import Encrypted
from mys3d.objects.read import open_object
from mys3d.objects.write import NewPart, commit, prepare
from mys3d.registry import queries
from mys3d.registry.commands import BumpGcEpoch, DeleteObject, Reap
from tests.engine.switched import BLOB, MIB, RATE, Switched, content, on_homes, with_newcomer
from tests.grid import Pieces, new_object

pytestmark = pytest.mark.usefixtures("without_threads")
slow = pytest.mark.slow
KEY = Encrypted(Sealing("AES256", "", b""), DataKey(b"k" * 32))
CODECS = {"plain": PLAIN, "encrypted": KEY, "compressed": COMPRESSED}


def tasks_count():
    return trio.lowlevel.current_statistics().tasks_living


async def read_some(stream, size):
    while size > 0:
        size -= len(await anext(stream))


@slow
async def test_one_download_fills_the_port_and_uses_all_holders(make_grid, nursery, autojump_clock):
    node, data = await with_newcomer(make_grid, nursery), content(16)
    body = await on_homes(node.grid, data)
    assert await node.share_of_port((read_body(node.ports, body, 0, len(data)), data)) > 0.85
    assert node.requested.total() == len(data)
    assert len(node.requested) == 3 and min(node.requested.values()) > len(data) / 6
    assert node.ports.downloads.ahead_bytes == 0


@slow
@pytest.mark.parametrize(
    ("without", "rate", "round_trip", "count", "span"),
    [
        ((), RATE, 0.001, 1, slice(0, 16 * BLOB)),
        ((), RATE, 0.03, 3, slice(0, 16 * BLOB)),
        ((), 5 * RATE, 0.01, 1, slice(BLOB + 12345, 32 * BLOB - 7)),
        ((0,), RATE, 0.001, 1, slice(BLOB + 12345, 15 * BLOB - 7)),
        ((0,), RATE, 0.06, 1, slice(0, 32 * BLOB)),
        ((0,), RATE, 0.001, 3, slice(0, 16 * BLOB)),
        ((0,), RATE / 10, 0.03, 1, slice(0, 16 * BLOB)),
    ],
)
async def test_downloads_fill_the_port_of_one_of_five_nodes(
    make_grid, nursery, autojump_clock, without, rate, round_trip, count, span
):
    node, whole = Switched(await make_grid(5), nursery, rate=rate), content(32)[: span.stop + 7]
    node.round_trip_seconds = round_trip
    body, data = await on_homes(node.grid, whole, without), whole[span]
    downloads = [(read_body(node.ports, body, span.start, span.stop), data) for _ in range(count)]
    assert await node.share_of_port(*downloads) > 0.85
    assert node.requested.total() < 1.02 * count * len(data)


@slow
@pytest.mark.parametrize("round_trip", [0.001, 0.03])
async def test_ranges_of_two_blobs_that_begin_together_do_not_stay_in_lockstep(
    make_grid, nursery, autojump_clock, round_trip
):
    """As the AWS CLI reads. In lockstep they would all fetch, and then all send."""
    node, data = await with_newcomer(make_grid, nursery), content(32)
    body, starts = await on_homes(node.grid, data), iter(range(0, len(data), 2 * BLOB))
    node.round_trip_seconds = round_trip

    async def connection():
        for start in starts:
            await node.send(read_body(node.ports, body, start, start + 2 * BLOB), data[start : start + 2 * BLOB])

    async with trio.open_nursery() as clients:
        for _ in range(6):
            clients.start_soon(connection)
    assert len(data) / trio.current_time() / RATE > 0.88


async def in_parts(grid, codec, data, part_size):
    ports, new = grid[0].ports, new_object(grid, codec=codec)
    upload = await multipart.begin(ports, new, b"t" * 16, UserId("me"), "", is_composite=False)
    starts = range(0, len(data), part_size)
    for number, start in enumerate(starts, 1):
        part = NewPart(new.bucket, new.key, upload, number, codec.for_new_part(ports.entropy))
        pieces = [data[at : min(at + MIB, start + part_size)] for at in range(start, start + part_size, MIB)]
        await commit(ports, await prepare(ports, BufferBudget(), part, Pieces(*pieces)))
    numbers = range(1, len(starts) + 1)
    completion = multipart.Completion(numbers, "e-1")
    await multipart.complete(ports, Place(grid.bucket, new.key), upload, numbers, lambda _: completion)
    return queries.live(ports.registry.view(), grid.bucket, new.key)


@slow
@pytest.mark.parametrize("part_size", [5 * MIB, 64 * MIB])
@pytest.mark.parametrize("name", CODECS)
async def test_objects_of_each_codec_fill_the_port_across_their_parts(
    make_grid, nursery, name, part_size, autojump_clock
):
    node, text = await with_newcomer(make_grid, nursery), content(16)
    if name == "compressed":  # shrinks to about a half
        noise = DataKey(bytes(32))
        text = b"".join(noise.etag(b"%16d" % number).encode()[:32] * 2 for number in range(16384)) * 64
    version = await in_parts(node.grid, CODECS[name], text, part_size)
    source = open_object(node.ports, version, KEY if name == "encrypted" else PLAIN)
    node.round_trip_seconds = 0.03
    for start, stop in ((0, len(text)), (MIB + 5, len(text) - 2 * MIB - 7)):
        assert await node.share_of_port((source.read(start, stop), text[start:stop])) > 0.86
    assert node.requested.total() <= 2 * version.size and node.ports.downloads.ahead_bytes == 0


@slow
async def test_parts_that_are_reaped_break_off_a_download_after_those_that_were_fetched_ahead(
    make_grid, nursery, autojump_clock
):
    node, text = await with_newcomer(make_grid, nursery), content(8)
    version = await in_parts(node.grid, KEY, text, 5 * MIB)
    stream, registry = open_object(node.ports, version, KEY).read(0, len(text)), node.ports.registry
    await read_some(stream, 3 * MIB)
    await registry.propose(DeleteObject(node.grid.bucket, "cat.jpg"))
    while (cursor := queries.reapable_from(registry.view(), version.body.body)) is not None:
        await registry.propose(Reap(version.body.body, cursor))
    await read_some(stream, 4 * MIB)
    with pytest.raises(Unavailable, match="removed and reaped"):
        await read_some(stream, len(text))


@slow
async def test_a_copy_that_hashes_its_source_fills_the_port(make_grid, nursery, autojump_clock):
    node, data = await with_newcomer(make_grid, nursery), content(16)
    body, node.round_trip_seconds = await on_homes(node.grid, data), 0.06
    await store_range(node.ports, BufferBudget(), body, 0, len(data), frozenset(), None)
    assert len(data) / trio.current_time() / RATE > 0.86


@slow
async def test_a_thousand_clients_that_do_not_read_cause_no_fetch_ahead(make_grid, nursery, autojump_clock):
    node = await with_newcomer(make_grid, nursery, rate=1000 * RATE)
    body = await on_homes(node.grid, content(4))
    streams = [read_body(node.ports, body, 1, 4 * BLOB) for _ in range(1000)]
    for stream in streams:
        await anext(stream)
    await trio.sleep(1)
    assert node.requested.total() == 1000 * limits.read_piece_bytes and node.ports.downloads.ahead_bytes == 0


@slow
async def test_only_a_few_clients_that_do_not_read_keep_a_blob_and_all_can_continue(make_grid, nursery, autojump_clock):
    node, data = await with_newcomer(make_grid, nursery, rate=1000 * RATE), content(2)
    body, places = await on_homes(node.grid, data), limits.read_ahead_all_bytes_max // BLOB
    streams = [read_body(node.ports, body, 0, len(data)) for _ in range(2 * places)]
    firsts = [bytes(await anext(stream)) for stream in streams]
    assert node.requested.total() == places * (BLOB + limits.read_piece_bytes)
    await trio.sleep(limits.read_ahead_yield_seconds)
    streams += (newer := [read_body(node.ports, body, 0, len(data)) for _ in range(places)])
    firsts += [bytes(await anext(stream)) for stream in newer]
    assert sum(bool(stream._download._fetched) for stream in streams) == places
    assert all(stream._download._fetched for stream in newer)
    for first, stream in zip(firsts, streams, strict=True):
        assert first + b"".join([piece async for piece in stream]) == data


@slow
async def test_clients_that_stop_reading_yield_their_room_to_one_that_reads(make_grid, nursery, autojump_clock):
    node, data = await with_newcomer(make_grid, nursery, rate=1000 * RATE), content(16)
    body, downloads = await on_homes(node.grid, data), node.ports.downloads
    streams, peak = [read_body(node.ports, body, 0, len(data)) for _ in range(30)], 0
    for stream in streams:
        await read_some(stream, limits.socket_buffers_bytes + MIB)
        peak = max(peak, downloads.ahead_bytes)
    assert limits.read_ahead_all_bytes_max - BLOB < peak <= limits.read_ahead_all_bytes_max
    await trio.sleep(2 * limits.read_ahead_yield_seconds)
    assert downloads.ahead_bytes == 0
    node.incoming.rate = node.outgoing.rate = RATE
    await trio.sleep(limits.speed_lifetime_seconds)
    assert await node.share_of_port((read_body(node.ports, body, 0, len(data)), data)) > 0.85


@pytest.mark.parametrize("is_closed", [True, False])
async def test_a_stream_that_is_dropped_half_read_leaves_nothing_behind(make_grid, nursery, is_closed, autojump_clock):
    node = await with_newcomer(make_grid, nursery)
    stream, before = read_body(node.ports, await on_homes(node.grid, content(4)), 0, 4 * BLOB), tasks_count()
    await read_some(stream, 2 * MIB)
    await trio.sleep(0.01)
    assert node.fetches_count and node.ports.downloads.ahead_bytes
    if is_closed:
        await stream.aclose()
        await trio.sleep(0.001)
        assert not node.fetches_count and not node.ports.downloads.ahead_bytes
    del stream
    await trio.sleep(limits.read_ahead_idle_seconds + 1)
    assert (tasks_count(), node.fetches_count, node.ports.downloads.ahead_bytes) == (before, 0, 0)


@pytest.mark.parametrize("is_cancelled", [True, pytest.param(False, marks=slow)])
async def test_a_stream_that_is_dropped_after_a_failed_read_leaves_nothing_behind(
    make_grid, nursery, is_cancelled, autojump_clock
):
    node = await with_newcomer(make_grid, nursery)
    blobs = tuple([await node.grid.hold(bytes([number]) * (MIB // 4), [0, 1, 2]) for number in range(4)])
    stream, before = read_body(node.ports, InlineBlobs(blobs), 0, MIB), tasks_count()
    await anext(stream)
    if is_cancelled:
        with trio.move_on_after(node.round_trip_seconds / 2) as scope:
            await anext(stream)
        assert scope.cancelled_caught
    else:
        node.grid.network.partition(node.ports.node)
        with pytest.raises(Unavailable):
            await anext(stream)
    del stream
    await trio.sleep(limits.read_ahead_idle_seconds + 1)
    assert (tasks_count(), node.ports.downloads.ahead_bytes) == (before, 0)


@pytest.mark.parametrize("is_ahead", [True, pytest.param(False, marks=slow)])
async def test_any_error_of_a_stripe_is_raised_in_its_download_only(make_grid, nursery, is_ahead, autojump_clock):
    node = await with_newcomer(make_grid, nursery)
    stream = read_body(node.ports, await on_homes(node.grid, content(2)), 0, 2 * BLOB)
    if is_ahead:
        await anext(stream)

    async def refuse(*_):
        raise MemoryError

    node.fetch = refuse
    with pytest.raises(MemoryError):
        await read_some(stream, 2 * BLOB)
    await trio.sleep(1)
    assert node.ports.downloads.nursery is not None and node.ports.downloads.ahead_bytes == 0


@slow
@pytest.mark.parametrize("burst", [MIB, 6 * MIB, 20 * MIB])
async def test_a_client_that_reads_in_bursts_gets_every_byte_and_wastes_little(
    make_grid, nursery, burst, autojump_clock
):
    node, data = await with_newcomer(make_grid, nursery), content(16)
    position = 0
    async for piece in read_body(node.ports, await on_homes(node.grid, data), 0, len(data)):
        assert data.startswith(piece, position)
        position += len(piece)
        await trio.sleep(10 if position % burst < len(piece) else 0)
    assert position == len(data) and node.requested.total() < 1.7 * len(data)


async def test_a_blob_that_could_not_be_fetched_ahead_is_tried_again_when_it_is_needed(
    make_grid, nursery, autojump_clock
):
    node, data = await with_newcomer(make_grid, nursery), content(2)
    body = await on_homes(node.grid, data)
    async with aclosing(read_body(node.ports, body, 0, len(data))) as stream:
        await anext(stream)
        node.grid.network.partition(node.ports.node)
        await read_some(stream, BLOB - limits.read_piece_bytes)
        await trio.sleep(1)
        assert node.requested.total() > BLOB
        node.grid.network.heal_all()
        await node.send(stream, data[BLOB:])


async def test_blobs_that_are_being_fetched_ahead_are_kept_once_nothing_names_them(make_grid, nursery, autojump_clock):
    node = await with_newcomer(make_grid, nursery)
    blobs = tuple([await node.grid.hold(bytes([number]) * (MIB // 4), [0, 1, 2]) for number in range(6)])
    async with aclosing(read_body(node.ports, InlineBlobs(blobs), 0, 6 * MIB // 4)) as stream:
        await read_some(stream, MIB // 2)
        assert node.ports.downloads.ahead_bytes
        await node.ports.registry.propose(BumpGcEpoch(GcEpoch(2)))
        await anext(stream)
    assert [node.grid[0].blobs.touches[blob.digest] for blob in blobs] == [0, 0, 2, 2, 2, 2]


async def test_a_local_download_starts_no_task(make_grid, autojump_clock):
    grid = await make_grid(1)
    blobs = tuple([await grid.hold(bytes([number]) * MIB, [0]) for number in range(4)])
    before = tasks_count()
    async for _ in read_body(grid[0].ports, InlineBlobs(blobs), 0, 4 * MIB):
        assert tasks_count() == before


@slow
@pytest.mark.parametrize("count", [1, 10])
async def test_behind_a_slow_port_every_download_gets_bytes_every_few_seconds(
    make_grid, nursery, count, autojump_clock
):
    node, data = await with_newcomer(make_grid, nursery, rate=625_000), content(3)
    body, node.round_trip_seconds = await on_homes(node.grid, data), 0.03
    moments = [[0.0] for _ in range(count)]
    async with trio.open_nursery() as clients:
        for each in moments:
            clients.start_soon(node.send, read_body(node.ports, body, 0, len(data)), data, each)
    assert max(b - a for each in moments for a, b in itertools.pairwise(each)) < (5 if count == 1 else 15)
    assert node.requested.total() < 1.15 * count * len(data)
    assert count * len(data) / trio.current_time() / 625_000 > 0.8
