"""What a node does for one gateway.        Floor: composition root. Called by: pool, and over the line.

Law: every frame to the gateway carries the registry's present state, so the rows there include the effect of each
barrier and each command that has returned.
"""

import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from socket import socket
from typing import Final

import msgspec

from mys3d import limits
from mys3d.api.services import Services
from mys3d.audit.lines import Owner
from mys3d.audit.log import NOBODY, AuditLog
from mys3d.blobs.outside import Location
from mys3d.blobs.record import data_shard_keys
from mys3d.blobs.store import BlobStore
from mys3d.duties.buckets.access_logs import LogTarget
from mys3d.duties.monitoring.bucket_counters import BucketCounters
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.engine.direct_shards import still_in_shards, write_shards
from mys3d.engine.disk_windows import read_ahead
from mys3d.engine.holdings import held_at, touch_shards
from mys3d.engine.replicate import copy_to
from mys3d.engine.scheme import want_copy
from mys3d.engine.shard_sources import find_shards, read_shard, wanted_slots
from mys3d.engine.sources import is_coded_by_row, read_here
from mys3d.engine.survey import absent_holders
from mys3d.model.audit import Served
from mys3d.model.body import BlobRef, Body, InlineBlobs
from mys3d.model.changes import Requester
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, Instant, LogIndex, NodeId
from mys3d.model.shards import FoundShard
from mys3d.node.gateways.calls import Client, Coded, GatewaySide, Load, Lookups, NodeSide, Page, Report
from mys3d.node.gateways.feed import Feed
from mys3d.node.gateways.line import Bulk, Line
from mys3d.policy.delivery import Origin
from mys3d.ports import Ports, T, WrappingKey
from mys3d.ports.requesters import CAUSE
from mys3d.ports.secret_fences import UNCONFIRMED, UnconfirmedSecret
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import Command
from mys3d.registry.keyring import SecretFence
from mys3d.registry.outcomes import Applied
from mys3d.registry.versions import decode_version
from mys3d.runtime import meters
from mys3d.runtime.spin_ups import spin_ups
from mys3d.web.s3_front import IN_FLIGHT

Relay = Callable[[socket, Client], Awaitable[bool | None]]


class Parts(msgspec.Struct, frozen=True):
    """Of the node."""

    ports: Ports
    services: Services
    audit: AuditLog
    recent: Recent
    store: BlobStore
    bucket_counters: BucketCounters = msgspec.field(default_factory=BucketCounters)


