"""Admin calls that manage disks and fault tolerance.

A disk may get the keys of the cluster, so the calls that choose one grant access, and their plans look at the files of
the server. Only root may make them.
"""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Request, Right, call
from mys3d.config.cluster_settings import DiskTiering, ErasureCoding
from mys3d.health.states import CodingState, DiskState, Tolerance
from mys3d.messages import Message

DryRun = Annotated[bool, Meta(description="Only return the plan.")]
Force = Annotated[bool, Meta(description="Use the new path even if it does not seem to be a disk of its own.")]
AcceptLoss = Annotated[
    bool, Meta(description="Give up a failed disk even if some erasure-coded data cannot be read without it.")
]
DiskPath = Annotated[
    str, Meta(min_length=1, description="The absolute path of a disk of the node that is called, or of its blobs.")
]


class StorageScheme(msgspec.Struct, frozen=True):
    """How objects above 512 KiB are stored, and what follows from that."""

    code: str  # data and parity shards, such as 8+4; empty: they are copies
    copies_count: int  # of objects that are not coded
    survives: Message
    repair_seconds_least: int  # of one full disk, on idle solid-state disks; 0: it cannot be repaired
    repair_seconds_most: int  # on busy hard disks
    loss_chance: float | None  # in a year, by failures of disks and machines; None: not known, as something has failed
    blob_loss_chance: float | None  # the same, including the loss of single blobs to unreadable sectors
    kept_code: str = ""  # of the objects that stay coded although `code` is empty


class CodingComparison(msgspec.Struct, frozen=True):
    """The part of a plan that concerns erasure coding."""

    before: StorageScheme
    after: StorageScheme
    large_bytes: int  # of the stored objects: what is large enough to be coded
    usable_small_bytes: int  # afterwards, if all objects were too small for that
    room_bytes: int  # on all disks together, while objects exist both as copies and as shards


class LeavingDisk(msgspec.Struct, frozen=True):
    """A working disk that a change empties."""

    node: str  # its name
    path: str  # as in `DiskState`
    mount_point: str  # empty: it is not known
    has_backups: bool = False  # a backup schedule has its destination there


class StoragePlan(msgspec.Struct, frozen=True):
    """What is planned, or was begun. Bytes are estimates."""

    action: Message
    usable_before_bytes: int  # of objects, those that are stored included
    usable_after_bytes: int
    stored_bytes: int
    copied_bytes: int
    seconds_least: int  # on idle solid-state disks
    seconds_most: int  # on busy hard disks
    tolerance: Tolerance  # when it is done
    survives: Message  # the same in words
    lowers: tuple[Message, ...] = ()  # what is survived less than before
    notes: tuple[Message, ...] = ()
    is_begun: bool = False
    coding: CodingComparison | None = None  # None: the change does not concern erasure coding
    leaving: LeavingDisk | None = None  # None: no working disk is given up

    @property
    def survives_fewer_disks(self) -> bool:
        return any(each.is_a("plans.fewer-disks-without-loss") for each in self.lowers)


class StorageProgress(msgspec.Struct, frozen=True):
    """What remains until the disks hold what they should. All is done when it names nothing."""

    left_bytes: int = 0
    waits_for: tuple[Message, ...] = ()  # work that goes on by itself
    obstacles: tuple[Message, ...] = ()  # what needs a person


class Protection(msgspec.Struct, frozen=True):
    """The present state."""

    survive: int  # the setting
    machines_count: int  # that store objects
    disks_count: int  # in service, of all of them
    tolerance: Tolerance  # now
    survives: Message  # the same in words
    usable_bytes: int  # of objects, those that are stored included
    free_bytes: int  # of further objects
    progress: StorageProgress
    notes: tuple[Message, ...]
    coding: CodingState | None = None  # None: erasure coding is off, and nothing is left of it
    code: str = ""  # of new large objects, such as 8+4; empty: they keep their copies
    free_small_bytes: int = 0  # of further objects that keep their copies


@call("protection", Right.READ, needs_majority=False)
class ShowProtection(Request[Protection], frozen=True):
    """Show how many failures are to be survived, how many are survived now, and what is still being copied."""


@call("survive", Right.CHANGE, reads=lambda request: request.dry_run, changes_machines=True)
class Survive(Request[StoragePlan], frozen=True):
    """Set how many simultaneous failures lose no data, and whether erasure coding is used for that."""

    failures: Annotated[
        int,
        Meta(
            ge=0, le=limits.replicas_max - 1, description="The number of failures. With 0, each machine keeps one copy."
        ),
    ]
    dry_run: DryRun = True
    erasure_coding: Annotated[
        ErasureCoding | None,
        Meta(description="Whether data above 512 KiB is stored as shards instead of copies. Default: as it is."),
    ] = None


class NodeDisks(msgspec.Struct, frozen=True):
    name: str
    reachable: bool
    disks: tuple[DiskState, ...]


class DiskList(msgspec.Struct, frozen=True):
    nodes: tuple[NodeDisks, ...]
    survives: Message  # what the cluster survives now, in words
    progress: StorageProgress  # of the node that answers
    removal: StorageProgress | None = None  # of the nodes that are removing a disk; None: none is


@call("disk-list", Right.READ, needs_majority=False)
class ListDisks(Request[DiskList], frozen=True):
    """List the disks of all nodes, each with its state and the next step."""


@call("disk-add", Right.ACCESS, changes_machines=True)
class AddDisks(Request[StoragePlan], frozen=True):
    """Give the node that is called more disks."""

    paths: Annotated[
        tuple[str, ...],
        Meta(max_length=limits.volumes_named_max, description="The absolute path of each disk."),
    ]
    force: Force = False
    dry_run: DryRun = True


@call("disk-replace", Right.ACCESS, changes_machines=True)
class ReplaceDisk(Request[StoragePlan], frozen=True):
    """Replace a disk with another one."""

    path: DiskPath
    new_path: Annotated[str, Meta(description="The absolute path of the new disk. Default: the same.")] = ""
    force: Force = False
    dry_run: DryRun = True
    accept_data_loss: AcceptLoss = False


@call("disk-remove", Right.ACCESS, changes_machines=True)
class RemoveDisk(Request[StoragePlan], frozen=True):
    """Move everything off a disk, and stop using it."""

    path: DiskPath
    dry_run: DryRun = True
    accept_data_loss: AcceptLoss = False


class Tiering(msgspec.Struct, frozen=True):
    """How SSDs and hard disks are used."""

    state: DiskTiering  # the setting
    survives: Message  # what the cluster survives now, in words
    progress: StorageProgress
    notes: tuple[Message, ...]  # what the setting does on each node


@call("disk-tiering-status", Right.READ, needs_majority=False)
class ShowTiering(Request[Tiering], frozen=True):
    """Show whether SSDs and hard disks are used for different data, and what is still being moved."""


@call("disk-tiering", Right.CHANGE, reads=lambda request: request.dry_run, changes_machines=True)
class SetTiering(Request[StoragePlan], frozen=True):
    """Set whether metadata and small objects are kept on SSDs, and large objects on hard disks."""

    state: Annotated[DiskTiering, Meta(description="With `off`, all objects are spread over all disks.")]
    dry_run: DryRun = True


class AcceptedRollback(msgspec.Struct, frozen=True):
    was_rolled_back: bool  # False: the node had no such problem


@call("accept-rollback", Right.CHANGE, needs_majority=False)
class AcceptRollback(Request[AcceptedRollback], frozen=True):
    """End the problem `rolled-back` of the node that is called, which continues from its present state."""
