"""Restart, stop, freeze: `mc admin service`.        Floor: minio. Called by: front.

Law: one request never takes a whole cluster down: only the node that answers restarts, and none is stopped, because no
client could start it again. A trial run says which nodes there are.
"""

from typing import Final, Literal

import msgspec

from mys3d.admin.monitoring.status import cluster_status
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.minio.calls import Desk, Fields, call
from mys3d.model.declarations import Impact

_INSTEAD: Final = {
    "stop": Message("minio.stop"),
    "freeze": Message("minio.freeze"),
    "unfreeze": Message("minio.unfreeze"),
    "cancel-restart": Message("minio.cancel-restart"),
}
_RESTART: Final = "restart"
_NOT_YET: Final = "it was not restarted: nodes go one after the other, each by its own address"


class Act(Fields, frozen=True):
    action: Literal["restart", "stop", "freeze", "unfreeze", "cancel-restart"]
    dry_run: bool = msgspec.field(default=False, name="dry-run")
    type: str = ""  # the version of the answer
    by_node: bool = msgspec.field(default=False, name="by-node")  # of a rolling restart: only one node restarts anyway
    wait: int = 0  # of a rolling restart, in nanoseconds: the node waits for its requests as at any stop


@call("POST", "service", Act, "admin:ServiceRestart", Impact.CHANGE)
async def act(desk: Desk, request: Act) -> object:
    if request.action != _RESTART and not request.dry_run:
        raise S3Error("NotImplemented", _INSTEAD[request.action])
    found = await cluster_status(desk.ports, desk.parts.missing, desk.parts.scrub)
    faults = {node.id: "" if node.reachable else "it does not answer" for node in found.nodes}
    if not request.dry_run:
        faults = {node: fault or ("" if node == desk.ports.node else _NOT_YET) for node, fault in faults.items()}
        desk.parts.restart()
    nodes = [{"host": node.s3, **({"err": faults[node.id]} if faults[node.id] else {})} for node in found.nodes]
    return {"action": request.action, "dryRun": request.dry_run, "results": nodes}
