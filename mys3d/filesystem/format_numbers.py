"""Changes the one-digit `format` of a JSON file in place.

Invariant: one byte is overwritten. A crash leaves either format, a lock stays on its inode, and a full disk needs no
room. Source: docs/decisions/0128-old-software-cannot-open-new-disks.md.
"""

import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from mys3d.filesystem.durable import sync_data

_DIGIT: Final = re.compile(rb'"format"\s*:\s*(\d)\b')


def format_in(text: bytes) -> int | None:
    found = _DIGIT.search(text)
    return None if found is None else int(found[1])


def renumbered(text: bytes, changes: Mapping[int, int]) -> bytes:
    """`changes`: the new format for each old one. Any other text stays as it is."""
    found = _DIGIT.search(text)
    if found is None or int(found[1]) not in changes:
        return text
    return b"%s%d%s" % (text[: found.start(1)], changes[int(found[1])], text[found.end(1) :])


def renumber(fd: int, changes: Mapping[int, int]) -> None:
    """As `renumbered`, durably. The sync also covers a change whose process crashed before its own. Raises OSError."""
    found = _DIGIT.search(os.pread(fd, os.fstat(fd).st_size, 0))
    if found is not None and int(found[1]) in changes:
        os.pwrite(fd, b"%d" % changes[int(found[1])], found.start(1))
    sync_data(fd)


def renumber_file(path: Path, changes: Mapping[int, int]) -> None:
    """Creates no file. Raises OSError."""
    fd = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    try:
        renumber(fd, changes)
    finally:
        os.close(fd)
