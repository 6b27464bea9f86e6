"""The interfaces between the engine and the drivers.

Invariant: code above this page sees only these Protocols; `node.py` alone decides which driver implements each.
`ObjectPorts` is the subset that requests on the S3 port may use, because gateways serve them too. Every method that
waits has a deadline from `limits/` and fails with one of the five error kinds.
"""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Final, Protocol, TypeVar

import msgspec

from mys3d.config.minio_compatibility import Compatibility
from mys3d.disks.labels import DiskLabel
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.audit import Answer, Question
from mys3d.model.body import BlobRef, Body
from mys3d.model.buckets import Bucket
from mys3d.model.cluster_time import Reading
from mys3d.model.copies import Copy
from mys3d.model.digest import HIGHEST, LOWEST, Digest
from mys3d.model.directories import DirectoryUsage as DirectoryUsage
from mys3d.model.directories import DiskCopies as DiskCopies
from mys3d.model.members import PLAIN_JOIN, JoinOptions, Member
from mys3d.model.names import GcEpoch, LogIndex, NodeId, Partition
from mys3d.model.problems import Problem, Warnings
from mys3d.model.scrub import ScrubAction, ScrubReport
from mys3d.model.shards import FoundShard, ShardAt
from mys3d.placement.chains import ChainHistory
from mys3d.policy.decide import ANONYMOUS, Verdict
from mys3d.policy.facts import Principal
from mys3d.policy.work import Budget
from mys3d.ports.backups import Backups, NoBackups
from mys3d.ports.chains import ChainPeers
from mys3d.ports.disk_order import DiskOrder, NoOrder
from mys3d.ports.disks import Disks as Disks
from mys3d.ports.disks import Misplaced as Misplaced
from mys3d.ports.disks import NewDisk as NewDisk
from mys3d.ports.disks import NoDisks
from mys3d.ports.downloads import Downloads
from mys3d.ports.outside import Http as Http
from mys3d.ports.outside import HttpAnswer as HttpAnswer
from mys3d.ports.outside import HttpRequest as HttpRequest
from mys3d.ports.outside import KeyServer as KeyServer
from mys3d.ports.outside import Publisher as Publisher
from mys3d.ports.outside import Streamed as Streamed
from mys3d.ports.outside import WrappingKey as WrappingKey
from mys3d.ports.shards import CodingStatus, NoShards, ShardHolder, Shards, ShardWrites
from mys3d.ports.status import Compared as Compared
from mys3d.ports.status import DiskUsage as DiskUsage
from mys3d.ports.status import Mirror as Mirror
from mys3d.ports.status import Mirrors as Mirrors
from mys3d.ports.status import NodeStatus as NodeStatus
from mys3d.ports.status import RaftStatus as RaftStatus
from mys3d.ports.takeover import NoTakenVolume, TakenVolume
from mys3d.ports.wire import SnapshotFile as SnapshotFile
from mys3d.ports.wire import SnapshotOffer as SnapshotOffer
from mys3d.ports.wire import Wire as Wire
from mys3d.ports.wire import WireListener as WireListener
from mys3d.ports.world import Clock as Clock
from mys3d.ports.world import Entropy as Entropy
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import Command, JoinMember
from mys3d.registry.outcomes import Applied, Effects, Outcome
from mys3d.registry.transaction import Reader
from mys3d.runtime.meters import Garbage, Pace, SpaceNeed, Work

T = TypeVar("T")

Buffer = bytes | bytearray | memoryview
Bytes = bytes | memoryview  # that no one changes


class AppliedEntry(msgspec.Struct, frozen=True):
    """One command that this node has just applied."""

    index: LogIndex
    command: Command
    outcome: Outcome
    effects: Effects = msgspec.field(default_factory=Effects)  # empty if it was refused, or applied before


