"""The cluster, its storm and its end.        Floor: tests. Called by: run.

A run: one node founds a cluster, others join; clients work while the storm breaks things; then all power goes,
everything is mended, and the cluster must come to rest with everything it acknowledged. Law: the last word is what
clients were told.
"""

import contextlib
import errno
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from itertools import permutations
from random import Random

import trio

from mys3d.auth.admission import admit, create_token
from mys3d.auth.vault import NONCE_BYTES
from mys3d.duties.membership.key_rotation import renew
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.model import digest as digests
from mys3d.model.digest import digest_of
from mys3d.model.members import Addresses, Member
from mys3d.model.names import AccessKey, BucketName, NodeId
from mys3d.model.shards import Form
from mys3d.ports import Ports
from mys3d.registry import keys, queries, references
from mys3d.registry.commands import ChangeSettings, JoinMember, PutCredential, SetCompression
from mys3d.registry.invariants import violations
from tests.harness import waiting
from tests.simulation import papers, rocks
from tests.simulation.appends import Appender, SizedBodies
from tests.simulation.archive import Archive, attempt
from tests.simulation.checks import Laws, different_registries, leaks
from tests.simulation.claims import KINDS, Claims, full_tolerance, voters_count
from tests.simulation.departures import Departures
from tests.simulation.history import History, wrong_answers
from tests.simulation.hold import Hold
from tests.simulation.network import Network, Trace
from tests.simulation.node import BUCKET, SECRET_KEY, SimulatedNode
from tests.simulation.profiles import Profile
from tests.simulation.rebuilds import Rebuilds
from tests.simulation.snapshots import Snapshots
from tests.simulation.storm import Storm
from tests.simulation.workload import KEYS, Bodies, Client, Request, read_key, read_list

CLUSTER_ID = b"c" * 16
RESTART_SECONDS_MAX = 2.0
OPERATOR_SECONDS = 5.0
ROTATE_PAUSE_SECONDS_MAX = 2.0
ROTATE_SECONDS = 8.0
ACCESS_KEYS_COUNT = 7  # beside root's: sealing them again takes several steps
BARRIERS_MAX = 40
NEAR_ENTRIES = 50  # a node this close to the end of the log is well
FORM_SECONDS_MAX = 60.0
DOUBT_SECONDS = 15.0  # a proposal in doubt is settled after its deadline of 10 s
HEAL_SECONDS_MAX = 120.0  # virtual seconds after the last fault until everything must be in order

Say = Callable[[str], None]


