"""The results of an assessment that responses of the admin API contain.

Invariant: this module imports no port, so the command line loads it quickly. The names of fields are those in JSON.
"""

from collections.abc import Sequence
from pathlib import PurePath
from typing import Literal

import msgspec

from mys3d import limits
from mys3d.disks.labels import Drive
from mys3d.messages import Message, verbatim
from mys3d.model.copies import CopyState
from mys3d.model.shards import DirectoryId


class Tolerance(msgspec.Struct, frozen=True):
    """How many failures at once are survived. Each figure stands alone: so many nodes, or else so many disks."""

    nodes: int = 0  # reads and writes continue, as with the next two
    zones: int = 0
    disks: int = 0
    nodes_for_reads: int = 0  # reads continue, and writes may pause
    nodes_without_loss: int = 0  # nothing acknowledged is lost, and requests may stop, as with the next two
    disks_without_loss: int = 0
    failures_without_loss: int = 0  # as `survive` counts them: disks, or one of several machines and disks


class Space(msgspec.Struct, frozen=True):
    """Of the nodes that answered."""

    stored_bytes: int | None = None  # of versions, uploads, trash and snapshots, without copies; None: not counted yet
    usable_bytes: int = 0  # of further objects
    reclaimable_bytes: int = 0  # that deleted objects still take on all disks together
    buckets_count: int | None = None  # None: not counted yet, as with the next
    objects_count: int | None = None  # current versions
    usable_small_bytes: int | None = None  # of objects that are too small for erasure coding; None: no object is coded


class WindowState(msgspec.Struct, frozen=True):
    """The maintenance window, or the suggestion of one. Times are milliseconds since 1970, and 0 without a window."""

    setting: str  # empty: there is none
    sentence: Message
    is_open: bool = False
    opens_at: int = 0  # in the past while it is open
    closes_at: int = 0


class MoveProgress(msgspec.Struct, frozen=True):
    """Of a layout change. `waits_for` names the homes that have not verified their copies yet."""

    percent: int
    waits_for: tuple[str, ...]


State = Literal["ok", "full", "leaving", "offline"]
Metadata = Literal["none", "current", "copying", "failed"]


class DiskState(msgspec.Struct, frozen=True):
    """A directory with blobs, or one with metadata whose disk has none. Sizes are 0 where they are not known."""

    path: str
    disk: str  # equal for the directories of a node that fail together; empty: it is not known
    state: State
    metadata: Metadata  # the node's identity, keys, journal and registry
    holds_blobs: bool = True
    size_bytes: int = 0
    free_bytes: int = 0
    blobs_count: int = 0
    errors_count: int = 0  # failed calls and damaged blobs since the node started, and unreadable volumes
    reason: Message = verbatim("")  # why it is offline, or its metadata has failed
    next_step: Message = verbatim("")  # the remedy of the problem whose subject is NODE:PATH; empty: there is none
    held_bytes: int = 0  # that its blobs and shards take
    shards_count: int = 0  # of erasure-coded blobs; `blobs_count` does not include them
    mount_point: str = ""  # empty: it is not known
    disk_class: str = ""  # "ssd" or "hdd"; empty: it is not known
    drives: tuple[Drive, ...] = ()  # when it last worked; empty: they are not known
    metadata_path: str = ""  # the directory that `metadata` is about
    has_separate_registry: bool = False  # the registry of that directory lies on another disk
    is_held_by_container: bool = False  # its container sees another disk there only after a restart


def mount_name(mount_point: str, directory: str) -> str:
    """What an operator calls a disk. Without a mount point it is the path that the node was given for its blobs."""
    path = PurePath(directory)
    return mount_point or (str(path.parent) if path.name == "blobs" else directory)


def command_directory(mirror: str) -> str:
    """Return the shortest `--data` for the node with this mirror. A command finds a node by any of its disks."""
    return mirror.removesuffix("/blobs/mirror") or mirror


GoalName = Literal["shards", "copies", "none"]
Idle = Literal["", "survive-0", "old-software", "blocked", "planning", "no-saving"]


