"""Which homes hold which blobs, and how often they are touched.

Invariant: a missing answer counts as "does not hold it"; a node that answers yes has touched its copy at the epoch of
the request, so it keeps it for that epoch and the next (duties/gc/collector.py).
"""

from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import compress
from typing import Final

import trio

from mys3d import limits
from mys3d.engine.scheme import CopyScheme, copy_scheme, want_copy
from mys3d.engine.shard_holders import holder_of
from mys3d.engine.shard_sources import find_shards, may_hold_shards
from mys3d.engine.sources import may_be_coded
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.model.names import GcEpoch, NodeId
from mys3d.ports import GatewayPorts, ObjectPorts
from mys3d.ports.asking import ask_all, is_within_reach
from mys3d.registry import coding_plans, queries

ANY_TOUCH: Final = GcEpoch(2**63)  # as the newest touch of what may be dropped: no touch protects it


async def held_at(ports: ObjectPorts, node: NodeId, blobs: Sequence[BlobRef], touch: GcEpoch) -> tuple[bool, ...]:
    """For each blob: does `node` hold it, durable and verified? It queues the others for repair, because they may have
    been found damaged just now. Raises Unavailable, also for an unreadable copy: after a "no" it may count as lost."""
    if isinstance(ports, GatewayPorts):
        return await ports.delegate.held_at(node, blobs, touch)
    if node != ports.node:
        return await ports.peers.have(node, blobs, touch)
    answers = []
    for blob in blobs:
        answers.append(await ports.blobs.have(blob.digest, touch))
        if not answers[-1]:
            if ports.blobs.holds(blob.digest):
                raise Unavailable(Message("engine.unreadable-here", digest=blob.digest.hex()))
            want_copy(ports, blob)
    return tuple(answers)


async def homes_holding(
    ports: ObjectPorts, scheme: CopyScheme, blobs: Sequence[BlobRef], touch: GcEpoch, *, skipped: NodeId | None = None
) -> dict[BlobRef, set[NodeId]]:
    """Ask all final homes of all blobs at once, except the `skipped` one."""
    holders: dict[BlobRef, set[NodeId]] = {blob: set() for blob in blobs}
    questions: dict[NodeId, list[BlobRef]] = {}
    for blob in blobs:
        for node in scheme.final_homes(partition_of(blob.digest)):
            if node != skipped:
                questions.setdefault(node, []).append(blob)

    answers, _ = await ask_all(questions, lambda node: held_at(ports, node, questions[node], touch))
    for node, held in answers.items():
        for blob in compress(questions[node], held):
            holders[blob].add(node)
    return holders


async def keep_unnamed(ports: ObjectPorts, blobs: Sequence[BlobRef]) -> None:
    """Touch those of `blobs` that nothing names any more, on every home that answers in time, so that a download can
    continue."""
    view = ports.registry.view()
    await _touch(ports, [blob for blob in blobs if queries.references_count(view, blob.digest) == 0])


async def _touch(ports: ObjectPorts, blobs: Sequence[BlobRef]) -> None:
    """Touch `blobs` at the present epoch, on every node that has a copy or shards, and answers in time."""
    view = ports.registry.view()
    if blobs and (scheme := copy_scheme(view)) is not None:
        touch = queries.gc_epoch(view)
        large = [blob for blob in blobs if blob.length >= limits.coded_bytes_min]
        asks: list[Callable[[], Awaitable[object]]] = [partial(homes_holding, ports, scheme, blobs, touch)]
        if large and coding_plans.plan_number(view):
            asks.append(partial(touch_shards, ports, large, touch))
        await ask_all(asks, lambda ask: ask(), limits.have_deadline_seconds)


async def touch_shards(ports: ObjectPorts, blobs: Sequence[BlobRef], touch: GcEpoch) -> None:
    """Touch the shards of those `blobs` that are coded or unnamed, wherever they are: the shards of an unnamed blob do
    not follow a new plan, and outlive the last one."""
    if isinstance(ports, GatewayPorts):
        await ports.delegate.touch_shards(blobs, touch)
        return
    view = ports.registry.view()
    digests = [blob.digest for blob in blobs if may_be_coded(view, blob.digest)]
    members = [each.id for each in queries.members(view) if may_hold_shards(each) and is_within_reach(ports, each.id)]

    async def touch_at(node: NodeId) -> None:
        found = [each.at for each in await find_shards(ports, node, digests)]
        for start in range(0, len(found), limits.shard_questions_max):
            await holder_of(ports, node).have(found[start : start + limits.shard_questions_max], touch)

    await ask_all(members, touch_at)


async def keep_touched(ports: ObjectPorts, due: Callable[[GcEpoch], Sequence[BlobRef]]) -> None:
    """Touch the blobs that are `due` in the present epoch, until cancelled or the registry cannot be read here."""
    with suppress(Unavailable):
        while True:
            await trio.sleep(look_seconds(ports))
            await _touch(ports, due(queries.gc_epoch(ports.registry.view())))


def period_seconds(ports: ObjectPorts) -> float:
    return queries.settings(ports.registry.view()).gc_period_ms / 1000


def look_seconds(ports: ObjectPorts) -> float:
    """How long to wait between two checks of the epoch, so that none is missed."""
    return min(period_seconds(ports) / limits.gc_looks_per_period, limits.gc_look_seconds_max)
