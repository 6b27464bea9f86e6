"""The backups in a destination: their manifests, their rows, and the blobs that these name.

Floor: backup. Called by: the other modules of backup, cli. Law: whatever is returned was verified by its checksum, and
comes from the second copy of a file when the first one is damaged.
"""

import re
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from heapq import merge
from itertools import groupby
from typing import Final

from mys3d.backup import files
from mys3d.backup import format as form
from mys3d.backup.files import Renew
from mys3d.backup.format import BackupDamaged, Manifest, NewerBackup, Row
from mys3d.backup.places import Place
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.registry import keys, references
from mys3d.registry.levels import LEVEL

_ANY_HEAD: Final = re.compile(rb"mys3d backup \d+\n")


@dataclass(slots=True)
class Backups:
    """All backups of a destination, oldest first."""

    readable: list[Manifest] = field(default_factory=list)
    unreadable: list[str] = field(default_factory=list)  # names of those without an intact manifest
    newer: dict[str, str] = field(default_factory=dict)  # those of newer software: by name, a sentence that says so


def manifests_in(place: Place) -> list[str]:
    """The names of all backups, oldest first. Raises Unavailable."""
    return [form.name_of(file) for file in files.names_of_pairs(place, form.BACKUPS)]


def manifest_of(place: Place, name: str) -> Manifest:
    """Raises Unavailable, BackupDamaged, NewerBackup."""
    file = form.manifest_file(name)
    manifest = form.read_manifest(file, files.read_either(place, file))
    if manifest.level > LEVEL:
        raise NewerBackup(Message("backups.newer-level", file=file, level=manifest.level, own=LEVEL))
    return manifest


def backups_in(place: Place, renew: Renew = files.no_renewal) -> Backups:
    """Read every manifest. Raises Unavailable."""
    backups = Backups()
    for name in manifests_in(place):
        renew()
        try:
            backups.readable.append(manifest_of(place, name))
        except NewerBackup as error:
            backups.newer[name] = str(error)
        except BackupDamaged:
            if name in manifests_in(place):  # else another run has just removed it
                backups.unreadable.append(name)
    return backups


def has_intact_marker(place: Place) -> bool:
    """False: the file that marks a destination is missing or damaged, and may be written.

    Raises Unavailable; BackupDamaged when the destination holds something else than backups of this format.
    """
    head = place.get(form.HEAD)
    if head == form.HEAD_BYTES:
        return True
    if head is not None and _ANY_HEAD.fullmatch(head):  # one flipped bit gives another number too
        backups = backups_in(place)
        if backups.newer or not backups.readable:
            raise NewerBackup(Message("backups.other-release", file=form.HEAD, head=repr(head[:40])))
    others = [name for name in place.names("") if name != form.HEAD and not name.startswith(form.LOCKS)]
    if others and not any(map(form.is_backup_file, others)):
        raise BackupDamaged(Message("backups.other-files"))
    return False


def rows_in(place: Place, names: Iterable[str]) -> Iterator[Row]:
    """The rows of these files of a manifest. Raises Unavailable, BackupDamaged."""
    for name in names:
        yield from form.read_chunk(name, files.read_either(place, form.place(form.ROWS, name)))


def needed_blobs(
    place: Place, manifests: Sequence[Manifest], renew: Renew, unreadable: set[str], *more: Iterable[BlobRef]
) -> Iterator[BlobRef]:
    """What any of these backups names, and `more`, by digest. Raises Unavailable.

    Row files that may name further blobs and cannot be read are added to `unreadable`.
    """
    seen, runs = set[str](), []
    for manifest in manifests:
        runs.append(_blobs_in(place, [name for name in manifest.rows if name not in seen], renew, unreadable))
        seen.update(manifest.rows)  # backups share most of their rows: these are read once
    in_order = merge(*runs, *more, key=lambda blob: blob.digest)
    return (next(same) for _, same in groupby(in_order, key=lambda blob: blob.digest))


def _blobs_in(place: Place, names: Sequence[str], renew: Renew, unreadable: set[str]) -> Iterator[BlobRef]:
    """The blobs that these row files name. The files are in order, so those of other tables are not read."""

    def last_table(name: str) -> bytes:
        rows = readable_rows(place, name)
        return keys.REFERENCES if rows is None else rows[-1][0][:1]  # when in doubt, begin earlier

    for name in names[bisect_left(names, keys.REFERENCES, key=last_table) :]:
        renew()
        rows = readable_rows(place, name)
        if rows is None:
            unreadable.add(name)
        for key, row in rows or ():
            if key[:1] > keys.REFERENCES:
                return
            if key[:1] == keys.REFERENCES:
                yield references.blob_of(key, row)[0]


def readable_rows(place: Place, name: str) -> list[Row] | None:
    """The rows of one file. None: it has no intact copy. Raises Unavailable."""
    try:
        return list(rows_in(place, [name]))
    except BackupDamaged:
        return None
