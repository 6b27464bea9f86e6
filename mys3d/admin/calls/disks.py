"""Admin calls that manage disks and fault tolerance.        Floor: admin (pure).

A disk may get the keys of the cluster, so the calls that choose one grant access, and their plans look at the files of
the server. Only root may make them.
"""

from typing import Annotated, Any

from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Request, Right, call
from mys3d.cluster_settings import ErasureCoding

DryRun = Annotated[bool, Meta(description="Only return the plan.")]
Force = Annotated[bool, Meta(description="Use the new path even if it does not seem to be a disk of its own.")]
AcceptLoss = Annotated[
    bool, Meta(description="Give up a failed disk even if some erasure-coded data cannot be read without it.")
]
DiskPath = Annotated[
    str, Meta(min_length=1, description="The absolute path of a disk of the node that is called, or of its blobs.")
]


@call("protection", Right.READ, needs_majority=False)
class ShowProtection(Request[Any], frozen=True):
    """Show how many failures are to be survived, how many are survived now, and what is still being copied."""


@call("survive", Right.CHANGE, reads=lambda request: request.dry_run)
class Survive(Request[Any], frozen=True):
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


@call("disk-list", Right.READ, needs_majority=False)
class ListDisks(Request[Any], frozen=True):
    """List the disks of all nodes, each with its state and the next step."""


@call("disk-add", Right.ACCESS)
class AddDisks(Request[Any], frozen=True):
    """Give the node that is called more disks."""

    paths: Annotated[
        tuple[str, ...],
        Meta(max_length=limits.volumes_named_max, description="The absolute path of each disk."),
    ]
    force: Force = False
    dry_run: DryRun = True


@call("disk-replace", Right.ACCESS)
class ReplaceDisk(Request[Any], frozen=True):
    """Replace a disk with another one."""

    path: DiskPath
    new_path: Annotated[str, Meta(description="The absolute path of the new disk. Default: the same.")] = ""
    force: Force = False
    dry_run: DryRun = True
    accept_data_loss: AcceptLoss = False


@call("disk-remove", Right.ACCESS)
class RemoveDisk(Request[Any], frozen=True):
    """Move everything off a disk, and stop using it."""

    path: DiskPath
    dry_run: DryRun = True
    accept_data_loss: AcceptLoss = False
