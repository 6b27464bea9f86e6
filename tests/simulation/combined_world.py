"""The features meet: a random set of them is switched on in one of the other worlds, under its faults and its checks.

Beside the bucket of every run there is one on whose keys all features act, and which `bucket_model` follows. A feature
counts as exercised only if its effect was seen and checked. At rest everything is read, that bucket is emptied, and no
blob may be left that nothing refers to.
"""

from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from random import Random

import trio

from mys3d import limits
from mys3d.config.cluster_settings import AutoEncryption
from mys3d.errors import Unavailable
from mys3d.model.buckets import BucketConfiguration, Versioning
from mys3d.model.names import BucketName, Partition
from mys3d.ports import Event
from mys3d.registry import apply, entries, queries
from mys3d.registry.commands import CreateBucket, Proposal, SetCompression, SetTrash, SetVersioning
from mys3d.registry.lifecycle import LIFECYCLE
from mys3d.registry.outcomes import Applied, Effects, Outcome
from mys3d.registry.transaction import Overlay
from tests.simulation import upgrades
from tests.simulation.archive import attempt
from tests.simulation.bucket_clients import BucketClients
from tests.simulation.bucket_model import NAME, RULES, BucketModel
from tests.simulation.coded_world import CodedWorld
from tests.simulation.features import FEATURES
from tests.simulation.full_disks import fill_disks
from tests.simulation.install import Patches
from tests.simulation.machine_world import MachineWorld
from tests.simulation.node import BUCKET, SimulatedNode
from tests.simulation.outages import Outages
from tests.simulation.plaintext import install_encryption
from tests.simulation.workers import Workers
from tests.simulation.workload import Request
from tests.simulation.world import HEAL_SECONDS_MAX, World, until

EPISODES_SECONDS_MAX = 300.0  # they wait for the tests of claims, and for one another
EXTRA_SECONDS = 8.0  # of faults and clients, for features that have not been exercised yet
OUTAGE_SECONDS = (1.0, 4.0)
WORKER_FAULT_SECONDS = 3.0  # between two, on average
TRASH_DAYS = (1, 3, 1_000)
UNDONE_AT_REST = 5
TRIES_MAX = 5  # of an operator's command at rest, where connections still break
LIMITS = {"restore_keys_max": 3, "lifecycle_page_rows": 4}  # so that a cursor moves through six keys

# For each feature, the counts of which one shows that it was exercised.
EVIDENCE = {
    "coding": ("converted to shards", "written as shards"),
    "disks": ("disks harmed or changed",),
    "zones": ("zones lost",),
    "witness": ("entries committed without one machine",),
    "snapshots": ("restores that changed keys",),
    "trash": ("undone objects read",),
    "compression": ("compressed objects read",),
    "encryption": ("encrypted objects read",),
    "append": ("appended objects read",),
    "lifecycle": ("versions expired",),
    "workers": ("PUTs served by workers",),
    "full-disks": ("directories found full",),
    "upgrade": ("writes after the upgrade",),
}
_DISK_EVENTS = ("a disk ", "disks added", "working disks ")


