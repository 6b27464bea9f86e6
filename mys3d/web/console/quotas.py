"""The form for the quota of a bucket or a user.        Floor: web. Called by: frame."""

from quart import Response

from mys3d.admin.calls import SetQuota
from mys3d.web.console.frame import Visit, page


@page("/set-quota", "POST")
async def set_quota(visit: Visit) -> Response:
    """An empty field: no such limit."""
    bucket, user = (visit.given.get(name, "").strip() for name in ("bucket", "user"))
    wanted = SetQuota(bucket, user, visit.size_in("size"), visit.whole_in("objects", 1, 10**15))
    with visit.field("size"):
        used = await visit.visitor.ask(wanted)
    return visit.go("bucket" if bucket else "user", visit.t("Saved."), name=used.name)
