"""Builders: clusters of fakes, grown by the commands that grow a real one."""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field, replace
from functools import cache

import msgspec
import pytest
import trio

from mys3d import limits
from mys3d.auth.keychain import Keychain
from mys3d.auth.vault import Vault
from mys3d.duties.membership.layouts import begin
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.service import Service
from mys3d.engine import coding, hashing
from mys3d.engine.budget import BufferBudget
from mys3d.engine.get import read_body
from mys3d.engine.put import StoredBody, commit_body, store_body
from mys3d.engine.replicated import Candidates
from mys3d.errors import Unavailable
from mys3d.model.access import Authority
from mys3d.model.body import BlobRef, Body
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.digest import digest_of
from mys3d.model.members import Addresses, MemberState
from mys3d.model.names import AccessKey, BucketId, BucketName, GcEpoch, Instant, NodeId, ObjectKey, Partition
from mys3d.model.objects import Content, Version
from mys3d.objects.write import NewObject, commit, prepare
from mys3d.peers import pki
from mys3d.ports import Ports, Registry
from mys3d.registry import queries
from mys3d.registry.commands import (
    CreateBucket,
    CreateToken,
    InitialiseCluster,
    JoinMember,
    PutObject,
    ReleaseLayout,
    ReportHomes,
    SealLayout,
    UpdateMember,
)
from mys3d.registry.levels import LEVEL
from mys3d.registry.outcomes import Applied
from tests.blobs.memory import MemoryBlobs
from tests.consensus.memory import MemoryCluster
from tests.peers.memory import MemoryNetwork, MemoryPeers
from tests.world import FakeClock, FakeEntropy


class Paper:
    """Where the note of a scrub is kept."""

    def __init__(self) -> None:
        self.text: bytes | None = None
        self.is_torn = False

    async def load(self) -> bytes | None:
        return self.text

    async def save(self, text: bytes) -> None:
        if self.is_torn:
            raise Unavailable("the disk is full")
        self.text = text


@pytest.fixture
def paper() -> Paper:
    return Paper()


@dataclass
class GridNode:
    """One node of a grid."""

    ports: Ports
    blobs: MemoryBlobs
    missing: MissingCopies
    service: Service
    scrub: Scrub


@dataclass
class Grid:
    """Some nodes over one log and one network, with a bucket."""

    network: MemoryNetwork
    cluster: MemoryCluster
    nodes: list[GridNode] = field(default_factory=list)
    bucket: BucketId = field(default=BucketId(0))

    def __getitem__(self, number: int) -> GridNode:
        return self.nodes[number]

    @property
    def ids(self) -> list[NodeId]:
        return [node.ports.node for node in self.nodes]

    def holders(self, blob: BlobRef) -> set[int]:
        return {number for number, node in enumerate(self.nodes) if node.blobs.holds(blob.digest)}

    async def hold(self, data: bytes, numbers: Iterable[int]) -> BlobRef:
        """Put one blob on some nodes, past every rule."""
        digest = digest_of(data)
        for number in numbers:
            await self.nodes[number].blobs.put(digest, [data], GcEpoch(0))
        return BlobRef(digest, len(data))


def node_id(number: int) -> NodeId:
    return NodeId(f"{number + 1:x}" * 32)


def addresses(number: int) -> Addresses:
    return Addresses(f"n{number}:9000", f"n{number}:9001", f"n{number}:9002")


@dataclass(frozen=True)
class Papers:
    """The key and certificate of a node, and an authority: made once, because they take milliseconds."""

    key: bytes
    certificate: bytes
    authority: Authority


@pytest.fixture(scope="session")
def papers_of() -> Callable[[int], Papers]:
    now = Instant(1_700_000_000_000)
    authority = pki.new_authority(b"c" * 16, now)

    @cache
    def make(number: int) -> Papers:
        key = pki.new_key()
        certificate = pki.der_of(pki.certify_key(authority, key, node_id(number), now))
        return Papers(key, certificate, authority)

    return make


@pytest.fixture
def make_keychain(papers_of: Callable[[int], Papers]) -> Callable[..., Keychain]:
    """The secrets of a node, following its registry as those of a real node do."""

    def make(ports: Ports, number: int = 0) -> Keychain:
        papers, cluster_key = papers_of(number), bytes(32)
        made = Keychain(ports.node, papers.key, cluster_key, papers.authority, Vault(cluster_key))

        def follow(_: object) -> None:
            made.follow(queries.keyring(ports.registry.view()))

        ports.registry.subscribe(follow)
        return made

    return make


class DeafListener:
    """The control lanes of nodes whose registry is a fake."""

    def on_frame(self, node: NodeId, frame: bytes) -> None: ...

    def on_connected(self, node: NodeId) -> None: ...

    def on_disconnected(self, node: NodeId) -> None: ...