class Desk(NodeSide, Lookups):
    def __init__(self, parts: Parts, line: Line[GatewaySide], feed: Feed, relay: Relay) -> None:
        self.line: Final = line
        self.feed: Final = feed
        self.load = Load()
        self.ended_before = time.monotonic()  # its requests that began earlier have ended
        self.is_ready = False  # it has reported
        self.silent_ticks = 0
        self._parts: Final = parts
        self._ports: Final = parts.ports
        self._relay: Final = relay
        self._wanted: dict[bytes, bool] = {}  # rows for the next frame, as `barrier` takes them
        self._in_flight = 0.0
        self._told_changes_count = 0  # of the suspects
        line.before_frame = self._add_update

    def close(self) -> None:
        self.feed.close()
        self._set_in_flight(0)

    def _add_update(self) -> None:
        suspects = self._ports.downloads.suspects
        if suspects.changes_count != self._told_changes_count:
            self._told_changes_count = suspects.changes_count
            self.line.tell(GatewaySide.distrust, list(suspects.blobs))
        wanted, self._wanted = self._wanted, {}
        update, locations = self.feed.update(wanted), {}
        for key, row in update.rows.items():
            try:
                body = decode_version(row).body if row is not None and wanted[key] else None
            except RowDamaged:
                continue  # the request finds it too, and reports it
            if isinstance(body, InlineBlobs) and body.blobs and (found := self._locate_first(body.blobs[0])):
                locations[body.blobs[0].digest] = found
        self.line.tell(GatewaySide.update, update, locations, self._ports.carrier.bytes_max())

    def _locate_first(self, blob: BlobRef) -> Location | Coded | None:
        """None also if that could wait for a spin-up: the gateway then asks."""
        store = self._parts.store
        if store.lookups_may_wait([blob.digest]):
            return None
        location = store.locations.locate(blob.digest)
        if location is not None or blob.length < limits.coded_bytes_min:
            return location
        with suppress(RowDamaged):  # the request finds it too, and reports it
            if not is_coded_by_row(self._ports, blob.digest):
                return None
            if (planned := self._locate_planned(blob.digest)) is not None:
                return planned
            if not store.lookups_may_wait(data_shard_keys(blob.digest)):
                return self._locate_shards(blob.digest)
        return None

    def _set_in_flight(self, count: float) -> None:
        IN_FLIGHT.series[()] += count - self._in_flight
        self._in_flight = count

    def row(self, state: int, key: bytes) -> bytes | None:
        return self.feed.row(state, key)

    def page(self, state: int, start: bytes, stop: bytes, reverse: bool) -> Page:
        return self.feed.page(state, start, stop, reverse)

    async def barrier(self, rows: dict[bytes, bool]) -> LogIndex:
        index = await self._ports.registry.barrier()
        self._wanted |= rows
        return index

    async def catch_up(self) -> None:
        await spin_ups().before_lookups()

    async def propose(
        self, command: Command, row: bytes, requester: Requester | None, fence: SecretFence | None
    ) -> Applied:
        CAUSE.set(requester)  # each call has its own task
        UNCONFIRMED.set(UnconfirmedSecret(fence))
        applied = await self._ports.registry.propose(command)
        if row:
            self._wanted.setdefault(row, False)
        return applied

    async def copy(self, homes: tuple[NodeId, ...], digest: Digest, data: Bulk, touch: GcEpoch) -> tuple[NodeId, ...]:
        return await self._within_budget(data, partial(copy_to, self._ports, homes, digest, data.pieces, touch))

    async def write_shards(self, blob: BlobRef, data: Bulk, touch: GcEpoch) -> int:
        return await self._within_budget(data, partial(write_shards, self._ports, blob, data.pieces, touch))

    async def still_in_shards(self, blobs: list[BlobRef], touch: GcEpoch) -> tuple[int, list[BlobRef]]:
        return await still_in_shards(self._ports, blobs, touch)

    async def _within_budget(self, data: Bulk, store: Callable[[], Awaitable[T]]) -> T:
        budget, size = self._parts.services.budget, len(data.data)
        await budget.take(size)
        try:
            with budget.outflow:
                return await store()
        finally:
            budget.give(size)

    async def locate(self, digest: Digest) -> Location | Coded | None:
        store = self._parts.store
        if await store.look_up(digest):
            return store.locations.locate(digest)
        if not is_coded_by_row(self._ports, digest):
            return None
        if (planned := self._locate_planned(digest)) is not None:
            return planned
        await store.load_rows(data_shard_keys(digest))
        return self._locate_shards(digest)

    def _locate_planned(self, digest: Digest) -> Coded | None:
        found = self._parts.store.locations.locate_planned(digest, wanted_slots(self._ports, digest))
        return None if found is None else Coded(dict(enumerate(found)))

    def _locate_shards(self, digest: Digest) -> Coded | None:
        """Without a row or a shard the blob may be small, and a gateway would never ask for its copy again."""
        store = self._parts.store
        locations = (
            (number, store.locations.locate_shard(digest, number)) for number in range(limits.data_shards_count)
        )
        found = {number: location for number, location in locations if location is not None}
        return Coded(found) if found or queries.references_count(self._ports.registry.view(), digest) else None

    async def read(self, digest: Digest, start: int, stop: int) -> Bulk | None:
        data = await read_here(self._ports, digest, start, stop)
        return None if data is None else Bulk([data])

    async def read_ahead(self, body: Body, size: int, position: int, stop: int) -> int:
        return await read_ahead(self._ports, body, size, position, stop)

    async def fetch(self, node: NodeId, digest: Digest, start: int, stop: int) -> Bulk | None:
        data = await self._ports.peers.fetch(node, digest, start, stop)
        self._ports.pace.requested_bytes += len(data or b"")
        return None if data is None else Bulk([data])

    async def read_shard(self, node: NodeId, digest: Digest, number: int, start: int, stop: int) -> Bulk | None:
        data = await read_shard(self._ports, node, digest, number, start, stop)
        self._ports.pace.requested_bytes += 0 if node == self._ports.node else len(data or b"")
        return None if data is None else Bulk([data])

    async def find_shards(self, node: NodeId, digests: list[Digest]) -> list[FoundShard]:
        return await find_shards(self._ports, node, digests)

    async def touch_shards(self, blobs: list[BlobRef], touch: GcEpoch) -> None:
        await touch_shards(self._ports, blobs, touch)

    async def held_at(self, node: NodeId, blobs: list[BlobRef], touch: GcEpoch) -> tuple[bool, ...]:
        return await held_at(self._ports, node, blobs, touch)

    async def absent_holders(self, blob: BlobRef) -> list[str] | None:
        return await absent_holders(self._ports, blob)

    async def wrapping_key(self, name: str) -> WrappingKey:
        assert self._ports.key_server is not None, "a gateway has a key server only if its node has one"
        return await self._ports.key_server.wrapping_key(name)

    async def unwrap(self, name: str, wrapped: str) -> WrappingKey:
        assert self._ports.key_server is not None, "a gateway has a key server only if its node has one"
        return await self._ports.key_server.unwrap(name, wrapped)

    async def relay(self, pipe: socket, client: Client) -> bool | None:
        return await self._relay(pipe, client)

    def want(self, blob: BlobRef) -> None:
        want_copy(self._ports, blob)

    def suspect(self, blob: BlobRef, nodes: tuple[NodeId, ...]) -> None:
        self._ports.downloads.suspects.add(blob, nodes)

    def report_corruption(self, why: str) -> None:
        self._ports.registry.report_corruption(RowDamaged(why))

    def audit(self, owner: Owner, lines: list[bytes]) -> None:
        self._parts.audit.add(owner, lines)

    def log_access(self, origin: Origin, target: LogTarget, folder: str, at: Instant, line: bytes) -> None:
        self._parts.services.access_logs.note(origin, target, folder, at, line)

    def served(self, served: Served, own_seconds: float) -> None:
        self._parts.recent.keep(served, own_seconds)

    def report(self, report: Report) -> None:
        self.load, self.is_ready, self.silent_ticks = report.load, True, 0
        self.ended_before = report.ended_before
        self.feed.release(report.state)
        self._set_in_flight(report.in_flight)
        meters.add_counts(report.counts)
        self._parts.bucket_counters.add(report.bucket_counts)
        self._parts.services.key_uses.add(report.key_uses)
        self._parts.audit.leave_out(NOBODY, report.unaudited_count)
        self._parts.store.locations.begin_waking(report.slow_folders)
