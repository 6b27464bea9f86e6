"""Remembers the mount point and the drives of each directory, because a disk that is gone tells neither.

Invariant: a label is kept only if the directory was still at its path after the label had been read, so it is never
that of the disk below an empty mount point. It ends when another directory takes that path. A directory that is
out of service is never given a drive known to work, or that only stood in for its disk.
"""

import os
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.blobs.identity import directory_of
from mys3d.config.sources import IDENTITY_NAME
from mys3d.disks.backing import SYSTEM_PATHS
from mys3d.disks.labels import DiskLabel, Drive
from mys3d.duties.duty import NEVER, Duty
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import exists
from mys3d.health.states import mount_name
from mys3d.node.files import LABELS_FILE, NoteFile
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirrors.keeper import Keeper
from mys3d.ports import DiskUsage, Ports
from mys3d.runtime.decoding import decode_json

log = structlog.get_logger("mys3d.node")


class Labelled(msgspec.Struct, frozen=True):
    """An entry of the file, whose keys are paths."""

    directory: str  # the id of a blob directory; empty: the data directory
    label: DiskLabel
    has_own_disk: bool = True  # False: it was on the system disk, or its bind mount had lost its disk


class Labelling:
    """The duty. It reads a label once after a start, and again when its directory has returned to service."""

    def __init__(self, ports: Ports, keeper: Keeper, inner_paths: Callable[[], Mapping[str, str]]) -> None:
        """`inner_paths`: where each directory has been within its file system."""
        self._inner_paths: Final = inner_paths
        self._system_drives: set[tuple[Drive, ...]] | None = None  # None: they have not been read yet
        self._ports: Final = ports
        self._keeper: Final = keeper
        self._home: Final = str(keeper.config.named_data)
        self._note: Final = NoteFile(keeper, LABELS_FILE)
        self._known: dict[str, Labelled] = {}
        self._saved: dict[str, Labelled] = {}
        self._fresh: set[tuple[str, str]] = set()  # paths and ids that have been in service since they were read
        self._rest_seconds = 0.0
        self.duty: Final = Duty(ports, "disk-labels", self._look, lambda: self._rest_seconds)
        ports.disks.subscribe(self._on_disks_changed)

    async def restore(self) -> None:
        """Read the file. Without it, a disk that is missing is known by its path alone."""
        try:
            self._known = self._saved = decode_json(await self._note.load() or b"{}", dict[str, Labelled])
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            log.warning("disks.labels_lost", why=str(error))

    def labels(self, usage: DiskUsage) -> dict[str, DiskLabel]:
        """Return the labels of the blob directories and of the data directory, by path. Waits for no disk."""
        known = self._still_valid(usage)
        serving = {each.path for each in usage.directories if not each.offline} | set(map(str, self._keeper.current))
        working = {known[path].label.drives for path in known.keys() & serving} | (self._system_drives or set())

        def of_failed(entry: Labelled) -> DiskLabel:
            """A RAID may work without one of its drives, so it vouches for none of them alone."""
            suspects = tuple(drive for drive in entry.label.drives if (drive,) not in working)
            is_suspect = entry.has_own_disk and entry.label.drives not in working
            return replace(entry.label, drives=suspects if is_suspect else ())

        return {path: each.label if path in serving else of_failed(each) for path, each in known.items()}

    def renew_data_directory(self) -> None:
        """Read its label again, because it may be on another disk now."""
        self._fresh.discard((self._home, ""))
        self.duty.wake()

    def _on_disks_changed(self) -> None:
        self._fresh &= self._in_service()
        self.duty.wake()

    def _in_service(self) -> set[tuple[str, str]]:
        """A data directory with blobs in it has the label of these."""
        directories = self._ports.blobs.usage().directories
        serving = {(each.path, str(each.id)) for each in directories if not each.offline}
        has_blobs = any(Path(self._home) in (Path(each.path), Path(each.path).parent) for each in directories)
        is_used = Path(self._home) in (*self._keeper.current, *self._keeper.disks)
        return serving | {(self._home, "")} if is_used and not has_blobs else serving

    def _still_valid(self, usage: DiskUsage) -> dict[str, Labelled]:
        ids = {self._home: ""} | {each.path: each.id for each in usage.directories}
        return {path: each for path, each in self._known.items() if ids.get(path) == each.directory}

    async def _look(self) -> None:
        if self._system_drives is None:
            (drives,) = await trio.to_thread.run_sync(at_once, [self._read_system], limits.mirror_files_seconds)
            self._system_drives = None if isinstance(drives, OSError) else drives
        unread = sorted(self._in_service() - self._fresh)
        works: list[Callable[[], Labelled | None]] = [partial(self._read, *each) for each in unread]
        results = await trio.to_thread.run_sync(at_once, works, limits.mirror_files_seconds) if works else []
        for (path, directory), entry in zip(unread, results, strict=True):
            if isinstance(entry, Labelled):
                self._known = self._known | {path: entry}
                self._fresh.add((path, directory))
        self._known = self._still_valid(self._ports.blobs.usage())
        is_done = await self._save() and self._fresh.issuperset(unread) and self._system_drives is not None
        self._rest_seconds = NEVER if is_done else limits.disk_label_again_seconds

    def _read_system(self) -> set[tuple[Drive, ...]]:
        """Raises OSError."""
        return {self._keeper.local_disks.host.label_of(path).drives for path in SYSTEM_PATHS}

    def _read(self, path: str, directory: str) -> Labelled | None:
        """None: the directory is not there. Raises OSError."""
        folder = Path(path)

        def is_there() -> bool:
            if directory:
                return directory_of(folder) == bytes.fromhex(directory)
            return exists(folder / IDENTITY_NAME) or exists(folder / finding.LIST_NAME)

        if not is_there():
            return None
        host = self._keeper.local_disks.host
        backing = host.backing_of(Path(os.path.realpath(folder)))
        label = replace(host.label_of(folder), is_held_by_container=backing.is_held_by_container)
        is_stand_in = backing.is_on_system_disk or backing.has_lost_disk(self._inner_paths().get(path, ""))
        return Labelled(directory, label, has_own_disk=not is_stand_in) if is_there() else None

    async def _save(self) -> bool:
        """Write the labels that say more than their paths. False: that failed, which no operator has to act on."""
        informative = {
            path: each
            for path, each in self._known.items()
            if each.label not in (DiskLabel(), DiskLabel(mount_name("", path)))
        }
        if informative != self._saved:
            try:
                await self._note.save(msgspec.json.encode(informative))
            except Unavailable as error:
                log.warning("disks.labels_not_saved", why=str(error))
                return False
            self._saved = informative
        return True
