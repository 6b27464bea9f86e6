"""Forgotten blobs: their rows are deleted first, their data is punched out after the flush."""

from collections.abc import Callable

import pytest
import trio

from mys3d import limits
from mys3d.blobs import reclaiming
from mys3d.blobs.serving import compactor
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.blobs.store import BlobStore
from mys3d.errors import Damaged
from mys3d.limits import MIB
from mys3d.messages import verbatim
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import GcEpoch

Open = Callable[[], VolumeStorage]
Crash = Callable[[VolumeStorage], None]
Build = Callable[..., tuple[Digest, bytes]]
Write = Callable[..., NewBlob]


def allocated(directory: VolumeStorage) -> int:
    return sum(path.stat().st_blocks * 512 for path in directory.folder.glob("*.volume"))


async def test_nothing_is_forgotten_in_a_directory_that_is_offline(
    open_store: Callable[[], BlobStore], blob: Build
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], GcEpoch(1))
        blobs.directories[0].storage.report_fault(verbatim("for the test"))
        assert not blobs.forget(name, GcEpoch(9))
        assert blobs.directories[0].index.find(name) is not None


async def test_a_read_of_a_punched_blob_finds_nothing_and_reports_no_damage(
    open_store: Callable[[], BlobStore], blob: Build
) -> None:
    name, data = blob(1, 2 * MIB)
    async with open_store() as blobs:
        await blobs.put(name, [data], GcEpoch(1))
        real = blobs.directories[0].reads.reader.read_waiting

        def forget_first(digest, place, start, stop):  # type: ignore[no-untyped-def]
            blobs.directories[0].storage.forget(digest)
            reclaiming.punch_dead(blobs.directories[0].storage)
            return real(digest, place, start, stop)

        blobs.directories[0].reads.reader.read_waiting = forget_first
        assert await blobs.read(name, 0, 2 * MIB) is None


async def test_maintenance_frees_the_space_of_a_forgotten_blob(
    open_store: Callable[[], BlobStore], blob: Build, autojump_clock: object
) -> None:
    name, data = blob(1, 2 * MIB)
    async with open_store() as blobs:
        await blobs.put(name, [data], GcEpoch(1))
        before = allocated(blobs.directories[0].storage)
        assert blobs.forget(name, GcEpoch(1))
        with trio.move_on_after(limits.reclaim_seconds + 1):  # a sweep that has begun is waited for
            await blobs.maintain()
        assert allocated(blobs.directories[0].storage) <= before - MIB


async def test_the_space_of_a_damaged_record_is_freed_only_after_its_repair(
    open_store: Callable[[], BlobStore], blob: Build, rot: Callable[[BlobStore, Digest], None]
) -> None:
    name, data = blob(1, 2 * MIB)
    async with open_store() as blobs:
        directory = blobs.directories[0].storage
        await blobs.put(name, [data], GcEpoch(1))
        rot(blobs, name)
        with pytest.raises(Damaged):
            await blobs.read(name, 0, 10)
        before = allocated(directory)
        await compactor.punch_dead(blobs.directories[0])
        assert allocated(directory) == before
        await blobs.put(name, [data], GcEpoch(1))
        before = allocated(directory)
        await compactor.punch_dead(blobs.directories[0])
        assert allocated(directory) <= before - MIB
        assert await blobs.read(name, 0, len(data)) == data


async def test_a_forgotten_damaged_blob_does_not_block_the_compaction_of_its_volume(
    open_store: Callable[[], BlobStore], blob: Build, rot: Callable[[BlobStore, Digest], None]
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], GcEpoch(1))
        rot(blobs, name)
        with pytest.raises(Damaged):
            await blobs.read(name, 0, 10)
        assert blobs.stored(partition_of(name)) == [BlobRef(name, len(data))]
        assert not blobs.forget(name, GcEpoch(1))  # it was not held
        assert blobs.stored(partition_of(name)) == []
        assert blobs.directories[0].index.use_of(1).quarantined_count == 0
