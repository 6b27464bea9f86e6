"""The call for the status of a cluster.

Invariant: a field that release 0.1 does not send has a default. `ClusterStatus.is_assessed` tells whether the newer
ones were reported.
"""

import msgspec

from mys3d.admin.calls.disks import StorageProgress
from mys3d.admin.calls.imports import ImportState
from mys3d.admin.calls.schedules import BackupState
from mys3d.admin.calls.table import Request, Right, call
from mys3d.health.states import (
    CodingState,
    DiskState,
    MoveProgress,
    NodeCoding,
    Space,
    Tolerance,
    Transfer,
    WindowState,
)
from mys3d.messages import Message
from mys3d.messages.adapter import recognize_error
from mys3d.model.directories import DirectoryUsage, DiskCopies
from mys3d.model.imports import TakeoverState
from mys3d.model.members import SingleCopies
from mys3d.model.problems import Problem
from mys3d.model.scrub import ScrubReport
from mys3d.model.targets import EventBacklog
from mys3d.runtime.meters import Traffic, Work


class ClusterName(msgspec.Struct, frozen=True):
    id: str
    region: str


class CopyCounts(msgspec.Struct, frozen=True):
    target: int
    missing_blobs: int  # under-replicated blobs; one that two running nodes lack counts twice


class LayoutState(msgspec.Struct, frozen=True):
    epoch: int
    sealed: int
    in_transition: bool
    progress: MoveProgress | None = None  # None: nothing moves


class NodeSpace(msgspec.Struct, frozen=True):
    size_bytes: int
    free_bytes: int
    blobs_count: int
    directories: tuple[DirectoryUsage, ...] = ()


class GarbageState(msgspec.Struct, frozen=True):
    """Unreferenced blobs, on all nodes that answered, as their last walks left them."""

    blobs_count: int
    bytes_count: int
    walked_ago_seconds: int | None  # since the walk that is longest ago; None: one node has not ended its first yet


class NodeState(msgspec.Struct, frozen=True):
    """One line of the table. Fields of a node that did not answer are zero or empty."""

    id: str
    name: str
    zone: str
    state: str
    role: str  # "leader", "follower" or "learner"
    reachable: bool
    term: int
    applied_index: int
    lag: int  # log entries missing up to the highest known commit
    disk: NodeSpace
    blobs_missing: int
    s3: str
    admin: str
    peers: str
    version: str
    scrub: ScrubReport | None = None
    rows_differ: bool = False  # its registry is not that of most nodes
    duties: dict[str, Work] = {}  # progress of its background work, by name
    traffic: Traffic = msgspec.field(default_factory=Traffic)
    up_seconds: int = 0  # since its start
    serving: bool | None = None  # it follows the leader in time, so requests succeed there; None: not reported
    disks: tuple[DiskState, ...] = ()
    disk_copies: DiskCopies | None = None
    is_witness: bool = False
    machine: str = ""  # empty: it was not named
    coding: NodeCoding | None = None  # None: it did not answer, or there is no plan for shards

    @property
    def duty_troubles(self) -> list[Message]:
        """Why its background work fails, each cause once."""
        return list(dict.fromkeys(recognize_error(work.trouble) for work in self.duties.values() if work.trouble))


class ClusterStatus(msgspec.Struct, frozen=True):
    """The document of GET /_mys3d/api/v1/status."""

    format: int
    cluster: ClusterName
    health: str  # "healthy", "degraded" or "unavailable"
    writable: bool
    sentence: Message
    copies: CopyCounts
    layout: LayoutState
    garbage: GarbageState
    nodes: tuple[NodeState, ...]
    to_upgrade: tuple[str, ...] = ()  # names of members that run older software than others
    events: tuple[EventBacklog, ...] = ()  # by target
    troubles: tuple[Message, ...] = ()  # why it is not healthy
    tolerance: Tolerance = Tolerance()
    space: Space | None = None  # None: not reported
    problems: tuple[Problem, ...] = ()  # the most urgent first
    survive: int = 0  # the setting
    copies_per_node: int = 1  # on how many of its disks each home should keep a blob
    single_copies: tuple[SingleCopies, ...] = ()  # what one of two machines acknowledged alone, and only it has
    backups: tuple[BackupState, ...] = ()
    running_import: ImportState | None = None
    coding: CodingState | None = None  # None: erasure coding is off, and no blob is coded
    window: WindowState | None = None  # None: there is no maintenance window, and none is suggested
    disk_removal: StorageProgress | None = None  # of the nodes that are removing a disk; None: none is
    takeover: TakeoverState | None = None  # None: no node that answers has taken over a volume of MinIO
    transfers: tuple[Transfer, ...] = ()  # the repairs and moves that have not ended

    @property
    def is_assessed(self) -> bool:
        """False for releases up to 0.2, which send nothing from `tolerance` on, nor of a node from `serving` on."""
        return self.space is not None


@call("status", Right.READ, needs_majority=False, method="GET")
class Status(Request[ClusterStatus], frozen=True):
    """Show the nodes, the copies, and what can be lost now."""
