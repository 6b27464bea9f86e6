"""A whole blob is read from its local shards in one thread, and no disk can keep it from being read another way."""

import errno
import os
import threading
from collections.abc import AsyncIterator

import pytest
import trio

from mys3d import limits
from mys3d.blobs import record
from mys3d.blobs.serving.lookups import Lookups
from mys3d.blobs.store import BlobStore
from mys3d.erasure.shards import encode
from mys3d.model.shards import Shard, ShardPlace, Slot, shard_bytes
from tests.blobs.kernel import Kernel
from tests.blobs.machine import until
from tests.blobs.sharded import at, rot_shard, shard_of
from tests.coding import content

BLOB, DATA = content(1, 2 * limits.MIB - 1)
SHARDS = encode(BLOB, DATA, range(8))

pytestmark = pytest.mark.skipif(not hasattr(os, "RWF_NOWAIT"), reason="every disk gets a thread on this system")


@pytest.fixture
async def store(machine) -> AsyncIterator[BlobStore]:
    async with machine.started("abcd") as blobs:
        await blobs.shards.put([(blobs.directories[shard.number % 4].name, shard) for shard in SHARDS], 1)
        yield blobs


@pytest.fixture
async def kernel(store, monkeypatch) -> AsyncIterator[Kernel]:
    made = Kernel()
    monkeypatch.setattr(os, "preadv", made.preadv)
    monkeypatch.setattr(os, "posix_fadvise", made.posix_fadvise)
    yield made
    made.released.set()


async def is_joined(store: BlobStore) -> bool:
    room = memoryview(bytearray(BLOB.length))
    is_right = await store.shards.join(BLOB.digest, room)
    assert not is_right or room == DATA
    return is_right


async def abandon_a_join(store: BlobStore, kernel: Kernel) -> None:
    """Leave its thread waiting for the second disk."""
    kernel.cached_count, kernel.hanging = 0, "b"
    async with trio.open_nursery() as nursery:
        nursery.start_soon(is_joined, store)
        await until(lambda: len(kernel.sizes("read")) == 2)
        nursery.cancel_scope.cancel()


@pytest.mark.parametrize("cached_count", [0, 3, 4])
async def test_one_thread_requests_all_uncached_shards_before_it_waits_for_any(store, kernel, cached_count):
    kernel.cached_count = cached_count
    assert await is_joined(store)
    kinds, _, threads = zip(*kernel.calls, strict=True)
    assert list(kinds) == sorted(kinds, key=["cached", "prefetch", "read"].index)
    assert len(set(threads)) == 1 and threading.get_ident() not in threads
    assert len(kernel.sizes("cached")) + len(kernel.sizes("read")) == 4, "one call for each disk"
    assert sum(kernel.sizes("prefetch")) == max(0, BLOB.length - cached_count * 2 * shard_bytes(BLOB.length))


@pytest.mark.parametrize("cached_count", [0, 2, 4])
async def test_a_small_blob_needs_a_thread_only_for_what_is_not_cached(store, kernel, cached_count):
    blob, data = content(2, limits.hash_batch_bytes)
    shards = encode(blob, data, range(8))
    await store.shards.put([(store.directories[each.number % 4].name, each) for each in shards], 1)
    kernel.cached_count, room = cached_count, memoryview(bytearray(blob.length))
    assert await store.shards.join(blob.digest, room) and room == data
    assert [kind for kind, _, thread in kernel.calls if thread == threading.get_ident()] == ["cached"] * cached_count
    rot_shard(store, at(shards[0], store.directories[0].name))
    kernel.calls.clear()
    assert not await store.shards.join(blob.digest, room)


@pytest.mark.parametrize("order", [(4, 0), (0, None, 4), (0, 8, 4)], ids=["reversed", "apart", "around parity"])
async def test_shards_of_one_disk_are_joined_wherever_they_lie(store, order):
    first = store.directories[0]
    assert store.shards.forget([at(SHARDS[number], first.name) for number in (0, 4)], 1)
    for number in order:
        shard = shard_of(7, 0) if number is None else encode(BLOB, DATA, [number])[0]
        await store.shards.put([(first.name, shard)], 1)
    assert await is_joined(store)


async def test_a_read_that_ends_between_two_shards_is_continued(store, monkeypatch):
    def short(fd, rooms, offset, flags=0, real=os.preadv):
        return real(fd, [rooms[0], *(room[:7] for room in rooms[1:2])], offset)

    monkeypatch.setattr(os, "preadv", short)
    assert await is_joined(store)


