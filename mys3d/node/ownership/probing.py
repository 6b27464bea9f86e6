"""Reads what a path holds of a node: blobs, metadata, a list of mirrors or a registry.

Invariant: nothing is written, and a disk that fails or hangs counts as missing.
"""

import errno
import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.blobs.identity import STAMP_FILE, directory_of
from mys3d.blobs.roster import BLOBS, Roster
from mys3d.config.remembered import read_remembered
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Folder, exists, is_directory
from mys3d.model.lineage import Lineage, Mark
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirror_lists.lists import Record
from mys3d.node.ownership import stamps
from mys3d.node.ownership.stamps import History, Stamp

REGISTRY_FILES: Final = ("GENERATION", "CURRENT")  # what names the rows, and what did before there were generations

_PROBES_MAX: Final = 2  # a disk that is mounted or unmounted during a probe would seem to lack half of its files


@dataclass(frozen=True, slots=True, eq=False)
class Directory:
    """One directory with files of a node. A mirror inside a blob directory has the stamp of that directory."""

    path: Path
    real: Path  # without links
    file_id: tuple[int, int]  # equal for two names of one directory, also through a bind mount
    blobs_id: bytes | None
    node: str  # by its identity file; empty: it has no metadata
    record: Record | None
    is_registry: bool
    is_inner_mirror: bool
    stamp: Stamp | None
    has_stamp_file: bool  # even a damaged one
    has_stamped_inode: bool  # it is the very directory that was stamped, or an image of its whole file system
    history: History
    roster: dict[Path, bytes] = field(default_factory=dict)
    registry: Path | None = None  # as remembered, if it lies outside of the data directory

    @property
    def owners(self) -> set[str]:
        """The nodes that its files name. `recover` and `join --rejoin` give a node another id."""
        return {self.node, self.record.newest.node if self.record else "", self.stamp.node if self.stamp else ""} - {""}

    @property
    def lineage(self) -> Lineage:
        return self.stamp.lineage if self.stamp else Lineage()

    @property
    def is_data_directory(self) -> bool:
        return not self.is_inner_mirror and bool(self.node or self.record)

    @property
    def stamped_path(self) -> Path | None:
        if self.stamp is None:
            return None
        return Path(self.stamp.path) / finding.FOLDER if self.is_inner_mirror else Path(self.stamp.path)

    @property
    def stored_paths(self) -> list[Path]:
        """Where its files say that the directories of their node were."""
        listed = [] if self.record is None else listed_paths(self.record)
        return [*listed, *self.roster, *filter(None, (self.registry, self.stamped_path))]

    @property
    def adoption(self) -> tuple[str, Mark | None]:
        """Its entry in `History.adopted`."""
        return str(self.real.parent if self.is_inner_mirror else self.real), self.lineage.mark if self.stamp else None

    def is_twin_of(self, other: "Directory") -> bool:
        """True if one is a copy of the other, of any age."""
        if self.file_id == other.file_id:
            return False
        if self.blobs_id or other.blobs_id:
            return self.blobs_id == other.blobs_id
        if self.record and other.record:
            return self.record.disk == other.record.disk
        if self.is_data_directory and other.is_data_directory:
            return bool(self.node) and self.node == other.node
        return self.is_registry and other.is_registry


def listed_paths(record: Record) -> list[Path]:
    return [Path(path) for each in record.lists for path in each.disks.values()]


def around(path: Path) -> list[Path]:
    """A blob directory or its mirror stands for both, and for a data directory that they lie in."""
    folder = path.parent if path.name == finding.FOLDER else path
    paths = [path, path / finding.FOLDER, folder, *([folder.parent] if folder.name == BLOBS else [])]
    return list(dict.fromkeys(paths))


def probe_all(paths: Sequence[Path], seconds: float | None = None) -> dict[Path, Directory | None]:
    """None: the path holds nothing of a node, or cannot be read. `seconds` is as for `at_once`."""
    results = at_once([partial(probe, path) for path in paths], seconds) if paths else []
    return {path: None if isinstance(each, OSError) else each for path, each in zip(paths, results, strict=True)}


def await_spin_up(paths: Sequence[Path]) -> None:
    """Read these directories and those that their lists name, so that no later probe takes a sleeping disk for gone."""
    found = probe_all(paths, limits.spin_up_seconds_max)
    records = [each.record for each in found.values() if each is not None and each.record is not None]
    listed = {path for record in records for path in listed_paths(record)}
    probe_all(sorted(listed - set(paths)), limits.spin_up_seconds_max)


def probe(path: Path) -> Directory | None:
    """None: it holds nothing of a node. Raises OSError."""
    for _ in range(_PROBES_MAX):
        directory = _probe_once(path)
        if directory is None or directory.file_id == _file_id(path):
            return directory
    raise OSError(errno.ESTALE, "it keeps being replaced while it is read", str(path))


def _file_id(path: Path) -> tuple[int, int] | None:
    """Return the device and inode numbers of the directory, or None if it no longer exists."""
    try:
        status = os.stat(path)
    except FileNotFoundError:
        return None
    return status.st_dev, status.st_ino


def _probe_once(path: Path) -> Directory | None:
    if not is_directory(path):
        return None
    status = os.stat(path)
    blobs_id, node, record = directory_of(path), finding.node_in(path), finding.read(path / finding.LIST_NAME)
    is_registry = any(exists(path / name) for name in REGISTRY_FILES)
    if not (blobs_id or node or record or is_registry):
        return None
    is_inner = path.name == finding.FOLDER and not blobs_id and _is_inner_mirror(path, record)
    stamped = path.parent if is_inner else path
    stamp = stamps.read_stamp(stamped)
    return Directory(
        path=path,
        real=path.resolve(),
        file_id=(status.st_dev, status.st_ino),
        blobs_id=blobs_id,
        node=node,
        record=record,
        is_registry=is_registry,
        is_inner_mirror=is_inner,
        stamp=stamp,
        has_stamp_file=stamp is not None or exists(stamped / STAMP_FILE),
        has_stamped_inode=stamp is not None and stamps.has_inode(stamped, stamp.inode),
        history=stamps.read_history(path) or History(lineage=stamp.lineage if stamp else Lineage()),
        roster=_roster_in(path) if node else {},
        registry=_registry_in(path) if node else None,
    )


def _is_inner_mirror(path: Path, record: Record | None) -> bool:
    """An operator may call a data directory `mirror` too."""
    if record is None:
        return directory_of(path.parent) is not None
    return not record.is_of_home


def _roster_in(place: Path) -> dict[Path, bytes]:
    with suppress(Unavailable):  # a start reports it, or uses another mirror
        return {path: each for path, each in Roster(Folder(place)).directories().items() if "\0" not in str(path)}
    return {}


def _registry_in(place: Path) -> Path | None:
    with suppress(ValueError):  # the configuration reports it
        path = Path(str(read_remembered(place).get("registry", "")))
        return path if path.is_absolute() else None
    return None