class Combined(World):
    """What the three combined worlds add to theirs."""

    model: BucketModel | None = None  # None: its bucket does not exist yet

    def __init__(self, *arguments: object, patches: Patches, **named: object) -> None:
        super().__init__(*arguments, **named)
        self._has = self.profile.features.__contains__
        self._own_dice = Random(self.dice.random())
        self._counts: Counter[str] = Counter()
        self._episodes: list[str] = []  # that have not ended
        self._followed_index = 0
        self._workers = Workers(Random(self.dice.random()), self.laws.note)
        self.is_upgrading = self._has("upgrade")
        if self.is_upgrading:
            self.old_level = self._own_dice.choice(upgrades.OLD_LEVELS)
        self._install(patches)

    def _install(self, patches: Patches) -> None:
        for name, value in LIMITS.items():
            patches.set(limits, name, value)
        patches.set(apply, "_answer", partial(self._follow, apply._answer))
        install_encryption(patches, self.laws.note)
        upgrades.install_levels(patches)
        if self._has("workers"):
            self._workers.install(patches)

    def counts(self) -> dict[str, int]:
        counts = super().counts()
        return counts | {"writes": counts["writes"] + (self._clients.acknowledged_count if self.model else 0)}

    def tested(self) -> Counter[str]:
        counts = Counter(super().tested())
        counts["disks harmed or changed"] = sum(
            count for name, count in counts.items() if name.startswith(_DISK_EVENTS)
        )
        return counts + self._counts + self._workers.counts + (self.model.counts if self.model else Counter())

    def exercised(self) -> frozenset[str]:
        counts = self.tested()
        return frozenset(each for each in FEATURES if self._has(each) and any(map(counts.get, EVIDENCE[each])))

    def routed(self, node: SimulatedNode, method: str, key: str, request: Request, bucket: str = BUCKET) -> Request:
        return self._workers.routed(node, Event("", method, "", bucket=bucket, key=key), request)

    def _follow(
        self, answer: Callable[..., Outcome], tx: Overlay, index: int, proposal: Proposal, effects: Effects
    ) -> Outcome:
        """`registry.apply._answer`. Each entry is applied by some node before any node applies the next one."""
        outcome = answer(tx, index, proposal, effects)
        if index <= self._followed_index:
            return outcome
        if self.model is not None and isinstance(outcome, Applied) and outcome.index == index:
            self.model.follow(tx, proposal.command, outcome, entries.now(tx))
        self._followed_index = index
        upgrades.check_level(self, index, proposal)
        if self.storm is not None and not self.storm.is_over:
            is_one_down = any(not node.is_up and not node.is_witness for node in self.nodes)
            self._counts["entries committed without one machine"] += self._has("witness") and is_one_down
            is_upgraded = self._has("upgrade") and not self.is_upgrading
            self._counts["writes after the upgrade"] += is_upgraded and bool(effects.new_blobs)
        return outcome

    # --- the beginning

    def _make(self, zone: str = "") -> SimulatedNode:
        node = super()._make(zone)
        if self._has("upgrade") and self.storm is None:
            node.level = self.old_level
        if self._has("workers"):
            self._workers.equip(node)
        return node

    async def _found(self) -> None:
        await super()._found()
        registry, dice = self.nodes[0].ports.registry, self._own_dice
        usual = queries.bucket(registry.view(), BucketName(BUCKET))
        await registry.propose(CreateBucket(BucketName(NAME), usual.owner, BucketConfiguration()))
        bucket = queries.bucket(registry.view(), BucketName(NAME)).id
        is_versioned = not self._has("append") and dice.random() < 0.5  # versioning refuses appends
        trash_days = dice.choice(TRASH_DAYS) if self._has("trash") else 0
        for is_wanted, command in (
            (is_versioned, SetVersioning(bucket, Versioning.ENABLED)),
            (trash_days, SetTrash(bucket, trash_days)),
            (trash_days, SetTrash(usual.id, 1)),
            (self._has("compression"), SetCompression(bucket, is_on=True)),
            (self._has("lifecycle"), LIFECYCLE.put(bucket, RULES)),
        ):
            if is_wanted:
                await registry.propose(command)
        self.model = BucketModel(bucket, self.laws.note, is_versioned=is_versioned, trash_days=trash_days)
        encrypts_all = queries.settings(registry.view()).auto_encryption is AutoEncryption.ON
        self._clients = BucketClients(self, self.model, encrypts_all=encrypts_all)
        self.say(f"           {NAME}: {is_versioned=}, {trash_days=}, {encrypts_all=}")

    # --- the storm

    def _begin_weather(self, weather: trio.Nursery) -> None:
        super()._begin_weather(weather)
        self._clients.begin(weather)
        if self._has("workers"):
            weather.start_soon(self._strike_workers)
        episodes = {
            "zones": self._lose_zone,
            "witness": self._lose_machine,
            "full-disks": self._fill_disks,
            "upgrade": partial(upgrades.upgrade, self, self._own_dice),
        }
        for name in filter(self._has, episodes):
            self._episodes.append(name)
            weather.start_soon(self._play, name, episodes[name])

    async def _play(self, name: str, episode: Callable[[], Awaitable[None]]) -> None:
        await self.hold.sleep(self._own_dice.uniform(0.1, 0.6) * self._seconds)
        self.say(f"{trio.current_time():7.1f} s  {name} begins")
        await episode()
        self.say(f"{trio.current_time():7.1f} s  {name} ends")
        self._episodes.remove(name)

    async def _strike_workers(self) -> None:
        while not self.storm.is_over:
            self._workers.strike()
            await trio.sleep(self._own_dice.expovariate(1 / WORKER_FAULT_SECONDS))

    async def _lose_zone(self) -> None:
        outages = Outages(self, OUTAGE_SECONDS)
        await self._own_dice.choice((outages.zone_outage, outages.isolate_zone))()
        self._counts["zones lost"] += 1

    async def _lose_machine(self) -> None:
        machine = self._own_dice.choice([node for node in self.nodes if not node.is_witness])
        await Outages(self, OUTAGE_SECONDS).switch_off([machine])

    async def _fill_disks(self) -> None:
        self._counts["directories found full"] += await fill_disks(self, self._own_dice)

    async def _prolong(self) -> None:
        try:
            await until(lambda: not self._episodes or bool(self.problems), EPISODES_SECONDS_MAX, every=0.25)
        except Unavailable:
            self.laws.note(f"the episodes {self._episodes} did not end {self.describe()}")
        with suppress(Unavailable):  # the verdict names what is left
            await until(lambda: self._has_shown_enough() or bool(self.problems), EXTRA_SECONDS, every=0.5)

    def _has_shown_enough(self) -> bool:
        return self.exercised() == self.profile.features and self.counts()["writes"] >= self._seconds

    # --- the end

    async def _judge(self) -> None:
        for step in (self._await_duties, self._read_bucket, self._undo_trash, self._empty_bucket):
            if not self.problems:
                await step()
        if not self._is_found():
            await super()._judge()
        if not self.problems:
            await self._expect_none(self._garbage)

    async def _expect_none(self, left: Callable[[], list[str]]) -> None:
        try:
            await until(lambda: not left(), HEAL_SECONDS_MAX, every=0.5)
        except Unavailable:
            self.problems += [f"at rest {each}" for each in left()[:5]]

    async def _await_duties(self) -> None:
        model = self.model

        def left() -> list[str]:
            now = queries.now(self.laws.newest_rows())
            found = [f"{each} does not expire" for each in model.overdue(now + 10**9) if self._has("lifecycle")]
            found += [f"{item} stays in the trash" for item in model.trash if model.trash_days < max(TRASH_DAYS)]
            return found + ["a restore does not end"] * (model.restore is not None)

        await self._expect_none(left)
        await self._insist("end the rules", partial(attempt, request=self._end_rules))

    async def _end_rules(self, services: object) -> None:
        await services.ports.registry.propose(LIFECYCLE.drop(self.model.bucket))

    async def _read_bucket(self) -> None:
        node = self._own_dice.choice(self.nodes)
        await self._expect_reads(node, self._clients.reads_of_everything(node))

    async def _undo_trash(self) -> None:
        """What has been in the trash through all faults comes back with its bytes."""
        for key, version in list(self.model.trash)[:UNDONE_AT_REST]:
            await self._insist(f"undo version {version} of {key}", partial(self._clients.undo, key, version))
            await self._expect_reads(self._own_dice.choice(self.nodes), {key: self._clients.reading(key)})

    async def _empty_bucket(self) -> None:
        model, clients = self.model, self._clients
        for name in list(model.snapshots):
            await self._insist(f"delete snapshot {name}", partial(clients.delete_snapshot, name))
        for key, stored in [(key, stored) for key, stack in model.stacks.items() for stored in stack]:
            await self._insist(f"delete {key}", partial(clients.delete, key, stored))
        await self._insist("empty the trash", clients.empty_trash)
        if not self.problems and (model.snapshots or model.trash or any(model.stacks.values())):
            self.laws.note(f"{NAME} is not empty after everything in it was deleted")

    async def _insist(self, what: str, command: Callable[[SimulatedNode], Awaitable[str]]) -> None:
        for _ in range(TRIES_MAX):
            if not (why := await command(self._own_dice.choice(self.nodes))):
                return
            await trio.sleep(1.0)
        self.laws.note(f"at rest it is not possible to {what}: {why}")

    def _garbage(self) -> list[str]:
        named, partitions = set(self.laws.named()), list(map(Partition, range(limits.partitions_count)))
        return [
            f"{node.id[:4]} keeps blob {blob.digest.hex()[:8]}, which nothing refers to"
            for node in self.nodes
            if node.node is not None
            for partition in partitions
            for blob in node.node.blobs.stored(partition)
            if blob.digest not in named
        ]

    def _leaks(self) -> list[str]:
        return super()._leaks() + self._workers.leaks()


class CombinedMachines(Combined, MachineWorld):
    async def _fill_disks(self) -> None:
        """The rounds of these machines expect that writes continue, and that copies return in time."""
        async with self.claims.turn:
            await super()._fill_disks()


class CombinedCoding(Combined, CodedWorld):
    pass


def world_for(features: frozenset[str]) -> type[Combined]:
    if "coding" in features:
        return CombinedCoding
    return CombinedMachines if features & {"disks", "witness"} else Combined
