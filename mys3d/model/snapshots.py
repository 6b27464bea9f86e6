"""Snapshots of a bucket.        Floor: model (pure). Called by: registry, operations, admin.

Law: a snapshot has the current objects of its bucket at one log index, and never changes.
"""

import re
from typing import Final, NewType

import msgspec

from mys3d import limits
from mys3d.model.names import Instant

SnapshotId = NewType("SnapshotId", int)  # log index of the command that took it
_NAME: Final = re.compile(r"[a-z0-9]+(-[a-z0-9]+)*")


class Snapshot(msgspec.Struct, frozen=True, array_like=True):
    """The row of one snapshot."""

    format: int
    id: SnapshotId
    name: str
    created_at: Instant
    objects_count: int | None = None  # None: the bucket was still being counted
    bytes_count: int | None = None  # of these objects; None: not known, because the bucket had older versions
    schedule: str = ""  # the period whose schedule took it, and will delete it; empty: it stays until it is deleted


def fault_of_name(name: str) -> str:
    """Why a snapshot cannot have this name; empty: it can."""
    if len(name) <= limits.snapshot_name_chars_max and _NAME.fullmatch(name):
        return ""
    most = limits.snapshot_name_chars_max
    return f"a snapshot name has 1 to {most} lower-case letters and digits, with single hyphens between them"
