"""Which nodes take no blobs at present.

Invariant: only a node that refused a push is polled, until it takes blobs again; so a healthy cluster sends no polls,
and a disk with free space is used again within seconds.
"""

from mys3d import limits
from mys3d.duties.duty import Duty
from mys3d.errors import Unavailable
from mys3d.model.names import NodeId
from mys3d.ports import Ports


def full_nodes(ports: Ports) -> Duty:
    async def look() -> None:
        for node in ports.pace.doubted():
            await _ask(ports, NodeId(node))

    def rest_seconds() -> float:
        return limits.room_watch_seconds if ports.pace.doubted() else limits.idle_duty_seconds

    duty = Duty(ports, "room", look, rest_seconds, pace_seconds=limits.room_watch_seconds, slows_down=True)
    ports.pace.on_doubt = duty.wake
    return duty


async def _ask(ports: Ports, node: NodeId) -> None:
    """A node that does not answer stays marked as it was; reachability is tracked elsewhere."""
    try:
        disk = ports.blobs.usage() if node == ports.node else (await ports.peers.status(node)).disk
    except Unavailable:
        return
    ports.pace.reported(node, disk.is_writable)
