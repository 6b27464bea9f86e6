"""One simulated node: the product's composition root on disks and links that fail.        Floor: tests. Called by: run.

Law: everything that lives in memory is built anew by every start; only the disk survives a crash. What the operating
system and the network give a node is exchanged here (`outside`), everything else is the product.
"""

from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field, replace
from functools import partial
from random import Random

import trio

from mys3d.api.services import Services
from mys3d.blobs import record, volume
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.config.load import load_config
from mys3d.config.record import BlobsFolder, NodeConfig
from mys3d.config.sources import Sources
from mys3d.model.digest import Digest
from mys3d.model.members import Member
from mys3d.model.names import LogIndex, NodeId
from mys3d.node import life, running
from mys3d.peers import identity as identities
from mys3d.peers.identity import Membership
from mys3d.ports import NoAudit, Ports
from mys3d.registry import queries
from mys3d.registry.levels import LEVEL
from mys3d.runtime.spin_ups import SpinUps
from mys3d.web.serve import Bound
from tests.simulation import papers
from tests.simulation.checks import Laws
from tests.simulation.files import Disk, File, PowerCut, Trouble
from tests.simulation.hardware import Hardware
from tests.simulation.install import SimulatedHost
from tests.simulation.machine import DISKS, ROOT, SimulatedPath
from tests.simulation.network import Endpoint, Link, Network
from tests.simulation.profiles import Profile
from tests.simulation.promises import Promises
from tests.simulation.rocks import Bare, Rdict
from tests.simulation.threads import HERE
from tests.world import FakeClock, FakeEntropy

ACCESS_KEY, SECRET_KEY, BUCKET = "AKIASIMULATED", "simulated-secret-key", "simulated"


class Crashed(Exception):
    """Ends the tasks of a node that is dead already."""


class SimulatedPeers(Link):
    """`peers.network.PeerNetwork`: the node is on the network for as long as `run` runs."""

    def __init__(self, identity: object, service: object, listener: object, *_: object) -> None:
        self._host = HERE.get()
        self._inside = (service, listener)
        super().__init__(self._host.network, self._host.id)

    def set_members(self, members: Iterable[Member], removed: object = None) -> None:
        """Addresses mean nothing here."""

    def look_at(self, _: object) -> None:
        """Nodes do not move here."""

    def address_of(self, _: NodeId) -> None:
        """And no one asks."""

    def disowned_by(self) -> frozenset[NodeId]:
        """A node that was removed is stopped by its operator."""
        return frozenset()

    async def announce(self) -> None:
        """No node is copied here."""

    def set_keys(self, *_: object) -> None:
        """No certificates are issued here."""

    def forget_seeds(self) -> None:
        """Nor do seeds."""

    async def run(self, *, task_status: trio.TaskStatus[int] = trio.TASK_STATUS_IGNORED) -> None:
        host = self._host
        async with trio.open_nursery() as nursery:
            host.network.start(host.id, Endpoint(*self._inside, nursery, host, self.relay))
            task_status.started(0)
            try:
                await host.crashed.wait()
                raise Crashed
            finally:
                host.network.stop(host.id)


class SilentAudit(NoAudit):
    """`audit.log.AuditLog`: no promise hangs on it, and its disk has tests of its own."""

    has_reads = False

    def __init__(self, *_: object) -> None:
        """Nothing is kept."""

    def leave_out(self, *_: object) -> None:
        """Nor counted."""

    def follow(self, *_: object) -> None:
        """Nothing is written."""

    async def run(self) -> None:
        await trio.sleep_forever()

    async def while_paused(self, work: Callable[[], Awaitable[None]]) -> None:
        await work()


async def serve_front(
    services: Services, *_: object, shutdown: trio.Event, task_status: trio.TaskStatus[Bound], **__: object
) -> None:
    """`web.serve.serve_front`: from here on clients reach the node."""
    host = HERE.get()
    host.began_to_serve(services)
    task_status.started(Bound((), ()))
    try:
        await shutdown.wait()
    finally:
        if not shutdown.is_set():  # it opens its files again within its process, and closes its connections
            for scope in host.requests:
                scope.cancel()
        host.services = None


def _services_of(dispatching: partial, *_: object, **__: object) -> Services:
    """`web.app.s3_app`: what the front would hand every request to."""
    return dispatching.args[0]


def _product_node(*parts: object) -> life.Node:
    """`life.Node`, with a way for the checkers to look into it."""
    host = HERE.get()
    host.node = _ProductNode(*parts)
    host.promises.began_log(host.applied(), host.node.consensus.is_stale)
    host.laws.watch(host)
    return host.node


_ProductNode = life.Node

