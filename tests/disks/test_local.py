"""Declarations of the operator, and what the host says about a disk."""

from pathlib import Path

import pytest

from mys3d.disks.devices import disk_of
from mys3d.disks.local import LocalDisks


def test_the_nearest_declaration_adds_to_the_detected_disk(tmp_path: Path) -> None:
    (tmp_path / "pool").mkdir()
    (tmp_path / "link").symlink_to("pool")
    declared = [(tmp_path / "pool", ("a", "b")), (tmp_path, ("c",))]
    for name, drives in (("pool/blobs", "drive-a+drive-b"), ("link/blobs", "drive-a+drive-b"), ("pool2", "drive-c")):
        assert LocalDisks(declared).disk_of(tmp_path / name).split("+") == sorted(
            f"{drives}+{disk_of(tmp_path)}".split("+")
        )


@pytest.mark.parametrize(
    ("disk", "rotates", "found"),
    [
        ("sda", True, "hdd"),
        ("nvme0n1", False, "ssd"),
        ("zfs-tank", False, ""),
        ("nfs-0:50", False, ""),
        ("mmcblk0", False, ""),
        ("xvdb", False, ""),
        ("nvme0n1+xvdb", False, ""),
        ("xvdb", True, "hdd"),
    ],
)
def test_the_class_of_a_disk_is_known_only_if_its_drives_are(monkeypatch, disk: str, rotates: bool, found: str) -> None:
    monkeypatch.setattr("mys3d.disks.devices.disk_of", lambda _: disk)
    monkeypatch.setattr("mys3d.disks.devices.is_rotational", lambda _: rotates)
    assert LocalDisks((), [(Path("/mnt/b"), "hdd")]).class_of(Path("/mnt/a/blobs")) == found


def test_the_nearest_declared_class_applies() -> None:
    declared = [(Path("/mnt/a"), "ssd"), (Path("/mnt"), "hdd")]
    assert [LocalDisks((), declared).class_of(Path(path)) for path in ("/mnt/a/blobs", "/mnt/ab")] == ["ssd", "hdd"]
    assert LocalDisks((), declared).class_of(Path("/mnt/a"), Path("/mnt/b")) == "hdd"
