"""Find the disks of a node that may fail together, although its copies are placed as if they were separate.

Invariant: such disks only cause warnings and lower the reported fault tolerance. They change neither the health nor
what is written. Everything follows from the names of the disks, which earlier releases report too.
Source: docs/decisions/0102-drives-are-known-or-declared.md.
"""

from collections import Counter
from collections.abc import Collection
from dataclasses import replace
from typing import Final

from mys3d.disks import devices
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.ports import DiskUsage, Mirrors

UNKNOWN_DRIVES: Final = Template(
    "unknown-drives",
    Kind.DRIVES_UNKNOWN,
    Severity.WARNING,
    "storage_problems.unknown-drives",
    "storage_problems.unknown-drives-risk",
    "storage_problems.unknown-drives-remedy",
)
UNDECLARED_DRIVES: Final = replace(UNKNOWN_DRIVES, name="undeclared-drives", text="storage_problems.undeclared-drives")
SHARED_DRIVE: Final = Template(
    "shared-drive",
    Kind.DRIVE_SHARED,
    Severity.WARNING,
    "storage_problems.shared-drive",
    "storage_problems.shared-drive-risk",
    "storage_problems.unknown-drives-remedy",
)


def drive_problems(name: str, usage: DiskUsage, mirrors: Mirrors) -> list[Problem]:
    """The warnings of the node `name`. Empty: its disks are known to be separate, or none protects another."""
    places = [(each.path, each.disk) for each in usage.directories if each.disk and not each.offline]
    current = [each for each in mirrors.each if each.is_current]
    if len(current) > 1:
        with_blobs = {disk for _, disk in places}
        places += [(each.path, disk) for each in current for disk in each.disks if disk and disk not in with_blobs]
    names = devices.merged(disk for _, disk in places)
    disks = set(names.values())
    problems = []
    unknown = UNDECLARED_DRIVES if any(map(devices.is_declared, disks)) else UNKNOWN_DRIVES
    for template, found in ((unknown, _unknown(disks)), (SHARED_DRIVE, _sharing(disks))):
        if paths := dict.fromkeys(path for path, disk in places if names[disk] in found):
            problems.append(template.problem(name, node=name, paths=", ".join(paths)))
    return problems


def may_share_drives(disks: Collection[str]) -> bool:
    """True unless these different disks of one machine are known to fail separately."""
    return bool(_unknown(disks) or _sharing(disks))


def _unknown(disks: Collection[str]) -> set[str]:
    """A declared name can be compared only with other declared names, so a pool may lie on any undeclared disk."""
    unknown = set(filter(devices.has_unknown_drives, disks)) if len(disks) > 1 else set()
    declared = set(filter(devices.is_declared, disks))
    return set(disks) - declared if unknown and declared else unknown


def _sharing(disks: Collection[str]) -> set[str]:
    counts = Counter(drive for disk in disks for drive in devices.drives_in(disk))
    return {disk for disk in disks if any(counts[drive] > 1 for drive in devices.drives_in(disk))}
