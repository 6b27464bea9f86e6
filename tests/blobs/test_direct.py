"""Large records are written directly in whole blocks, and everything else through the page cache."""

import ctypes
import errno
import fcntl
import os
import random
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.blobs import record, volume
from mys3d.blobs.direct import Appender
from mys3d.blobs.store import BlobStore, Folder
from mys3d.blobs.volume import DiskCalls, Volume
from mys3d.errors import Unavailable
from mys3d.limits import KIB, MIB
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch
from mys3d.ports import Buffer
from tests.blobs.conftest import CLUSTER
from tests.blobs.test_volume import HEADER

LARGE = limits.direct_bytes_min
BYTES = random.Random(0).randbytes(MIB + 1) * 6
Build = Callable[..., tuple[Digest, bytes]]


@dataclass
class Watched:
    """Real disk calls that record direct writes, and can make them short or fail."""

    block_bytes: int = 4096
    error: int | None = None
    bytes_max: int | None = None
    direct: list[range] = field(default_factory=list)
    steps: list[str] = field(default_factory=list)

    def calls(self) -> DiskCalls:
        return DiskCalls(self._write, self._sync, direct_block_bytes=lambda _: self.block_bytes)

    def _write(self, fd: int, buffers: Sequence[Buffer], offset: int) -> int:
        self.steps.append("write")
        if not fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_DIRECT:
            return os.pwritev(fd, buffers, offset)
        (blocks,) = buffers
        assert ctypes.addressof(ctypes.c_char.from_buffer(blocks)) % 4096 == 0
        self.direct.append(range(offset, offset + len(blocks)))
        if self.error is not None:
            raise OSError(self.error, os.strerror(self.error))
        return os.pwritev(fd, [blocks[: self.bytes_max]], offset)

    def _sync(self, _: int) -> None:
        self.steps.append("sync")


@pytest.fixture
def watched(tmp_path: Path) -> Watched:
    try:
        os.close(os.open(tmp_path / "probe", os.O_WRONLY | os.O_CREAT | os.O_DIRECT))
    except (OSError, AttributeError):
        pytest.skip("the temporary directory does not accept direct writes")
    return Watched()


@pytest.fixture
def target(tmp_path: Path, watched: Watched) -> Iterator[Volume]:
    made = volume.create(tmp_path, HEADER, 8 * MIB, watched.calls())
    yield made
    made.close()


def append(appender: Appender, target: Volume, *sizes: int) -> None:
    """Append records of these sizes, in several pieces each, and check the whole volume."""
    records, at = [], target.end
    for size in sizes:
        whole = memoryview(BYTES)[at : at + size]
        records.append([whole[:9], b"", whole[9 : size // 2], bytes(whole[size // 2 :])])
        at += size
    appender.append(target, records)
    assert target.end == at
    stored = os.pread(target.fd, at - record.RECORDS_START + 4096, record.RECORDS_START)
    assert stored == BYTES[record.RECORDS_START : at] + bytes(4096)


@pytest.mark.parametrize("block_bytes", [4 * KIB, 64 * KIB])
@pytest.mark.parametrize(("before", "size"), [(0, LARGE), (32, LARGE), (4080, LARGE + 16), (32, 4 * MIB + 2128)])
def test_only_the_whole_blocks_of_a_large_record_are_written_directly(
    tmp_path: Path, watched: Watched, target: Volume, block_bytes: int, before: int, size: int
) -> None:
    watched.block_bytes = block_bytes
    appender = Appender(tmp_path, watched.calls())
    append(appender, target, *[before] * bool(before))
    start = target.end
    append(appender, target, size)
    assert all(each.start % block_bytes == len(each) % block_bytes == 0 for each in watched.direct)
    assert 0 <= watched.direct[0].start - start < block_bytes
    assert 0 <= target.end - watched.direct[-1].stop < block_bytes
    assert sum(map(len, watched.direct)) == watched.direct[-1].stop - watched.direct[0].start
    append(appender, target, 100)


def test_small_records_of_a_batch_stay_in_the_cache_and_one_sync_follows_all_writes(
    tmp_path: Path, watched: Watched, target: Volume
) -> None:
    watched.steps.clear()
    append(Appender(tmp_path, watched.calls()), target, LARGE - 4096, LARGE, LARGE, 8192, LARGE)
    assert watched.direct == [range(LARGE, 3 * LARGE), range(3 * LARGE + 8192, 4 * LARGE + 8192)]
    assert watched.steps.index("sync") == len(watched.steps) - 1


@pytest.mark.parametrize("bytes_max", [0, 8192])
def test_the_rest_of_a_short_direct_write_is_buffered(
    tmp_path: Path, watched: Watched, target: Volume, bytes_max: int
) -> None:
    watched.bytes_max = bytes_max
    append(Appender(tmp_path, watched.calls()), target, 48, 3 * MIB)
    assert len(watched.direct) == 1


def test_a_file_system_that_refuses_a_direct_write_gets_buffered_ones_from_then_on(
    tmp_path: Path, watched: Watched, target: Volume
) -> None:
    appender, watched.error = Appender(tmp_path, watched.calls()), errno.EINVAL
    append(appender, target, LARGE + 16)
    append(appender, target, LARGE + 16)
    assert len(watched.direct) == 1


@pytest.mark.parametrize("is_replaced", [False, True])
def test_another_file_at_the_path_of_a_volume_is_not_written(
    tmp_path: Path, watched: Watched, target: Volume, is_replaced: bool
) -> None:
    target.path.rename(tmp_path / "moved")
    if is_replaced:
        target.path.touch()
    append(Appender(tmp_path, watched.calls()), target, LARGE)
    assert watched.direct == []
    assert not is_replaced or target.path.read_bytes() == b""


def test_an_append_whose_sync_fails_does_not_count(tmp_path: Path, disk) -> None:
    made = volume.create(tmp_path, HEADER, MIB, disk.calls())
    disk.sync_errno = errno.EIO
    with pytest.raises(OSError, match="Input/output"):
        append(Appender(tmp_path, disk.calls()), made, LARGE)
    assert made.end == record.RECORDS_START
    made.close()


@pytest.mark.parametrize(("error", "stays_in_service"), [(errno.ENOSPC, True), (errno.EIO, False)])
async def test_a_failed_direct_write_is_not_acknowledged(
    tmp_path: Path, watched: Watched, blob: Build, error: int, stays_in_service: bool
) -> None:
    digest, data = blob(1, LARGE)
    async with BlobStore([Folder(tmp_path / "blobs")], CLUSTER, calls=watched.calls()) as blobs:
        watched.error = error
        with pytest.raises(Unavailable):
            await blobs.put(digest, [data], GcEpoch(1))
        assert not blobs.holds(digest)
        assert (blobs.directories[0].offline is None) == stays_in_service
        if stays_in_service:
            watched.error = None
            await blobs.put(digest, [data], GcEpoch(1))
            assert await blobs.read(digest, 0, LARGE) == data
            assert len(watched.direct) == 2


@pytest.mark.parametrize("direct_writes", [True, False])
async def test_the_operator_can_turn_direct_writes_off(
    tmp_path: Path, watched: Watched, blob: Build, direct_writes: bool
) -> None:
    digest, data = blob(1, LARGE)
    folders = [Folder(tmp_path / "blobs")]
    async with BlobStore(folders, CLUSTER, calls=watched.calls(), direct_writes=direct_writes) as blobs:
        await blobs.put(digest, [data], GcEpoch(1))
        assert await blobs.read(digest, 0, LARGE) == data
    assert bool(watched.direct) == direct_writes
