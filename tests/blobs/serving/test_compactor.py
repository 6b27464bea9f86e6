"""Compaction in an open store: beside reads, on damage, and on a disk that fails."""

import errno
from collections.abc import Callable

import trio
import trio.testing

from mys3d.blobs.serving import compactor
from mys3d.blobs.store import BlobStore
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch
from tests.blobs.test_compaction import LENGTH, Build, Write, compact, fill


async def test_a_read_that_finds_its_volume_removed_reads_the_copy(
    open_store: Callable[[], BlobStore], blob: Build, new_blob: Write
) -> None:
    async with open_store() as blobs:
        directory = blobs.directories[0]
        fill(directory.storage, new_blob)
        name, data = blob(0, LENGTH)
        real = directory.reads.reader.read_waiting

        def compact_first(*words):  # type: ignore[no-untyped-def]
            directory.reads.reader.read_waiting = real
            compact(directory.storage, 1)
            return real(*words)

        directory.reads.reader.read_waiting = compact_first
        directory.reads.reader.nowait = False
        assert await blobs.read(name, 0, LENGTH) == data
        assert directory.reads.damages_count == 0


async def test_damage_found_by_a_compaction_is_reported_and_quarantined(
    open_store: Callable[[], BlobStore], blob: Build, new_blob: Write, rot: Callable[[BlobStore, Digest], None]
) -> None:
    async with open_store() as blobs:
        directory = blobs.directories[0]
        fill(directory.storage, new_blob)
        reported: list[bool] = []
        name = blob(9, LENGTH)[0]
        blobs.subscribe_losses(lambda: reported.append(blobs.holds(name)))
        rot(blobs, name)
        for _ in range(3):
            await compactor.compact(directory)
        await trio.testing.wait_all_tasks_blocked()
        assert reported == [False]
        assert directory.storage.volume_numbers()[0] == 1
        await blobs.put(name, [blob(9, LENGTH)[1]], GcEpoch(9))
        await compactor.compact(directory)
        assert directory.storage.volume_numbers()[0] == 3


async def test_a_full_or_broken_disk_only_ends_the_compaction(
    open_store: Callable[[], BlobStore], new_blob: Write, disk, break_index: Callable[..., None]
) -> None:
    async with open_store() as blobs:
        directory = blobs.directories[0]
        fill(directory.storage, new_blob)
        disk.write_errno = errno.ENOSPC
        await compactor.compact(directory)
        assert directory.offline is None
        disk.write_errno = errno.EIO
        await compactor.compact(directory)
        assert directory.offline is not None
        await compactor.compact(directory)  # nothing is tried any more
        assert directory.storage.volume_numbers() == [1, 2, 3]


async def test_an_index_that_breaks_in_a_compaction_takes_its_directory_offline(
    open_store: Callable[[], BlobStore], new_blob: Write, break_index: Callable[..., None]
) -> None:
    async with open_store() as blobs:
        fill(blobs.directories[0].storage, new_blob)
        break_index(blobs.directories[0].storage)
        await compactor.compact(blobs.directories[0])
        assert blobs.directories[0].offline is not None
