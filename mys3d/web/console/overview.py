"""The first page: is everything all right, and what to do if not.        Floor: web. Called by: frame."""

from typing import Any

import msgspec
from quart import Response

from mys3d import limits
from mys3d.admin.calls import Forecast, History, Status
from mys3d.admin.disks import DiskState
from mys3d.admin.status import ClusterStatus, NodeState
from mys3d.web.console.frame import Visit, page
from mys3d.web.console.problems import notices_of


@page("/")
async def show(visit: Visit) -> Response:
    """The state is there at once; charts are fetched by the page. Who may not see it begins with the buckets."""
    if visit.visitor.lacks(Status):
        return visit.go("buckets")
    return visit.show("overview.html", **await _state(visit))


@page("/state")
async def show_state(visit: Visit) -> Response:
    """The upper half again, for a page that stays open."""
    return visit.show("state.html", **await _state(visit))


async def _state(visit: Visit) -> dict[str, Any]:
    status = await visit.visitor.ask(Status())
    forecast = None if visit.visitor.lacks(Forecast) else await visit.visitor.ask(Forecast())
    notices = notices_of(status, visit.language)
    return {"status": status, "notices": notices, "forecast": forecast, "listed": _disks(status)}


def _disks(status: ClusterStatus) -> list[tuple[NodeState, list[DiskState]]]:
    """All disks where redundancy depends on them, and in larger clusters those that are not well."""
    is_small = status.copies.target < limits.replicas_max
    listed = (
        (node, [each for each in node.disks if (is_small and len(node.disks) > 1) or each.next_step])
        for node in sorted(status.nodes, key=lambda node: (len(node.name), node.name))
    )
    return [(node, disks) for node, disks in listed if disks]


@page("/history")
async def history(visit: Visit) -> Response:
    """Columns for the charts."""
    seconds, after = int(visit.given.get("seconds", "900")), int(visit.given.get("after", "0"))
    answer = await visit.visitor.ask(History(seconds=seconds, after=after))
    return Response(msgspec.json.encode(answer), content_type="application/json")
