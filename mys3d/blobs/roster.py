"""Which directories a node has, and which id was used at which path.

Invariant: an empty mount point is never filled by mistake: the roster says which identity should be there. Only a
directory that vanished from inside the data directory may count as wiped. What an operator added or removed counts for
more than the configuration. A roster without such changes keeps format 1, which older releases read.
"""

import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.blobs import identity
from mys3d.blobs.volume import list_volumes
from mys3d.config import BlobsFolder
from mys3d.disks import devices
from mys3d.disks.backing import backing_of
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Files, exists, nearest_existing
from mys3d.messages import Message
from mys3d.runtime.decoding import decode_json

NAME: Final = "directories.json"
FORMAT: Final = 2
BLOBS: Final = "blobs"  # the usual name of a directory for blobs, within the one that an operator names


class _Stored(msgspec.Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    format: int
    directories: dict[str, str]  # path -> directory id
    added: dict[str, int | None] = {}  # path -> capacity
    removed: dict[str, str] = {}  # path -> the id that it had; empty: none
    leaving: tuple[str, ...] = ()  # ids


class Absent(Unavailable):
    """This path should hold a directory of this node, and does not now."""


def folders_of(configured: Sequence[BlobsFolder], files: Files) -> tuple[BlobsFolder, ...]:
    """The directories of a node, without opening them. Raises Unavailable when the roster cannot be read."""
    return Roster(files).folders(configured)


def is_same_place(one: Path, other: Path) -> bool:
    """True if both name one directory for blobs: /d2 also stands for /d2/blobs. Follows links."""
    first, second = Path(os.path.realpath(one)), Path(os.path.realpath(other))
    return first in (second, second / BLOBS) or second == first / BLOBS


class Roster:
    """The file of that name. Methods that change it wait for the disk, and raise OSError."""

    def __init__(self, files: Files | None) -> None:
        """`files`: None: earlier starts are not remembered. Raises Unavailable when the file cannot be read."""
        self._files: Final = files
        self._stored = _Stored(1, {}) if files is None else _load(files)

    def folders(self, configured: Sequence[BlobsFolder]) -> tuple[BlobsFolder, ...]:
        """Those that are configured and were not removed, then those that were added."""
        added = {Path(path): capacity for path, capacity in self._stored.added.items()}
        found: list[BlobsFolder] = []
        for folder in configured:
            twin = next((path for path in added if is_same_place(path, folder.path)), None)
            if twin is not None:
                capacity = added.pop(twin)
                found.append(BlobsFolder(twin, folder.capacity_bytes or capacity))
            elif self.removed_at(folder.path) is None:
                found.append(folder)
        return (*found, *(BlobsFolder(path, capacity) for path, capacity in added.items()))

    def keep_left_out(self, configured: Sequence[BlobsFolder]) -> list[Path]:
        """Save the directories with blobs that are no longer configured as added ones, and return them."""
        kept = self._left_out(configured)
        if kept:
            self._write(replace(self._stored, added=self._stored.added | dict.fromkeys(map(str, kept))))
        return kept

    def _left_out(self, configured: Sequence[BlobsFolder]) -> list[Path]:
        named = [*(folder.path for folder in configured), *map(Path, self._stored.added)]
        unnamed = [path for path in map(Path, self._stored.directories) if path not in named]
        kept = [path for path in unnamed if identity.directory_of(path) == self.id_at(path)]
        named_ids = set(map(identity.directory_of, named)) if kept else set()
        return [path for path in kept if self.id_at(path) not in named_ids and _has_volumes(path)]

    def relocate(self, present: Mapping[Path, bytes], configured: Sequence[BlobsFolder]) -> None:
        """Save the paths at which the directories were found, and forget the paths that they have left.

        A missing directory is expected at its old path if that is free and still named. Otherwise it is expected at
        a path that is named and empty, which is probably its mount point, and must not become a new directory.
        """
        stored, named = self._stored, [str(folder.path) for folder in configured]
        before = {each: path for path, each in stored.directories.items()}
        now = {each.hex(): str(path) for path, each in present.items() if each.hex() in before}
        if all(before[each] == path for each, path in now.items()):
            return
        vacant = [str(each.path) for each in self.folders(configured) if each.path not in present]
        missing = {each: path for each, path in before.items() if each not in now}
        vacant = [path for path in vacant if path not in missing.values()]
        for each, path in missing.items():
            is_taken = path in now.values()
            choices = (
                vacant if is_taken else [one for one in vacant if one not in stored.directories and path not in named]
            )
            if choices or is_taken:
                now[each] = next(one for one in (*choices, *stored.directories) if one not in now.values())
                vacant = [one for one in vacant if one != now[each]]
            else:
                now[each] = path
        added = {
            path: stored.added.get(before[each])
            for each, path in now.items()
            if before[each] in stored.added or (path != before[each] and path not in named)
        }
        removed = stored.removed | {path: "" for path in stored.directories if path in named}
        removed = {path: each for path, each in removed.items() if path not in now.values()}
        removed = dict(list(removed.items())[-limits.directories_removed_max :])
        self._write(
            replace(stored, directories={path: each for each, path in now.items()}, added=added, removed=removed)
        )

    def directories(self) -> dict[Path, bytes]:
        """The id of each directory that the node has used and not removed, by its path."""
        return {Path(path): bytes.fromhex(each) for path, each in self._stored.directories.items()}

    def is_empty(self) -> bool:
        """True until the directories of the first start have been opened."""
        return not self._stored.directories

    def knows(self, path: Path) -> bool:
        """True if `path` names one of the directories, in service or not."""
        return any(is_same_place(Path(each), path) for each in self._stored.directories)

    def removed_at(self, path: Path) -> Path | None:
        """The removed directory that `path` names."""
        return next((Path(each) for each in self._stored.removed if is_same_place(Path(each), path)), None)

    def removed(self) -> frozenset[str]:
        """The paths of the directories that were removed lately, without those that a directory has only moved from."""
        return frozenset(path for path, each in self._stored.removed.items() if each)

    def id_at(self, folder: Path) -> bytes | None:
        known = self._stored.directories.get(str(folder))
        return None if known is None else bytes.fromhex(known)

    def path_of(self, directory_id: bytes) -> Path | None:
        return next((Path(path) for path, each in self._stored.directories.items() if each == directory_id.hex()), None)

    def was_removed(self, directory_id: bytes) -> bool:
        return directory_id.hex() in self._stored.removed.values()

    def is_leaving(self, directory_id: bytes) -> bool:
        return directory_id.hex() in self._stored.leaving

    def expected(self, folder: Path, folders: Sequence[Path], data: Path | None) -> bytes | None:
        """The id of the directory to open at `folder`, one of `folders`. None: any, or it may be created.

        `data`: the directory in which a vanished one counts as wiped. Raises Absent, OSError.
        """
        known, found = self.id_at(folder), identity.directory_of(folder)
        home = None if found is None else self.path_of(found)
        if home is not None and known != found:  # mount points were swapped
            if home in folders and identity.directory_of(home) == found:
                raise Absent(Message("blobs.absent-duplicate", other=home))
            return found
        if identity.is_there(folder):
            return known
        if known is None:
            if (point := devices.missing_mount(folder)) is not None:
                raise Absent(Message("blobs.absent-unmounted", point=point))
            return None
        if data is not None and _is_wiped(folder, data):
            return None
        if backing_of(Path(os.path.realpath(folder))).misses_later_mounts:
            raise Absent(Message("hosts.absent-bind-mount"))
        raise Absent(Message("blobs.absent-empty"))

    def remember(self, present: Mapping[Path, bytes], absent: Sequence[Path]) -> None:
        """Save the directories in use and those that are absent now; drop paths that are not configured any more.

        An absent path whose directory is in use elsewhere now stands for the one that was there before.
        """
        before, added = self._stored.directories, dict(self._stored.added)
        known = {str(path): directory_id.hex() for path, directory_id in present.items()}
        in_use = list(known.values())
        displaced = [before[path] for path in known if path in before and before[path] not in in_use]
        for path in (str(path) for path in absent if str(path) in before):
            if before[path] not in in_use:
                known[path] = before[path]
            elif displaced:
                known[path] = displaced.pop(0)
            elif path in added:
                del added[path]
            else:
                known[path] = before[path]
        self._write(replace(self._stored, directories=known, added=added))

    def forget(self, folder: Path) -> None:
        """Drop the id of `folder` before it is created again, in case that start does not finish."""
        known = {path: each for path, each in self._stored.directories.items() if path != str(folder)}
        self._write(replace(self._stored, directories=known))

    def change(
        self,
        *,
        new: tuple[BlobsFolder, bytes] | None = None,
        removed: Path | None = None,
        leaving: Mapping[bytes, bool] | None = None,
    ) -> None:
        """Save in one step a new directory with its id, one that is gone, and which ids are leaving or not."""
        stored = self._stored
        known, added, gone = dict(stored.directories), dict(stored.added), dict(stored.removed)
        if removed is not None:
            added.pop(str(removed), None)
            gone[str(removed)] = known.pop(str(removed), "")
        if new is not None:
            path = str(new[0].path)
            if path not in known:  # else it is replaced where it is
                added[path] = new[0].capacity_bytes
            known[path] = new[1].hex()
            gone.pop(path, None)
        marks = dict.fromkeys(stored.leaving, True) | {each.hex(): mark for each, mark in (leaving or {}).items()}
        gone = dict(list(gone.items())[-limits.directories_removed_max :])
        self._write(_Stored(FORMAT, known, added, gone, tuple(each for each, mark in marks.items() if mark)))

    def _write(self, stored: _Stored) -> None:
        leaving = tuple(each for each in stored.leaving if each in stored.directories.values())
        stored = replace(stored, leaving=leaving, format=FORMAT if stored.added or stored.removed or leaving else 1)
        if stored != self._stored and self._files is not None:
            self._files.write(NAME, msgspec.json.format(msgspec.json.encode(stored)) + b"\n")
        self._stored = stored


def _is_wiped(folder: Path, data: Path) -> bool:
    """True if it vanished from the data directory, and not with a disk that was mounted in there. Raises OSError."""
    if not folder.is_relative_to(data) or exists(folder) or devices.missing_mount(folder) is not None:
        return False
    around = nearest_existing(folder)
    return not around.parent.is_relative_to(data) or bool(os.listdir(around))


def _has_volumes(folder: Path) -> bool:
    try:
        return bool(list_volumes(folder))
    except OSError:
        return True  # opening it reports the error


def _load(files: Files) -> _Stored:
    try:
        stored = decode_json(files.read(NAME), _Stored)
        directories = {folder: bytes.fromhex(known).hex() for folder, known in stored.directories.items()}
    except FileNotFoundError:
        return _Stored(1, {})
    except OSError as error:
        raise Unavailable(f"{NAME} of this node cannot be read: {error}") from error
    except (msgspec.DecodeError, ValueError) as error:
        raise Unavailable(Message("disks.damaged-list", path=files.locate(NAME), error=str(error))) from error
    if not 1 <= stored.format <= FORMAT:
        raise Unavailable(f"{NAME} of this node has format {stored.format}, this program reads up to {FORMAT}")
    return replace(stored, directories=directories)
