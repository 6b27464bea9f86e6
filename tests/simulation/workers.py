"""Worker processes, played by tasks of their node.

The product's pool, desk, feed, line, mirror, remote ports and volume reader run unchanged. The process, its sockets and
its HTTP front are exchanged: frames travel in order through memory, and requests are handed to the worker directly.
Invariant: a worker that is killed does nothing more, and the outcome of its requests is unknown.
"""

import errno
import socket
from collections import Counter, deque
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from random import Random
from types import SimpleNamespace

import trio

from mys3d import limits
from mys3d.api.services import Services
from mys3d.blobs import outside
from mys3d.errors import OutcomeUnknown, Unavailable
from mys3d.node import life
from mys3d.node.gateways import line, machine, pool, process, remote
from mys3d.node.gateways.calls import Load
from mys3d.node.gateways.desk import Desk
from mys3d.node.gateways.line import Broken, Gone, Line
from mys3d.ports import SPENT, Event, Spent
from tests.simulation.install import Patches
from tests.simulation.node import OUTSIDE, SimulatedNode, serve_front
from tests.simulation.threads import HERE
from tests.simulation.workload import Request
from tests.simulation.world import told

DELAY_SECONDS = 0.0003  # mean of one frame
STALL_SECONDS_MAX = 3.0
LIMITS = {
    "gateway_tick_seconds": 0.5,
    "gateway_pause_seconds_max": 2.0,
    "gateway_scan_rows": 3,
    "gateway_yielded_bytes": 0,  # the check for leaks expects the whole budget of a node to be free
}
LOCATED_BYTES = 4 * limits.KIB  # a worker reads more than this from the volumes itself


class End:
    """One end of a Unix socket. What arrives can be read after a delay, and not before `stalled_until`."""

    other: "End"

    def __init__(self, dice: Random) -> None:
        self.stalled_until = 0.0
        self._dice = dice
        self._arrived: deque[bytes] = deque()  # empty bytes: the other end is closed
        self._readers = trio.lowlevel.ParkingLot()
        self._is_closed = False

    def setblocking(self, _: bool) -> None:
        """A send never waits here."""

    def send(self, data: memoryview) -> int:
        if self._is_closed or self.other._is_closed:
            raise BrokenPipeError(errno.EPIPE, "the other process has ended")
        self.other._arrive(bytes(data))
        return len(data)

    def close(self) -> None:
        if not self._is_closed:
            self._is_closed = True
            self.other._arrive(b"")

    def _arrive(self, data: bytes) -> None:
        self._arrived.append(data)
        self._readers.unpark_all()

    async def wait_readable(self) -> None:
        if not self._arrived:
            await self._readers.park()
        await trio.sleep(self._dice.expovariate(1 / DELAY_SECONDS))
        await trio.sleep_until(self.stalled_until)

    def receive(self, *_: object) -> tuple[bytes, list[int], int, None]:
        """`socket.recv_fds`."""
        data = self._arrived.popleft()
        while self._arrived and self._arrived[0]:
            data += self._arrived.popleft()
        return data, [], 0, None


class LookupEnd(End):
    """The worker's end of the line on which it blocks: the node answers at once."""

    def __init__(self, dice: Random, desk: Desk) -> None:
        super().__init__(dice)
        self.other = End(dice)
        self._desk, self._line = desk, Line(self.other)

    def sendall(self, data: bytes) -> None:
        node = self._line
        if self._desk.line.is_closed:
            raise BrokenPipeError(errno.EPIPE, "the other process has ended")
        node._received.extend(data)
        try:
            for name, number, raw in node._take_frame():
                node._serve(getattr(self._desk, name), number, raw, None)
        except Exception as error:  # as in `Line.run`, it ends the line and so the worker
            raise BrokenPipeError(errno.EPIPE, told(error)) from error
        self._arrive(node._next_frame())


class Worker:
    """One process."""

    def __init__(self, gateway: process.Gateway, desk: Desk, ends: tuple[End, End]) -> None:
        self.gateway, self.desk, self.ends = gateway, desk, ends
        self.is_killed = False
        self._scopes: dict[trio.CancelScope, None] = {}
        gateway._s3 = lambda scope, *_: scope["request"](gateway._services)

    def kill(self) -> None:
        self.is_killed = True
        self.ends[1].close()
        for scope in self._scopes:
            scope.cancel()

    async def run(self) -> None:
        await self._until_killed(self.gateway.run)
        self.kill()

    async def serve(self, event: Event, request: Request) -> None:
        own_line, is_cut_off = self.gateway._front.line, False
        token = SPENT.set(Spent(event=event))  # with it a barrier brings the row of the object
        try:
            await self._until_killed(partial(self.gateway._app, {"request": request}, None, None))
        except* (Broken, Gone):
            if self.is_killed or self.desk.line.is_closed:
                self.kill()
            elif not own_line.is_closed:
                raise  # the node has failed in a call
            # Otherwise the worker is ending: a stopping node has cancelled it before the node's own end of the line, or
            # it has failed, which `Workers._live` reports unless it counts as killed.
            is_cut_off = True
        finally:
            SPENT.reset(token)
        if is_cut_off or self.is_killed:
            raise OutcomeUnknown(b"")

    async def _until_killed(self, work: Callable[[], object]) -> None:
        with trio.CancelScope() as scope:
            self._scopes[scope] = None
            try:
                if not self.is_killed:
                    await work()
            finally:
                del self._scopes[scope]

    def leaks(self) -> list[str]:
        budget = self.gateway._services.budget
        found = {
            "bytes of its buffer budget are taken": budget._capacity - budget.free_bytes,
            "calls are open": len(self.gateway._front.line._open),
            "old states of the registry are kept": max(0, len(self.desk.feed._states) - 2),
        }
        return [f"{count} {what}" for what, count in found.items() if count]


