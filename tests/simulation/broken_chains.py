"""Breaks each position of a chain while a blob is in it.        Floor: tests. Called by: storm.

Law: one fault at a time strikes a cluster that is whole. So a quorum stays within reach of the serving node, and the
upload must succeed unless the fault strikes that node itself, or its link to the leader, which it needs to commit.
"""

from contextlib import ExitStack
from itertools import permutations
from typing import TYPE_CHECKING

import trio

from mys3d import limits
from mys3d.model.names import NodeId
from mys3d.peers.messages import Segment
from tests.simulation.network import BREAK_CHANCE

if TYPE_CHECKING:
    from tests.simulation.world import World

BLOBS_COUNT = 4
SETTLE_SECONDS = 1.0  # for connections that broke by chance just before
FAULTS = ("kill", "pause", "cut", "slow")


class BrokenChains:
    def __init__(self, world: "World") -> None:
        self._world = world
        self._dice = world.dice

    async def strike(self) -> None:
        world = self._world
        async with world.claims.turn:
            ways = [world.network.way(one.id, other.id) for one, other in permutations(world.nodes, 2)]
            for way in ways:
                way.break_chance = 0.0
            await trio.sleep(SETTLE_SECONDS)
            if world.is_grown() and world.is_faultless():
                await self._upload()
            for way in ways:
                way.break_chance = BREAK_CHANCE

    async def _upload(self) -> None:
        world, origin = self._world, self._dice.choice(self._world.nodes)
        left_count, victim, fault = self._dice.randint(1, BLOBS_COUNT), None, self._dice.choice(FAULTS)

        is_excused = False

        def on_segment(segment: Segment) -> None:
            nonlocal left_count, victim, is_excused
            left_count -= segment.origin == origin.id
            if left_count == 0 and victim is None:
                chain = (origin.id, segment.head, *segment.followers)
                position = self._dice.randrange(len(chain))
                victim = chain[position]
                leaders = {node.id for node in world.nodes if node.leads()}
                is_between = fault == "cut" and position == 1 and not leaders.isdisjoint(chain[1:2])
                is_excused = position == 0 or is_between
                world.tested()[f"chain: {fault} at {position}"] += 1
                self._break(mending, fault, victim, chain[position - 1])

        with ExitStack() as mending:
            world.network.on_segment = on_segment
            mending.callback(setattr, world.network, "on_segment", None)
            why = await world.archive.put(origin, BLOBS_COUNT * limits.blob_bytes_max)
            if why and not is_excused:
                world.problems.append(f"an upload through {origin.id[:4]} failed after '{fault}' of {victim}: {why}")
            await trio.sleep(self._dice.uniform(0.0, 1.0))

    def _break(self, mending: ExitStack, fault: str, victim: NodeId, before: NodeId) -> None:
        """A pause holds back all that the node sends and receives; a cut only its link to the node before it."""
        world, network = self._world, self._world.network
        node = next(node for node in world.nodes if node.id == victim)
        if fault == "kill":
            mending.enter_context(world.keeping_down([node]))
            node.crash(power=self._dice.random() < 0.5)
        elif fault == "slow":
            line = network.line(victim)
            for name in ("bytes_per_second", "sends_until", "receives_until"):
                mending.callback(setattr, line, name, getattr(line, name))
            line.bytes_per_second = 625_000
        else:
            for other in [before] if fault == "cut" else [each.id for each in world.nodes if each is not node]:
                for way in ((victim, other), (other, victim)):
                    network.block(*way)
                    mending.callback(network.open, *way)
