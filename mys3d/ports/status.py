"""What a node reports of itself.

Invariant: these records travel between releases as maps, so a new field has a default that means "it did not say".
"""

from dataclasses import dataclass, field

import msgspec

from mys3d.config.minio_compatibility import Compatibility
from mys3d.disks.labels import DiskLabel
from mys3d.model.body import Unfound
from mys3d.model.directories import DirectoryUsage, DiskCopies
from mys3d.model.imports import TakeoverState
from mys3d.model.members import Member, SingleCopies
from mys3d.model.names import LogIndex, NodeId, Term
from mys3d.model.problems import Problem
from mys3d.model.scrub import ScrubReport
from mys3d.ports.shards import CodingStatus
from mys3d.runtime.countdown import Remaining
from mys3d.runtime.meters import Garbage, Traffic, Work


class Compared(msgspec.Struct, frozen=True):
    """How a node named a stretch of its rows, as they were after the entry `index`."""

    index: LogIndex
    digest: bytes
    rows_count: int
    next_start: bytes  # where the next range begins; empty: this was the last one


@dataclass(frozen=True, slots=True)
class RaftStatus:
    """What a node knows of its consensus group. `lag` maps each peer to the entries that it lacks (leader only)."""

    term: Term
    leader: NodeId | None  # None: no leader is known
    voters: tuple[NodeId, ...]
    is_leader: bool
    applied_index: LogIndex
    commit_index: LogIndex
    last_index: LogIndex
    lag: dict[NodeId, int]
    compared: tuple[Compared, ...] = ()  # the newest checksums of this node's rows, oldest first
    awaits_promotion: bool = False  # it lost its journal: it is listed as a voter, but its vote does not count yet
    is_stalled: bool = False  # its rows cannot be written now, so it takes no proposals
    refuses_clocks: bool = False  # it leads, and takes no proposals because it cannot believe its own clock
    has_unflushed_voters: bool = False  # its log has a change of the voters that its rows on disk lack


@dataclass(frozen=True, slots=True)
class DiskUsage:
    """Bytes of the file systems that hold blobs, of the directories in service."""

    size_bytes: int
    free_bytes: int
    blobs_count: int
    is_writable: bool
    directories: tuple[DirectoryUsage, ...] = ()
    copies_count: int = 1  # disks that a put writes to now; the numbers above count every copy
    is_tiered: bool = False  # it follows `disk_tiering`, whether or not it has both classes of disks
    entered_at: float = 0.0  # when a directory last entered service, by the node's monotonic clock; 0: it did not say


@dataclass(frozen=True, slots=True)
class Mirror:
    """One directory with the identity, keys, journal and registry of a node."""

    path: str
    disks: tuple[str, ...]  # as `DirectoryUsage.disk`; two if its registry lies on another one
    is_current: bool  # it has every acknowledged write
    trouble: str = ""  # why it is out of service; empty if it is current, or being filled
    disk_class: str = ""  # as `DirectoryUsage.disk_class`, of the slower disk if it has two

    @property
    def is_hard_disk(self) -> bool:
        return self.disk_class == "hdd"

    @property
    def is_ssd(self) -> bool:
        return self.disk_class == "ssd"


@dataclass(frozen=True, slots=True)
class Mirrors:
    """On which of its disks a node keeps its metadata."""

    wanted_count: int = 1  # by `survive`, even if the node has fewer disks
    each: tuple[Mirror, ...] = ()  # empty: of an older version, which has one in its data directory
    is_moving: bool = False  # one belongs on a disk of another class
    awaits_window: bool = False  # that move waits for the maintenance window
    awaits_audit: bool = False  # a disk that is being removed still has the audit log
    awaits_plan: bool = False  # the last one on a hard disk would move to an SSD if a plan had said so
    rolled_back_at: int = 0  # when a start found that they lack writes of an earlier run; 0: never, or that is accepted


@dataclass(frozen=True, slots=True)
class NodeStatus:
    """The status of one node."""

    node: NodeId
    raft: RaftStatus
    disk: DiskUsage
    blobs_missing: int  # referenced blobs this node is a home of and does not hold yet
    reconciling: bool
    version: str
    scrub: ScrubReport | None = None  # None: of an older version
    garbage: Garbage = field(default_factory=Garbage)
    leader: Member | None = None  # its row; None: none is known, or the node runs an older version
    blobs_coming: int = 0  # of `blobs_missing`: what it gets because nodes come or go, and the present homes have
    is_moving: bool = False  # it is reconciling for that reason alone
    unfound: tuple[Unfound, ...] = ()  # at most `limits.unfound_listed_max`
    duties: dict[str, Work] = field(default_factory=dict)  # by name; empty: of an older version
    traffic: Traffic = field(default_factory=Traffic)
    up_seconds: int = 0  # since its start
    reaches: tuple[NodeId, ...] | None = None  # the other members that it is connected to; None: of an older version
    awaited_index: LogIndex | None = None  # the oldest entry with a blob that is neither held nor missing yet
    now: int = 0  # its wall clock, in milliseconds; 0: of an older version
    warnings: tuple[Problem, ...] = ()  # that only this node knows
    copies: DiskCopies = field(default_factory=DiskCopies)
    mirrors: Mirrors = Mirrors()
    single_copies: tuple[SingleCopies, ...] = ()  # of the whole cluster, as applied on this node
    coding: CodingStatus = field(default_factory=CodingStatus)
    coded_unfound_count: int = 0  # of `unfound`: they are erasure-coded, and not among `blobs_missing`
    clock_offset_ms: int = 0  # as `Reading.offset_ms`
    disk_labels: dict[str, DiskLabel] = field(default_factory=dict)  # by the path of a directory, when it last worked
    compatibility: Compatibility | None = None  # as `Ports.compatibility`; None: of an older version
    takeover: TakeoverState | None = None  # None: this node has not taken over a volume
    minio_kms_fingerprint: bytes = b""  # of its MINIO_KMS_SECRET_KEY; empty: it has none
    remaining: dict[str, Remaining] | None = None  # of its repairs and moves, by kind; None: of an older version
