"""Which directory holds the registry's rows.        Floor: driver. Called by: generations, node.

`registry/GENERATION` names one directory beside it, `g-<number>`: the current store. Law: that file is replaced
atomically and is on disk before anything relies on it; anything else with one of our names is left over from a crash
and is removed at open. A store that an earlier release kept directly in `registry/` is adopted by hard links,
completely or not at all.
"""

import errno
import os
import re
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from mys3d.consensus.store_faults import StoreDamaged
from mys3d.filesystem.durable import exists, sync_folder, write_aside
from mys3d.filesystem.own_files import ROCKSDB_FILES

FILE_NAME: Final = "GENERATION"
INCOMING_PREFIX: Final = "incoming-"  # a snapshot that is being received
CHECKPOINT_PREFIX: Final = "checkpoint-"  # a frozen copy that is being sent
_NEW_FILE_NAME: Final = FILE_NAME + ".new"
_HEAD: Final = "mys3d registry 1 "  # format 1, then the name
_ROCKSDB_FILE: Final = "CURRENT"  # the file that RocksDB opens first
_GENERATION: Final = re.compile(r"g-(\d{8})")
_COPY: Final = re.compile(rf"({INCOMING_PREFIX}|{CHECKPOINT_PREFIX})\d+(\.tmp)?")  # RocksDB writes a checkpoint as .tmp
# Releases up to 0.12 take an unknown GENERATION for damage, and move the rows away. These three stop them before that.
_BAR_FILE: Final = "checkpoint-needs-0.14"  # their open fails when it tries to remove this as a directory
_BAR_LINK: Final = "0.dbtmp"  # the first entry that 0.12 deletes when it replaces a mirror, which fails for a link
_BAR_TARGET: Final = "needs-0.14"  # an empty directory, because a copy may follow the link
_NO_LINKS: Final = (errno.EPERM, errno.ENOTSUP, errno.ENOSYS)


