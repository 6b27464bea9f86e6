"""What must happen after a node has died, without an operator.        Floor: tests. Called by: world, outages.

Law: the other nodes become the homes of its blobs, but never begin that when they clearly lack the room. Room and need
are taken from the simulated disks, and not from what the nodes report.
"""

from collections import deque
from typing import TYPE_CHECKING

import trio

from mys3d import limits
from mys3d.duties.membership.layouts import nodes_of
from mys3d.model.members import Layout
from mys3d.model.names import NodeId
from mys3d.registry import keys, queries, references
from tests.simulation.partitions import partition_of

if TYPE_CHECKING:
    from tests.simulation.node import SimulatedNode
    from tests.simulation.world import World

LOOK_SECONDS = 0.5
LOOKS_KEPT = 10  # a leader decides from reports that are a few seconds old


class Rebuilds:
    def __init__(self, world: "World") -> None:
        self._world = world

    def is_done(self) -> bool:
        """True when no dead node is a home any more."""
        return not self._world.dead or (self._layout() is not None and not self._dead_among(self._layout().base))

    async def watch(self) -> None:
        """Look at each rebuild that begins."""
        spare: deque[int] = deque(maxlen=LOOKS_KEPT)
        judged_epoch = 0
        while True:
            await trio.sleep(LOOK_SECONDS)
            layout = self._layout() if self._world.dead else None
            if layout is None:
                continue
            dead = self._dead_among(layout.base)
            spare.append(sum(map(_room_bytes, self._world.nodes)) - self._wanted_bytes(layout, dead))
            if layout.target and layout.epoch > judged_epoch and dead - nodes_of(layout.target):
                judged_epoch = layout.epoch
                if max(spare) < 0:
                    self._world.laws.note(f"a rebuild began that lacks {-max(spare)} bytes {self._world.describe()}")

    def _wanted_bytes(self, layout: Layout, dead: set[NodeId]) -> int:
        """Of the copies that the dead nodes had, and that no other node has instead."""
        rows = self._world.laws.newest_rows().scan(*keys.stretch(keys.REFERENCES))
        blobs = [references.blob_of(key, row)[0] for key, row in rows]
        return sum(
            blob.length
            for blob in blobs
            if dead.intersection(layout.base[partition_of(blob.digest)])
            and sum(blob.digest in self._world.laws.durable.get(node.id, ()) for node in self._world.nodes) < 3
        )

    def _dead_among(self, homes: tuple[tuple[NodeId, ...], ...]) -> set[NodeId]:
        return nodes_of(homes) & {node.id for node in self._world.dead}

    def _layout(self) -> Layout | None:
        """None: no node is up."""
        if all(node.node is None for node in self._world.nodes):
            return None
        return queries.layout(self._world.laws.newest_rows())


def _room_bytes(node: "SimulatedNode") -> int:
    """What a disk can take above its reserve, with the space that its volumes have preallocated."""
    unwritten = sum(file.cached.size - len(file.cached.data) for file in node.disk.files("blobs"))
    return max(0, node.disk.free_bytes("blobs") + unwritten - limits.disk_reserve_bytes_min)
