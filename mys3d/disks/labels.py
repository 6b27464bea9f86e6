"""Reads what a person needs to find a disk: its mount point, and the model and serial number of its drives.

Invariant: only sysfs is read, where Linux keeps what a drive said when it was attached, so no drive is woken. Firmware
chooses these texts, so they are reduced to harmless characters.
LIMIT: a USB enclosure that hides its drive gives its own model and serial number, which several bays may share.
Source: Linux, Documentation/ABI/stable/sysfs-block and sysfs-nvme. SPC-4, "Unit Serial Number VPD page". SAT-3, "ATA
Information VPD page".
"""

import os
import re
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from mys3d import limits
from mys3d.disks import devices

_UNSAFE: Final = re.compile(r"[^A-Za-z0-9 ._:/+#-]")
_PAGE_BYTES_MAX: Final = 4096  # of a file in sysfs
_SERIAL_START: Final = 4  # after the header of page 0x80
_ATA_MODEL: Final = slice(60 + 54, 60 + 94)  # words 27 to 46 of the IDENTIFY data, which begins at byte 60 of page 0x89


class Drive(msgspec.Struct, frozen=True):
    """A field is empty if Linux does not tell it."""

    model: str = ""
    serial: str = ""


class DiskLabel(msgspec.Struct, frozen=True):
    mount_point: str = ""  # empty: it is not known
    drives: tuple[Drive, ...] = ()  # several below a RAID or a volume; empty: they are not known
    is_held_by_container: bool = False  # as in `Backing`


def label_of(path: Path, mounted: Path = devices.MOUNTED, system: Path = devices.SYSTEM) -> DiskLabel:
    """Describe the disk that `path` lies on now. Below an empty mount point that is another disk. Raises OSError."""
    blocks = system / "class" / "block"
    drives = (drive_of(blocks / name) for name in devices.drives_under(path, mounted, system))
    known = dict.fromkeys(drive for drive in drives if drive != Drive())  # namespaces of one NVMe drive are equal
    return DiskLabel(str(devices.mount_of(Path(os.path.realpath(path)), mounted)), tuple(known))


def drive_of(block: Path) -> Drive:
    """Read the drive of a directory in /sys/class/block."""
    device = block / "device"
    serial = (
        _text(device / "vpd_pg80", _SERIAL_START)  # SATA, SAS and most of UAS
        or _text(device / "serial")  # NVMe and MMC
        or _text(block / "serial")  # virtio
        or _usb_serial(device)
    )
    return Drive(_ata_model(device) or _model(device), serial)


def harmless(text: str) -> str:
    """Reduce a text to one short line that no terminal, shell, page or chat service interprets."""
    return _UNSAFE.sub("?", " ".join(text.replace("\0", " ").split()))[: limits.drive_text_chars_max]


def _ata_model(device: Path) -> str:
    """The file `model` has only the first 16 characters. ATA swaps the bytes of each word."""
    words = _content(device / "vpd_pg89")[_ATA_MODEL]
    return harmless(b"".join(words[at : at + 2][::-1] for at in range(0, len(words), 2)).decode("latin-1"))


def _model(device: Path) -> str:
    """Linux gives all SATA drives the vendor ATA. MMC has a `name`, and virtio only the number of a vendor."""
    model, vendor = _text(device / "model"), _text(device / "vendor")
    if not model:
        return _text(device / "name")
    return model if vendor == "ATA" or model.startswith(vendor) else harmless(f"{vendor} {model}")


def _usb_serial(device: Path) -> str:
    """The nearest USB device above the drive is its enclosure, and those further up are hubs."""
    above = (each for each in Path(os.path.realpath(device)).parents if _content(each / "idVendor"))
    return next((_text(each / "serial") for each in above), "")


def _text(path: Path, start: int = 0) -> str:
    return harmless(_content(path)[start:].decode("latin-1"))


def _content(path: Path) -> bytes:
    with suppress(OSError), path.open("rb") as file:  # most drives lack most of these files
        return file.read(_PAGE_BYTES_MAX)
    return b""
