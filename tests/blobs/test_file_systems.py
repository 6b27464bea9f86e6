"""Only known file systems are trusted with holes and direct writes."""

import fcntl
import mmap
import os
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from random import Random

import pytest

from mys3d import limits
from mys3d.blobs.file_systems import Holes, direct_block_bytes_at, holes_at
from mys3d.blobs.store import BlobStore, Folder
from mys3d.blobs.volume import DiskCalls
from mys3d.disks import devices
from mys3d.limits import KIB
from mys3d.model.digest import digest_of
from mys3d.model.names import GcEpoch
from mys3d.ports import Buffer


def kind_of(path: Path) -> str:
    """The type of its file system according to the mount table. Empty: this system has none."""
    rows = [line.split() for line in Path("/proc/mounts").read_text().splitlines()] if Path("/proc").exists() else []
    return {row[1]: row[2] for row in rows}.get(str(devices.mount_of(path)), "")


def test_an_unknown_file_system_is_trusted_with_nothing(tmp_path: Path) -> None:
    for folder in (Path("/proc"), tmp_path / "not there"):
        assert holes_at(folder) is Holes.UNKNOWN
        assert direct_block_bytes_at(folder) == 0


def test_tmpfs_frees_holes_and_gets_no_direct_writes() -> None:
    if kind_of(Path("/dev/shm")) != "tmpfs":
        pytest.skip("/dev/shm is not a tmpfs")
    assert holes_at(Path("/dev/shm")) is Holes.FREE
    assert direct_block_bytes_at(Path("/dev/shm")) == 0


def test_ext4_and_xfs_get_direct_writes_of_whole_pages() -> None:
    here = Path(__file__).parent
    if kind_of(here) not in ("ext4", "xfs"):
        pytest.skip("the tests are on another file system")
    assert direct_block_bytes_at(here) >= mmap.PAGESIZE
    assert direct_block_bytes_at(here) % mmap.PAGESIZE == 0


@pytest.mark.parametrize("page_bytes", [16 * KIB, 64 * KIB])
async def test_with_larger_pages_direct_writes_cover_whole_pages(
    disk_path: Path, monkeypatch: pytest.MonkeyPatch, page_bytes: int
) -> None:
    """As on some ARM64 machines. A page that a direct write covered in part could overwrite it from the cache."""
    if kind_of(disk_path) not in ("ext4", "xfs"):
        pytest.skip("the tests are on another file system")
    monkeypatch.setattr(mmap, "PAGESIZE", page_bytes)
    calls, direct = DiskCalls(), []

    def write(fd: int, pieces: Sequence[Buffer], offset: int) -> int:
        if fcntl.fcntl(fd, fcntl.F_GETFL) & os.O_DIRECT:
            direct.extend((offset, sum(map(len, pieces))))
        return calls.write(fd, pieces, offset)

    bodies = [Random(size).randbytes(size) for size in (limits.direct_bytes_min + 1, 999, limits.blob_bytes_max - 7)]
    store = partial(BlobStore, [Folder(disk_path / "blobs")], b"cluster of tests", calls=replace(calls, write=write))
    async with store() as blobs:
        for body in bodies:
            await blobs.put(digest_of(body), [body], GcEpoch(1))
    assert direct and not any(each % page_bytes for each in direct)
    async with store() as blobs:
        assert [await blobs.read(digest_of(body), 0, len(body)) for body in bodies] == bodies
