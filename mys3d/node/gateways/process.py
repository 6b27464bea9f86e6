"""What a gateway consists of.        Floor: composition root. Called by: cli.

Law: it runs the node's own operations over remote ports, and ends at once when its line to the node closes.
"""

import math
import mmap
import socket
import time
from dataclasses import replace
from functools import partial
from ipaddress import ip_network
from pathlib import Path
from typing import Final

import msgspec
import trio

from mys3d import limits
from mys3d.audit.log import ForwardedAudit
from mys3d.auth.vault import Vault
from mys3d.blobs.outside import Location
from mys3d.duties.monitoring.bucket_counters import BucketCounters
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.node.gateways import machine, remote
from mys3d.node.gateways.calls import Coded, GatewaySide, Lookups, NodeSide, Orders, Report, Setup, Update
from mys3d.node.gateways.front import Borrowed, Front
from mys3d.node.gateways.line import Broken, Gone, Line
from mys3d.node.gateways.mirror import Mirror
from mys3d.node.gateways.routes import Routes
from mys3d.node.logs import set_up_logging
from mys3d.node.services import services_of
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.operations.dispatch import dispatch
from mys3d.ports import GatewayPorts
from mys3d.ports.downloads import Downloads
from mys3d.registry import keys
from mys3d.runtime import meters
from mys3d.runtime.buffers import Buffers
from mys3d.runtime.software import installation
from mys3d.runtime.spin_ups import spin_ups
from mys3d.web import in_flight
from mys3d.web.certificate import Certificate, checked_certificate
from mys3d.web.deadlines import Deadlines
from mys3d.web.forwarded import Proxies
from mys3d.web.front_config import FrontConfig
from mys3d.web.s3_front import IN_FLIGHT, Receive, S3Front, Scope, Send

CPU: Final = meters.Counter("mys3d_gateway_cpu_seconds_total", "CPU time of this node's gateways, user and system.")
REQUESTS: Final = meters.Counter("mys3d_gateway_requests_total", "S3 requests that gateways served.")
PROGRAM: Final = "mys3d.cli.gateway"


async def run_gateway(encoded: bytes) -> None:
    """Serve until the node has gone. Raises Unavailable."""
    # This comes first, because the other fields may have another form in the software of the node.
    if msgspec.msgpack.decode(encoded)["software"] != installation().fingerprint:
        raise Unavailable(Message("start.software-replaced"))
    setup = msgspec.msgpack.decode(encoded, type=Setup)
    set_up_logging(setup.log_level, setup.log_format)
    files = setup.certificate
    await Gateway(setup, await checked_certificate((Path(files[0]), Path(files[1])) if files else None)).run()


