"""Power cuts on a real ext4 file system: every blob acknowledged before the cut is held after it.

The process is killed first, then the file system is shut down without flushing anything (the ioctl of ext4 and xfs for
exactly this test). Shutting down before killing would report false losses: a sync in flight may return 0.
"""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from mys3d.blobs.reader import Reader
from mys3d.blobs.space import measure
from mys3d.blobs.storage import VolumeStorage
from mys3d.blobs.volume import DiskCalls
from mys3d.model.digest import digest_of
from tests.blobs.sharded import check_written, seeds_before_a_kill
from tests.harness.disks import LoopDisk, NotHere


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[LoopDisk]:
    try:
        made = LoopDisk(tmp_path / "image", tmp_path / "disk", 1 << 30)
    except NotHere as reason:
        pytest.skip(str(reason))
    yield made
    made.unmount()


@pytest.mark.campaign
def test_no_power_cut_loses_what_was_acknowledged(disk: LoopDisk, kill_writer: Callable[..., list[bytes]]) -> None:
    acknowledged: set[bytes] = set()
    for cut in range(15):
        acknowledged.update(kill_writer(1 + cut * 67 % 400, disk.folder / "blobs", cut))
        disk.cut_power()
        directory = VolumeStorage(disk.folder / "blobs", b"cluster of tests", DiskCalls(), measure)
        reader = Reader(directory)
        for data in acknowledged:
            place = directory.index.find(digest_of(data))
            assert place is not None, f"cut {cut}: a blob of {len(data)} bytes was lost"
            assert reader.read_waiting(digest_of(data), place, 0, len(data)) == data
        print(
            f"cut {cut}: {len(acknowledged)} held, {directory.recovered_count} found again, {directory.gaps_count} gaps"
        )
        directory.close()


@pytest.mark.campaign
async def test_no_power_cut_loses_an_acknowledged_shard(disk: LoopDisk) -> None:
    seeds: list[int] = []
    for cut in range(6):
        seeds += seeds_before_a_kill(disk.folder, 1000 * cut, 1 + 3 * cut)
        disk.cut_power()
        await check_written(disk.folder, seeds)
