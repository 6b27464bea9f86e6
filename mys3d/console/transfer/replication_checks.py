"""Compare a bucket with its replication target, one page for each request.

The browser carries the cursor and the totals from one step to the next, so the node keeps nothing.
"""

from functools import partial
from typing import Final

from quart import Response

from mys3d import limits
from mys3d.admin.calls import VerifyReplication
from mys3d.console.frame.visit import Visit, page
from mys3d.console.transfer.connections import in_plain_words
from mys3d.errors import Rejected, Unavailable, message_of

_CARRIED: Final = ("name", "target", "data", "repair", "confirmed", "cursor")
_TOTALS: Final = ("compared", "read", "uncompared", "retained", "differences", "queued")


@page("/verify-replication")
async def show(visit: Visit) -> Response:
    return visit.show("replication_verify.html", name=visit.given["name"], target=visit.given["target"])


@page("/verify-replication", "POST")
async def step(visit: Visit) -> Response:
    fields = {name: visit.given.get(name, "") for name in _CARRIED}
    totals = {name: visit.whole_in(name, 0, 10**18 - 1) or 0 for name in _TOTALS}
    if fields["repair"]:
        visit.confirm(
            visit.t("Repair the differences?"),
            visit.t("Each version that differs is sent again, with the newer versions of its key."),
            visit.t("If permanent deletions are replicated, their former copies are deleted."),
            button=visit.t("Verify and repair"),
        )
    wanted = VerifyReplication(
        fields["name"], fields["target"], bool(fields["data"]), bool(fields["repair"]), fields["cursor"]
    )
    try:
        found = await visit.visitor.ask(wanted)
    except (Rejected, Unavailable) as error:
        is_remote = isinstance(error, Unavailable)
        trouble = in_plain_words(visit, message_of(error)) if is_remote else visit.explain(error)[1]
        return visit.show("replication_verified.html", fields=fields, totals=totals, differences=[], trouble=trouble)
    shown = found.differences[: max(0, limits.console_rows - totals["differences"])]
    totals["compared"] += found.compared_count
    totals["read"] += found.read_bytes
    totals["uncompared"] += found.uncompared_count
    totals["retained"] += found.retained_count
    totals["differences"] += len(found.differences)
    totals["queued"] += found.queued_count
    fields["cursor"] = found.cursor
    return await visit.show_list(
        "replication_verified.html",
        fields=fields,
        totals=totals,
        differences=shown,
        trouble="",
        plain=partial(in_plain_words, visit),
    )
