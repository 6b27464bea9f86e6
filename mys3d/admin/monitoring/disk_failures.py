"""Tells what has happened to a disk from the cause that its node reports.

Invariant: this only chooses words and advice. It needs nothing but the cause, so it works for older nodes too.
"""

import enum
import errno
from typing import Final

from mys3d.messages import Message
from mys3d.messages.adapter import error_number_in


class Failure(enum.Enum):
    """The value is the id of the clause that describes it."""

    MISSING = "plain_problems.missing"
    BEHIND_BIND_MOUNT = "plain_problems.behind-bind-mount"
    ERRORS = "plain_problems.errors"
    READ_ONLY = "plain_problems.read-only"
    HUNG = "plain_problems.hung"
    DAMAGED = "plain_problems.damaged"
    FOREIGN = "plain_problems.foreign"
    NO_SPACE = "plain_problems.no-space"
    DENIED = "plain_problems.denied"
    REOPENING = "plain_problems.reopening"
    UNKNOWN = "plain_problems.unusable"


_NAMES_OF_ERRORS: Final = {
    Failure.MISSING: ("ENOENT", "ENOTDIR"),
    Failure.ERRORS: ("EIO", "ENXIO", "ENODEV", "EREMOTEIO", "ENOMEDIUM", "ENOTCONN", "ESHUTDOWN"),
    Failure.READ_ONLY: ("EROFS",),
    Failure.HUNG: ("ETIMEDOUT",),
    Failure.DAMAGED: ("EUCLEAN", "EBADMSG"),
    Failure.FOREIGN: ("ESTALE",),
    Failure.NO_SPACE: ("ENOSPC", "EDQUOT"),
    Failure.DENIED: ("EACCES", "EPERM"),
    Failure.REOPENING: ("EMFILE", "ENFILE"),
}
_BY_NUMBER: Final = {  # some of these exist only on Linux
    getattr(errno, name): failure
    for failure, names in _NAMES_OF_ERRORS.items()
    for name in names
    if hasattr(errno, name)
}
_CAUSES: Final = {
    Failure.REOPENING: ("blobs.reopening", "blobs.reopens-soon"),
    Failure.BEHIND_BIND_MOUNT: ("hosts.absent-bind-mount", "hosts.registry-bind-mount"),
    Failure.MISSING: (
        "blobs.absent-empty", "blobs.absent-unmounted", "metadata_disks.lost-empty", "metadata_disks.mount-registry",
        "metadata_disks.unmounted",
    ),
    Failure.HUNG: (
        "blobs.hung", "blobs.stalled", "blobs.not-responding", "metadata_disks.lost-hung", "metadata_disks.lost-slow",
        "metadata_disks.lost-stalled", "metadata_disks.still-open",
    ),
    Failure.DAMAGED: (
        "blobs.much-damage", "blobs.damaged-identity", "blobs.index-unreadable", "metadata_disks.damaged",
        "metadata_disks.row-damaged", "metadata_disks.lost-row",
    ),
    Failure.FOREIGN: (
        "blobs.wrong-disk", "blobs.other-cluster", "blobs.absent-duplicate", "blobs.of-other-copy", "blobs.distrusted",
        "blobs.foreign-volume", "disks.other-node", "metadata_disks.lost-to-copy",
    ),
    Failure.NO_SPACE: ("blobs.index-full", "metadata_disks.no-room-for-mirror", "metadata_disks.full"),
}  # fmt: skip


def failure_of(cause: Message) -> Failure:
    """An error of the operating system counts first, because it explains the damage that is found after it."""
    if (number := error_number_in(str(cause), _BY_NUMBER)) is not None:
        return _BY_NUMBER[number]
    return next((failure for failure, ids in _CAUSES.items() if cause.find(*ids)), Failure.UNKNOWN)