class Gateway(GatewaySide):
    def __init__(self, setup: Setup, certificate: Certificate | None) -> None:
        line: Line[NodeSide] = Line(socket.socket(fileno=setup.files[0]))
        lookups: Line[Lookups] = Line(socket.socket(fileno=setup.files[1]))
        self._urgent_count: Final = memoryview(mmap.mmap(setup.files[2], 0, prot=mmap.PROT_READ)).cast("Q")
        self._rows: Final = Mirror(
            lambda state, key: lookups.call_now(Lookups.row, state, key),
            lambda state, start, stop, reverse: lookups.call_now(Lookups.page, state, start, stop, reverse),
        )
        clock, registry = MachineClock(), remote.RemoteRegistry(line, self._rows, setup.node)
        self._blobs: Final = remote.RemoteBlobs(line, setup.node)
        self._carrier: Final = remote.RemoteCarrier()
        self._peers: Final = remote.RemotePeers(line)
        self._audit: Final = ForwardedAudit(registry, clock, lambda who, texts: line.tell(NodeSide.audit, who, texts))
        self._recent: Final = remote.RemoteRecent(line, clock)
        buffers = Buffers()
        ports = GatewayPorts(
            setup.node,
            registry,
            self._blobs,
            self._peers,
            clock,
            MachineEntropy(),
            repairs=self._blobs,
            carrier=self._carrier,
            audit=self._audit,
            key_server=remote.RemoteKeyServer(line) if setup.has_key_server else None,
            delegate=self._blobs,
            downloads=Downloads(limits.gateway_read_ahead_bytes, buffers),
            minio_kms_secret=setup.minio_kms_secret,
        )
        self._suspects: Final = ports.downloads.suspects
        self._suspects.on_added = lambda blob, nodes: line.tell(NodeSide.suspect, blob, nodes)
        vault = Vault(ports.entropy.token(32))  # opens nothing until the first update
        budget = BufferBudget(limits.gateway_budget_bytes, buffers=buffers)
        services = services_of(setup.settings, ports, budget, vault)
        self._services: Final = replace(services, access_logs=remote.RemoteAccessLogs(line))
        self._counters: Final = BucketCounters()
        self._s3: Final = S3Front(partial(dispatch, self._services), recent=self._recent, counters=self._counters)
        self._proxies: Final = Proxies([ip_network(each) for each in setup.proxies]) if setup.proxies else None
        config = FrontConfig("", Deadlines(), certificate)
        config.create_ssl_context()
        self._front: Final = Front(self._app, config, Routes(services.domains, services.websites, self._proxies), line)
        self._load: Final = machine.LoadMeter()
        self._cpu_seconds = 0.0
        self._caught_up_at = -math.inf
        self._is_ordered = trio.Event()

    async def run(self) -> None:
        config = self._front.config
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(config.lobby.keep)
                nursery.start_soon(self._blobs.files.run)
                nursery.start_soon(self._services.ports.downloads.run)
                nursery.start_soon(self._report)
                if config.certificate is not None:
                    nursery.start_soon(config.certificate.watch)
                await self._front.line.run(self)
        except* (Broken, Gone, ConnectionError):
            pass  # the node has gone, or logs why it has dropped this gateway

    async def _app(self, scope: Scope, receive: Receive, send: Send, *_: object) -> None:
        is_due = trio.current_time() - self._caught_up_at >= limits.lookup_pause_seconds
        if is_due or self._urgent_count[0] != self._rows.urgent_count:
            await self._front.line.call(NodeSide.catch_up)
            self._caught_up_at = trio.current_time()
        if self._proxies is not None:
            self._proxies.apply(scope)
        REQUESTS.add(1)
        await self._s3(scope, receive, send)

    def update(self, update: Update, locations: dict[Digest, Location | Coded], carried_bytes_max: int) -> None:
        self._carrier.allowed_bytes = carried_bytes_max
        self._rows.update(update)
        if update.changes is None or keys.CODING_STATE in update.changes:
            self._blobs.forget_coded()
        self._blobs.learn(locations)
        if update.keys is not None:
            self._services.vault.use(*update.keys)

    def distrust(self, blobs: list[BlobRef]) -> None:
        self._suspects.replace(blobs)
        self._blobs.forget_coded()

    def obey(self, orders: Orders) -> None:
        self._front.surplus = orders.surplus
        self._peers.in_reach = orders.reachable
        self._recent.from_seconds = orders.noted_from_seconds
        self._audit.has_reads = orders.audits_reads
        if orders.is_spinning_up:
            spin_ups().postpone()
        if orders.is_closing:
            self._front.config.lobby.close()
        self._is_ordered.set()

    async def serve(self, connection: socket.socket, unread: bytes) -> bytes | None:
        borrowed = Borrowed(self._front, connection, unread)
        await borrowed.run()
        return borrowed.rest

    async def _report(self) -> None:
        while True:
            await self._is_ordered.wait()
            self._is_ordered = trio.Event()
            before, self._cpu_seconds = self._cpu_seconds, time.process_time()
            CPU.add(self._cpu_seconds - before)
            left_out, self._audit.left_out = self._audit.left_out, 0
            counts, uses = meters.take_counts(), self._services.key_uses.take()
            report = Report(
                self._rows.state,
                self._load.take(),
                IN_FLIGHT.series[()],
                counts,
                uses,
                left_out,
                in_flight.ended_before(),
                self._blobs.files.slow_folders(),
                self._counters.take(),
            )
            self._front.line.tell(NodeSide.report, report)
