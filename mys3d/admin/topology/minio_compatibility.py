"""Gives the cluster the `s3.minio_compatible` on which all its members agree, for a node that is about to join.

Invariant: this never changes how a present member answers. It acts only if each has its own setting, so none inherits.
A region or origins that the cluster has already stay.
"""

from mys3d.config.cluster_settings import CLUSTER_SETTINGS
from mys3d.model.members import MemberState
from mys3d.ports import Ports
from mys3d.ports.asking import statuses
from mys3d.registry import levels, queries
from mys3d.registry.commands import ChangeSettings


async def share_compatibility(ports: Ports) -> None:
    """Does nothing unless all members are upgraded and answer. Raises Unavailable, OutcomeUnknown."""
    own = ports.compatibility
    if own.is_on is None:
        return
    await ports.registry.barrier()
    view = ports.registry.view()
    settings = queries.settings(view)
    changes = {
        name: value
        for name, value in own.as_cluster_settings().items()
        if (present := getattr(settings, name)) != value
        and (name == "minio_compatible" or present == CLUSTER_SETTINGS[name].default)
    }
    if not changes or levels.behind(view):
        return
    answers = await statuses(ports)
    serving = (each for each in queries.members(view) if each.state is MemberState.ACTIVE and not each.is_witness)
    others = [each.id for each in serving if each.id != ports.node]
    if all(node in answers and answers[node].compatibility == own for node in others):
        await ports.registry.propose(ChangeSettings(**changes))
