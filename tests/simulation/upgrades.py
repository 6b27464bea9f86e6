"""A rolling upgrade: the nodes report the level of a release, and are restarted one by one with the present one.

Both run today's code. So this tests what today's code does while members are behind, and the change when the last one
is upgraded. Invariant: no entry of the log needs a higher level than the software of some node has.
"""

from random import Random
from typing import TYPE_CHECKING

import trio
from msgspec.structs import replace

from mys3d.auth import admission
from mys3d.node import bootstrap
from mys3d.registry import levels, members
from mys3d.registry.commands import InitialiseCluster, Proposal, UpdateMember
from mys3d.registry.levels import LEVEL
from tests.simulation.disk_operator import LOOK_SECONDS, STOP_SECONDS
from tests.simulation.install import Patches
from tests.simulation.node import SimulatedNode
from tests.simulation.threads import HERE

if TYPE_CHECKING:
    from tests.simulation.world import World

OLD_LEVELS = range(3, LEVEL)  # from release 0.12 on, which has the features of these worlds


def install_levels(patches: Patches) -> None:
    """A node reports its own level, and not that of the code."""
    difference = admission._difference

    def own_difference(*facts: object) -> UpdateMember | None:
        change = difference(*facts)
        if change is not None and HERE.get().level < LEVEL:
            change = replace(change, level=None)
        return None if change is None or change == UpdateMember(change.node) else change

    patches.set(admission, "_difference", own_difference)
    patches.set(
        bootstrap, "InitialiseCluster", lambda **fields: InitialiseCluster(**fields | {"level": HERE.get().level})
    )


def check_level(world: "World", index: int, proposal: Proposal) -> None:
    old = [node.id[:4] for node in world.nodes if node.level < LEVEL]
    if old and levels.level_of(proposal.command) > world.old_level:
        world.laws.note(f"entry {index} is a {type(proposal.command).__name__}, which {old} cannot read")


async def upgrade(world: "World", dice: Random) -> None:
    """The next node is restarted when the last one serves again. Other faults go on meanwhile."""
    for node in dice.sample(world.nodes, len(world.nodes)):
        await _restart(world, node)
        await trio.sleep(dice.uniform(0.0, 0.5))
    while not any(node.node for node in world.nodes) or members.lowest_level(world.laws.newest_rows()) < LEVEL:  # noqa: ASYNC110 # rows have no event
        await trio.sleep(LOOK_SECONDS)
    world.is_upgrading = False


async def _restart(world: "World", node: SimulatedNode) -> None:
    await world.hold.sleep(0)
    world.trace.note("upgrade", node.id)
    with world.keeping_down([node]):
        node.stop.set()
        with trio.move_on_after(STOP_SECONDS):
            while node.is_up:  # noqa: ASYNC110 # the end of a node has no event
                await trio.sleep(0.02)
        if node.is_up:
            await world.hold.sleep(0)
            node.crash(power=False)
        node.level = LEVEL
    while node.services is None and not node.is_retired:  # noqa: ASYNC110 # nor has its start
        await trio.sleep(LOOK_SECONDS)
