"""A lookup that needs a disk which may be asleep waits in a thread, and the event loop goes on."""

import threading
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

import pytest
import trio

from mys3d import limits
from mys3d.blobs.index import shared_cache
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.disks.spindles import Spindles
from mys3d.model.body import BlobRange, BlobRef
from mys3d.model.digest import partition_of
from mys3d.runtime.caches import index_cache_bytes
from tests.blobs.machine import EPOCH, Machine, data_of, name_of, take_offline, unreferenced, until
from tests.blobs.sharded import at, shard_of

SHARD = shard_of(1, 0)
BLOB = BlobRef(name_of(1), len(data_of(1)))


@dataclass
class Sleeper:
    """Real indexes, whose rows are only in their files. Reading one waits until `awake` is set."""

    machine: Machine
    awake: threading.Event = field(default_factory=threading.Event)
    waiting: list[BlobDirectory] = field(default_factory=list)
    touched: list[object] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.spindles = Spindles(lambda _: True, lambda: self.machine.now, self.touched.append)

    def watch(self, directory: BlobDirectory) -> None:
        rows = directory.index._rows

        def get(keys: bytes | list[bytes]) -> object:
            asked = keys if isinstance(keys, list) else [keys]
            if any(rows.key_may_exist(key, True) == (True, None) for key in asked) and not self.awake.is_set():
                assert isinstance(keys, list), "it holds the GIL"
                assert threading.current_thread() is not threading.main_thread()
                self.waiting.append(directory)
                assert self.awake.wait(60)
            return rows.get(keys)

        directory.index._get = get


@pytest.fixture
async def sleeper(machine: Machine) -> AsyncIterator[Sleeper]:
    async with machine.started("ab") as blobs:
        await machine.put(1)
        await blobs.shards.put([(machine.directory("a").name, SHARD)], EPOCH)
    sleeper = Sleeper(machine)
    async with machine.started("ab", spindles=sleeper.spindles) as blobs:
        shared_cache().set_capacity(0)  # opening has read the only block
        shared_cache().set_capacity(index_cache_bytes())
        for directory in blobs.directories:
            sleeper.watch(directory)
        machine.hanging["index"] = sleeper.awake
        yield sleeper


CALLS = {
    "put": lambda m: m.put(1),
    "put_many": lambda m: m.fill(2),
    "have": lambda m: m.blobs.have(name_of(1), EPOCH),
    "read": lambda m: m.read(1),
    "look_up": lambda m: m.blobs.look_up(name_of(1)),
    "examine": lambda m: m.blobs.examine(name_of(1)),
    "read_ahead": lambda m: m.blobs.order.read_ahead([BlobRange(BLOB, 0, BLOB.length)]),
    "put_shards": lambda m: m.blobs.shards.put([(m.directory("a").name, SHARD)], EPOCH),
    "have_shards": lambda m: m.blobs.shards.have([at(SHARD, m.directory("a").name)], EPOCH),
    "read_shard": lambda m: m.blobs.shards.read(SHARD.digest, 0, 0, 10),
    "join": lambda m: m.blobs.shards.join(SHARD.digest, memoryview(bytearray(8))),
}


@pytest.mark.parametrize("name", CALLS)
async def test_the_wait_for_a_row_counts_as_a_spin_up(sleeper: Sleeper, name: str) -> None:
    async with trio.open_nursery() as nursery:
        nursery.start_soon(CALLS[name], sleeper.machine)
        await until(lambda: sleeper.waiting)
        sleeper.machine.now += 1
        assert sleeper.spindles.spin_up_seconds() == 1
        sleeper.awake.set()


async def test_a_read_that_has_tried_all_disks_briefly_waits_for_one(sleeper: Sleeper, monkeypatch) -> None:
    monkeypatch.setattr(limits, "disk_stalled_seconds", 0.01)

    async def wake() -> None:
        await until(lambda: len(sleeper.waiting) == 3)
        sleeper.awake.set()

    async with trio.open_nursery() as nursery:
        nursery.start_soon(wake)
        assert await sleeper.machine.read(1) == data_of(1)


async def test_a_row_needs_no_thread_once_it_is_in_memory_or_its_disk_has_synced(sleeper: Sleeper) -> None:
    first, second = sleeper.machine.blobs.directories
    sleeper.awake.set()
    assert first.lookups.may_wait([name_of(1)]) and second.lookups.may_wait([name_of(1)])
    await first.lookups.look_up_in_thread([name_of(1)], 60)
    sleeper.spindles.of(second.folder).sync(lambda: None)
    assert not sleeper.machine.blobs.lookups_may_wait([name_of(1)])


async def test_many_lookups_in_a_thread_sync_the_disk_so_that_the_next_need_none(sleeper: Sleeper) -> None:
    directory = sleeper.machine.directory("a")
    for _ in range(limits.lookups_per_waking):
        assert not sleeper.touched
        await directory.lookups.look_up_in_thread([], 60)
    await until(lambda: not directory.lookups.may_wait([name_of(1)]))
    assert sleeper.touched == [directory.folder]


async def test_rare_lookups_in_a_thread_never_wake_the_disk(sleeper: Sleeper, monkeypatch) -> None:
    directory = sleeper.machine.directory("a")
    monkeypatch.setattr(directory.threads.spindle, "begin_waking", lambda: pytest.fail("it was woken"))
    for _ in range(limits.lookups_per_waking):
        sleeper.machine.now += limits.lookup_pause_seconds
        await directory.lookups.look_up_in_thread([], 60)
    assert not sleeper.touched


async def test_a_disk_that_never_wakes_is_left_out_once_it_is_offline(sleeper: Sleeper) -> None:
    machine = sleeper.machine
    index = machine.directory("b").storage.index
    index._get = index._rows.get
    async with trio.open_nursery() as nursery:
        nursery.start_soon(machine.put, 1)
        await until(lambda: sleeper.waiting)
        machine.now += limits.spin_up_seconds_max
        take_offline(machine.blobs.disks, machine.path("a"), "for the test")
        machine.directory("a").threads.abandon_stalled_calls()
    assert await machine.read(1) == data_of(1)
    assert await machine.blobs.shards.read(SHARD.digest, 0, 0, 10) is None


async def test_a_disk_is_woken_before_a_scan_only_after_a_long_pause(sleeper: Sleeper) -> None:
    machine = sleeper.machine
    for pause, count in ((0, 2), (limits.lookup_pause_seconds - 1, 2), (1, 4)):
        machine.now += pause
        await machine.blobs.disks.compare([partition_of(name_of(1))], unreferenced)
        assert len(sleeper.touched) == count


async def test_a_row_in_the_page_cache_does_not_wait_behind_reads_that_hang(sleeper: Sleeper) -> None:
    machine, responds = sleeper.machine, threading.Event()
    sleeper.awake.set()
    machine.hanging["read"] = responds
    async with trio.open_nursery() as nursery:
        for _ in range(limits.blob_reads_waiting_max):
            nursery.start_soon(machine.directory("a").reads.read_in_thread, responds.wait)
        await until(lambda: not machine.directory("a").threads._limiter.available_tokens)
        assert machine.directory("a").lookups.may_wait([name_of(1)])
        nursery.start_soon(machine.blobs.load_rows, [name_of(1)])
        await until(lambda: not machine.blobs.lookups_may_wait([name_of(1)]))
        responds.set()
