"""The scrub of each node: its progress, what it found, and its controls."""

from functools import partial
from http import HTTPStatus

from quart import Response

from mys3d.admin.calls import Scrub, Status
from mys3d.admin.monitoring.summary import by_name
from mys3d.console.frame.durations import estimate
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.model.scrub import ScrubAction


@page("/scrub")
async def show(visit: Visit) -> Response:
    nodes = [node for node in by_name(await visit.visitor.ask(Status())) if not node.is_witness]
    return visit.show("scrub.html", nodes=nodes, estimate=partial(estimate, visit))


@page("/scrub", "POST")
async def control(visit: Visit) -> Response:
    """Start, pause or resume the scrub of one node, or of all."""
    action = ScrubAction(visit.given["action"])
    answers = await visit.visitor.ask(Scrub(action, visit.given.get("node") or None))
    silent = [answer.name for answer in answers if answer.report is None]
    missed = visit.t("No answer from: {names}.", names=", ".join(silent)) if silent else ""
    count = len(answers) - len(silent)
    if not count:
        raise FieldError("", missed, status=HTTPStatus.SERVICE_UNAVAILABLE)
    if action is ScrubAction.PAUSE:
        said = visit.t("The scrub is paused. It resumes by itself after a day.")
    elif action is ScrubAction.START:
        said = visit.tn(
            count,
            "A scrub has started on {count} node. The table shows its progress and what it finds.",
            "A scrub has started on {count} nodes. The table shows its progress and what it finds.",
        )
    else:
        said = visit.t("The scrub continues.")
    return visit.go("scrub", f"{said} {missed}".strip())
