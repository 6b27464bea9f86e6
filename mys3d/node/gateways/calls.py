"""What a node and its gateways say to each other.        Floor: composition root. Called by: both sides.

Invariant: both processes run the same version (`runtime.software`), so the messages need no format version.
"""

from socket import socket
from typing import Protocol

import msgspec

from mys3d.audit.lines import Owner
from mys3d.auth.vault import ClusterKeys
from mys3d.blobs.outside import Location
from mys3d.duties.buckets.access_logs import LogTarget
from mys3d.duties.monitoring import bucket_counters
from mys3d.model.audit import Served
from mys3d.model.body import BlobRef, Body
from mys3d.model.changes import Requester
from mys3d.model.digest import Digest
from mys3d.model.names import AccessKey, BucketId, GcEpoch, Instant, LogIndex, NodeId
from mys3d.model.shards import FoundShard
from mys3d.node.gateways.line import Bulk
from mys3d.node.services import S3Settings
from mys3d.policy.delivery import Origin
from mys3d.ports import WrappingKey
from mys3d.registry.commands import Command
from mys3d.registry.keyring import SecretFence
from mys3d.registry.outcomes import Applied
from mys3d.runtime.meters import Counts

Rows = dict[bytes, bytes | None]  # None: there is no such row
Page = list[tuple[bytes, bytes]]


class Coded(msgspec.Struct, frozen=True):
    """A blob that is read from shards, since the node has no copy of it."""

    shards: dict[int, Location]  # the data shards of the node, by number


class Setup(msgspec.Struct, frozen=True):
    """What a gateway reads from its standard input."""

    node: NodeId
    software: str
    settings: S3Settings
    proxies: tuple[str, ...]
    certificate: tuple[str, ...]  # chain and key; empty: plain HTTP
    has_key_server: bool
    log_level: str
    log_format: str
    files: tuple[int, int, int]  # the line, the line for lookups, the shared count of urgent changes
    minio_kms_secret: bytes = b""


class Update(msgspec.Struct, array_like=True):
    """Takes a gateway to the present state of the registry."""

    state: int  # grows whenever rows have changed
    urgent_count: int  # of urgent changes that this state includes
    changes: Rows | None  # of the followed tables since the last update; None: too many, forget all rows
    rows: Rows  # that waiting requests are about to read
    keys: ClusterKeys | None  # None: as before


class Orders(msgspec.Struct, frozen=True):
    """From the node, at each tick."""

    surplus: int  # connections to give back
    is_closing: bool
    reachable: frozenset[NodeId]
    noted_from_seconds: float  # see `Recent`
    audits_reads: bool
    is_spinning_up: bool = False  # a disk of any node


class Load(msgspec.Struct, frozen=True):
    """Of one process lately, in cores."""

    used: float = 0.0
    wanted: float = 0.0  # with the time that its loop waited for a core


class Report(msgspec.Struct, frozen=True):
    """From a gateway: what happened since its last report."""

    state: int  # it reads no older one any more
    load: Load
    in_flight: float
    counts: Counts
    key_uses: dict[AccessKey, Instant]
    unaudited_count: int
    ended_before: float = 0.0  # as in `web.in_flight`
    slow_folders: tuple[bytes, ...] = ()  # in which a read has been waiting for so long that it may be a spin-up
    bucket_counts: dict[BucketId, dict[str, bucket_counters.Counts]] = {}


class Client(msgspec.Struct, frozen=True):
    """The TLS connection from which a relayed request came."""

    address: tuple[str, int]
    server: tuple[str, int]
    tls_version: str


class GatewaySide(Protocol):
    def update(self, update: Update, locations: dict[Digest, Location | Coded], carried_bytes_max: int) -> None: ...

    def distrust(self, blobs: list[BlobRef]) -> None:
        """These are the node's suspects, and any shard may have been quarantined since it was located."""
        ...

    def obey(self, orders: Orders) -> None: ...

    async def serve(self, connection: socket, unread: bytes) -> bytes | None:
        """Serve a connection. Returns the bytes with which the node continues it; None: it has ended."""
        ...


class Lookups(Protocol):
    """What a gateway needs without an `await`."""

    def row(self, state: int, key: bytes) -> bytes | None: ...

    def page(self, state: int, start: bytes, stop: bytes, reverse: bool) -> Page: ...


class NodeSide(Protocol):
    """Methods without a description are those of the ports."""

    async def barrier(self, rows: dict[bytes, bool]) -> LogIndex:
        """These rows of objects come with the answer. True: the location of the first blob too."""
        ...

    async def catch_up(self) -> None:
        """Return when a request can look up rows. Every answer comes with the present state."""
        ...

    async def propose(
        self, command: Command, row: bytes, requester: Requester | None, fence: SecretFence | None
    ) -> Applied:
        """`row` comes with the answer, unless it is empty. `requester`: for the events of the command."""
        ...

    async def copy(
        self, homes: tuple[NodeId, ...], digest: Digest, data: Bulk, touch: GcEpoch
    ) -> tuple[NodeId, ...]: ...

    async def write_shards(self, blob: BlobRef, data: Bulk, touch: GcEpoch) -> int: ...

    async def still_in_shards(self, blobs: list[BlobRef], touch: GcEpoch) -> tuple[int, list[BlobRef]]: ...

    async def locate(self, digest: Digest) -> Location | Coded | None: ...

    async def read(self, digest: Digest, start: int, stop: int) -> Bulk | None: ...

    async def read_ahead(self, body: Body, size: int, position: int, stop: int) -> int: ...

    async def fetch(self, node: NodeId, digest: Digest, start: int, stop: int) -> Bulk | None: ...

    async def read_shard(self, node: NodeId, digest: Digest, number: int, start: int, stop: int) -> Bulk | None: ...

    async def find_shards(self, node: NodeId, digests: list[Digest]) -> list[FoundShard]: ...

    async def touch_shards(self, blobs: list[BlobRef], touch: GcEpoch) -> None: ...

    async def held_at(self, node: NodeId, blobs: list[BlobRef], touch: GcEpoch) -> tuple[bool, ...]: ...

    async def absent_holders(self, blob: BlobRef) -> list[str] | None: ...

    async def wrapping_key(self, name: str) -> WrappingKey: ...

    async def unwrap(self, name: str, wrapped: str) -> WrappingKey: ...

    async def relay(self, pipe: socket, client: Client) -> bool | None:
        """Answer one HTTP request on `pipe`, and close it. True: another may follow. None: the response broke off."""
        ...

    def want(self, blob: BlobRef) -> None: ...

    def suspect(self, blob: BlobRef, nodes: tuple[NodeId, ...]) -> None: ...

    def report_corruption(self, why: str) -> None: ...

    def audit(self, owner: Owner, lines: list[bytes]) -> None: ...

    def log_access(self, origin: Origin, target: LogTarget, folder: str, at: Instant, line: bytes) -> None: ...

    def served(self, served: Served, own_seconds: float) -> None: ...

    def report(self, report: Report) -> None: ...
