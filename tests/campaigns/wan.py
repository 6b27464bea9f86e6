"""Slow links with delay between nodes in namespaces.        Floor: tests. Called by: campaigns. Needs a sandbox.

Law: every packet between a distant node and any other node passes through this relay, which models that node's port: a
rate for each direction, shared by all its peers, and a queue that drops what does not fit. Clients stay on the bridge.
The relay does this itself because kernels without netem cannot delay packets. The routes use CUBIC, the default of
Linux, which fills every queue.
"""

import fcntl
import heapq
import itertools
import os
import select
import socket
import struct
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass

from tests.campaigns.network import Network
from tests.campaigns.sandbox import NotHere, run

TUNSETIFF = 0x400454CA
IFF_TUN_NO_PI = 0x1001
PACKET_BYTES = 1500
DESTINATION = slice(16, 20)  # of an IPv4 header


@dataclass(slots=True)
class Direction:
    """One direction of a port."""

    bytes_per_second: float = 0.0  # 0: not limited
    queue_seconds: float = 0.0
    free_at: float = 0.0
    carried_bytes: int = 0  # whole IP packets

    def carry(self, size: int, now: float) -> float | None:
        """When a packet has passed. None: it is dropped."""
        if not self.bytes_per_second:
            self.free_at = now
        elif self.free_at - now > self.queue_seconds:
            return None
        else:
            self.free_at = max(now, self.free_at) + size / self.bytes_per_second
        self.carried_bytes += size
        return self.free_at


class Wan:
    """The ports of all nodes of a network."""

    def __init__(self, network: Network, files: dict[str, int], round_trip_seconds: float) -> None:
        self.sent = {name: Direction() for name in files}
        self.received = {name: Direction() for name in files}
        self.is_stopped = False
        self._files = files
        self._delay_seconds = round_trip_seconds / 2
        self._names = {socket.inet_aton(network.address(name)): name for name in files}
        self._events: list[tuple[float, int, bool, str, bytes]] = []  # when, order, has passed both ports, to, what
        self._order = itertools.count()

    def limit(self, names: Sequence[str], megabits_per_second: float, queue_seconds: float) -> None:
        for name in names:
            for direction in (self.sent[name], self.received[name]):
                direction.bytes_per_second, direction.queue_seconds = megabits_per_second * 1e6 / 8, queue_seconds

    def relay(self) -> None:
        sources = {file: name for name, file in self._files.items()}
        while not self.is_stopped:
            seconds = self._events[0][0] - time.monotonic() if self._events else 0.1
            ready, _, _ = select.select(list(sources), [], [], min(max(seconds, 0.001), 0.1))
            now = time.monotonic()
            for file in ready:
                self._take(sources[file], now)
            while self._events and self._events[0][0] <= now:
                at, _, has_passed, target, packet = heapq.heappop(self._events)
                if has_passed:
                    os.write(self._files[target], packet)
                elif (passed_at := self.received[target].carry(len(packet), at)) is not None:
                    heapq.heappush(self._events, (passed_at, next(self._order), True, target, packet))

    def _take(self, source: str, now: float) -> None:
        with suppress(BlockingIOError):
            while packet := os.read(self._files[source], PACKET_BYTES):
                target = self._names.get(packet[DESTINATION])
                if target is not None and (at := self.sent[source].carry(len(packet), now)) is not None:
                    heapq.heappush(self._events, (at + self._delay_seconds, next(self._order), False, target, packet))


@contextmanager
def wan(network: Network, distant: Sequence[str], round_trip_seconds: float) -> Iterator[Wan]:
    """Route the traffic of the `distant` nodes through a relay; call it before nodes connect. Raises NotHere."""
    files = {name: _tunnel(name) for name in network.names}
    for name, other in itertools.permutations(network.names, 2):
        if name in distant or other in distant:
            route = [f"{network.address(other)}/32", "dev", f"t-{name}", "src", network.address(name)]
            run("ip", "-n", name, "route", "add", *route, "congctl", "cubic")
    links = Wan(network, files, round_trip_seconds)
    thread = threading.Thread(target=links.relay)
    thread.start()
    try:
        yield links
    finally:
        links.is_stopped = True
        thread.join()
        for file in files.values():
            os.close(file)


def _tunnel(name: str) -> int:
    try:
        file = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    except OSError as error:
        raise NotHere(f"needs /dev/net/tun: {error}") from error
    fcntl.ioctl(file, TUNSETIFF, struct.pack("16sH", f"t-{name}".encode(), IFF_TUN_NO_PI))
    run("ip", "link", "set", f"t-{name}", "netns", name)
    run("ip", "-n", name, "link", "set", f"t-{name}", "txqueuelen", "10000", "up")
    return file
