"""The gateways of a node: starts and ends them, and lends them connections.        Floor: composition root.

Called by: life, web/connection.
Law: a lent connection keeps its socket, its task and its place in the node, so limits and the graceful stop cover it.
Whatever goes wrong with a gateway ends that gateway and its connections, and nothing else.
"""

import mmap
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import Final

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.config import NodeConfig
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.mirrors.store import MirroredStore
from mys3d.errors import Unavailable
from mys3d.model.names import NodeId
from mys3d.node.gateways import balance, machine
from mys3d.node.gateways.calls import Client, GatewaySide, Load, Orders, Rows, Setup
from mys3d.node.gateways.desk import Desk, Parts
from mys3d.node.gateways.feed import Feed, Writes, followed
from mys3d.node.gateways.front import Relayed
from mys3d.node.gateways.line import Broken, Line
from mys3d.node.gateways.process import PROGRAM
from mys3d.node.gateways.routes import Routes
from mys3d.node.services import settings_of
from mys3d.registry import queries
from mys3d.runtime.backoff import next_delay
from mys3d.runtime.meters import Counter, Gauge
from mys3d.runtime.software import installation
from mys3d.runtime.spin_ups import spin_ups
from mys3d.web.forwarded import Proxies
from mys3d.web.front_config import App, FrontConfig
from mys3d.web.head import Head
from mys3d.web.s3_front import IN_FLIGHT

log = structlog.get_logger("mys3d.gateway")

RUNNING: Final = Gauge("mys3d_gateways", "Running gateways: worker processes that serve S3 requests.")
RUNNING.set(0)
FAILURES: Final = Counter("mys3d_gateway_failures_total", "Gateways that did not start, died or hung.")


@dataclass(eq=False, slots=True)
class _Child:
    desk: Desk
    room: int = 0  # connections that it should have
    count: int = 0  # ... has
    peak: int = 0  # ... had at most during this tick


