"""Only known file systems are trusted with holes and direct writes."""

import mmap
from pathlib import Path

import pytest

from mys3d.blobs.file_systems import Holes, direct_block_bytes_at, holes_at
from mys3d.filesystem import devices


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
