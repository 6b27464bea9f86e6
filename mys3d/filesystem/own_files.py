"""Cleans a folder that may also hold an operator's files.

Invariant: only entries with our names are removed, and a folder only once it is empty.
"""

import errno
import re
from pathlib import Path
from typing import Final

from mys3d.filesystem.durable import list_matching

ROCKSDB_FILES: Final = re.compile(
    r"CURRENT|IDENTITY|LOCK|LOG(\.old\.\d+)?|(MANIFEST|OPTIONS)-\d+(\.dbtmp)?|\d{1,20}\.(sst|log|dbtmp)"
    r"|rocksdict-config\.json"
)
_STAYS: Final = (errno.ENOENT, errno.ENOTEMPTY, errno.EEXIST, errno.ENOTDIR, errno.EBUSY)  # also a link or mount point


def own_in(folder: Path, names: re.Pattern[str]) -> list[Path]:
    """The entries whose names match, sorted by name. A missing folder has none. Raises OSError."""
    return [path for path in list_matching(folder, "*") if names.fullmatch(path.name)]


def remove_own(folder: Path, names: re.Pattern[str]) -> None:
    """Remove the files with these names, and the folder unless something else is in it. Raises OSError."""
    for path in own_in(folder, names):
        path.unlink(missing_ok=True)
    try:
        folder.rmdir()
    except OSError as error:
        if error.errno not in _STAYS:
            raise