OUTSIDE = {
    "Node": _product_node,
    "PeerNetwork": SimulatedPeers,
    "MachineClock": lambda: HERE.get().clock,
    "MachineEntropy": lambda: FakeEntropy(HERE.get().dice),
    "serve_front": serve_front,
    "s3_app": _services_of,
    "admin_app": lambda *_, **__: None,
    "AuditLog": SilentAudit,
    "set_up_logging": lambda *_: None,
}


@dataclass(eq=False)
class SimulatedNode:
    """A node through all its lives. `services` is None while no client can reach it."""

    id: NodeId
    number: int
    network: Network
    dice: Random
    laws: Laws
    profile: Profile
    hardware: Hardware
    is_witness: bool = False
    level: int = LEVEL  # that its software reports
    services: Services | None = None
    node: life.Node | None = None  # the product's, while it lives
    lives_count: int = 0
    installs_count: int = 0  # of snapshots, in all lives but the present one
    clock: FakeClock = field(default_factory=FakeClock)  # its wall clock may be off
    is_retired: bool = False  # never started again
    outages_count: int = 0  # it is not started again while there is one
    crashed: trio.Event = field(default_factory=trio.Event)
    stop: trio.Event = field(default_factory=trio.Event)
    waits: dict[trio.CancelScope, None] = field(default_factory=dict)
    requests: dict[trio.CancelScope, None] = field(default_factory=dict)
    spin_ups: SpinUps = field(default_factory=SpinUps)  # what its process knows, in a run whose disks sleep
    _is_alive: bool = False

    def __post_init__(self) -> None:
        root = f"{ROOT}{self.id[:4]}-{self.number}"
        self.disk = self._made_disk(root)
        self.disk.flush_chance = self.profile.flush_chance
        self.disk.blobs_bytes, self.disk.frees_holes = self.hardware.blobs_disk_bytes, self.hardware.frees_holes
        self.network.line(self.id).bytes_per_second = self.hardware.link_bytes_per_second
        self.promises = Promises(lambda problem: self.laws.note(f"{self.id[:4]}: {problem}"))
        self.disk.on_power_cut = lambda: self.crash(power=True)
        DISKS[root[len(ROOT) :]] = self.disk
        self.config = self._configured(SimulatedPath(root) / "data")

    def _made_disk(self, root: str) -> Disk:
        return Disk(root, Random(self.dice.random()))

    def _configured(self, data: SimulatedPath) -> NodeConfig:
        """What an operator would write, on the simulated disk."""
        flags = {
            "name": f"n{self.number}", "advertise": f"n{self.number}", "zone": self.hardware.zone,
            "bind": "127.0.0.1", "access_key": ACCESS_KEY, "secret_key": SECRET_KEY, "log_level": "error",
            "gc_period_ms": self.dice.choice(self.profile.gc_periods_ms),
        }  # fmt: skip
        config = load_config(flags, Sources(environ={}))
        names = ("blobs", "blobs-2")[: self.dice.choice((1, 1, 2))]
        return replace(
            config,
            data=data,
            registry_path=data / "registry",
            blobs=tuple(BlobsFolder(data / name, None) for name in names),
            capacity_bytes=self.hardware.capacity_bytes,
            log_keep_entries=self.dice.choice(self.profile.log_keeps),
            bucket=BUCKET if self.number == 1 else None,
        )

    @property
    def ports(self) -> Ports | None:
        return self.services.ports if self.services is not None else None

    @property
    def is_up(self) -> bool:
        return self._is_alive

    def settle(self, cluster_id: bytes, seeds: dict[NodeId, str], incarnation: bytes, cluster_key: bytes) -> None:
        """Write the identity, as the start of a cluster or a join does. Whatever a storm did to the disk is over."""
        self.disk.trouble = Trouble(sync_seconds=self.hardware.sync_seconds)
        made = Membership(
            cluster_id, self.id, incarnation, seeds, cluster_key, papers.AUTHORITY, *papers.papers_of(self.id)
        )
        identities.create(self.config.data, made)

    async def live(self) -> BaseException | None:
        """One life. Returns when it was crashed or stopped; what ended it otherwise."""
        HERE.set(self)
        self.disk.boot()
        self.crashed, self.stop = trio.Event(), trio.Event()
        self.waits, self.spin_ups = {}, SpinUps()
        self._is_alive = True
        self.lives_count += 1
        try:
            async with trio.open_nursery() as self.nursery:
                await self._run()
        except BaseException as error:
            if isinstance(error, trio.Cancelled) or not isinstance(error, Exception | BaseExceptionGroup | PowerCut):
                raise
            if not self.crashed.is_set():
                self._end(power=False)
                return error
        finally:
            if self.node is not None:
                self.installs_count += self.node.consensus.installer.installs_count
            self.node = self.services = None
            self._is_alive = False
        if not self.crashed.is_set():
            self._end(power=False)
        return None

    async def _run(self) -> None:
        await running._live(self.config, self.stop, None, SimulatedHost())

    def began_to_serve(self, services: Services) -> None:
        self.services = services

    def copies_owed(self) -> int:
        """On how many of its disks a blob must be before it is acknowledged now."""
        return 1

    def crash(self, *, power: bool) -> None:
        """Stop at this instant: nothing leaves the node any more. `power`: its page cache is gone too."""
        if not self._is_alive or self.crashed.is_set():
            return
        self.crashed.set()
        self._end(power=power)

    def _end(self, *, power: bool) -> None:
        self.services = None
        self.network.stop(self.id)
        if power:
            self.disk.lose_power()
        else:
            self.disk.kill()
        for scope in [*self.waits, *self.requests]:
            scope.cancel()

    def leads(self) -> bool:
        return self.node is not None and self.node.consensus.raft.is_leader()

    def has_rotten_rows(self) -> bool:
        return self.node is not None and self.registry.is_spoiled()

    def may_fill(self) -> bool:
        """True while its disk has so little space that the objects of a run can fill it."""
        return self.disk.blobs_bytes is not None or self.disk.limit_bytes is not None

    def is_full(self) -> bool:
        """True when it is up, and takes no blobs."""
        try:
            return self.node is not None and not self.node.blobs.usage().is_writable
        except PowerCut:  # it is going down, and its disk cannot be asked
            return False

    def journal(self) -> list[tuple[str, File]]:
        """The files of the journal, in the order of their names."""
        try:
            folder = self.disk.look(self.disk.root + "/data/journal")
        except FileNotFoundError:
            return []
        return [(name, file) for name, file in sorted(folder.entries.items()) if isinstance(file, File)]

    def directories(self) -> list[BlobDirectory]:
        return [] if self.node is None else self.node.blobs.directories

    def has_failed_directory(self, why: str = "") -> bool:
        """Ask the usage, as status does: it also lists a failed directory that has been closed."""
        try:
            directories = () if self.node is None else self.node.blobs.usage().directories
            return any(each.offline and why in each.offline for each in directories)
        except PowerCut:  # it is going down, and its disk cannot be asked
            return False

    def rot(self, digest: Digest, dice: Random) -> bool:
        """Flip a bit of the record of a blob. False: it is not held here."""
        if not self.disk.is_on:  # after a power cut the index may name wiped volumes
            return False
        for directory in self.directories():
            place = directory.index.find(digest)
            if place is not None:
                path = volume.path_of(directory.folder, place.volume)
                at = place.offset + dice.randrange(record.header_bytes(place.length) + place.length)
                self.disk.look(str(path)).rot(at, 1 << dice.randrange(8))
                return True
        return False

    def wipe(self, area: str) -> None:
        """Lose the folders of one area of the data directory, as broken disks would. The node is down."""
        if area == "blobs":
            self.promises.lost_blobs()
        folder = self.disk.look(self.disk.root + "/data")
        folder.change(**{name: None for name in folder.entries if name.startswith(area)})
        folder.sync()

    async def handle(self, request: Callable[[Services], Awaitable[None]]) -> bool:
        """Run a client's request in this node. False: it crashed meanwhile, or is down."""
        services = self.services
        if services is None:
            return False
        HERE.set(self)
        life = self.disk.life
        with trio.CancelScope() as scope:
            self.requests[scope] = None
            try:
                await request(services)
            except BaseException:
                if not scope.cancel_called and life == self.disk.life and self.disk.is_on:
                    raise
                await trio.lowlevel.checkpoint()
                return False
            finally:
                self.requests.pop(scope, None)
                HERE.set(None)
        return not scope.cancelled_caught

    def rows(self) -> Bare:
        """The registry's rows, for checkers. The node is up."""
        return Bare(self.registry)

    @property
    def registry(self) -> Rdict:
        """The store that holds the rows at present; copies of it are stores too. The node is up."""
        generations = self.node.metadata.mirrors.store.read_first[0].store
        return generations._store._rows

    def has_level(self, rows: Rdict) -> bool:
        """True for the store of a mirror that has the last write. The node is up."""
        mirrors = self.node.metadata.mirrors.store.read_first
        return any(each.is_level and each.store._store._rows is rows for each in mirrors)

    def applied(self) -> LogIndex:
        return LogIndex(0) if self.node is None else queries.applied(self.rows())[0]
