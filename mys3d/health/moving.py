"""How far a layout change is.

Invariant: this is an estimate, and shown as one: digests spread blobs evenly, so a few partitions give the size of all.
No decision depends on it.
"""

from collections.abc import Mapping
from typing import Final

from mys3d.duties.membership.layouts import gains
from mys3d.health.states import MoveProgress
from mys3d.model.members import Layout
from mys3d.model.names import NodeId
from mys3d.ports import NodeStatus, Ports
from mys3d.registry import queries

_PERCENT_MAX: Final = 99  # of a home that has not reported yet


async def progress_of(ports: Ports, layout: Layout, answers: Mapping[NodeId, NodeStatus]) -> MoveProgress | None:
    """How far the change is that is running. None: none is. Raises Unavailable."""
    if not layout.target:
        return None
    blobs_count, _ = await ports.registry.scan(queries.average_copies)
    names = {member.id: member.name for member in queries.members(ports.registry.view())}
    gained = gains(layout)
    waits_for = [node for node in gained if node not in layout.reported]
    done = float(sum(count for node, count in gained.items() if node in layout.reported))
    for node in waits_for:
        had = sum(node in homes for homes in layout.base) * blobs_count
        held = answers[node].disk.blobs_count - had if node in answers else 0.0
        done += min(float(gained[node]), max(0.0, held / blobs_count)) if blobs_count else 0.0
    percent = int(100 * done / max(1, sum(gained.values())))
    return MoveProgress(min(percent, _PERCENT_MAX), tuple(names.get(node, node) for node in waits_for))
