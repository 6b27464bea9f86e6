"""A broken index is rebuilt while the node runs."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from unittest import mock

import pytest
import trio
import trio.testing

from mys3d import limits
from mys3d.blobs.index import IndexStuck
from mys3d.blobs.store import BlobStore
from mys3d.disks.states import State
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch

Open = Callable[[], BlobStore]
Build = Callable[..., tuple[Digest, bytes]]
Break = Callable[..., None]
Scarce = Callable[[], AbstractContextManager[None]]
EPOCH = GcEpoch(5)


async def test_a_broken_index_is_rebuilt_and_every_blob_is_held_again(
    open_store: Open, blob: Build, break_index: Break, autojump_clock: object
) -> None:
    async with open_store() as blobs:
        for seed in range(20):
            await blobs.put(blob(seed)[0], [blob(seed)[1]], EPOCH)
        reported: list[int] = []
        is_back = trio.Event()

        def listen() -> None:
            reported.append(blobs.usage().blobs_count)
            if reported[-1]:
                is_back.set()

        blobs.subscribe_losses(listen)
        break_index(blobs.directories[0].storage)
        assert not blobs.holds(blob(0)[0])
        async with trio.open_nursery() as nursery:
            nursery.start_soon(blobs.maintain)
            await is_back.wait()
            nursery.cancel_scope.cancel()
        for seed in range(20):
            assert await blobs.read(blob(seed)[0], 0, 4096) == blob(seed)[1]
            assert await blobs.have(blob(seed)[0], EPOCH)
        await blobs.put(blob(99)[0], [blob(99)[1]], EPOCH)
        assert (blobs.usage().blobs_count, blobs.usage().directories[0].offline) == (21, "")
        assert reported == [0, 20]


async def test_an_index_that_lacked_file_descriptors_is_reopened_as_soon_as_possible(
    open_store: Open, blob: Build, no_descriptors: Scarce, autojump_clock: trio.testing.MockClock
) -> None:
    async with open_store() as blobs:
        for seed in range(20):
            await blobs.put(blob(seed)[0], [blob(seed)[1]], EPOCH)
        with no_descriptors():
            index = blobs.directories[0].index
            with pytest.raises(IndexStuck), mock.patch.object(index, "on_lost"):  # as a flush in RocksDB's own thread
                index.flush()
            with pytest.raises(Unavailable):
                await blobs.put(blob(98)[0], [blob(98)[1]], EPOCH)
            assert await blobs.read(blob(1)[0], 0, 4096) == blob(1)[1]
            with trio.move_on_after(3 * limits.reclaim_seconds):
                await blobs.maintain()
            assert "Too many open files" in blobs.usage().directories[0].offline
        with trio.move_on_after(2 * limits.reclaim_seconds):
            await blobs.maintain()
        assert not list(blobs.directories[0].folder.glob("index.lost"))
        for seed in range(20):
            assert await blobs.read(blob(seed)[0], 0, 4096) == blob(seed)[1]
        await blobs.put(blob(99)[0], [blob(99)[1]], EPOCH)
        assert blobs.holds(blob(98)[0])  # its row was refused, its bytes were durable
        assert (blobs.usage().blobs_count, blobs.usage().directories[0].offline) == (22, "")


async def test_no_touch_counts_as_old_after_its_row_was_lost(open_store: Open, blob: Build, break_index: Break) -> None:
    async with open_store() as blobs:
        await blobs.put(blob(1)[0], [blob(1)[1]], EPOCH)
        break_index(blobs.directories[0].storage)
        assert not blobs.holds(blob(1)[0])
        await blobs._directories.reopen_some()
        assert blobs.holds(blob(1)[0])
        assert blobs.touched(blob(1)[0]) == EPOCH


async def test_an_index_that_breaks_in_a_write_takes_the_directory_offline(
    open_store: Open, blob: Build, break_index: Break
) -> None:
    async with open_store() as blobs:
        await blobs.put(blob(1)[0], [blob(1)[1]], EPOCH)
        directory = blobs.directories[0].storage
        get = directory.index._get
        break_index(directory)
        directory.index._get = get  # what is cached can still be read
        with pytest.raises(Unavailable):
            await blobs.put(blob(2)[0], [blob(2)[1]], EPOCH)
        assert directory.monitor.status.state is State.INDEX_LOST
        assert not blobs.usage().is_writable


async def test_a_directory_whose_disk_failed_is_not_opened_again(
    open_store: Open, blob: Build, break_index: Break, disk, autojump_clock: object
) -> None:
    async with open_store() as blobs:
        await blobs.put(blob(1)[0], [blob(1)[1]], EPOCH)
        directory = blobs.directories[0]
        directory.storage.report_fault(verbatim("its sync failed"))
        break_index(directory.storage)
        assert await blobs.read(blob(1)[0], 0, 10) is None
        with trio.move_on_after(10 * limits.reclaim_seconds):
            await blobs.maintain()
        assert blobs.directories == [directory]


async def test_a_directory_whose_index_cannot_be_rebuilt_stays_out_of_service(
    open_store: Open, blob: Build, break_index: Break, disk
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], EPOCH)
        break_index(blobs.directories[0].storage)
        assert not blobs.holds(name)
        for path in blobs.directories[0].folder.glob("*.volume"):
            path.rename(path.with_suffix(".away"))
            path.mkdir()
        await blobs._directories.reopen_some()
        assert blobs.directories == []
        assert "directory" in blobs.usage().directories[0].offline
        assert await blobs.read(name, 0, 10) is None
        with pytest.raises(Unavailable):
            await blobs.put(name, [data], EPOCH)


async def test_usage_shows_that_a_directory_was_reopened(open_store: Open, blob: Build, break_index: Break) -> None:
    async with open_store() as blobs:
        await blobs.put(blob(1)[0], [blob(1)[1]], EPOCH)
        before = blobs.usage().entered_at
        break_index(blobs.directories[0].storage)
        assert not blobs.holds(blob(1)[0])
        await blobs._directories.reopen_some()
        assert blobs.usage().entered_at == blobs.usage().entered_at != before