class RegistryView(Protocol):
    """The replicated metadata, as this node sees it."""

    def view(self) -> Reader:
        """Return the rows as applied now, for point reads on the loop. Valid until the next await.

        Code that turns an exception into a response passes a RowDamaged to `report_corruption`.
        """
        ...

    def report_corruption(self, damage: RowDamaged) -> Unavailable:
        """A row read from a view does not decode: this node stands down and rebuilds its rows. Returns what the
        caller raises instead."""
        ...


class ObjectRegistry(RegistryView, Protocol):
    async def propose(self, command: Command) -> Applied:
        """Commit `command` and return its outcome once applied *here*.

        Raises Rejected (the rules said no), Unavailable (definitely not applied), OutcomeUnknown (deadline passed).
        """
        ...

    async def barrier(self) -> LogIndex:
        """Wait until this node has applied everything acknowledged before this call. Raises Unavailable."""
        ...

    async def scan(self, query: Callable[[Reader], T]) -> T:
        """Run `query` in a reader thread over one snapshot of the applied rows: for lists and long scans.

        Raises Unavailable, also when a row does not decode.
        """
        ...


class Registry(ObjectRegistry, Protocol):
    async def prove(self) -> None:
        """Read all rows of this node again from its disk, past every cache.

        Raises Unavailable when they are damaged (then this node stands down) or cannot be read now.
        """
        ...

    async def purge(self) -> None:
        """Remove from this node's files the bytes of every carried body whose row is gone here.

        Members that lag then need a snapshot. Raises Unavailable: some may be left, and the call may be repeated.
        """
        ...

    def status(self) -> RaftStatus: ...

    def time(self) -> Reading:
        """The time by which duties find what has expired, and run schedules. The rules decide again by their own."""
        ...

    def subscribe(
        self, listener: Callable[[Sequence[AppliedEntry]], None], kinds: Iterable[type[Command]] | None = None
    ) -> None:
        """Call `listener` on the loop after each applied batch; with `kinds`, only if it has a command of one of them.

        It must not raise, block or await.
        """
        ...

    def on_replaced(self, listener: Callable[[], None]) -> None:
        """Call `listener` on the loop after a snapshot replaced all rows: what was derived from applied entries must be
        derived again. It must not raise, block or await."""
        ...

    async def set_voter(self, node: NodeId, votes: bool) -> None:
        """Leader only: add a caught-up learner to the voters, or make a voter a learner. Raises Unavailable."""
        ...

    # One of two voters gives up its vote and journal, so that the other one can continue alone. The node restarts once.
    def renounce(self) -> None: ...

    async def hand_over(self) -> bool: ...  # pass the leadership on. True: this node does not lead any more

    def incarnation_of(self, node: NodeId) -> bytes | None:
        """Leader only: the incarnation in which `node` last answered. None: it has not, or this node does not lead."""
        ...

    def caught_up(self, node: NodeId) -> bool:
        """Leader only: True when `node`'s log is within a few entries of ours. False elsewhere."""
        ...


@dataclass(frozen=True, slots=True)
class Verification:
    """The result of one step through all blobs."""

    after: str | None  # the cursor for the next step; None: this was the last one
    blobs_count: int  # copies and shards
    bytes_count: int
    damaged: tuple[BlobRef, ...]  # quarantined: not held any more
    damaged_shards: tuple[ShardAt, ...] = ()  # likewise
    shards: tuple[ShardAt, ...] = ()  # all that were read


class ObjectBlobs(Protocol):
    """The blobs of this node. A directory that is offline holds nothing: its remaining blobs can be read, but do not
    count."""

    async def read(self, digest: Digest, start: int, stop: int) -> Bytes | None:
        """Return verified bytes [start, stop) of a blob, cut to its length, or None when it is not held. What is more
        than 64 KiB may be a view, whose bytes stay as they are for as long as there is one of it.

        Raises Unavailable when it is held and cannot be read now.
        Raises Damaged: the record is quarantined and `holds` answers False from then on. Cached bytes are read on
        the loop without yielding, others in a thread."""
        ...


