"""One disk becomes four, then come a second machine, a witness and a third machine.        Floor: tests.

Called by: machine_world. Law: clients work and nodes crash all the while. After each step status must promise that as
many disks may fail without loss as before it, and what it promises is put to the test.
"""

from random import Random
from typing import TYPE_CHECKING

import trio

from mys3d.duties.membership.layouts import nodes_of
from mys3d.registry import queries
from tests.simulation.claims import status_of
from tests.simulation.disk_operator import LOOK_SECONDS, PATIENCE_SECONDS, DiskOperator
from tests.simulation.disk_rounds import Round

if TYPE_CHECKING:
    from tests.simulation.machine_world import MachineWorld

DISKS_COUNT = 4


class Growth:
    def __init__(self, world: "MachineWorld", dice: Random) -> None:
        self._world, self._dice = world, dice
        self._first = world.machines()[0]
        self._operator = DiskOperator(world, self._first, dice)

    async def run(self) -> None:
        """Raises GaveUp."""
        world, first = self._world, self._first
        await trio.sleep(self._dice.uniform(1.0, 3.0))
        while len(first.names) < DISKS_COUNT:
            await self._operator.add()
        await Round(world, first, self._dice).set_survive(self._dice.choice((1, 2)))
        await self._test("four disks")
        for step in ("a second machine", "a witness", "a third machine"):
            await world.join()
            for machine in world.machines():
                machine.survive = first.survive
            await self._operator.expect(self._unfinished_layout, 3 * PATIENCE_SECONDS)
            await self._test(step)

    def _unfinished_layout(self) -> str:
        layout = queries.layout(self._first.rows())
        is_done = not layout.target and nodes_of(layout.base) == {node.id for node in self._world.machines()}
        return "" if is_done else "the layout does not include all machines"

    async def _test(self, step: str) -> None:
        first, until = self._first, trio.current_time() + PATIENCE_SECONDS
        while (told := await status_of(first)) is None or told.tolerance.disks_without_loss < first.survive:
            if trio.current_time() >= until:
                raise self._operator.give_up(f"with {step} status promises {told and told.tolerance}")
            await trio.sleep(4 * LOOK_SECONDS)
        first.counts[f"grown to {step}"] += 1
        await self._world.claims.test_one()
        await Round(self._world, first, self._dice).run()
