"""Which directories count as one disk, and what is mounted where."""

import errno
import os
from pathlib import Path

import pytest

from mys3d.disks import devices
from mys3d.disks.devices import (
    disk_of,
    file_system_number,
    has_unknown_drives,
    is_rotational,
    merged,
    missing_mount,
    mount_of,
    with_all_namespaces,
)
from tests.unreadable import fail_listings


def test_directories_of_one_file_system_are_one_disk(tmp_path: Path) -> None:
    (tmp_path / "a").mkdir()
    assert disk_of(tmp_path / "a") == disk_of(tmp_path / "not" / "there")
    assert disk_of(tmp_path) != disk_of(Path("/dev"))


class Machine:
    """The tables of a machine with the drives sda and sdb (rotational) and nvme0n1, and a path on it."""

    def __init__(self, path: Path) -> None:
        self.path, self.system, self.mounted = path, path / "sys", path / "mountinfo"
        number = path.stat().st_dev
        self.device = f"{os.major(number)}:{os.minor(number)}"
        for folder in ("class/block", "dev/block"):
            (self.system / folder).mkdir(parents=True)
        for drive in ("sda", "sdb", "nvme0n1", "loop3"):
            self.make(drive, {"queue/rotational": "1" if drive.startswith("sd") else "0"})
        for partition in ("sda/sda1", "sda/sda2", "sdb/sdb1", "nvme0n1/nvme0n1p1"):
            self.make(partition, {"partition": "1"})
        self.make("dm-0", {"dm/name": "crypt"}, "sda2")
        self.make("dm-1", {"dm/name": "vg-data"}, "dm-0")
        self.make("md0", {}, "sda1", "sdb1")
        self.make("md0/md0p1", {"partition": "1"})

    def make(self, place: str, files: dict[str, str], *lower: str) -> None:
        block = self.system / "devices" / place
        (block / "slaves").mkdir(parents=True)
        (self.system / "class" / "block" / block.name).symlink_to(block)
        for name, text in files.items():
            (block / name).parent.mkdir(exist_ok=True)
            (block / name).write_text(text + "\n")
        for name in lower:
            (block / "slaves" / name).symlink_to(self.system / "class" / "block" / name)

    def mount(self, kind: str, source: str, device: str = "") -> tuple[Path, Path, Path]:
        lines = [
            "1 1 4095:7 / / rw - ext4 /dev/root rw",
            f"2 1 {device or self.device} /sub {self.path.resolve()} rw shared:1 - {kind} {source} rw",
        ]
        self.mounted.write_text("\n".join(lines))
        return self.path, self.mounted, self.system


@pytest.mark.parametrize(
    ("block", "disk", "rotates"),
    [
        ("sda", "sda", True),
        ("sda1", "sda", True),
        ("dm-1", "sda", True),
        ("nvme0n1p1", "nvme0n1", False),
        ("loop3", "loop3", False),
        ("md0p1", "sda+sdb", True),
    ],
)
def test_a_block_device_is_named_by_the_drives_below_it(tmp_path: Path, block: str, disk: str, rotates: bool) -> None:
    machine = Machine(tmp_path)
    (machine.system / "dev" / "block" / machine.device).symlink_to(machine.system / "class" / "block" / block)
    tables = machine.mount("ext4", f"/dev/{block}")
    assert (disk_of(*tables), is_rotational(*tables)) == (disk, rotates)


@pytest.mark.parametrize(
    ("source", "disk"), [("/dev/sdb1", "sdb"), ("/dev/mapper/vg-data", "sda"), ("/dev/unknown", "btrfs-0:999")]
)
def test_a_subvolume_of_btrfs_is_named_by_its_file_system(tmp_path: Path, source: str, disk: str) -> None:
    assert disk_of(*Machine(tmp_path).mount("btrfs", source, "0:999")) == disk