class Blobs(ObjectBlobs, Protocol):
    async def put(self, digest: Digest, data: Sequence[Buffer], touch: GcEpoch, disks_min: int = 1) -> None:
        """Make the blob durable (fdatasynced) before returning; `data` is its pieces in order, already verified to
        be `digest` by the caller, whose bytes no one changes afterwards: a put that is cancelled may go on being
        written. A blob that is held and was verified is not written again. Raises Unavailable (disk full, directory
        offline).

        It is kept on `Disks.copies_count` disks, or on `disks_min` if that is more; on all, if fewer are in service."""
        ...

    async def put_many(self, blobs: Sequence[tuple[Digest, bytes]], touch: GcEpoch) -> None:
        """As `put` for each of up to `limits.commit_blobs_max` small blobs. If it raises, some may be held."""
        ...

    async def have(self, digest: Digest, touch: GcEpoch, disks_min: int = 1) -> bool:
        """True when the blob is held, durable and verified within the last 24 h (it is verified now when it was not),
        on as many disks as after a `put`: lacking copies are made now. A held blob is touched at `touch`."""
        ...

    def holds(self, digest: Digest) -> bool: ...

    async def look_up(self, digest: Digest) -> bool:
        """As `holds`, but the node goes on if the answer has to wait for a disk that spins up."""
        ...

    def usage(self) -> DiskUsage: ...

    def forget(self, digest: Digest, touch_max: GcEpoch) -> bool:
        """Delete a blob unless it was touched after `touch_max`, is being written, or a touch since then may have been
        forgotten for newer ones. True: it was held and is gone. Never waits, so rows that the caller has just read are
        still current.

        A touch that is not remembered counts as old, and a restart forgets touches: the caller deletes only what no
        applied reference names, and after a start nothing until the epoch is two above that after a barrier taken
        since (docs/formats/volumes.md, "Forgetting"). A crash soon afterwards may bring the blob back, whole; then it
        is garbage once more."""
        ...

    async def reclaim(self, *, purges: bool) -> list[Message]:
        """Free the space of forgotten blobs now, at full speed. `purges`: leave no byte of any of them in a file.

        Returns what kept space from being freed; empty: nothing did."""
        ...

    async def verify(self, after: str, bytes_max: int) -> Verification:
        """Read blobs again, in the order in which they lie on disk, and compare each with its name.

        A step begins after `after` ("": the first blob of all), reads about `bytes_max` bytes and at least one blob,
        and may find none. Its cursor stays good over restarts, and when directories, volumes or blobs have come or
        gone meanwhile: a round then misses nothing that was there all the time. The caller decides how fast to go."""
        ...

    async def examine(self, digest: Digest) -> Copy:
        """Read one blob again from its disk, past the cache, and compare it with its name. A damaged copy is not held
        from then on."""
        ...

    def damaged_count(self) -> int:
        """How many copies were quarantined since this store was opened."""
        ...

    def subscribe_losses(self, listener: Callable[[], None]) -> None:
        """Call `listener` on the loop when blobs that were held are no longer, and not because of `forget`: a directory
        went offline. It must not raise, block or await."""
        ...

    def subscribe_writes(self, listener: Callable[[Digest | None], None]) -> None:
        """Call `listener` on the loop when a copy or a shard of this blob has got a record, even by a put that was
        cancelled. None: a directory with records has come into service. It must not raise, block or await."""
        ...

    async def missing(self, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        """Those of `blobs` that are not held; for long lists in digest order, compared off the loop."""
        ...

    def stored(self, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST) -> list[BlobRef]:
        """The blobs of one partition, from `first` to `last`, that take room here, in digest order: those held, and
        those of which a damaged record is left. May be called in any thread."""
        ...

    def touched(self, digest: Digest) -> GcEpoch:
        """The newest touch of a copy that is remembered. 0: none is."""
        ...


class ObjectPeers(Protocol):
    """The other nodes. Every call raises Unavailable when the node cannot be reached, or misses its deadline. The time
    that a call spends on a slow link does not count, for as long as the link makes progress."""

    def reachable(self, node: NodeId) -> bool: ...

    async def fetch(self, node: NodeId, digest: Digest, start: int, stop: int) -> Bytes | None:
        """Return bytes [start, stop) of a blob as `node` read and verified them; None: it does not hold the blob.
        Raises Damaged when `node` found its copy damaged."""
        ...


class Peers(ObjectPeers, ChainPeers, Protocol):
    async def push(self, node: NodeId, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None:
        """Return once the blob is durable on `node`. If this is cancelled, a blob that has begun to leave still
        arrives, and one that waits for the link is not sent."""
        ...

    def shards_of(self, node: NodeId) -> ShardHolder:
        """A member below `members.ERASURE_CODING` hangs up at each call."""
        ...

    def incoming(self) -> frozenset[Digest]:
        """The blobs whose push to this node has begun to arrive, and is not stored yet. A hint only."""
        ...

    async def have(self, node: NodeId, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[bool, ...]:
        """For each blob: does `node` hold it, durable and verified? Held blobs are touched at `touch`."""
        ...

    async def status(self, node: NodeId) -> NodeStatus: ...

    async def scrub(self, node: NodeId, action: ScrubAction) -> ScrubReport:
        """Start, pause or query the scrub of `node`; returns its state."""
        ...

    async def audit(self, node: NodeId, question: Question) -> Answer:
        """Search the audit log of `node`. A member below `members.AUDIT` hangs up instead."""
        ...

    async def examine(self, node: NodeId, blobs: Sequence[BlobRef]) -> tuple[Copy, ...]:
        """Have `node` read its copies of these blobs again. A member below `members.COPIES` hangs up instead."""
        ...

    async def ask(self, node: NodeId, question: bytes) -> bytes:
        """Have `node` answer its part of a call of the admin API (admin/monitoring). A member below `members.LIVE`
        hangs up instead."""
        ...


class JoinAdmission(msgspec.Struct, frozen=True):
    """What a node that was admitted needs to find the others."""

    cluster_id: bytes
    members: tuple[Member, ...]
    keeps_authority: bool = False  # the registry holds the authority's key: no node needs a copy of its own


class PeerService(Protocol):
    """What a node does for its peers: the other side of `Peers`, implemented by the engine."""

    @property
    def shards(self) -> ShardHolder: ...

    async def on_push(self, digest: Digest, data: Sequence[Buffer], touch: GcEpoch) -> None: ...

    async def on_fetch(self, digest: Digest, start: int, stop: int) -> Bytes | None: ...

    async def on_have(self, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[bool, ...]: ...

    async def on_status(self) -> NodeStatus: ...

    async def on_scrub(self, action: ScrubAction) -> ScrubReport: ...

    async def on_audit(self, question: Question) -> Answer: ...

    async def on_examine(self, blobs: Sequence[BlobRef]) -> tuple[Copy, ...]: ...

    async def on_ask(self, question: bytes) -> bytes: ...

    async def on_join(self, command: JoinMember, options: JoinOptions = PLAIN_JOIN) -> JoinAdmission:
        """Admit a node that presented a join token. Raises Rejected (TOKEN_INVALID, MEMBER_EXISTS), Unavailable."""
        ...


class Delegate(Protocol):
    """What a gateway leaves to its node, which runs the function of the engine that has the same name."""

    async def copy_to(
        self, homes: tuple[NodeId, ...], digest: Digest, data: Sequence[Buffer], touch: GcEpoch
    ) -> tuple[NodeId, ...]: ...

    async def write_shards(self, blob: BlobRef, data: Sequence[Buffer], touch: GcEpoch) -> int: ...

    async def still_in_shards(self, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[int, list[BlobRef]]: ...

    async def held_at(self, node: NodeId, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[bool, ...]: ...

    async def absent_holders(self, blob: BlobRef) -> list[str] | None: ...

    async def is_here(self, digest: Digest) -> bool: ...

    async def read_ahead(self, body: Body, size: int, position: int, stop: int) -> int: ...

    async def is_coded(self, digest: Digest) -> bool: ...

    async def read_shard(self, node: NodeId, digest: Digest, number: int, start: int, stop: int) -> Bytes | None: ...

    async def join(self, digest: Digest, room: memoryview) -> bool:
        """As `Shards.join`, from the shards of the node."""
        ...

    async def find_shards(self, node: NodeId, digests: Sequence[Digest]) -> list[FoundShard]: ...

    async def touch_shards(self, blobs: Sequence[BlobRef], touch: GcEpoch) -> None: ...


class Repairs(Protocol):
    """Fetches missing copies to this node."""

    def want(self, blob: BlobRef) -> None:
        """Fetch `blob` from another holder soon, if this node is one of its homes and does not hold it. Never waits."""
        ...


class NoRepairs:
    """For code that runs where nothing is repaired: tests, and a node before its repair runs."""

    def want(self, blob: BlobRef) -> None:
        return


class ObjectCarrier(Protocol):
    """Small bodies that travel in the log. Every method raises Unavailable."""

    def bytes_max(self) -> int:
        """The largest body that a command may carry now."""
        ...

    def find(self, digest: Digest) -> bytes | None:
        """The verified bytes of a body that is applied here and may not be in a volume yet."""
        ...


class Carrier(ObjectCarrier, Protocol):
    async def store(self) -> None:
        """Write all such bodies to volumes now."""
        ...

    async def settle(self) -> None:
        """Store them and report it now. Their rows go once all members have. Also raises OutcomeUnknown."""
        ...


class NoCarrier:
    """For tests in which every body is pushed."""

    def bytes_max(self) -> int:
        return 0

    def find(self, digest: Digest) -> bytes | None:
        return None

    async def store(self) -> None:
        return

    async def settle(self) -> None:
        return


ADMIN: Final = "ADMIN"


class Event(msgspec.Struct):
    """One request on its way into the audit log. What is learnt of it is filled in as it is learnt."""

    request: str  # its id
    method: str  # `ADMIN`: a call of the admin API
    remote: str  # the address that it came from
    operation: str = ""
    caller: Principal = ANONYMOUS
    bucket: str = ""
    key: str = ""
    status: int = 0
    code: str = ""  # of the error that the client got; empty: none
    message: str = ""
    agent: str = ""
    headers: Sequence[tuple[bytes, bytes]] = ()  # of the response
    refusal: Verdict | None = None  # the last decision against the caller; it may have been made again since
    keys: Sequence[tuple[str, str, str]] = ()  # of DeleteObjects: key, version, error code
    fields: dict[str, object] = {}  # of a call of the admin API, without secrets
    claimed_key: str = ""  # the access key of a request that no caller could be found for
    bucket_row: Bucket | None = None  # None: it was not looked up, or is not there
    is_charged: bool = False  # the bucket is Requester Pays, and the caller agreed
    budget: Budget = msgspec.field(default_factory=Budget)  # of all its access decisions
    is_read: bool = False  # its call declares that it changes nothing, whatever its method


class Spent(msgspec.Struct):
    """Where the time of one request went, in seconds."""

    turn: float = 0.0  # waiting for its turn
    client: float = 0.0  # waiting for bytes of its body
    blobs: float = 0.0  # reading blobs, or writing and pushing them
    registry: float = 0.0  # waiting for the registry: that a change is committed, or that no newer one is missing
    send: float = 0.0  # sending the response
    event: Event | None = None  # what is known of the request; None: nothing yet


# Of the request that runs in this task. What has no request, such as a duty, adds to one that no one reads.
SPENT: Final[ContextVar[Spent]] = ContextVar("spent", default=Spent())  # noqa: B039 # it is meant to be shared


class ObjectAudit(Protocol):
    """The audit log of this node."""

    def note(self, event: Event) -> None:
        """Keep an event, if events like it are kept. Never waits, never raises."""
        ...


class Audit(ObjectAudit, Protocol):
    async def find(self, question: Question) -> Answer:
        """Answer from the files, what was noted before included. Raises Unavailable."""
        ...


class NoAudit:
    """For flows that run where nothing is logged: tests and simulations."""

    def note(self, event: Event) -> None:
        return

    async def find(self, question: Question) -> Answer:
        return Answer()


async def _no_warnings(_: Sequence[DirectoryUsage]) -> list[Problem]:
    return []


def _no_publisher() -> Publisher:
    raise Unavailable("no message broker can be reached")


class NoHttp:
    """For flows that run without a network: tests and simulations."""

    async def send(self, request: HttpRequest) -> HttpAnswer:
        raise Unavailable("no server outside the cluster can be reached")


@dataclass(frozen=True, slots=True)
class Ports:
    """Everything that the code of a node may use, in one frozen record."""

    node: NodeId
    registry: Registry
    blobs: Blobs
    peers: Peers
    clock: Clock
    entropy: Entropy
    repairs: Repairs = field(default_factory=NoRepairs)
    carrier: Carrier = field(default_factory=NoCarrier)
    pace: Pace = field(default_factory=Pace)
    chains: ChainHistory = field(default_factory=ChainHistory)
    downloads: Downloads = field(default_factory=Downloads)
    garbage: Garbage = field(default_factory=Garbage)
    space_need: SpaceNeed = field(default_factory=SpaceNeed)  # see duties/window
    disks: Disks = field(default_factory=NoDisks)
    order: DiskOrder = field(default_factory=NoOrder)
    copies: DiskCopies = field(default_factory=DiskCopies)
    shards: Shards = field(default_factory=NoShards)
    shard_writes: ShardWrites = field(default_factory=ShardWrites)
    coding: CodingStatus = field(default_factory=CodingStatus)
    mirrors: Callable[[], Mirrors] = Mirrors
    disk_labels: Callable[[DiskUsage], dict[str, DiskLabel]] = lambda _: {}  # as `NodeStatus.disk_labels`
    takeover: Callable[[], TakenVolume] = NoTakenVolume
    is_quiet: Callable[[], bool] = bool  # True: outside the maintenance window, and no command was applied lately
    duties: dict[str, Work] = field(default_factory=dict)  # by name
    warnings: Warnings = field(default_factory=Warnings)
    # The warnings about its host that this node would have with these blob directories.
    predict_warnings: Callable[[Sequence[DirectoryUsage]], Awaitable[list[Problem]]] = _no_warnings
    watched: dict[str, tuple[int | str, ...]] = field(default_factory=dict)  # see duties/monitoring/registry_warnings
    compatibility: Compatibility = field(default_factory=Compatibility)  # its own, without what it inherits
    audit: Audit = field(default_factory=NoAudit)
    http: Http = field(default_factory=NoHttp)
    publisher: Callable[[], Publisher] = _no_publisher  # makes one for a message broker
    backups: Backups = field(default_factory=NoBackups)
    key_server: KeyServer | None = None  # None: the key ring wraps data keys
    minio_kms_secret: bytes = field(default=b"", repr=False)  # as in `NodeConfig`


@dataclass(frozen=True, slots=True)
class GatewayPorts:
    """The ports of a gateway, which has neither disks nor peers of its own."""

    node: NodeId
    registry: ObjectRegistry
    blobs: ObjectBlobs
    peers: ObjectPeers
    clock: Clock
    entropy: Entropy
    repairs: Repairs
    carrier: ObjectCarrier
    audit: ObjectAudit
    key_server: KeyServer | None
    delegate: Delegate
    pace: Pace = field(default_factory=Pace)
    downloads: Downloads = field(default_factory=Downloads)
    minio_kms_secret: bytes = field(default=b"", repr=False)


ObjectPorts = Ports | GatewayPorts
