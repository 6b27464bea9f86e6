"""Nodes that are drained, or leave for good, while the storm goes on.        Floor: tests. Called by: storm, world.

Law: an operator sees to one node at a time, and repeats the call until a node accepts it.
"""

import contextlib
from typing import TYPE_CHECKING

import trio

from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.model.members import Intent, MemberState
from mys3d.registry import queries
from mys3d.registry.commands import UpdateMember

if TYPE_CHECKING:
    from tests.simulation.node import SimulatedNode
    from tests.simulation.world import World

OPERATOR_SECONDS = 5.0
STAYING_MIN = 3


class Departures:
    def __init__(self, world: "World") -> None:
        self.nodes: list[SimulatedNode] = []  # that are to hold nothing, at most one
        self._world = world

    def choose(self) -> "SimulatedNode | None":
        """A member for `drain` or `leave`. None: too few would stay, or another one is going.

        It counts as going at once, or the run could end its faults and be judged before that task has begun.
        """
        members = [node for node in self._world.nodes if self._is_member(node)]
        if len(members) <= STAYING_MIN or self.nodes:
            return None
        self.nodes.append(node := self._world.dice.choice(members))
        return node

    async def drain(self, node: "SimulatedNode", seconds: float) -> None:
        """What `mys3d drain` does; after a while the operator thinks better of it."""
        await self._want(node, intent=Intent.DRAIN)
        await self._world.hold.sleep(seconds)
        await self._want(node, intent=Intent.STAY)
        self.nodes.remove(node)

    async def leave(self, node: "SimulatedNode", is_killed: bool) -> None:
        """What `mys3d leave` does; with `is_killed` the node dies for good on its way, and is removed."""
        self._world.trace.note("leave", node.id)
        await self._want(node, intent=Intent.LEAVE)
        await self._world.hold.sleep(0)
        if is_killed and self.can_do_without(node):
            node.is_retired = True
            node.crash(power=True)
            await self._want(node, state=MemberState.LEAVING)
        while self._is_member(node) is not False:  # noqa: ASYNC110 # rows have no event
            await trio.sleep(0.1)
        node.is_retired = True
        node.crash(power=False)
        self._world.nodes.remove(node)
        self._world.laws.durable.pop(node.id, None)
        self.nodes.remove(node)

    async def remove(self, node: "SimulatedNode") -> None:
        """What `mys3d remove` does for a node that is dead."""
        await self._want(node, state=MemberState.LEAVING)
        while self._is_member(node) is not False:  # noqa: ASYNC110 # rows have no event
            await trio.sleep(0.1)

    def can_do_without(self, node: "SimulatedNode") -> bool:
        """True when a member may be lost for good: other nodes that are up have most votes, and each of its blobs."""
        laws = self._world.laws
        if not self._is_member(node) or not self._has_majority_without(node):
            return False
        return all(laws.has_sound_copy(blob, node) for blob in laws.named())

    def _is_member(self, node: "SimulatedNode") -> bool | None:
        """None: no node that knows is up."""
        if all(each.node is None for each in self._world.nodes):
            return None
        return queries.member(self._world.laws.newest_rows(), node.id) is not None

    def _has_majority_without(self, node: "SimulatedNode") -> bool:
        """Most voters are other nodes that are up and have their journals. Otherwise the loss of `node` is a case for
        `mys3d recover`: for example while the voters are a pair, because a third one lost its journal."""
        voters = queries.voters(self._world.laws.newest_rows())
        others = [each.node for each in self._world.nodes if each is not node and each.id in voters]
        return 2 * sum(each is not None and each.consensus.raft.is_voter() for each in others) > len(voters)

    async def _want(self, node: "SimulatedNode", **wish: Intent | MemberState) -> None:
        """Have the cluster know what an operator wants of a node, through another one that answers.

        An attempt without an answer may have ended the membership. The next one is then rightly refused.
        """
        may_be_gone = False
        while True:
            door = self._world.dice.choice([other for other in self._world.nodes if other is not node])
            if door.ports is not None:
                with (
                    contextlib.suppress(Unavailable, OutcomeUnknown, AttributeError),
                    trio.move_on_after(OPERATOR_SECONDS),
                ):
                    try:
                        await door.ports.registry.propose(UpdateMember(node.id, **wish))
                    except Rejected as refusal:
                        if not may_be_gone or refusal.reason is not Reason.NO_SUCH_MEMBER:
                            raise
                    return
                may_be_gone = wish in ({"intent": Intent.LEAVE}, {"state": MemberState.LEAVING})
            await trio.sleep(0.1)
