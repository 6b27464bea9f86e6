"""How much of the disk the records of each volume take, live or dead.        Floor: blobs (driver).

Called by: blobs.storage.
Law: a volume takes its whole length, unless its file system is known to free the blocks of a hole. `st_blocks` does not
prove that: btrfs leaves a hole out of it, and still keeps the extent for as long as any byte of it is in use.
Source: fs/btrfs/extent-tree.c.
"""

import threading
from typing import Final


class Footprint:
    """Bytes of records by volume, without the holes that are free. May be used by any thread."""

    def __init__(self) -> None:
        self.total_bytes = 0
        self._taken: Final[dict[int, int]] = {}
        self._lock: Final = threading.Lock()

    def of(self, number: int) -> int:
        return self._taken.get(number, 0)

    def add(self, number: int, bytes_count: int) -> None:
        """Count appended bytes, or with a negative number freed ones."""
        with self._lock:
            before = self.of(number)
            self._taken[number] = max(0, before + bytes_count)
            self.total_bytes += self._taken[number] - before

    def drop(self, number: int) -> None:
        with self._lock:
            self.total_bytes -= self._taken.pop(number, 0)
