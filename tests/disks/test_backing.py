"""What is below a directory, on stand-ins for sysfs and the table of mounts.

The paths of USB drives are as Linux 6.1 shows them under QEMU. Those of SAS follow `scsi_transport_sas`.
"""

from pathlib import Path

import pytest

from mys3d.disks.backing import Backing, backing_of

USB = "pci0000:00/0000:00:03.0/usb2/2-1/2-1:1.0/host0/target0:0:0/0:0:0:{}"
SATA = "pci0000:00/0000:00:17.0/ata1/host1/target1:0:0/1:0:0:{}"
SAS = "pci0000:00/0000:01:00.0/host2/port-2:{0}/end_device-2:{0}/target2:0:{0}/2:0:{0}:{1}"
VIRTIO = "pci0000:00/0000:00:05.0/virtio2/host3/target3:0:0/3:0:0:{}"
CONTAINER = (
    "1 0 0:40 / / rw - overlay overlay rw",
    "2 1 8:1 /var/lib/docker/containers/ab/hosts /etc/hosts rw - ext4 /dev/sda1 rw",
)


class Host:
    def __init__(self, root: Path) -> None:
        self.system, self.mounted = root / "sys", root / "mountinfo"
        self.blocks = self.system / "class" / "block"
        self.blocks.mkdir(parents=True)
        (self.system / "dev" / "block").mkdir(parents=True)

    def add(self, name: str, place: str, device: str, cache: str = "write back", lower: tuple[str, ...] = ()) -> None:
        block = self.system / "devices" / place / "block" / name
        for folder in ("queue", "slaves"):
            (block / folder).mkdir(parents=True)
        (block / "queue" / "write_cache").write_text(f"{cache}\n")
        for link in (self.blocks / name, self.system / "dev" / "block" / device):
            link.symlink_to(block)
        for each in lower:
            (block / "slaves" / each).symlink_to(self.blocks / each)

    def backing(self, path: str, *mounts: str) -> Backing:
        self.mounted.write_text("\n".join(mounts))
        return backing_of(Path(path), self.mounted, self.system)

    def below(self, device: str) -> Backing:
        return self.backing("/mnt/a/blobs", f"2 1 {device} / /mnt/a rw - ext4 /dev/any rw")


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


@pytest.mark.parametrize(
    ("place", "cache", "unflushed"),
    [(USB, "write through", ("sdb",)), (USB, "write back", ()), (SATA, "write through", ())],
)
def test_only_a_usb_drive_that_gets_no_flush_is_named(host: Host, place: str, cache: str, unflushed: tuple) -> None:
    host.add("sdb", place.format(0), "8:16", cache)
    assert (host.below("8:16").unflushed_drives, host.below("8:16").drops_syncs) == (unflushed, bool(unflushed))


def test_a_usb_drive_is_found_below_raid_and_encryption(host: Host) -> None:
    host.add("sda", SATA.format(0), "8:0")
    host.add("sdb", USB.format(0), "8:16", "write through")
    host.add("md0", "virtual", "9:0", lower=("sda", "sdb"))
    host.add("dm-0", "virtual", "253:0", lower=("md0",))
    assert host.below("253:0").unflushed_drives == ("sdb",)


@pytest.mark.parametrize(
    ("places", "is_shared"),
    [
        ((SAS.format(0, 0), SAS.format(0, 1)), True),
        ((SAS.format(0, 0), SAS.format(1, 0)), False),
        ((USB.format(0), USB.format(1)), False),  # an enclosure with two bays
        ((VIRTIO.format(0), VIRTIO.format(1)), False),
    ],
)
def test_only_units_of_one_sas_target_share_it(host: Host, places: tuple[str, str], is_shared: bool) -> None:
    host.add("sdb", places[0], "8:16")
    host.add("sdc", places[1], "8:32")
    assert bool(host.below("8:16").sas_targets & host.below("8:32").sas_targets) == is_shared


@pytest.mark.parametrize(
    ("file_system", "drops_syncs"),
    [
        ("fuse.mergerfs 1:2 rw,user_id=0", True),
        ("ext4 /dev/sdb1 rw,nobarrier", True),
        ("ext4 /dev/sdb1 rw,barrier=0", True),
        ("ext4 /dev/sdb1 rw,barrier=1", False),
    ],
)
def test_a_file_system_may_drop_syncs(host: Host, file_system: str, drops_syncs: bool) -> None:
    assert host.backing("/pool/a", f"2 1 0:45 / /pool rw - {file_system}").drops_syncs == drops_syncs


