"""The warnings about what lies below the directories of a node.

Invariant: they change neither the health nor what is written, and each can be ended: by removing its cause, or by a
setting of the node. Only that node can find them, so it sends them with its status.
Source: docs/decisions/0144-hosts-get-warnings.md.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final, NamedTuple

from mys3d.disks import devices
from mys3d.disks.backing import Backing
from mys3d.health.drives import SHARED_DRIVE
from mys3d.health.states import mount_name
from mys3d.messages import Message
from mys3d.model.problems import Kind, Problem, Severity, Template

KINDS: Final = (Kind.SYNCS_UNSAFE, Kind.BACKUP_UNSAFE, Kind.DISK_UNMOUNTED, Kind.DRIVE_SHARED, Kind.DISK_CLASS_UNKNOWN)

USB_UNFLUSHED: Final = Template(
    "usb-unflushed",
    Kind.SYNCS_UNSAFE,
    Severity.WARNING,
    "hosts.usb-unflushed",
    "hosts.syncs-unsafe-risk",
    "hosts.usb-unflushed-remedy",
)
NO_BARRIERS: Final = replace(
    USB_UNFLUSHED, name="no-barriers", text="hosts.no-barriers", remedy="hosts.no-barriers-remedy"
)
MERGERFS: Final = replace(USB_UNFLUSHED, name="mergerfs", text="hosts.mergerfs", remedy="hosts.mergerfs-remedy")
MERGERFS_BLOBS: Final = replace(MERGERFS, name="mergerfs-blobs", remedy="hosts.mergerfs-blobs-remedy")
_SYNC_FAULTS: Final[dict[Template, Callable[[Backing], object]]] = {
    USB_UNFLUSHED: lambda backing: backing.unflushed_drives,
    NO_BARRIERS: lambda backing: backing.lacks_barriers,
    MERGERFS: lambda backing: backing.is_mergerfs,
}
_OF_BACKUPS: Final = {
    each: replace(each, name=f"{each.name}-backup", kind=Kind.BACKUP_UNSAFE, risk="hosts.backup-unsafe-risk")
    for each in _SYNC_FAULTS
}
DISK_LOST: Final = Template(
    "bind-mount-lost-disk",
    Kind.DISK_UNMOUNTED,
    Severity.WARNING,
    "hosts.disk-lost",
    "hosts.disk-unmounted-risk",
    "hosts.disk-unmounted-remedy",
)
ON_SYSTEM_DISK: Final = replace(DISK_LOST, name="bind-mount-on-system-disk", text="hosts.on-system-disk")
SHARED_TARGET: Final = replace(SHARED_DRIVE, name="shared-sas-target", text="hosts.shared-target")
UNVERIFIED_SSD: Final = Template(
    "unverified-ssd",
    Kind.DISK_CLASS_UNKNOWN,
    Severity.WARNING,
    "hosts.unverified-ssd",
    "hosts.unverified-ssd-risk",
    "hosts.unverified-ssd-remedy",
)


class HostDirectory(NamedTuple):
    """A directory of a node or a destination of backups, with what is below it."""

    path: Path
    backing: Backing
    acknowledged: frozenset[str] = frozenset()  # kinds of warnings
    disk: str = ""  # empty: it does not protect another directory of the node
    holds_blobs: bool = False
    former_inner_path: str = ""  # empty: none is recorded
    is_unverified_ssd: bool = False  # tiering uses it as an SSD, and its class is not declared

    @property
    def has_lost_disk(self) -> bool:
        return self.backing.has_lost_disk(self.former_inner_path) and Kind.DISK_UNMOUNTED not in self.acknowledged


def host_problems(node: str, directories: Sequence[HostDirectory]) -> list[Problem]:
    """Return the warnings about the directories that the node called `node` has in service."""
    problems = [*sync_problems(node, directories), _shared_target(node, directories), *_unmounted(node, directories)]
    problems += [_about(UNVERIFIED_SSD, node, [each for each in directories if each.is_unverified_ssd])]
    return list(filter(None, problems))


def sync_problems(node: str, directories: Sequence[HostDirectory]) -> list[Problem]:
    """Return the warnings about syncs that do not reach the disks of these directories."""
    return list(filter(None, (_sync_problem(each, node, directories) for each in _SYNC_FAULTS)))


def backup_problems(node: str, destinations: Sequence[HostDirectory]) -> list[Problem]:
    problems = (_sync_problem(each, node, destinations, _OF_BACKUPS[each]) for each in _SYNC_FAULTS)
    return list(filter(None, problems))


def acknowledged_at(declared: Iterable[tuple[Path, tuple[str, ...]]], *spellings: Path) -> frozenset[str]:
    """Return the kinds that `node.acknowledged` lists for a directory, or for one above it."""
    around = (kinds for outer, kinds in declared if any(path.is_relative_to(outer) for path in spellings))
    return frozenset(kind for kinds in around for kind in kinds)


def among(warnings: Iterable[Problem]) -> list[Problem]:
    """Select the warnings about the host from those of a node."""
    return [each for each in warnings if each.kind in KINDS]


def drops_syncs(warnings: Iterable[Problem]) -> bool:
    return any(each.kind == Kind.SYNCS_UNSAFE for each in warnings)


def shares_drive(warnings: Iterable[Problem]) -> bool:
    return any(each.kind == Kind.DRIVE_SHARED for each in warnings)


def caveats_of(warnings: Iterable[Problem]) -> tuple[Message, ...]:
    """Return the warnings that limit the promises of a plan, as its notes."""
    limiting = (Kind.SYNCS_UNSAFE, Kind.DISK_UNMOUNTED, Kind.DRIVE_SHARED)
    sentences = (each.explanation for each in warnings if each.kind in limiting)
    return tuple(Message("hosts.warning", text=each.text, risk=each.risk) for each in sentences)


def _sync_problem(
    fault: Template, node: str, directories: Sequence[HostDirectory], shown: Template | None = None
) -> Problem | None:
    template = shown or fault
    open_to_it = (each for each in directories if template.kind not in each.acknowledged)
    affected = [each for each in open_to_it if _SYNC_FAULTS[fault](each.backing)]
    if template is MERGERFS and (blobs := next((each.path for each in affected if each.holds_blobs), None)):
        path = mount_name("", str(blobs))
        data = next((str(each.path) for each in directories if not each.holds_blobs), path)
        return _about(MERGERFS_BLOBS, node, affected, kind=template.kind, path=path, data=data)
    drives = sorted({drive for each in affected for drive in each.backing.unflushed_drives})
    return _about(template, node, affected, kind=template.kind, drives=", ".join(drives))


def _unmounted(node: str, directories: Sequence[HostDirectory]) -> Iterator[Problem]:
    """Metadata on the system disk is usual, and so is a node that has no other disk."""
    has_own_disks = any(each.holds_blobs and not each.backing.is_on_system_disk for each in directories)

    def is_misplaced(directory: HostDirectory) -> bool:
        is_unusual = has_own_disks and directory.holds_blobs and directory.backing.binds_system_disk
        return is_unusual and Kind.DISK_UNMOUNTED not in directory.acknowledged

    for each in _outermost([each for each in directories if each.has_lost_disk or is_misplaced(each)]):
        template = DISK_LOST if each.has_lost_disk else ON_SYSTEM_DISK
        yield template.problem(f"{node}:{each.path}", node=node, path=each.path, source=each.backing.inner_path)


def _shared_target(node: str, directories: Sequence[HostDirectory]) -> Problem | None:
    """Declared names settle it, because a storage array also presents separate volumes as units of one target."""
    counted = [each for each in directories if each.disk]
    names = devices.merged(each.disk for each in counted)

    def share_target(one: HostDirectory, other: HostDirectory) -> bool:
        is_settled = names[one.disk] == names[other.disk] or all(map(devices.is_declared, (one.disk, other.disk)))
        return not is_settled and not one.backing.sas_targets.isdisjoint(other.backing.sas_targets)

    return _about(SHARED_TARGET, node, [one for one in counted if any(share_target(one, each) for each in counted)])


def _about(template: Template, node: str, affected: Sequence[HostDirectory], **values: str) -> Problem | None:
    """Return one problem for all these directories. None: there are none."""
    paths = ", ".join(str(each.path) for each in _outermost(affected))
    return template.problem(f"{node}:{template.name}", 0, node=node, paths=paths, **values) if paths else None


def _outermost(directories: Sequence[HostDirectory]) -> list[HostDirectory]:
    by_path = {each.path: each for each in directories}
    return [by_path[path] for path in sorted(by_path) if by_path.keys().isdisjoint(path.parents)]
