"""The files of changes, or those of refusals: a trail for each owner.        Floor: driver. Called by: log, search.

Law: the files together exceed their bound by one file at most. To make room, the oldest files of whoever takes most are
removed (`model.shares`), so no flood removes the lines of someone who takes less. Release 0.2 wrote one trail for all
callers: it is read and checked like the others, counts as one account, and is never continued.
Source: docs/decisions/0047-an-audit-trail-for-each-caller.md.
"""

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from blake3 import blake3

from mys3d import limits
from mys3d.audit import trail
from mys3d.audit.ledger import Entry, Ledger
from mys3d.audit.lines import Owner
from mys3d.audit.trail import Checked, File
from mys3d.filesystem.durable import exists
from mys3d.model.audit import Line, Removed, decode_line
from mys3d.model.shares import shed

_Label = tuple[str, ...]  # an owner, as the names of its files have it
_NUMBERED: Final = re.compile(r"-(\d{8,})(?:-(\w+)-(\w+)-(\w+)-(\w+))?\.jsonl")  # what follows the name of a series
_SHARED: Final[_Label] = ("", "", "", "")  # of the trail of release 0.2
_LABEL_BYTES: Final = 6  # of a digest: no one finds a name with the digest of another's
_SPARE_PARTS: Final = 64  # this part of the bound is freed at once, so that not every new file compares all owners


class Bounds(NamedTuple):
    """How much a series may take, in bytes."""

    total: int
    file: int = limits.audit_file_bytes
    file_min: int = limits.audit_file_bytes_min  # a file counts as at least this, which bounds their number


class Snapshot(NamedTuple):
    """A series at one moment. What is written later is not checked."""

    trails: list[list[File]]
    noted: Mapping[str, set[bytes]]  # digests that a file must have, by its name
    checked: Checked  # what was found so far
    newest: str  # the last digest of the ledger
    removed: list[Removed]


