"""Whether the cluster serves requests, so that background work can yield to them.        Floor: duties.

Called by: shard_repair, conversion. Their work loads the disks of all nodes, so the requests of all nodes count.
The other nodes are asked only while there is such work.
"""

import math
from contextlib import suppress
from typing import Final

import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.model.names import NodeId
from mys3d.model.shards import DirectoryId, Goal
from mys3d.ports import DirectoryUsage, DiskUsage, NodeStatus, Ports
from mys3d.ports.asking import statuses
from mys3d.registry import queries
from mys3d.runtime.meters import Traffic, traffic


class ClusterLoad:
    """The recent status of the members. One task uses it."""

    def __init__(self, ports: Ports) -> None:
        self.others: dict[NodeId, NodeStatus] = {}  # the members that answered
        self.disks: dict[NodeId, DiskUsage] = {}  # of those, and of this node
        self.directories: dict[DirectoryId, DirectoryUsage] = {}  # of those disks: the ones in service
        self._ports: Final = ports
        self._valid_until = -math.inf  # on the clock of trio
        self._busy_until = -math.inf
        self._counts_pushes = True
        self._counts: Final[dict[NodeId, int]] = {}  # grows with the requests of each node

    @property
    def is_busy(self) -> bool:
        with suppress(Unavailable):  # the rows are being rebuilt: the last answer stays
            plan = queries.coding_plan(self._ports.registry.view())
            # The receivers of copies cannot tell the conversion from an upload.
            self._counts_pushes = plan is None or plan.goal is not Goal.COPIES
        pushed_bytes = self._ports.pace.requested_bytes if self._counts_pushes else 0
        self._note(self._ports.node, _count_of(traffic()) + pushed_bytes)
        return trio.current_time() < self._busy_until

    def forget(self) -> None:
        """Let the next `refresh` ask again."""
        self._valid_until = -math.inf

    async def refresh(self) -> None:
        """Ask the members, unless their answers are recent. Raises Unavailable."""
        began = trio.current_time()
        if began < self._valid_until:
            return
        self.others = await statuses(self._ports)
        self.disks = {node: status.disk for node, status in self.others.items()}
        self.disks[self._ports.node] = self._ports.blobs.usage()
        self.directories = {
            each.id: each for disk in self.disks.values() for each in disk.directories if not each.offline
        }
        now = trio.current_time()
        self._valid_until = now + max(limits.cluster_load_seconds, 4 * (now - began))  # a member may hang
        for node, status in self.others.items():
            self._note(node, _count_of(status.traffic))

    async def rest(self, worked_seconds: float, factor: int) -> None:
        """While there are requests, rest `factor` times as long as the work took."""
        await trio.sleep(min(factor * worked_seconds, limits.yield_seconds_max) if self.is_busy else 0.0)

    def _note(self, node: NodeId, count: int) -> None:
        if self._counts.get(node, count) != count:
            self._busy_until = trio.current_time() + limits.cluster_busy_seconds
        self._counts[node] = count


def _count_of(found: Traffic) -> int:
    return sum(sum(counts.values()) for counts in found.requests.values()) + sum(found.sent.values())
