"""The volumes of one directory, with a limited number of open files.        Floor: blobs (driver). Called by:
directory.

Law: a file stays open while its volume is pinned, and may be closed afterwards when too many are open; so a directory
may have any number of volumes. Reads of a removed volume can finish.
"""

import contextlib
import threading
from collections.abc import Iterator
from typing import Final

from mys3d import limits
from mys3d.blobs.volume import SCARCE, Volume


class Shelf:
    """Volumes by number. May be used by any thread."""

    def __init__(self, open_max: int = limits.volumes_open_max) -> None:
        self._open_max: Final = open_max
        self._volumes: Final[dict[int, Volume]] = {}
        self._open: Final[dict[int, Volume]] = {}  # those whose file is open, least recently used first
        self._retired: list[Volume] = []  # removed, but perhaps still pinned
        self._lock: Final = threading.Lock()  # guards all of them, pins and files

    def __getitem__(self, number: int) -> Volume:
        return self._volumes[number]

    def __contains__(self, number: int) -> bool:
        return number in self._volumes

    def numbers(self) -> list[int]:
        with self._lock:
            return sorted(self._volumes)

    def add(self, opened: Volume) -> None:
        """Add a volume whose file is open."""
        with self._lock:
            self._volumes[opened.header.number] = self._open[opened.header.number] = opened
            self._close_surplus(self._open_max)

    def pin_open(self, number: int) -> Volume | None:
        """Like `pin`, but never waits for the disk. None: there is no such volume, or its file is not open now."""
        with self._lock:
            found = self._open.get(number)
            if found is not None:
                found.pins_count += 1
                self._note_use(found)
            return found

    def pin(self, number: int) -> Volume | None:
        """Return a volume to read from. Its file stays open until `unpin`. None: there is no such volume or file.

        Raises OSError if its file cannot be opened.
        """
        with self._lock:
            found = self._volumes.get(number)
            if found is None:
                return None
            found.pins_count += 1
            if found.fd >= 0:
                self._note_use(found)
                return found
        try:
            fd = self._opened(found)  # without the lock: the loop may wait for it
        except OSError as error:
            self.unpin(found)
            if isinstance(error, FileNotFoundError):
                return None
            raise
        with self._lock:
            found.take_file(fd)
            if self._volumes.get(number) is found:  # else it was removed meanwhile
                self._note_use(found)
                self._close_surplus(self._open_max)
        return found

    def unpin(self, found: Volume) -> None:
        with self._lock:
            found.pins_count -= 1

    @contextlib.contextmanager
    def pinned(self, number: int) -> Iterator[Volume]:
        """Pin a volume for the length of a block. Raises OSError."""
        found = self.pin(number)
        if found is None:
            raise FileNotFoundError(f"volume {number} is gone")
        try:
            yield found
        finally:
            self.unpin(found)

    def retire(self, number: int) -> None:
        """Remove a volume. Its file stays open while it is pinned."""
        with self._lock:
            self._open.pop(number, None)
            self._retired.append(self._volumes.pop(number))

    def has_retired(self) -> bool:
        return bool(self._retired)

    def close_retired(self) -> None:
        """Close the removed volumes that are not pinned any more."""
        with self._lock:
            done = [gone for gone in self._retired if gone.pins_count == 0]
            self._retired = [gone for gone in self._retired if gone.pins_count > 0]
        for gone in done:
            gone.close()

    def close(self) -> None:
        """Close all files. The shelf must not be used after this."""
        for found in [*self._open.values(), *self._retired]:
            found.close()
        self._open.clear()

    def _opened(self, pinned: Volume) -> int:
        """Open its file and return the descriptor. If this process has none left, close the unpinned files first."""
        try:
            return pinned.open_again()
        except OSError as error:
            if error.errno not in SCARCE:
                raise
        with self._lock:
            self._close_surplus(0)
        return pinned.open_again()

    def _note_use(self, found: Volume) -> None:
        """Mark an open volume as most recently used. Call it with the lock held."""
        if len(self._volumes) > self._open_max:
            self._open.pop(found.header.number, None)
        self._open[found.header.number] = found

    def _close_surplus(self, open_max: int) -> None:
        """Close the least recently used, unpinned files until `open_max` are open. Call it with the lock held."""
        surplus = len(self._open) - open_max
        if surplus <= 0:
            return
        for found in [found for found in self._open.values() if found.pins_count == 0][:surplus]:
            del self._open[found.header.number]
            found.close()
