"""Keeps the history of a running node, and stamps its directories.

Invariant: the history is written first, to all mirrors, and the stamps afterwards. A directory that does not take its
stamp merely looks older than it is. A stamp is written only into a directory that still has the node's files, so an
empty mount point stays empty. Every method waits for the disks.
"""

import secrets
import threading
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

import structlog
from msgspec.structs import replace

from mys3d import limits
from mys3d.blobs.identity import STAMP_FILE
from mys3d.blobs.roster import Roster
from mys3d.disks import devices
from mys3d.filesystem.durable import write_aside
from mys3d.messages import Message
from mys3d.model.lineage import Mark
from mys3d.model.names import NodeId
from mys3d.node.identity import founding
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirrors.keeper import Keeper
from mys3d.node.mirrors.starting import Start, has_begun
from mys3d.node.ownership import format_marks, objections, stamps
from mys3d.node.ownership.probing import Directory, probe
from mys3d.node.ownership.stamps import History, Stamp
from mys3d.node.ownership.survey import has_outer_registry
from mys3d.node.world import MachineClock

log = structlog.get_logger("mys3d.node")

_RUN_BYTES: Final = 8


class Stamper:
    """Implements blobs.directories.Owner. For any thread."""

    def __init__(self, start: Start, keeper: Keeper) -> None:
        self.history = start.history  # as it is on the disks
        self._start: Final = start
        self._keeper: Final = keeper
        self._lock: Final = threading.Lock()
        self._node = ""
        self.rolled_back_at = 0  # as in the history, also while a full disk keeps that from being written
        # The next step saves these two, so they cost no write of their own.
        self.inner_paths, self.keeps_unverified_ssds = start.history.inner_paths, start.history.keeps_unverified_ssds
        self._has_run = False  # False: the disks were too full to record this run, and the next step tries again
        self._stamped: Final[set[str]] = set()
        self._marked: Final[set[tuple[int, int]]] = set()
        self._taken: Final[dict[Path, tuple[int, int]]] = {}  # another disk may be mounted at such a path later

    def begin(self, *, is_rolled_back: bool = False) -> None:
        """Begin a run, and take the surveyed directories where they are now. Raises OSError, Unavailable."""
        start, survey, history = self._start, self._start.survey, self.history
        self._node = finding.node_in(start.config.data)
        directories = start.directories
        adopted = (
            directories if survey.is_copy else objections.conflicts_with(replace(history, adopted={}), directories)
        )
        distrusted = tuple(sorted(map(str, survey.distrusted)))
        history = replace(
            history, adopted=history.adopted | dict(each.adoption for each in adopted), distrusted=distrusted
        )
        if start.is_forced or not has_begun(start.config.data):  # it may remember a history that was given up
            history = replace(history, peers={}, is_outgrown=start.is_outgrown and not start.gives_up_others)
        else:  # nobody has accepted that writes are missing
            self.rolled_back_at = history.rolled_back_at or (max(1, MachineClock().now()) if is_rolled_back else 0)
        if survey.is_copy:
            inherited = sorted({one.hex() for each in survey.own for one in each.roster.values()})
            history = replace(history, lineage=history.lineage.forked(), inherited=tuple(inherited))
        if start.config.named_data in start.mirrors and has_outer_registry(start.config):
            registry = start.config.named_registry.resolve()
            if survey.at(start.config.named_registry) or not devices.vacated_mount(
                registry, Path(history.registry_mount)
            ):
                history = replace(history, registry_mount=str(devices.mount_of(registry)))
        try:
            self._advance(history)
        except OSError as error:
            # A later step continues the history that is on the disks, so it would not make up for these.
            has_changed = (distrusted, history.is_outgrown) != (self.history.distrusted, self.history.is_outgrown)
            if adopted or has_changed or start.is_forced or self._keeper.failure is not None:
                raise
            log.warning("history.not_written", why=str(error))  # a node on a full disk must still serve reads
        self._save_paths()
        known, places = Roster(self._keeper).directories().values(), (*self._keeper.current, *self._keeper.disks)
        for each in directories:  # any other one may be foreign, which shows when it is opened
            is_former_home = each.record and not each.node
            if each.blobs_id in known or each.path in places or (each.is_registry and each.stamp) or is_former_home:
                self._taken[each.path] = each.file_id
        self._stamp_all(list(self._taken))
        self._drop_exceptions()

    def step(self, folders: Iterable[Path], peers: Mapping[NodeId, Mark], *, is_stopped: bool = False) -> None:
        """Make every earlier copy of the metadata, and of these blob directories, an older one. Raises OSError."""
        with self._lock:
            if not self._has_run:
                self._advance(self.history)
            lineage = self.history.lineage
            lineage = replace(lineage, confirmed=lineage.runs_count)
            self._advance(replace(self.history, lineage=lineage, peers=dict(peers)))
            config, places = self._keeper.config, self._keeper.current
            homes = [place for place in places if place == config.named_data]
            outer = [config.named_registry] if homes and has_outer_registry(config) else []
            for path in (*homes, *outer):  # they are current, even if they were replaced since the start
                self._taken.pop(path, None)
            inner = [place.parent for place in places if place.parent in self._taken]
            self._stamp_all([*homes, *outer, *inner, *folders], is_stopped=is_stopped)
            self._write_note()
        self._drop_exceptions()

    def save_peers(self, peers: Mapping[NodeId, Mark]) -> None:
        """Raises OSError."""
        with self._lock:
            self._save(replace(self.history, peers=dict(peers)))

    def save_outgrown(self) -> None:
        """Raises OSError."""
        with self._lock:
            self._save(replace(self.history, is_outgrown=True))

    def accept_rollback(self) -> bool:
        """False: there was none. Raises OSError."""
        with self._lock:
            before, self.rolled_back_at = self.rolled_back_at, 0
            try:
                if before:
                    self._save(self.history)
            except OSError:
                self.rolled_back_at = before
                raise
            return bool(before)

    def objection(self, folder: Path) -> Message | None:
        """Why this node must not write to a blob directory. None: it may. Raises OSError."""
        directory = probe(folder)
        if directory is not None and str(folder) in self.history.distrusted:
            return Message("blobs.distrusted", path=folder)
        if directory is None or self._is_of_stranger(directory.stamp):
            return None
        if objections.conflicts_with(self.history, [directory]):
            return Message("blobs.of-other-copy", path=folder)
        return None

    def has_unknown_writes(self, folder: Path) -> bool:
        """A stamp lags behind the last writes of a crashed run, but the list of a mirror does not."""
        home = self._keeper.config.named_data
        places = (folder / finding.FOLDER, *([home] if folder.is_relative_to(home) else []))
        return any(map(self._keeper.has_unknown_writes, places))

    def take(self, folder: Path) -> None:
        """Stamp a blob directory that has been opened."""
        try:
            if (directory := probe(folder)) is not None:
                self._taken[folder] = directory.file_id
                self._stamp(folder, is_stopped=False)
            self._drop_exceptions()
        except OSError as error:  # the blob store deals with a full or failing disk
            log.warning("stamp.not_written", path=str(folder), why=str(error))

    def _save_paths(self) -> None:
        """The settings come first: a path in them that the roster has forgotten would become a new directory."""
        start, roster = self._start, Roster(self._keeper)
        if any(each.blobs_id and roster.path_of(each.blobs_id) not in (None, each.path) for each in start.directories):
            founding.keep_settings(finding.located(start.config, self._keeper.current[0]))
            self._keeper.copy_files()
        start.survey.relocate(self._keeper, start.config.blobs)
        if start.survey.at(start.config.data) in start.survey.rewritten:
            self._forget_paths_of_clone()

    def _forget_paths_of_clone(self) -> None:
        """The settings in a rewritten mirror name the mount points of the clone, which would become new directories."""
        start, roster = self._start, Roster(self._keeper)
        for path in (folder.path for folder in start.config.blobs):
            if roster.id_at(path) is None and start.survey.at(path) is None:
                roster.change(removed=path)

    def _is_of_stranger(self, stamp: Stamp | None) -> bool:
        """`recover` and `join --rejoin` change the id of a node, but continue its lineage."""
        return stamp is not None and stamp.node != self._node and stamp.lineage.origin != self.history.lineage.origin

    def _advance(self, history: History) -> None:
        lineage = history.lineage
        if self._has_run:
            lineage = lineage.with_step()
        else:
            accepted_at = MachineClock().now() if self._start.is_forced else None
            lineage = lineage.with_run(secrets.token_hex(_RUN_BYTES), accepted_at)
            if self._start.is_forced and self._start.gives_up_others:
                history = replace(history, alone_epoch=lineage.epoch)
        self._save(replace(history, lineage=lineage))
        self._has_run = True

    def _drop_exceptions(self) -> None:
        """A directory that has this run's stamp is neither adopted nor distrusted any more."""
        with self._lock:
            history = self.history
            adopted = {path: mark for path, mark in history.adopted.items() if path not in self._stamped}
            distrusted = tuple(path for path in history.distrusted if path not in self._stamped)
            if (adopted, distrusted) != (history.adopted, history.distrusted):
                self._save(replace(history, adopted=adopted, distrusted=distrusted))

    def _save(self, history: History) -> None:
        if self._has_run:
            self._refuse_snapshots()
        history = replace(history, rolled_back_at=self.rolled_back_at, inner_paths=self.inner_paths)
        history = replace(history, keeps_unverified_ssds=self.keeps_unverified_ssds)
        self._keeper.write(stamps.HISTORY_NAME, finding.packed(history))
        self.history = history

    def _refuse_snapshots(self) -> None:
        """An old copy that was put in a mirror's place during this run must not get the current history."""
        places = self._keeper.current
        self._keeper.spindles.wake(places)
        histories = at_once([partial(stamps.read_history, place) for place in places], limits.mirror_files_seconds)
        why, mark = Message("metadata_disks.lost-to-copy"), self.history.lineage.mark
        pairs = zip(places, histories, strict=True)
        replaced = [place for place, found in pairs if isinstance(found, History) and not found.lineage.contains(mark)]
        if len(replaced) == len(places):
            raise FileNotFoundError(f"{places[0]}: {why}")
        if replaced:
            self._keeper.give_up(replaced, why)

    def _stamp_all(self, directories: Iterable[Path], *, is_stopped: bool = False) -> None:
        paths = list(dict.fromkeys(directories))
        works = [partial(self._stamp, path, is_stopped=is_stopped) for path in paths]
        self._keeper.spindles.wake(paths)
        errors = at_once(works, limits.mirror_files_seconds) if works else []
        for path, error in zip(paths, errors, strict=True):
            if error is not None:
                log.warning("stamp.not_written", path=str(path), why=str(error))

    def _stamp(self, path: Path, *, is_stopped: bool) -> None:
        if not self._has_run:
            return
        directory = self._probe_own(path)
        real, lineage = directory.real, self.history.lineage
        mount, inode = str(devices.mount_of(real)), stamps.inode_of(path)
        stamp = Stamp(stamps.FORMAT, self._node, lineage, str(real), mount, inode, is_stopped)
        if directory.file_id not in self._marked:
            format_marks.mark(directory, has_mirrors=self._keeper.listed is not None)
            self._marked.add(directory.file_id)
        if stamp != directory.stamp:
            write_aside(path / STAMP_FILE, finding.packed(stamp), lambda *_: self._probe_own(path))  # it may have gone
        self._stamped.update((str(path), str(real)))

    def _probe_own(self, path: Path) -> Directory:
        directory = probe(path)
        if directory is None or self._taken.get(path, directory.file_id) != directory.file_id:
            raise FileNotFoundError(f"{path} no longer holds the files of this node")
        return directory

    def _write_note(self) -> None:
        """Only a run that serves writes it, so a start that fails does not use up the warning of a rollback."""
        state, home = self._keeper.config.state, self._keeper.config.named_data
        if state is not None:
            note = Stamp(stamps.FORMAT, self._node, self.history.lineage, str(home.resolve()), "", "")
            with suppress(OSError):  # the start has warned that this machine keeps no notes
                write_aside(stamps.note_path(state, home), finding.packed(note))
