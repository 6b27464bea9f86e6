"""A temporary file beside the registry.

Invariant: it has no name, so nothing of it is left after a crash. It takes only a share of the free space, since
journal, registry and blobs may need the same disk.
"""

import os
import tempfile
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.consensus.disk import write_all
from mys3d.errors import Unavailable


class ScratchFile:
    """Implements snapshot.Scratch."""

    def __init__(self, directory: Path, free_bytes: Callable[[Path], int]) -> None:
        """Raises Unavailable."""
        self._directory: Final = directory
        self._free_bytes: Final = free_bytes
        self._length = 0
        # A call that hangs is abandoned. If the file were closed under it, it would go on with a reused descriptor.
        self._in_use: Final = threading.Lock()
        with self._translated():
            self._file: Final = tempfile.TemporaryFile(dir=directory, buffering=0)  # noqa: SIM115 # until `close`

    def append(self, data: bytes) -> None:
        with self._in_use, self._translated():
            free = self._free_bytes(self._directory)
            room = (free + self._length - limits.snapshot_reserve_bytes) // limits.spill_free_divisor
            if self._length + len(data) > room:
                raise Unavailable(f"the disk of {self._directory} has only {free} bytes left")
            write_all(self._file.fileno(), data, self._length)
        self._length += len(data)

    def read(self, start: int, stop: int) -> bytes:
        with self._in_use, self._translated():
            return os.pread(self._file.fileno(), stop - start, start)

    def close(self) -> None:
        with self._in_use, suppress(OSError):  # nothing of it is needed any more
            self._file.close()

    @contextmanager
    def _translated(self) -> Iterator[None]:
        try:
            yield
        except (OSError, ValueError) as error:  # the second: it was closed while this call waited
            raise Unavailable(f"a temporary file in {self._directory} cannot be used: {error}") from error
