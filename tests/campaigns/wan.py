"""Slow links with delay between nodes in namespaces.        Floor: tests. Called by: campaigns. Needs a sandbox.

Law: every packet between a distant node and any other node passes a second switch, whose ports delay it and have a rate
for each direction. Clients stay on the first switch. The routes use CUBIC, the default of Linux, which fills every
queue.
"""

import itertools
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager

from mys3d.bench.network import Limit, Switch, run_tool
from mys3d.errors import Unavailable
from tests.campaigns.network import Network
from tests.harness.disks import NotHere

DEVICE = "wan0"
BURST_BYTES = 16 << 10


class Wan:
    """The ports of all nodes of a network."""

    def __init__(self, switch: Switch) -> None:
        self._ports = switch.ports

    def limit(self, names: Sequence[str], megabits_per_second: int, queue_seconds: float) -> None:
        for name in names:
            self._ports[name].limit(Limit(megabits_per_second * 10**6, BURST_BYTES, queue_seconds))

    def received_bytes(self, name: str) -> int:
        """Since the port was limited, with all headers."""
        return self._ports[name].switch.sent_bytes()


@contextmanager
def wan(network: Network, distant: Sequence[str], round_trip_seconds: float) -> Iterator[Wan]:
    """Route the traffic of the `distant` nodes over slow links; call it before nodes connect. Raises NotHere."""
    with closing(Switch("wan", round_trip_seconds)) as switch:
        try:
            for name in network.names:
                switch.connect(name, DEVICE)
        except Unavailable as reason:
            raise NotHere(str(reason)) from reason
        for name, other in itertools.permutations(network.names, 2):
            if name in distant or other in distant:
                route = [f"{network.address(other)}/32", "dev", DEVICE, "src", network.address(name)]
                run_tool("ip", "-n", name, "route", "add", *route, "congctl", "cubic")
        yield Wan(switch)
