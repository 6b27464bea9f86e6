"""Reads the files of a destination with their checksums, writes metadata twice, and records damage.

Floor: backup. Called by: the other modules of backup. Law: a manifest, an index or a row file is lost only when both
of its copies are. A file counts as damaged only after it was read twice, because the fault may be on the way.
"""

import enum
from collections.abc import Callable, Iterable
from typing import Final, NamedTuple

from mys3d.backup import format as form
from mys3d.backup.format import BackupDamaged
from mys3d.backup.places import Place
from mys3d.messages import Message

_READS_MAX: Final = 2
_MARK: Final = b"The file of this name has a wrong checksum. The next backup replaces it.\n"

Renew = Callable[[], None]  # called often during long work, to keep locks alive; raises Unavailable
Progress = Callable[[int, int], None]  # blobs and bytes so far


def no_renewal() -> None:
    """For a run that holds no lock."""


class Problem(enum.StrEnum):
    MISSING = "missing"
    SIZE = "wrong size"
    CHECKSUM = "wrong checksum"


class Read(NamedTuple):
    """The result of reading one file."""

    data: bytes  # as it was read; without a problem, or with `is_usable`, as it should be
    problem: Problem | None
    is_usable: bool


class Pair(NamedTuple):
    """The result of reading both copies of a file."""

    data: bytes | None  # None: neither is usable
    problems: dict[str, Problem]  # by file


def read(place: Place, file: str) -> Read:
    """Raises Unavailable."""
    for _ in range(_READS_MAX):
        data = place.get(file)
        if data is None:
            return Read(b"", Problem.MISSING, is_usable=False)
        right = form.verified(file, data)
        if right == data:
            return Read(data, None, is_usable=True)
    return Read(right or data or b"", Problem.CHECKSUM, is_usable=right is not None)


def both(file: str) -> tuple[str, str]:
    return file, form.COPIES + file


def read_either(place: Place, file: str) -> bytes:
    """The verified bytes of a file, or else of its copy. Raises Unavailable, BackupDamaged."""
    first = read(place, file)
    result = first if first.is_usable else read(place, form.COPIES + file)
    if not result.is_usable:
        what = "backups.file-lost" if first.problem is Problem.MISSING else "backups.file-ruined"
        raise BackupDamaged(Message(what, file=file))
    return result.data


def read_pair(place: Place, file: str) -> Pair:
    """Raises Unavailable."""
    results = {each: read(place, each) for each in both(file)}
    data = next((each.data for each in results.values() if each.is_usable), None)
    return Pair(data, {name: each.problem for name, each in results.items() if each.problem is not None})


def write_pair(place: Place, file: str, data: bytes) -> None:
    """Raises Unavailable."""
    for each in both(file):
        place.put(each, data)


def remove_pair(place: Place, file: str) -> None:
    """Raises Unavailable."""
    for each in reversed(both(file)):
        place.remove(each)


def sizes_in(place: Place, *folders: str) -> dict[str, int]:
    """The files of backups in these folders, with their sizes. Raises Unavailable."""
    listed = (each for folder in folders for each in place.files(folder).items())
    return {file: info.size for file, info in listed if form.is_backup_file(file.removeprefix(form.COPIES))}


def names_of_pairs(place: Place, folder: str) -> list[str]:
    """The files of a folder of which at least one copy exists, sorted. Raises Unavailable."""
    return sorted({file.removeprefix(form.COPIES) for file in sizes_in(place, *both(folder))})


def marked(place: Place) -> set[str]:
    """The files that an earlier run found to be damaged. Raises Unavailable."""
    names = (mark.removeprefix(form.DAMAGED) for mark in place.names(form.DAMAGED))
    return {name for name in names if form.is_backup_file(name.removeprefix(form.COPIES))}


def mark(place: Place, files: Iterable[str], renew: Renew) -> None:
    """Record damage that only reading reveals, so that no backup relies on these files. Raises Unavailable."""
    for file in files:
        renew()
        place.put(form.DAMAGED + file, _MARK)


def unmark(place: Place, files: Iterable[str], renew: Renew) -> None:
    """Raises Unavailable."""
    for file in files:
        renew()
        place.remove(form.DAMAGED + file)
