"""A machine on which `mys3d server` takes milliseconds, for tests that start a node many times.

The configuration, the survey, the lists, the stamps, the roster and the blob store are the product's, on real
directories. Raft and the registry are left out: the journal of each mirror is a text file with one word for each write.
"""

import os
import shutil
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from structlog.testing import capture_logs

from mys3d.blobs.store import BlobStore
from mys3d.cli.configuration import config_of
from mys3d.cli.failure import Failure
from mys3d.cli.run.start import _refuse_beginning
from mys3d.config.minio_server import volumes
from mys3d.disks import devices
from mys3d.errors import Unavailable
from mys3d.node import running
from mys3d.node.identity import founding, rebirth
from mys3d.node.mirrors import files, metadata, starting
from mys3d.node.mirrors.metadata import Metadata

LOG = "journal/1.log"
REFUSALS = (Unavailable, Failure)


class Run:
    """A node between its start and its end."""

    def __init__(self, opened: Metadata, blobs: BlobStore, survive: int, logged: list[dict]) -> None:
        self.metadata, self.blobs, self._survive = opened, blobs, survive
        self.warnings = [each["event"] for each in logged if each["log_level"] in ("warning", "error")]
        self.crashes = False
        log = opened.keeper.current[0] / LOG
        self.writes = tuple(log.read_text().split()) if log.exists() else ()

    @property
    def folders(self) -> list[Path]:
        return [Path(each.path) for each in self.blobs.usage().directories if not each.offline]

    @property
    def missing(self) -> list[Path]:
        """What status would report as out of service."""
        home, listed = self.metadata.config.named_data, self.metadata.keeper.listed
        offline = [Path(each.path) for each in self.blobs.usage().directories if each.offline]
        return offline + [home] * (listed is not None and listed.uses_home and not (home / "blobs").exists())

    def write(self, *words: str) -> None:
        """Ends with the step that a node takes within seconds of a write."""
        self.writes += words
        for place in self.metadata.keeper.current:
            self._fill(place)
        self.place_mirrors()
        self.metadata.stamper.step(self.folders, {})

    def place_mirrors(self, without: Path | None = None) -> None:
        if not self._survive:
            return
        keeper, home = self.metadata.keeper, self.metadata.config.named_data
        places = [home if each.parent == home else each / "mirror" for each in self.folders if each != without]
        uses_home = home in places or (home / "blobs") in self.missing
        for place in places:
            place.mkdir(exist_ok=True)
        keeper.describe(places, self._survive, 1, uses_home=uses_home)
        wanted = sorted(places, key=lambda place: (place != home, place not in keeper.current))[: self._survive + 1]
        for place in wanted:
            self._fill(place)
        for mirrors in (dict.fromkeys([*keeper.current, *wanted]), wanted):
            keeper.record(tuple(map(keeper.place_of, mirrors)), {})
        for place in set(keeper.disks) - set(wanted):
            files.wipe(place, keeper.place_of(place))
        keeper.describe(places, self._survive, 1, uses_home=uses_home)

    async def remove(self, disk: Path) -> None:
        self.place_mirrors(without=disk / "blobs")
        await self.blobs.disks.remove(str(disk))
        await self.blobs.disks.finish_removal(str(disk / "blobs"))

    def _fill(self, place: Path) -> None:
        first = self.metadata.config.data
        if not (place / LOG).exists() and place == first:
            (place / founding.BEGUN_NAME).unlink(missing_ok=True)
            rebirth.life_of(place, self.metadata.identity)
        elif not (place / LOG).exists():
            shutil.copytree(first / founding.JOURNAL_NAME, place / founding.JOURNAL_NAME, dirs_exist_ok=True)
        (place / LOG).write_text(" ".join(self.writes))
        if place in self.metadata.keeper.current:
            rebirth.remember_log(place)
        registry = self.metadata.keeper.place_of(place).registry
        registry.mkdir(parents=True, exist_ok=True)
        (registry / "GENERATION").touch()


class Machine:
    """Each directory below `root` passes for a disk."""

    def __init__(self, root: Path) -> None:
        self.root, self.state, self.survive = root, root / "state", 0

    def paths(self, names: str) -> list[Path]:
        return [self.root / name for name in names.split()]

    @asynccontextmanager
    async def server(self, names: str, accepted_loss: int = 0, *, is_new: bool = False, **flags) -> AsyncIterator[Run]:
        flags = volumes(list(map(str, self.paths(names)))) | {"advertise": "127.0.0.1"} | flags
        config = replace(config_of(flags), accepted_loss=accepted_loss)
        _refuse_beginning(config, not is_new, is_new)
        running._prepare(config)
        opened = Metadata(starting.choose(config))
        try:
            with capture_logs() as logged:
                opened.open()
                founding.settle_in(opened.config)
                async with running._blobs_of(opened) as blobs:
                    run = Run(opened, blobs, self.survive, logged)
                    yield run
                    if not run.crashes:
                        opened.stamper.step(run.folders, {}, is_stopped=True)
                        opened.keeper.close()
        finally:
            opened.keeper.unlock()

    async def write(self, names: str, *words: str, **options) -> Run:
        async with self.server(names, **options) as run:
            run.write(*words)
        return run

    async def refusal(self, names: str, **options) -> Exception:
        """Also checks that nothing was written."""
        before = listing(self.root)
        with pytest.raises(REFUSALS) as raised:
            await self.write(names, **options)
        assert listing(self.root) == before
        return raised.value

    def copy(self, sources: str, targets: str) -> None:
        for source, target in zip(self.paths(sources), self.paths(targets), strict=True):
            copy_directory(source, target)

    def remount(self, sources: str, targets: str) -> None:
        """Leaves empty mount points."""
        for source, target in zip(self.paths(sources), self.paths(targets), strict=True):
            source.rename(target)
            source.mkdir()

    def as_of_0_12(self) -> None:
        """Remove the files that release 0.12 does not write."""
        for pattern in ("stamp.json", "history.json", "*.stamp"):
            for path in list(self.root.rglob(pattern)):
                path.unlink()


@contextmanager
def machine_in(root: Path) -> Iterator[Machine]:
    def disk_of(path: Path) -> str:
        return path.relative_to(root).parts[0] if root in path.parents else "system"

    with pytest.MonkeyPatch.context() as patch, capture_logs():
        patch.setenv("MYS3D_STATE", str(root / "state"))
        patch.setattr(devices, "disk_of", disk_of)
        patch.setattr(metadata, "MirrorSet", lambda *_: SimpleNamespace(places=()))
        patch.setattr("mys3d.blobs.roster._has_volumes", lambda _: True)  # the writes store no blobs
        patch.setattr("mys3d.node.mirror_lists.at_once.in_background", lambda work: work())  # no disk hangs here
        yield Machine(root)


def copy_directory(source: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(source, target, symlinks=True, copy_function=_copy_unless_gone)


def _copy_unless_gone(source: str, target: str) -> None:
    with suppress(FileNotFoundError):  # a running node has deleted it
        shutil.copy(source, target)


def listing(directory: Path | str) -> dict[str, object]:
    """Changes with any file or name below `directory`. An open index changes by itself, so only its opening counts."""
    found = {}
    with os.scandir(directory) as entries:
        for entry in entries:
            if entry.name == "index":
                found[entry.path] = os.stat(f"{entry.path}/CURRENT").st_ctime_ns
            elif entry.is_dir(follow_symlinks=False):
                found |= {entry.path: None} | listing(entry.path)
            else:
                found[entry.path] = (entry.inode(), entry.stat(follow_symlinks=False).st_ctime_ns)
    return found
