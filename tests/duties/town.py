"""A cluster of fakes whose nodes run the duties of membership, and what may happen to it."""

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, cast

import pytest
import trio

from mys3d.admin import calls
from mys3d.admin.calls import Act, ClusterStatus
from mys3d.admin.monitoring.status import cluster_status
from mys3d.admin.topology.members import INSIST, depart, remove_member
from mys3d.duties.duty import run_duties
from mys3d.duties.membership.changes import Membership
from mys3d.duties.membership.layouts import nodes_of
from mys3d.duties.membership.single_machine import CatchUp, SingleWriter
from mys3d.engine.budget import BufferBudget
from mys3d.errors import OutcomeUnknown, Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of, partition_of
from mys3d.model.members import MemberState
from mys3d.model.names import BucketName
from mys3d.ports import AppliedEntry
from mys3d.registry import queries
from mys3d.registry.commands import (
    ChangeSettings,
    Command,
)
from tests.grid import add_node, join, put_object

MakeGrid = Callable[..., Awaitable[Any]]
BLOBS_COUNT = 12
DEAD_AFTER_SECONDS = 5.0
SETTLE_SECONDS = 120.0


@dataclass
class Town:
    """A grid whose nodes grow by themselves, with some objects."""

    grid: Any
    nursery: trio.Nursery
    put: Callable[[Any, str], Awaitable[BlobRef]]
    blobs: list[BlobRef] = field(default_factory=list)
    gone: set[int] = field(default_factory=set)

    async def settle(self, count: int) -> None:
        for number in range(count):
            await self.start(number)
        await self.door().propose(ChangeSettings(dead_after_ms=int(DEAD_AFTER_SECONDS * 1000)))
        await trio.sleep(60.0)
        self.blobs = [await self.put(self.grid[0], f"before {number}") for number in range(BLOBS_COUNT)]

    async def start(self, number: int) -> None:
        node = self.grid[number]
        await self.nursery.start(run_duties, node.missing.duties)
        await self.nursery.start(run_duties, Membership(node.ports, node.missing).duties)
        await self.nursery.start(run_duties, [SingleWriter(node.ports).duty, CatchUp(node.ports, node.missing).duty])

    def door(self) -> Any:
        """The registry of a node that is connected to the others."""
        return next(node for number, node in enumerate(self.grid.nodes) if number not in self.gone).ports.registry

    async def join(self, *, is_witness: bool = False) -> None:
        number = len(self.grid.nodes)
        add_node(self.grid, number)
        for other in self.gone:
            self.grid.network.partition(self.grid.ids[other])
        await join(self.grid, number, is_active=False, door=self.door(), is_witness=is_witness)
        await self.start(number)

    async def put_anywhere(self, text: str) -> BlobRef:
        """Store an object by the first node that takes it, as a client does."""
        for _ in range(60):
            for number, node in enumerate(self.grid.nodes):
                if number not in self.gone and queries.bucket(node.ports.registry.view(), BucketName("photos")):
                    with contextlib.suppress(Unavailable, OutcomeUnknown):
                        return await self.put(node, text)
            await trio.sleep(1.0)
        raise AssertionError("no node takes writes")

    def lose(self, number: int) -> None:
        """From here on the node is disconnected."""
        self.gone.add(number)
        self.grid.network.partition(self.grid.ids[number])
        self.grid.cluster.isolate(self.grid.ids[number])

    def return_(self, number: int) -> None:
        self.gone.discard(number)
        self.grid.network.heal_all()
        self.grid.cluster.heal(self.grid.ids[number])
        for other in self.gone:
            self.grid.network.partition(self.grid.ids[other])

    def other(self, number: int) -> Any:
        """A node that answers, and is not this one."""
        return next(node for other, node in enumerate(self.grid.nodes) if other not in {*self.gone, number})

    async def remove(self, number: int, force: int = INSIST) -> None:
        asked = calls.Remove(self.grid.ids[number], force)
        await self._ask(lambda: remove_member(self.other(number).ports, asked))

    async def depart(self, act: Act, number: int) -> None:
        """What the commands of this name do. `replace` also removes the node, and rotates keys."""
        asked = calls.Depart(act, self.grid.ids[number], dry_run=act is Act.REPLACE)
        door = self.other(number)
        await self._ask(lambda: depart(door.ports, door.missing, door.scrub, cast(Any, None), cast(Any, None), asked))
        if act is Act.REPLACE:
            await self.remove(number, force=0)

    async def _ask(self, act: Callable[[], Awaitable[object]]) -> None:
        for _ in range(20):
            try:
                await act()
                return
            except (Unavailable, OutcomeUnknown):
                await trio.sleep(1.0)
        raise AssertionError("nobody took what an operator asked for")

    async def at(self, step: type[Command], act: Callable[[], None]) -> None:
        """Do something at the moment at which the next command of this kind is applied."""
        happened = trio.Event()

        def look(entries: Sequence[AppliedEntry]) -> None:
            if not happened.is_set() and any(isinstance(entry.command, step) for entry in entries):
                happened.set()
                act()

        for node in self.grid.nodes:
            node.ports.registry.subscribe(look)
        with trio.fail_after(SETTLE_SECONDS):
            await happened.wait()

    async def status(self) -> ClusterStatus:
        node = self.other(-1)
        return await cluster_status(node.ports, node.missing, node.scrub)

    def is_member(self, number: int) -> bool:
        return queries.member(self.door().view(), self.grid.ids[number]) is not None

    def is_active(self, number: int) -> bool:
        found = queries.member(self.door().view(), self.grid.ids[number])
        return found is not None and found.state is MemberState.ACTIVE

    def wrong(self) -> list[str]:
        """What is not as it should be when all who are lost are removed."""
        view = self.door().view()
        layout, members = queries.layout(view), queries.members(view)
        names = {member.id for member in members}
        there = {node for number, node in enumerate(self.grid.ids) if number not in self.gone}
        found = [] if names <= there else [f"{names - there} are still members"]
        found += [f"{member.id} is {member.state}" for member in members if member.state is not MemberState.ACTIVE]
        if layout.target:
            return [*found, f"the layout moves to epoch {layout.epoch}: {layout.reported} reported"]
        if nodes_of(layout.base) != names:
            found.append("the homes are not the members")
        for blob in self.blobs:
            homes = {self.grid.ids.index(node) for node in layout.homes(partition_of(blob.digest))}
            if not homes <= self.grid.holders(blob) or len(homes) != min(3, len(names)):
                found.append(f"of homes {homes} these hold a blob: {self.grid.holders(blob)}")
        return found


MakeTown = Callable[[int], AbstractAsyncContextManager[Town]]


@pytest.fixture
def make_town(make_grid: MakeGrid, pieces: Any, finisher: Any) -> MakeTown:
    @asynccontextmanager
    async def make(count: int) -> AsyncIterator[Town]:
        grid = await make_grid(count, grown=False)

        async def put(node: Any, text: str) -> BlobRef:
            body = text.encode()
            await put_object(node.ports, BufferBudget(), pieces(body), frozenset(), finisher(grid, text))
            return BlobRef(digest_of(body), len(body))

        async with trio.open_nursery() as nursery:
            town = Town(grid, nursery, put)
            await town.settle(count)
            yield town
            nursery.cancel_scope.cancel()

    return make
