"""Which disk a directory lies on.        Floor: ground. Called by: blobs, node.

Law: directories on one file system are on the same disk.
"""

import os
from pathlib import Path


def disk_of(path: Path) -> str:
    """A name for the disk that `path` lies on, or would lie on. It may change when the machine restarts.

    Raises OSError.
    """
    existing = next(place for place in (path, *path.parents) if place.exists())
    return str(os.stat(existing).st_dev)
