"""Checks the backups in a destination, without a cluster or a secret.        Floor: backup. Called by: cli.

Law: a backup is called complete only as far as it was checked: its metadata is always read, and its packs either are
read or exist with the right size. The only writes are a lock and the marks of damaged files, and both are optional.
"""

import enum
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from typing import Final

from mys3d.backup import files
from mys3d.backup import format as form
from mys3d.backup.blob_list import BlobList
from mys3d.backup.catalog import Catalog
from mys3d.backup.contents import Contents
from mys3d.backup.files import Problem, Progress, Renew
from mys3d.backup.format import Manifest
from mys3d.backup.lock import Lock, damaged_locks, locked, wait_for_removal
from mys3d.backup.manifests import Backups, has_intact_marker, manifests_in, needed_blobs
from mys3d.backup.places import Place
from mys3d.errors import Unavailable
from mys3d.messages import Message


class State(enum.StrEnum):
    COMPLETE = "complete"
    INCOMPLETE = "incomplete"  # `restore --incomplete` restores the rest
    UNRESTORABLE = "unrestorable"
    UNCHECKED = "unchecked"  # newer software wrote it


@dataclass(slots=True)
class Verdict:
    """What a restore of one backup would give."""

    name: str
    state: State
    reason: str = ""
    has_blobs: bool = True
    missing_blobs: int = 0


@dataclass(slots=True)
class Report:
    damaged: dict[str, Problem] = field(default_factory=dict)  # by file
    backups: list[Verdict] = field(default_factory=list)
    packs_count: int = 0  # that were checked
    read_bytes: int = 0  # of packs


@contextmanager
def locked_if_writable(place: Place, tell: Callable[[str], None]) -> Iterator[Lock | None]:
    """Keep others from removing packs meanwhile. None: the destination is read-only. Raises Unavailable."""
    with ExitStack() as stack:
        try:
            lock = stack.enter_context(locked(place, "verifying"))
        except (Unavailable, OSError):
            lock = None
        if lock is not None:
            wait_for_removal(lock, tell)
        yield lock