class CodingState(msgspec.Struct, frozen=True):
    """Erasure coding in the whole cluster. Figures of work are sums over the nodes that answered."""

    is_on: bool  # the setting
    goal: GoalName = "none"  # what blobs are converted to; "none": each stays as it is
    idle: Idle = ""  # why new data keeps its copies although the setting is on; empty: it does not
    planning_obstacle: Message = verbatim("")  # why the best plan is not in force, with the remedy; empty: it is
    survive: int = 0  # the failures that the plan was made for; 0: there is no plan
    data_shards: int = limits.data_shards_count
    parity_shards: int = 0  # that every coded blob should have now; 0: there is no plan
    target_parity_shards: int = 0  # when the rebalance has ended
    coded_blobs: int = 0
    coded_bytes: int = 0  # of the blobs, not of their shards
    shards_missing: int = 0  # that running nodes lack on disks in service
    bytes_missing: int = 0
    shards_away: int = 0  # estimated: on nodes that are down and disks that are out of service
    unchecked: tuple[str, ...] = ()  # names of nodes that do not know yet which shards they lack
    bytes_to_convert: int = 0  # including blobs that are too young
    is_counting: bool = False  # `bytes_to_convert` is incomplete
    conversion_percent: int | None = None  # only towards shards; None: there is nothing to convert, or it is unknown
    moving_partitions: int = 0  # of 1,024
    move_percent: int = 100  # the share of the partitions whose shards are in their places
    bytes_to_move: int = 0  # estimated
    waits_for: tuple[str, ...] = ()  # names of nodes that have yet to receive shards in the rebalance
    obstacles: tuple[Message, ...] = ()  # why planning, repair or conversion waits, each with the name of its node
    shards_rebuilt: int = 0  # estimated, of `shards_away`: they are in their new places, and do not count there yet


TransferKind = Literal["shard-rebuild", "shard-rebalance", "disk-repair", "disk-rebalance", "node-copies"]
TransferState = Literal["running", "counting", "stalled", "blocked", "node-down", "awaits-window", "awaits-conversion"]


class Transfer(msgspec.Struct, frozen=True):
    """A repair or a move of data that has not ended. Its figures are estimates, and say nothing about protection."""

    kind: TransferKind
    nodes: tuple[str, ...]  # names of those that receive data
    state: TransferState
    left_bytes: int  # still to be written
    percent: int | None  # up to 99; None: it is not known
    seconds_left: int | None  # None: it is not running, or its rate is not known
    is_partial: bool  # further shards are out of reach, and this does not rebuild them
    sentence: Message


class NodeCoding(msgspec.Struct, frozen=True):
    """The part of one node."""

    shards_count: int
    shard_bytes: int
    shards_missing: int
    is_checking: bool
    bytes_to_move: int  # that it has yet to receive in the rebalance


class NodeShard(msgspec.Struct, frozen=True):
    """One shard in one directory. Numbers 0 to 7 are data shards, and the others parity shards."""

    number: int
    node: str
    directory: str  # its path; empty: it is not known
    directory_id: DirectoryId
    state: CopyState
    is_wanted: bool  # False: it is left from another plan, or the blob is stored as copies


Column = Sequence[float | None]


class Chart(msgspec.Struct, frozen=True):
    """Columns of the same length, with a value for each step."""

    nodes: tuple[str, ...]  # names of those that it is about
    away: tuple[str, ...]  # names of those that did not answer
    step_seconds: int
    times: Sequence[int]  # the end of each step, in seconds since 1970
    requests: Column  # that were answered, a second
    refused: Column  # ... with 4xx
    failed: Column  # ... with 5xx
    received: Column  # bytes of their bodies, a second
    sent: Column  # bytes of the responses, a second
    median_ms: Column  # from the head of a request to the head of its response; None: there was none
    late_ms: Column  # one of a hundred took longer
    in_flight: Column  # requests that had begun and were not answered
    used_bytes: Column  # on the disks with objects, by anything. None: it is not known of some node
    free_bytes: Column
