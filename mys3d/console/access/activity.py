"""What happened, and what happens now."""

from functools import partial

from quart import Response

from mys3d import limits
from mys3d.admin.calls import RecentRequests, SearchAudit, Shown
from mys3d.console.access.audit_sentences import sentence_of
from mys3d.console.frame.visit import Visit, page
from mys3d.model.audit import Line, Served
from mys3d.registry.users import called


@page("/activity")
async def show(visit: Visit) -> Response:
    """The audit log of all nodes."""
    filters = {name: visit.given.get(name, "").strip() for name in ("user", "bucket", "key", "period", "refused")}
    limit = min(visit.whole_in("limit", 1, 10**9) or limits.console_audit_rows, limits.console_audit_rows_max)
    found, lacks_bucket = None, filters["key"] != "" and filters["bucket"] == ""
    if not visit.visitor.lacks(SearchAudit):
        found = await visit.visitor.ask(
            SearchAudit(
                bucket=filters["bucket"],
                key="" if lacks_bucket else filters["key"],
                user=filters["user"],
                refused=filters["refused"] == "on",
                last_seconds=visit.whole_in("period", 0, 10**9) or 0,
                limit=limit,
            )
        )
    return await visit.show_list(
        "activity.html",
        found=found,
        filters=filters,
        lacks_bucket=lacks_bucket,
        more=min(4 * limit, limits.console_audit_rows_max) if limit < limits.console_audit_rows_max else 0,
        sentence=partial(sentence_of, visit),
    )


@page("/requests")
async def show_requests(visit: Visit) -> Response:
    """Slow requests, or all while someone looks."""
    shown = Shown(visit.given.get("show", "all"))
    found = await visit.visitor.ask(RecentRequests(show=shown, after=visit.given.get("after", "")))
    template = "served.html" if visit.is_part else "requests.html"
    return await visit.show_list(
        template,
        found=found,
        shown=shown.value,
        sentence=partial(_sentence_of_request, visit),
        called=partial(called, visit.visitor.ports.registry.view()),
    )


def _sentence_of_request(visit: Visit, served: Served) -> str:
    return sentence_of(visit, Line(operation=served.operation, bucket=served.bucket, key=served.key))
