"""What the store does for a worker process that reads by itself."""

import threading

import trio

from mys3d import limits
from mys3d.blobs.outside import OutsideReader
from mys3d.blobs.reader import Reader
from tests.blobs.machine import name_of, until
from tests.blobs.serving.test_lookups import Sleeper, sleeper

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
