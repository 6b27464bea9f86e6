"""The UUID of a mounted file system. tests/campaigns/test_hosts.py moves XFS between devices."""

import errno
import fcntl
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import Mock

import pytest

from mys3d.filesystem.uuids import file_system_uuid
from tests.campaigns.sandbox import sandbox
from tests.harness.disks import LoopDisk, NotHere


@pytest.mark.slow
def test_xfs_tells_the_uuid_in_its_superblock(tmp_path: Path) -> None:
    with ExitStack() as stack:
        try:
            folder = stack.enter_context(sandbox(tmp_path / "ram"))
            disk = LoopDisk(folder / "image", folder / "disk", 320 << 20, "xfs")
        except NotHere as reason:
            pytest.skip(str(reason))
        with disk.image.open("rb") as image:
            assert file_system_uuid(disk.folder) == image.read(48)[32:].hex()


def test_a_file_system_without_one_tells_none() -> None:
    assert file_system_uuid(Path("/proc")) == ""


def test_the_error_of_a_failing_disk_is_raised(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fcntl, "ioctl", Mock(side_effect=OSError(errno.EIO, "Input/output error")))
    with pytest.raises(OSError, match="Input/output"):
        file_system_uuid(tmp_path)
