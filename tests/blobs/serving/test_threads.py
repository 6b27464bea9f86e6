"""Closing a directory while calls to its disk are under way."""

import pytest
import trio
import trio.testing

from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from tests.blobs.test_revival import EPOCH, Build, Open


async def test_a_close_waits_for_calls_under_way_and_later_reads_find_nothing(
    open_store: Open, blob: Build, disk, nursery: trio.Nursery
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], EPOCH)
        directory = blobs.directories[0]
        directory.storage.report_fault(verbatim("for the test"))
        with directory.threads.in_use():
            nursery.start_soon(directory.close)
            await trio.testing.wait_all_tasks_blocked()
            assert await directory.reads.read(name, 0, 10) is None
            assert directory.index.find(name) is not None  # not closed yet
        blobs._directories.each = []
        await trio.testing.wait_all_tasks_blocked()
        with pytest.raises(Unavailable, match="is closed"):
            await directory.threads.run(int)
