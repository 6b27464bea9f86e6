"""The model and serial number of a drive, from the files that each driver of Linux has in sysfs."""

from pathlib import Path

import pytest

from mys3d.disks.labels import DiskLabel, Drive, drive_of, label_of
from tests.disks.test_devices import Machine


def serial_page(serial: bytes) -> bytes:
    return b"\x00\x80\x00" + bytes([len(serial)]) + serial


def ata_page(model: bytes) -> bytes:
    padded = model.ljust(40)
    swapped = b"".join(padded[at : at + 2][::-1] for at in range(0, 40, 2))
    return (b"\x00\x89\x02\x38".ljust(114, b"x") + swapped).ljust(572, b"x")


SATA = {"vendor": b"ATA     \n", "model": b"WDC WD40EFRX-68N\n", "vpd_pg80": serial_page(b"     WD-WCC7K1234567")}
USB = {"vendor": b"WD      \n", "model": b"Elements 25A3   \n", "../../../../idVendor": b"1d6b\n"}
USB |= {"../../../../serial": b"0000:00:14.0\n", "../../../idVendor": b"1058\n"}


@pytest.mark.parametrize(
    ("files", "drive"),
    [
        (SATA, Drive("WDC WD40EFRX-68N", "WD-WCC7K1234567")),
        (SATA | {"vpd_pg89": ata_page(b"WDC WD40EFRX-68N32N0")}, Drive("WDC WD40EFRX-68N32N0", "WD-WCC7K1234567")),
        (
            {"vendor": b"SEAGATE \n", "model": b"ST4000NM0023    \n", "vpd_pg80": serial_page(b"Z1Z0ABCD\0\0")},
            Drive("SEAGATE ST4000NM0023", "Z1Z0ABCD"),
        ),
        (USB | {"../../../serial": b"575834\n"}, Drive("WD Elements 25A3", "575834")),
        (USB, Drive("WD Elements 25A3")),
        ({"model": b"Samsung SSD 980 1TB   \n", "serial": b"S649NX0   \n"}, Drive("Samsung SSD 980 1TB", "S649NX0")),
        ({"vendor": b"0x1af4\n", "../../../../../block/serial": b"volume-7"}, Drive("", "volume-7")),
        ({"name": b"SC32G\n", "serial": b"0x1b2c3d4e\n"}, Drive("SC32G", "0x1b2c3d4e")),
        ({"model": b"\x1b[2J`id`\n<b>\xff" + b"x" * 99}, Drive("??2J?id? ?b??" + "x" * 51)),
        ({}, Drive()),
    ],
    ids=["sata", "long", "sas", "usb", "usb-below-hub", "nvme", "virtio", "mmc", "garbage", "loop"],
)
def test_a_drive_is_read_from_the_files_of_its_driver(tmp_path: Path, files: dict[str, bytes], drive: Drive) -> None:
    block, device = tmp_path / "block", tmp_path / "hub" / "port" / "host" / "target" / "unit"
    block.mkdir()
    device.mkdir(parents=True)
    (block / "device").symlink_to(device)
    for name, content in files.items():
        (device / name).write_bytes(content)
    assert drive_of(block) == drive


def test_a_label_has_the_mount_point_and_all_drives_below_a_raid(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    machine.make("sdc", {"device/model": "Third", "device/serial": "C"})
    machine.make("sdd", {"device/model": "Fourth", "device/serial": "D"})
    machine.make("md1", {}, "sdc", "sdd", "loop3")
    (machine.system / "dev" / "block" / machine.device).symlink_to(machine.system / "devices" / "md1")
    _, mounted, system = machine.mount("ext4", "/dev/md1")
    expected = DiskLabel(str(tmp_path.resolve()), (Drive("Third", "C"), Drive("Fourth", "D")))
    assert label_of(tmp_path / "not" / "there", mounted, system) == expected