class Verification:
    """One check of some backups. Every method raises Unavailable."""

    def __init__(self, place: Place, backups: Backups, name: str | None, renew: Renew) -> None:
        """`name`: the only backup to check. None: all of them, and the packs that none of them needs."""
        self.report: Final = Report()
        self._place: Final = place
        self._renew: Final = renew
        self._name: Final = name
        self._backups: Final = backups
        self._manifests: Final = [each for each in backups.readable if name in (None, each.name)]
        self._lost_rows: Final = set[str]()  # by name
        self._rows_read: Final = set[str]()
        self._catalog: Final = Catalog(place, renew)

    def check_metadata(self) -> None:
        """Read the marker, the locks, and both copies of the manifests, indexes and row files."""
        damaged, place = self.report.damaged, self._place
        if not has_intact_marker(place):
            damaged[form.HEAD] = Problem.MISSING if place.get(form.HEAD) is None else Problem.CHECKSUM
        damaged.update(dict.fromkeys(damaged_locks(place), Problem.CHECKSUM))
        has_copies = bool(self._backups.readable) and self._backups.readable[-1].has_copies
        self._note(self._catalog.index_problems, has_copy=has_copies)
        for name in self._backups.unreadable:
            if self._name in (None, name):
                self._check_pair(form.manifest_file(name), has_copy=False)
        rows: dict[str, bool] = {}
        for manifest in self._manifests:
            self._check_pair(form.manifest_file(manifest.name), has_copy=manifest.has_copies)
            rows.update({name: rows.get(name, False) or manifest.has_copies for name in manifest.rows})
        for name, has_copy in rows.items():
            self._rows_read.update(files.both(form.place(form.ROWS, name)))
            if not self._check_pair(form.place(form.ROWS, name), has_copy=has_copy):
                self._lost_rows.add(name)

    def _check_pair(self, file: str, *, has_copy: bool) -> bool:
        self._renew()
        data, problems = files.read_pair(self._place, file)
        self._note(problems, has_copy=has_copy)
        return data is not None

    def _note(self, problems: dict[str, Problem], *, has_copy: bool) -> None:
        for file, problem in problems.items():
            if has_copy or problem is not Problem.MISSING or not file.startswith(form.COPIES):
                self.report.damaged[file] = problem

    def check_packs(
        self, progress: Callable[[int], Progress], describe: Callable[[Contents], None], *, reads_data: bool
    ) -> None:
        """Check the packs and judge each backup. `describe` gets those that are incomplete, to list their losses."""
        whole = [each for each in self._manifests if each.has_blobs]
        needed = BlobList(needed_blobs(self._place, whole, self._renew, self._lost_rows))
        is_partial = self._name is not None and not self._lost_rows
        sizes = {
            pack.file: pack.size
            for pack in self._catalog.packs()
            if not is_partial or any(digest in needed for digest, _ in pack.blobs)
        }
        due = {file: size for file, size in sizes.items() if reads_data or file in self._catalog.damaged}
        count, tell = 0, progress(sum(due.values()))
        for pack in self._catalog.packs():
            if pack.file in due:
                count += len(self._catalog.read(pack))
                self.report.read_bytes += self._catalog.sizes.get(pack.file, 0)
                tell(count, self.report.read_bytes)
        self.report.packs_count = len(sizes)
        self.report.damaged.update({file: why for file, why in self._catalog.damaged.items() if file in sizes})
        self._catalog.take_available(needed, searches=False)
        self._judge(describe, lacks_blobs=next(needed.left(), None) is not None)
        if self._catalog.has_found_unindexed and not self._catalog.lost_indexes:
            self.report.damaged[form.INDEX] = Problem.MISSING  # some index, whose name is not known
        if self.report.damaged or any(each.state is not State.COMPLETE for each in self.report.backups):
            self._refuse_if_removed([each.name for each in self._manifests])

    def _judge(self, describe: Callable[[Contents], None], *, lacks_blobs: bool) -> None:
        verdicts = [Verdict(name, State.UNCHECKED, why) for name, why in self._backups.newer.items()]
        verdicts += [
            Verdict(name, State.UNRESTORABLE, "its manifest has no intact copy") for name in self._backups.unreadable
        ]
        for manifest in self._manifests:
            is_sure = self._lost_rows.isdisjoint(manifest.rows) and not (lacks_blobs and manifest.has_blobs)
            sure = Verdict(manifest.name, State.COMPLETE, has_blobs=manifest.has_blobs)
            verdicts.append(sure if is_sure else self._examine(manifest, describe))
        self.report.backups += sorted((each for each in verdicts if self._name in (None, each.name)), key=_name_of)

    def _examine(self, manifest: Manifest, describe: Callable[[Contents], None]) -> Verdict:
        verdict = Verdict(manifest.name, State.COMPLETE, has_blobs=manifest.has_blobs)
        with Contents(self._place, manifest, self._renew) as contents:
            if not contents.is_restorable:
                verdict.state, verdict.reason = State.UNRESTORABLE, contents.refusal()
                return verdict
            if manifest.has_blobs:
                verdict.missing_blobs = contents.find_missing(self._catalog)
            else:
                contents.blobs = BlobList(())
            if verdict.missing_blobs or contents.lost_files:
                verdict.state, verdict.reason = State.INCOMPLETE, contents.shortfall(verdict.missing_blobs)
                describe(contents)
        return verdict

    def _refuse_if_removed(self, names: Sequence[str]) -> None:
        """Files that another run has removed meanwhile look like damage."""
        indexes = set(files.names_of_pairs(self._place, form.INDEX))
        if not set(names) <= set(manifests_in(self._place)) or not self._catalog.index_files() <= indexes:
            raise Unavailable(Message("backups.pruned-meanwhile"))

    def record_damage(self) -> bool:
        """Mark damaged row files and packs for the next backup. It reads all other metadata anyway.

        False: the destination refused.
        """
        rows = self._rows_read & self.report.damaged.keys()
        try:
            if rows:  # a store may list a file that it cannot deliver; one that is not listed needs no mark
                rows &= files.sizes_in(self._place, *files.both(form.ROWS)).keys()
            files.mark(self._place, sorted(rows - self._catalog.marked), self._renew)
            self._catalog.record_damage()
        except (Unavailable, OSError):
            return False
        return True


def _name_of(verdict: Verdict) -> str:
    return verdict.name