class Pool:
    """Implements `front_config.Lender`."""

    def __init__(self, config: NodeConfig, parts: Parts, store: GenerationStore | MirroredStore) -> None:
        self.is_attentive = False
        self._config: Final = config
        self._parts: Final = parts
        self._ports: Final = parts.ports
        self._store: Final = store
        self._routes: Final = Routes(config.domains, config.websites, Proxies(config.proxies))
        self._machine: Final = machine.Machine()
        self._children: Final[list[_Child]] = []
        self._active: Final[set[object]] = set()  # connections that the node served objects on during this tick
        self._evictions = 0  # TLS connections that may still be closed during this tick
        self._idle: tuple[float, float] | None = None  # when the machine's idle time was read, and what it was
        self._pause_seconds, self._paused_until = limits.gateway_pause_seconds, 0.0
        self._has_budget = False
        self._tick: Final = trio.lowlevel.ParkingLot()
        self._next_request: trio.Event | None = None  # None: `run` does not wait for one

    # --- front_config.Lender

    def wants(self, connection: object, head: Head | None, peer: str) -> bool:
        if self._next_request is not None:
            self._next_request.set()
            return False
        if head is None:
            return self._roomiest() is not None
        if connection in self._active and self._roomiest() is None:
            return False
        if not self._routes.is_for_gateway(head, peer):
            return False
        is_tls = self._config.certificate is not None
        if self._roomiest() is not None and (not is_tls or self._evictions > 0):
            self._evictions -= is_tls
            self._active.discard(connection)
            return True
        if len(self._active) < limits.connections_max:
            self._active.add(connection)
        return False

    async def lend(self, file: int, unread: bytes) -> bytes | None:
        child = self._roomiest()
        assert child is not None, "it is called right after `wants`"
        child.count += 1
        child.peak = max(child.peak, child.count)
        connection = socket.socket(fileno=file)
        try:
            return await child.desk.line.call(GatewaySide.serve, connection, unread)
        except Broken as error:
            raise trio.BrokenResourceError from error
        except Unavailable:  # it was not sent
            child.room = 0
            return unread
        finally:
            connection.detach()
            child.count -= 1

    async def run(self, app: App, front: FrontConfig) -> None:
        self._app, self._front = app, front
        self._ports.registry.on_replaced(lambda: self._note(None))
        meter = machine.LoadMeter()
        async with trio.open_nursery() as nursery:
            while True:
                load = meter.take()
                self._balance(load)
                for _ in range(self._missing(load.used)):
                    nursery.start_soon(self._keep)
                self._active.clear()
                self._tick.unpark_all()
                self.is_attentive = bool(self._children) or self._idle is not None
                if self.is_attentive or self._config.gateways is not None:
                    await trio.sleep(limits.gateway_tick_seconds)
                else:
                    await self._await_requests(meter)

    def ended_before(self) -> list[float]:
        """`web.in_flight.ended_before` of each gateway, as it last reported."""
        return [child.desk.ended_before for child in self._children]

    # --- inside

    async def _await_requests(self, meter: machine.LoadMeter) -> None:
        """Return after one look's time with requests. Without any, measuring would be much of the node's load."""
        if not IN_FLIGHT.series[()]:
            self._next_request, self.is_attentive = trio.Event(), True  # so that `wants` is called
            await self._next_request.wait()
            self._next_request, self.is_attentive = None, False
            meter.take()
        await trio.sleep(limits.gateway_look_seconds)

    def _roomiest(self) -> _Child | None:
        """Half of the places stay with connections that the node can close when it is full."""
        found, lent_count = None, 0
        for child in self._children:
            lent_count += child.count
            has_room = child.count < child.room and not child.desk.line.is_closed
            if has_room and (found is None or child.room - child.count > found.room - found.count):
                found = child
        lobby = self._front.lobby
        return None if found is None or lobby.is_closing or 2 * lent_count >= lobby.connections_max else found

    def _own_count(self) -> int:
        """About how many connections of the node could be lent. Long transfers begin no request in most ticks."""
        lent_count = sum(child.count for child in self._children)
        return max(len(self._active), int(IN_FLIGHT.series[()]) - lent_count) if self._active else 0

    def _balance(self, load: Load) -> None:
        ready = [child for child in self._children if child.desk.is_ready]
        RUNNING.set(len(ready))
        shares = [balance.Share(child.desk.load.wanted, child.peak) for child in ready]
        used = load.used + sum(child.desk.load.used for child in ready)
        rooms = balance.rooms(balance.Share(load.wanted, self._own_count()), shares, used)
        for child, room in zip(ready, rooms, strict=True):
            child.room = room if self._config.gateways is None else limits.gateway_connections_max
            if child.desk.silent_ticks > limits.gateway_late_ticks:
                child.room = 0
        self._evictions = sum(max(0, child.room - child.count) for child in ready)
        self._share_budget()

    def _share_budget(self) -> None:
        """The node needs fewer body buffers while gateways have their own."""
        budget = self._parts.services.budget
        if self._children and not self._has_budget:
            self._has_budget = budget.take_now(limits.gateway_yielded_bytes)
        elif self._has_budget and not self._children:
            budget.give(limits.gateway_yielded_bytes)
            self._has_budget = False

    def _missing(self, used: float) -> int:
        """How many gateways to start now."""
        now, children = trio.current_time(), self._children
        may_start = now >= self._paused_until and not self._front.lobby.is_closing
        if self._config.gateways is not None:
            return self._config.gateways - len(children) if may_start else 0
        loads = [used, *(child.desk.load.used for child in children)]
        if not may_start or not balance.is_busy(loads) or not all(child.desk.is_ready for child in children):
            self._idle = None
            return 0
        if self._idle is not None and now - self._idle[0] < limits.gateway_look_seconds:
            return 0
        before, self._idle = self._idle, (now, self._machine.idle_seconds())
        if before is None:
            return 0
        idle = min((self._idle[1] - before[1]) / (now - before[0]), self._machine.cores() - sum(loads))
        connections_count = self._own_count() + sum(child.count for child in children)
        return balance.more_gateways(len(loads), idle, connections_count, self._machine.gateways_max())

    async def _keep(self) -> None:
        """The life of one gateway."""
        began = trio.current_time()
        try:
            await self._live()
        except* Exception as failure:  # noqa: BLE001 (a gateway never takes the node down)
            now = trio.current_time()
            if now - began > limits.gateway_unused_seconds:
                self._pause_seconds = limits.gateway_pause_seconds
            if now >= self._paused_until:
                self._paused_until = now + self._pause_seconds
                self._pause_seconds = next_delay(
                    self._pause_seconds, limits.gateway_pause_seconds, limits.gateway_pause_seconds_max
                )
            FAILURES.add(1)
            log.warning("a gateway failed, and its connections are closed", why=_why(failure))

    async def _live(self) -> None:
        with ExitStack() as ours, ExitStack() as theirs:
            (near, far), (near_lookups, far_lookups) = _pair(ours, theirs), _pair(ours, theirs)
            shared = theirs.enter_context(os.fdopen(os.memfd_create("mys3d-gateway"), "r+b"))
            shared.truncate(8)
            child = ours.enter_context(self._registered(near, memoryview(mmap.mmap(shared.fileno(), 8)).cast("Q")))
            files = far.fileno(), far_lookups.fileno(), shared.fileno()
            process = await trio.lowlevel.open_process(
                [sys.executable, "-P", "-m", PROGRAM],
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                pass_fds=files,
                env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
            )
            try:
                theirs.close()
                log.info("a gateway starts", pid=process.pid)
                assert process.stdin is not None
                async with process.stdin:
                    await process.stdin.send_all(msgspec.msgpack.encode(self._setup(files)))
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(child.desk.line.run, child.desk)
                    nursery.start_soon(Line[None](near_lookups).run, child.desk)
                    await self._command(child)
                    log.info("a gateway ends, because it is not needed", pid=process.pid)
                    nursery.cancel_scope.cancel()
            finally:
                process.kill()
                with trio.move_on_after(limits.graceful_seconds, shield=True):
                    await process.wait()

    @contextmanager
    def _registered(self, end: socket.socket, urgent_count: memoryview) -> Iterator[_Child]:
        feed = Feed(self._store.reader, self._store.snapshot, self._parts.services.vault, urgent_count)
        child = _Child(Desk(self._parts, Line(end), feed, self._relay))
        self._children.append(child)
        self._store.on_written = self._on_written
        try:
            yield child
        finally:
            self._children.remove(child)
            child.desk.close()
            if not self._children:
                self._store.on_written = None

    async def _command(self, child: _Child) -> None:
        """Send orders at each tick, until the gateway is not needed. Raises Broken, Unavailable."""
        desk, parts, used_at = child.desk, self._parts, trio.current_time()
        while desk.silent_ticks < limits.gateway_silent_ticks_max:
            if child.peak or self._config.gateways is not None:
                used_at = trio.current_time()
            elif trio.current_time() - used_at > limits.gateway_unused_seconds:
                child.room, desk.is_ready = 0, False
                return
            surplus, is_closing = max(0, child.count - child.room), self._front.lobby.is_closing
            noted_from_seconds, has_reads = parts.recent.from_seconds, parts.audit.has_reads
            orders = Orders(surplus, is_closing, self._in_reach(), noted_from_seconds, has_reads, spin_ups().is_any())
            desk.line.tell(GatewaySide.obey, orders)
            desk.silent_ticks += 1
            child.peak = child.count
            await self._tick.park()
        raise Broken("it does not answer")

    def _in_reach(self) -> frozenset[NodeId]:
        members = queries.members(self._ports.registry.view())
        return frozenset(member.id for member in members if self._ports.peers.reachable(member.id))

    def _setup(self, files: tuple[int, int, int]) -> Setup:
        config = self._config
        return Setup(
            self._ports.node,
            installation().fingerprint,
            settings_of(config),
            tuple(map(str, config.proxies)),
            tuple(map(str, config.certificate or ())),
            config.kms is not None,
            config.log_level,
            config.log_format,
            files,
            config.minio_kms_secret,
        )

    def _on_written(self, writes: Writes | None) -> None:
        self._note(None if writes is None else followed(writes))

    def _note(self, changes: Rows | None) -> None:
        for child in self._children:
            if child.desk.feed.note(changes) and child.desk.is_ready:
                child.desk.line.wake()

    async def _relay(self, pipe: socket.socket, client: Client) -> bool | None:
        relayed = Relayed(self._app, self._front, pipe, client)
        await relayed.run()
        return relayed.may_go_on


def _pair(ours: ExitStack, theirs: ExitStack) -> tuple[socket.socket, socket.socket]:
    near, far = socket.socketpair()
    return ours.enter_context(near), theirs.enter_context(far)


def _why(error: BaseException) -> str:
    return _why(error.exceptions[0]) if isinstance(error, BaseExceptionGroup) else repr(error)
