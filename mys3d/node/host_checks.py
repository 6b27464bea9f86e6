"""Keeps the warnings about the host of a node up to date, and predicts those that a change of disks would bring.

Invariant: a directory is touched only once, to resolve its links just after it was opened, and a destination of backups
never. Afterwards only the table of mounts and sysfs are read, and only after a change or while there is a warning.
"""

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import structlog
import trio

from mys3d import limits
from mys3d.blobs.store import BlobStore
from mys3d.config import NodeConfig
from mys3d.disks import devices
from mys3d.disks.local import LocalDisks
from mys3d.duties.duty import Duty, on_commands, own_name
from mys3d.errors import Unavailable
from mys3d.health import hosts
from mys3d.health.hosts import HostDirectory
from mys3d.model.problems import Problem
from mys3d.node.mirrors.metadata import Metadata
from mys3d.ports import DirectoryUsage, Ports
from mys3d.registry import queries, schedules
from mys3d.registry.commands import ChangeSettings, PutSchedule, RemoveSchedule

log = structlog.get_logger("mys3d.node")


class UsedDirectory(NamedTuple):
    """A directory that a node uses, or would use."""

    path: Path
    holds_blobs: bool
    disk: str = ""  # as found when it was opened; empty: it has to be looked up


class _Resolved(NamedTuple):
    real: Path
    disk: str


class _Inputs(NamedTuple):
    """Everything in the node that its warnings depend on."""

    name: str
    directories: tuple[UsedDirectory, ...]
    destinations: tuple[tuple[str, str], ...]  # of its scheduled backups, each with its mount point
    is_mirrored: bool
    tiers_unverified_ssds: bool


class HostChecks:
    """The checks of one running node."""

    def __init__(self, ports: Ports, metadata: Metadata, blobs: BlobStore) -> None:
        self._ports: Final = ports
        self._metadata: Final = metadata
        self._blobs: Final = blobs
        self._local: Final = metadata.keeper.local_disks
        self._resolved: dict[UsedDirectory, _Resolved] = {}
        self._checked: _Inputs | None = None
        self._destinations: tuple[tuple[str, str], ...] | None = None  # kept, because a scan of rows can wake a disk
        self._checking: Final = trio.Lock()
        self.problems: list[Problem] = []
        self.duty: Final = Duty(
            ports, "host-checks", self.check, limits.host_check_seconds, changes=(ChangeSettings,), is_aligned=True
        )
        blobs.disks.subscribe(self.duty.wake)
        on_commands(ports.registry, (PutSchedule, RemoveSchedule), self._forget_destinations)
        ports.registry.on_replaced(self._forget_destinations)

    async def begin(self) -> None:
        """Find the warnings before the node reports that it is ready. The duty repeats a check that fails."""
        with suppress(Unavailable), trio.move_on_after(limits.host_check_start_seconds):
            await self.check()

    async def check(self) -> None:
        """Raises Unavailable."""
        async with self._checking:
            inputs = self._inputs()
            if inputs == self._checked and not self.problems:
                return
            self._resolved = {each: self._resolved[each] for each in inputs.directories if each in self._resolved}
            directories, problems = await self._examine(inputs, self._resolved)
            self._record(directories)
            for each in problems:
                if each not in self.problems:
                    log.warning("host.warning", kind=str(each.kind), problem=each.paragraph)
            self._checked, self.problems = inputs, problems
            for kind in hosts.KINDS:
                self._ports.warnings.replace(kind, (each for each in problems if each.kind == kind))

    async def predict(self, planned: Sequence[DirectoryUsage]) -> list[Problem]:
        """Return the warnings that the node would have with these blob directories. Raises Unavailable."""
        inputs = self._inputs()
        present = {each.path: each for each in inputs.directories if each.holds_blobs}
        paths = [Path(each.path) for each in planned if not each.offline and not each.is_leaving]
        directories = [each for each in inputs.directories if not each.holds_blobs]
        directories += [present.get(path, UsedDirectory(path, holds_blobs=True)) for path in paths]
        return (await self._examine(inputs._replace(directories=tuple(directories)), dict(self._resolved)))[1]

    def _forget_destinations(self) -> None:
        self._destinations = None
        self.duty.wake()

    def _inputs(self) -> _Inputs:
        view, keeper = self._ports.registry.view(), self._metadata.keeper
        serving = [each for each in self._blobs.directories if each.offline is None]
        directories = [UsedDirectory(each.folder, True, each.own_disk) for each in serving]
        if keeper.config.named_data in keeper.current:  # the other mirrors are inside blob directories
            directories += metadata_directories(keeper.config)
        if self._destinations is None:
            own = (each for each in schedules.schedules(view) if each.node == self._ports.node)
            self._destinations = tuple((each.destination, each.mount) for each in own)
        is_tiered = queries.settings(view).is_tiered and any(each.is_hard_disk for each in serving)
        return _Inputs(
            own_name(self._ports),
            tuple(directories),
            self._destinations,
            is_mirrored=len(keeper.current) > 1,
            tiers_unverified_ssds=is_tiered and self._local.keeps_unverified_ssds,
        )

    async def _examine(
        self, inputs: _Inputs, resolved: dict[UsedDirectory, _Resolved]
    ) -> tuple[list[HostDirectory], list[Problem]]:
        config, inner_paths = self._metadata.keeper.config, self._metadata.stamper.inner_paths
        try:
            work = partial(_examine, config, self._local, inner_paths, inputs, resolved)
            return await trio.to_thread.run_sync(work, abandon_on_cancel=True)
        except OSError as error:  # too many files are open
            raise Unavailable(str(error)) from error

    def _record(self, directories: Sequence[HostDirectory]) -> None:
        """Note where each directory is in its file system. One that is absent, or has lost its disk, keeps its note."""
        stamper, config = self._metadata.stamper, self._metadata.keeper.config
        known = {str(each.path) for each in metadata_directories(config)}
        known |= {each.path for each in self._blobs.usage().directories}
        kept = {path: inner for path, inner in stamper.inner_paths.items() if path in known}
        found = {str(each.path): each.backing.inner_path for each in directories if not each.has_lost_disk}
        stamper.inner_paths = kept | {path: inner for path, inner in found.items() if inner}


