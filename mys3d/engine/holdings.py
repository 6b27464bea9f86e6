"""Which homes hold which blobs, and how often they are to be touched.        Floor: engine. Called by: replicate, get.

Law: a missing answer counts as "does not hold it"; a node that answers yes has touched its copy at the epoch of the
request, so it keeps it for that epoch and the next (duties/gc.py).
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import partition_of
from mys3d.model.members import Layout
from mys3d.model.names import GcEpoch, NodeId
from mys3d.ports import ObjectPorts
from mys3d.registry import queries


class Holdings:
    """Which homes hold which blobs, durable and touched."""

    def __init__(self, ports: ObjectPorts, touch: GcEpoch) -> None:
        self.held: Final[set[tuple[NodeId, BlobRef]]] = set()
        self._ports: Final = ports
        self._touch: Final = touch

    async def ask(self, layout: Layout, blobs: Sequence[BlobRef]) -> None:
        """Ask all homes of all blobs at once."""
        questions: dict[NodeId, list[BlobRef]] = {}
        for blob in blobs:
            for node in layout.homes(partition_of(blob.digest)):
                questions.setdefault(node, []).append(blob)
        async with trio.open_nursery() as nursery:
            for node, blobs_of_node in questions.items():
                nursery.start_soon(self._ask, node, blobs_of_node)

    async def _ask(self, node: NodeId, blobs: list[BlobRef]) -> None:
        """A node that does not answer holds nothing."""
        try:
            if node == self._ports.node:
                answers = await self._look(blobs)
            else:
                answers = await self._ports.peers.have(node, blobs, self._touch)
        except Unavailable:
            return
        self.held.update((node, blob) for blob, held in zip(blobs, answers, strict=True) if held)

    async def _look(self, blobs: list[BlobRef]) -> tuple[bool, ...]:
        """Return which are held here. The others are queued for repair: they may have been found damaged just now."""
        answers = tuple([await self._ports.blobs.have(blob.digest, self._touch) for blob in blobs])
        for blob, held in zip(blobs, answers, strict=True):
            if not held:
                self._ports.repairs.want(blob)
        return answers


async def keep_unnamed(ports: ObjectPorts, blobs: Sequence[BlobRef]) -> None:
    """Touch those of `blobs` that nothing names any more, on every home that answers in time, so that a download can
    continue."""
    view = ports.registry.view()
    await _touch(ports, [blob for blob in blobs if queries.references_count(view, blob.digest) == 0])


async def _touch(ports: ObjectPorts, blobs: Sequence[BlobRef]) -> None:
    """Touch `blobs` at the present epoch, on every home that has them and answers in time."""
    view = ports.registry.view()
    layout = queries.layout(view)
    if blobs and layout is not None:
        with trio.move_on_after(limits.have_deadline_seconds):
            await Holdings(ports, queries.gc_epoch(view)).ask(layout, blobs)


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