@pytest.mark.parametrize(
    ("before", "now", "has_lost_disk"),
    [
        ("8:17 / /d rw - ext4 x rw", "8:1 /mnt/disk2 /d rw - ext4 x rw", True),
        ("8:17 /s3 /d rw - ext4 x rw", "8:1 /mnt/disk2/s3 /d rw - ext4 x rw", True),
        ("0:50 /@s3 /d rw - btrfs x subvol=/@s3", "0:30 /@/mnt/disk2 /d rw - btrfs x subvol=/@", True),
        ("8:17 / /d rw - ext4 x rw", "8:33 / /d rw - xfs x rw", False),
        ("8:17 / /d rw - ext4 x rw", "0:50 /@s3 /d rw - btrfs x subvol=/@s3", False),
        ("8:17 /s3 /d rw - ext4 x rw", "8:33 /olds3 /d rw - ext4 x rw", False),
        ("8:17 / /d rw - ext4 x rw", "8:1 /var/lib/docker/volumes/d/_data /d rw - ext4 x rw", False),
        ("8:1 /mnt/disk2 /d rw - ext4 x rw", "8:17 / /d rw - ext4 x rw", False),
        ("8:1 /srv/s3 /d rw - ext4 x rw", "8:2 /srv/s3 /d rw - ext4 x rw", False),
    ],
)
@pytest.mark.parametrize("path", ["/d", "/d/blobs"])
def test_a_bind_mount_of_a_former_mount_point_has_lost_its_disk(
    host: Host, path: str, before: str, now: str, has_lost_disk: bool
) -> None:
    former = host.backing(path, *CONTAINER, f"3 1 {before}").inner_path
    backing = host.backing(path, *CONTAINER, f"3 1 {now}")
    assert (backing.has_lost_disk(former), backing.has_lost_disk("")) == (has_lost_disk, False)


def test_the_sandbox_of_systemd_makes_no_bind_mount(host: Host) -> None:
    mounts = "1 0 8:1 / / ro - ext4 x rw", "2 1 8:1 /var/lib/s3 /var/lib/s3 rw - ext4 x rw"
    assert host.backing("/var/lib/s3/blobs", *mounts) == Backing("/var/lib/s3/blobs", is_on_system_disk=True)


@pytest.mark.parametrize(
    ("hosts_file", "mount", "binds_system_disk"),
    [
        ("8:1 /var/lib/docker/containers/ab/hosts", "8:1 /mnt/disk2", True),
        ("8:1 /var/lib/docker/containers/ab/hosts", "8:17 /s3", False),
        ("8:1 /var/lib/docker/containers/ab/hosts", "8:1 /var/lib/docker/volumes/d/_data", False),
        ("8:17 /docker/containers/ab/hosts", "8:17 /s3", False),  # the engine keeps its files on a data disk
    ],
)
def test_the_system_disk_of_the_host_is_known_by_the_files_of_the_engine(
    host: Host, hosts_file: str, mount: str, binds_system_disk: bool
) -> None:
    mounts = CONTAINER[0], f"2 1 {hosts_file} /etc/hosts rw - ext4 x rw", f"3 1 {mount} /d rw - ext4 x rw"
    assert host.backing("/d/blobs", *mounts).binds_system_disk == binds_system_disk


@pytest.mark.parametrize(
    ("system", "mount", "is_held"),
    [
        (CONTAINER, "8:17 / /d rw -", True),
        (CONTAINER, "8:17 / /d rw master:4 -", False),
        (CONTAINER, "8:1 /var/lib/docker/volumes/d/_data /d rw -", False),
        (CONTAINER, "8:17 / /other rw -", False),
        (("1 0 8:1 / / rw - ext4 x rw",), "8:17 / /d rw -", False),
    ],
)
def test_a_container_holds_a_disk_that_is_mounted_privately(
    host: Host, system: tuple, mount: str, is_held: bool
) -> None:
    assert host.backing("/d/blobs", *system, f"3 1 {mount} ext4 x rw").is_held_by_container == is_held


def test_without_tables_nothing_is_known(host: Host) -> None:
    assert host.backing("/d") == Backing()