@pytest.fixture
def make_grid(nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> Callable[..., Awaitable[Grid]]:
    """With `grown` False the nodes behind the first one have just joined: no homes, no votes."""

    async def without_a_thread(size: int, work: Callable[[], object]) -> object:
        return work()

    monkeypatch.setattr(coding, "_run", without_a_thread)  # virtual time would run on while a thread rebuilds blobs

    async def make(count: int, grown: bool = True) -> Grid:
        grid = Grid(MemoryNetwork(nursery), MemoryCluster(FakeClock()))
        for number in range(count):
            add_node(grid, number)
            await nursery.start(grid[number].ports.downloads.run)
        registry = grid[0].ports.registry
        await registry.propose(
            InitialiseCluster(b"c" * 16, node_id(0), "n1", b"i" * 16, addresses(0), "z", 10**12, "us-east-1", LEVEL)
        )
        for number in range(1, count):
            await join(grid, number, grown)
        if count > 1 and grown:
            await move_layout(grid)
        await registry.propose(CreateBucket(BucketName("photos"), AccessKey("AKIA"), BucketConfiguration()))
        bucket = queries.bucket(registry.view(), BucketName("photos"))
        assert bucket is not None
        grid.bucket = bucket.id
        return grid

    return make


async def join(
    grid: Grid, number: int, is_active: bool = True, door: Registry | None = None, *, is_witness: bool = False
) -> None:
    """Make one more node a member, by the registry of the first one unless another `door` is given."""
    registry = door or grid[0].ports.registry
    secret = digest_of(bytes([number]))
    await registry.propose(CreateToken(secret, Instant(2_000_000_000_000)))
    command = JoinMember(secret, node_id(number), f"n{number + 1}", b"i" * 16, addresses(number), "z", 10**12, LEVEL)
    await registry.propose(msgspec.structs.replace(command, is_witness=is_witness))
    if is_active:
        await registry.propose(UpdateMember(node_id(number), state=MemberState.ACTIVE))


_begin = cache(begin)  # a thousand tests grow the same few clusters


async def move_layout(grid: Grid) -> None:
    """Give every active member its homes: begin, seal, report, release."""
    registry = grid[0].ports.registry
    layout = queries.layout(registry.view())
    assert layout is not None
    command = _begin(layout, tuple(each for each in queries.members(registry.view()) if not each.is_witness))
    assert command is not None
    await registry.propose(command)
    sealed = await registry.propose(SealLayout(command.epoch))
    for node in command.nodes:
        await registry.propose(ReportHomes(command.epoch, node, sealed.index))
    await registry.propose(ReleaseLayout(command.epoch))


def add_node(grid: Grid, number: int) -> None:
    node = node_id(number)
    blobs = MemoryBlobs()
    peers = MemoryPeers(grid.network, node)
    bare = Ports(node, grid.cluster.registry(node), blobs, peers, FakeClock(), FakeEntropy(number), shards=blobs.shards)
    missing = MissingCopies(bare)
    ports = replace(bare, repairs=missing)
    paper = Paper()
    scrub = Scrub(ports, paper.load, paper.save)
    service = Service(ports, missing, scrub)
    grid.network.attach(node, service, DeafListener())
    grid.nodes.append(GridNode(ports, blobs, missing, service, scrub))


class Pieces:
    """A body source of given pieces; an exception among them is raised in its place."""

    def __init__(self, *pieces: bytes | Exception) -> None:
        self._pieces = list(pieces)
        self.read_count = 0

    async def read(self) -> bytes:
        await trio.lowlevel.checkpoint()
        self.read_count += 1
        if not self._pieces:
            return b""
        piece = self._pieces.pop(0)
        if isinstance(piece, Exception):
            raise piece
        return piece


@pytest.fixture
def pieces() -> type[Pieces]:
    return Pieces


async def put_object(
    ports: Ports,
    budget: BufferBudget,
    source: Pieces,
    wanted: frozenset[str],
    finish: Callable[[StoredBody], PutObject],
) -> Applied:
    """Store a body as it is, and commit what `finish` makes of it."""
    return await commit_body(ports, await store_body(ports, budget, source, hashing.BodyHashes(wanted)), finish)


def new_object(grid: Grid, key: str = "cat.jpg", **fields: object) -> NewObject:
    bucket = queries.bucket_by_id(grid[0].ports.registry.view(), grid.bucket)
    return NewObject(bucket, ObjectKey(key), **{"content": Content("image/jpeg"), **fields})


async def write(grid: Grid, new: NewObject, *data: bytes) -> Version:
    """Write an object as a PUT of known length does."""
    ports = grid[0].ports
    await commit(ports, await prepare(ports, BufferBudget(), new, Pieces(*data), length=sum(map(len, data))))
    return queries.live(ports.registry.view(), grid.bucket, new.key)


async def read_small(ports: Ports, body: Body, start: int, stop: int) -> bytes:
    return b"".join([bytes(piece) async for piece in read_body(ports, body, start, stop)])


@pytest.fixture
def finisher() -> Callable[..., Callable[[StoredBody], PutObject]]:
    def make(grid: Grid, key: str = "cat.jpg") -> Callable[[StoredBody], PutObject]:
        def finish(stored: StoredBody) -> PutObject:
            return PutObject(
                grid.bucket, ObjectKey(key), stored.size, stored.fingerprint.hex(), stored.body,
                Content("image/jpeg"), (), stored.layout_epoch, stored.gc_epoch, shards=stored.shards,
            )  # fmt: skip

        return finish

    return make


@pytest.fixture
def without_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Large blobs are hashed on the loop: a thread and a clock that jumps do not go together."""
    monkeypatch.setattr(hashing, "INLINE_BYTES_MAX", limits.blob_bytes_max)
    monkeypatch.setattr(limits, "hash_batch_bytes", limits.blob_bytes_max)


def holders(ports: Ports, partition: Partition) -> tuple[NodeId, ...]:
    """The other nodes, in the order in which they are asked for a blob."""
    candidates = Candidates(ports, partition)
    return tuple(sorted(candidates.left, key=candidates.rank))
