"""Clients that also append, to the keys that others write, delete and take snapshots of.

Invariant: no two objects ever have the same size, so an offset names the one object that it may extend. An append is
then a conditional write to the check of linearizability, and its result a body like any other.
"""

from random import Random
from typing import TYPE_CHECKING

import trio
from blake3 import blake3

from mys3d.api.services import Services
from mys3d.operations.storing import PutObject, put_object
from mys3d.registry import members
from tests.simulation.history import History
from tests.simulation.node import BUCKET, SimulatedNode
from tests.simulation.workload import KEYS, PLAIN_KEYS, Bodies, Client, call_of, read_key

if TYPE_CHECKING:
    from tests.simulation.world import World

APPENDED_KEYS = KEYS[len(PLAIN_KEYS) :][:3]  # few, so that writers race and objects grow


class SizedBodies(Bodies):
    """Makes bodies of sizes that were not used before, and remembers them by ETag."""

    def __init__(self, dice: Random, blocks_count: int, history: History) -> None:
        super().__init__(dice, blocks_count)
        self.by_etag: dict[str, bytes] = {}
        self._history = history
        self._sizes: set[int] = set()

    def make(self, label: str) -> bytes:
        body = self.after(b"", label)
        self.by_etag[self._history.name_of(body)] = body
        return body

    def after(self, before: bytes, label: str) -> bytes:
        """Bytes to append to `before`."""
        added = super().make(label)
        while len(before) + len(added) in self._sizes:
            added += b"."
        self._sizes.add(len(before) + len(added))
        return added


class Appender(Client):
    def __init__(self, number: int, world: "World", bodies: SizedBodies) -> None:
        super().__init__(number, world, bodies)
        self._sized = bodies

    async def _put(self, kind: str, node: SimulatedNode, key: str) -> None:
        if kind != "append" or (self._world.is_upgrading and self._world.old_level < members.APPENDS):
            await super()._put("put" if kind == "append" else kind, node, key)
            return
        key = self._key(APPENDED_KEYS)
        if self._dice.random() < 0.7:  # otherwise it trusts what it has seen last

            async def look(services: Services) -> None:
                self._seen[key] = await read_key(self._world, services, key, is_head=True) or ""
                if not self._seen[key]:
                    del self._seen[key]

            await self._ask(node, None, look)
        if node.services is not None:
            await self._append(node, key, self._seen.get(key, ""))

    async def _append(self, node: SimulatedNode, key: str, seen: str) -> None:
        history, before = self._history, self._sized.by_etag.get(seen, b"")
        self._sent_count += 1
        label = f"{key}.{self._number}.{self._sent_count}"
        added = self._sized.after(before, label)
        parts_count = int(seen.partition("-")[2] or bool(seen)) + 1
        etag = f"{blake3((seen + history.name_of(added)).encode()).hexdigest(20)}-{parts_count}"
        history.name(before + added, label, etag)
        self._sized.by_etag[etag] = before + added
        kind, expected = ("replace", history.label_of(seen)) if seen else ("create", None)
        asked = history.begin(kind, key, label, trio.current_time(), expected)

        async def append(services: Services) -> None:
            answer = await put_object(call_of(services, added), PutObject(BUCKET, key, write_offset=len(before)))
            told = dict(answer.headers)
            if (told[b"etag"], told[b"x-amz-object-size"]) != (f'"{etag}"'.encode(), b"%d" % history.sizes[label]):
                self._world.problems.append(f"the append of {label} at {len(before)} was answered with {told}")

        await self._ask(node, asked, self._world.routed(node, "PUT", key, append))
        if asked.verdict == "done":
            self._seen[key] = etag
            self._world.claims.counts["appends"] += 1
            self._world.storm.acknowledged(node)