def test_btrfs_over_two_drives_is_named_by_both(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    members = machine.system / "fs" / "btrfs" / "uuid" / "devices"
    members.mkdir(parents=True)
    for name in ("sdb1", "nvme0n1p1"):
        (members / name).symlink_to(machine.system / "class" / "block" / name)
    assert disk_of(*machine.mount("btrfs", "/dev/sdb1", "0:999")) == "nvme0n1+sdb"


def test_the_datasets_of_a_zfs_pool_are_one_disk(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    assert disk_of(*machine.mount("zfs", "tank/a/b")) == disk_of(*machine.mount("zfs", "tank")) == "zfs-tank"


def test_a_file_system_without_known_drives_is_a_disk_of_its_own(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    tables = machine.mount("tmpfs", "none")
    assert (disk_of(*tables), is_rotational(*tables)) == (f"tmpfs-{machine.device}", False)
    assert disk_of(tmp_path, tmp_path / "absent", tmp_path / "absent") == machine.device


def test_the_subvolumes_of_btrfs_have_the_number_of_their_file_system(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    assert file_system_number(*machine.mount("btrfs", "/dev/sdb1", "0:999")[:2]) == os.makedev(0, 999)
    assert file_system_number(*machine.mount("ext4", "/dev/sdb1")[:2]) == tmp_path.stat().st_dev


@pytest.mark.parametrize(
    ("kind", "source", "is_unknown"),
    [
        ("fuse.mergerfs", "1:2", True),
        ("overlay", "overlay", True),
        ("nfs4", "nas:/export", True),
        ("ext4", "/dev/hidden", True),
        ("fuseblk", "/dev/sdb1", False),
        ("tmpfs", "none", False),
        ("zfs", "tank:1/a", False),
    ],
)
def test_the_name_of_a_disk_shows_whether_it_is_a_guess(
    tmp_path: Path, kind: str, source: str, is_unknown: bool
) -> None:
    assert has_unknown_drives(disk_of(*Machine(tmp_path).mount(kind, source))) == is_unknown


def test_a_namespace_stands_for_all_of_its_drive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    machine = Machine(tmp_path)
    for name in ("nvme0n2", "nvme0c0n2", "nvme1n1", "nvme10n1"):
        machine.make(name, {})
    monkeypatch.setattr(devices, "SYSTEM", machine.system)
    assert with_all_namespaces("nvme0n2+sda") == "nvme0n1+nvme0n2+sda"
    assert with_all_namespaces("nvme1n1") == "nvme1n1"
    assert with_all_namespaces("drive-a+nvme0n2") == "drive-a+nvme0n2"


def test_volumes_that_share_a_drive_get_one_name() -> None:
    names = merged(["sda", "sdc", "sdd", "sda+sdb", "sdb+sdc"])
    assert names == dict.fromkeys(["sda", "sdc", "sda+sdb", "sdb+sdc"], "sda+sdb+sdc") | {"sdd": "sdd"}


# The last two are made by systemd for ReadWritePaths=: a directory and a disk, each mounted onto itself.
MOUNTED = """\
22 28 0:21 / /proc rw,relatime - proc proc rw
28 1 252:1 / / rw,relatime - ext4 /dev/vda1 rw
40 28 8:17 / /mnt/a\\040disk rw,relatime shared:7 - ext4 /dev/sdb1 rw
41 28 252:1 /var/data /srv/bound rw,relatime - ext4 /dev/vda1 rw
42 28 252:1 /srv/s3 /srv/s3 rw,relatime - ext4 /dev/vda1 rw
43 40 8:17 / /mnt/a\\040disk rw,relatime - ext4 /dev/sdb1 rw
"""
WANTED = """\
# /mnt/old was a disk
/dev/vda1  /               ext4  defaults 0 1
/dev/sdb1  /mnt/a\\040disk  ext4  nofail   0 2
UUID=1-2   /srv/s3         xfs   nofail   0 2
/dev/sdc1  none            swap  sw       0 0
broken
"""


@pytest.fixture
def tables(tmp_path: Path) -> tuple[Path, Path]:
    (tmp_path / "mounted").write_text(MOUNTED)
    (tmp_path / "wanted").write_text(WANTED)
    return tmp_path / "mounted", tmp_path / "wanted"


@pytest.mark.parametrize(
    ("path", "point"),
    [
        ("/mnt/a disk/s3", "/mnt/a disk"),
        ("/srv/bound", "/srv/bound"),
        ("/srv/s3/deep/down", "/"),
        ("/mnt/a", "/"),
    ],
)
def test_a_path_lies_on_the_nearest_mount_above_it(tables: tuple[Path, Path], path: str, point: str) -> None:
    assert mount_of(Path(path), tables[0]) == Path(point)


@pytest.mark.parametrize(
    ("path", "point"), [("/srv/s3/data", "/srv/s3"), ("/mnt/a disk/s3", None), ("/home/me", None), ("/mnt/old", None)]
)
def test_an_unmounted_disk_of_fstab_is_missing(tables: tuple[Path, Path], path: str, point: str | None) -> None:
    assert missing_mount(Path(path), *tables) == (None if point is None else Path(point))


def test_a_link_does_not_hide_a_missing_disk(tables: tuple[Path, Path], tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to("/srv/s3")
    assert missing_mount(tmp_path / "link" / "data", *tables) == Path("/srv/s3")


def test_a_system_without_tables_misses_nothing(tmp_path: Path) -> None:
    assert missing_mount(Path("/srv/s3"), tmp_path / "absent", tmp_path / "absent") is None
    assert mount_of(Path("/srv/s3"), tmp_path / "absent") == Path("/")


def test_too_many_open_files_do_not_make_a_volume_a_disk_of_its_own(tmp_path: Path, monkeypatch) -> None:
    found = Machine(tmp_path).mount("btrfs", "/dev/mapper/vg-data", "0:999")
    with monkeypatch.context() as patch, pytest.raises(OSError, match="Too many open files"):
        fail_listings(patch, errno.EMFILE)
        disk_of(*found)


def test_a_hidden_sysfs_names_no_drives(tmp_path: Path, monkeypatch) -> None:
    found = Machine(tmp_path).mount("btrfs", "/dev/mapper/vg-data", "0:999")
    with monkeypatch.context() as patch:
        fail_listings(patch, errno.EACCES)
        assert disk_of(*found) == "btrfs-0:999"


def test_too_many_open_files_do_not_hide_a_missing_disk(tables: tuple[Path, Path], monkeypatch) -> None:
    def fail(_: Path) -> bytes:
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

    with monkeypatch.context() as patch, pytest.raises(OSError, match="Too many open files"):
        patch.setattr(Path, "read_bytes", fail)
        missing_mount(Path("/mnt/disk2"), *tables)
