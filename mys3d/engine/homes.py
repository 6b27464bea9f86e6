"""Which nodes should hold a blob, and which may.        Floor: engine. Called by: put, replicate, get, repair, status.

Law: writers and readers derive the same order from the registry: homes first, then the other members in an order that
depends only on the partition, so that a reader looks for a substitute copy where the writer put it.
"""

from collections.abc import Iterable, Sequence

import trio

from mys3d import limits
from mys3d.errors import Unavailable, WritesPaused
from mys3d.model.members import Layout, Member
from mys3d.model.names import NodeId, Partition
from mys3d.placement import write_quorum
from mys3d.ports import ObjectPorts, Ports
from mys3d.registry import queries, single_machine


def present_layout(ports: ObjectPorts) -> Layout:
    """The layout as applied here. Raises Unavailable before the cluster has one."""
    layout = queries.layout(ports.registry.view())
    if layout is None:
        raise Unavailable("this node knows no layout yet: the cluster is not initialised here")
    return layout


def refuse_without_quorum(ports: ObjectPorts) -> None:
    """Raise Unavailable when no blob can become durable now: fewer nodes than a write needs are within reach.

    Called before a body is read, so that no client sends gigabytes in vain. The final decision is made by each push.
    """
    layout = present_layout(ports)
    homes = layout.homes(Partition(0))
    if len(_within_reach(ports, homes)) == len(homes):
        return
    needed = quorum_of(ports, homes)
    members = queries.members(ports.registry.view())
    up = _within_reach(ports, [member.id for member in members if member.is_storage()])
    if len(up) >= needed or (up and single_machine.pair(ports.registry.view())):
        return
    if len(up) == 1 and len(homes) == 2 and any(member.is_witness for member in members):
        why = single_machine.obstacle(members, homes, queries.settings(ports.registry.view()))
        raise WritesPaused(f"one of the two storage machines is down, and the other does not write alone because {why}")
    raise Unavailable(f"{len(up)} of the {needed} nodes that a write needs are within reach of this one")


def remaining_machine(ports: ObjectPorts, homes: Sequence[NodeId]) -> NodeId | None:
    """The one of two homes that is within reach, if the other one is not and the settings let it write alone."""
    pair = single_machine.pair(ports.registry.view())
    up = _within_reach(ports, pair)
    return up[0] if len(up) == 1 and set(pair) == set(homes) else None


def single_writer(ports: ObjectPorts, homes: Sequence[NodeId]) -> NodeId | None:
    """The home whose copy alone acknowledges a write now: the remaining machine, once the registry names it.

    Ask this after the layout was read whose epoch the commit will name. Then the commit is counted, or refused.
    """
    remaining = remaining_machine(ports, homes)
    return remaining if remaining is not None and remaining == queries.single_writer(ports.registry.view()) else None


def _within_reach(ports: ObjectPorts, nodes: Iterable[NodeId]) -> list[NodeId]:
    return [node for node in nodes if node == ports.node or ports.peers.reachable(node)]


def quorum_of(ports: ObjectPorts, homes: Sequence[NodeId]) -> int:
    """How many durable copies acknowledge a write to these homes, as the cluster's settings have it."""
    return write_quorum(len(homes), queries.settings(ports.registry.view()).write_quorum)


def others(members: tuple[Member, ...], homes: tuple[NodeId, ...], partition: Partition) -> tuple[NodeId, ...]:
    """The members that are not homes of `partition`, in its order: sorted, then rotated by its number."""
    rest = sorted(member.id for member in members if member.id not in homes and member.is_storage())
    turn = partition % len(rest) if rest else 0
    return tuple(rest[turn:] + rest[:turn])


def holders(ports: ObjectPorts, partition: Partition) -> tuple[NodeId, ...]:
    """Every other node that may hold a blob of `partition`, most likely first: slow homes after the others, known
    unreachable nodes last."""
    layout = present_layout(ports)
    homes = layout.readable(partition)
    members = queries.members(ports.registry.view())
    rest = others(members, homes, partition)
    known = {*homes, *rest}
    order = [node for node in (*sorted(homes, key=lambda home: _is_slow(ports, home)), *rest) if node != ports.node]
    order += [
        member.id for member in members if member.id not in known and member.id != ports.node and not member.is_witness
    ]
    return tuple(sorted(order, key=lambda node: not ports.peers.reachable(node)))


def _is_slow(ports: ObjectPorts, node: NodeId) -> bool:
    speed = ports.pace.bytes_per_second(node, trio.current_time())
    return speed is not None and speed * limits.fetch_piece_seconds < limits.blob_bytes_max


def is_home(ports: ObjectPorts, layout: Layout, partition: Partition) -> bool:
    """True when this node should hold the blobs of `partition`, now or after the running transition."""
    return ports.node in layout.readable(partition)


def is_witness(ports: ObjectPorts) -> bool:
    own = queries.member(ports.registry.view(), ports.node)
    return own is not None and own.is_witness


def is_in_charge(ports: Ports) -> bool:
    """True when this node leads, and does the work of a leader. A witness leads only until another voter can."""
    return ports.registry.status().is_leader and not is_witness(ports)


def disks_min(ports: ObjectPorts) -> int:
    """On how many of its disks this node keeps a pushed blob at least: on two while its copy may be the only one."""
    pair = single_machine.pair(ports.registry.view())
    if ports.node not in pair:
        return 1
    is_alone = ports.node in (remaining_machine(ports, pair), queries.single_writer(ports.registry.view()))
    return limits.single_machine_disks if is_alone else 1
