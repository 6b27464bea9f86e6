"""Machines boot with clocks that are wrong by days or years, and are corrected later.

Invariant: the time that the cluster has counted is never ahead of the true time.
"""

from typing import TYPE_CHECKING

import trio

from mys3d import limits
from mys3d.registry import entries
from tests.world import DATE

if TYPE_CHECKING:
    from tests.simulation.world import World

FAULT = "boot with a wrong clock"
ERRORS_DAYS = (-3_000, -3, 3, 1_100)


async def boot_with_wrong_clocks(world: "World") -> None:
    """Some machines or all of them, with one error or with several."""
    dice = world.dice
    nodes = world.nodes if dice.random() < 0.5 else dice.sample(world.nodes, dice.randint(1, len(world.nodes)))
    errors = dice.sample(ERRORS_DAYS, dice.choice((1, 1, 2)))
    for node in nodes:
        node.crash(power=True)
        node.clock.date, node.clock.has_time_source = DATE + dice.choice(errors) * limits.day_ms, False
    await world.hold.sleep(dice.uniform(2.0, 8.0))
    _check_counted_time(world)
    for node in nodes:
        node.clock.date, node.clock.has_time_source = DATE, dice.random() < 0.3
        if dice.random() < 0.3:
            node.crash(power=False)
        await world.hold.sleep(dice.uniform(0.0, 1.0))


def _check_counted_time(world: "World") -> None:
    for node in (each for each in world.nodes if each.node is not None and each.is_up):
        ahead_ms = entries.clock(node.rows()).reading.counted - DATE - int(1000 * trio.current_time())
        if ahead_ms > 0:
            world.problems.append(f"{node.id[:4]} has counted {ahead_ms} ms more than have passed")
