"""Walk a tree of directories in the order of its keys.        Floor: importer. Called by: xl, fs.

Law: whatever cannot be listed appears as a key with an obstacle, and is never left out.
The order of keys is not that of names: "a" < "a-b" < "a/" < "a/b". So a directory waits until its turn has come.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from mys3d import limits
from mys3d.importer.source import Unreadable
from mys3d.importer.volume.files import Directory, in_order
from mys3d.importer.volume.stored import StoredKey
from mys3d.messages import Message

_REPLACEMENT: Final = "\ufffd".encode()  # stands for bytes of a name that are not UTF-8
_LAST_CHARACTER: Final = "\U0010ffff".encode()


@dataclass(slots=True)
class Walk:
    # The last segments of the keys that a directory may hold. Those of directory objects end in a slash.
    segments: Callable[[Directory], Iterable[bytes]]
    # For a directory, a segment and its whole key: what is stored there, and whether there may be keys below it.
    visit: Callable[[Directory, bytes, bytes], tuple[StoredKey | None, bool]]
    after: bytes
    _last: StoredKey | None = None

    def keys(self, directory: Directory, prefix: bytes = b"") -> Iterator[StoredKey]:
        """Raises Unreadable if this directory itself cannot be listed."""
        waiting: list[bytes] = []  # directories, the next one last
        for segment in in_order(lambda: self._relevant(directory, prefix)):
            while waiting and waiting[-1] + b"/" < segment:
                yield from self._below(directory, waiting.pop(), prefix)
            stored, has_children = None, not segment.endswith(b"/")
            if prefix + segment > self.after:
                stored, has_children = self._visit(directory, segment, prefix + segment)
            if stored is not None:
                self._last = stored
                yield stored
            if has_children:
                waiting.append(segment)
        while waiting:
            yield from self._below(directory, waiting.pop(), prefix)

    def _relevant(self, directory: Directory, prefix: bytes) -> Iterable[bytes]:
        """Leave out the segments whose keys are all at or below `after`."""
        segments = (
            name if name.isascii() else name.decode(errors="replace").encode() for name in self.segments(directory)
        )
        if not self.after.startswith(prefix):
            return segments
        rest = self.after[len(prefix) :]
        return (name for name in segments if name + b"/" > rest or rest.startswith(name + b"/"))

    def _visit(self, directory: Directory, segment: bytes, key: bytes) -> tuple[StoredKey | None, bool]:
        if len(key) > limits.key_bytes_max or len(directory.names) > limits.minio_depth_max:
            return unreadable(key, str(Message("import_volume.path-too-long"))), False
        try:
            stored, has_children = self.visit(directory, segment, key)
        except Unreadable as error:
            return unreadable(key, str(error)), False
        if stored is None and not has_children and _REPLACEMENT in segment and not segment.endswith(b"/"):
            return unreadable(key, str(Message("import_volume.not-utf8"))), False
        return stored, has_children

    def _below(self, directory: Directory, name: bytes, prefix: bytes) -> Iterator[StoredKey]:
        prefix += name + b"/"
        try:
            child = directory.child(name)
            if child is not None:
                with child:
                    yield from self.keys(child, prefix)
        except Unreadable as error:
            if self._last != unreadable(prefix, str(error)):
                # Keys must ascend, also if some of this directory have been returned.
                is_begun = max(self.after, self._last.key.encode() if self._last else b"") >= prefix
                self._last = unreadable(prefix + _LAST_CHARACTER * is_begun, str(error))
                yield self._last


def unreadable(key: bytes, obstacle: str) -> StoredKey:
    return StoredKey(key.decode(), obstacle=obstacle)
