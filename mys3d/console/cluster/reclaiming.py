"""The space that deleted objects still take, and reclaiming it at once."""

from quart import Response

from mys3d.admin.calls import Reclaim, Status
from mys3d.console.frame.visit import Visit, page


@page("/space")
async def show(visit: Visit) -> Response:
    """With the last run that this node led."""
    status = await visit.visitor.ask(Status())
    run = None if visit.visitor.lacks(Reclaim) else await visit.visitor.ask(Reclaim(only_show=True))
    return visit.show("space.html", space=status.space, run=run)


@page("/reclaim", "POST")
async def reclaim(visit: Visit) -> Response:
    """It frees only what no request can read any more, so its dialog is all the confirmation that it needs."""
    await visit.visitor.ask(Reclaim(all="all" in visit.given))
    return visit.go("space", visit.t("Reclaiming has started. It continues if you leave this page."))
