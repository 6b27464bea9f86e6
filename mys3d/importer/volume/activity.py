"""Tells whether a MinIO has run on a volume, from the few files that it writes at each start and while it runs.

Invariant: no bucket is walked. All functions block, and run in a thread.
Source: docs/formats/minio-volume.md.
"""

import fcntl
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

from blake3 import blake3

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.importer.source import Unreadable
from mys3d.importer.volume.files import SYSTEM, Directory, Names, failure
from mys3d.messages import Message
from mys3d.model.names import Instant

# The scratch directory, and the results of the scanner. A probe of the drive rewrites a file in the former.
_HEARTBEATS: Final = ((b"tmp",), (b"tmp", b".trash"), (b"buckets", b".usage.json"), (b"buckets", b".bloomcycle.bin"))


class Activity(NamedTuple):
    digest: str  # it changes whenever MinIO starts or writes; empty: the directory is no longer a volume of MinIO
    written_at: Instant  # when it last did


def activity_of(path: Path) -> Activity:
    """Raises Unavailable."""
    try:
        with Directory.top(path) as top:
            return activity_in(top)
    except OSError as error:
        raise Unavailable(*failure(error, str(path)).args) from error
    except Unreadable as error:
        raise Unavailable(*error.args) from error


def clock_warning(path: Path, now: Instant) -> Message | None:
    """An import dates no version later than now, and lifecycle rules count from there. Raises Unavailable."""
    behind_ms = activity_of(path).written_at - now
    if behind_ms <= limits.request_skew_ms:
        return None
    return Message("import_volume.clock-behind", path=path, seconds=behind_ms // 1000, system=path / SYSTEM.decode())


def activity_in(top: Directory) -> Activity:
    """Raises Unreadable."""
    with top.below([SYSTEM]) as system:
        if system is None:
            return Activity("", Instant(0))
        with system.below([b"tmp"]) as scratch:
            names = [name for name, _ in islice(scratch.entries(), limits.minio_batch_keys)] if scratch else []
        paths = (*_HEARTBEATS, *((b"tmp", name) for name in sorted(names)))
        times = [_modified_ns(system, each) for each in paths]
    return Activity(blake3(repr((paths, times)).encode()).hexdigest(16), Instant(max(times) // 1_000_000))


def _modified_ns(system: Directory, path: Names) -> int:
    with system.below(path[:-1]) as directory:
        status = directory and directory.status(path[-1])
    return status.st_mtime_ns if status else 0


def is_locked(path: Path) -> bool:
    """True if a process holds format.json, as a MinIO of the format `fs` does while it runs."""
    try:
        with (path / SYSTEM.decode() / "format.json").open("rb") as file:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:  # other errors prove nothing, and reading the volume reports them
        return isinstance(error, BlockingIOError)
    return False
