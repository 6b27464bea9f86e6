"""The store as a whole: damage, touches, faults of the disk, and a process killed in the middle of its writes."""

import errno
from collections.abc import Callable
from pathlib import Path

import pytest
import trio

from mys3d import limits
from mys3d.blobs.store import BlobStore, Folder
from mys3d.errors import Damaged, Unavailable
from mys3d.model.digest import Digest, digest_of
from mys3d.model.names import GcEpoch

Open = Callable[[], BlobStore]
Rot = Callable[[BlobStore, Digest], None]
Build = Callable[..., tuple[Digest, bytes]]
EPOCH = GcEpoch(4)
CLUSTER = b"cluster of tests"


async def put_damaged(blobs: BlobStore, rot: Rot, name: Digest, data: bytes) -> None:
    """Put a blob that rots at once, and have a read find that."""
    await blobs.put(name, [data], EPOCH)
    rot(blobs, name)
    with pytest.raises(Damaged):
        await blobs.read(name, 0, 10)


async def test_a_put_rewrites_a_damaged_blob(open_store: Open, blob: Build, rot: Rot) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await put_damaged(blobs, rot, name, data)
        await blobs.put(name, [data], EPOCH)
        assert await blobs.read(name, 0, len(data)) == data
    async with open_store() as blobs:
        assert await blobs.read(name, 0, len(data)) == data


async def test_a_blob_rewritten_after_damage_wins_when_the_index_is_rebuilt(
    open_store: Open, blob: Build, tmp_path: Path, rot: Rot
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await put_damaged(blobs, rot, name, data)
        await blobs.put(name, [data], EPOCH)
    (tmp_path / "blobs" / "index" / "CURRENT").unlink()
    async with open_store() as blobs:
        assert await blobs.read(name, 0, len(data)) == data


async def test_a_put_of_a_copy_verified_within_24_hours_is_not_written_again(
    open_store: Open, blob: Build, disk
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], EPOCH)
        before = disk.syncs_count
        await blobs.put(name, [data], EPOCH)
        assert disk.syncs_count == before


async def test_a_put_rewrites_a_copy_that_was_damaged_after_its_verification(
    open_store: Open, blob: Build, disk, rot: Rot
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], EPOCH)
        rot(blobs, name)
    async with open_store() as blobs:  # nothing counts as verified after a restart
        await blobs.put(name, [data], EPOCH)
        assert await blobs.read(name, 0, len(data)) == data


async def test_the_newest_touch_of_a_blob_is_remembered(open_store: Open, blob: Build) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        assert blobs.touched(name) == 0
        await blobs.put(name, [data], GcEpoch(4))
        assert blobs.touched(name) == 4
        await blobs.put(name, [data], GcEpoch(6))
        assert blobs.touched(name) == 6
        await blobs.have(name, GcEpoch(7))
        assert blobs.touched(name) == 7
        await blobs.have(name, GcEpoch(5))
        assert blobs.touched(name) == 7


async def test_concurrent_puts_all_record_their_touch(open_store: Open, blob: Build) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        async with trio.open_nursery() as nursery:
            for epoch in (3, 5, 4):
                nursery.start_soon(blobs.put, name, [data], GcEpoch(epoch))
        assert blobs.touched(name) == 5


async def test_after_a_failed_sync_puts_fail_and_reads_work(open_store: Open, blob: Build, disk) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], EPOCH)
        disk.sync_errno = errno.EIO
        for seed in (2, 3):
            with pytest.raises(Unavailable, match="offline"):
                await blobs.put(blob(seed)[0], [blob(seed)[1]], EPOCH)
        assert not blobs.holds(blob(2)[0])
        assert not blobs.usage().is_writable
        assert await blobs.read(name, 0, len(data)) == data
        disk.sync_errno = None


async def test_a_copy_in_a_directory_that_went_offline_is_never_counted_again(
    open_store: Open, blob: Build, disk
) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], EPOCH)
        disk.sync_errno = errno.EIO
        with pytest.raises(Unavailable):
            await blobs.put(blob(2)[0], [blob(2)[1]], EPOCH)
        with pytest.raises(Unavailable, match="offline"):
            await blobs.put(name, [data], EPOCH)
        assert not await blobs.have(name, EPOCH)
        disk.sync_errno = None


async def test_puts_fail_on_a_full_disk_until_there_is_space(open_store: Open, blob: Build, disk) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        disk.free_bytes = limits.MIB
        with pytest.raises(Unavailable, match="free space"):
            await blobs.put(name, [data], EPOCH)
        assert not blobs.usage().is_writable
        disk.free_bytes = 100 * limits.MIB
        await blobs.put(name, [data], EPOCH)
        assert blobs.usage().is_writable


async def test_it_is_open_while_it_runs(open_store: Open, blob: Build, nursery: trio.Nursery) -> None:
    name, data = blob(1)
    store = await nursery.start(open_store().run)
    await store.put(name, [data], EPOCH)
    assert await store.read(name, 0, 3) == data[:3]
    nursery.cancel_scope.cancel()


async def test_a_directory_of_another_cluster_is_refused(open_store: Open, tmp_path: Path) -> None:
    async with open_store():
        pass
    with pytest.raises(Unavailable, match="belongs to cluster"):
        async with BlobStore([Folder(tmp_path / "blobs")], b"another cluster."):
            pass


@pytest.mark.parametrize(
    "acknowledged", [1, 40, *(pytest.param(count, marks=pytest.mark.slow) for count in (300, 1000))]
)
async def test_what_a_killed_process_acknowledged_is_held(
    tmp_path: Path, kill_writer: Callable[..., list[bytes]], acknowledged: int
) -> None:
    written = kill_writer(acknowledged, tmp_path / "blobs")
    async with BlobStore([Folder(tmp_path / "blobs")], CLUSTER) as blobs:
        for data in written:
            assert await blobs.read(digest_of(data), 0, len(data)) == data
        assert blobs.usage().blobs_count >= len(written)
        assert blobs.directories[0].storage.gaps_count == 0


async def test_a_record_that_replaces_a_damaged_one_keeps_its_touch(open_store, blob, rot) -> None:
    name, data = blob(1)
    async with open_store() as blobs:
        await blobs.put(name, [data], GcEpoch(7))
        rot(blobs, name)
        with pytest.raises(Damaged):
            await blobs.read(name, 0, len(data))
        await blobs.put(name, [data], GcEpoch(6))
        assert not blobs.forget(name, GcEpoch(6))
