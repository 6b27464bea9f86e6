"""A gateway reads coded blobs: over a real line, from real volumes."""

import socket
import sys
from collections import Counter
from collections.abc import AsyncIterator
from dataclasses import dataclass, replace
from types import SimpleNamespace

import pytest
import trio

from mys3d.auth.vault import Vault
from mys3d.blobs.store import BlobStore
from mys3d.blobs.volume import path_of
from mys3d.engine.disk_windows import NEVER, read_ahead
from mys3d.engine.holdings import touch_shards
from mys3d.engine.shard_holders import put_shards
from mys3d.erasure.shards import encode
from mys3d.errors import Rejected
from mys3d.model.body import InlineBlobs
from mys3d.model.digest import partition_of
from mys3d.model.names import GcEpoch
from mys3d.model.shards import Shard, ShardAt, ShardPlace
from mys3d.node.gateways import remote
from mys3d.node.gateways.calls import Coded
from mys3d.node.gateways.desk import Desk, Parts
from mys3d.node.gateways.feed import Feed
from mys3d.node.gateways.line import Line
from mys3d.ports import GatewayPorts
from mys3d.registry.memory import MemoryRows
from tests.blobs.kernel import Kernel
from tests.blobs.machine import Machine, until
from tests.blobs.sharded import rot_shard
from tests.coding import content, rotating, set_plan
from tests.grid import read_small
from tests.node.gateways.test_line import until_broken

BLOB, DATA = content(1)


@dataclass
class Gateway:
    ports: GatewayPorts
    store: BlobStore
    shards: list[ShardAt]
    calls: Counter[str]

    async def read(self, start: int = 0) -> bytes:
        return await read_small(self.ports, InlineBlobs((BLOB,)), start, BLOB.length)


@pytest.fixture
async def gateway(make_grid, nursery, tmp_path) -> AsyncIterator[Gateway]:
    grid, rows, calls = await make_grid(1), MemoryRows(), Counter[str]()
    async with Machine(tmp_path).started("abcd") as store:
        node = replace(grid[0].ports, blobs=store, shards=store.shards, order=store.order)
        places = [ShardPlace(node.node, directory.name, directory.name, 10**12) for directory in store.directories]
        slots = (await set_plan(grid, rotating(places, 11), 1)).base[partition_of(BLOB.digest)]
        await put_shards(node, zip(slots, encode(BLOB, DATA, range(11)), strict=True), GcEpoch(0))
        near, far = map(Line, socket.socketpair())
        feed = Feed(rows.reader, rows.snapshot, Vault(bytes(32)), memoryview(bytearray(8)).cast("Q"))
        desk = Desk(Parts(node, None, None, None, store), far, feed, None)
        far.before_frame = lambda: None
        nursery.start_soon(until_broken, far, desk)
        nursery.start_soon(until_broken, near)

        def call(method, *arguments):
            calls[method.__name__] += 1
            return near.call(method, *arguments)

        blobs = remote.RemoteBlobs(SimpleNamespace(call=call, tell=near.tell), node.node)
        parts = (node.clock, node.entropy, blobs, remote.RemoteCarrier(), node.audit, None, blobs)
        ports = GatewayPorts(node.node, node.registry, blobs, remote.RemotePeers(near), *parts)
        yield Gateway(ports, store, [slot.of(BLOB.digest) for slot in slots], calls)


@pytest.fixture(autouse=True)
def patient(monkeypatch):
    """A busy machine must not look like a slow disk."""
    monkeypatch.setattr("mys3d.limits.disk_patience_seconds_min", 60)


async def test_local_shards_are_read_from_their_volumes_after_one_call(gateway):
    assert await gateway.read() == DATA
    assert await gateway.read(100_000) == DATA[100_000:]
    assert gateway.calls == {"locate": 1}


@pytest.mark.parametrize("has_nowait", [True, False])
async def test_a_whole_blob_is_hashed_once_and_not_in_pieces(gateway, monkeypatch, has_nowait):
    if not has_nowait:
        monkeypatch.setattr("mys3d.blobs.reader._NOWAIT", 0)
    monkeypatch.setattr("mys3d.blobs.reader._verify", lambda *_: pytest.fail("a piece was hashed"))
    assert await gateway.read() == DATA


async def test_a_wrong_shard_with_matching_pieces_is_left_out_of_a_whole_blob(gateway):
    wrong, other = gateway.shards[2], encode(*content(2), [2])[0]
    assert gateway.store.shards.forget([wrong], GcEpoch(0))
    await gateway.store.shards.put([(wrong.directory, Shard(BLOB.digest, 2, other.data, other.pieces))], GcEpoch(0))
    assert await gateway.read() == DATA
    assert BLOB in gateway.ports.downloads.suspects.blobs


