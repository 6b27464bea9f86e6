"""What was added, changed and deleted since a snapshot, or between two."""

from msgspec.structs import replace
from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame.visit import Visit, page


@page("/snapshot-diff")
async def show(visit: Visit) -> Response:
    """`to` empty: until now. A visitor who may not list the snapshots cannot choose others."""
    given, visitor = visit.given, visit.visitor
    bucket, to, prefix = given["name"], given.get("to", ""), given.get("prefix", "")
    request = calls.DiffSnapshots(
        bucket, given["snapshot"], to, prefix, limits.console_diff_rows, given.get("after", "")
    )
    diff = await visitor.ask(request)
    for _ in range(limits.console_diff_calls_max - 1):
        if diff.changes or not diff.after:
            break
        diff = await visitor.ask(replace(request, after=diff.after))
    if visitor.lacks(calls.ListSnapshots, bucket):
        names = list(dict.fromkeys(filter(None, (request.name, to))))
    else:
        names = [each.name for each in reversed((await visitor.ask(calls.ListSnapshots(bucket))).buckets[0].snapshots)]
    return await visit.show_list("snapshot_diff.html", asked=request, diff=diff, names=names)
