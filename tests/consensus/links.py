"""A cluster in virtual time whose links have a bandwidth, and may drop what is sent in one direction."""

import math
from collections import Counter

import trio

from tests.consensus.conftest import Cluster, Lanes, at_once

MBIT = 125_000  # bytes a second


class LinkedLanes(Lanes):
    """One node's ports.Wire in a `Linked` cluster."""

    def send(self, node, frame):
        links = self.network.links
        if self.connected(node):
            links.nursery.start_soon(self._deliver, node, frame, links.arrival(self.node, node, len(frame)))
        return self.connected(node)

    async def _deliver(self, node, frame, at):
        await trio.sleep_until(at)
        if (self.node, node) not in self.network.links.dropped:
            super().send(node, frame)

    async def snapshot_piece(self, node, snapshot, file, start, stop):
        """In packets, between which the frames of Raft pass."""
        data = await super().snapshot_piece(node, snapshot, file, start, stop)
        for place in range(0, len(data), 256_000):
            await trio.sleep_until(self.network.links.arrival(node, self.node, len(data[place : place + 256_000])))
        return data


class Linked(Cluster):
    """All that a slow node sends shares one line, and so does all that it receives."""

    lanes = LinkedLanes

    def __init__(self, nursery, keep=None, delay=0.015):
        super().__init__(nursery, sync=at_once, keep=keep)
        self.network.links = self
        self.delay, self.rates, self.dropped, self.sent_bytes = delay, {}, set(), Counter()
        self.delays = {}  # of the links of single nodes
        self._free_at = Counter()

    def arrival(self, source, target, size):
        self.sent_bytes[source, target] += size
        line = (
            (source, "up") if source in self.rates else (target, "down") if target in self.rates else (source, target)
        )
        rate = self.rates.get(line[0], math.inf)
        self._free_at[line] = max(self._free_at[line], trio.current_time()) + size / rate + 1e-6  # keeps the order
        return self._free_at[line] + self.delays.get(line[0], self.delay)

    def term(self):
        return max(node.status().term for node in self.nodes.values())
