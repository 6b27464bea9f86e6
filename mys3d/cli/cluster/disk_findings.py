"""Judges the measurements of `doctor --disks`.

Invariant: a figure that may come from a cache of the machine is never judged, and what a measurement cannot prove is
said beside it. A sentence makes the check fail, and a warning does not.
Source: docs/decisions/0143-doctor-measures-disks.md.
"""

import os
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from statistics import median_low
from typing import Final

from mys3d import limits
from mys3d.disks import devices
from mys3d.disks.backing import backing_of
from mys3d.health import hosts
from mys3d.messages.units import size
from mys3d.node.offline.disk_speed import Measurement, Outcome

Measurements = Mapping[str, Measurement]  # by path

UNPROVEN: Final = (
    "that a sync survives a power cut, which only cutting the power shows",
    "the speed beyond the caches of drives, controllers and hypervisors, which may hold the whole scratch file",
    "the health of a drive, which `smartctl -a` shows",
)
_VIRTUAL_DEVICE: Final = re.compile(r"(vd|xvd)[a-z]+|(loop|nbd|rbd|drbd|zd)\d+")
_VIRTUAL_MODEL: Final = re.compile(r"qemu|vbox|vmware|virtual|persistentdisk|elastic block|blockvolume", re.IGNORECASE)
_NOT_MEASURED: Final = {
    Outcome.OUT_OF_SERVICE: "its node has taken it out of service, and `mys3d disk list` says why",
    Outcome.NOT_MOUNTED: "its disk is not mounted, or is empty",
    Outcome.SYSTEM_DISK: (
        "it is an empty directory on the system disk, as a mount point is without its disk. Mount the disk, or name a "
        "directory with files to measure the system disk"
    ),
    Outcome.READ_ONLY: "its file system is read-only",
    Outcome.FULL: "it has too little free space above the reserve of a node",
    Outcome.HUNG: "it did not respond in time. Check the drive, its cable and the kernel's log",
}


def sentences(found: Measurements) -> Iterator[str]:
    """Yield what is wrong, and what could not be measured."""
    for path, each in found.items():
        if each.outcome is not Outcome.MEASURED:
            yield f"{path} was not measured: {_NOT_MEASURED.get(each.outcome, each.error)}."
        elif _outruns_rotation(each) and not _is_virtual(each):
            yield (
                f"{_too_fast(path, each)} Unless a battery or flash memory protects the cache of its drive or "
                "controller, a power cut can lose confirmed writes. Turn off the write cache (`hdparm -W0`), or "
                "connect the drive without its enclosure, and measure again."
            )
        for action, own, usual in slow_actions(found, path):
            yield (
                f"{path} {action} {size(own)}/s, and the other disks of its class {size(usual)}/s. Measure again "
                "without load. If it is still slower than its model should be, check the drive and its cable."
            )


def warnings(found: Measurements) -> Iterator[str]:
    """Yield what the figures of single disks cannot show."""
    for path, each in found.items():
        if each.outcome is not Outcome.MEASURED:
            continue
        if not each.bypasses_cache:
            yield (
                f"the figures of {path} are not judged: only direct I/O on ext4 and XFS is known to reach the drive. "
                "ZFS, btrfs, FUSE and network file systems may answer from memory, or skip the syncs of a scratch file."
            )
        elif _outruns_rotation(each) and _is_virtual(each):
            yield (
                f"{_too_fast(path, each)} That proves nothing, because it is a virtual disk, and these often claim to "
                "rotate. Check that its host passes flushes on."
            )


def host_warnings(node: str, acknowledged: devices.Declared, real_paths: Mapping[str, bytes]) -> list[str]:
    """Return the warnings about syncs that a node gives for these directories. Touches no disk. Raises OSError."""
    spellings = ((Path(path), Path(os.fsdecode(real))) for path, real in real_paths.items() if real)
    directories = [
        hosts.HostDirectory(path, backing_of(real), hosts.acknowledged_at(acknowledged, path, real))
        for path, real in spellings
    ]
    return [each.paragraph for each in hosts.sync_problems(node, directories)]


def conclusion(found: Measurements, *, has_warnings: bool) -> str:
    """Return the last line of a check without problems."""
    if not any(each.bypasses_cache for each in found.values()):
        return "no figure could be judged: see the warnings"
    return (
        "the figures that were judged show no problem, but see the warnings" if has_warnings else "no problem was found"
    )


def slow_actions(found: Measurements, path: str) -> Iterator[tuple[str, int, int]]:
    """Yield "writes" and "reads" if a disk is far slower at them than its peers, with its speed and their median.

    Syncs are not compared: a peer that skips them would make a correct disk look slow.
    """
    own = found[path]
    peers = [each for name, each in found.items() if name != path and each.disk_class == own.disk_class]
    peers = [each for each in peers if each.bypasses_cache]
    if not peers or not own.bypasses_cache or not own.disk_class:
        return
    for action, speed, usual in (
        ("writes", own.write_bytes_per_second, median_low(each.write_bytes_per_second for each in peers)),
        ("reads", own.read_bytes_per_second, median_low(each.read_bytes_per_second for each in peers)),
    ):
        if speed * limits.speed_slower_factor < usual:
            yield action, speed, usual


def _outruns_rotation(found: Measurement) -> bool:
    """A block that is written again has to wait for one turn of the platter."""
    is_fast = found.syncs_per_second > limits.rotating_syncs_per_second_max
    return is_fast and found.bypasses_cache and found.disk_class == devices.HDD


def _too_fast(path: str, found: Measurement) -> str:
    return f"{path} confirms {found.syncs_per_second:,.0f} syncs a second, which is faster than a hard disk can turn."


def _is_virtual(found: Measurement) -> bool:
    has_virtual_name = any(map(_VIRTUAL_DEVICE.fullmatch, devices.drives_in(found.disk)))
    return has_virtual_name or any(_VIRTUAL_MODEL.search(drive.model) for drive in found.drives)