class Workers:
    """The workers of all nodes."""

    def __init__(self, dice: Random, note: Callable[[str], None]) -> None:
        self.counts: Counter[str] = Counter()
        self.running: dict[Worker, SimulatedNode] = {}
        self._dice, self._note = dice, note

    def install(self, patches: Patches) -> None:
        for name, value in LIMITS.items():
            patches.set(limits, name, value)
        patches.set(remote, "limits", SimpleNamespace(**vars(limits) | {"gateway_inline_bytes_max": LOCATED_BYTES}))
        patches.set(trio.lowlevel, "wait_readable", End.wait_readable)
        patches.set(line, "socket", SimpleNamespace(recv_fds=End.receive, socket=socket.socket))
        # In the setup of a worker, each file descriptor is the object that it would lead to.
        patches.set(process, "socket", SimpleNamespace(socket=_Socket))
        patches.set(process, "mmap", SimpleNamespace(mmap=lambda shared, *_, **__: shared, PROT_READ=0))
        for name in ("MachineClock", "MachineEntropy"):
            patches.set(process, name, OUTSIDE[name])
        patches.set(process, "meters", SimpleNamespace(take_counts=list))  # all nodes share those of this process
        patches.set(machine, "LoadMeter", lambda: SimpleNamespace(take=Load))
        patches.set(outside, "time", SimpleNamespace(monotonic=trio.current_time))
        patches.set(pool.Pool, "_live", lambda own: self._live(own))  # a function binds to the pool
        patches.set(life, "serve_front", _serve_front_with_workers)

    def equip(self, node: SimulatedNode) -> None:
        node.config = replace(node.config, gateways=self._dice.choice((1, 1, 2)))

    async def _live(self, own: pool.Pool) -> None:
        """`Pool._live`."""
        host, shared = HERE.get(), bytearray(8)
        near, far = End(host.dice), End(host.dice)
        near.other, far.other = far, near
        with own._registered(near, memoryview(shared).cast("Q")) as child:
            gateway = process.Gateway(own._setup((far, LookupEnd(host.dice, child.desk), shared)), None)
            self.running[worker := Worker(gateway, child.desk, (near, far))] = host
            try:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(child.desk.line.run, child.desk)
                    nursery.start_soon(worker.run)
                    await own._command(child)
            except* Exception as error:
                if not worker.is_killed and host.disk.is_on and not _is_unavailable(error):
                    self._note(f"a worker of {host.id[:4]} failed by itself: {told(error)}")
                raise
            finally:
                worker.kill()
                del self.running[worker]

    def routed(self, node: SimulatedNode, event: Event, request: Request) -> Request:
        """Most requests go to a worker, if the node has one that is ready."""

        async def send(services: Services) -> None:
            ready = [each for each, host in self.running.items() if host is node and each.desk.is_ready]
            ready = [each for each in ready if not each.is_killed]
            if not ready or self._dice.random() < 0.25:
                await request(services)
                return
            await self._dice.choice(ready).serve(event, request)
            self.counts[f"{event.method}s served by workers"] += 1

        return send

    def strike(self) -> None:
        """A worker is killed, or it or its node does not read their line for a while."""
        if not self.running:
            return
        worker = self._dice.choice(list(self.running))
        if self._dice.random() < 0.4:
            self.counts["workers killed"] += 1
            worker.kill()
        else:
            self.counts["workers stalled"] += 1
            seconds = self._dice.uniform(0.0, STALL_SECONDS_MAX)
            self._dice.choice(worker.ends).stalled_until = trio.current_time() + seconds

    def leaks(self) -> list[str]:
        return [
            f"a worker of {host.id[:4]} at rest: {what}" for each, host in self.running.items() for what in each.leaks()
        ]


class _Socket(socket.socket):
    """`socket.socket(fileno=...)`."""

    def __new__(cls, fileno: End) -> End:
        return fileno


def _is_unavailable(error: BaseExceptionGroup) -> bool:
    """A node whose registry is damaged or being replaced cannot feed its workers, and starts others later."""
    return error.split(Unavailable)[1] is None


async def _serve_front_with_workers(services: Services, *rest: object, lender: pool.Pool, **named: object) -> None:
    front = SimpleNamespace(lobby=SimpleNamespace(is_closing=False))
    async with trio.open_nursery() as nursery:
        nursery.start_soon(lender.run, None, front)
        await serve_front(services, *rest, **named)
        nursery.cancel_scope.cancel()
