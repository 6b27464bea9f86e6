"""Damaged records are found and quarantined, and a verification counts for a day."""

import os
from pathlib import Path

from mys3d.blobs.store import BlobStore, Folder
from mys3d.model.copies import Copy, CopyState
from tests.blobs.machine import local_disks
from tests.blobs.test_store import CLUSTER, EPOCH, Build, Open, Rot, put_damaged


async def test_a_damaged_blob_is_not_held_any_more(open_store: Open, blob: Build, rot: Rot) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await put_damaged(blobs, rot, name, data)
        assert not blobs.holds(name)
        assert await blobs.read(name, 0, 10) is None
        assert not await blobs.have(name, EPOCH)
        assert blobs.usage().blobs_count == 0


async def test_a_copy_that_has_rotted_since_it_was_read_is_found_by_an_examination(
    open_store: Open, blob: Build, rot: Rot
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], EPOCH)
        folder = str(blobs.directories[0].folder)
        assert await blobs.examine(name) == Copy(CopyState.GOOD, folder)
        rot(blobs, name)
        assert await blobs.examine(name) == Copy(CopyState.DAMAGED, folder)
        assert not blobs.holds(name)
        assert await blobs.examine(name) == Copy(CopyState.MISSING)


async def test_a_quarantine_survives_a_restart(open_store: Open, blob: Build, rot: Rot) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await put_damaged(blobs, rot, name, data)
    async with open_store() as blobs:
        assert not blobs.holds(name)


async def test_have_finds_damage_once_the_verification_is_old(tmp_path: Path, blob: Build, rot: Rot) -> None:
    hours = [0.0]
    name, data = blob(1)
    async with BlobStore(
        [Folder(tmp_path / "blobs")], CLUSTER, local_disks=local_disks(lambda: hours[0] * 3600)
    ) as blobs:
        await blobs.put(name, [data], EPOCH)
        rot(blobs, name)
        assert await blobs.have(name, EPOCH)
        hours[0] = 24.0
        assert not await blobs.have(name, EPOCH)
        assert not blobs.holds(name)


async def test_bytes_that_are_not_cached_are_read_in_a_thread(open_store: Open, blob: Build) -> None:
    name, data = blob(1, 500_000)
    async with open_store() as blobs:
        await blobs.put(name, [data], EPOCH)
        fd = blobs.directories[0].storage.shelf[1].fd
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        assert await blobs.read(name, 70_000, 70_001) == data[70_000:70_001]
        blobs.directories[0].reads.reader.nowait = False
        assert await blobs.read(name, 0, len(data)) == data
