"""The restore of a snapshot: its scope, its job, and what blocks it.

Source: docs/decisions/0072-a-restore-rewrites-each-key.md.
"""

import enum

import msgspec

from mys3d import limits
from mys3d.model.authors import Author
from mys3d.model.changes import Requester
from mys3d.model.names import BucketId, Instant
from mys3d.model.snapshots import SnapshotId


class RestoreScope(msgspec.Struct, frozen=True, array_like=True):
    """What a restore is to change."""

    prefix: str = ""
    is_key: bool = False  # the prefix is a whole key
    keeps_new: bool = False  # objects that the snapshot does not have are not deleted
    with_acls: bool = False  # False: no one gets a grant that the key does not have now


class Action(enum.StrEnum):
    """What a restore does with one key. The values are stored."""

    RECREATE = "recreate"  # only the snapshot has it
    REPLACE = "replace"
    DELETE = "delete"  # the snapshot does not have it
    KEEP = "keep"  # nor does it have this one, and the scope keeps it
    UNCHANGED = "unchanged"
    CONFLICT = "conflict"  # it was changed after the restore began, and stays
    SKIP = "skip"  # something blocks it, and the restore continues without it

    @property
    def is_write(self) -> bool:
        return self in (Action.RECREATE, Action.REPLACE, Action.DELETE)


class Amount(msgspec.Struct):
    """Some objects."""

    objects_count: int = 0
    bytes_count: int = 0
    examples: list[str] = []  # keys

    def add(self, key: str, length: int) -> None:
        self.objects_count += 1
        self.bytes_count += length
        if len(self.examples) < limits.restore_examples_max:
            self.examples.append(key)


class Blocker(enum.StrEnum):
    """The values are stored."""

    QUOTA = "quota"  # the only one that cannot be skipped
    ENCRYPTION = "encryption"
    ENCRYPTION_KEY = "encryption-key"
    NULL_VERSION = "null-version"
    PERMISSION = "permission"


class Obstacle(msgspec.Struct, frozen=True, array_like=True):
    """Why a key cannot be restored now."""

    kind: Blocker
    key: str
    reason: str
    user: str = ""  # whose quota is full; empty: that of the bucket


class State(enum.StrEnum):
    """The state of a restore. The values are stored.

    A restore is running until its cursor has passed the last key, or it is cancelled. Both ends are final. A blocked
    restore stays running, so that it continues by itself once the cause is corrected. After a recovery of the cluster,
    or its restore from a backup, it is paused until an operator resumes it, because it may no longer be wanted.
    """

    RUNNING = "running"
    PAUSED = "paused"  # its row comes from a backup, or from a cluster that was lost
    DONE = "done"
    CANCELLED = "cancelled"


class Restore(msgspec.Struct, frozen=True, array_like=True):
    """The row of one restore."""

    format: int
    id: SnapshotId  # the log index at which it began, which is also the id of its undo snapshot
    bucket: BucketId
    snapshot: SnapshotId
    snapshot_name: str
    undo_name: str
    scope: RestoreScope
    skips_blocked: bool
    author: Author | None  # None: an operator
    requester: Requester | None  # for events
    planned_count: int  # of writes, for showing progress; 0: not known
    began_at: Instant
    changed_at: Instant  # when it last advanced, or its state or obstacle changed
    state: State = State.RUNNING
    cursor: str = ""  # all keys below it are done
    totals: dict[Action, tuple[int, int]] = {}  # objects and bytes of those keys, without KEEP and UNCHANGED
    left_out: tuple[tuple[str, str], ...] = ()  # the first keys with CONFLICT or SKIP, each with the reason
    obstacle: Obstacle | None = None