@pytest.mark.parametrize("shift", [0, 1])
async def test_the_slots_of_the_plan_are_only_a_hint(store, monkeypatch, shift):
    places = [ShardPlace("n1", directory.name, "", 0) for directory in store.directories]
    slots = tuple(Slot(number, places[(number + shift) % 4]) for number in range(16))
    asked, find = [], Lookups.find
    monkeypatch.setattr(Lookups, "find", lambda self, key: asked.append(key) or find(self, key))
    assert await store.shards.join(BLOB.digest, memoryview(bytearray(BLOB.length)), slots)
    assert (len(asked) == 8) == (shift == 0)


async def test_a_refused_prefetch_does_not_fail_the_join(store, kernel, monkeypatch):
    def refuse(*_):
        raise OSError(errno.EINVAL, "Invalid argument")

    kernel.cached_count = 0
    monkeypatch.setattr(os, "posix_fadvise", refuse)
    assert await is_joined(store)


async def test_disks_are_read_in_parallel_where_a_prefetch_may_do_nothing(store, kernel):
    kernel.has_nowait, kernel.hanging = False, "a"
    async with trio.open_nursery() as nursery:
        nursery.start_soon(is_joined, store)
        await until(lambda: len(kernel.sizes("read")) == 4)
        kernel.released.set()
    assert await is_joined(store)


@pytest.mark.parametrize("has_nowait", [True, False])
@pytest.mark.parametrize("fault", ["read error", "bit rot", "wrong shard", "other length", "no volume", "no file"])
async def test_a_fault_fails_the_join_and_quarantines_nothing(store, kernel, monkeypatch, has_nowait, fault):
    def cannot_open(_):
        raise OSError(errno.EMFILE, "Too many open files")

    kernel.cached_count, kernel.has_nowait, directory = 0, has_nowait, store.directories[2]
    if fault == "read error":
        kernel.failing = "c"
    elif fault == "bit rot":
        rot_shard(store, at(SHARDS[2], directory.name))
    elif fault in ("no volume", "no file"):
        monkeypatch.setattr(directory.storage, "pin", cannot_open if fault == "no file" else lambda _: None)
    else:
        other = shard_of(1, 2, len(SHARDS[2].data) + (fault == "other length"))
        assert directory.forget(record.shard_key(BLOB.digest, 2))
        await store.shards.put([(directory.name, Shard(BLOB.digest, 2, other.data, other.pieces))], 1)
    assert not await is_joined(store)
    assert [each.reads.damages_count for each in store.directories] == [0] * 4
    assert [each for each in store.directories if each.offline] == [directory] * (fault == "read error")


async def test_only_the_disk_that_hangs_counts_as_stalled_and_later_joins_leave_it_alone(machine, store, kernel):
    await abandon_a_join(store, kernel)
    machine.now += limits.disk_stalled_seconds
    assert [directory.is_stalled() for directory in store.directories] == [False, True, False, False]
    kernel.calls.clear()
    assert not await is_joined(store)
    assert kernel.calls == []
    kernel.released.set()
    await until(lambda: not store.directories[1].is_stalled())
    assert await is_joined(store)


async def test_a_join_that_no_one_cancels_ends_when_its_disk_counts_as_hung(store, kernel, monkeypatch):
    monkeypatch.setattr(limits, "disk_hung_seconds", 0.01)
    kernel.cached_count, kernel.hanging = 0, "b"
    assert not await is_joined(store)


@pytest.fixture
def one_thread(monkeypatch):
    monkeypatch.setattr(limits, "join_threads_max", 1)


async def test_blobs_are_still_joined_while_all_threads_for_joins_hang(one_thread, store, kernel):
    await abandon_a_join(store, kernel)
    kernel.hanging = ""
    assert await is_joined(store)


async def test_an_abandoned_join_does_not_read_a_directory_that_was_closed_meanwhile(store, kernel, monkeypatch):
    await abandon_a_join(store, kernel)
    assert store.directories[1].threads.is_busy()
    closed, ended = store.directories[2], threading.Event()
    with_reader = closed.reads.with_reader

    def watched(*arguments):
        try:
            return with_reader(*arguments)
        finally:
            ended.set()

    monkeypatch.setattr(closed.reads, "with_reader", watched)
    assert await closed.close()
    monkeypatch.setattr(closed, "close", trio.lowlevel.checkpoint)  # the store would close it again
    kernel.released.set()
    await until(ended.is_set)
    assert len(kernel.sizes("read")) == 2
