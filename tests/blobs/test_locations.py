"""Where the store looks for a record, for itself or for a worker process."""

import threading

import trio

from mys3d import limits
from mys3d.blobs.outside import OutsideReader
from mys3d.blobs.reader import Reader
from tests.blobs.machine import data_of, name_of, until
from tests.blobs.serving.test_lookups import Sleeper, sleeper
from tests.blobs.sharded import shard_of

__all__ = ["sleeper"]  # fixtures


async def test_a_slow_read_of_another_process_wakes_its_disk(sleeper: Sleeper, monkeypatch) -> None:
    machine, reader, may_read = sleeper.machine, OutsideReader(), threading.Event()
    sleeper.awake.set()
    machine.hanging["read"] = may_read
    location = machine.blobs.locations.locate(name_of(1))
    monkeypatch.setattr(limits, "spin_up_others_seconds", 0.01)
    monkeypatch.setattr(Reader, "read_waiting", lambda *_: may_read.wait(60))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(reader.read, name_of(1), location, 0, 1)
        await until(reader.slow_folders)
        machine.blobs.locations.begin_waking(reader.slow_folders())
        await until(lambda: sleeper.touched)
        may_read.set()
    assert ([bytes(each) for each in sleeper.touched], reader.slow_folders()) == ([location[0]], ())


async def test_a_copy_is_read_without_a_lookup_on_a_disk_that_hangs(machine, monkeypatch) -> None:
    """A lookup that misses the cache there would block the event loop."""
    async with machine.started("abc") as blobs:
        await machine.fill(20)
        hung, asked = machine.directory("a"), []
        await blobs.shards.put([(hung.name, shard_of(0, 0))], 1)
        machine.hanging["a"] = threading.Event()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(blobs.shards.put, [(hung.name, shard_of(1, 0))], 1)
            await until(lambda: machine.waiting)
            machine.now += limits.disk_stalled_seconds + 1
            with monkeypatch.context() as patches:
                patches.setattr(hung.index, "_get", asked.append)
                assert [await blobs.read(name_of(n), 0, 100) for n in range(20)] == list(map(data_of, range(20)))
            nursery.cancel_scope.cancel()
        assert asked == []