class Series:
    """Every call waits for the disk and raises OSError. One call is made at a time, except of `check`."""

    def __init__(self, folder: Path, name: str, bounds: Bounds) -> None:
        """Read the ends of the files that are there."""
        self.folder: Final = folder
        self._name: Final = name
        disk = os.statvfs(folder)
        total = min(bounds.total, disk.f_blocks * disk.f_frsize // limits.audit_disk_parts)
        self._bounds: Final = bounds._replace(total=total, file=min(bounds.file, total // 8))
        names = os.listdir(folder)
        self._ledger: Final = Ledger(folder, name, names, min(limits.audit_ledger_bytes, total // 8))
        found = sorted(_numbered(name, names), key=lambda each: int(each[1]))
        known = _numbered(name, self._ledger.reached)  # a missing file keeps its number
        self._number = max((int(each[1]) for each in (*found, *known)), default=0)
        by_label: dict[_Label, list[str]] = {}
        for each in found:
            by_label.setdefault(each.groups("")[1:], []).append(each.string)
        self._trails: Final = {label: trail.reopen(folder, own) for label, own in by_label.items()}
        self._total = sum(map(self._weight, self.files()))

    def append(self, owner: Owner, lines: Sequence[bytes]) -> None:
        """Write JSON objects, a line each. After an error some of them may be missing at the end."""
        label, start = _label(owner), 0
        while start < len(lines):
            file = self._open_file(label)
            stop, room = start, self._bounds.file - file.size
            while stop < len(lines) and (room > 0 or stop == start):
                room -= len(lines[stop]) + trail.TAIL_BYTES
                stop += 1
            before = self._weight(file)
            trail.append(self.folder, file, lines[start:stop])
            self._total += self._weight(file) - before
            start = stop
            if self._total > self._bounds.total:
                self._make_room()

    def files(self, *, only_shared: bool = False) -> list[File]:
        """Return the files as they are now. `only_shared`: those of release 0.2."""
        trails = [self._trails.get(_SHARED, [])] if only_shared else self._trails.values()
        return [replace(file) for files in trails for file in files]

    def note_digests(self) -> None:
        """Tell the ledger how far each file has come: from now on its lines cannot be removed unnoticed."""
        ends = (Entry(file.name, file.newest.decode(errors="replace")) for file in self.files() if file.size)
        self._ledger.write([entry for entry in ends if self._ledger.reached.get(entry.has) != entry.reached])

    def snapshot(self) -> Snapshot:
        """Begin a check, which `check` completes."""
        self.note_digests()
        checked = Checked()
        noted = self._ledger.check(checked)
        for name in sorted(self._ledger.reached.keys() - {file.name for file in self.files()}):
            checked.add_fault(_missing(name))
        trails = [[self._as_on_disk(file) for file in files] for files in self._trails.values()]
        return Snapshot(trails, noted, checked, self._ledger.newest, self._ledger.removed)

    def check(self, snapshot: Snapshot) -> Checked:
        """Read all lines of a snapshot. Writing may go on meanwhile."""
        for files in snapshot.trails:
            for name in trail.check(self.folder, files, snapshot.noted, snapshot.checked):
                if name in self._ledger.reached:  # else it has made room since the snapshot
                    snapshot.checked.add_fault(_missing(name))
        return snapshot.checked

    def _as_on_disk(self, file: File) -> File:
        """Lines that someone has added to a file are to be checked too."""
        path = self.folder / file.name
        return replace(file, size=max(file.size, path.stat().st_size if exists(path) and not file.is_torn else 0))

    def _open_file(self, label: _Label) -> File:
        """Return the file that takes the next line of an owner."""
        last = self._trails[label][-1] if label in self._trails else None
        if last is not None and 0 < last.size < self._bounds.file and os.path.exists(f"{self.folder}/{last.name}"):
            return last
        self._number += 1
        name = f"{self._name}-{self._number:08}-{'-'.join(label)}.jsonl"
        file = trail.begin(self.folder, name, self._number, trail.START if last is None else last.newest)
        self._trails.setdefault(label, []).append(file)
        self._total += self._weight(file)
        self._ledger.write([Entry(name)])
        return file

    def _weight(self, file: File) -> int:
        return max(file.size, self._bounds.file_min)

    def _make_room(self) -> None:
        by_age = sorted(self._trails.items(), key=lambda each: each[1][0].until)
        excess = self._total - self._bounds.total + self._bounds.total // _SPARE_PARTS
        counts = shed({label: [self._weight(file) for file in files] for label, files in by_age}, excess)
        going = {label: self._trails[label][:count] for label, count in counts.items()}
        entries = [Entry(dropped=file.name) for files in going.values() for file in files]
        entries += [Entry(removed=self._removal(label, files)) for label, files in going.items()]
        try:
            self._ledger.write(entries, sync=True)
        finally:  # on a full disk the bound still holds, and a check then reports these files as missing
            for label, files in going.items():
                del self._trails[label][: len(files)]
                if not self._trails[label]:
                    del self._trails[label]
                for file in files:
                    self._total -= self._weight(file)
                    (self.folder / file.name).unlink(missing_ok=True)

    def _removal(self, label: _Label, files: Sequence[File]) -> Removed:
        """Say whose lines these files hold, as their last line does."""
        until = max(file.until for file in files)
        if label == _SHARED:
            return Removed(until, f"{self._name} of release 0.2")
        try:
            line: Line = decode_line(trail.last_line(self.folder / files[-1].name)[1])
        except (FileNotFoundError, msgspec.DecodeError, UnicodeDecodeError):  # somebody removed or changed it
            line = Line()
        if line.is_claimed or not line.access_key:
            return Removed(until, label[-1], line.user, remote=line.remote)
        return Removed(until, label[-1], line.user, line.access_key)


def _missing(name: str) -> str:
    return f"{name}: the file is missing, and the node did not remove it"


@lru_cache(maxsize=1024)
def _label(owner: Owner) -> _Label:
    """Names of users never become names of files."""
    *names, kind = owner
    return *(blake3(name.encode(errors="replace")).hexdigest(length=_LABEL_BYTES) for name in names), kind


def _numbered(series: str, names: Iterable[str]) -> list[re.Match[str]]:
    """Those of the names that are files of a series, with their numbers and labels."""
    return [found for name in names if name.startswith(series) and (found := _NUMBERED.fullmatch(name, len(series)))]
