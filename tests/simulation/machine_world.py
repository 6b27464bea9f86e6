"""One machine with several disks, and two machines with a witness.        Floor: tests. Called by: run.

Law: these keep the promises of every cluster, and further ones: a write is on as many disks as `survive` demands, and
on both machines unless one was away; a witness holds no blob, and does not lead once all is well.
"""

import contextlib
import math
from collections import Counter
from dataclasses import dataclass, field
from itertools import permutations
from random import Random

import trio

from mys3d.config.cluster_settings import SingleMachineWrites
from mys3d.errors import Unavailable
from mys3d.model.digest import Digest
from mys3d.model.names import NodeId
from mys3d.placement.copies import replicas_of, write_quorum
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from tests.simulation.archive import PUSHED_BYTES
from tests.simulation.checks import Laws
from tests.simulation.claims import KINDS, READS_CONTINUE
from tests.simulation.disk_operator import GaveUp
from tests.simulation.disk_rounds import Round
from tests.simulation.growth import Growth
from tests.simulation.hardware import WITNESSES
from tests.simulation.machines import Machine, has_record
from tests.simulation.node import SimulatedNode
from tests.simulation.world import HEAL_SECONDS_MAX, World, until

WITNESS_ZONE = "W"
LOOK_SECONDS = 0.1
RETURN_SECONDS = 1.0  # until a machine has noticed that the other one is back


@dataclass
class MachineLaws(Laws):
    away_at: float = -math.inf  # when a storage machine last counted as away, see `_watch_machines`
    held_at: dict[Digest, float] = field(default_factory=dict)  # since when a blob has been on its way to a commit
    alone_count: int = 0  # blobs that one of two machines has acknowledged alone
    alone: set[Digest] = field(default_factory=set)  # their digests
    awaiting_third: set[Digest] = field(default_factory=set)  # acknowledged by two of three homes, and not repaired yet

    def held(self, node: SimulatedNode, digest: Digest, owed: int) -> None:
        if node.is_witness:
            self.note(f"the witness has stored blob {digest.hex()[:8]}")
        if isinstance(node, Machine):
            node.check_stored(digest, owed)
        if self.held_at.get(digest, -math.inf) <= self.named_at.get(digest, -math.inf):
            self.held_at[digest] = self.now()
        if digest in self.awaiting_third and self._copies(digest) > 2:
            self.awaiting_third.remove(digest)

    def forgot(self, node: SimulatedNode, digest: Digest) -> None:
        """A copy that was moved, or is surplus, goes only when the others are there."""
        super().forgot(node, digest)
        if not _is_protected(node, self.now()) or digest in self.in_rows:
            return
        if not queries.references_count(node.rows(), digest) or not queries.references_count(
            self.newest_rows(), digest
        ):
            return
        holders, others = node.holders(digest), [each for each in self.nodes if each is not node]
        elsewhere = sum(digest in self.durable.get(each.id, ()) for each in others)
        # What one of two machines wrote alone never had more than two copies, also at `survive` 2. A move between its
        # disks, as after a replacement, ends with a drop that leaves these two.
        # Nor is more promised for a write to two of three homes, even if one of them happened to use two disks.
        has_two = digest in self.awaiting_third or (digest in self.alone and not elsewhere)
        total = min(node.survive + 1, 2) if has_two else node.survive + 1
        if len(holders) < min(max(node.copies_owed(), total - elsewhere), len(node.blob_disks())):
            found = f"which is left on {holders} and on {elsewhere} other nodes"
            self.note(f"{node.id[:4]} dropped a copy of blob {digest.hex()[:8]}, {found}")

    def quorum(self, digest: Digest, homes_count: int) -> int:
        if homes_count == 3 and self._copies(digest) == 2 and replicas_of(queries.layout(self.newest_rows())) == 3:
            self.awaiting_third.add(digest)
        if homes_count != 2 or not self._may_be_alone(digest):
            return write_quorum(homes_count)
        holders = [node for node in self.nodes if digest in self.durable.get(node.id, ())]
        if len(holders) == 1:
            self.alone_count += 1
            self.alone.add(digest)
            self._expect_two_disks(holders[0], digest)
        return 1

    def _expect_two_disks(self, node: SimulatedNode, digest: Digest) -> None:
        if _is_protected(node, self.held_at.get(digest, 0.0)):
            count = sum(has_record(drive, digest) for drive in node.disk.drives.values())
            if count < min(2, len(node.blob_disks())):
                self.note(f"{node.id[:4]} alone has blob {digest.hex()[:8]}, on {count} of its disks")

    def _may_be_alone(self, digest: Digest) -> bool:
        is_allowed = queries.settings(self.newest_rows()).single_machine_writes is SingleMachineWrites.ON
        return is_allowed and self.away_at >= self.held_at.get(digest, self.now()) - RETURN_SECONDS


