"""Checks the directory of a backup schedule, which nobody watches.

Invariant: when its disk is not mounted, the run fails. Nothing is written below an empty mount point, or into the
directories of the node.
"""

import errno
import os
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from mys3d.backup.format import BACKUPS, COPIES, DAMAGED, HEAD, HELD, INDEX, LOCKS, PACKS, ROWS
from mys3d.disks import devices
from mys3d.disks.backing import backing_of
from mys3d.errors import Unavailable
from mys3d.filesystem import modes
from mys3d.filesystem.durable import exists, is_directory
from mys3d.messages import Message

_NAMES: Final = {name.rstrip("/") for name in (HEAD, BACKUPS, INDEX, PACKS, ROWS, LOCKS, COPIES, DAMAGED, HELD)}


def accept(
    directory: Path, own: Iterable[Path], given_up: Iterable[Path] = (), *, allows_root_disk: bool
) -> tuple[Path, list[Message]]:
    """Check a new destination, and create it. Return its mount point, and notes for the operator.

    `own`: the directories of the node. `given_up`: those out of service, whose disks may fail or hang.
    Raises Unavailable, OSError.
    """
    real, own = directory.resolve(), [each.resolve() for each in own]
    _refuse_own(real, [*own, *given_up])
    if point := devices.missing_mount(real):
        raise Unavailable(Message("backups.not-mounted", point=point))
    mount = devices.mount_of(real)
    if devices.is_private_tmp(mount):
        raise Unavailable(Message("backups.private-tmp", mount=mount))
    if mount == Path("/") and not allows_root_disk:
        raise Unavailable(Message("backups.root-disk", path=directory))
    real.mkdir(mode=0o700, parents=True, exist_ok=True)
    drives, backing = devices.drives_in(devices.disk_of(real)), backing_of(real)
    is_shared = any(drives & devices.drives_in(devices.disk_of(each)) for each in own)
    is_shared |= any(backing.sas_targets & backing_of(each).sas_targets for each in own)
    is_misplaced = backing.binds_system_disk and not allows_root_disk
    notes = {
        Message("backups.shared-disk", path=directory): is_shared,
        Message("hosts.backup-on-system-disk", path=directory, source=backing.inner_path): is_misplaced,
        Message("hosts.backup-unsynced", path=directory): backing.drops_syncs,
    }
    return mount, [note for note, applies in notes.items() if applies]


def check(directory: Path, mount: Path, own: Iterable[Path], given_up: Iterable[Path] = ()) -> None:
    """Check before a run that a destination is still where `accept` found it. Raises Unavailable, OSError."""
    real = directory.resolve()
    _refuse_own(real, [*(each.resolve() for each in own), *given_up])
    is_marked = exists(real / HEAD) or is_directory(real / BACKUPS)  # this also triggers an automatic mount
    present = devices.mount_of(real)
    if present != mount:
        raise Unavailable(Message("backups.other-mount", path=directory, mount=mount, present=present))
    if not is_marked:
        raise Unavailable(
            Message("backups.directory-emptied" if exists(real) else "backups.directory-gone", path=directory)
        )


def why_denied(directory: Path, error: BaseException | None) -> Message | None:
    """With the command that mends it, if `error` is a refused access to the destination.

    A run has the destination as its working directory, so a relative path is one in there.
    """
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    if not isinstance(error, OSError) or error.errno not in (errno.EACCES, errno.EROFS) or not error.filename:
        return None
    real, denied = Path(os.path.realpath(directory)), Path(os.path.realpath(directory / os.fsdecode(error.filename)))
    if not (denied.is_relative_to(real) or real.is_relative_to(denied)):
        return None
    user = modes.account_name()
    if closed := next((each for each in real.parents if os.path.isdir(each) and not os.access(each, os.X_OK)), None):
        if modes.is_of_system(closed):
            return Message("backups.parent-private", user=user, path=closed)
        return Message("backups.parent-closed", user=user, path=closed)
    if error.errno == errno.EROFS or not _holds_only_backups(real):
        return modes.why_unwritable(real)
    return Message("backups.of-other-account", user=user, path=real)


def _holds_only_backups(real: Path) -> bool:
    """False if that cannot be seen. A recursive change of the owner cannot be undone."""
    try:
        names = {name.removesuffix(".new") for name in os.listdir(real)} - {"lost+found"}
    except OSError:
        return False
    return HEAD in names and names <= _NAMES and not modes.is_of_system(real)


def _refuse_own(real: Path, own: list[Path]) -> None:
    if inside := next((each for each in own if real.is_relative_to(each)), None):
        raise Unavailable(Message("backups.inside-node", path=real, own=inside))
