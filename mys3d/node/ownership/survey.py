"""Finds the directories of a node, for every command that starts or reads one.

The directories that the operator named come first. Their files store the paths of the others, and these paths are
only hints: what lies there is identified by its own files. The named directories are in one of three situations:
- At least one is *in place*, where the node last used it. The hints are followed.
- They are a *copy*: they lie elsewhere, and their originals are still at the stored paths. No hint is followed.
- They lie elsewhere, and no original is in sight. Hints are followed only if the directories have evidently *moved*.

Invariant: a stored path never leads from a copy into its original. Source: docs/decisions/0104-disks-carry-stamps.md.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.blobs.roster import BLOBS, Roster
from mys3d.config import BlobsFolder, NodeConfig
from mys3d.disks import devices
from mys3d.filesystem.durable import Files, exists
from mys3d.node.machine_notes import read_notes
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.finding import Found
from mys3d.node.mirror_lists.lists import Record
from mys3d.node.ownership import stamps
from mys3d.node.ownership.probing import Directory, around, listed_paths, probe_all
from mys3d.node.ownership.resident import held_place
from mys3d.node.ownership.rewritten import rewritten_among

_HOPS: Final = 3  # from a disk to the mirrors in its list, to newer mirrors, and to the blobs in their roster


@dataclass(frozen=True, slots=True)
class Survey:
    """What is at hand of one node."""

    home: Path  # its data directory, which may be missing
    own: tuple[Directory, ...]  # the named ones first
    found: Found | None  # what their lists say; None: the node keeps no list of mirrors
    originals: dict[Directory, Directory]  # of the named directories that are copies
    uncopied: tuple[Directory, ...]  # the named directories that are known not to be copies
    unfollowed: tuple[Directory, ...]  # at stored paths, and not to be used
    strangers: tuple[Directory, ...]  # named, and of another node
    is_copy: bool
    distrusted: frozenset[Path]  # stored paths of missing blob directories, which only the operator may confirm
    rewritten: tuple[Directory, ...] = ()  # of `own`: older software has replaced their lists, so they count as missing

    @property
    def best(self) -> Path:
        """Where the newest metadata is."""
        return (self.found and self.found.best) or self.home

    def at(self, path: Path) -> Directory | None:
        return next((each for each in self.own if each.path == path), None)

    def relocate(self, files: Files, configured: Sequence[BlobsFolder]) -> tuple[BlobsFolder, ...]:
        """Save in the roster where the blob directories are now, and return them. Raises Unavailable, OSError."""
        roster = Roster(files)
        roster.relocate({each.path: each.blobs_id for each in self.own if each.blobs_id}, configured)
        return roster.folders(configured)


def survey_for(config: NodeConfig) -> Survey:
    """Directories that the configuration only remembers are hints, unless they lie within a named one."""
    home, registry = config.named_data, config.named_registry
    configured = [*(folder.path for folder in config.blobs), *([registry] if has_outer_registry(config) else [])]
    first, *others = config.given or (home, *configured)
    inner = [path for path in configured if path.is_relative_to(first)]
    others = [path for path in others if path != registry or path in configured]
    return survey_of(first, [*others, *inner], config.state, [home, *configured])


def has_outer_registry(config: NodeConfig) -> bool:
    """True if a copy of the data directory would not include the registry."""
    return not config.named_registry.resolve().is_relative_to(config.named_data.resolve())


def best_place(data: Path, state: Path | None) -> Path:
    """Where the files of the node are that `data` is a disk of; `data` itself if no mirror is found."""
    if (held := held_place(data, state)) is not None:
        return held
    survey = survey_of_disk(data, state)
    return survey.best if finding.node_in(survey.best) else data


def survey_of_disk(data: Path, state: Path | None) -> Survey:
    return survey_of(data, [data / BLOBS], state)


def survey_of(data: Path, others: Iterable[Path], state: Path | None, hints: Sequence[Path] = ()) -> Survey:
    """`data` is any disk of the node, and `others` are further named directories."""
    first = [data] if finding.node_in(data) else [data, data / BLOBS]
    paths = list(dict.fromkeys(near for path in (*first, *others) for near in around(path)))
    search = _Search(paths, data, state)
    search.read_stored_paths(hints)
    named, hinted = search.named, search.hinted
    in_place = [each for each in named if search.is_in_place(each)]
    twins = {each: twin for each in named for twin in (*hinted, *named) if each.is_twin_of(twin)}
    originals = {each: twin for each, twin in twins.items() if each not in in_place}
    uncopied = [each for each in named if each not in twins and (each in in_place or each.has_stamped_inode)]
    is_copy = bool(originals) and not _replace_disks(originals, uncopied)
    if is_copy:
        followed = []
    elif in_place or not named:
        followed = [each for each in search.reached_from(in_place, hints) if not _has_diverged(each, in_place)]
    else:
        followed = [each for each in hinted if _stayed_behind(each, named)]
    followed = [each for each in followed if not any(map(each.is_twin_of, named))]
    distrusted = {Path(path) for each in (*named, *followed) for path in each.history.distrusted}
    if is_copy or not (in_place or any(map(_has_moved, named))):
        at_hand = {each.blobs_id for each in named}
        distrusted |= {path for each in named for path, one in each.roster.items() if one not in at_hand}
    distrusted -= set(paths)
    followed = [each for each in followed if not any(each.path in around(path) for path in distrusted)]
    own = [*named, *followed]
    rewritten = rewritten_among(own)
    home = _home_of(data, own, rewritten, search, is_settled=not is_copy and bool(in_place or not named))
    note = None if state is None or is_copy else finding.read(finding.note_path(state, home))
    found = _by_lists(home, own, rewritten, search, note)
    unfollowed = tuple(each for each in hinted if each not in followed)
    return Survey(
        home,
        tuple(own),
        found,
        originals,
        tuple(uncopied),
        unfollowed,
        search.strangers,
        is_copy,
        frozenset(distrusted),
        tuple(rewritten),
    )


def _by_lists(
    home: Path, own: Sequence[Directory], rewritten: Sequence[Directory], search: "_Search", note: Record | None
) -> Found | None:
    """Rewritten mirrors are better than none, but never proven."""
    records = {each: each.record for each in own if each.record and search.is_related(each.record)}
    sound = {each.path: record for each, record in records.items() if each not in rewritten}
    found = finding.sort_out(home, sound, note if note and search.is_related(note) else None)
    if not rewritten or (found and found.best and all(found.best != each.path for each in rewritten)):
        return found
    found = finding.sort_out(home, {each.path: record for each, record in records.items()}, None)
    return found and replace(found, evidence=replace(found.evidence, agreeing=()))


class _Search:
    """Reads each path once, and tells the directories of one node from those of others.

    The node is that of the first named directory with any files. If all are empty, the machine's notes may know it.
    """

    def __init__(self, paths: Sequence[Path], data: Path, state: Path | None) -> None:
        self.paths: Final = paths
        self.seen: Final = probe_all(paths)
        self._state: Final = state
        present = _distinct(self.seen.values())
        self._nodes = next((each.owners for each in present if each.owners), set())
        notes = finding.notes_about(data, state)
        records = [*(each.record for each in present if each.record), *notes]
        self.record: Final = next(
            (each for each in records if not self._nodes or each.newest.node in self._nodes), None
        )
        if self.record is not None:
            self._nodes = self._nodes | {self.record.newest.node}
        self._noted: Final = [path for note in notes if self.is_related(note) for path in listed_paths(note)]

    @property
    def named(self) -> list[Directory]:
        present = _distinct(self.seen[path] for path in self.paths)
        return [each for each in present if self._is_of_node(each) or not each.owners]

    @property
    def strangers(self) -> tuple[Directory, ...]:
        named = self.named
        return tuple(each for each in _distinct(self.seen[path] for path in self.paths) if each not in named)

    @property
    def hinted(self) -> list[Directory]:
        present = [each for each in _distinct(self.seen.values()) if each.path not in self.paths]
        return [each for each in present if self._is_of_node(each) or (each.is_registry and not each.owners)]

    def is_related(self, record: Record) -> bool:
        return self.record is not None and finding.are_related(record, self.record)

    def _is_of_node(self, directory: Directory) -> bool:
        if directory.owners & self._nodes or (directory.record and self.is_related(directory.record)):
            return True
        rosters = (each.roster for each in self.seen.values() if each and each.owners & self._nodes)
        return any(directory.blobs_id in roster.values() for roster in rosters)

    def read_stored_paths(self, hints: Sequence[Path]) -> None:
        self.reached_from(self.named, [*hints, *filter(None, map(self._last_path, self.named))])
        if self.named and not any(map(self.is_in_place, self.named)):
            self.reached_from(self.named, self._moved_originals())

    def _moved_originals(self) -> list[Path]:
        """Where the machine's notes place a later state of the named directories, which may be copies of it.

        If these have their stamped inodes and that state has others, then that one is the copy.
        """
        notes = [note for note in stamps.read_notes(self._state) if note.node in self._nodes]
        later = [note for note in notes if all(note.lineage.is_newer_than(each.lineage) for each in self.named)]
        inodes = {each.stamp.inode for each in self.named if each.stamp and each.has_stamped_inode}
        found = probe_all([Path(note.path) for note in later], limits.mirror_files_seconds)
        return [path for path, it in found.items() if not inodes or (it and it.stamp and it.stamp.inode in inodes)]

    def reached_from(self, start: Sequence[Directory], hints: Sequence[Path]) -> list[Directory]:
        """The directories of the node to which the stored paths of `start` lead, also indirectly."""
        sources, reached = list(start), []
        for _ in range(_HOPS):
            stored = [*hints, *self._noted, *(path for each in sources for path in each.stored_paths)]
            paths = list(dict.fromkeys(near for path in dict.fromkeys(stored) for near in around(path)))
            self.seen.update(probe_all([path for path in paths if path not in self.seen], limits.mirror_files_seconds))
            file_ids = {each.file_id for path in paths if (each := self.seen[path])}
            reached = [each for each in self.hinted if each.file_id in file_ids]
            # The paths of an outdated directory may be those of another copy by now.
            sources = [*start, *(each for each in reached if all(each.lineage.continues(s.lineage) for s in start))]
        return reached

    def is_in_place(self, directory: Directory) -> bool:
        if any(directory.adoption in each.history.adopted.items() for each in self.named):
            return True
        last = self._last_path(directory)
        if last is None:  # nothing is known about it, so the other directories decide
            return all(self.is_in_place(each) for each in self.named if self._last_path(each))
        there = self.seen.get(last)
        return there is not None and there.file_id == directory.file_id

    def _last_path(self, directory: Directory) -> Path | None:
        """Where the node last used a directory. Releases up to 0.12 wrote no stamps, so their other files tell."""
        if directory.stamp is not None:
            return directory.stamped_path
        if directory.record is not None:
            return Path(directory.record.newest.disks.get(directory.record.disk, directory.path))
        known = [*self.named, *self.hinted]
        if directory.blobs_id:
            return next(
                (path for each in known for path, one in each.roster.items() if one == directory.blobs_id), None
            )
        if not directory.node:
            return next((each.registry for each in known if each.registry), None)
        for inner in (each for each in known if each.blobs_id and each.path.parent == directory.path):
            if (path := self._last_path(inner)) is not None and path.name == inner.path.name:
                return path.parent
        noted = [] if self._state is None else [Path(note.data) for note in read_notes(self._state)]
        if directory.real in noted:
            return directory.path
        return next((path for path in noted if finding.node_in(path) == directory.node), None)


def _distinct(directories: Iterable[Directory | None]) -> list[Directory]:
    """A directory with several names counts once, under the first."""
    by_id: dict[tuple[int, int], Directory] = {}
    for each in filter(None, directories):
        by_id.setdefault(each.file_id, each)
    return list(by_id.values())


def _replace_disks(originals: dict[Directory, Directory], uncopied: Sequence[Directory]) -> bool:
    """True if the original node is started with exact copies of some disks, which is a way to move those."""
    return any(each.is_data_directory and each.node for each in uncopied) and all(
        (copy.stamp, copy.record) == (original.stamp, original.record) and (copy.stamp is None or copy.stamp.is_stopped)
        for copy, original in originals.items()
    )


def _has_diverged(directory: Directory, named: Sequence[Directory]) -> bool:
    """True if it is neither an earlier nor a later state of any named directory."""
    lineages = [each.lineage for each in named if each.stamp]
    return bool(directory.stamp and lineages) and all(map(directory.lineage.has_diverged_from, lineages))


def _stayed_behind(directory: Directory, named: Sequence[Directory]) -> bool:
    """True if a named directory has moved, and the node has not run without it since."""
    mark = directory.lineage.mark
    moved = [each.lineage for each in named if _has_moved(each)]
    return any(lineage.continues(directory.lineage) or lineage.mark.run == mark.run for lineage in moved)


def _has_moved(directory: Directory) -> bool:
    """It was renamed or mounted elsewhere. Or it was copied from a stopped node, and the source was deleted."""
    stamp = directory.stamp
    if stamp is None or directory.has_stamped_inode:
        return stamp is not None
    with suppress(OSError):  # the source may still be on that failing disk
        source = Path(stamp.path)
        disk = source.parent if source.name == BLOBS else source
        return stamp.is_stopped and not exists(disk) and devices.mount_of(source) == Path(stamp.mount)
    return False


def _home_of(
    data: Path, own: Sequence[Directory], rewritten: Sequence[Directory], search: _Search, *, is_settled: bool
) -> Path:
    """The data directory. `is_settled`: the node is where it was, so a missing disk is expected at its stored path."""
    homes = [each.path for each in sorted(own, key=lambda each: not each.node) if each.is_data_directory]
    if data in homes or not own:
        return data
    sound = [each for each in own if each not in rewritten]
    records = [each.record.newest for each in sound if each.record and search.is_related(each.record)]
    if not records:
        return homes[0] if homes and any(each.path.is_relative_to(data) for each in own) else data
    stored = Path(max(records, key=lambda each: each.number).home)
    if stored in homes or stored in search.paths:
        return stored
    if homes:
        return homes[0]
    if is_settled and not finding.node_in(stored):
        return stored
    disks = [path.parent for path in search.paths if path.name == BLOBS and path.parent.name != finding.FOLDER]
    empty = [disk for disk in disks if not any(each.path.is_relative_to(disk) for each in own)]
    return next(iter(empty or disks), data)