def _is_protected(node: SimulatedNode, since: float) -> bool:
    """True for a machine that is up, and has lost no copy since then."""
    return isinstance(node, Machine) and node.node is not None and node.protected_at <= since


class MachineWorld(World):
    laws: MachineLaws
    _make_laws = MachineLaws
    _witnesses = WITNESSES
    claim_kinds = (*KINDS, READS_CONTINUE, READS_CONTINUE)

    def machines(self) -> list[Machine]:
        return [node for node in self.nodes if isinstance(node, Machine)]

    def tested(self) -> Counter[str]:
        alone = Counter({"blobs written by one machine": self.laws.alone_count})
        return sum((machine.counts for machine in self.machines()), super().tested() + alone)

    def _new_node(self, name: NodeId, number: int, dice: Random, zone: str) -> SimulatedNode:
        hardware = (self._witnesses if zone == WITNESS_ZONE else self._fleet).machine(dice, zone)
        kind = Machine if hardware.drives else SimulatedNode
        return kind(
            name, number, self.network, dice, self.laws, self.profile, hardware, is_witness=zone == WITNESS_ZONE
        )

    async def _found(self) -> None:
        """Of two machines each must have the disks for `survive`, or status would never say "healthy"."""
        await super()._found()
        if len(self._zones[: self.profile.first_count]) > 1:
            await self.nodes[0].ports.registry.propose(ChangeSettings(survive=max(self._fleet.survives)))

    def _begin_weather(self, weather: trio.Nursery) -> None:
        super()._begin_weather(weather)
        for machine in self.machines():
            machine.survive = queries.settings(self.laws.newest_rows()).survive
        weather.start_soon(self._tend_disks)
        if len(self._zones) > 1:
            self.nursery.start_soon(self._watch_machines)

    async def _tend_disks(self) -> None:
        """Until the tests of claims end, with which rounds take turns."""
        dice = Random(self.dice.random())
        with contextlib.suppress(GaveUp):  # the problem is noted
            if self.profile.first_count is not None:
                async with self.claims.turn:
                    await Growth(self, dice).run()
            while self.machines() and not self.problems:
                await trio.sleep(dice.uniform(0.3, 1.5) * len(self.nodes))
                async with self.claims.turn:
                    await Round(self, dice.choice(self.machines()), dice).run()

    async def _watch_machines(self) -> None:
        while True:
            storing = [node for node in self.nodes if not node.is_witness]
            is_linked = all(
                self.network.is_open(one.id, other.id) for one in storing for other in storing if one != other
            )
            if not is_linked or any(node.ports is None for node in storing) or self._is_return_undecided(storing):
                self.laws.away_at = trio.current_time() + LOOK_SECONDS
            await trio.sleep(LOOK_SECONDS)

    def _is_return_undecided(self, storing: list[SimulatedNode]) -> bool:
        """Only a leader ends the writes of one machine. Until then, a witness that reaches only that one uses it."""
        if any(node.leads() for node in storing) or queries.single_writer(self.laws.newest_rows()) is None:
            return False
        return not all(self.network.is_open(one.id, other.id) for one, other in permutations(self.nodes, 2))

    async def _operate(self) -> None:
        """The operator of the disks decides when a node is restarted."""

    def _is_excused(self, node: SimulatedNode, error: BaseException | None) -> bool:
        """No failure of these profiles may stop a node."""
        return False

    async def _lose_everything_but_disks(self) -> None:
        """All power goes with an acknowledgement, and of two machines one that has a single disk loses its blobs."""
        self.storm.calm_down()
        patience = 5.0 if self.problems else HEAL_SECONDS_MAX
        try:
            await until(lambda: not self.lacking(), patience, every=0.5)
            await trio.sleep(2 * RETURN_SECONDS)  # a machine may still write alone during this time
            await until(lambda: not self.lacking(), patience, every=0.5)
            await self.archive.put(self.dice.choice(self.nodes), self.dice.choice((200, PUSHED_BYTES)))
        except Unavailable as error:
            self.problems.append(f"copies did not come back: {error} {self.describe()}")
        for node in self.nodes:
            node.crash(power=True)
        plain = [node for node in self.nodes if not node.is_witness and not isinstance(node, Machine)]
        if plain and len(self.nodes) > 1 and not self.problems:
            self.dice.choice(plain).wipe("blobs")

    def full_tolerance(self) -> tuple[int, int]:
        if sum(not node.is_witness for node in self.nodes) > 2:
            return 1, 0
        settings = queries.settings(self.laws.newest_rows())
        return int(len(self.nodes) == 3 and settings.single_machine_writes is SingleMachineWrites.ON), 0

    async def _judge(self) -> None:
        await super()._judge()
        for node in self.nodes:
            if self.problems or node.ports is None:
                continue
            if isinstance(node, Machine):
                self.problems += filter(None, [node.shortfall()])
            if node.is_witness and (node.leads() or node.node.blobs.usage().blobs_count):
                self.problems.append(f"at rest the witness leads, or holds blobs {self.describe()}")
