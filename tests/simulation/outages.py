"""Faults that last: cut links, nodes and zones that are away or die.        Floor: tests. Called by: storm.

Law: these last long enough for the cluster to notice them and to act. A node dies for good only when the others can do
without it: they have a copy of every blob, most of the votes, and are enough for three copies. The next one dies
only after the copies have been rebuilt.
"""

from collections.abc import Iterable, Sequence
from itertools import product
from typing import TYPE_CHECKING

from tests.simulation.hardware import MBIT

if TYPE_CHECKING:
    from tests.simulation.node import SimulatedNode
    from tests.simulation.world import World

LASTING_SECONDS = (2.0, 14.0)
THROTTLED_MBIT = (5, 20, 100)
LIVING_MIN = 3


class Outages:
    def __init__(self, world: "World", seconds: tuple[float, float] = LASTING_SECONDS) -> None:
        self._seconds = seconds
        self._world = world
        self._dice = world.dice

    # --- the network

    async def cut_link(self) -> None:
        """Two nodes do not reach each other, in one direction or in both; all others reach both."""
        await self._cut_between(*self._dice.sample(self._world.nodes, 2))

    async def cut_link_of_leader(self) -> None:
        leader = next((node for node in self._world.nodes if node.leads()), None)
        if leader is not None:
            other = self._dice.choice([node for node in self._world.nodes if node is not leader])
            await self._cut_between(*self._dice.sample([leader, other], 2))

    async def split(self) -> None:
        """Two groups do not reach each other. Half of the time one node belongs to neither, and reaches both."""
        nodes = self._dice.sample(self._world.nodes, len(self._world.nodes))
        if len(nodes) > 2 and self._dice.random() < 0.5:
            nodes.pop()
        at = self._dice.randrange(1, len(nodes))
        await self._cut(_both_ways(nodes[:at], nodes[at:]))

    async def isolate_zone(self) -> None:
        inside = self._zone()
        await self._cut(_both_ways(inside, [node for node in self._world.nodes if node not in inside]))

    async def throttle(self) -> None:
        """The link of one node has a fraction of its bandwidth."""
        node = self._dice.choice(self._world.nodes)
        line = self._world.network.line(node.id)
        line.bytes_per_second = min(line.bytes_per_second, self._dice.choice(THROTTLED_MBIT) * MBIT)
        await self._last()
        line.bytes_per_second = node.hardware.link_bytes_per_second

    async def _cut_between(self, one: "SimulatedNode", other: "SimulatedNode") -> None:
        await self._cut(_both_ways([one], [other]) if self._dice.random() < 0.5 else [(one, other)])

    async def _cut(self, ways: Sequence[tuple["SimulatedNode", "SimulatedNode"]]) -> None:
        for source, target in ways:
            self._world.network.block(source.id, target.id)
        await self._last()
        for source, target in ways:
            self._world.network.open(source.id, target.id)

    # --- machines

    async def node_outage(self) -> None:
        await self.switch_off([self._dice.choice(self._world.nodes)])

    async def zone_outage(self) -> None:
        await self.switch_off(self._zone())

    async def death(self) -> None:
        """A node dies with its disks, and no operator does anything about it."""
        world = self._world
        node = self._dice.choice(world.nodes)
        is_one_too_many = 2 * (len(world.dead) + 1) >= len(world.nodes) + len(world.dead)
        if len(world.nodes) <= LIVING_MIN or is_one_too_many or not world.rebuilds.is_done():
            return
        if not world.storm.is_over and world.departures.can_do_without(node):
            world.bury(node)

    async def death_when_full(self) -> None:
        """Objects fill the disks, and then a node dies. The others have room for its copies only later."""
        await self._world.archive.fill()
        await self._world.hold.sleep(0)
        await self.death()
        await self._world.hold.sleep(LASTING_SECONDS[1])
        await self._world.archive.free()

    async def switch_off(self, nodes: Sequence["SimulatedNode"]) -> None:
        with self._world.keeping_down(nodes):
            for node in nodes:
                node.crash(power=True)
            await self._last()

    def _zone(self) -> list["SimulatedNode"]:
        zone = self._dice.choice(self._world.nodes).hardware.zone
        return [node for node in self._world.nodes if node.hardware.zone == zone]

    async def _last(self) -> None:
        await self._world.hold.sleep(self._dice.uniform(*self._seconds))


def _both_ways(
    these: Iterable["SimulatedNode"], those: Iterable["SimulatedNode"]
) -> list[tuple["SimulatedNode", "SimulatedNode"]]:
    return [way for one, other in product(these, those) for way in ((one, other), (other, one))]