def metadata_directories(config: NodeConfig) -> list[UsedDirectory]:
    return [UsedDirectory(path, holds_blobs=False) for path in (config.named_data, config.named_registry)]


def problems_of_stopped(
    config: NodeConfig, directories: Sequence[UsedDirectory], inner_paths: Mapping[str, str]
) -> list[Problem]:
    """Return the warnings that need no registry. Waits for the disks. Raises OSError."""
    inputs = _Inputs(config.name, tuple(directories), (), is_mirrored=False, tiers_unverified_ssds=False)
    return _examine(config, LocalDisks(config.drives, config.disk_classes), inner_paths, inputs, {})[1]


def _examine(
    config: NodeConfig,
    local: LocalDisks,
    inner_paths: Mapping[str, str],
    inputs: _Inputs,
    resolved: dict[UsedDirectory, _Resolved],
) -> tuple[list[HostDirectory], list[Problem]]:
    """Return the directories and their warnings, and add to `resolved` those that it lacks. Raises OSError."""
    directories = []
    for used in inputs.directories:
        if used not in resolved:
            with suppress(OSError):  # it is failing, which those who use it report
                resolved[used] = _Resolved(Path(os.path.realpath(used.path)), used.disk or local.disk_of(used.path))
        if used not in resolved:
            continue
        real, disk = resolved[used]
        is_classified = any(path.is_relative_to(at) for at, _ in config.disk_classes for path in (used.path, real))
        directory = HostDirectory(
            used.path,
            local.host.backing_of(real),
            hosts.acknowledged_at(config.acknowledged, used.path, real),
            disk if used.holds_blobs or inputs.is_mirrored else "",
            used.holds_blobs,
            inner_paths.get(str(used.path), ""),
            inputs.tiers_unverified_ssds and devices.is_unverified_ssd(disk) and not is_classified,
        )
        directories.append(directory)
    destinations = [
        HostDirectory(path, local.host.backing_of(mount), hosts.acknowledged_at(config.acknowledged, path, mount))
        for path, mount in (map(Path, each) for each in inputs.destinations)
    ]
    problems = hosts.host_problems(inputs.name, directories) + hosts.backup_problems(inputs.name, destinations)
    return directories, problems