class GenerationFiles(msgspec.Struct, frozen=True):
    """The directories of one registry path."""

    path: Path

    def open(self, *, may_create: bool = True) -> str:
        """Return the name of the current generation, adopted or new, and remove leftovers.

        Raises StoreDamaged. The directory itself may be missing: then its store was lost, or never created.
        Without `may_create` that raises OSError.
        """
        if may_create:
            self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        sync_folder(self.path.parent)
        name = self.current() or self._begin()
        others = self._generations()
        if others and name not in others:
            raise StoreDamaged(f"{self.path / FILE_NAME} names {name}, but {', '.join(others)} is there")
        self._remove_leftovers(name)
        return name

    def current(self) -> str | None:
        """Return the name in GENERATION, None without that file. Raises StoreDamaged."""
        file = self.path / FILE_NAME
        if not exists(file):
            return None
        text = file.read_bytes().decode("latin-1")  # accepts any byte, since one may be corrupt
        name = text.removeprefix(_HEAD).removesuffix("\n")
        if not text.startswith(_HEAD) or _GENERATION.fullmatch(name) is None:
            raise StoreDamaged(f"{file}: expected {_HEAD}g-NUMBER, found {text[:80]!r}")
        return name

    def has_store(self) -> bool:
        """False: opening it would begin an empty store. Raises StoreDamaged."""
        name = self.current()
        if name is None:
            return bool(self.entries())
        return exists(self.directory(name) / _ROCKSDB_FILE)

    def check(self, name: str) -> None:
        """Raise OSError when the files that name the store `name` are gone."""
        for path in (self.path / FILE_NAME, self.directory(name) / _ROCKSDB_FILE):
            path.stat()

    def _generations(self) -> list[str]:
        return sorted(entry.name for entry in self.path.iterdir() if _GENERATION.fullmatch(entry.name))

    def others(self, name: str) -> list[Path]:
        """The directories with rows beside the generation `name`: other generations, and snapshots."""
        entries = sorted(entry for entry in self.path.iterdir() if entry.name != name)
        return [entry for entry in entries if _GENERATION.fullmatch(entry.name) or _COPY.fullmatch(entry.name)]

    def entries(self) -> list[Path]:
        """Everything of the registry that lies here, in either layout; nothing if the directory is missing."""
        if not exists(self.path):
            return []
        files = [each for each in self.path.iterdir() if each.name in (FILE_NAME, _NEW_FILE_NAME)]
        return [*sorted(files), *self._first_layout(), *self.others("")]

    def _first_layout(self) -> list[Path]:
        """The files of a store that lies directly in this directory. Those that prove it come last: without
        them, a file such as `2025.log` is somebody else's."""
        files = [each for each in self.path.iterdir() if ROCKSDB_FILES.fullmatch(each.name) and each.name != _BAR_LINK]
        proofs = [each for each in files if each.name.startswith((_ROCKSDB_FILE, "MANIFEST-"))]
        return sorted(files, key=lambda each: (each in proofs, each.name)) if proofs else []

    def bar_older_software(self, *, has_mirrors: bool) -> None:
        """Keep releases before 0.14 out of a separate registry, which a clone's settings also name. Raises OSError.

        LIMIT: with mirrors, a file system without links gets no bar, since 0.12 would delete rows that it cannot open.
        It then opens them, and refuses their level.
        """
        link, file = self.path / _BAR_LINK, self.path / _BAR_FILE
        if has_mirrors and not link.is_symlink():
            (self.path / _BAR_TARGET).mkdir(mode=0o700, exist_ok=True)
            if exists(link):
                link.rmdir()  # a copy has followed it
            try:
                link.symlink_to(_BAR_TARGET)
            except OSError as error:
                if error.errno not in _NO_LINKS:
                    raise
                file.unlink(missing_ok=True)
                return
            sync_folder(self.path)
        if not exists(file):
            file.touch(mode=0o600)
            sync_folder(self.path)

    def directory(self, name: str) -> Path:
        return self.path / name

    def next_name(self) -> str:
        """A name that no generation in this directory has."""
        numbers = [int(found[1]) for entry in self.path.iterdir() if (found := _GENERATION.fullmatch(entry.name))]
        return f"g-{max(numbers, default=0) + 1:08d}"

    def promote(self, source: Path, name: str) -> Path:
        """Give a complete, synced directory the name of a generation. It is not the current one yet."""
        target = self.directory(name)
        source.rename(target)
        sync_folder(self.path)
        return target

    def switch(self, name: str) -> None:
        """Make `name` the current generation, durably."""
        write_aside(self.path / FILE_NAME, f"{_HEAD}{name}\n".encode())

    def remove(self, directory: Path) -> None:
        """Remove a directory that is not current. Raises OSError: some of it is left, try again."""
        remove_files(directory, os.listdir(directory))
        directory.rmdir()

    def _begin(self) -> str:
        """Without GENERATION: adopt a store of the earlier layout, or name the first generation."""
        found = self._generations()
        if not exists(self.path / _ROCKSDB_FILE):
            if found:
                raise StoreDamaged(f"{self.path / FILE_NAME} is missing, but {', '.join(found)} is there")
            name = self.next_name()
            self.switch(name)
            return name
        for leftover in found:  # an adoption that was cut short
            self.remove(self.directory(leftover))
        name = self.next_name()
        self._adopt(self.directory(name))
        self.switch(name)
        return name

    def _adopt(self, directory: Path) -> None:
        directory.mkdir(mode=0o700)
        for entry in self._first_layout():
            os.link(entry, directory / entry.name)
        sync_folder(directory)
        sync_folder(self.path)

    def _remove_leftovers(self, name: str) -> None:
        """Remove everything of ours except the current store; files here are those of an adopted store."""
        for directory in self.others(name):
            self.remove(directory)
        (self.path / _NEW_FILE_NAME).unlink(missing_ok=True)
        for entry in self._first_layout():
            entry.unlink()


def remove_files(directory: Path, names: Iterable[str]) -> None:
    """Remove files of a store. A store that was just closed may still remove some of them itself."""
    for name in names:
        with suppress(FileNotFoundError):
            (directory / name).unlink()
