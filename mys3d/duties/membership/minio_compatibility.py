"""Gives the cluster the `s3.minio_compatible` on which all its members agree, for the nodes that join later.

Invariant: this never changes how a present member answers. It acts only if each has its own setting, so none inherits.
"""

from typing import Final

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty
from mys3d.model.members import MemberState
from mys3d.ports import Ports
from mys3d.ports.asking import statuses
from mys3d.registry import levels, queries
from mys3d.registry.commands import ChangeSettings, UpdateMember


class SharedCompatibility:
    """Decides once after each start of a node with its own setting, as soon as all members are upgraded and answer."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._is_decided = ports.compatibility.is_on is None
        self._rest_seconds = NEVER if self._is_decided else 0.0
        self.duty: Final = Duty(
            ports, "minio-compatibility", self._look, lambda: self._rest_seconds, changes=(UpdateMember,)
        )

    async def _look(self) -> None:
        self._is_decided = self._is_decided or await self._decide()
        self._rest_seconds = NEVER if self._is_decided else limits.compatibility_look_seconds

    async def _decide(self) -> bool:
        """False: it is too early. Raises Unavailable, OutcomeUnknown."""
        ports, own = self._ports, self._ports.compatibility
        await ports.registry.barrier()
        view = ports.registry.view()
        settings, wanted = queries.settings(view), own.as_cluster_settings()
        if all(getattr(settings, name) == value for name, value in wanted.items()):
            return True
        if queries.cluster(view) is None or levels.behind(view):
            return False
        answers = await statuses(ports)
        serving = (each for each in queries.members(view) if each.state is MemberState.ACTIVE and not each.is_witness)
        others = [each.id for each in serving if each.id != ports.node]
        if any(answers[node].compatibility != own for node in others if node in answers):
            return True
        if not answers.keys() >= set(others):
            return False
        await ports.registry.propose(ChangeSettings(**wanted))
        return True