@pytest.mark.parametrize("fault", ["removed", "emptied", "not located"])
async def test_a_blob_whose_volume_cannot_be_read_from_outside_is_read_by_the_node(gateway, fault, tmp_path):
    locations = {number: gateway.store.locations.locate_shard(BLOB.digest, number) for number in range(8)}
    _, place = locations.pop(5)
    if fault != "not located":
        locations[5] = bytes(tmp_path), place
    if fault == "emptied":
        await trio.Path(path_of(tmp_path, place.volume)).touch()
    gateway.ports.delegate.learn({BLOB.digest: Coded(locations)})
    assert await gateway.read() == DATA
    assert gateway.calls["read_shard"] >= 1


needs_linux = pytest.mark.skipif(sys.platform != "linux", reason="finds the disk of a read in /proc")


@needs_linux
@pytest.mark.slow
async def test_many_downloads_are_read_around_a_disk_that_hangs_and_later_ones_do_not_join(gateway, monkeypatch):
    kernel = Kernel(cached_count=0, hanging="b")
    monkeypatch.setattr("mys3d.limits.blob_reads_waiting_max", 4)
    monkeypatch.setattr("mys3d.limits.disk_patience_seconds_min", 0.5)
    monkeypatch.setattr("mys3d.limits.disk_hung_seconds", 600)
    monkeypatch.setattr("os.preadv", kernel.preadv)
    results = []

    async def download() -> None:
        results.append(await gateway.read() == DATA)

    try:
        with trio.fail_after(60):
            async with trio.open_nursery() as nursery:
                for _ in range(12):
                    nursery.start_soon(download)
        assert results == [True] * 12
        delegate = gateway.ports.delegate
        await until(lambda: any(folder.is_stalled() for folder in delegate.files._folders.values()))
        with trio.fail_after(60):
            assert not await delegate.join(BLOB.digest, memoryview(bytearray(BLOB.length)))
    finally:
        kernel.released.set()


@needs_linux
@pytest.mark.slow
async def test_a_whole_blob_is_read_around_a_disk_that_hangs(gateway, monkeypatch):
    kernel = Kernel(cached_count=0, hanging="b")
    monkeypatch.setattr("mys3d.limits.disk_patience_seconds_min", 0.5)
    monkeypatch.setattr("os.preadv", kernel.preadv)
    try:
        assert await gateway.read() == DATA
    finally:
        kernel.released.set()


@pytest.mark.slow
async def test_a_damaged_shard_is_decoded_and_the_node_learns_of_it(gateway):
    rot_shard(gateway.store, gateway.shards[2])
    assert await gateway.read() == DATA
    assert not gateway.store.shards.holds(gateway.shards[2])


@pytest.mark.slow
async def test_a_copy_that_replaces_the_shards_is_found(gateway):
    assert await gateway.read() == DATA
    await gateway.store.put(BLOB.digest, [DATA], GcEpoch(0))
    for at in gateway.shards:
        rot_shard(gateway.store, at)
    assert await gateway.read() == DATA


@pytest.mark.slow
async def test_too_few_shards_give_an_error(gateway, monkeypatch):
    monkeypatch.setattr("mys3d.registry.queries.references_count", lambda *_: 1)
    for at in gateway.shards[:4]:
        rot_shard(gateway.store, at)
    with pytest.raises(Rejected, match="expected 8 shards, found 7"):
        await gateway.read()


@pytest.mark.slow
async def test_the_node_touches_shards_for_a_gateway(gateway):
    await touch_shards(gateway.ports, [BLOB], GcEpoch(1))
    assert not any(gateway.store.shards.forget([at], GcEpoch(0)) for at in gateway.shards)


async def test_a_small_blob_that_was_missing_once_is_found_when_it_is_uploaded_again(gateway):
    blob, data = content(2, 100_000)
    assert not await gateway.ports.delegate.is_here(blob.digest)
    await gateway.store.put(blob.digest, [data], GcEpoch(0))
    assert await read_small(gateway.ports, InlineBlobs((blob,)), 0, blob.length) == data


async def test_the_node_reads_ahead_for_a_gateway_and_is_not_asked_again_without_hard_disks(gateway, monkeypatch):
    body = InlineBlobs((BLOB,))
    for is_hard_disk, position in ((True, BLOB.length), (False, NEVER), (False, NEVER)):
        for directory in gateway.store.directories:
            monkeypatch.setattr(directory, "is_hard_disk", is_hard_disk)
        assert await read_ahead(gateway.ports, body, BLOB.length, 0, BLOB.length) == position
    assert gateway.calls == {"read_ahead": 2}
