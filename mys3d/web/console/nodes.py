"""Nodes: where they are, what they do, and who comes or goes.        Floor: web. Called by: frame.

Law: nothing moves before its plan was shown.
"""

import shlex
from collections import defaultdict
from enum import StrEnum
from http import HTTPStatus
from typing import Any

from quart import Response

from mys3d.admin.calls import Act, Depart, NewToken, Remove, Scrub, Settings, Status
from mys3d.admin.status import NodeState
from mys3d.cluster_settings import CLUSTER_SETTINGS
from mys3d.errors import NO_MAJORITY, Reason, Rejected, Unavailable
from mys3d.model.scrub import ScrubAction
from mys3d.web.console.drawing import picture_of
from mys3d.web.console.frame import Visit, page
from mys3d.web.console.problems import remedies_of


@page("/nodes")
async def show(visit: Visit) -> Response:
    """Zones, their nodes, and the disks of those."""
    try:
        settings = None if visit.visitor.lacks(Settings) else await visit.visitor.ask(Settings())
    except Unavailable:  # no majority answers, and this page shows which nodes do
        settings = None
    choices = {
        name: tuple(found.kind) if issubclass(found.kind, StrEnum) else () for name, found in CLUSTER_SETTINGS.items()
    }
    found = await _map(visit)
    return visit.show("nodes.html", settings=settings, about=CLUSTER_SETTINGS, choices=choices, **found)


@page("/map")
async def show_map(visit: Visit) -> Response:
    """The nodes again, for a page that stays open."""
    return visit.show("map.html", **await _map(visit))


async def _map(visit: Visit) -> dict[str, Any]:
    status = await visit.visitor.ask(Status())
    zones: dict[str, list[NodeState]] = defaultdict(list)
    for node in sorted(status.nodes, key=lambda node: (len(node.name), node.name)):
        zones[node.zone].append(node)
    return {"status": status, "zones": dict(sorted(zones.items())), "remedies": remedies_of(status, visit.language)}


@page("/new-token", "POST")
async def invite(visit: Visit) -> Response:
    """A token for one more machine, as text and as a picture."""
    replaces = visit.given.get("replace", "")
    answer, is_witness = await visit.visitor.ask(NewToken(replaces)), bool(visit.given.get("witness"))
    token, notes = answer["token"], () if is_witness else answer["notes"]  # they are about a storage machine
    options = [*(["--replace", replaces] if replaces else []), *(["--witness"] if is_witness else [])]
    command = shlex.join(["mys3d", "join", "-", *options, "--data", "/srv/s3"])
    return visit.show("token.html", token=token, picture=picture_of(token), command=command, notes=notes)


@page("/plan")
async def plan(visit: Visit) -> Response:
    """What would move, and what may fail meanwhile."""
    act = Act(visit.given["act"])
    node = visit.given["node"]
    try:
        planned = await visit.visitor.ask(Depart(act=act, node=node))
    except Unavailable as error:
        if NO_MAJORITY not in str(error):
            raise
        return visit.show("recover.html", HTTPStatus.SERVICE_UNAVAILABLE, section="nodes")
    except Rejected as error:
        if act is not Act.REPLACE or error.reason is not Reason.STILL_NEEDED or await _answers(visit, node):
            raise
        return visit.show("successor.html", section="nodes", node=node)
    return visit.show("plan.html", section="nodes", plan=planned, act=act.value)


async def _answers(visit: Visit, node: str) -> bool:
    return any(node in (each.id, each.name) and each.reachable for each in (await visit.visitor.ask(Status())).nodes)


@page("/depart", "POST")
async def depart(visit: Visit) -> Response:
    """Begin what was planned, or take it back."""
    begun = await visit.visitor.ask(Depart(act=Act(visit.given["act"]), node=visit.given["node"], dry_run=False))
    said = {
        Act.DRAIN: visit.t("{node} gives its copies to the others.", node=begun.name),
        Act.LEAVE: visit.t("{node} gives its copies to the others, and leaves then.", node=begun.name),
        Act.REPLACE: visit.t("{node} is removed. The others restore its copies.", node=begun.name),
        Act.PAUSE: visit.t("{node} may be stopped now; its copies stay where they are.", node=begun.name),
        Act.STAY: visit.t("{node} stays.", node=begun.name),
    }
    return visit.go("nodes", said[begun.act])


@page("/remove-node", "POST")
async def remove(visit: Visit) -> Response:
    """Remove a node that will not come back."""
    await visit.visitor.ask(Remove(visit.given["node"]))
    return visit.go("nodes", visit.t("{node} is removed.", node=visit.given["node"]))


@page("/scrub", "POST")
async def scrub(visit: Visit) -> Response:
    """Have all blobs read again, or stop that."""
    action = ScrubAction(visit.given["action"])
    await visit.visitor.ask(Scrub(action, visit.given.get("node") or None))
    return visit.go("nodes", visit.t("The nodes know."))


@page("/change-setting", "POST")
async def change(visit: Visit) -> Response:
    """Change a setting of the whole cluster."""
    name, text = visit.given["name"], visit.given["value"]
    value = int(text) if CLUSTER_SETTINGS[name].kind is int else text
    await visit.visitor.ask(Settings(**{name: value}))
    return visit.go("nodes", visit.t("{name} is {value} now.", name=name, value=text))
