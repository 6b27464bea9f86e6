"""Takes back the directories whose disks are mounted only after the start.

Invariant: an empty mount point is only read. A directory is opened once its id is the one that the roster expects at
that path, and the node has no objection to it. One that was there and could not be used, or that failed while the node
was running, waits for an operator: its disk may be dying.
"""

from pathlib import Path

import trio

from mys3d import limits
from mys3d.blobs import identity
from mys3d.blobs.directories import BlobDirectories
from mys3d.disks.states import AWAITED, Event
from mys3d.errors import Unavailable
from mys3d.messages import Message


async def take_back_late_disks(directories: BlobDirectories) -> None:
    """Returns when no directory is awaited any more."""
    async with trio.open_nursery() as nursery:
        for path in sorted(directories.absent.in_state(*AWAITED)):
            nursery.start_soon(_await_disk, directories, path)


async def _await_disk(directories: BlobDirectories, path: Path) -> None:
    """Each path has its own task, because looking at an automount of a dead disk blocks for a long time."""
    seen = None
    while path in directories.absent.in_state(*AWAITED):
        await trio.sleep(limits.disk_probe_seconds)
        found = await trio.to_thread.run_sync(identity.directory_of, path, abandon_on_cancel=True)
        if found is not None and found != seen:
            async with directories.changing:
                with trio.CancelScope(shield=True):
                    await _take_back(directories, path, found)
        seen = found


async def _take_back(directories: BlobDirectories, path: Path, found: bytes) -> None:
    expected = directories.roster.id_at(path)
    if path not in directories.absent.in_state(*AWAITED) or expected is None:
        return  # an operator has replaced or removed it meanwhile
    try:
        if found != expected:
            raise Unavailable(Message("blobs.wrong-disk", path=path, found=found.hex(), expected=expected.hex()))
        if twin := next((directory for directory in directories.each if directory.id == found), None):
            raise Unavailable(Message("blobs.absent-duplicate", other=twin.folder))
        await trio.to_thread.run_sync(_check_owner, directories, path)
    except (Unavailable, OSError) as error:
        directories.refuse(path, Event.REFUSED, error)
        return
    await directories.open_again(path, expected)


def _check_owner(directories: BlobDirectories, path: Path) -> None:
    """Opening checks the stamp. Waits for the disk. Raises Unavailable, OSError."""
    if other := directories.hardware.other_node_at(path):
        raise Unavailable(Message("disks.other-node", path=path, node=other))
    if directories.owner is not None and directories.owner.has_unknown_writes(path):
        raise Unavailable(Message("blobs.of-other-copy", path=path))
