"""Objects that are written once, and objects that fill the disks.        Floor: tests. Called by: world, storm, claims.

Law: the keys of the clients are overwritten within a second, which hides a copy that is never repaired; these objects
stay. Each has a key and blobs of its own, and counts from its acknowledgement until its deletion is first asked for.
"""

from collections.abc import Awaitable, Callable
from random import Random
from typing import TYPE_CHECKING

import trio

from mys3d import limits
from mys3d.api.services import Services
from mys3d.errors import Damaged, OutcomeUnknown, Rejected, S3Error, Unavailable
from mys3d.operations.objects import GetObject, get_object
from mys3d.operations.removing import DeleteObject, delete_object
from mys3d.operations.storing import PutObject, put_object
from tests.simulation.node import BUCKET, SimulatedNode
from tests.simulation.workload import Request, call_of

if TYPE_CHECKING:
    from tests.simulation.world import World

PUSHED_BYTES = limits.carried_bytes_max + 1  # the smallest body that never travels in the log
KEPT_MAX = 16  # then the oldest object is deleted
PAUSE_SECONDS = 2.0  # mean between two objects that are kept
REQUEST_SECONDS = 60.0  # on a slow link a request may be slow
FILLERS_MAX = 200
REFUSALS_MAX = 5  # in a row: then the disks count as full


class Archive:
    def __init__(self, world: "World") -> None:
        self.kept: dict[str, bytes] = {}
        self.fillers: list[str] = []  # all that may exist
        self.is_being_freed = False  # True while the end of the run deletes all fillers
        self.filled_count = 0  # how often they have filled a disk
        self._world = world
        self._dice = Random(world.dice.random())
        self._unwanted: list[str] = []  # may exist, and are to be deleted
        self._sent_count = 0

    async def run(self) -> None:
        """Write an object now and then, through any node, for ever."""
        while True:
            await trio.sleep(self._dice.expovariate(1 / PAUSE_SECONDS))
            await self._world.clients_pause.sleep(0)
            await self.put(self._node(), self._dice.choice((200, PUSHED_BYTES, PUSHED_BYTES)))
            while len(self.kept) > KEPT_MAX:
                key = self._dice.choice(list(self.kept))
                del self.kept[key]
                self._unwanted.append(key)
            await self._delete(self._unwanted, len(self._unwanted))

    async def put(self, node: SimulatedNode, size: int = PUSHED_BYTES) -> str:
        """Write a new object that is kept. Returns why that failed; empty: it is acknowledged."""
        key, body = self.new_key("kept"), self._dice.randbytes(size)
        why = await attempt(node, _putting(key, body))
        self.note(key, None if why else body)
        return why

    def new_key(self, kind: str) -> str:
        self._sent_count += 1
        return f"{kind}-{self._sent_count}"

    def note(self, key: str, body: bytes | None) -> None:
        """An upload has ended. `body` None: it was not acknowledged."""
        if body is None:
            self._unwanted.append(key)
        else:
            self.kept[key] = body

    async def delete(self, key: str) -> None:
        """Try at once, and again later."""
        if self.kept.pop(key, None) is not None and await attempt(self._node(), _deleting(key)):
            self._unwanted.append(key)

    def reading(self, key: str) -> Request:
        body = self.kept[key]

        async def read(services: Services) -> None:
            try:
                answer = await get_object(call_of(services), GetObject(BUCKET, key))
                found = answer.body
                found = found if isinstance(found, bytes) else b"".join([bytes(piece) async for piece in found])
            except (Unavailable, Rejected, S3Error):
                if key in self.kept:
                    raise
                return  # it was deleted meanwhile
            if found != body:
                self._world.problems.append(f"{key}: the bytes served are not those that were written")

        return read

    async def fill(self, count_max: int = FILLERS_MAX) -> None:
        """Write objects until the cluster takes no more."""
        size, refusals_count = self._dice.choice((PUSHED_BYTES, 3 * limits.blob_bytes_max)), 0
        while refusals_count < REFUSALS_MAX and len(self.fillers) < count_max:
            await self._world.hold.sleep(0)
            if self.is_being_freed:  # each deletion makes room for another object, so neither would end
                break
            self.fillers.append(key := self.new_key("filler"))
            why = await attempt(self._node(), _putting(key, self._dice.randbytes(size)))
            refusals_count = refusals_count + 1 if why else 0
        self.filled_count += sum(node.is_full() for node in self._world.nodes)

    async def free(self, share: float = 1.0) -> None:
        """Try once to delete a share of the objects that fill the disks, from all over them."""
        self._dice.shuffle(self.fillers)
        await self._delete(self.fillers, round(share * len(self.fillers)))

    async def _delete(self, keys: list[str], count: int) -> None:
        for key in keys[:count]:
            if await attempt(self._node(), _deleting(key)):
                return
            if key in keys:  # two callers may delete the same key
                keys.remove(key)

    def _node(self) -> SimulatedNode:
        return self._dice.choice([node for node in self._world.nodes if node.services] or self._world.nodes)


def _putting(key: str, body: bytes) -> Callable[[Services], Awaitable[object]]:
    return lambda services: put_object(call_of(services, body), PutObject(BUCKET, key))


def _deleting(key: str) -> Callable[[Services], Awaitable[object]]:
    return lambda services: delete_object(call_of(services), DeleteObject(BUCKET, key))


async def attempt(node: SimulatedNode, request: Callable[[Services], Awaitable[object]]) -> str:
    """Send a request once. Returns why it failed; empty: it succeeded."""
    why = "the node is down"

    async def send(services: Services) -> None:
        nonlocal why
        try:
            with trio.fail_after(REQUEST_SECONDS):
                await request(services)
            why = ""
        except (Unavailable, OutcomeUnknown, Rejected, Damaged, S3Error, trio.TooSlowError) as error:
            why = f"{type(error).__name__}: {error}"

    await node.handle(send)
    return why
