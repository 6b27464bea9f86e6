"""The capacity that a node announces after its disks have changed.

Invariant: partitions are rebalanced only while all storage nodes are reachable, no other layout change runs, and there
is enough free space. With up to three machines each holds everything, so nothing moves between them.
"""

from collections.abc import Mapping

import msgspec
import trio

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty
from mys3d.duties.membership.layouts import begin, nodes_of
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable, message_of
from mys3d.health.reports import Reports
from mys3d.health.space import capacity_bytes, staying_of
from mys3d.messages import Message
from mys3d.ports import DiskUsage, Ports
from mys3d.registry import queries
from mys3d.registry.commands import BeginLayout, UpdateMember


class Configured(msgspec.Struct, frozen=True):
    """What the configuration of a node says of its disks."""

    data: str = ""  # the data directory that the operator named
    capacity_bytes: int | None = None  # of the whole node; None: that of its disks
    weights: Mapping[str, int] = msgspec.field(default_factory=dict)  # by path, of directories that were given a size


def capacity_of(usage: DiskUsage, configured: Configured) -> int:
    """As at a start, of the directories that are in service and stay."""
    if configured.capacity_bytes is not None:
        return configured.capacity_bytes
    staying = staying_of(usage)
    sizes = {each.device: each.size_bytes for each in staying if each.path not in configured.weights}
    return sum(sizes.values()) + sum(configured.weights.get(each.path, 0) for each in staying)


def layout_for(reports: Reports, own_bytes: int, partition: tuple[float, float]) -> BeginLayout | None:
    """The change that follows a new capacity of the asking node. None: there is none to make now."""
    storage = [member for member in reports.members if member.is_storage()]
    homes = {member.id for member in storage}
    is_calm = not reports.layout.target and homes == nodes_of(reports.layout.base) and homes <= reports.serving
    is_new = any(member.id == reports.node and member.capacity_bytes != own_bytes for member in storage)
    if len(storage) <= limits.replicas_max or not is_calm or not is_new:
        return None
    planned = tuple(
        msgspec.structs.replace(each, capacity_bytes=own_bytes) if each.id == reports.node else each for each in storage
    )
    room_bytes = capacity_bytes([[each.capacity_bytes] for each in planned], 0) * limits.rebuild_room_percent / 100
    if reports.plan is not None:  # shards take room from all three copies
        shard_bytes = reports.coded.bytes_count * len(reports.plan.target[0]) / limits.data_shards_count
        room_bytes -= shard_bytes / limits.replicas_max
    return begin(reports.layout, planned) if partition[1] * limits.partitions_count <= room_bytes else None


async def announce_capacity(ports: Ports, reports: Reports, own_bytes: int) -> tuple[Message, ...]:
    """Returns what could not be done, for the operator: the disks have changed all the same."""
    member = queries.member(ports.registry.view(), ports.node)
    if member is None or member.capacity_bytes == own_bytes:
        return ()
    try:
        await ports.registry.propose(UpdateMember(ports.node, capacity_bytes=own_bytes))
    except (Rejected, Unavailable, OutcomeUnknown) as error:
        return (Message("disks.capacity-not-announced", cause=message_of(error)),)
    try:
        change = layout_for(reports, own_bytes, await ports.registry.scan(queries.average_copies))
        if change is not None:
            await ports.registry.propose(change)
    except (Rejected, Unavailable, OutcomeUnknown) as error:
        return (Message("disks.not-rebalanced", cause=message_of(error)),)
    return ()


def announcing_late_disks(ports: Ports, configured: Configured, has_begun: trio.Event) -> Duty:
    """A start announces the capacity of the disks that it finds. This adds those that were mounted later."""
    announced = frozenset[str]()

    async def look() -> None:
        nonlocal announced
        if (returned := ports.disks.returned) <= announced:
            return
        await has_begun.wait()
        member, own_bytes = (
            queries.member(ports.registry.view(), ports.node),
            capacity_of(ports.blobs.usage(), configured),
        )
        if member is not None and member.capacity_bytes < own_bytes:
            await ports.registry.propose(UpdateMember(ports.node, capacity_bytes=own_bytes))
        announced = returned

    duty = Duty(ports, "late disks", look, NEVER)
    ports.disks.subscribe(duty.wake)
    return duty