class World:
    claim_kinds = KINDS
    _make_laws = Laws
    is_upgrading = False  # some member still has `old_level`
    old_level = 0  # of the release from which the nodes are upgraded

    def __init__(self, dice: Random, seconds: float, say: Say, profile: Profile, *, is_hunting: bool = False) -> None:
        """`is_hunting`: the first broken promise ends the run, which then says nothing about the others."""
        self.problems: list[str] = []
        self.trace = Trace()
        self.nodes: list[SimulatedNode] = []
        self.dead: list[SimulatedNode] = []  # members that never return, and are not among `nodes`
        self.history = History()
        self.crashes_count = 0
        self.dice = dice
        self.profile = profile
        self._compresses = False
        self._is_hunting = is_hunting
        self._seconds = seconds
        self.say = say
        self._seen: list[tuple[str, int, int]] = []
        self.storm: Storm | None = None
        self.joins_count = 0
        self.departures = Departures(self)
        self.laws = self._make_laws(self.nodes, self.problems, now=trio.current_time)
        self.hold, self.clients_pause = Hold(), Hold()
        self.archive = Archive(self)
        self.snapshots = Snapshots(self)
        self.rebuilds = Rebuilds(self)
        self.claims = Claims(self)
        self._zones, self._fleet = dice.choice(profile.clusters), dice.choice(profile.fleets)

    def counts(self) -> dict[str, int]:
        seen = {(node, index) for node, index, _ in self._seen}
        return {
            "nodes": len(self.nodes),
            **self.history.counts(),
            "crashes": self.crashes_count,
            "faults": 0 if self.storm is None else sum(self.storm.counts.values()),
            "installs": sum(node.installs_count for node in self.nodes),
            "registries compared": len(seen) - len({index for _, index in seen}),
            "snapshots": len(self.snapshots.copies),
            "reads of snapshots": self.snapshots.reads_count,
            "deaths": len(self.dead),
            "disks filled": self.archive.filled_count,
            "events": self.trace.events_count,
        }

    def tested(self) -> Counter[str]:
        """How often each kind of promise was put to the test."""
        return self.claims.counts

    def exercised(self) -> frozenset[str]:
        """The features of a combined run whose effect was seen and checked."""
        return frozenset()

    def routed(self, node: SimulatedNode, method: str, key: str, request: Request, bucket: str = BUCKET) -> Request:
        """A request about one object, which a node with worker processes may hand to one of them."""
        return request

    def full_tolerance(self) -> tuple[int, int]:
        return full_tolerance([node.hardware.zone for node in self.nodes])

    async def run(self) -> None:
        rocks.ON_WRITE.append(self._note_rows)
        async with trio.open_nursery() as nursery:
            self.nursery = nursery
            self.network = Network(self.dice, nursery, self.trace)
            try:
                with self.snapshots.copying():
                    await self._tell_the_story()
            finally:
                for node in self.nodes:
                    node.is_retired = True
                    node.crash(power=False)
                with trio.CancelScope(shield=True):
                    await until(lambda: not any(node.is_up for node in self.nodes), 60.0)
                nursery.cancel_scope.cancel()

    async def _tell_the_story(self) -> None:
        await self._found()
        for _ in self._zones[1 : self.profile.first_count]:
            await self.join()
        await until(self.is_grown, FORM_SECONDS_MAX)
        self.say(f"{trio.current_time():7.1f} s  nodes in the zones {self._zones}")
        for node in self.nodes:
            self.say(f"           {node.id[:4]}: {node.hardware}")
        self.storm = Storm(self)
        self.nursery.start_soon(self._operate)
        async with trio.open_nursery() as weather:
            self._begin_weather(weather)
            looks_count = 100 if self._is_hunting else 10
            for number in range(looks_count):
                await trio.sleep(self._seconds / looks_count)
                if number % (looks_count // 10) == 0:
                    self.say(f"{trio.current_time():7.1f} s  {self.history.counts()}")
                if self.problems:
                    break  # the verdict is known, and a broken cluster makes a long run
            await self._prolong()
            if not self._is_found():
                await self.claims.finish()
                await self._lose_everything_but_disks()
            weather.cancel_scope.cancel()
        if not self._is_found():
            await self._heal()
        if not self._is_found():
            await self._judge()

    def _begin_weather(self, weather: trio.Nursery) -> None:
        if "append" in self.profile.mix:
            client = partial(Appender, bodies=SizedBodies(self.dice, self.profile.blocks_count, self.history))
        else:
            client = partial(Client, bodies=Bodies(self.dice, self.profile.blocks_count, self._compresses))
        for number in range(self.profile.clients_count):
            weather.start_soon(client(number, self).run)
        weather.start_soon(self.archive.run)
        if self.profile.has_snapshots:
            weather.start_soon(self.snapshots.run)
        weather.start_soon(self.rebuilds.watch)
        self.storm.begin(weather)
        weather.start_soon(self.claims.run)
        for _ in range(self.profile.rotators_count):
            weather.start_soon(self._rotate)

    async def _prolong(self) -> None:
        """The seconds of the run are over. Faults and clients go on until this returns."""

    def _is_found(self) -> bool:
        return self._is_hunting and bool(self.problems)

    # --- nodes

    def _make(self, zone: str = "") -> SimulatedNode:
        self.joins_count += 1
        number = self.joins_count
        name, dice = NodeId(f"{number:x}" * 32), Random(self.dice.random())
        zone = zone or (self._zones[number - 1] if number <= len(self._zones) else dice.choice(self._zones))
        self.nodes.append(node := self._new_node(name, number, dice, zone))
        return node

    def _new_node(self, name: NodeId, number: int, dice: Random, zone: str) -> SimulatedNode:
        return SimulatedNode(name, number, self.network, dice, self.laws, self.profile, self._fleet.machine(dice, zone))

    async def _found(self) -> None:
        first = self._make()
        first.settle(CLUSTER_ID, {first.id: "n1:9012"}, first.dice.randbytes(16), b"k" * 32)
        self.nursery.start_soon(self._keep_alive, first)

        def is_founded() -> bool:
            ports = first.ports
            return ports is not None and queries.bucket(ports.registry.view(), BucketName(BUCKET)) is not None

        await until(is_founded, FORM_SECONDS_MAX)
        vault = first.node.keys.vault
        for number in range(ACCESS_KEYS_COUNT):
            name = AccessKey(f"KEY{number}")
            sealed = vault.seal(name, SECRET_KEY, first.dice.randbytes(NONCE_BYTES))
            await first.ports.registry.propose(PutCredential(name, sealed, "root", True, False, vault.generation))
        chosen = {name: self.dice.choice(values) for name, values in self.profile.settings.items()}
        await first.ports.registry.propose(ChangeSettings(**chosen))
        if self.profile.compression_chance and self.dice.random() < self.profile.compression_chance:
            self._compresses = True
            bucket = queries.bucket(first.ports.registry.view(), BucketName(BUCKET))
            await first.ports.registry.propose(SetCompression(bucket.id, is_on=True))

    async def join(self, zone: str = "") -> None:
        """What `mys3d token` and `mys3d join` do, through any node that answers."""
        node = self._make(zone)
        incarnation = node.dice.randbytes(16)
        members: tuple[Member, ...] = ()
        cluster_key = b""
        while not members:
            door = self.dice.choice(self.nodes)
            if door.ports is not None:
                with contextlib.suppress(Unavailable, OutcomeUnknown, Rejected, AttributeError):
                    members = await self._admitted(node, incarnation, door.ports)
                    cluster_key = door.node.keys.cluster_key
            await trio.sleep(0.1)
        node.settle(CLUSTER_ID, {member.id: member.addresses.peers for member in members}, incarnation, cluster_key)
        self.nursery.start_soon(self._keep_alive, node)

    async def _admitted(self, node: SimulatedNode, incarnation: bytes, door: Ports) -> tuple[Member, ...]:
        """Ask once. A node that is a member already was admitted although the answer said that this was not known
        yet."""
        secret, _ = await create_token(door)
        addresses = Addresses(*[f"n{node.number}:{port}" for port in (1, 2, 3)])
        command = JoinMember(
            digest_of(secret),
            node.id,
            f"n{node.number}",
            incarnation,
            addresses,
            node.hardware.zone,
            node.hardware.capacity_bytes,
            node.level,
            papers.papers_of(node.id)[0],
            node.is_witness,
        )
        try:
            return (await admit(door, command)).members
        except Rejected as refusal:
            if refusal.reason is not Reason.MEMBER_EXISTS:
                raise
            return queries.members(door.registry.view())

    async def _keep_alive(self, node: SimulatedNode) -> None:
        """Start a node again, some time after each end."""
        while not node.is_retired:
            error = await node.live()
            self.crashes_count += 1
            self.trace.note("end", node.id, type(error).__name__)
            if error is not None and not self._is_excused(node, error):
                self.problems.append(f"{node.id[:4]} died by itself: {told(error)}")
                if len(self.problems) > 20:
                    return
            await trio.sleep(self.dice.uniform(0.05, RESTART_SECONDS_MAX))
            while node.outages_count:  # noqa: ASYNC110 # as a supervisor that tries again and again
                await trio.sleep(0.25)

    @contextlib.contextmanager
    def keeping_down(self, nodes: Sequence[SimulatedNode]) -> Iterator[None]:
        """These nodes are not started again meanwhile."""
        for node in nodes:
            node.outages_count += 1
        try:
            yield
        finally:
            for node in nodes:
                node.outages_count -= 1

    def bury(self, node: SimulatedNode) -> None:
        """A node dies for good, with its disks. It stays a member."""
        self.trace.note("death", node.id)
        node.is_retired = True
        node.crash(power=True)
        self.nodes.remove(node)
        self.dead.append(node)
        for other in self.nodes:
            other.promises.may_resign = other.is_witness

    async def _operate(self) -> None:
        """An operator who reads the status: a directory out of service wants its node restarted."""
        while True:
            await self.hold.sleep(OPERATOR_SECONDS)
            for node in self.nodes:
                if node.has_failed_directory():
                    self.trace.note("operator", node.id)
                    node.stop.set()

    async def _rotate(self) -> None:
        """An operator who rotates the keys of the cluster, through any node, whatever happens to it meanwhile."""
        while True:
            await trio.sleep(self.dice.uniform(0.0, ROTATE_PAUSE_SECONDS_MAX))
            node = self.dice.choice(self.nodes)
            if node.node is not None and node.ports is not None:
                self.trace.note("rotate", node.id)
                with trio.move_on_after(ROTATE_SECONDS), contextlib.suppress(Unavailable, OutcomeUnknown, Rejected):
                    await renew(node.ports, node.node.keys, lambda: papers.AUTHORITY)

    def _is_excused(self, node: SimulatedNode, error: BaseException | None) -> bool:
        """A node may stop when its disk fails; it must not when only others do."""
        if isinstance(error, BaseExceptionGroup):
            return all(self._is_excused(node, each) for each in error.exceptions)
        while error is not None and not (isinstance(error, OSError) and error.errno in (errno.EIO, errno.ENOSPC)):
            error = error.__cause__
        return error is not None and node.disk.failures_count > 0

    def is_grown(self) -> bool:
        """Every node sees the voters and the layout that its cluster should have."""
        wanted_count = voters_count([node.hardware.zone for node in self.nodes])
        for node in self.nodes:
            if node.node is None:
                return False
            view = node.rows()
            layout = queries.layout(view)
            if layout is None or layout.target or {home for each in layout.base for home in each} != self._ids():
                return False
            if len(queries.voters(view)) != wanted_count or not self._is_near(node):
                return False
        return True

    def is_faultless(self) -> bool:
        """All members are up and have space, and all ways between them are open."""
        if self.dead or any(node.ports is None or node.is_full() for node in self.nodes):
            return False
        return not self._blocked()

    def describe(self) -> str:
        """The state of the cluster, for whoever has to find out why a promise was broken."""
        running = [node for node in self.nodes if node.node is not None]
        voters = queries.voters(self.laws.newest_rows()) if running else ()
        found = {
            "voters": [node[:4] for node in voters],
            "leading": [node.id[:4] for node in running if node.leads()],
            "down": [node.id[:4] for node in (*self.nodes, *self.dead) if node.ports is None],
            "full": [node.id[:4] for node in running if node.is_full()],
            "blocked": self._blocked(),
        }
        told = "; ".join(f"{name}: {' '.join(values)}" for name, values in found.items() if values)
        return f"at {trio.current_time():.1f} s, zones {''.join(node.hardware.zone for node in self.nodes)}; {told}"

    def _blocked(self) -> list[str]:
        ways = permutations([node.id for node in self.nodes], 2)
        return [f"{source[0]}>{target[0]}" for source, target in ways if not self.network.is_open(source, target)]

    def _is_near(self, node: SimulatedNode) -> bool:
        return max(each.applied() for each in self.nodes) - node.applied() <= NEAR_ENTRIES

    def _ids(self) -> set[NodeId]:
        return {node.id for node in self.nodes if not node.is_witness}

    # --- the end

    async def _lose_everything_but_disks(self) -> None:
        """The end of every run: a disk goes with an acknowledgement, and at once the power of all nodes."""
        assert self.storm is not None
        self.storm.calm_down()
        patience = 5.0 if self.problems else HEAL_SECONDS_MAX
        try:
            await self._delete_fillers(patience)
            await until(self.rebuilds.is_done, patience, every=0.5)
            await until(lambda: not self.departures.nodes, patience, every=0.5)
            with self.clients_pause.on() if self.profile.is_saturated else contextlib.nullcontext():
                await until(lambda: not self.lacking(), patience, every=0.5)
            self.storm.wipe_at_next_acknowledgement()
            await until(lambda: not self.storm.is_wipe_due, patience, every=0.001)
        except Unavailable as error:
            self.problems.append(
                f"copies did not come back, or no put was acknowledged any more: {error} {self.describe()}"
            )
        for node in self.nodes:
            node.crash(power=True)

    async def _delete_fillers(self, seconds: float) -> None:
        """Raises Unavailable when deletions fail for so long."""
        self.archive.is_being_freed = True
        with trio.move_on_after(seconds):
            while self.archive.fillers:
                await self.archive.free()
                await trio.sleep(0.5)
            self.archive.is_being_freed = False
            return
        raise Unavailable(f"the objects that fill the disks could not be deleted within {seconds} s")

    async def _heal(self) -> None:
        """No more faults: wait until all registries are level and no copy is missing.

        Registries that fell back to the same old prefix are level too, so a barrier on each node comes first: behind it
        everything acknowledged is applied. What is still in doubt may come later and has its time to be repaired.
        """
        assert self.storm is not None
        self.storm.calm_down()
        patience = 10.0 if self.problems else HEAL_SECONDS_MAX
        try:
            await until(lambda: all(node.ports is not None for node in self.nodes), patience)
            for node in self.nodes:
                await self._pass_barrier(node)
            await trio.sleep(DOUBT_SECONDS / 3)
            await self.snapshots.finish()  # their space returns during this wait; if it fails, `_judge` tries again
            await trio.sleep(2 * DOUBT_SECONDS / 3)
            await until(self._is_level, patience, every=0.5)
        except Unavailable as error:
            self.problems.append(f"after the last fault the cluster did not come to rest: {error}")
            self.problems += self.lacking()[:5]

    async def _pass_barrier(self, node: SimulatedNode) -> None:
        """Raises Unavailable when no majority answers for long."""
        for _ in range(BARRIERS_MAX):
            with contextlib.suppress(Unavailable):
                if node.ports is not None:
                    await node.ports.registry.barrier()
                    return
            await trio.sleep(1.0)  # without a majority a barrier fails at once
        raise Unavailable(f"{node.id[:4]} passed no barrier in {BARRIERS_MAX} attempts")

    def _is_level(self) -> bool:
        if any(node.ports is None for node in self.nodes):
            return False
        is_quiet = all(node.node.missing.blobs_missing == 0 for node in self.nodes)
        return is_quiet and len({node.applied() for node in self.nodes}) == 1 and not self.lacking()

    def lacking(self) -> list[str]:
        """Referenced blobs that a home does not hold, and homes that are down.

        It reads the newest rows, because a node that was cut off does not know yet what it has missed.
        """
        problems = []
        for node in self.nodes:
            if node.node is None:
                problems.append(f"{node.id[:4]} is down")
                continue
            reader = self.laws.newest_rows()
            layout = queries.layout(reader)
            if layout is None or queries.layout(node.rows()) is None:
                problems.append(f"{node.id[:4]} knows no layout any more")
                continue
            homes = layout.target or layout.base
            for key, row in reader.scan(*keys.stretch(keys.REFERENCES)):
                blob, _ = references.blob_of(key, row)
                is_home = node.id in homes[digests.partition_of(blob.digest)]
                if is_home and references.form_in(row) is Form.COPIES and not node.node.blobs.holds(blob.digest):
                    problems.append(f"{node.id[:4]} lacks blob {blob.digest.hex()[:8]}")
        return problems

    async def _judge(self) -> None:
        for node in self.nodes:
            if node.ports is None:
                continue
            await self._read_everything(node)
            self.problems += violations(node.rows()) + unopened(node)
        if not self.problems and self.snapshots.copies:
            await self.snapshots.judge()
            self.problems += violations(self.laws.newest_rows())
        if not self.problems:
            with trio.move_on_after(HEAL_SECONDS_MAX):  # else status says what is left
                for node in self.dead:
                    await self.departures.remove(node)
            await self.claims.expect_health()
        try:
            await until(lambda: not self._leaks(), HEAL_SECONDS_MAX, every=1.0)
        except Unavailable:
            self.problems += self._leaks()
        self.problems += [*wrong_answers(self.history, KEYS), *different_registries(self._seen)]

    async def _read_everything(self, node: SimulatedNode) -> None:
        reads = {key: partial(read_key, self, key=key) for key in KEYS}
        reads["a list"] = partial(read_list, self, keys_max=1000)
        reads |= {key: self.archive.reading(key) for key in self.archive.kept}
        await self._expect_reads(node, reads)

    async def _expect_reads(self, node: SimulatedNode, reads: Mapping[str, Request]) -> None:
        """Connections still break at random. Shards do not survive two at once, so such a read is repeated.

        So is the first read to meet rot in the node's rows: the node rightly refuses it, and must then rebuild them.
        """
        has_rot = node.has_rotten_rows()
        for name, read in reads.items():
            began = trio.current_time()
            why = await attempt(node, read)
            if why and has_rot:
                self.claims.counts["reads repeated after rot was found"] += 1
                with contextlib.suppress(Unavailable):  # the read then says what is wrong
                    await until(lambda: not node.has_rotten_rows() and self._is_level(), HEAL_SECONDS_MAX, every=0.5)
                has_rot, why = False, await attempt(node, read)
            if "shards" in why and self.network.two_broken_at.get(node.id, 0.0) >= began:
                self.claims.counts["reads repeated after two broken connections"] += 1
                await trio.sleep(1.0)
                why = await attempt(node, read)
            if why:
                self.problems.append(f"{name} through {node.id[:4]}: {why}")

    def _leaks(self) -> list[str]:
        return [problem for node in self.nodes if node.ports is not None for problem in leaks(node)]

    def _note_rows(self, rows: rocks.Rdict) -> None:
        if not any(node.node is not None and node.has_level(rows) for node in self.nodes):
            return  # an index, or a copy
        applied = queries.applied(rocks.Bare(rows))
        self._seen.append((rows.path.split("/")[2][:4], applied[0], rows.fingerprint))


def unopened(node: SimulatedNode) -> list[str]:
    """Secrets of access keys that a node cannot read, whatever keys the cluster had meanwhile."""
    problems = []
    for found in queries.credentials(node.rows(), "", 100):
        try:
            secret = node.node.keys.vault.open(found.access_key, found.sealed_secret)
        except Unavailable as error:
            problems.append(f"{node.id[:4]}: {error}")
            continue
        if secret != SECRET_KEY:
            problems.append(f"{node.id[:4]} has another secret of {found.access_key}")
    return problems


def told(error: BaseException) -> str:
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    at = error.__traceback__
    while at is not None and at.tb_next is not None:
        at = at.tb_next
    where = "" if at is None else f" at {at.tb_frame.f_code.co_filename.rpartition('/')[2]}:{at.tb_lineno}"
    return f"{type(error).__name__}{where}: {error}"


async def until(is_true: Callable[[], bool], seconds: float, every: float = 0.05) -> None:
    """Wait for a condition. Raises Unavailable when it does not come true."""
    try:
        await waiting.until(is_true, seconds, pause=every)
    except waiting.NotInTime as error:
        raise Unavailable(f"{getattr(is_true, '__name__', 'it')} was not so within {seconds} s") from error
