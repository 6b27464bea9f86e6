"""Decides when one of two machines writes alone, and copies those writes later.

Invariant: only the machine that leads makes itself the single writer, when it has not reached the other one for a
moment. So a cut link leaves one side that writes, and a machine that is slow or full is never left out. A blob stops
counting as a single copy when another home has verified its own, when it is coded and can be read without its holder,
or when there is no longer a second machine to bring it to or from.
Source: docs/decisions/0058-two-machines-and-a-witness.md.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty, is_in_charge, is_witness
from mys3d.duties.repair.copies import MissingCopies
from mys3d.engine.replicate import remaining_machine
from mys3d.engine.scheme import present_copy_scheme, present_layout, scheme_of
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import NodeId, Partition
from mys3d.ports import Ports
from mys3d.registry import queries, single_machine
from mys3d.registry.commands import (
    BeginLayout,
    ChangeSettings,
    JoinMember,
    ReportCopied,
    SetSingleWriter,
    UpdateMember,
)
from mys3d.registry.transaction import Reader

log = structlog.get_logger("mys3d.duties")

_CHANGES: Final = (BeginLayout, ChangeSettings, JoinMember, SetSingleWriter, UpdateMember)


class SingleWriter:
    """Watches the other machine. It sleeps while the setting does not apply."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._alone_since = NEVER  # on the clock of trio
        self._is_watching = True
        self.duty: Final = Duty(ports, "single-writer", self._look, self._rest_seconds, changes=_CHANGES)
        ports.registry.on_replaced(self.duty.wake)

    def _rest_seconds(self) -> float:
        return limits.single_machine_look_seconds if self._is_watching else NEVER

    async def _look(self) -> None:
        ports, now = self._ports, trio.current_time()
        pair, writer = single_machine.pair(ports.registry.view()), queries.single_writer(ports.registry.view())
        self._is_watching = bool(pair) or writer is not None
        is_alone = ports.node in pair and remaining_machine(ports, pair) == ports.node
        self._alone_since = min(self._alone_since, now) if is_alone else NEVER
        if not self._is_watching or not is_in_charge(ports):
            return
        if is_alone and now - self._alone_since < limits.single_machine_wait_seconds:
            return
        wanted = ports.node if is_alone else None
        if wanted != writer:
            await ports.registry.propose(SetSingleWriter(wanted))
            log.warning("single_machine_writes.begun" if is_alone else "single_machine_writes.ended")


class CatchUp:
    """Fetches what another machine acknowledged alone, and reports it. It sleeps while there is nothing of the kind."""

    def __init__(self, ports: Ports, missing: MissingCopies) -> None:
        self._ports: Final = ports
        self._missing: Final = missing
        self._rest_seconds = 0.0
        self._reached: set[NodeId] = set()  # the holders that were within reach at the last look
        self.duty: Final = Duty(
            ports, "single-copies", self._look, lambda: self._rest_seconds, changes=(SetSingleWriter,)
        )
        ports.registry.on_replaced(self.duty.wake)

    async def _look(self) -> None:
        view, began = self._ports.registry.view(), trio.current_time()
        holders = [each.node for each in queries.single_copies(view)]
        if not holders and queries.single_writer(view) is None:
            self._rest_seconds = NEVER
            return
        self._rest_seconds = limits.single_copies_look_seconds
        before, self._reached = self._reached, set(filter(self._ports.peers.reachable, holders))
        if self._reached - before:
            self._missing.retry_now()
        for holder in holders:
            if self._is_moot(holder) or (holder != self._ports.node and not is_witness(self._ports)):
                await self._walk(holder)
        self._rest_seconds = max(self._rest_seconds, trio.current_time() - began)

    def _is_moot(self, holder: NodeId) -> bool:
        """True on the leader, when the holder was removed (`mys3d lost` lists what went with it), or has become the
        only machine."""
        layout = present_layout(self._ports)
        is_only = not layout.target and layout.homes(Partition(0)) == (holder,)
        return is_in_charge(self._ports) and (is_only or queries.member(self._ports.registry.view(), holder) is None)

    async def _walk(self, holder: NodeId) -> None:
        registry = self._ports.registry
        after: Digest | None = None
        while True:
            checked_at, _ = queries.applied(registry.view())
            page = partial(single_machine.blobs_of, holder=holder, after=after, limit=limits.single_copies_reported_max)
            blobs = await registry.scan(page)
            settled = blobs if self._is_moot(holder) else await self._held(holder, blobs)
            if settled:
                await registry.propose(ReportCopied(holder, tuple(blob.digest for blob in settled), checked_at))
            if len(blobs) < limits.single_copies_reported_max:
                return
            after = blobs[-1].digest

    async def _held(self, holder: NodeId, blobs: Sequence[BlobRef]) -> list[BlobRef]:
        """Those of `blobs` that have their second copy here, or need none. The others are queued, if they fit."""
        ports, held = self._ports, []
        scheme, touch = present_copy_scheme(ports), queries.gc_epoch(ports.registry.view())
        for blob in blobs:
            if holder == ports.node or ports.node not in scheme.final_homes(partition_of(blob.digest)):
                continue
            if _is_coded_without(ports.registry.view(), blob, holder) or (
                ports.blobs.holds(blob.digest) and await ports.blobs.have(blob.digest, touch)
            ):
                held.append(blob)
            elif self._missing.blobs_missing < limits.repair_unfound_max:
                self._missing.want(blob)
        return held


def _is_coded_without(view: Reader, blob: BlobRef, holder: NodeId) -> bool:
    """True if the blob is coded, and other nodes hold eight of its shards. A plan may be from before they joined."""
    slots = scheme_of(view, blob.digest).settled_slots(partition_of(blob.digest))
    return sum(slot.place.node != holder for slot in slots) >= limits.data_shards_count
